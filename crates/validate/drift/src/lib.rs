//! Detects drift: which fields differ from their declaration, who changed them, and whether that weakens the
//! cluster.
//!
//! A [`Declaration`] is a manifest, a last-applied configuration, a Helm release's manifest, or an object
//! from an earlier snapshot. [`compare()`] compares each with the running object.
//!
//! A manifest lacks defaults and may spell quantities differently, so it is first normalized by an in-memory
//! API server. The caller may also supply the live server's result (see [`dry_run_requests`]).
//!
//! ```
//! use drift::{Declaration, compare};
//! use object::{Time, value};
//! use view::View;
//!
//! let config = |workers: &str| value!({
//!     "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"namespace": "shop", "name": "web"}, "data": {"workers": workers},
//! });
//! let running = View::from_objects([config("8")], Time::parse("2026-01-31T09:30:00Z").unwrap());
//! let declared = Declaration::new(config("2"), "web.yaml");
//! let found = compare(&[declared], &running);
//! assert_eq!(found.findings[0].title, "data.workers is \"8\" (declared as \"2\")");
//! ```
//!
//! # Invariants
//!
//! - A declaration that was applied and never modified shows no drift, whichever server normalizes it.
//! - This crate does no I/O, and does not know where objects come from.

mod added;
mod admission;
pub mod codes;
mod compare;
mod declared;
mod fields;
mod machines;
mod normalizer;
mod policies;
mod rbac;

pub use added::added_since;
pub use compare::compare;
pub use declared::{
    Declaration, declared_by_snapshot, declared_in_cluster, dry_run_requests, record_dry_runs,
};
pub use machines::replaced_since;
