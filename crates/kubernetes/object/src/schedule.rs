//! Cron schedules, with the syntax, error messages and arithmetic of upstream's library
//! (`github.com/robfig/cron/v3`).
//!
//! Times are local to the schedule's time zone. At a daylight saving transition, a skipped time does not fire
//! and a repeated time fires twice.

use crate::zone::SECONDS_PER_DAY;
use crate::{DurationError, GoDuration, Time, Zone};
use std::time::Duration;

/// Set in a field that begins with a star.
const STAR: u64 = 1 << 63;
/// How many years ahead to search for the next run.
const YEARS_MAX: i64 = 5;

/// A cron field: its minimum, its maximum, and the names of its values.
type Field = (u32, u32, &'static [&'static str]);

const MONTHS: [&str; 12] =
    ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];
const DAYS: [&str; 7] = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"];

/// Minutes, hours, days of the month, months and days of the week.
const FIELDS: [Field; 5] = [(0, 59, &[]), (0, 23, &[]), (1, 31, &[]), (1, 12, &MONTHS), (0, 6, &DAYS)];

/// Predefined schedules and their five-field equivalents.
const DESCRIPTORS: [(&str, &str); 7] = [
    ("@yearly", "0 0 1 1 *"),
    ("@annually", "0 0 1 1 *"),
    ("@monthly", "0 0 1 * *"),
    ("@weekly", "0 0 * * 0"),
    ("@daily", "0 0 * * *"),
    ("@midnight", "0 0 * * *"),
    ("@hourly", "0 * * * *"),
];

/// An invalid cron schedule. The messages are upstream's.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ScheduleError {
    /// Nothing follows the `TZ=` prefix.
    #[error("invalid schedule format: runtime error: slice bounds out of range [:-1]")]
    OnlyTimeZone,
    #[error("provided bad location {0}: unknown time zone {0}")]
    UnknownTimeZone(String),
    #[error("failed to parse duration {schedule}: {source}")]
    InvalidInterval { schedule: String, source: DurationError },
    #[error("unrecognized descriptor: {0}")]
    UnknownDescriptor(String),
    #[error("expected exactly 5 fields, found {count}: [{fields}]")]
    FieldCount { count: usize, fields: String },
    #[error("too many hyphens: {0}")]
    TooManyHyphens(String),
    #[error("too many slashes: {0}")]
    TooManySlashes(String),
    #[error("beginning of range ({start}) below minimum ({min}): {range}")]
    BelowMinimum { start: u32, min: u32, range: String },
    #[error("end of range ({end}) above maximum ({max}): {range}")]
    AboveMaximum { end: u32, max: u32, range: String },
    #[error("beginning of range ({start}) beyond end of range ({end}): {range}")]
    ReversedRange { start: u32, end: u32, range: String },
    #[error("step of range should be a positive number: {0}")]
    ZeroStep(String),
    #[error("failed to parse int from {0}: strconv.Atoi: parsing {0:?}: invalid syntax")]
    InvalidNumber(String),
    #[error("failed to parse int from {0}: strconv.Atoi: parsing {0:?}: value out of range")]
    NumberOverflow(String),
    #[error("negative number ({number}) not allowed: {text}")]
    NegativeNumber { number: i64, text: String },
}

/// The schedule of a CronJob.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Schedule(Rule);

#[derive(Clone, Debug, PartialEq, Eq)]
enum Rule {
    /// The five fields as bit sets, and their time zone.
    Fields([u64; 5], Zone),
    /// A fixed interval.
    Every(Duration),
}

