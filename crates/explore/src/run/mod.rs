//! One run: a scenario and a seed become a cluster, what is done to it, and what is said of it.

mod answers;
mod check;
mod figures;
mod glance;
mod inject;
mod live;
mod result;
mod workload;

pub use answers::Silence;
pub use figures::Course;
pub use live::set_up;
pub use result::{FaultReport, Figure, Finding, FindingKind, RunResult, Writes};

use crate::ground::Ground;
use crate::key::Key;
use crate::plan::{self, PlannedFault};
use crate::scenario::{
    BehaviourRule, Deadlines, PropertySpec, Scenario, ScenarioError, ScenarioFile, Settings,
};
pub use answers::Answers;
pub use check::check;
use check::check_names;
use controlplane::{Cluster, ClusterConfig, ClusterError, Gates, HotLoop, HotLoops};
use figures::Figures;
use glance::Glance;
use inject::Injector;
use object::{ObjectExt, Time};
use rules::property::{Commit, Fact, Monitor, Outcome};
use sim::{Control, Instant, TraceLevel};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;
use steps::{Action, Step};
use view::View;
pub use workload::User;
use workload::{Faults, Log, Progress, Script};

/// How often it is looked whether a run may end before its time.
const STRIDE: Duration = Duration::from_secs(10);

/// How much of a run is kept for looking at.
#[derive(Clone, Debug)]
pub struct Keep {
    /// Which entries of the trace.
    pub trace: TraceLevel,
    /// How many entries, the newest.
    pub trace_entries_max: usize,
    /// Whether the silences of Services are.
    pub silences: bool,
    /// How long the run goes on after its last step, where it need not last as long as the scenario says.
    pub after_steps: Option<Duration>,
}

impl Default for Keep {
    fn default() -> Self {
        Self { trace: TraceLevel::Off, trace_entries_max: 0, silences: false, after_steps: None }
    }
}

/// A run that came to its end.
pub struct Run {
    /// What it gives.
    pub result: RunResult,
    /// What happened, as far as it was kept.
    pub trace: sim::Trace,
    /// The choices that were made, as far as the kernel records them.
    pub choices: Vec<sim::Choice>,
    /// How the figures that count live pods went up and down.
    pub courses: Vec<Course>,
    /// What there is in the end.
    pub state: store::Snapshot,
    /// How the steps ended, in the order of the scenario.
    pub steps: Vec<StepEnd>,
    /// Which Services had nobody to answer for a while, if that was to be kept.
    pub silences: Vec<Silence>,
}

/// How a step ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StepEnd {
    /// The step.
    pub name: String,
    /// When it was over, since the run began; nothing if it was not.
    pub at: Option<Duration>,
    /// What went wrong.
    pub failure: Option<String>,
}

/// A run cannot be made.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RunError {
    /// The scenario is wrong.
    #[error(transparent)]
    Scenario(#[from] ScenarioError),
    /// The cluster cannot be made.
    #[error("{file}: {why}")]
    Cluster {
        /// The scenario's file.
        file: String,
        /// What is wrong.
        why: ClusterError,
    },
    /// A process is to be a program that was not given.
    #[error("{file}: {process} is to be {what}, which was not loaded")]
    Program {
        /// The scenario's file.
        file: String,
        /// The process, or the component.
        process: String,
        /// What the scenario says it is.
        what: String,
    },
    /// A fault names a process that does not exist.
    #[error("{file}: fault {fault:?}: {message}")]
    Process {
        /// The scenario's file.
        file: String,
        /// The fault.
        fault: String,
        /// What is wrong.
        message: String,
    },
    /// A fault that is to be left out does not exist.
    #[error("{file}: {message}")]
    Without {
        /// The scenario's file.
        file: String,
        /// What is wrong.
        message: String,
    },
}

/// Runs a scenario file once.
///
/// # Errors
/// [`RunError`] when the run cannot be made; whatever goes wrong within it is part of its result.
pub fn run(file: &ScenarioFile, settings: &Settings, seed: u64, keep: &Keep) -> Result<Run, RunError> {
    play(file, file.resolve(settings)?, None, settings, seed, keep)
}

