//! A copy of a cluster that runs several scenarios, one after the other, in one simulation.

use super::config::has_kind;
use super::workload::Faults;
use super::{PreparedRun, RecordOptions, Run, start_users};
use crate::format::{Scenario, ScenarioBuilder, Settings};
use crate::initial_state::InitialState;
use crate::key::Key;
use crate::simulation::SimulationError;
use rules::harm::Observer;
use rules::property::Monitor;
use schema::KubernetesVersion;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

/// A simulated copy whose control plane keeps running between scenarios, so that it lists and reconciles the cluster
/// only once. The control plane is restarted before and after a scenario with faults.
///
/// A scenario may have steps, faults and properties. Its verdicts, outages and step times cover only that scenario, and
/// the counters of its result cover the whole simulation.
pub struct RunningCopy {
    state: InitialState,
    settings: Settings,
    seed: u64,
    running: Option<PreparedRun>,
    /// The upgraded kubelets. A simulated kubelet behaves the same in every version, so it is not restarted.
    kubelets: BTreeMap<String, KubernetesVersion>,
}

impl RunningCopy {
    pub fn new(state: InitialState, settings: Settings, seed: u64) -> Self {
        Self { state, settings, seed, running: None, kubelets: BTreeMap::new() }
    }

    /// Returns the cluster after the last scenario.
    pub fn state(&self) -> &InitialState {
        &self.state
    }

    /// Sets the kubelet version of some nodes.
    pub fn set_kubelets(&mut self, version: KubernetesVersion, nodes: &[String]) {
        self.kubelets.extend(nodes.iter().map(|node| (node.clone(), version)));
        self.state = self.state.clone().with_kubelets(nodes.iter().map(|node| (node, &version)));
    }

    /// Runs a scenario and records its outages. With `after_steps`, the scenario ends this long after its last step, if
    /// that is before its scheduled end.
    pub fn run(
        &mut self,
        scenario: ScenarioBuilder,
        after_steps: Option<Duration>,
    ) -> Result<Run, SimulationError> {
        let file = scenario.version(self.state.version()).build()?;
        let scenario =
            Rc::new(Scenario { version: self.state.components(), ..file.resolve(&self.settings)? });
        let mut prepared =
            if let Some(running) = self.running.take().filter(|running| running.can_play(&scenario)) {
                running.followed_by(scenario, after_steps)
            } else {
                self.kubelets.clear();
                let record = RecordOptions { outages: true, after_steps, ..RecordOptions::default() };
                PreparedRun::set(&file, &scenario, Some(&self.state), &self.settings, self.seed, &record)?
            };
        if let Some(reason) = prepared.play() {
            return Err(SimulationError::Aborted { reason });
        }
        let run = prepared.finish(Key::new(&file, self.seed, &self.settings), None, None);
        self.state = self.state.after(&run).with_kubelets(self.kubelets.iter());
        self.running = Some(prepared);
        Ok(run)
    }
}

impl PreparedRun {
    /// Returns whether this cluster can run another scenario without a restart.
    fn can_play(&self, next: &Scenario) -> bool {
        self.scenario.faults.is_empty()
            && next.faults.is_empty()
            && self.cluster.world.failures.borrow().is_empty()
            // Its controller only runs in a cluster that needs it.
            && !has_kind(next, "ReplicationController")
    }

    /// Starts the steps and properties of the next scenario.
    fn followed_by(mut self, scenario: Rc<Scenario>, after_steps: Option<Duration>) -> Self {
        let (began, view) = self.now();
        let mut steps = scenario.steps.clone();
        for step in steps.iter_mut().filter(|step| self.users.borrow().contains(&step.actor)) {
            // The name of a process is never reused.
            step.actor = format!("{}-{}", step.actor, began.as_millis());
        }
        let log = start_users(&mut self.cluster, &steps, &Faults::default(), &self.users);
        let mut monitor =
            Monitor::new(scenario.properties.iter().filter_map(|property| property.make(&scenario.rules)));
        monitor.begin_anew(began, &view);
        self.monitor.replace(monitor);
        if let Some(outage_tracker) = &self.outage_tracker {
            outage_tracker.replace(Observer::begin(view.snapshot()));
        }
        Self { scenario, began, log, after_steps, ..self }
    }
}
