//! The lifecycle of runs. A task has at most one active run and one queued run.

use crate::engine::Engine;
use crate::history::{self, History};
use crate::incident::{cluster_flags, decision};
use crate::platform::RunSpec;
use crate::runner::RunError;
use crate::store::{DbResult, row};
use crate::task::{Concurrency, Task};
use crate::trends::{DAY_SECONDS, DAYS_MAX};
use crate::trigger::digest;
use report::{Draft, Problem, ProblemKind, Report, Source};
use std::rc::Rc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The reason why a scheduled time or an event got no run of its own. The lowercase name is a metric label.
#[derive(Clone, Copy, Debug)]
pub(crate) enum SkipReason {
    /// The server was down.
    Missed,
    /// A run was already queued, or a newer event for the object came.
    Merged,
    /// A task with `concurrency: forbid` was running. An upgrade event waits instead.
    Busy,
    /// The trigger's conditions or probes did not pass in time.
    Timeout,
    /// The trigger had too many pending events.
    Overflow,
    /// The task or trigger was removed.
    Removed,
}

pub(crate) struct RunRequest<'a> {
    pub cause: &'a str,
    pub variables: &'a str,
    pub upgrade_began: Option<i64>,
    /// Whether nothing but rollouts has asked for the run.
    pub is_for_rollouts: bool,
}

row! {
    Run {
        id: i64,
        task: String,
        command: String,
        cause: String,
        variables: String,
        upgrade_began: Option<i64>,
        is_for_rollouts: bool,
        state: String,
        queued: i64,
        started: Option<i64>,
        ended: Option<i64>,
        summary: String,
        changes: i64,
    }
}

impl Engine {
    pub(crate) fn skip(&self, task: &str, reason: SkipReason, count: usize) -> DbResult<()> {
        self.store.count("skips", task, &format!("{reason:?}").to_lowercase(), count)
    }

    /// Queues a run or counts a skip. Returns false if the request must wait, because the queued run is for
    /// another object or because it is for an upgrade, which is never dropped.
    pub(crate) fn queue(&self, task: &Task, request: &RunRequest<'_>) -> DbResult<bool> {
        let store = &self.store;
        let name = &task.name;
        let RunRequest { mut cause, variables, mut upgrade_began, mut is_for_rollouts } = *request;
        let open = store.rows::<Run>("SELECT * FROM runs WHERE task = ? AND ended IS NULL", &[name])?;
        let replaces = task.concurrency == Concurrency::Replace;
        if task.concurrency == Concurrency::Forbid && !open.is_empty() {
            return if upgrade_began.is_some() {
                Ok(false)
            } else {
                self.skip(name, SkipReason::Busy, 1).map(|()| true)
            };
        }
        if let Some(running) = open.iter().find(|run| replaces && run.state == "running") {
            self.stop(running.id, "replaced by a newer run")?;
            is_for_rollouts &= running.is_for_rollouts;
            if running.upgrade_began.is_some() {
                (cause, upgrade_began) = (&running.cause, running.upgrade_began);
            }
        }
        match open.iter().find(|run| run.state == "queued") {
            None => {
                let sql = "INSERT INTO runs (task, command, cause, variables, upgrade_began, is_for_rollouts, state, queued)
                           VALUES (?, ?, ?, ?, ?, ?, 'queued', ?)";
                store.execute(
                    sql,
                    &[
                        name,
                        &task.command[0],
                        &cause,
                        &variables,
                        &upgrade_began,
                        &is_for_rollouts,
                        &self.now(),
                    ],
                )?;
            }
            Some(queued) if queued.variables != variables && !replaces => return Ok(false),
            Some(queued) => {
                // Later events do not replace an upgrade as the cause.
                let sql = "UPDATE runs SET cause = ?, variables = ?, upgrade_began = ? WHERE id = ? AND upgrade_began IS NULL";
                store.execute(sql, &[&cause, &variables, &upgrade_began, &queued.id])?;

                let sql = "UPDATE runs SET is_for_rollouts = is_for_rollouts AND ? WHERE id = ?";
                store.execute(sql, &[&is_for_rollouts, &queued.id])?;
                self.skip(name, SkipReason::Merged, 1)?;
            }
        }
        Ok(true)
    }

