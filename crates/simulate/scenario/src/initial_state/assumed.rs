//! Objects that a cluster must have and its dump does not contain. A copy needs them to run; no finding may rest on them.

use object::{CollectMap, ObjectExt, OrderBy, Value, value};
use schema::{KubernetesVersion, Schema};
use std::collections::{BTreeMap, BTreeSet};
use view::{PodSpec, PodTemplate, View};

/// The driver of assumed StorageClasses.
pub(crate) const DRIVER: &str = "assumed.seaworthy.dev";
const DEFAULT_CLASS: &str = "storageclass.kubernetes.io/is-default-class";

/// Collects referenced objects that the input neither contains nor rules out.
struct Assumed<'a> {
    input: &'a View,
    /// The kinds, namespaces and names of the objects that exist or were assumed.
    known: BTreeSet<(String, String, String)>,
    objects: Vec<Value>,
}

/// Returns the objects that `users` refer to, if they are not among `objects` and the input does not list
/// their kind.
pub(super) fn references(input: &View, objects: &[Value], users: &[Value]) -> Vec<Value> {
    const KINDS: [&str; 7] = [
        "Deployment",
        "PersistentVolume",
        "PersistentVolumeClaim",
        "PriorityClass",
        "ReplicaSet",
        "RuntimeClass",
        "StorageClass",
    ];
    let referable = objects.iter().filter(|object| KINDS.contains(&object.kind()));
    let known = referable.map(|of| (of.kind().to_owned(), of.namespace().to_owned(), of.name().to_owned()));
    let mut assumed = Assumed { input, known: known.collect(), objects: Vec::new() };
    let has_default_class = objects.iter().any(|object| object.annotation(DEFAULT_CLASS) == Some("true"));
    // PVCs and PVs come first, because they name each other; pods come before templates, because they have a priority.
    let mut users: Vec<&Value> = users.iter().collect();
    users.order_by_key(|user| (!user.kind().starts_with("PersistentVolume"), user.kind() != "Pod"));
    for user in users {
        let spec = &user["spec"];
        match user.kind() {
            "PersistentVolume" if user.phase() == "Bound" => assumed.claim_of(user),
            "PersistentVolumeClaim" if user.phase() == "Bound" => assumed.volume_of(user),
            "PersistentVolumeClaim" => assumed.storage_class(spec, has_default_class),
            "Pod" => {
                assumed.pod_spec(user.namespace(), spec);
                assumed.replica_set_of(user);
            }
            _ => assumed.pod_spec(user.namespace(), PodTemplate::in_spec(spec).spec().value),
        }
        for template in spec["volumeClaimTemplates"].items() {
            assumed.storage_class(&template["spec"], has_default_class);
        }
    }
    assumed.objects
}

