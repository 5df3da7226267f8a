//! The API of each supported Kubernetes release: resources, field types, and merge and defaulting rules.
//!
//! Start with [`Schema::for_version`]. A [`KubernetesVersion`] is a supported release, and a
//! [`ClusterVersion`] is the release that a cluster runs, supported or not. `cargo xtask codegen` generates
//! the tables in `tables/` from the Go module `k8s.io/kubernetes`. They are committed, and parsed on first
//! use.
//!
//! ```
//! use schema::{KubernetesVersion, Schema};
//!
//! let schema = Schema::for_version(KubernetesVersion::V1_36);
//! let deployments = schema.find("deploy").expect("a built-in resource");
//! assert_eq!((&*deployments.plural, deployments.api_version()), ("deployments", "apps/v1".to_owned()));
//! assert_eq!(&*deployments.subresource("scale").expect("it scales").kind, "Scale");
//!
//! let pod = schema.type_for_kind("", "v1", "Pod").expect("a built-in kind");
//! let spec = pod.at(&["spec"]).expect("pods have one");
//! let containers = spec.field("containers").expect("specs have them");
//! assert_eq!(containers.merge_key(), Some("name"));
//! assert_eq!(spec.field("tolerations").expect("specs have them").list_type(), schema::ListType::Atomic);
//! ```
//!
//! # Invariants
//!
//! - The Kubernetes version is a run-time value. Nothing is compiled for a single release, because an upgrade
//!   mixes releases in one cluster.
//! - A committed table is unmodified generator output. It carries a digest, which `cargo xtask tidy` checks
//!   without Go.
//! - The crate contains data only. Request handling and storage belong to `apiserver`.

mod components;
mod custom;
mod descriptions;
mod internal;
mod resource;
mod schema;
mod table;
mod type_table;
mod types;
mod version;

pub use components::{GateState, feature_gate, is_feature_gate, metrics_gone};
pub use custom::{CustomType, version_rank};
pub use descriptions::{Descriptions, FieldDescription, Parameter, TypeDescription};
pub use internal::{InternalField, InternalShape, internal_struct};
pub use resource::{Resource, Subresource, Verb, Verbs, api_version, split_api_version};
pub use schema::{Lifecycle, Schema, lifecycle};
pub use types::{Field, Form, ListType, PatchStrategy, Scalar, TypeRef};
pub use version::{ClusterVersion, KubernetesVersion, VersionError};
