//! Durations in text for people. For text that is parsed again, use [`object::GoDuration`].

use object::GoDuration;
use std::time::Duration;

/// Formats a duration in the largest unit that it fills twice: `90 seconds`, `4 minutes`, `25 days`.
pub fn approximate(duration: Duration) -> String {
    in_one_unit(duration, 2)
}

/// Formats a duration in the largest unit that it fills: `1 minute`, `25 days`.
pub fn largest_unit(duration: Duration) -> String {
    in_one_unit(duration, 1)
}

fn in_one_unit(duration: Duration, count_min: u64) -> String {
    let seconds = duration.as_secs();
    let mut units = [(86_400, "day"), (3_600, "hour"), (60, "minute")].into_iter();
    let (size, unit) = units.find(|(size, _)| seconds / size >= count_min).unwrap_or((1, "second"));
    crate::count_of(seconds / size, unit)
}

/// Formats whole seconds exactly: `45 s`, `2 min`, `2 min 5 s`.
pub fn minutes_and_seconds(duration: Duration) -> String {
    match (duration.as_secs() / 60, duration.as_secs() % 60) {
        (0, seconds) => format!("{seconds} s"),
        (minutes, 0) => format!("{minutes} min"),
        (minutes, seconds) => format!("{minutes} min {seconds} s"),
    }
}

/// Formats an upper bound: `119 s`, `3 min`.
pub fn rounded_up(duration: Duration) -> String {
    match duration.as_secs() {
        seconds @ 0..120 => format!("{seconds} s"),
        seconds => format!("{} min", seconds.div_ceil(60)),
    }
}

/// Formats a long duration, rounded up to minutes: `45 min`, `2 h`, `26 h 5 min`.
pub fn hours_and_minutes(duration: Duration) -> String {
    let minutes = duration.as_secs().div_ceil(60);
    match (minutes / 60, minutes % 60) {
        (0, minutes) => format!("{minutes} min"),
        (hours, 0) => format!("{hours} h"),
        (hours, minutes) => format!("{hours} h {minutes} min"),
    }
}

/// Formats a latency: `12.5 ms`.
pub fn milliseconds(duration: Duration) -> String {
    format!("{:.1} ms", duration.as_secs_f64() * 1000.0)
}

/// Formats a moment of a simulation as Go does, truncated to milliseconds: `1m2.5s`.
pub fn timestamp(duration: Duration) -> String {
    GoDuration::from_nanos(duration.as_millis() as i64 * 1_000_000).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn units_change_at_their_boundaries() {
        let all = |seconds| {
            [approximate, largest_unit, minutes_and_seconds, rounded_up]
                .map(|of| of(Duration::from_secs(seconds)))
        };
        assert_eq!(all(1), ["1 second", "1 second", "1 s", "1 s"]);
        assert_eq!(all(119), ["119 seconds", "1 minute", "1 min 59 s", "119 s"]);
        assert_eq!(all(121), ["2 minutes", "2 minutes", "2 min 1 s", "3 min"]);
        assert_eq!(all(172_799)[..2], ["47 hours", "1 day"]);

        let long = [1, 3541, 93_900].map(|seconds| hours_and_minutes(Duration::from_secs(seconds)));
        assert_eq!(long, ["1 min", "1 h", "26 h 5 min"]);
    }
}
