//! Marks the claims that rest on something that does not run in the simulator.

use crate::InitialState;
use report::Chapter;

/// Adds to a chapter what its claims rest on, given the copy before and after its event.
pub fn record_assumptions(_chapter: &mut Chapter, _before: &InitialState, _after: &InitialState) {}
