//! A live cluster, read through its API with nothing but list rights, and reached as kubectl reaches it.
//!
//! Discovery says what there is; every resource that is wanted and can be listed is listed in pages. What is refused, cut off or
//! too slow is recorded as unread with the reason, resource by resource, and where only some namespaces may be read,
//! namespace by namespace. A resource that several versions serve is read once, in the most stable of them. Events are
//! read as `v1`, which holds the same objects as `events.k8s.io`; so are the kinds of the old group `extensions` in
//! the groups they moved to.

#[path = "../../../host/src/http/connect.rs"]
mod dial;
mod discovery;
#[path = "../../../kubeclient/src/streams.rs"]
mod exec;
#[path = "../../../kubeclient/src/kubeconfig.rs"]
mod kubeconfig;
mod list;
#[path = "../../../kubeclient/src/auth.rs"]
mod login;
#[path = "../../../host/src/http/client.rs"]
mod outgoing;
#[path = "../../../kubeclient/src/exec_plugin.rs"]
mod plugin;
#[path = "../../../host/src/http/proxy.rs"]
mod proxy;
#[path = "../../../kubeclient/src/client.rs"]
mod server;
mod stored;
#[path = "../../../host/src/url.rs"]
mod url;

pub use dial::reason;
pub use exec::{Container, Log};
pub use list::{OBJECTS_MAX, PAGE_OBJECTS, escape, path_of};
pub use outgoing::Outgoing;
pub use server::{BYTES_PER_ANSWER_MAX, Refusal};
pub use url::{Url, unescape};

use crate::gather::clock;
use crate::gather::kinds::built_in;
use crate::redact::redact;
use crate::{Loaded, NowFrom, Options, Origin, RECORD_FORMAT, Record, SourceError, Trouble};
use base64ct::{Base64, Encoding};
use discovery::{Discovered, Resource};
use futures::{StreamExt, stream};
use list::{LISTS_AT_ONCE, Listed, Reader};
use object::{GroupResource, GroupVersionResource, ObjectExt, Time, Value};
use server::Server;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;
use view::{Plurals, Unread, View, newest_time};

/// Times in objects may run ahead of the API server's clock by this much before it is said.
const SKEW_MAX: Duration = Duration::from_mins(5);

/// How a cluster is reached.
#[derive(Clone, Debug)]
pub struct Access {
    /// The kubeconfigs; of values that several of them set, the first counts.
    pub kubeconfigs: Vec<PathBuf>,
    /// Whether each of them must exist, as one given on the command line must.
    pub all_must_exist: bool,
    /// The context, instead of the kubeconfig's current one.
    pub context: Option<String>,
    /// Whether to use a pod's own service account when there is no kubeconfig.
    pub in_cluster: bool,
    /// How long one request may take.
    pub request_timeout: Duration,
}

/// What is said of resources that nobody asked for.
const UNWANTED: &str = "it was not asked for";

/// Reads the objects of a cluster, as far as they may be listed and [`Options::resources`] names them.
///
/// # Errors
/// When the kubeconfig is unusable, or the API server cannot be reached or does not say what it serves. What could not
/// be listed is no error but in [`View::unread`].
pub fn read_cluster(access: &Access, options: &Options<'_>) -> Result<Loaded, SourceError> {
    runtime()?.block_on(async { Connection::open(access).await?.read(options).await })
}

/// A live cluster, for who stays with it and changes it.
pub struct Connection(Server);

impl Connection {
    /// Obtains credentials; the server hears nothing yet.
    ///
    /// # Errors
    /// When the kubeconfig is unusable.
    pub async fn open(access: &Access) -> Result<Self, SourceError> {
        Ok(Self(Server::connect(kubeconfig::target(access)?, access.request_timeout).await?))
    }

    /// Gives the name of the kubeconfig's context.
    pub fn context(&self) -> &str {
        &self.0.context
    }

    /// Reads the objects as [`read_cluster`] does.
    ///
    /// # Errors
    /// When the API server cannot be reached or does not say what it serves.
    pub async fn read(&self, options: &Options<'_>) -> Result<Loaded, SourceError> {
        read(&self.0, options).await
    }

