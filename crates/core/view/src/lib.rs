//! An immutable, indexed set of Kubernetes objects at one moment.
//!
//! A live cluster, an archive, a directory of manifests and a simulated cluster all produce a [`View`], so a
//! rule does not know where it runs. A view also has its own current time and a list of the resources that
//! could not be read.
//!
//! What objects mean is defined here too, in types that borrow from them: [`Workload`] and its [`RolloutStatus`], the
//! [`WorkloadRef`] of a pod, [`PodTemplate`], [`PodSpec`] and its [`Reference`]s, and [`Route`].
//!
//! ```
//! use object::{Time, value};
//! use view::{Unread, View};
//!
//! let pod = value!({"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "shop", "name": "web-0"}});
//! let view = View::from_objects([pod], Time::parse("2026-01-31T09:30:00Z").unwrap())
//!     .with_unread(Unread::new("secrets", None, "forbidden"));
//! assert!(view.get("pods", "shop", "web-0").is_some());
//! assert_eq!(view.list("configmaps").count(), 0);
//! assert!(view.readable("configmaps").is_ok(), "there are none");
//! assert_eq!(view.readable("secrets").unwrap_err().reason.as_ref(), "forbidden");
//! ```
//!
//! Invariant: absent and unread are different. A query that touches something unread is [recorded](View::recording), so
//! the code that runs a check or a job learns of it even if the caller took the answer for an empty list.
//!
//! [`placement`] has the scheduler's filters, which the simulated scheduler and the checks share.

pub mod by_labels;
mod collect;
mod copy_mark;
pub mod cron_job;
mod deprecated_api;
mod dump_time;
pub mod externally_managed;
pub mod hashed;
pub mod helm;
mod known_kind;
pub mod logs;
mod lookup;
pub mod managed_by;
pub mod managers;
pub mod node_autoscalers;
pub mod operators;
mod owners;
pub mod placement;
mod plurals;
mod pod_spec;
pub mod ports;
pub mod provider;
mod references;
mod rollout;
mod routes;
mod shift;
mod times;
mod unknown;
mod unread;
pub mod usage;
mod view;
pub mod volumes;
mod workload;

pub use collect::{InvalidObject, Problem, inherit_kind};
pub use copy_mark::{CopyMark, cluster_id};
pub use deprecated_api::RequestedApi;
pub use dump_time::{latest_time, newest_time};
pub use known_kind::KnownKind;
pub use lookup::{FieldContent, LookupField, required_values};
pub use owners::{WorkloadRef, is_controlled_by, is_static_pod, stays_on_node};
pub use plurals::{Plurals, group_of_today};
pub use pod_spec::{PodSpec, PodTemplate, claim_name, mounted_claim, mounted_claims};
pub use references::{Reference, ReferenceKind, ReferencePlace};
pub use rollout::RolloutStatus;
pub use routes::{Backend, BackendPort, BackendTarget, Route};
pub use shift::shift_times;
pub use times::mend_times;
pub use unknown::{Lookup, Unknown};
pub use unread::{METADATA_ONLY, MissingNodes, Unread, UnreadCause, is_metadata_only};
pub use view::View;
pub use workload::{Replicas, Workload, WorkloadKind};
