//! Tracks how long each Service had no ready pod.

use controlplane::Commit;
use object::{Key, ObjectExt, Text, Value};
use std::collections::BTreeMap;
use std::time::Duration;
use store::{Event, EventKind, Snapshot};

/// The outage of a Service whose last pods were replaced before their kubelets had reported that they stopped.
const OUTAGE_MIN: Duration = Duration::from_secs(1);

/// A Service that had ready pods and then had none for a while.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServiceOutage {
    pub namespace: String,
    pub service: String,
    /// The longest outage. An ongoing outage counts until the end of the run.
    pub duration: Duration,
}

/// Tracks the ready pods of all Services.
#[derive(Default)]
pub struct OutageTracker {
    services: Vec<Service>,
    /// The indexes of the Services, by namespace, by the keys of their selector, and by its values.
    selectors: BTreeMap<Text, BTreeMap<Vec<Key>, ServicesByValues>>,
}

type ServicesByValues = BTreeMap<Vec<Text>, Vec<usize>>;

struct Service {
    namespace: Text,
    name: Text,
    /// The number of its ready pods.
    ready: usize,
    /// In a simulation, how many of those have been told to stop.
    stopping: usize,
    silent_since: Option<Duration>,
    longest: Duration,
}

impl OutageTracker {
    /// Starts from the initial state of a run.
    pub fn begin(state: &Snapshot) -> Self {
        let mut tracker = Self::default();
        for service in state.list("services", None).filter(|service| !service["spec"]["selector"].is_empty())
        {
            let selector = service["spec"]["selector"].entries();
            let (keys, values) = selector.map(|(key, value)| (key.clone(), Text::from(value.str()))).unzip();
            let namespace = Text::from(service.namespace());
            let name = service.name().into();
            let by_values = tracker.selectors.entry(namespace.clone()).or_default().entry(keys).or_default();
            by_values.entry(values).or_default().push(tracker.services.len());
            tracker.services.push(Service {
                namespace,
                name,
                ready: 0,
                stopping: 0,
                silent_since: None,
                longest: Duration::ZERO,
            });
        }
        for namespace in tracker.selectors.keys().cloned().collect::<Vec<_>>() {
            for pod in state.list("pods", Some(&namespace)) {
                tracker.note(None, Some(pod), Duration::ZERO);
            }
        }
        tracker
    }

    pub(crate) fn observe(&mut self, commit: &Commit) {
        for Event { kind, object, previous, .. } in &commit.events {
            if !self.services.is_empty() && object.kind() == "Pod" {
                let after = (*kind != EventKind::Deleted).then_some(object);
                self.note_stopping(previous.as_ref(), after);
                self.note(previous.as_ref(), after, commit.at.elapsed());
            }
        }
    }

    /// Records an outage if a pod becomes Ready after all others of its Service were told to stop. A simulated pod can start faster
    /// than the old one's kubelet reports its end, and that race must not decide whether there is an outage.
    fn note_stopping(&mut self, before: Option<&Value>, after: Option<&Value>) {
        let started = after.filter(|pod| pod.is_ready() && !before.is_some_and(ObjectExt::is_ready));
        for index in started.map(|pod| self.services_of(pod)).unwrap_or_default() {
            let service = &mut self.services[index];
            if service.ready > 0 && service.stopping >= service.ready {
                service.longest = service.longest.max(OUTAGE_MIN);
            }
        }

        let [before, after] = [before, after].map(|pod| pod.filter(|pod| is_stopping(pod)));
        for index in before.map(|pod| self.services_of(pod)).unwrap_or_default() {
            self.services[index].stopping = self.services[index].stopping.saturating_sub(1);
        }
        for index in after.map(|pod| self.services_of(pod)).unwrap_or_default() {
            self.services[index].stopping += 1;
        }
    }

    /// Records that a pod was created, changed or deleted.
    pub fn note(&mut self, before: Option<&Value>, after: Option<&Value>, at: Duration) {
        let [before, after] = [before, after].map(|pod| pod.filter(|pod| pod.is_ready()));
        if before.map(ObjectExt::labels) == after.map(ObjectExt::labels) {
            return;
        }
        for index in after.map(|pod| self.services_of(pod)).unwrap_or_default() {
            self.services[index].ready += 1;
            self.services[index].end_outage(at);
        }
        for index in before.map(|pod| self.services_of(pod)).unwrap_or_default() {
            let service = &mut self.services[index];
            service.ready = service.ready.saturating_sub(1);
            service.silent_since = (service.ready == 0).then_some(at);
        }
    }

    /// Returns the indexes of the Services that select a pod.
    fn services_of(&self, pod: &Value) -> Vec<usize> {
        let labels = pod.labels();
        let selecting =
            self.selectors.get(pod.namespace()).into_iter().flatten().filter_map(|(keys, by_values)| {
                let values = keys.iter().map(|key| labels[key.as_str()].as_text().cloned());
                by_values.get(&values.collect::<Option<Vec<Text>>>()?)
            });
        selecting.flatten().copied().collect()
    }

    /// Returns the outages at the end of the run.
    pub fn finish(self, end: Duration) -> Vec<ServiceOutage> {
        let outages = self.services.into_iter().filter_map(|mut service| {
            service.end_outage(end);
            let Service { namespace, name, longest: duration, .. } = service;
            (!duration.is_zero()).then(|| ServiceOutage {
                namespace: namespace.to_string(),
                service: name.to_string(),
                duration,
            })
        });
        outages.collect()
    }
}

/// Returns whether a pod is still Ready, although it terminates without a `preStop` hook that would keep it serving.
fn is_stopping(pod: &Value) -> bool {
    let containers = pod["spec"]["containers"].items();
    pod.is_deleting()
        && pod.is_ready()
        && containers.iter().all(|container| container["lifecycle"]["preStop"].is_null())
}

impl Service {
    fn end_outage(&mut self, at: Duration) {
        if let Some(since) = self.silent_since.take() {
            self.longest = self.longest.max(at.saturating_sub(since));
        }
    }
}
