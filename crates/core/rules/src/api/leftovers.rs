//! Namespaces stuck in Terminating, pending CSRs, and Leases that are not renewed.

use object::{ObjectExt, Value};
use report::{Code, Evidence, Outcome};

use super::{DELETION_FAIL, DELETION_WARN};
use crate::condition;
use crate::look::Look;

/// The leader election Leases of the control plane.
const LEADERS: [&str; 2] = ["kube-controller-manager", "kube-scheduler"];
/// Signers whose CSRs are approved automatically, so a pending one is a fault.
const AUTOMATIC: [&str; 2] = ["kubernetes.io/kube-apiserver-client-kubelet", "kubernetes.io/kubelet-serving"];

pub(super) fn judge(look: &mut Look<'_>) {
    let view = look.view();
    for namespace in view.list("namespaces").filter(|namespace| namespace.is_deleting()) {
        self::namespace(look, namespace);
    }
    for request in view.list("certificatesigningrequests.certificates.k8s.io") {
        self::request(look, request);
    }
    for lease in LEADERS.iter().filter_map(|name| view.get("leases.coordination.k8s.io", "kube-system", name))
    {
        leader(look, lease);
    }
}

fn namespace(look: &mut Look<'_>, namespace: &Value) {
    let asked = namespace["metadata"]["deletionTimestamp"].as_time();
    let waited = look.since(asked);
    if waited.is_within(look.duration(&DELETION_WARN)) {
        return;
    }
    let conditions = namespace.conditions().iter();
    // Prefer conditions that name the remaining content.
    let mut told = conditions.filter(|condition| {
        condition["status"] == "True" && condition["type"] != "NamespaceContentRemaining"
    });
    let told = told.next_back().unwrap_or(namespace.condition("NamespaceContentRemaining"));
    let said = condition::said(told);
    let title = format!("was deleted {}{}{said}", waited.ago(), if said.is_empty() { "" } else { ": " });
    let mut finding = look
        .finding(Code::NAMESPACE_STUCK, namespace, title)
        .evidence(Evidence::new("/status/phase", namespace.phase()).expected("gone"));
    if !waited.has_reached(look.duration(&DELETION_FAIL)) {
        finding.outcome = Outcome::Warn;
    }
    look.find(finding);
}

fn request(look: &mut Look<'_>, request: &Value) {
    let signer = request["spec"]["signerName"].str();
    let waited = look.age(request);
    let is_answered =
        !request["status"]["conditions"].is_empty() || !request["status"]["certificate"].is_empty();
    if is_answered || !AUTOMATIC.contains(&signer) || waited.is_within(look.duration(&DELETION_WARN)) {
        return;
    }
    let title = format!("{} has waited {} for an answer", request["spec"]["username"].str(), waited.lasted());
    let finding = look
        .finding(Code::SIGNING_REQUEST_PENDING, request, title)
        .evidence(Evidence::new("/spec/signerName", signer).expected("Approved or Denied"));
    look.find(finding);
}

fn leader(look: &mut Look<'_>, lease: &Value) {
    let renewed = |lease: &Value| lease["spec"]["renewTime"].as_time();
    // A dump has no time of its own, so compare with the newest Lease.
    let last = look.view().list("leases.coordination.k8s.io").filter_map(renewed).max();
    let (Some(renewed), Some(last)) = (renewed(lease), last) else { return };
    if renewed + look.duration(&DELETION_WARN) > last {
        return;
    }
    let title = format!("its lease was renewed {} for the last time", look.since(renewed).ago());
    let finding = look
        .finding(Code::CONTROLLER_SILENT, lease, title)
        .evidence(Evidence::new("/spec/renewTime", renewed.rfc3339()).expected(format!("about {last}")));
    look.find(finding);
}
