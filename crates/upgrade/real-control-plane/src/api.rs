//! Discovery and requests for all kinds that the local API server serves.

use crate::error::{Result, quote};
use futures_util::{StreamExt, TryStreamExt, stream};
use kubeclient::{
    Client, JSON, MERGE_PATCH, Method, Request, RequestError, Retry, escape, expect_list, path_of,
};
use object::{GroupVersionResource, ObjectExt, Value};
use std::collections::BTreeMap;
use std::fmt;

/// The maximum number of concurrent requests.
const CONCURRENCY: usize = 16;
const PAGE_OBJECTS: usize = 500;
/// A new API server responds with 429 or 503 until its caches are filled.
const RETRY: Retry = Retry::transient(10).when(|error| matches!(error.code(), None | Some(429 | 503 | 504)));
/// The namespace of the objects that show whether the controllers are working. Listings omit it.
pub(crate) const CANARY_NAMESPACE: &str = "seaworthy-canary";
/// The kinds that change without an upgrade, or only mirror discovery.
const UNLISTED: [(&str, &str); 4] = [
    ("", "Event"),
    ("apiregistration.k8s.io", "APIService"),
    ("coordination.k8s.io", "Lease"),
    ("events.k8s.io", "Event"),
];

/// A kind, in any API version.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Kind {
    pub name: String,
    pub group: String,
}

impl Kind {
    pub(crate) fn of(object: &Value) -> Self {
        Self::new(object.api_version(), object.kind())
    }

    fn new(api_version: &str, name: &str) -> Self {
        let group = api_version.split_once('/').map_or("", |(group, _)| group);
        Self { name: name.to_owned(), group: group.to_owned() }
    }

    pub(crate) fn pair(&self) -> (&str, &str) {
        (&self.group, &self.name)
    }
}

/// Identifies an object in the copy and under every version.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ObjectKey {
    pub kind: Kind,
    pub full_name: String,
}

impl ObjectKey {
    pub(crate) fn of(object: &Value) -> Self {
        Self { kind: Kind::of(object), full_name: object.full_name() }
    }
}

impl fmt::Display for ObjectKey {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} {}", self.kind.name, self.full_name)
    }
}

/// The API version in which each kind is listed, if the server serves that version.
pub(crate) type ListedVersions = BTreeMap<Kind, String>;

/// Everything that an API server serves at one moment.
#[derive(Clone, Debug, Default)]
pub(crate) struct Listing {
    pub objects: BTreeMap<ObjectKey, Value>,
    /// The kinds that were listed.
    pub versions: ListedVersions,
    /// The kinds whose list failed, with the server's message.
    pub unreadable: BTreeMap<Kind, String>,
}

impl Listing {
    pub(crate) fn of_kind<'a>(&'a self, group: &'a str, kind: &'a str) -> impl Iterator<Item = &'a Value> {
        self.objects.iter().filter(move |(key, _)| key.kind.pair() == (group, kind)).map(|(_, object)| object)
    }
}

/// What the API server responded to a request that it received and processed.
#[derive(Clone, Debug)]
pub(crate) enum Response {
    Accepted(Value),
    Rejected { code: u16, message: String },
}

struct Resource {
    name: GroupVersionResource,
    is_namespaced: bool,
    has_status: bool,
}

pub(crate) struct Api {
    pub client: Client,
    /// The served versions of each kind that can be stored, the preferred version first.
    resources: BTreeMap<Kind, Vec<Resource>>,
}

/// Runs `task` for each item, with limited concurrency, and returns the results in order.
pub(crate) async fn for_each<I, T>(
    items: impl IntoIterator<Item = I>,
    task: impl AsyncFn(I) -> Result<T>,
) -> Result<Vec<T>> {
    stream::iter(items).map(|item| task(item)).buffered(CONCURRENCY).try_collect().await
}

impl Api {
    pub(crate) async fn discover(client: Client) -> Result<Self> {
        let mut api = Self { client, resources: BTreeMap::new() };
        api.refresh().await?;
        Ok(api)
    }

    pub(crate) async fn refresh(&mut self) -> Result<()> {
        let groups = self.client.request(Request::get("/apis").retry(RETRY)).await?;
        let versions = groups["groups"].items().iter().flat_map(|group| group["versions"].items());
        let paths = versions.map(|version| format!("/apis/{}", version["groupVersion"].str()));
        let get = async |path: String| self.send(Request::get(&path)).await;
        let responses = for_each(paths.chain(["/api/v1".to_owned()]), get).await?;
        self.resources.clear();
        for response in responses {
            // A group that the previous version served stays in the list for a moment.
            let Response::Accepted(list) = response else { continue };
            let api_version = list["groupVersion"].str();
            let entries = list["resources"].items();
            for entry in entries {
                let allows = |verb: &str| entry["verbs"].items().iter().any(|known| *known == verb);
                // This excludes ComponentStatuses, for which the API server would connect to other ports.
                if !allows("list") || !allows("patch") {
                    continue;
                }
                let Ok(name) = GroupVersionResource::parse(api_version, entry["name"].str()) else {
                    continue;
                };
                let status = format!("{}/status", name.resource);
                let has_status = entries.iter().any(|other| other["name"] == status.as_str());
                let resource = Resource { name, is_namespaced: entry["namespaced"].bool(), has_status };
                self.resources.entry(Kind::new(api_version, entry["kind"].str())).or_default().push(resource);
            }
        }
        Ok(())
    }

