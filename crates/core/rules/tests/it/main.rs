//! The integration tests of `rules`.

mod causes;
mod codes;
mod common;
mod false_alarms;
mod fixtures;
mod harbor;
mod node;
mod objects;
mod operators;
mod properties;
mod rule_files;
mod rule_mistakes;
