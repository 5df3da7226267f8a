//! Reduces the body of an HTTP response to a number that does not depend on the pod or the time.

use crate::logs::templates::constant_words;
use object::sha256::sha256;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The parts of a time that are not numbers. They also count when cut to three letters.
const TIME_WORDS: &str = "AM PM Monday Tuesday Wednesday Thursday Friday Saturday Sunday January February March April May \
                          June July August September October November December";

/// A hash of the set of a body's constant words. Its 16 bits are too few to recover a text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BodyDigest(pub u16);

impl BodyDigest {
    pub fn of(body: &[u8]) -> Self {
        let text = String::from_utf8_lossy(body);
        if text.trim().is_empty() {
            return Self(0);
        }

        // The name of a pod or a host may have no digit.
        let mut words: BTreeSet<&str> =
            constant_words(&text).filter(|word| !word.contains(['-', '.'])).collect();
        for word in TIME_WORDS.split(' ') {
            words.remove(word);
            words.remove(word.get(..3).unwrap_or(word));
        }

        let hash = sha256(Vec::from_iter(words).join(" ").as_bytes());
        Self(u16::from_be_bytes([hash[0], hash[1]]))
    }
}
