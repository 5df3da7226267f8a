//! Runs scenarios on the simulated copy of a cluster during an upgrade.

use crate::plan::duration_text;
use crate::pod_times::WorkloadTimes;
use crate::simulated::sample::Sample;
use crate::{Plan, Release, platform};
use controlplane::{Component, Programs};
use object::{ObjectExt, Value, value};
use rules::property::Violation;
use rules::{AfterTimeout, NodePlatforms, NodeUpgrade, Pool, UpgradeData};
use scenario::simulation::{RealControllerManager, SimulationError, unknown_field};
use scenario::{InitialState, Run, RunningCopy, ScenarioBuilder, Settings, StepResult, Unreadable};
use schema::Schema;
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::time::Duration;
use view::View;

/// The property that is violated if pods of an unchanged workload restart.
pub(crate) const UNDISTURBED: &str = "pods-undisturbed";
/// The properties that must hold during every step.
pub(crate) const INVARIANTS: [&str; 2] = ["one-node-per-volume", "one-pod-per-statefulset-identity"];
/// How long pods may take to start, in addition to their known start-up time. A pod that is not Ready when a run ends never is in
/// the next one.
pub(super) const SETTLE: Duration = Duration::from_secs(120);
/// How long a node stays cordoned at least. The controllers of a run start after a second, and must replace the evicted pods
/// while the node is cordoned, as in a real upgrade.
const CORDON_MIN: Duration = Duration::from_secs(5);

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
    pub(crate) times: &'a WorkloadTimes<'a>,
    /// The cluster as it was read.
    pub(crate) input: &'a View,
    /// The copy before the first step, with every pod.
    pub(crate) whole: &'a InitialState,
    /// What is left out of the copy, if anything.
    pub(crate) sample: Option<&'a Sample<'a>>,
    pub(crate) seed: u64,
    /// How long a run continues after its last step.
    pub(crate) settle: Duration,
    /// False if rehearsals with other seeds run in parallel.
    pub(crate) may_use_all_cores: bool,
}

impl ClusterCopy {
    /// Returns the copy with API servers of another version, and what they cannot read.
    pub(crate) fn served_by(&self, apis: Release, components: Release) -> (Self, Unreadable) {
        let (state, unreadable) = self.state.at(apis.api());
        (Self { state: state.amid(&[apis.api()], components.api()), apis, components }, unreadable)
    }
}

