//! The integration tests of `store`.

mod model;
mod store;
