//! What a workload needs to stay up in real drains, beyond what the simulated ones show.
//!
//! A simulation lets the pods settle after each step, and has no load balancers. A provider's pool waits only for PDBs.

use crate::blocked_drains::budgets_of;
use crate::simulated::runner::Runner;
use object::{ObjectExt, Value, value};
use report::claims::{Assumption, ClaimResult, Claims};
use report::{Gap, GapKind, ObjectRef};
use rules::desired_healthy;
use rules::harm::{RunningWorkload, belongs_to_node};
use std::collections::BTreeSet;
use std::time::Duration;
use view::View;
use view::operators::WEBHOOK_CONFIGURATIONS;

/// How long a load balancer is taken to need to notice that a node fails its health check.
const HEALTH_CHECK: Duration = Duration::from_secs(30);

/// What a control plane writes in `kube-system` as it starts.
const WRITTEN_AT_START: [&str; 4] = ["*", "*/*", "configmaps", "leases"];

// A short downtime does not prevent a "Go", so the chance of one is no gap.
pub(super) const NO_BUDGET: &str = "you accept possible downtime, because no PDB protects";
const NOT_EVICTED: &str =
    "you accept possible downtime, because tolerating karpenter.sh/disrupted bypasses any PDB of";
const LOAD_BALANCER: &str = "clients retry what the load balancer sends to the drained nodes of";
const WEBHOOK: &str = "the API servers can always reach the webhook of";

impl Runner<'_> {
    /// Adds assumptions to the workloads that stayed up. Returns a gap for each that may go down for good.
    pub(super) fn add_conditions(
        &self,
        claims: &mut Claims,
        before: &View,
        drained: &BTreeSet<&str>,
    ) -> Vec<Gap> {
        let of_provider = rules::ProviderObjects::of(self.input);
        let mut gaps = Vec::new();
        for RunningWorkload { name: workload, pods, needed, .. } in RunningWorkload::all(before) {
            let Some(pod) = pods.iter().copied().find(|pod| drained.contains(pod.node_name())) else {
                continue;
            };

            let may_go_down = pods.len() - self.most_down_at_once(&pods, drained) < needed;
            if may_go_down && is_konnectivity_agent(pod) {
                let webhooks = fail_closed_webhooks(self.input, |_| true);
                let blocking = webhooks.iter().filter(|it| guards_pod(self.input, it, pod));
                gaps.extend(blocking.map(|it| konnectivity_deadlock(it, &workload)));
            }

            let Some(claim) = claims.get_mut(&workload) else { continue };
            if claim.result().is_none_or(ClaimResult::is_lasting) || of_provider.contains(&workload) {
                continue;
            }

            let services = self.input.services_selecting(pod.namespace(), pod.labels());
            let webhooks = fail_closed_webhooks(self.input, |target| {
                services.iter().any(|it| {
                    target["namespace"].str() == it.namespace() && target["name"].str() == it.name()
                })
            });
            let admits_itself = webhooks.iter().any(|it| guards_pod(self.input, it, pod));

            if admits_itself && may_go_down {
                gaps.push(deadlock(workload));
                continue;
            }
            if claim.result() != Some(ClaimResult::StaysUp) {
                continue;
            }

            let times = self.times.of(&workload, pod);
            let mut assume = |condition: &str| {
                claim.assumptions.insert(Assumption::new(condition, workload.to_string()));
            };

            let outlasts_health_check = times.stop.shortest >= HEALTH_CHECK && !belongs_to_node(pod);
            if !outlasts_health_check && services.iter().copied().any(is_local_load_balancer) {
                assume(LOAD_BALANCER);
            }

            if may_go_down {
                let is_skipped =
                    pods.iter().any(|pod| self.platforms.of_simulated(pod.node_name()).drain_skips(pod));
                assume(if is_skipped { NOT_EVICTED } else { NO_BUDGET });
            }

            if admits_itself || webhooks.iter().any(|it| guards_control_plane(self.input, it)) {
                assume(WEBHOOK);
            }
        }
        gaps
    }

    /// Returns how many of a workload's pods the providers' pools may have down at the same time.
    fn most_down_at_once(&self, pods: &[&Value], drained: &BTreeSet<&str>) -> usize {
        let mut unprotected = 0;
        let mut protected = 0;
        let mut allowed = 0;

        for pod in pods {
            let pool = self.platforms.of_simulated(pod.node_name());
            if pool.at_once.value.is_none() || !super::is_moved(pod, drained) {
                continue;
            }

            let limit = budgets_of(self.input, pod).filter_map(|it| evictions_allowed(it, pods.len())).min();
            match limit.filter(|_| pool.deletes_after(pod).is_none()) {
                Some(limit) => {
                    protected += 1;
                    allowed = limit.max(allowed);
                }
                None => unprotected += 1,
            }
        }
        unprotected + allowed.min(protected)
    }
}

