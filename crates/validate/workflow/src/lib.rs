//! Reads, validates and runs Test Workflows, in the format of Testkube's CRDs.
//!
//! A [`Library`] holds the manifests of a set of files, and their validation errors. One schema, in `fields`, drives
//! validation, interpolation and merging. A [`Plan`] is one workflow with its templates and parameters expanded. [`run`]
//! executes its steps: a [`run::Runner`] creates a [`run::Sandbox`] for each pod that Testkube would start, as local
//! processes, containers or a real pod. The result is a chapter of a report. [`catalog`] has the built-in workflows and
//! their verification.
//!
//! ```
//! use workflow::expression::Scope;
//! use workflow::{Library, Plan};
//!
//! let mut library = Library::default();
//! library.add("smoke.yaml", "
//! apiVersion: testworkflows.testkube.io/v1
//! kind: TestWorkflow
//! metadata: {name: smoke}
//! spec:
//!   config:
//!     host: {type: string}
//!   steps:
//!   - shell: curl -f https://{{ config.host }}/
//! ");
//! let smoke = library.workflow("smoke")?;
//! let plan = Plan::new(&library, smoke, &[("host".to_owned(), "shop.example".into())], &Scope::default())?;
//! assert_eq!(plan.spec["steps"][0]["shell"], "curl -f https://shop.example/");
//! # Ok::<(), workflow::PlanError>(())
//! ```
//!
//! # Invariants
//!
//! - A step that could not run is an error. No condition, `optional` or `negative` turns it into a pass.
//! - Secret values appear in no output. A value that is interpolated into a script is part of a command line, as the
//!   rest of the script is.
//! - This crate does not depend on the simulator, and does not implement features of Testkube's commercial edition.

pub mod catalog;
pub mod codes;

mod color;
mod error;
pub mod expression;
mod fields;
mod interpolate;
mod library;
mod merge;
mod parameters;
mod plan;
mod pool;
pub mod run;
mod trigger;
mod validate;

pub use color::colored_line;
pub use error::{ConstraintError, FieldError, LoadError, LookupError, ParameterError, PlanError};
pub use library::{Library, Manifest, workflow_ref};
pub use plan::{Action, Plan, Retry, Step};
