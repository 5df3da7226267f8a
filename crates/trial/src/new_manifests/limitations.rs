//! Findings about new manifests that the simulation cannot confirm, because containers do nothing in it.

use super::requests::CRD;
use object::{ObjectExt, Value};
use report::{Code, Finding, ObjectRef};
use rules::codes;
use view::PodSpec;

/// Findings about a missing object that a controller or Job may create, such as a certificate.
const OBJECT_MISSING: [Code; 5] = [
    codes::CONFIG_MAP_MISSING,
    codes::POD_CONFIG_MISSING,
    codes::PULL_SECRET_MISSING,
    codes::ROUTE_TLS_SECRET_MISSING,
    codes::SECRET_MISSING,
];
/// Findings about missing pods.
pub(super) const PODS_MISSING: [Code; 4] = [
    codes::POLICY_SELECTS_NOTHING,
    codes::ROUTE_NO_ENDPOINTS,
    codes::SERVICE_SELECTS_NOTHING,
    codes::WEBHOOK_IDLE,
];
/// Findings about a missing status that only a third-party controller writes.
const STATUS_MISSING: [Code; 8] = [
    codes::CUSTOM_RESOURCE_NOT_RECONCILED,
    codes::GATEWAY_CLASS_REFUSED,
    codes::GATEWAY_LISTENER_BROKEN,
    codes::GATEWAY_NOT_PROGRAMMED,
    codes::GATEWAY_ROUTE_REFUSED,
    codes::RESOURCE_CLAIM_WAITING,
    codes::ROUTE_NO_ADDRESS,
    codes::SERVICE_NO_ADDRESS,
];

pub(super) const NO_CONTROLLER: &str = "its controller does not run in the simulation";

/// Returns whether a finding of a user's rule is about the status of a custom resource, which nothing writes in the simulation.
pub(super) fn needs_operator(finding: &Finding) -> bool {
    is_custom_version(&finding.object.api_version)
        && finding.evidence.iter().any(|evidence| evidence.path.starts_with("/status"))
}

pub(super) fn is_custom_version(api_version: &str) -> bool {
    let group = schema::split_api_version(api_version).0;
    group.contains('.') && !group.ends_with(".k8s.io")
}

/// Returns why a finding may not occur in the real cluster. Without `may_guess`, the manifests or the input must show it.
pub(super) fn limitation(
    finding: &Finding,
    manifests: &[Value],
    has_real_nodes: bool,
    may_guess: bool,
) -> Option<String> {
    let code = Code::parse(&finding.code)?;
    let namespace = finding.object.namespace.as_str();
    let is_custom = |object: &&Value| is_custom_version(object.api_version());
    let has_operator = may_guess && manifests.iter().any(|object| object.kind() == CRD);

    let limitation = match code {
        _ if STATUS_MISSING.contains(&code) => NO_CONTROLLER,
        _ if OBJECT_MISSING.contains(&code) => {
            let name = missing_name(finding)?;
            let creator = manifests.iter().find(|object| creates(object, name, may_guess))?;
            return Some(format!("{} is expected to create {name}", ObjectRef::of(creator)));
        }
        _ if may_guess
            && PODS_MISSING.contains(&code)
            && manifests.iter().filter(is_custom).any(|object| object.namespace() == namespace) =>
        {
            "an operator may create the selected pods"
        }
        codes::POLICY_SELECTS_NOTHING | codes::SERVICE_SELECTS_NOTHING
            if has_operator && selects_unknown_label(finding, manifests) =>
        {
            "an operator may create or label the selected pods"
        }
        codes::STATEFULSET_SERVICE_MISSING
            if manifest(finding, manifests)?["spec"]["replicas"].int() <= 1 =>
        {
            "its headless Service is missing, but a single replica has no peers that need it"
        }
        codes::CLASS_DRIVER_MISSING | codes::CLAIM_DRIVER_MISSING if has_operator => {
            "an operator may register the CSI driver"
        }
        codes::AUTOSCALER_STUCK if is_custom(&&manifest(finding, manifests)?["spec"]["scaleTargetRef"]) => {
            "its target is a custom resource"
        }
        codes::AUTOSCALER_NO_METRICS if has_other_metrics(finding, manifests) => {
            "its metrics are not simulated"
        }
        codes::POD_UNSCHEDULABLE | codes::NODE_FULL | codes::ROLLOUT_NO_ROOM if !has_real_nodes => {
            "the input has no Nodes"
        }
        _ => return None,
    };

    Some(limitation.to_owned())
}

/// Returns a workload of the manifests that can start without the Secret that a finding misses, and is allowed to create it.
pub(super) fn possible_creator(finding: &Finding, manifests: &[Value]) -> Option<ObjectRef> {
    let mut referenced = finding.evidence.iter().filter_map(|evidence| evidence.object.as_ref());
    let is_secret = OBJECT_MISSING.iter().any(|code| finding.code == *code)
        && finding.code != codes::CONFIG_MAP_MISSING
        && !referenced.any(|object| object.kind == "ConfigMap");
    let secret = missing_name(finding).filter(|_| is_secret)?;

    let applies = |binding: &&Value| {
        ["", finding.object.namespace.as_str()].contains(&binding.namespace())
            && manifests.iter().any(|role| grants_secrets(binding, role))
    };
    let accounts: Vec<&Value> =
        manifests.iter().filter(applies).flat_map(|binding| binding["subjects"].items()).collect();

    for workload in manifests {
        let Some(spec) = PodSpec::of(workload) else { continue };
        let account = spec.value["serviceAccountName"].as_str().unwrap_or("default");
        let needs_it = spec
            .references()
            .iter()
            .any(|it| it.is_configuration() && it.name == secret && !it.is_optional());

        if !needs_it && accounts.iter().any(|subject| subject["name"] == account) {
            return Some(ObjectRef::of(workload));
        }
    }
    None
}

