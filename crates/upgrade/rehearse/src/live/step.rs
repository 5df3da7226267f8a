//! Applies one step of a plan to a live cluster, and finds what it has changed.

use super::availability::AvailabilityMonitor;
use super::canary::{Canary, restore_daemon_sets};
use super::history::About;
use super::logs::{self, KnownLogErrors, LogErrors, LogSource};
use super::node::{self, NodeHistory};
use super::test_results::TestResults;
use super::tests::{Prober, TestRunner, read_steps};
use super::verdict::RunFindings;
use super::{
    LiveClient, Observers, Review, UpgradeError, UpgradeState, deleted, inaccessible, pods, retry, retry_for,
};
use crate::addons::restarted_workloads;
use crate::blocked_drains::BlockedDrains;
use crate::codes;
use crate::{ClusterPart, Plan, PlanStep, findings, format};
use futures_util::future::join_all;
use object::{CollectMap, ObjectExt, Value};
use report::{Chapter, Examined, Finding, Gap, ObjectRef, Outcome, duration};
use rules::harm::Outage;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use steps::TrackingClient;
use view::View;

struct PlanStepFailure {
    node: Option<String>,
    error: UpgradeError,
}

/// The results of a step until the end of its soak time.
struct Performed {
    failures: Vec<PlanStepFailure>,
    /// The findings of the drains and of the canary.
    found: Vec<Finding>,
    /// The errors in the logs before the soak time.
    logs: Result<BTreeMap<LogSource, LogErrors>, UpgradeError>,
}

/// What happened during one step and its soak time.
pub(super) struct StepObservation {
    /// The parts of the summary for the table of steps.
    pub(super) summary: Vec<String>,
    /// Whether the step itself succeeded.
    pub(super) is_done: bool,
    /// Those that decide whether the run goes on.
    pub(super) findings: Vec<Finding>,
    /// The failures to read the cluster or its logs, or to evaluate a rule.
    pub(super) unread: Vec<String>,
}

/// The state that is carried from step to step.
pub(super) struct LiveUpgrade<'a, C, P> {
    pub(super) cluster: &'a C,
    pub(super) plan: &'a Plan,
    pub(super) observers: Observers<'a, P>,
    pub(super) is_rollback: bool,
    /// Two snapshots from before the first step: after and before the smoke tests.
    pub(super) start: [View; 2],
    /// The latest snapshot.
    pub(super) now: View,
    /// The baseline of the upgrade's first run.
    pub(super) state: UpgradeState,
    /// Whether that baseline is older than `start`.
    pub(super) is_continued: bool,
    pub(super) save: &'a dyn Fn(&UpgradeState),
    pub(super) findings: RunFindings,
    pub(super) logs: KnownLogErrors,
    /// The gaps of the latest comparison of containers.
    pub(super) uncompared: Vec<Gap>,
    /// The violations of the user's rules that are not new.
    pub(super) known_violations: BTreeSet<(String, ObjectRef)>,
    /// `None` in a rollback, and if the plan upgrades no nodes.
    pub(super) canary: Option<Canary<'a, C>>,
    pub(super) tests: TestResults<'a>,
}