impl Runner<'_> {
    /// Runs independent jobs, in parallel if this rehearsal may use all cores.
    pub(crate) fn run_all(&self, jobs: &[Box<dyn Fn() + Sync + '_>]) {
        scenario::for_each_on((!self.may_use_all_cores).then_some(NonZeroUsize::MIN), jobs, |job| job());
    }

    /// Starts a control plane on a copy.
    pub(crate) fn start(&self, copy: &ClusterCopy) -> Simulation<'_> {
        self.start_after_rollback(copy, None)
    }

    /// Starts a control plane on a copy whose controllers were rolled back from `newer`.
    pub(crate) fn start_after_rollback(&self, copy: &ClusterCopy, newer: Option<Release>) -> Simulation<'_> {
        let mut settings = Settings::default();
        match self.managers.get(&copy.components) {
            Some(manager) => {
                let mut programs = Programs::default();
                programs.set(Component::ControllerManager.name(), Some(manager.program.clone()));
                settings.programs = programs;
            }
            None => {
                let of = |release: Release| {
                    UpgradeData::of(self.plan.parameters.rules()).regressions_of(&release.to_string())
                };
                let repeated = newer.into_iter().flat_map(of).filter(|row| row.facts.repeats_on_rollback);
                let regressions = of(copy.components).into_iter().chain(repeated);
                let gates = regressions.map(|row| row.facts.lacks_feature_gate.clone());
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
        self.running.set_kubelets(release.api(), nodes);
    }

    /// Runs for the plan's soak time.
    pub(crate) fn soak(&mut self, faults: &Value) -> Result<Run, SimulationError> {
        self.run(&value!([]), faults, self.runner.plan.soak)
    }

    /// Drains nodes concurrently, does to them what their platform does, and uncordons them.
    pub(crate) fn drain(&mut self, nodes: &[String], faults: &Value) -> Result<Run, SimulationError> {
        let Runner { plan, platforms, settle, .. } = *self.runner;
        let timeouts = nodes.iter().map(|node| plan.drain_timeout_of(platforms.of_simulated(node)));
        let length = timeouts.max().unwrap_or_default() + settle;

        let steps: Value = nodes.iter().flat_map(|node| self.upgrade_steps(node)).collect();
        let mut run = self.run(&steps, faults, length)?;

        let is_forced =
            |node: &&String| platforms.of_simulated(node).after_timeout.value == AfterTimeout::Force;
        let left = nodes.iter().filter(is_forced).filter_map(|node| drain_of(&run, node));
        let deletes: Value = left
            .flat_map(|drain| &drain.drain_blockers)
            .map(|pod| value!({"delete": {"kind": "Pod", "namespace": pod.namespace.as_str(), "name": pod.name.as_str()}}))
            .collect();
        if !deletes.is_empty() {
            run.outages.extend(self.run(&deletes, &value!([]), length)?.outages);
        }
        Ok(run)
    }

    /// Returns the steps that upgrade one node.
    fn upgrade_steps(&self, node: &str) -> Vec<Value> {
        let pool = self.runner.platforms.of_simulated(node);
        let step = |what: &str| value!({"name": format!("{what} {node}"), "as": format!("upgrade-{node}")});

        let mut steps = Vec::new();
        for pod in self.running.state().stored().on_node(node) {
            if steps::is_evicted_by_drain(pod) && pool.deletes_after(pod).is_some() {
                let mut target = value!({"kind": "Pod", "namespace": pod.namespace(), "name": pod.name()});
                if !pool.platform.facts.drains || pool.drain_skips(pod) {
                    // With 0, a StatefulSet's new pod could start while the old one still runs.
                    target.set(&["gracePeriodSeconds"], 1);
                }
                steps.push(step(&format!("delete {} on", pod.full_name())).with(&["delete"], target));
            }
        }
        if !steps.is_empty() {
            steps.insert(0, step("cordon").with(&["cordon"], node));
        }

        // On a node that is already empty, the drain only records the time.
        let timeout = duration_text(self.runner.plan.drain_timeout_of(pool));
        steps.push(step("drain").with(&["drain"], value!({"node": node, "timeout": timeout})));
        steps.extend(self.replacement(node).map(|patch| step("replace").with(&["patch"], patch)));
        steps.push(step("uncordon").with(&["uncordon"], node).with(&["at"], duration_text(CORDON_MIN)));
        steps
    }

    /// Returns the patch that makes a node stand for the new machine, if the platform provides one. Labels that were set by hand are
    /// removed. Labels that name a replaced machine change, so local volumes and pods that select that machine no longer match.
    fn replacement(&self, name: &str) -> Option<Value> {
        let upgrade = self.runner.platforms.of(name).filter(|pool| pool.gets_new_disks())?.upgrade();
        let mut labels = Value::map();
        for key in platform::lost_labels(self.runner.input, name) {
            labels.set(&[key], Value::Null);
        }
        if upgrade == NodeUpgrade::Replaced {
            let mut nodes = self.running.state().stored().list("nodes", None).enumerate();
            let (number, node) = nodes.find(|(_, node)| node.name() == name)?;
            for key in machine_labels(node) {
                labels.set(&[key], format!("new-machine-{number}"));
            }
        }
        (!labels.is_empty())
            .then(|| value!({"kind": "Node", "name": name, "merge": {"metadata": {"labels": labels}}}))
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
            (Some(reason), _) => Some(reason.clone()),
            (None, None) => Some(format!(
                "step \"{}\" did not finish within {}",
                step.name,
                duration_text(self.runner.plan.soak)
            )),
            _ => None,
        });
        let failed = failed.chain(steps.items().iter().filter_map(|step| self.dropped_field(step))).collect();
        Ok((run, failed))
    }

    /// Returns a message if a step patches or creates a field that the API server does not know, and so drops without an error.
    pub(crate) fn dropped_field(&self, step: &Value) -> Option<String> {
        let schema = self.apis.minor.is_known().then(|| Schema::for_version(self.apis.api()))?;
        let in_body = |kind: &str, body: &Value| {
            let resource = schema.find(kind)?;
            let (group, version) = body["apiVersion"]
                .as_str()
                .map_or((&*resource.group, &*resource.version), schema::split_api_version);

            let field = unknown_field(body, schema.type_for_kind(group, version, &resource.kind)?)?;
            Some(format!(
                "{} has no field {field:?} in Kubernetes {}, so the API server drops it",
                resource.kind, self.apis.minor
            ))
        };

        if let Some(patch) = step.get("patch") {
            return in_body(patch["kind"].str(), &patch["merge"]);
        }
        let created = step.get("create")?;
        created.items().iter().chain([created]).find_map(|object| in_body(object.kind(), object))
    }

    /// Deletes one pod of each DaemonSet on those of some nodes that are new machines, and returns their UIDs. No drain evicts
    /// these pods, but a new machine needs new ones.
    pub(crate) fn replace_daemons<'n>(
        &mut self,
        nodes: impl Iterator<Item = &'n String>,
    ) -> Result<BTreeSet<String>, SimulationError> {
        let platforms = self.runner.platforms;
        let is_new = |node: &&String| platforms.of(node).is_some_and(Pool::gets_new_disks);
        let stored = self.running.state().stored().clone();

        let mut by_owner = BTreeMap::new();
        for pod in nodes.filter(is_new).flat_map(|node| stored.on_node(node)).filter(|pod| pod.is_ready()) {
            if let Some(owner) = pod.controller_of().filter(|owner| owner.kind == "DaemonSet") {
                by_owner.entry(owner.uid).or_insert(pod);
            }
        }

        let mut deletes = Vec::new();
        for pod in by_owner.values() {
            let target = value!({"kind": "Pod", "namespace": pod.namespace(), "name": pod.name()});
            deletes.push(value!({"delete": target.with(&["gracePeriodSeconds"], 0)}));
        }
        if !deletes.is_empty() {
            self.run(&deletes.into(), &value!([]), 2 * self.runner.settle)?;
        }
        Ok(by_owner.values().map(|pod| pod.uid().to_owned()).collect())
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

/// Returns the keys of the labels that name the machine of a node.
pub(super) fn machine_labels(node: &Value) -> impl Iterator<Item = &str> {
    let name = node.name();
    let host = node.label("kubernetes.io/hostname").unwrap_or(name);

    let naming = node.labels().entries().filter(move |(_, value)| **value == name || **value == host);
    naming.map(|(key, _)| key.as_str())
}

pub(crate) fn violations(run: &Run, property: &str) -> Vec<Violation> {
    let Some(verdict) = run.result.verdict(property) else { return Vec::new() };
    verdict.violation.iter().chain(&verdict.others).cloned().collect()
}

/// Returns the drain of a node in a run.
pub(crate) fn drain_of<'r>(run: &'r Run, node: &str) -> Option<&'r StepResult> {
    run.steps.iter().find(|step| step.drained_node.as_deref() == Some(node))
}

/// Returns when the last drain of a run finished.
pub(crate) fn took(run: &Run) -> Duration {
    let drains = run.steps.iter().filter(|step| step.drained_node.is_some());
    drains.filter_map(|step| step.at).max().unwrap_or_default()
}
