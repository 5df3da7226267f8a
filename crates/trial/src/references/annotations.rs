//! The references in annotations. An annotation has no shape and may hold a credential, so only known ones count.

use super::{Edges, Need, Target};
use object::ObjectExt;

pub(super) fn add(found: &mut Edges<'_>) {
    let object = found.object;
    let serves_tls = matches!(object.kind(), "Gateway" | "Ingress");

    for (key, value) in object["metadata"]["annotations"].entries() {
        let Some((prefix, name)) = key.as_str().split_once('/') else { continue };

        let kind = match (prefix, name) {
            ("cert-manager.io", "cluster-issuer") if serves_tls => "ClusterIssuer",
            ("cert-manager.io", "issuer") if serves_tls => {
                object.annotation("cert-manager.io/issuer-kind").unwrap_or("Issuer")
            }
            ("cert-manager.io", "inject-ca-from") => "Certificate",
            ("nginx.ingress.kubernetes.io", "auth-secret" | "auth-tls-secret" | "proxy-ssl-secret")
                if serves_tls =>
            {
                "Secret"
            }
            _ => continue,
        };

        // A placeholder such as `CERTIFICATE_NAME` stays in the manifests if the feature is not used.
        let target = Target::qualified(kind, object.namespace(), value.str());
        if !target.has_invalid_name() {
            found.add(format!("/metadata/annotations/{prefix}~1{name}"), &target, Need::Required);
        }
    }
}
