//! Follows the pods of a simulated or live cluster, and finds the outages of its Services and workloads.

use super::tally::{Count, Tally};
use super::workloads::{RunningWorkload, by_workload, still_needed};
use super::{Harm, Outage, Subject};
use object::{Key, ObjectExt, Selector, Text, Time, Value};
use report::ObjectRef;
use std::collections::BTreeMap;
use std::time::Duration;
use store::{Event, EventKind, Snapshot};
use view::View;

/// Observes the Services and workloads that a cluster has at the start. Times may count from any fixed moment.
#[derive(Clone)]
pub struct Observer {
    start: View,
    /// Only the namespaces in which something has happened.
    namespaces: BTreeMap<Text, Namespace>,
}

/// A position in [`Namespace::tallies`].
type TallyId = usize;

#[derive(Clone, Default)]
struct Namespace {
    tallies: Vec<Tally>,
    by_name: BTreeMap<String, Vec<TallyId>>,
    /// The workloads, by the UIDs of their pods' controllers. A ReplicaSet can be deleted before its pods.
    by_controller: BTreeMap<Text, TallyId>,
    /// The Services, by the keys of their selector.
    by_selector: BTreeMap<Vec<Key>, ServicesByValues>,
}

type ServicesByValues = BTreeMap<Vec<Text>, Vec<TallyId>>;

impl Observer {
    pub fn begin(state: &Snapshot) -> Self {
        Self { start: View::new(state.clone(), Time::default()), namespaces: BTreeMap::new() }
    }

    /// Records the events of a commit, which led to `state`.
    pub fn note_commit(&mut self, events: &[Event], state: &Snapshot, at: Duration) {
        for Event { kind, object, previous, .. } in events {
            let current = (*kind != EventKind::Deleted).then_some(object);

            if object.kind() == "Pod" {
                self.note_pod(previous.as_ref(), current, at);
            } else if changes_needs(previous.as_ref().unwrap_or(&Value::Null), current) {
                self.namespace(object.namespace()).note_object(object, current, state, at);
            }
        }
    }

    /// Records that a pod was created, changed or deleted.
    pub fn note_pod(&mut self, before: Option<&Value>, after: Option<&Value>, at: Duration) {
        let [before, after] = [before, after].map(|pod| pod.filter(|pod| pod.is_ready()));
        let Some(pod) = after.or(before) else { return };

        let is_same =
            |field: &str| before.map(|it| &it["metadata"][field]) == after.map(|it| &it["metadata"][field]);
        if !["deletionTimestamp", "labels", "ownerReferences"].into_iter().all(is_same) {
            self.namespace(pod.namespace()).note_pod(before, after, at);
        }
    }

    /// Returns the outages so far.
    pub fn outages(&self, now: Duration) -> Vec<Outage> {
        self.namespaces.values().flat_map(|namespace| namespace.outages(now)).collect()
    }

    fn namespace(&mut self, name: &str) -> &mut Namespace {
        self.namespaces.entry(name.into()).or_insert_with(|| Namespace::of(&self.start, name))
    }
}

/// Returns whether a write may change which pods an object has, or how many it needs.
fn changes_needs(previous: &Value, current: Option<&Value>) -> bool {
    current.is_none_or(|current| {
        let differs = |field: &str| previous["spec"][field] != current["spec"][field];
        current.is_deleting() || differs("replicas") || differs("selector")
    })
}

impl Namespace {
    fn of(view: &View, name: &str) -> Self {
        let mut namespace = Self::default();

        for service in
            view.list_in("services", name).filter(|service| !service["spec"]["selector"].is_empty())
        {
            let subject = Subject::service(ObjectRef::new("v1", "Service", name, service.name()));
            let id = namespace.add(subject, Count::default());
            namespace.services_like(service).push(id);
        }

        for (workload, pods) in by_workload(view, view.list_in("pods", name)) {
            for alike in pods.chunk_by(|one, next| one.labels() == next.labels()) {
                for id in namespace.services_of(alike[0]) {
                    let count = &mut namespace.tallies[id].count;
                    *count = count.plus(Count::of(alike.iter().copied()));
                }
            }

            let running = RunningWorkload::of(view, workload, &pods);
            let Some(subject) = running.and_then(|running| running.subject(view)) else { continue };

            let id = namespace.add(subject, Count::of(pods.iter().copied()));
            let mut controllers: Vec<&str> =
                pods.iter().filter_map(|pod| Some(pod.controller_of()?.uid)).collect();
            controllers.dedup();
            namespace.by_controller.extend(controllers.into_iter().map(|uid| (uid.into(), id)));
        }
        namespace
    }

