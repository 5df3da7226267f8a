//! Integration tests of the workflow crate.

mod expressions;
mod public;
