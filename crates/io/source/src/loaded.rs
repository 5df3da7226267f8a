//! The options and results that all sources share.

use crate::{Caveats, Origins, Record, Rereader};
use object::{GroupResource, Time, Value};
use std::collections::BTreeSet;
use std::fmt;
use view::View;

/// Options for reading a source.
#[derive(Clone, Copy, Default)]
pub struct Options<'a> {
    /// The time at which objects are evaluated, instead of the source's own.
    pub at: Option<Time>,
    /// Reads only this namespace, and cluster-scoped objects.
    pub namespace: Option<&'a str>,
    /// Reads only these resources of a live cluster; all others are unread. Files are always read completely.
    ///
    /// An entry is a resource (`pods`, `deployments.apps`), a custom kind (`KafkaTopic.kafka.strimzi.io`), an API group
    /// with its subgroups (`*.strimzi.io`), [`BUILT_IN`](crate::BUILT_IN) or [`CUSTOM`](crate::CUSTOM).
    pub resources: Option<&'a [&'a str]>,
    /// Keeps the manifests of Helm releases, in a field `release` of their Secrets.
    pub releases: bool,
    /// Reads which deprecated APIs clients have requested, from the metrics of a live cluster's API server.
    pub deprecated_apis: bool,
    /// Reads a live cluster with streaming lists where the server supports them, for a copy. They return
    /// objects as stored, whereas the API server fills in some fields of a plain list.
    pub stored_form: bool,
    /// Keeps the values of Secrets, for a copy.
    pub secrets: bool,
    /// What to keep of the values of Secrets if they are redacted.
    pub reduce_secrets: Option<crate::redact::Reduce>,
    /// Keeps the ends of the container logs that files contain. For a live cluster, see [`read_logs`](crate::read_logs).
    pub logs: bool,
    /// Which Secrets and ConfigMaps of a live cluster are read with their data. By default, all but the superseded
    /// revisions of Helm releases are, and for a copy those too.
    pub on_demand: Option<OnDemand<'a>>,
    /// Reads the namespace of the kubeconfig context if the user may list neither namespaces nor all pods.
    pub falls_back: bool,
    pub progress: Option<&'a dyn Fn(&Progress)>,
}

/// Resources whose metadata is listed first. The objects that are not selected then have [`view::METADATA_ONLY`].
#[derive(Clone, Copy)]
pub struct OnDemand<'a> {
    /// `secrets`, `configmaps` or both.
    pub resources: &'a [&'a str],
    /// Returns those of all listed objects whose data is needed.
    pub select: &'a dyn Fn(&[Value]) -> Vec<&Value>,
    /// Whether the Secrets of Helm releases are left out, except for releases that lack ready pods.
    pub omits_releases: bool,
    /// Whether `select` is called again with the data, until it selects nothing new.
    pub repeats: bool,
}

impl fmt::Debug for Options<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            at, namespace, resources, releases, deprecated_apis, stored_form, secrets, progress, ..
        } = self;
        let mut shown = f.debug_struct("Options");
        shown
            .field("at", at)
            .field("namespace", namespace)
            .field("resources", resources)
            .field("releases", releases)
            .field("deprecated_apis", deprecated_apis)
            .field("stored_form", stored_form)
            .field("secrets", secrets);
        shown.field("told", &progress.is_some()).finish()
    }
}

/// The progress of reading a source.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// The files or resources that are done.
    pub done: usize,
    /// The number of files or resources, as far as it is known.
    pub total: usize,
    /// The objects read so far.
    pub objects: usize,
    /// The file or resource that was read last.
    pub last: String,
}

/// The result of reading a source.
#[derive(Clone, Debug)]
pub struct Loaded {
    /// The objects, and the resources that could not be read.
    pub view: View,
    pub origin: Origin,
    /// The file and line of each object.
    pub origins: Origins,
    /// Where the view's "now" comes from.
    pub now_from: NowFrom,
    /// The number of objects that were read.
    pub objects: usize,
    /// The objects of files that have none of the metadata that an API server writes, as they were written. The values of
    /// Secrets are masked.
    pub manifests: Vec<PlacedObject>,
    pub caveats: Caveats,
    /// Input that could not be read or parsed, and so was not evaluated.
    pub problems: Vec<LoadProblem>,
    /// Informational notes, one sentence each. They never mean that input was lost.
    pub notes: Vec<String>,
    /// The metadata of a cluster copy. For a live cluster, the metadata that a copy of it would have.
    pub record: Option<Record>,
    /// The requests to a live cluster.
    pub traffic: Option<kubeclient::Traffic>,
    /// Reads objects of a live cluster again.
    pub rereader: Option<Rereader>,
    /// Whether one namespace was read by a user who has no access to the cluster as a whole.
    pub is_namespaced_user: bool,
    /// Whether omitted objects count as absent without proof: in what looks like a full dump, or in a copy that lost some.
    pub is_assumed_complete: bool,
    /// The built-in resources that count as empty in a full dump, although it has no List of them.
    pub assumed_empty: BTreeSet<GroupResource>,
}

