//! The semantics of the Kubernetes API, without input or output.
//!
//! A [`Request`] goes in, a [`Response`] comes out. All that lies outside is behind a [`Driver`]: reads of the
//! storage, writes to it, waiting, the time and entropy. So the same server stands behind a simulated control plane,
//! behind a real HTTPS endpoint and in tests.
//!
//! ```
//! use apiserver::{MemoryDriver, Request, Server};
//! use object::{GroupVersionResource, Time, value};
//! use schema::KubernetesVersion;
//!
//! let server = Server::new(KubernetesVersion::V1_36);
//! let driver = MemoryDriver::new(Time::from_unix_seconds(1_790_000_000));
//! let namespaces = GroupVersionResource::new("", "v1", "namespaces");
//! let created = driver.handle(&server, Request::create(&namespaces, value!({"metadata": {"name": "shop"}})));
//! assert_eq!((created.code, created.value()["status"]["phase"].str()), (201, "Active"));
//! let again = driver.handle(&server, Request::create(&namespaces, value!({"metadata": {"name": "shop"}})));
//! assert_eq!((again.code, again.reason()), (409, "AlreadyExists"));
//! ```
//!
//! This crate must never know how a request arrived, how objects are stored, or what time it is.

mod access;
mod admission;
mod allocate;
mod body;
mod call;
mod components;
mod containers;
mod continuation;
mod create;
mod custom;
mod decode;
mod delete;
mod driver;
mod edit;
mod eviction;
mod exported;
mod field;
mod fields;
mod http;
mod http_form;
mod initial;
mod kinds;
mod managed;
mod memory;
mod meta;
mod metrics;
mod node_requests;
mod options;
mod patch_verb;
mod paths;
pub mod protobuf;
pub mod quota;
mod read;
mod response;
mod restore;
mod route;
mod server;
mod status;
mod subresource;
mod traits;
mod update;
mod watch;

pub use access::TokenTable;
pub use admission::{ANSWER_ANNOTATION, AdmissionPlugin};
pub use api::{ApiError, Options, PatchType, Preconditions, Request, User, Verb};
pub use body::BODY_BYTES_MAX;
pub use containers::{Channel, ContainerCall, LogOptions, Wants};
pub use decode::error::{DecodeError, StrictError};
pub use driver::{CommitError, Driver, ReadAt, ReadError, WebhookCall, WebhookError, WebhookService};
pub use exported::Exports;
pub use field::{FieldError, FieldPath};
pub use http::{HttpBody, HttpRequest, HttpResponse};
pub use http_form::EventForm;
pub use initial::{initial_objects, initial_objects_of};
pub use memory::MemoryDriver;
pub use response::{Body, List, Response};
pub use restore::{NotRestored, was_stored};
pub use route::parse_request;
pub use server::{Server, ServerOptions};
pub use status::{OPTIMISTIC_LOCK, Refusal};
pub use watch::{WatchEvent, WatchEventKind, WatchFilter, WatchFrom, WatchStart};
