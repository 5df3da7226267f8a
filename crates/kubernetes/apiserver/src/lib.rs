//! The semantics of the Kubernetes API server, without I/O.
//!
//! [`Server::handle`] maps a [`Request`] to a [`Response`], and [`Server::handle_http`] adds authentication,
//! authorization and encodings. Storage, webhooks, time and randomness are behind a [`Driver`], so the same
//! code serves the simulated control plane, a real HTTPS endpoint and tests.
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
//! # Layers
//!
//! A module imports only from its own row and the rows below it.
//!
//! | Modules | Purpose |
//! |---|---|
//! | `http` | Routing, body parsing and response encoding |
//! | `handlers` | Verbs, subresources, managed fields and the CRD controllers |
//! | `admission`, `quota`, `access` | Admission plugins, authentication and RBAC |
//! | `call` | The context of one request |
//! | `server`, `restore`, `response`, `watch` | Configuration, served resources and results |
//! | `custom` | Schemas and CEL rules of CRDs |
//! | `kinds` | Defaulting and validation of built-in kinds |
//! | `decode`, `protobuf`, `status`, `driver`, `resources` | Decoders, errors and the driver interface |
//!
//! # Usage
//!
//! - Call [`Server::tend_definitions`] after writes, so that CRDs are established and deleted. Handlers treat
//!   custom and built-in resources alike.
//! - Pass objects from a cluster dump through [`Server::restored`] before storing them. A dump may be
//!   incomplete or use a removed API version, and controllers rely on defaults.
//! - Every write updates `managedFields` from the submitted object, before admission. A server that only
//!   simulated controllers use can skip that with [`ServerOptions::for_models`].
//!
//! # Invariants
//!
//! - The crate has no clock, randomness or network access. Two drivers that return the same results produce
//!   the same response.
//! - A subtree that a request shares with the stored object ([`object::Value::same`]) is not decoded or validated
//!   again, and stays shared. A copy of a valid subtree gives the same result.
//! - A rejected request yields a response whose `Status` has the real server's wording. [`Server::handle`]
//!   does not return a Rust error.

mod access;
mod admission;
mod bootstrap;
mod call;
mod container_stream;
mod custom;
mod decode;
mod driver;
mod edit;
mod exports;
mod field_error;
mod field_selectors;
mod handlers;
mod http;
mod http_request;
mod kinds;
mod memory;
mod object_meta;
mod options;
pub mod protobuf;
pub mod quota;
mod registry;
mod resource_traits;
mod resources;
mod response;
mod restore;
mod server;
mod status;
mod watch;
mod webhook_client;

pub use api::{ApiError, Options, PatchType, Preconditions, Request, User, Verb};
pub use bootstrap::{initial_objects, initial_objects_of};
pub use container_stream::{Channel, ContainerRequest, ContainerStream, LogOptions};
pub use decode::error::{DecodeError, StrictError};
pub use driver::{CommitError, Driver, ReadAt, ReadError, WebhookCall, WebhookError, WebhookService};
pub use exports::StorageLocator;
pub use field_error::{FieldError, FieldPath};
pub use http::{BODY_BYTES_MAX, EventEncoder, HttpBody, HttpResponse, parse_request};
pub use http_request::HttpRequest;
pub use memory::MemoryDriver;
pub use response::{Body, List, Response};
pub use restore::{RestoreError, was_stored};
pub use server::{AdmissionPlugin, Server, ServerOptions, TokenTable};
pub use status::{OPTIMISTIC_LOCK, StatusError};
pub use watch::{WatchEvent, WatchEventKind, WatchFilter, WatchFrom, WatchStart};
pub use webhook_client::ANSWER_ANNOTATION;