impl Schedule {
    /// Parses a schedule.
    pub fn parse(text: &str) -> Result<Self, ScheduleError> {
        let mut text = text;
        let mut zone = Zone::UTC;
        if text.starts_with("TZ=") || text.starts_with("CRON_TZ=") {
            // Upstream's library panics on a slice here, and its caller recovers.
            let (name, rest) = text.split_once(' ').ok_or(ScheduleError::OnlyTimeZone)?;
            let name = name.split_once('=').map_or("", |(_, name)| name);
            let unknown = || ScheduleError::UnknownTimeZone(name.to_owned());
            zone = Zone::named(name).ok_or_else(unknown)?;
            text = rest.trim();
        }
        if let Some(interval) = text.strip_prefix("@every ") {
            let interval = GoDuration::parse(interval);
            let interval = interval
                .map_err(|source| ScheduleError::InvalidInterval { schedule: text.to_owned(), source })?;
            return Ok(Self(Rule::Every(Duration::from_secs(interval.to_std().as_secs().max(1)))));
        }
        if text.starts_with('@') {
            let known = DESCRIPTORS.into_iter().find(|(name, _)| *name == text);
            (_, text) = known.ok_or_else(|| ScheduleError::UnknownDescriptor(text.to_owned()))?;
        }
        let texts: Vec<&str> = text.split_whitespace().collect();
        if texts.len() != FIELDS.len() {
            return Err(ScheduleError::FieldCount { count: texts.len(), fields: texts.join(" ") });
        }
        let mut fields = [0; 5];
        for ((bits, text), field) in fields.iter_mut().zip(texts).zip(FIELDS) {
            for one in text.split(',').filter(|range| !range.is_empty()) {
                *bits |= range(one, field)?;
            }
        }
        Ok(Self(Rule::Fields(fields, zone)))
    }

    /// Returns the first scheduled time after `time`, or `None` if there is none within five years.
    pub fn next(&self, time: Time) -> Option<Time> {
        self.find(time, false)
    }

    /// Like [`Self::next`], but handles daylight saving like cron(8): a schedule with explicit hours fires
    /// once for a repeated time, and late for a skipped time.
    pub fn next_once(&self, time: Time) -> Option<Time> {
        self.find(time, true)
    }

    fn find(&self, time: Time, is_once: bool) -> Option<Time> {
        let whole = time.truncated_to_second();
        let ([minute, hour, dom, month, dow], zone) = match &self.0 {
            Rule::Every(interval) => return Some(whole + *interval),
            Rule::Fields(fields, zone) => (*fields, zone),
        };

        let from = whole + Duration::from_secs(1);
        let first_day = zone.day_of(from);
        let last_year = date_of(first_day).year + YEARS_MAX;

        for day in first_day.. {
            let date = date_of(day);
            if date.year > last_year {
                return None;
            }
            if !falls_on([dom, month, dow], &date, day) {
                continue;
            }

            let clock = (0..24)
                .filter(|h| hour >> h & 1 == 1)
                .flat_map(|h| (0..60).filter(|m| minute >> m & 1 == 1).map(move |m| (h, m)));

            let midnight = day * SECONDS_PER_DAY;
            // Different offsets before and after the day mean that a transition is near.
            let [before, after] = [-1, 2]
                .map(|days| zone.offset_seconds(Time::from_unix_seconds(midnight + days * SECONDS_PER_DAY)));
            let at_old_offset = |(h, m): (i8, i8)| {
                Time::from_unix_seconds(midnight + i64::from(h) * 3_600 + i64::from(m) * 60 - before)
            };
            let is_ahead = |due: &Time| *due >= from;

            // At a daylight saving transition, the earliest local time may not be the earliest instant.
            let due = if before == after {
                clock.map(at_old_offset).find(is_ahead)
            } else if is_once && hour & STAR == 0 {
                clock
                    .map(|(h, m)| zone.moments_of(day, h, m).next().unwrap_or(at_old_offset((h, m))))
                    .filter(is_ahead)
                    .min()
            } else {
                clock.flat_map(|(h, m)| zone.moments_of(day, h, m)).filter(is_ahead).min()
            };
            if let Some(due) = due {
                return Some(due);
            }
        }
        None
    }
}

/// Returns whether a day matches the day-of-month, month and day-of-week fields.
fn falls_on([dom, month, dow]: [u64; 3], date: &Date, day: i64) -> bool {
    // Day 0 was a Thursday.
    let weekday = (day + 4).rem_euclid(7);
    let by_month = dom >> date.day & 1 == 1;
    let by_week = dow >> weekday & 1 == 1;
    // If both day fields are restricted, either may match. If one is a star, both must match.
    let by_day = if (dom | dow) & STAR != 0 { by_month && by_week } else { by_month || by_week };
    month >> date.month & 1 == 1 && by_day
}

