//! Simulates the steps of a plan in order, and builds the chapters.

use super::claims::{self, RolledBack, Upgraded, remark};
use super::minor_upgrade::{ControlRun, MinorUpgrade};
use super::plan_steps::{by_minor, rolled_back, step_name};
use super::progress::ProgressCounter;
use super::rollback::{RollbackPoint, RollbackResult, rollback_table};
use super::rollback_chapter::{block_rollback, new_kinds_note, report_restore};
use super::{unknown_version, user_rules};
use crate::blocked_drains::crash_loops;
use crate::codes;
use crate::simulated::runner::{ClusterCopy, Runner, UNDISTURBED, took};
use crate::waves::canary_step;
use crate::{ClusterPart, Forecast, PlanStep, Release, addons, findings, lossy, platform, smoke_tests};
use object::{ObjectExt, Value};
use report::claims::Event;
use report::{Chapter, Code, Examined, Figure, Finding, Gap, GapKind, Outcome, Table, duration};
use rules::harm::Outage;
use scenario::simulation::{self, RuleComparison, SimulationError};
use std::collections::BTreeSet;
use std::sync::OnceLock;
use std::time::Duration;
use view::View;
use view::externally_managed::is_virtual_node;

/// The findings about pods and data that no rollback restores.
const LOSSES: [Code; 4] = [
    codes::UPGRADE_POD_LOST,
    codes::UPGRADE_DATA_LOST,
    codes::UPGRADE_JOB_INTERRUPTED,
    rules::codes::UPGRADE_LOCAL_DATA_LOST,
];
/// The name under which a drain that was not rehearsed is reported.
pub const NODE_DRAIN: &str = "node-drain";

/// The figure that a chapter has if its copy was a sample.
const SAMPLED_PODS: &str = "pods in the simulated sample";

/// One rehearsal with one seed.
pub(crate) struct Rehearsal<'a> {
    pub(super) view: &'a View,
    pub(super) runner: Runner<'a>,
    progress: &'a ProgressCounter<'a>,
    /// The identities of reported findings. A problem that affects several versions is reported once.
    pub(super) reported: BTreeSet<String>,
    /// The findings of the preflight checks so far. They also hold for later versions.
    pub(super) predicted: Vec<Finding>,
}

/// The simulations that start from the states of an upgrade and do not depend on each other.
struct SideRuns {
    control: Result<ControlRun, SimulationError>,
    rollbacks: Result<Vec<RollbackResult>, SimulationError>,
    /// The copy after an etcd restore and its outages, if nodes were upgraded.
    restore: Option<Result<(ClusterCopy, Vec<Outage>), SimulationError>>,
}

impl<'a> Rehearsal<'a> {
    pub(crate) fn new(view: &'a View, runner: Runner<'a>, progress: &'a ProgressCounter<'a>) -> Self {
        Self { view, runner, progress, reported: BTreeSet::new(), predicted: Vec::new() }
    }

