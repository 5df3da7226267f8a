//! Applies a plan to a copy of the cluster, in one run for each phase.

use super::hooks::{self, Deletion, Phase};
use super::plan::Plan;
use super::requests::{self, CRD, Item};
use super::results::{Doubt, Results};
use super::retries::{Retries, Retry};
use super::{Tool, limitations, rollouts};
use apiserver::Request;
use object::{ObjectExt, OrderBy, Value};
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
    replaced: BTreeSet<ObjectRef>,
    rejections: Vec<Failure<'a>>,
    /// What earlier attempts have shown.
    retries: Retries,
    /// The units that prune nothing, because an earlier attempt could not apply all their objects.
    failing_units: BTreeSet<usize>,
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
    /// The objects that were deleted and created again.
    pub(super) replaced: BTreeSet<ObjectRef>,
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
        let mut state = simulation::initial_state(plan.cluster, seed)?.with_established_crds();

        // A copy starts its workloads and binds its volumes only if it has a Deployment.
        let has_to_start =
            |old: &Value| view::Workload::of(old).is_some() || old.kind() == "PersistentVolumeClaim";
        if state.stored().count("pods") == 0 && plan.previous.iter().any(has_to_start) {
            state = simulation::run_idle(&state, OBSERVE, seed)?;
        }

        let state = state.prepared_for(&plan.manifests()).with_start_times(times.shortest_starts());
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
            replaced: BTreeSet::new(),
            rejections: Vec::new(),
            retries: Retries::default(),
            failing_units: BTreeSet::new(),
        }
    }

    /// Applies the plan, and starts again as long as a rejection shows that a tool would have acted differently.
    pub(super) fn apply(&mut self, results: &mut Results) -> Result<(), SimulationError> {
        loop {
            let mut attempt = self.clone();
            let mut found = results.clone();
            attempt.run_phases(&mut found)?;

            if !self.learn_from(&attempt.rejections)? {
                *self = attempt;
                *results = found;
                break;
            }
        }
        self.retries.report(self.plan, results);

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
            replaced: self.replaced,
            unplaced: self.unplaced,
            stuck_hook: self.stuck_hook,
        })
    }

    /// Returns whether the rejections of an attempt call for another one.
    fn learn_from(&mut self, rejections: &[Failure<'a>]) -> Result<bool, SimulationError> {
        let plan = self.plan;
        let of_base = self.clone().try_base(rejections)?;

        let mut is_repeated = false;
        for Failure { item, message, .. } in rejections {
            let old = of_base.iter().find(|old| old.item.name() == item.name());
            is_repeated |=
                self.retries.add(plan, &self.before, item, message, old.map(|old| old.message.as_str()));
        }
        if is_repeated {
            return Ok(true);
        }

        for Failure { item, .. } in rejections {
            let owner = plan.owner(&item.name());
            let unit = &plan.units[owner];
            let prunes =
                plan.pruned().any(|it| plan.owner(&it.name()) == owner && !unit.prunes_first(&it.object));

            if prunes && hooks::events(unit.tool, &item.object).is_none() {
                is_repeated |= self.failing_units.insert(owner);
            }
        }
        Ok(is_repeated)
    }

    /// Sends the manifests that the base has for rejected objects, and returns their rejections.
    fn try_base(mut self, rejections: &[Failure<'a>]) -> Result<Vec<Failure<'a>>, SimulationError> {
        let plan = self.plan;
        if rejections.iter().all(|failure| plan.in_base(&failure.item.object).is_none()) {
            return Ok(Vec::new());
        }

        let ignored = &mut Results::default();
        let namespaces: BTreeSet<&str> = rejections.iter().map(|it| it.item.object.namespace()).collect();
        for name in namespaces.into_iter().filter(|name| !name.is_empty()) {
            let item = Item::namespace(name);
            self.pending.push((send(&item, requests::create(&item.resource, &item.object)), None));
        }

        for &Failure { item, .. } in rejections {
            let Some(old) = plan.in_base(&item.object) else { continue };
            let old = item.with_object(old.clone());
            self.add_steps(&old, item, ignored);
        }
        self.run(ESTABLISH)
    }

    /// Runs the phases of each unit until one of them fails.
    fn run_phases(&mut self, results: &mut Results) -> Result<(), SimulationError> {
        let plan = self.plan;
        plan.first.iter().for_each(|item| self.update(item, results));
        self.pending.push((Step::new("wait for CRDs", Action::Sleep(ESTABLISH)), None));

        // A hook may need the objects of another unit.
        let mut units: Vec<usize> = (0..plan.units.len()).collect();
        units.order_by_key(|owner| plan.hooks.iter().any(|hook| plan.owner(&hook.name()) == *owner));

        let mut applied = Vec::new();
        for owner in units {
            if self.run_hooks(owner, Phase::Before, results)? {
                self.apply_objects(owner, results);
                if self.run_hooks(owner, Phase::During, results)? {
                    applied.push(owner);
                }
            }
        }
        if !applied.is_empty() || plan.objects.iter().any(|item| self.reached.contains(&item.name())) {
            self.wait_for_rollouts(results)?;
        }

        for owner in applied {
            let has_failed = results.rejected().any(|name| plan.owner(name) == owner);
            if !has_failed
                && self.run_hooks(owner, Phase::After, results)?
                && plan.units[owner].tool == Tool::ArgoCd
            {
                self.delete_finished(plan.hooks.iter().filter(|hook| plan.owner(&hook.name()) == owner));
            }
        }
        if !self.pending.is_empty() {
            let failures = self.run(ESTABLISH)?;
            reject(plan, &failures, results);
        }
        Ok(())
    }

    /// Adds the steps that apply the ordinary objects of a unit, and prune those that it no longer has.
    fn apply_objects(&mut self, owner: usize, results: &mut Results) {
        let plan = self.plan;
        let is_own = |item: &&Item| plan.owner(&item.name()) == owner;
        let has_failed =
            self.failing_units.contains(&owner) || results.rejected().any(|it| plan.owner(it) == owner);

        let pruned = plan.pruned().filter(is_own).filter(|_| !has_failed);
        let (early, late): (Vec<&Item>, Vec<&Item>) =
            pruned.partition(|item| plan.units[owner].prunes_first(&item.object));
        self.reached.extend(early.iter().chain(&late).map(|item| item.name()));

        self.pending.extend(early.into_iter().map(|item| (delete(item), None)));
        plan.objects.iter().filter(is_own).for_each(|item| self.update(item, results));
        self.pending.extend(late.into_iter().map(|item| (delete(item), None)));
    }

    fn wait_for_rollouts(&mut self, results: &mut Results) -> Result<(), SimulationError> {
        let plan = self.plan;
        let failures = self.run(OBSERVE)?;
        reject(plan, &failures, results);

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
        Ok(())
    }

    /// Runs the hooks of a unit in one phase. Returns whether all of them succeed.
    fn run_hooks(
        &mut self,
        owner: usize,
        phase: Phase,
        results: &mut Results,
    ) -> Result<bool, SimulationError> {
        let plan = self.plan;
        let unit = &plan.units[owner];

        let mut all: Vec<&'a Item> =
            plan.hooks.iter().filter(|hook| plan.owner(&hook.name()) == owner).collect();
        all.retain(|hook| phase.runs(unit, &hook.object) && !self.retries.has(hook, Retry::Skip));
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
            // The Job must still be there when the wait looks at it.
            let mut object = hook.object.clone();
            object.remove(&["spec", "ttlSecondsAfterFinished"]);

            self.add_steps(&hook.with_object(object), hook, results);
            self.pending
                .extend(hooks::completion(&hook.object).map(|condition| (wait(hook, condition), Some(hook))));
            self.reached.insert(hook.name());
        }

        let is_hook = |failure: &Failure<'_>| all.iter().any(|hook| hook.name() == failure.item.name());
        let (of_hooks, others): (Vec<_>, Vec<_>) = self.run(ESTABLISH)?.into_iter().partition(is_hook);
        reject(plan, &others, results);

        // Later failures may follow from the first, at which the tool stops.
        for failure in &of_hooks {
            let name = failure.item.name();
            if failure.is_wait && self.unplaced.contains_key(&name) {
                continue;
            }
            if failure.is_wait && rollouts::lacks_nodes(&self.state, &name) {
                results.doubt(Doubt::NotSimulated, name, limitations::NO_NODES);
                self.pending.push((delete(failure.item), None));
                continue;
            }

            if failure.is_wait {
                self.stuck_hook.get_or_insert((name, phase.name(unit)));
            } else {
                reject(plan, std::slice::from_ref(failure), results);
            }
            for later in all.iter().skip_while(|hook| hook.name() != failure.item.name()).skip(1) {
                self.reached.remove(&later.name());
                self.pending.push((delete(later), None));
            }
            return Ok(false);
        }

        // Argo CD keeps its hooks until the whole sync has succeeded.
        if unit.tool != Tool::ArgoCd {
            self.delete_finished(all.into_iter().rev());
        }
        Ok(true)
    }

    fn delete_finished(&mut self, finished: impl Iterator<Item = &'a Item>) {
        for hook in finished {
            if hooks::is_deleted(self.plan.unit_of(&hook.name()).tool, &hook.object, Deletion::OnSuccess) {
                self.pending.push((delete(hook), None));
            }
        }
    }

    /// Creates or updates an ordinary object.
    fn update(&mut self, item: &'a Item, results: &mut Results) {
        if !self.retries.has(item, Retry::Skip) {
            self.reached.insert(item.name());
            self.add_steps(item, item, results);
        }
    }

    /// Adds the steps with which its tool applies a manifest. A rejection counts for `planned`, of which it is a revision.
    fn add_steps(&mut self, item: &Item, planned: &'a Item, results: &mut Results) {
        let plan = self.plan;
        let object = &item.object;
        let unit = plan.unit_of(&item.name());
        let stored = item.stored_in(&self.state);

        let is_hook = hooks::events(unit.tool, object).is_some()
            && plan.hooks.iter().any(|hook| hook.name() == planned.name());
        let is_forced =
            stored.is_some() && (unit.always_replaces(object) || self.retries.has(item, Retry::Replace));
        if is_forced && !is_hook {
            self.replaced.insert(item.name());
        }

        // An input of manifests still has the hooks that were deleted when they had finished.
        let is_gone = |live: &Value| {
            !apiserver::was_stored(live)
                && (hooks::is_deleted(unit.tool, live, Deletion::OnSuccess)
                    || !live["spec"]["ttlSecondsAfterFinished"].is_null())
        };
        let is_deleted = is_forced
            || is_hook && hooks::is_deleted(unit.tool, object, Deletion::BeforeCreation)
            || is_hook && item.find(plan.cluster).is_some_and(is_gone);
        if is_deleted {
            self.pending.extend([(delete(item), None), (wait(item, Condition::Gone), None)]);
        }

        // Without server-side apply, Helm only ever creates a hook.
        let is_created = is_deleted || is_hook && unit.tool.is_helm();
        let request = requests::apply(plan, item, stored.filter(|_| !is_created), &self.retries, results);
        self.pending.push((send(item, request), Some(planned)));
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
            Some(Failure { item: item?, message: requests::without_patch(&message).to_owned(), is_wait })
        });
        let failures: Vec<Failure<'a>> = failures.collect();

        self.rejections.extend(failures.iter().filter(|failure| !failure.is_wait).cloned());
        Ok(failures)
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
#[derive(Clone)]
struct Failure<'a> {
    item: &'a Item,
    message: String,
    /// Whether the step waited for the object, rather than sent it.
    is_wait: bool,
}

fn reject(plan: &Plan<'_>, failures: &[Failure<'_>], results: &mut Results) {
    for Failure { item, message, .. } in failures {
        let resource = item.resource.group_resource().to_string();

        if results.rejected().any(|rejected| rejected.kind == CRD && rejected.name == resource) {
            results.doubt(Doubt::NotSimulated, item.name(), "its CRD was rejected");
        } else if message.starts_with("404 page not found") {
            results.doubt(Doubt::NotSimulated, item.name(), "its CRD is not established in the input");
        } else {
            results.reject(item.name(), requests::with_field(plan, item, message), requests::remedy(message));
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
