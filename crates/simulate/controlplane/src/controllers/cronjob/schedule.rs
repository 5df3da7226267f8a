//! Computes which scheduled time of a CronJob is due, and when to requeue
//! (`pkg/controller/cronjob/utils.go`).

use crate::constants::CRONJOB_SCHEDULE_DELTA;
use object::{ObjectExt, Schedule, Time, Value};
use std::time::Duration;

/// The maximum number of consecutive scheduled times to examine.
const STEPS_MAX: usize = 100_000;

/// The number of missed start times at which the v1 controller gave up (kubernetes#42649).
const MISSED_MAX: usize = 100;

/// A schedule is syntactically valid but never fires.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("time difference between two schedules is less than 1 second")]
pub(super) struct NeverDue;

/// The result of `mostRecentScheduleTime`.
struct RecentSchedule {
    /// The earliest time to consider.
    earliest: Time,
    /// The latest time that has passed.
    latest: Option<Time>,
    has_missed: bool,
}

fn most_recent(
    cronjob: &Value,
    (since, now): (Time, Time),
    schedule: &Schedule,
    with_deadline: bool,
) -> Result<RecentSchedule, NeverDue> {
    let parse_time = |value: &Value| Time::parse(value.str()).ok();
    let created = parse_time(&cronjob["metadata"]["creationTimestamp"]).unwrap_or(now);
    let mut earliest = parse_time(&cronjob["status"]["lastScheduleTime"]).unwrap_or(created);
    earliest = earliest.max(since);
    if let Some(seconds) = cronjob["spec"]["startingDeadlineSeconds"].as_i64().filter(|_| with_deadline) {
        earliest = earliest.max(now - Duration::from_secs(seconds.unsigned_abs()));
    }

    let first = schedule.next(earliest).ok_or(NeverDue)?;
    if now < first {
        return Ok(RecentSchedule { earliest, latest: None, has_missed: false });
    }

    let second = schedule.next(first).ok_or(NeverDue)?;
    if now < second {
        return Ok(RecentSchedule { earliest, latest: Some(first), has_missed: false });
    }

    // Both are whole seconds.
    let between_s = second.since(first).as_secs();
    if between_s < 1 {
        return Err(NeverDue);
    }

    // Irregular schedules are stepped through, starting one interval before the latest time that a regular
    // schedule would have.
    let intervals = now.since(first).as_secs() / between_s;
    let search_start = if intervals == 0 {
        first - Duration::from_secs(between_s)
    } else {
        first + Duration::from_secs((intervals - 1) * between_s)
    };

    let mut latest = None;
    let mut at = search_start;
    for _ in 0..STEPS_MAX {
        match schedule.next(at).filter(|next| *next <= now) {
            Some(next) => (latest, at) = (Some(next), next),
            None => break,
        }
    }

    Ok(RecentSchedule { earliest, latest, has_missed: true })
}

/// Returns the scheduled time that needs a Job; `None` if there is none or it is past the deadline. Times
/// before `since` belong to the original cluster and are ignored.
pub(super) fn due(
    cronjob: &Value,
    (since, now): (Time, Time),
    schedule: &Schedule,
) -> Result<Option<Time>, NeverDue> {
    Ok(most_recent(cronjob, (since, now), schedule, true)?.latest)
}

/// Returns whether more than [`MISSED_MAX`] scheduled times have passed without a Job.
pub(super) fn has_missed_too_many(cronjob: &Value, (since, now): (Time, Time), schedule: &Schedule) -> bool {
    let Ok(recent) = most_recent(cronjob, (since, now), schedule, true) else { return false };
    let mut times = std::iter::successors(schedule.next(recent.earliest), |at| schedule.next(*at));
    times.nth(MISSED_MAX).is_some_and(|at| at <= now)
}

