//! The published schemas of everything that is served, in both editions.
//!
//! `kubectl` reads them to find out how lists are merged, what a request may ask for, and what `kubectl explain` says.

mod components;
mod custom;
pub(crate) mod protobuf;
mod routes;
mod v2;
mod v3;

pub use routes::RETURN_DELETED;
pub(crate) use v2::document as v2_document;
pub(crate) use v3::{document as v3_document, names as v3_names};
