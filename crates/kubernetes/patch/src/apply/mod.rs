//! Server-side apply: field sets, schema-aware merging and field ownership.
//!
//! This follows structured-merge-diff v6 and `k8s.io/apimachinery/pkg/util/managedfields` of release 1.36.
//!
//! - [`FieldSet`] is a set of paths in `fieldsV1` form.
//! - [`Type`] describes how a value is traversed.
//! - [`compare`], [`merge`] and [`remove`] operate on typed values.
//! - [`FieldManager`] computes the effect of a write on the managed fields and, for an apply, on the object.

mod compare;
mod conflict;
mod element;
mod error;
mod managers;
mod merge;
mod reconcile;
mod scale;
mod server_side;
mod set;
mod types;
mod write;

use crate::go;

pub use compare::{Comparison, compare, fields_of};
pub use conflict::Conflict;
pub use error::{FieldSetError, ManagedFieldsError};
pub use managers::{
    Entry, ManagerId, Operation, UPDATE_MANAGERS_MAX, read as read_managers, write as write_managers,
};
pub use merge::{merge, remove};
pub use scale::{ReplicasPath, from_scale, to_scale};
pub use server_side::ApplyError;
pub use set::FieldSet;
pub use types::{Type, validation_message};
pub use write::{Convert, FieldManager, ResetFields};
