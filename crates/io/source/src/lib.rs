//! Where views come from: a live cluster, a file, a folder or a stream of manifests and dumps.
//!
//! Every source gives the same: a [`Loaded`] with its [`view::View`], the origin of its "now", and everything that
//! could not be read, named. Nothing is lost in silence: one broken document among a thousand is a [`LoadProblem`] that
//! says file, document, line and column, and the other 999 are loaded.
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
//! assert_eq!((loaded.troubles[0].document, loaded.troubles[0].line), (Some(2), Some(5)));
//! assert!(loaded.view.readable("secrets").is_err(), "nobody knows whether there were any");
//! ```
//!
//! # What an absent kind means
//!
//! A cluster says "there are none"; a folder that holds no Secret may come from a cluster full of them, and one object
//! is not all of its kind. So for files and streams, a built-in resource counts as read when a List of it was given, even
//! an empty one: a typed List (`PodList`), an untyped one in a file named after the resource (`pods.json`,
//! `deployments.apps.yaml`), or any List with at least two objects of it. Every other built-in resource is recorded as
//! not given: what was given of it is judged, and nobody may say that another object does not exist.
//!
//! Tools that export everything often write no file for what there is none of. So files that hold every resource that
//! no cluster is without (namespaces, service accounts, API services, cluster roles and ten more) are taken for the
//! export of a whole cluster, in which an absent kind is an empty one; only Secrets and events, which are often left
//! out on purpose, stay unread. A note says so.
//!
//! # Secrets
//!
//! The values of Secrets are replaced on arrival, their keys kept: see [`crate::redact`].
//!
//! This crate must never know what is done with a view, print, or decide on exit codes.

mod cluster;
mod parallel;
mod error;
mod files;
mod gather;
mod helm;
mod loaded;
mod record;
pub mod redact;
mod transition; // TRANSITION

pub use cluster::{
    DataError, OBJECTS_MAX, PAGE_OBJECTS, apply_dry, data_of, read_cluster, read_data, read_secret,
};
pub use error::SourceError;
pub use files::{
    FILE_BYTES_MAX, FILES_MAX, TOTAL_BYTES_MAX, read_objects, read_path, read_paths, read_stream, read_text,
};
pub use loaded::{CUSTOM, LoadProblem, Loaded, NowFrom, Objects, Options, Origin, PlacedObject, Progress};
pub use record::{PLACEHOLDER_ANNOTATION, RECORD_FORMAT, RECORD_PATH, ReadList, Record, UnreadList};
pub use transition::*; // TRANSITION
