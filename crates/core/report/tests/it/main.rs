//! The integration tests of `report`.

mod common;
mod ranking;
mod schema;
mod verdict;
mod writers;
