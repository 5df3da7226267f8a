//! The kubelet of one node: its Node and Lease, and a worker for each pod bound to it (`pkg/kubelet`).
//!
//! It watches its pods, simulates their containers, and reports their status to the API server.

mod addresses;
mod container;
mod dormant;
mod evicted;
mod eviction;
mod image;
mod node;
mod node_info;
mod node_predicates;
mod programs;
mod report;
mod status;
mod steady;
mod volumes;
mod worker;

pub(crate) use addresses::PodAddresses;
pub(crate) use dormant::InitialPods;
pub(crate) use image::{PULL_MAX, name_error};
pub(crate) use steady::socket_of;
pub use worker::pre_stop_duration;

use crate::constants::{NODE_BURST, NODE_QPS};
use crate::idle::{NodeIdleState, PodChange, PodFeed};
use crate::kinds::PODS;
use crate::machinery::{Client, Informer, ListScope, Lister, Notification, Transport};
use crate::world::World;
use dormant::Dormancy;
use eviction::{EVICTED, Pressure};
use node_info::MachineInfo;
use object::{ObjectExt, Quantity, Text, Value};
use schema::KubernetesVersion;
use sim::Ctx;
use std::cell::{Cell, OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;
use view::placement::{self, Behavior, Profile, Rejection, Resources, ports_clash};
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
fn failed(predicate: &str, detail: &str) -> (String, String) {
    (predicate.to_owned(), format!("Predicate {predicate} failed: {detail}"))
}

/// Shared by the tasks of the process.
pub(crate) struct Kubelet {
    ctx: Ctx,
    world: Rc<World>,
    client: Rc<Client>,
    config: NodeConfig,
    /// The cache of its watch; empty as long as it follows a [`PodFeed`].
    pods: OnceCell<Lister>,
    workers: RefCell<BTreeMap<Text, Rc<PodWorker>>>,
    /// The pods that need no worker, by UID, as they were found.
    steady: RefCell<BTreeMap<Text, Value>>,
    images: RefCell<BTreeSet<Text>>,
    idle: Rc<NodeIdleState>,
    volumes: Volumes,
    pressure: Pressure,
    machine: MachineInfo,
    /// The Node as it was last seen.
    node: RefCell<Value>,
    /// The cache of its watch on the Node, which exists only if a fault meets it.
    node_watch: Option<Lister>,
    addresses: Cell<u32>,
    /// The node's index, which determines its pod addresses.
    number: u32,
}

/// Drops the workers with the process: they and their kubelet refer to each other.
struct WorkersGuard(Rc<Kubelet>);

impl Drop for WorkersGuard {
    fn drop(&mut self) {
        self.0.workers.take();
    }
}

pub async fn run(ctx: Ctx, world: Rc<World>, transport: Rc<Transport>, config: NodeConfig, number: u32) {
    if let Some(model) = world.capacity.get() {
        ctx.sleep_until(model.kubelet_start(number)).await;
    }

    // The containers of a dormant kubelet have survived its crash.
    world.data_plane.borrow_mut().sockets.open_deferred(&config.name);
    let agent = format!("kubelet/{}", config.name);
    let client = Client::new(&ctx, &transport, &agent, NODE_QPS, NODE_BURST);
    let pressure = Pressure::new(&config.conditions);
    let machine = MachineInfo::new(&config, number);

    // The first kubelet of a restored node stands for one that has run all along, and knows what is stored.
    let takes_over = world.has_fast_paths() && ctx.incarnation() == 1;
    let stored = takes_over.then(|| world.snapshot().get("nodes", "", &config.name).cloned()).flatten();
    let registered = match stored {
        Some(node) if node::is_registered(&node, &machine, &pressure) => Some(node),
        Some(node) => Box::pin(node::complete(&ctx, &client, node, &machine, &pressure)).await,
        None => None,
    };
    let was_registered = registered.is_some();
    let node = match registered {
        Some(node) => node,
        None => Box::pin(node::register(&ctx, &client, &config, &machine, &pressure)).await,
    };

    let idle = world.idle.of(&config.name);
    let feed = PodFeed::open(&world, &idle);
    let node_watch = node_predicates::watch_node(&ctx, &world, &client, &config.name);
    let dormancy = match feed.as_ref().filter(|_| was_registered) {
        Some(feed) => dormant::wait_for_work(&ctx, &world, &node, &idle, feed).await,
        None => None,
    };
    world.data_plane.borrow_mut().sockets.forget_deferred(&config.name);
    let (state, lease, status, eviction) = match dormancy {
        Some(Dormancy { state, lease, status, eviction }) => {
            (state, Some(lease), Some(status), Some(eviction))
        }
        None => (world.snapshot(), None, None, None),
    };

    let kubelet = Rc::new(Kubelet {
        ctx: ctx.clone(),
        client,
        config,
        pods: OnceCell::new(),
        workers: RefCell::default(),
        steady: RefCell::default(),
        images: RefCell::default(),
        volumes: Volumes::new(&idle, world.has_fast_paths()),
        world,
        idle,
        pressure,
        machine,
        node: RefCell::new(node),
        node_watch,
        addresses: Cell::new(0),
        number,
    });
    let _workers = WorkersGuard(kubelet.clone());

    ctx.spawn("lease", node::renew_lease(kubelet.clone(), was_registered, lease));
    if takes_over || feed.is_some() {
        kubelet.adopt_stored_pods(&state, takes_over, feed.is_some());
    }
    drop(state);
    if feed.is_none() {
        kubelet.start_watch();
    }

    ctx.spawn("node-status", node::report_status(kubelet.clone(), was_registered, status));
    ctx.spawn("eviction", eviction::manage(kubelet.clone(), eviction));

    // When the feed of pod changes ends, the kubelet goes on with an ordinary watch.
    if let Some(feed) = feed {
        while let Some(changes) = feed.next().await {
            for change in &changes {
                kubelet.pod_committed(change);
            }
        }
        kubelet.start_watch();
    }

    let known = kubelet.admitted();
    let pods = kubelet.pods.get().expect("the watch has begun");
    pods.informer().wait_for_sync().await;
    kubelet.forget_unlisted(known, pods);
    kubelet.volumes.listed();
    std::future::pending::<()>().await;
}

impl Kubelet {
    fn start_watch(self: &Rc<Self>) {
        let field_selector = format!("spec.nodeName={}", self.config.name).into();
        let scope = ListScope { field_selector, ..ListScope::default() };
        let informer = Informer::start(&self.ctx, &self.client, &PODS, scope);
        self.pods.get_or_init(|| informer.lister());
        let handler = self.clone();
        informer.handle(move |notification| handler.pod_changed(notification));
    }

    /// Returns whether it knows every change of its pods as soon as the change is committed.
    fn is_current(&self) -> bool {
        self.pods.get().is_none()
    }

    /// Returns whether it may leave out a pod status that the next write replaces within seconds. A real
    /// program could react to such a status.
    fn is_brief(&self) -> bool {
        self.is_current() && self.world.idle.is_allowed()
    }

    fn pod_committed(self: &Rc<Self>, change: &PodChange) {
        if let (Notification::Update(_, pod), true) = (&change.notification, change.is_own)
            && let Some(worker) = self.workers.borrow().get(pod.uid())
        {
            worker.pod.replace(pod.clone());
            return;
        }
        self.pod_changed(&change.notification);
    }

    /// Returns the pods that the node has admitted.
    fn admitted(&self) -> Vec<Value> {
        let workers = self.workers.borrow();
        let steady = self.steady.borrow();
        let admitted = workers.values().filter(|of| of.was_admitted()).map(|of| of.pod());
        admitted.chain(steady.values().cloned()).collect()
    }

    /// Handles the deletions that happened before the watch began.
    fn forget_unlisted(self: &Rc<Self>, known: Vec<Value>, pods: &Lister) {
        for pod in known {
            if pods.get(pod.namespace(), pod.name()).is_none_or(|listed| listed.uid() != pod.uid()) {
                self.pod_changed(&Notification::Delete(pod));
            }
        }
    }

    fn pod_changed(self: &Rc<Self>, notification: &Notification) {
        if let Some(gone) = notification.replaced() {
            self.pod_changed(&gone);
        }
        let pod = notification.object();
        if matches!(notification, Notification::Delete(_)) {
            // Any containers that still run are stopped immediately.
            if let Some(worker) = self.workers.borrow_mut().remove(pod.uid()) {
                worker.forget();
            }
            return self.forget_steady(pod.uid());
        }
        if self.stays_steady(pod) {
            return;
        }
        let known = self.workers.borrow().get(pod.uid()).cloned();
        match known {
            Some(worker) => worker.update(pod),
            None => self.start_worker(PodWorker::new(self, pod, false)),
        }
    }

    fn start_worker(&self, worker: Rc<PodWorker>) {
        self.workers.borrow_mut().insert(worker.pod().uid().into(), worker.clone());
        self.ctx.spawn("pod", worker.run());
    }

    /// Returns an address that no other pod of this node has had.
    fn address(&self) -> String {
        let next = self.addresses.get() + 1;
        self.addresses.set(next);
        let usual = format!("10.{}.{}.{}", 128 + self.number / 250, self.number % 250, next % 250 + 1);
        addresses::distinct(&self.world, usual)
    }

    /// Returns why the node rejects a pod, if it does.
    fn admission_rejection(&self, pod: &Value) -> Option<AdmissionRejection> {
        let under_pressure = self.pressure.refuses(pod).map(|detail| (EVICTED.to_owned(), detail));
        let admitted = self.admitted();
        let full = || {
            let reason = self.overflow(pod, &admitted)?;
            let detail = format!("Node didn't have enough resource: {}", &reason["OutOf".len()..]);
            Some((reason, detail))
        };
        let taken = || {
            // The first pod gets the port; pods that are not admitted yet hold none.
            let running = admitted.iter().filter(|other| !crate::machinery::is_pod_terminal(other));
            ports_clash(pod, running, &self.profile())
                .then(|| failed("NodePorts", Rejection::HostPort.message()))
        };
        let (reason, detail) = under_pressure.or_else(full).or_else(taken)?;
        Some(AdmissionRejection { reason, message: format!("Pod was rejected: {detail}") })
    }

    /// Returns the scheduler's filters in this kubelet's version.
    fn profile(&self) -> Profile {
        let version =
            KubernetesVersion::parse(&self.config.version).unwrap_or(KubernetesVersion::OLDEST_SUPPORTED);
        Profile { version, gate: Some(self.world.edition.clone()) }
    }

    /// Returns the resource that a pod lacks beside the running pods, if one of them has pod-level requests.
    fn pod_level_shortage(&self, pod: &Value, running: &[&Value]) -> Option<String> {
        if !running.iter().copied().chain([pod]).any(placement::has_pod_level_requests) {
            return None;
        }

        let mut free = Resources::of(&self.config.capacity);
        for other in running {
            free.subtract(&placement::requests(other));
        }

        let wanted = placement::requests(pod);
        let mut known = self.config.capacity.entries().map(|(name, _)| name.as_str());
        let lacking = known.find(|name| wanted.get(name) > free.get(name).max(0))?;
        self.profile().has(Behavior::PodLevelRequests).then(|| lacking.to_owned())
    }

    /// Returns the rejection if a pod's requests do not fit beside the running pods (`OutOfcpu` and similar).
    fn overflow(&self, pod: &Value, admitted: &[Value]) -> Option<String> {
        fn requests(pod: &Value) -> impl Iterator<Item = &Value> {
            pod["spec"]["containers"].items().iter().map(|container| &container["resources"]["requests"])
        }
        let milli = |amount: &Value| Quantity::of(amount).unwrap_or_default().milli_value();
        // Neighbours often request the same amount, which is then parsed once.
        let sum = |requests: &[&Value], name: &str| -> i64 {
            let amounts: Vec<&Value> = requests.iter().filter_map(|of| of.get(name)).collect();
            amounts
                .chunk_by(|a, b| a.same(b))
                .map(|same| milli(same[0]).saturating_mul(same.len() as i64))
                .sum()
        };
        let listed = self.pods.get().map(Lister::list);
        let is_running = |other: &&Value| {
            other.uid() != pod.uid()
                && !crate::machinery::is_pod_terminal(other)
                && (self.is_brief() || !other["status"]["startTime"].is_null())
        };
        let running: Vec<&Value> = listed.as_deref().unwrap_or(admitted).iter().filter(is_running).collect();
        let own: Vec<&Value> = requests(pod).collect();
        let others: Vec<&Value> = running.iter().copied().flat_map(requests).collect();
        for (name, capacity) in self.config.capacity.entries().filter(|(name, _)| name.as_str() != "pods") {
            let wanted = sum(&own, name.as_str());
            if wanted > 0 && sum(&others, name.as_str()) + wanted > milli(capacity) {
                return Some(format!("OutOf{name}"));
            }
        }
        if let Some(name) = self.pod_level_shortage(pod, &running) {
            return Some(format!("OutOf{name}"));
        }
        let most = Quantity::of(&self.config.capacity["pods"]).unwrap_or_default().value();
        (running.len() as i64 >= most).then(|| "OutOfpods".to_owned())
    }
}
