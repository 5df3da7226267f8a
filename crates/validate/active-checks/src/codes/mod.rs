//! The finding codes of this crate, with one module for each check.

pub(crate) mod claims;
pub(crate) mod network;
pub(crate) mod policies;
pub(crate) mod rollout;
pub(crate) mod volumes;

pub use claims::*;
pub use network::*;
pub use policies::*;
pub use rollout::*;
pub use volumes::*;
