//! Helm releases: what they own, and the order in which Helm installs objects.
//!
//! Upstream: `pkg/action/{upgrade,validate}.go`, `pkg/kube/client.go` and `pkg/release/v1/util/kind_sorter.go` of Helm.

use super::requests::{Item, is_same_kind};
use crate::codes;
use object::{GroupVersionResource, ObjectExt, Value};
use report::{Finding, ObjectRef, Outcome};
use view::View;

pub(super) const MANAGED_BY: &str = "app.kubernetes.io/managed-by";
pub(super) const RELEASE_NAME: &str = "meta.helm.sh/release-name";
pub(super) const RELEASE_NAMESPACE: &str = "meta.helm.sh/release-namespace";
pub(super) const HOOK: &str = "helm.sh/hook";

/// Helm installs these kinds in this order, and then all others by the name of the kind.
const INSTALL_ORDER: [&str; 32] = [
    "PriorityClass",
    "Namespace",
    "NetworkPolicy",
    "ResourceQuota",
    "LimitRange",
    "PodDisruptionBudget",
    "ServiceAccount",
    "Secret",
    "ConfigMap",
    "StorageClass",
    "PersistentVolume",
    "PersistentVolumeClaim",
    "CustomResourceDefinition",
    "ClusterRole",
    "ClusterRoleBinding",
    "Role",
    "RoleBinding",
    "Service",
    "DaemonSet",
    "Pod",
    "ReplicationController",
    "ReplicaSet",
    "Deployment",
    "HorizontalPodAutoscaler",
    "StatefulSet",
    "Job",
    "CronJob",
    "IngressClass",
    "Ingress",
    "APIService",
    "MutatingWebhookConfiguration",
    "ValidatingWebhookConfiguration",
];

/// The release that a change installs or upgrades.
#[derive(Clone, Debug)]
pub struct HelmRelease {
    pub name: String,
    /// The objects of the chart's `crds` directories. `None` if they may be among the manifests.
    pub crds: Option<Vec<Value>>,
}

/// A deployed release whose Secret or ConfigMap was read.
#[derive(Clone, Copy, Debug)]
pub struct InstalledRelease<'a> {
    pub namespace: &'a str,
    pub name: &'a str,
    /// The name of its chart.
    pub chart: &'a str,
    /// Whether it was installed with values of its own.
    pub has_values: bool,
    /// The redacted Secret or ConfigMap.
    pub storage: &'a Value,
    pub revision: i64,
    /// Its manifests, without Secrets and hooks.
    pub objects: &'a [Value],
}

/// Returns the deployed releases of a cluster.
pub fn installed_releases(view: &View) -> impl Iterator<Item = InstalledRelease<'_>> {
    let secrets = view::helm::deployed(view).filter(|secret| !secret["release"]["objects"].is_null());
    secrets.map(|secret| {
        let release = &secret["release"];
        InstalledRelease {
            namespace: secret.namespace(),
            name: release["name"].str(),
            chart: release["chart"].str(),
            has_values: release["hasValues"].bool(),
            storage: secret,
            revision: release["revision"].int(),
            objects: release["objects"].items(),
        }
    })
}

/// Returns whether Helm would upgrade a release, rather than install it.
pub fn is_installed(view: &View, namespace: &str, name: &str) -> bool {
    Release::find(view, namespace, name).is_installed()
}

pub(super) fn install_order(object: &Value) -> (usize, String) {
    let place = INSTALL_ORDER.iter().position(|kind| *kind == object.kind());
    (place.unwrap_or(INSTALL_ORDER.len()), object.kind().to_owned())
}

/// Returns whether a manifest was rendered from a chart.
pub(super) fn is_from_chart(object: &Value) -> bool {
    object.label(MANAGED_BY) == Some("Helm") || object.annotation(HOOK).is_some()
}

pub(super) fn is_kept(object: &Value) -> bool {
    object.annotation("helm.sh/resource-policy") == Some("keep")
}

/// A release by its name, with what a cluster has of it.
#[derive(Clone, Copy)]
pub(super) struct Release<'a> {
    cluster: &'a View,
    pub(super) namespace: &'a str,
    pub(super) name: &'a str,
    stored: Option<InstalledRelease<'a>>,
}

impl<'a> Release<'a> {
    pub(super) fn find(cluster: &'a View, namespace: &'a str, name: &'a str) -> Self {
        let revisions = installed_releases(cluster).filter(|it| it.namespace == namespace && it.name == name);
        Self { cluster, namespace, name, stored: revisions.max_by_key(|release| release.revision) }
    }

    /// Returns the release that the annotations of an object name.
    pub(super) fn of(cluster: &'a View, object: &'a Value) -> Option<Self> {
        Some(Self::find(cluster, object.annotation(RELEASE_NAMESPACE)?, object.annotation(RELEASE_NAME)?))
    }