    pub(crate) fn stop(&self, id: i64, reason: &str) -> DbResult<()> {
        let sql = "UPDATE runs SET state = 'stopping', summary = ? WHERE id = ? AND state = 'running'";
        self.store.execute(sql, &[&reason, &id]).map(drop)
    }

    pub(crate) fn running(&self) -> DbResult<Vec<Run>> {
        self.store.rows("SELECT * FROM runs WHERE state IN ('running', 'stopping') ORDER BY id", &[])
    }

    /// Starts the oldest queued runs, up to the `parallel` limit.
    pub(crate) fn start_queued(&self) -> DbResult<()> {
        let running = self.running()?;
        let room = self
            .config
            .parallel
            .saturating_sub(running.iter().filter(|run| self.task(&run.task).is_some()).count());
        if room == 0 {
            return Ok(());
        }
        let queued = self
            .store
            .rows::<(i64, String)>("SELECT id, task FROM runs WHERE state = 'queued' ORDER BY id", &[])?;
        let is_free = |task: &str| self.task(task).is_some() && running.iter().all(|run| run.task != task);
        for (id, _) in queued.iter().filter(|(_, task)| is_free(task)).take(room) {
            self.store
                .execute("UPDATE runs SET state = 'running', started = ? WHERE id = ?", &[&self.now(), id])?;
        }
        Ok(())
    }

    /// Executes a run and stores its result.
    pub(crate) async fn execute(self: Rc<Self>, run: Run, task: Rc<Task>) {
        let message = format!("run {} of task {} started: {}", run.id, run.task, run.cause);
        tracing::info!(run = run.id, task = run.task, cause = run.cause, "{}", self.log_line(message));
        let stop = Box::pin(self.clone().stop_signal(run.id, task.timeout));
        let result = match task.command_with(&run.variables) {
            Ok(command) => {
                let spec = RunSpec {
                    id: run.id,
                    series: digest(&format!("{}\n{}\n{}", task.name, cluster_flags(&command), run.variables)),
                    // Without a schedule, the other calls would never be probed again.
                    probes_only_changes: run.is_for_rollouts && task.cron.is_some(),
                    command,
                    workflows: task.workflows.clone(),
                    kill_on_low_memory: task.kill_on_low_memory,
                    stop,
                };
                self.platform.run(spec).await
            }
            Err(error) => Err(error),
        };
        let has_report = result.is_ok();
        let report = result.unwrap_or_else(|error| {
            let mut draft = Draft::new(&run.command, Source::default());
            draft.problems.push(Problem::new(ProblemKind::CouldNotLook, error.to_string()));
            draft.conclude()
        });
        let mut state = "";
        self.write_with_retry(&mut || self.end(&run, &task, &report, has_report).map(|ended| state = ended))
            .await;
        let message = self.log_line(format!(
            "run {} of task {} finished: {state}: {}",
            run.id,
            run.task,
            summary(&report)
        ));
        if state == "error" {
            tracing::warn!(run = run.id, task = run.task, state, "{message}");
        } else {
            tracing::info!(run = run.id, task = run.task, state, "{message}");
        }
    }

    async fn stop_signal(self: Rc<Self>, id: i64, timeout: Duration) -> RunError {
        let began = Instant::now();
        while began.elapsed() < timeout {
            if let Ok(Some(reason)) =
                self.store.value("SELECT summary FROM runs WHERE id = ? AND state != 'running'", &[&id])
            {
                return RunError::Stopped { reason };
            }
            sleep(Duration::from_secs(1)).await;
        }
        RunError::Timeout { timeout }
    }

