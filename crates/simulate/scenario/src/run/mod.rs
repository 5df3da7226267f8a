//! A single run: builds the cluster for a scenario and a seed, executes it, and evaluates the result.

mod backlog;
mod check;
mod config;
mod controller_rules;
mod error;
mod external;
mod figures;
mod finalizer;
mod findings;
mod finish;
mod health;
mod idle;
mod inject;
mod load;
mod result;
mod run_rules;
mod running_copy;
mod watchdog;
mod workload;

pub use config::has_kind;
pub use error::RunError;
pub use external::set_up;
pub use figures::TimeSeries;
pub use health::{Problem, ProblemKind, is_custom};
pub use idle::{SkipIdle, is_activity};
pub use load::{FeedbackLoop, LoadSummary, RequestSummary};
pub use result::{
    FaultReport, Figure, Finding, FindingKind, Latency, ProgramExit, RunResult, Writes, describe_outcome,
};
pub use running_copy::RunningCopy;

use crate::format::{Deadlines, RunRule, Scenario, ScenarioFile, Settings};
use crate::history::History;
use crate::initial_state::InitialState;
use crate::key::Key;
use crate::plan;
use backlog::Backlog;
pub use check::check;
use check::check_names;
use config::{cluster_config, prepare_programs, set_behaviours, start_at, start_load, start_resizer};
use controlplane::{Cluster, HotLoop, HotLoops};
use figures::Figures;
use health::Health;
use idle::IdleDetector;
use inject::Injector;
use object::Time;
use rules::faultless::{Difference, Tally};
use rules::harm::{Observer, Outage};
use rules::property::{Commit, Fact, Monitor};
use sim::{Control, Instant, TraceLevel};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use steps::Step;
use view::View;
use watchdog::Watchdog;
pub use workload::SimulatedUser;
use workload::{ActorScript, Faults, StepLog, StepProgress};

/// The interval between checks whether a run can end early.
const STRIDE: Duration = Duration::from_secs(10);

/// What a run records for later inspection.
#[derive(Clone, Debug)]
pub struct RecordOptions {
    pub trace: TraceLevel,
    /// The number of most recent trace entries to keep.
    pub trace_entries_max: usize,
    /// Record the outages of Services and workloads.
    pub outages: bool,
    /// End the run this long after its last step, if that is before its scheduled end. Time in which the controllers
    /// work through a backlog does not count.
    pub after_steps: Option<Duration>,
    /// Stop simulating once the run is idle. The run key is then not valid.
    pub skip_idle: Option<SkipIdle>,
    /// Record the history and the tally.
    pub history: bool,
    /// The tally of the fault-free run, if it is already known.
    pub faultless: Option<Arc<Tally>>,
    /// Record the log of the user's controllers.
    pub log: bool,
    /// Read the timers of the user's controllers when the simulation stops.
    pub timers: bool,
}

impl Default for RecordOptions {
    fn default() -> Self {
        Self {
            trace: TraceLevel::Off,
            trace_entries_max: 0,
            outages: false,
            after_steps: None,
            skip_idle: None,
            history: false,
            faultless: None,
            log: false,
            timers: false,
        }
    }
}

