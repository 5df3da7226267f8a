//! Runs scenarios on the simulated copy of a cluster during an upgrade.

use crate::plan::duration_text;
use crate::{Plan, Release};
use controlplane::{Component, Programs};
use object::{Value, value};
use rules::property::Violation;
use rules::{NodePlatforms, UpgradeData};
use scenario::simulation::{RealControllerManager, SimulationError};
use scenario::{InitialState, Run, RunningCopy, ScenarioBuilder, Settings, Unreadable};
use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::time::Duration;
use view::View;

/// The property that is violated if pods of an unchanged workload restart.
pub(crate) const UNDISTURBED: &str = "pods-undisturbed";
/// The properties that must hold during every step.
pub(crate) const INVARIANTS: [&str; 2] = ["one-node-per-volume", "one-pod-per-statefulset-identity"];
/// How long pods may take to start, without the initial delay of their readiness probes.
const SETTLE: Duration = Duration::from_secs(120);
/// How long a node stays cordoned at least. The controllers of a run start after a second, and must replace the evicted pods
/// while the node is cordoned, as in a real upgrade.
const CORDON_MIN: Duration = Duration::from_secs(5);
/// The longest initial delay that is waited for.
const DELAY_MAX: Duration = Duration::from_secs(3600);

/// A copy at one point of the upgrade.
#[derive(Clone)]
pub(crate) struct ClusterCopy {
    pub(crate) state: InitialState,
    /// The version of its API servers.
    pub(crate) apis: Release,
    /// The version of its controllers.
    pub(crate) components: Release,
}

/// A simulated copy with fixed versions of its control plane. Each run starts where the previous one ended.
pub(crate) struct Simulation<'a> {
    runner: &'a Runner<'a>,
    running: RunningCopy,
    apis: Release,
    components: Release,
}

/// The settings that all runs of one rehearsal share.
pub(crate) struct Runner<'a> {
    pub(crate) plan: &'a Plan,
    pub(crate) platforms: &'a NodePlatforms<'a>,
    /// The available real controller managers, by the version in the plan.
    pub(crate) managers: &'a BTreeMap<Release, RealControllerManager>,
    pub(crate) seed: u64,
    /// How long a run continues after its last step.
    pub(crate) settle: Duration,
    /// False if rehearsals with other seeds run in parallel.
    pub(crate) may_use_all_cores: bool,
}

impl ClusterCopy {
    /// Returns the copy with API servers of another version, and what they cannot read.
    pub(crate) fn served_by(&self, apis: Release, components: Release) -> (Self, Unreadable) {
        let (state, unreadable) = self.state.at(apis.minor);
        (Self { state: state.amid(&[apis.minor], components.minor), apis, components }, unreadable)
    }
}

impl Runner<'_> {
    /// Runs independent jobs, in parallel if this rehearsal may use all cores.
    pub(crate) fn run_all(&self, jobs: &[Box<dyn Fn() + Sync + '_>]) {
        scenario::for_each_on((!self.may_use_all_cores).then_some(NonZeroUsize::MIN), jobs, |job| job());
    }

    /// Starts a control plane on a copy.
    pub(crate) fn start(&self, copy: &ClusterCopy) -> Simulation<'_> {
        let mut settings = Settings::default();
        match self.managers.get(&copy.components) {
            Some(manager) => {
                let mut programs = Programs::default();
                programs.set(Component::ControllerManager.name(), Some(manager.program.clone()));
                settings.programs = programs;
            }
            None => {
                let regressions = UpgradeData::of(self.plan.parameters.rules())
                    .regressions_of(&copy.components.to_string());
                let gates = regressions.into_iter().map(|row| row.facts.lacks_feature_gate.clone());
                settings.gates.extend(gates.filter(|gate| !gate.is_empty()).map(|gate| (gate, false)));
            }
        }
        let running = RunningCopy::new(copy.state.clone(), settings, self.seed);
        Simulation { runner: self, running, apis: copy.apis, components: copy.components }
    }
}