    fn add(&mut self, subject: Subject, count: Count) -> TallyId {
        let id = self.tallies.len();

        self.by_name.entry(subject.object.name.clone()).or_default().push(id);
        self.tallies.push(Tally::new(subject, count));
        id
    }

    fn find(&self, name: &str, has_kind: impl Fn(&str) -> bool) -> Option<TallyId> {
        self.by_name.get(name)?.iter().copied().find(|id| has_kind(&self.tallies[*id].subject.object.kind))
    }

    /// Returns the Services that have the same selector as this one.
    fn services_like(&mut self, service: &Value) -> &mut Vec<TallyId> {
        let selector = service["spec"]["selector"].entries();
        let (keys, values) = selector.map(|(key, value)| (key.clone(), Text::from(value.str()))).unzip();

        self.by_selector.entry(keys).or_default().entry(values).or_default()
    }

    fn services_of(&self, pod: &Value) -> Vec<TallyId> {
        let labels = pod.labels();
        let mut found = Vec::new();

        for (keys, by_values) in &self.by_selector {
            let values: Option<Vec<Text>> =
                keys.iter().map(|key| labels[key.as_str()].as_text().cloned()).collect();
            found.extend(values.and_then(|values| by_values.get(&values)).into_iter().flatten());
        }
        found
    }

    fn workload_of(&self, pod: &Value) -> Option<TallyId> {
        let owner = pod.controller_of()?;
        if let Some(id) = self.by_controller.get(owner.uid) {
            return Some(*id);
        }

        // A live run lists only pods, so a new ReplicaSet is known only by its name: that of its owner, and a hash.
        if owner.kind == "ReplicaSet" {
            let (name, _) = owner.name.rsplit_once('-')?;
            return self
                .find(name, |kind| !matches!(kind, "DaemonSet" | "ReplicaSet" | "Service" | "StatefulSet"));
        }
        self.find(owner.name, |kind| kind == owner.kind)
    }

    fn tallies_of(&self, pod: Option<&Value>) -> Vec<TallyId> {
        let Some(pod) = pod else { return Vec::new() };

        let mut ids = self.services_of(pod);
        ids.extend(self.workload_of(pod));
        ids
    }

    fn note_pod(&mut self, before: Option<&Value>, after: Option<&Value>, at: Duration) {
        let old = self.tallies_of(before);
        let new = self.tallies_of(after);

        for id in old.iter().chain(new.iter().filter(|id| !old.contains(id))) {
            let added = Count::of(after.filter(|_| new.contains(id)));
            let removed = Count::of(before.filter(|_| old.contains(id)));

            let tally = &mut self.tallies[*id];
            tally.set(tally.count.plus(added).minus(removed), before, at);
        }
    }

    /// Records that a Service or workload was changed, deleted or created again.
    fn note_object(&mut self, object: &Value, current: Option<&Value>, state: &Snapshot, at: Duration) {
        let Some(id) = self.find(object.name(), |kind| kind == object.kind()) else { return };

        let tally = &mut self.tallies[id];
        if !tally.subject.is_service() {
            let needed = current.and_then(|workload| still_needed(workload, tally.subject.needed));
            tally.is_stopped = needed.is_none();
            tally.subject.needed = needed.unwrap_or(tally.subject.needed);
            tally.set(tally.count, None, at);
            return;
        }
        if object.api_version() != "v1" {
            return;
        }

        let current = current.filter(|service| !service["spec"]["selector"].is_empty());
        tally.is_stopped = current.is_none();
        let Some(service) = current else { return };

        let selector = Selector::from_map(&service["spec"]["selector"]);
        let pods = state.list("pods", Some(service.namespace())).filter(|pod| selector.matches(pod.labels()));
        tally.set(Count::of(pods), None, at);

        for services in self.by_selector.values_mut().flat_map(BTreeMap::values_mut) {
            services.retain(|other| *other != id);
        }
        self.services_like(service).push(id);
    }

    fn outages(&self, now: Duration) -> Vec<Outage> {
        let mut outages: Vec<Outage> = self.tallies.iter().filter_map(|tally| tally.outage(now)).collect();

        for outage in outages.iter_mut().filter(|it| !it.subject.is_service() && it.harm == Harm::Down) {
            let services = outage.last_pod.iter().flat_map(|pod| self.services_of(pod));
            let mut of_services = services.filter_map(|id| self.tallies[id].outage(now));
            outage.is_shown_by_service = of_services.any(|service| outage.recovers || !service.recovers);
        }
        outages
    }
}
