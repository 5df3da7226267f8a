//! Converts manifests of removed API versions to the versions that Kubernetes serves today.
//!
//! The differences are listed in <https://kubernetes.io/docs/reference/using-api/deprecation-guide/>.

mod structural;

use crate::operator::CRD_KIND;
use object::{ObjectExt, Value, value};

/// Each removed API version, and its successor for the kinds that a scenario needs.
const SUCCESSORS: [(&str, &str); 8] = [
    ("apiextensions.k8s.io/v1beta1", "apiextensions.k8s.io/v1"),
    ("rbac.authorization.k8s.io/v1beta1", "rbac.authorization.k8s.io/v1"),
    ("rbac.authorization.k8s.io/v1alpha1", "rbac.authorization.k8s.io/v1"),
    ("admissionregistration.k8s.io/v1beta1", "admissionregistration.k8s.io/v1"),
    ("scheduling.k8s.io/v1beta1", "scheduling.k8s.io/v1"),
    ("apps/v1beta1", "apps/v1"),
    ("apps/v1beta2", "apps/v1"),
    ("extensions/v1beta1", "apps/v1"),
];
/// The kinds that are converted. Others, such as a v1beta1 ValidatingAdmissionPolicy, stay as they are.
const KINDS: [&str; 10] = [
    CRD_KIND,
    "Role",
    "RoleBinding",
    "ClusterRole",
    "ClusterRoleBinding",
    "MutatingWebhookConfiguration",
    "ValidatingWebhookConfiguration",
    "PriorityClass",
    "Deployment",
    "StatefulSet",
];
/// CRDs in the groups of Kubernetes need this annotation in v1 (KEP-2337).
const APPROVAL: &str = "api-approved.kubernetes.io";

/// Returns an object in the current version of its API, or `None` if it needs no conversion.
pub(crate) fn to_current(object: &Value) -> Option<Value> {
    let (_, successor) = SUCCESSORS.iter().find(|(removed, _)| *removed == object.api_version())?;
    let mut new = KINDS.contains(&object.kind()).then(|| object.clone().with(&["apiVersion"], *successor))?;
    match object.kind() {
        CRD_KIND => crd(&mut new),
        "Deployment" | "StatefulSet" => {
            let labels = object["spec"]["template"].labels();
            default(&mut new, &["spec", "selector"], value!({"matchLabels": labels}));
        }
        "MutatingWebhookConfiguration" | "ValidatingWebhookConfiguration" => {
            new.set(&["webhooks"], object["webhooks"].items().iter().map(webhook).collect::<Value>());
        }
        _ => {}
    }
    Some(new)
}

fn default(object: &mut Value, path: &[&str], value: impl Into<Value>) {
    if object.at(path).is_null() {
        object.set(path, value);
    }
}

/// Writes out the defaults of v1beta1, which differ from those of v1.
fn webhook(old: &Value) -> Value {
    let mut new = old.clone();
    default(&mut new, &["failurePolicy"], "Ignore");
    default(&mut new, &["matchPolicy"], "Exact");
    default(&mut new, &["timeoutSeconds"], 30);
    default(&mut new, &["admissionReviewVersions"], vec!["v1beta1"]);
    // The other classes of side effects do not exist in v1. They only make dry-run requests fail.
    if new["sideEffects"] != "None" {
        new.set(&["sideEffects"], "NoneOnDryRun");
    }
    new
}

/// Moves the schema, the subresources and the columns into each version.
fn crd(crd: &mut Value) {
    let mut take = |name| crd.remove(&["spec", name]).unwrap_or_default();
    let [single_version, versions, schema, subresources, columns, preserves] = [
        "version",
        "versions",
        "validation",
        "subresources",
        "additionalPrinterColumns",
        "preserveUnknownFields",
    ]
    .map(&mut take);
    let versions = if versions.is_empty() {
        value!([{"name": single_version, "served": true, "storage": true}])
    } else {
        versions
    };

    // In v1beta1 the schema, subresources and columns may apply to all versions; in v1 each has its own.
    for mut version in versions.items().iter().cloned() {
        let schema = &version.get("schema").unwrap_or(&schema)["openAPIV3Schema"];
        let schema = structural::of_root(schema, preserves.as_bool().unwrap_or(true));
        version.set(&["schema", "openAPIV3Schema"], schema);
        if !subresources.is_null() {
            default(&mut version, &["subresources"], &subresources);
        }
        let columns =
            version.get("additionalPrinterColumns").unwrap_or(&columns).items().iter().map(|column| {
                let mut column = column.clone();
                let path = column.remove(&["JSONPath"]);
                column.with(&["jsonPath"], path)
            });
        version.set_or_omit(&["additionalPrinterColumns"], columns.collect::<Value>());
        crd.push(&["spec", "versions"], version);
    }

    default(crd, &["spec", "scope"], "Namespaced");
    let review_versions = crd.remove(&["spec", "conversion", "conversionReviewVersions"]);
    if let Some(client) = crd.remove(&["spec", "conversion", "webhookClientConfig"]) {
        let review_versions = review_versions.unwrap_or_else(|| vec!["v1beta1"].into());
        let webhook = value!({"clientConfig": client, "conversionReviewVersions": review_versions});
        crd.set(&["spec", "conversion", "webhook"], webhook);
    }

    // v1 rejects a CRD in one of Kubernetes' own groups unless it has this annotation.
    let group = format!(".{}", crd["spec"]["group"].str());
    if [".k8s.io", ".kubernetes.io"].iter().any(|protected| group.ends_with(protected)) {
        default(crd, &["metadata", "annotations", APPROVAL], "unapproved, converted from v1beta1");
    }

    crd.remove(&["status"]);
}
