//! The integration tests of `view`.

mod plurals;
mod view;
