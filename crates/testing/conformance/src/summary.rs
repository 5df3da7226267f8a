//! Reduces a run to what is compared: write counts and the final objects.

use crate::canonical::{FinalState, canonical};
use crate::compare::RunSummary;
use crate::names::NameMap;
use object::{GroupResource, ObjectExt, Value};
use std::collections::{BTreeMap, BTreeSet};
use store::{Event, EventKind};

/// The namespace in which scenarios are played.
pub const NAMESPACE: &str = "play";
/// The resources whose writes are recorded.
pub const RECORDED: &[&str] = &[
    "pods",
    "replicasets.apps",
    "deployments.apps",
    "statefulsets.apps",
    "daemonsets.apps",
    "controllerrevisions.apps",
    "jobs.batch",
    "cronjobs.batch",
    "endpointslices.discovery.k8s.io",
    "poddisruptionbudgets.policy",
    "persistentvolumeclaims",
    "persistentvolumes",
    "nodes",
    "services",
    "configmaps",
    "resourcequotas",
    "namespaces",
    "serviceaccounts",
];

/// The raw result of a run.
#[derive(Default)]
pub struct RawRun {
    /// Method, path and status of each request of the scenario.
    pub answers: Vec<(String, String, u16)>,
    /// The wait steps that timed out.
    pub late: Vec<String>,
    /// The writes of recorded resources in the order of their revisions.
    pub events: Vec<Event>,
    /// The final objects.
    pub objects: Vec<(GroupResource, Value)>,
    /// Why the run ended early, if it did.
    pub broken: Option<String>,
}

pub fn summarise(scenario: &Value, played: RawRun) -> RunSummary {
    let is_in_play = |event: &&Event| event.namespace() == NAMESPACE || event.namespace().is_empty();
    let events: Vec<Event> = played.events.iter().filter(is_in_play).cloned().collect();
    let names = NameMap::of(&events);
    let mut counts: BTreeMap<String, BTreeMap<&'static str, u64>> = BTreeMap::new();
    for event in &events {
        let resource = event.resource.resource.to_string();
        if event.namespace().is_empty() && !matches!(resource.as_str(), "persistentvolumes" | "nodes") {
            continue;
        }
        let kind = match event.kind {
            EventKind::Created => "ADDED",
            EventKind::Updated => "MODIFIED",
            EventKind::Deleted => "DELETED",
        };
        *counts.entry(resource).or_default().entry(kind).or_default() += 1;
    }
    let mut state = FinalState::new();
    let mut pods_per_node: BTreeMap<String, u64> = BTreeMap::new();
    for (resource, object) in &played.objects {
        let plural = resource.resource.to_string();
        let is_cluster_wide = matches!(plural.as_str(), "nodes" | "persistentvolumes");
        let is_given = (plural == "configmaps" && object.name() == "kube-root-ca.crt")
            || (plural == "serviceaccounts" && object.name() == "default");
        if (object.namespace() != NAMESPACE && !is_cluster_wide) || is_given {
            continue;
        }
        if plural == "pods" {
            *pods_per_node.entry(object.node_name().to_owned()).or_default() += 1;
        }
        let mut reduced = names.reduce(object, "");
        let was_seen = events.iter().any(|e| e.resource == *resource && e.name() == object.name());
        if !was_seen {
            // A recording has such an object from a list, whose items carry neither.
            reduced.remove(&["kind"]);
            reduced.remove(&["apiVersion"]);
        }
        state.entry(plural).or_default().insert(names.text(object.name()), reduced);
    }
    let nodes: BTreeSet<String> = scenario["nodes"].entries().map(|(name, _)| name.to_string()).collect();
    RunSummary {
        answers: played.answers,
        late: played.late,
        counts,
        pods_per_node,
        state: canonical(state, &nodes),
        broken: played.broken,
    }
}
