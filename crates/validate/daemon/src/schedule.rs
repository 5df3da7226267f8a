//! Cron schedules. The next due time of each is stored, and advances in the transaction that queues its run.

use crate::engine::Engine;
use crate::queue::{RunRequest, SkipReason};
use crate::store::DbResult;
use crate::task::{Notify, Task};
use crate::trigger::digest;
use document::{Fields, Read};
use object::{GoDuration, Schedule, Time, Value, Zone};

/// A due time that is older than this counts as missed.
const LATE_SECONDS_MAX: i64 = 300;

/// If the clock goes back by more than this, the new time is trusted; after a smaller step, nothing runs
/// twice. cron(8) does the same. An `@every` interval always restarts.
const BACK_SECONDS_MAX: i64 = 3 * 3_600;

/// Missed times are counted exactly up to this number, and extrapolated beyond it.
const COUNTED_MAX: i64 = 1_000;

/// The reason why a schedule is invalid.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ScheduleError {
    #[error("unknown time zone {name:?}; expected a name such as Europe/Berlin")]
    UnknownZone { name: String },
    #[error("the prefix `TZ=` is not allowed in the schedule; set the field `timeZone` instead")]
    InlineZone,
    #[error("the interval of a schedule must be at least 1s")]
    IntervalTooShort,
    #[error("{0}; expected a schedule such as \"30 2 * * *\" or \"@every 10m\"")]
    Syntax(#[source] Box<dyn std::error::Error>),
    #[error("the schedule {schedule:?} would never run, because it matches no date")]
    NeverDue { schedule: String },
}

/// A task's schedule.
#[derive(Debug)]
pub(crate) struct Cron {
    /// The schedule and its zone, for display.
    pub text: String,
    pub zone: Zone,
    /// Whether one catch-up run replaces missed times.
    pub runs_missed: bool,
    times: Schedule,
}

impl Cron {
    pub(crate) fn new(schedule: &str, zone_name: &str, runs_missed: bool) -> Result<Self, ScheduleError> {
        let zone = Zone::named(zone_name).filter(|_| zone_name != "Local");
        let zone = zone.ok_or_else(|| ScheduleError::UnknownZone { name: zone_name.to_owned() })?;
        if schedule.contains("TZ=") {
            return Err(ScheduleError::InlineZone);
        }
        let schedule = schedule.trim();
        let interval = schedule.strip_prefix("@every ").and_then(|interval| GoDuration::parse(interval).ok());
        if interval.is_some_and(|interval| interval.to_std().as_secs() == 0) {
            return Err(ScheduleError::IntervalTooShort);
        }
        let times = Schedule::parse(&format!("TZ={zone_name} {schedule}"))
            .map_err(|error| ScheduleError::Syntax(error.into()))?;
        times
            .next_once(Time::UNIX_EPOCH)
            .ok_or_else(|| ScheduleError::NeverDue { schedule: schedule.to_owned() })?;
        let text = if schedule.starts_with("@every") {
            schedule.to_owned()
        } else {
            format!("{schedule} ({zone_name})")
        };
        Ok(Self { text, zone, runs_missed, times })
    }

    /// Reads a task's `schedule`, `timeZone` and `missed` fields.
    pub(crate) fn read(fields: &mut Fields<'_>) -> Read<Option<Self>> {
        let zone = fields.get("timeZone");
        let missed = fields.get("missed");
        let Some(schedule) = fields.get("schedule") else {
            return zone
                .or(missed)
                .map_or(Ok(None), |node| Err(node.error("this field requires the field schedule")));
        };
        let runs_missed = missed.map_or(Ok(true), |node| node.word(&[("run", true), ("skip", false)]))?;
        let zone_name = zone.as_ref().map_or(Ok("UTC"), |node| node.text())?;
        let wrong = zone.as_ref().filter(|_| Zone::named(zone_name).is_none()).unwrap_or(&schedule);
        Self::new(schedule.text()?, zone_name, runs_missed)
            .map(Some)
            .map_err(|error| wrong.error(error.to_string()))
    }

    pub(crate) fn after(&self, time: i64) -> Option<i64> {
        self.times.next_once(Time::from_unix_seconds(time)).map(Time::unix_seconds)
    }

    /// Returns the first due time of a new schedule. An interval is due immediately.
    pub(crate) fn first(&self, now: i64) -> Option<i64> {
        if self.text.starts_with("@every") { Some(now) } else { self.after(now) }
    }

