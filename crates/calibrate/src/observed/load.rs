//! A load in the terms that scrapes and audit logs share.

use super::client::Client;
use schema::{ClusterVersion, Verb};
use std::collections::BTreeMap;

/// The shortest recording from which rates are derived.
pub(super) const SECONDS_MIN: f64 = 5.0;

/// Resources are named with their group, as in `deployments.apps`.
#[derive(Default)]
pub(super) struct Load {
    /// What the load was derived from, such as `two scrapes`.
    pub source: &'static str,
    pub seconds: f64,
    pub requests: Vec<Requests>,
    /// The numbers of the requests that cannot be simulated, by their description. Watches are not counted as requests.
    pub skipped: BTreeMap<String, f64>,
    /// The requests that the server rejected or timed out. See [`shows_overload`].
    pub failed: f64,
    pub watches: BTreeMap<String, Watches>,
    pub objects: BTreeMap<String, Objects>,
    pub server: Server,
    /// What else the recording does not show: a subject and a reason.
    pub gaps: Vec<(String, String)>,
}

/// Similar requests.
#[derive(Clone)]
pub(super) struct Requests {
    /// `None` if the recording does not name clients.
    pub client: Option<Client>,
    pub verb: Verb,
    pub resource: String,
    pub count: f64,
    /// The mean number of objects in a response.
    pub returned: f64,
    /// Whether lists ask for the latest state.
    pub is_consistent: bool,
}

#[derive(Clone, Copy, Default)]
pub(super) struct Watches {
    pub open: f64,
    /// The mean number of watches that receive one event.
    pub per_event: f64,
}

#[derive(Clone, Copy, Default)]
pub(super) struct Objects {
    pub count: f64,
    /// The mean size of an object's JSON.
    pub bytes: Option<f64>,
}

/// What a scrape shows about the API server itself.
#[derive(Clone, Copy, Default)]
pub(super) struct Server {
    pub version: Option<ClusterVersion>,
    pub cores: Option<f64>,
    pub used_cores: Option<f64>,
    /// The seats of Priority and Fairness.
    pub seats: Option<f64>,
}

impl Load {
    pub(super) fn skip(&mut self, reason: &Skipped, count: f64) {
        *self.skipped.entry(reason.to_string()).or_default() += count;
    }

    pub(super) fn gap(&mut self, subject: &str, reason: impl Into<String>) {
        self.gaps.push((subject.to_owned(), reason.into()));
    }

    /// Returns the number of objects of a resource, but at least one.
    pub(super) fn count(&self, resource: &str) -> f64 {
        self.objects.get(resource).map_or(1.0, |objects| objects.count.max(1.0))
    }

    pub(super) fn simulated_requests(&self) -> f64 {
        self.requests.iter().map(|requests| requests.count).sum()
    }

    pub(super) fn all_requests(&self) -> f64 {
        self.simulated_requests() + self.skipped.values().sum::<f64>()
    }
}

/// Returns the name of a resource with its group; empty if there is no resource.
pub(super) fn resource_name(resource: &str, group: &str) -> String {
    match (resource, group) {
        // Both APIs serve the same objects.
        ("events", "events.k8s.io") | ("", _) | (_, "") => resource.to_owned(),
        _ => format!("{resource}.{group}"),
    }
}

/// Requests that cannot be simulated, as the coverage record names them.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub(super) enum Skipped {
    #[error("non-resource URLs")]
    NonResource,
    #[error("invalid requests")]
    Invalid,
    #[error("dry runs")]
    DryRun,
    #[error("requests that got status 429")]
    Rejected,
    #[error("{verb} {resource}")]
    Unsupported { verb: String, resource: String },
}

/// Returns the verb with which a client simulates a request.
pub(super) fn classify(verb: &str, resource: &str, subresource: &str) -> Result<Verb, Skipped> {
    if resource.is_empty() {
        return Err(Skipped::NonResource);
    }

    // An audit log also records requests for paths that do not exist, and those can contain any text.
    let is_name = |text: &str| {
        text.len() <= 253 && text.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'.' | b'-'))
    };
    if ![verb, resource, subresource].into_iter().all(is_name) {
        return Err(Skipped::Invalid);
    }

    // A request for the status reads or writes the whole object. An update costs about as much as a patch.
    match (verb, subresource) {
        ("get", "" | "status") => Ok(Verb::Get),
        ("list", "") => Ok(Verb::List),
        ("watch", "") => Ok(Verb::Watch),
        ("create", "") => Ok(Verb::Create),
        ("update" | "patch", "" | "status") => Ok(Verb::Patch),
        ("delete", "") => Ok(Verb::Delete),
        (_, "") => Err(Skipped::Unsupported { verb: verb.to_owned(), resource: resource.to_owned() }),
        _ => {
            Err(Skipped::Unsupported { verb: verb.to_owned(), resource: format!("{resource}/{subresource}") })
        }
    }
}

/// Returns whether a response shows that the server was overloaded. Other requests get these codes for their own reasons,
/// such as an eviction that a PDB forbids.
pub(super) fn shows_overload(verb: &Result<Verb, Skipped>, code: u16) -> bool {
    matches!(code, 429 | 504) && verb.as_ref().is_ok_and(|verb| *verb != Verb::Watch)
}
