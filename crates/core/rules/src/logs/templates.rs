//! Groups the lines of a log by their template, which is what remains without numbers, IDs and a few names.

use std::collections::BTreeSet;

use object::sha256::sha256;
use serde::{Deserialize, Serialize};

/// Lines have one template if they share this percentage of their words.
const SHARED_PERCENT: usize = 70;
/// The rest of a very long line is data.
const WORDS_MAX: usize = 60;

/// The constant words of a line.
pub(crate) struct Template<'a>(BTreeSet<&'a str>);

impl<'a> Template<'a> {
    pub(crate) fn of(line: &'a str) -> Self {
        let mut words = BTreeSet::new();

        for part in parts(line) {
            // All lines of a structured log have the same keys.
            let is_key = part.ends_with('=') || part.starts_with('"') && part.ends_with("\":");

            if !is_key && words.len() < WORDS_MAX {
                words.extend(constant_word(part));
            }
        }
        Self(words)
    }

    pub(crate) fn matches(&self, other: &Self) -> bool {
        are_alike(&self.0, &other.0)
    }

    pub(crate) fn fingerprint(&self) -> Fingerprint {
        let hashes = self.0.iter().map(|word| sha256(word.as_bytes()));
        Fingerprint(hashes.map(|hash| u16::from_be_bytes([hash[0], hash[1]]) >> 4).collect())
    }
}

/// Returns all constant words of a text, including its keys.
pub(crate) fn constant_words(text: &str) -> impl Iterator<Item = &str> {
    parts(text).filter_map(constant_word)
}

fn parts(text: &str) -> impl Iterator<Item = &str> {
    text.split_inclusive(|next: char| !next.is_alphanumeric() && !"-_./\"".contains(next))
}

fn constant_word(part: &str) -> Option<&str> {
    let word = part.trim_matches(|edge: char| !edge.is_alphanumeric());
    (!word.is_empty() && !word.contains(char::is_numeric)).then_some(word)
}

/// A template that may be saved. It has 12 bits of each word's hash, which are too few to recover a name or a password.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Fingerprint(BTreeSet<u16>);

impl Fingerprint {
    pub(crate) fn matches(&self, other: &Self) -> bool {
        are_alike(&self.0, &other.0)
    }
}

fn are_alike<T: Ord>(one: &BTreeSet<T>, other: &BTreeSet<T>) -> bool {
    100 * one.intersection(other).count() >= SHARED_PERCENT * one.len().max(other.len())
}
