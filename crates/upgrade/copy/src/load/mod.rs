//! Loading a copy into another cluster, whose controllers run.
//!
//! First everything is created, without owners: pods before the ReplicaSets and StatefulSets that adopt them, so that no
//! controller makes others. Then owners that nobody adopts for get their new uids, and custom resources their status. What
//! calls a Service comes last, once somebody answers there.

mod data;
mod objects;
mod ready;

pub use data::{Claim, Data};
pub use ready::Readiness;

use futures_util::{StreamExt, stream};
use http::Method;
use object::{GroupResource, GroupVersionResource, ObjectExt, Value, value};
use objects::{Place, created, left_out, order};
use source::{Access, Connection, Refusal, SourceError, path_of};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::{Duration, Instant};
use view::View;

/// How many objects are created at the same time.
const AT_ONCE: usize = 16;
/// A request that may succeed another time is made again so often.
const TRIES: u32 = 5;
/// The pause before that, and between two looks at what is waited for.
const PAUSE: Duration = Duration::from_secs(1);
/// Who adopts what they select, so that nobody need give them their owner.
const ADOPTERS: [&str; 4] = ["ReplicaSet", "StatefulSet", "Deployment", "ReplicationController"];

/// Is told what is done next.
pub type Say<'a> = &'a dyn Fn(&str);

/// What became of a copy.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    /// How many objects were created, by resource.
    pub created: BTreeMap<String, usize>,
    /// How many were there already, by resource; they are as they were.
    pub existing: BTreeMap<String, usize>,
    /// How many were left out, by the reason.
    pub left_out: BTreeMap<&'static str, usize>,
    /// What the cluster refused, and why.
    pub refused: Vec<String>,
    /// How the workloads are doing.
    pub readiness: Readiness,
    /// The Secrets that were created with a placeholder instead of a value.
    pub redacted_secrets: Vec<report::ObjectRef>,
    /// What came of the data of each claim.
    pub data: Vec<(String, Result<String, String>)>,
}

/// A copy cannot be loaded.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The cluster cannot be reached.
    #[error(transparent)]
    Source(#[from] SourceError),
    /// Nobody knows which cluster it is.
    #[error(
        "the copy does not say which cluster it is of, for it lacks the namespace kube-system: take one without --namespace"
    )]
    Unknown,
    /// Nobody knows which cluster the other is.
    #[error(
        "whether this is another cluster is told by its namespace kube-system, which could not be read: {0}"
    )]
    Unread(String),
    /// It is the cluster that was copied.
    #[error("this is the cluster that the copy was taken from: a copy goes into another one")]
    Same,
}

/// Loads a copy into a cluster; waits so long for what needs others.
///
/// # Errors
/// [`LoadError`] before anything is created. What is refused later is told in the outcome.
pub fn load(
    view: &View,
    access: &Access,
    data: &Data,
    patience: Duration,
    say: Say<'_>,
) -> Result<Outcome, LoadError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime =
        runtime.map_err(|reason| SourceError::Unreadable { path: PathBuf::from("network"), reason })?;
    runtime.block_on(async {
        let connection = Connection::open(access).await?;
        let own = view.get("namespaces", "", "kube-system").map(ObjectExt::uid);
        let own = own.filter(|uid| !uid.is_empty()).ok_or(LoadError::Unknown)?;
        let path = path_of(&GroupVersionResource::new("", "v1", "namespaces"), "", Some("kube-system"));
        let other = connection.send(Method::GET, &path, None).await;
        let other = other.map_err(|refusal| LoadError::Unread(refusal.reason))?;
        if other.uid() == own {
            return Err(LoadError::Same);
        }
        let (uids, new, outcome) = (BTreeMap::new(), BTreeSet::new(), Outcome::default());
        let mut loader = Loader { view, connection, patience, say, uids, new, outcome };
        loader.run(data, access).await;
        Ok(loader.outcome)
    })
}

struct Loader<'a> {
    view: &'a View,
    connection: Connection,
    patience: Duration,
    say: Say<'a>,
    /// The uids that objects have now, by those in the copy.
    uids: BTreeMap<String, String>,
    /// The uids in the copy of those that were created: what was there stays as it is.
    new: BTreeSet<String>,
    outcome: Outcome,
}

/// What came of creating an object.
enum Made {
    New(Value),
    /// It was there.
    Known(Value),
    Refused(Refusal),
}

