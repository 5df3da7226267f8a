//! Tests operators written with kube-rs on a simulated cluster with fault injection.
//!
//! A [`Setup`] runs a scenario once per seed, on all cores. The scenario is an async function that receives a
//! [`Sim`], which provides the cluster, virtual time and faults. The operator is the production code, and
//! gets an ordinary [`kube::Client`]. `docs/simulation/rust-operators.md` is the user guide.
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
//! The simulation follows tokio's paused clock, so an hour of virtual time costs only as much as the events
//! in it. The clock waits for `spawn_blocking` tasks, but not for other threads. It counts milliseconds, so
//! responses that are due in the same one arrive together.
//!
//! # Invariants
//!
//! - The operator is built as for production: it needs no extra features, no `cfg` and no other runtime. The
//!   crate has no knowledge of what the operator does.
//! - On a run's thread, entropy and time come from the seed and the virtual clock (`ambient`), through the C
//!   library functions that `interpose` replaces. Other threads are not affected.

#[cfg_attr(
    not(all(target_os = "linux", target_pointer_width = "64")),
    expect(dead_code, reason = "the C functions that read the clocks and the entropy are not replaced here")
)]
mod ambient;
mod checker;
mod connection;
mod disturb;
mod driver;
mod error;
mod fault_text;
mod interpose;
mod log;
mod panics;
mod process;
mod report;
mod runner;
mod runtime;
mod setup;
mod sim;
mod sources;
mod sweep;
mod typed;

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
