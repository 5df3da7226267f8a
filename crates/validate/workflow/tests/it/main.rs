//! Integration tests of the workflow crate.

mod errors;
mod expressions;
mod parameters;
mod public;
