//! Integration tests of the chapters of a trial.

mod demo;
mod losses;
mod new_manifests;