impl Simulation<'_> {
    /// Returns the copy after the last run.
    pub(crate) fn copy(&self) -> ClusterCopy {
        ClusterCopy { state: self.running.state().clone(), apis: self.apis, components: self.components }
    }

    /// Sets the kubelet version of some nodes.
    pub(crate) fn set_kubelets(&mut self, release: Release, nodes: &[String]) {
        self.running.set_kubelets(release.minor, nodes);
    }

    /// Runs for the plan's soak time.
    pub(crate) fn soak(&mut self, faults: &Value) -> Result<Run, SimulationError> {
        self.run(&value!([]), faults, self.runner.plan.soak)
    }

    /// Drains nodes concurrently, then uncordons them.
    pub(crate) fn drain(&mut self, nodes: &[String], faults: &Value) -> Result<Run, SimulationError> {
        // The replacement of a webhook's own pod races with the end of that pod. Controllers that have just started are
        // a second late, as busy ones are, and can lose the race.
        if has_pod_webhook(self.running.state()) {
            *self = self.runner.start(&self.copy());
        }
        let timeout = duration_text(self.runner.plan.drain_timeout);
        let steps = nodes.iter().flat_map(|node| {
            let node = node.as_str();
            let drain = value!({"node": node, "timeout": timeout.as_str()});
            let step =
                |what: &str| value!({"name": format!("{what} {node}"), "as": format!("upgrade-{node}")});
            let uncordon =
                step("uncordon").with(&["uncordon"], node).with(&["at"], duration_text(CORDON_MIN));
            [step("drain").with(&["drain"], drain), uncordon]
        });
        let length = self.runner.plan.drain_timeout + self.runner.settle;
        self.run(&steps.collect(), faults, length)
    }

    /// Runs steps of the plan for the soak time. Also returns a message for each step that failed or did not
    /// finish.
    pub(crate) fn run_steps(
        &mut self,
        steps: &Value,
        faults: &Value,
    ) -> Result<(Run, Vec<String>), SimulationError> {
        let steps = steps.items().iter().filter(|step| step["run"].is_null());
        // Shell commands only run on a live cluster.
        let steps: Value = steps.cloned().collect();
        let run = self.run(&steps, faults, self.runner.plan.soak)?;
        let failed = run.steps.iter().filter_map(|step| match (&step.failure, step.at) {
            (Some(why), _) => Some(why.clone()),
            (None, None) => Some(format!(
                "step \"{}\" did not finish within {}",
                step.name,
                duration_text(self.runner.plan.soak)
            )),
            _ => None,
        });
        let failed = failed.collect();
        Ok((run, failed))
    }

    /// Runs with steps and faults.
    pub(crate) fn run(
        &mut self,
        steps: &Value,
        faults: &Value,
        length: Duration,
    ) -> Result<Run, SimulationError> {
        let mut scenario =
            ScenarioBuilder::new("rehearsal", "A step of an upgrade").run_length(length).plan(steps, faults);
        scenario = [UNDISTURBED].into_iter().chain(INVARIANTS).fold(scenario, ScenarioBuilder::property);
        if steps.items().iter().any(|step| !step["check"].is_null()) {
            scenario = scenario.rules(self.runner.plan.parameters.rules());
        }
        if faults.items().iter().any(|fault| fault["at"] == "step") {
            scenario = scenario.faults_stop(length);
        }
        self.running.run(scenario, (!steps.is_empty()).then_some(self.runner.settle))
    }
}

/// Returns whether an admission webhook can block the creation of pods.
fn has_pod_webhook(state: &InitialState) -> bool {
    let resources = [
        "mutatingwebhookconfigurations.admissionregistration.k8s.io",
        "validatingwebhookconfigurations.admissionregistration.k8s.io",
    ];
    let configurations = resources.into_iter().flat_map(|resource| state.stored().list(resource, None));
    configurations.flat_map(|configuration| configuration["webhooks"].items()).any(rules::guards_pods)
}

/// Returns how long pods may take to become Ready again. A pod that is not Ready when a run ends never is in the next one.
pub(crate) fn settle(view: &View) -> Duration {
    SETTLE + startup_delay(view)
}

/// Returns the longest initial delay of a readiness probe.
pub(crate) fn startup_delay(view: &View) -> Duration {
    let containers = view.list("pods").flat_map(|pod| pod["spec"]["containers"].items());
    let delay = containers.map(|container| container["readinessProbe"]["initialDelaySeconds"].int()).max();
    Duration::from_secs(delay.unwrap_or(0).unsigned_abs()).min(DELAY_MAX)
}

pub(crate) fn violations(run: &Run, property: &str) -> Vec<Violation> {
    let Some(verdict) = run.result.verdict(property) else { return Vec::new() };
    verdict.violation.iter().chain(&verdict.others).cloned().collect()
}

/// Returns when the last drain of a run finished.
pub(crate) fn took(run: &Run) -> Duration {
    let drains = run.steps.iter().filter(|step| step.name.starts_with("drain "));
    drains.filter_map(|step| step.at).max().unwrap_or_default()
}