    /// Simulates the whole plan.
    pub(crate) fn run(mut self, mut copy: ClusterCopy) -> (Vec<Chapter>, Forecast) {
        let mut chapters = Vec::new();
        let mut forecast = Forecast { steps: Vec::new(), assumptions: self.runner.assumptions() };

        for steps in by_minor(self.runner.plan) {
            let from = copy.apis;
            let to = steps.iter().map(|step| step.to).max().unwrap_or(copy.apis);
            let is_idle = from.minor == to.minor && (from == to || to.patch.is_none());

            let is_add_on_upgrade = is_idle && addons::are_all_add_ons(steps);

            let title = match from.minor == to.minor {
                true if is_add_on_upgrade => "Add-on upgrade".to_owned(),
                true if is_idle => format!("Kubernetes {from} without an upgrade"),
                true => format!("Upgrade from {from} to {to}"),
                false => format!("Upgrade from {} to {}", from.minor, to.minor),
            };
            let new_chapter = |id: &str, title: &str, event| {
                let claims = claims::list(event, self.view, &chapters);
                let mut chapter = Chapter::of_claims(&format!("{id}-{}", to.minor), title, claims);
                chapter.examined = Examined::count(steps.len(), "step");
                chapter
            };

            let mut forward = new_chapter("rehearse", &title, Event::Upgrade);
            let title = if is_idle {
                "Rollback of the add-ons".to_owned()
            } else {
                format!("Rollback from {} to {}", to.minor, from.minor)
            };
            let mut back = new_chapter("back-from", &title, Event::Rollback);

            if !is_idle {
                self.preflight(&mut forward, &copy, to);
                self.predicted.extend(forward.unranked_findings().cloned());
                unknown_version::label(&mut forward, from, to);
                forward.gaps.extend(platform::contradiction(self.view, self.runner.platforms));
            } else if !is_add_on_upgrade {
                remark(&mut forward, "the version does not change");
            }
            if chapters.is_empty() {
                let results =
                    rules::run_all(self.view, None, &self.runner.plan.parameters, &[rules::USER_RULES]);
                // A chapter whose only checks are skipped would count as skipped.
                forward
                    .checks
                    .extend(results.into_iter().filter(|result| !is_idle || result.skipped.is_none()));
            }
            if !is_idle && !steps.iter().any(|step| matches!(step.part, ClusterPart::Nodes(_))) {
                report_skipped_drain(&mut forward, self.view);
            }

            let predicted = forward.findings.len();
            let upgraded = self.upgrade_minor(&mut forward, &mut back, steps, &copy);
            if let Some(sample) = self.runner.sample {
                let pods = sample.state.stored().count("pods");
                forward.figures.push(Figure::new(SAMPLED_PODS, pods as f64, "pods"));
                remark(&mut forward, format!("with a sample of {pods} pods"));

                match &upgraded {
                    Ok((end, upgraded)) if forward.errors.is_empty() && back.errors.is_empty() => {
                        let found = forward.findings[predicted..].iter().chain(&back.findings);
                        sample.check_result(&end.state.view(), found);
                        sample.check_state(&end.state);

                        for rollback in &upgraded.rollbacks {
                            sample.check_outages(&rollback.outages, &rollback.drained);
                            sample.check_state(&rollback.after);
                        }
                    }
                    _ => sample.refute("the simulation could not be completed".to_owned()),
                }
            }

            crash_loops::predict(&mut forward, self.view, steps, self.runner.platforms);
            lossy::predict(&mut forward, self.view, steps);
            addons::report_not_simulated(&mut forward, &mut back, steps);
            if !is_idle {
                addons::report_vendors(&mut forward, self.view);
            }

            // The claims also need the findings that an earlier version has reported.
            if let Ok((end, upgraded)) = &upgraded {
                self.runner.settle_upgrade(&mut forward, upgraded, &self.predicted);
                self.runner.settle_rollback(&mut back, &forward, upgraded);

                if !is_idle && let Err(error) = self.runner.restart_on_fargate(&mut forward, end) {
                    forward.errors.push(error.to_string());
                }
            }

            let has_losses =
                forward.all_findings().iter().any(|finding| LOSSES.iter().any(|code| finding.code == *code));
            let is_drain_blocked = forward.findings.iter().any(|finding| {
                finding.code == codes::UPGRADE_DRAIN_BLOCKED && finding.outcome == Outcome::Fail
            });

            for chapter in [&mut forward, &mut back] {
                chapter.findings.retain(|finding| self.reported.insert(finding.identity.clone()));
            }
            if let Err(error) = &upgraded {
                forward.errors.push(error.to_string());
            }

            forward.judge();
            if is_drain_blocked && forward.outcome == Outcome::Pass {
                forward.skipped = Some("an earlier upgrade does not finish".to_owned());
                forward.judge();
            }
            chapters.push(forward);

            let Ok((after, upgraded)) = upgraded else { break };
            copy = after;
            forecast.steps.extend(upgraded.forecasts);

            if !back.tables.is_empty() && is_idle {
                back.judge();
                chapters.push(back);
            } else if !back.tables.is_empty() {
                back.prose.extend(new_kinds_note(self.view, to.api(), from.api()));
                self.conclude_rollback(&mut back, is_drain_blocked, has_losses);
                chapters.push(back);
            }
        }

        // An upgrade over several versions would repeat the same notes in every chapter.
        let mut seen = BTreeSet::new();
        for chapter in &mut chapters {
            chapter.prose.retain(|paragraph| seen.insert(paragraph.clone()));
        }

        (chapters, forecast)
    }

