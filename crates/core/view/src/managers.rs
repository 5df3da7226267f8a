//! Finds the manager of a field in `metadata.managedFields`.

use object::diff::Step;
use object::{ObjectExt, Time, Value, json};
use schema::{Field, Form, KubernetesVersion, ListType, Schema, TypeRef, split_api_version};
use std::fmt;

/// One entry of `managedFields`.
#[derive(Clone, Copy, Debug)]
pub struct FieldManager<'a> {
    manager: &'a str,
    time: &'a str,
    /// Whether its operation is `Apply`.
    applies: bool,
    fields: &'a Value,
}

/// Name prefixes of the tools that users and pipelines use. For undeclared fields, all other managers count
/// as controllers.
const USER_TOOLS: [&str; 22] = [
    "Ansible",
    "argocd",
    "curl",
    "dashboard",
    "flux",
    "Go-http-client",
    "HashiCorp",
    "helm",
    "Helm",
    "k9s",
    "kubectl",
    "kustomize-controller",
    "Lens",
    "lens",
    "Mozilla",
    "node-fetch",
    "okhttp",
    "OpenAPI-Generator",
    "pulumi",
    "python",
    "terraform",
    "Terraform",
];

/// Kubernetes components, whose writes are never drift.
const KUBERNETES_COMPONENTS: [&str; 8] = [
    "cloud-controller-manager",
    "cluster-autoscaler",
    "kube-apiserver",
    "kube-controller-manager",
    "kube-proxy",
    "kube-scheduler",
    "kubeadm",
    "kubelet",
];

impl<'a> FieldManager<'a> {
    fn of(entry: &'a Value) -> Self {
        let applies = entry["operation"] == "Apply";
        Self {
            manager: entry["manager"].str(),
            time: entry["time"].str(),
            applies,
            fields: &entry["fieldsV1"],
        }
    }

    /// Returns whether the manager is a user, a pipeline, or any client that uses server-side apply.
    pub fn is_user(&self) -> bool {
        self.applies || self.manager == "oc" || USER_TOOLS.iter().any(|name| self.manager.starts_with(name))
    }

    pub fn name(&self) -> &'a str {
        self.manager
    }

    /// Returns its `fieldsV1`.
    pub fn fields(&self) -> &'a Value {
        self.fields
    }

    /// Returns when the manager last changed any of its fields.
    pub fn time(&self) -> Option<Time> {
        Time::parse(self.time).ok()
    }

    pub fn is_kubernetes(&self) -> bool {
        KUBERNETES_COMPONENTS.contains(&self.manager)
    }
}

impl fmt::Display for FieldManager<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.manager)?;
        if self.time.is_empty() { Ok(()) } else { write!(f, " at {}", self.time) }
    }
}

/// Returns the managers that have written the object itself, rather than a subresource such as its status.
pub fn writers(object: &Value) -> impl Iterator<Item = FieldManager<'_>> {
    let entries = object["metadata"]["managedFields"].items().iter();
    entries.filter(|entry| entry["subresource"].is_null()).map(FieldManager::of)
}

/// Returns the earliest manager of an object.
pub fn creator(object: &Value) -> Option<FieldManager<'_>> {
    writers(object).min_by_key(|writer| writer.time)
}

