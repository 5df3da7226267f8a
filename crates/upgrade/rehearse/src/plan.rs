//! Upgrade plans: which part of a cluster gets which version, in which order.
//!
//! A plan is generated from two versions.

use crate::waves::waves;
use crate::{Minor, PlanCluster, PoolSettings, Release, SmokeTest, addons};
use object::{ObjectExt, Value, value};
use report::ObjectRef;
use rules::Parameters;
use schema::KubernetesVersion;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use view::View;

/// The default of `soak`.
pub(crate) const SOAK: Duration = Duration::from_secs(600);
/// The default of `drainTimeout`.
pub(crate) const DRAIN_TIMEOUT: Duration = Duration::from_secs(300);
/// The oldest value of `--emulated-version` (KEP-4330).
pub(crate) const EMULATED_MIN: KubernetesVersion = KubernetesVersion::V1_31;

/// A document of kind `UpgradePlan`.
#[derive(Clone, Debug, PartialEq)]
pub struct Plan {
    /// The cluster for which it was made, if that is known.
    pub cluster: Option<PlanCluster>,
    /// The version before the upgrade.
    pub from: Release,
    /// The platform of all nodes; `None` to detect it for each node.
    pub platform: Option<String>,
    /// How long the cluster is monitored after each step.
    pub soak: Duration,
    /// The timeout of one drain.
    pub drain_timeout: Duration,
    /// The settings of some pools, by their IDs. A live run does not use them.
    pub pools: BTreeMap<String, PoolSettings>,
    /// How long the upgrade of a drained node takes; `None` to assume the platform's range. Only estimates use it.
    pub node_time: Option<Duration>,
    /// The same for the upgrade of the control plane.
    pub control_plane_time: Option<Duration>,
    /// The timeout of one shell command.
    pub command_timeout: Duration,
    /// Whether a live run stops before it evicts a pod that has no controller.
    pub stops_for_unmanaged_pods: bool,
    /// Whether a live run stops before it evicts a pod that has an emptyDir volume.
    pub stops_for_empty_dir_data: bool,
    /// Whether a live run tries each replicated workload on the upgraded nodes before it drains the others.
    pub has_canary: bool,
    /// Whether the canary restarts a pod of each DaemonSet.
    pub restarts_daemon_sets: bool,
    /// The CronJobs that the canary runs before and after the upgrade, if they are isolated.
    pub cron_jobs: BTreeSet<ObjectRef>,
    pub steps: Vec<PlanStep>,
    /// The tests. A live run repeats them after each step, and a simulation after each minor version.
    pub tests: Vec<SmokeTest>,
    /// Whether a live run compares the restarts and logs of all containers, and probes from and to each pod.
    pub compares: bool,
    /// The shell command that prints the logs of a part of a live cluster.
    pub logs: Option<String>,
    /// The parameters of the checks, and the user's rules. They are not part of the document.
    pub parameters: Parameters,
    /// Whether a simulation keeps all Deployments of a large cluster. This is not part of the document either.
    pub simulates_every_pod: bool,
}

/// Upgrades one part of the cluster.
#[derive(Clone, Debug, PartialEq)]
pub struct PlanStep {
    pub part: ClusterPart,
    /// The target version.
    pub to: Release,
    /// The `--emulated-version` of the upgraded API servers.
    pub emulate: Option<Minor>,
    /// The steps that upgrade add-ons, in the syntax of scenarios.
    pub steps: Value,
    /// The steps that roll the add-ons back.
    pub back: Value,
    /// The faults to inject during a simulated step, in the syntax of scenarios.
    pub faults: Value,
    /// The chart or the manifests that upgrade an add-on.
    pub change: Option<AddOnChange>,
    /// The shell command that performs the step on a live cluster.
    pub run: Option<String>,
    /// The shell command that rolls the step back. Without it, `run` is called with the old version.
    pub run_back: Option<String>,
}

/// A chart or manifests, named by their paths. The fields are the flags of the same names.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AddOnChange {
    pub with: Vec<String>,
    pub release: Option<String>,
    pub namespace: Option<String>,
    pub values: Vec<String>,
    pub set: Vec<String>,
}

/// A part of a cluster that one step upgrades.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClusterPart {
    /// The API servers, one by one.
    ApiServers,
    /// The served APIs, which ends the emulation of an older version.
    Apis,
    /// The controller manager and the scheduler.
    Controllers,
    /// System workloads such as kube-proxy.
    AddOns,
    /// These nodes, all at the same time.
    Nodes(Vec<String>),
}

