//! Generates a scenario for an operator from the manifests that deploy it.
//!
//! [`generate()`] returns the files that `seaworthy guest new` writes, and [`for_search`] the scenario that `seaworthy explore`
//! starts from. The crate reads manifests and the repository around them, and may run kustomize and Helm, but writes no files.
//!
//! # Invariants
//!
//! - The values of Secrets are redacted unless [`Options::keep_secrets`] is set.

mod convert;
mod error;
mod generate;
mod inputs;
mod kinds;
mod locate;
mod manifests;
mod operator;
mod project;
mod samples;
mod skeleton;

pub use error::{KustomizeError, ScaffoldError};
pub use generate::{Generated, for_search, generate};
pub use inputs::Options;
pub use locate::default_path;
pub use skeleton::{FormError, PodProgram, Skeleton};
