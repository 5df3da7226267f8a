//! The resource metrics API behind `kubectl top`, which metrics-server provides in a real cluster.
//!
//! Upstream: `k8s.io/metrics/pkg/apis/metrics/v1beta1`, and `pkg/api` of `sigs.k8s.io/metrics-server`.

use crate::driver::{Driver, ReadAt};
use crate::response::{Body, List, Response};
use crate::status::StatusError;
use api::{Request, Verb};
use api_formats::CustomVersion;
use object::{Format, GroupResource, ObjectExt, Quantity, Selector, Text, Value, value};
use schema::{Resource, Verbs};
use std::collections::BTreeMap;

pub(crate) const GROUP: &str = "metrics.k8s.io";
const VERSION: &str = "v1beta1";
/// The averaging window. metrics-server reports its scrape interval here.
const WINDOW: &str = "15s";
const RESOURCES: [(&str, &str, bool); 2] = [("nodes", "NodeMetrics", false), ("pods", "PodMetrics", true)];

/// Returns running pods with their containers' usage. Empty if there are no metrics.
async fn measured(driver: &impl Driver) -> Vec<(Value, Value)> {
    let pods = GroupResource::new("", "pods");
    let Ok(state) = driver.list(&pods, ReadAt::Any).await else { return Vec::new() };
    let pods: Vec<Value> = state.list(&pods, None).cloned().collect();
    driver.measure(&pods).into_iter().map(|(at, containers)| (pods[at].clone(), containers)).collect()
}

/// Returns the group's discovery entries. Empty if there are no metrics.
pub(crate) async fn versions(driver: &impl Driver) -> Vec<CustomVersion> {
    let one = |(plural, kind, namespaced): (&str, &str, bool)| CustomVersion {
        resource: Resource {
            group: GROUP.into(),
            version: VERSION.into(),
            kind: kind.into(),
            plural: plural.into(),
            singular: Text::default(),
            short_names: Vec::new(),
            categories: Vec::new(),
            namespaced,
            verbs: [Verb::Get, Verb::List].into_iter().collect::<Verbs>(),
            subresources: Vec::new(),
        },
        list_kind: format!("{kind}List").into(),
        storage_version: VERSION.into(),
        terminating: false,
        schema: Value::Null,
        selectable_fields: Value::Null,
    };
    if measured(driver).await.is_empty() { Vec::new() } else { RESOURCES.map(one).into() }
}

/// Handles a request for the group, or returns `None` if there are no metrics.
pub(crate) async fn answer(driver: &impl Driver, request: &Request) -> Option<Result<Response, StatusError>> {
    let measured = measured(driver).await;
    let (_, kind, _) = RESOURCES.into_iter().find(|(plural, ..)| *plural == &*request.resource)?;
    if measured.is_empty() || &*request.version != VERSION {
        return None;
    }
    if !matches!(request.verb, Verb::Get | Verb::List) || !request.subresource.is_empty() {
        return Some(Err(StatusError::method_not_allowed()));
    }

    let api_version = format!("{GROUP}/{VERSION}");
    let shown = |source: &Value, name: &str, value: &Value| {
        let mut metadata = value!({"name": source.name(), "creationTimestamp": driver.now()});
        metadata.set_or_omit(&["namespace"], source.namespace());
        metadata.set_or_omit(&["labels"], source.labels());
        let mut shown = value!({
            "kind": kind, "apiVersion": &api_version, "metadata": metadata, "timestamp": driver.now(), "window": WINDOW,
        });
        shown.set(&[name], value);
        shown
    };

    let mut items: Vec<Value> = if kind == "PodMetrics" {
        let in_scope = |pod: &Value| request.namespace.is_empty() || pod.namespace() == &*request.namespace;
        let pods = measured.iter().filter(|(pod, _)| in_scope(pod));
        pods.map(|(pod, containers)| shown(pod, "containers", containers)).collect()
    } else {
        let resource = GroupResource::new("", "nodes");
        let nodes = match driver.list(&resource, ReadAt::Any).await {
            Ok(state) => state.list(&resource, None).cloned().collect::<Vec<Value>>(),
            Err(error) => return Some(Err(StatusError::internal(error.to_string()))),
        };
        let uses = by_node(&measured);
        nodes.iter().map(|node| shown(node, "usage", &usage(uses.get(node.name()).copied()))).collect()
    };

    if request.verb == Verb::Get {
        let found = items.into_iter().find(|item| item.name() == &*request.name);
        let missing = || StatusError::not_found(&GroupResource::new(GROUP, &request.resource), &request.name);
        return Some(found.ok_or_else(missing).map(|item| Response::object(200, item)));
    }

    let selector = match Selector::parse(&request.options.label_selector) {
        Ok(selector) => selector,
        Err(error) => return Some(Err(StatusError::bad_request(error.to_string()))),
    };
    items.retain(|item| selector.matches(item.labels()));

    let list = List {
        kind: format!("{kind}List").into(),
        api_version: api_version.into(),
        revision: 0,
        continue_token: String::new(),
        remaining: None,
        items,
        is_custom: true,
    };
    Some(Ok(Response { body: Body::List(Box::new(list)), ..Response::object(200, Value::Null) }))
}

/// Sums pod usage per node, in millicores and bytes.
fn by_node(measured: &[(Value, Value)]) -> BTreeMap<&str, (i64, i64)> {
    let mut uses: BTreeMap<&str, (i64, i64)> = BTreeMap::new();
    for (pod, containers) in measured {
        let (cpu, memory) = uses.entry(pod.node_name()).or_default();
        for usage in containers.items().iter().map(|container| &container["usage"]) {
            *cpu += Quantity::of(&usage["cpu"]).unwrap_or_default().milli_value();
            *memory += Quantity::of(&usage["memory"]).unwrap_or_default().value();
        }
    }
    uses
}

fn usage(used: Option<(i64, i64)>) -> Value {
    let (cpu, memory) = used.unwrap_or_default();
    value!({
        "cpu": Quantity::from_milli(cpu, Format::DecimalSi).to_string(),
        "memory": Quantity::from_units(memory, Format::BinarySi).to_string(),
    })
}
