//! Errors in a caller's log that contradict a probe of its call.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use object::{ObjectExt, Time};
use report::ObjectRef;
use view::View;
use view::logs::LogName;

use super::level::Level;
use super::{lines, patterns};
use crate::container::containers;
use crate::workload;

/// A call is failing if this many lines within [`WINDOW`] say so, and the last one is within [`PAUSE_MAX`].
const ERRORS_MIN: usize = 2;
const WINDOW: Duration = Duration::from_mins(10);
const PAUSE_MAX: Duration = Duration::from_mins(1);

/// The errors with which each kind of server refuses a client. They need not name the server.
const REFUSALS: [(&str, &[&str]); 4] = [
    (
        "postgres",
        &[
            "in a read-only transaction",
            "no schema has been selected",
            "password authentication failed",
            "permission denied for ",
            "permission denied to set role",
            "pg_hba.conf",
            "server does not support ssl",
            "ssl is not enabled on the server",
        ],
    ),
    (
        "mysql",
        &[
            "access denied for user",
            "command denied to user",
            "insecure transport",
            "read-only option",
            "unknown database",
        ],
    ),
    (
        "redis",
        &[
            "against a read only replica",
            "db index is out of range",
            "noauth ",
            "noperm ",
            "has no permissions to",
            "wrongpass",
        ],
    ),
    ("amqp", &["access_refused", "not_allowed - "]),
];

/// Returns one log for each container of some workloads, that of its oldest running instance.
pub fn logs_of_callers(view: &View, callers: &BTreeSet<ObjectRef>) -> BTreeMap<LogName, ObjectRef> {
    let mut oldest: BTreeMap<(ObjectRef, &str), (Time, LogName)> = BTreeMap::new();

    for pod in view.list("pods").filter(|pod| pod.is_ready() && !pod.is_deleting()) {
        let workload = workload::of_pod(view, pod);
        if !callers.contains(&workload) {
            continue;
        }

        for container in containers(pod) {
            let Some(started) = container.running_since() else { continue };

            let key = (workload.clone(), container.name);
            if oldest.get(&key).is_none_or(|(known, _)| started < *known) {
                oldest.insert(key, (started, LogName::of(pod, container.name, false)));
            }
        }
    }
    oldest.into_iter().map(|((workload, _), (_, log))| (log, workload)).collect()
}

/// Returns whether a log has current errors about a server, whose URL has the form `SCHEME://HOST:PORT`.
pub fn has_call_errors(log: &str, url: &str, now: Time) -> bool {
    let Some((scheme, address)) = url.split_once("://") else { return false };
    let Some((host, port)) = address.rsplit_once(':') else { return false };
    let refusals = REFUSALS.iter().find(|(kind, _)| scheme.starts_with(kind));

    let mut times: Vec<Time> = Vec::new();
    for line in lines::parse(log, now) {
        let text = line.text.to_ascii_lowercase();
        let is_refusal =
            refusals.is_some_and(|(_, phrases)| phrases.iter().any(|phrase| text.contains(phrase)));

        let mut words =
            line.text.split(|letter: char| !letter.is_ascii_alphanumeric() && !"-._".contains(letter));
        let names_server = words.any(|word| [host, port].contains(&word.trim_end_matches('.')));
        let is_error = || Level::of(line.text) >= Level::Error || patterns::find(&text).is_some();

        if is_refusal || names_server && is_error() {
            times.extend(line.time.filter(|time| now.since(*time) <= WINDOW));
        }
    }

    times.len() >= ERRORS_MIN && times.last().is_some_and(|last| now.since(*last) <= PAUSE_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_current_errors_about_the_same_server_contradict_a_probe() {
        for (line, now, expected) in [
            ("ERROR permission denied for table orders", 30, true),
            ("dial tcp 10.96.0.7:5432: connection refused", 30, true),
            ("dial tcp 10.96.0.7:5432: connection refused", 200, false),
            ("dial tcp 10.96.0.8:4317: connection refused", 30, false),
            ("ERROR DB index is out of range", 30, false),
            ("ERROR the server at db wants something else", 30, true),
            ("connected to db:5432", 30, false),
        ] {
            let log = format!("1970-01-01T00:00:10Z {line}\n1970-01-01T00:00:20Z {line}\n");
            assert_eq!(
                has_call_errors(&log, "postgres://db:5432", Time::from_unix_seconds(now)),
                expected,
                "{line}"
            );
        }
    }
}
