//! Determines when the input was exported.

use super::ParsedObject;
use crate::NowFrom;
use crate::parallel::map_chunks;
use object::Time;
use std::time::Duration;
use view::{latest_time, newest_time};

/// How far the clock of the exporting machine may lag behind the cluster's.
const CLOCK_SKEW_MAX: Duration = Duration::from_mins(1);

/// When an export tool ran.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ExportPeriod {
    start: Time,
    end: Time,
}

impl ExportPeriod {
    /// Parses the `timestamp` file of a must-gather, to which each collector appends a line when it starts and
    /// ends (`logTimestamp` in openshift/oc, `pkg/cli/admin/mustgather`).
    pub(crate) fn parse(file: &[u8]) -> Option<Self> {
        let times = std::str::from_utf8(file).ok()?.lines().filter_map(parse_go_time);
        times.map(|time| Self { start: time, end: time }).reduce(Self::union)
    }

    fn union(self, other: Self) -> Self {
        Self { start: self.start.min(other.start), end: self.end.max(other.end) }
    }
}

/// Parses `2026-03-10 11:00:00.25 +0100 CET m=+0.3` to the second.
fn parse_go_time(line: &str) -> Option<Time> {
    let mut words = line.split_whitespace();
    let date = words.next()?;
    let clock = words.next()?.split('.').next()?;
    let (hours, minutes) = words.next()?.split_at_checked("+01".len())?;

    Time::parse(&format!("{date}T{clock}{hours}:{minutes}")).ok()
}

/// Returns the earliest and the latest time at which the objects can have been read, and the evidence for it.
pub(super) fn estimate(objects: &mut [ParsedObject], periods: &[ExportPeriod]) -> (Time, Time, NowFrom) {
    let newest = map_chunks(objects, |part| newest_time(part.iter().map(|given| &given.object)));
    let Some(newest) = newest.into_iter().flatten().max() else {
        let now = host::clock::now();
        return (now, now, NowFrom::Clock);
    };
    let by_renewals = latest_time(objects.iter().map(|given| &given.object), newest);

    // Newer objects come from another export. Renewals are more precise if copying the logs took long.
    let period = periods.iter().copied().reduce(ExportPeriod::union).filter(|period| {
        newest <= period.end + CLOCK_SKEW_MAX && by_renewals.is_none_or(|latest| period.end <= latest)
    });

    match (period, by_renewals) {
        (Some(period), _) => (period.start.max(newest), period.end.max(newest), NowFrom::MustGather),
        (None, Some(latest)) => (newest, latest, NowFrom::Renewals),
        (None, None) => (newest, host::clock::now(), NowFrom::Objects),
    }
}
