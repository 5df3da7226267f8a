//! The ends of containers' logs, which a view has only on request.

use object::{ObjectExt, Value};
use std::collections::BTreeMap;

/// How many lines are kept from the end of a log.
pub const LINES_MAX: usize = 300;
/// How many bytes are kept from the end of a log.
pub const BYTES_MAX: usize = 256 << 10;

/// Names a log as the arguments of `kubectl logs` do.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogName {
    pub namespace: String,
    pub pod: String,
    pub container: String,
    /// Whether it is the log of the container's run before its last restart.
    pub is_previous: bool,
}

impl LogName {
    pub fn new(namespace: &str, pod: &str, container: &str, is_previous: bool) -> Self {
        Self {
            namespace: namespace.to_owned(),
            pod: pod.to_owned(),
            container: container.to_owned(),
            is_previous,
        }
    }

    pub fn of(pod: &Value, container: &str, is_previous: bool) -> Self {
        Self::new(pod.namespace(), pod.name(), container, is_previous)
    }
}

/// The end of each log, without redaction, or why it could not be read. A line may start with the kubelet's timestamp.
pub type Logs = BTreeMap<LogName, Result<String, String>>;

/// Returns the last lines of a log, within [`LINES_MAX`] and [`BYTES_MAX`].
pub fn tail(log: &str) -> &str {
    let mut length = 0;

    for line in log.split_inclusive('\n').rev().take(LINES_MAX) {
        if length + line.len() > BYTES_MAX {
            break;
        }
        length += line.len();
    }

    &log[log.len() - length..]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tail_has_only_whole_lines() {
        assert_eq!(tail(&"line\n".repeat(2 * LINES_MAX)).lines().count(), LINES_MAX);
        assert_eq!(tail(&format!("{}\nlast", "x".repeat(BYTES_MAX))), "last");
    }
}
