//! Loads a copy into another cluster whose controllers are running.
//!
//! Objects are first created without owner references. Pods come before the ReplicaSets and StatefulSets that
//! adopt them, so that no controller creates duplicates. Other owner references are then restored with the
//! new UIDs, along with the status of custom resources. Webhooks and APIServices come last, and only if their
//! Services have ready endpoints.
//!
//! Egress is blocked and volumes are filled between the PVCs and the pods. If either fails, nothing more is created.

mod chapter;
mod consumer;
mod custom;
mod data;
mod dump;
mod egress;
mod enforcement;
mod held_back;
mod mark;
mod masking;
mod objects;
pub(crate) mod outside;
mod ready;
mod volumes;

pub use data::{DataPlan, FileCopy, VolumeCopy};
pub use dump::DataError;
pub use egress::{Blocked, EgressError};
pub use enforcement::EnforcementTest;
pub use held_back::{HeldBack, UnmatchedInclude};
pub use masking::Masking;
pub use outside::{OutsideCall, outside_calls};
pub use ready::Readiness;
pub use volumes::{CopiedVolume, SelectionError, VolumeError, VolumeFailure, Volumes};

use futures_util::future::{Either, select};
use futures_util::{StreamExt, stream};
use kubeclient::{
    Client, ClientConfig, JSON, MERGE_PATCH, Method, OpenError, Request, RequestError, Retry, escape, path_of,
};
use object::{GroupResource, GroupVersionResource, ObjectExt, Value, value};
use objects::{CreationPhase, phase_of, sanitize, skipped};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use view::{CopyMark, View};
use volumes::Copier;

/// The maximum number of concurrent writes.
const CONCURRENCY: usize = 16;
/// Each write is attempted up to five times.
const RETRY: Retry = Retry::transient(4);
/// The polling interval while waiting for CRDs and workloads.
const POLL: Duration = Duration::from_secs(1);
/// The kinds that adopt objects by selector, so their owner references need not be restored.
const ADOPTERS: [&str; 4] = ["ReplicaSet", "StatefulSet", "Deployment", "ReplicationController"];
/// Marks an object that is created before the volumes are filled, while its owner is created after. If a mask fails in between,
/// the next run restores the reference, by which an operator finds its PVCs and Secrets. The same holds if the owner is held back.
const AWAITS_OWNERS: &str = "seaworthy.dev/awaits-owners";

/// A callback that receives a description of the next phase.
pub type Progress<'a> = &'a dyn Fn(&str);

/// How a copy is loaded.
#[derive(Debug)]
pub struct LoadOptions<'a> {
    pub data: &'a DataPlan,
    /// Where the files of PVCs come from, if they are copied.
    pub source: Option<DataSource>,
    /// Whether NetworkPolicies deny connections out of the cluster.
    pub blocks_egress: bool,
    /// The image of the pods that test NetworkPolicies. It needs BusyBox.
    pub image: &'a str,
    pub held_back: &'a HeldBack,
    /// The limit of each wait: for CRDs, for a temporary pod and for the workloads.
    pub timeout: Duration,
}

/// The cluster that a copy was taken from.
#[derive(Debug)]
pub struct DataSource {
    pub config: ClientConfig,
    /// The image of the temporary pods in both clusters. It needs BusyBox.
    pub image: String,
}

/// Why loading ended early.
#[derive(Debug, thiserror::Error)]
pub enum Stop {
    #[error(transparent)]
    Egress(#[from] EgressError),
    #[error(transparent)]
    Volumes(#[from] VolumeFailure),
    /// Only in this case may workloads have been created.
    #[error("loading was interrupted; run the command again to continue")]
    Interrupted,
}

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
    pub volumes: Volumes,
    /// The addresses outside the cluster that the loaded objects use.
    pub outside: Vec<OutsideCall>,
    /// Where connections out of the cluster are denied, if that was requested.
    pub blocked: Option<Blocked>,
    pub held_back: HeldBack,
    /// Sentences about problems that do not keep the copy from working.
    pub notes: Vec<String>,
    pub stopped: Option<Stop>,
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
        "cannot load an archive into the cluster that it was taken from; select another cluster with --context"
    )]
    SameCluster,
    #[error(transparent)]
    Selection(#[from] SelectionError),
}

