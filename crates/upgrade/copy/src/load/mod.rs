//! Loads a copy into another cluster whose controllers are running.
//!
//! Objects are first created without owner references. Pods come before the ReplicaSets and StatefulSets that
//! adopt them, so that no controller creates duplicates. Other owner references are then restored with the
//! new UIDs, along with the status of custom resources. Webhooks and APIServices come last, and only if their
//! Services have ready endpoints.

mod data;
mod objects;
mod ready;

pub use data::{DataError, DataPlan, VolumeCopy};
pub use ready::Readiness;

use futures_util::{StreamExt, stream};
use kubeclient::{
    Client, ClientConfig, JSON, MERGE_PATCH, Method, OpenError, Request, RequestError, Retry, escape, path_of,
};
use object::{GroupResource, GroupVersionResource, ObjectExt, Value, value};
use objects::{CreationPhase, phase_of, sanitize, skipped};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::time::Duration;
use view::View;

/// The maximum number of concurrent writes.
const CONCURRENCY: usize = 16;
/// Each write is attempted up to five times.
const RETRY: Retry = Retry::transient(4);
/// The polling interval while waiting for CRDs and workloads.
const POLL: Duration = Duration::from_secs(1);
/// The kinds that adopt objects by selector, so their owner references need not be restored.
const ADOPTERS: [&str; 4] = ["ReplicaSet", "StatefulSet", "Deployment", "ReplicationController"];

/// A callback that receives a description of the next phase.
pub type Progress<'a> = &'a dyn Fn(&str);

/// The result of loading a copy.
#[derive(Debug, Default)]
pub struct LoadResult {
    /// How many objects were created, by resource.
    pub created: BTreeMap<String, usize>,
    /// How many objects already existed, by resource. They were not modified.
    pub existing: BTreeMap<String, usize>,
    /// How many objects were skipped, by reason.
    pub skipped: BTreeMap<&'static str, usize>,
    /// One message for each object that could not be created or patched.
    pub refused: Vec<String>,
    pub readiness: Readiness,
    /// The Secrets that were created with a placeholder instead of a value.
    pub redacted_secrets: Vec<report::ObjectRef>,
    /// For each PVC, the output of its check commands, or the error.
    pub data: Vec<(String, Result<String, DataError>)>,
}

/// Why loading did not start.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The copy has no UID for `kube-system`, which identifies a cluster.
    #[error(
        "cannot identify the source cluster, because the exported objects lack the UID of namespace kube-system; run `seaworthy copy take` again without --namespace"
    )]
    UnknownSource,
    /// The UID of the target's `kube-system` could not be read.
    #[error(
        "cannot verify that the source and target clusters are different: cannot read namespace kube-system in the target cluster: {0}"
    )]
    UnknownTarget(#[source] Box<RequestError>),
    /// The target is the cluster from which the copy was taken.
    #[error(
        "cannot load a copy into the cluster that it was taken from; select another cluster with --context"
    )]
    SameCluster,
}

/// Loads a copy into a cluster. `timeout` applies to each wait, for CRDs and for workloads.
///
/// An error means that nothing was created. Later failures are in the result.
pub async fn load(
    view: &View,
    config: &ClientConfig,
    data: &DataPlan,
    timeout: Duration,
    progress: Progress<'_>,
) -> Result<LoadResult, LoadError> {
    let client = Client::open(config).await?;
    let source_uid = view.get("namespaces", "", "kube-system").map(ObjectExt::uid);
    let source_uid = source_uid.filter(|uid| !uid.is_empty()).ok_or(LoadError::UnknownSource)?;
    let target = client.get("/api/v1/namespaces/kube-system").await;
    if target.map_err(|error| LoadError::UnknownTarget(Box::new(error)))?.uid() == source_uid {
        return Err(LoadError::SameCluster);
    }
    let uids = BTreeMap::new();
    let new = BTreeSet::new();
    let outcome = LoadResult::default();
    let mut loader = ClusterLoader { view, client, timeout, progress, uids, new, outcome };
    loader.run(data).await;
    Ok(loader.outcome)
}

