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
//! # Ok::<(), String>(())
//! ```
//!
//! This crate must never know a simulation, or pass a step that could not run.

pub mod catalog;
pub use catalog::policy as baseline; // TRANSITION
mod validate;
pub mod expression;
mod fields;
mod interpolate;
mod library;
mod merge;
mod parameters;
mod plan;
pub mod run;

pub use library::{Library, Manifest};
pub use plan::{Action, Plan, Step};