/// Parses `*`, `?`, a number, a name or a range, with an optional step.
fn range(text: &str, (min, max, names): Field) -> Result<u64, ScheduleError> {
    let steps: Vec<&str> = text.split('/').collect();
    let bounds: Vec<&str> = steps[0].split('-').collect();
    let is_star = matches!(bounds[0], "*" | "?");
    let (start, mut end) = match bounds[..] {
        _ if is_star => (min, max),
        [only] => {
            let number = number(only, min, names)?;
            (number, number)
        }
        [first, last] => (number(first, min, names)?, number(last, min, names)?),
        _ => {
            number(bounds[0], min, names)?;
            return Err(ScheduleError::TooManyHyphens(text.to_owned()));
        }
    };

    let step = match steps[..] {
        [_] => 1,
        [_, step] => {
            if bounds.len() == 1 {
                // "N/step" means from N to the maximum.
                end = max;
            }
            number(step, 0, &[])?
        }
        _ => return Err(ScheduleError::TooManySlashes(text.to_owned())),
    };

    if start < min {
        return Err(ScheduleError::BelowMinimum { start, min, range: text.to_owned() });
    }
    if end > max {
        return Err(ScheduleError::AboveMaximum { end, max, range: text.to_owned() });
    }
    if start > end {
        return Err(ScheduleError::ReversedRange { start, end, range: text.to_owned() });
    }
    if step == 0 {
        return Err(ScheduleError::ZeroStep(text.to_owned()));
    }

    let bits = (start..=end).step_by(step as usize).fold(0, |bits, at| bits | 1 << at);
    Ok(if is_star && step == 1 { bits | STAR } else { bits })
}

fn number(text: &str, first: u32, names: &[&str]) -> Result<u32, ScheduleError> {
    if let Some(index) = names.iter().position(|name| text.eq_ignore_ascii_case(name)) {
        return Ok(first + u32::try_from(index).unwrap_or(0));
    }
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
    if digits.is_empty() || !digits.bytes().all(|b| b.is_ascii_digit()) {
        return Err(ScheduleError::InvalidNumber(text.to_owned()));
    }
    match text.parse::<i64>() {
        Ok(number) if number < 0 => Err(ScheduleError::NegativeNumber { number, text: text.to_owned() }),
        Ok(number) => Ok(u32::try_from(number).unwrap_or(u32::MAX)),
        Err(_) => Err(ScheduleError::NumberOverflow(text.to_owned())),
    }
}

struct Date {
    year: i64,
    month: i64,
    day: i64,
}

