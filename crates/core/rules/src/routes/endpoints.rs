//! The endpoints of a Service port, from EndpointSlices, or from Endpoints if there are no slices.

use object::{ObjectExt, Time, Value};
use std::collections::BTreeSet;
use view::View;

use crate::context::CheckContext;

const SERVICE_NAME: &str = "kubernetes.io/service-name";
/// `core/v1.EndpointsLastChangeTriggerTime`.
const CHANGED: &str = "endpoints.kubernetes.io/last-change-trigger-time";

/// The state of a port's endpoints.
pub(crate) enum EndpointState {
    Ready,
    /// There are ready endpoints, but only for other ports.
    OtherPortsOnly,
    /// There are only unready endpoints that `publishNotReadyAddresses` publishes.
    NotServing(u64),
    /// There are only terminating endpoints that still serve.
    Terminating(u64),
    /// There are no ready endpoints.
    Nothing {
        /// When that began, if known.
        changed: Option<Time>,
    },
}

/// Returns the EndpointSlices of a Service.
pub(crate) fn slices<'v>(view: &'v View, service: &'v Value) -> Vec<&'v Value> {
    let mut slices: Vec<&Value> =
        view.with_label("endpointslices.discovery.k8s.io", SERVICE_NAME, service.name()).collect();
    slices.retain(|slice| slice.namespace() == service.namespace());
    slices
}

/// Returns the names of the pods in a Service's EndpointSlices.
pub(crate) fn pods_of<'v>(view: &'v View, service: &'v Value) -> BTreeSet<&'v str> {
    let endpoints = slices(view, service).into_iter().flat_map(|slice| slice["endpoints"].items());
    let targets = endpoints.map(|endpoint| &endpoint["targetRef"]);
    targets.filter(|target| target["kind"] == "Pod").map(|target| target["name"].str()).collect()
}

/// Returns the state of the port with this name, or `None` if the endpoints could not be read.
pub(crate) fn behind(context: &mut CheckContext<'_>, service: &Value, port: &str) -> Option<EndpointState> {
    let namespace = service.namespace();
    let name = service.name();
    let view = context.view();
    let slices = slices(view, service);
    if !slices.is_empty() {
        let publishes_unready = service["spec"]["publishNotReadyAddresses"].bool();
        return Some(of_slices(&slices, port, publishes_unready));
    }
    if let Some(endpoints) = view.get("endpoints", namespace, name) {
        return Some(of_endpoints(endpoints, port));
    }
    let consequence = || format!("whether Service {namespace}/{name} has endpoints is unknown");
    context
        .knows("endpointslices.discovery.k8s.io", namespace, consequence)
        .then_some(EndpointState::Nothing { changed: None })
}

#[derive(Default)]
struct EndpointCounts {
    /// Ready on any port.
    ready: u64,
    /// Ready on this port.
    serving: u64,
    /// Published on this port although not ready.
    published: u64,
    /// Terminating and still serving on this port.
    ending: u64,
}

impl EndpointCounts {
    fn conclude(&self, changed: Option<Time>) -> EndpointState {
        match self {
            Self { serving: 1.., .. } => EndpointState::Ready,
            Self { published: 1.., .. } => EndpointState::NotServing(self.published),
            Self { ready: 1.., .. } => EndpointState::OtherPortsOnly,
            Self { ending: 1.., .. } => EndpointState::Terminating(self.ending),
            _ => EndpointState::Nothing { changed },
        }
    }
}

fn of_slices(slices: &[&Value], port: &str, publishes_unready: bool) -> EndpointState {
    let mut count = EndpointCounts::default();
    for slice in slices {
        // A port without a number matches all ports; an empty list matches none.
        let has_port = slice["ports"].items().iter().any(|p| p["name"].str() == port || p["port"].is_null());
        for endpoint in slice["endpoints"].items() {
            let conditions = &endpoint["conditions"];
            // An absent condition means ready (`discovery/v1.EndpointConditions`).
            let is_ready = conditions["ready"] != false;
            let is_serving = conditions["serving"].as_bool().unwrap_or(is_ready);
            // With `publishNotReadyAddresses`, `ready` is always true and only `serving` is meaningful.
            let is_published = publishes_unready && !is_serving;
            count.ready += u64::from(is_ready);
            count.serving += u64::from(is_ready && !is_published && has_port);
            count.published += u64::from(is_ready && is_published && has_port);
            count.ending +=
                u64::from(!is_ready && is_serving && conditions["terminating"].bool() && has_port);
        }
    }
    let changed = slices.iter().filter_map(|slice| changed(slice)).max();
    count.conclude(changed)
}

fn of_endpoints(endpoints: &Value, port: &str) -> EndpointState {
    let mut count = EndpointCounts::default();
    for subset in endpoints["subsets"].items() {
        let addresses = subset["addresses"].items().len() as u64;
        count.ready += addresses;
        if subset["ports"].items().iter().any(|p| p["name"].str() == port) {
            count.serving += addresses;
        }
    }
    count.conclude(changed(endpoints))
}

/// Returns the time of the last change to a pod or Service that an EndpointSlice or Endpoints reflects.
pub(crate) fn changed(object: &Value) -> Option<Time> {
    object["metadata"]["annotations"][CHANGED].as_time()
}
