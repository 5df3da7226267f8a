//! The integration tests of `report`.

mod common;
mod schema;
mod verdict;
mod writers;
