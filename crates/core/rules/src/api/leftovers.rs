//! Namespaces stuck in Terminating, pending CSRs, and Leases that are not renewed.

use object::{ObjectExt, Value};
use report::{Evidence, Outcome};

use super::{DELETION_FAIL, DELETION_WARN};
use crate::codes;
use crate::condition;
use crate::context::CheckContext;
use crate::nodes::LEASE_LAG_MAX;

/// The leader election Leases of the control plane.
const LEADERS: [&str; 2] = ["kube-controller-manager", "kube-scheduler"];
/// Signers whose CSRs are approved automatically, so a pending one is a fault.
const AUTOMATIC: [&str; 2] = ["kubernetes.io/kube-apiserver-client-kubelet", "kubernetes.io/kubelet-serving"];

pub(super) fn judge(context: &mut CheckContext<'_>) {
    let view = context.view();
    for namespace in view.list("namespaces").filter(|namespace| namespace.is_deleting()) {
        self::namespace(context, namespace);
    }
    for request in view.list("certificatesigningrequests.certificates.k8s.io") {
        self::request(context, request);
    }
    for lease in LEADERS.iter().filter_map(|name| view.get("leases.coordination.k8s.io", "kube-system", name))
    {
        leader(context, lease);
    }
}

fn namespace(context: &mut CheckContext<'_>, namespace: &Value) {
    let deleted_at = namespace["metadata"]["deletionTimestamp"].as_time();
    let waited = context.since(deleted_at);
    if waited.is_within(context.duration(&DELETION_WARN)) {
        return;
    }
    let conditions = namespace.conditions().iter();
    // Prefer conditions that name the remaining content.
    let mut blocking = conditions.filter(|condition| {
        condition["status"] == "True" && condition["type"] != "NamespaceContentRemaining"
    });
    let blocking = blocking.next_back().unwrap_or(namespace.condition("NamespaceContentRemaining"));
    let message = condition::message(blocking);
    let title = format!(
        "has been stuck in Terminating {}{}{message}",
        waited.lasted(),
        if message.is_empty() { "" } else { ": " }
    );
    let mut finding = context
        .finding(codes::NAMESPACE_STUCK, namespace, title)
        .evidence(Evidence::new("/status/phase", namespace.phase()).expected("deleted"));
    if !waited.has_reached(context.duration(&DELETION_FAIL)) {
        finding.outcome = Outcome::Warn;
    }
    context.report(finding);
}

fn request(context: &mut CheckContext<'_>, request: &Value) {
    let signer = request["spec"]["signerName"].str();
    let waited = context.age(request);
    let is_decided =
        !request["status"]["conditions"].is_empty() || !request["status"]["certificate"].is_empty();
    if is_decided || !AUTOMATIC.contains(&signer) || waited.is_within(context.duration(&DELETION_WARN)) {
        return;
    }
    let title =
        format!("the CSR from {} has been Pending {}", request["spec"]["username"].str(), waited.lasted());
    let finding = context
        .finding(codes::SIGNING_REQUEST_PENDING, request, title)
        .evidence(Evidence::new("/spec/signerName", signer).expected("Approved or Denied"));
    context.report(finding);
}

fn leader(context: &mut CheckContext<'_>, lease: &Value) {
    let renewed = |lease: &Value| lease["spec"]["renewTime"].as_time();
    // A dump has no time of its own, so it is compared with the newest Lease.
    let view = context.view();
    let last =
        view.leases_listed_at().or_else(|| view.list("leases.coordination.k8s.io").filter_map(renewed).max());
    let (Some(renewed), Some(last)) = (renewed(lease), last) else { return };

    let lag = last.since(renewed);
    let is_recent = lag < context.duration(&DELETION_WARN);
    if lag < LEASE_LAG_MAX || is_recent && !context.warns_at_once() {
        return;
    }

    let title =
        format!("{} last renewed its leader election Lease {}", lease.name(), context.since(renewed).ago());
    let mut finding = context
        .finding(codes::CONTROLLER_SILENT, lease, title)
        .evidence(Evidence::new("/spec/renewTime", renewed.rfc3339()).expected(format!("about {last}")));
    if is_recent {
        finding.outcome = Outcome::Warn;
    }
    context.report(finding);
}
