//! The parts of a report about the load on a control plane: where it came from, its latency, and how to relieve it.

mod latency;
mod remedies;

pub(crate) use latency::latency_table;
pub use latency::{describe_latency, describe_observed};
pub use remedies::overload_remedies;
