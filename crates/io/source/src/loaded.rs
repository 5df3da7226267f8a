//! What every source gives.

use crate::Record;
use object::{GroupResource, Time, Value};
use std::fmt;
use view::View;

/// What a caller may ask of any source.
#[derive(Clone, Copy, Default)]
pub struct Options<'a> {
    /// The moment at which the objects are judged, instead of the one the source tells.
    pub at: Option<Time>,
    /// Read this namespace only, and what lies in no namespace.
    pub namespace: Option<&'a str>,
    /// Read these resources of a live cluster only, such as `pods` and `deployments.apps`; all others are unread. [`CUSTOM`]
    /// among them asks for a glance at custom resources. Files are always read whole.
    pub resources: Option<&'a [&'a str]>,
    /// Keep the manifests of Helm's releases, in a field `release` of their Secrets.
    pub releases: bool,
    /// Read the objects of a live cluster as they are stored, for a copy: by streams, where the server lets. A plain list has
    /// fields that the API server fills in.
    pub stored_form: bool,
    /// Keep the values of Secrets, for a copy.
    pub secrets: bool,
    /// Is told how far the work is.
    pub progress: Option<&'a dyn Fn(&Progress)>,
}

impl fmt::Debug for Options<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { at, namespace, resources, releases, stored_form, secrets, progress } = self;
        let mut shown = f.debug_struct("Options");
        shown
            .field("at", at)
            .field("namespace", namespace)
            .field("resources", resources)
            .field("releases", releases)
            .field("stored_form", stored_form)
            .field("secrets", secrets);
        shown.field("told", &progress.is_some()).finish()
    }
}

impl Options<'_> {
    /// Tells whether a resource of a live cluster is to be read.
    pub(crate) fn wants(&self, resource: &GroupResource) -> bool {
        self.resources.is_none_or(|wanted| wanted.contains(&resource.to_string().as_str()))
    }

    /// Tells whether custom resources that nobody names are to be glanced at.
    pub(crate) fn glances(&self) -> bool {
        self.resources.is_some_and(|wanted| wanted.contains(&CUSTOM))
    }

    /// Tells whether anything of a group is.
    pub(crate) fn wants_of(&self, group: &str) -> bool {
        let of_group = |wanted: &&str| wanted.split_once('.').map_or("", |(_, group)| group) == group;
        self.glances() || self.resources.is_none_or(|wanted| wanted.iter().any(of_group))
    }
}

/// What asks for a glance at custom resources in [`Options::resources`]: at those that may be listed and are few.
pub const CUSTOM: &str = "*.*";

/// How far a source is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// The files or resources that are done.
    pub done: usize,
    /// The files or resources there are, as far as is known.
    pub total: usize,
    /// The objects read so far.
    pub objects: usize,
    /// What was read last.
    pub last: String,
}

/// What a source gave.
#[derive(Clone, Debug)]
pub struct Loaded {
    /// The objects, and what could not be read.
    pub view: View,
    /// Where they came from.
    pub origin: Origin,
    /// Where the view's "now" comes from.
    pub now_from: NowFrom,
    /// How many objects were read.
    pub objects: usize,
    /// The objects of files that have none of the metadata that an API server writes, as they were written. The values of
    /// Secrets are masked.
    pub manifests: Vec<PlacedObject>,
    /// What was given and could not be read or understood: of it, nothing was judged.
    pub troubles: Vec<LoadProblem>,
    /// What the user may want to know, one sentence each; nothing was lost by it.
    pub notes: Vec<String>,
    /// What a copy says of itself, or what one of a live cluster would say.
    pub record: Option<Record>,
}

/// What files held, as it was written: see [`read_objects`](crate::read_objects).
#[derive(Clone, Debug, Default)]
pub struct Objects {
    /// The objects in their order, each once, with their secrets.
    pub objects: Vec<PlacedObject>,
    /// The newest time in them: they were written no earlier than that.
    pub newest: Option<Time>,
    /// What was given and could not be read or understood.
    pub troubles: Vec<LoadProblem>,
    /// What the user may want to know, one sentence each; nothing was lost by it.
    pub notes: Vec<String>,
    /// What a copy says of itself.
    pub record: Option<Record>,
}

/// An object, and where it stands.
#[derive(Clone, Debug)]
pub struct PlacedObject {
    /// The object.
    pub object: Value,
    /// File, line, document and item, in words.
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
        /// The API server's address.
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
    /// The caller gave it.
    Caller,
    /// The `Date` of the API server's last answer.
    Server,
    /// A copy says when it was taken.
    Copy,
    /// The newest time in the objects.
    Objects,
    /// The same, and leases or heartbeats that had just been renewed.
    Renewals,
    /// No object tells any time, so it is this machine's.
    Clock,
}

impl fmt::Display for NowFrom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Caller => "as given",
            Self::Server => "the API server's clock",
            Self::Copy => "when the copy was taken",
            Self::Objects => "the newest time in the objects",
            Self::Renewals => "the newest time in the objects, which include Leases or heartbeats",
            Self::Clock => "this machine's clock, for no object tells a time",
        })
    }
}

/// Something that was given and could not be read or understood.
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
    /// What is wrong.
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