/// A PDB may also select the pods of other workloads, and then allows more evictions.
pub(super) fn evictions_allowed(budget: &Value, pods: usize) -> Option<usize> {
    let expected = budget["status"]["expectedPods"].int().max(pods as i64);
    Some((expected - desired_healthy(budget, expected)?).max(0) as usize)
}

fn is_local_load_balancer(service: &Value) -> bool {
    service["spec"]["type"] == "LoadBalancer" && service["spec"]["externalTrafficPolicy"] == "Local"
}

/// Returns the fail-closed webhooks behind some Services, without their `matchConditions`, which may all be true.
fn fail_closed_webhooks(view: &View, is_target: impl Fn(&Value) -> bool) -> Vec<Value> {
    let configurations = WEBHOOK_CONFIGURATIONS.into_iter().flat_map(|resource| view.list(resource));

    let mut found = Vec::new();
    for webhook in configurations.flat_map(|configuration| configuration["webhooks"].items()) {
        let target = &webhook["clientConfig"]["service"];
        if webhook["failurePolicy"] != "Ignore" && !target.is_null() && is_target(target) {
            found.push(webhook.clone().with(&["matchConditions"], Value::Null));
        }
    }
    found
}

fn guards_pod(view: &View, webhook: &Value, pod: &Value) -> bool {
    rules::guards_pods(webhook) && rules::must_admit(view, webhook, pod)
}

/// The API servers reach Services through these pods (<https://kubernetes.io/docs/tasks/extend-kubernetes/setup-konnectivity/>).
fn is_konnectivity_agent(pod: &Value) -> bool {
    ["k8s-app", "app"].into_iter().any(|key| pod.label(key) == Some("konnectivity-agent"))
}

fn guards_control_plane(view: &View, webhook: &Value) -> bool {
    let has = |list: &Value, wanted: &[&str]| list.items().iter().any(|entry| wanted.contains(&entry.str()));
    let is_matched = |rule: &Value| {
        has(&rule["apiGroups"], &["*", "", "coordination.k8s.io"])
            && has(&rule["resources"], &WRITTEN_AT_START)
    };

    webhook["rules"].items().iter().any(is_matched)
        && rules::must_admit(view, webhook, &value!({"metadata": {"namespace": "kube-system"}}))
}

/// Without an agent, no webhook answers, so this gap is about all workloads.
fn konnectivity_deadlock(webhook: &Value, agent: &ObjectRef) -> Gap {
    let reason = format!(
        "the API servers reach it through {agent}, whose pods it must admit and which may all be evicted"
    );

    Gap::new(GapKind::NotVerified, format!("webhook {}", webhook["name"].str()), reason)
        .remedy(format!("exclude the namespace {} from the webhook", agent.namespace))
}

fn deadlock(workload: ObjectRef) -> Gap {
    let reason = "its pool may evict all its pods, and it must admit their replacements";

    Gap::new(GapKind::NotVerified, format!("the webhook of {workload}"), reason)
        .remedy("exclude its namespace and kube-system from the webhook, and add a PDB")
        .about(workload)
}
