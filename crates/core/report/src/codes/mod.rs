//! The finding codes that unrelated crates need. All others are in the module `codes` of the crate that reports them.

pub(crate) mod steps;
pub(crate) mod trial;

pub use steps::*;
pub use trial::*;