impl<C: LiveClient, P: Prober> LiveUpgrade<'_, C, P> {
    /// Applies a step, and monitors the cluster for the plan's soak time.
    pub(super) async fn run_step(&mut self, step: &PlanStep, number: usize) -> StepObservation {
        let cluster = self.cluster;
        let plan = self.plan;
        self.tests.invalidate();

        // A resumed run must not drain more nodes while a workload still fails on the upgraded ones.
        let mut unread = Vec::new();
        let mut found = Vec::new();
        if let Some(canary) = &mut self.canary {
            match canary.before_step(&self.now, step, self.observers.prober).await {
                Ok(failures) => found = failures,
                Err(error) => unread.push(error.to_string()),
            }
        }
        found.extend(self.remaining_changes(number, &mut unread).await);
        if !unread.is_empty() || self.stops_for(&found) {
            self.record_events(number, &found);
            return StepObservation {
                summary: vec!["not started".to_owned()],
                is_done: false,
                findings: found,
                unread,
            };
        }

        // A run that is interrupted or killed must not lose the outages of its last step.
        let save = self.save;
        let mut interrupted = self.state.clone();
        let save_outages = move |outages: &[Outage]| {
            interrupted.record_outages(number, outages);
            save(&interrupted);
        };

        let mut monitor = AvailabilityMonitor::begin(&self.now);
        let performed = monitor.during(cluster, self.perform(step, number), save_outages).await;
        let observed = monitor.end(cluster);
        let Performed { failures, found: of_step, logs: during_step } = performed;
        found.extend(of_step);

        // Report the step even if the API server no longer responds.
        let after = retry(cluster, async || Ok(cluster.snapshot().await?)).await;
        let after = after.unwrap_or_else(|error| {
            unread.push(error.to_string());
            self.now.clone()
        });

        let is_done = failures.is_empty();
        let mut blocked = BlockedDrains::default();
        for PlanStepFailure { node, error } in failures {
            match (node, error) {
                (Some(node), UpgradeError::Drain(error)) => {
                    blocked.add(&error.to_string(), error.drain_blockers(), &after, &node)
                }
                (node, error) => found.push(findings::step_failed(step, node.as_deref(), &error.to_string())),
            }
        }
        found.extend(blocked.findings());

        let restarted = self.unexpected_restarts(step, &after);
        let replaced = match step.part {
            ClusterPart::AddOns => restarted_workloads(&self.now, &after),
            _ => restarted.len(),
        };
        let restarts = match pods::count_restarted(&self.now, &after) {
            count @ 1.. if replaced == 0 => {
                format!("containers restarted in {}", report::plural(count, "pod"))
            }
            _ => format::restarted(replaced),
        };
        found.extend(restarted);
        if self.is_rollback {
            found.extend(inaccessible::findings(cluster, &self.now, &after, step.to).await);
        }

        let outage = format::outage(&self.state.record_outages(number, &observed.of_pods));

        let mut current = self.check_state(number, &after, &mut unread);
        if !self.is_rollback || number == 1 && self.is_continued {
            for finding in deleted::findings(&mut self.state.lasting_objects, &after, step) {
                let is_expected = self.state.lasting_objects.contains(&finding.object);
                if is_expected { &mut current } else { &mut found }.push(finding);
            }
        }

        link_to_canary(&mut found, &mut current);
        let failures = found.iter().chain(&current).filter(|finding| finding.outcome == Outcome::Fail);
        let failing =
            failures.map(|finding| finding.owner.as_ref().unwrap_or(&finding.object).clone()).collect();

        let logged = async {
            let amid = during_step?;
            let mut sources = self.log_sources(step, number, &after);
            sources.retain(|source| amid.contains_key(source));
            Ok::<_, UpgradeError>((logs::read_all(cluster, plan, &sources).await?, amid))
        };
        match logged.await {
            Ok((late, amid)) => found.extend(self.logs.new_errors(&amid, late, &after, &failing, step.to)),
            Err(error) => unread.push(error.to_string()),
        }

        let changes = self.compare_containers(number, &after, &failing, &mut unread).await;
        let recovered = changes.summary();
        current.extend(changes.findings);

        self.now = after;
        self.record_events(number, &found);
        self.record_state(number, &current, unread.is_empty());
        found.extend(current);
        found.extend(self.judge_outages(number, &found));

        let unavailable = observed.unavailable.map(|unavailable| {
            format!("the API server was unavailable for {}", duration::rounded_up(unavailable))
        });
        let summary = [Some(restarts), outage, unavailable, recovered].into_iter().flatten().collect();
        StepObservation { summary, is_done, findings: found, unread }
    }

    /// Applies a step, tries the workloads on its nodes, and waits for the soak time.
    async fn perform(&mut self, step: &PlanStep, number: usize) -> Performed {
        let cluster = self.cluster;
        let history = RefCell::new(self.state.nodes.clone());
        let of_drains = RefCell::new(Vec::new());

        let mut failures = apply_step(cluster, self.plan, step, &history, &of_drains).await;
        self.state.nodes = history.into_inner();
        let mut found = of_drains.into_inner();

        if self.is_rollback && failures.is_empty() {
            let restored = restore_daemon_sets(cluster, self.plan, step, &self.now, &self.state).await;
            failures.extend(restored.err().map(|error| PlanStepFailure { node: None, error }));
        }

        if let Some(canary) = self.canary.as_mut().filter(|_| matches!(step.part, ClusterPart::AddOns)) {
            found.extend(canary.retest_isolation(&self.now, self.observers.prober).await);
        }

        let mut canary = self.canary.take_if(|_| !step.nodes().is_empty() && failures.is_empty());
        let mut note = |tried: Result<Vec<Finding>, UpgradeError>| match tried {
            Ok(findings) => found.extend(findings),
            Err(error) => failures.push(PlanStepFailure { node: None, error }),
        };
        if let Some(canary) = &mut canary {
            note(
                canary.try_workloads(step, self.observers.prober, &|findings| self.stops_for(findings)).await,
            );
        }

        // Only a step that upgrades nodes can replace them.
        let current = match step.part {
            ClusterPart::Nodes(_) => cluster.snapshot().await.unwrap_or_else(|_| self.now.clone()),
            _ => self.now.clone(),
        };
        let logs = logs::read_all(cluster, self.plan, &self.log_sources(step, number, &current)).await;
        cluster.sleep(self.plan.soak).await;

        if let Some(mut canary) = canary {
            canary.note(&current);
            note(canary.check_after_soak().await);
            self.state.canary = canary.state.clone();
            self.canary = Some(canary);
        }
        Performed { failures, found, logs }
    }

    /// Returns the logs of a step and, in an upgrade, those of all nodes that are upgraded already.
    fn log_sources(&self, step: &PlanStep, number: usize, view: &View) -> BTreeSet<LogSource> {
        let earlier = if self.is_rollback { &[][..] } else { &self.plan.steps[..number - 1] };
        let steps = earlier.iter().filter(|step| !step.nodes().is_empty()).chain([step]);

        logs::sources(&steps.map(|step| self.state.nodes.follow(step, view)).collect::<Vec<_>>(), view)
    }

    /// Returns the workloads whose pods were replaced, but neither by a drain nor for the canary.
    fn unexpected_restarts(&mut self, step: &PlanStep, after: &View) -> Vec<Finding> {
        let names = self.now.list("nodes").map(|node| node.name().to_owned());
        let is_drained = |name: &String| {
            step.nodes().contains(name) || !step.nodes().is_empty() && after.get("nodes", "", name).is_none()
        };
        let drained: Vec<String> = names.filter(is_drained).collect();

        let evicted =
            self.canary.as_mut().map(|canary| std::mem::take(&mut canary.evicted)).unwrap_or_default();
        let mut restarted = findings::replaced(&self.now, after, &drained, step.to);
        restarted.retain(|finding| finding.affected.iter().any(|pod| !evicted.contains(pod)));
        restarted
    }

    /// Runs the tests after a step. Returns their summary, and whether one has failed that the user has not waived.
    pub(super) async fn run_tests(&mut self, runner: &TestRunner<'_, C, P>) -> (Option<String>, bool) {
        let stops = |finding| is_failure(self.observers.review, vec![finding], &self.now);
        let (summary, is_failed) = self.tests.repeat(runner, stops).await;
        self.state.history.add_findings(runner.step, About::Test, &self.tests.regressions(), &self.now);

        // The next step must not be blamed for the pods that the tests have replaced.
        if summary.is_some()
            && let Ok(now) = retry(self.cluster, async || Ok(self.cluster.snapshot().await?)).await
        {
            self.now = now;
        }
        (summary, is_failed)
    }

    pub(super) fn stops_for(&self, findings: &[Finding]) -> bool {
        is_failure(self.observers.review, findings.to_vec(), &self.now)
    }
}

