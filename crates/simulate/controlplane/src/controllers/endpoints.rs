//! The endpoints controller, which keeps one legacy Endpoints object per Service (`pkg/controller/endpoint`).

use super::ControllerContext;
use super::backends::{BATCH_PERIOD, Backend, Backends, endpoint_changed, has_texts, refers_to};
use super::start::ControllerRunner;
use crate::constants::{ENDPOINTS_MAX, WORKERS};
use crate::hashed::Map;
use crate::kinds::{ENDPOINTS, PODS, SERVICES};
use crate::machinery::{ApiError, Client, DeleteOptions, Lister, Notification, ObjectKey, WorkQueue};
use object::{ObjectExt, OrderBy, Selector, Time, Value, value};
use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

const MANAGED_BY: &str = "endpoints.kubernetes.io/managed-by";
const HEADLESS: &str = "service.kubernetes.io/headless";
const TRIGGER: &str = "endpoints.kubernetes.io/last-change-trigger-time";
const OVER_CAPACITY: &str = "endpoints.kubernetes.io/over-capacity";
struct EndpointsController {
    context: ControllerContext,
    client: Rc<Client>,
    services: Lister,
    pods: Lister,
    endpoints: Lister,
    queue: Rc<WorkQueue<ObjectKey>>,
    backends: RefCell<Map<ObjectKey, Backends>>,
}

pub(super) async fn run(context: ControllerContext) {
    let ctx = context.sim().clone();
    let controller = Rc::new(EndpointsController {
        client: context.client("endpoint-controller"),
        services: context.lister(&SERVICES),
        pods: context.lister(&PODS),
        endpoints: context.lister(&ENDPOINTS),
        queue: WorkQueue::new(&ctx, "endpoint"),
        backends: RefCell::default(),
        context,
    });
    ControllerRunner::of(&ctx, &controller)
        .on_event(&controller.services, |controller, n| controller.queue.add(ObjectKey::of(n.object())))
        .on_related_event(&controller.pods, EndpointsController::pod_changed)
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
    fn pod_changed(&self, notification: &Notification) {
        let new = notification.object();
        let old = if let Notification::Update(old, _) = notification { old } else { new };
        if self.services.is_empty() {
            return;
        }
        let is_relabelled = old.labels() != new.labels();
        if self.context.has_fast_paths() {
            let old_ip = &old["status"]["podIP"];
            let new_ip = &new["status"]["podIP"];
            let is_same = matches!(notification, Notification::Update(..))
                && !is_relabelled
                && old_ip == new_ip
                && old.uid() == new.uid()
                && !endpoint_changed(old, new);
            if is_same || old_ip.is_empty() && new_ip.is_empty() {
                return;
            }
        }
        // Traffic follows the EndpointSlices.
        let wait = if self.context.has_fast_paths() { BATCH_PERIOD } else { Duration::ZERO };
        for pod in [old].into_iter().chain(is_relabelled.then_some(new)) {
            self.services.keys_selecting(pod).into_iter().for_each(|key| self.queue.add_after(key, wait));
        }
    }

    async fn sync(&self, key: ObjectKey) -> Result<(), ApiError> {
        let Some(service) = self.services.get_key(&key) else {
            self.backends.borrow_mut().swap_remove(&key);
            if self.endpoints.get_key(&key).is_none() {
                return Ok(());
            }
            let options = DeleteOptions::default();
            return match self.client.delete(&ENDPOINTS, &key.namespace, &key.name, &options).await {
                Err(error) if !error.is_not_found() => Err(error),
                _ => Ok(()),
            };
        };

        // The Endpoints of a Service without a selector belong to its user.
        let selector = &service["spec"]["selector"];
        if service["spec"]["type"] == "ExternalName" || selector.is_empty() {
            return Ok(());
        }

        let current = self.endpoints.get_key(&key);
        let (subsets, is_truncated, trigger) =
            self.pods.read_matching(service.namespace(), &Selector::from_map(selector), |pods| {
                subsets(self.backends.borrow_mut().entry(key).or_default(), &service, pods, current.as_ref())
            });
        let subsets = Value::from((!subsets.is_empty()).then_some(subsets));
        let labels = labels(&service);
        if current
            .as_ref()
            .is_some_and(|current| current["subsets"] == subsets && *current.labels() == labels)
        {
            return Ok(());
        }

        let exists = current.is_some();
        let mut desired = current.unwrap_or_else(|| {
            let metadata = value!({"name": service.name(), "namespace": service.namespace()});
            value!({"apiVersion": "v1", "kind": "Endpoints", "metadata": metadata})
        });
        desired.set(&["metadata", "labels"], labels);
        desired.set_or_omit(&["subsets"], subsets);
        annotate(&mut desired, trigger, is_truncated);

        if !exists {
            return match self.client.create(&ENDPOINTS, &desired).await {
                Err(error) if !error.is_namespace_terminating() => Err(error),
                _ => Ok(()),
            };
        }
        self.client.update(&ENDPOINTS, &desired).await.map(drop)
    }
}

