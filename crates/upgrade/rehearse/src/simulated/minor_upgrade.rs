//! The forward steps of the upgrade to one minor version, and their comparison with a control run.

use super::runner::{ClusterCopy, INVARIANTS, Runner, Simulation, UNDISTURBED, took};
use crate::blocked_drains::{BlockedDrains, with_effect};
use crate::findings::{self, ControlBaseline};
use crate::platform::without_eviction;
use crate::smoke_tests::{self, SmokeTestResult};
use crate::{ClusterPart, Downtime, PlanStep, StepForecast, addons, forecast, format, outages};
use object::{ObjectExt, value};
use report::Finding;
use rules::harm::Availability;
use scenario::simulation::{self, SimulationError};
use scenario::{FindingKind, Run};
use std::collections::BTreeSet;
use std::time::Duration;

/// How old the pods of a Service must be before the checks compare them with its endpoints, by default.
const ENDPOINTS_GRACE: Duration = Duration::from_mins(5);

/// The progress of the upgrade to one minor version.
pub(super) struct MinorUpgrade<'a> {
    pub(super) runner: &'a Runner<'a>,
    /// The copy before the first step.
    pub(super) before: ClusterCopy,
    /// The copy after the latest step.
    pub(super) copy: ClusterCopy,
    /// The upgraded waves of nodes, each with its drain time. The canary is first, because a rollback starts with the workers.
    pub(super) waves: Vec<(Vec<String>, Duration)>,
    /// The steps that upgraded add-ons.
    pub(super) addons: Vec<PlanStep>,
    blocked: BlockedDrains,
    /// The estimates of the steps that were judged.
    forecasts: Vec<StepForecast>,
    findings: Vec<Finding>,
    pub(super) errors: Vec<String>,
}

/// A simulated step, which is evaluated once the control run is known.
pub(super) struct SimulatedStep<'a> {
    pub(super) step: &'a PlanStep,
    pub(super) name: String,
    pub(super) run: Run,
    pub(super) began_on: ClusterCopy,
    pub(super) ended_on: ClusterCopy,
}

/// The copy without the upgrade, after as much time as the upgrade took.
pub(super) struct ControlRun {
    pub(super) copy: ClusterCopy,
    pub(super) baseline: ControlBaseline,
    /// The results of the smoke tests, which run afterwards.
    pub(super) tests: Result<Vec<SmokeTestResult>, SimulationError>,
}

impl<'a> MinorUpgrade<'a> {
    /// Lets the copy settle: its controllers first create what the input lacks. Also returns its simulation.
    pub(super) fn begin(
        runner: &'a Runner<'a>,
        copy: &ClusterCopy,
    ) -> Result<(Self, Simulation<'a>), SimulationError> {
        let mut simulation = runner.start(copy);
        simulation.soak(&value!([]))?;
        let before = simulation.copy();
        let upgrade = Self {
            runner,
            copy: before.clone(),
            before,
            waves: Vec::new(),
            addons: Vec::new(),
            blocked: BlockedDrains::default(),
            forecasts: Vec::new(),
            findings: Vec::new(),
            errors: Vec::new(),
        };
        Ok((upgrade, simulation))
    }

    /// Runs the copy from before the first step for as long as the steps took, without them.
    pub(super) fn control(&self) -> Result<ControlRun, SimulationError> {
        let length = self.copy.state.now().since(self.before.state.now());
        let mut simulation = self.runner.start(&self.before);
        let baseline = ControlBaseline::of(&simulation.run(&value!([]), &value!([]), length)?);
        let copy = simulation.copy();
        Ok(ControlRun {
            copy,
            baseline,
            tests: smoke_tests::run_simulated(simulation, &self.runner.plan.tests),
        })
    }

    /// Returns the failures of a copy that neither the control run nor the copy before the upgrade has.
    pub(super) fn new_failures(&self, control: &ControlRun, after: &ClusterCopy) -> Vec<Finding> {
        let unchanged = [&self.before.state.view(), &control.copy.state.view()];
        let changed = &after.state.view();
        let parameters = &self.runner.plan.parameters;

        let mut failures = match self.runner.sample {
            Some(sample) => sample.new_failures(&unchanged, changed, parameters),
            None => simulation::new_failures(&unchanged, changed, parameters),
        };
        failures.retain(|finding| !simulation::is_about_assumed(&after.state, finding));
        failures
    }

