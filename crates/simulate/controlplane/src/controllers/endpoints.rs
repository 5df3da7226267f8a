//! The endpoints controller, which keeps one legacy Endpoints object per Service (`pkg/controller/endpoint`).

use super::ControllerContext;
use super::endpointslice::{TriggerTimes, serving_ports};
use super::start::ControllerRunner;
use crate::constants::{ENDPOINTS_MAX, WORKERS};
use crate::kinds::{ENDPOINTS, PODS, SERVICES};
use crate::machinery::{
    ApiError, Client, DeleteOptions, Lister, Notification, ObjectKey, WorkQueue, is_pod_ready,
    is_pod_terminal,
};
use object::{ObjectExt, Selector, Text, Time, Value, value};
use std::collections::BTreeMap;
use std::rc::Rc;

const MANAGED_BY: &str = "endpoints.kubernetes.io/managed-by";
const HEADLESS: &str = "service.kubernetes.io/headless";
const TRIGGER: &str = "endpoints.kubernetes.io/last-change-trigger-time";
const OVER_CAPACITY: &str = "endpoints.kubernetes.io/over-capacity";

struct EndpointsController {
    client: Rc<Client>,
    services: Lister,
    pods: Lister,
    endpoints: Lister,
    queue: Rc<WorkQueue<ObjectKey>>,
    triggers: TriggerTimes,
}

pub(super) async fn run(context: ControllerContext) {
    let ctx = context.sim().clone();
    let controller = Rc::new(EndpointsController {
        client: context.client("endpoint-controller"),
        services: context.lister(&SERVICES),
        pods: context.lister(&PODS),
        endpoints: context.lister(&ENDPOINTS),
        queue: WorkQueue::new(&ctx, "endpoint"),
        triggers: TriggerTimes::default(),
    });
    ControllerRunner::of(&ctx, &controller)
        .on_event(&controller.services, |controller, n| controller.queue.add(ObjectKey::of(n.object())))
        .on_event(&controller.pods, |controller, notification| {
            if let Notification::Update(old, _) = notification {
                controller.enqueue_services_of(old);
            }
            controller.enqueue_services_of(notification.object());
        })
        .on_event(&controller.endpoints, |controller, notification| {
            if matches!(notification, Notification::Delete(_)) {
                controller.queue.add(ObjectKey::of(notification.object()));
            }
        })
        .wait_for_caches([&controller.services, &controller.pods, &controller.endpoints])
        .await
        .workers(&controller.queue, WORKERS, EndpointsController::sync)
        .run_forever()
        .await;
}

impl EndpointsController {
    fn enqueue_services_of(&self, pod: &Value) {
        for service in self.services.list_in(pod.namespace()) {
            let selector = &service["spec"]["selector"];
            if !selector.is_empty() && Selector::from_map(selector).matches(pod.labels()) {
                self.queue.add(ObjectKey::of(&service));
            }
        }
    }

    async fn sync(&self, key: ObjectKey) -> Result<(), ApiError> {
        let Some(service) = self.services.get_key(&key) else {
            self.triggers.forget(&key);
            if self.endpoints.get_key(&key).is_none() {
                return Ok(());
            }
            let options = DeleteOptions::default();
            return match self.client.delete(&ENDPOINTS, &key.namespace, &key.name, &options).await {
                Err(error) if !error.is_not_found() => Err(error),
                _ => Ok(()),
            };
        };
        let selector = &service["spec"]["selector"];
        if service["spec"]["type"] == "ExternalName" || selector.is_empty() {
            return Ok(());
        }
        let pods = self.pods.select(&key.namespace, &Selector::from_map(selector));
        let trigger = self.triggers.note(&key, &service, &pods);
        let held = self.endpoints.get_key(&key);
        let wanted = wanted(&service, &pods, held.as_ref(), trigger);
        let Some(held) = held else {
            return match self.client.create(&ENDPOINTS, &wanted).await {
                Err(error) if !error.is_namespace_terminating() => Err(error),
                _ => Ok(()),
            };
        };
        if held["subsets"] == wanted["subsets"] && held.labels() == wanted.labels() {
            return Ok(());
        }
        self.client.update(&ENDPOINTS, &wanted).await.map(drop)
    }
}

/// Builds the desired Endpoints object of a Service.
fn wanted(service: &Value, pods: &[Value], held: Option<&Value>, trigger: Option<Time>) -> Value {
    let (subsets, is_cut) = subsets(service, pods);
    let mut endpoints = held.cloned().unwrap_or_else(|| {
        let metadata = value!({"name": service.name(), "namespace": service.namespace()});
        value!({"apiVersion": "v1", "kind": "Endpoints", "metadata": metadata})
    });
    let mut labels = service.labels().clone();
    labels.set(&[MANAGED_BY], "endpoint-controller");
    if matches!(service["spec"]["clusterIP"].str(), "" | "None") {
        labels.set(&[HEADLESS], "");
    }
    endpoints.set(&["metadata", "labels"], labels);
    let trigger = trigger.map(Time::rfc3339_nanos);
    for (name, text) in [(TRIGGER, trigger), (OVER_CAPACITY, is_cut.then(|| "truncated".to_owned()))] {
        endpoints.set_or_omit(&["metadata", "annotations", name], text);
    }
    if endpoints["metadata"]["annotations"].is_empty() {
        endpoints.remove(&["metadata", "annotations"]);
    }
    endpoints.set_or_omit(&["subsets"], subsets);
    endpoints
}

