//! The published schemas of everything that is served, in both editions.
//!
//! `kubectl` reads them to find out how lists are merged, what a request may ask for, and what `kubectl explain` says.

mod components;
mod custom;
pub(crate) mod protobuf;
mod routes;
mod second;
mod third;

pub use routes::RETURN_DELETED;
pub(crate) use second::document as second_document;
pub(crate) use third::{document as third_document, names as third_names};
