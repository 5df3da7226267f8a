//! Integration tests of cluster archives.

mod anonymise;
mod archive;