    fn resource_of(&self, object: &Value) -> Option<&Resource> {
        self.resources.get(&Kind::of(object))?.iter().find(|it| it.name.api_version() == object.api_version())
    }

    pub(crate) fn serves(&self, object: &Value) -> bool {
        self.resource_of(object).is_some()
    }

    pub(crate) fn has_status(&self, object: &Value) -> bool {
        self.resource_of(object).is_some_and(|resource| resource.has_status)
    }

    /// Returns whether every established CRD is in discovery, which follows the CRDs with a delay.
    pub(crate) async fn serves_all_crds(&self) -> Result<bool> {
        let crds = self.client.list("/apis/apiextensions.k8s.io/v1/customresourcedefinitions").await?;
        Ok(crds.iter().all(|crd| {
            let spec = &crd["spec"];
            let kind =
                Kind { name: spec["names"]["kind"].str().to_owned(), group: spec["group"].str().to_owned() };
            let served = spec["versions"].items().iter().filter(|version| version["served"].bool()).count();
            crd.condition("NamesAccepted")["status"] == "False"
                || self.resources.get(&kind).map_or(0, Vec::len) >= served
        }))
    }

    pub(crate) async fn create(&self, object: &Value, query: &str) -> Result<Response> {
        self.write(Method::POST, object, query, JSON, object).await
    }

    /// Replaces an object. `suffix` is a subresource or a query.
    pub(crate) async fn replace(&self, object: &Value, suffix: &str) -> Result<Response> {
        self.write(Method::PUT, object, suffix, JSON, object).await
    }

    pub(crate) async fn patch(&self, object: &Value, suffix: &str, patch: &Value) -> Result<Response> {
        self.write(Method::PATCH, object, suffix, MERGE_PATCH, patch).await
    }

    pub(crate) async fn delete(&self, object: &Value, options: &Value) -> Result<Response> {
        self.write(Method::DELETE, object, "", JSON, options).await
    }

    async fn write(
        &self,
        method: Method,
        object: &Value,
        suffix: &str,
        content_type: &'static str,
        body: &Value,
    ) -> Result<Response> {
        let Some(resource) = self.resource_of(object) else {
            let message = format!("the API server does not serve {} {}", object.api_version(), object.kind());
            return Ok(Response::Rejected { code: 404, message });
        };
        let namespace = match object.namespace() {
            _ if !resource.is_namespaced => "",
            "" => "default",
            namespace => namespace,
        };
        let path = path_of(&resource.name, namespace, (method != Method::POST).then(|| object.name()));
        self.send(Request::new(method, &format!("{path}{suffix}")).body(content_type, body).idempotent())
            .await
    }

    /// Sends a request. Overload and lost connections are errors, because they say nothing about the object.
    async fn send(&self, request: Request) -> Result<Response> {
        match self.client.request(request.retry(RETRY)).await {
            Ok(body) => Ok(Response::Accepted(body)),
            Err(RequestError::Status { code: code @ (400..=428 | 500), message, .. }) => {
                Ok(Response::Rejected { code, message: quote(&message) })
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Lists all objects, without their `managedFields`.
    pub(crate) async fn list_all(&self, wanted: &ListedVersions) -> Result<Listing> {
        let mut listing = Listing::default();
        for (kind, resources) in self.resources.iter().filter(|(kind, _)| !UNLISTED.contains(&kind.pair())) {
            let is_wanted = |resource: &&Resource| wanted.get(kind) == Some(&resource.name.api_version());
            let resource = &resources.iter().find(is_wanted).unwrap_or(&resources[0]).name;
            let api_version = resource.api_version();
            let mut next = String::new();
            loop {
                let path = format!("{}?limit={PAGE_OBJECTS}&continue={next}", path_of(resource, "", None));
                let page = match self.send(Request::get(&path)).await? {
                    Response::Accepted(page) => expect_list(page)?,
                    Response::Rejected { message, .. } => {
                        listing.unreadable.insert(kind.clone(), message);
                        break;
                    }
                };
                for item in page["items"].items().iter().filter(|it| it.namespace() != CANARY_NAMESPACE) {
                    let mut object =
                        item.clone().with(&["apiVersion"], &api_version).with(&["kind"], &kind.name);
                    object.remove(&["metadata", "managedFields"]);
                    listing.objects.insert(ObjectKey::of(&object), object);
                }
                next = escape(page["metadata"]["continue"].str());
                if next.is_empty() {
                    listing.versions.insert(kind.clone(), api_version);
                    break;
                }
            }
        }
        Ok(listing)
    }
}
