//! The options of a connection string: which ones a protocol knows, and their valid values.

use super::TargetError;
use super::tls::{TLS_MODES, TlsMode};
use crate::protocols::Protocol;

/// An option in the query of a URL, or in a `key=value` string.
#[derive(Clone, Copy, Debug)]
pub struct UrlOption {
    pub name: &'static str,
    pub description: &'static str,
    /// The names that other drivers use. Case, `-` and `_` never matter.
    pub aliases: &'static [&'static str],
    pub(crate) value: OptionValue,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OptionValue {
    Text,
    /// Text that appears in no output, and is not allowed on the command line.
    Secret,
    Number,
    Port,
    /// `true` or `false`, or another usual spelling of them.
    Flag,
    /// One of these words, in any case.
    Word(&'static [&'static str]),
    TlsMode,
    /// The path of a file, whose content [`super::Target::file`] returns.
    File,
}

pub(crate) const fn option(name: &'static str, value: OptionValue, description: &'static str) -> UrlOption {
    UrlOption { name, description, aliases: &[], value }
}

/// The options of every protocol but HTTP, whose query belongs to the server.
pub const COMMON_OPTIONS: &[UrlOption] = &[
    option("user", OptionValue::Text, "the user name").or(&["username"]),
    option("password", OptionValue::Secret, "the password"),
    option(
        "sslmode",
        OptionValue::TlsMode,
        "disable, allow, prefer, require, verify-ca or verify-full, as in libpq; the words of other drivers work too",
    )
    .or(&["ssl", "tls"]),
    option("sslrootcert", OptionValue::File, "a PEM file with CA certificates, or `system`").or(&["ssl-ca", "ssl_ca_certs"]),
    option("sslcert", OptionValue::File, "a PEM file with the client certificate").or(&["ssl_certfile"]),
    option("sslkey", OptionValue::File, "a PEM file with the client certificate's key").or(&["ssl_keyfile"]),
];

const FLAGS: [(&str, bool); 8] = [
    ("true", true),
    ("false", false),
    ("1", true),
    ("0", false),
    ("yes", true),
    ("no", false),
    ("on", true),
    ("off", false),
];

impl UrlOption {
    pub(crate) const fn or(self, aliases: &'static [&'static str]) -> Self {
        Self { aliases, ..self }
    }

    fn is_named(&self, name: &str) -> bool {
        std::iter::once(&self.name).chain(self.aliases).any(|own| is_same_word(own, name))
    }

    /// Returns the value in its usual spelling. An option without a value is switched on.
    pub(super) fn read(&self, written_name: &str, value: &str) -> Result<String, TargetError> {
        let one_of = |words: &[&'static str], value: &str| {
            words.iter().position(|word| is_same_word(word, value)).ok_or_else(|| {
                TargetError::InvalidOption {
                    option: self.name,
                    expected: format!("one of {}", words.join(", ")),
                    message: document::unknown(written_name, value, words),
                }
            })
        };
        let expected = |what: &str| TargetError::InvalidOption {
            option: self.name,
            expected: what.to_owned(),
            message: format!("invalid option {written_name}={value:?}: expected {what}"),
        };
        let switch = if value.is_empty() { "true" } else { value };
        Ok(match self.value {
            OptionValue::Number if value.parse::<u64>().is_err() => return Err(expected("a number")),
            OptionValue::Port if value.parse::<u16>().is_err() => return Err(expected("a port")),
            OptionValue::Flag => FLAGS[one_of(&FLAGS.map(|(word, _)| word), switch)?].1.to_string(),
            OptionValue::Word(words) => words[one_of(words, value)?].to_owned(),
            OptionValue::TlsMode => TLS_MODES[one_of(&TLS_MODES.map(|(word, _)| word), switch)?].0.to_owned(),
            _ => value.to_owned(),
        })
    }
}

impl TlsMode {
    /// Returns the mode for a value that [`UrlOption::read`] returned.
    pub(super) fn named(word: &str) -> Option<Self> {
        TLS_MODES.iter().find(|(known, _)| *known == word).map(|(_, mode)| *mode)
    }
}

impl Protocol {
    pub(super) fn all_options(&self) -> impl Iterator<Item = &'static UrlOption> {
        self.options.iter().chain(COMMON_OPTIONS)
    }

    pub(super) fn find_option(&self, name: &str) -> Option<&'static UrlOption> {
        self.all_options().find(|option| option.is_named(name))
    }
}

fn is_same_word(one: &str, other: &str) -> bool {
    fn letters(text: &str) -> impl Iterator<Item = u8> {
        text.bytes().filter(|byte| !matches!(byte, b'-' | b'_')).map(|byte| byte.to_ascii_lowercase())
    }
    letters(one).eq(letters(other))
}
