//! Words for people: times and counts.

use std::time::Duration;

/// Says how long something took: `40 s`, `12 min`.
pub(crate) fn minutes(duration: Duration) -> String {
    match duration.as_secs() {
        seconds @ 0..=119 => format!("{seconds} s"),
        seconds => format!("{} min", seconds.div_ceil(60)),
    }
}

/// Says how many workloads something happened to.
pub(crate) fn workloads(count: usize, what: &str) -> String {
    match count {
        0 => format!("no workload {what}"),
        1 => format!("1 workload {what}"),
        count => format!("{count} workloads {what}"),
    }
}

/// Counts objects.
pub(crate) fn objects(count: usize) -> String {
    if count == 1 { "1 object".to_owned() } else { format!("{count} objects") }
}
