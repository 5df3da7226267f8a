//! Finds what went wrong in the rehearsal of a sample and could also hold for Deployments that it leaves out.

use super::Sample;
use super::drain::Drained;
use crate::blocked_drains::budgets_of;
use crate::codes;
use crate::outages;
use crate::simulated::runner::{SETTLE, drain_of};
use object::ObjectExt;
use report::{Finding, ObjectRef, Outcome};
use rules::harm::Outage;
use scenario::simulation::affected_objects;
use scenario::{InitialState, Run};
use std::collections::BTreeSet;
use std::sync::PoisonError;
use std::time::Duration;
use view::View;

/// The kinds that all workloads of a namespace depend on.
const SHARED_KINDS: [&str; 6] =
    ["ConfigMap", "LimitRange", "NetworkPolicy", "ResourceQuota", "Secret", "ServiceAccount"];
/// The cluster-scoped kinds that no omitted Deployment uses, or whose failure shows as an outage.
const UNRELATED_KINDS: [&str; 5] = [
    "APIService",
    "MutatingWebhookConfiguration",
    "PersistentVolume",
    "ValidatingWebhookConfiguration",
    "VolumeAttachment",
];

/// The Deployments that need a simulation after all.
#[derive(Default)]
pub(super) struct Surprises {
    /// Their positions among the omitted ones.
    concerned: BTreeSet<usize>,
    reasons: BTreeSet<String>,
}

/// What a rehearsal must be repeated with.
pub(in crate::simulated) struct Correction {
    pub(in crate::simulated) deployments: Vec<ObjectRef>,
    /// Whether so few remain that another sample is not worthwhile.
    pub(in crate::simulated) concerns_most: bool,
    pub(in crate::simulated) reason: String,
}