/// Returns the latest manager of a field.
pub fn last_manager<'a>(object: &'a Value, path: &[Step<'_>]) -> Option<FieldManager<'a>> {
    let (group, version) = split_api_version(object.api_version());
    let ty = Schema::for_version(KubernetesVersion::LATEST).type_for_kind(group, version, object.kind());
    let entries = object["metadata"]["managedFields"].items().iter();
    let owners = entries.filter(|entry| owns(&entry["fieldsV1"], ty, object, path));
    // The timestamps have one format, so they can be compared as text.
    owners.max_by_key(|entry| entry["time"].str()).map(FieldManager::of)
}

/// Returns whether a `fieldsV1` set includes a path of the object.
fn owns(fields: &Value, ty: Option<TypeRef<'_>>, object: &Value, path: &[Step<'_>]) -> bool {
    let Some((step, rest)) = path.split_first() else { return true };
    // An empty set includes everything below an atomic value, and nothing below any other.
    if fields.is_empty() {
        return is_atomic(ty, object);
    }
    match step {
        Step::Field(name) => {
            let below = fields.get(&format!("f:{name}"));
            let ty = ty.and_then(|ty| ty.field(name).map(Field::ty).or_else(|| ty.values()));
            below.is_some_and(|below| owns(below, ty, &object[*name], rest))
        }
        Step::Item { at, known_by } => {
            let is_meant = |item: &&Value| known_by.is_some_and(|(field, value)| item[field] == *value);
            let item = object.items().iter().find(is_meant).unwrap_or(&object[*at]);
            let leads_there = |step: &str| match step.split_once(':') {
                Some(("k", keys)) => json::parse(keys.as_bytes())
                    .is_ok_and(|keys| keys.entries().all(|(key, value)| item[key.as_str()] == *value)),
                Some(("v", value)) => json::parse(value.as_bytes()).is_ok_and(|value| value == *item),
                _ => false,
            };
            fields.entries().any(|(step, below)| {
                leads_there(step.as_str()) && owns(below, ty.and_then(TypeRef::items), item, rest)
            })
        }
    }
}

/// Returns whether a value is replaced as a whole. Without a schema, only lists are.
fn is_atomic(ty: Option<TypeRef<'_>>, value: &Value) -> bool {
    match ty {
        Some(ty) if matches!(ty.form(), Form::List(_)) => ty.list_type() == ListType::Atomic,
        Some(ty) => ty.is_atomic(),
        None => value.as_list().is_some(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::{diff, value};

    #[test]
    fn the_last_writer_of_each_field_is_found() {
        let entry = |manager: &str, time: &str, fields: Value| value!({"manager": manager, "time": time, "fieldsV1": fields});
        let ports = value!({"k:{\"containerPort\":80,\"protocol\":\"TCP\"}": {"f:name": {}}});
        let object = value!({
            "metadata": {"managedFields": [
                entry("kubectl", "2026-01-01T00:00:00Z", value!({"f:spec": {"f:replicas": {}, "f:args": {}}})),
                entry("autoscaler", "2026-01-02T00:00:00Z", value!({"f:spec": {"f:replicas": {}}})),
                entry("patcher", "2026-01-03T00:00:00Z", value!({"f:spec": {"f:ports": ports}})),
            ]},
            "spec": {"replicas": 3, "args": ["a", "b"], "ports": [{"name": "http", "containerPort": 80, "protocol": "TCP"}]},
        });
        let check = |path: &[&str], changed: Value, expected: Option<&str>| {
            let before = object.clone().with(path, changed);
            let changes = diff::changes(&before, &object);
            assert_eq!(changes.len(), 1);
            assert_eq!(
                last_manager(&object, &changes[0].path).map(|last_manager| last_manager.manager),
                expected
            );
        };
        check(&["spec", "replicas"], value!(1), Some("autoscaler"));
        check(&["spec", "args"], value!(["a", "c"]), Some("kubectl"));
        check(
            &["spec", "ports"],
            value!([{"name": "http", "containerPort": 80, "protocol": "TCP", "hostPort": 1}]),
            None,
        );
        check(&["spec", "other"], value!(1), None);
        // The manager of an empty map does not own fields that are added to it later.
        let emptied =
            |fields: Value| value!({"metadata": {"managedFields": [entry("a", "", fields)]}, "x": {"y": 1}});
        let change = diff::Change { path: vec![Step::Field("x"), Step::Field("y")], old: None, new: None };
        assert!(last_manager(&emptied(value!({"f:x": {}})), &change.path).is_none());
        assert!(last_manager(&emptied(value!({"f:x": {"f:y": {}}})), &change.path).is_some());
    }
}
