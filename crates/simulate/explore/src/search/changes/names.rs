//! What the names of fields usually mean. The tables follow the Kubernetes API conventions and the core/v1 types.
//!
//! Names are compared in lower case, by their end: `replicas` also matches `readReplicas`.

use object::{FieldPath, Quantity, Value, value};

/// What a field is for. It determines the new values and the rank of a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Meaning {
    /// A number of pods.
    Scale,
    /// The size of a volume.
    Storage,
    Image,
    Version,
    /// The contents of a configuration file.
    Configuration,
    /// A boolean that turns a whole feature on.
    Switch,
    Port,
    /// Any other boolean, or an enum.
    Choice,
    Quantity,
    /// The name of another object, which probably does not exist after a change.
    Reference,
    Other,
}

const SCALES: [&str; 10] = [
    "replicas",
    "replicacount",
    "replicationfactor",
    "instances",
    "members",
    "nodes",
    "nodesperracks",
    "shards",
    "parallelism",
    "workers",
];
/// Integers that count pods only if this is their whole name.
const SCALES_EXACT: [&str; 3] = ["size", "count", "clustersize"];
const STORAGES: [&str; 3] = ["storage", "size", "capacity"];
const IMAGES: [&str; 2] = ["image", "imagename"];
const VERSIONS: [&str; 2] = ["version", "tag"];
const CONFIGURATIONS: [&str; 7] =
    ["config", "conf", "configuration", "properties", "settings", "parameters", "flags"];
const SWITCHES: [&str; 2] = ["enabled", "enable"];
const REFERENCES: [&str; 10] =
    ["name", "namespace", "ref", "refs", "class", "secret", "secrets", "configmap", "selector", "path"];
/// Maps that take any key, for samples without a schema.
const OPEN_MAPS: [&str; 3] = ["data", "labels", "annotations"];

/// Plausible values for strings whose schema has no enum.
const STRINGS: [(&str, &[&str]); 21] = [
    ("pullpolicy", &["IfNotPresent", "Always"]),
    ("podmanagementpolicy", &["Parallel", "OrderedReady"]),
    ("reclaimpolicy", &["Delete", "Retain"]),
    ("restartpolicy", &["Never", "OnFailure"]),
    ("servicetype", &["NodePort", "ClusterIP"]),
    ("accessmodes", &["ReadWriteOnce"]),
    ("protocol", &["TCP"]),
    ("level", &["debug", "info"]),
    ("image", &["registry.example/app:1.0.0"]),
    ("imagename", &["registry.example/app:1.0.0"]),
    ("repository", &["registry.example/app"]),
    ("version", &["1.0.0"]),
    ("tag", &["1.0.0"]),
    ("schedule", &["0 0 * * *", "0 1 * * *"]),
    ("interval", &["1m", "2m"]),
    ("timeout", &["1m", "2m"]),
    ("duration", &["1h", "2h"]),
    ("url", &["https://example.com", "https://example.org"]),
    ("cpu", &["100m"]),
    ("memory", &["256Mi"]),
    ("path", &["/example"]),
];

pub(super) const CLAIM: &str = "PersistentVolumeClaimSpec";
/// Fields that hold a Kubernetes type.
const EMBEDDED: [&str; 27] = [
    "affinity",
    "tolerations",
    "securitycontext",
    "nodeselector",
    "topologyspreadconstraints",
    "resources",
    "env",
    "envfrom",
    "probe",
    "lifecycle",
    "containers",
    "sidecars",
    "volumes",
    "volumemounts",
    "volumesource",
    "emptydir",
    "hostaliases",
    "dnsconfig",
    "imagepullsecrets",
    "resourceclaims",
    "claimtemplate",
    "claimtemplates",
    "persistentvolumeclaim",
    "template",
    "podspec",
    "override",
    "overrides",
];

fn ends_with(name: &str, ends: &[&str]) -> bool {
    let name = name.to_lowercase();
    ends.iter().any(|end| name.ends_with(end))
}

/// Returns whether a schema is that of a PersistentVolumeClaimSpec, which operators give many names.
pub(super) fn is_claim(schema: &Value) -> bool {
    ["accessModes", "resources", "volumeMode"].iter().all(|name| schema["properties"].get(name).is_some())
}

/// Returns [`CLAIM`] or an entry of [`EMBEDDED`] for a field that holds a Kubernetes type.
pub(super) fn embedded(name: &str, schema: &Value) -> Option<&'static str> {
    is_claim(schema).then_some(CLAIM).or_else(|| EMBEDDED.into_iter().find(|end| ends_with(name, &[end])))
}

