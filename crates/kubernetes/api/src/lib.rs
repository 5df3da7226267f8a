//! What clients and servers of the Kubernetes API share. This crate performs no I/O.

pub mod rbac;