/// Why a plan cannot be created or does not fit the cluster.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PlanError {
    #[error(transparent)]
    Version(#[from] rules::InvalidVersion),
    #[error(transparent)]
    Platform(#[from] rules::UnknownPlatform),
    #[error("the Kubernetes version of the cluster is unknown: neither the API server nor a Node reports it")]
    UnknownVersion,
    #[error(
        "cannot upgrade from {from} to {to}: the target version is older than the cluster's current version"
    )]
    Downgrade { from: Release, to: Release },
    /// The step with this number needs a command to run on a live cluster.
    #[error(
        "step {0} of the upgrade plan has no command; with --live, each step needs the field `run: COMMAND`"
    )]
    MissingCommand(usize),
    #[error("the upgrade plan has no step {number}; its last step is {steps}")]
    NoSuchStep {
        number: usize,
        /// The number of steps in the plan.
        steps: usize,
    },
    /// The live cluster does not run the version that the plan expects at this step.
    #[error("step {step} of the upgrade plan expects Kubernetes {before}, but the API server reports {runs}")]
    VersionMismatch {
        step: usize,
        /// The version that the API server reports.
        runs: String,
        /// The version that the plan expects.
        before: Release,
    },
    #[error("the upgrade plan names node {0}, which does not exist in the cluster")]
    NoSuchNode(String),
    #[error("the upgrade plan names the pool {name:?}, but the cluster has only {}", known.join(", "))]
    NoSuchPool { name: String, known: Vec<String> },
}

impl Plan {
    /// The default of `commandTimeout`.
    pub const COMMAND_TIMEOUT: Duration = Duration::from_secs(3600);

    fn with_defaults(from: Release, steps: Vec<PlanStep>, tests: Vec<SmokeTest>) -> Self {
        Self {
            cluster: None,
            from,
            platform: None,
            soak: SOAK,
            drain_timeout: DRAIN_TIMEOUT,
            pools: BTreeMap::new(),
            node_time: None,
            control_plane_time: None,
            command_timeout: Self::COMMAND_TIMEOUT,
            stops_for_unmanaged_pods: false,
            stops_for_empty_dir_data: false,
            has_canary: true,
            restarts_daemon_sets: false,
            cron_jobs: BTreeSet::new(),
            steps,
            tests,
            compares: true,
            logs: None,
            parameters: Parameters::default(),
            simulates_every_pod: false,
        }
    }

    /// Plans an upgrade, one minor version at a time. `from` defaults to the version that the cluster
    /// reports.
    pub fn new(view: &View, from: Option<&str>, to: &str) -> Result<Self, PlanError> {
        let from = match from {
            Some(from) => Release::parse(from)?,
            None => running(view)?,
        };
        let to = Release::parse(to)?;
        let is_back =
            from.minor > to.minor || from.minor == to.minor && to.patch.is_some() && from.patch > to.patch;
        if is_back {
            return Err(PlanError::Downgrade { from, to });
        }
        let minors = std::iter::successors(Some(from.minor.next()), |minor| Some(minor.next()));
        let mut targets: Vec<Release> =
            minors.take_while(|minor| *minor <= to.minor).map(Release::from).collect();
        match targets.last_mut() {
            Some(last) => *last = to,
            None => targets.push(to),
        }
        // Without a version change, no node needs to be drained.
        let is_idle = from == to || from.minor == to.minor && to.patch.is_none();
        let waves = if is_idle { Vec::new() } else { waves(view) };
        let mut steps = Vec::new();
        let mut before = None;
        for to in targets {
            steps.extend(
                [ClusterPart::ApiServers, ClusterPart::Controllers].map(|part| PlanStep::new(part, to)),
            );
            if !is_idle {
                steps.extend(addons::step(view, before.replace(to), to));
            }
            steps.extend(waves.iter().cloned().map(|nodes| PlanStep::new(ClusterPart::Nodes(nodes), to)));
        }
        let tests = crate::smoke_tests::tests(view);
        let mut plan = Self { cluster: PlanCluster::of(view), ..Self::with_defaults(from, steps, tests) };

        if !is_idle {
            // A CronJob that its owner has suspended may be one to run by hand, such as a restore.
            let scheduled = view.list("cronjobs.batch").filter(|it| view::cron_job::is_scheduled(it));
            plan.cron_jobs = scheduled.map(|it| cron_job(it.namespace(), it.name())).collect();
            plan.restarts_daemon_sets = true;
        }
        plan.with_parameters(view, Parameters::default())
    }

    /// Returns the minor version after `from`, which defaults to the version that the cluster reports.
    pub fn next_version(view: &View, from: Option<&str>) -> Result<Minor, PlanError> {
        let from = match from {
            Some(from) => Release::parse(from)?,
            None => running(view)?,
        };
        Ok(from.minor.next())
    }

    /// Makes upgraded API servers emulate the previous version until everything else is upgraded, which keeps
    /// a rollback possible. Steps from a version that cannot be emulated are unchanged.
    #[must_use]
    pub fn emulating(mut self) -> Self {
        let mut serve = self.from.minor;
        let chunks = self.steps.chunk_by(|one, next| one.to.minor == next.to.minor);
        let steps = chunks.flat_map(|steps| {
            let to = steps[0].to;
            let served = std::mem::replace(&mut serve, steps[0].to.minor);
            let emulates = served != to.minor && served >= EMULATED_MIN;
            let emulate = |step: &PlanStep| PlanStep {
                emulate: (step.part == ClusterPart::ApiServers && emulates).then_some(served),
                ..step.clone()
            };
            let last = emulates.then(|| PlanStep::new(ClusterPart::Apis, to));
            steps.iter().map(emulate).chain(last).collect::<Vec<PlanStep>>()
        });
        self.steps = steps.collect();
        self
    }

