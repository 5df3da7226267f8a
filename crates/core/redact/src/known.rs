//! The secrets that this process has read.

use crate::value_set::{BYTES_MIN, ValueSet};
use base64ct::{Base64Unpadded, Encoding};
use secrecy::{ExposeSecret, SecretString};
use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::ops::Range;
use std::sync::{LazyLock, PoisonError, RwLock};

/// A shorter piece of base64 occurs by chance.
const BASE64_BYTES_MIN: usize = 6;

static KNOWN: LazyLock<RwLock<Known>> = LazyLock::new(RwLock::default);

#[derive(Default)]
struct Known {
    masked: ValueSet,
    /// The values that are also public names.
    visible: BTreeSet<String>,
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
        forms.extend([line.to_owned(), json[1..json.len() - 1].to_owned(), url_form(line)]);
        forms.extend([r"'\''", r#"'"'"'"#].map(|quote| line.replace('\'', quote)));
    }

    let mut known = KNOWN.write().unwrap_or_else(PoisonError::into_inner);
    for form in &forms {
        if !known.visible.contains(form) {
            known.masked.insert(form);
        }
    }
}

fn url_form(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
            escaped.push(char::from(byte));
        } else {
            let _ = write!(escaped, "%{byte:02X}");
        }
    }
    escaped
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
    let mut found = BTreeSet::new();
    for name in names {
        found.extend(find(name).into_iter().map(|range| &name[range]));
    }

    let mut known = KNOWN.write().unwrap_or_else(PoisonError::into_inner);
    for value in found {
        known.masked.remove(value);
        known.visible.insert(value.to_owned());
    }
}

/// Returns where the known values are in a text.
pub(crate) fn find(text: &str) -> Vec<Range<usize>> {
    KNOWN.read().unwrap_or_else(PoisonError::into_inner).masked.find(text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{MASK, text as mask};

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
    fn a_secret_that_is_also_the_name_of_a_credential_does_not_uncover_it() {
        register("LEDGER_TOKEN");
        assert_eq!(mask("LEDGER_TOKEN=unregistered"), "*****=*****");
    }

    #[test]
    fn a_secret_that_is_a_public_name_stays_visible() {
        register("checkout-db");
        keep_visible(["checkout-db-0"]);
        assert_eq!(mask("Pod checkout-db-0"), "Pod checkout-db-0");
    }
}
