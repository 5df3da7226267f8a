//! Applies a plan to a copy of the cluster, in one run for each phase.

use super::plan::Plan;
use super::requests::{self, CRD, Item};
use super::results::{Doubt, Results};
use super::{hooks, rollouts};
use apiserver::Request;
use object::ObjectExt;
use rehearse::WorkloadTimes;
use report::ObjectRef;
use rules::harm::{Observer, Outage};
use scenario::simulation::{self, SimulationError};
use scenario::{InitialState, RecordOptions, ScenarioBuilder, Settings};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use steps::{Action, Condition, Step};
use view::View;

/// When the first step of a run starts; the copy's controllers have started by then.
const BEGIN: Duration = Duration::from_secs(60);
/// How long new CRDs get to become established.
const ESTABLISH: Duration = Duration::from_secs(5);
/// How long the copy runs after the last manifest, and how long a hook may take. The grace periods of the checks are shorter.
pub(super) const OBSERVE: Duration = Duration::from_mins(20);
/// How often that time is repeated for a rollout that still makes progress.
const EXTENSIONS_MAX: usize = 35;

/// A step, with the object that the API server may reject in it or that it waits for.
type PlannedStep<'a> = (Step, Option<&'a Item>);

#[derive(Clone)]
pub(super) struct Simulation<'a> {
    pub(super) plan: &'a Plan<'a>,
    pub(super) times: &'a WorkloadTimes<'a>,
    pub(super) seed: u64,
    before: InitialState,
    state: InitialState,
    /// The steps with which the next run starts.
    pending: Vec<PlannedStep<'a>>,
    observer: Observer,
    /// Whether a run had more commits than its history keeps.
    has_missed_commits: bool,
    reached: BTreeSet<ObjectRef>,
    /// The Jobs that have completed. One with a TTL may be gone by the end of its run.
    completed: BTreeSet<ObjectRef>,
    unplaced: BTreeMap<ObjectRef, String>,
    stuck_hook: Option<(ObjectRef, &'static str)>,
}

/// The copy before the change, after it, and after the same time without it.
pub(super) struct Comparison {
    pub(super) before: View,
    pub(super) control: View,
    pub(super) after: View,
    pub(super) original: InitialState,
    pub(super) changed: InitialState,
    pub(super) unchanged: InitialState,
    pub(super) outages: Vec<Outage>,
    /// The objects that were sent or deleted. A failure can end the change early.
    pub(super) reached: BTreeSet<ObjectRef>,
    /// The workloads of whose pods it is unknown whether they would get a node, with the reason.
    pub(super) unplaced: BTreeMap<ObjectRef, String>,
    /// The hook that did not complete in its run, and its phase.
    pub(super) stuck_hook: Option<(ObjectRef, &'static str)>,
}

impl<'a> Simulation<'a> {
    pub(super) fn start(
        plan: &'a Plan<'a>,
        times: &'a WorkloadTimes<'a>,
        seed: u64,
    ) -> Result<Self, SimulationError> {
        let state = simulation::initial_state(plan.cluster, seed)?
            .prepared_for(&plan.manifests())
            .with_start_times(times.shortest_starts());
        let mut simulation = Self::resume(plan, times, state, seed);

        // A copy stores no custom resources, but an update is validated against the old object.
        let before = simulation.before.clone();
        for item in plan.objects.iter().filter(|item| item.stored_in(&before).is_none()) {
            let restore = item.find(plan.cluster).and_then(|live| requests::restore(item, live));
            simulation.pending.extend(restore.map(|request| (send(item, request), None)));
        }
        if !simulation.pending.is_empty() {
            simulation.run(ESTABLISH)?;
            simulation.before = simulation.state.clone();
        }
        Ok(simulation)
    }

    /// Starts on a copy that is already running.
    pub(super) fn resume(
        plan: &'a Plan<'a>,
        times: &'a WorkloadTimes<'a>,
        state: InitialState,
        seed: u64,
    ) -> Self {
        Self {
            plan,
            times,
            seed,
            before: state.clone(),
            observer: Observer::begin(state.stored()),
            has_missed_commits: false,
            state,
            pending: Vec::new(),
            reached: BTreeSet::new(),
            completed: BTreeSet::new(),
            unplaced: BTreeMap::new(),
            stuck_hook: None,
        }
    }

