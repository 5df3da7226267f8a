//! The reconcile loop. Each pass advances the work that is due in the store, and then starts and stops
//! workers to match it.
//!
//! The engine is a single future that spawns no tasks. It needs no in-memory state after a restart.

use crate::log::log_line;
use crate::platform::Platform;
use crate::queue::SkipReason;
use crate::store::{DbResult, Store};
use crate::task::{Config, Task};
use crate::testkube::TestkubeObjects;
use crate::trigger::{Trigger, WatchTarget};
use futures::StreamExt;
use futures::future::{AbortHandle, LocalBoxFuture, abortable};
use futures::stream::FuturesUnordered;
use object::{CollectMap, Time};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::rc::Rc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

/// The wall clock is read at least this often, because it can jump and machines can be suspended.
const RECONCILE_INTERVAL_MAX: Duration = Duration::from_secs(10);
const WRITE_RETRY_INTERVAL: Duration = Duration::from_secs(2);
/// How long the runs of a removed task are kept.
const REMOVED_SECONDS_MAX: i64 = 30 * 86_400;
const EXPIRY_INTERVAL: Duration = Duration::from_hours(1);
const DATABASE: &str = "database";

/// A resource limit or storage failure, shown as a problem of the server.
#[derive(Debug, thiserror::Error)]
pub(crate) enum EngineError {
    #[error(
        "the state directory has no free space; Seaworthy will not start tasks until you free disk space"
    )]
    DiskFull,
    #[error("{0}; Seaworthy will not start tasks until its database is writable again")]
    Database(#[source] rusqlite::Error),
    #[error(
        "there are more than {limit} TestTriggers and scheduled TestWorkflows in total; Seaworthy uses {limit} and ignores the rest"
    )]
    TooManyTasks { limit: usize },
    #[error(
        "the Prometheus metric has too many time series, so only {limit} are exported; run several `seaworthy serve` instances, each with fewer tasks"
    )]
    TooManySeries { limit: usize },
}

/// Runs tasks when they are due.
pub struct Engine {
    pub(crate) platform: Rc<dyn Platform>,
    pub(crate) store: Store,
    pub(crate) config: Config,
    /// The tasks from the file and from Testkube objects.
    pub(crate) tasks: RefCell<BTreeMap<String, Rc<Task>>>,
    triggers: RefCell<BTreeMap<String, Rc<Trigger>>>,
    /// Whether the tasks must be reloaded.
    pub(crate) is_outdated: Cell<bool>,
    pub(crate) testkube: RefCell<TestkubeObjects>,
    /// Kubelet versions by node UID.
    pub(crate) kubelets: RefCell<BTreeMap<String, String>>,
    /// When versions were last compared, or the start time. It is the earliest possible start of a newly
    /// detected upgrade.
    pub(crate) versions_seen: Cell<i64>,
    /// The targets that are listed and being watched, and since when.
    pub(crate) listed: RefCell<BTreeMap<WatchTarget, Instant>>,
    /// The error message of each failing component.
    pub(crate) problems: RefCell<BTreeMap<String, String>>,
    pub(crate) wake: Notify,
}

/// Work that continues between reconcile passes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Worker {
    /// The keys of its triggers are part of its identity, because a new trigger needs a new list.
    Watch(WatchTarget, Vec<String>),
    Versions(Vec<String>),
    Probes(i64, String),
    Run(i64),
    Delivery(usize),
}

impl Engine {
    /// Creates an engine, which does nothing until [`Engine::run`] is polled.
    pub fn new(platform: Rc<dyn Platform>, store: Store, config: Config) -> Rc<Self> {
        Rc::new(Self {
            versions_seen: Cell::new(platform.now().unix_seconds()),
            platform,
            store,
            testkube: RefCell::new(TestkubeObjects::of(&config.testkube)),
            config,
            tasks: RefCell::default(),
            triggers: RefCell::default(),
            is_outdated: Cell::new(true),
            kubelets: RefCell::default(),
            listed: RefCell::default(),
            problems: RefCell::default(),
            wake: Notify::new(),
        })
    }