/// A finished run.
pub struct Run {
    pub result: RunResult,
    /// The recorded part of the trace.
    pub trace: sim::Trace,
    /// The random choices that the kernel recorded.
    pub choices: Vec<sim::Choice>,
    /// The time series of the figures that count live pods.
    pub courses: Vec<TimeSeries>,
    /// The final state of etcd.
    pub state: store::Snapshot,
    pub(crate) rejected_writes: controlplane::RejectedWrites,
    /// In the order of the scenario.
    pub steps: Vec<StepResult>,
    /// The outages, if they were recorded.
    pub outages: Vec<Outage>,
    /// The wait times in each kind of queue.
    pub waits: Vec<TimeSeries>,
    /// What the capacity model measured, by subject.
    pub load: BTreeMap<controlplane::Measure, Vec<TimeSeries>>,
    /// Every commit and what clients received, if that was recorded.
    pub history: Option<History>,
    /// What the run created, deleted and left behind, if the history was recorded or a property needs it.
    pub tally: Option<Arc<Tally>>,
    /// The differences from the fault-free run or from an earlier time, if a property compares them.
    pub differences: Vec<Difference>,
    /// The signs that a user's program does not work, causes first. Faults also cause them.
    pub problems: Vec<Problem>,
    /// The ports from which a user's program may have received only part of a response.
    pub silent_ports: Vec<i64>,
    /// The log of the user's controllers, if it was recorded.
    pub log: Vec<controlplane::LogLine>,
    /// When their timers were due, since the start of the run and earliest first, if they were read.
    pub timers: Vec<Duration>,
    /// The processes of the programs that have played containers.
    pub pod_processes: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StepResult {
    pub name: String,
    /// When the step finished, since the start of the run; `None` if it did not.
    pub at: Option<Duration>,
    pub failure: Option<String>,
    /// The node, if the step is a drain.
    pub drained_node: Option<String>,
    /// The pods that made a drain time out.
    pub drain_blockers: Vec<steps::DrainBlocker>,
}

/// Runs a scenario once. Failures during the run are part of the result, not errors.
pub fn run(
    file: &ScenarioFile,
    settings: &Settings,
    seed: u64,
    record: &RecordOptions,
) -> Result<Run, RunError> {
    play(file, file.resolve(settings)?, None, settings, seed, record)
}

/// Runs a scenario once on an existing cluster, with that cluster's clock and Kubernetes version. Its objects
/// come before the scenario's. The key of such a run names only the scenario, so it cannot reproduce the run.
pub fn run_on(
    initial_state: &InitialState,
    file: &ScenarioFile,
    settings: &Settings,
    seed: u64,
    record: &RecordOptions,
) -> Result<Run, RunError> {
    let mut scenario = file.resolve(settings)?;
    scenario.version = initial_state.components();
    play(file, scenario, Some(initial_state), settings, seed, record)
}

fn play(
    file: &ScenarioFile,
    scenario: Scenario,
    initial_state: Option<&InitialState>,
    settings: &Settings,
    seed: u64,
    record: &RecordOptions,
) -> Result<Run, RunError> {
    let scenario = Rc::new(scenario);
    let mut stage = PreparedRun::set(file, &scenario, initial_state, settings, seed, record)?;
    let broken_off = stage.play();
    let mut faultless = record.faultless.clone();
    let mut twin_edition = None;
    if faultless.is_none() && is_compared(&scenario) && broken_off.is_none() && stage.has_struck() {
        let without = scenario.faults.iter().map(|plan| plan.name.clone()).collect();
        let record = RecordOptions { after_steps: record.after_steps, ..RecordOptions::default() };
        let twin = play(
            file,
            Scenario::clone(&scenario),
            initial_state,
            &Settings { without, ..settings.clone() },
            seed,
            &record,
        )?;
        twin_edition = twin.result.key.settings.edition;
        faultless = twin.tally.filter(|_| twin.result.broken_off.is_none());
    }

    // A replay repeats the fault-free run too, so the key needs the edition of both.
    let mut run = stage.finish(Key::new(file, seed, settings), broken_off, faultless.as_deref());
    let key = &mut run.result.key;
    key.settings.edition = key.settings.edition.max(twin_edition);
    Ok(run)
}

/// Returns whether the run is compared with the fault-free run.
fn is_compared(scenario: &Scenario) -> bool {
    scenario.properties.iter().any(|property| matches!(property.of_run, Some(RunRule::Faultless(_))))
}

/// A run that is set up and ready to execute.
struct PreparedRun {
    scenario: Rc<Scenario>,
    /// When the scenario began. It is zero unless the cluster has run another scenario before.
    began: Duration,
    cluster: Cluster,
    epoch: Time,
    monitor: Rc<RefCell<Monitor>>,
    figures: Rc<RefCell<Figures>>,
    outage_tracker: Option<Rc<RefCell<Observer>>>,
    tally: Option<Rc<RefCell<Tally>>>,
    earlier: controller_rules::EarlierStates,
    reads_timers: bool,
    history: Option<Rc<RefCell<History>>>,
    health: Option<Rc<RefCell<Health>>>,
    commits: Rc<Cell<u64>>,
    injector: Injector,
    log: StepLog,
    /// The write loop that aborted the run, if any.
    hot_loop: Rc<RefCell<Option<HotLoop>>>,
    /// The user agents whose writes are never a write loop.
    users: Users,
    seed: u64,
    watchdog: Watchdog,
    /// For a run with a shared prefix: when it switches to its own seed, and that seed.
    fork: Option<(Duration, u64)>,
    after_steps: Option<Duration>,
    idle: Option<IdleDetector>,
}

impl PreparedRun {
    fn set(
        file: &ScenarioFile,
        scenario: &Rc<Scenario>,
        initial_state: Option<&InitialState>,
        settings: &Settings,
        seed: u64,
        record: &RecordOptions,
    ) -> Result<Self, RunError> {
        let mut config = cluster_config(scenario, settings, seed, record);
        for (process, what) in &scenario.topology.components {
            if what != crate::format::MODEL && !settings.programs.names(process) {
                let file = file.file().to_owned();
                let process = process.clone();
                let what = what.clone();
                return Err(RunError::Program { file, process, what });
            }
        }
        if let Some(initial_state) = initial_state {
            start_at(&mut config.sim, initial_state.now());
            initial_state.configure(&mut config);
        }
        let epoch = Time::from_nanos(config.sim.epoch_unix_ns);
        let stand_ins = initial_state
            .map(|initial_state| initial_state.stand_ins().clone())
            .or_else(|| config::stand_ins(scenario, &mut config));
        let in_file = |why| RunError::Cluster { file: file.file().to_owned(), why };
        let edition = settings.edition.unwrap_or(controlplane::Edition::NEWEST);
        let mut cluster = Cluster::of_edition(config, stand_ins, edition).map_err(in_file)?;
        start_resizer(scenario, &cluster);
        if scenario.topology.fast_paths || initial_state.is_some() {
            cluster.world.enable_fast_paths();
        }
        cluster.world.taken_over_at.set(epoch);
        let waiting = Faults::default();
        let clients = scenario.topology.clients.iter().map(|clients| clients.name.clone());
        let users = Users::new(RefCell::new(clients.chain([controlplane::LOAD_AGENT.to_owned()]).collect()));
        let log = start_users(&mut cluster, &scenario.steps, &waiting, &users);
        set_behaviours(&cluster, scenario);
        prepare_programs(&cluster, scenario);
        cluster.world.program_log.replace(record.log.then(Vec::new));
        let control = cluster.sim.control().clone();

        let state = cluster.world.snapshot();
        let properties = scenario.properties.iter().filter_map(|property| property.make(&scenario.rules));
        let monitor = Rc::new(RefCell::new(Monitor::new(properties)));
        monitor.borrow_mut().begin(&View::new(state.clone(), epoch));
        let measured = Figures::begin(&scenario.figures, &state, initial_state.is_none());
        let figures = Rc::new(RefCell::new(measured));
        let commits = Rc::new(Cell::new(0));
        observe(&cluster, &monitor, &figures, &commits);
        let outage_tracker = record.outages.then(|| {
            let outage_tracker = Rc::new(RefCell::new(Observer::begin(&state)));
            let observer = outage_tracker.clone();
            cluster.world.observe(Box::new(move |commit| {
                observer.borrow_mut().note_commit(&commit.events, &commit.after, commit.at.elapsed())
            }));
            outage_tracker
        });
        let history = record.history.then(|| History::follow(&cluster.world, epoch));
        let earlier = controller_rules::EarlierStates::default();
        let tally = follow_objects(&cluster, scenario, record, &earlier);
        start_load(scenario, &cluster).map_err(in_file)?;
        check::check_triggers(file, scenario, &control)?;
        let hot_loop = watch_for_loops(&cluster, users.clone());

        let choose = |site: &'static str, entity: &str, n: u64| control.choose(site, entity, n);
        let faults = plan::draw(&scenario.faults, &settings.without, scenario.deadlines.faults_stop, &choose);
        check_names(
            file,
            scenario,
            settings,
            faults.iter().map(|fault| (&fault.name, fault.kind.clone())),
            &control,
        )?;
        let judge = monitor.clone();
        let measure = figures.clone();
        let world = cluster.world.clone();
        let tracker_for_restore = outage_tracker.clone();
        let kept = history.clone();
        let on_restore = Rc::new(move |control: &Control| {
            let state = world.snapshot();
            let at = control.now().elapsed();
            judge.borrow_mut().begin_anew(at, &View::new(state.clone(), epoch + at));
            measure.borrow_mut().begin_anew(at, &state);
            if let Some(history) = &kept {
                history.borrow_mut().push(at, crate::HistoryEntry::Restore(state.clone()));
            }
            if let Some(outage_tracker) = &tracker_for_restore {
                *outage_tracker.borrow_mut() = Observer::begin(&state);
            }
        });
        let injector = Injector::schedule(&control, &cluster.world, faults, on_restore);
        let _ = waiting.set((injector.clone(), control.clone()));
        let fork = settings.past.map(|past| (past.until, seed));
        Ok(Self {
            idle: record.skip_idle.map(|rule| IdleDetector::begin(rule, &cluster.world)),
            health: Health::follow(scenario, &cluster.world, epoch, &users),
            scenario: scenario.clone(),
            began: Duration::ZERO,
            users,
            cluster,
            epoch,
            monitor,
            figures,
            outage_tracker,
            tally,
            earlier,
            reads_timers: record.timers,
            history,
            commits,
            injector,
            log,
            hot_loop,
            seed,
            watchdog: Watchdog::new(&settings.watch, seed),
            fork,
            after_steps: record.after_steps,
        })
    }