impl Sample<'_> {
    /// Checks whether a drain could have ended differently if the omitted pods had been replaced too.
    pub(in crate::simulated) fn check_drains(&self, run: &Run, nodes: &[String], before: &View) {
        if let Some(reason) = self.room.refutation_by_drains(run) {
            self.refute(reason);
        }

        let mut delay = self.backlog(nodes);
        if self.room.has_shortage() {
            delay += self.drain_time(nodes);
        }

        let is_close = |node: &&String| {
            let finished =
                drain_of(run, node).filter(|drain| drain.failure.is_none()).and_then(|drain| drain.at);

            // Only a PDB makes a drain wait for the controllers.
            finished.is_some_and(|at| at + delay > self.drain_timeout)
                && before.pods_on_node(node).any(|pod| budgets_of(before, pod).next().is_some())
        };
        if let Some(node) = nodes.iter().find(is_close) {
            self.note(
                format!("the drain of node {node} came close to its timeout"),
                self.positions_on(nodes),
            );
        }
    }

    /// Checks the outages during the drain of some nodes.
    pub(in crate::simulated) fn check_outages(&self, outages: &[Outage], nodes: &[String]) {
        for outage in outages {
            let object = &outage.subject.object;
            let reason = || format!("{object} went down");

            if let Some(class) = self.class_of.get(object).map(|at| &self.classes[*at])
                && (class.stays_up || !outage.recovers)
            {
                self.note(reason(), class.omitted.clone());
            }

            let is_operator =
                outage.last_pod.as_ref().is_some_and(|pod| self.state.stand_ins().is_operator(pod));
            let webhooks: Vec<_> =
                self.webhooks.iter().filter(|webhook| webhook.service == *object).collect();
            if webhooks.is_empty() && !is_operator {
                continue;
            }

            let is_long = !outage.recovers || until_retry(outage) > SETTLE;
            let delay = until_retry(outage) + self.backlog(nodes);
            self.put_back(reason(), &|Drained { deployment, slack, .. }| {
                let has_gate = !deployment.object["spec"]["template"]["spec"]["readinessGates"].is_empty();

                (is_long || delay > *slack)
                    && (is_operator && has_gate
                        || webhooks.iter().any(|it| it.scope.covers(self.whole, deployment)))
            });
        }
    }

    /// Returns how long the webhooks that were down may have delayed a new pod.
    pub(in crate::simulated) fn webhook_delay(&self, outages: &[Outage]) -> Duration {
        let is_webhook =
            |outage: &&Outage| self.webhooks.iter().any(|it| it.service == outage.subject.object);
        outages.iter().filter(is_webhook).map(until_retry).max().unwrap_or_default()
    }

    /// Checks the copy after an upgrade or a rollback.
    pub(in crate::simulated) fn check_state(&self, end: &InitialState) {
        for class in &self.classes {
            let deployment = &class.representative;
            let found = end.stored().get("deployments.apps", &deployment.namespace, &deployment.name);

            if found.is_none_or(|found| found["status"]["readyReplicas"] != found["spec"]["replicas"]) {
                self.note(format!("{deployment} did not recover"), class.omitted.clone());
            }
        }

        // The dry runs show which pods are rejected, and the outages of webhooks explain the server errors.
        let mut rejected = end.rejected_writes().since(self.state.rejected_writes());
        rejected.retain(|write| !write.is_server_error && !matches!(write.object.kind(), "Event" | "Pod"));

        let namespaces: BTreeSet<&str> = rejected.iter().map(|write| write.object.namespace()).collect();
        if !namespaces.is_empty() {
            self.put_back("admission rejected the write of a controller".to_owned(), &|drained| {
                namespaces.contains("") || namespaces.contains(drained.deployment.object.namespace())
            });
        }
    }

    /// Checks the room at the `end` of an upgrade, and the findings of its simulations.
    pub(in crate::simulated) fn check_result<'f>(
        &self,
        end: &View,
        findings: impl Iterator<Item = &'f Finding>,
    ) {
        if let Some(reason) = self.room.refutation(end) {
            self.refute(reason);
        }

        for finding in findings.filter(|finding| !is_expected(finding)) {
            let object = &finding.object;
            let reason = || format!("{object} had the finding {}", finding.code);

            for at in affected_objects(end, finding).iter().filter_map(|it| self.class_of.get(it)) {
                self.note(reason(), self.classes[*at].omitted.clone());
            }

            if concerns_all(finding, self.room.has_shortage()) {
                self.refute(reason());
            } else if SHARED_KINDS.contains(&object.kind.as_str()) {
                self.put_back(reason(), &|drained| drained.deployment.object.namespace() == object.namespace);
            }
        }
    }

    /// Records something that could concern every Deployment.
    pub(in crate::simulated) fn refute(&self, reason: String) {
        self.note(reason, 0..self.omitted.len());
    }

    /// Returns `None` if the result of the sample stands.
    pub(in crate::simulated) fn correction(&self) -> Option<Correction> {
        let surprises = self.surprises.lock().unwrap_or_else(PoisonError::into_inner);
        let concerned = surprises.concerned.iter().map(|at| self.omitted[*at].deployment.object);

        Some(Correction {
            reason: surprises.reasons.first()?.clone(),
            deployments: concerned.map(ObjectRef::of).collect(),
            concerns_most: 2 * surprises.concerned.len() > self.omitted.len(),
        })
    }

    fn put_back(&self, reason: String, is_concerned: &dyn Fn(&Drained<'_>) -> bool) {
        self.note(reason, (0..self.omitted.len()).filter(|at| is_concerned(&self.omitted[*at])));
    }

    fn note(&self, reason: String, concerned: impl IntoIterator<Item = usize>) {
        let concerned: Vec<usize> = concerned.into_iter().collect();
        if concerned.is_empty() {
            return;
        }

        let mut surprises = self.surprises.lock().unwrap_or_else(PoisonError::into_inner);
        surprises.concerned.extend(concerned);
        surprises.reasons.insert(reason);
    }
}

/// A controller doubles its pause after each failure, so it may wait as long again as the outage lasted.
fn until_retry(outage: &Outage) -> Duration {
    2 * outage.duration
}

fn is_expected(finding: &Finding) -> bool {
    outages::CODES.iter().any(|code| finding.code == *code) && finding.outcome == Outcome::Warn
        || finding.code == codes::UPGRADE_TEST_INCONCLUSIVE
}

fn concerns_all(finding: &Finding, has_little_room: bool) -> bool {
    let kind = finding.object.kind.as_str();

    if finding.code == rules::codes::UPGRADE_OBJECTS_LOST || finding.code == codes::UPGRADE_NO_WAY_BACK {
        // All other objects of the omitted Deployments were converted beforehand.
        kind.starts_with("Endpoint")
    } else if finding.code == codes::UPGRADE_RESTARTS_PODS {
        kind == "Deployment"
    } else if finding.code == codes::UPGRADE_TEST_FAILED {
        // The generated tests use only what stays in the copy, but their pods need room.
        has_little_room
    } else {
        finding.object.namespace.is_empty() && !UNRELATED_KINDS.contains(&kind)
    }
}