    /// Runs until the future is dropped.
    pub async fn run(self: Rc<Self>) {
        let mut handles: BTreeMap<Worker, AbortHandle> = BTreeMap::new();
        let mut workers = FuturesUnordered::new();
        let mut clocks = (self.now(), Instant::now());
        let mut next_expiry = Instant::now();

        loop {
            let mut pause = WRITE_RETRY_INTERVAL;
            if Instant::now() >= next_expiry && self.write(&mut || self.expire()) {
                next_expiry = Instant::now() + EXPIRY_INTERVAL;
            }
            if self.is_outdated.get() {
                self.is_outdated.set(!self.write(&mut || self.reload_tasks()));
            }

            // The wall clock has jumped by as much as it differs from the monotonic clock since the last reconciliation.
            let jump = self.now() - clocks.0 - clocks.1.elapsed().as_secs() as i64;
            if self.write(&mut || self.reconcile(jump).map(|next| pause = next)) {
                clocks = (self.now(), Instant::now());
            }

            if let Ok(desired_workers) = self.desired_workers() {
                // A run is not aborted: it stops itself after cleaning up.
                let is_over =
                    |worker: &Worker| !desired_workers.contains(worker) && !matches!(worker, Worker::Run(_));
                for (worker, handle) in handles.extract_if(.., |worker, _| is_over(worker)) {
                    handle.abort();
                    if let Worker::Watch(target, _) = worker {
                        self.problems.borrow_mut().remove(&target.component());
                    }
                }

                for worker in desired_workers {
                    if !handles.contains_key(&worker)
                        && let Some((work, handle)) = self.work(&worker).map(abortable)
                    {
                        handles.insert(worker.clone(), handle);
                        workers.push(async move { work.await.map(|()| worker) });
                    }
                }
            }

            tokio::select! {
                biased;
                Some(ended) = workers.next() => drop(ended.map(|worker| handles.remove(&worker))),
                () = self.wake.notified() => {}
                () = sleep(pause) => {}
            }
        }
    }

    /// Advances all due work, and returns the time until the next pass.
    fn reconcile(&self, jump_seconds: i64) -> DbResult<Duration> {
        if jump_seconds.abs() > 2 {
            // A clock jump does not count as time that an event has waited.
            self.store
                .execute("UPDATE events SET since = min(since + ?, ?)", &[&jump_seconds, &self.now()])?;
        }
        let began = self.now();
        self.queue_due()?;
        self.queue_events()?;
        let disk = self.platform.has_disk_space().then_some(()).ok_or(EngineError::DiskFull);
        if self.track_problem("disk", disk).is_some() {
            self.start_queued()?;
        }
        let due = self.store.value("SELECT min(due) FROM tasks WHERE due > ?", &[&began])?;
        let until_due =
            due.map_or(RECONCILE_INTERVAL_MAX, |due| Time::from_unix_seconds(due).since(self.platform.now()));
        let has_events = self.store.number("SELECT count(*) FROM events", &[])? > 0;
        Ok(until_due.min(if has_events { Duration::from_secs(1) } else { RECONCILE_INTERVAL_MAX }))
    }

    fn desired_workers(&self) -> DbResult<BTreeSet<Worker>> {
        let mut watches: BTreeMap<WatchTarget, Vec<String>> =
            self.testkube.borrow().targets().map(|target| (target.clone(), Vec::new())).collect_map();
        let mut upgrades = Vec::new();
        for trigger in self.triggers.borrow().values().filter(|trigger| !trigger.is_installation()) {
            watches.entry(trigger.target.clone()).or_default().push(trigger.key.clone());
            if trigger.is_upgrade() && self.listed.borrow().contains_key(&trigger.target) {
                upgrades.push(trigger.key.clone());
            }
        }
        let mut desired_workers: BTreeSet<Worker> =
            watches.into_iter().map(|(target, keys)| Worker::Watch(target, keys)).collect();
        desired_workers.extend((!upgrades.is_empty()).then_some(Worker::Versions(upgrades)));
        let probed = self
            .store
            .rows::<(i64, String)>("SELECT id, trigger FROM events WHERE waits_for = 'probes'", &[])?;
        desired_workers.extend(probed.into_iter().map(|(id, trigger)| Worker::Probes(id, trigger)));
        desired_workers.extend(self.running()?.iter().map(|run| Worker::Run(run.id)));
        desired_workers.extend((0..self.config.receivers.len()).map(Worker::Delivery));
        Ok(desired_workers)
    }

