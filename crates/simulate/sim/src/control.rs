//! The interface through which scenarios and tests inject faults into processes, links and clocks, and
//! inspect a run.

use std::any::{Any, type_name};
use std::fmt;
use std::future::Future;
use std::rc::Rc;
use std::time::Duration;

use crate::choice::Choice;
use crate::config::LinkConfig;
use crate::context::Ctx;
use crate::hash::mix;
use crate::kernel::Kernel;
use crate::net::Traffic;
use crate::outcome::{Outcome, WaitingTask};
use crate::process::{CrashKind, ProcessId};
use crate::record::TraceKind;
use crate::time::Instant;
use crate::trace::Trace;

/// A handle for controlling a simulation. It is cheap to clone, and can be used between runs, in scheduled
/// calls and in tasks.
#[derive(Clone)]
pub struct Control {
    pub(crate) kernel: Rc<Kernel>,
}

const KIND_CLOCK_DRIFT: TraceKind = TraceKind::new("clock-drift");
const KIND_CLOCK_JUMP: TraceKind = TraceKind::new("clock-jump");
const KIND_STOP: TraceKind = TraceKind::new("stop");
const KIND_NOTE: TraceKind = TraceKind::new("note");

impl Control {
    pub(crate) fn new(kernel: Rc<Kernel>) -> Self {
        Control { kernel }
    }

    // --- processes ---

    /// Creates and starts a process. The factory creates its main future at every start. The process exits
    /// when that future completes.
    ///
    /// # Panics
    /// If a process of that name exists.
    pub fn spawn_process<F, Fut>(&self, name: &str, factory: F) -> ProcessId
    where
        F: Fn(Ctx) -> Fut + 'static,
        Fut: Future<Output = ()> + 'static,
    {
        self.kernel.spawn_process(name, factory)
    }

    /// Kills a process: its tasks are dropped at their current await points, and its memory is lost. For a
    /// process that is not running, this can only take its machine down.
    pub fn crash(&self, process: ProcessId, kind: CrashKind) {
        self.kernel.crash(process, kind);
    }

    /// Suspends a process. Expired timers fire when it resumes, messages queue up, and its machine still
    /// accepts connections for it.
    pub fn pause(&self, process: ProcessId) {
        self.kernel.pause(process);
    }

    /// Resumes a paused process.
    pub fn resume(&self, process: ProcessId) {
        self.kernel.resume(process);
    }

    /// Restarts a process after a delay, with empty memory. A running process is first killed with
    /// [`CrashKind::Process`].
    pub fn restart(&self, process: ProcessId, after: Duration) {
        self.kernel.restart(process, after);
    }

    /// Restarts a process automatically, after a delay, whenever it exits or crashes. `None`, the default,
    /// leaves it down. A machine crash also kills the supervisor.
    pub fn supervise(&self, process: ProcessId, restart_after: Option<Duration>) {
        self.kernel.supervise(process, restart_after);
    }

    /// Whether a process runs, paused or not.
    pub fn is_running(&self, process: ProcessId) -> bool {
        self.kernel.processes.borrow().is_running(process)
    }

    /// Whether a process's machine is unresponsive, as after a [`CrashKind::Machine`] crash.
    pub fn is_machine_down(&self, process: ProcessId) -> bool {
        self.kernel.processes.borrow().is_machine_down(process)
    }

    pub fn is_paused(&self, process: ProcessId) -> bool {
        self.kernel.processes.borrow().is_paused(process)
    }

    /// How many times a pause has prevented one of the process's tasks from running.
    pub fn parkings(&self, process: ProcessId) -> u64 {
        self.kernel.processes.borrow().parkings(process)
    }

    /// How many times so far a process has read its wall clock.
    pub fn wall_reads(&self, process: ProcessId) -> u64 {
        self.kernel.processes.borrow().get(process).clock_reads.get()
    }

