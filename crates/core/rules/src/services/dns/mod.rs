//! The cluster DNS: it has pods, and network policies let other pods reach it.

mod policies;

use object::{ObjectExt, Selector, Value};
use report::{Evidence, ObjectRef, Outcome};

pub(super) use policies::judge as judge_policies;

use crate::codes;
use crate::context::CheckContext;
use crate::policies::dns::server;
pub(super) use crate::policies::other_kinds::CILIUM as CILIUM_POLICIES;
use crate::routes::endpoints;
use crate::workload::is_live;
use crate::workload::{DesiredState, has_all_pods_and_templates};

/// Checks a Service of the cluster DNS that has no pods. Returns whether this says all about the Service.
///
/// DNS pods that exist but are not Ready are reported by `pod-health`.
pub(super) fn judge_service(context: &mut CheckContext<'_>, service: &Value) -> bool {
    let view = context.view();
    let indexes = context.indexes();
    let namespace = service.namespace();
    let selector = |service: &Value| Selector::from_map(&service["spec"]["selector"]);
    let has_pods = |service: &Value| {
        service["spec"]["selector"].is_empty()
            || !endpoints::pods_of(view, service).is_empty()
            || indexes.pods(service.namespace(), &selector(service)).iter().any(|pod| is_live(pod, false))
    };

    // After a migration, the Service of the previous DNS server may remain without pods.
    if !server::is_dns_service(service) || server::services(view).any(has_pods) {
        return false;
    }

    let templates = indexes.templates(namespace, &selector(service));
    if templates.iter().any(|template| template.wants == DesiredState::Pods) {
        return false;
    }

    let is_complete = has_all_pods_and_templates(view, namespace);
    let workload = templates.first().map(|template| (ObjectRef::of(template.workload), template.wants));
    let reason = match &workload {
        Some((workload, wants)) => format!("{workload} {}", wants.words()),
        None if is_complete => "spec.selector matches no pods or workloads".to_owned(),
        None => return false,
    };

    let all_nodes = |holds: fn(&Value) -> bool| view.count("nodes") > 0 && view.list("nodes").all(holds);
    if all_nodes(|node| node.label("eks.amazonaws.com/compute-type") == Some("auto")) {
        let name = service.full_name();
        context.note_on(
            service,
            format!("Service {name} has no endpoints, but EKS Auto Mode runs DNS on each node"),
        );
        return true;
    }

    let title = format!("the cluster DNS has no ready endpoints: {reason}");
    let selected = object::json::to_string(&service["spec"]["selector"]);
    let mut finding = context
        .finding(codes::CLUSTER_DNS_UNAVAILABLE, service, title)
        .evidence(Evidence::new("/spec/selector", selected).expected("ready pods"));
    if let Some((workload, DesiredState::Nothing)) = &workload {
        finding.remedy = vec![format!("find out what scaled {workload} to zero")];
    }

    // No object shows whether a GKE cluster uses Cloud DNS.
    if all_nodes(|node| node.label("cloud.google.com/gke-nodepool").is_some()) {
        finding.outcome = Outcome::Warn;
        finding.remedy.push("if the cluster uses Cloud DNS for GKE, waive this finding".to_owned());
    }

    context.report(finding);
    true
}