    fn work(self: &Rc<Self>, worker: &Worker) -> Option<LocalBoxFuture<'static, ()>> {
        let triggers = |keys: &[String]| keys.iter().filter_map(|key| Some(self.trigger(key)?.1)).collect();
        let engine = self.clone();
        Some(match worker {
            Worker::Watch(target, keys) => Box::pin(engine.watch_forever(target.clone(), keys.clone())),
            Worker::Versions(keys) => Box::pin(engine.poll_versions(triggers(keys))),
            Worker::Probes(id, key) => Box::pin(engine.probe(*id, self.trigger(key)?.1)),
            Worker::Run(id) => {
                let run = self.running().ok()?.into_iter().find(|run| run.id == *id)?;
                let task = self.task(&run.task)?;
                Box::pin(engine.execute(run, task))
            }
            Worker::Delivery(at) => Box::pin(engine.deliver(*at)),
        })
    }

    fn reload_tasks(&self) -> DbResult<()> {
        let theirs = self.testkube_tasks();
        let tasks = self.config.tasks.iter().chain(&theirs);
        let triggers = tasks.clone().flat_map(|task| &task.triggers);
        self.triggers.replace(triggers.map(|trigger| (trigger.key.clone(), trigger.clone())).collect());
        self.tasks.replace(tasks.clone().map(|task| (task.name.clone(), task.clone())).collect());
        tasks.into_iter().try_for_each(|task| self.plan(task))?;

        for trigger in self.triggers.borrow().values().filter(|trigger| trigger.is_installation()) {
            self.observe_installation(trigger)?;
        }

        self.drop_undeliverable()?;
        self.adopt_findings()?;
        self.remove_others()
    }

    /// Returns whether a task may come back: its object is not listed yet, or its workflow is missing.
    fn is_temporarily_missing(&self, task: &str) -> bool {
        self.testkube.borrow().may_be_unlisted(task) || self.problems.borrow().contains_key(task)
    }

    /// Removes the state of deleted tasks and triggers. Their history is kept for a while, in case the wrong
    /// file was given.
    fn remove_others(&self) -> DbResult<()> {
        let store = &self.store;
        let now = self.now();
        let is_gone = |key: &str| {
            self.trigger(key).is_none()
                && !self.is_temporarily_missing(key.split(' ').next().unwrap_or_default())
        };
        let sql = "SELECT trigger FROM triggers UNION SELECT DISTINCT trigger FROM records UNION SELECT trigger FROM events";
        for (key,) in store.rows::<(String,)>(sql, &[])?.iter().filter(|(key,)| is_gone(key)) {
            for (task,) in
                store.rows::<(String,)>("DELETE FROM events WHERE trigger = ? RETURNING task", &[key])?
            {
                self.skip(&task, SkipReason::Removed, 1)?;
            }
            store.execute("DELETE FROM records WHERE trigger = ?", &[key])?;
            store.execute("DELETE FROM triggers WHERE trigger = ?", &[key])?;
        }
        for (name,) in store.rows::<(String,)>("SELECT task FROM tasks WHERE removed IS NULL", &[])? {
            if self.task(&name).is_none() && !self.is_temporarily_missing(&name) {
                let sql = "UPDATE runs SET state = 'stopped', summary = 'the task was removed', ended = ? WHERE task = ? AND ended IS NULL";
                self.skip(&name, SkipReason::Removed, store.execute(sql, &[&now, &name])?)?;
                store.execute("UPDATE tasks SET removed = ?, due = NULL WHERE task = ?", &[&now, &name])?;
            }
        }
        let sql = "DELETE FROM tasks WHERE removed < ? RETURNING task";
        for (name,) in store.rows::<(String,)>(sql, &[&(now - REMOVED_SECONDS_MAX)])? {
            for (id,) in store.rows::<(i64,)>("DELETE FROM runs WHERE task = ? RETURNING id", &[&name])? {
                self.platform.delete_run_files(id);
            }
            store.execute("DELETE FROM checks WHERE task = ?", &[&name])?;
            store.execute("DELETE FROM durations WHERE task = ?", &[&name])?;
            store.execute("DELETE FROM findings WHERE task = ?", &[&name])?;
            store.execute("DELETE FROM counters WHERE owner = ? AND name != 'notifications'", &[&name])?;
        }
        Ok(())
    }

    pub(crate) fn now(&self) -> i64 {
        self.platform.now().unix_seconds()
    }

    pub(crate) fn task(&self, name: &str) -> Option<Rc<Task>> {
        self.tasks.borrow().get(name).cloned()
    }

    pub(crate) fn trigger(&self, key: &str) -> Option<(Rc<Task>, Rc<Trigger>)> {
        let trigger = self.triggers.borrow().get(key)?.clone();
        Some((self.task(&trigger.task)?, trigger))
    }

    /// Records whether a component works, for the web UI and the metrics, and logs each change.
    pub(crate) fn track_problem<T>(&self, component: &str, result: Result<T, impl Display>) -> Option<T> {
        let mut problems = self.problems.borrow_mut();
        match &result {
            Ok(_) => {
                if problems.remove(component).is_some() {
                    tracing::info!(component, "{}", self.log_line(format!("{component}: recovered")));
                }
            }
            Err(error) => {
                let error = error.to_string();
                if problems.insert(component.to_owned(), error.clone()).as_ref() != Some(&error) {
                    tracing::warn!(component, error, "{}", self.log_line(format!("{component}: {error}")));
                }
            }
        }
        result.ok()
    }

    pub(crate) fn log_line(&self, message: impl Display) -> String {
        log_line(self.platform.now(), message)
    }

    /// Runs one transaction, and returns whether it was committed.
    pub(crate) fn write(&self, write: &mut dyn FnMut() -> DbResult<()>) -> bool {
        match self.store.transaction(write) {
            // An empty transaction also succeeds on a full disk, so it does not clear the problem.
            Ok(false) => true,
            written => self.track_problem(DATABASE, written.map_err(EngineError::Database)).is_some(),
        }
    }

    /// Retries a transaction until it is committed.
    pub(crate) async fn write_with_retry(&self, write: &mut dyn FnMut() -> DbResult<()>) {
        while !self.write(write) {
            sleep(WRITE_RETRY_INTERVAL).await;
        }
    }
}