/// Returns values for an absent field of an embedded type. None of them keeps a pod from running.
pub(super) fn embedded_values(embedded: &str) -> Vec<Value> {
    let metadata = value!({"metadata": {"labels": {"example": "example"}}});
    match embedded {
        "affinity" => {
            let term = value!({"matchExpressions": [{"key": "kubernetes.io/os", "operator": "Exists"}]});
            let preferred = value!([{"weight": 1, "preference": term}]);
            vec![value!({"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": preferred}})]
        }
        CLAIM => {
            vec![value!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "50Gi"}}})]
        }
        "tolerations" => vec![value!([{"key": "example", "operator": "Exists"}])],
        "securitycontext" => vec![value!({"runAsUser": 1001})],
        "nodeselector" => vec![value!({"kubernetes.io/os": "linux"})],
        "resources" => vec![value!({"requests": {"cpu": "100m"}})],
        "env" => vec![value!([{"name": "EXAMPLE", "value": "example"}])],
        "probe" => vec![value!({"periodSeconds": 11})],
        "imagepullsecrets" => vec![value!([{"name": "example"}])],
        "override" | "overrides" => {
            vec![value!({"statefulSet": &metadata}), value!({"deployment": metadata})]
        }
        "template" => vec![metadata],
        _ => Vec::new(),
    }
}

pub(super) fn is_switch(name: &str) -> bool {
    SWITCHES.contains(&name)
}

pub(super) fn is_open_map(name: &str) -> bool {
    ends_with(name, &OPEN_MAPS)
}

pub(super) fn is_reference(name: &str) -> bool {
    ends_with(name, &REFERENCES)
}

/// Returns the kind that a field refers to, if it is a ConfigMap or Secret. A string must be named as a reference, because
/// `secretKey` or `clientSecretValue` is none. An object needs only to mention the kind, as `passwordFromSecret` does.
pub(super) fn referenced_kind(name: &str, is_object: bool) -> Option<&'static str> {
    let name = name.to_lowercase();
    ["Secret", "ConfigMap"].into_iter().find(|kind| match name.rsplit_once(&kind.to_lowercase()) {
        Some((_, rest)) => is_object || ["", "s", "name", "sname", "ref"].contains(&rest),
        None => false,
    })
}

pub(super) fn is_port(name: &str) -> bool {
    ends_with(name, &["port"])
}

/// Returns plausible values for a string field.
pub(super) fn strings(name: &str) -> &'static [&'static str] {
    match STRINGS.iter().find(|(end, _)| ends_with(name, &[end])) {
        Some((_, values)) => values,
        None if ends_with(name, &STORAGES) => &["1Gi"],
        None => &[],
    }
}

/// Returns whether a field holds a `resource.Quantity`: by the pattern that controller-gen writes, or by its unit.
pub(super) fn is_quantity(schema: &Value, value: &Value) -> bool {
    let has_unit = value.str().ends_with(['i', 'G', 'M']) && Quantity::of(value).is_ok();
    has_unit || schema["pattern"].str().contains("[KMGTPE]i")
}

impl Meaning {
    /// Returns the meaning of a scalar field. `value` is null if the field is absent and has no default.
    pub(super) fn of(path: &FieldPath, schema: &Value, value: &Value) -> Self {
        let name = path.0.last().map_or("", String::as_str);
        let is_integer = value.as_i64().is_some() || schema["type"] == "integer";
        let is_boolean = value.as_bool().is_some() || schema["type"] == "boolean";
        let is_quantity = is_quantity(schema, value);
        let is_scale = ends_with(name, &SCALES) || SCALES_EXACT.contains(&&*name.to_lowercase());
        let is_file = value.str().contains('\n') || schema["description"].str().contains(".conf ");
        match () {
            () if is_boolean && is_switch(name) => Self::Switch,
            () if is_boolean || !schema["enum"].is_empty() => Self::Choice,
            () if ends_with(name, &STORAGES) && (is_quantity || !is_integer && value.is_null()) => {
                Self::Storage
            }
            () if is_quantity => Self::Quantity,
            () if is_integer && is_scale => Self::Scale,
            () if is_integer && is_port(name) => Self::Port,
            () if is_integer => Self::Other,
            () if ends_with(name, &IMAGES) => Self::Image,
            () if ends_with(name, &VERSIONS) && name != "apiVersion" => Self::Version,
            () if is_reference(name) => Self::Reference,
            () if is_file || ends_with(name, &CONFIGURATIONS) => Self::Configuration,
            () => Self::Other,
        }
    }

    /// Returns the meaning of a list, or of a map that takes any key.
    pub(super) fn of_collection(name: &str) -> Self {
        match () {
            () if ends_with(name, &CONFIGURATIONS) => Self::Configuration,
            () if is_reference(name) => Self::Reference,
            () => Self::Other,
        }
    }

    /// Returns whether nearly every operator has logic of its own for such a field.
    pub(super) fn is_essential(self) -> bool {
        matches!(self, Self::Scale | Self::Storage | Self::Image)
    }

    /// Returns the base of the rank of a change. Changes with a low rank come first.
    pub(super) fn rank(self) -> usize {
        match self {
            Self::Scale => 0,
            Self::Storage => 1,
            Self::Image | Self::Version | Self::Configuration | Self::Switch => 3,
            Self::Port | Self::Choice => 7,
            Self::Quantity | Self::Other => 10,
            Self::Reference => 30,
        }
    }
}
