//! What an API server serves, in both forms in which it says so.

use super::server::{Refusal, Server};
use crate::gather::kinds::built_in;
use crate::{Options, SourceError};
use futures::StreamExt;
use futures::stream;
use object::{GroupResource, Text, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;
use view::Unread;

/// Both forms, the aggregated one first: two requests instead of one per group and version (KEP-3352).
const ACCEPT: &str = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList,\
    application/json;g=apidiscovery.k8s.io;v=v2beta1;as=APIGroupDiscoveryList,application/json";

/// Groups whose kinds all moved elsewhere long ago and are the same objects there.
const FORMER_GROUP: &str = "extensions";

/// A resource that can be listed, in the version in which it is read.
#[derive(Clone, Debug)]
pub(super) struct Resource {
    pub group: String,
    pub version: String,
    pub plural: String,
    pub kind: String,
    pub namespaced: bool,
    /// Whether another server may answer for it: one that an APIService names.
    pub is_foreign: bool,
    /// Whether its objects are kept, and not made for each answer.
    pub is_stored: bool,
}

/// What a server serves.
#[derive(Debug, Default)]
pub(super) struct Discovered {
    pub resources: Vec<Resource>,
    /// Groups that could not be looked into.
    pub unread: Vec<Unread>,
    /// The versions of groups that are served, as in `apps/v1`.
    pub served: BTreeSet<String>,
}

impl Resource {
    pub(super) fn name(&self) -> GroupResource {
        GroupResource::new(&self.group, &self.plural)
    }

    pub(super) fn api_version(&self) -> String {
        if self.group.is_empty() { self.version.clone() } else { format!("{}/{}", self.group, self.version) }
    }
}

/// How many groups are asked for at the same time.
const GROUPS_AT_ONCE: usize = 6;

/// Asks the server what it serves of what is wanted.
pub(super) async fn discover(server: &Server, options: &Options<'_>) -> Result<Discovered, SourceError> {
    let mut found = Found::default();
    let core = server.get("/api", ACCEPT, false).await.map_err(|refusal| refused(server, refusal))?;
    let mut places: Vec<(String, String, String)> = Vec::new();
    match core["kind"].str() {
        "APIGroupDiscoveryList" => found.add_aggregated(&core),
        _ => {
            let versions = core["versions"].items().iter().map(Value::str);
            places.extend(
                versions.map(|version| (String::new(), version.to_owned(), format!("/api/{version}"))),
            );
        }
    }
    // Who may read the core group but none of the others still sees pods.
    match server.get("/apis", ACCEPT, false).await {
        Err(refusal) if refusal.code == 401 || refusal.code == 0 => return Err(refused(server, refusal)),
        Err(refusal) => found.lose(None, &refusal.reason),
        Ok(groups) if groups["kind"] == "APIGroupDiscoveryList" => found.add_aggregated(&groups),
        Ok(groups) => {
            for group in groups["groups"].items().iter().filter(|group| options.wants_of(group["name"].str()))
            {
                let name = group["name"].str();
                places.extend(versions(group).into_iter().map(|version| {
                    let version = version.str();
                    (name.to_owned(), version.to_owned(), format!("/apis/{name}/{version}"))
                }));
            }
        }
    }
    let asked = places.iter().map(|(group, _, path)| server.get(path, "application/json", is_foreign(group)));
    let answers: Vec<_> = stream::iter(asked).buffered(GROUPS_AT_ONCE).collect().await;
    for ((group, version, path), answer) in places.iter().zip(answers) {
        match answer {
            Ok(list) => found.add_list(group, version, &list),
            Err(refusal) => found.lose(Some(group), &format!("{path}: {}", refusal.reason)),
        }
    }
    Ok(found.finish())
}

/// Tells whether a server of its own may answer for a group, which may be out of order while all others are well.
fn is_foreign(group: &str) -> bool {
    static OWN: LazyLock<BTreeSet<Text>> =
        LazyLock::new(|| built_in().map(|resource| resource.group).collect());
    !OWN.contains(group)
}

fn refused(server: &Server, refusal: Refusal) -> SourceError {
    let (address, context) = (server.address.clone(), server.context.clone());
    let Refusal { code, reason, .. } = refusal;
    SourceError::Refused { server: address, context, reason, code }
}

/// Gives the versions of a group in the older form, the preferred one first.
fn versions(group: &Value) -> Vec<&Value> {
    let preferred = group["preferredVersion"]["version"].str();
    let mut versions: Vec<&Value> =
        group["versions"].items().iter().map(|version| &version["version"]).collect();
    versions.sort_by_key(|version| version.str() != preferred);
    versions
}

/// What was found so far, in every version.
#[derive(Default)]
struct Found {
    resources: Vec<Resource>,
    unread: Vec<Unread>,
}

impl Found {
    /// Adds what the newer form says.
    fn add_aggregated(&mut self, list: &Value) {
        for group in list["items"].items() {
            let name = group["metadata"]["name"].str();
            for version in group["versions"].items() {
                let number = version["version"].str();
                if version["freshness"] == "Stale" {
                    // Of what the last good answer said, nobody knows whether it is still so.
                    let reason = format!("the server behind {name}/{number} does not answer");
                    self.lose(Some(name), &reason);
                    continue;
                }
                for resource in version["resources"].items() {
                    let namespaced = resource["scope"] == "Namespaced";
                    let kind = resource["responseKind"]["kind"].str();
                    self.add(name, number, resource["resource"].str(), kind, namespaced, &resource["verbs"]);
                }
            }
        }
    }

    /// Adds what the older form says of one group and version.
    fn add_list(&mut self, group: &str, version: &str, list: &Value) {
        for resource in list["resources"].items() {
            let (name, kind) = (resource["name"].str(), resource["kind"].str());
            self.add(group, version, name, kind, resource["namespaced"].bool(), &resource["verbs"]);
        }
    }

    /// Records a group, or every group but the core, as not looked into. Of what it is known to hold, that nothing was
    /// found means nothing.
    fn lose(&mut self, group: Option<&str>, reason: &str) {
        let whole =
            group.map_or_else(|| GroupResource::new("*", "*"), |group| GroupResource::new(group, "*"));
        let known = built_in()
            .filter(|resource| group.map_or(!resource.group.is_empty(), |group| *resource.group == *group));
        self.unread
            .extend([whole].into_iter().chain(known).map(|resource| Unread::new(&resource, None, reason)));
    }

    fn add(&mut self, group: &str, version: &str, plural: &str, kind: &str, namespaced: bool, verbs: &Value) {
        let can_be_listed = verbs.items().iter().any(|verb| *verb == "list");
        if can_be_listed && !plural.contains('/') && !kind.is_empty() {
            let (group, version) = (group.to_owned(), version.to_owned());
            let (plural, kind) = (plural.to_owned(), kind.to_owned());
            let is_foreign = is_foreign(&group);
            let is_stored = verbs.items().iter().any(|verb| *verb == "create");
            self.resources.push(Resource { group, version, plural, kind, namespaced, is_foreign, is_stored });
        }
    }

    /// Keeps each resource once, in its most stable version, and leaves out groups that repeat others.
    fn finish(self) -> Discovered {
        let served_versions = self.resources.iter().map(Resource::api_version).collect();
        let mut best: BTreeMap<(String, String), Resource> = BTreeMap::new();
        for resource in self.resources {
            let key = (resource.group.clone(), resource.plural.clone());
            match best.get(&key) {
                // Among equally stable versions, the one the server names first.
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
        let resources = best.values().filter(|resource| !repeats(resource)).cloned().collect();
        Discovered { resources, unread, served: served_versions }
    }
}

/// Ranks versions: stable before beta before alpha, as the API's own order does.
fn stability(version: &str) -> u8 {
    if version.contains("alpha") { 2 } else { u8::from(version.contains("beta")) }
}
