//! Makes text safe to display.
//!
//! The value of a free-form field, such as a variable, is hidden unless its form shows that it is harmless. [`field()`] and
//! [`ShownChange`] apply that rule. Sources [`learn()`] the objects that they read, so that [`free_text`] also masks those values
//! in messages, along with random words and whatever follows a sensitive name.
//!
//! [`text`] masks only what certainly is a secret, for Seaworthy's own identifiers, commands and files. [`Secret`] holds a
//! value that cannot be displayed or serialized.
//!
//! ```
//! let token = redact::Secret::new("s3cr3t-t0ken");
//! let message = format!("{} was refused by postgres://app:hunter2@db/shop", token.expose());
//! assert_eq!(redact::text(&message), "***** was refused by postgres://app:*****@db/shop");
//! ```
//!
//! # Invariants
//!
//! - Every report is redacted in `Draft::conclude`, and every line on stderr by `cli`. Code that truncates a
//!   text redacts it first, because half a secret is not recognized.
//! - The known secrets, values and names are process-wide state. They change only displayed text, never a run, a run
//!   key or a copy.

mod clients;
mod computed;
mod display;
mod field;
mod harmless;
mod hidden;
mod known;
mod learn;
mod local;
mod named;
mod names;
mod patterns;
mod public;
mod random;
mod runner;
mod value_set;

pub use computed::ObjectStrings;
pub use display::{ShownChange, field, format_field, is_hidden, without_secrets};
pub use known::{Secret, keep_visible, register};
pub use learn::{learn, learn_all, learn_parameter, learn_values, learn_variable};
pub use local::{Audience, for_each_audience, show_values_locally, shows_values_locally};
pub use names::suggests_secret;
pub use public::add_name;
pub use runner::without_runner_commands;

use object::OrderBy;
use regex::{Captures, Regex};
use std::borrow::Cow;
use std::ops::Range;
use std::sync::LazyLock;

/// What is displayed instead of a secret.
pub const MASK: &str = "*****";

/// ECMA-48 control sequences and OSC strings, and then any character that moves the cursor, reorders text or is not allowed in XML.
static CONTROL: LazyLock<Regex> = LazyLock::new(|| {
    regex(
        r"(?x) (?<dropped> \x1b\[[0-?]*[\x20-/]*[@-~] | \x1b\][^\x07\x1b\n]*(?:\x07|\x1b\\) | \r(?m:$) )
        | [\x00-\x08\x0b-\x1f\x7f-\x9f\u{2028}-\u{202e}\u{2066}-\u{2069}\u{fffe}\u{ffff}]",
    )
});
static JSON_STRING: LazyLock<Regex> = LazyLock::new(|| regex(r#""(?:[^"\\]|\\.)*""#));

fn regex(pattern: &str) -> Regex {
    Regex::new(pattern).expect("the pattern is a constant that tests compile")
}

/// Returns a text without secrets and without control characters other than line feeds and tabs.
pub fn text(text: &str) -> String {
    // Colour codes go first: they may stand inside a secret.
    let text = printable(text);

    let certain = patterns::find(&text).into_iter().filter(|found| found.is_certain);
    let secrets = known::find(&text).into_iter().chain(certain.map(|found| found.range));
    replace(&text, secrets.collect(), |_| MASK.to_owned())
}

/// Like [`text`], for a text that another program wrote, or that may quote one. It also masks whatever could be a secret.
pub fn free_text(text: &str) -> String {
    let text = printable(text);

    let mut secrets = known::find(&text);
    secrets.extend(patterns::find(&text).into_iter().map(|found| found.range));
    let values = hidden::find(&text);
    let all = [&secrets[..], &values, &random::find(&text)].concat();

    replace(&text, all, |range| {
        for_each_audience(|audience| {
            let may_be_shown = audience == Audience::Local
                && values.contains(&range)
                && !secrets.iter().any(|secret| range.contains(&secret.start));
            if may_be_shown { &text[range.clone()] } else { MASK }.to_owned()
        })
    })
}

/// Replaces parts of a text. Parts that overlap count as one.
fn replace(
    text: &str,
    mut ranges: Vec<Range<usize>>,
    replacement: impl Fn(Range<usize>) -> String,
) -> String {
    ranges.order_by_key(|range| range.start);
    ranges.dedup_by(|next, kept| {
        let overlaps = next.start < kept.end;
        if overlaps {
            kept.end = kept.end.max(next.end);
        }
        overlaps
    });

    let mut replaced = String::new();
    let mut done = 0;
    for range in ranges {
        replaced += &text[done..range.start];
        done = range.end;
        replaced += &replacement(range);
    }
    replaced + &text[done..]
}

/// Returns a text without control characters other than line feeds and tabs.
pub fn printable(text: &str) -> Cow<'_, str> {
    if text.bytes().all(|byte| matches!(byte, b' '..=b'~' | b'\n')) {
        return Cow::Borrowed(text);
    }
    CONTROL.replace_all(
        text,
        |found: &Captures<'_>| if found.name("dropped").is_some() { "" } else { "\u{fffd}" },
    )
}

/// Applies [`text`] to every string of a JSON text, and keeps its layout.
pub fn json(json: &str) -> Cow<'_, str> {
    JSON_STRING.replace_all(json, |found: &Captures<'_>| {
        let string = object::json::parse(found[0].as_bytes()).unwrap_or_default();
        let shown = text(string.str());
        if shown == string.str() { found[0].to_owned() } else { object::json::to_string(&shown.into()) }
    })
}

/// Returns a text as one word of a POSIX shell command.
pub fn shell_word(word: &str) -> String {
    // A word without control characters has no NUL, the only character that cannot be quoted.
    let word = printable(word).replace(['\n', '\t'], "\u{fffd}");
    shlex::try_quote(&word).map(Cow::into_owned).unwrap_or_default()
}

/// Returns an object's name as a positional argument of kubectl. A name such as `--all` must not become a flag.
pub fn name_argument(name: &str) -> String {
    format!("{}{}", if name.starts_with('-') { "-- " } else { "" }, shell_word(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_replaced() {
        assert_eq!(text("\x1b[2J\x1b[32mok\x1b[0m\r\n\tnext\x1b]0;title\x07"), "ok\n\tnext");
        assert_eq!(text("a\rb\x1bc\u{9b}d\u{202e}e\u{fffe}\0"), "a�b�c�d�e��");
    }

    #[test]
    fn json_stays_valid() {
        let written = r#"{"a": "--token=\"x y\" \u001b", "n": [1.50, "\u00e4"]}"#;
        assert_eq!(json(written), r#"{"a": "--token=***** �", "n": [1.50, "\u00e4"]}"#);
    }

    #[test]
    fn names_are_single_arguments() {
        let arguments = ["system:node-1.a", "a; rm -r $HOME", "--all", "a\nb"].map(name_argument);
        assert_eq!(arguments, ["system:node-1.a", "'a; rm -r $HOME'", "-- --all", "'a�b'"]);
    }
}
