//! Cluster configuration, the startup of its processes, and the handle that scenarios and tests use.

mod start;

use crate::bugs::Mutants;
use crate::constants::{
    CONTROLLER_MANAGER_PORT, KCM_BURST, KCM_QPS, MIN_REQUEST_TIMEOUT, RENEW_DEADLINE, SERVER_POLL,
};
use crate::controllers::{self, ControllerContext};
use crate::dataplane::{self, DataPlaneConfig, Role};
use crate::edition::Correction;
use crate::etcd::{self, EtcdTimes};
use crate::faults::{Fault, FaultId};
use crate::feature_gates::FeatureGates;
use crate::gateway::Gateway;
use crate::http_client::HttpClient;
use crate::kinds::NAMESPACES;
use crate::kubelet::{self, NodeConfig};
use crate::machinery::{Client, Election, LeaderElector, Transport};
use crate::observed_behaviour::infer_behaviours;
use crate::program::{ComponentOptions, Hosting, Program, ProgramContext, Programs};
use crate::provisioner::StorageConfig;
use crate::scheduler;
use crate::world::{PortGuard, World};
use apiserver::{ServerOptions, StorageLocator};
use object::{ObjectExt, Text, Time, Value, value};
use schema::KubernetesVersion;
use sim::{Control, Ctx, Instant, Sim};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use store::Snapshot;

/// The configuration of a simulated cluster.
#[derive(Clone)]
pub struct ClusterConfig {
    /// The simulation kernel's settings, including the seed.
    pub sim: sim::Config,
    /// The Kubernetes version of all components.
    pub version: KubernetesVersion,
    /// The flags of the API servers.
    pub api: ServerOptions,
    /// Whether watches can start from any resourceVersion since the API servers started, as on real ones.
    /// Simulated controllers do not need this because they list first.
    pub keeps_past: bool,
    /// The minimum duration of a watch without a timeout; the maximum is twice this
    /// (`--min-request-timeout`).
    pub min_request_timeout: Duration,
    /// Feature gates that differ from the version's defaults.
    pub gates: BTreeMap<String, bool>,
    /// The number of API servers.
    pub apiservers: usize,
    /// Whether to run an extra API server, which only clients that are redirected to it use.
    pub spare_apiserver: bool,
    /// The CPU cost of operations; `None` if they take no time.
    pub costs: Option<crate::Costs>,
    /// The enabled bugs, see [`crate::BUGS`].
    pub bugs: BTreeSet<String>,
    /// Overrides `version` for the first API servers, as in the middle of an upgrade.
    pub api_versions: Vec<KubernetesVersion>,
    /// The number of controller managers. They use leader election if there are several or `leader_elect` is
    /// set.
    pub controller_managers: usize,
    /// The number of schedulers. They use leader election if there are several.
    pub schedulers: usize,
    /// Whether a single controller manager uses leader election.
    pub leader_elect: bool,
    /// The controllers that run, by name; `None` for all.
    pub controllers: Option<Vec<String>>,
    /// Controllers that do not run, by name.
    pub without_controllers: Vec<String>,
    /// The nodes to create, each with a kubelet.
    pub nodes: Vec<NodeConfig>,
    /// Whether kubelets run, both for `nodes` and for the Nodes in `objects`.
    pub kubelets: bool,
    /// Whether PVCs are provisioned dynamically.
    pub provisioner: bool,
    /// Whether the CSI attachers run.
    pub attacher: bool,
    /// How volumes are provisioned and attached.
    pub storage: StorageConfig,
    /// Whether a volume that an unready node still uses is force-detached after six minutes
    /// (`--disable-force-detach-on-timeout` turns it off).
    pub force_detach: bool,
    /// Whether components record Events. This adds writes that no controller reads.
    pub records_events: bool,
    /// The CA certificate, in PEM, to publish in every namespace, if any.
    pub root_ca: Option<Text>,
    /// The latency of etcd.
    pub etcd: EtcdTimes,
    /// The initial contents of etcd, as when a cluster is restarted.
    pub state: Option<Snapshot>,
    /// Objects that exist from the start, as after a restore.
    pub objects: Vec<Value>,
    /// UIDs of owners that are missing because only part of a cluster was restored. Their dependents are not
    /// garbage-collected.
    pub owners_elsewhere: BTreeSet<Text>,
    /// Which data plane components run.
    pub data_plane: DataPlaneConfig,
    /// The processes that are real programs instead of simulated components.
    pub programs: Programs,
    /// Whether idle nodes skip their heartbeats. Only for clusters without external clients.
    pub nodes_rest: bool,
    /// Deliberate defects in the simulated controllers.
    pub mutants: Mutants,
}

