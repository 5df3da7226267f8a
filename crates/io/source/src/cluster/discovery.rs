//! API discovery, in its aggregated and legacy forms.

use super::list::ListError;
use crate::gather::kinds::built_in;
use crate::{Options, SourceError};
use futures::StreamExt;
use futures::stream;
use host::tls::HandshakeError;
use kubeclient::{Client, ConnectError, JSON, Request, RequestError, Retry, expect_discovery};
use object::{GroupResource, OrderBy, Text, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;
use view::{KnownKind, Unread, UnreadCause};

/// Prefers aggregated discovery, which needs two requests instead of one per group version (KEP-3352).
const ACCEPT: &str = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList,\
    application/json;g=apidiscovery.k8s.io;v=v2beta1;as=APIGroupDiscoveryList,application/json";

/// A group whose kinds have all moved to other groups, which serve the same objects.
const FORMER_GROUP: &str = "extensions";

/// A resource that can be listed, in the version in which it is read.
#[derive(Clone, Debug)]
pub(super) struct Resource {
    pub group: String,
    pub version: String,
    pub plural: String,
    pub kind: String,
    /// The singular and the short names.
    pub aliases: Vec<Text>,
    pub namespaced: bool,
    /// Whether its group is not built in, so that an aggregated API server may serve it.
    pub is_extension: bool,
    /// Whether its objects are persisted, rather than computed for each request.
    pub is_stored: bool,
    /// Whether its objects cannot be watched, which is possible for every CRD, or are those of another resource.
    pub is_derived: bool,
    /// Whether its lists have only metadata; see [`OnDemand`](crate::OnDemand).
    pub is_on_demand: bool,
}

/// The result of discovery.
#[derive(Debug, Default)]
pub(super) struct Discovered {
    pub resources: Vec<Resource>,
    /// Groups whose discovery failed.
    pub unread: Vec<Unread>,
    /// The served group versions, such as `apps/v1`.
    pub served: BTreeSet<String>,
}

impl Resource {
    pub(super) fn name(&self) -> GroupResource {
        GroupResource::new(&self.group, &self.plural)
    }

    pub(super) fn known_kind(&self) -> KnownKind {
        KnownKind {
            resource: self.name(),
            kind: self.kind.as_str().into(),
            aliases: self.aliases.clone(),
            is_namespaced: Some(self.namespaced),
        }
    }

    pub(super) fn api_version(&self) -> String {
        if self.group.is_empty() { self.version.clone() } else { format!("{}/{}", self.group, self.version) }
    }
}

/// The number of concurrent legacy discovery requests.
const GROUPS_AT_ONCE: usize = 6;

/// Requests `/version`, which also shows whether the server is reachable. Returns `None` if the user may not read it.
pub(super) async fn version(client: &Client) -> Result<Option<String>, SourceError> {
    let error = match get(client, "/version", JSON, false).await {
        Ok(response) => return Ok(response["gitVersion"].as_str().map(str::to_owned)),
        Err(error) => error,
    };
    match error.code() {
        Some(401) => Err(discovery_error(client, error)),
        Some(_) => Ok(None),
        None => {
            let cause = error.connect_error().map(ConnectError::root_cause);
            let is_alert = matches!(cause, Some(ConnectError::Tls(HandshakeError::Alert(_))));
            Err(SourceError::Unreachable {
                server: client.server(),
                context: client.context().to_owned(),
                source: Box::new(error),
                credential_problem: if is_alert { client.credential_problem().await } else { None },
            })
        }
    }
}

/// Returns client-go's retries, with two exceptions. A 503 of an extension API is not retried, because its aggregated API
/// server may stay down. Neither is a closed connection, if the caller can ask for a smaller page instead.
pub(super) fn retry_policy(is_extension: bool, can_shrink: bool) -> Retry {
    Retry::CLIENT_GO.when(match (is_extension, can_shrink) {
        (false, false) => RequestError::invites_retry,
        (false, true) => |error| error.invites_retry() && error.code().is_some(),
        (true, false) => |error| error.invites_retry() && error.code() != Some(503),
        (true, true) => |error| error.invites_retry() && !matches!(error.code(), None | Some(503)),
    })
}

async fn get(
    client: &Client,
    path: &str,
    accept: &'static str,
    is_extension: bool,
) -> Result<Value, RequestError> {
    client.request(Request::get(path).accept(accept).retry(retry_policy(is_extension, false))).await
}

/// Requests `/api` or `/apis`. `kind` and `field` describe the legacy form of the response.
async fn get_root(client: &Client, path: &str, kind: &str, field: &str) -> Result<Value, RequestError> {
    let response = get(client, path, ACCEPT, false).await?;
    if response["kind"] == "APIGroupDiscoveryList" {
        Ok(response)
    } else {
        expect_discovery(response, kind, field)
    }
}

/// Discovers the resources of the requested API groups.
pub(super) async fn discover(client: &Client, options: &Options<'_>) -> Result<Discovered, SourceError> {
    let mut found = DiscoveryBuilder::default();
    let core = get_root(client, "/api", "APIVersions", "versions")
        .await
        .map_err(|error| discovery_error(client, error))?;
    let mut group_versions: Vec<(String, String, String)> = Vec::new();
    match core["kind"].str() {
        "APIGroupDiscoveryList" => found.add_aggregated(&core),
        _ => {
            let versions = core["versions"].items().iter().map(Value::str);
            group_versions.extend(
                versions.map(|version| (String::new(), version.to_owned(), format!("/api/{version}"))),
            );
        }
    }

    // A user who may read only the core group still sees pods.
    match get_root(client, "/apis", "APIGroupList", "groups").await {
        Err(error) if matches!(error.code(), None | Some(401)) => return Err(discovery_error(client, error)),
        Err(error) => found.mark_unread(None, &error.to_string(), ListError::from(error).unread_cause()),
        Ok(groups) if groups["kind"] == "APIGroupDiscoveryList" => found.add_aggregated(&groups),
        Ok(groups) => {
            for group in
                groups["groups"].items().iter().filter(|group| options.wants_group(group["name"].str()))
            {
                let name = group["name"].str();
                group_versions.extend(versions(group).into_iter().map(|version| {
                    let version = version.str();
                    (name.to_owned(), version.to_owned(), format!("/apis/{name}/{version}"))
                }));
            }
        }
    }

    // Without aggregated discovery, each group version needs a request of its own.
    let requests =
        group_versions.iter().map(|(group, _, path)| get(client, path, JSON, is_custom_group(group)));
    let responses: Vec<_> = stream::iter(requests).buffered(GROUPS_AT_ONCE).collect().await;
    for ((group, version, path), response) in group_versions.iter().zip(responses) {
        match response.and_then(|list| expect_discovery(list, "APIResourceList", "resources")) {
            Ok(list) => found.add_list(group, version, &list),
            Err(error) => found.mark_unread(
                Some(group),
                &format!("{path}: {error}"),
                ListError::from(error).unread_cause(),
            ),
        }
    }

    let on_demand = options.on_demand.map_or(&[][..], |on_demand| on_demand.resources);
    for resource in found.resources.iter_mut().filter(|resource| resource.group.is_empty()) {
        resource.is_on_demand = on_demand.contains(&resource.plural.as_str());
    }
    Ok(found.finish())
}

/// Returns whether an API group is not built in, so that CRDs or an aggregated API server provide it.
pub fn is_custom_group(group: &str) -> bool {
    static OWN: LazyLock<BTreeSet<Text>> =
        LazyLock::new(|| built_in().map(|resource| resource.group).collect());
    !OWN.contains(group)
}

fn discovery_error(client: &Client, error: RequestError) -> SourceError {
    SourceError::Discovery {
        server: client.server(),
        context: client.context().to_owned(),
        source: Box::new(error),
    }
}

/// Returns the versions of a legacy `APIGroup`, the preferred one first.
fn versions(group: &Value) -> Vec<&Value> {
    let preferred = group["preferredVersion"]["version"].str();
    let mut versions: Vec<&Value> =
        group["versions"].items().iter().map(|version| &version["version"]).collect();
    versions.order_by_key(|version| version.str() != preferred);
    versions
}

/// The resources discovered so far, in all their versions.
#[derive(Default)]
struct DiscoveryBuilder {
    resources: Vec<Resource>,
    unread: Vec<Unread>,
}

impl DiscoveryBuilder {
    /// Adds an `APIGroupDiscoveryList`.
    fn add_aggregated(&mut self, list: &Value) {
        for group in list["items"].items() {
            let name = group["metadata"]["name"].str();
            for version in group["versions"].items() {
                let number = version["version"].str();
                if version["freshness"] == "Stale" {
                    // The resources of a stale version may be out of date.
                    let reason = format!("the aggregated API server for {name}/{number} is unavailable");
                    self.mark_unread(Some(name), &reason, UnreadCause::Other);
                    continue;
                }
                for resource in version["resources"].items() {
                    let namespaced = resource["scope"] == "Namespaced";
                    let kind = resource["responseKind"]["kind"].str();
                    self.add(name, number, resource["resource"].str(), kind, namespaced, resource);
                }
            }
        }
    }

    /// Adds the legacy `APIResourceList` of one group version.
    fn add_list(&mut self, group: &str, version: &str, list: &Value) {
        for resource in list["resources"].items() {
            let name = resource["name"].str();
            let kind = resource["kind"].str();
            self.add(group, version, name, kind, resource["namespaced"].bool(), resource);
        }
    }

    /// Records a group, or all groups but the core group, as unread, so that its built-in resources do not
    /// appear to be empty.
    fn mark_unread(&mut self, group: Option<&str>, reason: &str, cause: UnreadCause) {
        let whole =
            group.map_or_else(|| GroupResource::new("*", "*"), |group| GroupResource::new(group, "*"));
        let known = built_in()
            .filter(|resource| group.map_or(!resource.group.is_empty(), |group| *resource.group == *group));
        self.unread.extend(
            [whole]
                .into_iter()
                .chain(known)
                .map(|resource| Unread::new(&resource, None, reason).with_cause(cause)),
        );
    }

    fn add(&mut self, group: &str, version: &str, plural: &str, kind: &str, namespaced: bool, entry: &Value) {
        let verbs = &entry["verbs"];
        let can_be_listed = verbs.items().iter().any(|verb| *verb == "list");
        if can_be_listed && !plural.contains('/') && !kind.is_empty() {
            let group = group.to_owned();
            let version = version.to_owned();
            let plural = plural.to_owned();
            let kind = kind.to_owned();
            let is_extension = is_custom_group(&group);
            let is_stored = verbs.items().iter().any(|verb| *verb == "create");
            let is_derived = !verbs.items().iter().any(|verb| *verb == "watch");
            let singular = [&entry["singularResource"], &entry["singularName"]];
            let aliases = entry["shortNames"].items().iter().chain(singular);
            self.resources.push(Resource {
                group,
                version,
                plural,
                kind,
                aliases: aliases
                    .filter_map(Value::as_text)
                    .filter(|name| !name.is_empty())
                    .cloned()
                    .collect(),
                namespaced,
                is_extension,
                is_stored,
                is_derived,
                is_on_demand: false,
            });
        }
    }

    /// Keeps each resource once, in its most stable version, and drops groups that duplicate others.
    fn finish(self) -> Discovered {
        let served_versions = self.resources.iter().map(Resource::api_version).collect();
        let mut best: BTreeMap<(String, String), Resource> = BTreeMap::new();
        for resource in self.resources {
            let key = (resource.group.clone(), resource.plural.clone());
            match best.get(&key) {
                // Among equally stable versions, keep the one that the server lists first.
                Some(known) if stability(&known.version) <= stability(&resource.version) => {}
                _ => _ = best.insert(key, resource),
            }
        }
        let served = |group: &str, plural: &str| best.contains_key(&(group.to_owned(), plural.to_owned()));
        let repeats = |resource: &Resource| match resource.group.as_str() {
            "events.k8s.io" => resource.plural == "events" && served("", "events"),
            FORMER_GROUP => {
                ["apps", "networking.k8s.io", "policy"].iter().any(|group| served(group, &resource.plural))
            }
            _ => false,
        };
        let unread = self
            .unread
            .into_iter()
            .filter(|unread| !served(&unread.resource.group, &unread.resource.resource));
        let unread = unread.collect();
        // Calico's API server serves the CRDs of `crd.projectcalico.org` again as `projectcalico.org`.
        let mark_mirror = |resource: &Resource| Resource {
            is_derived: resource.is_derived || served(&format!("crd.{}", resource.group), &resource.plural),
            ..resource.clone()
        };
        let resources = best.values().filter(|resource| !repeats(resource)).map(mark_mirror).collect();
        Discovered { resources, unread, served: served_versions }
    }
}

/// Ranks versions: stable before beta before alpha, as the API's own order does.
fn stability(version: &str) -> u8 {
    if version.contains("alpha") { 2 } else { u8::from(version.contains("beta")) }
}
