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

pub use ContainerRequest as ContainerCall; // TRANSITION
pub use ContainerStream as Wants; // TRANSITION
pub use EventEncoder as EventForm; // TRANSITION
pub use RestoreError as NotRestored; // TRANSITION
pub use StatusError as Refusal; // TRANSITION
pub use StorageLocator as Exports; // TRANSITION
