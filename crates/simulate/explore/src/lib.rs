//! Searches for faults that break a scenario, shrinks what it finds, and explains each failure.

pub mod search;
pub mod story;

pub use scenario::*; // TRANSITION
pub use scenario::{InitialState as Ground, RecordOptions as Keep}; // TRANSITION