impl Loader<'_> {
    async fn run(&mut self, data: &Data, access: &Access) {
        let mut phases: BTreeMap<Place, Vec<(&GroupResource, &Value)>> = BTreeMap::new();
        for (resource, object) in self.view.snapshot().iter() {
            match left_out(self.view, resource, object) {
                Some(why) => *self.outcome.left_out.entry(why).or_default() += 1,
                None => phases.entry(order(resource)).or_default().push((resource, object)),
            }
        }
        let callers = phases.remove(&Place::Callers).unwrap_or_default();
        for (place, objects) in phases {
            (self.say)(place.word());
            self.create(objects).await;
            if place == Place::Definitions {
                self.wait_for_definitions().await;
            }
        }
        (self.say)("owners and status");
        self.relate().await;
        (self.say)("waiting for pods");
        self.outcome.readiness = ready::wait(&self.connection, self.view, self.patience).await;
        for claim in &data.claims {
            (self.say)(&format!("data of {}", claim.name));
            self.outcome.data.push((claim.name.clone(), claim.copy(access)));
        }
        (self.say)("webhooks and API services");
        self.create_callers(callers).await;
    }

    async fn create(&mut self, objects: Vec<(&GroupResource, &Value)>) {
        let connection = &self.connection;
        let make = async |(resource, object): (&GroupResource, &Value)| {
            (resource.clone(), object.clone(), create(connection, resource, &created(resource, object)).await)
        };
        let made: Vec<_> = stream::iter(objects).map(make).buffered(AT_ONCE).collect().await;
        for (resource, object, made) in made {
            let counts = match &made {
                Made::New(_) => &mut self.outcome.created,
                Made::Known(_) => &mut self.outcome.existing,
                Made::Refused(refusal) => {
                    let name = format!("{} {}", object.kind(), object.full_name());
                    self.outcome.refused.push(format!("{name}: {}", refusal.reason));
                    continue;
                }
            };
            *counts.entry(resource.to_string()).or_default() += 1;
            if matches!(made, Made::New(_)) {
                self.new.insert(object.uid().to_owned());
                if object.kind() == "Secret"
                    && object["data"].entries().any(|(_, value)| *value == source::redact::REDACTED_DATA)
                {
                    self.outcome.redacted_secrets.push(report::ObjectRef::of(&object));
                }
            }
            if let Made::New(new) | Made::Known(new) = made {
                self.uids.insert(object.uid().to_owned(), new.uid().to_owned());
            }
        }
    }

    /// Waits until the API server serves the new kinds: without that their objects are refused.
    async fn wait_for_definitions(&self) {
        let end = Instant::now() + self.patience;
        let definitions =
            GroupVersionResource::new("apiextensions.k8s.io", "v1", "customresourcedefinitions");
        while Instant::now() < end {
            let listed = self.connection.send(Method::GET, &path_of(&definitions, "", None), None).await;
            let is_served = |of: &Value| of.condition("Established")["status"] == "True";
            if listed.is_ok_and(|listed| listed["items"].items().iter().all(is_served)) {
                return;
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Gives objects the owners and field managers that they had, and custom resources their status.
    async fn relate(&mut self) {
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
        let connection = &self.connection;
        let patch = async |(resource, object, subresource, patch): (&GroupResource, &Value, &str, Value)| {
            let path = format!("{}{subresource}", place(resource, object, true));
            let body = Some(("application/merge-patch+json", &patch));
            let answer = again(async || connection.send(Method::PATCH, &path, body).await).await;
            // A kind without that part has it in the object.
            let refusal = answer.err().filter(|refusal| refusal.code != 404 || subresource.is_empty())?;
            Some(format!("{} {}: {}", object.kind(), object.full_name(), refusal.reason))
        };
        let refused: Vec<_> = stream::iter(patches).map(patch).buffered(AT_ONCE).collect().await;
        self.outcome.refused.extend(refused.into_iter().flatten());
    }

    /// Creates webhooks and API services whose Services answer. One that nobody answers would stop every request it is asked
    /// about.
    async fn create_callers(&mut self, callers: Vec<(&GroupResource, &Value)>) {
        let slices = GroupVersionResource::new("discovery.k8s.io", "v1", "endpointslices");
        let listed =
            self.connection.send(Method::GET, &path_of(&slices, "", None), None).await.unwrap_or_default();
        let answers = |namespace: &str, name: &str| {
            let own = listed["items"].items().iter().filter(|slice| {
                slice.namespace() == namespace && slice.label("kubernetes.io/service-name") == Some(name)
            });
            own.flat_map(|slice| slice["endpoints"].items())
                .any(|endpoint| endpoint["conditions"]["ready"] != false)
        };
        let (mut answered, mut silent) = (Vec::new(), Vec::new());
        for (resource, object) in callers {
            let called = objects::called(object);
            match called.iter().find(|(namespace, name)| !answers(namespace, name)) {
                None => answered.push((resource, object)),
                Some((namespace, name)) => silent.push(format!(
                    "{} {}: left out, for nobody answers behind Service {namespace}/{name}",
                    object.kind(),
                    object.full_name()
                )),
            }
        }
        self.outcome.refused.extend(silent);
        self.create(answered).await;
    }
}

/// Gives the path of an object, or of the place where it is created.
fn place(resource: &GroupResource, object: &Value, is_there: bool) -> String {
    let version = object.api_version().rsplit('/').next().unwrap_or_default();
    let resource = GroupVersionResource::new(&resource.group, version, &resource.resource);
    path_of(&resource, object.namespace(), is_there.then(|| object.name()))
}

async fn create(connection: &Connection, resource: &GroupResource, object: &Value) -> Made {
    let path = place(resource, object, false);
    let body = Some(("application/json", object));
    match again(async || connection.send(Method::POST, &path, body).await).await {
        Ok(new) => Made::New(new),
        Err(refusal) if refusal.code == 409 => {
            match connection.send(Method::GET, &place(resource, object, true), None).await {
                Ok(known) => Made::Known(known),
                Err(_) => Made::Refused(refusal),
            }
        }
        Err(refusal) => Made::Refused(refusal),
    }
}

/// Makes a request again while its failure may pass by itself.
async fn again(send: impl AsyncFn() -> Result<Value, Refusal>) -> Result<Value, Refusal> {
    let mut tries = TRIES;
    loop {
        tries -= 1;
        match send().await {
            Err(refusal) if tries > 0 && (matches!(refusal.code, 0 | 429) || refusal.code >= 500) => {
                tokio::time::sleep(PAUSE).await;
            }
            answer => return answer,
        }
    }
}