impl Loaded {
    /// Returns the sentence that says at which time the objects are evaluated.
    pub fn time_note(&self) -> String {
        let now = self.view.now();
        let latest = self.view.latest();
        let between = format!("the input was exported between {now} and {latest}");

        match self.now_from {
            from if now == latest => format!("ages are computed at {now} ({from})"),
            NowFrom::Renewals => format!("{between}, according to its Leases and node heartbeats"),
            NowFrom::MustGather => format!("{between}, according to its timestamp file"),
            _ => format!(
                "the input was exported at an unknown time, not before {now}; pass --at TIME if you know when"
            ),
        }
    }
}

/// The unmodified objects of files; see [`read_objects`](crate::read_objects).
#[derive(Clone, Debug, Default)]
pub struct Objects {
    /// In input order, without duplicates, and with Secret values.
    pub objects: Vec<PlacedObject>,
    pub caveats: Caveats,
    /// The file and line of each object.
    pub origins: Origins,
    /// The newest timestamp in the objects, which is a lower bound for when they were exported.
    pub newest: Option<Time>,
    /// Input that could not be read or parsed.
    pub problems: Vec<LoadProblem>,
    /// Informational notes, one sentence each. They never mean that input was lost.
    pub notes: Vec<String>,
    /// The metadata of a cluster copy.
    pub record: Option<Record>,
}

/// An object and its location.
#[derive(Clone, Debug)]
pub struct PlacedObject {
    pub object: Value,
    /// The file, line, document and item, formatted for messages.
    pub place: String,
}

/// Where objects came from.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Origin {
    /// A live cluster.
    Cluster {
        /// The kubeconfig context, `in-cluster` for a service account's own cluster.
        context: String,
        /// The API server's URL.
        server: String,
    },
    /// Files.
    Manifests {
        /// The path as it was given, `stdin` for a stream.
        path: String,
        /// How many files were read.
        files: usize,
    },
}

/// Where a view's "now" comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum NowFrom {
    /// [`Options::at`].
    Caller,
    /// The `Date` header of the API server's latest response.
    Server,
    /// The time at which a copy was taken.
    Copy,
    /// The newest timestamp in the objects.
    Objects,
    /// The newest timestamp in the objects, confirmed by recently renewed leases or heartbeats.
    Renewals,
    /// The `timestamp` file of `oc adm must-gather`.
    MustGather,
    /// The local clock, because no object has a timestamp.
    Clock,
}

impl fmt::Display for NowFrom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Caller => "set by --at",
            Self::Server => "the API server's clock",
            Self::Copy => "the time at which the archive was taken",
            Self::Objects => "the newest timestamp in the objects",
            Self::Renewals => "the newest Lease renewal or node heartbeat",
            Self::MustGather => "the must-gather's timestamp file",
            Self::Clock => "the local clock, because no object has a timestamp",
        })
    }
}

/// Input that could not be read or parsed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LoadProblem {
    /// The file, `stdin` for a stream.
    pub file: String,
    /// The document within the file, from 1.
    pub document: Option<usize>,
    /// The item of a List, from 1.
    pub item: Option<usize>,
    /// The line within the file, from 1.
    pub line: Option<usize>,
    /// The column, from 1.
    pub column: Option<usize>,
    pub message: String,
}

impl fmt::Display for LoadProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.file)?;
        if let Some(line) = self.line {
            write!(f, ":{line}")?;
            self.column.map_or(Ok(()), |column| write!(f, ":{column}"))?;
        }
        match (self.document, self.item) {
            (Some(document), Some(item)) => write!(f, " (document {document}, item {item})")?,
            (Some(document), None) => write!(f, " (document {document})")?,
            _ => {}
        }
        write!(f, ": {}", self.message)
    }
}
