//! The integration tests of `report`.

mod codes;
mod common;
mod ranking;
mod schema;
mod verdict;
mod writers;
