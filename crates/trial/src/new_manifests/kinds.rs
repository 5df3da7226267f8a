//! Resolves the kind of each manifest, as kubectl does with API discovery.

use super::Change;
use super::requests::{CRD, CRDS};
use object::{ObjectExt, Value};
use schema::{Resource, Schema, split_api_version};
use view::View;

/// Why a manifest is not sent to the API server.
pub(super) enum Disposition {
    /// The API server does not serve its kind; the message is kubectl's, with a remedy.
    Unserved { message: String, remedy: String },
    /// It cannot be verified, for this reason.
    NotTried(String),
}

/// The kinds that a cluster serves once the manifests are applied.
pub(super) struct Kinds<'a> {
    cluster: &'a View,
    schema: &'static Schema,
    /// Whether the cluster is older than the simulated version, and may serve APIs that the simulator does not.
    is_older: bool,
    /// The CRDs of the manifests, then those of the cluster.
    definitions: Vec<Value>,
}

impl<'a> Kinds<'a> {
    pub(super) fn new<'m>(
        cluster: &'a View,
        schema: &'static Schema,
        manifests: impl IntoIterator<Item = &'m Value>,
    ) -> Self {
        let new = manifests.into_iter().filter(|object| object.kind() == CRD);
        let is_older =
            rules::cluster_version(cluster).is_some_and(|runs| runs.minor < schema.version().minor().into());
        Self {
            cluster,
            schema,
            is_older,
            definitions: new.cloned().chain(cluster.list(CRDS).cloned()).collect(),
        }
    }

    /// Gives manifests the namespace that kubectl would, and a name if the API server would generate one.
    ///
    /// With `guesses_scope`, an unknown kind is namespaced unless it is called `Cluster...`. This keeps apart the objects of
    /// different units that have one name.
    pub(super) fn completed<'m>(
        &self,
        manifests: impl Iterator<Item = &'m Value>,
        namespace: &str,
        guesses_scope: bool,
    ) -> Vec<Value> {
        let mut objects: Vec<Value> = manifests.cloned().collect();

        for (position, object) in objects.iter_mut().enumerate() {
            let seems_namespaced =
                guesses_scope && object.kind().strip_prefix("Cluster").is_none_or(str::is_empty);
            let is_namespaced = self.resource(object).ok().map(|resource| resource.namespaced);

            if is_namespaced == Some(false) {
                object.remove(&["metadata", "namespace"]);
            } else if is_namespaced.unwrap_or(seems_namespaced) && object.namespace().is_empty() {
                object.set(&["metadata", "namespace"], namespace);
            }

            if let Some(prefix) =
                object["metadata"]["generateName"].as_str().filter(|_| object.name().is_empty())
            {
                let name = format!("{prefix:.58}{position:05}");
                object.set(&["metadata", "name"], name);
            }
        }
        objects
    }

    /// Returns the completed manifests of the unchanged units.
    pub(super) fn context_of(&self, change: &Change) -> Vec<Value> {
        change
            .context
            .iter()
            .flat_map(|unit| self.completed(unit.with_crds(), &unit.namespace, true))
            .collect()
    }

    pub(super) fn resource(&self, object: &Value) -> Result<Resource, Disposition> {
        let kind = object.kind();
        let (group, version) = split_api_version(object.api_version());
        let unserved = |remedy: String| {
            let message = format!("no matches for kind {kind:?} in version {:?}", object.api_version());
            Disposition::Unserved { message, remedy }
        };

        if let Some(resource) = self.schema.resource_for_kind(group, version, kind) {
            if self.schema.served_by_default(group, version) {
                return Ok(resource.clone());
            }
            let is_in_use = self
                .cluster
                .list(&resource.group_resource())
                .any(|of| of.api_version() == object.api_version());
            if is_in_use {
                return Err(Disposition::NotTried(
                    "the cluster enables this API, and the simulator does not".to_owned(),
                ));
            }
        }

        let defines = |crd: &&Value| crd["spec"]["group"] == group && crd["spec"]["names"]["kind"] == kind;
        if let Some(crd) = self.definitions.iter().find(defines) {
            let served = steps::crd_resources(crd);
            let versions: Vec<String> = served.iter().map(Resource::api_version).collect();
            let remedy = format!(
                "set apiVersion to a version that CRD {} serves: {}",
                crd.name(),
                versions.join(", ")
            );
            return served.into_iter().find(|of| &*of.version == version).ok_or_else(|| unserved(remedy));
        }

        // The group of a CRD has a dot.
        let built_in = self.schema.resources_by_default().find(|resource| &*resource.kind == kind);
        let is_built_in_group =
            !group.contains('.') || self.schema.group_versions().any(|(of, ..)| of == group);
        let is_misspelt =
            built_in.is_some_and(|intended| document::nearest(group, &[&intended.group]).is_some());
        if is_built_in_group || is_misspelt {
            let release = self.schema.version();
            return Err(match built_in {
                _ if self.is_older => Disposition::NotTried(format!(
                    "the cluster may serve this API, but the simulated version {release} does not"
                )),
                Some(intended) => unserved(format!("set apiVersion to {}", intended.api_version())),
                None => unserved(format!(
                    "Kubernetes {release} does not serve this kind; remove or replace the object"
                )),
            });
        }

        let service =
            self.cluster.get("apiservices.apiregistration.k8s.io", "", &format!("{version}.{group}"));
        Err(if service.is_some_and(|service| !service["spec"]["service"].is_null()) {
            Disposition::NotTried("an aggregated API server serves this kind".to_owned())
        } else if self.cluster.readable(CRDS).is_err() {
            Disposition::NotTried("its CRD is not in the input".to_owned())
        } else {
            unserved(format!("install the CRD for {kind}.{group} first, or add it to the manifests"))
        })
    }
}

/// Returns the rank of a kind in the installation order, in which each object follows its dependencies.
/// Webhooks are last, as with Helm, because their pods do not run yet.
pub(super) fn rank(object: &Value, schema: &Schema) -> u8 {
    let (group, version) = split_api_version(object.api_version());
    match object.kind() {
        "Namespace" | CRD => 0,
        "CronJob" | "DaemonSet" | "Deployment" | "Job" | "Pod" | "ReplicaSet" | "StatefulSet" => 2,
        "MutatingWebhookConfiguration" | "ValidatingWebhookConfiguration" => 4,
        kind if schema.resource_for_kind(group, version, kind).is_none() => 3,
        _ => 1,
    }
}