/// Loads a copy into a cluster.
///
/// An error means that nothing was created. Later failures are in the result.
pub async fn load(
    view: &View,
    config: &ClientConfig,
    options: &LoadOptions<'_>,
    progress: Progress<'_>,
) -> Result<LoadResult, LoadError> {
    let client = Arc::new(Client::open(config).await?);
    let source_uid = view::cluster_id(view).ok_or(LoadError::UnknownSource)?;
    let target = client.get("/api/v1/namespaces/kube-system").await;
    let target = target.map_err(|error| LoadError::UnknownTarget(Box::new(error)))?;
    if objects::is_taken_from(view, &target) {
        return Err(LoadError::SameCluster);
    }

    let source = match &options.source {
        Some(source) => Some(Arc::new(Client::open(&source.config).await?)),
        None => None,
    };
    let selection = volumes::select(view, options.data, source.as_deref(), &client).await?;
    let copier = source.zip(options.source.as_ref()).map(|(source, DataSource { image, .. })| {
        Copier::new([source, client.clone()], target.uid(), &selection, image, options.timeout, progress)
    });

    let mut loader = ClusterLoader {
        view,
        client,
        timeout: options.timeout,
        progress,
        filled: selection.volumes.iter().map(|volume| volume.claim.full_name()).collect(),
        blocks_egress: options.blocks_egress,
        mark: CopyMark::new(source_uid, target.uid()),
        uids: BTreeMap::new(),
        new: BTreeSet::new(),
        awaiting_owners: BTreeSet::new(),
        outcome: LoadResult { held_back: options.held_back.clone(), ..LoadResult::default() },
    };
    loader.outcome.volumes.skipped = selection.skipped.clone();
    loader.outcome.volumes.masking.untested = selection.untested.clone();
    loader.outcome.stopped = loader.run(options, copier.as_ref()).await.err();
    Ok(loader.outcome)
}

/// Runs a future until it ends, or until the process gets SIGINT or SIGTERM.
async fn until_interrupted<T>(work: impl Future<Output = T>) -> Option<T> {
    let interrupted = host::shutdown::requested();

    match select(pin!(work), pin!(interrupted)).await {
        Either::Left((result, _)) => Some(result),
        Either::Right(_) => None,
    }
}

/// The objects to create in each phase.
type Phases<'a> = BTreeMap<CreationPhase, Vec<(&'a GroupResource, &'a Value)>>;

struct ClusterLoader<'a> {
    view: &'a View,
    client: Arc<Client>,
    timeout: Duration,
    progress: Progress<'a>,
    /// The PVCs that get their files from the source cluster.
    filled: BTreeSet<String>,
    blocks_egress: bool,
    mark: CopyMark,
    /// Maps each UID in the copy to the object's UID in the target cluster.
    uids: BTreeMap<String, String>,
    /// The UIDs, in the copy, of the objects that were created. Existing objects are never patched.
    new: BTreeSet<String>,
    /// The UIDs, in the copy, of the objects that have the annotation [`AWAITS_OWNERS`].
    awaiting_owners: BTreeSet<String>,
    outcome: LoadResult,
}

enum CreateOutcome {
    Created(Value),
    Existing(Value),
    Failed(RequestError),
}

