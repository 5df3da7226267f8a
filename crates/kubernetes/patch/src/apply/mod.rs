//! Server-side apply: field sets, merging by types, and who manages what.
//!
//! This follows structured-merge-diff v6 and `k8s.io/apimachinery/pkg/util/managedfields`, release 1.36. The pieces:
//! [`FieldSet`] is a set of paths, kept as managed fields hold it; [`Type`] says how a value is taken apart;
//! [`compare`], [`merge`] and [`remove`] work on values of a type; a [`Writer`] makes of them what a write does to the
//! managed fields, and to the object if it is an apply.

mod compare;
mod conflict;
mod element;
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
pub use managers::{
    Entry, ManagerId, Operation, UPDATE_MANAGERS_MAX, read as read_managers, write as write_managers,
};
pub use merge::{merge, remove};
pub use scale::{ReplicasPath, from_scale, to_scale};
pub use server_side::ApplyError;
pub use set::FieldSet;
pub use types::{Type, faults_message};
pub use write::{Convert, Reset, Writer};
