//! From arguments to a cluster: everything that can be wrong with them is found here, before anything starts.

use super::contents::{Contents, lacks_nodes, owners_elsewhere};
use super::{Clock, Component, UpArgs, manifests};
use crate::commands::programs::simulated_as;
use crate::commands::scenario_input::read;
use crate::failure::Failure;
use apiserver::{ServerOptions, TokenTable, User};
use controlplane::{Cluster, ClusterConfig, NodeConfig, StandIns};
use object::{GroupVersionKind, ObjectExt, Time, Value, value};
use scenario::{ScenarioFile, Settings};
use schema::{ClusterVersion, KubernetesVersion, Schema};
use sim::{Limits, LinkConfig};
use sim_server::{Authority, Kept, ServeError, StateFolder};
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use store::Snapshot;
use view::newest_time;

/// The nodes of a cluster of which nothing else was said.
const NODES_DEFAULT: usize = 3;
/// The most nodes: as many as Kubernetes supports.
const NODES_MAX: usize = 5_000;
/// How much of 10.96.0.0 services get their addresses from, as the ServiceCIDR `kubernetes` says.
const SERVICE_RANGE_PREFIX: u8 = 16;
/// The largest token file, in bytes.
const TOKEN_FILE_BYTES_MAX: u64 = 16 << 20;

/// What is to be made.
#[derive(Clone)]
pub(super) struct Plan {
    pub(super) version: KubernetesVersion,
    /// Says so if the dump's version cannot be served.
    pub(super) version_note: Option<String>,
    seed: u64,
    without: Vec<Component>,
    allow_privileged: bool,
    pub(super) authority: Authority,
    tokens: TokenTable,
    /// A token that may do everything, as far as there is one.
    pub(super) token: String,
    /// How many nodes are made; a scenario's own without it.
    nodes: Option<usize>,
    clock: Clock,
    min_request_timeout: Duration,
    scenario: Option<ScenarioFile>,
    /// What the cluster held when it was last up.
    state: Option<Snapshot>,
    /// What it is to hold when it is up for the first time.
    pub(super) contents: Contents,
    /// The stand-ins, if the manifests were exported from a cluster.
    pub(super) stand_ins: Option<Arc<StandIns>>,
}

