//! The pods behind a Service, as the endpoints and EndpointSlice controllers see them (`k8s.io/endpointslice/util`).

use super::summaries::Summaries;
use crate::hashed::Map;
use crate::indexes::text;
use crate::machinery::is_pod_terminal;
use object::{ObjectExt, Text, Time, Value, value};
use std::cell::LazyCell;
use std::time::Duration;

/// With fast paths, how long changes that do not affect traffic are collected (`--endpoint-updates-batch-period`).
pub(super) const BATCH_PERIOD: Duration = Duration::from_secs(5);

/// A pod that has an IP address and has not finished.
pub(super) struct Backend {
    pub(super) uid: Text,
    pub(super) ip: Text,
    pub(super) is_ready: bool,
    pub(super) is_deleting: bool,
    /// The ports by which it serves the Service.
    pub(super) ports: Value,
    /// Its address in an Endpoints object, or its endpoint in an EndpointSlice.
    pub(super) entry: Value,
}

/// The backends of one Service at its last sync.
#[derive(Default)]
pub(super) struct Backends {
    spec: Value,
    created: Option<Time>,
    /// A number that changes when entries may change although their pods do not.
    epoch: u64,
    pods: Summaries<Option<Backend>>,
}

impl Backends {
    /// Takes the pods that the Service selects, ordered by name. Returns the time of the earliest change since the previous
    /// call, for measuring network programming latency.
    ///
    /// `entry` gets a pod and its last entry, which it returns if that is up to date. At first, that is one of the `held`.
    pub(super) fn refresh<'a>(
        &mut self,
        (service, epoch): (&Value, u64),
        pods: &[&Value],
        held: impl Iterator<Item = &'a Value>,
        entry: impl Fn(&Value, &Value) -> Value,
    ) -> Option<Time> {
        let is_first = self.pods.entries().is_empty();
        let held = LazyCell::new(|| {
            held.map(|entry| (entry["targetRef"]["uid"].str(), entry)).collect::<Map<&str, &Value>>()
        });
        let created = service["metadata"]["creationTimestamp"].as_time();
        let mut earliest = created.filter(|time| Some(*time) > self.created);
        let mut ports = ServingPorts::new(service);
        let ready_since = |pod: &Value| pod.condition("Ready")["lastTransitionTime"].as_time();
        self.pods.refresh(pods, self.spec != service["spec"] || self.epoch != epoch, |pod, previous| {
            let (old, last) = previous.unwrap_or_default();
            let changed = ready_since(pod).filter(|time| Some(*time) > ready_since(&old));
            earliest = earliest.into_iter().chain(changed).min();
            let ip = &pod["status"]["podIP"];
            if is_pod_terminal(pod) || ip.is_empty() {
                return None;
            }
            let last =
                if is_first { held.get(pod.uid()).copied() } else { last.as_ref().map(|last| &last.entry) };
            Some(Backend {
                uid: text(&pod["metadata"]["uid"]),
                ip: text(ip),
                is_ready: pod.is_ready(),
                is_deleting: pod.is_deleting(),
                ports: ports.of(pod).clone(),
                entry: entry(pod, last.unwrap_or(&Value::Null)),
            })
        });
        (self.spec, self.created, self.epoch) = (service["spec"].clone(), created, epoch);
        earliest
    }

    /// Returns the backends, ordered by the names of their pods.
    pub(super) fn iter(&self) -> impl Iterator<Item = &Backend> {
        self.pods.entries().iter().filter_map(|(_, backend)| backend.as_ref())
    }
}

/// Returns whether a pod changed in a way that affects its endpoint.
pub(super) fn endpoint_changed(old: &Value, new: &Value) -> bool {
    fn shown(pod: &Value) -> impl PartialEq {
        let spec = &pod["spec"];
        let status = &pod["status"];
        (&status["podIPs"], &spec["nodeName"], &spec["hostname"], pod.is_ready(), is_pod_terminal(pod))
    }
    let is_untouched = old["status"].same(&new["status"]) && old["spec"].same(&new["spec"]);
    old.is_deleting() != new.is_deleting() || !is_untouched && shown(old) != shown(new)
}

/// Returns whether a map has exactly the texts that are not empty, and `others` more fields.
pub(super) fn has_texts(map: &Value, texts: &[(&str, &str)], others: usize) -> bool {
    let mut set = texts.iter().filter(|(_, text)| !text.is_empty());
    map.as_map().is_some_and(|map| map.len() == others + set.clone().count())
        && set.all(|(key, text)| map[*key] == *text)
}

/// Returns whether a `targetRef` is exactly that of a pod.
pub(super) fn refers_to(target: &Value, pod: &Value) -> bool {
    let fields = [("kind", "Pod"), ("namespace", pod.namespace()), ("name", pod.name()), ("uid", pod.uid())];
    has_texts(target, &fields, 0)
}

/// Finds the ports by which pods serve one Service. Consecutive pods nearly always have the same.
struct ServingPorts<'a> {
    service: &'a Value,
    has_named_targets: bool,
    /// The containers of the previous pod, and its ports.
    last: Option<(Value, Value)>,
}

impl<'a> ServingPorts<'a> {
    fn new(service: &'a Value) -> Self {
        let is_named = |port: &Value| port["targetPort"].as_str().is_some();
        Self { service, has_named_targets: service["spec"]["ports"].items().iter().any(is_named), last: None }
    }

    fn of(&mut self, pod: &Value) -> &Value {
        let containers = if self.has_named_targets { &pod["spec"]["containers"] } else { &Value::Null };
        self.last.take_if(|(last, _)| {
            !last
                .items()
                .iter()
                .map(|one| &one["ports"])
                .eq(containers.items().iter().map(|one| &one["ports"]))
        });
        &self.last.get_or_insert_with(|| (containers.clone(), serving_ports(pod, self.service))).1
    }
}

/// Returns the ports by which a pod serves a service; a named target port that the pod lacks is left out.
fn serving_ports(pod: &Value, service: &Value) -> Value {
    let find = |port: &Value| {
        let protocol = port["protocol"].as_str().unwrap_or("TCP");
        let target = &port["targetPort"];
        match target.as_str() {
            Some(name) => {
                let all = pod["spec"]["containers"].items().iter().flat_map(|c| c["ports"].items());
                let mut matching =
                    all.filter(|p| p["name"] == name && p["protocol"].as_str().unwrap_or("TCP") == protocol);
                matching.next().map(|p| p["containerPort"].int())
            }
            None => Some(target.as_i64().filter(|n| *n > 0).unwrap_or(port["port"].int())),
        }
    };
    let shown = service["spec"]["ports"].items().iter().filter_map(|port| {
        find(port).map(|number| {
            let mut shown = value!({
                "name": port["name"].str(), "protocol": port["protocol"].as_str().unwrap_or("TCP"), "port": number,
            });
            shown.set_or_omit(&["appProtocol"], &port["appProtocol"]);
            shown
        })
    });
    shown.collect()
}
