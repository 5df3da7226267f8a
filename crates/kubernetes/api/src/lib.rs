//! Types shared by clients and servers of the Kubernetes API: a parsed [`Request`], the [`ApiError`] that a client
//! receives, and RBAC roles.
//!
//! This crate performs no I/O and implements no server behaviour, so client code can use it without depending on
//! `apiserver`.

mod body;
mod error;
mod options;
pub mod rbac;
mod request;
mod user;

pub use body::BodySource;
pub use error::ApiError;
pub use options::{Options, Preconditions};
pub use request::{PatchType, Request, Upgrade, Verb};
pub use user::User;