    /// Simulates the steps of one minor version, and returns the resulting copy and the evidence for the claims.
    fn upgrade_minor<'s>(
        &self,
        forward: &mut Chapter,
        back: &mut Chapter,
        steps: &'s [PlanStep],
        copy: &ClusterCopy,
    ) -> Result<(ClusterCopy, Upgraded<'s>), SimulationError> {
        let from = copy.apis;
        let begin = || MinorUpgrade::begin(&self.runner, copy);
        let (mut minor, mut simulation) =
            self.progress.count(&format!("starting a simulated copy on {from}"), begin)?;

        let mut done = Vec::new();
        let mut rollback_points = Vec::new();
        let canary = canary_step(self.view, steps);
        for (at, (step, is_rolled_back)) in steps.iter().zip(rolled_back(self.view, from, steps)).enumerate()
        {
            let name = step_name(step, canary == Some(at));
            done.push(self.progress.count(&name, || minor.run_step(&mut simulation, step, name.clone()))?);
            if canary == Some(at) {
                minor.waves.rotate_right(1);
            }
            if is_rolled_back {
                let copy = minor.copy.clone();
                let waves = minor.waves.clone();
                let addons = minor.addons.clone();
                rollback_points.push(RollbackPoint { step: name, copy, waves, addons, to: from });
            }
        }

        minor.wait_for_stale_endpoints(&mut simulation)?;

        let deleted_daemons = simulation.replace_daemons(steps.iter().flat_map(PlanStep::nodes))?;
        let mut upgraded = Upgraded {
            steps,
            before: minor.before.state.view(),
            after: simulation.copy().state,
            deleted_daemons,
            forecasts: Vec::new(),
            rollbacks: Vec::new(),
        };

        let tests = &self.runner.plan.tests;
        let tests_after =
            self.progress.count("running smoke tests", || smoke_tests::run_simulated(simulation, tests));

        // The control run has no upgrade. What goes wrong in it too is not reported.
        let SideRuns { control, rollbacks, restore } = self.side_runs(&minor, &rollback_points);
        let control = control?;
        let unchanged = [&minor.before, &control.copy].into_iter().map(|copy| copy.state.view());
        let mut comparison = RuleComparison::new(&self.runner.plan.parameters, unchanged);

        let states =
            done.iter().map(|done| (format!("after upgrade step \"{}\"", done.name), &done.ended_on));
        user_rules::report(forward, &mut comparison, "upgrade", states);

        let mut table = Table::new("Steps", ["step", "duration", "result"]);
        for done in done {
            let summary = minor.judge(&done, &control.baseline);
            let is_drain = matches!(done.step.part, ClusterPart::Nodes(_));
            let time = if is_drain { took(&done.run) } else { self.runner.plan.soak };
            table.row([done.name, duration::rounded_up(time), summary]);
        }
        forward.tables.push(table);
        forward.prose.extend(self.controller_notes(from, steps));

        if !minor.waves.is_empty() {
            self.report_drains(forward, minor.waves.iter().map(|(_, took)| *took).sum());
        }

        let mut rollback_results = rollbacks?;
        if rollback_results.iter().any(|result| result.is_blocked) {
            block_rollback(back);
        }
        for (result, point) in rollback_results.iter_mut().zip(&rollback_points) {
            upgraded.rollbacks.push(RolledBack {
                before: point.copy.state.view(),
                after: result.ended_on.state.clone(),
                drained: point.waves.first().map(|(nodes, _)| nodes.clone()).unwrap_or_default(),
                outages: control.baseline.new_outages(&result.outages),
            });

            result.restarted.retain(|of| control.baseline.is_new(UNDISTURBED, of));
            back.findings.extend(
                result.restarted.iter().map(|of| findings::restarted_by_rollback(of, point.copy.apis)),
            );
        }

        // Without a new version, only the `back` steps of add-ons can repair or break something.
        let has_back_steps = |point: &RollbackPoint| point.addons.iter().any(|step| !step.back.is_empty());
        for (result, _) in rollback_results
            .iter()
            .zip(&rollback_points)
            .filter(|(_, point)| point.copy.apis == from && has_back_steps(point))
        {
            let lasting = minor.new_failures(&control, &result.ended_on);
            back.findings.extend(lasting.into_iter().map(addons::in_rollback));
        }

        let states = rollback_results
            .iter()
            .map(|of| (format!("after a rollback from step \"{}\"", of.step), &of.ended_on));
        user_rules::report(back, &mut comparison, "rollback", states);

        if let Some((restored, outages)) = restore.transpose()? {
            report_restore(back, &minor, &control, &restored, &outages);
            user_rules::report(
                back,
                &mut comparison,
                "rollback",
                [("after an etcd restore".to_owned(), &restored)],
            );
        }

        if !rollback_results.is_empty() {
            back.tables.push(rollback_table(&rollback_results));
            back.findings.extend(rollback_results.into_iter().flat_map(|of| of.findings));
        }

        let after = minor.copy.clone();
        forward.gaps.extend(unverified_nodes(&after, &control.copy));
        forward.errors.append(&mut minor.errors);
        let (findings, estimates) = minor.finish(&control);
        upgraded.forecasts = estimates;
        forward.gaps.extend(crate::unchecked_add_ons(&findings));
        forward.findings.extend(findings);

        smoke_tests::report_results(
            forward,
            tests,
            &smoke_tests::tests(self.view),
            &control.tests?,
            &tests_after?,
            Outcome::Fail,
        );
        Ok((after, upgraded))
    }

    /// Reports the total time of the drains, and the risks that any drain has.
    fn report_drains(&self, forward: &mut Chapter, drained: Duration) {
        let minutes = (drained.as_secs_f64() / 6.0).round() / 10.0;
        let what = "total time spent on drains";
        forward.figures.push(Figure::new(what, minutes, "min"));

        forward.findings.extend(findings::last_replicas(self.view));
        if self.view.readable("poddisruptionbudgets.policy").is_err() {
            let note =
                "The input does not list all PodDisruptionBudgets; one that is missing may block a drain.";
            forward.prose.push(note.to_owned());
        }
    }

    /// Runs the control run, the rollbacks and the etcd restore.
    fn side_runs(&self, minor: &MinorUpgrade<'_>, points: &[RollbackPoint]) -> SideRuns {
        fn job<'j, T: Send + Sync>(
            progress: &'j ProgressCounter<'j>,
            name: String,
            result: &'j OnceLock<T>,
            work: impl Fn() -> T + Sync + 'j,
        ) -> Box<dyn Fn() + Sync + 'j> {
            Box::new(move || {
                result.get_or_init(|| progress.count(&name, &work));
            })
        }
        let Self { runner, progress, .. } = self;
        let control = OnceLock::new();
        let restore = OnceLock::new();
        let rollbacks: Vec<_> = points.iter().map(|_| OnceLock::new()).collect();
        // The later a step, the longer its rollback takes. The longest jobs start first.
        let roll_back = points.iter().zip(&rollbacks).rev().map(|(point, result)| {
            job(progress, format!("rollback from step \"{}\"", point.step), result, || {
                runner.roll_back(point)
            })
        });
        let mut jobs: Vec<_> = roll_back.collect();
        let name = format!("control run on {}, without the upgrade", minor.before.apis);
        jobs.push(job(progress, name, &control, || minor.control()));
        let restores_etcd = runner.platforms.control_plane().facts.restores_etcd;
        if let Some((nodes, _)) = minor.waves.first().filter(|_| restores_etcd && !points.is_empty()) {
            let name = "restoring etcd from a snapshot".to_owned();
            jobs.push(job(progress, name, &restore, || runner.restore_etcd(&minor.before, nodes)));
        }
        runner.run_all(&jobs);
        drop(jobs);
        SideRuns {
            control: control.into_inner().expect("every job has run"),
            rollbacks: rollbacks.into_iter().filter_map(OnceLock::into_inner).collect(),
            restore: restore.into_inner(),
        }
    }

    /// Returns notes on whether real or simulated controllers ran, and on the limits of the simulation.
    fn controller_notes(&self, from: Release, steps: &[PlanStep]) -> Vec<String> {
        let releases = steps.iter().filter(|step| step.part == ClusterPart::Controllers).map(|step| step.to);
        let releases: BTreeSet<Release> = releases.chain([from]).collect();
        let real: Vec<&str> = releases
            .iter()
            .filter_map(|release| Some(self.runner.managers.get(release)?.release.as_str()))
            .collect();
        let mut notes = Vec::new();
        if !real.is_empty() {
            notes.push(format!(
                "The real controllers of Kubernetes {} were used; the API server, scheduler and kubelets were simulated.",
                real.join(" and ")
            ));
        }
        if real.len() < releases.len() {
            notes.push(
                "Simulated controllers were used, so bugs specific to one Kubernetes version cannot be detected. To use the \
                 real ones (1.33 and later), run seaworthy rehearse --controllers real; it requires Go and takes several \
                 minutes per version, once."
                    .to_owned(),
            );
        }
        notes.push("Not simulated: real kubelets, container runtimes, kernels, the network and the behavior of add-ons.".to_owned());
        notes
    }
}

