//! Strict reading of the YAML files that users write, such as scenarios and upgrade plans. An unknown field
//! is an error with its position and a suggestion, so a misspelled field never counts as omitted.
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
//! This crate opens no files and knows no particular format.

mod error;
mod node;

/// The `apiVersion` of Seaworthy's own file formats.
pub const API_VERSION: &str = "seaworthy.dev/v1alpha1";

pub use error::{DocumentError, nearest, suggestion, unknown};
pub use node::{Document, Fields, Node, Read};