    /// Sets the shell command of every step that has no `steps` of its own.
    #[must_use]
    pub fn run_by(mut self, command: &str) -> Self {
        for step in self.steps.iter_mut().filter(|step| step.steps.is_empty() && step.change.is_none()) {
            step.run = Some(command.to_owned());
        }
        self
    }

    /// Returns the plan that rolls back the first `count` steps, in reverse order.
    #[must_use]
    pub fn back(&self, count: usize) -> Self {
        let before = |at: usize| {
            let same = |step: &&PlanStep| step.part == self.steps[at].part;
            self.steps[..at].iter().rev().find(same).map_or(self.from, |step| step.to)
        };
        let undo = |at: usize| {
            let PlanStep { steps: back, back: steps, run, run_back, .. } = self.steps[at].clone();
            PlanStep {
                to: before(at),
                emulate: None,
                steps,
                back,
                run: run_back.or(run),
                faults: value!([]),
                ..self.steps[at].clone()
            }
        };
        let from = self.steps[..count].iter().map(|step| step.to).max().unwrap_or(self.from);
        Self { from, steps: (0..count).rev().map(undo).collect(), ..self.clone() }
    }

    /// Returns the version after the last step.
    pub fn target(&self) -> Release {
        self.steps.iter().map(|step| step.to).max().unwrap_or(self.from)
    }

    pub fn upgrades_nodes(&self) -> bool {
        self.steps.iter().any(|step| matches!(step.part, ClusterPart::Nodes(_)))
    }

    /// Checks that every node in the plan exists.
    pub fn check(&self, view: &View) -> Result<(), PlanError> {
        let known: BTreeSet<&str> = view.list("nodes").map(ObjectExt::name).collect();
        match self.steps.iter().flat_map(PlanStep::nodes).find(|node| !known.contains(node.as_str())) {
            Some(node) => Err(PlanError::NoSuchNode(node.clone())),
            None => Ok(()),
        }
    }

    /// Checks that a live cluster can start or resume the plan at `step`, numbered from 1. `runs` is the
    /// version that its API server reports.
    pub fn check_live(&self, step: usize, runs: &str) -> Result<(), PlanError> {
        if !(1..=self.steps.len()).contains(&step) {
            return Err(PlanError::NoSuchStep { number: step, steps: self.steps.len() });
        }
        let has_procedure = |step: &PlanStep| step.run.is_some() || step.part == ClusterPart::AddOns;
        if let Some(at) = self.steps.iter().position(|step| !has_procedure(step)) {
            return Err(PlanError::MissingCommand(at + 1));
        }
        let apis = |steps: &[PlanStep]| {
            let last = steps.iter().rev().find(|step| step.part == ClusterPart::ApiServers);
            last.map_or(self.from, |step| step.to)
        };
        let before = apis(&self.steps[..step - 1]);
        let after = apis(&self.steps[..step]);
        if before.is(runs) || after.is(runs) {
            return Ok(());
        }
        Err(PlanError::VersionMismatch { step, runs: runs.to_owned(), before })
    }
}

impl PlanStep {
    /// Returns the nodes that the step upgrades.
    pub fn nodes(&self) -> &[String] {
        if let ClusterPart::Nodes(nodes) = &self.part { nodes } else { &[] }
    }

    /// Returns a step without faults or commands.
    pub(crate) fn new(part: ClusterPart, to: Release) -> Self {
        let none = || value!([]);
        Self {
            part,
            to,
            emulate: None,
            steps: none(),
            back: none(),
            faults: none(),
            change: None,
            run: None,
            run_back: None,
        }
    }
}

impl ClusterPart {
    /// Returns its name in plans, which commands receive as `PART`.
    pub fn name(&self) -> &'static str {
        match self {
            Self::ApiServers => "apiServers",
            Self::Apis => "apis",
            Self::Controllers => "controllers",
            Self::AddOns => "addOns",
            Self::Nodes(_) => "nodes",
        }
    }
}

pub(crate) fn cron_job(namespace: &str, name: &str) -> ObjectRef {
    ObjectRef::new("batch/v1", "CronJob", if namespace.is_empty() { "default" } else { namespace }, name)
}

/// Returns the version of a cluster, with the patch number if its API server reported it.
fn running(view: &View) -> Result<Release, PlanError> {
    let version = rules::cluster_version(view).ok_or(PlanError::UnknownVersion)?;
    let minor = Release::parse(&version.to_string())?;
    Ok(view.kubernetes_version().and_then(|text| Release::parse(text).ok()).unwrap_or(minor))
}

/// Formats a duration for a plan or a scenario: `5m`, `90s`. Unlike Go's `5m0s`, this form is part of printed
/// plans.
pub(crate) fn duration_text(duration: Duration) -> String {
    match duration.as_secs() {
        seconds if seconds > 0 && seconds % 60 == 0 => format!("{}m", seconds / 60),
        seconds => format!("{seconds}s"),
    }
}