    /// Runs to the end. Returns the reason if the run was aborted.
    fn play(&mut self) -> Option<String> {
        let Deadlines { faults_stop, run_length } = self.scenario.deadlines;
        let faults_stop = self.began + faults_stop;
        let run_length = self.began + run_length;
        if let Some(broken_off) = self.advance(faults_stop) {
            return Some(broken_off);
        }
        self.monitor.borrow_mut().faults_stopped(faults_stop);
        if let Some(rest) = self.after_steps {
            return self.play_until_rested(rest, run_length);
        }
        loop {
            let next = self.monitor.borrow().next_deadline().filter(|at| *at <= run_length);
            if let Some(broken_off) = self.advance(next.unwrap_or(run_length)) {
                return Some(broken_off);
            }
            let (at, view) = self.now();
            self.monitor.borrow_mut().pass_time(at, &view);
            next?;
        }
    }

    /// Runs until the steps and the controllers' backlog have been over for `rest`. The backlog also postpones the `end`.
    fn play_until_rested(&mut self, rest: Duration, end: Duration) -> Option<String> {
        let mut now = self.cluster.sim.now().elapsed();
        let mut backlog = Backlog::begin(&self.cluster.world, now);
        loop {
            let is_past = |at: Duration| at + rest <= now;
            let has_rested = self.log.borrow().iter().all(|step| step.over_at.is_some_and(is_past));
            if now >= end + backlog.extension || has_rested && is_past(backlog.busy_until) {
                return None;
            }
            now = (now + STRIDE).min(end + backlog.extension);
            if let Some(broken_off) = self.advance(now) {
                return Some(broken_off);
            }
            backlog.sample(&self.cluster.world, now);
        }
    }