/// Converts days since 1970 to a date, using 400-year eras that start on 1 March.
fn date_of(day: i64) -> Date {
    let shifted = day + 719_468;
    let era = shifted.div_euclid(146_097);
    let of_era = shifted.rem_euclid(146_097);
    let year_of_era = (of_era - of_era / 1_460 + of_era / 36_524 - of_era / 146_096) / 365;
    let of_year = of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    let from_march = (5 * of_year + 2) / 153;
    let month = if from_march < 10 { from_march + 3 } else { from_march - 9 };
    let year = year_of_era + era * 400 + i64::from(month <= 2);
    Date { year, month, day: of_year - (153 * from_march + 2) / 5 + 1 }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(schedule: &str, after: &str, expected: &[&str]) {
        let schedule = Schedule::parse(schedule).expect(schedule);
        let mut time = Time::parse(after).expect("a time");
        for expected in expected {
            time = schedule.next(time).expect("it is due some time");
            assert_eq!(time.rfc3339(), *expected, "{schedule:?}");
        }
    }

    #[test]
    fn next_time_follows_the_cron_fields() {
        check("* * * * *", "2026-02-28T23:58:30.5Z", &["2026-02-28T23:59:00Z", "2026-03-01T00:00:00Z"]);
        check("*/15 3 * * *", "2026-05-05T03:40:00Z", &["2026-05-05T03:45:00Z", "2026-05-06T03:00:00Z"]);
        check("0 12 29 2 *", "2026-01-01T00:00:00Z", &["2028-02-29T12:00:00Z", "2032-02-29T12:00:00Z"]);
        check("30 6-16/4 * * 1-5", "2026-11-20T15:00:00Z", &["2026-11-23T06:30:00Z", "2026-11-23T10:30:00Z"]);
        check("0 0 13 * fri", "2026-11-01T00:00:00Z", &["2026-11-06T00:00:00Z", "2026-11-13T00:00:00Z"]);
        check("0 0 */2 * fri", "2026-11-01T00:00:00Z", &["2026-11-03T00:00:00Z", "2026-11-05T00:00:00Z"]);
        check("5/20 0 1 JAN *", "2026-01-01T00:30:00Z", &["2026-01-01T00:45:00Z", "2027-01-01T00:05:00Z"]);
        check("@weekly", "2026-11-20T00:00:00Z", &["2026-11-22T00:00:00Z", "2026-11-29T00:00:00Z"]);
        check("@every 90m", "2026-11-20T00:00:00.7Z", &["2026-11-20T01:30:00Z"]);
        check("TZ=Etc/UTC 0 0 * * *", "2026-12-31T00:00:00Z", &["2027-01-01T00:00:00Z"]);
    }

    #[test]
    fn daylight_saving_skips_or_repeats_a_time() {
        let berlin = "CRON_TZ=Europe/Berlin 30 2 * * *";
        check(berlin, "2026-03-28T02:00:00Z", &["2026-03-30T00:30:00Z", "2026-03-31T00:30:00Z"]);
        check(berlin, "2026-10-24T12:00:00Z", &["2026-10-25T00:30:00Z", "2026-10-25T01:30:00Z"]);
        check("TZ=Europe/Berlin */20 * * * *", "2026-10-25T00:45:00Z", &["2026-10-25T01:00:00Z"]);
        check("TZ=Asia/Kolkata 0 0 * * *", "2026-11-20T00:00:00Z", &["2026-11-20T18:30:00Z"]);
    }

    #[test]
    fn impossible_schedules_have_no_next_time() {
        let never = Schedule::parse("59 23 31 2 *").expect("it is well formed");
        assert_eq!(never.next(Time::from_unix_seconds(0)), None);
    }

    #[test]
    fn schedules_are_read_as_cron_reads_them() {
        for (schedule, expected) in [
            ("*/5 0-6,12 1 JAN MON-fri", None),
            ("@every 1h30m", None),
            ("TZ=Europe/Berlin 0 3 * * *", None),
            ("60 * * * *", Some("end of range (60) above maximum (59): 60")),
            ("* * 0 * *", Some("beginning of range (0) below minimum (1): 0")),
            ("5-1 * * * *", Some("beginning of range (5) beyond end of range (1): 5-1")),
            ("*/0 * * * *", Some("step of range should be a positive number: */0")),
            ("1-2-3 * * * *", Some("too many hyphens: 1-2-3")),
            ("*/2/3 * * * *", Some("too many slashes: */2/3")),
            ("*/-1 * * * *", Some("negative number (-1) not allowed: -1")),
            ("never", Some("expected exactly 5 fields, found 1: [never]")),
            ("@often", Some("unrecognized descriptor: @often")),
            ("x * * * *", Some("failed to parse int from x: strconv.Atoi: parsing \"x\": invalid syntax")),
            ("TZ=0", Some("invalid schedule format: runtime error: slice bounds out of range [:-1]")),
            ("TZ=Mars/Base 0 0 * * *", Some("provided bad location Mars/Base: unknown time zone Mars/Base")),
        ] {
            assert_eq!(
                Schedule::parse(schedule).err().map(|error| error.to_string()).as_deref(),
                expected,
                "{schedule:?}"
            );
        }
    }
}