impl Assumed<'_> {
    /// Returns whether an object must be assumed, and remembers that it is.
    fn is_needed(&mut self, resource: &str, kind: &str, namespace: &str, name: &str) -> bool {
        !name.is_empty()
            && self.input.readable_in(resource, namespace).is_err()
            && self.known.insert((kind.to_owned(), namespace.to_owned(), name.to_owned()))
    }

    fn pod_spec(&mut self, namespace: &str, spec: &Value) {
        let class = spec["priorityClassName"].str();
        if !class.starts_with("system-")
            && self.is_needed("priorityclasses.scheduling.k8s.io", "PriorityClass", "", class)
        {
            let priority = object("scheduling.k8s.io/v1", "PriorityClass", "", class);
            self.objects.push(priority.with(&["value"], spec["priority"].int()));
        }
        let class = spec["runtimeClassName"].str();
        if self.is_needed("runtimeclasses.node.k8s.io", "RuntimeClass", "", class) {
            self.objects
                .push(object("node.k8s.io/v1", "RuntimeClass", "", class).with(&["handler"], "assumed"));
        }
        for name in PodSpec::new(spec).claims() {
            if self.is_needed("persistentvolumeclaims", "PersistentVolumeClaim", namespace, name) {
                let spec = value!({
                    "accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}},
                    "volumeName": format!("assumed-{namespace}-{name}"), "storageClassName": "",
                });
                let claim = bound_claim(namespace, name, spec);
                self.objects.extend([bound_volume(&claim), claim]);
            }
        }
    }

    fn claim_of(&mut self, volume: &Value) {
        let spec = &volume["spec"];
        let reference = &spec["claimRef"];
        let namespace = reference["namespace"].str();
        let name = reference["name"].str();
        if self.is_needed("persistentvolumeclaims", "PersistentVolumeClaim", namespace, name) {
            let spec = value!({
                "accessModes": &spec["accessModes"], "resources": {"requests": &spec["capacity"]},
                "volumeName": volume.name(), "storageClassName": spec["storageClassName"].str(),
            });
            let mut claim = bound_claim(namespace, name, spec);
            if let Some(uid) = reference["uid"].as_str() {
                claim.set(&["metadata", "uid"], uid);
            }
            self.objects.push(claim);
        }
    }

    fn volume_of(&mut self, claim: &Value) {
        if self.is_needed("persistentvolumes", "PersistentVolume", "", claim["spec"]["volumeName"].str()) {
            self.objects.push(bound_volume(claim));
        }
    }

    fn storage_class(&mut self, claim: &Value, has_default: bool) {
        let named = claim["storageClassName"].as_str();
        let name = named.unwrap_or(if has_default { "" } else { "assumed-default" });
        if self.is_needed("storageclasses.storage.k8s.io", "StorageClass", "", name) {
            let mut class =
                object("storage.k8s.io/v1", "StorageClass", "", name).with(&["provisioner"], DRIVER);
            if named.is_none() {
                class.set(&["metadata", "annotations", DEFAULT_CLASS], "true");
            }
            self.objects.push(class);
        }
    }

    /// Without the ReplicaSet between them, a Deployment would create its pods a second time.
    fn replica_set_of(&mut self, pod: &Value) {
        const HASH: &str = "pod-template-hash";
        let namespace = pod.namespace();
        let Some(owner) = pod.controller_of().filter(|owner| owner.kind == "ReplicaSet") else { return };
        let Some(hash) = pod.label(HASH) else { return };
        let name = owner.name.strip_suffix(hash).and_then(|name| name.strip_suffix('-')).unwrap_or_default();
        let Some(deployment) = self.input.get("deployments.apps", namespace, name) else { return };
        if deployment.uid().is_empty()
            || !self.is_needed("replicasets.apps", "ReplicaSet", namespace, owner.name)
        {
            return;
        }
        let replicas = self.input.owned_by(owner.uid).count() as i64;
        let template = deployment["spec"]["template"].clone().with(&["metadata", "labels", HASH], hash);
        let mut set = object("apps/v1", "ReplicaSet", namespace, owner.name);
        set.set(&["metadata", "uid"], owner.uid);
        set.set(&["metadata", "labels"], &template["metadata"]["labels"]);
        set.push(
            &["metadata", "ownerReferences"],
            controlplane::controllers::controller_reference(deployment),
        );
        let selector = deployment["spec"]["selector"].clone().with(&["matchLabels", HASH], hash);
        set.set(&["spec"], value!({"replicas": replicas, "selector": selector, "template": template}));
        self.objects.push(set.with(&["status", "replicas"], replicas));
    }
}

/// Returns an object that counts as stored, so that admission does not run for it.
fn object(api_version: &str, kind: &str, namespace: &str, name: &str) -> Value {
    let mut metadata = value!({"name": name, "uid": format!("assumed-{kind}-{namespace}-{name}")});
    metadata.set_or_omit(&["namespace"], namespace);
    value!({"apiVersion": api_version, "kind": kind, "metadata": metadata})
}

fn bound_claim(namespace: &str, name: &str, spec: Value) -> Value {
    let status = value!({"phase": "Bound", "accessModes": &spec["accessModes"], "capacity": &spec["resources"]["requests"]});
    object("v1", "PersistentVolumeClaim", namespace, name)
        .with(&["metadata", "annotations", "pv.kubernetes.io/bind-completed"], "yes")
        .with(&["spec"], spec)
        .with(&["status"], status)
}

/// Returns a volume that every node can mount, because nothing is known about the real one.
fn bound_volume(claim: &Value) -> Value {
    let wanted = &claim["spec"];
    let reference = value!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "namespace": claim.namespace(), "name": claim.name(),
        "uid": claim.uid(),
    });
    let mut spec = value!({
        "accessModes": &wanted["accessModes"], "capacity": &wanted["resources"]["requests"], "claimRef": reference,
        "nfs": {"server": DRIVER, "path": "/"},
    });
    for field in ["storageClassName", "volumeMode"] {
        spec.set_or_omit(&[field], &wanted[field]);
    }
    let volume = object("v1", "PersistentVolume", "", wanted["volumeName"].str());
    volume.with(&["spec"], spec).with(&["status", "phase"], "Bound")
}

