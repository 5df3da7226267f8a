//! The integration tests of `schema`.

mod resources;
mod types;