    /// How many times a process was started.
    pub fn incarnation(&self, process: ProcessId) -> u32 {
        self.kernel.processes.borrow().incarnation(process)
    }

    /// The reason for which a process exited, unless it has not exited or has restarted since.
    pub fn exit_reason(&self, process: ProcessId) -> Option<String> {
        self.kernel.processes.borrow().exit_reason(process)
    }

    /// Finds a process by name.
    pub fn find(&self, name: &str) -> Option<ProcessId> {
        self.kernel.processes.borrow().find(name)
    }

    pub fn name(&self, process: ProcessId) -> Rc<str> {
        self.kernel.processes.borrow().name(process)
    }

    /// All processes, in order of creation.
    pub fn processes(&self) -> Vec<ProcessId> {
        self.kernel.processes.borrow().ids()
    }

    // --- clocks ---

    /// Virtual monotonic time.
    pub fn now(&self) -> Instant {
        self.kernel.now.get()
    }

    /// The wall clock of a process's machine, in nanoseconds since 1970 UTC.
    pub fn wall(&self, process: ProcessId) -> i64 {
        self.kernel.processes.borrow().get(process).clock.read(self.now())
    }

    /// Sets the drift of a wall clock, in parts per million. A negative drift slows it down.
    pub fn set_drift_ppm(&self, process: ProcessId, drift_ppm: i64) {
        let now = self.now();
        self.kernel.processes.borrow_mut().get_mut(process).clock.set_drift(now, drift_ppm);
        self.kernel.record(KIND_CLOCK_DRIFT, Some(process), drift_ppm as u64, || {
            (self.name(process).to_string(), format!("{drift_ppm} ppm"))
        });
    }

    /// Sets a wall clock forward, or back if negative.
    pub fn jump_wall(&self, process: ProcessId, by_ns: i64) {
        self.kernel.processes.borrow_mut().get_mut(process).clock.jump(by_ns);
        self.kernel.record(KIND_CLOCK_JUMP, Some(process), by_ns as u64, || {
            (self.name(process).to_string(), format!("{by_ns} ns"))
        });
    }

    // --- links ---

    /// Configures the link from one process to another. The reverse direction is a separate link.
    pub fn set_link(&self, from: ProcessId, to: ProcessId, config: LinkConfig) {
        self.kernel.set_link(from, to, config);
    }

    /// Configures all links that have no configuration of their own.
    pub fn set_default_link(&self, config: LinkConfig) {
        self.kernel.set_default_link(config);
    }

    /// Partitions one direction, without notifying either side. Messages on connections are held, as with TCP
    /// retransmission, and arrive after [`Control::heal`] if both ends are still alive. Datagrams are lost,
    /// and connection attempts get no response.
    pub fn partition(&self, from: ProcessId, to: ProcessId) {
        self.kernel.set_partition(from, to, true);
    }

    /// Heals the partition of one direction.
    pub fn heal(&self, from: ProcessId, to: ProcessId) {
        self.kernel.set_partition(from, to, false);
    }

    /// Partitions a process from all existing processes, in both directions.
    pub fn isolate(&self, process: ProcessId) {
        self.set_isolation(process, true);
    }

    /// Heals all links to and from a process.
    pub fn rejoin(&self, process: ProcessId) {
        self.set_isolation(process, false);
    }

    fn set_isolation(&self, process: ProcessId, cut: bool) {
        for other in self.processes().into_iter().filter(|other| *other != process) {
            self.kernel.set_partition(process, other, cut);
            self.kernel.set_partition(other, process, cut);
        }
    }

    /// Holds back everything in one direction, datagrams too, until [`Control::release`].
    pub fn hold(&self, from: ProcessId, to: ProcessId) {
        self.kernel.set_hold(from, to, true);
    }

    /// Releases the traffic that [`Control::hold`] held back.
    pub fn release(&self, from: ProcessId, to: ProcessId) {
        self.kernel.set_hold(from, to, false);
    }

