//! Copies of clusters: taken from a live one, kept in an archive, put under other names, and compared.
//!
//! An archive is a backup as Velero makes them (format 1.1.0), so Velero can restore it; beside the objects lies what Velero
//! passes over, a [`source::Record`] of when and how the copy was taken. The reader is that of all files, [`source`].
//!
//! This crate must never run a simulation, or judge whether a cluster is well.

mod anonymise;
mod archive;
mod attachments;
mod diff;
mod encoding;
mod load;
mod names;
mod rename;
mod summary;
mod take;
mod workloads;

pub use anonymise::{Anonymised, anonymise, random_key};
pub use archive::{WrittenArchive, write};
pub use diff::compare;
pub use load::{DataError, DataPlan, LoadError, LoadResult, Progress, Readiness, VolumeCopy, load};
pub use names::{NameMap, Replacement};
pub use rename::{LeftoverName, NameCollision, Renamed, rename};
pub use summary::{describe, missing_lists};
pub use take::{record_of, take};