    /// Runs a step. Only a step that replaces a part of the control plane starts a new simulation.
    pub(super) fn run_step<'s>(
        &mut self,
        simulation: &mut Simulation<'a>,
        step: &'s PlanStep,
        name: String,
    ) -> Result<SimulatedStep<'s>, SimulationError> {
        let mut began_on = self.copy.clone();
        let run = match &step.part {
            // Clients only see the served APIs, which emulation leaves unchanged.
            ClusterPart::ApiServers if step.emulate.is_some() => {
                *simulation = self.runner.start(&began_on);
                simulation.soak(&step.faults)?
            }
            ClusterPart::ApiServers | ClusterPart::Apis => {
                let old = self.copy.apis.api();
                let (next, unread) = self.copy.served_by(step.to, self.copy.components);
                self.findings.extend(findings::lost(&unread));

                // During the rolling replacement, both versions serve requests.
                began_on = next.clone();
                if old != step.to.api() {
                    began_on.state = began_on.state.amid(&[step.to.api(), old], next.components.api());
                }

                *simulation = self.runner.start(&began_on);
                let run = simulation.soak(&step.faults)?;
                *simulation = self.runner.start(&ClusterCopy { state: next.state.after(&run), ..next });
                run
            }
            ClusterPart::Controllers => {
                began_on.components = step.to;
                began_on.state = began_on.state.amid(&[began_on.apis.api()], step.to.api());
                *simulation = self.runner.start(&began_on);
                simulation.soak(&step.faults)?
            }
            ClusterPart::AddOns => {
                let (run, failed) = simulation.run_steps(&step.steps, &step.faults)?;
                self.findings.extend(failed.iter().map(|error| findings::step_failed(step, None, error)));

                let [before, after] = [&began_on, &simulation.copy()].map(|copy| copy.state.view());
                self.findings.extend(addons::breaking_changes(&before, &after, &self.runner.plan.parameters));
                self.addons.push(step.clone());
                run
            }
            ClusterPart::Nodes(nodes) => {
                let run = simulation.drain(nodes, &step.faults)?;
                simulation.set_kubelets(step.to, nodes);
                self.waves.push((nodes.clone(), took(&run)));
                run
            }
        };

        self.copy = simulation.copy();
        Ok(SimulatedStep { step, name, run, began_on, ended_on: self.copy.clone() })
    }

    /// Lets the last pods age if endpoints could not be written. Otherwise their Services would pass because they are too new.
    pub(super) fn wait_for_stale_endpoints(
        &mut self,
        simulation: &mut Simulation<'a>,
    ) -> Result<(), SimulationError> {
        let rejected = self.copy.state.rejected_writes().since(self.runner.whole.rejected_writes());

        if rejected.iter().any(|write| write.object.kind() == "EndpointSlice") {
            simulation.run(&value!([]), &value!([]), ENDPOINTS_GRACE)?;
            self.copy = simulation.copy();
        }
        Ok(())
    }

    /// Collects the findings of a step, and returns its summary for the table.
    pub(super) fn judge(&mut self, done: &SimulatedStep<'_>, baseline: &ControlBaseline) -> String {
        let SimulatedStep { step, name, run, began_on, ended_on } = done;
        let idle = run.result.findings.iter().filter(|finding| finding.kind == FindingKind::NeverFired);
        self.errors.extend(idle.map(|finding| format!("{name}: {}", finding.message)));
        for property in INVARIANTS {
            let broken = baseline.new_violations(run, property);
            self.findings.extend(broken.iter().map(|of| findings::broken(property, of, name)));
        }
        let seen = match &step.part {
            ClusterPart::Nodes(nodes) => {
                let is_drained =
                    |node: &String| self.runner.platforms.of_simulated(node).platform.facts.drains;
                match self.blocked.note(run, [&began_on.state.view(), &ended_on.state.view()], nodes) {
                    0 if !nodes.iter().any(is_drained) => "upgraded without a drain".to_owned(),
                    0 => "drained and uncordoned".to_owned(),
                    _ if nodes.len() == 1 => "could not be drained".to_owned(),
                    stuck => format!("{stuck} of {} nodes could not be drained", nodes.len()),
                }
            }
            _ => self.judge_control_plane(done, baseline),
        };

        let outages = baseline.new_outages(&run.outages);
        if let Some(sample) = self.runner.sample {
            sample.check_drains(run, step.nodes(), &began_on.state.view());
            sample.check_outages(&run.outages, step.nodes());
        }
        self.forecasts.push(self.runner.estimate(done, &outages));

        let mut downtimes = self.runner.omitted_downtimes(done, Duration::ZERO);
        downtimes.extend(outages.iter().map(Downtime::measured));
        match format::outage(&downtimes) {
            Some(outage) => format!("{seen}; {outage}"),
            None => seen,
        }
    }

    /// Collects the crashes and restarts of a control plane step, and returns their summary.
    fn judge_control_plane(&mut self, done: &SimulatedStep<'_>, baseline: &ControlBaseline) -> String {
        let run = &done.run;
        let release = done.step.to.to_string();
        let failed = baseline.new_failures(run).into_iter().map(|failure| {
            findings::program_failed(failure, self.runner.culprits(&done.began_on, failure), &release)
        });
        let failed: Vec<Finding> = failed.collect();
        let lost = baseline.new_violations(run, UNDISTURBED);
        let seen = match failed.len() {
            0 if done.step.steps.is_empty() && addons::why_not_simulated(done.step).is_some() => {
                "not simulated".to_owned()
            }
            // This step changes the specs, so its restarts are no violations.
            0 if done.step.part == ClusterPart::AddOns => format::restarted(addons::restarted_workloads(
                &done.began_on.state.view(),
                &done.ended_on.state.view(),
            )),
            0 => format::restarted(lost.len()),
            _ => "a component crashed".to_owned(),
        };
        self.findings.extend(failed);
        if !lost.is_empty() {
            let view = self.before.state.view();
            self.findings.extend(lost.iter().map(|lost| findings::restarted(lost, &view, run, &release)));
        }
        seen
    }

    /// Tells the findings about downtimes where a PDB does not help.
    fn explain_deletions(&self, findings: &mut [Finding]) {
        let before = self.before.state.view();
        let mut availability = Availability::of(&before);

        for finding in findings {
            let affected: BTreeSet<_> = finding.affected.iter().collect();
            let downtimes = self.forecasts.iter().flat_map(|step| &step.downtimes);

            let mut reasons = BTreeSet::new();
            for downtime in downtimes.filter(|downtime| affected.contains(&downtime.subject.object)) {
                for pod in availability.pods(&downtime.subject) {
                    reasons
                        .extend(without_eviction(self.runner.platforms.of_simulated(pod.node_name()), pod));
                }
            }

            if !reasons.is_empty() {
                let remedy =
                    "where a PDB does not help, keep the replicas on different nodes with pod anti-affinity";
                finding.remedy.insert(0, remedy.to_owned());
            }
            finding.consequences.extend(reasons);
        }
    }

    /// Returns all findings, and the estimates of the steps.
    pub(super) fn finish(mut self, control: &ControlRun) -> (Vec<Finding>, Vec<StepForecast>) {
        let new = self.new_failures(control, &self.copy);
        let end = self.copy.state.view();
        let sample = self.runner.sample;

        let mut availability = Availability::of(&end);
        let omitted = sample.map(|sample| sample.omitted_subjects()).unwrap_or_default();
        for step in &mut self.forecasts {
            step.downtimes.retain_mut(|downtime| {
                omitted.contains(&downtime.subject.object) || outages::settle(downtime, &mut availability)
            });
        }

        let totals = forecast::total_downtimes(&self.forecasts).into_iter().map(|(total, _)| total);
        let mut harmed = outages::findings_of_sample(
            totals.collect(),
            &new,
            &end,
            sample.map_or(&end, |sample| sample.whole),
        );
        self.explain_deletions(&mut harmed);

        let findings = self
            .findings
            .into_iter()
            .chain(self.blocked.findings().map(|finding| with_effect(finding, self.runner.platforms)))
            .chain(harmed)
            .chain(new);
        (findings.collect(), self.forecasts)
    }
}
