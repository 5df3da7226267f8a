//! API health: the API server's webhooks and extensions are available, and its objects can be read, written
//! and deleted.

mod certificate;
mod extensions;
mod leftovers;
mod webhooks;
use view::Unread;

use crate::check::{Check, Layer, Stage};
use crate::context::CheckContext;
use crate::parameters::Parameter;
use report::Code;
use report::Rule;

pub(crate) const CHECK: Check = Check {
    name: "api-health",
    source: "reference/access-authn-authz/extensible-admission-controllers",
    layer: Layer::Dependencies,
    stages: &[Stage::Dependency, Stage::PostUpgrade],
    description: "aggregated APIs, webhooks, CRDs and controllers are available, and no namespace is stuck \
        in Terminating",
    parameters: &[GRACE, DELETION_WARN, DELETION_FAIL, EXPIRY_WARN],
    reads: &[
        "apiservices.apiregistration.k8s.io",
        "validatingwebhookconfigurations.admissionregistration.k8s.io",
        "mutatingwebhookconfigurations.admissionregistration.k8s.io",
        "customresourcedefinitions.apiextensions.k8s.io",
        "certificatesigningrequests.certificates.k8s.io",
        "namespaces",
        "leases.coordination.k8s.io",
        "services",
        "endpointslices.discovery.k8s.io",
        "endpoints",
    ],
    explains: &[],
    rules: &[
        Rule::new(Code::API_CERTIFICATE_EXPIRES_SOON).drift().matters(CERTIFICATE, RENEW),
        Rule::new(Code::API_CERTIFICATE_EXPIRED).matters(CERTIFICATE, RENEW),
        Rule::new(Code::API_UNAVAILABLE)
            .see("concepts/extend-kubernetes/api-extension/apiserver-aggregation")
            .matters(
                "requests to this API fail, and no namespace can be deleted until the API is available again",
                &[
                    "kubectl describe apiservice {name}",
                    "fix the pods that serve the APIService (see its spec.service), or delete the \
                     APIService if it is no longer used",
                ],
            )
            .explains(&[Code::AUTOSCALER_NO_METRICS, Code::NAMESPACE_STUCK]),
        Rule::new(Code::CONTROLLER_SILENT).see("concepts/architecture/leases").matters(
            "without an active controller manager and scheduler, pods are not created or scheduled",
            &[
                "kubectl -n kube-system logs -l component={name}",
                "check that kube-controller-manager and kube-scheduler are running on the control plane \
                 nodes",
            ],
        ),
        Rule::new(Code::DEFINITION_REFUSED)
            .see("concepts/extend-kubernetes/api-extension/custom-resources")
            .matters(
                "requests to read or write the custom resources of this CRD fail",
                &["kubectl describe crd {name}"],
            ),
        Rule::new(Code::DEFINITION_VERSION_LOST)
            .see("tasks/extend-kubernetes/custom-resources/custom-resource-definition-versioning")
            .matters(
                "objects may still be stored in that version, so removing it from the CRD is rejected or \
                 makes them unreadable",
                &["set served: true for the old CRD version; migrate all objects to the storage version; \
                   then remove the old version from status.storedVersions"],
            ),
        Rule::new(Code::NAMESPACE_STUCK).see("concepts/overview/working-with-objects/finalizers").matters(
            "no objects can be created in the namespace, and its name cannot be reused",
            &[
                "kubectl describe namespace {name}",
                "check that the controllers that own the remaining finalizers are running",
            ],
        ),
        Rule::new(Code::SIGNING_REQUEST_PENDING)
            .see("reference/access-authn-authz/certificate-signing-requests")
            .matters(
                "without the certificate, the node cannot join the cluster, or kubectl logs and kubectl \
                 exec fail for its pods",
                &["kubectl describe csr {name}", "kubectl certificate approve {name}"],
            ),
        Rule::new(Code::WEBHOOK_DOWN)
            .matters(
                "failurePolicy is Fail, so the API server rejects every request that matches this webhook",
                &["restore the webhook's Service and pods, or temporarily delete the webhook configuration"],
            )
            .explains(&[Code::WORKLOAD_WEBHOOK_DOWN]),
        Rule::new(Code::WEBHOOK_IDLE).drift().matters(
            "failurePolicy is Ignore, so matching requests are admitted without this webhook, possibly \
             after a timeout",
            &["restore the webhook's Service and pods, or delete the webhook configuration"],
        ),
    ],
    evaluate,
};

const CERTIFICATE: &str = "after the CA certificate expires, every call from the API server to this webhook \
    or API fails TLS verification";
const RENEW: &[&str] = &[
    "renew the CA certificate, and put the new certificate in the field caBundle",
    "if a controller such as cert-manager's cainjector updates caBundle, check that the controller is \
     running",
];

const GRACE: Parameter = Parameter::duration(
    "grace",
    "5m",
    "how long an APIService or CRD may be unavailable, or a new webhook unreachable, before it is reported",
);
const DELETION_WARN: Parameter = Parameter::duration(
    "deletion-warn",
    "10m",
    "how long a namespace may be Terminating or a CSR Pending before it is reported, and how long a stale \
     leader Lease is only a warning",
);
const DELETION_FAIL: Parameter = Parameter::duration(
    "deletion-fail",
    "1h",
    "how long a namespace may be Terminating before the warning becomes a failure",
);
const EXPIRY_WARN: Parameter =
    Parameter::duration("expiry-warn", "14d", "warn when a caBundle certificate expires within this time");

fn evaluate(context: &mut CheckContext<'_>) {
    let kinds = [
        "apiservices.apiregistration.k8s.io",
        "validatingwebhookconfigurations.admissionregistration.k8s.io",
        "mutatingwebhookconfigurations.admissionregistration.k8s.io",
        "customresourcedefinitions.apiextensions.k8s.io",
        "certificatesigningrequests.certificates.k8s.io",
        "namespaces",
    ];
    let count: usize = kinds.map(|kind| context.subjects(kind).len()).iter().sum();
    if count == 0 {
        return context.skip_without("namespaces", "namespaces");
    }
    webhooks::judge(context);
    extensions::judge(context);
    leftovers::judge(context);

    // A healthy Namespace alone says nothing about the APIs.
    if !context.has_found() && context.view().readable(kinds[0]).is_err_and(Unread::is_outside_role) {
        context.skip("not allowed to list apiservices");
    }
}
