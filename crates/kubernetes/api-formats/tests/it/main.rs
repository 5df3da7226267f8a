//! Integration tests of `api-formats`.

mod documents;
mod recorded;