    /// Runs until a time. Returns the reason if the run was aborted.
    fn advance(&mut self, until: Duration) -> Option<String> {
        if let Some((at, seed)) = self.fork.take_if(|(at, _)| *at <= until) {
            if let Some(broken_off) = self.advance(at) {
                return Some(broken_off);
            }
            self.cluster.sim.control().branch(seed);
        }
        let length = self.began + self.scenario.deadlines.run_length;
        let mut at = self.cluster.sim.now().elapsed();
        loop {
            let is_idle = |idle: &&mut IdleDetector| idle.is_idle(at, &self.log.borrow(), &self.injector);
            if let Some(idle) = self.idle.as_mut().filter(is_idle) {
                idle.skipped_to = Some(until);
                return None;
            }
            if at + watchdog::EVERY >= until {
                break;
            }
            if let Some(reason) = self.watchdog.check(&self.cluster.world, at, length) {
                return Some(reason);
            }
            at += watchdog::EVERY;
            if self.cluster.run_until(Instant::START + at) != sim::Outcome::TimeReached {
                break;
            }
        }
        match self.cluster.run_until(Instant::START + until) {
            sim::Outcome::TimeReached => None,
            other => {
                let seed = self.seed;
                let hot_loop = self.hot_loop.borrow();
                let reason =
                    hot_loop.as_ref().map_or(other.to_string(), |found| format!("{found} (seed {seed})"));
                Some(reason + &self.cluster.world.describe_programs())
            }
        }
    }

    fn now(&self) -> (Duration, View) {
        let skipped_to = self.idle.as_ref().and_then(|idle| idle.skipped_to);
        let at = skipped_to.unwrap_or(self.cluster.sim.now().elapsed());
        (at, View::new(self.cluster.world.snapshot(), self.epoch + at + self.cluster.world.clock.skipped()))
    }

