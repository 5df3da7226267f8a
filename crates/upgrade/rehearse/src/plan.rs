//! Upgrade plans: which part of a cluster gets which version, in which order.
//!
//! A plan is generated from two versions. Users can print it as YAML, edit it and pass it back.

use crate::waves::waves;
use crate::{Release, addons};
use document::{Document, DocumentError, Node, Read};
use object::{ObjectExt, Value, value, yaml};
use rules::{Parameters, RuleSet, UpgradeData};
use schema::{ClusterVersion, KubernetesVersion};
use std::collections::BTreeSet;
use std::time::Duration;
use view::View;

const KIND: &str = "UpgradePlan";
/// The default of `soak`.
const SOAK: Duration = Duration::from_secs(600);
/// The default of `drainTimeout`.
pub(crate) const DRAIN_TIMEOUT: Duration = Duration::from_secs(300);
/// The maximum of any duration in a plan.
const SPAN_MAX: Duration = Duration::from_secs(24 * 3600);
/// The oldest value of `--emulated-version` (KEP-4330).
const EMULATED_MIN: KubernetesVersion = KubernetesVersion::V1_31;

/// A document of kind `UpgradePlan`.
#[derive(Clone, Debug, PartialEq)]
pub struct Plan {
    /// The version before the upgrade.
    pub from: Release,
    /// The platform of all nodes; `None` to detect it for each node.
    pub platform: Option<String>,
    /// How long the cluster is monitored after each step.
    pub soak: Duration,
    /// The timeout of one drain.
    pub drain_timeout: Duration,
    /// The timeout of one shell command.
    pub command_timeout: Duration,
    /// Whether a live run stops before it evicts a pod that has no controller.
    pub stops_for_unmanaged_pods: bool,
    /// Whether a live run stops before it evicts a pod that has an emptyDir volume.
    pub stops_for_empty_dir_data: bool,
    pub steps: Vec<PlanStep>,
    /// The smoke tests that run before and after the upgrade.
    pub tests: Vec<SmokeTest>,
    /// The shell command that prints the logs of a part of a live cluster.
    pub logs: Option<String>,
    /// The parameters of the checks, and the user's rules. They are not part of the document.
    pub parameters: Parameters,
}

/// Upgrades one part of the cluster.
#[derive(Clone, Debug, PartialEq)]
pub struct PlanStep {
    pub part: ClusterPart,
    /// The target version.
    pub to: Release,
    /// The `--emulated-version` of the upgraded API servers.
    pub emulate: Option<KubernetesVersion>,
    /// The steps that upgrade add-ons, in the syntax of scenarios.
    pub steps: Value,
    /// The steps that roll the add-ons back.
    pub back: Value,
    /// The faults to inject during a simulated step, in the syntax of scenarios.
    pub faults: Value,
    /// The shell command that performs the step on a live cluster.
    pub run: Option<String>,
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

/// A test that must pass after the upgrade if it passed before.
#[derive(Clone, Debug, PartialEq)]
pub struct SmokeTest {
    pub name: String,
    /// The steps of the test, in the syntax of scenarios.
    pub steps: Value,
    /// A shell command to run instead of steps. It only runs on a live cluster.
    pub run: Option<String>,
}

/// Why a plan cannot be created or does not fit the cluster.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PlanError {
    #[error(transparent)]
    Version(#[from] schema::VersionError),
    #[error(transparent)]
    Platform(#[from] rules::UnknownPlatform),
    #[error(
        "the cluster runs Kubernetes {0}, but Seaworthy supports upgrade tests only for versions {oldest} to {latest}",
        oldest = KubernetesVersion::OLDEST_SUPPORTED, latest = KubernetesVersion::LATEST
    )]
    Unsupported(ClusterVersion),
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
}

impl Plan {
    /// The default of `commandTimeout`.
    pub const COMMAND_TIMEOUT: Duration = Duration::from_secs(3600);

