//! The Services whose callers may not reach a pod, although it is Ready.

use super::{Dependencies, Subject};
use crate::InitialState;
use object::{ObjectExt, Selector, Value};
use report::{Gap, GapKind};
use rules::harm::belongs_to_node;
use std::collections::BTreeSet;
use std::time::Duration;
use view::View;
use view::placement::accepts;

/// How long the EndpointSlice controller gets to list a Ready pod.
const PUBLISHING_TIME: Duration = Duration::from_secs(5);

pub(super) struct Endpoints<'a> {
    view: &'a View,
    /// The name of the Service and the UID of the pod, for each ready endpoint.
    ready: BTreeSet<[&'a str; 2]>,
}

impl<'a> Endpoints<'a> {
    pub(super) fn of(view: &'a View) -> Self {
        let mut ready = BTreeSet::new();

        for slice in view.snapshot().list("endpointslices.discovery.k8s.io", None) {
            let service = slice.label("kubernetes.io/service-name").unwrap_or_default();
            for endpoint in slice["endpoints"].items().iter().filter(|it| it["conditions"]["ready"].bool()) {
                ready.insert([service, endpoint["targetRef"]["uid"].str()]);
            }
        }
        Self { view, ready }
    }

    /// Marks the Services that do not list the new pods of a workload.
    pub(super) fn mark(&self, subject: &Subject<'_>, found: &mut Dependencies) {
        for pod in subject.new_pods.iter().filter(|pod| pod.is_ready() && !pod.is_deleting()) {
            let ready_since = pod.condition("Ready")["lastTransitionTime"].as_time();
            if ready_since.is_some_and(|time| time + PUBLISHING_TIME > self.view.now()) {
                continue;
            }

            for service in self.view.services_selecting(pod.namespace(), pod.labels()) {
                if can_list(service, pod) && !self.ready.contains(&[service.name(), pod.uid()]) {
                    found.doubt(
                        format!("the endpoints of Service {}", service.full_name()),
                        "its EndpointSlices do not list the new pods, so no traffic reaches them",
                        "check that no admission policy, webhook or quota rejects writes of EndpointSlices",
                    );
                }
            }
        }
    }
}

/// The address of a simulated pod need not be of the cluster's IP family.
fn can_list(service: &Value, pod: &Value) -> bool {
    let family = if pod["status"]["podIP"].str().contains(':') { "IPv6" } else { "IPv4" };
    let families = service["spec"]["ipFamilies"].items();

    service["spec"]["type"] != "ExternalName"
        && (families.is_empty() || families.iter().any(|it| *it == family))
}

/// Returns a gap for each Service that a drain can separate from its callers. Any workload may be one of those.
pub(super) fn node_local_gaps(copy: &InitialState, view: &View) -> Vec<Gap> {
    let stored = view.snapshot();
    let is_surge =
        |node: &Value| copy.input().snapshot().count("nodes") > 0 && copy.is_assumed("Node", "", node.name());
    let takes_any_pod = |node: &&Value| accepts(node, &Value::Null) && !is_surge(node);
    let nodes: BTreeSet<&str> =
        stored.list("nodes", None).filter(takes_any_pod).map(ObjectExt::name).collect();

    let mut gaps = Vec::new();
    for service in stored.list("services", None) {
        let spec = &service["spec"];
        if spec["internalTrafficPolicy"] != "Local"
            || spec["clusterIP"] == "None"
            || spec["selector"].is_empty()
        {
            continue;
        }

        // An evicted pod need not return to its node, unless there is no other.
        let selector = Selector::from_map(&spec["selector"]);
        let pods: Vec<&Value> = view.pods_matching(service.namespace(), &selector).collect();
        let staying = pods.iter().filter(|pod| belongs_to_node(pod) || nodes.len() == 1);
        let served: BTreeSet<&str> = staying.map(|pod| pod.node_name()).collect();

        if !pods.is_empty() && !nodes.is_subset(&served) {
            let gap = Gap::new(
                GapKind::NotVerified,
                format!("the callers of Service {}", service.full_name()),
                "its internalTrafficPolicy is Local, and a drain can leave a caller on a node without its pods",
            );
            gaps.push(
                gap.remedy("set the policy to Cluster, or run its pods on every node with a DaemonSet"),
            );
        }
    }
    gaps
}
