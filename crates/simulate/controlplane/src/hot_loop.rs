//! Detects hot loops: a component that keeps writing one object although its desired state does not change.
//!
//! Such a component reacts to its own writes, so the run never settles.

use crate::hashed::Map;
use crate::world::Commit;
use object::{GroupResource, Key, Text, Value};
use sim::Instant;
use std::fmt;
use std::time::Duration;
use store::{EventKind, ObjectKey, Snapshot};

/// This many consecutive writes are always acceptable.
const WRITES_MIN: u64 = 1_000;
/// The extra writes allowed per pod: for becoming present, ready, available, in use and deleted, each a few
/// times.
const WRITES_PER_POD: u64 = 20;
/// The period at which a crash-looping pod may change, given its backoff of ten seconds.
const PERIOD_PER_POD_S: u64 = 20;
/// Writes that are no more frequent than heartbeats are not a loop.
const PAUSE: Duration = Duration::from_secs(10);
/// The number of writes between two counts of the pods.
const LOOK_WRITES: u64 = 128;

/// One component's writes to one object since its desired state last changed.
#[derive(Debug)]
struct Streak {
    writer: Text,
    since: Instant,
    last: Instant,
    writes: u64,
    /// The maximum number of pods that the object's status could reflect.
    pods: u64,
}

/// A detected hot loop.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HotLoop {
    /// The user agent, such as `kube-controller-manager-0/deployment-controller`.
    pub component: Text,
    pub resource: GroupResource,
    pub object: ObjectKey,
    /// How often it was written.
    pub writes: u64,
    /// The period in which those writes happened.
    pub within: Duration,
}

impl fmt::Display for HotLoop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { component, resource, object, writes, within } = self;
        write!(
            f,
            "{component} wrote {resource} {object} {writes} times in {:.1} s although its spec did not change; it \
             reacts to its own writes",
            within.as_secs_f64()
        )
    }
}

/// Detects hot loops in the commits of a run.
#[derive(Debug, Default)]
pub struct HotLoops {
    /// By the objects' UIDs.
    streaks: Map<Text, Vec<Streak>>,
}

impl HotLoops {
    /// Records a commit. Returns the hot loop that it is part of, if any.
    pub fn observe(&mut self, commit: &Commit) -> Option<HotLoop> {
        commit.events.iter().find_map(|event| {
            let uid = event.object["metadata"]["uid"].as_text()?;
            let is_answer = event.kind == EventKind::Updated
                && event.previous.as_ref().is_some_and(|previous| !has_spec_changed(previous, &event.object));
            if !is_answer {
                self.streaks.swap_remove(uid);
                return None;
            }
            let known = self.streaks.get_index_of(uid);
            let at = known.unwrap_or_else(|| self.streaks.insert_full(uid.clone(), Vec::new()).0);
            let streaks = &mut self.streaks[at];
            let place = streaks.iter().position(|streak| streak.writer == commit.user_agent);
            let place = place.unwrap_or_else(|| {
                streaks.reserve_exact(1);
                streaks.push(Streak::new(commit));
                streaks.len() - 1
            });
            let within = streaks[place].count(commit, &event.key)?;
            Some(HotLoop {
                component: commit.user_agent.clone(),
                resource: event.resource.clone(),
                object: event.key.clone(),
                writes: streaks[place].writes,
                within,
            })
        })
    }
}

impl Streak {
    fn new(commit: &Commit) -> Self {
        Self { writer: commit.user_agent.clone(), since: commit.at, last: commit.at, writes: 0, pods: 0 }
    }

    /// Counts a write. Returns the streak's duration once it exceeds what a controller could need.
    fn count(&mut self, commit: &Commit, object: &ObjectKey) -> Option<Duration> {
        if commit.at.elapsed().saturating_sub(self.last.elapsed()) >= PAUSE {
            *self = Self::new(commit);
        }
        self.last = commit.at;
        self.writes += 1;
        if !self.writes.is_multiple_of(LOOK_WRITES) {
            return None;
        }
        if self.pods < commit.after.count("pods") as u64 {
            self.pods = self.pods.max(count_pods(&commit.after, object.namespace()));
        }
        let within = commit.at.elapsed().saturating_sub(self.since.elapsed());
        let seconds = within.as_secs();
        let allowed =
            WRITES_MIN + seconds + self.pods * WRITES_PER_POD + self.pods * seconds / PERIOD_PER_POD_S;
        (self.writes > allowed).then_some(within)
    }
}

fn count_pods(state: &Snapshot, namespace: &str) -> u64 {
    let pods = state.list("pods", Some(namespace).filter(|name| !name.is_empty()));
    pods.count() as u64
}

/// Returns whether an update changed anything beside metadata and status.
fn has_spec_changed(before: &Value, after: &Value) -> bool {
    fn fields(object: &Value) -> impl Iterator<Item = (&Key, &Value)> {
        object.entries().filter(|(key, _)| !matches!(key.as_str(), "metadata" | "status"))
    }
    // Most updates keep the same fields.
    if fields(before).eq(fields(after)) {
        return false;
    }
    fields(before).any(|(key, _)| after.get(key.as_str()).is_none())
        || fields(after).any(|(key, field)| before[key.as_str()] != *field)
}
