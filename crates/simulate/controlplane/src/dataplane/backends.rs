//! From a Service's port to the endpoints behind it.

use super::response::{Backend, Hop, Reachability};
use super::table::Table;
use crate::machinery::ObjectKey;
use imbl::OrdMap;
use object::{ObjectExt, Value, value};
use store::Snapshot;

/// Which endpoints may receive connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fallback {
    /// Ready endpoints only, as Ingress controllers do.
    None,
    /// If none is ready, terminating endpoints that are still serving (KEP-1669), as kube-proxy does.
    Terminating,
}

/// Finds a Service port by number or name.
pub(super) fn port<'a>(service: &'a Value, wanted: &Value) -> Option<&'a Value> {
    service["spec"]["ports"].items().iter().find(|port| match wanted["name"].as_str() {
        Some(name) => port["name"] == name,
        None => port["port"].int() == wanted["number"].int(),
    })
}

/// Formats a backend's port for messages.
pub(super) fn port_text(wanted: &Value) -> String {
    wanted["name"].as_str().map_or_else(|| wanted["number"].int().to_string(), str::to_owned)
}

/// Returns the endpoints that a node proxy would choose from for a Service's port, if it had programmed this
/// state.
pub(crate) fn of_service(
    state: &Snapshot,
    (namespace, name): (&str, &str),
    number: i64,
    reach: &dyn Fn(&str, i64) -> Reachability,
) -> Vec<Backend> {
    let table = table_of(state, namespace, name);
    let Some(service) = table.service(namespace, name) else { return Vec::new() };
    let Some(port) = port(service, &value!({"number": number})) else { return Vec::new() };
    behind(&table, service, port, Fallback::Terminating, reach).unwrap_or_default()
}

/// Returns the table that an agent without lag would have for one Service.
pub(super) fn table_of(state: &Snapshot, namespace: &str, name: &str) -> Table {
    Table {
        services: keyed(state.get("services", namespace, name)),
        slices: keyed(state.list("endpointslices.discovery.k8s.io", Some(namespace))),
        ..Table::default()
    }
}

fn keyed<'a>(objects: impl IntoIterator<Item = &'a Value>) -> OrdMap<ObjectKey, Value> {
    let key = |object: &Value| ObjectKey::new(object.namespace(), object.name());
    objects.into_iter().map(|object| (key(object), object.clone())).collect()
}

/// Returns the endpoints behind a port, or the last hop with the reason why there is none.
pub(super) fn behind(
    table: &Table,
    service: &Value,
    port: &Value,
    fallback: Fallback,
    reach: &dyn Fn(&str, i64) -> Reachability,
) -> Result<Vec<Backend>, Hop> {
    let name = port["name"].str();
    let mut ready = Vec::new();
    let mut terminating = Vec::new();
    let mut known = 0;
    let mut ready_without_port = 0;

    for slice in table.slices_of(service) {
        let number = slice["ports"].items().iter().find(|p| p["name"].str() == name);
        for endpoint in slice["endpoints"].items() {
            known += 1;
            let conditions = &endpoint["conditions"];
            // An unset condition counts as ready (`discovery/v1.EndpointConditions`).
            let is_ready = conditions["ready"] != false;
            let Some(number) = number else {
                ready_without_port += usize::from(is_ready);
                continue;
            };
            if is_ready {
                ready.push((endpoint, number["port"].int()));
            } else if conditions["serving"].bool() && conditions["terminating"].bool() {
                terminating.push((endpoint, number["port"].int()));
            }
        }
    }

    if ready.is_empty() && fallback == Fallback::Terminating {
        ready = terminating;
    }
    if ready.is_empty() {
        let message = match (known, ready_without_port) {
            (0, _) => "it has no endpoint".to_owned(),
            (_, 0) => format!("none of its {known} endpoints is ready"),
            (_, _) => format!("none of its pods has the target of port {}", port["port"].int()),
        };
        return Err(Hop::of(service, message));
    }

    let backend = |(endpoint, number): (&Value, i64)| {
        let address = endpoint["addresses"].items().first().map_or("", |address| address.str());
        let target = &endpoint["targetRef"];
        let pod = match target["kind"].str() {
            "Pod" => ObjectKey::new(target["namespace"].str(), target["name"].str()),
            _ => ObjectKey::new("", ""),
        };
        Backend { pod, address: format!("{address}:{number}"), reach: reach(address, number) }
    };
    Ok(ready.into_iter().map(backend).collect())
}