/// Returns the nodes that pods run on, or one node, if the input has none. They have ample capacity and the labels that their
/// pods require.
pub(super) fn nodes(objects: &[Value], version: KubernetesVersion) -> Vec<Value> {
    if objects.iter().any(|object| object.kind() == "Node") {
        return Vec::new();
    }
    let usual = value!({"kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64"});
    let mut labels: BTreeMap<&str, Value> = BTreeMap::new();
    for spec in objects.iter().filter(|object| object.kind() == "Pod").map(|pod| &pod["spec"]) {
        let labels = labels.entry(spec["nodeName"].str()).or_insert_with(|| usual.clone());
        let required = &spec["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
        let terms = required["nodeSelectorTerms"].items().iter().take(1);
        for expression in terms.flat_map(|term| term["matchExpressions"].items()) {
            let key = expression["key"].str();
            let values = expression["values"].items();
            if matches!(expression["operator"].str(), "In" | "Exists") && labels[key].is_null() {
                labels.set(&[key], values.first().map_or("", Value::str));
            }
        }
        for (key, value) in spec["nodeSelector"].entries() {
            labels.set(&[key.as_str()], value);
        }
    }
    labels.remove("");
    if labels.is_empty() {
        labels.insert("node-1", usual);
    }
    let capacity = value!({"cpu": "10k", "memory": "100Ti", "ephemeral-storage": "1Pi", "pods": "10k"});
    let release = Schema::for_version(version).patch_version();
    let node = |(name, labels): (&str, Value)| {
        value!({
            "apiVersion": "v1", "kind": "Node",
            "metadata": {"name": name, "labels": labels.with(&["kubernetes.io/hostname"], name)},
            "status": {
                "capacity": &capacity, "conditions": [{"type": "Ready", "status": "True"}],
                "nodeInfo": {"kubeletVersion": release},
            },
        })
    };
    labels.into_iter().map(node).collect()
}

/// Returns the nodes that managed node pools add before they drain nodes: for each pool and zone, as many as are drained at once.
pub(super) fn surge_nodes<'a>(
    nodes: impl Iterator<Item = &'a Value>,
    waves: &[&[String]],
    pool_of: impl Fn(&Value) -> Option<(String, Value)>,
) -> Vec<Value> {
    let nodes: BTreeMap<&str, &Value> = nodes.map(|node| (node.name(), node)).collect_map();
    let mut models = BTreeMap::new();
    for wave in waves {
        let mut counts = BTreeMap::new();
        for node in wave.iter().filter_map(|name| nodes.get(name.as_str())) {
            let Some((pool, labels)) = pool_of(node) else { continue };
            let group = (pool, node.label("topology.kubernetes.io/zone"));
            let count: &mut usize = counts.entry(group.clone()).or_default();
            *count += 1;
            models.entry((group, *count)).or_insert((*node, labels));
        }
    }
    let surge = |(model, labels): (&Value, Value)| {
        let name = format!("surge-{}", model.name());
        let labels = labels.with(&["kubernetes.io/hostname"], name.as_str());
        let mut node = object("v1", "Node", "", &name).with(&["metadata", "labels"], labels);
        let taints = model["spec"]["taints"].items().iter();
        let lasting = taints.filter(|taint| !taint["key"].str().starts_with("node.kubernetes.io/"));
        node.set_or_omit(&["spec", "taints"], lasting.cloned().collect::<Value>());
        for field in ["allocatable", "capacity", "nodeInfo"] {
            node.set_or_omit(&["status", field], &model["status"][field]);
        }
        node.with(&["status", "conditions"], value!([{"type": "Ready", "status": "True"}]))
    };
    models.into_values().map(surge).collect()
}

/// Returns the namespaces that objects are in and that are not among them.
pub(super) fn namespaces(objects: &[Value]) -> Vec<Value> {
    let given: BTreeSet<&str> =
        objects.iter().filter(|object| object.kind() == "Namespace").map(ObjectExt::name).collect();
    let used: BTreeSet<&str> = objects.iter().map(ObjectExt::namespace).collect();
    let is_missing = |name: &&str| {
        !name.is_empty() && !given.contains(name) && !controlplane::SYSTEM_NAMESPACES.contains(name)
    };
    let namespace =
        |name: &str| value!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
    used.into_iter().filter(is_missing).map(namespace).collect()
}