impl ClusterConfig {
    /// Returns a configuration with one instance of each component and the defaults of a version.
    pub fn new(version: KubernetesVersion, sim: sim::Config) -> Self {
        Self {
            sim,
            version,
            api: ServerOptions::for_models(),
            keeps_past: false,
            min_request_timeout: MIN_REQUEST_TIMEOUT,
            gates: BTreeMap::new(),
            apiservers: 1,
            spare_apiserver: false,
            costs: None,
            bugs: BTreeSet::new(),
            api_versions: Vec::new(),
            controller_managers: 1,
            schedulers: 1,
            leader_elect: false,
            controllers: None,
            without_controllers: Vec::new(),
            nodes: Vec::new(),
            kubelets: true,
            provisioner: true,
            attacher: true,
            storage: StorageConfig::default(),
            force_detach: true,
            records_events: false,
            root_ca: None,
            etcd: EtcdTimes::default(),
            state: None,
            objects: Vec::new(),
            owners_elsewhere: BTreeSet::new(),
            data_plane: DataPlaneConfig::default(),
            programs: Programs::default(),
            nodes_rest: false,
            mutants: Mutants::default(),
        }
    }
}

/// A running cluster.
pub struct Cluster {
    /// The simulation kernel.
    pub sim: Sim,
    /// The state outside the simulated processes.
    pub world: Rc<World>,
    pub(crate) servers: Rc<[String]>,
    pub(crate) storage: StorageConfig,
    has_node_proxies: bool,
    /// The nodes that have kubelets. A node's index determines its pod addresses.
    pub(crate) nodes: Vec<Text>,
}

/// Why a cluster could not be created.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum ClusterError {
    /// A feature gate does not exist.
    #[error(transparent)]
    Gate(#[from] crate::feature_gates::UnknownGate),
    /// A controller does not exist.
    #[error("unknown controller {name:?}; expected one of: {}", known.join(", "))]
    Controller { name: String, known: Vec<&'static str> },
    /// A program has the name of a built-in process.
    #[error("{0} is the name of a cluster process; give the component another name")]
    Taken(String),
    #[error(
        "topology.apiserverOf: unknown process {0:?}; expected a client, or a name such as kube-controller-manager-0"
    )]
    UnknownPinned(String),
    #[error("{object} cannot be loaded: no resource of {api_version} has this kind")]
    UnknownKind { object: String, api_version: String },
    #[error("{object} cannot be loaded: {source}")]
    NotStored { object: String, source: Box<store::CommitError> },
}

// `CommitError` does not derive `Eq`, but its equality is reflexive: objects compare floats bit by bit.
impl Eq for ClusterError {}

/// How often a simulated user polls for the API server to be up.
const READY_POLL: Duration = Duration::from_millis(100);
/// The namespaces that a real API server creates at startup.
pub const SYSTEM_NAMESPACES: &[&str] = &["default", "kube-node-lease", "kube-public", "kube-system"];

