//! Test Workflows: files in the form of Testkube's kinds, read, checked, filled in and run.
//!
//! A [`Library`] holds what files hold, and all that is wrong with them. A [`Plan`] is one workflow with its templates and parameters
//! filled in, taken apart into steps. [`run`] does the steps in their order, in a place that a [`run::Runner`] opens: folders of this
//! machine, containers, or pods. What came of it is a chapter of a report.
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
//! This crate must never know a simulation, or pass a step that could not run.

pub mod catalog;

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
mod validate;

pub use error::{ConstraintError, FieldError, LoadError, LookupError, ParameterError, PlanError};
pub use library::{Library, Manifest, workflow_ref};
pub use plan::{Action, Plan, Retry, Step};
