//! Tracks how long each Service had no ready pod.

use controlplane::Commit;
use object::{ObjectExt, Selector, Text, Value};
use rules::property::is_ready;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use store::{Event, EventKind, Snapshot};

/// A Service that had ready pods and then had none for a while.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServiceOutage {
    pub namespace: String,
    pub service: String,
    /// The longest outage. An ongoing outage counts until the end of the run.
    pub lasted: Duration,
}

/// Tracks the ready pods of all Services.
#[derive(Default)]
pub struct OutageTracker(BTreeMap<Text, Vec<Service>>);

struct Service {
    name: Text,
    selector: Selector,
    /// The UIDs of its ready pods.
    ready: BTreeSet<Text>,
    silent_since: Option<Duration>,
    longest: Duration,
}

impl OutageTracker {
    /// Starts from the initial state of a run.
    pub fn begin(state: &Snapshot) -> Self {
        let mut services: BTreeMap<Text, Vec<Service>> = BTreeMap::new();
        for service in state.list("services", None).filter(|service| !service["spec"]["selector"].is_empty())
        {
            services.entry(service.namespace().into()).or_default().push(Service {
                name: service.name().into(),
                selector: Selector::from_map(&service["spec"]["selector"]),
                ready: BTreeSet::new(),
                silent_since: None,
                longest: Duration::ZERO,
            });
        }
        let mut answers = Self(services);
        for pod in state.list("pods", None) {
            answers.note(pod, is_ready(pod), Duration::ZERO);
        }
        answers
    }

    pub(crate) fn observe(&mut self, commit: &Commit) {
        for event in &commit.events {
            let Event { kind, object, previous, .. } = event;
            let is_answering = *kind != EventKind::Deleted && is_ready(object);
            let has_changed = previous.as_ref().is_some_and(is_ready) != is_answering
                || previous.as_ref().is_some_and(|previous| previous.labels() != object.labels());
            if object.kind() == "Pod" && has_changed {
                self.note(object, is_answering, commit.at.elapsed());
            }
        }
    }

    /// Records whether a pod is ready.
    pub fn note(&mut self, pod: &Value, is_answering: bool, at: Duration) {
        let services = self.0.get_mut(pod.namespace()).map_or(&mut [][..], Vec::as_mut_slice);
        for service in services {
            if is_answering && service.selector.matches(pod.labels()) {
                service.ready.insert(pod.uid().into());
                service.end_silence(at);
            } else if service.ready.remove(pod.uid()) && service.ready.is_empty() {
                service.silent_since = Some(at);
            }
        }
    }

    /// Returns the outages at the end of the run.
    pub fn finish(self, end: Duration) -> Vec<ServiceOutage> {
        let all = self.0.into_iter().flat_map(|(namespace, services)| {
            services.into_iter().map(move |service| (namespace.to_string(), service))
        });
        all.filter_map(|(namespace, mut service)| {
            service.end_silence(end);
            let (service, lasted) = (service.name.to_string(), service.longest);
            (!lasted.is_zero()).then_some(ServiceOutage { namespace, service, lasted })
        })
        .collect()
    }
}

impl Service {
    fn end_silence(&mut self, at: Duration) {
        if let Some(since) = self.silent_since.take() {
            self.longest = self.longest.max(at.saturating_sub(since));
        }
    }
}