/// Pods by IP address and UID, which together identify an address.
type Addresses<'a> = BTreeMap<(Text, Text), &'a Value>;

/// Groups addresses by their ports (`RepackSubsets`). Also returns whether the list was truncated.
fn subsets(service: &Value, pods: &[Value]) -> (Vec<Value>, bool) {
    let publishes = service["spec"]["publishNotReadyAddresses"].bool();
    let counts = |pod: &&Value| {
        let is_up = !is_pod_terminal(pod) && (publishes || !pod.is_deleting());
        is_up && !pod["status"]["podIP"].is_empty()
    };
    let serving: Vec<&Value> = pods.iter().filter(counts).collect();
    // By port: its addresses, each with whether it is ready. Ports with the same addresses share a subset.
    let mut by_port: BTreeMap<String, (Value, Addresses<'_>)> = BTreeMap::new();
    for pod in serving.iter().take(ENDPOINTS_MAX) {
        let ports = serving_ports(pod, service);
        let none = [Value::Null];
        let is_portless = service["spec"]["ports"].is_empty() && service["spec"]["clusterIP"] == "None";
        let ports = if is_portless { &none[..] } else { ports.items() };
        for port in ports {
            let entry = by_port
                .entry(object::json::to_string(port))
                .or_insert_with(|| (port.clone(), BTreeMap::new()));
            entry.1.insert((pod["status"]["podIP"].str().into(), pod.uid().into()), pod);
        }
    }
    let mut subsets: Vec<(Vec<(Text, Text)>, Value)> = Vec::new();
    for (port, addresses) in by_port.into_values() {
        let keys: Vec<_> = addresses.keys().cloned().collect();
        let known = subsets.iter_mut().find(|(known, _)| *known == keys);
        if let Some((_, subset)) = known {
            subset.push(&["ports"], port);
            continue;
        }
        let mut subset = Value::map();
        for pod in addresses.into_values() {
            let list = if publishes || is_pod_ready(pod) { "addresses" } else { "notReadyAddresses" };
            subset.push(&[list], address(pod, service));
        }
        if !port.is_null() {
            subset.push(&["ports"], port);
        }
        subsets.push((keys, subset));
    }
    (subsets.into_iter().map(|(_, subset)| subset).collect(), serving.len() > ENDPOINTS_MAX)
}

fn address(pod: &Value, service: &Value) -> Value {
    let mut address = value!({
        "ip": &pod["status"]["podIP"],
        "targetRef": {"kind": "Pod", "namespace": pod.namespace(), "name": pod.name(), "uid": pod.uid()},
    });
    address.set_or_omit(&["nodeName"], &pod["spec"]["nodeName"]);
    if pod["spec"]["subdomain"] == service.name() {
        address.set_or_omit(&["hostname"], &pod["spec"]["hostname"]);
    }
    address
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_grouped_by_the_ports_at_which_they_serve() {
        let pod = |name: &str, ip: &str, ready: &str, port: i64| {
            value!({
                "metadata": {"name": name, "namespace": "shop", "uid": name},
                "spec": {"nodeName": "n", "containers": [{"ports": [{"name": "web", "containerPort": port}]}]},
                "status": {"podIP": ip, "phase": "Running", "conditions": [{"type": "Ready", "status": ready}]},
            })
        };
        let service = value!({
            "metadata": {"name": "s", "namespace": "shop"},
            "spec": {"clusterIP": "10.0.0.1", "ports": [{"port": 80, "targetPort": "web"}, {"port": 9090}]},
        });
        let pods = [pod("a", "1", "True", 80), pod("b", "2", "False", 80), pod("c", "3", "True", 8080)];
        let (subsets, is_cut) = subsets(&service, &pods);
        let ips = |subset: &Value, list: &str| {
            subset[list]
                .items()
                .iter()
                .map(|address| address["ip"].str().to_owned())
                .collect::<Vec<_>>()
                .join(" ")
        };
        let shown: Vec<_> = subsets
            .iter()
            .map(|subset| {
                let ports = subset["ports"].items().iter().map(|port| port["port"].int()).collect::<Vec<_>>();
                (ips(subset, "addresses"), ips(subset, "notReadyAddresses"), ports)
            })
            .collect();
        let expected = [("1", "2", vec![80]), ("3", "", vec![8080]), ("1 3", "2", vec![9090])];
        assert_eq!(shown, expected.map(|(ready, not, ports)| (ready.to_owned(), not.to_owned(), ports)));
        assert!(!is_cut);
    }
}
