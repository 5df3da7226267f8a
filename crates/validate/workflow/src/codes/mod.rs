//! The finding codes of this crate.

pub(crate) mod catalog;
pub(crate) mod runs;

pub use catalog::*;
pub use runs::*;