impl Plan {
    /// Checks the arguments; gives also the folder in which the cluster is kept.
    pub(super) fn of(args: &UpArgs) -> Result<(Self, Option<StateFolder>), Failure> {
        let scenario = args.scenario.as_deref().map(read).transpose()?;
        let of_scenario = scenario.as_ref().map(|file| file.resolve(&Settings::default())).transpose();
        let of_scenario = of_scenario.map_err(|error| Failure::usage(error.to_string()))?;
        let version = args.kubernetes_version.or(of_scenario.map(|scenario| scenario.version));
        let source::Objects { objects: given, record, .. } = manifests::read(&args.manifests)?;
        let table = args.token_auth_file.as_deref().map(read_tokens).transpose()?;
        if let Some(file) = args.state.as_deref().filter(|path| path.exists() && !path.is_dir()) {
            return Err(Failure::usage(format!(
                "{}: it is a file, and --state takes a folder",
                file.display()
            )));
        }
        let opened = args.state.as_deref().map(StateFolder::open).transpose();
        let opened = opened.map_err(|error| {
            Failure::usage(error.to_string()).hint("--state takes a folder of its own for each cluster")
        })?;
        let (folder, kept) = opened.map_or((None, Kept::default()), |(folder, kept)| (Some(folder), kept));
        let internal = |error: sim_server::AuthorityError| Failure::internal(error.to_string());
        let authority = kept.authority.map_or_else(Authority::generate, Ok).map_err(internal)?;
        let (tokens, token) = match table {
            Some(table) => table,
            None => {
                let token = kept.token.map_or_else(sim_server::generate_token, Ok).map_err(internal)?;
                (TokenTable::default().with(&token, User::new("admin", &["system:masters"])), token)
            }
        };
        if let Some(folder) = &folder {
            folder.keep_access(&authority, &token).map_err(|error| Failure::usage(error.to_string()))?;
        }
        let nodes_given = given.iter().map(|given| &given.object).filter(|object| object.kind() == "Node");
        let nodes_kept = kept.state.iter().flat_map(|state| state.list("nodes", None));
        let dumped =
            ClusterVersion::of(record.as_ref().map(|record| &*record.kubernetes_version), nodes_given);
        let runs = dumped.or_else(|| ClusterVersion::of(None, nodes_kept)).filter(|_| version.is_none());
        let version =
            version.or(runs.map(ClusterVersion::nearest_supported)).unwrap_or(KubernetesVersion::V1_36);
        let version_note = runs.and_then(simulated_as);
        let mut contents = Contents::of(version, given);
        let exported_at = contents.moment().filter(|_| !args.without.contains(&Component::StandIns));
        let stand_ins =
            exported_at.map(|now| Arc::new(StandIns::learn_for_clients(&mut contents.restored, now)));
        if kept.state.is_some() {
            // A cluster that was up before holds them already, or has deleted them since.
            contents = Contents::default();
        }
        let own_nodes = match &kept.state {
            Some(state) => state.count("nodes"),
            None => contents.restored.iter().filter(|object| object.kind() == "Node").count(),
        };
        let nodes = nodes(args, own_nodes)?;
        let plan = Self {
            version,
            version_note,
            scenario,
            seed: args.seed,
            without: args.without.clone(),
            // A scenario's own pods are whatever it says.
            allow_privileged: args.allow_privileged || args.scenario.is_some(),
            authority,
            tokens,
            token,
            nodes,
            clock: args.clock,
            min_request_timeout: Duration::from_secs(args.min_request_timeout),
            state: kept.state,
            contents,
            stand_ins,
        };
        if plan.clock == Clock::Dump && plan.moment().is_none() {
            return Err(Failure::usage("--clock dump: no object says when it was read")
                .hint("give what was exported from a cluster by --manifests, or the --state of a cluster made of it"));
        }
        Ok((plan, folder))
    }

    /// Leaves etcd and an API server, to show a recorded run.
    pub(super) fn serve_only(&mut self, version: KubernetesVersion) {
        self.without =
            vec![Component::Kubelets, Component::Provisioner, Component::Scheduler, Component::Controllers];
        (self.version, self.scenario, self.nodes) = (version, None, Some(0));
        self.stand_ins = None;
    }

    /// Gives the moment that the objects tell which are there from the beginning.
    fn moment(&self) -> Option<Time> {
        match &self.state {
            Some(state) => newest_time(state.iter().map(|(_, object)| object)),
            None => self.contents.moment(),
        }
    }

    /// Gives the names of the nodes that the cluster has from the beginning; none if a scenario says it.
    pub(super) fn nodes(&self) -> Option<BTreeSet<String>> {
        let made = (1..=self.nodes?).map(|n| format!("node-{n}"));
        let kept = self.state.iter().flat_map(|state| state.list("nodes", None));
        let restored = self.contents.restored.iter().filter(|object| object.kind() == "Node");
        Some(kept.chain(restored).map(|node| node.name().to_owned()).chain(made).collect())
    }

    /// Makes the cluster.
    pub(super) fn make(self) -> Result<Cluster, ServeError> {
        // Names and uids follow from the seed: a cluster that goes on must not invent the same ones again.
        let revision = self.state.as_ref().map_or(0, Snapshot::revision);
        let seed = self.seed.wrapping_add(revision << 32);
        if let Some(file) = self.scenario.clone() {
            let made = scenario::set_up(&file, &Settings::default(), seed, |config| self.complete(config));
            return made.map_err(|error| ServeError::Make(error.to_string()));
        }
        let mut sim = sim::Config::with_seed(seed);
        // Clients outside are a network away already.
        let near = LinkConfig::latency(Duration::ZERO, Duration::ZERO);
        (sim.network.link, sim.network.loopback) = (near, near);
        let mut config = ClusterConfig::new(self.version, sim);
        (config.etcd.write_min, config.etcd.write_max) = (Duration::ZERO, Duration::ZERO);
        let stand_ins = self.complete(&mut config);
        let cluster = Cluster::new(config)?;
        if let Some(stand_ins) = stand_ins {
            cluster.start_stand_ins(stand_ins);
        }
        Ok(cluster)
    }

