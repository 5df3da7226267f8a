//! Searches for faults that break a scenario, shrinks what it finds, and explains each failure.

pub mod bug_report;
pub mod campaign_report;
pub mod search;
pub mod search_report;
pub mod story;

pub use scenario::*; // TRANSITION
pub use scenario::{InitialState as Ground, RecordOptions as Keep}; // TRANSITION
