//! Words for people: times and counts.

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
