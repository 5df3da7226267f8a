//! Infers the kind of objects that lack one. Some tools serialize Go structs whose `TypeMeta` is empty.

use super::ObjectError;
use object::{ObjectExt, Value};
use schema::{KubernetesVersion, Resource, Schema};

/// Directories whose children are named after resources: troubleshoot's support bundles
/// (`cluster-resources/pods/NAMESPACE.json`, `pkg/collect/cluster_resources.go`) and the archives of
/// OpenShift's Insights operator (`config/pod/NAMESPACE/NAME.json`, its `docs/gathered-data.md`).
const LAYOUTS: [&str; 2] = ["cluster-resources", "config"];

/// The file of `talosctl support` with the pods of `kube-system` (siderolabs/go-talos-support,
/// `support/collectors/collectors.go`). Its other List is in `nodes.yaml`.
const TALOS_PODS: &str = "systemPods.yaml";

/// How many trailing path components are tried if the layout is unknown.
const NAMES_TRIED: usize = 3;

/// Fields that identify a kind, the most specific first.
const SHAPES: [(&[&str], &str); 16] = [
    (&["spec", "containers"], "Pod"),
    (&["status", "nodeInfo"], "Node"),
    (&["involvedObject"], "Event"),
    (&["spec", "clusterIP"], "Service"),
    (&["spec", "persistentVolumeReclaimPolicy"], "PersistentVolume"),
    (&["spec", "accessModes"], "PersistentVolumeClaim"),
    (&["spec", "jobTemplate"], "CronJob"),
    (&["spec", "serviceName"], "StatefulSet"),
    (&["spec", "strategy"], "Deployment"),
    (&["spec", "updateStrategy"], "DaemonSet"),
    (&["spec", "podSelector"], "NetworkPolicy"),
    (&["spec", "scaleTargetRef"], "HorizontalPodAutoscaler"),
    (&["addressType"], "EndpointSlice"),
    (&["provisioner"], "StorageClass"),
    (&["status", "fullyLabeledReplicas"], "ReplicaSet"),
    (&["spec", "finalizers"], "Namespace"),
];

/// Infers a missing kind from the file's path or the object's fields. Returns whether it could.
pub(super) fn complete(object: &mut Value, path: &str) -> bool {
    if !object.kind().is_empty() || !object.api_version().is_empty() || object.name().is_empty() {
        return false;
    }
    let fits = |resource: &&Resource| resource.namespaced != object.namespace().is_empty();
    let Some(resource) = of_path(path, object).filter(fits).or_else(|| of_shape(object)) else {
        return false;
    };
    object.set(&["kind"], &*resource.kind);
    object.set(&["apiVersion"], &*resource.api_version());
    true
}

/// Returns whether a document without a kind is a List. The parser may have taken out its `items` already.
pub(super) fn is_list(head: &Value, items: Option<&[Value]>) -> bool {
    if !head.kind().is_empty() || !head.name().is_empty() {
        return false;
    }
    let Some(items) = items.or_else(|| head.get("items").map(Value::items)) else { return false };

    // Other JSON has `items`, too.
    !head["metadata"]["resourceVersion"].is_null()
        || items.iter().any(|item| item["metadata"].as_map().is_some())
}

/// Returns whether a value is not a Kubernetes object at all. Dumps also contain settings, reports and API
/// responses.
pub(crate) fn is_foreign(value: &Value) -> bool {
    let is_known = !value.api_version().is_empty() && find_resource(value.kind()).is_some();
    value["metadata"].as_map().is_none() && !is_known && !is_for_kustomize(value)
}

/// Returns whether a value configures kustomize rather than a cluster.
pub(crate) fn is_for_kustomize(value: &Value) -> bool {
    value.api_version().starts_with("kustomize.config.k8s.io/")
}

/// Returns the resource that a file in a known layout contains.
pub(super) fn of_layout(path: &str) -> Option<&'static Resource> {
    let names: Vec<&str> = path.split(['/', '\\']).collect();
    let mut below = names.windows(2).filter(|pair| LAYOUTS.contains(&pair[0]));
    below.find_map(|pair| find_resource(stem(pair[1])))
}

/// Returns the resource that a support bundle failed to collect, if this is its error file
/// (`pods-errors.json`).
pub(super) fn refused(path: &str) -> Option<&'static Resource> {
    let (directory, file) = path.rsplit_once(['/', '\\'])?;
    let name = stem(file).strip_suffix("-errors").filter(|_| directory.ends_with(LAYOUTS[0]))?;
    find_resource(name)
}

/// Checks the spelling of a kind, which is case-sensitive.
pub(super) fn check_spelling(group: &str, kind: &str) -> Result<(), ObjectError> {
    let is_kind = kind.chars().all(|character| character.is_ascii_alphanumeric() || character == '-');
    let known =
        find_resource(kind).filter(|known| *known.group == *group && kind.eq_ignore_ascii_case(&known.kind));
    let right = known.map_or(kind, |known| &*known.kind);
    let right = if kind.eq_ignore_ascii_case("List") { "List" } else { right };
    if !is_kind {
        return Err(ObjectError::InvalidKind { kind: kind.to_owned() });
    }
    if right != kind {
        return Err(ObjectError::MisspeltKind { kind: kind.to_owned(), expected: right.to_owned() });
    }
    Ok(())
}

fn of_path(path: &str, object: &Value) -> Option<&'static Resource> {
    if path.ends_with(TALOS_PODS) {
        return find_resource("pods");
    }

    let is_own = |name: &&str| *name == object.name() || *name == object.namespace();
    let names = path.rsplit(['/', '\\']).map(stem).filter(|name| !is_own(name));
    of_layout(path).or_else(|| names.take(NAMES_TRIED).find_map(find_resource))
}

fn of_shape(object: &Value) -> Option<&'static Resource> {
    let has = |path: &&[&str]| !path.iter().fold(object, |value, name| &value[*name]).is_null();
    SHAPES.iter().find(|(path, _)| has(path)).and_then(|(_, kind)| find_resource(kind))
}

fn stem(name: &str) -> &str {
    name.rsplit_once('.').map_or(name, |(stem, _)| stem)
}

/// Finds a resource by any spelling of its name: `pods`, `pod-disruption-budgets`, `pvcs`.
fn find_resource(name: &str) -> Option<&'static Resource> {
    let [.., newest] = KubernetesVersion::ALL;
    let name = name.replace(['-', '_'], "").to_lowercase();
    let find = |name: &str| Schema::for_version(newest).find(name);
    find(&name).or_else(|| find(name.strip_suffix('s')?))
}
