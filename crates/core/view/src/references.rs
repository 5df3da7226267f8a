//! The objects that a pod spec refers to by name.

use crate::PodSpec;
use object::Value;

/// The kind of an object that a pod can refer to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ReferenceKind {
    ConfigMap,
    PersistentVolumeClaim,
    PriorityClass,
    RuntimeClass,
    Secret,
    ServiceAccount,
}

impl ReferenceKind {
    pub fn name(self) -> &'static str {
        match self {
            Self::ConfigMap => "ConfigMap",
            Self::PersistentVolumeClaim => "PersistentVolumeClaim",
            Self::PriorityClass => "PriorityClass",
            Self::RuntimeClass => "RuntimeClass",
            Self::Secret => "Secret",
            Self::ServiceAccount => "ServiceAccount",
        }
    }

    pub fn resource(self) -> &'static str {
        match self {
            Self::ConfigMap => "configmaps",
            Self::PersistentVolumeClaim => "persistentvolumeclaims",
            Self::PriorityClass => "priorityclasses.scheduling.k8s.io",
            Self::RuntimeClass => "runtimeclasses.node.k8s.io",
            Self::Secret => "secrets",
            Self::ServiceAccount => "serviceaccounts",
        }
    }

    pub fn is_namespaced(self) -> bool {
        !matches!(self, Self::PriorityClass | Self::RuntimeClass)
    }
}

/// Where in a pod spec a reference is. `list` is `containers` or `initContainers`, and the numbers are positions in lists.
///
/// The order of the variants decides which of several references a finding names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ReferencePlace {
    /// A field of the spec itself.
    Spec,
    PullSecret {
        index: usize,
    },
    Volume {
        volume: usize,
    },
    Projected {
        volume: usize,
        index: usize,
    },
    EnvFrom {
        list: &'static str,
        container: usize,
        index: usize,
    },
    Env {
        list: &'static str,
        container: usize,
        index: usize,
    },
}

/// A reference from a pod spec to another object.
#[derive(Clone, Copy, Debug)]
pub struct Reference<'a> {
    pub kind: ReferenceKind,
    /// Never empty.
    pub name: &'a str,
    pub place: ReferencePlace,
    /// The field that holds the reference, such as `secretKeyRef`.
    pub field: &'static str,
    /// Whether it belongs to the volume with the ServiceAccount's token, which the API server adds to a pod.
    pub is_token_volume: bool,
    /// The map that has the name, and the name's key in it.
    source: &'a Value,
    name_field: &'static str,
}

impl<'a> Reference<'a> {
    /// Returns whether it gives the data of a ConfigMap or Secret to the containers, as variables or files.
    pub fn is_configuration(&self) -> bool {
        matches!(self.kind, ReferenceKind::ConfigMap | ReferenceKind::Secret) && !self.is_pull_secret()
    }

    pub fn is_pull_secret(&self) -> bool {
        matches!(self.place, ReferencePlace::PullSecret { .. })
    }

    /// Returns whether it has `optional: true`.
    pub fn is_optional(&self) -> bool {
        self.source["optional"].bool()
    }

    /// Returns the keys that the pod reads, or none if it reads the whole object.
    pub fn keys(&self) -> Vec<&'a str> {
        match self.place {
            ReferencePlace::Env { .. } => vec![self.source["key"].str()],
            _ => self.items().iter().map(|item| item["key"].str()).collect(),
        }
    }

    /// Returns the `items` of a volume, which map keys to paths.
    pub fn items(&self) -> &'a [Value] {
        self.source["items"].items()
    }

    /// Returns the position of its volume in the spec.
    pub fn volume(&self) -> Option<usize> {
        match self.place {
            ReferencePlace::Volume { volume } | ReferencePlace::Projected { volume, .. } => Some(volume),
            _ => None,
        }
    }

    /// Returns the JSON pointer of the name in the pod or template.
    pub fn pointer(&self) -> String {
        let field = self.field;
        let source = match self.place {
            ReferencePlace::Spec => String::new(),
            ReferencePlace::PullSecret { index } => format!("/{field}/{index}"),
            ReferencePlace::Volume { volume } => format!("/volumes/{volume}/{field}"),
            ReferencePlace::Projected { volume, index } => {
                format!("/volumes/{volume}/projected/sources/{index}/{field}")
            }
            ReferencePlace::EnvFrom { list, container, index } => {
                format!("/{list}/{container}/envFrom/{index}/{field}")
            }
            ReferencePlace::Env { list, container, index } => {
                format!("/{list}/{container}/env/{index}/valueFrom/{field}")
            }
        };

        format!("/spec{source}/{}", self.name_field)
    }
}

