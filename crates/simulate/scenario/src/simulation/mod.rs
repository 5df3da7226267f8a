//! Runs a simulated copy of a user's cluster, and compares it with a control run. Shared by `trial` and
//! `rehearse`.

mod assumptions;
pub mod claims;
mod ignored;
mod known_failures;
mod release;
mod unverified;
mod user_rules;

pub use assumptions::{new_node_assumption, record_assumptions};
pub use ignored::{ignored_input, unknown_field};
pub use known_failures::{KnownFailures, new_failures};
pub use release::{Minor, Release};
pub use unverified::{added_node, unverified_nodes, unverified_placement};
pub use user_rules::RuleComparison;

use crate::{InitialState, RecordOptions, Run, RunError, ScenarioBuilder, ScenarioError, Settings, run_on};
use object::ObjectExt;
use report::{Chapter, CheckResult, Finding, ObjectRef, Table};
use rules::{Parameters, RuleSet};
use schema::KubernetesVersion;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use view::View;

/// How long controllers get to create the pods of plain manifests.
const BRING_UP: Duration = Duration::from_secs(300);
/// The most names in one cell of a table.
const NAMES_MAX: usize = 3;
/// A failed list of these gives exit code 3, on which scripts rely. Any other only makes the result unknown, so the list
/// never grows.
const ERROR_IF_UNREAD: [&str; 9] = [
    "daemonsets.apps",
    "deployments.apps",
    "nodes",
    "persistentvolumeclaims",
    "persistentvolumes",
    "poddisruptionbudgets.policy",
    "pods",
    "replicasets.apps",
    "statefulsets.apps",
];

/// The upstream kube-controller-manager, compiled to run in the simulator.
pub struct RealControllerManager {
    /// Its version, such as `1.36.3`.
    pub release: String,
    pub program: Arc<dyn controlplane::Program>,
}

/// Returns the real kube-controller-manager of a version, if it is available.
pub type ControllerManagerLookup<'a> = &'a dyn Fn(Release) -> Option<RealControllerManager>;

