//! Why no load can be derived from some files. No message quotes their contents, which can include credentials.

use std::path::PathBuf;

const SCRAPE_AGAIN: &str = "save it again with `kubectl get --raw /metrics`";

#[derive(Debug, thiserror::Error)]
pub enum ObservedError {
    #[error("cannot read {path}: {source}")]
    Io { path: PathBuf, source: std::io::Error },
    #[error("{path} has a line or a JSON document of more than {} MiB; save an audit log with one event per line", bytes_max >> 20)]
    TooLong { path: PathBuf, bytes_max: u64 },
    #[error("{path} has more than {count_max} {what}; use a shorter part of it")]
    TooMany { path: PathBuf, what: &'static str, count_max: usize },
    #[error(
        "{path} is neither an audit log (audit.k8s.io events in JSON) nor a scrape of an API server, which has the \
         metric apiserver_request_total"
    )]
    Unrecognized { path: PathBuf },
    #[error("{path}:{line}: the sample is truncated or invalid; {SCRAPE_AGAIN}")]
    InvalidSample { path: PathBuf, line: usize },
    #[error("{path}:{line}: the series occurs twice; save each scrape in its own file")]
    RepeatedSample { path: PathBuf, line: usize },
    #[error("{path} lacks the metric {name}, so it is truncated or filtered; {SCRAPE_AGAIN}")]
    MissingMetric { path: PathBuf, name: &'static str },
    #[error("rates need two scrapes of /metrics; save another one a few minutes later, and name both files")]
    OneScrape,
    #[error(
        "no two scrapes are from the same process (see process_start_time_seconds): the API server restarted between \
         them, or a load balancer chose different servers; save a few more scrapes, and name all of them"
    )]
    DifferentProcesses,
    #[error(
        "{name} is lower in {later} than in {earlier}, so the scrapes are from different API servers or its counters \
         were reset; save two new scrapes"
    )]
    CounterReset { earlier: PathBuf, later: PathBuf, name: &'static str },
    #[error("the files cover {seconds:.1}s, which is too short to measure rates; record a few minutes")]
    TooShort { seconds: f64 },
    #[error(
        "{path}: {damaged} of {lines} lines are not audit events (audit.k8s.io/v1, in JSON), first line {first}"
    )]
    DamagedLog { path: PathBuf, damaged: usize, lines: usize, first: usize },
    #[error("{path}:{line}: the JSON document is truncated, or is not an audit Event or EventList")]
    DamagedDocument { path: PathBuf, line: usize },
    #[error("the files record no request other than watches")]
    NoRequests,
}