    /// Resets all connections between two processes, like a middlebox that has lost its state. In-flight
    /// messages are lost. Returns the number of connections.
    pub fn break_connections(&self, one: ProcessId, other: ProcessId) -> u64 {
        self.kernel.break_connections(one, other)
    }

    /// Returns the traffic counters of a link, which show whether a fault on it had any effect.
    pub fn traffic(&self, from: ProcessId, to: ProcessId) -> Traffic {
        self.kernel.traffic(from, to)
    }

    // --- the scenario ---

    /// Schedules a call at an instant, before all other events of that instant. If the instant has passed,
    /// the call is due now.
    pub fn at(&self, instant: Instant, call: impl FnOnce(&Control) + 'static) {
        self.kernel.call_at(instant, Box::new(call));
    }

    /// Schedules a call after a delay.
    pub fn after(&self, delay: Duration, call: impl FnOnce(&Control) + 'static) {
        self.at(self.now() + delay, call);
    }

    /// Stops the run after the current event. It can be resumed.
    pub fn stop(&self) {
        self.kernel.record(KIND_STOP, None, 0, Default::default);
        self.kernel.stop_with(Outcome::Stopped);
    }

    /// Chooses a number in `0..n` for the scenario itself, see [`Ctx::choose`].
    ///
    /// # Panics
    /// If `n` is zero.
    pub fn choose(&self, site: &'static str, entity: &str, n: u64) -> u64 {
        assert!(n > 0, "nothing to choose from at {site} for {entity}");
        self.kernel.choose(site, entity, n)
    }

    /// Adds a note to the trace. The detail is not part of the hash.
    pub fn note(&self, subject: &str, detail: impl FnOnce() -> String) {
        let digest = crate::hash::text(subject);
        self.kernel.record(KIND_NOTE, None, digest, || (subject.into(), detail()));
    }

    /// Sets the state that tests and properties share with the models.
    pub fn set_world(&self, world: Rc<dyn Any>) {
        *self.kernel.world.borrow_mut() = Some(world);
    }

    /// The object set with [`Control::set_world`].
    ///
    /// # Panics
    /// If there is none, or it is of another type.
    pub fn world<T: Any>(&self) -> Rc<T> {
        let world = self.kernel.world.borrow().clone();
        let world = world.unwrap_or_else(|| panic!("no world was set; {} asked for", type_name::<T>()));
        world.downcast().unwrap_or_else(|_| panic!("the world is not a {}", type_name::<T>()))
    }

    // --- what happened ---

    pub fn seed(&self) -> u64 {
        self.kernel.config.seed
    }

    /// Derives all further randomness from another seed. Runs that branch at the same point share their
    /// history. Branching with the run's own seed has no effect.
    pub fn branch(&self, seed: u64) {
        let branch = if seed == self.seed() { 0 } else { mix(seed, u64::MAX) };
        self.kernel.branch.set(branch);
    }

    /// The number of events so far.
    pub fn events(&self) -> u64 {
        self.kernel.events.get()
    }

    /// The rolling hash over everything that happened.
    pub fn trace_hash(&self) -> u64 {
        self.kernel.trace.borrow().hash()
    }

    /// A copy of the trace.
    pub fn trace(&self) -> Trace {
        self.kernel.trace.borrow().clone()
    }

    /// The choices made so far, up to [`crate::Limits::choices_recorded_max`].
    pub fn choices(&self) -> Vec<Choice> {
        self.kernel.choices.borrow().recorded()
    }

    /// How many choices were made after the record was full.
    pub fn choices_unrecorded(&self) -> u64 {
        self.kernel.choices.borrow().unrecorded()
    }

    /// Every live task with what it waits for.
    pub fn waiting_tasks(&self) -> Vec<WaitingTask> {
        self.kernel.waiting_tasks()
    }
}

impl fmt::Debug for Control {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Control(seed {}, at {}, {} events)", self.seed(), self.now(), self.events())
    }
}
