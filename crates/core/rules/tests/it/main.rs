//! The integration tests of `rules`.

mod codes;
mod common;
mod fixtures;
mod harbor;
mod node;
mod operators;
mod properties;
mod rule_files;
mod rule_mistakes;
