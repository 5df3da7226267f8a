//! The secrets that this process has read.

use crate::MASK;
use aho_corasick::{AhoCorasick, AhoCorasickKind};
use base64ct::{Base64Unpadded, Encoding};
use secrecy::{ExposeSecret, SecretString};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Masking anything shorter would make all output unreadable.
const BYTES_MIN: usize = 4;
/// A shorter piece of base64 occurs by chance.
const BASE64_BYTES_MIN: usize = 6;

static KNOWN: Mutex<Known> =
    Mutex::new(Known { values: BTreeSet::new(), visible: BTreeSet::new(), matcher: None });

struct Known {
    values: BTreeSet<String>,
    /// The values that are also public names.
    visible: BTreeSet<String>,
    matcher: Option<Arc<AhoCorasick>>,
}

fn known() -> MutexGuard<'static, Known> {
    KNOWN.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A secret value. It cannot be displayed or serialized, and [`crate::text`] masks it wherever it turns up.
#[derive(Clone, Debug)]
pub struct Secret(SecretString);

impl Secret {
    /// Wraps and [`register`]s a value.
    pub fn new(value: &str) -> Self {
        register(value);
        Self(value.into())
    }

    /// Returns the value, to send it to its server.
    pub fn expose(&self) -> &str {
        self.0.expose_secret()
    }
}

/// Masks every line of a value from now on, also in base64, in JSON, in a URL and in shell quotes.
pub fn register(value: &str) {
    let mut forms: Vec<String> = base64_forms(value).collect();
    for line in value.lines().map(str::trim).filter(|line| line.len() >= BYTES_MIN) {
        let json = object::json::to_string(&line.into());
        let in_url = |byte: u8| match byte {
            _ if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) => char::from(byte).to_string(),
            _ => format!("%{byte:02X}"),
        };
        forms.extend([
            line.to_owned(),
            json[1..json.len() - 1].to_owned(),
            line.bytes().map(in_url).collect(),
        ]);
        forms.extend([r"'\''", r#"'"'"'"#].map(|quote| line.replace('\'', quote)));
    }
    let mut known = known();
    for form in forms {
        if known.values.insert(form) {
            known.matcher = None;
        }
    }
}

/// Returns what a value looks like inside longer base64, at each of the three possible offsets.
fn base64_forms(value: &str) -> impl Iterator<Item = String> {
    let at_offset = |offset: usize| {
        let encoded = Base64Unpadded::encode_string(&[&[0; 2][..offset], value.as_bytes()].concat());
        encoded.get((offset * 4).div_ceil(3)..(offset + value.len()) * 4 / 3).map(str::to_owned)
    };
    (0..3).filter_map(at_offset).filter(|form| form.len() >= BASE64_BYTES_MIN)
}

/// Stops masking the known values that occur in these public names. Masking a password that is also the name of a namespace
/// would make reports useless, and would reveal it.
pub fn keep_visible<'a>(names: impl IntoIterator<Item = &'a str>) {
    let Some(matcher) = matcher() else { return };
    let found =
        names.into_iter().flat_map(|name| matcher.find_overlapping_iter(name).map(|at| &name[at.range()]));
    let found: BTreeSet<&str> = found.collect();
    if !found.is_empty() {
        let mut known = known();
        known.visible.extend(found.into_iter().map(str::to_owned));
        known.matcher = None;
    }
}

fn matcher() -> Option<Arc<AhoCorasick>> {
    let mut known = known();
    if known.matcher.is_none() && !known.values.is_empty() {
        let matcher = AhoCorasick::builder()
            // A DFA of long tokens would take hundreds of megabytes.
            .kind(Some(AhoCorasickKind::ContiguousNFA))
            .build(known.values.difference(&known.visible));
        known.matcher =
            Some(Arc::new(matcher.expect("the values fit into memory, and so into the automaton")));
    }
    known.matcher.clone()
}

/// Masks the known values. Values that overlap become one mask.
pub(crate) fn mask(text: &str) -> String {
    let Some(matcher) = matcher() else { return text.to_owned() };
    let mut found: Vec<_> = matcher.find_overlapping_iter(text).map(|at| (at.start(), at.end())).collect();
    found.sort_unstable();
    let mut masked = String::new();
    let mut done = 0;
    for (start, end) in found {
        if start >= done {
            masked.extend([&text[done..start], MASK]);
        }
        done = done.max(end);
    }
    masked + &text[done..]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_masked_in_every_encoding() {
        let secret = Secret::new("it's \"0pen\"/sesame");
        assert!(!format!("{secret:?}").contains("sesame"));
        for shown in [
            secret.expose(),
            r#"it's \"0pen\"/sesame"#,
            "it%27s%20%220pen%22%2Fsesame",
            r#"it'\''s "0pen"/sesame"#,
        ] {
            assert_eq!(mask(&format!("<{shown}>")), "<*****>");
        }
        for user in ["a:", "ab:", "abc:"] {
            let masked =
                mask(&Base64Unpadded::encode_string(format!("{user}{}!", secret.expose()).as_bytes()));
            assert!(masked.contains(MASK) && masked.len() < 16, "{masked}");
        }
    }

    #[test]
    fn overlapping_secrets_are_masked_completely() {
        register("alpha-beta");
        register("beta-gamma");
        assert_eq!(mask("alpha-beta-gamma, alpha-beta"), "*****, *****");
    }

    #[test]
    fn a_secret_that_is_a_public_name_stays_visible() {
        register("checkout-db");
        keep_visible(["checkout-db-0"]);
        assert_eq!(mask("Pod checkout-db-0"), "Pod checkout-db-0");
    }
}
