//! The kubelet of one node: its Node and Lease, and a worker for each pod bound to it (`pkg/kubelet`).
//!
//! It watches its pods, simulates their containers, and reports their status to the API server.

mod container;
mod evicted;
mod eviction;
mod image;
mod node;
mod node_info;
mod status;
mod volumes;
mod worker;

use crate::constants::{NODE_BURST, NODE_QPS};
use crate::idle::NodeIdleState;
use crate::kinds::{NODES, PODS};
use crate::machinery::{Client, Informer, ListScope, Lister, Notification, Transport};
use crate::scheduler::{NO_MATCH, NO_PORTS, matches_node, ports_clash};
use crate::world::World;
use eviction::{EVICTED, Pressure};
use node_info::MachineInfo;
use object::{ObjectExt, Quantity, Text, Value};
use sim::Ctx;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;
use volumes::Volumes;
use worker::{AdmissionRejection, PodWorker};

/// The configuration of a simulated node.
#[derive(Clone, Debug, PartialEq)]
pub struct NodeConfig {
    pub name: Text,
    /// Its capacity, all of which is allocatable.
    pub capacity: Value,
    /// Its labels, beside the ones that every node has.
    pub labels: Value,
    /// The kubelet's version, such as `v1.36.3`.
    pub version: Text,
    /// The longest CrashLoopBackOff delay (`crashLoopBackOff.maxContainerRestartPeriod`).
    pub restart_pause_max: Duration,
    /// Conditions that hold for reasons that are not simulated, such as `DiskPressure` of a node in a dump.
    pub conditions: Vec<Text>,
    /// The status of an existing Node, as from a dump. Its machine information is preserved.
    pub status: Option<Value>,
}

impl NodeConfig {
    /// Returns a node of 4 CPUs, 16Gi and 110 pods.
    pub fn new(name: &str, version: &str) -> Self {
        Self {
            name: name.into(),
            capacity: object::value!({"cpu": "4", "memory": "16Gi", "pods": "110", "ephemeral-storage": "100Gi"}),
            labels: Value::map(),
            version: version.into(),
            restart_pause_max: crate::constants::CONTAINER_BACKOFF_MAX,
            conditions: Vec::new(),
            status: None,
        }
    }
}

/// Returns the reason and message of a failed admission predicate (`pkg/kubelet/lifecycle/predicate.go`).
fn failed(predicate: &str, why: &str) -> (String, String) {
    (predicate.to_owned(), format!("Predicate {predicate} failed: {why}"))
}

/// Shared by the tasks of the process.
pub(crate) struct Kubelet {
    ctx: Ctx,
    world: Rc<World>,
    client: Rc<Client>,
    config: NodeConfig,
    pods: Lister,
    workers: RefCell<BTreeMap<Text, Rc<PodWorker>>>,
    images: RefCell<BTreeSet<Text>>,
    idle: Rc<NodeIdleState>,
    volumes: Volumes,
    pressure: Pressure,
    machine: MachineInfo,
    /// The Node as it was last seen.
    node: RefCell<Value>,
    addresses: Cell<u32>,
    /// The node's index, which determines its pod addresses.
    number: u32,
}

pub async fn run(ctx: Ctx, world: Rc<World>, transport: Rc<Transport>, config: NodeConfig, number: u32) {
    let agent = format!("kubelet/{}", config.name);
    let client = Client::new(&ctx, &transport, &agent, NODE_QPS, NODE_BURST);
    let pressure = Pressure::new(&config.conditions);
    let machine = MachineInfo::new(&config, number);
    let node = node::register(&ctx, &client, &config, &machine, &pressure).await;
    let idle = world.idle.of(&config.name);
    ctx.spawn("lease", node::renew_lease(ctx.clone(), world.clone(), client.clone(), config.clone()));
    let scope =
        ListScope { field_selector: format!("spec.nodeName={}", config.name).into(), ..ListScope::default() };
    let pods = Informer::start(&ctx, &client, &PODS, scope).lister();
    let kubelet = Rc::new(Kubelet {
        ctx: ctx.clone(),
        world,
        client,
        config,
        pods,
        workers: RefCell::default(),
        images: RefCell::default(),
        volumes: Volumes::new(&idle),
        idle,
        pressure,
        machine,
        node: RefCell::new(node),
        addresses: Cell::new(0),
        number,
    });
    let handler = kubelet.clone();
    kubelet.pods.informer().handle(move |notification| handler.pod_changed(notification));
    ctx.spawn("node-status", node::report_status(kubelet.clone()));
    ctx.spawn("eviction", eviction::manage(kubelet.clone()));
    kubelet.pods.informer().wait_for_sync().await;
    kubelet.volumes.listed();
    std::future::pending::<()>().await;
}

