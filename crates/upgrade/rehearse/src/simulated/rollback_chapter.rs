//! Completes the chapter of a rollback.

use super::claims::remark;
use super::fargate;
use super::minor_upgrade::{ControlRun, MinorUpgrade};
use super::rollback_limits::{is_replacement_blocked, skip_rollback};
use super::runner::ClusterCopy;
use super::upgrade::Rehearsal;
use crate::platform;
use report::{Chapter, Gap, GapKind, duration};
use rules::harm::Outage;
use schema::{KubernetesVersion, Resource, Schema};
use std::collections::BTreeSet;
use view::View;

const BLOCKED_ROLLBACK: &str = "blocked drains also block the rollback of nodes";

impl Rehearsal<'_> {
    /// Adds what the platforms offer to the chapter of a rollback, and sets its outcome.
    pub(super) fn conclude_rollback(&self, back: &mut Chapter, is_drain_blocked: bool, has_losses: bool) {
        let control_plane = &self.runner.platforms.control_plane().facts;
        let of_pools = self.runner.platforms.pools().iter().map(|pool| &pool.platform.facts.rollback);
        for offer in [&control_plane.rollback].into_iter().chain(of_pools) {
            if !offer.is_empty() && !back.prose.contains(offer) {
                back.prose.push(offer.clone());
            }
        }

        if is_drain_blocked {
            block_rollback(back);
        }

        if has_losses {
            remark(back, "it does not restore the pods and data that the drains delete");
        }

        if !control_plane.rolls_back {
            // No test could close this gap, and it does not make the upgrade fail.
            let gap = Gap::new(
                GapKind::NotSimulated,
                "rollback of the control plane",
                "the platform does not offer it",
            );
            back.gaps.push(gap.affecting_no_claim());
            back.skipped.get_or_insert_with(|| {
                format!("on {} you cannot roll back the control plane", control_plane.title)
            });
        } else if self.runner.platforms.has_unknown_provider(self.view) {
            let reason = "the provider is unknown, and may not roll back the control plane";
            skip_rollback(back, "the control plane", reason);
        } else if let Some(gap) = platform::contradiction(self.view, self.runner.platforms) {
            skip_rollback(back, "the control plane", &gap.reason);
        }

        if !is_drain_blocked && is_replacement_blocked(self.view, self.runner.platforms, &self.predicted) {
            skip_rollback(back, "nodes", "what blocks the replacement of nodes also blocks their rollback");
        }
        if fargate::stop_for_rollback(back, self.view) {
            skip_rollback(
                back,
                "Fargate pods",
                "EKS rolls back only after you remove the upgraded Fargate pods",
            );
        }
        back.judge();
    }
}

/// Reports a rollback by an etcd restore, the only option if the old version cannot read the stored objects.
pub(super) fn report_restore(
    back: &mut Chapter,
    minor: &MinorUpgrade<'_>,
    control: &ControlRun,
    after: &ClusterCopy,
    outages: &[Outage],
) {
    let outages = control.baseline.new_outages(outages);
    let of_services = outages.iter().filter(|outage| outage.subject.is_service());
    let longest = of_services.max_by_key(|outage| outage.duration).map(|outage| {
        format!(
            "{} had no ready endpoints for {}",
            outage.subject.object,
            duration::rounded_up(outage.duration)
        )
    });
    let no_outage = match minor.runner.sample {
        Some(_) => "every Service in the sample kept its ready endpoints",
        None => "every Service kept its ready endpoints",
    };

    back.prose.push(format!(
        "A second rollback method was also simulated: after the upgrade of {}, etcd was restored from an earlier snapshot. \
         Pods returned to their previous nodes, and {}. Use this method only as a last resort, because it discards \
         everything that was written after the snapshot.",
        minor.waves[0].0.join(", "),
        longest.as_deref().unwrap_or(no_outage),
    ));
    let broken = minor.new_failures(control, after);
    back.findings.extend(broken.into_iter().map(|finding| {
        finding.because("this problem appears when you roll back by restoring etcd from a snapshot")
    }));
}

/// Returns a note on the cluster's objects of kinds that only the new version serves by default.
pub(super) fn new_kinds_note(view: &View, new: KubernetesVersion, old: KubernetesVersion) -> Option<String> {
    let known = |of: &&Resource| {
        let mut kinds = Schema::for_version(old).resources_by_default();
        kinds.any(|known| known.group == of.group && known.kind == of.kind)
    };
    let in_use = Schema::for_version(new)
        .resources_by_default()
        .filter(|of| !known(of) && view.count(&of.group_resource()) > 0);
    let kinds: BTreeSet<&str> = in_use.map(|of| &*of.kind).collect();
    let listed = kinds.into_iter().collect::<Vec<_>>().join(", ");
    (!listed.is_empty()).then(|| {
        format!(
            "The cluster has objects of kinds that {old} does not serve by default: {listed}. Keep these APIs enabled during a \
             rollback, or the objects become inaccessible."
        )
    })
}

/// Keeps a rollback from passing, because its nodes could not be drained.
pub(super) fn block_rollback(chapter: &mut Chapter) {
    chapter.skipped = Some(BLOCKED_ROLLBACK.to_owned());
    chapter.gaps.push(
        Gap::new(GapKind::NotSimulated, "rollback of nodes", "a drain does not finish")
            .remedy("fix what blocks the drain"),
    );
}