    /// Puts into a configuration what was asked for, and what a cluster needs that is up for months.
    fn complete(mut self, config: &mut ClusterConfig) -> Option<Arc<StandIns>> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let now = Time::from_nanos(i64::try_from(now.as_nanos()).unwrap_or(i64::MAX));
        let start = match self.clock {
            Clock::Now => {
                self.contents.move_to(now);
                now
            }
            Clock::Dump => self.moment().unwrap_or(now),
        };
        config.sim.epoch_unix_ns = start.as_nanos();
        config.sim.limits = Limits {
            time_max: Duration::MAX,
            events_max: u64::MAX,
            choice_keys_max: usize::MAX,
            choices_recorded_max: 0,
            ..Limits::default()
        };
        config.version = self.version;
        config.keeps_past = true;
        config.root_ca = Some(self.authority.certificate.as_str().into());
        config.records_events = true;
        config.api = ServerOptions {
            tokens: self.tokens,
            // Tokens of service accounts hold for as long as the cluster's certificate is known.
            token_key: self.authority.key.as_str().into(),
            // Nobody makes the accounts then, and there should be pods all the same.
            assumes_service_accounts: self.without.contains(&Component::Controllers),
            service_range_prefix: SERVICE_RANGE_PREFIX,
            allow_privileged: self.allow_privileged,
            ..ServerOptions::default()
        };
        if let Some(nodes) = self.nodes {
            let version = Schema::for_version(self.version).patch_version();
            config.nodes = (1..=nodes).map(|n| NodeConfig::new(&format!("node-{n}"), version)).collect();
        }
        for component in self.without {
            match component {
                Component::Kubelets => config.kubelets = false,
                Component::Provisioner => (config.provisioner, config.attacher) = (false, false),
                Component::Scheduler => config.schedulers = 0,
                Component::Controllers => config.controller_managers = 0,
                Component::StandIns => {}
            }
        }
        config.min_request_timeout = self.min_request_timeout;
        config.storage.installed.push(DRIVER.to_owned());
        let has_class = self.contents.to_create.iter().any(|given| given.object.kind() == "StorageClass");
        let (state, restored) = (self.state, self.contents.restored);
        let kept = state.iter().flat_map(Snapshot::iter).map(|(_, object)| object);
        let present: Vec<&Value> = kept.chain(&restored).collect();
        config.owners_elsewhere = owners_elsewhere(&present);
        if lacks_nodes(&present) {
            // It would take the pods of nodes that were not exported for those of nodes that are gone.
            config.without_controllers.push("pod-garbage-collector-controller".to_owned());
        }
        config.objects.extend(restored);
        if state.is_some() {
            // What a cluster begins with was there when it was first up.
            config.objects.clear();
        } else {
            let own = initial_objects(self.version, start, &config.objects);
            // The export of a cluster is complete, and has the classes and the endpoints that it had.
            if config.objects.is_empty() {
                config.objects.extend((config.provisioner && !has_class).then(|| default_class(start)));
                config.objects.extend(server_endpoints(start));
            }
            config.objects.extend(own);
        }
        config.state = state;
        self.stand_ins.inspect(|stand_ins| stand_ins.configure(config))
    }
}

/// The driver of the storage class that every cluster here has, unless it was given others.
const DRIVER: &str = "storage.seaworthy.dev";

/// Gives the class from which claims get their volumes that name none, under the name that it has with kind and minikube.
fn default_class(now: Time) -> Value {
    value!({
        "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass",
        "metadata": {
            "name": "standard", "uid": "00000000-0000-4000-8000-5707a9ec1a55", "creationTimestamp": now,
            "annotations": {"storageclass.kubernetes.io/is-default-class": "true"},
        },
        "provisioner": DRIVER, "reclaimPolicy": "Delete", "volumeBindingMode": "Immediate",
    })
}

