//! The objects that a real server creates at startup: namespaces, bootstrap RBAC roles and system
//! PriorityClasses.
//!
//! Upstream creates them in `plugin/pkg/auth/authorizer/rbac/bootstrappolicy`, `pkg/registry/rbac/rest` and
//! the post-start hooks of `pkg/controlplane`. Here they come from one table, recorded from a real server.

use object::{ObjectExt, Time, Value, json, value};
use schema::{KubernetesVersion, Schema, split_api_version};

const TABLE: &str = include_str!("../tables/initial.txt");

const RBAC: &str = "rbac.authorization.k8s.io";
const AUTO_UPDATE: &str = "rbac.authorization.kubernetes.io/autoupdate";
const BOOTSTRAPPING: &str = "kubernetes.io/bootstrapping";

/// Objects of the table that kube-apiserver 1.29.4, 1.30.3, 1.31.4 or 1.32.3 does not create, by name, each with the last of
/// these minor versions that lacks it.
const MISSING_UNTIL: [(&str, u8); 7] = [
    ("system:controller:device-taint-eviction-controller", 32),
    ("system:controller:resource-claim-controller", 32),
    ("system:controller:selinux-warning-controller", 32),
    ("system:controller:service-cidrs-controller", 32),
    ("system:controller:validatingadmissionpolicy-status-controller", 29),
    ("system:controller:volumeattributesclass-protection-controller", 32),
    ("v1.resource.k8s.io", 32),
];

const FLOW_CONTROL: &str = "flowcontrol.apiserver.k8s.io";

/// Returns [`initial_objects`] for a version of Kubernetes: without the kinds that it does not serve and the roles of
/// controllers that it does not run, and with the APIService of `flowcontrol.apiserver.k8s.io/v1beta3` where that is served.
/// The FlowSchemas `endpoint-controller` and `workload-leader-election` of 1.29 to 1.32 are missing.
pub fn initial_objects_of(version: KubernetesVersion, now: Time) -> Vec<Value> {
    let schema = Schema::for_version(version);
    let mut objects = initial_objects(now);
    let stable = objects.iter().find(|object| object.name() == format!("v1.{FLOW_CONTROL}"));
    if let Some(stable) = stable.filter(|_| schema.served_by_default(FLOW_CONTROL, "v1beta3")) {
        let beta = stable
            .clone()
            .with(&["metadata", "name"], format!("v1beta3.{FLOW_CONTROL}"))
            .with(&["metadata", "uid"], uid(objects.len()))
            .with(&["spec", "version"], "v1beta3")
            .with(&["spec", "versionPriority"], 18);
        objects.push(beta);
    }
    objects.retain(|object| {
        let (group, api_version) = split_api_version(object.api_version());
        schema.resource_for_kind(group, api_version, object.kind()).is_some()
            && !MISSING_UNTIL.iter().any(|(name, last)| object.name() == *name && version.minor() <= *last)
    });
    objects
}

fn uid(position: usize) -> String {
    format!("{:08x}-0000-4000-8000-000000000000", position + 1)
}

/// Returns the objects that a real server creates at startup, without `resourceVersion`.
///
/// They are those of Kubernetes 1.36. Other versions differ in a few RBAC rules.
pub fn initial_objects(now: Time) -> Vec<Value> {
    let mut objects: Vec<Value> = Vec::new();
    for line in TABLE.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        if let Some(rule) = line.strip_prefix(' ') {
            if let Some(role) = objects.last_mut() {
                add_rule(role, rule);
            }
            continue;
        }
        let (kind, rest) = line.split_once(' ').unwrap_or((line, ""));
        objects.push(match kind {
            "object" => timed(&json::parse(rest.as_bytes()).unwrap_or_default(), now),
            "bind" => binding(rest),
            "role" => role("Role", rest),
            _ => role("ClusterRole", rest),
        });
    }
    for (at, object) in objects.iter_mut().enumerate() {
        object.set(&["metadata", "uid"], uid(at));
        object.set(&["metadata", "creationTimestamp"], now);
        if object["apiVersion"].str().starts_with(RBAC) {
            let managed = managed_fields(object, now);
            object.set(&["metadata", "managedFields"], managed);
        } else if let Some(entries) = object.slot(&["metadata", "managedFields"]).items_mut() {
            for entry in entries {
                entry.set(&["time"], now);
            }
        }
    }
    objects
}