/// Runs a scenario file once on a cluster that is there: its objects stand before those of the scenario, its clock and
/// its Kubernetes version hold. The key of such a run names the scenario only, and does not give it again.
///
/// # Errors
/// As [`run()`].
pub fn run_on(
    ground: &Ground,
    file: &ScenarioFile,
    settings: &Settings,
    seed: u64,
    keep: &Keep,
) -> Result<Run, RunError> {
    let mut scenario = file.resolve(settings)?;
    scenario.version = ground.components();
    scenario.objects = ground.objects().iter().cloned().chain(scenario.objects).collect();
    play(file, scenario, Some(ground), settings, seed, keep)
}

fn play(
    file: &ScenarioFile,
    scenario: Scenario,
    ground: Option<&Ground>,
    settings: &Settings,
    seed: u64,
    keep: &Keep,
) -> Result<Run, RunError> {
    let mut stage = Stage::set(file, &scenario, ground, settings, seed, keep)?;
    let broken_off = stage.play();
    Ok(stage.finish(Key::new(file, seed, settings), broken_off))
}

/// A run with everything in place.
struct Stage<'a> {
    scenario: &'a Scenario,
    cluster: Cluster,
    epoch: Time,
    monitor: Rc<RefCell<Monitor>>,
    figures: Rc<RefCell<Figures>>,
    answers: Option<Rc<RefCell<Answers>>>,
    commits: Rc<Cell<u64>>,
    injector: Injector,
    log: Log,
    /// What keeps the run from getting anywhere.
    hot_loop: Rc<RefCell<Option<HotLoop>>>,
    seed: u64,
    glance: Glance,
    /// When the run goes on by a seed of its own, if it shares its past, and that seed.
    fork: Option<(Duration, u64)>,
    after_steps: Option<Duration>,
}

impl<'a> Stage<'a> {
    fn set(
        file: &ScenarioFile,
        scenario: &'a Scenario,
        ground: Option<&Ground>,
        settings: &Settings,
        seed: u64,
        keep: &Keep,
    ) -> Result<Self, RunError> {
        let mut config = cluster_config(scenario, settings, seed, keep);
        for (process, what) in &scenario.topology.components {
            if what != crate::scenario::MODEL && !settings.programs.names(process) {
                let (file, process, what) = (file.file().to_owned(), process.clone(), what.clone());
                return Err(RunError::Program { file, process, what });
            }
        }
        if let Some(ground) = ground {
            config.sim.epoch_unix_ns = ground.now().as_nanos();
            // Uids follow from the seed: a cluster that came of a run must not go on with the same ones.
            config.sim.seed = seed.wrapping_add((ground.now().as_nanos() as u64) << 8);
            config.nodes_rest = config.programs.is_empty();
            config.api_versions = ground.apiservers().to_vec();
            config.without_controllers.extend(ground.without_controllers().iter().map(ToString::to_string));
        }
        let epoch = Time::from_nanos(config.sim.epoch_unix_ns);
        let in_file = |why| RunError::Cluster { file: file.file().to_owned(), why };
        let mut cluster = Cluster::new(config).map_err(in_file)?;
        let waiting = Faults::default();
        let log = start_users(&mut cluster, &scenario.steps, &waiting);
        set_behaviours(&cluster, &scenario.behaviours);
        let control = cluster.sim.control().clone();

        let state = cluster.world.snapshot();
        let monitor = Rc::new(RefCell::new(Monitor::new(scenario.properties.iter().map(PropertySpec::make))));
        monitor.borrow_mut().begin(&View::new(state.clone(), epoch));
        let measured = Figures::begin(&scenario.figures, &state, ground.is_none());
        let figures = Rc::new(RefCell::new(measured));
        let commits = Rc::new(Cell::new(0));
        observe(&cluster, &monitor, &figures, &commits);
        let answers = keep.silences.then(|| {
            let answers = Rc::new(RefCell::new(Answers::begin(&state)));
            let observer = answers.clone();
            cluster.world.observe(Box::new(move |commit| observer.borrow_mut().observe(commit)));
            answers
        });
        let hot_loop = watch_for_loops(&cluster, &scenario.steps);

        let choose = |site: &'static str, entity: &str, n: u64| control.choose(site, entity, n);
        let faults = plan::draw(&scenario.faults, &settings.without, scenario.deadlines.faults_stop, &choose);
        check_names(
            file,
            scenario,
            settings,
            faults.iter().map(|fault| (&fault.name, fault.kind.clone())),
            &control,
        )?;
        let (judge, measure, world) = (monitor.clone(), figures.clone(), cluster.world.clone());
        let heard = answers.clone();
        let on_restore = Rc::new(move |control: &Control| {
            let (state, at) = (world.snapshot(), control.now().elapsed());
            judge.borrow_mut().begin_anew(at, &View::new(state.clone(), epoch + at));
            measure.borrow_mut().begin_anew(at, &state);
            if let Some(answers) = &heard {
                *answers.borrow_mut() = Answers::begin(&state);
            }
        });
        let injector = Injector::schedule(&control, &cluster.world, faults, on_restore);
        let _ = waiting.set((injector.clone(), control.clone()));
        let fork = settings.past.map(|past| (past.until, seed));
        Ok(Self {
            scenario,
            cluster,
            epoch,
            monitor,
            figures,
            answers,
            commits,
            injector,
            log,
            hot_loop,
            seed,
            glance: Glance::new(&settings.watch, seed),
            fork,
            after_steps: keep.after_steps,
        })
    }

