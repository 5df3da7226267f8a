//! What must hold in a cluster, written once: a [`Check`] judges a [`view::View`] by its [`Rule`]s and says what is wrong, with
//! evidence, reason and remedy; [`property`] judges the same over the time of a run.
//!
//! A view may be a live cluster, a dump or a simulated cluster; a check cannot tell. Three rules hold for all:
//! what could not be read is an error, never a pass; what only looks wrong (a Job's pod that completed, a claim of a
//! workload scaled to zero) is a note, not a finding; one root cause is one finding, however many pods show it.
//!
//! ```
//! use rules::Parameters;
//! use object::{Time, value};
//! use report::Outcome;
//! use view::{Unread, View};
//!
//! let pod = value!({
//!     "apiVersion": "v1", "kind": "Pod",
//!     "metadata": {"namespace": "shop", "name": "promo", "creationTimestamp": "2026-01-31T09:00:00Z"},
//!     "spec": {"nodeName": "worker-1", "containers": [{"name": "app", "image": "promo:typo"}]},
//!     "status": {"phase": "Pending", "containerStatuses": [
//!         {"name": "app", "ready": false, "state": {"waiting": {"reason": "ImagePullBackOff"}}},
//!     ]},
//! });
//! let view = View::from_objects([pod], Time::parse("2026-01-31T09:30:00Z").unwrap());
//! let result = rules::find("pod-health").unwrap().run(&view, None, &Parameters::default());
//! assert_eq!(result.findings[0].code, "POD_IMAGE_PULL");
//!
//! let blind = view.with_unread(Unread::new("pods", None, "forbidden"));
//! let result = rules::find("route-health").unwrap().run(&blind, None, &Parameters::default());
//! assert_eq!(result.outcome, Outcome::Skip, "no Ingress, so no route to look at");
//! ```
//!
//! This crate must never know where a view came from, talk to a cluster, or ask what time it is.

mod advice;
mod age;
mod api;
pub mod baseline;
mod capacity;
mod catalogue;
mod condition;
mod devices;
mod events;
mod facts;
pub mod faultless;
mod gateways;
pub mod likeness;
mod look;
pub mod manifests;
mod nodes;
mod operators;
mod parameters;
mod pods;
pub mod property;
mod routes;
mod services;
mod settings;
mod upgrade;
mod volumes;
pub mod waivers;
mod words;
mod workload;
mod workloads;

pub use catalogue::{ALL, Check, Layer, Stage, find, find_rule, run_all};
pub use parameters::{Arguments, Parameter, ParameterError, ParameterType, Parameters};
pub use report::Rule;
pub use upgrade::{ClusterVersion, cluster_version, guards_pods, needs_releases, release_of};
pub use workload::of_pod as workload_of;
