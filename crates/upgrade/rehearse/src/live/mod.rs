//! Applies a plan to a live cluster with the user's commands, and stops at the first new failure.

mod availability;
mod error;
mod inaccessible;
mod logs;
mod node;
mod state;

pub use error::UpgradeError;
pub use state::{StateError, UpgradeState};

use crate::blocked_drains::BlockedDrains;
use crate::findings;
use crate::simulated::upgrade::step_name;
use crate::{ClusterPart, Plan, PlanStep, format, smoke_tests};
use availability::AvailabilityMonitor;
use futures_util::future::join_all;
use logs::KnownLogErrors;
use report::{Chapter, Code, Finding, Outcome, Table, duration};
use scenario::ServiceOutage;
use scenario::simulation::{self, RuleComparison};
use state::Observed;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::Duration;
use steps::Client;
use view::View;

/// How long to retry a request while the API server is unreachable.
const RETRY_TIMEOUT: Duration = Duration::from_secs(60);
/// The delay between retries.
const POLL: Duration = Duration::from_secs(1);

/// The client of a live cluster. It must support [`Client::run_command`].
pub trait LiveClient: Client {
    /// Returns the API server's `gitVersion`, or `None` if the request fails.
    fn version(&self) -> impl Future<Output = Option<String>>;
}

/// Which steps of a plan to apply. Steps are numbered from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// An upgrade, which stops at the first new failure.
    Forward {
        /// The first step.
        from: usize,
    },
    /// A rollback, which stops only at a step that fails: a partial rollback is worse than any finding.
    Back {
        /// The step that is undone first; all earlier ones follow.
        from: usize,
    },
}

/// The result of a live upgrade or rollback.
pub struct UpgradeResult {
    pub chapter: Chapter,
    /// The number of the step at which it stopped, if it did not complete.
    pub stopped: Option<usize>,
    /// Whether it continued an upgrade without knowing the cluster from before the first step.
    pub lacks_baseline: bool,
}

/// Where the state of an upgrade is kept between runs.
pub struct StateStore<'a> {
    /// What the last run saved. It is ignored if it belongs to another cluster or to other versions.
    pub saved: Option<UpgradeState>,
    /// Whether the user says that there was an earlier run, which matters if this one starts at the first step again.
    pub is_resumed: bool,
    /// Called before the first step, after each step and at the end.
    pub save: &'a dyn Fn(&UpgradeState),
}

struct PlanStepFailure {
    node: Option<String>,
    error: UpgradeError,
}

/// What happened during one step and its soak time.
struct StepObservation {
    /// The summary for the table of steps.
    summary: String,
    /// Whether the step itself succeeded.
    is_done: bool,
    findings: Vec<Finding>,
    /// The failures to read the cluster or its logs, or to evaluate a rule.
    unread: Vec<String>,
}

/// The state that is carried from step to step.
struct LiveUpgrade<'a, C> {
    cluster: &'a C,
    plan: &'a Plan,
    is_rollback: bool,
    /// Two snapshots from before the first step: after and before the smoke tests.
    start: [View; 2],
    /// The latest snapshot.
    now: View,
    /// The baseline of the upgrade's first run.
    state: UpgradeState,
    /// Whether that baseline is older than `start`.
    is_continued: bool,
    /// The outages of all steps so far.
    outages: Vec<ServiceOutage>,
    logs: KnownLogErrors,
    /// The violations of the user's rules that are not new.
    rules: RuleComparison<'a>,
    reported: BTreeSet<String>,
}

/// Applies the user's severities and waivers to findings about a cluster.
pub type Review<'a> = &'a dyn Fn(&mut Chapter, &View);

