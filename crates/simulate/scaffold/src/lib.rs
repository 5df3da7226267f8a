//! Generates a scenario for an operator from the manifests that deploy it.
//!
//! [`generate()`] returns the files that `seaworthy guest new` writes, and [`for_search`] the scenario that `seaworthy explore`
//! starts from. The crate reads manifests and may run kustomize, but writes no files.
//!
//! # Invariants
//!
//! - The values of Secrets are redacted unless [`Options::keep_secrets`] is set.

mod error;
mod generate;
mod manifests;
mod operator;

pub use error::{KustomizeError, ScaffoldError};
pub use generate::{Generated, Options, for_search, generate};
