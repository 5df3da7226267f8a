//! The integration tests of `sim`.

mod chaos;
mod choices;
mod common;
mod determinism;
mod diagnosis;
mod network;
mod processes;
mod schedules;
mod sync;
mod voyage;