impl Cluster {
    /// Creates the cluster's processes. Nothing runs until the kernel does.
    pub fn new(config: ClusterConfig) -> Result<Self, ClusterError> {
        let cluster = Self::with_healthy_containers(config)?;
        for (target, behaviour) in infer_behaviours(cluster.world.snapshot().list("pods", None)) {
            cluster.world.behaviours.borrow_mut().add(target, behaviour);
        }
        Ok(cluster)
    }

    /// Starts a program as a process.
    fn spawn_program(
        &self,
        name: &str,
        program: Arc<dyn Program>,
        options: ComponentOptions,
        hosting: Hosting,
    ) {
        let world = self.world.clone();
        let servers = self.servers.clone();
        self.sim.spawn_process(name, move |ctx| {
            let client = HttpClient::new(servers.clone());
            let place = ProgramContext {
                client,
                world: world.clone(),
                options: options.clone(),
                hosting: hosting.clone(),
                container: None,
            };
            let program = program.clone();
            async move {
                if !place.hosting.start_at.is_zero() {
                    ctx.sleep_until(Instant::START + place.hosting.start_at).await;
                }
                place.begin(&ctx);
                ctx.spawn("http2-connection", place.client.clone().keep_connected(ctx.clone()));
                program.run(ctx, place).await;
            }
        });
    }

    /// Adds a node, whose kubelet registers the Node object.
    ///
    /// # Panics
    /// If a node of that name exists or has existed.
    pub fn add_node(&mut self, node: NodeConfig) {
        let index = self.nodes.len();
        self.nodes.push(node.name.clone());
        self.node_starter().start(self.sim.control(), node, index);
    }

    pub(crate) fn node_starter(&self) -> NodeStarter {
        NodeStarter {
            world: self.world.clone(),
            servers: self.servers.clone(),
            has_proxy: self.has_node_proxies,
        }
    }

    /// Activates an API fault.
    pub fn fault(&self, fault: Fault) -> FaultId {
        if matches!(&*fault.target().resource, "*" | "pods") {
            self.world.idle.require_watches(&[&fault.target().client]);
        }
        let state = self.world.snapshot();
        self.world.faults.borrow_mut().add(fault, state)
    }

    /// Starts a process that acts as a user of the API.
    pub fn user<F, Fut>(&mut self, name: &str, script: F)
    where
        F: Fn(Ctx, Rc<Client>) -> Fut + 'static,
        Fut: Future<Output = ()> + 'static,
    {
        let servers = self.servers.clone();
        let agent = name.to_owned();
        let script = Rc::new(script);
        self.sim.spawn_process(name, move |ctx| {
            let transport = Transport::new(&ctx, &servers);
            let client = Client::new(&ctx, &transport, &agent, 50.0, 300.0);
            let script = script.clone();
            async move {
                // A user waits for the cluster to be up before the first command.
                while client.get(&NAMESPACES, "", "default").await.is_err() {
                    ctx.sleep(READY_POLL).await;
                }
                script(ctx, client).await;
            }
        });
    }

    /// Replaces the state of a zero-latency cluster with a recorded one, freezes its clock and makes it
    /// read-only.
    pub fn show(&mut self, state: Snapshot, now: Time) {
        let control = self.sim.control().clone();
        self.world.is_recording.set(true);
        for server in self.servers.iter().filter_map(|name| control.find(name)) {
            control.set_drift_ppm(server, -1_000_000);
            control.jump_wall(server, now.as_nanos() - control.wall(server));
        }
        etcd::show(&control, state);
        // The caller sees a fatal outcome again when it next runs the simulation.
        let _ = self.sim.run_until(control.now());
    }

    /// Creates an entry point for clients outside the simulation.
    pub fn gateway(&self) -> Gateway {
        Gateway::new(self.sim.control().clone(), self.servers.clone())
    }

    /// Returns the names of the nodes that have kubelets.
    pub fn nodes(&self) -> &[Text] {
        &self.nodes
    }

    /// Returns the names of the API servers' processes.
    pub fn servers(&self) -> &[String] {
        &self.servers
    }
}