/// Applies a plan to a cluster, or rolls it back. `review` only decides which findings stop an upgrade; the result has the
/// findings unchanged.
///
/// Fails only if the cluster or its logs cannot be read before the first step. Later failures are in the
/// result.
pub async fn upgrade<C: LiveClient>(
    cluster: &C,
    plan: &Plan,
    direction: Direction,
    store: StateStore<'_>,
    review: Review<'_>,
    progress: &(dyn Fn(&str) + Sync),
) -> Result<UpgradeResult, UpgradeError> {
    let full_plan = plan;
    let is_rollback = matches!(direction, Direction::Back { .. });
    // The steps keep the numbers that they have in the plan, so that either direction can be resumed.
    let (plan, skipped, numbers): (&Plan, usize, Vec<usize>) = match direction {
        Direction::Forward { from } => (full_plan, from - 1, (from..=full_plan.steps.len()).collect()),
        Direction::Back { from } => (&full_plan.back(from), 0, (1..=from).rev().collect()),
    };

    let last = plan.steps.last().map_or(plan.from, |step| step.to);
    let noun = if is_rollback { "Rollback" } else { "Upgrade" };
    let mut chapter = Chapter::new("upgrade", &format!("{noun} of the live cluster"));

    progress("reading the cluster before the first step");
    let start = cluster.snapshot().await?;
    let lossy = full_plan.lossy_evictions(&start, direction);
    chapter.findings.extend(lossy.iter().filter_map(|eviction| eviction.refused(plan)));
    if !chapter.findings.is_empty() {
        "nothing was changed: the plan forbids an eviction that a drain would need"
            .clone_into(&mut chapter.headline);
        chapter.judge();
        return Ok(UpgradeResult { chapter, stopped: numbers.first().copied(), lacks_baseline: false });
    }

    let user_rules = plan.parameters.rules();
    chapter.checks = rules::run_all(&start, None, &plan.parameters, &[rules::USER_RULES]);
    // A chapter whose only checks are skipped would count as skipped.
    for idle in chapter.checks.extract_if(.., |check| check.skipped.is_some()) {
        chapter.prose.push(format!("Before the first step, the rule {} applied to no object.", idle.name));
    }
    if !is_rollback && chapter.checks.iter().any(|check| !check.errors.is_empty()) {
        "nothing was changed: a rule could not be evaluated".clone_into(&mut chapter.headline);
        chapter.judge();
        return Ok(UpgradeResult { chapter, stopped: numbers.first().copied(), lacks_baseline: false });
    }

    // Services that have an outage even without an upgrade are not reported later.
    let mut monitor = AvailabilityMonitor::begin(&start);
    let mut before = monitor
        .during(cluster, smoke_tests::run_live(cluster, &plan.tests, plan.from.minor, user_rules))
        .await;
    let outages = monitor.end(cluster).services.iter().map(findings::service).collect();

    let KnownLogErrors(log_errors) = KnownLogErrors::begin(cluster, plan).await?;
    let now = start.clone();
    let start = [cluster.snapshot().await.unwrap_or_else(|_| start.clone()), start];

    let is_first_run = direction == Direction::Forward { from: 1 } && !store.is_resumed;
    let saved = store.saved.filter(|saved| saved.is_continued_by(&now, full_plan, is_first_run));
    let is_continued = saved.is_some();
    let observed = Observed { views: &start, outages, log_errors, tests: &before };
    let mut state = saved.unwrap_or_else(|| UpgradeState::new(full_plan, is_first_run, observed));
    state.is_finished = false;
    (store.save)(&state);

    state.restore_tests(plan, &mut before);
    chapter.gaps.extend(state.gaps(direction));
    if is_continued {
        chapter.prose.push(format!("The cluster is compared with its saved state of {}.", state.taken));
    }

    let mut upgrade = LiveUpgrade {
        cluster,
        plan,
        is_rollback,
        now,
        outages: Vec::new(),
        logs: KnownLogErrors(state.log_errors.clone()),
        rules: RuleComparison::new(&plan.parameters, start.clone()),
        reported: BTreeSet::new(),
        start,
        state,
        is_continued,
    };

    let mut table = Table::new("Steps", ["step", "duration", "result"]);
    let mut stopped = None;
    for (number, step) in numbers.into_iter().zip(&plan.steps[skipped..]) {
        let name = format!("{number}. {}", step_name(step, false));
        progress(&name);
        let began = cluster.elapsed();
        let StepObservation { summary, is_done, findings, unread } = upgrade.run_step(step, number).await;

        let mut reviewed = Chapter::new(&chapter.id, &chapter.title);
        reviewed.findings.clone_from(&findings);
        review(&mut reviewed, &upgrade.now);
        let failed =
            reviewed.findings.iter().any(|finding| finding.counts() && finding.outcome == Outcome::Fail);

        // The findings about outages cover all steps so far.
        chapter.findings.retain(|finding| finding.code != Code::UPGRADE_SERVICE_SILENT);
        chapter.findings.extend(findings);
        chapter.errors.extend(unread.iter().map(|error| format!("{name}: {error}")));
        table.row([name, duration::rounded_up(cluster.elapsed().saturating_sub(began)), summary]);

        if is_done && is_rollback {
            upgrade.state.completed_steps.remove(&number);
        } else if is_done {
            upgrade.state.completed_steps.insert(number);
        }
        (store.save)(&upgrade.state);

        // A rollback continues despite findings, and stops only if a step itself fails.
        if !is_done || !is_rollback && (failed || !unread.is_empty()) {
            stopped = Some(number);
            break;
        }
    }
    chapter.tables.push(table);

    // Smoke tests are pointless if the cluster cannot be read.
    if chapter.errors.is_empty() {
        progress("running smoke tests");
        let after = smoke_tests::run_live(cluster, &plan.tests, last.minor, user_rules).await;
        smoke_tests::report_results(&mut chapter, &plan.tests, &[], &before, &after);
        chapter.errors.extend(upgrade.state.unexplained(&upgrade.now, plan, &after));
    }

    chapter.judge();
    upgrade.state.is_finished =
        stopped.is_none() && !matches!(chapter.outcome, Outcome::Fail | Outcome::Error);
    (store.save)(&upgrade.state);

    chapter.headline = match (stopped, format::findings(&chapter)) {
        (Some(step), _) => format!("stopped at step {step} of {}", full_plan.steps.len()),
        (None, Some(found)) => format!("all steps completed, with {found}"),
        (None, None) if chapter.errors.is_empty() => "all steps completed without problems".to_owned(),
        (None, None) => "all steps completed, but some results could not be checked".to_owned(),
    };
    Ok(UpgradeResult { chapter, stopped, lacks_baseline: !upgrade.state.is_from_first_step })
}

