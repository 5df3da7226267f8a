//! Computes the desired EndpointSlices of a Service and the fewest writes that produce them
//! (`k8s.io/endpointslice/reconciler.go`).

use super::{MANAGED_BY, MANAGER_LABEL, SERVICE_LABEL};
use crate::controllers::backends::{Backend, Backends, has_texts, refers_to};
use crate::controllers::controller_reference;
use crate::hashed::Map;
use object::{ObjectExt, OrderBy, Time, Value, value};

/// The maximum number of endpoints of one slice (`--max-endpoints-per-slice`).
const ENDPOINTS_MAX: usize = 100;
const TRIGGER: &str = "endpoints.kubernetes.io/last-change-trigger-time";

/// The slices to create, update and delete.
#[derive(Default)]
pub(super) struct SliceChanges {
    pub(super) create: Vec<Value>,
    pub(super) update: Vec<Value>,
    pub(super) delete: Vec<Value>,
}

/// Returns the endpoint of a pod: `held` if that is up to date, so that the slice shares it with its predecessor.
pub(super) fn endpoint(pod: &Value, service: &Value, zone: &Value, held: &Value) -> Value {
    let serving = pod.is_ready();
    let terminating = pod.is_deleting();
    let publishes = service["spec"]["publishNotReadyAddresses"].bool();
    let ready = publishes || (serving && !terminating);
    let ip = &pod["status"]["podIP"];
    let spec = &pod["spec"];
    let hostname = if spec["subdomain"] == service.name() { spec["hostname"].str() } else { "" };
    let texts = [("nodeName", pod.node_name()), ("zone", zone.str()), ("hostname", hostname)];
    let conditions = &held["conditions"];
    if has_texts(held, &texts, 3)
        && held["addresses"].items() == std::slice::from_ref(ip)
        && has_texts(conditions, &[], 3)
        && conditions["ready"] == ready
        && conditions["serving"] == serving
        && conditions["terminating"] == terminating
        && refers_to(&held["targetRef"], pod)
    {
        return held.clone();
    }
    let mut endpoint = value!({
        "addresses": [ip],
        "conditions": {"ready": ready, "serving": serving, "terminating": terminating},
        "targetRef": {"kind": "Pod", "namespace": pod.namespace(), "name": pod.name(), "uid": pod.uid()},
    });
    for (field, text) in texts {
        endpoint.set_or_omit(&[field], text);
    }
    endpoint
}

fn labels(service: &Value) -> Value {
    let own = [(SERVICE_LABEL, service.name()), (MANAGER_LABEL, MANAGED_BY)];
    let mut labels = service.labels().clone();
    for (key, value) in own {
        labels.set(&[key], value);
    }
    if service["spec"]["clusterIP"] == "None" {
        labels.set(&["service.kubernetes.io/headless"], "");
    }
    labels
}

/// Plans the writes.
pub(super) fn plan(
    service: &Value,
    backends: &Backends,
    slices: &[Value],
    trigger: Option<Time>,
) -> SliceChanges {
    let mut groups = group_by_ports(backends);

    // Endpoints stay in the slice that they are in, so that few slices change.
    let mut spare: Vec<Value> = Vec::new();
    let mut used: Vec<Value> = Vec::new();
    for slice in slices {
        let group = groups.iter_mut().find(|(ports, _)| *ports == slice["ports"]);
        let Some((_, wanted)) = group else {
            spare.push(slice.clone());
            continue;
        };
        let renewed = |current: &Value| wanted.swap_remove(current["targetRef"]["uid"].str());
        let kept: Vec<&Value> = slice["endpoints"].items().iter().filter_map(renewed).collect();
        if kept.is_empty() {
            spare.push(slice.clone());
        } else if kept.iter().copied().eq(slice["endpoints"].items()) {
            used.push(slice.clone());
        } else {
            used.push(slice.clone().with(&["endpoints"], kept.into_iter().cloned().collect::<Value>()));
        }
    }

    // New endpoints fill the slices in use before another is added.
    for (ports, mut missing) in groups {
        missing.sort_unstable_keys();
        let mut missing = missing.into_values().cloned();
        for slice in used.iter_mut().filter(|slice| slice["ports"] == ports) {
            while slice["endpoints"].items().len() < ENDPOINTS_MAX
                && let Some(endpoint) = missing.next()
            {
                slice.push(&["endpoints"], endpoint);
            }
        }
        let endpoints: Vec<Value> = missing.collect();
        for chunk in endpoints.chunks(ENDPOINTS_MAX) {
            // A slice that is no longer needed is reused instead of deleted (slice-reuse-version).
            let base = spare.pop().unwrap_or_else(|| new_slice(service));
            used.push(base.with(&["ports"], &ports).with(&["endpoints"], chunk.to_vec()));
        }
    }

    // A Service without endpoints keeps one empty placeholder slice, which distinguishes it from one not yet
    // synced.
    if used.is_empty() {
        let base = spare.pop().unwrap_or_else(|| new_slice(service));
        used.push(base.with(&["ports"], Value::Null).with(&["endpoints"], Value::Null));
    }

    let (create, update) = changed_slices(service, slices, used, trigger);
    SliceChanges { create, update, delete: spare }
}

/// Groups the endpoints by their ports, because only endpoints with the same ports can share a slice. The
/// endpoints of a group are keyed by UID.
fn group_by_ports(backends: &Backends) -> Vec<(Value, Map<&str, &Value>)> {
    let mut groups: Vec<(Value, Map<&str, &Value>)> = Vec::new();
    for Backend { uid, ports, entry, .. } in backends.iter() {
        let at = groups.iter().position(|(known, _)| known == ports).unwrap_or_else(|| {
            groups.push((ports.clone(), Map::default()));
            groups.len() - 1
        });
        groups[at].1.insert(uid, entry);
    }

    groups.order_by_key(|(ports, _)| object::json::to_string(ports));
    groups
}

/// Returns which of the desired slices must be created and which updated, with their metadata filled in.
fn changed_slices(
    service: &Value,
    slices: &[Value],
    desired: Vec<Value>,
    trigger: Option<Time>,
) -> (Vec<Value>, Vec<Value>) {
    let labels = labels(service);
    let mut create = Vec::new();
    let mut update = Vec::new();

    for mut slice in desired {
        let before = slices.iter().find(|s| s.uid() == slice.uid() && !slice.uid().is_empty());
        let is_same = before.is_some_and(|before| {
            before["endpoints"] == slice["endpoints"]
                && before["ports"] == slice["ports"]
                && *before.labels() == labels
        });
        if is_same {
            continue;
        }

        slice.set(&["metadata", "labels"], &labels);
        match trigger {
            Some(time) => slice.set(&["metadata", "annotations", TRIGGER], time.rfc3339_nanos()),
            None => {
                slice.remove(&["metadata", "annotations", TRIGGER]);
                if slice["metadata"]["annotations"].is_empty() {
                    slice.remove(&["metadata", "annotations"]);
                }
            }
        }
        if before.is_some() { update.push(slice) } else { create.push(slice) }
    }

    (create, update)
}

fn new_slice(service: &Value) -> Value {
    let family = service["spec"]["ipFamilies"][0].as_str().unwrap_or("IPv4");
    value!({
        "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice",
        "metadata": {
            "generateName": format!("{}-", service.name()), "namespace": service.namespace(),
            "ownerReferences": [controller_reference(service)],
        },
        "addressType": family,
    })
}
