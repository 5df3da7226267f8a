//! Gives a probe pod the variables and the configuration files of a caller's container.

use super::container;
use object::{Value, value};
use view::{PodSpec, Reference, ReferenceKind};

/// A container whose configuration the pod gets.
pub(in crate::dependencies) struct Source<'a> {
    /// The prefix of its variables.
    pub prefix: String,
    /// The directory that has its mounts.
    pub root: String,
    /// The `spec` of its pod.
    pub spec: &'a Value,
    pub container: &'a Value,
}

impl Source<'_> {
    pub(super) fn add_to(&self, pod: &mut Value) {
        let own = container(pod);
        for import in self.container["envFrom"].items() {
            let prefix = format!("{}{}", self.prefix, import["prefix"].str());
            own.push(&["envFrom"], optional(import.clone()).with(&["prefix"], prefix));
        }
        for variable in
            self.container["env"].items().iter().filter_map(|variable| prefixed(variable, &self.prefix))
        {
            own.push(&["env"], variable);
        }

        for mount in self.container["volumeMounts"].items() {
            self.add_mount(mount, pod);
        }
    }

    fn add_mount(&self, mount: &Value, pod: &mut Value) {
        let spec = PodSpec::new(self.spec);
        let is_mounted = |reference: &Reference<'_>| {
            reference.volume().is_some_and(|at| spec.volumes()[at]["name"] == mount["name"])
        };
        let sources: Vec<Value> = spec.configuration().filter(is_mounted).map(readable_files).collect();
        if sources.is_empty() {
            return;
        }

        // With `..`, one workload could replace the program that gets the Secrets of others.
        let path = mount["mountPath"].str().trim_start_matches('/');
        if path.split('/').any(|part| part == "..") || !mount["subPathExpr"].is_empty() {
            return;
        }

        let name = format!("caller-{}", pod["spec"]["volumes"].items().len());
        let path = format!("{}/{path}", self.root);
        let mut own = value!({"name": name.as_str(), "mountPath": path, "readOnly": true});
        own.set_or_omit(&["subPath"], mount["subPath"].clone());

        container(pod).push(&["volumeMounts"], own);
        pod.push(&["spec", "volumes"], value!({"name": name, "projected": {"sources": sources}}));
    }
}

/// Returns the source of a projected volume. It has no file modes, because the probe pod does not have the caller's user.
fn readable_files(reference: Reference<'_>) -> Value {
    let kind = if reference.kind == ReferenceKind::Secret { "secret" } else { "configMap" };
    let items = reference.items().iter().map(|item| value!({"key": &item["key"], "path": &item["path"]}));

    let mut files = value!({"name": reference.name, "optional": true});
    files.set_or_omit(&["items"], items.collect::<Value>());
    Value::map().with(&[kind], files)
}

/// Returns a variable under a prefix, or `None` if its value depends on the caller's containers or volumes.
fn prefixed(variable: &Value, prefix: &str) -> Option<Value> {
    let name = format!("{prefix}{}", variable["name"].str());
    let from = &variable["valueFrom"];

    if from.is_null() {
        // `$$` is an escaped dollar sign, so the parenthesis after it starts no reference.
        let parts =
            variable["value"].str().split("$$").map(|part| part.replace("$(", &format!("$({prefix}")));
        return Some(value!({"name": name, "value": parts.collect::<Vec<_>>().join("$$")}));
    }

    let is_available =
        ["configMapKeyRef", "fieldRef", "secretKeyRef"].iter().any(|kind| from.get(kind).is_some());
    is_available.then(|| value!({"name": name, "valueFrom": optional(from.clone())}))
}

/// Makes a reference optional, so that the other calls are probed even if its Secret or ConfigMap is missing.
fn optional(mut source: Value) -> Value {
    for kind in ["configMapKeyRef", "configMapRef", "secretKeyRef", "secretRef"] {
        if source.get(kind).is_some() {
            source.set(&[kind, "optional"], true);
        }
    }
    source
}