/// Returns whether one of the findings is a failure that the user has not waived.
fn is_failure(review: Review<'_>, findings: Vec<Finding>, view: &View) -> bool {
    let mut reviewed = Chapter::new("upgrade", "Upgrade of the live cluster", Examined::NOTHING);
    reviewed.findings = findings;
    review(&mut reviewed, view);

    reviewed.findings.iter().any(|finding| finding.counts() && finding.outcome == Outcome::Fail)
}

/// Lists what the checks say about a workload under its failure on the canary.
fn link_to_canary(found: &mut [Finding], current: &mut [Finding]) {
    let of_canary = found.iter().filter(|finding| finding.code == codes::UPGRADE_CANARY_FAILED);
    let causes: BTreeMap<_, _> =
        of_canary.map(|finding| (finding.object.clone(), finding.identity.clone())).collect_map();

    for finding in
        found.iter_mut().chain(current).filter(|finding| finding.code != codes::UPGRADE_CANARY_FAILED)
    {
        let cause = causes.get(finding.owner.as_ref().unwrap_or(&finding.object));
        finding.caused_by = finding.caused_by.take().or(cause.cloned());
    }
}

async fn run_steps(cluster: &impl LiveClient, plan: &Plan, steps: &Value) -> Result<(), UpgradeError> {
    let tracking = TrackingClient::new(cluster);
    for step in read_steps(steps, plan.from.api(), plan)? {
        tracking.step(&step).await?;
    }
    Ok(())
}

async fn apply_step<C: LiveClient>(
    cluster: &C,
    plan: &Plan,
    step: &PlanStep,
    history: &RefCell<NodeHistory>,
    findings: &RefCell<Vec<Finding>>,
) -> Vec<PlanStepFailure> {
    let release = step.to.to_string();
    if let ClusterPart::Nodes(nodes) = &step.part {
        let machines = nodes.iter().map(|node| async move {
            let upgraded = node::upgrade(cluster, plan, step, node, history, findings).await;
            upgraded.map_err(|error| PlanStepFailure { node: Some(node.clone()), error })
        });
        return join_all(machines).await.into_iter().filter_map(Result::err).collect();
    }
    let emulated = step.emulate.map(|emulated| emulated.to_string()).unwrap_or_default();
    let variables = [("PART", step.part.name()), ("RELEASE", &release), ("EMULATE", &emulated)];
    let done = match &step.run {
        Some(command) => {
            cluster.run_command(command, &variables).await.map(|_| ()).map_err(UpgradeError::from)
        }
        None => run_steps(cluster, plan, &step.steps).await,
    };
    let arrived = match done {
        Ok(()) if step.part == ClusterPart::ApiServers => {
            let is_there = async || match cluster.version().await {
                Some(version) if step.to.is(&version) => Ok(()),
                reported => Err(UpgradeError::ApiServerVersion { expected: step.to, reported }),
            };
            retry_for(cluster, plan.drain_timeout, is_there).await
        }
        other => other,
    };
    arrived.err().map(|error| PlanStepFailure { node: None, error }).into_iter().collect()
}
