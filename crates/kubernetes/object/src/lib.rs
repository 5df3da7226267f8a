//! The in-memory representation of Kubernetes objects, and the value types that all kinds share.
//!
//! A [`Value`] is a persistent JSON tree. Cloning increments a reference count. Changing a field copies the
//! path from the root to that field and shares everything else. [`value!`] builds literals, and [`ObjectExt`]
//! reads metadata.
//!
//! ```
//! use object::{Value, value};
//!
//! let mut pod = value!({"metadata": {"name": "web-0"}, "status": {"phase": "Pending"}});
//! let before = pod.clone();
//! pod.set(&["status", "phase"], "Running");
//! assert_eq!(pod["status"]["phase"], "Running");
//! assert_eq!(before["status"]["phase"], "Pending");
//! assert!(pod["metadata"].same(&before["metadata"]), "what did not change is shared");
//! ```
//!
//! The crate also has the [`json`] and [`yaml`] codecs, serde conversion ([`to_value`], [`from_value`]),
//! [`Quantity`], [`Time`], [`GoDuration`], cron schedules, label and field selectors, name validation
//! ([`names`]) and [`diff`]. A [`json::SeriesParser`] deduplicates equal subtrees across objects.
//!
//! # Invariants
//!
//! - Equal trees serialize to the same bytes: map keys are strictly ascending, and a number that fits an
//!   `i64` is always a [`Value::Int`]. Keys compare by their text, never by address or interning order.
//! - An edit never changes a tree that is referenced elsewhere.
//! - The crate has no schemas of individual kinds, does no I/O and never reads a clock.

pub mod base64;
mod convert;
pub mod diff;
mod duration;
mod edit;
mod field_path;
mod fields;
pub mod fnv;
mod gvk;
mod int_or_percent;
pub mod json;
mod jsonpath;
mod key;
mod literal;
mod map;
mod meta;
pub mod names;
mod order;
mod pointer;
mod pool;
mod quantity;
mod schedule;
mod selector;
pub mod sha256;
mod shape;
mod time;
mod tree;
pub mod yaml;
mod zone;

pub use convert::{ConvertError, from_value, to_value};
pub use duration::{DurationError, GoDuration};
pub use field_path::{FieldPath, name_fits};
pub use fields::{FieldRequirement, FieldSelector};
pub use gvk::{
    GroupKind, GroupResource, GroupVersion, GroupVersionError, GroupVersionKind, GroupVersionResource,
};
pub use int_or_percent::{IntOrPercentError, int_or_percent, try_int_or_percent};
pub use jsonpath::JsonPath;
pub use key::Key;
pub use map::Map;
pub use meta::{ObjectExt, OwnerReference};
pub use order::{CollectMap, OrderBy};
pub use pointer::{Pointer, PointerError};
pub use quantity::{Format, Quantity, QuantityError};
pub use schedule::{Schedule, ScheduleError};
pub use selector::{Operator, Requirement, Selector, SelectorError};
pub use time::{Time, TimeError};
pub use tree::{List, Text, Value};
pub use zone::Zone;
