//! API health: the API server's webhooks and extensions are available, and its objects can be read, written
//! and deleted.

mod certificate;
mod extensions;
mod leftovers;
mod webhooks;

use crate::Parameter;
use crate::check::{Check, Layer, Stage};
use crate::context::CheckContext;
use report::Code;
use report::Rule;

pub(crate) const CHECK: Check = Check {
    name: "api-health",
    source: "reference/access-authn-authz/extensible-admission-controllers",
    layer: Layer::Dependencies,
    stages: &[Stage::Dependency, Stage::PostUpgrade],
    description: "every API, webhook and controller that the API server leans on is there, and nothing hangs in deletion",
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
        Rule::new(Code::API_CERTIFICATE_EXPIRES_SOON)
        .drift()
        .matters(CERTIFICATE, RENEW),
        Rule::new(Code::API_CERTIFICATE_EXPIRED)
        .matters(CERTIFICATE, RENEW),
        Rule::new(Code::API_UNAVAILABLE)
            .see("concepts/extend-kubernetes/api-extension/apiserver-aggregation")
            .matters(
                "what it serves is missing, and no namespace can be deleted while it is",
                &["kubectl describe apiservice {name}", "bring its Service back, or delete the APIService"],
            )
            .explains(&[Code::AUTOSCALER_NO_METRICS, Code::NAMESPACE_STUCK]),
        Rule::new(Code::CONTROLLER_SILENT)
            .see("concepts/architecture/leases")
            .matters(
                "nothing is created, scheduled or repaired any more",
                &["see that the component runs, and read its log"],
            ),
        Rule::new(Code::DEFINITION_REFUSED)
            .see("concepts/extend-kubernetes/api-extension/custom-resources")
            .matters("its objects can be neither read nor written", &["kubectl describe crd {name}"]),
        Rule::new(Code::DEFINITION_VERSION_LOST)
        .see("tasks/extend-kubernetes/custom-resources/custom-resource-definition-versioning")
        .matters(
            "they cannot be read, and the definition cannot be upgraded",
            &["serve the version again, write every object anew, then take it out of status.storedVersions"],
        ),
        Rule::new(Code::NAMESPACE_STUCK)
            .see("concepts/overview/working-with-objects/finalizers")
            .matters(
                "nothing can be created in it, and its name is taken",
                &[
                    "kubectl describe namespace {name}",
                    "see that the controllers of the finalizers named there run",
                ],
            ),
        Rule::new(Code::SIGNING_REQUEST_PENDING)
            .see("reference/access-authn-authz/certificate-signing-requests")
            .matters(
                "a node may not join, or its logs cannot be read",
                &["kubectl describe csr {name}", "kubectl certificate approve {name}"],
            ),
        Rule::new(Code::WEBHOOK_DOWN)
            .matters(
                "the API server refuses every request that it is to be asked about",
                &["bring its Service back, or delete the configuration until it runs"],
            )
            .explains(&[Code::WORKLOAD_WEBHOOK_DOWN]),
        Rule::new(Code::WEBHOOK_IDLE).drift().matters(
            "what it should check or change goes through as it is, after a timeout",
            &["bring its Service back, or delete the configuration"],
        ),
    ],
    evaluate,
};

const CERTIFICATE: &str = "the API server does not trust the extension without it, and every call fails";
const RENEW: &[&str] =
    &["renew the certificate and the caBundle; see that whoever writes it (cainjector, an operator) runs"];

const GRACE: Parameter =
    Parameter::duration("grace", "5m", "how long an extension may be down before it is told of");
const DELETION_WARN: Parameter =
    Parameter::duration("deletion-warn", "10m", "how long a namespace may take to go before it warns");
const DELETION_FAIL: Parameter =
    Parameter::duration("deletion-fail", "1h", "how long a namespace may take to go before it fails");
const EXPIRY_WARN: Parameter =
    Parameter::duration("expiry-warn", "14d", "how long before its expiry a certificate warns");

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
}
