//! Finds objects that were created after an earlier snapshot.

use object::{ObjectExt, Value};
use report::Finding;
use view::View;
use view::managers::creator;

use crate::codes;
use crate::compare::finding;
use crate::machines::is_provisioned;
use crate::rbac;

/// Resources whose objects appear and disappear without any user's change.
const TRANSIENT: [&str; 14] = [
    "certificatesigningrequests.certificates.k8s.io",
    "componentstatuses",
    "controllerrevisions.apps",
    "csinodes.storage.k8s.io",
    "csistoragecapacities.storage.k8s.io",
    "endpoints",
    "endpointslices.discovery.k8s.io",
    "events",
    "events.events.k8s.io",
    "ipaddresses.networking.k8s.io",
    "leases.coordination.k8s.io",
    "nodes.metrics.k8s.io",
    "pods.metrics.k8s.io",
    "volumeattachments.storage.k8s.io",
];

/// Returns whether a user may have declared an object: it has no owner, and is not created automatically.
pub(crate) fn is_declarable(resource: &str, object: &Value) -> bool {
    let is_of_namespace = matches!(
        (object.kind(), object.name()),
        ("ConfigMap", "kube-root-ca.crt") | ("ServiceAccount", "default")
    );
    let is_token = object.kind() == "Secret"
        && matches!(
            object["type"].str(),
            "bootstrap.kubernetes.io/token" | "helm.sh/release.v1" | "kubernetes.io/service-account-token"
        );
    // Karpenter makes its NodeClaims the owners of Nodes.
    let is_owned = object.owners().next().is_some() && resource != "nodes";

    !TRANSIENT.contains(&resource) && !is_of_namespace && !is_token && !is_owned
}

/// Returns a finding for each new object. Resources and namespaces that the earlier view lacks are ignored.
pub fn added_since(earlier: &View, running: &View) -> Vec<Finding> {
    let mut found = Vec::new();
    for (resource, object) in running.snapshot().iter() {
        let is_new = earlier.get(resource, object.namespace(), object.name()).is_none()
            && earlier.readable_in(resource, object.namespace()).is_ok();
        if !is_new || !is_declarable(&resource.to_string(), object) || is_provisioned(object) {
            continue;
        }
        let by = creator(object).map_or(String::new(), |by| format!(" (created by {by})"));
        let right = rbac::widened(&Value::Null, object).filter(|_| rbac::KINDS.contains(&object.kind()));
        found.push(match right {
            Some(right) => finding(codes::RIGHTS_WIDENED, object, format!("new object: {right}{by}")),
            None => {
                finding(codes::OBJECT_NEW, object, format!("the object is not in the earlier snapshot{by}"))
            }
        });
    }
    found
}