/// Returns the time until the next run, plus a margin for clock skew.
pub(super) fn until_next(cronjob: &Value, (since, now): (Time, Time), schedule: &Schedule) -> Duration {
    let from = match most_recent(cronjob, (since, now), schedule, false) {
        Ok(RecentSchedule { latest: Some(latest), .. }) => latest,
        Ok(RecentSchedule { earliest, has_missed: false, .. }) => earliest,
        _ => now,
    };
    schedule.next(from).map_or(Duration::ZERO, |next| (next + CRONJOB_SCHEDULE_DELTA).since(now))
}

/// Returns the Job name for a scheduled time. It is deterministic, so a second create fails with
/// AlreadyExists.
pub(super) fn job_name(cronjob: &Value, scheduled: Time) -> String {
    format!("{}-{}", cronjob.name(), scheduled.unix_seconds() / 60)
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    fn check(schedule: &str, last: &str, deadline_s: Option<i64>, now: &str, expected: (&str, u64)) {
        let mut cronjob = value!({
            "metadata": {"name": "c", "creationTimestamp": "2026-01-01T00:00:10Z"}, "spec": {}, "status": {},
        });
        cronjob.set_or_omit(&["status", "lastScheduleTime"], last);
        if let Some(seconds) = deadline_s {
            cronjob.set(&["spec", "startingDeadlineSeconds"], seconds);
        }
        let schedule = Schedule::parse(schedule).expect("good");
        let now = Time::parse(now).expect("a time");
        let times = (Time::UNIX_EPOCH, now);
        let found = due(&cronjob, times, &schedule).expect("it makes sense");
        let found = (found.map_or(String::new(), Time::rfc3339), until_next(&cronjob, times, &schedule));
        assert_eq!(
            found,
            (expected.0.to_owned(), Duration::from_millis(expected.1)),
            "{schedule:?} at {now}"
        );
    }

    #[test]
    fn the_most_recent_schedule_is_due() {
        check("* * * * *", "", None, "2026-01-01T00:00:30Z", ("", 30_100));
        check("* * * * *", "", None, "2026-01-01T00:01:00Z", ("2026-01-01T00:01:00Z", 60_100));
        check(
            "* * * * *",
            "2026-01-01T00:01:00Z",
            None,
            "2026-01-01T00:05:30Z",
            ("2026-01-01T00:05:00Z", 30_100),
        );
        // Only 20 seconds count, in which nothing was due.
        check("* * * * *", "2026-01-01T00:01:00Z", Some(20), "2026-01-01T00:05:30Z", ("", 30_100));
        // Nights and weekends are irregular.
        check(
            "30 6-16/4 * * 1-5",
            "2026-01-02T06:30:00Z",
            None,
            "2026-01-06T07:00:00Z",
            ("2026-01-06T06:30:00Z", 12_600_100),
        );
    }

    #[test]
    fn a_schedule_that_never_fires_is_an_error() {
        let cronjob = value!({"metadata": {"creationTimestamp": "2026-01-01T00:00:10Z"}});
        let never = Schedule::parse("59 23 31 2 *").expect("well formed");
        let times = (Time::UNIX_EPOCH, Time::from_unix_seconds(1_790_000_000));
        assert_eq!(due(&cronjob, times, &never), Err(NeverDue));
    }

    #[test]
    fn schedules_missed_before_the_import_are_not_caught_up() {
        let cronjob = value!({"metadata": {"creationTimestamp": "2026-01-01T00:00:10Z"}});
        let daily = Schedule::parse("0 3 * * *").expect("well formed");
        let time = |text: &str| Time::parse(text).expect("a time");
        let since = time("2026-02-01T12:00:00Z");
        let check =
            |now: &str| due(&cronjob, (since, time(now)), &daily).expect("it makes sense").map(Time::rfc3339);
        assert_eq!(check("2026-02-01T12:00:01Z"), None);
        assert_eq!(check("2026-02-02T03:00:01Z").as_deref(), Some("2026-02-02T03:00:00Z"));
    }
}