/// Fills in the timestamps that the recording omits.
fn timed(value: &Value, now: Time) -> Value {
    match value {
        Value::Map(map) => map.iter().map(|(key, field)| (key.clone(), timed(field, now))).collect(),
        Value::List(list) => list.iter().map(|item| timed(item, now)).collect(),
        Value::Str(text) if &**text == "<time>" => now.into(),
        Value::Str(text) if &**text == "<date>" => now.rfc3339()[..10].into(),
        other => other.clone(),
    }
}

fn texts(list: &str) -> Value {
    list.split(',').map(|text| Value::from(if text == "core" { "" } else { text })).collect()
}

/// Creates an RBAC object. `place` is `NAME` or `NAMESPACE/NAME`.
fn bootstrapped(kind: &str, place: &str) -> Value {
    let mut object = value!({
        "apiVersion": format!("{RBAC}/v1"), "kind": kind,
        "metadata": {"annotations": {AUTO_UPDATE: "true"}, "labels": {BOOTSTRAPPING: "rbac-defaults"}},
    });
    match place.split_once('/') {
        Some((namespace, name)) => {
            object.set(&["metadata", "namespace"], namespace);
            object.set(&["metadata", "name"], name);
        }
        None => object.set(&["metadata", "name"], place),
    }
    object
}

fn role(kind: &str, rest: &str) -> Value {
    let mut words = rest.split(' ');
    let mut role = bootstrapped(kind, words.next().unwrap_or_default());
    for (key, text) in words.filter_map(|label| label.split_once('=')) {
        role.set(&["metadata", "labels", key], text);
    }
    role
}

fn add_rule(role: &mut Value, line: &str) {
    let words: Vec<&str> = line.split(' ').collect();
    let rule = match &words[..] {
        ["aggregate", label] => {
            let selector = value!({"matchLabels": Value::map().with(&[label], "true")});
            role.push(&["aggregationRule", "clusterRoleSelectors"], selector);
            return;
        }
        [verbs, "path", urls] => value!({"verbs": texts(verbs), "nonResourceURLs": texts(urls)}),
        [verbs, groups, resources, names @ ..] => {
            let mut rule = value!({
                "verbs": texts(verbs), "apiGroups": texts(groups), "resources": texts(resources),
            });
            if let Some(names) = names.first() {
                rule.set(&["resourceNames"], texts(names));
            }
            rule
        }
        _ => return,
    };
    role.push(&["rules"], rule);
}

fn binding(rest: &str) -> Value {
    let mut words = rest.split(' ');
    let place = words.next().unwrap_or_default();
    let kind = if place.contains('/') { "RoleBinding" } else { "ClusterRoleBinding" };
    let mut binding = bootstrapped(kind, place);
    let (kind, name) = words.next().and_then(|role| role.split_once('/')).unwrap_or_default();
    binding.set(&["roleRef"], value!({"apiGroup": RBAC, "kind": kind, "name": name}));
    for subject in words {
        let parts: Vec<&str> = subject.split('/').collect();
        binding.push(
            &["subjects"],
            match &parts[..] {
                [kind, namespace, name] => value!({"kind": *kind, "namespace": *namespace, "name": *name}),
                [kind, name] => value!({"kind": *kind, "apiGroup": RBAC, "name": *name}),
                _ => Value::Null,
            },
        );
    }
    binding
}

