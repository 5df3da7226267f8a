//! IANA time zones. The database is built in, so results do not depend on the host.

use crate::Time;
use jiff::Timestamp;
use jiff::civil::{Date, Time as Clock};
use jiff::tz::{AmbiguousOffset, TimeZone, TimeZoneDatabase};
use jiff::{Span, ToSpan};

pub(crate) const SECONDS_PER_DAY: i64 = 86_400;
const EPOCH: Date = Date::constant(1970, 1, 1);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Zone(TimeZone);

impl Zone {
    pub const UTC: Self = Self(TimeZone::UTC);

    /// Looks up a zone by name. `""` is UTC, as in Go's `time.LoadLocation`. `Local` is UTC too, as on
    /// control plane nodes.
    pub fn named(name: &str) -> Option<Self> {
        if matches!(name, "" | "UTC" | "Local") {
            return Some(Self::UTC);
        }
        // Go looks zones up by file name, which is case-sensitive.
        let found = TimeZoneDatabase::bundled().get(name).ok();
        found.filter(|zone| zone.iana_name() == Some(name)).map(Self)
    }

    /// Returns the zone's offset from UTC at a given time, in seconds.
    pub fn offset_seconds(&self, time: Time) -> i64 {
        let moment = Timestamp::from_second(time.unix_seconds());
        moment.map_or(0, |moment| i64::from(self.0.to_offset(moment).seconds()))
    }

    /// Returns the local date at a given time, in days since 1970-01-01.
    pub fn day_of(&self, time: Time) -> i64 {
        (time.unix_seconds() + self.offset_seconds(time)).div_euclid(SECONDS_PER_DAY)
    }

    /// Returns the instants of a local time on a day since 1970-01-01. There is usually one. A daylight
    /// saving transition can skip the time (none) or repeat it (two).
    pub fn moments_of(&self, day: i64, hour: i8, minute: i8) -> impl Iterator<Item = Time> {
        let shown = day * SECONDS_PER_DAY + i64::from(hour) * 3_600 + i64::from(minute) * 60;
        let span: Option<Span> = i32::try_from(day).ok().map(|day| day.days());
        let date = span.and_then(|span| EPOCH.checked_add(span).ok());
        let clock = Clock::new(hour, minute, 0, 0).ok();
        let offsets = date
            .zip(clock)
            .map(|(date, clock)| self.0.to_ambiguous_timestamp(date.to_datetime(clock)).offset());
        let (first, second) = match offsets {
            Some(AmbiguousOffset::Unambiguous { offset }) => (Some(offset), None),
            Some(AmbiguousOffset::Fold { before, after }) => (Some(before), Some(after)),
            Some(AmbiguousOffset::Gap { .. }) | None => (None, None),
        };
        let moment =
            move |offset: jiff::tz::Offset| Time::from_unix_seconds(shown - i64::from(offset.seconds()));
        first.into_iter().chain(second).map(moment)
    }

    /// Formats a time as RFC 3339 with the zone's offset (`Z` for zero), to the second.
    pub fn rfc3339(&self, time: Time) -> String {
        let offset = self.offset_seconds(time);
        if offset == 0 {
            return time.rfc3339();
        }
        let local = Time::from_unix_seconds(time.unix_seconds() + offset).rfc3339();
        let sign = if offset < 0 { '-' } else { '+' };
        let minutes = offset.abs() / 60;
        format!("{}{sign}{:02}:{:02}", local.trim_end_matches('Z'), minutes / 60, minutes % 60)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(zone: &str, (day, hour, minute): (&str, i8, i8), expected: &[&str]) {
        let zone = Zone::named(zone).expect("it is in the database");
        let midnight = Time::parse(&format!("{day}T00:00:00Z")).expect("a day");
        let day = midnight.unix_seconds() / SECONDS_PER_DAY;
        let found: Vec<Time> = zone.moments_of(day, hour, minute).collect();
        let written: Vec<String> = found.iter().map(|time| zone.rfc3339(*time)).collect();
        assert_eq!(written, expected);
        assert!(found.iter().all(|time| zone.day_of(*time) == day));
    }

    #[test]
    fn local_times_can_be_unique_skipped_or_repeated() {
        check("", ("2026-11-20", 9, 30), &["2026-11-20T09:30:00Z"]);
        check("Asia/Kolkata", ("2026-11-20", 0, 15), &["2026-11-20T00:15:00+05:30"]);
        check("America/New_York", ("2026-07-01", 23, 0), &["2026-07-01T23:00:00-04:00"]);
        check("Europe/London", ("2026-12-01", 8, 0), &["2026-12-01T08:00:00Z"]);
        check("Europe/Berlin", ("2026-03-29", 2, 30), &[]);
        check(
            "Europe/Berlin",
            ("2026-10-25", 2, 30),
            &["2026-10-25T02:30:00+02:00", "2026-10-25T02:30:00+01:00"],
        );
    }

    #[test]
    fn unknown_zones_are_rejected() {
        for name in ["Mars/Base", "0", "+05:30"] {
            assert_eq!(Zone::named(name), None, "{name}");
        }
    }
}
