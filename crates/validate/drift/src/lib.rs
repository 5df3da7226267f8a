//! What was declared against what runs: which fields differ, who wrote them, and what weakens the cluster.
//!
//! A [`Declaration`] is an object as somebody wanted it: a manifest, what `kubectl apply` last sent, a Helm release's
//! manifest, or the object as an earlier dump shows it. [`compare`] compares each with the object that runs.
//!
//! A declared manifest lacks the defaults, and writes amounts as people do. So it is first given the form in which an API
//! server stores it, by one of our own, and by the cluster's own where the caller asks it ([`dry_run_requests`]).
//!
//! ```
//! use drift::{Declaration, judge};
//! use object::{Time, value};
//! use view::View;
//!
//! let config = |level: &str| value!({
//!     "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"namespace": "shop", "name": "web"}, "data": {"level": level},
//! });
//! let running = View::from_objects([config("debug")], Time::parse("2026-01-31T09:30:00Z").unwrap());
//! let declared = Declaration::new(config("info"), "web.yaml");
//! let found = judge(&[declared], &running);
//! assert_eq!(found.findings[0].title, "data.level is \"debug\", declared \"info\"");
//! ```
//!
//! This crate must never know where objects came from, or talk to a cluster.

mod added;
mod compare;
mod declared;
mod fields;
mod managers;
mod normalizer;
mod policies;
mod rbac;

pub use added::added_since;
pub use compare::compare;
pub use declared::{
    Declaration, declared_by_snapshot, declared_in_cluster, dry_run_requests, record_dry_runs,
};
