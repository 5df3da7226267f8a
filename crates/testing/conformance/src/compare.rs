//! Compares one run with a recording.

use crate::canonical::FinalState;
use crate::summary::RunSummary;
use object::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// The kinds of writes that are counted.
pub const KINDS: [&str; 3] = ["ADDED", "MODIFIED", "DELETED"];

/// One way in which a run differs from its recording.
#[derive(Debug, PartialEq, Eq)]
pub struct Difference {
    /// A field of the final objects (`/pods/web#1/status/phase`), or one of `writes/RESOURCE/KIND`,
    /// `responses/INDEX`, `placement`, `waits` and `end`.
    pub path: String,
    pub real: String,
    pub ours: String,
}

impl Difference {
    fn new(path: impl Into<String>, real: impl Into<String>, ours: impl Into<String>) -> Self {
        Self { path: path.into(), real: real.into(), ours: ours.into() }
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: real {}, ours {}", self.path, self.real, self.ours)
    }
}

/// Returns every difference between a run and the recording of its scenario.
pub fn compare(recording: &Value, run: &RunSummary) -> Vec<Difference> {
    let mut differences = compare_fields(recording, run);
    differences.extend(compare_writes(recording, run));
    differences.extend(compare_responses(recording, run));
    differences.extend(compare_placement(recording, run));

    if !run.timed_out_waits.is_empty() {
        differences.push(Difference::new("waits", "no timeout", run.timed_out_waits.join("; ")));
    }
    if let Some(reason) = &run.aborted {
        differences.push(Difference::new("end", "completed", reason));
    }
    differences
}

/// Returns the fields of the final objects on which the runs disagree. A recording stores them as `varies`.
pub fn varying_fields(runs: &[RunSummary]) -> BTreeSet<String> {
    let states: Vec<_> = runs.iter().map(|run| flatten_state(&run.state)).collect();
    let varies = |path: &&String| states.iter().any(|state| state.get(*path) != states[0].get(*path));
    states.iter().flat_map(BTreeMap::keys).filter(varies).cloned().collect()
}

/// Compares all fields except those on which the real runs disagreed with each other.
fn compare_fields(recording: &Value, run: &RunSummary) -> Vec<Difference> {
    let mut real = BTreeMap::new();
    flatten(&recording["final"], "", &mut real);
    let ours = flatten_state(&run.state);

    let varies: BTreeSet<&str> = recording["varies"].items().iter().map(Value::str).collect();
    let paths: BTreeSet<&String> = real.keys().chain(ours.keys()).collect();
    let show = |value: Option<&Value>| value.map_or("absent".to_owned(), object::json::to_string);

    paths
        .into_iter()
        .filter(|path| !varies.contains(path.as_str()) && real.get(*path) != ours.get(*path))
        .map(|path| Difference::new(path, show(real.get(path)), show(ours.get(path))))
        .collect()
}

fn compare_writes(recording: &Value, run: &RunSummary) -> Vec<Difference> {
    let recorded = recording["counts"].entries().map(|(resource, _)| resource.as_str());
    let resources: BTreeSet<&str> = recorded.chain(run.counts.keys().map(String::as_str)).collect();

    let mut differences = Vec::new();
    for resource in resources {
        for kind in KINDS {
            // A recording omits the resources that were never written.
            let range = &recording["counts"][resource][kind];
            let least = range[0].as_f64().unwrap_or(0.0);
            let most = range[1].as_f64().unwrap_or(0.0);

            // How many changes one status update covers depends on timing, and a few real runs do not show
            // the whole range.
            let accepted = least / 1.5 - 2.0..=most * 1.5 + 2.0;
            let count = run.count(resource, kind);
            if !accepted.contains(&(count as f64)) {
                let path = format!("writes/{resource}/{kind}");
                differences.push(Difference::new(path, format!("{least} to {most}"), count.to_string()));
            }
        }
    }
    differences
}

fn compare_responses(recording: &Value, run: &RunSummary) -> Vec<Difference> {
    let real: Vec<String> = recording["answers"]
        .items()
        .iter()
        .map(|response| format!("{} {} {}", response[0].str(), response[1].str(), response[2].int()))
        .collect();
    let ours: Vec<String> =
        run.responses.iter().map(|(method, path, status)| format!("{method} {path} {status}")).collect();
    let show = |response: Option<&String>| response.map_or("absent", String::as_str).to_owned();

    (0..real.len().max(ours.len()))
        .filter(|&i| real.get(i) != ours.get(i))
        .map(|i| Difference::new(format!("responses/{i}"), show(real.get(i)), show(ours.get(i))))
        .collect()
}

/// Requires the pods to be spread as in one of the real runs, on whichever nodes.
fn compare_placement(recording: &Value, run: &RunSummary) -> Option<Difference> {
    let real: BTreeSet<String> = recording["pods_per_node"]
        .items()
        .iter()
        .map(|pods| {
            placement(pods.entries().map(|(node, count)| (node.as_str(), count.int().unsigned_abs())))
        })
        .collect();
    let ours = placement(run.pods_per_node.iter().map(|(node, count)| (node.as_str(), *count)));

    (!real.contains(&ours)).then(|| Difference::new("placement", Vec::from_iter(real).join(" or "), ours))
}

fn placement<'a>(pods_per_node: impl Iterator<Item = (&'a str, u64)>) -> String {
    let mut counts: BTreeMap<&str, u64> = pods_per_node.collect();
    let unscheduled = counts.remove("").unwrap_or(0);

    let mut scheduled: Vec<u64> = counts.into_values().collect();
    scheduled.sort_unstable();
    format!("{scheduled:?} and {unscheduled} unscheduled")
}

fn flatten_state(state: &FinalState) -> BTreeMap<String, Value> {
    let mut fields = BTreeMap::new();
    for (resource, objects) in state {
        if objects.is_empty() {
            fields.insert(format!("/{resource}"), Value::map());
        }
        for (name, object) in objects {
            flatten(object, &format!("/{resource}/{}", name.replace('/', "~1")), &mut fields);
        }
    }
    fields
}

fn flatten(value: &Value, path: &str, fields: &mut BTreeMap<String, Value>) {
    match value {
        Value::Map(map) if !map.is_empty() => {
            for (key, inner) in map.iter() {
                flatten(inner, &format!("{path}/{}", key.as_str().replace('/', "~1")), fields);
            }
        }
        Value::List(list) if !list.is_empty() => {
            for (i, inner) in list.iter().enumerate() {
                flatten(inner, &format!("{path}/{i}"), fields);
            }
        }
        leaf => {
            fields.insert(path.to_owned(), leaf.clone());
        }
    }
}