impl<'a> PodSpec<'a> {
    /// Returns the references of the spec itself, then those of each container in start order, then those of the volumes.
    ///
    /// The credentials of volume plugins, such as `csi.nodePublishSecretRef`, are not among them.
    pub fn references(self) -> Vec<Reference<'a>> {
        let mut found = Vec::new();
        add_references(ReferencePlace::Spec, self.value, &mut found);
        for (index, secret) in self.value["imagePullSecrets"].items().iter().enumerate() {
            add_references(ReferencePlace::PullSecret { index }, secret, &mut found);
        }

        for list in ["initContainers", "containers"] {
            for (container, spec) in self.value[list].items().iter().enumerate() {
                for (index, variable) in spec["env"].items().iter().enumerate() {
                    add_references(
                        ReferencePlace::Env { list, container, index },
                        &variable["valueFrom"],
                        &mut found,
                    );
                }
                for (index, source) in spec["envFrom"].items().iter().enumerate() {
                    add_references(ReferencePlace::EnvFrom { list, container, index }, source, &mut found);
                }
            }
        }

        for (volume, spec) in self.volumes().iter().enumerate() {
            let first = found.len();
            add_references(ReferencePlace::Volume { volume }, spec, &mut found);
            for (index, source) in spec["projected"]["sources"].items().iter().enumerate() {
                add_references(ReferencePlace::Projected { volume, index }, source, &mut found);
            }

            for reference in &mut found[first..] {
                reference.is_token_volume = is_token_volume(spec);
            }
        }
        found
    }

    /// Returns the ConfigMaps and Secrets that the containers get as variables or files, including optional ones.
    pub fn configuration(self) -> impl Iterator<Item = Reference<'a>> {
        self.references().into_iter().filter(Reference::is_configuration)
    }
}

/// Adds the references in `value`, which is at `place`.
fn add_references<'a>(place: ReferencePlace, value: &'a Value, found: &mut Vec<Reference<'a>>) {
    use ReferenceKind::{
        ConfigMap, PersistentVolumeClaim, PriorityClass, RuntimeClass, Secret, ServiceAccount,
    };

    let fields: &[(ReferenceKind, &str, &str)] = match place {
        ReferencePlace::Spec => &[
            (ServiceAccount, "spec", "serviceAccountName"),
            (PriorityClass, "spec", "priorityClassName"),
            (RuntimeClass, "spec", "runtimeClassName"),
        ],
        ReferencePlace::PullSecret { .. } => &[(Secret, "imagePullSecrets", "name")],
        ReferencePlace::Volume { .. } => &[
            (ConfigMap, "configMap", "name"),
            (Secret, "secret", "secretName"),
            (PersistentVolumeClaim, "persistentVolumeClaim", "claimName"),
        ],
        ReferencePlace::Projected { .. } => &[(ConfigMap, "configMap", "name"), (Secret, "secret", "name")],
        ReferencePlace::EnvFrom { .. } => {
            &[(ConfigMap, "configMapRef", "name"), (Secret, "secretRef", "name")]
        }
        ReferencePlace::Env { .. } => {
            &[(ConfigMap, "configMapKeyRef", "name"), (Secret, "secretKeyRef", "name")]
        }
    };
    let has_name_itself = matches!(place, ReferencePlace::Spec | ReferencePlace::PullSecret { .. });

    for &(kind, field, name_field) in fields {
        let source = if has_name_itself { value } else { &value[field] };
        let name = source[name_field].str();
        if !name.is_empty() {
            found.push(Reference { kind, name, place, field, is_token_volume: false, source, name_field });
        }
    }
}

pub(crate) fn is_token_volume(volume: &Value) -> bool {
    let name = volume["name"].str();

    // Before tokens were projected, the volume was named after the ServiceAccount's Secret.
    name.starts_with("kube-api-access-") || name.contains("-token-") && volume["secret"]["secretName"] == name
}
