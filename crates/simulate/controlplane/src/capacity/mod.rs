//! The capacity of a control plane: CPU time by object size, memory, concurrency and etcd's database size.
//!
//! [`Capacity`] refines [`Costs`]. It is off unless [`Cluster::limit_capacity`] is called, so other runs keep their traces.
//! The load balancer does not check an API server's readiness.

mod database;
mod log;
mod memory;
mod population;

pub(crate) use log::{Account, Stopwatch};
pub use log::{LoadLog, Measure, RequestStats};
pub use population::Population;

use crate::hashed::Map;
use crate::{Cluster, Costs, World};
use apiserver::User;
use database::Database;
use object::{CollectMap, Text, json};
use sim::Instant;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;
use store::Snapshot;

/// The number of objects from which the average size of a resource is estimated, and how long the estimate is used.
const SIZE_SAMPLES: usize = 50;
const SIZE_LIFETIME: Duration = Duration::from_secs(30);
/// The cluster of a run has been running before. So its kubelets start evenly over one period of their heartbeats, or
/// sooner if they are few, and their registration costs nothing.
const KUBELET_SPREAD: Duration = Duration::from_secs(10);
const KUBELET_GAP_MAX: Duration = Duration::from_millis(20);
const REGISTRATION_TIME: Duration = Duration::from_secs(12);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Capacity {
    pub server: ServerCapacity,
    pub etcd: EtcdCapacity,
    /// By resource with its group.
    pub objects: BTreeMap<String, Population>,
    /// The client whose relists cost nothing, in a run that tests whether they cause an overload.
    pub free_relists: Option<String>,
    /// The client whose lists never fall back to etcd, in such a run.
    pub free_fallbacks: Option<String>,
}

/// The CPU times, on one core, and the limits of each API server. Sizes are those of an object's JSON.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerCapacity {
    /// Accepting a TLS connection.
    pub connection: Duration,
    /// Reading and authenticating a request. It is the part of [`Costs::request`] that a rejected request also costs.
    pub reject: Duration,
    /// What a write costs more than a read.
    pub write: Duration,
    pub write_per_kib: Duration,
    /// Encoding an object of a response.
    pub encode_per_kib: Duration,
    /// Decoding an object from etcd.
    pub decode_per_kib: Duration,
    /// Comparing one object with the selectors of a list.
    pub scan: Duration,
    /// Sending one event to one watcher.
    pub watch_event: Duration,
    pub watch_event_per_kib: Duration,
    /// Comparing one event with the selectors of a watcher that they do not match.
    pub watch_filter: Duration,
    /// The bytes of one open watch.
    pub watch_memory: u64,
    /// The time to encode an object in protobuf and the size of the result, in percent of those for JSON.
    pub protobuf_time_percent: u32,
    pub protobuf_size_percent: u32,
    /// The bytes at which the process is OOM-killed.
    pub memory: Option<u64>,
    /// The time from a restart until the process listens.
    pub startup: Duration,
    /// `--enable-priority-and-fairness`
    pub priority_and_fairness: bool,
    /// `--max-requests-inflight` and `--max-mutating-requests-inflight`
    pub reads_max: u32,
    pub writes_max: u32,
}

