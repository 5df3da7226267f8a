//! Kubernetes's control plane on the deterministic kernel.
//!
//! etcd, API servers with watch caches, the client machinery, controllers, the scheduler, kubelets and the data plane
//! are processes of [`sim`], made of `async fn`s that read like the upstream components, and speak to each other only
//! in messages. [`Cluster`] makes them; [`World`] is what lies outside them: etcd's disk, the faults in force at the
//! API, and who is told of each commit.
//!
//! This crate must never know a scenario, a property or a report, nor anything ambient: time, chance and names come
//! from the kernel.

mod attacher;
pub mod behaviour;
mod bugs;
mod cluster;
mod command;
pub mod constants;
pub mod controllers;
mod costs;
pub mod dataplane;
pub mod etcd;
mod faults;
mod feature_gates;
mod gateway;
mod holds;
mod hot_loop;
mod http_client;
mod idle;
pub mod kinds;
mod kubelet;
pub mod machinery;
mod metrics;
mod metrics_api;
mod observed_behaviour;
mod pod_http;
mod program;
mod provisioner;
mod receipt;
mod reorder;
pub mod scheduler;
mod server;
mod stand_ins;
mod traffic;
mod trigger;
mod volumes;
mod webhooks;
mod wire;
mod world;

pub use apiserver::ANSWER_ANNOTATION;
pub use behaviour::Page;
pub use bugs::{BUGS, Mutants};
pub use cluster::{Cluster, ClusterConfig, ClusterError, SYSTEM_NAMESPACES};
pub use costs::{Costs, Meter, OVERLOADED, Queue, Work};
pub use faults::{Fault, FaultId, Faults, Relist, Target};
pub use feature_gates::{Gates, UnknownGate, is_known_gate};
pub use gateway::{Answerer, Gateway};
pub use holds::{Hold, Holding, Holds, SPARE_SERVER};
pub use hot_loop::{HotLoop, HotLoops};
pub use http_client::{Heard, HttpClient, Listener};
pub use idle::Rest;
pub use kubelet::NodeConfig;
pub use metrics::{ANNOTATION_PREFIX, Load, Metrics};
pub use program::{Component, Hosting, KUBERNETES, Orders, Place, Placeholder, Program, Programs};
pub use provisioner::{Reach, StorageConfig};
pub use receipt::{Receipt, ReceiptObserver, Received};
pub use reorder::{Ordering, Reorder};
pub use server::EVENTS_UNREAD_MAX;
pub use stand_ins::{StandIn, StandIns};
pub use traffic::{LOAD_AGENT, Sending, Traffic};
pub use trigger::{Armed, Trigger};
pub use webhooks::{Asked, DELAY_ANNOTATION, Outside, Question, Replied, SERVING, refusal};
pub use world::{Commit, EtcdTroubles, Failure, MetricsOfProgram, Observer, UnknownCreateObserver, World};
