//! What a workload needs to stay up in real drains, beyond what the simulated ones show.
//!
//! A simulation lets the pods settle after each step, and has no load balancers. A provider's pool waits only for PDBs.

use crate::blocked_drains::{budgets_of, desired_healthy};
use crate::simulated::runner::Runner;
use object::{ObjectExt, Value};
use report::claims::{Assumption, ClaimResult, Claims};
use report::{Gap, GapKind, ObjectRef};
use rules::harm::{belongs_to_node, is_serving};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use view::View;
use view::operators::WEBHOOK_CONFIGURATIONS;

/// How long a load balancer is taken to need to notice that a node fails its health check.
const HEALTH_CHECK: Duration = Duration::from_secs(30);

// A short downtime does not prevent a "Go", so the chance of one is no gap.
const NO_BUDGET: &str = "you accept possible downtime, because no PDB protects";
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
        let mut workloads: BTreeMap<ObjectRef, Vec<&Value>> = BTreeMap::new();
        for pod in before.list("pods").filter(|pod| is_serving(before, pod)) {
            workloads.entry(rules::workload_of(before, pod)).or_default().push(pod);
        }

        let of_provider = rules::ProviderObjects::of(self.input);
        let mut gaps = Vec::new();
        for (workload, pods) in workloads {
            let Some(claim) = claims.get_mut(&workload) else { continue };
            let Some(pod) = pods.iter().copied().find(|pod| drained.contains(pod.node_name())) else {
                continue;
            };
            if claim.result() != Some(ClaimResult::StaysUp) || of_provider.contains(&workload) {
                continue;
            }

            let services = self.input.services_selecting(pod.namespace(), pod.labels());
            let times = self.times.of(&workload, pod);
            let mut assume = |condition: &str| {
                claim.assumptions.insert(Assumption::new(condition, workload.to_string()));
            };

            let outlasts_health_check = times.stop.shortest >= HEALTH_CHECK && !belongs_to_node(pod);
            if !outlasts_health_check && services.iter().copied().any(is_local_load_balancer) {
                assume(LOAD_BALANCER);
            }

            let is_start_known = services.is_empty() || shows_readiness(pod);
            let start = times.start.longest + self.start_overhead();
            let may_go_down =
                self.time_to_evict(&pods, drained).is_some_and(|time| !is_start_known || time <= start);

            let is_own_webhook = services.iter().any(|service| must_admit_own_pod(self.input, service, pod));
            match (may_go_down, is_own_webhook) {
                (true, true) => gaps.push(deadlock(workload)),
                (true, false) => assume(NO_BUDGET),
                (false, true) => assume(WEBHOOK),
                (false, false) => {}
            }
        }
        gaps
    }

    /// Returns the shortest time between the evictions of a workload's first and last pod. It is `None` if one of
    /// them stays, or if a PDB or the plan makes its drain wait.
    fn time_to_evict(&self, pods: &[&Value], drained: &BTreeSet<&str>) -> Option<Duration> {
        let keeps_a_pod =
            |budget: &Value| desired_healthy(budget, pods.len() as i64).is_some_and(|kept| kept > 0);
        let mut by_pool: BTreeMap<String, BTreeSet<&str>> = BTreeMap::new();
        let mut time = Duration::ZERO;

        for pod in pods {
            let pool = self.platforms.of_simulated(pod.node_name());
            let at_once = pool.at_once.value?.max(1);

            let is_protected =
                pool.deletes_after(pod).is_none() && budgets_of(self.input, pod).any(keeps_a_pod);
            if is_protected || !super::is_moved(pod, drained) {
                return None;
            }

            let nodes = by_pool.entry(pool.id()).or_default();
            nodes.insert(pod.node_name());

            // Several pools may be upgraded at the same time.
            let earlier_rounds = (nodes.len() - 1) / at_once;
            time = time.max(self.node_time(pool).shortest.saturating_mul(earlier_rounds as u32));
        }
        Some(time)
    }
}

fn is_local_load_balancer(service: &Value) -> bool {
    service["spec"]["type"] == "LoadBalancer" && service["spec"]["externalTrafficPolicy"] == "Local"
}

/// Returns whether a probe asks the application. A port can be open long before it serves.
fn shows_readiness(pod: &Value) -> bool {
    let asks = |probe: &Value| !probe.is_null() && probe["tcpSocket"].is_null();
    let containers = pod["spec"]["containers"].items();

    containers.iter().any(|container| asks(&container["readinessProbe"]) || asks(&container["startupProbe"]))
}

/// Returns whether a Service is that of a fail-closed webhook that must admit the replacement of a pod behind it.
fn must_admit_own_pod(view: &View, service: &Value, pod: &Value) -> bool {
    let configurations = WEBHOOK_CONFIGURATIONS.into_iter().flat_map(|resource| view.list(resource));

    configurations.flat_map(|configuration| configuration["webhooks"].items()).any(|webhook| {
        let target = &webhook["clientConfig"]["service"];

        target["namespace"].str() == service.namespace()
            && target["name"].str() == service.name()
            && rules::guards_pods(webhook)
            && rules::must_admit(view, webhook, pod)
    })
}

fn deadlock(workload: ObjectRef) -> Gap {
    let reason = "its pool may evict all its pods, and it must admit their replacements";

    Gap::new(GapKind::NotVerified, format!("the webhook of {workload}"), reason)
        .remedy("exclude its namespace and kube-system from the webhook, and add a PDB")
        .about(workload)
}
