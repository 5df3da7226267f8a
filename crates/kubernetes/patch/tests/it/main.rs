//! The integration tests of `patch`.

mod apply;
mod strategic;