    /// Returns the last due time from `due` to `now`, and the number of earlier ones.
    fn last(&self, due: i64, now: i64) -> (i64, i64) {
        let mut last = due;
        let mut before = 0;
        while let Some(next) = self.after(last).filter(|next| *next <= now) {
            (last, before) = (next, before + 1);
            let span = last - due;
            if before == COUNTED_MAX
                && let Some(near) = self.after(now - span).filter(|near| (last..=now).contains(near))
            {
                (last, before) = (near, before + (near - last) * COUNTED_MAX / span);
            }
        }
        (last, before)
    }
}

impl Engine {
    /// Stores a task that is new or whose schedule has changed.
    pub(crate) fn plan(&self, task: &Task) -> DbResult<()> {
        let now = self.now();
        let cron = task.cron.as_ref();
        let sql = "INSERT INTO tasks (task, schedule, due, planned, added) VALUES (?1, ?2, ?3, ?4, ?4)
                   ON CONFLICT DO UPDATE SET schedule = ?2, due = ?3, planned = ?4, added = ?4, removed = NULL
                   WHERE schedule != ?2 OR removed";
        let mut text = cron.map_or(String::new(), |cron| cron.text.clone());
        let first = cron.and_then(|cron| cron.first(now));
        if text.starts_with("@every") {
            // Changing the command restarts an interval.
            text += &format!(" {}", digest(&task.command.join("\0")));
        }
        self.store.execute(sql, &[&task.name, &text, &first, &now])?;

        let sql = "UPDATE tasks SET is_alerting = ?1 WHERE task = ?2 AND is_alerting != ?1";
        self.store.execute(sql, &[&(task.notify == Notify::Incidents), &task.name]).map(drop)
    }

    /// Queues the runs that are due.
    pub(crate) fn queue_due(&self) -> DbResult<()> {
        let now = self.now();
        let sql = "SELECT task, due FROM tasks WHERE due <= ?1 OR due NOT NULL AND planned > ?1 + iif(schedule LIKE '@every%', 0, ?2)
                   ORDER BY due, task";
        for (name, due) in self.store.rows::<(String, i64)>(sql, &[&now, &BACK_SECONDS_MAX])? {
            let Some(task) = self.task(&name) else { continue };
            let Some(cron) = &task.cron else { continue };
            let next = if due <= now { self.queue_last(&task, cron, due, now)? } else { cron.after(now) };
            let sql = "UPDATE tasks SET due = ?, planned = ?2, added = min(added, ?2), succeeded = min(succeeded, ?2) WHERE task = ?";
            self.store.execute(sql, &[&next, &now, &name])?;
        }
        Ok(())
    }

    /// Queues a run for the latest due time, counts earlier ones as missed, and returns the next.
    fn queue_last(&self, task: &Task, cron: &Cron, due: i64, now: i64) -> DbResult<Option<i64>> {
        let (last, before) = cron.last(due, now);
        let is_run = cron.runs_missed || now - last <= LATE_SECONDS_MAX;
        self.skip(&task.name, SkipReason::Missed, before as usize + usize::from(!is_run))?;
        let cause = format!("scheduled for {}", cron.zone.rfc3339(Time::from_unix_seconds(last)));
        let request = RunRequest {
            cause: &cause,
            variables: &task.variables_of(&Value::Null),
            upgrade_began: None,
            is_for_rollouts: false,
        };
        if is_run && !self.queue(task, &request)? {
            self.skip(&task.name, SkipReason::Busy, 1)?;
        }
        Ok(cron.after(last))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_nightly_task_runs_once_across_a_daylight_saving_change() {
        let cron = Cron::new("30 2 * * *", "Europe/Berlin", true).unwrap();
        for (from, expected) in [
            ("2026-03-28T12:00:00Z", ["2026-03-29T03:30:00+02:00", "2026-03-30T02:30:00+02:00"]),
            ("2026-10-24T12:00:00Z", ["2026-10-25T02:30:00+02:00", "2026-10-26T02:30:00+01:00"]),
        ] {
            let first = cron.after(Time::parse(from).unwrap().unix_seconds()).unwrap();
            let times = [first, cron.after(first).unwrap()];
            assert_eq!(times.map(|time| cron.zone.rfc3339(Time::from_unix_seconds(time))), expected);
        }
        let hourly = Cron::new("0 * * * *", "Europe/Berlin", true).unwrap();
        let midnight = Time::parse("2026-10-25T00:00:00+02:00").unwrap().unix_seconds();
        assert_eq!(hourly.last(midnight, midnight + 25 * 3_600).1, 25);
    }

    #[test]
    fn ten_years_of_missed_minutes_are_counted() {
        let minutes = 10 * 365 * 1_440;
        assert_eq!(
            Cron::new("* * * * *", "UTC", true).unwrap().last(0, minutes * 60 + 7),
            (minutes * 60, minutes)
        );
    }
}