/// Gives the endpoints of the service `kubernetes`, as the API server keeps them itself: its address in the network of the
/// simulated nodes.
fn server_endpoints(now: Time) -> [Value; 2] {
    const ADDRESS: &str = "10.0.255.1";
    let ports = value!([{"name": "https", "port": 6443, "protocol": "TCP"}]);
    let metadata = |label: &str, value: &str, uid: &str| {
        value!({
            "name": "kubernetes", "namespace": "default", "creationTimestamp": now, "uid": uid, "labels": {label: value},
        })
    };
    let (skips, of) = ("endpointslice.kubernetes.io/skip-mirror", "kubernetes.io/service-name");
    [
        value!({
            "apiVersion": "v1", "kind": "Endpoints",
            "metadata": metadata(skips, "true", "00000000-0000-4000-8000-00000000e001"),
            "subsets": [{"addresses": [{"ip": ADDRESS}], "ports": &ports}],
        }),
        value!({
            "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice",
            "metadata": metadata(of, "kubernetes", "00000000-0000-4000-8000-00000000e002"),
            "addressType": "IPv4", "endpoints": [{"addresses": [ADDRESS], "conditions": {"ready": true}}], "ports": &ports,
        }),
    ]
}

/// Gives what an API server of a release creates when it starts, but for what is there already.
fn initial_objects(version: KubernetesVersion, now: Time, given: &[Value]) -> Vec<Value> {
    let schema = Schema::for_version(version);
    let identity = |object: &Value| {
        let kind = GroupVersionKind::of(object).ok()?;
        schema.resource_for_kind(&kind.group, &kind.version, &kind.kind)?;
        Some((kind.group, kind.kind, object.full_name()))
    };
    let given: BTreeSet<_> = given.iter().filter_map(identity).collect();
    let is_missing = |object: &Value| identity(object).is_some_and(|identity| !given.contains(&identity));
    apiserver::initial_objects_of(version, now).into_iter().filter(is_missing).collect()
}

/// Gives how many nodes are made: those that were asked for, else some if there would be none.
fn nodes(args: &UpArgs, own: usize) -> Result<Option<usize>, Failure> {
    let has_kubelets = !args.without.contains(&Component::Kubelets);
    match args.nodes {
        Some(nodes) if nodes > NODES_MAX => {
            Err(Failure::usage(format!("--nodes {nodes}: more than {NODES_MAX}, which Kubernetes supports")))
        }
        Some(nodes) if nodes > 0 && !has_kubelets => Err(Failure::usage(format!(
            "--nodes {nodes}: a node needs its kubelet, and --without leaves those out"
        ))
        .hint("leave out --nodes and create Nodes through the API, as their kubelets do")),
        Some(nodes) => Ok(Some(nodes)),
        None if args.scenario.is_some() => Ok(None),
        None if has_kubelets && own == 0 => Ok(Some(NODES_DEFAULT)),
        None => Ok(Some(0)),
    }
}

/// Reads a token file; gives also the first token of somebody who may do everything, else the first.
fn read_tokens(file: &Path) -> Result<(TokenTable, String), Failure> {
    let refuse = |why: String| Failure::usage(format!("{}: {why}", file.display()));
    let size = std::fs::metadata(file).map_err(|error| refuse(error.to_string()))?.len();
    if size > TOKEN_FILE_BYTES_MAX {
        return Err(refuse(format!("it has {size} bytes, more than {TOKEN_FILE_BYTES_MAX}")));
    }
    let text = std::fs::read_to_string(file).map_err(|error| refuse(error.to_string()))?;
    let tokens = sim_server::parse_tokens(&text).map_err(|error| refuse(error.to_string()))?;
    let names: Vec<&str> = text.lines().filter_map(|line| line.split(',').next()).map(str::trim).collect();
    let is_admin = |token: &&&str| tokens.user(token).is_some_and(|user| user.is_in("system:masters"));
    let token = names.iter().find(is_admin).or_else(|| names.iter().find(|name| !name.is_empty()));
    let token = token.map_or(String::new(), ToString::to_string);
    Ok((tokens, token))
}
