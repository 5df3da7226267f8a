//! Reduces a run to what is compared: write counts and the final objects.

use crate::canonical::{FinalState, canonical};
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
/// The resources without a namespace that are compared.
const CLUSTER_SCOPED: [&str; 2] = ["nodes", "persistentvolumes"];

/// The raw result of a run.
#[derive(Default)]
pub struct RawRun {
    /// Method, path and status of each request of the scenario.
    pub responses: Vec<(String, String, u16)>,
    pub timed_out_waits: Vec<String>,
    /// The writes of recorded resources in the order of their revisions.
    pub events: Vec<Event>,
    /// The final objects.
    pub objects: Vec<(GroupResource, Value)>,
    /// Why the run ended early, if it did.
    pub aborted: Option<String>,
}

/// The normalized result of a run.
pub struct RunSummary {
    /// Method, path and status of each request of the scenario.
    pub responses: Vec<(String, String, u16)>,
    pub timed_out_waits: Vec<String>,
    /// The number of writes, by resource and kind of write.
    pub counts: BTreeMap<String, BTreeMap<&'static str, u64>>,
    /// Unscheduled pods count for the empty name.
    pub pods_per_node: BTreeMap<String, u64>,
    pub state: FinalState,
    /// Why the run ended early, if it did.
    pub aborted: Option<String>,
}

impl RunSummary {
    /// Returns the number of writes of one kind to a resource.
    pub fn count(&self, resource: &str, kind: &str) -> u64 {
        self.counts.get(resource).and_then(|counts| counts.get(kind)).copied().unwrap_or(0)
    }
}

pub fn summarise(scenario: &Value, run: RawRun) -> RunSummary {
    let is_in_scope = |event: &&Event| event.namespace() == NAMESPACE || event.namespace().is_empty();
    let events: Vec<Event> = run.events.iter().filter(is_in_scope).cloned().collect();
    let names = NameMap::of(&events);

    let mut state = FinalState::new();
    let mut pods_per_node: BTreeMap<String, u64> = BTreeMap::new();
    for (resource, object) in &run.objects {
        let plural = resource.resource.to_string();
        let is_default = (plural == "configmaps" && object.name() == "kube-root-ca.crt")
            || (plural == "serviceaccounts" && object.name() == "default");
        if (object.namespace() != NAMESPACE && !CLUSTER_SCOPED.contains(&plural.as_str())) || is_default {
            continue;
        }

        if plural == "pods" {
            *pods_per_node.entry(object.node_name().to_owned()).or_default() += 1;
        }

        let mut reduced = names.reduce(object, "");
        let was_written = events.iter().any(|e| e.resource == *resource && e.name() == object.name());
        if !was_written {
            // A recording has such an object from a list, whose items carry neither.
            reduced.remove(&["kind"]);
            reduced.remove(&["apiVersion"]);
        }
        state.entry(plural).or_default().insert(names.text(object.name()), reduced);
    }

    let nodes: BTreeSet<String> = scenario["nodes"].entries().map(|(name, _)| name.to_string()).collect();
    RunSummary {
        responses: run.responses,
        timed_out_waits: run.timed_out_waits,
        counts: count_writes(&events),
        pods_per_node,
        state: canonical(state, &nodes),
        aborted: run.aborted,
    }
}

fn count_writes(events: &[Event]) -> BTreeMap<String, BTreeMap<&'static str, u64>> {
    let mut counts: BTreeMap<String, BTreeMap<&'static str, u64>> = BTreeMap::new();
    for event in events {
        let resource = event.resource.resource.to_string();
        if event.namespace().is_empty() && !CLUSTER_SCOPED.contains(&resource.as_str()) {
            continue;
        }

        let kind = match event.kind {
            EventKind::Created => "ADDED",
            EventKind::Updated => "MODIFIED",
            EventKind::Deleted => "DELETED",
        };
        *counts.entry(resource).or_default().entry(kind).or_default() += 1;
    }
    counts
}