    /// Runs the phases until one fails.
    pub(super) fn apply(&mut self, results: &mut Results) -> Result<(), SimulationError> {
        let plan = self.plan;
        let [pre, post] = plan.phases();

        plan.first.iter().for_each(|item| self.update(item, results));
        self.pending.push((Step::new("wait for CRDs", Action::Sleep(ESTABLISH)), None));

        if self.run_hooks(pre, results)? && self.apply_objects(results)? {
            self.run_hooks(post, results)?;
        }
        if !self.pending.is_empty() {
            let failures = self.run(ESTABLISH)?;
            reject(&failures, results);
        }

        results.seen.started.append(&mut self.completed);
        if self.has_missed_commits {
            let reason = "too many pods restart to measure all downtime";
            results.gaps.push(report::Gap::new(report::GapKind::NotVerified, "downtime", reason));
        }
        Ok(())
    }

    pub(super) fn compare(self) -> Result<Comparison, SimulationError> {
        // The same time passes without the change, so that findings that appear anyway are not blamed on it.
        let control =
            simulation::run_idle(&self.before, self.state.now().since(self.before.now()), self.seed)?;

        // Without the end of the history, an open outage may well have ended.
        let mut outages = self.observer.outages(self.state.now().since(self.before.now()));
        outages.retain(|outage| outage.recovers || !self.has_missed_commits);

        Ok(Comparison {
            before: self.before.view(),
            control: control.view(),
            after: self.state.view(),
            outages,
            original: self.before,
            changed: self.state,
            unchanged: control,
            reached: self.reached,
            unplaced: self.unplaced,
            stuck_hook: self.stuck_hook,
        })
    }

    /// Applies the ordinary objects and waits for their rollouts. Returns whether Helm would go on to the hooks.
    fn apply_objects(&mut self, results: &mut Results) -> Result<bool, SimulationError> {
        let plan = self.plan;
        plan.objects.iter().for_each(|item| self.update(item, results));

        // Helm prunes only if it could apply everything, which only the run shows.
        let without_pruning = self.clone();
        let prunes = results.rejected().next().is_none() && plan.pruned().next().is_some();
        for item in plan.pruned().filter(|_| prunes) {
            self.reached.insert(item.name());
            self.pending.push((delete(item), None));
        }

        let mut failures = self.run(OBSERVE)?;
        if prunes && !failures.is_empty() {
            *self = without_pruning;
            failures = self.run(OBSERVE)?;
        }
        reject(&failures, results);

        for extensions in 0.. {
            let view = self.state.view();
            let rolling: Vec<&Item> = plan
                .objects
                .iter()
                .filter(|item| rollouts::is_progressing(item, &view, self.times))
                .collect();
            if rolling.is_empty() {
                break;
            }
            if extensions == EXTENSIONS_MAX {
                for item in rolling {
                    results.doubt(Doubt::Essential, item.name(), "its rollout takes more than 12 hours");
                }
                break;
            }
            self.run(OBSERVE)?;
        }
        Ok(results.rejected().next().is_none())
    }

    /// Runs the hooks of a phase. Returns whether all of them succeed.
    fn run_hooks(&mut self, phase: &'static str, results: &mut Results) -> Result<bool, SimulationError> {
        let plan = self.plan;
        let all: Vec<&'a Item> =
            plan.hooks.iter().filter(|item| hooks::runs_in(&item.object, phase)).collect();
        if all.is_empty() {
            return Ok(true);
        }

        let view = self.state.view();
        for (at, hook) in all.iter().enumerate() {
            if let Some(finding) = hooks::missing_dependency(plan, &view, hook, &all[..at], phase) {
                results.findings.push(finding);
                return Ok(false);
            }
        }

        for &hook in &all {
            if hooks::is_deleted(&hook.object, hooks::BEFORE_CREATION) {
                self.pending.extend([(delete(hook), None), (wait(hook, Condition::Gone), None)]);
            }

            // The Job must still be there when the wait looks at it.
            let mut object = hook.object.clone();
            object.remove(&["spec", "ttlSecondsAfterFinished"]);
            self.pending.push((send(hook, requests::create(&hook.resource, &object)), Some(hook)));
            self.pending
                .extend(hooks::completion(&object).map(|condition| (wait(hook, condition), Some(hook))));
            self.reached.insert(hook.name());
        }

        let is_hook = |failure: &Failure<'_>| all.iter().any(|hook| hook.name() == failure.item.name());
        let (of_hooks, others): (Vec<_>, Vec<_>) = self.run(ESTABLISH)?.into_iter().partition(is_hook);
        reject(&others, results);

        // Later failures may follow from the first, at which Helm stops.
        let is_real =
            |failure: &&Failure<'_>| !failure.is_wait || !self.unplaced.contains_key(&failure.item.name());
        if let Some(failure) = of_hooks.iter().find(is_real) {
            if failure.is_wait {
                self.stuck_hook = Some((failure.item.name(), phase));
            } else {
                reject(std::slice::from_ref(failure), results);
            }
            for later in all.iter().skip_while(|hook| hook.name() != failure.item.name()).skip(1) {
                self.reached.remove(&later.name());
                self.pending.push((delete(later), None));
            }
            return Ok(false);
        }

        let finished = all.iter().rev().filter(|hook| hooks::is_deleted(&hook.object, hooks::SUCCEEDED));
        self.pending.extend(finished.map(|hook| (delete(hook), None)));
        Ok(true)
    }

