//! Derives pseudonyms from a key with HMAC-SHA256.

use super::vocabulary::Vocabulary;
use super::{CollectedWords, addresses};
use ring::hmac;
use std::borrow::Cow;
use std::collections::{BTreeSet, HashMap, HashSet};

/// The pseudonyms of a copy.
pub(super) struct Pseudonyms {
    key: hmac::Key,
    /// Maps each word to its pseudonym, both in lowercase.
    words: HashMap<String, String>,
}

impl Pseudonyms {
    /// Assigns a pseudonym to each word that occurs in a name, or that Kubernetes's documentation does not
    /// use.
    pub(super) fn new(key: &[u8], vocabulary: &Vocabulary, collected: &CollectedWords) -> Self {
        let CollectedWords { words, named, own } = collected;
        let key = hmac::Key::new(hmac::HMAC_SHA256, key);
        let mut pseudonyms = Self { key, words: HashMap::new() };
        let mut taken: HashSet<String> = words.iter().cloned().collect();
        let may_stay = |word: &String| vocabulary.is_common(word) || own.contains(word);
        let all: BTreeSet<&String> = words.iter().chain(own.intersection(named)).collect();
        for word in all.into_iter().filter(|word| named.contains(*word) || !may_stay(word)) {
            let is_free =
                |new: &String| !taken.contains(new) && !vocabulary.is_own(new) && !vocabulary.is_common(new);
            // Very short words may have no unused pseudonym left; a collision is then accepted.
            let mut tries = (0..TRIES_MAX).map(|count| pseudonyms.candidate(word, count));
            let new = tries.find(is_free).unwrap_or_else(|| pseudonyms.candidate(word, TRIES_MAX));
            taken.insert(new.clone());
            pseudonyms.words.insert(word.clone(), new);
        }
        pseudonyms
    }

    /// Returns a word of the same length and shape: digits stay digits, and hexadecimal stays hexadecimal.
    fn candidate(&self, word: &str, count: u32) -> String {
        let mut context = hmac::Context::with_key(&self.key);
        context.update(b"word");
        context.update(&count.to_be_bytes());
        context.update(word.as_bytes());
        let mut seed = context.sign().as_ref().to_vec();
        let is_hex =
            word.len() >= HEX_BYTES_MIN && word.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-');
        let letters = if is_hex { 6 } else { 26 };
        let mut new = String::with_capacity(word.len());
        for (at, letter) in word.chars().enumerate() {
            if at > 0 && at % seed.len() == 0 {
                seed = hmac::sign(&self.key, &seed).as_ref().to_vec();
            }
            if !letter.is_alphanumeric() {
                new.push(letter);
                continue;
            }
            let draw = seed[at % seed.len()];
            let new_letter = if letter.is_numeric() { b'0' + draw % 10 } else { b'a' + draw % letters };
            new.push(char::from(new_letter));
        }
        new
    }

    /// Returns the pseudonym with the capitalization of the word, or the word itself if it has none.
    pub(super) fn word<'w>(&self, word: &'w str) -> Cow<'w, str> {
        let Some(new) = self.words.get(&word.to_lowercase()) else { return Cow::Borrowed(word) };
        if !word.contains(char::is_uppercase) {
            return Cow::Owned(new.clone());
        }
        let are_upper = word.chars().map(char::is_uppercase).chain(std::iter::repeat(false));
        let sized = new.chars().zip(are_upper);
        let sized =
            sized.map(|(letter, is_upper)| if is_upper { letter.to_ascii_uppercase() } else { letter });
        Cow::Owned(sized.collect())
    }

    pub(super) fn address(&self, address: &str) -> String {
        addresses::replace(address, &|known| hmac::sign(&self.key, known).as_ref()[0] & 1 == 1)
    }

    /// Returns whether an occurrence of a word in the output is a leak.
    pub(super) fn is_replaced(&self, word: &str) -> bool {
        word.len() >= DISTINCTIVE_BYTES_MIN && self.words.contains_key(&word.to_lowercase())
    }

    pub(super) fn len(&self) -> usize {
        self.words.len()
    }
}

/// The maximum number of candidates for one word.
const TRIES_MAX: u32 = 100;
/// Shorter words are not treated as hexadecimal numbers.
const HEX_BYTES_MIN: usize = 8;
/// Shorter words may occur by coincidence, so they do not count as leaks.
const DISTINCTIVE_BYTES_MIN: usize = 4;
