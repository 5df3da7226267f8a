//! Decides when one task's results start, change and end an incident.
//!
//! The two thresholds mean what they do in Prometheus's alerting rules, and are likewise evaluated only when a run
//! ends: <https://prometheus.io/docs/prometheus/latest/configuration/alerting_rules/>.

use crate::store::{DbResult, Store, row};
use crate::task::Task;
use document::{Fields, Node, Read};
use report::Code;
use rules::codes;
use rusqlite::ToSql;
use rusqlite::types::{Assign, FromSql, FromSqlError, FromSqlResult, ValueRef};
use std::time::Duration;

/// A task that runs less often is not delayed by default, because its next run may be hours away or never come.
const FREQUENT_SECONDS_MAX: i64 = 15 * 60;
/// Most failures begin as a warning, and have become a failure by then.
const WARNING_FOR_SECONDS: i64 = 5 * 60;
const KEEP_SECONDS: i64 = 10 * 60;

/// A replaced pod gets these findings again only after up to 15 minutes, and no note reveals that grace period.
const SLOW_CODES: [Code; 3] = [codes::POD_NOT_READY, codes::POD_STUCK_CREATING, codes::WORKLOAD_UNAVAILABLE];
const SLOW_KEEP_SECONDS: i64 = 20 * 60;

/// How bad the state of an object is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Level {
    Healthy,
    Warn,
    Error,
    /// A failure that breaks nothing yet, such as drift. It may be open for weeks, and must not hide an outage.
    Risk,
    Fail,
}

impl Level {
    /// Returns the severity that users see.
    pub(crate) fn severity(self) -> &'static str {
        match self {
            Self::Healthy => "pass",
            Self::Warn => "warn",
            Self::Error => "error",
            Self::Risk | Self::Fail => "fail",
        }
    }
}

impl ToSql for Level {
    fn to_sql(&self, parameter: Assign<'_>) -> DbResult<()> {
        (*self as i64).to_sql(parameter)
    }
}

impl FromSql for Level {
    fn column_result(value: ValueRef<'_>) -> FromSqlResult<Self> {
        let number = value.as_i64()?;
        let all = [Self::Healthy, Self::Warn, Self::Error, Self::Risk, Self::Fail];
        all.into_iter().find(|level| *level as i64 == number).ok_or(FromSqlError::OutOfRange(number))
    }
}

/// The fields `for` and `keepFiringFor` of a task, or of the whole tasks file.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Thresholds {
    pending_for: Option<Duration>,
    keep_firing_for: Option<Duration>,
}

impl Thresholds {
    pub(crate) fn read(fields: &mut Fields<'_>) -> Read<Self> {
        Ok(Self {
            pending_for: fields.maybe("for", Node::duration)?,
            keep_firing_for: fields.maybe("keepFiringFor", Node::duration)?,
        })
    }
}

/// The thresholds that apply to one task.
pub(super) struct Timing {
    thresholds: Thresholds,
    /// The time between its scheduled runs, if they are frequent.
    pub interval_seconds: Option<i64>,
}

impl Timing {
    pub(super) fn of(task: &Task, of_file: Thresholds, now: i64) -> Self {
        let interval = task.cron.as_ref().and_then(|cron| {
            let next = cron.after(now)?;
            Some(cron.after(next)? - next)
        });
        let interval_seconds = interval.filter(|seconds| *seconds <= FREQUENT_SECONDS_MAX);

        let shared = if interval_seconds.is_some() { of_file } else { Thresholds::default() };
        let thresholds = Thresholds {
            pending_for: task.thresholds.pending_for.or(shared.pending_for),
            keep_firing_for: task.thresholds.keep_firing_for.or(shared.keep_firing_for),
        };
        Self { thresholds, interval_seconds }
    }

    /// Returns how long a problem must last before it fires.
    pub(super) fn for_seconds(&self, level: Level) -> i64 {
        let is_delayed = level == Level::Warn && self.interval_seconds.is_some();
        let default = if is_delayed { WARNING_FOR_SECONDS } else { 0 };
        self.thresholds.pending_for.map_or(default, |duration| duration.as_secs() as i64)
    }

