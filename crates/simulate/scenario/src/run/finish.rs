//! Evaluates a run that has ended.

use super::findings::{failure, findings};
use super::{
    Finding, FindingKind, PreparedRun, Run, RunResult, StepResult, controller_rules, load, run_rules, writes,
};
use crate::format::{RunRule, Scenario};
use crate::key::Key;
use controlplane::World;
use object::OrderBy;
use rules::faultless::Tally;
use rules::property::{Monitor, Verdict};
use std::sync::Arc;
use std::time::Duration;

impl PreparedRun {
    pub(super) fn finish(
        &mut self,
        mut key: Key,
        broken_off: Option<String>,
        faultless: Option<&Tally>,
    ) -> Run {
        let (at, view) = self.now();
        let mut monitor = self.monitor.replace(Monitor::new([]));
        let errors = if broken_off.is_none() { monitor.catch_up(at, &view) } else { Vec::new() };
        let mut verdicts = monitor.finish(at, &view);

        let world = &self.cluster.world;
        let Scenario { properties, deadlines, .. } = &*self.scenario;
        let tally = self.tally.as_ref().map(|tally| Arc::new(tally.take().finish(at, view.snapshot())));
        let now = self.cluster.sim.now();
        let problems = self.health.as_ref().map_or(Vec::new(), |it| it.borrow().problems(world, now));
        let mut differences = Vec::new();
        for property in properties {
            verdicts.push(match (&property.of_run, tally.as_ref().zip(faultless)) {
                (None, _) => continue,
                _ if broken_off.is_some() => run_rules::undecided(property),
                // These are judged below, once the figures are known.
                (Some(RunRule::FigureAtMost(..)), _) => continue,
                (Some(RunRule::LeavesOverload), _) => {
                    run_rules::leaves_overload(property, world, deadlines.faults_stop)
                }
                (Some(RunRule::MeetsLatencySlos), _) => run_rules::latency::meets_slos(property, world, at),
                (Some(RunRule::ControllerHealthy(keys)), _) => controller_rules::controller_healthy(
                    property,
                    keys,
                    &problems,
                    (&self.scenario, world, at),
                ),
                (Some(RunRule::SameAsBefore(rule)), _) => {
                    match tally.as_ref().zip(self.earlier.borrow().get(&rule.at)) {
                        None => run_rules::undecided(property),
                        Some((tally, before)) => {
                            let (verdict, found) = controller_rules::same_as_before(
                                &property.name,
                                rule,
                                (tally, view.snapshot()),
                                before,
                            );
                            differences = if differences.is_empty() { found } else { differences };
                            verdict
                        }
                    }
                }
                (Some(RunRule::Faultless(_)), _) if !self.has_struck() => {
                    Verdict::of_run(&property.name, None)
                }
                (Some(RunRule::Faultless(_)), None) => run_rules::undecided(property),
                (Some(RunRule::Faultless(masks)), Some((tally, faultless))) => {
                    differences = tally.differences(faultless, masks);
                    tally.verdict(&property.name, &differences)
                }
            });
        }

        let figures = self.figures.borrow().finish(world, &view, &verdicts, &self.scenario, at);
        let bounds = properties.iter().filter(|_| broken_off.is_none());
        verdicts.extend(bounds.filter_map(|property| run_rules::bound(property, world, at, &figures)));
        verdicts
            .order_by_key(|verdict| properties.iter().position(|property| property.name == verdict.property));

        let courses = self.figures.borrow().courses();
        let control = self.cluster.sim.control();
        // Where a timed-out run stops depends on the machine, so its key has no trace hash.
        key.trace_hash = (!self.watchdog.is_timed_out).then(|| control.trace_hash());
        key.settings.edition = Some(world.edition.needed());
        let mut result = RunResult {
            seed: key.seed,
            key,
            trace_hash: control.trace_hash(),
            broken_off,
            virtual_time: at.saturating_sub(self.began),
            events: control.events(),
            commits: self.commits.get(),
            verdicts,
            figures,
            faults: self.injector.fired(control),
            writes: writes(&self.cluster),
            findings: Vec::new(),
            load: load::summary(world),
            latency: run_rules::latency::summary(world),
        };

        result.findings = findings(&self.scenario, &result, &self.log.borrow(), &errors);
        add_program_failures(&mut result, world, at);

        let state = self.cluster.world.snapshot();
        let steps = self.step_results();
        let outages = self.outage_tracker.as_ref().map_or(Vec::new(), |tracker| tracker.borrow().outages(at));
        let waits = run_rules::waits(world, at);
        let history = self.history.as_ref().map(|history| history.borrow_mut().take());
        let timers = if self.reads_timers { world.program_timers(now) } else { Vec::new() };

        Run {
            result,
            trace: control.trace(),
            choices: control.choices(),
            courses,
            state,
            rejected_writes: world.rejected_writes.borrow().clone(),
            steps,
            outages,
            waits,
            load: load::series(world, at),
            history,
            tally,
            differences,
            problems,
            silent_ports: Vec::from_iter(world.program_errors.borrow().silent_ports()),
            log: world.program_log.take().unwrap_or_default(),
            timers: timers.into_iter().map(|left| now.elapsed() + left).collect(),
            pod_processes: world.pod_programs.containers().into_iter().map(|(process, _)| process).collect(),
        }
    }

    fn step_results(&self) -> Vec<StepResult> {
        let log = self.log.borrow();
        let steps = self.scenario.steps.iter().zip(log.iter()).map(|(step, progress)| StepResult {
            name: step.name.clone(),
            at: progress.over_at.map(|at| at.saturating_sub(self.began)),
            failure: progress.failure.clone(),
            drained_node: match &step.action {
                steps::Action::Drain { node, .. } => Some(node.clone()),
                _ => None,
            },
            drain_blockers: progress.drain_blockers.clone(),
        });
        steps.collect()
    }
}

/// Adds a finding for each program that failed, or that should have ended by the time `at`.
fn add_program_failures(result: &mut RunResult, world: &World, at: Duration) {
    result.findings.extend(world.failures.borrow().iter().map(failure));

    let unfinished = world.unfinished.take().into_iter().filter(|_| result.broken_off.is_none());
    result.findings.extend(unfinished.map(|process| {
        let busy = world.describe_programs();
        let message = format!(
            "{process} was still running when the run ended after {}s (deadlines.runLength){busy}",
            at.as_secs()
        );
        Finding::new(FindingKind::ProgramFailed, process, message)
    }));
}