    fn has_struck(&self) -> bool {
        self.injector.fired(self.cluster.sim.control()).iter().any(|fault| fault.fired > 0)
    }
}

/// The user agents of the steps and of the load.
type Users = Rc<RefCell<BTreeSet<String>>>;

/// Starts one process for each actor, which performs that actor's steps.
fn start_users(cluster: &mut Cluster, steps: &[Step], faults: &Faults, users: &Users) -> StepLog {
    users.borrow_mut().extend(steps.iter().map(|step| step.actor.clone()));
    let began = cluster.sim.now();
    let log: StepLog = Rc::new(RefCell::new(vec![StepProgress::default(); steps.len()]));
    let mut actors: BTreeMap<&str, Vec<(usize, Step)>> = BTreeMap::new();
    for (index, step) in steps.iter().enumerate() {
        actors.entry(&step.actor).or_default().push((index, step.clone()));
    }
    for (actor, steps) in actors {
        let world = cluster.world.clone();
        let faults = faults.clone();
        let script = ActorScript { steps: steps.into(), log: log.clone(), world, faults, began };
        cluster.user(actor, move |ctx, client| script.clone().run(ctx, client));
    }
    log
}

/// Starts to count creations and deletions, if the history is recorded or a property compares objects.
fn follow_objects(
    cluster: &Cluster,
    scenario: &Scenario,
    record: &RecordOptions,
    earlier: &controller_rules::EarlierStates,
) -> Option<Rc<RefCell<Tally>>> {
    let times = scenario.properties.iter().filter_map(|property| match &property.of_run {
        Some(RunRule::SameAsBefore(rule)) => Some(rule.at),
        _ => None,
    });
    let times: Vec<Duration> = times.collect();
    if !record.history && !is_compared(scenario) && times.is_empty() {
        return None;
    }

    let tally = Rc::new(RefCell::new(Tally::begin(&cluster.world.snapshot())));
    let observer = tally.clone();
    cluster
        .world
        .observe(Box::new(move |commit| observer.borrow_mut().observe(commit.at.elapsed(), &commit.events)));
    for at in times {
        controller_rules::remember(at, earlier, &tally, cluster.sim.control());
    }
    Some(tally)
}

/// Feeds every commit to the properties and figures.
fn observe(
    cluster: &Cluster,
    monitor: &Rc<RefCell<Monitor>>,
    figures: &Rc<RefCell<Figures>>,
    commits: &Rc<Cell<u64>>,
) {
    let judge = monitor.clone();
    let figures = figures.clone();
    let commits = commits.clone();
    cluster.world.observe(Box::new(move |commit| {
        commits.set(commits.get() + 1);
        figures.borrow_mut().observe(commit);
        judge.borrow_mut().commit(&Commit {
            at: commit.at.elapsed(),
            now: commit.wall,
            writer: &commit.user_agent,
            events: &commit.events,
            after: &commit.after,
        });
    }));
    let judge = monitor.clone();
    cluster.world.observe_unknown_creates(Box::new(move |at, resource, object| {
        let resource = resource.group_resource();
        judge.borrow_mut().learn(at.elapsed(), &Fact::CreateOutcomeUnknown { resource: &resource, object });
    }));
}

/// Aborts the run when a component keeps reacting to its own writes. Writes by the scenario's steps are
/// exempt.
fn watch_for_loops(cluster: &Cluster, users: Users) -> Rc<RefCell<Option<HotLoop>>> {
    let found = Rc::new(RefCell::new(None));
    let control = cluster.sim.control().clone();
    let first_found = found.clone();
    let mut loops = HotLoops::default();
    cluster.world.observe(Box::new(move |commit| {
        if let Some(hot_loop) =
            loops.observe(commit).filter(|found| !users.borrow().contains(&*found.component))
        {
            first_found.borrow_mut().get_or_insert(hot_loop);
            control.stop();
        }
    }));
    found
}

fn writes(cluster: &Cluster) -> Vec<Writes> {
    let counted = cluster.world.writes().into_iter();
    counted
        .map(|((user_agent, resource), count)| Writes {
            user_agent: user_agent.to_string(),
            resource: resource.to_string(),
            count,
        })
        .collect()
}
