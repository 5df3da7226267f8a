//! Tests of operators written with kube-rs, on a simulated cluster with faults.
//!
//! A [`Setup`] plays a scenario once for each seed, on all cores. The scenario is an async function that gets a [`Sim`]: a
//! cluster, its time, and what may go wrong in it. The operator is the one that is deployed; it gets an ordinary
//! [`kube::Client`].
//!
//! ```
//! use k8s_openapi::api::core::v1::ConfigMap;
//! use kube::api::{Api, DeleteParams, ObjectMeta, PostParams};
//! use simtest::{Setup, Sim};
//! use std::time::Duration;
//!
//! /// An operator: there must always be a lighthouse.
//! async fn keep_the_light_on(client: kube::Client) {
//!     let maps = Api::<ConfigMap>::default_namespaced(client);
//!     let metadata = ObjectMeta { name: Some("lighthouse".to_owned()), ..ObjectMeta::default() };
//!     loop {
//!         let light = ConfigMap { metadata: metadata.clone(), ..ConfigMap::default() };
//!         let _ = maps.create(&PostParams::default(), &light).await;
//!         tokio::time::sleep(Duration::from_secs(60)).await;
//!     }
//! }
//!
//! Setup::new().seeds(1..=10).run(async |sim: Sim| {
//!     let operator = sim.start("keeper", keep_the_light_on);
//!     sim.disturb(&operator, Duration::from_secs(600)).await;
//!
//!     let maps = Api::<ConfigMap>::default_namespaced(sim.client("storm"));
//!     let _ = maps.delete("lighthouse", &DeleteParams::default()).await;
//!     let is_lit = |view: &simtest::View| view.get::<ConfigMap>("default", "lighthouse").is_some();
//!     sim.eventually("the light is on again", Duration::from_secs(90), is_lit).await;
//! });
//! ```
//!
//! This crate must never know what an operator does, nor ask it to be built in another way for its tests.

mod ambient;
mod connection;
mod course;
mod disturb;
mod interpose;
mod judge;
mod log;
mod panics;
mod process;
mod report;
mod runtime;
mod setup;
mod sim;
mod sources;
mod stage;
mod sweep;
mod typed;
mod words;

pub use crate::log::{Answer, Log, Request};
pub use crate::sim::Sim;
pub use ::sim::{Control, CrashKind, LinkConfig, ProcessId};
pub use controlplane::{
    Armed, ClusterConfig, Fault, FaultId, Hold, Holding, NodeConfig, Relist, SPARE_SERVER, Target, Trigger,
};
pub use object::FieldPath;
pub use process::Program;
pub use report::{Run, Summary};
pub use rules::faultless::{Hides, Mask};
pub use schema::KubernetesVersion;
pub use setup::{Ending, Setup};
pub use store::EventKind;
pub use typed::View;