/// Returns the `managedFields` of a bootstrap object. The server manages all fields except aggregated rules.
fn managed_fields(object: &Value, now: Time) -> Value {
    let named = |map: &Value| -> Value {
        let fields =
            map.entries().map(|(key, _)| (format!("f:{}", key.as_str()).as_str().into(), value!({})));
        fields.chain([(".".into(), value!({}))]).collect()
    };
    let entry = |manager: &str, operation: &str, fields: Value| {
        value!({
            "manager": manager, "operation": operation, "apiVersion": format!("{RBAC}/v1"), "time": now,
            "fieldsType": "FieldsV1", "fieldsV1": fields,
        })
    };
    let metadata = &object["metadata"];
    let mut fields = value!({"f:metadata": {
        "f:annotations": named(&metadata["annotations"]), "f:labels": named(&metadata["labels"]),
    }});
    let gathers = !object["aggregationRule"].is_null();
    if gathers {
        fields.set(&["f:aggregationRule"], value!({".": {}, "f:clusterRoleSelectors": {}}));
    }
    for field in ["roleRef", "subjects", "rules"] {
        if !object[field].is_null() && !gathers {
            fields.set(&[&format!("f:{field}")], value!({}));
        }
    }
    let own = entry("kube-apiserver", "Update", fields);
    if gathers {
        value!([entry("clusterrole-aggregation-controller", "Apply", value!({"f:rules": {}})), own])
    } else {
        value!([own])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(kind: &str, name: &str) -> Value {
        let objects = initial_objects(Time::from_unix_seconds(0));
        let found = objects.into_iter().find(|object| object.kind() == kind && object.full_name() == name);
        found.unwrap_or_else(|| panic!("there is no {kind} {name}"))
    }

    #[test]
    fn roles_and_bindings_match_a_real_server() {
        let role = shown("ClusterRole", "system:discovery");
        assert_eq!(
            (role["rules"][0]["verbs"][0].str(), role["rules"][0]["nonResourceURLs"][1].str()),
            ("get", "/api/*")
        );
        let view = shown("ClusterRole", "view");
        assert_eq!(
            view["aggregationRule"]["clusterRoleSelectors"][0]["matchLabels"]["rbac.authorization.k8s.io/aggregate-to-view"],
            "true"
        );
        assert_eq!(view["metadata"]["managedFields"][0]["manager"], "clusterrole-aggregation-controller");
        let binding = shown("RoleBinding", "kube-public/system:controller:bootstrap-signer");
        assert_eq!(
            binding["subjects"],
            value!([{"kind": "ServiceAccount", "name": "bootstrap-signer", "namespace": "kube-system"}])
        );
        assert_eq!(shown("ClusterRoleBinding", "system:node")["subjects"], Value::Null);
    }

    #[test]
    fn older_versions_bootstrap_only_served_objects() {
        let now = Time::from_unix_seconds(0);
        let has = |version, kind: &str, name: &str| {
            initial_objects_of(version, now)
                .iter()
                .any(|object| object.kind() == kind && object.name() == name)
        };
        let beta = "v1beta3.flowcontrol.apiserver.k8s.io";
        assert!(
            has(KubernetesVersion::V1_31, "APIService", beta)
                && !has(KubernetesVersion::V1_32, "APIService", beta)
        );
        assert!(!has(KubernetesVersion::V1_32, "ServiceCIDR", "kubernetes"));
        assert!(!has(KubernetesVersion::V1_32, "ClusterRole", "system:controller:service-cidrs-controller"));
        assert!(has(KubernetesVersion::V1_29, "ClusterRole", "cluster-admin"));
        assert_eq!(initial_objects_of(KubernetesVersion::V1_33, now), initial_objects(now));
    }

    #[test]
    fn every_object_is_complete() {
        let objects = initial_objects(Time::from_unix_seconds(0));
        let complete = |object: &&Value| {
            !object.uid().is_empty()
                && !object.name().is_empty()
                && !object.kind().is_empty()
                && !object["metadata"]["managedFields"].is_empty()
        };
        assert_eq!(objects.iter().filter(complete).count(), objects.len());
        assert_eq!(objects.len(), 183);
        assert_eq!(shown("PriorityClass", "system-node-critical")["value"], 2_000_001_000);
    }
}