impl<C: LiveClient> LiveUpgrade<'_, C> {
    /// Applies a step, and monitors the cluster for the plan's soak time.
    async fn run_step(&mut self, step: &PlanStep, number: usize) -> StepObservation {
        let cluster = self.cluster;
        let plan = self.plan;
        let mut monitor = AvailabilityMonitor::begin(&self.now);
        let of_drains = RefCell::new(Vec::new());
        let work = async {
            let failures = apply_step(cluster, plan, step, &of_drains).await;
            let during_step = self.logs.read(cluster, plan, step).await;
            cluster.sleep(plan.soak).await;
            (failures, during_step)
        };
        let (failures, during_step) = monitor.during(cluster, work).await;
        let observed = monitor.end(cluster);

        let mut unread = Vec::new();
        // Report the step even if the API server no longer responds.
        let after = retry(cluster, async || Ok(cluster.snapshot().await?)).await;
        let after = after.unwrap_or_else(|error| {
            unread.push(error.to_string());
            self.now.clone()
        });

        let mut found = of_drains.into_inner();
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

        let nodes: &[String] = if let ClusterPart::Nodes(nodes) = &step.part { nodes } else { &[] };
        let restarted = findings::replaced(&self.now, &after, nodes, step.to);
        let restarts = format::restarted(restarted.len());
        found.extend(restarted);
        if self.is_rollback {
            found.extend(inaccessible::findings(cluster, &self.now, &after, step.to).await);
        }

        let mut outages = observed.services;
        outages.retain(|outage| !self.state.known_outages.contains(&findings::service(outage)));
        let longest = outages.iter().map(|outage| outage.duration).max();
        self.outages.extend(outages);

        // A problem from before the upgrade may have outlasted its grace period since.
        let [one, other] = &self.start;
        let aged = other.clone().at(after.now());
        found.extend(simulation::new_failures(&[one, other, &aged], &after, &plan.parameters));
        self.rules.ignore(&aged);
        // The aged snapshot never existed, so its errors say nothing about the cluster.
        self.rules.take_errors();
        let when = format!("after step {number}");
        found.extend(self.rules.caused(|| after.clone(), "upgrade", &when));
        unread.extend(self.rules.take_errors());

        // Any step of a rollback may be the one that repairs the damage, so only its last step is held to the first baseline.
        let mut all_outages = self.outages.clone();
        if !self.is_continued {
            self.state.failures.add(&aged, &plan.parameters);
        } else if !self.is_rollback || number == 1 {
            found.extend(self.state.damage(&after, plan, &when));
            all_outages.extend(self.state.lasting_outages(&after));
        }

        let logged = match during_step {
            Ok(during_step) => self.logs.new_errors(cluster, plan, step, during_step).await,
            Err(error) => Err(error),
        };
        found.extend(logged.unwrap_or_else(|error| {
            unread.push(error.to_string());
            None
        }));

        found.retain(|finding| self.reported.insert(finding.identity.clone()));
        found.extend(findings::silent(findings::measured_downtimes(&all_outages, &after), &after));
        self.now = after;

        let outage = longest.map(format::outage);
        let unavailable = observed.unavailable.map(|unavailable| {
            format!("the API server was unavailable for {}", duration::rounded_up(unavailable))
        });
        let summary: Vec<String> = [Some(restarts), outage, unavailable].into_iter().flatten().collect();
        StepObservation { summary: summary.join("; "), is_done, findings: found, unread }
    }
}

async fn apply_step<C: LiveClient>(
    cluster: &C,
    plan: &Plan,
    step: &PlanStep,
    findings: &RefCell<Vec<Finding>>,
) -> Vec<PlanStepFailure> {
    let release = step.to.to_string();
    if let ClusterPart::Nodes(nodes) = &step.part {
        let machines = nodes.iter().map(|node| async move {
            let upgraded = node::upgrade(cluster, plan, step, node, findings).await;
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
        None => smoke_tests::run_steps(cluster, &step.steps, plan.from.minor, plan.parameters.rules()).await,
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

async fn retry<T>(
    cluster: &impl Client,
    attempt: impl AsyncFn() -> Result<T, UpgradeError>,
) -> Result<T, UpgradeError> {
    retry_for(cluster, RETRY_TIMEOUT, attempt).await
}

/// Retries after any error, until the timeout.
async fn retry_for<T>(
    cluster: &impl Client,
    timeout: Duration,
    attempt: impl AsyncFn() -> Result<T, UpgradeError>,
) -> Result<T, UpgradeError> {
    let end = cluster.elapsed() + timeout;
    loop {
        match attempt().await {
            Err(_) if cluster.elapsed() < end => cluster.sleep(POLL).await,
            result => return result,
        }
    }
}
