//! Formats counts for reports.

/// Formats a count such as `2 workloads restarted`.
pub(crate) fn workloads(count: usize, what: &str) -> String {
    match count {
        0 => format!("no workload {what}"),
        1 => format!("1 workload {what}"),
        count => format!("{count} workloads {what}"),
    }
}

pub(crate) fn objects(count: usize) -> String {
    if count == 1 { "1 object".to_owned() } else { format!("{count} objects") }
}