fn labels(service: &Value) -> Value {
    let mut labels = service.labels().clone();
    labels.set(&[MANAGED_BY], "endpoint-controller");
    if matches!(service["spec"]["clusterIP"].str(), "" | "None") {
        labels.set(&[HEADLESS], "");
    }
    labels
}

fn annotate(endpoints: &mut Value, trigger: Option<Time>, is_cut: bool) {
    let trigger = trigger.map(Time::rfc3339_nanos);
    for (name, text) in [(TRIGGER, trigger), (OVER_CAPACITY, is_cut.then(|| "truncated".to_owned()))] {
        endpoints.set_or_omit(&["metadata", "annotations", name], text);
    }
    if endpoints["metadata"]["annotations"].is_empty() {
        endpoints.remove(&["metadata", "annotations"]);
    }
}

/// Groups addresses by their ports (`RepackSubsets`). Also returns whether the list was truncated, and the trigger time.
fn subsets(
    backends: &mut Backends,
    service: &Value,
    pods: &[&Value],
    current: Option<&Value>,
) -> (Vec<Value>, bool, Option<Time>) {
    const LISTS: [(&str, bool); 2] = [("addresses", true), ("notReadyAddresses", false)];
    let current = current.into_iter().flat_map(|current| current["subsets"].items());
    let current = current.flat_map(|subset| LISTS.iter().flat_map(|(list, _)| subset[*list].items()));
    let trigger =
        backends.refresh((service, 0), pods, current, |pod, current| address(pod, service, current));

    let publishes_not_ready = service["spec"]["publishNotReadyAddresses"].bool();
    let mut serving: Vec<&Backend> =
        backends.iter().filter(|pod| publishes_not_ready || !pod.is_deleting).collect();
    let is_truncated = serving.len() > ENDPOINTS_MAX;
    serving.truncate(ENDPOINTS_MAX);
    serving.sort_unstable_by_key(|pod| (&pod.ip, &pod.uid));

    // Each port with the positions of its pods. Ports with the same pods share a subset.
    let mut by_port: Vec<(Value, Vec<usize>)> = Vec::new();
    let none = [Value::Null];
    // A headless Service without ports still lists its addresses.
    let is_portless = service["spec"]["ports"].is_empty() && service["spec"]["clusterIP"] == "None";
    for (at, pod) in serving.iter().enumerate() {
        for port in if is_portless { &none[..] } else { pod.ports.items() } {
            match by_port.iter_mut().find(|(known, _)| known == port) {
                Some((_, members)) if members.last() == Some(&at) => {}
                Some((_, members)) => members.push(at),
                None => by_port.push((port.clone(), vec![at])),
            }
        }
    }
    by_port.order_by_key(|(port, _)| object::json::to_string(port));

    let mut subsets: Vec<(Vec<usize>, Value)> = Vec::new();
    for (port, members) in by_port {
        if let Some((_, subset)) = subsets.iter_mut().find(|(known, _)| *known == members) {
            subset.push(&["ports"], port);
            continue;
        }
        let mut subset = Value::map();
        for (list, is_ready) in LISTS {
            let pods = members
                .iter()
                .map(|at| serving[*at])
                .filter(|pod| (publishes_not_ready || pod.is_ready) == is_ready);
            let addresses: Value = pods.map(|pod| pod.entry.clone()).collect();
            subset.set_or_omit(&[list], addresses);
        }
        if !port.is_null() {
            subset.push(&["ports"], port);
        }
        subsets.push((members, subset));
    }

    (subsets.into_iter().map(|(_, subset)| subset).collect(), is_truncated, trigger)
}

fn address(pod: &Value, service: &Value, held: &Value) -> Value {
    let spec = &pod["spec"];
    let hostname = if spec["subdomain"] == service.name() { spec["hostname"].str() } else { "" };
    let texts = [("ip", pod["status"]["podIP"].str()), ("nodeName", pod.node_name()), ("hostname", hostname)];
    if has_texts(held, &texts, 1) && refers_to(&held["targetRef"], pod) {
        return held.clone();
    }
    let mut address = value!({
        "targetRef": {"kind": "Pod", "namespace": pod.namespace(), "name": pod.name(), "uid": pod.uid()},
    });
    for (field, text) in texts {
        address.set_or_omit(&[field], text);
    }
    address
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_grouped_by_their_ports() {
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
        let (subsets, is_cut, _) = subsets(&mut Backends::default(), &service, &pods.each_ref(), None);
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
