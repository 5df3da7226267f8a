//! Integration tests of `cel`.

mod fuzz;
mod recorded;
