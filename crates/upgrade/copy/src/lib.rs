//! Copies of clusters: [`take()`] reads a live cluster, [`write()`] archives it, [`rename()`] and
//! [`anonymise()`] replace its names, [`load()`] creates it in another cluster, and [`compare`] reports how
//! two clusters differ.
//!
//! An archive is a Velero backup (format 1.1.0), so Velero can restore it. It also contains a
//! [`source::Record`] of when and how it was taken, which Velero ignores. The [`source`] crate reads archives
//! like any other input.
//!
//! # Invariants
//!
//! - An archive is written atomically: it is complete, or it does not exist.
//! - No loaded object takes over a load balancer, DNS name, cloud role or disk of the source. The lists are in `load/objects.rs`.
//! - No workload is created until all selected volumes are copied, verified and masked, in this run or a later one.
//! - No sampled value reaches a workload, unless the user has accepted its place.
//! - If egress is to be blocked, no pod or custom resource of the copy is created until a test has shown that policies are enforced.
//! - Only an empty volume is filled. The source cluster gets only temporary pods, which mount its volumes read-only.
//! - Anonymization keeps only what is known to be harmless. Names that are hashes of other names are
//!   recomputed, so that controllers still find their objects.
//! - This crate runs no simulation and no health checks.

mod anonymise;
mod archive;
mod attachments;
pub mod codes;
mod diff;
mod encoding;
mod load;
mod names;
mod rename;
mod summary;
mod take;

pub use anonymise::{Anonymised, anonymise, random_key};
pub use archive::{WrittenArchive, write};
pub use diff::compare;
pub use load::{
    Blocked, CopiedVolume, DataError, DataPlan, DataSource, EgressError, EnforcementTest, FileCopy, HeldBack,
    LoadError, LoadOptions, LoadResult, Masking, OutsideCall, Progress, Readiness, SelectionError, Stop,
    UnmatchedInclude, VolumeCopy, VolumeError, VolumeFailure, Volumes, load, outside_calls,
};
pub use names::{NameMap, Replacement};
pub use rename::{LeftoverName, NameCollision, Renamed, rename};
pub use summary::{describe, missing_lists};
pub use take::{record_of, take};