/// The CPU times of requests are rounded from `seaworthy calibrate` with kube-apiserver 1.34.3.
impl Default for ServerCapacity {
    fn default() -> Self {
        let micros = Duration::from_micros;
        Self {
            connection: micros(2_000),
            reject: micros(270),
            write: micros(630),
            write_per_kib: micros(480),
            encode_per_kib: micros(12),
            decode_per_kib: micros(12),
            scan: micros(1),
            watch_event: micros(45),
            watch_event_per_kib: micros(1),
            watch_filter: micros(6),
            watch_memory: 32 << 10,
            protobuf_time_percent: 38,
            protobuf_size_percent: 70,
            memory: None,
            startup: Duration::from_secs(10),
            priority_and_fairness: true,
            reads_max: 400,
            writes_max: 200,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EtcdCapacity {
    /// `--quota-backend-bytes`
    pub quota: u64,
    /// Reading for a list. Such reads are sequential, and do not delay writes.
    pub read_per_kib: Duration,
    /// How long each compacted revision delays writes.
    pub compaction: Duration,
    /// The period of defragmentation, if there is any.
    pub defragment_every: Option<Duration>,
    /// How long a defragmentation blocks etcd, for each GiB in use.
    pub defragment_per_gib: Duration,
}

impl Default for EtcdCapacity {
    fn default() -> Self {
        Self {
            quota: 2 << 30,
            read_per_kib: Duration::from_micros(2),
            compaction: Duration::from_micros(5),
            defragment_every: None,
            defragment_per_gib: Duration::from_secs(10),
        }
    }
}

/// The encoding of the objects in a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Encoding {
    Json,
    Protobuf,
}

impl Encoding {
    /// Returns the time to encode what takes `json` in JSON.
    pub(crate) fn time(self, server: &ServerCapacity, json: Duration) -> Duration {
        match self {
            Self::Json => json,
            Self::Protobuf => times(json, server.protobuf_time_percent.into()) / 100,
        }
    }

    /// Returns the size of what has `json` bytes in JSON.
    pub(crate) fn bytes(self, server: &ServerCapacity, json: u64) -> u64 {
        match self {
            Self::Json => json,
            Self::Protobuf => json * u64::from(server.protobuf_size_percent) / 100,
        }
    }
}

impl Capacity {
    /// Returns the defaults of [`Costs`] that fit the defaults of this model.
    pub fn default_costs() -> Costs {
        let [request, object, client_event] = [550, 24, 100].map(Duration::from_micros);
        Costs { request, object, client_event, ..Costs::default() }
    }
}

/// Returns the cost of some bytes.
pub(crate) fn per_kib(cost: Duration, bytes: u64) -> Duration {
    times(cost, bytes) / 1024
}

pub(crate) fn times(cost: Duration, count: u64) -> Duration {
    Duration::from_nanos(u64::try_from(cost.as_nanos() * u128::from(count)).unwrap_or(u64::MAX))
}

/// What the API servers know about the clients of one process.
#[derive(Debug)]
pub(crate) struct Identity {
    /// The name in reports. All kubelets share one.
    pub label: Text,
    /// The user that FlowSchemas match.
    pub user: User,
    /// The `timeout` parameter of its requests.
    pub timeout: Option<Duration>,
    /// Whether it ignores the objects of lists and watches, so that they need not be sent.
    pub discards: bool,
    /// Whether it accepts protobuf, as Kubernetes's own components do.
    pub protobuf: bool,
}

/// The state of the capacity model that outlives processes.
pub(crate) struct CapacityModel {
    pub capacity: Capacity,
    pub costs: Costs,
    pub log: RefCell<LoadLog>,
    pub database: RefCell<Database>,
    /// For each API server, the time of its last OOM kill and the delay of the next restart.
    pub kills: RefCell<BTreeMap<String, (Instant, Duration)>>,
    /// The number of kubelets at the start.
    kubelets: u32,
    identities: RefCell<Map<Text, Rc<Identity>>>,
    sizes: RefCell<Map<Text, (Instant, u64)>>,
}

impl CapacityModel {
    /// Returns when the kubelet with this number starts first.
    pub(crate) fn kubelet_start(&self, number: u32) -> Instant {
        Instant::START + (KUBELET_SPREAD / self.kubelets.max(1)).min(KUBELET_GAP_MAX) * number
    }

    pub(crate) fn is_registering(&self, process: &str, now: Instant) -> bool {
        now.elapsed() < REGISTRATION_TIME && &*self.identity(process).label == "kubelets"
    }

    /// Returns the identity of a process. `NAME/PART` has that of `NAME`.
    pub(crate) fn identity(&self, process: &str) -> Rc<Identity> {
        let name = process.split('/').next().unwrap_or_default();
        if let Some(known) = self.identities.borrow().get(name) {
            return known.clone();
        }
        let node = name.strip_prefix("kubelet-");
        let component = crate::Component::of(name);
        let (label, user) = match (node, component) {
            (Some(node), _) => ("kubelets", User::new(&format!("system:node:{node}"), &["system:nodes"])),
            (None, Some(component)) => {
                (component.name(), User::new(&format!("system:{}", component.name()), &[]))
            }
            (None, None) => (name, User::new(name, &[])),
        };

        let protobuf = node.is_some() || component.is_some();
        self.introduce(name, Identity { label: label.into(), user, timeout: None, discards: false, protobuf })
    }

    pub(crate) fn introduce(&self, process: &str, identity: Identity) -> Rc<Identity> {
        let identity = Rc::new(Identity { user: identity.user.authenticated(), ..identity });
        self.identities.borrow_mut().insert(process.into(), identity.clone());
        identity
    }

    /// Returns the time that a process needs to put one event into the store of its informer.
    pub(crate) fn informer_event(&self, process: &str, resource: &str) -> Duration {
        let is_controller = crate::Component::of(process) == Some(crate::Component::ControllerManager);
        let population = self.capacity.objects.get(resource).filter(|_| is_controller);
        population.and_then(|it| it.controller_event).unwrap_or(self.costs.client_event)
    }

    pub(crate) fn background(&self, resource: &str) -> u64 {
        self.capacity.objects.get(resource).map_or(0, |population| population.background)
    }

    /// Returns the number of objects of a resource, including background objects.
    pub(crate) fn count(&self, resource: &str, state: &Snapshot) -> u64 {
        state.count(resource) as u64 + self.background(resource)
    }

    /// Returns the average bytes of an object.
    pub(crate) fn size(&self, resource: &str, state: &Snapshot, now: Instant) -> u64 {
        if let Some(size) = self.capacity.objects.get(resource).and_then(|population| population.size) {
            return size;
        }
        let mut sizes = self.sizes.borrow_mut();
        if let Some((_, size)) = sizes.get(resource).filter(|(until, _)| now < *until) {
            return *size;
        }
        let samples = state.list(resource, None).step_by(state.count(resource).div_ceil(SIZE_SAMPLES).max(1));
        let samples: Vec<usize> = samples.map(|object| json::to_string(object).len()).collect();
        let Some(size) = samples.iter().sum::<usize>().checked_div(samples.len()) else { return 0 };
        sizes.insert(resource.into(), (now + SIZE_LIFETIME, size as u64));
        size as u64
    }

    /// Returns the bytes of each resource that has objects.
    pub(crate) fn bytes(&self, state: &Snapshot, now: Instant) -> BTreeMap<String, u64> {
        let resources =
            state.resources().map(ToString::to_string).chain(self.capacity.objects.keys().cloned());
        let with_bytes = |resource: String| {
            let bytes = self.count(&resource, state) * self.size(&resource, state, now);
            (resource, bytes)
        };
        resources.map(with_bytes).collect_map()
    }
}

impl Cluster {
    /// Turns the capacity model on. Call it before the kernel runs.
    pub fn limit_capacity(&self, capacity: Capacity) {
        let world = &self.world;
        let kubelets = self.nodes.len() as u32;
        let costs = world.work.costs.get().unwrap_or_else(Capacity::default_costs);
        world.work.costs.set(Some(costs));
        world.holds.caches_everything.set(true);
        let (log, database, kills, identities, sizes) = Default::default();
        let model = CapacityModel { capacity, costs, log, database, kills, kubelets, identities, sizes };
        world.capacity.get_or_init(|| Rc::new(model));
        for process in [crate::provisioner::NAME, crate::attacher::NAME] {
            world.run_as(process, service_account("kube-system", process));
        }
    }
}

impl World {
    /// Sets the user by which FlowSchemas match the requests of a process.
    pub fn run_as(&self, process: &str, user: User) {
        if let Some(model) = self.capacity.get() {
            let label = process.into();
            let identity = Identity { label, user, timeout: None, discards: false, protobuf: false };
            model.introduce(process, identity);
        }
    }

    /// Returns what the capacity model has recorded; `None` if it is off.
    pub fn load_log(&self) -> Option<std::cell::Ref<'_, LoadLog>> {
        self.capacity.get().map(|model| model.log.borrow())
    }
}

/// Returns the user of a ServiceAccount.
pub fn service_account(namespace: &str, name: &str) -> User {
    let groups = ["system:serviceaccounts", &format!("system:serviceaccounts:{namespace}")];
    User::new(&format!("system:serviceaccount:{namespace}:{name}"), &groups)
}