    /// Makes one request, once; a body comes with its media type.
    ///
    /// # Errors
    /// [`Refusal`] when the server refuses, or no answer arrives.
    pub async fn send(
        &self,
        method: http::Method,
        path: &str,
        body: Option<(&'static str, &Value)>,
    ) -> Result<Value, Refusal> {
        self.0.send(method, path, body).await
    }

    /// Reads what a pod's only container has written.
    ///
    /// # Errors
    /// [`Refusal`] when the server refuses, or no answer arrives.
    pub async fn log(&self, namespace: &str, pod: &str) -> Result<String, Refusal> {
        let path = format!("/api/v1/namespaces/{}/pods/{}/log", list::escape(namespace), list::escape(pod));
        match self.0.open(&path).await? {
            Some((_sender, answer)) => Ok(String::from_utf8_lossy(&server::read(answer).await?).into_owned()),
            // Asked again, it says why.
            None => self.0.send(http::Method::GET, &path, None).await.map(|answer| answer.to_string()),
        }
    }
}

/// Asks the API server what objects would be if these were applied to them, as their declarer wants them. Nothing is stored
/// (`dryRun=All`). Where the server refuses, the answer says why.
///
/// # Errors
/// When the kubeconfig is unusable, or the API server cannot be reached.
pub fn apply_dry(
    access: &Access,
    objects: &[(GroupVersionResource, Value)],
) -> Result<Vec<Result<Value, String>>, SourceError> {
    runtime()?.block_on(async {
        let server = Server::connect(kubeconfig::target(access)?, access.request_timeout).await?;
        let ask = async |(resource, object): &(GroupVersionResource, Value)| {
            let path = list::path_of(resource, object.namespace(), Some(object.name()));
            let answer = server.apply_dry(&path, object).await;
            answer.map(|mut answer| {
                redact(&mut answer);
                answer
            })
        };
        let asked = stream::iter(objects).map(ask).buffered(LISTS_AT_ONCE);
        Ok(asked.map(|answer| answer.map_err(|refusal| refusal.reason)).collect().await)
    })
}

/// Reads one value of a Secret. What it holds stands in no error.
///
/// # Errors
/// When the cluster does not give it.
pub fn read_secret(access: &Access, namespace: &str, name: &str, key: &str) -> Result<Vec<u8>, String> {
    let value = read_data(access, "secrets", namespace, name)?.into_iter().find(|(known, _)| known == key);
    value.map(|(_, value)| value).ok_or_else(|| format!("Secret {namespace}/{name} has no key {key}"))
}

/// Reads all values of a Secret or ConfigMap (`secrets`, `configmaps`). What they are stands in no error.
///
/// # Errors
/// When the cluster does not give them.
pub fn read_data(
    access: &Access,
    resource: &str,
    namespace: &str,
    name: &str,
) -> Result<Vec<(String, Vec<u8>)>, String> {
    let path = format!("/api/v1/namespaces/{}/{resource}/{}", list::escape(namespace), list::escape(name));
    let asked = runtime().map_err(|error| error.to_string())?.block_on(async {
        let connection = Connection::open(access).await.map_err(|error| error.to_string())?;
        connection.send(http::Method::GET, &path, None).await.map_err(|refusal| refusal.reason)
    });
    let object = asked.map_err(|reason| format!("{resource} {namespace}/{name}: {reason}"))?;
    Ok(data_of(&object))
}

/// Gives what a Secret or ConfigMap holds.
pub fn data_of(object: &Value) -> Vec<(String, Vec<u8>)> {
    let is_packed = object.kind() == "Secret";
    let entries = |field: &str, is_packed: bool| {
        let entries =
            object[field].entries().map(|(key, value)| (key.as_str().to_owned(), value.str().to_owned()));
        let unpack = |(key, text): (String, String)| {
            let value = if is_packed { Base64::decode_vec(&text).ok()? } else { text.into_bytes() };
            Some((key, value))
        };
        entries.filter_map(unpack).collect::<Vec<_>>()
    };
    [entries("data", is_packed), entries("binaryData", true), entries("stringData", false)].concat()
}

fn runtime() -> Result<tokio::runtime::Runtime, SourceError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(|reason| SourceError::Unreadable { path: PathBuf::from("network"), reason })
}

