//! Applies the rules, removed flags and regressions of the [data](super::data) that an upgrade reaches.

use std::collections::BTreeMap;

use object::{ObjectExt, Value};
use report::{Code, Evidence, Finding, ObjectRef, count_of};
use view::View;

use super::Upgrade;
use super::data::UpgradeData;
use super::platforms::NodePlatforms;
use crate::context::CheckContext;
use crate::format::listed;
use crate::rule_file::GraceSettings;
use crate::rule_file::upgrade_data::version_range::{Version, VersionRange};
use crate::rule_file::upgrade_data::{Change, Row};
use crate::rule_file::{Gap, RuleResult};
use crate::workload;

impl Upgrade {
    fn reaches_any(self, range: &VersionRange) -> bool {
        (self.from.minor + 1..=self.to.minor).any(|minor| range.contains(&Version::of_kubernetes(minor)))
    }
}

pub(super) fn apply_rules(
    context: &mut CheckContext<'_>,
    upgrade: Upgrade,
    data: UpgradeData<'_>,
    platforms: &NodePlatforms<'_>,
) {
    let view = context.view();
    for mistake in data.mistakes(view) {
        context.error(mistake);
    }

    let indexes = crate::indexes::ViewIndexes::of(view);
    for row in data.changes() {
        let Change { kubernetes, platforms: wanted, rule } = &row.facts;
        let is_wanted = |name: &str| wanted.is_empty() || wanted.iter().any(|own| own == name);
        if !upgrade.reaches_any(kubernetes) || !platforms.in_use().iter().any(|row| is_wanted(&row.name)) {
            continue;
        }
        let mut result = RuleResult::default();
        rule.evaluate(view, &indexes, GraceSettings::default(), &mut result);
        result.errors.drain(..).for_each(|error| context.error(error));
        for gap in &result.gaps {
            if let Gap::Failed(unread) = gap {
                context.note(format!("{} was not checked completely: {unread}", rule.code));
            }
        }
        let is_on_platform = |finding: &Finding| {
            let ObjectRef { kind, namespace, name, .. } = &finding.object;
            let node = match kind.as_str() {
                "Node" => name,
                "Pod" => view.get("pods", namespace, name).map_or("", ObjectExt::node_name),
                _ => return true,
            };
            wanted.is_empty() || platforms.of(node).is_some_and(|row| is_wanted(&row.name))
        };
        let findings = result.findings.into_iter().chain(result.uncertain).filter(is_on_platform);
        merge(view, row, findings).for_each(|finding| context.report(finding));
    }
}

/// Merges the equal findings of a workload's pods, of static pods, and of nodes.
fn merge(
    view: &View,
    row: &Row<Change>,
    findings: impl Iterator<Item = Finding>,
) -> impl Iterator<Item = Finding> {
    let mut merged: BTreeMap<(String, String), Finding> = BTreeMap::new();
    for mut finding in findings {
        let own = finding.object.clone();
        if let Some(pod) = view.get("pods", &own.namespace, &own.name).filter(|_| own.kind == "Pod") {
            finding.object = workload::of_pod(view, pod);
        }
        let subject = if own.kind == "Node" { String::new() } else { finding.object.to_string() };
        let known = merged.entry((subject.clone(), finding.title.clone())).or_insert_with(|| {
            if finding.why.is_empty() {
                finding.why = super::CHECK.rule(&finding.code).map_or("", |rule| rule.why).to_owned();
            }
            finding.evidence = vec![row.evidence()];
            let title = if own.kind == "Node" { finding.title.clone() } else { String::new() };
            finding.about([row.name.as_str(), &subject, &title])
        });
        if own != known.object || own.kind == "Node" {
            known.affected.push(own);
        }
    }
    merged.into_values()
}

pub(super) fn removed_flags(context: &mut CheckContext<'_>, upgrade: Upgrade, data: UpgradeData<'_>) {
    for row in data.removed_flags().into_iter().filter(|row| upgrade.reaches_any(&row.facts.kubernetes)) {
        let component = row.facts.component.as_str();
        let of_pod = |pod: &Value| {
            let containers = pod["spec"]["containers"].items().iter();
            let own = containers.filter(|container| container["name"] == component);
            let words = own
                .flat_map(|container| container["command"].items().iter().chain(container["args"].items()));
            // A shell script has several flags in one argument.
            let words: Vec<&str> =
                words.flat_map(|word| word.str().split([' ', '\t', '\n', '=', ',', '"', '\''])).collect();
            let is_set = |flag: &&String| {
                let (name, item) = flag.split_once('=').unwrap_or((flag, ""));
                (0..words.len()).filter(|at| words[*at] == name).any(|at| {
                    let mut value = words[at + 1..].iter().take_while(|word| !word.starts_with("--"));
                    item.is_empty() || value.any(|word| *word == item)
                })
            };
            row.facts.flags.iter().filter(is_set).collect::<Vec<_>>()
        };
        let pods = context.view().list_in("pods", "kube-system").map(|pod| (pod, of_pod(pod)));
        let pods: Vec<_> = pods.filter(|(_, flags)| !flags.is_empty()).collect();
        let Some((first, flags)) = pods.first() else { continue };
        let title = format!(
            "{component} sets {}, which was removed; it will not start in Kubernetes {}",
            listed(flags),
            upgrade.to
        );
        let finding = context.finding(Code::UPGRADE_FLAG_REMOVED, first, title).evidence(row.evidence());
        context.report(
            finding.about([component, &row.name]).affecting(pods.iter().map(|(pod, _)| ObjectRef::of(pod))),
        );
    }
}

/// `release` is the target as the user wrote it.
pub(super) fn regressions(context: &mut CheckContext<'_>, release: &str, data: UpgradeData<'_>) {
    for row in data.regressions_of(release) {
        let regression = &row.facts;
        let view = context.view();
        let count = view.count(&regression.resource);
        if count == 0 && !regression.resource.is_empty() && view.readable(&regression.resource).is_ok() {
            continue;
        }
        let object = ObjectRef::new("", "Kubernetes", "", release);
        let title = format!("known regression, fixed in {}: {}", regression.fixed_in, regression.effect);
        let mut finding =
            context.finding_on(Code::UPGRADE_KNOWN_REGRESSION, object, title).evidence(row.evidence());
        if count > 0 {
            finding = finding
                .evidence(Evidence::new(regression.resource.as_str(), count_of(count as u64, "object")));
        }
        let remedy = format!("upgrade to {} or later instead", regression.fixed_in);
        context.report(finding.about([row.name.as_str()]).remedy(remedy));
    }
}
