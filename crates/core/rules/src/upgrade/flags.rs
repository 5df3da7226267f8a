//! Flags of Kubernetes components that the upgrade removes.

use report::{Finding, ObjectRef, Outcome};

use super::Upgrade;
use super::command_lines::{CommandLine, command_lines, shows_kubelet_flags};
use super::data::UpgradeData;
use super::platforms::NodePlatforms;
use crate::codes;
use crate::context::CheckContext;
use crate::format::listed;
use crate::rule_file::upgrade_data::{RemovedFlags, Row};

pub(super) fn judge(
    context: &mut CheckContext<'_>,
    upgrade: Upgrade,
    data: UpgradeData<'_>,
    platforms: &NodePlatforms<'_>,
) {
    let view = context.view();
    let lines = command_lines(view);
    let mut of_kubelet = Vec::new();

    for row in data.removed_flags().into_iter().filter(|row| upgrade.reaches_any(&row.facts.kubernetes)) {
        for component in &row.facts.components {
            let own = lines.iter().filter(|line| line.component == component);
            if let Some(finding) = finding(context, upgrade, row, own) {
                context.report(finding);
            }
            if component == "kubelet" {
                // The many feature gates would crowd the flags out of the note.
                of_kubelet
                    .extend(row.facts.flags.iter().filter(|flag| !flag.starts_with("--feature-gates=")));
            }
        }
    }

    // Users who can restore etcd also run their own kubelets.
    let is_hidden =
        platforms.control_plane().facts.restores_etcd && !view.list("nodes").all(shows_kubelet_flags);
    if is_hidden && !of_kubelet.is_empty() {
        context.note(format!(
            "a kubelet of {} does not start with {}; check its command line on the nodes, because the input does not have it",
            upgrade.to,
            listed(&of_kubelet)
        ));
    }
}

/// Returns one finding for all command lines of a component that have a flag of the row.
fn finding<'a>(
    context: &CheckContext<'_>,
    upgrade: Upgrade,
    row: &Row<RemovedFlags>,
    lines: impl Iterator<Item = &'a CommandLine<'a>>,
) -> Option<Finding> {
    let flags_of =
        |line: &CommandLine<'_>| row.facts.flags.iter().filter(|flag| line.sets(flag)).collect::<Vec<_>>();
    let lines: Vec<&CommandLine<'_>> = lines.filter(|line| !flags_of(line).is_empty()).collect();
    let first = lines.first()?;

    let title = format!(
        "{} sets {}, which was removed; it will not start in Kubernetes {}",
        first.component,
        listed(&flags_of(first)),
        upgrade.to
    );
    let mut finding =
        context.finding(codes::UPGRADE_FLAG_REMOVED, first.object, title).evidence(row.evidence());
    if !first.is_certain {
        finding.outcome = Outcome::Warn;
        finding.remedy = vec!["before the upgrade, remove the flag from this template of nodes".to_owned()];
    } else if finding.object.kind == "Node" {
        finding.remedy = vec![
            "before the upgrade, remove the flag from the configuration of K3s or RKE2 on the nodes"
                .to_owned(),
        ];
    }

    Some(
        finding
            .about([first.component, &row.name])
            .affecting(lines.iter().map(|line| ObjectRef::of(line.object))),
    )
}
