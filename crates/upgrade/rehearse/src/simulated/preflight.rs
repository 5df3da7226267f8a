//! The checks that run before the simulated upgrade to a minor version.

use super::runner::ClusterCopy;
use super::upgrade::Rehearsal;
use crate::{ClusterPart, PlanStep, Release, platform};
use object::ObjectExt;
use report::{Chapter, Code, Gap, GapKind, NoteKind, ObjectRef};
use rules::UpgradeData;
use rules::codes;
use std::collections::BTreeSet;

/// The checks and rules that run before the first step. `upgrade-readiness` must be first.
const PREFLIGHT: [&str; 5] = [
    "upgrade-readiness",
    codes::DEFINITION_VERSION_LOST.as_str(),
    codes::LABEL_GONE.as_str(),
    codes::VOLUME_ON_LOST_NODE.as_str(),
    codes::WEBHOOK_DOWN.as_str(),
];

const KUBELET_SKEW: Code = codes::UPGRADE_KUBELET_TOO_OLD;

impl Rehearsal<'_> {
    /// Runs the preflight checks for an upgrade to `to`.
    pub(super) fn preflight(&mut self, chapter: &mut Chapter, copy: &ClusterCopy, to: Release) {
        let from = copy.apis;
        // The vendor's suffix of the version may be the only sign of the platform.
        let reported = self.view.kubernetes_version().unwrap_or_default();
        let suffix = reported.find(['-', '+']).map_or("", |at| &reported[at..]);
        let view = self.view.clone().with_kubernetes_version(&format!("{}.0{suffix}", from.minor));
        let mut parameters = self.runner.plan.parameters.clone().with_timers_only();
        let target = parameters.set("upgrade-readiness.target", &to.to_string());
        target.expect("the parameter exists, and a release is a text");
        chapter.checks = rules::run_all(&view, None, &parameters, &PREFLIGHT);
        let age = UpgradeData::of(parameters.rules()).describe_age();
        // A report shows the notes of a check only with --verbose.
        let readiness = chapter.checks.iter().filter(|check| check.name == PREFLIGHT[0]);
        for note in readiness.flat_map(|check| &check.notes) {
            chapter.prose.push(match note.kind {
                NoteKind::DataAge => continue,
                NoteKind::NoRemovedApis => format!("Removed APIs: none in use ({}).", to.minor),
                _ => format!("Preflight: {note}."),
            });
        }
        chapter.prose.extend(platform::describe(self.runner.platforms, self.runner.plan));
        chapter.prose.push(format!("The preflight checks are looked up, not simulated; {age}."));
        for check in &mut chapter.checks {
            if check.name == PREFLIGHT[0] && from.minor != self.runner.plan.from.minor {
                // Earlier steps have upgraded the kubelets; a plan without node steps leaves that to the user.
                check.findings.retain(|finding| finding.code != KUBELET_SKEW);
                let earlier = self.runner.plan.steps.iter().filter(|step| step.to.minor < to.minor);
                let upgraded: Vec<ObjectRef> = earlier
                    .flat_map(|step| step.steps.items())
                    .map(|step| ObjectRef::of(&step["apply"]))
                    .collect();
                check.findings.retain(|of| {
                    of.code != codes::UPGRADE_ADDON_UNSUPPORTED || !upgraded.contains(&of.object)
                });
                if self.runner.plan.steps.iter().any(|step| matches!(step.part, ClusterPart::Nodes(_))) {
                    let real =
                        copy.state.only(|of| !copy.state.is_assumed(of.kind(), of.namespace(), of.name()));
                    let real = real.view().with_kubernetes_version(&from.minor.to_string());
                    let skew = rules::run_all(&real, None, &parameters, &[KUBELET_SKEW.as_str()]);

                    // A simulated kubelet shows the nearest known version instead of its own.
                    let previous = self.runner.plan.steps.iter().filter(|step| step.to.minor == from.minor);
                    let current: BTreeSet<&String> = previous.flat_map(PlanStep::nodes).collect();
                    let skew = skew.into_iter().flat_map(|result| result.findings);
                    check.findings.extend(skew.filter(|finding| !current.contains(&finding.object.name)));
                }
            }
            check.findings.retain(|finding| self.reported.insert(finding.identity.clone()));
        }
        chapter.checks.retain(|check| check.name == PREFLIGHT[0] || !check.findings.is_empty());

        if from == self.runner.plan.from {
            self.missing_references(chapter);
        }
    }

    /// Reports the running workloads whose ConfigMap or Secret is gone. A real kubelet would not start their pods after a
    /// drain, but the simulated one does.
    fn missing_references(&self, chapter: &mut Chapter) {
        let nodes = self.runner.plan.steps.iter().flat_map(PlanStep::nodes);
        let running =
            nodes.flat_map(|node| self.view.pods_on_node(node)).filter(|pod| pod.phase() == "Running");
        let drained: BTreeSet<ObjectRef> = running.map(|pod| rules::workload_of(self.view, pod)).collect();

        let codes = [codes::POD_CONFIG_MISSING.as_str()];
        let parameters = self.runner.plan.parameters.clone().with_timers_only();
        for mut check in rules::run_all(self.view, None, &parameters, &codes) {
            check
                .findings
                .retain(|finding| drained.contains(finding.owner.as_ref().unwrap_or(&finding.object)));
            for finding in &check.findings {
                let subject = format!("the restart of {}", finding.shown_object());
                let gap = Gap::new(GapKind::NotSimulated, subject, &finding.title)
                    .remedy("restore the missing object, or remove the reference to it");
                chapter.gaps.push(gap.about(finding.owner.as_ref().unwrap_or(&finding.object).clone()));
            }

            if !check.findings.is_empty() {
                chapter.checks.push(check);
            }
        }
    }
}
