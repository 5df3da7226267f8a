//! Integration tests of the chapters of a trial.

mod demo;
mod fixes;
mod harm;
mod losses;
mod new_manifests;
mod references;
mod room;
mod sampling;
mod stand_ins;