impl Kubelet {
    fn pod_changed(self: &Rc<Self>, notification: &Notification) {
        if let Some(gone) = notification.replaced() {
            self.pod_changed(&gone);
        }
        let pod = notification.object();
        let uid: Text = pod.uid().into();
        if matches!(notification, Notification::Delete(_)) {
            // Any containers that still run are stopped immediately.
            if let Some(worker) = self.workers.borrow_mut().remove(&uid) {
                worker.forget();
            }
            return;
        }
        let known = self.workers.borrow().get(&uid).cloned();
        match known {
            Some(worker) => worker.update(pod),
            None => {
                let worker = PodWorker::new(self, pod);
                self.workers.borrow_mut().insert(uid, worker.clone());
                self.ctx.spawn("pod", worker.run());
            }
        }
    }

    /// Returns an address that no other pod of this node has had.
    fn address(&self) -> String {
        let next = self.addresses.get() + 1;
        self.addresses.set(next);
        format!("10.{}.{}.{}", 128 + self.number / 250, self.number % 250, next % 250 + 1)
    }

    /// Returns why the node rejects a pod, if it does.
    fn admission_rejection(&self, pod: &Value) -> Option<AdmissionRejection> {
        let pressed = self.pressure.refuses(pod).map(|why| (EVICTED.to_owned(), why));
        let full = || {
            let reason = self.overflow(pod)?;
            let why = format!("Node didn't have enough resource: {}", &reason["OutOf".len()..]);
            Some((reason, why))
        };
        let taken = || {
            // The first pod gets the port; pods that are not admitted yet hold none.
            let admitted: Vec<Value> =
                self.workers.borrow().values().filter(|of| of.was_admitted()).map(|of| of.pod()).collect();
            let running = admitted.iter().filter(|other| !crate::machinery::is_pod_terminal(other));
            ports_clash(pod, running).then(|| failed("NodePorts", NO_PORTS))
        };
        let (reason, why) = pressed.or_else(full).or_else(taken)?;
        Some(AdmissionRejection { reason, message: format!("Pod was rejected: {why}") })
    }

    /// Returns why a pod's node selector or affinity excludes this node. Labels change, so the API server's
    /// Node may allow what our cached copy rejects.
    async fn misplacement(&self, pod: &Value) -> Option<AdmissionRejection> {
        if matches_node(pod, &self.node.borrow()) {
            return None;
        }
        let node = self.client.get(&NODES, "", &self.config.name).await.ok()?;
        let fits = matches_node(pod, &node);
        self.node.replace(node);
        let (reason, why) = failed("NodeAffinity", NO_MATCH);
        (!fits).then(|| AdmissionRejection { reason, message: format!("Pod was rejected: {why}") })
    }

    /// Returns the rejection if a pod's requests do not fit beside the running pods (`OutOfcpu` and similar).
    fn overflow(&self, pod: &Value) -> Option<String> {
        let asked = |pod: &Value, name: &str| -> i64 {
            let containers = pod["spec"]["containers"].items().iter();
            let amount =
                |c: &Value| Quantity::of(&c["resources"]["requests"][name]).unwrap_or_default().milli_value();
            containers.map(amount).sum()
        };
        let others = self.pods.list();
        let running = || {
            others.iter().filter(|other| {
                other.uid() != pod.uid()
                    && !crate::machinery::is_pod_terminal(other)
                    && !other["status"]["startTime"].is_null()
            })
        };
        for (name, _) in self.config.capacity.entries().filter(|(name, _)| name.as_str() != "pods") {
            let capacity =
                Quantity::of(&self.config.capacity[name.as_str()]).unwrap_or_default().milli_value();
            let wanted = asked(pod, name.as_str());
            if wanted > 0
                && running().map(|other| asked(other, name.as_str())).sum::<i64>() + wanted > capacity
            {
                return Some(format!("OutOf{name}"));
            }
        }
        let most = Quantity::of(&self.config.capacity["pods"]).unwrap_or_default().value();
        (running().count() as i64 >= most).then(|| "OutOfpods".to_owned())
    }
}
