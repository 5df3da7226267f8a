//! Integration tests of `source`.

mod archives;
mod cluster;
mod files;
mod origins;
mod repository;