/// Returns a gap for each node that the upgrade needed, and that the real autoscaler might not add.
fn unverified_nodes(after: &ClusterCopy, control: &ClusterCopy) -> Vec<Gap> {
    let [needed, anyway] = [after, control].map(|copy| simulation::unverified_nodes(&copy.state));
    let gap = |reason: &String| {
        Gap::new(GapKind::NotInInput, "new nodes for evicted pods", reason)
            .remedy("check that the autoscaler can add a node, or add one before the upgrade")
    };
    needed.difference(&anyway).map(gap).collect()
}

/// Says why no drain was rehearsed.
fn report_skipped_drain(chapter: &mut Chapter, view: &View) {
    let is_drainable = |node: &&Value| !is_virtual_node(node) && node.is_ready();
    let reason = match view.list("nodes").filter(is_drainable).count() {
        _ if view.count("nodes") == 0 => view.missing_nodes().reason,
        0 if view.list("nodes").all(is_virtual_node) => "all nodes are virtual, so none is drained",
        0 | 1 if view.list("nodes").any(is_virtual_node) => "fewer than two nodes are Ready and not virtual",
        0 | 1 => "the cluster has fewer than two Ready nodes, so evicted pods have no other node",
        _ => "the plan upgrades no node",
    };

    chapter
        .checks
        .push(simulation::check_entry(NODE_DRAIN, "every node can be drained").with_skipped(reason));
    remark(chapter, format!("node upgrade not rehearsed: {reason}"));
}