    fn with_defaults(from: Release, steps: Vec<PlanStep>, tests: Vec<SmokeTest>) -> Self {
        Self {
            from,
            platform: None,
            soak: SOAK,
            drain_timeout: DRAIN_TIMEOUT,
            command_timeout: Self::COMMAND_TIMEOUT,
            stops_for_unmanaged_pods: false,
            stops_for_empty_dir_data: false,
            steps,
            tests,
            logs: None,
            parameters: Parameters::default(),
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
        let minors: Vec<KubernetesVersion> = KubernetesVersion::SUPPORTED
            .iter()
            .copied()
            .filter(|minor| (from.minor..=to.minor).contains(minor))
            .collect();
        let mut targets: Vec<Release> = minors.into_iter().skip(1).map(Release::from).collect();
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
        Self::with_defaults(from, steps, tests).with_parameters(view, Parameters::default())
    }

    /// Plans only the drains of an upgrade, with a control plane that stays at one version.
    pub fn of_drains(view: &View, version: KubernetesVersion) -> Self {
        let from = Release::from(version);
        let steps =
            waves(view).into_iter().map(|nodes| PlanStep::new(ClusterPart::Nodes(nodes), from)).collect();
        Self::with_defaults(from, steps, Vec::new())
    }

    /// Makes upgraded API servers emulate the previous version until everything else is upgraded, which keeps
    /// a rollback possible. Steps from a version that cannot be emulated are unchanged.
    #[must_use]
    pub fn emulating(mut self) -> Self {
        let mut serve = self.from.minor;
        let chunks = self.steps.chunk_by(|one, next| one.to.minor == next.to.minor);
        let steps = chunks.flat_map(|steps| {
            let (to, served) = (steps[0].to, std::mem::replace(&mut serve, steps[0].to.minor));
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

    /// Formats the plan as YAML that [`Self::parse`] accepts.
    pub fn to_yaml(&self) -> String {
        let step = |step: &PlanStep| {
            let mut written = value!({"upgrade": step.part.name(), "to": step.to.to_string()});
            if let Some(emulated) = step.emulate {
                written.set(&["emulate"], emulated.to_string());
            }
            if let ClusterPart::Nodes(nodes) = &step.part {
                written
                    .set(&["nodes"], nodes.iter().map(|node| Value::from(node.as_str())).collect::<Value>());
            }
            for (field, given) in [("steps", &step.steps), ("back", &step.back), ("faults", &step.faults)] {
                if !given.is_empty() {
                    written.set(&[field], given.clone());
                }
            }
            if let Some(command) = &step.run {
                written.set(&["run"], command.as_str());
            }
            written
        };
        let test = |test: &SmokeTest| match &test.run {
            Some(command) => value!({"name": test.name.as_str(), "run": command.as_str()}),
            None => value!({"name": test.name.as_str(), "steps": test.steps.clone()}),
        };
        let mut plan = value!({
            "apiVersion": scenario::API_VERSION, "kind": KIND,
            "from": self.from.to_string(), "soak": duration_text(self.soak), "drainTimeout": duration_text(self.drain_timeout),
            "commandTimeout": duration_text(self.command_timeout),
            "unmanagedPods": if self.stops_for_unmanaged_pods { "stop" } else { "evict" },
            "emptyDirData": if self.stops_for_empty_dir_data { "stop" } else { "delete" },
            "steps": self.steps.iter().map(step).collect::<Value>(),
            "tests": self.tests.iter().map(test).collect::<Value>(),
        });
        plan.set_or_omit(&["platform"], self.platform.as_ref());
        plan.set_or_omit(&["logs"], self.logs.as_ref());
        yaml::to_string(&plan)
    }

    /// Sets the shell command of every step that has no `steps` of its own.
    #[must_use]
    pub fn run_by(mut self, command: &str) -> Self {
        for step in self.steps.iter_mut().filter(|step| step.steps.is_empty()) {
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
            let PlanStep { steps, back, .. } = self.steps[at].clone();
            let (steps, back) = (back, steps);
            PlanStep {
                to: before(at),
                emulate: None,
                steps,
                back,
                faults: value!([]),
                ..self.steps[at].clone()
            }
        };
        let from = self.steps[..count].iter().map(|step| step.to).max().unwrap_or(self.from);
        Self { from, steps: (0..count).rev().map(undo).collect(), ..self.clone() }
    }

    /// Parses a plan. `file` is its name in error messages.
    pub fn parse(file: &str, text: &str) -> Read<Self> {
        Self::parse_with(file, text, Parameters::default())
    }

    /// Parses a plan whose `check` steps may name the user's rules in `parameters`.
    pub fn parse_with(file: &str, text: &str, mut parameters: Parameters) -> Read<Self> {
        let (document, value) = Document::parse(file, text)?;
        let mut fields = document.root(&value).fields()?;
        fields.header(KIND)?;
        fields.get("metadata");
        let from = release(&fields.require("from")?)?;
        let platform = fields.maybe("platform", |node| {
            let known = UpgradeData::of(parameters.rules()).platforms();
            let names: Vec<(&str, &str)> =
                known.iter().map(|row| (row.name.as_str(), row.name.as_str())).collect();
            node.word(&names).map(str::to_owned)
        })?;
        if let Some(platform) = &platform {
            parameters.set(crate::PLATFORM_PARAMETER, platform).expect("the parameter exists, and is a text");
        }
        let soak = fields.or("soak", SOAK, span)?;
        let drain_timeout = fields.or("drainTimeout", DRAIN_TIMEOUT, span)?;
        let command_timeout = fields.or("commandTimeout", Self::COMMAND_TIMEOUT, span)?;
        let stops_for_unmanaged_pods =
            fields.or("unmanagedPods", false, |node| node.word(&[("evict", false), ("stop", true)]))?;
        let stops_for_empty_dir_data =
            fields.or("emptyDirData", false, |node| node.word(&[("delete", false), ("stop", true)]))?;
        let node = fields.require("steps")?;
        let steps = read_steps(&node, from, parameters.rules())?;
        if steps.is_empty() {
            return Err(node.error("the plan needs at least one step"));
        }
        let tests = fields.or("tests", Vec::new(), |node| {
            node.items()?
                .iter()
                .map(|test| read_test(test, from.minor, parameters.rules()))
                .collect::<Read<_>>()
        })?;
        let logs = fields.maybe("logs", command)?;
        fields.finish()?;
        Ok(Self {
            from,
            platform,
            soak,
            drain_timeout,
            command_timeout,
            stops_for_unmanaged_pods,
            stops_for_empty_dir_data,
            steps,
            tests,
            logs,
            parameters,
        })
    }

    /// Checks that every node in the plan exists.
    pub fn check(&self, view: &View) -> Result<(), PlanError> {
        let known: BTreeSet<&str> = view.list("nodes").map(ObjectExt::name).collect();
        let named = self.steps.iter().flat_map(|step| match &step.part {
            ClusterPart::Nodes(nodes) => nodes.as_slice(),
            _ => &[],
        });
        match named.into_iter().find(|node| !known.contains(node.as_str())) {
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
        let is_said = |step: &PlanStep| step.run.is_some() || step.part == ClusterPart::AddOns;
        if let Some(at) = self.steps.iter().position(|step| !is_said(step)) {
            return Err(PlanError::MissingCommand(at + 1));
        }
        let apis = |steps: &[PlanStep]| {
            let last = steps.iter().rev().find(|step| step.part == ClusterPart::ApiServers);
            last.map_or(self.from, |step| step.to)
        };
        let (before, after) = (apis(&self.steps[..step - 1]), apis(&self.steps[..step]));
        if before.is(runs) || after.is(runs) {
            return Ok(());
        }
        Err(PlanError::VersionMismatch { step, runs: runs.to_owned(), before })
    }
}

impl PlanStep {
    /// Returns a step without faults or commands.
    pub(crate) fn new(part: ClusterPart, to: Release) -> Self {
        let none = || value!([]);
        Self { part, to, emulate: None, steps: none(), back: none(), faults: none(), run: None }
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

/// Returns the version of a cluster, with the patch number if its API server reported it.
fn running(view: &View) -> Result<Release, PlanError> {
    let version = rules::cluster_version(view).ok_or(PlanError::UnknownVersion)?;
    let minor = version.supported().ok_or(PlanError::Unsupported(version))?;
    Ok(view.kubernetes_version().and_then(|text| Release::parse(text).ok()).unwrap_or(minor.into()))
}

/// Parses the steps, and checks their order against the Version Skew Policy (kubernetes.io).
fn read_steps(node: &Node<'_>, from: Release, rules: &RuleSet) -> Read<Vec<PlanStep>> {
    let (mut apis, mut served, mut controllers) = (from.minor, from.minor, from.minor);
    let read = |node: &Node<'_>| {
        let mut fields = node.fields()?;
        let what = fields.require("upgrade")?;
        let nodes = fields.maybe("nodes", |node| {
            node.items()?.iter().map(|node| node.text().map(str::to_owned)).collect::<Read<Vec<String>>>()
        })?;
        let parts = [
            ClusterPart::ApiServers,
            ClusterPart::Apis,
            ClusterPart::Controllers,
            ClusterPart::AddOns,
            ClusterPart::Nodes(Vec::new()),
        ];
        let words: Vec<(&str, usize)> = parts.iter().map(ClusterPart::name).zip(0..).collect();
        let part = match (parts[what.word(&words)?].clone(), nodes) {
            (ClusterPart::Nodes(_), Some(nodes)) if !nodes.is_empty() => ClusterPart::Nodes(nodes),
            (ClusterPart::Nodes(_), _) => {
                return Err(what.error("`upgrade: nodes` needs a list of nodes: `nodes: [NAME, …]`"));
            }
            (part, None) => part,
            _ => return Err(what.error("`nodes` is only allowed with `upgrade: nodes`")),
        };
        let at = fields.require("to")?;
        let to = release(&at)?;
        let may = match &part {
            ClusterPart::ApiServers => to.minor <= apis.next().unwrap_or(apis) && to.minor >= apis,
            ClusterPart::Controllers => to.minor <= apis && to.minor >= controllers,
            ClusterPart::Apis => to.minor == apis && served < apis,
            ClusterPart::Nodes(_) => to.minor <= apis,
            ClusterPart::AddOns => true,
        };
        if !may {
            let why = match &part {
                ClusterPart::ApiServers => {
                    format!("API servers on {apis} can only be upgraded by one minor version at a time")
                }
                ClusterPart::Controllers => {
                    format!(
                        "controllers cannot be older than {controllers} or newer than the API servers ({apis} at this step)"
                    )
                }
                ClusterPart::Apis => {
                    format!(
                        "`upgrade: apis` ends an emulation and needs the version of the API servers; at this step they run {apis} and serve the APIs of {served}"
                    )
                }
                ClusterPart::Nodes(_) | ClusterPart::AddOns => {
                    format!("kubelets cannot be newer than the API servers ({apis} at this step)")
                }
            };
            return Err(at.error(why));
        }
        if part == ClusterPart::ApiServers && served < apis {
            return Err(what.error(format!(
                "the API servers still emulate {served}; add a step `upgrade: apis` before this one"
            )));
        }
        let emulate = fields.maybe("emulate", |node| {
            let emulated = release(node)?.minor;
            if emulated < EMULATED_MIN {
                return Err(
                    node.error(format!("kube-apiserver cannot emulate a version older than {EMULATED_MIN}"))
                );
            }
            if part == ClusterPart::ApiServers && emulated == served {
                return Ok(emulated);
            }
            Err(node.error(format!(
                "`emulate` is only allowed with `upgrade: apiServers`, and must be {served} at this step"
            )))
        })?;
        match &part {
            ClusterPart::ApiServers => (apis, served) = (to.minor, emulate.unwrap_or(to.minor)),
            ClusterPart::Apis => served = to.minor,
            ClusterPart::Controllers => controllers = to.minor,
            ClusterPart::Nodes(_) | ClusterPart::AddOns => {}
        }
        let mut addon_steps = |field: &'static str| {
            let read = |node: &Node<'_>| match part {
                ClusterPart::AddOns => {
                    steps::read_plain_steps(node, served, rules).map(|_| node.value.clone())
                }
                _ => Err(node.error("`steps` and `back` are only allowed with `upgrade: addOns`")),
            };
            fields.or(field, value!([]), read)
        };
        let (steps, back) = (addon_steps("steps")?, addon_steps("back")?);
        let faults = fields.get("faults");
        faults.as_ref().map_or(Ok(()), scenario::check_faults)?;
        let run = fields.maybe("run", command)?;
        fields.finish()?;
        if part == ClusterPart::AddOns && steps.is_empty() && run.is_none() {
            return Err(what.error("`upgrade: addOns` needs `steps: [STEP, …]` or `run: COMMAND`"));
        }
        let faults = faults.map_or(value!([]), |faults| faults.value.clone());
        Ok(PlanStep { part, to, emulate, steps, back, faults, run })
    };
    node.items()?.iter().map(read).collect()
}

fn read_test(node: &Node<'_>, version: KubernetesVersion, rules: &RuleSet) -> Read<SmokeTest> {
    let mut fields = node.fields()?;
    let name = fields.require("name")?.text()?.to_owned();
    let run = fields.maybe("run", command)?;
    let steps = if run.is_none() { Some(fields.require("steps")?) } else { None };
    fields.finish()?;
    let steps = match steps {
        Some(steps) => steps::read_plain_steps(&steps, version, rules).map(|_| steps.value.clone())?,
        None => value!([]),
    };
    Ok(SmokeTest { name, steps, run })
}

/// Parses a non-empty shell command.
fn command(node: &Node<'_>) -> Read<String> {
    match node.text()?.trim() {
        "" => Err(node.error("the command is empty")),
        command => Ok(command.to_owned()),
    }
}

/// Parses a version. YAML reads an unquoted `1.30` as the number 1.3.
fn release(node: &Node<'_>) -> Result<Release, DocumentError> {
    let text = node.value.as_str().map_or_else(|| object::json::to_string(node.value), str::to_owned);
    let text = if text == "1.3" && node.value.as_str().is_none() { "1.30".to_owned() } else { text };
    Release::parse(&text).map_err(|error| node.error(error.to_string()))
}

/// Parses a duration between 1s and [`SPAN_MAX`].
fn span(node: &Node<'_>) -> Read<Duration> {
    let span = node.duration()?;
    let may = Duration::from_secs(1)..=SPAN_MAX;
    if may.contains(&span) { Ok(span) } else { Err(node.error("the duration must be between 1s and 24h")) }
}

/// Formats a duration for a plan or a scenario: `5m`, `90s`. Unlike Go's `5m0s`, this form is part of printed
/// plans.
pub(crate) fn duration_text(duration: Duration) -> String {
    match duration.as_secs() {
        seconds if seconds > 0 && seconds % 60 == 0 => format!("{}m", seconds / 60),
        seconds => format!("{seconds}s"),
    }
}