struct ClusterLoader<'a> {
    view: &'a View,
    client: Client,
    timeout: Duration,
    progress: Progress<'a>,
    /// Maps each UID in the copy to the object's UID in the target cluster.
    uids: BTreeMap<String, String>,
    /// The UIDs, in the copy, of the objects that were created. Existing objects are never patched.
    new: BTreeSet<String>,
    outcome: LoadResult,
}

enum CreateOutcome {
    Created(Value),
    Existing(Value),
    Failed(RequestError),
}

impl ClusterLoader<'_> {
    async fn run(&mut self, data: &DataPlan) {
        let mut phases: BTreeMap<CreationPhase, Vec<(&GroupResource, &Value)>> = BTreeMap::new();
        for (resource, object) in self.view.snapshot().iter() {
            match skipped(self.view, resource, object) {
                Some(reason) => *self.outcome.skipped.entry(reason).or_default() += 1,
                None => phases.entry(phase_of(resource)).or_default().push((resource, object)),
            }
        }
        let webhooks = phases.remove(&CreationPhase::Webhooks).unwrap_or_default();
        for (phase, objects) in phases {
            (self.progress)(&format!("creating {} ({})", phase.description(), objects.len()));
            tracing::debug!(phase = ?phase, objects = objects.len(), "creating objects");
            self.create(objects).await;
            if phase == CreationPhase::Crds {
                self.wait_for_crds().await;
            }
        }
        (self.progress)("restoring owner references and status");
        self.restore_metadata().await;

        self.outcome.readiness = ready::wait(&self.client, self.view, self.timeout, self.progress).await;
        for claim in &data.claims {
            (self.progress)(&format!("copying the data of PVC {}", claim.name));
            self.outcome.data.push((claim.name.clone(), claim.copy(self.client.config())));
        }
        (self.progress)("creating webhooks and APIServices");
        self.create_webhooks(webhooks).await;
    }

    async fn create(&mut self, objects: Vec<(&GroupResource, &Value)>) {
        let client = &self.client;
        let make = async |(resource, object): (&GroupResource, &Value)| {
            (resource.clone(), object.clone(), create(client, resource, &sanitize(resource, object)).await)
        };
        let made: Vec<_> = stream::iter(objects).map(make).buffered(CONCURRENCY).collect().await;
        for (resource, object, made) in made {
            let counts = match &made {
                CreateOutcome::Created(_) => &mut self.outcome.created,
                CreateOutcome::Existing(_) => &mut self.outcome.existing,
                CreateOutcome::Failed(error) => {
                    let name = format!("{} {}", object.kind(), object.full_name());
                    self.outcome.refused.push(format!("{name}: {error}"));
                    continue;
                }
            };
            *counts.entry(resource.to_string()).or_default() += 1;
            if matches!(made, CreateOutcome::Created(_)) {
                self.new.insert(object.uid().to_owned());
                if object.kind() == "Secret"
                    && object["data"].entries().any(|(_, value)| *value == source::redact::REDACTED_DATA)
                {
                    self.outcome.redacted_secrets.push(report::ObjectRef::of(&object));
                }
            }
            if let CreateOutcome::Created(new) | CreateOutcome::Existing(new) = made {
                self.uids.insert(object.uid().to_owned(), new.uid().to_owned());
            }
        }
    }

    /// Waits until all CRDs are established, because the API server rejects their objects until then.
    async fn wait_for_crds(&self) {
        let all_established = async || {
            let crds = self.client.list("/apis/apiextensions.k8s.io/v1/customresourcedefinitions").await;
            let is_established = |crd: &Value| crd.is_condition_true("Established");
            if crds.is_ok_and(|crds| crds.iter().all(is_established)) {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        };
        if kubeclient::wait(self.timeout, POLL, all_established).await.is_err() {
            tracing::debug!("timed out waiting for CRDs to be established");
        }
    }

    /// Restores the owner references and field managers of created objects, and the status of custom
    /// resources.
    async fn restore_metadata(&mut self) {
        let mut patches = Vec::new();
        for (resource, object) in
            self.view.snapshot().iter().filter(|(_, object)| self.new.contains(object.uid()))
        {
            let owners: Vec<Value> = object["metadata"]["ownerReferences"]
                .items()
                .iter()
                .filter_map(|owner| {
                    let uid = self.uids.get(owner["uid"].str())?;
                    (!ADOPTERS.contains(&owner["kind"].str()))
                        .then(|| owner.clone().with(&["uid"], uid.as_str()))
                })
                .collect();
            if !owners.is_empty() {
                patches.push((resource, object, "", value!({"metadata": {"ownerReferences": owners}})));
            }

            // Otherwise this program would manage every field, and the next server-side apply of Helm or Flux would conflict.
            let managers = object["metadata"]["managedFields"].items();
            if managers.iter().any(|manager| manager["operation"] == "Apply") {
                patches.push((
                    resource,
                    object,
                    "",
                    value!({"metadata": {"managedFields": managers.to_vec()}}),
                ));
            }

            if objects::is_custom(resource) && !object["status"].is_empty() {
                patches.push((resource, object, "/status", value!({"status": object["status"].clone()})));
            }
        }

        let client = &self.client;
        let patch = async |(resource, object, subresource, patch): (&GroupResource, &Value, &str, Value)| {
            let path = format!("{}{subresource}", object_path(resource, object));
            let request = Request::new(Method::PATCH, &path).body(MERGE_PATCH, &patch);
            let response = client.request(request.idempotent().retry(RETRY)).await;
            // A kind without a status subresource got its status when it was created.
            let error = response.err().filter(|error| error.code() != Some(404) || subresource.is_empty())?;
            Some(format!("{} {}: {error}", object.kind(), object.full_name()))
        };

        let refused: Vec<_> = stream::iter(patches).map(patch).buffered(CONCURRENCY).collect().await;
        self.outcome.refused.extend(refused.into_iter().flatten());
    }

    /// Creates the webhook configurations and APIServices whose Services have ready endpoints. Any other
    /// would fail every request that it matches.
    async fn create_webhooks(&mut self, webhooks: Vec<(&GroupResource, &Value)>) {
        let slices = self.client.list("/apis/discovery.k8s.io/v1/endpointslices").await.unwrap_or_default();
        let answers = |namespace: &str, name: &str| {
            let own = slices.iter().filter(|slice| {
                slice.namespace() == namespace && slice.label("kubernetes.io/service-name") == Some(name)
            });
            own.flat_map(|slice| slice["endpoints"].items())
                .any(|endpoint| endpoint["conditions"]["ready"] != false)
        };
        let mut answered = Vec::new();
        let mut silent = Vec::new();
        for (resource, object) in webhooks {
            let called_services = objects::called_services(object);
            match called_services.iter().find(|(namespace, name)| !answers(namespace, name)) {
                None => answered.push((resource, object)),
                Some((namespace, name)) => silent.push(format!(
                    "{} {}: not created, because Service {namespace}/{name} has no ready endpoints",
                    object.kind(),
                    object.full_name()
                )),
            }
        }
        self.outcome.refused.extend(silent);
        self.create(answered).await;
    }
}

/// Returns the path of an object's collection.
fn collection_path(resource: &GroupResource, object: &Value) -> String {
    let version = object.api_version().rsplit('/').next().unwrap_or_default();
    let resource = GroupVersionResource::new(&resource.group, version, &resource.resource);
    path_of(&resource, object.namespace(), None)
}

fn object_path(resource: &GroupResource, object: &Value) -> String {
    format!("{}/{}", collection_path(resource, object), escape(object.name()))
}

async fn create(client: &Client, resource: &GroupResource, object: &Value) -> CreateOutcome {
    // Repeating the request is safe: the object has a fixed name, so a second attempt gets a 409.
    let request = Request::new(Method::POST, &collection_path(resource, object)).body(JSON, object);
    match client.request(request.idempotent().retry(RETRY)).await {
        Ok(new) => CreateOutcome::Created(new),
        Err(error) if error.code() == Some(409) => match client.get(&object_path(resource, object)).await {
            Ok(existing) => CreateOutcome::Existing(existing),
            Err(_) => CreateOutcome::Failed(error),
        },
        Err(error) => CreateOutcome::Failed(error),
    }
}