    /// Runs to the end; gives what broke it off.
    fn play(&mut self) -> Option<String> {
        let Deadlines { faults_stop, run_length } = self.scenario.deadlines;
        if let Some(broken_off) = self.advance(faults_stop) {
            return Some(broken_off);
        }
        self.monitor.borrow_mut().faults_stopped(faults_stop);
        if let Some(rest) = self.after_steps {
            while self.cluster.sim.now().elapsed() < run_length && !self.has_rested(rest) {
                let until = self.cluster.sim.now().elapsed() + STRIDE;
                if let Some(broken_off) = self.advance(until.min(run_length)) {
                    return Some(broken_off);
                }
            }
            return None;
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

    /// Tells whether all steps have been over for a while.
    fn has_rested(&self, rest: Duration) -> bool {
        let now = self.cluster.sim.now().elapsed();
        self.log.borrow().iter().all(|step| step.over_at.is_some_and(|at| at + rest <= now))
    }

    /// Runs up to a time; gives what broke the run off.
    fn advance(&mut self, until: Duration) -> Option<String> {
        if let Some((at, seed)) = self.fork.take_if(|(at, _)| *at <= until) {
            if let Some(broken_off) = self.advance(at) {
                return Some(broken_off);
            }
            self.cluster.sim.control().branch(seed);
        }
        let length = self.scenario.deadlines.run_length;
        let mut at = self.cluster.sim.now().elapsed();
        while at + glance::EVERY < until {
            if let Some(why) = self.glance.look(&self.cluster.world, at, length) {
                return Some(why);
            }
            at += glance::EVERY;
            if self.cluster.sim.run_until(Instant::START + at) != sim::Outcome::TimeReached {
                break;
            }
        }
        match self.cluster.sim.run_until(Instant::START + until) {
            sim::Outcome::TimeReached => None,
            other => {
                let seed = self.seed;
                let hot_loop = self.hot_loop.borrow();
                let why =
                    hot_loop.as_ref().map_or(other.to_string(), |found| format!("{found} (seed {seed})"));
                Some(why + &self.cluster.world.describe_programs())
            }
        }
    }

    fn now(&self) -> (Duration, View) {
        let at = self.cluster.sim.now().elapsed();
        (at, View::new(self.cluster.world.snapshot(), self.epoch + at))
    }

    fn finish(self, mut key: Key, broken_off: Option<String>) -> Run {
        let (at, view) = self.now();
        let verdicts = self.monitor.replace(Monitor::new([])).finish(at, &view);
        let figures = self.figures.borrow().finish(&self.cluster.world, &view, &verdicts);
        let courses = self.figures.borrow().courses();
        let control = self.cluster.sim.control();
        key.trace_hash = (!self.glance.is_given_up).then(|| control.trace_hash());
        let mut result = RunResult {
            seed: key.seed,
            key,
            trace_hash: control.trace_hash(),
            broken_off,
            virtual_time: at,
            events: control.events(),
            commits: self.commits.get(),
            verdicts,
            figures,
            faults: self.injector.fired(control).into_iter().map(report_fault).collect(),
            writes: writes(&self.cluster),
            findings: Vec::new(),
        };
        result.findings = findings(self.scenario, &result, &self.log.borrow());
        result.findings.extend(self.cluster.world.failures.borrow().iter().map(failure));
        let unfinished =
            self.cluster.world.unfinished.take().into_iter().filter(|_| result.broken_off.is_none());
        result.findings.extend(unfinished.map(|process| {
            let busy = self.cluster.world.describe_programs();
            let message = format!(
                "{process} had not ended when the run did, after {} s (deadlines.runLength){busy}",
                at.as_secs()
            );
            Finding { kind: FindingKind::ProgramFailed, subject: process, message }
        }));
        let state = self.cluster.world.snapshot();
        let log = self.log.borrow();
        let steps = self.scenario.steps.iter().zip(log.iter()).map(|(step, progress)| StepEnd {
            name: step.name.clone(),
            at: progress.over_at,
            failure: progress.failure.clone(),
        });
        let steps = steps.collect();
        let silences = self.answers.map_or(Vec::new(), |answers| answers.take().finish(at));
        Run { result, trace: control.trace(), choices: control.choices(), courses, state, steps, silences }
    }
}

fn cluster_config(scenario: &Scenario, settings: &Settings, seed: u64, keep: &Keep) -> ClusterConfig {
    let topology = &scenario.topology;
    let mut sim = sim::Config::with_seed(settings.past.map_or(seed, |past| past.seed));
    sim.overrides = settings.overrides.clone();
    sim.strategy = topology.strategy;
    sim.keep_trace = keep.trace;
    sim.limits.trace_entries_max = keep.trace_entries_max;
    let mut config = ClusterConfig::new(scenario.version, sim);
    config.gates = scenario.gates.clone();
    config.apiservers = topology.apiservers;
    config.controller_managers = topology.controller_managers;
    config.leader_elect = topology.leader_elect;
    config.schedulers = topology.schedulers;
    config.kubelets = topology.kubelets;
    config.nodes = topology.nodes.clone();
    config.provisioner = topology.provisioner;
    config.attacher = topology.attacher;
    config.force_detach = topology.force_detach;
    (config.etcd.write_min, config.etcd.write_max) = topology.etcd_write;
    config.objects = scenario.objects.clone();
    config.mutants = controlplane::Mutants { stale_syncs_wait: topology.stale_retry, ..topology.mutants };
    config.controllers = topology.controllers.clone();
    if !has_kind(scenario, "ReplicationController") {
        config.without_controllers.push(controlplane::controllers::REPLICATION.to_owned());
    }
    config.programs = settings.programs.clone();
    // Operators apply on the server's side, which goes by who manages which fields.
    config.api.tracks_managed_fields = config.programs.others().next().is_some();
    config
}

/// Tells whether objects of a kind are there from the beginning, or are created by a step.
fn has_kind(scenario: &Scenario, kind: &str) -> bool {
    let created = scenario.steps.iter().flat_map(|step| match &step.action {
        Action::Create(objects) | Action::Apply(objects) => objects.as_slice(),
        _ => &[],
    });
    scenario.objects.iter().chain(created.map(|(_, object)| object)).any(|object| object.kind() == kind)
}

/// Says what the programs in containers do, from the beginning or from a later time on.
fn set_behaviours(cluster: &Cluster, rules: &[BehaviourRule]) {
    for rule in rules {
        let (world, target, behaviour) = (cluster.world.clone(), rule.target.clone(), rule.behaviour.clone());
        let begin = move || world.behave(target.clone(), behaviour.clone());
        if rule.at.is_zero() { begin() } else { cluster.sim.at(Instant::START + rule.at, move |_| begin()) }
    }
}

/// Makes a process of each actor, which does its steps.
fn start_users(cluster: &mut Cluster, steps: &[Step], faults: &Faults) -> Log {
    let log: Log = Rc::new(RefCell::new(vec![Progress::default(); steps.len()]));
    let mut actors: BTreeMap<&str, Vec<(usize, Step)>> = BTreeMap::new();
    for (index, step) in steps.iter().enumerate() {
        actors.entry(&step.actor).or_default().push((index, step.clone()));
    }
    for (actor, steps) in actors {
        let (world, faults) = (cluster.world.clone(), faults.clone());
        let script = Script { steps: steps.into(), log: log.clone(), world, faults };
        cluster.user(actor, move |ctx, client| script.clone().run(ctx, client));
    }
    log
}

/// Lets properties and figures follow every commit.
fn observe(
    cluster: &Cluster,
    monitor: &Rc<RefCell<Monitor>>,
    figures: &Rc<RefCell<Figures>>,
    commits: &Rc<Cell<u64>>,
) {
    let (judge, figures, commits) = (monitor.clone(), figures.clone(), commits.clone());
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

/// Ends the run once a component answers its own writes for ever. What the steps of a scenario write is meant.
fn watch_for_loops(cluster: &Cluster, steps: &[Step]) -> Rc<RefCell<Option<HotLoop>>> {
    let actors: BTreeSet<String> = steps.iter().map(|step| step.actor.clone()).collect();
    let (found, control) = (Rc::new(RefCell::new(None)), cluster.sim.control().clone());
    let (telling, mut loops) = (found.clone(), HotLoops::default());
    cluster.world.observe(Box::new(move |commit| {
        if let Some(hot_loop) = loops.observe(commit).filter(|found| !actors.contains(&*found.component)) {
            telling.borrow_mut().get_or_insert(hot_loop);
            control.stop();
        }
    }));
    found
}

fn report_fault((fault, fired): (PlannedFault, u64)) -> FaultReport {
    let kind = fault.kind.name();
    FaultReport { name: fault.name, plan: fault.plan, kind, at: fault.at, until: fault.until, fired }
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

/// Tells of a program that ended as none should, with the end of its log.
fn failure(failure: &controlplane::Failure) -> Finding {
    let controlplane::Failure { process, at, why, log, .. } = failure;
    let log: String = log.iter().map(|line| format!("\n  | {line}")).collect();
    let message = format!("{process}, {:.1} s into the run: {why}{log}", at.elapsed().as_secs_f64());
    Finding { kind: FindingKind::ProgramFailed, subject: process.clone(), message }
}

/// Gives everything that is not as it should be, beside violations.
fn findings(scenario: &Scenario, result: &RunResult, log: &[Progress]) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut add = |kind: FindingKind, subject: &str, message: String| {
        findings.push(Finding { kind, subject: subject.to_owned(), message });
    };
    if let Some(why) = &result.broken_off {
        add(FindingKind::BrokenOff, &scenario.name, format!("the run was broken off: {why}"));
    }
    for verdict in &result.verdicts {
        let name = &verdict.property;
        match verdict.outcome {
            Outcome::NeverReached => {
                let times = verdict.evaluations;
                let message =
                    format!("property {name} was judged {times} times and never applied: it proves nothing");
                add(FindingKind::NeverReached, name, message);
            }
            Outcome::Undecided => {
                let message = format!("the run ended before property {name} was decided");
                add(FindingKind::Undecided, name, message);
            }
            Outcome::Held | Outcome::Violated | Outcome::DidNotHappen => {}
        }
    }
    for fault in result.faults.iter().filter(|fault| fault.fired == 0) {
        let message = format!("fault {} ({}) never mattered: it proves nothing", fault.name, fault.kind);
        add(FindingKind::NeverFired, &fault.name, message);
    }
    for (step, progress) in scenario.steps.iter().zip(log) {
        if let Some(failure) = &progress.failure {
            add(FindingKind::StepFailed, &step.name, format!("{}: {failure}", step.name));
        } else if progress.over_at.is_none() {
            let message = format!("{} was not finished when the run ended", step.name);
            add(FindingKind::StepFailed, &step.name, message);
        }
    }
    let mut gates = Gates::of(scenario.version);
    for (name, on) in &scenario.gates {
        gates.set(name, *on).expect("the cluster was made with these gates");
    }
    findings.extend(figures::compare(&scenario.expectations, &gates, result));
    findings
}
