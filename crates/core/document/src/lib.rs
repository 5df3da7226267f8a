//! Files that people write, read strictly: an unknown field is an error that names its place and the field that was probably
//! meant.
//!
//! ```
//! let (document, value) = document::Document::parse("plan.yaml", "{soak: 5m, stepz: []}")?;
//! let mut fields = document.root(&value).fields()?;
//! fields.maybe("soak", document::Node::duration)?;
//! fields.get("steps");
//! let error = fields.finish().unwrap_err();
//! assert_eq!(error.to_string(), "plan.yaml:1:12: unknown field \"stepz\"; did you mean \"steps\"?");
//! # Ok::<(), document::DocumentError>(())
//! ```
//!
//! This crate must never know what a file is about, or open one.

mod error;
mod node;

/// The `apiVersion` of all documents that are Seaworthy's own.
pub const API_VERSION: &str = "seaworthy.dev/v1alpha1";

pub use error::{DocumentError, nearest, unknown};
pub use node::{Document, Fields, Node, Read};
