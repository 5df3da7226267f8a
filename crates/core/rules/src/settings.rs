//! Setting health: referenced objects exist, and manual edits are distinguished from applied configuration.

mod certificates;
mod finalizers;
pub(crate) mod old_logins;
pub(crate) mod old_values;
mod variables;

use std::collections::{BTreeMap, BTreeSet};

use object::{ObjectExt, OrderBy, Value};
use report::{Code, Evidence};
use view::{Lookup, PodSpec, Reference, ReferenceKind};

use crate::check::{Check, Layer, Stage};
use crate::codes;
use crate::context::CheckContext;
use crate::format::listed;
use crate::parameters::Parameter;
use crate::workload::{self, Template, WITH_TEMPLATES, with_templates};

pub(crate) const CHECK: Check = Check {
    name: "setting-health",
    source: "concepts/configuration/configmap",
    layer: Layer::Dependencies,
    stages: &[Stage::Dependency],
    description: "the objects that workloads and RoleBindings refer to exist, ConfigMaps match their last \
        applied configuration, and no finalizer holds an object",
    parameters: &[DELETION_GRACE],
    reads: &with_templates![
        "configmaps",
        "secrets",
        "serviceaccounts",
        "services",
        "nodes",
        "pods",
        "priorityclasses.scheduling.k8s.io",
        "runtimeclasses.node.k8s.io",
        "roles.rbac.authorization.k8s.io",
        "clusterroles.rbac.authorization.k8s.io",
        "rolebindings.rbac.authorization.k8s.io",
        "clusterrolebindings.rbac.authorization.k8s.io",
        // Custom resources may select nodes too, so small ones are read.
        "*.*",
    ],
    explains: &[],
    rules: codes::settings::RULES,
    evaluate,
};

const DELETION_GRACE: Parameter = Parameter::duration(
    "deletion-grace",
    "10m",
    "how long a deleted built-in object may wait for its finalizers before it is reported",
);

/// Removed node labels and their replacements (kubernetes.io, Well-Known Labels; KEP-2067).
const GONE: &[(&str, &str)] = &[
    ("node-role.kubernetes.io/master", "node-role.kubernetes.io/control-plane"),
    ("beta.kubernetes.io/arch", "kubernetes.io/arch"),
    ("beta.kubernetes.io/instance-type", "node.kubernetes.io/instance-type"),
    ("beta.kubernetes.io/os", "kubernetes.io/os"),
    ("failure-domain.beta.kubernetes.io/region", "topology.kubernetes.io/region"),
    ("failure-domain.beta.kubernetes.io/zone", "topology.kubernetes.io/zone"),
];

pub(crate) const BINDINGS: [&str; 2] =
    ["rolebindings.rbac.authorization.k8s.io", "clusterrolebindings.rbac.authorization.k8s.io"];

const APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

fn evaluate(context: &mut CheckContext<'_>) {
    let configs = context.subjects("configmaps");
    let count: usize = WITH_TEMPLATES.iter().map(|resource| context.subjects(resource).len()).sum();
    for template in context.indexes().all_templates() {
        references(context, &template);
        variables::of_template(context, &template);
    }
    for pod in context.view().list("pods").filter(|pod| pod.controller_of().is_none()) {
        variables::of_pod(context, pod);
    }
    for config in &configs {
        edited(context, config);
    }
    let bindings: Vec<&Value> =
        BINDINGS.into_iter().flat_map(|resource| context.subjects(resource)).collect();
    for binding in &bindings {
        role(context, binding);
    }
    labels(context);
    certificates::judge(context);
    old_values::judge(context);
    finalizers::judge(context);
    if count + configs.len() + bindings.len() == 0 && !context.has_found() {
        context.skip_without("deployments.apps", "workloads");
    }
}

/// Returns the code for a reference to an object that does not exist. The rules about volumes report PVCs.
fn code_if_missing(reference: &Reference<'_>) -> Option<Code> {
    match reference.kind {
        _ if reference.is_optional() => None,
        ReferenceKind::ConfigMap => Some(codes::CONFIG_MAP_MISSING),
        ReferenceKind::PersistentVolumeClaim => None,
        ReferenceKind::PriorityClass => Some(codes::PRIORITY_CLASS_MISSING),
        ReferenceKind::RuntimeClass => Some(codes::RUNTIME_CLASS_MISSING),
        ReferenceKind::Secret if reference.is_pull_secret() => Some(codes::PULL_SECRET_MISSING),
        ReferenceKind::Secret => Some(codes::SECRET_MISSING),
        ReferenceKind::ServiceAccount => Some(codes::ACCOUNT_MISSING),
    }
}