    /// Adds the step that creates or updates an object.
    fn update(&mut self, item: &'a Item, results: &mut Results) {
        let request = requests::apply(self.plan, item, item.stored_in(&self.state), results);

        self.reached.insert(item.name());
        self.pending.push((send(item, request), Some(item)));
    }

    /// Runs the pending steps, and then waits for `rest`.
    fn run(&mut self, rest: Duration) -> Result<Vec<Failure<'a>>, SimulationError> {
        let (steps, items): (Vec<Step>, Vec<_>) = std::mem::take(&mut self.pending).into_iter().unzip();
        let waits: Vec<bool> =
            steps.iter().map(|step| matches!(step.action, Action::WaitFor { .. })).collect();

        // Each request is retried while a webhook is unavailable.
        let limits =
            waits.iter().map(|is_wait| if *is_wait { OBSERVE } else { Duration::ZERO } + 2 * Step::PATIENCE);
        let length = BEGIN + rest + limits.take(10_000).sum::<Duration>();
        let steps = steps.into_iter().map(|step| step.at(BEGIN));
        let scenario =
            ScenarioBuilder::new("arrival", "New manifests are applied").run_length(length).steps(steps);

        let record = RecordOptions { after_steps: Some(rest), history: true, ..RecordOptions::default() };
        let run = simulation::run_scenario(&self.state, scenario, &Settings::default(), self.seed, &record)?;
        if let Some(history) = &run.history {
            self.has_missed_commits |= !history.is_whole();

            let began = history.epoch.since(self.before.now());
            for (_, commit) in history.commits() {
                self.observer.note_commit(&commit.events, &commit.after, began + commit.at.elapsed());

                let jobs = commit.events.iter().map(|event| &event.object).filter(|it| it.kind() == "Job");
                self.completed
                    .extend(jobs.filter(|job| job.is_condition_true("Complete")).map(ObjectRef::of));
            }
        }
        self.state = self.state.after(&run);
        self.note_unverified_pods();

        let failures = run.steps.into_iter().zip(items).zip(waits).filter_map(|((step, item), is_wait)| {
            let message = step.failure.or_else(|| step.at.is_none().then(|| "timed out".to_owned()))?;
            Some(Failure { item: item?, message, is_wait })
        });
        Ok(failures.collect())
    }

    /// This follows every run, because the pods of a hook may be deleted in the next.
    fn note_unverified_pods(&mut self) {
        let view = self.state.view();
        let before = self.before.stored();

        for pod in view.list("pods") {
            let old = before.get("pods", pod.namespace(), pod.name());
            if old.is_none_or(|old| old.uid() != pod.uid())
                && let Some(reason) = simulation::unverified_placement(&self.state, pod)
            {
                self.unplaced.entry(rules::workload_of(&view, pod)).or_insert(reason);
            }
        }
    }
}

/// A step that failed.
struct Failure<'a> {
    item: &'a Item,
    message: String,
    /// Whether the step waited for the object, rather than sent it.
    is_wait: bool,
}

fn reject(failures: &[Failure<'_>], results: &mut Results) {
    for Failure { item, message, .. } in failures {
        let resource = item.resource.group_resource().to_string();

        if results.rejected().any(|rejected| rejected.kind == CRD && rejected.name == resource) {
            results.doubt(Doubt::NotSimulated, item.name(), "its CRD was rejected");
        } else if message.starts_with("404 page not found") {
            results.doubt(Doubt::NotSimulated, item.name(), "its CRD is not established in the input");
        } else {
            results.reject(item.name(), message.clone(), requests::remedy(message));
        }
    }
}

fn send(item: &Item, request: Request) -> Step {
    Step::new(item.name().to_string(), Action::Send(Box::new(request)))
}

fn delete(item: &Item) -> Step {
    let action = Action::Delete { target: item.target(), propagation: Some("Background"), grace_s: None };
    Step::new(format!("delete {}", item.name()), action)
}

fn wait(item: &Item, condition: Condition) -> Step {
    let action =
        Action::WaitFor { target: item.target(), condition, timeout: OBSERVE, diagnosis: Box::default() };
    Step::new(format!("wait for {}", item.name()), action)
}
