//! Validates the inputs of `seaworthy up` before anything starts, and builds the cluster from them.

mod default_objects;
mod manifests;

pub use manifests::Manifests;

use crate::authority::{AuthorityError, CertificateAuthority};
use crate::server::ServeError;
use crate::state::{SavedState, StateDirectory, StateError};
use crate::tokens::{TokenFileError, generate_token, read_tokens};
use apiserver::{ServerOptions, TokenTable, User};
use controlplane::{Cluster, ClusterConfig, NodeConfig, StandIns};
use default_objects::{DRIVER, csi_driver, default_class, initial_objects, server_endpoints, set_cluster_id};
use manifests::{lacks_nodes, owners_elsewhere};
use object::{ObjectExt, Time, Value};
use scenario::{ScenarioError, ScenarioFile, Settings};
use schema::{ClusterVersion, KubernetesVersion, Schema};
use sim::{Limits, LinkConfig};
use source::{Environment, LoadProblem, Objects, RepositoryOptions, SourceError};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use store::Snapshot;
use view::newest_time;

/// The default number of nodes.
const NODES_DEFAULT: usize = 3;
/// The largest cluster that Kubernetes supports.
const NODES_MAX: usize = 5_000;
/// The prefix length of the Service range at 10.96.0.0, as in the ServiceCIDR `kubernetes`.
const SERVICE_RANGE_PREFIX: u8 = 16;

/// The inputs of `seaworthy up`.
#[derive(Clone, Default)]
pub struct ClusterSpec {
    /// Defaults to the version of the scenario, the manifests or the saved state.
    pub version: Option<KubernetesVersion>,
    pub scenario: Option<ScenarioFile>,
    /// Files and directories with manifests or exported objects.
    pub manifests: Vec<PathBuf>,
    pub repository: RepositoryOptions,
    /// A `--token-auth-file`. Without one, an admin token is generated.
    pub token_file: Option<PathBuf>,
    pub state_directory: Option<PathBuf>,
    /// The number of nodes to create.
    pub nodes: Option<usize>,
    pub without: OmittedComponents,
    pub allow_privileged: bool,
    /// Whether the clock starts at the time of the dump. Otherwise it starts now, and timestamps are shifted to match.
    pub starts_at_dump_time: bool,
    pub min_request_timeout: Duration,
    pub seed: u64,
}

/// The components that do not run.
#[derive(Clone, Copy, Debug, Default)]
pub struct OmittedComponents {
    pub kubelets: bool,
    /// The CSI provisioner and attacher.
    pub provisioner: bool,
    pub scheduler: bool,
    pub controllers: bool,
    pub stand_ins: bool,
}

