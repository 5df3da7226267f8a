//! Human-readable ages and durations.

use object::{Time, Value};

const MINUTE: i64 = 60;
const HOUR: i64 = 60 * MINUTE;
const DAY: i64 = 24 * HOUR;
const YEAR: i64 = 365 * DAY;

/// Formats seconds with two or three significant figures: `37s`, `5m`, `2d3h`.
///
/// Upstream: `HumanDuration` in `k8s.io/apimachinery/pkg/util/duration/duration.go`, which tolerates one
/// second of clock skew.
pub fn human_duration(seconds: i64) -> String {
    let with_rest = |unit: i64, name: char, rest: i64, rest_name: char| {
        let whole = seconds / unit;
        let rest = seconds % unit / rest;
        if rest == 0 { format!("{whole}{name}") } else { format!("{whole}{name}{rest}{rest_name}") }
    };
    match seconds {
        ..-1 => "<invalid>".to_owned(),
        -1 => "0s".to_owned(),
        _ if seconds < 2 * MINUTE => format!("{seconds}s"),
        _ if seconds < 10 * MINUTE => with_rest(MINUTE, 'm', 1, 's'),
        _ if seconds < 3 * HOUR => format!("{}m", seconds / MINUTE),
        _ if seconds < 8 * HOUR => with_rest(HOUR, 'h', MINUTE, 'm'),
        _ if seconds < 2 * DAY => format!("{}h", seconds / HOUR),
        _ if seconds < 8 * DAY => with_rest(DAY, 'd', HOUR, 'h'),
        _ if seconds < 2 * YEAR => format!("{}d", seconds / DAY),
        _ if seconds < 8 * YEAR => with_rest(YEAR, 'y', DAY, 'd'),
        _ => format!("{}y", seconds / YEAR),
    }
}

/// Formats the time from `earlier` to `later`, in whole seconds.
pub(crate) fn between(earlier: Time, later: Time) -> String {
    let nanos = i128::from(later.unix_seconds() - earlier.unix_seconds()) * 1_000_000_000
        + i128::from(later.subsec_nanos())
        - i128::from(earlier.subsec_nanos());
    human_duration((nanos / 1_000_000_000) as i64)
}

/// Formats the time since a timestamp, or `<unknown>` if it is absent.
pub(crate) fn since(time: &Value, now: Time) -> String {
    time.as_time().map_or_else(|| "<unknown>".to_owned(), |time| between(time, now))
}

/// Formats the time since `creationTimestamp`.
pub(crate) fn age(object: &Value, now: Time) -> String {
    since(&object["metadata"]["creationTimestamp"], now)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_keep_two_or_three_significant_digits() {
        for (seconds, expected) in [
            (-2, "<invalid>"),
            (-1, "0s"),
            (0, "0s"),
            (119, "119s"),
            (120, "2m"),
            (599, "9m59s"),
            (600, "10m"),
            (3 * HOUR - 1, "179m"),
            (3 * HOUR, "3h"),
            (8 * HOUR - 1, "7h59m"),
            (8 * HOUR, "8h"),
            (2 * DAY - 1, "47h"),
            (2 * DAY, "2d"),
            (8 * DAY - 1, "7d23h"),
            (8 * DAY, "8d"),
            (2 * YEAR - 1, "729d"),
            (2 * YEAR, "2y"),
            (8 * YEAR - 1, "7y364d"),
            (8 * YEAR, "8y"),
        ] {
            assert_eq!(human_duration(seconds), expected, "{seconds} seconds");
        }
    }

    #[test]
    fn a_fraction_of_a_second_is_dropped_towards_zero() {
        let at = |seconds: i64, nanos: i64| Time::from_nanos(seconds * 1_000_000_000 + nanos);
        assert_eq!(between(at(10, 900_000_000), at(15, 0)), "4s");
        assert_eq!(between(at(15, 0), at(13, 500_000_000)), "0s");
        assert_eq!(between(at(15, 0), at(13, 0)), "<invalid>");
        assert_eq!(since(&Value::Null, at(0, 0)), "<unknown>");
    }
}