    pub(super) fn is_installed(&self) -> bool {
        // A kept object outlives its release.
        self.stored.is_some()
            || self.latest().is_some_and(|latest| latest.label("status") != Some("uninstalled"))
            || self.cluster.snapshot().iter().any(|(_, object)| self.owns(object) && !is_kept(object))
    }

    fn latest(&self) -> Option<&'a Value> {
        view::helm::latest(self.cluster, self.namespace, self.name)
    }

    /// Returns a failure if the status of the latest revision makes Helm refuse any upgrade (`prepareUpgrade`).
    pub(super) fn refusal(&self) -> Option<Finding> {
        let latest = self.latest()?;
        let status = latest.label("status")?;
        let message = match status {
            "pending-install" | "pending-upgrade" | "pending-rollback" => "another operation is in progress",
            "uninstalling" | "unknown" if self.stored.is_none() => "it has no deployed revision",
            _ => return None,
        };

        let release = ObjectRef::new("helm.sh/v3", "Release", self.namespace, self.name);
        let title =
            format!("would be rejected: {message} (revision {} is {status})", view::helm::revision(latest)?);
        let finding = Finding::new(codes::ARRIVAL_REFUSED, Outcome::Fail, release, title)
            .about(["status"])
            .because("Helm refuses every upgrade of a release in this status")
            .remedy(format!("helm -n {} history {}", redact::shell_word(self.namespace), redact::name_argument(self.name)))
            .remedy("if no Helm process is working on the release, roll it back, or uninstall it if it was never deployed");
        Some(finding)
    }

    pub(super) fn has_manifests(&self) -> bool {
        self.stored.is_some()
    }

    /// Returns the manifest of an object in the deployed revision.
    pub(super) fn manifest_of(&self, live: &Value) -> Option<&'a Value> {
        self.stored?.objects.iter().find(|manifest| {
            let is_in_namespace = match manifest.namespace() {
                "" => live.namespace() == self.namespace,
                named => live.namespace() == named,
            };
            manifest.name() == live.name()
                && is_same_kind(manifest, live)
                && (is_in_namespace || live.namespace().is_empty())
        })
    }

    fn owns(&self, live: &Value) -> bool {
        live.annotation(RELEASE_NAME) == Some(self.name)
            && live.annotation(RELEASE_NAMESPACE) == Some(self.namespace)
            && live.label(MANAGED_BY) == Some("Helm")
    }

    /// Adds the label and the annotations with which Helm marks the objects of a release.
    pub(super) fn mark(&self, manifest: &mut Value) {
        manifest.set(&["metadata", "labels", MANAGED_BY], "Helm");
        manifest.set(&["metadata", "annotations", RELEASE_NAME], self.name);
        manifest.set(&["metadata", "annotations", RELEASE_NAMESPACE], self.namespace);
    }

    /// Returns why Helm refuses to take over an existing object, if it does.
    pub(super) fn conflict(&self, live: &Value) -> Option<String> {
        if self.owns(live) || self.manifest_of(live).is_some() || !apiserver::was_stored(live) {
            return None;
        }

        let owner = match (live.annotation(RELEASE_NAMESPACE), live.annotation(RELEASE_NAME)) {
            (Some(namespace), Some(name)) if (namespace, name) != (self.namespace, self.name) => {
                format!("it belongs to release {namespace}/{name}")
            }
            _ => "it lacks Helm's ownership label and annotations".to_owned(),
        };
        Some(format!("the object exists and cannot be imported into release {}, because {owner}", self.name))
    }

    /// Returns the objects of the release that are not among the new manifests.
    pub(super) fn leftovers(&self, manifests: &[Value]) -> Vec<Item> {
        // Controllers copy annotations to the objects that they create.
        let is_annotated = |live: &Value| {
            self.owns(live) && live.owners().next().is_none() && live.annotation(HOOK).is_none()
        };
        let is_member = |live: &Value| match live.kind() {
            _ if self.stored.is_none() => is_annotated(live),
            // The loader drops the Secrets in a release's manifests.
            "Secret" => is_annotated(live) && live.namespace() == self.namespace,
            _ => self.manifest_of(live).is_some(),
        };
        let is_wanted = |live: &Value| {
            manifests.iter().any(|new| {
                new.name() == live.name() && new.namespace() == live.namespace() && is_same_kind(new, live)
            })
        };

        let members = self.cluster.snapshot().iter().filter(|(_, live)| is_member(live) && !is_wanted(live));
        let items = members.map(|(resource, live)| {
            let (group, version) = schema::split_api_version(live.api_version());
            Item {
                resource: GroupVersionResource::new(group, version, &resource.resource),
                object: live.clone(),
            }
        });
        items.collect()
    }
}