    /// Returns how long a problem with this code must be absent before it stops firing.
    pub(super) fn keep_seconds(&self, code: &str) -> i64 {
        let is_slow = Code::parse(code).is_some_and(|code| SLOW_CODES.contains(&code));
        let least = if is_slow { SLOW_KEEP_SECONDS } else { KEEP_SECONDS };

        // Two intervals are three healthy runs, so a server that fails every third request does not resolve.
        let default = self.interval_seconds.map_or(0, |interval| least.max(2 * interval));
        self.thresholds.keep_firing_for.map_or(default, |duration| duration.as_secs() as i64)
    }
}

row! {
    /// What one task has seen of an incident.
    ///
    /// `seen` is the level in the last run that could tell. `firing` is the level that receivers know, which follows
    /// `seen` once that has been worse or better for long enough. `finding` is the most important one at that level.
    /// `last_run_at` is missing until an adopted sighting has had a run.
    Sighting {
        incident: i64,
        task: String,
        scope: String,
        finding: i64,
        firing: Level,
        seen: Level,
        worse_since: Option<i64>,
        better_since: Option<i64>,
        healthy_since: Option<i64>,
        last_run_at: Option<i64>,
    }
}

/// The most important finding that a run has for an incident.
#[derive(Clone, Copy)]
pub(super) struct Seen {
    pub level: Level,
    pub finding: i64,
    /// Whether it is a symptom that has outlasted its cause.
    pub is_leftover: bool,
}

impl Sighting {
    pub(super) fn new(incident: i64, task: &str, scope: &str, seen: Seen) -> Self {
        Self {
            incident,
            task: task.to_owned(),
            scope: scope.to_owned(),
            finding: seen.finding,
            firing: Level::Healthy,
            seen: seen.level,
            worse_since: None,
            better_since: None,
            healthy_since: None,
            last_run_at: None,
        }
    }

    /// Returns the sightings of an incident, without those of removed tasks.
    pub(super) fn of_incident(store: &Store, incident: i64) -> DbResult<Vec<Self>> {
        let sql = "SELECT sightings.* FROM sightings JOIN shown_findings ON id = finding WHERE sightings.incident = ?";
        store.rows(sql, &[&incident])
    }

    /// Records a run that found the problem to be at least as bad as it is firing.
    pub(super) fn persist(&mut self, seen: Seen, for_seconds: i64, now: i64) {
        self.interrupt_recovery();
        self.seen = seen.level;

        // The resolution should name the cause, not the symptom that was the last to go.
        if !seen.is_leftover || seen.level > self.firing {
            self.finding = seen.finding;
        }

        let since = self.worse_since.unwrap_or(now);
        if now - since >= for_seconds {
            self.firing = seen.level;
        }
        self.worse_since = (seen.level > self.firing).then_some(since);
    }

    /// Records a run that found a milder problem, or none.
    pub(super) fn improve(&mut self, seen: Option<Seen>, keep_seconds: i64, now: i64) {
        self.seen = seen.map_or(Level::Healthy, |seen| seen.level);
        self.worse_since = None;
        self.better_since.get_or_insert(now);
        self.healthy_since = seen.is_none().then(|| self.healthy_since.unwrap_or(now));

        // A warning that outlasts the failure by a few runs delays the resolution, and gets no message of its own.
        let since = self.healthy_since.or(self.better_since).unwrap_or(now);
        if self.firing == Level::Healthy || now - since >= keep_seconds {
            self.firing = self.seen;
            self.finding = seen.map_or(self.finding, |seen| seen.finding);
            self.better_since = None;
        }
    }

    pub(super) fn interrupt_recovery(&mut self) {
        self.better_since = None;
        self.healthy_since = None;
    }

    pub(super) fn is_over(&self) -> bool {
        self.firing.max(self.seen) == Level::Healthy
    }

    pub(super) fn save(&self, store: &Store) -> DbResult<()> {
        let values = rusqlite::params![
            self.incident,
            self.task,
            self.scope,
            self.finding,
            self.firing,
            self.seen,
            self.worse_since,
            self.better_since,
            self.healthy_since,
            self.last_run_at,
        ];
        store.execute("REPLACE INTO sightings VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)", values).map(drop)
    }

    pub(super) fn delete(&self, store: &Store) -> DbResult<()> {
        for table in ["sightings", "known_problems"] {
            let sql = format!("DELETE FROM {table} WHERE incident = ? AND task = ? AND scope = ?");
            store.execute(&sql, &[&self.incident, &self.task, &self.scope])?;
        }
        Ok(())
    }
}
