//! The integration tests of `report`.

mod claims;
mod codes;
mod common;
mod decisions;
mod fleet;
mod ranking;
mod schema;
mod verdict;
mod writers;
