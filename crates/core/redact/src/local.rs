//! `--show-values`: texts that have one form for the user who ran the command, and another for everyone else.
//!
//! Such a text travels through findings as one private-use character, and only the writer of local output puts the value in
//! its place. Code that knows nothing about this, or that truncates the text, therefore cannot pass the value on.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::{Mutex, OnceLock, PoisonError};

/// The start of Unicode's supplementary private use areas, which last to the end of Unicode.
const FIRST_PLACEHOLDER: u32 = 0xf_0000;

static PLACEHOLDERS: OnceLock<Mutex<Placeholders>> = OnceLock::new();

/// Who reads a text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Audience {
    /// Sees only the values that are known to be harmless.
    Anyone,
    /// Sees every value that is not a secret.
    Local,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Forms {
    for_anyone: String,
    local: String,
}

#[derive(Default)]
struct Placeholders {
    forms: BTreeMap<char, Forms>,
    /// Equal texts get the same placeholder, because findings are grouped by their texts.
    by_forms: BTreeMap<Forms, char>,
}

/// Keeps hidden values for local output from now on.
pub fn show_values_locally() {
    PLACEHOLDERS.get_or_init(Mutex::default);
}

/// Returns whether texts may have placeholders.
pub fn shows_values_locally() -> bool {
    PLACEHOLDERS.get().is_some()
}

/// Returns the text for anyone, or else a placeholder for both forms if values are shown locally.
pub fn for_each_audience(write: impl Fn(Audience) -> String) -> String {
    let for_anyone = write(Audience::Anyone);
    let Some(placeholders) = PLACEHOLDERS.get() else { return for_anyone };

    let forms = Forms { for_anyone, local: write(Audience::Local) };
    if forms.local == forms.for_anyone {
        return forms.for_anyone;
    }

    let mut placeholders = placeholders.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(known) = placeholders.by_forms.get(&forms) {
        return known.to_string();
    }
    let Some(next) = char::from_u32(FIRST_PLACEHOLDER + placeholders.forms.len() as u32) else {
        return forms.for_anyone;
    };

    placeholders.forms.insert(next, forms.clone());
    placeholders.by_forms.insert(forms, next);
    next.to_string()
}

impl Audience {
    /// Replaces the placeholders in a text with what this audience may see.
    pub fn resolve(self, text: &str) -> Cow<'_, str> {
        let Some(placeholders) = PLACEHOLDERS.get() else { return Cow::Borrowed(text) };
        let placeholders = placeholders.lock().unwrap_or_else(PoisonError::into_inner);

        let mut resolved = String::new();
        for letter in text.chars() {
            match (placeholders.forms.get(&letter), self) {
                (Some(forms), Self::Anyone) => resolved += &forms.for_anyone,
                (Some(forms), Self::Local) => resolved += &forms.local,
                (None, _) => resolved.push(letter),
            }
        }
        Cow::Owned(resolved)
    }
}