fn references(context: &mut CheckContext<'_>, template: &Template<'_>) {
    let workload = template.workload;
    if workload.is_deleting() || template.wants == workload::DesiredState::Ended {
        return;
    }

    let mut references = PodSpec::new(template.spec).references();
    references.order_by_key(|reference| reference.place);

    let mut missing: BTreeMap<(Code, &str), String> = BTreeMap::new();
    for reference in references {
        let Some(code) = code_if_missing(&reference) else { continue };
        let namespace = if reference.kind.is_namespaced() { workload.namespace() } else { "" };
        let consequence = || {
            format!("cannot check the objects that {} {} refers to", workload.kind(), workload.full_name())
        };

        if matches!(
            context.get(reference.kind.resource(), namespace, reference.name, consequence),
            Lookup::Absent
        ) {
            let pointer = format!("{}{}", template.pointer(), reference.pointer());
            missing.entry((code, reference.name)).or_insert(pointer);
        }
    }

    let service_name = workload["spec"]["serviceName"].as_str().filter(|name| !name.is_empty());
    if let Some(service) = service_name.filter(|_| workload.kind() == "StatefulSet") {
        let consequence =
            || format!("cannot check that the Service of StatefulSet {} exists", workload.full_name());
        if matches!(context.get("services", workload.namespace(), service, consequence), Lookup::Absent) {
            missing.insert((codes::STATEFULSET_SERVICE_MISSING, service), "/spec/serviceName".to_owned());
        }
    }

    for ((code, name), path) in missing {
        let finding = context
            .finding(code, workload, format!("{} {name:?} not found", referenced_kind(code)))
            .about([workload.kind(), workload.namespace(), workload.name(), name])
            .evidence(Evidence::new(path, name).expected(format!("an existing {}", referenced_kind(code))));
        context.report(finding);
    }
}

/// Returns how titles name the missing object of a code.
fn referenced_kind(code: Code) -> &'static str {
    match code {
        codes::ACCOUNT_MISSING => "ServiceAccount",
        codes::PRIORITY_CLASS_MISSING => "PriorityClass",
        codes::RUNTIME_CLASS_MISSING => "RuntimeClass",
        codes::PULL_SECRET_MISSING => "image pull Secret",
        codes::CONFIG_MAP_MISSING => "ConfigMap",
        codes::STATEFULSET_SERVICE_MISSING => "headless Service",
        _ => "Secret",
    }
}

/// Returns whether the data of a ConfigMap is compared with its last applied configuration.
///
/// `managedFields` cannot spare us that, because a webhook or a restore changes the data without a new manager.
pub fn may_be_edited(config: &Value) -> bool {
    config.annotation(APPLIED).is_some()
}

/// Returns the manifest that `kubectl apply` has recorded in an object.
pub(crate) fn last_applied(object: &Value) -> Option<Value> {
    let text = object.annotation(APPLIED).filter(|_| !view::is_metadata_only(object))?;
    object::json::parse(text.as_bytes()).ok()
}

fn edited(context: &mut CheckContext<'_>, config: &Value) {
    let Some(applied) = last_applied(config) else { return };
    let applied = &applied["data"];
    let data = &config["data"];
    let keys: BTreeSet<&str> = applied.entries().chain(data.entries()).map(|(key, _)| key.as_str()).collect();
    let changed: Vec<&str> = keys.into_iter().filter(|key| applied[*key] != data[*key]).collect();
    if changed.is_empty() {
        return;
    }
    let fields: Vec<String> = changed.iter().map(|key| format!("data.{key}")).collect();
    let differ = if fields.len() == 1 { "differs" } else { "differ" };
    let finding = context
        .finding(
            codes::CONFIG_EDITED,
            config,
            format!("{} {differ} from the last applied configuration", listed(&fields)),
        )
        .evidence(
            Evidence::new("/data", listed(&changed))
                .expected("the values in the last-applied-configuration annotation"),
        );
    context.report(finding);
}