/// Starts the processes of a node, also while the simulation runs.
#[derive(Clone)]
pub(crate) struct NodeStarter {
    world: Rc<World>,
    servers: Rc<[String]>,
    has_proxy: bool,
}

impl NodeStarter {
    /// `index` determines the addresses of the node's pods.
    fn start(&self, control: &Control, node: NodeConfig, index: usize) {
        let Self { world, servers, has_proxy } = self.clone();
        let number = u32::try_from(index).expect("fewer nodes than addresses");
        if has_proxy {
            spawn_agent(control, &world, &servers, Role::Proxy(node.name.clone()));
        }

        control.spawn_process(&format!("kubelet-{}", node.name), move |ctx| {
            let transport = Transport::new(&ctx, &servers);
            kubelet::run(ctx, world.clone(), transport, node.clone(), number)
        });
    }

    /// Starts the kubelet of an existing Node.
    pub(crate) fn adopt(&self, control: &Control, node: &Value, index: usize) {
        self.start(control, adopt_node(node), index);
    }
}

fn spawn_agent(control: &Control, world: &Rc<World>, servers: &Rc<[String]>, role: Role) {
    let world = world.clone();
    let servers = servers.clone();
    control.spawn_process(&role.process(), move |ctx| {
        let transport = Transport::new(&ctx, &servers);
        dataplane::run(ctx, world.clone(), transport, role.clone())
    });
}

/// Returns the kubelet configuration for an existing Node.
fn adopt_node(node: &Value) -> NodeConfig {
    let version = node["status"]["nodeInfo"]["kubeletVersion"].str();
    // The cause of a pressure or NotReady condition is unknown, so the condition persists.
    let unhealthy =
        [("MemoryPressure", "True"), ("DiskPressure", "True"), ("PIDPressure", "True"), ("Ready", "False")];
    let unhealthy = unhealthy.into_iter().filter(|(kind, status)| node.condition(kind)["status"] == *status);
    NodeConfig {
        capacity: node["status"]["allocatable"].clone(),
        labels: node.labels().clone(),
        conditions: unhealthy.map(|(kind, _)| kind.into()).collect(),
        status: Some(node["status"].clone()).filter(|status| !status["addresses"].is_empty()),
        ..NodeConfig::new(node.name(), version)
    }
}

/// Writes the initial objects to etcd's disk, as a restore does.
fn load(world: &World, api: &apiserver::Server, objects: &[Value], now: Time) -> Result<(), ClusterError> {
    let mut disk = world.disk.borrow_mut();
    let held = disk.snapshot();
    let given = |name: &str| {
        held.get("namespaces", "", name).is_some()
            || objects.iter().any(|o| o.kind() == "Namespace" && o.name() == name)
    };
    let system = SYSTEM_NAMESPACES.iter().filter(|name| !given(name)).map(|name| {
        value!({
            "apiVersion": "v1", "kind": "Namespace",
            "metadata": {"name": *name, "labels": {"kubernetes.io/metadata.name": *name}, "creationTimestamp": now,
                "uid": format!("00000000-0000-4000-8000-{:012x}", name.len())},
            "spec": {"finalizers": ["kubernetes"]}, "status": {"phase": "Active"},
        })
    });
    let exports = StorageLocator::of(api.schema(), objects);
    for object in system.chain(objects.iter().cloned()) {
        let describe = || format!("{} {}", object.kind(), object.full_name());
        let (resource, stored) = exports.place(&object).ok_or_else(|| ClusterError::UnknownKind {
            object: describe(),
            api_version: object.api_version().to_owned(),
        })?;
        // A dump may hold an object once for each group or version in which it is served.
        let known = disk.current().get(&resource, object.namespace(), object.name());
        if known.is_some_and(|known| !known.uid().is_empty() && known.uid() == object.uid()) {
            continue;
        }
        let transaction = store::Transaction::create(&resource, stored);
        disk.commit(transaction)
            .map_err(|source| ClusterError::NotStored { object: describe(), source: Box::new(source) })?;
    }
    Ok(())
}