async fn read(server: &Server, options: &Options<'_>) -> Result<Loaded, SourceError> {
    let version = server.version().await?;
    let discovered = discovery::discover(server, options).await?;
    let mut listed = Reader::new(server, options).list_all(&discovered).await?;
    let mut unserved = std::mem::take(&mut listed.unread);
    let mut lists = std::mem::take(&mut listed.lists);
    lists.sort();
    let named = std::mem::take(&mut listed.named);
    // Lists end in any order; what is told of them does not depend on it.
    unserved.sort();
    let mut loaded = finish(listed, server, &discovered, options);
    loaded.record = Some(Record {
        format: RECORD_FORMAT,
        taken: server.date().unwrap_or(loaded.view.now()).rfc3339(),
        kubernetes_version: version.clone().unwrap_or_default(),
        secrets: options.secrets,
        namespace: options.namespace.map(str::to_owned),
        lists,
        served: discovered.served.iter().cloned().collect(),
        ..Record::default()
    });
    let served = discovered.resources.iter().map(Resource::name);
    let is_unwanted = |resource: &GroupResource| !options.wants(resource) && !named.contains(resource);
    let unwanted: BTreeSet<GroupResource> = built_in().chain(served).filter(is_unwanted).collect();
    // Nobody knows whether there are any, and nobody asked, so this is no news for a report.
    let unwanted = unwanted.iter().map(|resource| Unread::not_given(resource, UNWANTED, BTreeSet::new()));
    let lost = discovered.unread.into_iter().filter(|unread| options.wants(&unread.resource));
    Ok(with_facts(loaded, version, lost.chain(unserved).chain(unwanted)))
}

fn with_facts(mut loaded: Loaded, version: Option<String>, unread: impl Iterator<Item = Unread>) -> Loaded {
    if let Some(version) = version {
        loaded.view = loaded.view.with_kubernetes_version(&version);
    } else {
        loaded.notes.push("the API server did not tell its version".to_owned());
    }
    for unread in unread {
        loaded.view = loaded.view.with_unread(unread);
    }
    loaded
}

fn finish(listed: Listed, server: &Server, discovered: &Discovered, options: &Options<'_>) -> Loaded {
    let Listed { objects, mut notes, .. } = listed;
    crate::redact::keep_names_visible(objects.iter());
    let newest = newest_time(&objects);
    let (now, now_from) = now(options.at, server.date(), newest);
    if let (Some(date), Some(newest)) = (server.date(), newest)
        && newest.since(date) > SKEW_MAX
    {
        let (ahead, newest) = (newest.since(date).as_secs(), newest.rfc3339());
        notes.push(format!(
            "an object tells the time {newest}, {ahead} s ahead of the API server: a clock is wrong"
        ));
    }
    let plurals = discovered.resources.iter().fold(Plurals::new(), |plurals, resource| {
        plurals.with(&resource.group, &resource.kind, &resource.plural)
    });
    let count = objects.len();
    let mut view = View::from_objects_with(objects, now, plurals).with_source(&server.context);
    if let Some(namespace) = options.namespace {
        view = view.with_namespace(namespace);
    }
    let trouble = |message: String| Trouble { file: server.context.clone(), message, ..Trouble::default() };
    let troubles = view.problems().iter().map(|problem| trouble(problem.to_string())).collect();
    let origin = Origin::Cluster { context: server.context.clone(), server: server.address.clone() };
    Loaded { view, origin, now_from, objects: count, manifests: Vec::new(), troubles, notes, record: None }
}

fn now(at: Option<Time>, date: Option<Time>, newest: Option<Time>) -> (Time, NowFrom) {
    let told = at.map(|at| (at, NowFrom::Caller));
    let told = told.or_else(|| date.map(|date| (date, NowFrom::Server)));
    let told = told.or_else(|| newest.map(|newest| (newest, NowFrom::Objects)));
    told.unwrap_or_else(|| (clock(), NowFrom::Clock))
}

/// Tells whether a resource is the namespaces themselves.
fn is_namespace(resource: &GroupResource) -> bool {
    resource.group.is_empty() && &*resource.resource == "namespaces"
}

/// Gives the names of the namespaces among some objects.
fn names(objects: &[Value]) -> Vec<String> {
    objects.iter().map(|object| object["metadata"]["name"].str().to_owned()).collect()
}