/// Why a [`ClusterSpec`] cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum PlanError {
    #[error(transparent)]
    Scenario(#[from] ScenarioError),
    #[error(transparent)]
    Source(#[from] SourceError),
    /// Some manifests are invalid: the first problem, and the number of further ones.
    #[error("{first}")]
    Manifests { first: Box<LoadProblem>, more: usize },
    #[error("cannot render {unit}: {reason}")]
    Unrendered { unit: String, reason: String },
    #[error("{}: {source}", path.display())]
    TokenFile { path: PathBuf, source: TokenFileError },
    #[error("{} is a file, but --state requires a directory", .0.display())]
    StateIsFile(PathBuf),
    #[error(transparent)]
    OpenState(StateError),
    #[error(transparent)]
    SaveCredentials(StateError),
    #[error(transparent)]
    Authority(#[from] AuthorityError),
    #[error("--nodes {0}: Kubernetes supports at most {NODES_MAX} nodes")]
    TooManyNodes(usize),
    #[error("--nodes {0} cannot be combined with --without kubelets, because each node needs a kubelet")]
    NodesWithoutKubelets(usize),
    #[error("`--clock dump` cannot set the simulated clock, because no exported object has a timestamp")]
    NoDumpTime,
}

/// A validated [`ClusterSpec`] with everything that it refers to loaded.
#[derive(Clone)]
pub struct ClusterPlan {
    pub version: KubernetesVersion,
    /// The version that the dump or the saved state shows, if `version` was derived from it.
    pub detected_version: Option<ClusterVersion>,
    seed: u64,
    without: OmittedComponents,
    allow_privileged: bool,
    pub authority: CertificateAuthority,
    tokens: TokenTable,
    /// An admin token, or any token if the token file has no admin.
    pub token: String,
    /// The number of nodes to create; none to use the scenario's.
    nodes: Option<usize>,
    starts_at_dump_time: bool,
    min_request_timeout: Duration,
    scenario: Option<ScenarioFile>,
    /// The saved state of an earlier start.
    state: Option<Snapshot>,
    /// The objects for the first start.
    pub manifests: Manifests,
    /// The stand-ins, if the manifests were exported from a cluster.
    pub stand_ins: Option<Arc<StandIns>>,
}

impl ClusterPlan {
    /// Validates and loads the inputs. Also returns the opened state directory, if any.
    pub fn new(spec: &ClusterSpec) -> Result<(Self, Option<StateDirectory>), PlanError> {
        let scenario = spec.scenario.clone();
        let of_scenario = scenario.as_ref().map(|file| file.resolve(&Settings::default())).transpose()?;
        let version = spec.version.or(of_scenario.map(|scenario| scenario.version));

        let environment = Environment::one(&spec.manifests, &spec.repository, None)?;
        let Objects { objects: given, record, caveats, .. } =
            if spec.manifests.is_empty() { Objects::default() } else { read_manifests(&environment)? };
        let table = spec.token_file.as_ref().map(|path| {
            read_tokens(path).map_err(|source| PlanError::TokenFile { path: path.clone(), source })
        });
        let table = table.transpose()?;

        if let Some(file) = spec.state_directory.as_ref().filter(|path| path.exists() && !path.is_dir()) {
            return Err(PlanError::StateIsFile(file.clone()));
        }
        let opened = spec.state_directory.as_deref().map(StateDirectory::open).transpose();
        let opened = opened.map_err(PlanError::OpenState)?;
        let (directory, saved) =
            opened.map_or((None, SavedState::default()), |(directory, saved)| (Some(directory), saved));

        // Saved credentials are reused, so that existing kubeconfig files keep working.
        let authority = saved.authority.map_or_else(CertificateAuthority::generate, Ok)?;
        let (tokens, token) = match table {
            Some(table) => table,
            None => {
                let token = saved.token.map_or_else(generate_token, Ok)?;
                (TokenTable::default().with(&token, User::new("admin", &["system:masters"])), token)
            }
        };
        if let Some(directory) = &directory {
            directory.save_credentials(&authority, &token).map_err(PlanError::SaveCredentials)?;
        }

        // Unless a version is given, it is that of the manifests or of the saved nodes.
        let nodes_given = given.iter().map(|given| &given.object).filter(|object| object.kind() == "Node");
        let nodes_saved = saved.state.iter().flat_map(|state| state.list("nodes", None));
        let dumped =
            ClusterVersion::of(record.as_ref().map(|record| &*record.kubernetes_version), nodes_given);
        let runs = dumped.or_else(|| ClusterVersion::of(None, nodes_saved)).filter(|_| version.is_none());
        let version =
            version.or(runs.map(ClusterVersion::nearest_supported)).unwrap_or(KubernetesVersion::V1_36);

        let mut manifests = Manifests::of(version, given);
        if environment.is_rendered() {
            manifests.assume_prerequisites(version, &caveats);
        }

        let exported_at = manifests.moment().filter(|_| !spec.without.stand_ins);
        let stand_ins =
            exported_at.map(|now| Arc::new(StandIns::learn_for_clients(&mut manifests.restored, now)));
        if saved.state.is_some() {
            // A cluster with saved state already has these objects, or has deleted them since.
            manifests = Manifests::default();
        }

        let own_nodes = match &saved.state {
            Some(state) => state.count("nodes"),
            None => manifests.restored.iter().filter(|object| object.kind() == "Node").count(),
        };
        let nodes = node_count(spec, own_nodes)?;

        let plan = Self {
            version,
            detected_version: runs,
            scenario,
            seed: spec.seed,
            without: spec.without,
            // A scenario may contain privileged pods.
            allow_privileged: spec.allow_privileged || spec.scenario.is_some(),
            authority,
            tokens,
            token,
            nodes,
            starts_at_dump_time: spec.starts_at_dump_time,
            min_request_timeout: spec.min_request_timeout,
            state: saved.state,
            manifests,
            stand_ins,
        };

        if plan.starts_at_dump_time && plan.moment().is_none() {
            return Err(PlanError::NoDumpTime);
        }
        Ok((plan, directory))
    }

    /// Reduces the cluster to etcd and an API server, for showing a recorded run.
    pub fn for_recorded_run(&mut self, version: KubernetesVersion) {
        self.without = OmittedComponents {
            kubelets: true,
            provisioner: true,
            scheduler: true,
            controllers: true,
            stand_ins: true,
        };
        (self.version, self.scenario, self.nodes) = (version, None, Some(0));
        self.stand_ins = None;
    }

    /// Returns the newest timestamp in the initial objects.
    fn moment(&self) -> Option<Time> {
        match &self.state {
            Some(state) => newest_time(state.iter().map(|(_, object)| object)),
            None => self.manifests.moment(),
        }
    }

    /// Returns the names of the initial nodes; `None` if a scenario defines them.
    pub fn nodes(&self) -> Option<BTreeSet<String>> {
        let made = (1..=self.nodes?).map(|n| format!("node-{n}"));
        let kept = self.state.iter().flat_map(|state| state.list("nodes", None));
        let restored = self.manifests.restored.iter().filter(|object| object.kind() == "Node");
        Some(kept.chain(restored).map(|node| node.name().to_owned()).chain(made).collect())
    }

    /// Builds the cluster.
    pub fn build(self) -> Result<Cluster, ServeError> {
        // Names and UIDs derive from the seed, so a resumed cluster needs another one to avoid repeating
        // them.
        let revision = self.state.as_ref().map_or(0, Snapshot::revision);
        let seed = self.seed.wrapping_add(revision << 32);
        if let Some(file) = self.scenario.clone() {
            let made = scenario::set_up(&file, &Settings::default(), seed, |config| self.complete(config));
            return Ok(made?);
        }
        let mut sim = sim::Config::with_seed(seed);
        // External clients already have real network latency.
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

    /// Applies the plan to a configuration, with the limits lifted so that the cluster can run for months.
    fn complete(mut self, config: &mut ClusterConfig) -> Option<Arc<StandIns>> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let now = Time::from_nanos(i64::try_from(now.as_nanos()).unwrap_or(i64::MAX));
        let start = if self.starts_at_dump_time {
            self.moment().unwrap_or(now)
        } else {
            self.manifests.move_to(now);
            now
        };

        config.sim.epoch_unix_ns = start.as_nanos();
        // A served cluster runs indefinitely, so the limits of a test run do not apply.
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
            // ServiceAccount tokens stay valid as long as the CA does.
            token_key: self.authority.key.as_str().into(),
            // Without controllers no ServiceAccounts are created, but pods should still be admitted.
            assumes_service_accounts: self.without.controllers,
            service_range_prefix: SERVICE_RANGE_PREFIX,
            allow_privileged: self.allow_privileged,
            ..ServerOptions::default()
        };

        if let Some(nodes) = self.nodes {
            let version = Schema::for_version(self.version).patch_version();
            config.nodes = (1..=nodes).map(|n| NodeConfig::new(&format!("node-{n}"), version)).collect();
        }

        if self.without.kubelets {
            config.kubelets = false;
        }
        if self.without.provisioner {
            (config.provisioner, config.attacher) = (false, false);
        }
        if self.without.scheduler {
            config.schedulers = 0;
        }
        if self.without.controllers {
            config.controller_managers = 0;
        }

        config.min_request_timeout = self.min_request_timeout;
        config.storage.installed.push(DRIVER.to_owned());

        let has_class = self.manifests.to_create.iter().any(|given| given.object.kind() == "StorageClass");
        let is_driver = |object: &Value| object.kind() == "CSIDriver" && object.name() == DRIVER;
        let has_driver = self.manifests.to_create.iter().any(|given| is_driver(&given.object));

        let state = self.state;
        let restored = self.manifests.restored;
        let saved = state.iter().flat_map(Snapshot::iter).map(|(_, object)| object);
        let present: Vec<&Value> = saved.chain(&restored).collect();
        config.owners_elsewhere = owners_elsewhere(&present);
        if lacks_nodes(&present) {
            // It would delete the pods of nodes that were merely not exported.
            config.without_controllers.push("pod-garbage-collector-controller".to_owned());
        }
        config.objects.extend(restored);

        if state.is_some() {
            // The saved state already contains the initial objects.
            config.objects.clear();
        } else {
            let mut own = initial_objects(self.version, start, &config.objects);
            set_cluster_id(&mut own, now);

            // An export has its own StorageClasses and endpoints.
            if config.objects.is_empty() {
                config.objects.extend((config.provisioner && !has_class).then(|| default_class(start)));
                config.objects.extend((config.provisioner && !has_driver).then(|| csi_driver(start)));
                config.objects.extend(server_endpoints(start));
            }
            config.objects.extend(own);
        }

        config.state = state;
        self.stand_ins.inspect(|stand_ins| stand_ins.configure(config))
    }
}

/// Returns how many nodes to create: the requested number, or the default if there would be none.
fn node_count(spec: &ClusterSpec, own: usize) -> Result<Option<usize>, PlanError> {
    let has_kubelets = !spec.without.kubelets;
    match spec.nodes {
        Some(nodes) if nodes > NODES_MAX => Err(PlanError::TooManyNodes(nodes)),
        Some(nodes) if nodes > 0 && !has_kubelets => Err(PlanError::NodesWithoutKubelets(nodes)),
        Some(nodes) => Ok(Some(nodes)),
        None if spec.scenario.is_some() => Ok(None),
        None if has_kubelets && own == 0 => Ok(Some(NODES_DEFAULT)),
        None => Ok(Some(0)),
    }
}

/// Reads all manifests, and fails if any is invalid.
fn read_manifests(environment: &Environment) -> Result<Objects, PlanError> {
    let mut given = environment.objects()?;
    if let Some(gap) = given.caveats.unrendered.first().filter(|_| given.objects.is_empty()) {
        return Err(PlanError::Unrendered { unit: gap.subject.clone(), reason: gap.reason.clone() });
    }

    match given.problems.len().checked_sub(1) {
        None => Ok(given),
        Some(more) => Err(PlanError::Manifests { first: Box::new(given.problems.swap_remove(0)), more }),
    }
}
