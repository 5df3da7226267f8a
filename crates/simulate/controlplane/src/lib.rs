//! A simulated Kubernetes control plane on the deterministic kernel.
//!
//! etcd, API servers with watch caches, controllers, the scheduler, kubelets and the data plane are processes
//! of [`sim`] that communicate only by messages. Each is an `async fn` that reads like its upstream
//! counterpart.
//!
//! - [`Cluster`] creates the processes. [`World`] holds the state outside them: etcd's disk, active API
//!   faults and commit observers.
//! - [`machinery`] is the equivalent of client-go: connections with health checks, rate limits, reflectors,
//!   informers, work queues, expectations, the KEP-5647 consistency store and leader election.
//! - [`constants`] lists the real timers, limits and channel sizes, and [`BUGS`] the historical bugs that a
//!   scenario can enable.
//! - A [`Trigger`] waits for an event, a [`Receipt`] reports what reached a client, and [`Costs`] make work
//!   queue up. A [`Capacity`] adds Priority and Fairness, memory and etcd's size, and [`Clients`] add load.
//! - A process can also be a real [`Program`], which uses [`HttpClient`] like an external client.
//! - [`PodPrograms`] play the applications in containers, and are reached over TCP.
//! - [`RealServers`] replace etcd and the API servers, to repeat a run in real time.
//! - [`IdleTracker`] skips the periodic work of an idle cluster while that cannot be observed.
//! - In a copy of a real cluster, [`StandIns`] replace what does not run here: operators, metrics and other
//!   schedulers. They are learned once from the dump (`docs/concepts/simulated-copy.md`).
//!
//! # Invariants
//!
//! A simulated component learns cluster state only from messages. Only the etcd process touches the disk, and
//! only tests, properties and scenarios read cluster state from [`World`]. The exceptions exist because more
//! informers would change every trace: the scheduler reads Namespaces and the objects of CSI drivers from there, and a
//! kubelet its Node, unless a fault disturbs that watch, and the ConfigMaps and Secrets of a container that a program plays.
//!
//! This crate knows nothing of scenarios, properties or reports. Time, randomness and names come from the
//! kernel, never from the operating system.

mod attacher;
pub mod behaviour;
mod bugs;
mod capacity;
mod clients;
mod clock;
mod cluster;
mod command;
pub mod constants;
pub mod controllers;
mod costs;
pub mod dataplane;
mod edition;
pub mod etcd;
mod faults;
mod feature_gates;
mod flow_control;
mod gateway;
mod holds;
mod hot_loop;
mod http_client;
mod idle;
mod indexes;
pub mod kinds;
mod kubelet;
pub mod machinery;
mod metrics;
mod metrics_api;
mod observed_behaviour;
mod pod_http;
mod pod_programs;
mod program;
mod program_errors;
mod provisioner;
mod receipt;
mod rejected_writes;
mod relay;
mod reorder;
mod resizer;
pub mod scheduler;
mod server;
mod stand_ins;
mod traffic;
mod trigger;
mod volumes;
mod webhooks;
mod wire;
mod world;

use view::hashed;

pub use apiserver::ANSWER_ANNOTATION;
pub use behaviour::HttpStub;
pub use bugs::{BUGS, Mutants};
pub use capacity::{
    Capacity, EtcdCapacity, LoadLog, Measure, Population, RequestStats, ServerCapacity, service_account,
};
pub use clients::{Clients, Pace, Rate};
pub use clock::Clock;
pub use cluster::{Cluster, ClusterConfig, ClusterError, SYSTEM_NAMESPACES};
pub use costs::{CostTracker, Costs, OVERLOADED, QueueKind, QueueStats};
pub use edition::{Correction, Edition, EditionTracker};
pub use faults::{Fault, FaultId, Faults, Relist, Target};
pub use feature_gates::{FeatureGates, UnknownGate, is_capacity_gate, is_known_gate};
pub use gateway::{Gateway, WebhookHandler};
pub use holds::{Hold, Holding, Holds, SPARE_SERVER};
pub use hot_loop::{HotLoop, HotLoops};
pub use http_client::{HttpClient, HttpEvent, HttpListener};
pub use idle::IdleTracker;
pub use kubelet::{NodeConfig, pre_stop_duration};
pub use metrics::{ANNOTATION_PREFIX, MetricLoad, Metrics};
pub use pod_http::DialError;
pub use pod_programs::{
    ContainerCall, ContainerReply, Directory, POD_PORT, PlayedContainer, PodPrograms, Segment,
    expand_variables,
};
pub use program::{
    Component, ComponentOptions, Hosting, KUBERNETES, Placeholder, Program, ProgramContext, Programs,
};
pub use program_errors::{ErrorCause, OpenRequest, ProgramError, ProgramErrors, RequestEvent, error_in};
pub use provisioner::{Reach, StorageConfig};
pub use receipt::{Receipt, ReceiptKind, ReceiptObserver};
pub use rejected_writes::{RejectedWrite, RejectedWrites};
pub use relay::{
    BACKGROUND_LABEL, CLIENT_GROUP, CacheUpdate, Change, EtcdDirection, EtcdLink, Permit, RealConnection,
    RealResponse, RealServer, RealServers, padded,
};
pub use reorder::{Ordering, Reorder};
pub use server::EVENTS_UNREAD_MAX;
pub use stand_ins::{
    Duty, LimitedPolicy, NodeImages, Operator, PolicyNeed, Presence, Preview, StandIn, StandIns,
    WEBHOOK_CONFIGURATIONS,
};
pub use traffic::{LOAD_AGENT, Traffic, TrafficGenerator};
pub use trigger::{Armed, Trigger};
pub use webhooks::{
    DELAY_ANNOTATION, ExternalWebhookCaller, SERVING, WebhookRequest, WebhookResponder, WebhookResponse,
    status_error_text,
};
pub use world::{
    Commit, EtcdFaults, LogLine, MetricsScraper, Observer, ProgramFailure, UnknownCreateObserver, World,
};