    /// Stores the result of a run, and returns its final state.
    fn end(&self, run: &Run, task: &Task, report: &Report, has_report: bool) -> DbResult<&'static str> {
        let store = &self.store;
        let now = self.now();
        let code = report.verdict.exit_code;
        let before = store.value::<String>("SELECT state FROM runs WHERE id = ?", &[&run.id])?;
        let state = match before.as_deref() {
            // The task was removed.
            None | Some("stopped") => return Ok("stopped"),
            Some("stopping") if !has_report => "stopped",
            _ => state_of(report),
        };
        let code = (state != "stopped").then_some(code);
        let changes = if code.is_some() { self.record_results(run, task, report)? } else { 0 };
        let sql =
            "UPDATE runs SET state = ?, ended = ?, exit_code = ?, summary = ?, changes = ? WHERE id = ?";
        store.execute(sql, &[&state, &now, &code, &summary(report), &(changes as i64), &run.id])?;
        let sql = "UPDATE tasks SET succeeded = ?1, first_succeeded = ifnull(first_succeeded, ?1) WHERE task = ? AND ? <= 1";
        store.execute(sql, &[&now, &run.task, &code])?;
        store.count("runs", &run.task, state, 1)?;
        self.prune(&run.task)?;
        Ok(state)
    }

    /// Stores a run's findings, incidents and notifications, and returns the number of changes.
    fn record_results(&self, run: &Run, task: &Task, report: &Report) -> DbResult<usize> {
        let scope = &task.scope(&run.variables);
        let mut checks = history::checks_of(report);
        if let Some(check) = decision::check(task, report) {
            checks.insert(check.name.clone(), check);
        }
        let history = History { store: &self.store, run, scope, report, now: self.now(), checks };

        let findings = history::update(&history)?;
        let incidents = self.update_incidents(&history, task, &findings)?;
        self.notify(run, report, &incidents)?;

        // A notification links to its run, which is kept longer if it has changes.
        Ok(findings.len().max(incidents.len()))
    }

    /// Deletes history by its age. A task's last result and its open findings stay, because they are its current state.
    pub(crate) fn expire(&self) -> DbResult<()> {
        let store = &self.store;
        let now = self.now();
        if let Some(oldest) = self.config.keep_days.map(|days| now - days * DAY_SECONDS) {
            let sql = "DELETE FROM runs WHERE ended < ?
                       AND id NOT IN (SELECT max(id) FROM runs WHERE exit_code NOT NULL GROUP BY task) RETURNING id";
            for (id,) in store.rows::<(i64,)>(sql, &[&oldest])? {
                self.platform.delete_run_files(id);
            }
            let sql = "DELETE FROM findings WHERE gone < ? AND id NOT IN (SELECT finding FROM sightings)";
            store.execute(sql, &[&oldest])?;
            store.execute("DELETE FROM timeline WHERE time < ? AND NOT is_upgrade", &[&oldest])?;
        }
        store.execute("DELETE FROM durations WHERE day <= ?", &[&(now / DAY_SECONDS - DAYS_MAX)])?;
        self.expire_incidents()
    }

    /// Keeps a task's latest runs, and the same number of runs that changed a finding or followed an upgrade.
    fn prune(&self, task: &str) -> DbResult<()> {
        let sql = "DELETE FROM runs WHERE task = ?1 AND ended NOT NULL
                   AND id NOT IN (SELECT id FROM runs WHERE task = ?1 AND ended NOT NULL ORDER BY id DESC LIMIT ?2)
                   AND id NOT IN (SELECT id FROM runs WHERE task = ?1 AND (changes OR upgrade_began) ORDER BY id DESC LIMIT ?2)
                   RETURNING id";
        // Deleting the files first frees space for the commit on a full disk.
        for (id,) in self.store.rows::<(i64,)>(sql, &[&task, &self.config.keep])? {
            self.platform.delete_run_files(id);
        }
        Ok(())
    }
}

/// Returns the state of a run that ended with this report.
pub(crate) fn state_of(report: &Report) -> &'static str {
    match report.verdict.exit_code {
        0 if report.verdict.counts.warnings > 0 => "warn",
        0 => "pass",
        1 => "fail",
        _ if report.is_too_new_to_tell() => "warn",
        _ => "error",
    }
}

/// Returns the report's last line, or the errors of a run that could not check everything, and the decision.
fn summary(report: &Report) -> String {
    let verdict = &report.verdict;
    let result = if verdict.exit_code <= 1 || verdict.reasons.is_empty() {
        verdict.words.clone()
    } else {
        history::truncated(&verdict.reasons.join("; "), 300)
    };

    match report.decision_words() {
        Some(decision) => format!("{result}. Decision: {decision}"),
        None => result,
    }
}
