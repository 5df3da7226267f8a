//! Ranks emptyDir volumes by how likely they are to hold data that someone would miss.
//!
//! The API does not say what a volume holds, so names and mount paths serve as hints. They only affect the order
//! and the impact of a warning. A volume without a hint counts as possible data.

use object::Value;
use std::collections::BTreeSet;
use std::fmt;

/// Words for files that a new pod creates again, or does not need.
const SCRATCH_WORDS: &str = "tmp tmpfs tmpdir temp scratch cache run runtime pid lock shm sock socket log \
    cert certificate ca tls ssl pki token secret credential conf config configuration etc \
    bin binaries plugin script extracted generated textfile istio";

/// Words for stored data.
const DATA_WORDS: &str = "data datadir db database storage store upload backup queue";

/// Databases and brokers.
const DATABASE_WORDS: &str = "prometheus tsdb loki postgres postgresql pgdata mysql mariadb mongo mongodb \
    redis etcd elasticsearch opensearch cassandra clickhouse influxdb kafka zookeeper rabbitmq minio";

/// Words that mark a log as data.
const DURABLE_LOG_WORDS: &str = "wal commit raft transaction kafka";

/// What a volume probably holds. The most valuable is first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Contents {
    Database,
    Data,
    Unknown,
    Scratch,
}

/// An emptyDir volume of a pod. Volumes are ordered by their contents.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct EmptyDir {
    pub contents: Contents,
    name: String,
    mount_paths: Vec<String>,
}

impl EmptyDir {
    pub(super) fn all_of(pod: &Value) -> BTreeSet<Self> {
        let spec = &pod["spec"];
        let volumes = spec["volumes"].items().iter().filter(|volume| !volume["emptyDir"].is_null());
        volumes.map(|volume| Self::new(spec, volume)).collect()
    }

    fn new(spec: &Value, volume: &Value) -> Self {
        let name = volume["name"].str();
        let mut all_paths = BTreeSet::new();
        let mut written_paths = BTreeSet::new();

        for list in ["containers", "initContainers"] {
            for container in spec[list].items() {
                let keeps_running = list == "containers" || container["restartPolicy"] == "Always";
                for mount in container["volumeMounts"].items().iter().filter(|mount| mount["name"] == name) {
                    all_paths.insert(mount["mountPath"].str());
                    if keeps_running && !mount["readOnly"].bool() {
                        written_paths.insert(mount["mountPath"].str());
                    }
                }
            }
        }

        // What only init containers write, they write again in the next pod.
        let is_rebuilt = written_paths.is_empty() && !all_paths.is_empty();
        let contents = if is_rebuilt || volume["emptyDir"]["medium"] == "Memory" {
            Contents::Scratch
        } else {
            let by_path = written_paths.iter().map(|path| Contents::guess(name, path)).min();
            by_path.unwrap_or_else(|| Contents::guess(name, ""))
        };

        Self {
            contents,
            name: name.to_owned(),
            mount_paths: all_paths.into_iter().map(str::to_owned).collect(),
        }
    }
}

impl fmt::Display for EmptyDir {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.mount_paths.as_slice() {
            [] => out.write_str(&self.name),
            paths => write!(out, "{} at {}", self.name, paths.join(" and ")),
        }
    }
}

impl Contents {
    fn guess(name: &str, path: &str) -> Self {
        let is_scratch = |text: &str| {
            let is_durable_log = has_word(text, "log") && has_word(text, DURABLE_LOG_WORDS);
            has_word(text, SCRATCH_WORDS) && !is_durable_log
        };
        let either_has = |words: &str| has_word(name, words) || has_word(path, words);

        // The name says more than the path: some programs keep their data below /tmp.
        if is_scratch(name) || is_scratch(path) && !has_word(name, DATA_WORDS) {
            Self::Scratch
        } else if either_has(DATABASE_WORDS) {
            Self::Database
        } else if either_has(DATA_WORDS) {
            Self::Data
        } else {
            Self::Unknown
        }
    }
}

/// Returns whether a name or path has one of some space-separated words, or its plural.
fn has_word(text: &str, words: &str) -> bool {
    let mut parts = text.split(|character: char| !character.is_ascii_alphabetic());
    parts.any(|part| words.split(' ').any(|word| matches!(part.strip_prefix(word), Some("" | "s"))))
}
