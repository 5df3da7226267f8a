//! What a chapter examined, without which it cannot pass.

use serde::{Deserialize, Serialize};

/// The number of runs, steps, objects or other things that a chapter's outcome is based on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Examined {
    count: usize,
    unit: String,
}

impl Examined {
    /// For a chapter whose work has not been done. Without checks or claims, it is skipped, and a report that has no other
    /// chapter is incomplete.
    pub const NOTHING: Self = Self { count: 0, unit: String::new() };

    /// `unit` is a noun in the singular. A count of zero skips the chapter but leaves the exit code alone, because an empty list
    /// is a valid answer.
    pub fn count(count: usize, unit: &str) -> Self {
        Self { count, unit: unit.to_owned() }
    }

    pub(crate) fn is_nothing(&self) -> bool {
        *self == Self::NOTHING
    }

    pub(crate) fn is_zero(&self) -> bool {
        self.count == 0
    }
}
