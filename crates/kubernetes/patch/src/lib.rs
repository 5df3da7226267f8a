//! Patches of Kubernetes objects, as path-copying functions on [`object::Value`].
//!
//! [`json`] is RFC 6902, [`merge`] is RFC 7386, and [`strategic`] is the merge that knows the types of the built-in
//! kinds, all as the API server understands them. A patched tree shares with the original everything that the patch did
//! not touch.
//!
//! ```
//! use object::value;
//!
//! let object = value!({"spec": {"replicas": 1}, "status": {"replicas": 1}});
//! let patched = patch::merge(&object, &value!({"spec": {"replicas": 3}}));
//! assert_eq!(patched["spec"]["replicas"], 3);
//! assert!(patched["status"].same(&object["status"]));
//! ```
//!
//! [`apply`] is server-side apply: it merges by the types of a schema and keeps account of who manages which fields.
//!
//! This crate must never know who sends a patch or what is stored.

pub mod apply;
pub mod go;
mod json;
mod merge;
mod strategic;

pub use json::{JsonPatchError, MAX_COPIED_BYTES, MAX_OPERATIONS, json};
pub use merge::merge;
pub use strategic::{StrategicError, strategic};
