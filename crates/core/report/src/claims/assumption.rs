//! The conditions of a "Go".

use crate::phrase::abbreviate;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// The number of subjects that one condition names. The claims have all of them.
const NAMED_MAX: usize = 3;

/// Something that was not run, but that the input supports. Without such support, it is a [`Gap`](crate::Gap).
///
/// Its text completes "Go, if ...".
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Assumption {
    /// The start of the text, such as `CloudNativePG moves the primary of`.
    pub condition: String,
    /// The end of the text, such as `shop/orders`. It may be empty.
    pub subject: String,
}

impl Assumption {
    pub fn new(condition: impl Into<String>, subject: impl Into<String>) -> Self {
        Self { condition: condition.into(), subject: subject.into() }
    }

    /// Returns one clause for each condition, with its subjects.
    pub fn clauses<'a>(all: impl IntoIterator<Item = &'a Self>) -> Vec<String> {
        let mut by_condition: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
        for assumption in all {
            by_condition.entry(&assumption.condition).or_default().insert(&assumption.subject);
        }

        let mut clauses = Vec::new();
        for (condition, subjects) in by_condition {
            clauses.push(Self::new(condition, abbreviate(subjects, NAMED_MAX)).to_string());
        }
        clauses
    }
}

impl fmt::Display for Assumption {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(format!("{} {}", self.condition, self.subject).trim_end())
    }
}
