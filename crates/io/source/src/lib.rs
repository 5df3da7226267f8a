//! Reads Kubernetes objects into a [`view::View`]: from a live cluster, or from files, directories, archives and streams of
//! manifests and dumps.
//!
//! Every source returns a [`Loaded`]: the view, the origin of its "now", and everything that could not be read.
//! [`read_objects`] uses the same file reader, but returns the unmodified objects. Commands read paths through an
//! [`Environment`], which also renders the charts and overlays among them.
//!
//! ```
//! let manifests = "\
//! apiVersion: v1
//! kind: Pod
//! metadata: {name: web-0, namespace: shop, creationTimestamp: '2026-01-31T09:30:00Z'}
//! ---
//! kind: [broken
//! ";
//! let loaded = source::read_stream(manifests.as_bytes(), &source::Options::default()).unwrap();
//! assert_eq!(loaded.view.count("pods"), 1);
//! assert_eq!(loaded.view.now().rfc3339(), "2026-01-31T09:30:00Z");
//! assert_eq!((loaded.problems[0].document, loaded.problems[0].line), (Some(2), Some(5)));
//! assert!(loaded.view.readable("secrets").is_err(), "it is unknown whether there are any");
//! ```
//!
//! # What an absent kind means
//!
//! A cluster can report that a resource is empty. A directory without Secrets, however, may come from a cluster full of them,
//! and one object is not all of its kind. So for files and streams, a built-in resource counts as read only if the input has
//! a List of it, even an empty one: a typed List (`PodList`), an untyped List in a file named after the resource
//! (`pods.json`, `deployments.apps.yaml`), or any List with at least two of its objects. Every other built-in resource is
//! recorded as not given: its objects are evaluated, but no check may conclude that another object does not exist.
//!
//! Dump tools often write no file for an empty resource. So input that has all the resources that are never empty in a
//! cluster (Namespaces, ServiceAccounts, APIServices, ClusterRoles and ten more) is treated as a full dump, in which an absent
//! kind is empty. Only Secrets and Events, which are often omitted on purpose, remain unread. A note says so.
//!
//! # Invariants
//!
//! - No input is dropped silently. A malformed document, a truncated List or an object without a name becomes a
//!   [`LoadProblem`] with its file, document and line, and everything around it is loaded.
//! - Secret values are replaced before an object reaches a view, unless [`Options::secrets`] is set. See [`mod@redact`].
//! - This crate does not evaluate objects, print, or choose exit codes.

mod caveats;
mod cluster;
mod environment;
mod error;
mod files;
mod gather;
mod helm;
mod loaded;
mod origins;
mod parallel;
mod record;
pub mod redact;
pub mod render;
pub mod repository;

pub use caveats::{Caveats, Duplicate, DuplicateKind, repository_gaps};
pub use cluster::{
    BUILT_IN, CUSTOM, CUSTOM_BYTES_MAX, CUSTOM_KIND_BYTES_MAX, DataError, Filter, OBJECTS_MAX, PAGE_OBJECTS,
    Prometheus, PrometheusError, Query, Rereader, UsageReading, apply_dry, data_of, has_credentials,
    is_custom_group, is_named, is_read_as_custom, may_read_kubelets, read_cluster, read_data, read_kubelets,
    read_logs, read_namespaces, read_secret,
};
pub use environment::{Environment, RepositoryOptions, SharedCrds};
pub use error::SourceError;
pub use files::{
    FILE_BYTES_MAX, FILES_MAX, TOTAL_BYTES_MAX, is_packaged_chart, read_objects, read_path, read_paths,
    read_stream,
};
pub use helm::{StoredRelease, is_release};
pub use loaded::{LoadProblem, Loaded, NowFrom, Objects, OnDemand, Options, Origin, PlacedObject, Progress};
pub use origins::{Origins, SourceEdits, location, location_in_error};
pub use record::{
    PLACEHOLDER_ANNOTATION, RECORD_FORMAT, RECORD_PATH, ReadList, Record, RecordError, UnreadList,
};