/// Why a simulation did not finish.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SimulationError {
    /// The scenario is invalid.
    #[error(transparent)]
    Scenario(#[from] ScenarioError),
    /// The simulated cluster could not be started.
    #[error(transparent)]
    Run(#[from] RunError),
    /// The run was aborted.
    #[error("{reason}")]
    Aborted { reason: String },
}

/// Returns the version to simulate, with a sentence if the API server did not report that version.
pub fn version_of(view: &View) -> (KubernetesVersion, Option<String>) {
    let Some(runs) = rules::cluster_version(view) else {
        let latest = KubernetesVersion::LATEST;
        return (
            latest,
            Some(format!("The cluster's Kubernetes version is unknown, so the simulation uses {latest}.")),
        );
    };
    let simulated = runs.nearest_supported();
    let note = match runs.supported() {
        None => Some(format!(
            "The cluster runs Kubernetes {runs} and is simulated as {simulated}, the nearest supported version."
        )),
        Some(_) => runs
            .from_kubelets
            .then(|| format!("The cluster's version, {runs}, was taken from its newest kubelet.")),
    };
    (simulated, note)
}

/// Returns a copy of a cluster as it is.
pub fn import(view: &View) -> InitialState {
    InitialState::of(view, version_of(view).0)
}

/// Returns a copy of a cluster with its workloads running.
pub fn initial_state(view: &View, seed: u64) -> Result<InitialState, SimulationError> {
    start_workloads(import(view), seed)
}

/// Like [`initial_state`], for a copy that is written to a scenario file.
pub fn state_for_scenario(view: &View, seed: u64) -> Result<InitialState, SimulationError> {
    let learn = controlplane::StandIns::learn_for_scenario;
    start_workloads(InitialState::with_stand_ins(view, version_of(view).0, learn), seed)
}

/// Returns whether there are workloads and no pod is on a node: manifests, or an export of a few kinds.
pub fn needs_bring_up(state: &InitialState) -> bool {
    let stored = state.stored();
    stored.count("deployments.apps") + stored.count("replicasets.apps") > 0
        && stored.list("pods", None).all(|pod| pod.node_name().is_empty())
}

/// Lets the controllers create the pods of a copy that has none.
pub fn start_workloads(state: InitialState, seed: u64) -> Result<InitialState, SimulationError> {
    if !needs_bring_up(&state) {
        return Ok(state);
    }
    let scenario = ScenarioBuilder::new("bring-up", "The workloads start").run_length(BRING_UP);
    let record = RecordOptions { after_steps: Some(BRING_UP), ..RecordOptions::default() };
    Ok(state.after(&run_scenario(&state, scenario, &Settings::default(), seed, &record)?))
}

/// Runs a scenario on a copy.
pub fn run_scenario(
    state: &InitialState,
    scenario: ScenarioBuilder,
    settings: &Settings,
    seed: u64,
    record: &RecordOptions,
) -> Result<Run, SimulationError> {
    let mut run = run_on(state, &scenario.version(state.version()).build()?, settings, seed, record)?;
    run.result.broken_off.take().map_or(Ok(run), |reason| Err(SimulationError::Aborted { reason }))
}

/// Returns the state of a copy after a control run, in which no user changes anything.
pub fn run_idle(state: &InitialState, length: Duration, seed: u64) -> Result<InitialState, SimulationError> {
    let scenario = ScenarioBuilder::new("control", "Nothing is changed").run_length(length);
    Ok(state.after(&run_scenario(state, scenario, &Settings::default(), seed, &RecordOptions::default())?))
}

/// These codes rest on the times of field managers and kubectl's annotation, which a copy does not keep up.
const NOT_SIMULATED: [report::Code; 2] = [rules::codes::SECRET_CHANGED, rules::codes::WORKLOAD_SCALED];

/// Returns the findings of all built-in checks. [`RuleComparison`] evaluates the user's rules.
pub fn findings(view: &View, parameters: &Parameters) -> Vec<Finding> {
    let parameters = parameters.clone().with_rules(RuleSet::default()).with_grace(rules::GracePeriods::Quiet);

    let results = rules::run_all(view, None, &parameters, &[]);
    let findings = results.into_iter().flat_map(|result| result.findings);
    findings.filter(|finding| !NOT_SIMULATED.iter().any(|code| finding.code == *code)).collect()
}

/// Returns whether a finding is about an object that is not in the input.
pub fn is_about_assumed(state: &InitialState, finding: &Finding) -> bool {
    state.is_assumed(&finding.object.kind, &finding.object.namespace, &finding.object.name)
}

/// Returns the objects that a finding names. Pods are replaced with their workloads, because pod names change
/// between runs.
pub fn affected_objects(view: &View, finding: &Finding) -> BTreeSet<ObjectRef> {
    let named = finding.affected.iter().chain([&finding.object]).chain(&finding.owner);
    named.map(|object| lasting(view, object)).collect()
}

/// Returns the workload of a pod, and any other object itself.
fn lasting(view: &View, object: &ObjectRef) -> ObjectRef {
    let pod = view.get("pods", &object.namespace, &object.name).filter(|_| object.kind == "Pod");
    pod.map_or_else(|| object.clone(), |pod| rules::workload_of(view, pod))
}

/// Returns the failed lists that change the exit code of a simulation.
pub fn read_errors(view: &View) -> impl Iterator<Item = String> {
    let denied = view.unread().iter().filter(|unread| !unread.is_not_given);
    let errors = denied.filter(|unread| ERROR_IF_UNREAD.contains(&unread.resource.to_string().as_str()));
    // The checks report the same text, so a report lists it once.
    errors.map(ToString::to_string)
}

/// Returns the entry for a part of a chapter; it passes unless it is marked as skipped.
pub fn check_entry(name: &str, description: &str) -> CheckResult {
    CheckResult::new(name, "compute", description)
}

/// Lists the stand-ins of a copy, and the objects that were assumed to exist.
pub fn describe_stand_ins(chapter: &mut Chapter, state: &InitialState) {
    let mut table = Table::new(STAND_INS, ["object", "behavior in the simulation"]);
    for (stand_in, subjects) in state.stand_ins().used() {
        table.row([abbreviate(subjects.iter()), stand_in.description().to_owned()]);
    }
    let mut assumed: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (kind, name) in state.assumed().filter(|(kind, _)| *kind != "Namespace" && !kind.ends_with("Role")) {
        assumed.entry(kind).or_default().push(name);
    }
    for (kind, names) in assumed {
        table.row([
            format!("{kind} {}", abbreviate(names.iter())),
            "not in the input; assumed to exist".to_owned(),
        ]);
    }
    if !table.rows.is_empty() {
        chapter.tables.push(table);
    }
}

/// The title of the table of stand-ins.
pub const STAND_INS: &str = "Stand-ins for software that does not run in the simulator";

/// Names the first few of a list, and counts the others.
pub fn abbreviate(names: impl ExactSizeIterator<Item = impl ToString>) -> String {
    report::abbreviate(names, NAMES_MAX)
}
