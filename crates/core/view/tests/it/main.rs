//! The integration tests of `view`.

mod accessors;
mod plurals;
mod rollout;
mod view;
