//! OpenAPI v2 and v3 documents for all served resources.
//!
//! `kubectl` uses them for list merge strategies, supported request parameters and `kubectl explain`.

mod components;
mod custom;
pub(crate) mod protobuf;
mod routes;
mod v2;
mod v3;

pub use routes::RETURN_DELETED;
pub(crate) use v2::document as v2_document;
pub(crate) use v3::{document as v3_document, names as v3_names};