/// Returns whether a binding refers to a role, and that role may create Secrets.
fn grants_secrets(binding: &Value, role: &Value) -> bool {
    let has = |list: &Value, wanted: &str| list.items().iter().any(|item| *item == "*" || *item == wanted);

    binding["roleRef"]["kind"] == role.kind()
        && binding["roleRef"]["name"] == role.name()
        && role["rules"]
            .items()
            .iter()
            .any(|rule| has(&rule["verbs"], "create") && has(&rule["resources"], "secrets"))
}

/// Returns whether a finding is about a Secret, ConfigMap or ServiceAccount that does not exist.
pub(super) fn misses_object(finding: &Finding) -> bool {
    OBJECT_MISSING.iter().any(|code| finding.code == *code) || finding.code == codes::ACCOUNT_MISSING
}

/// Returns whether the manifests show that a Secret or ConfigMap is created at run time.
pub(super) fn has_creator(manifests: &[Value], name: &str) -> bool {
    manifests.iter().any(|object| creates(object, name, false))
}

/// Returns whether two findings have one cause: a Secret, ConfigMap or ServiceAccount that several workloads need.
pub(super) fn miss_the_same_object(one: &Finding, other: &Finding) -> bool {
    misses_object(one)
        && (&one.code, &one.object.namespace) == (&other.code, &other.object.namespace)
        && missing_name(one).is_some_and(|name| missing_name(other) == Some(name))
}

/// Returns the manifest that a finding is about.
fn manifest<'a>(finding: &Finding, manifests: &'a [Value]) -> Option<&'a Value> {
    manifests.iter().find(|object| {
        object.kind() == finding.object.kind && object.full_name() == finding.object.full_name()
    })
}

/// Returns whether a selector has a key that no pod template has. A wrong value of a known key is more likely a mistake.
fn selects_unknown_label(finding: &Finding, manifests: &[Value]) -> bool {
    let spec = manifest(finding, manifests).map_or(&Value::Null, |object| &object["spec"]);
    let is_known =
        |key: &str| manifests.iter().any(|of| !of["spec"]["template"]["metadata"]["labels"][key].is_null());
    spec["selector"]
        .entries()
        .chain(spec["podSelector"]["matchLabels"].entries())
        .any(|(key, _)| !is_known(key.as_str()))
}

/// Returns the name of the object that a finding misses.
fn missing_name(finding: &Finding) -> Option<&str> {
    let named = finding.evidence.iter().find_map(|evidence| evidence.object.as_ref());
    named.map(|object| object.name.as_str()).or_else(|| Some(finding.evidence.first()?.observed.as_str()))
}

/// Returns whether a manifest shows that a Secret or ConfigMap is created at run time: a Job has its name as an argument, a
/// role that can create objects names it, a custom resource names it, or an annotation requests it.
fn creates(object: &Value, name: &str, may_guess: bool) -> bool {
    let has_word = |value: &Value| value.str().split(['=', ' ', '\n']).any(|word| word == name);
    let rules = object["rules"].items();
    match object.kind() {
        "Job" => object["spec"]["template"]["spec"]["containers"].items().iter().any(|container| {
            ["command", "args"].iter().any(|list| container[*list].items().iter().any(has_word))
        }),
        "Role" | "ClusterRole" => {
            let has =
                |rule: &Value, field: &str, word: &str| rule[field].items().iter().any(|item| *item == word);
            rules.iter().any(|rule| has(rule, "resourceNames", name))
                && rules.iter().any(|rule| has(rule, "verbs", "create"))
        }
        "Service" => object.annotation("service.beta.openshift.io/serving-cert-secret-name") == Some(name),
        "Ingress" => {
            let mut annotations = object["metadata"]["annotations"].entries();
            annotations.any(|(key, _)| key.as_str().starts_with("cert-manager.io/"))
                && object["spec"]["tls"].items().iter().any(|tls| tls["secretName"] == name)
        }
        _ => {
            let spec = &object["spec"];
            // A SealedSecret gives its name to a Secret, but a ServiceMonitor only happens to share it.
            let passes_name_on = may_guess || object.kind().contains("Secret");

            is_custom_version(object.api_version())
                && (passes_name_on && object.name() == name
                    || spec["secretName"] == name
                    || spec["target"]["name"] == name)
        }
    }
}

/// Returns whether an HPA needs custom or external metrics, or the manifests install a metrics API.
fn has_other_metrics(finding: &Finding, manifests: &[Value]) -> bool {
    let metrics =
        manifest(finding, manifests).map_or(&[][..], |autoscaler| autoscaler["spec"]["metrics"].items());
    metrics.iter().any(|metric| !metric["type"].str().ends_with("Resource"))
        || manifests
            .iter()
            .any(|object| object.kind() == "APIService" && object["spec"]["group"] == "metrics.k8s.io")
}