impl ClusterLoader<'_> {
    async fn run(&mut self, options: &LoadOptions<'_>, copier: Option<&Copier<'_>>) -> Result<(), Stop> {
        let view = self.view;
        let mut phases = Phases::new();
        for (resource, object) in view.snapshot().iter() {
            match skipped(view, resource, object) {
                Some(reason) => *self.outcome.skipped.entry(reason).or_default() += 1,
                None if options.held_back.contains(object) => self.note_if_present(resource, object).await,
                None => phases.entry(phase_of(resource)).or_default().push((resource, object)),
            }
        }

        // An earlier proof says nothing about what this run loads.
        self.write_mark(&[]).await;

        // Everything that can lead to a pod comes later: workloads, but also HPAs and the custom resources of operators.
        let later = phases.split_off(&CreationPhase::Pods);
        self.create_phases(phases).await;

        // A later run patches only the objects that still await their owners.
        let prepared = self.prepare(options, copier).await;
        if prepared.is_err() {
            self.awaiting_owners.clear();
            self.restore_metadata().await;
            return prepared;
        }

        // Once signal handlers have been installed for temporary pods, a signal no longer ends the process by itself.
        let start = self.start(later, options.data);
        if copier.is_some() || options.blocks_egress {
            return until_interrupted(start).await.ok_or(Stop::Interrupted);
        }
        start.await;
        Ok(())
    }

    /// Does what must have succeeded before any pod of the copy exists.
    async fn prepare(&mut self, options: &LoadOptions<'_>, copier: Option<&Copier<'_>>) -> Result<(), Stop> {
        if options.blocks_egress {
            (self.progress)("creating and testing NetworkPolicies");
            let blocked = egress::block(&self.client, self.view, options, &mut self.outcome.notes).await?;
            until_interrupted(self.write_mark(&blocked.policies)).await.ok_or(EgressError::Interrupted)?;
            self.outcome.blocked = Some(blocked);
        }

        if let Some(copier) = copier {
            copier.run(&mut self.outcome.volumes).await?;
        }

        let target = self.outcome.blocked.as_ref().map(|blocked| &blocked.target);
        self.outcome.outside = outside::with_policies(self.view, options.held_back, target);
        Ok(())
    }

    /// Holding an object back does not remove the one that an earlier load has created.
    async fn note_if_present(&mut self, resource: &GroupResource, object: &Value) {
        if self.client.get(&object_path(resource, object)).await.is_ok() {
            let name = report::ObjectRef::of(object);
            self.outcome.notes.push(format!("The target cluster already has {name}, which stays in effect."));
        }
    }

    /// Creates the workloads and all remaining objects.
    async fn start(&mut self, mut phases: Phases<'_>, data: &DataPlan) {
        let webhooks = phases.remove(&CreationPhase::Webhooks).unwrap_or_default();
        self.create_phases(phases).await;

        (self.progress)("restoring owner references and status");
        self.restore_metadata().await;
        self.outcome.readiness = ready::wait(&self.client, self.view, self.timeout, self.progress).await;

        for claim in &data.claims {
            (self.progress)(&format!("copying the data of PVC {}", claim.name));
            let commands = claim.clone();
            let config = self.client.config().clone();

            // The commands block, and would keep a signal from being noticed.
            let copied = tokio::task::spawn_blocking(move || commands.copy(&config)).await;
            let dump::Dumped { check, masking, notes } = copied.expect("running the commands does not panic");
            self.outcome.data.push((claim.name.clone(), check));
            self.outcome.volumes.masking.notes.extend(notes);
            self.outcome.volumes.masking.tested.extend(masking.map(|result| (claim.name.clone(), result)));
        }

        (self.progress)("creating webhooks and APIServices");
        self.create_webhooks(webhooks).await;
    }

    async fn create_phases(&mut self, phases: Phases<'_>) {
        for (phase, objects) in phases {
            (self.progress)(&format!("creating {} ({})", phase.description(), objects.len()));
            tracing::debug!(phase = ?phase, objects = objects.len(), "creating objects");
            self.create(objects).await;
            if phase == CreationPhase::Crds {
                self.wait_for_crds().await;
            }
        }
    }

    async fn create(&mut self, objects: Vec<(&GroupResource, &Value)>) {
        let client = &self.client;
        let filled = &self.filled;
        let may_stop = self.blocks_egress || !filled.is_empty();
        let held_back = &self.outcome.held_back;
        let make = async |(resource, object): (&GroupResource, &Value)| {
            let mut new = sanitize(resource, object);

            // A PVC that was once restored from a snapshot must start empty here.
            if object.kind() == "PersistentVolumeClaim" && filled.contains(&object.full_name()) {
                new.remove(&["spec", "dataSource"]);
                new.remove(&["spec", "dataSourceRef"]);
            }

            let may_stop_early = may_stop && phase_of(resource) < CreationPhase::Pods;
            if may_stop_early && object.owners().next().is_some() || held_back.has_owner_of(object) {
                new.set(&["metadata", "annotations", AWAITS_OWNERS], "true");
            }

            (resource.clone(), object.clone(), create(client, resource, &new).await)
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
                if new.annotation(AWAITS_OWNERS).is_some() {
                    self.new.insert(object.uid().to_owned());
                    self.awaiting_owners.insert(object.uid().to_owned());
                }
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

            if self.awaiting_owners.contains(object.uid()) && !self.outcome.held_back.has_owner_of(object) {
                patches.push((
                    resource,
                    object,
                    "",
                    value!({"metadata": {"annotations": {AWAITS_OWNERS: null}}}),
                ));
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