fn role(context: &mut CheckContext<'_>, binding: &Value) {
    let role = &binding["roleRef"];
    let kind = role["kind"].str();
    let name = role["name"].str();
    let (resource, namespace) = match kind {
        "Role" => ("roles.rbac.authorization.k8s.io", binding.namespace()),
        "ClusterRole" => ("clusterroles.rbac.authorization.k8s.io", ""),
        _ => return,
    };
    let consequence = || format!("cannot check that {kind} {name} (used by a binding) exists");
    if matches!(context.get(resource, namespace, name, consequence), Lookup::Absent) {
        let finding = context
            .finding(codes::BINDING_ROLE_MISSING, binding, format!("{kind} {name:?} in roleRef not found"))
            .evidence(Evidence::new("/roleRef/name", name).expected(format!("an existing {kind}")));
        context.report(finding);
    }
}

/// Reports selectors that use a removed label which no node has.
fn labels(context: &mut CheckContext<'_>) {
    let view = context.view();
    if view.count("nodes") == 0 || view.readable("nodes").is_err() {
        return;
    }
    let is_carried = |label: &str| view.list("nodes").any(|node| node.label(label).is_some());
    let gone: Vec<(&str, &str)> = GONE.iter().copied().filter(|(label, _)| !is_carried(label)).collect();
    for (resource, object) in view.snapshot().iter() {
        // Nodes and Events have no selectors, and a controlled object repeats its owner's.
        if matches!(&*resource.resource, "nodes" | "events" | "secrets") || object.controller_of().is_some() {
            continue;
        }

        // One search rules out most objects, instead of one for each label.
        if !mentions_any(&object["spec"], &gone) {
            continue;
        }

        for (label, today) in &gone {
            let Some(path) = selects(&object["spec"], label) else { continue };
            // An object that names both labels works with either.
            if selects(&object["spec"], today).is_some() {
                continue;
            }
            let finding = context
                .finding(
                    codes::LABEL_GONE,
                    object,
                    format!("selects nodes by the deprecated label {label}, which no node has; use {today}"),
                )
                .about([object.kind(), object.namespace(), object.name(), label])
                .evidence(Evidence::new(format!("/spec{path}"), *label).expected(*today));
            context.report(finding);
        }
    }
}

/// Returns whether a key or a string in a tree contains one of the removed labels.
fn mentions_any(value: &Value, gone: &[(&str, &str)]) -> bool {
    let has_label =
        |text: &str| gone.iter().any(|(label, _)| text.len() >= label.len() && text.contains(label));

    has_label(value.str())
        || value.items().iter().any(|item| mentions_any(item, gone))
        || value.entries().any(|(key, field)| has_label(key.as_str()) || mentions_any(field, gone))
}

/// Returns whether a text contains exactly this label, not a longer one.
pub(crate) fn names(text: &str, label: &str) -> bool {
    let is_label_character =
        |next: Option<char>| next.is_some_and(|c| c.is_alphanumeric() || matches!(c, '.' | '-' | '_'));
    text.len() >= label.len()
        && text.match_indices(label).any(|(at, _)| {
            !is_label_character(text[..at].chars().next_back())
                && !is_label_character(text[at + label.len()..].chars().next())
        })
}

/// Finds where a label is required. A toleration or a term that requires its absence is harmless.
pub(crate) fn selects(value: &Value, label: &str) -> Option<String> {
    match value {
        Value::Str(text) => names(text, label).then(String::new),
        Value::List(items) => {
            let found = |(at, item)| selects(item, label).map(|path| format!("/{at}{path}"));
            items.iter().enumerate().find_map(found)
        }
        Value::Map(_) if matches!(value["operator"].str(), "DoesNotExist" | "NotIn") => None,
        Value::Map(fields) => fields.iter().find_map(|(key, field)| match key.as_str() {
            "tolerations" | "taints" | "description" => None,
            key if key == label => Some(format!("/{}", key.replace('/', "~1"))),
            key => selects(field, label).map(|path| format!("/{key}{path}")),
        }),
        _ => None,
    }
}