/// Waits until this process is the leader, if leader election is enabled.
async fn lead(ctx: &Ctx, transport: &Rc<Transport>, lease: &str, elect: bool) -> Option<LeaderElector> {
    if !elect {
        return None;
    }
    let agent = format!("{}/leader-election", ctx.process_name());
    let client = Client::with_timeout(ctx, transport, &agent, (KCM_QPS, KCM_BURST), RENEW_DEADLINE / 2);
    let election = Election { lease: lease.into(), identity: (*ctx.process_name()).into() };
    let mut elector = LeaderElector::new(ctx, &client, election);
    elector.acquire().await;
    Some(elector)
}

async fn run_scheduler(
    ctx: Ctx,
    servers: Rc<[String]>,
    (version, gates): (KubernetesVersion, Rc<FeatureGates>),
    elect: bool,
    _health: PortGuard,
) {
    let transport = Transport::new(&ctx, &servers);
    let starting =
        scheduler::start(ctx.clone(), transport.clone(), version, gates.enabled("WatchListClient"));
    let leading = lead(&ctx, &transport, "kube-scheduler", elect);

    // A standby keeps its caches filled, and takes over with whatever they hold (`cmd/kube-scheduler/app/server.go`).
    let elector = if elect && ctx.world::<World>().edition.applies(Correction::StandbyInformers) {
        let scheduling = starting.await;
        let elector = leading.await;
        ctx.spawn("scheduler", scheduling);
        elector
    } else {
        let elector = leading.await;
        ctx.spawn("scheduler", async move { starting.await.await });
        elector
    };

    match elector {
        // A leader that loses its lease exits immediately, abandoning its work.
        Some(mut elector) => elector.renew().await,
        None => std::future::pending().await,
    }
}

/// Waits until the API server responds (`app.WaitForAPIServer` of `k8s.io/controller-manager`). Otherwise the
/// first lists of controllers would fail and trigger a backoff.
async fn wait_for_server(ctx: &Ctx, transport: &Rc<Transport>) {
    let agent = format!("{}/shared-informers", ctx.process_name());
    let client = Client::new(ctx, transport, &agent, KCM_QPS, KCM_BURST);
    while client.get(&NAMESPACES, "", "default").await.is_err() {
        ctx.sleep(SERVER_POLL).await;
    }
}

#[derive(Clone)]
struct ControllerManager {
    world: Rc<World>,
    servers: Rc<[String]>,
    version: KubernetesVersion,
    gates: Rc<FeatureGates>,
    wanted: Option<Vec<String>>,
    without: Vec<String>,
    elect: bool,
    mutants: Mutants,
    force_detach: bool,
    root_ca: Option<Text>,
}

impl ControllerManager {
    async fn run(self, ctx: Ctx) {
        let _health = self.world.listen(CONTROLLER_MANAGER_PORT);
        let transport = Transport::new(&ctx, &self.servers);
        let elector = lead(&ctx, &transport, "kube-controller-manager", self.elect).await;
        wait_for_server(&ctx, &transport).await;
        let context =
            ControllerContext::new(&ctx, &self.world, &transport, (self.version, &self.gates), self.mutants)
                .with_force_detach(self.force_detach)
                .with_root_ca(self.root_ca.clone());
        for controller in controllers::all() {
            let is_named = |names: &Vec<String>| names.iter().any(|name| name == controller.name);
            if self.wanted.as_ref().is_none_or(is_named) && !is_named(&self.without) {
                ctx.spawn(controller.name, (controller.run)(context.clone()));
            }
        }
        context.start_informers().await;
        match elector {
            // A leader that loses its lease exits immediately, abandoning its work.
            Some(mut elector) => elector.renew().await,
            None => std::future::pending().await,
        }
    }
}
