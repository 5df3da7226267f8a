//! Field selectors: `metadata.name=web,status.phase!=Running`.
//!
//! Upstream: `k8s.io/apimachinery/pkg/fields`. This module does not check which fields a kind supports.

use crate::SelectorError;
use std::fmt;

/// A field selector: all of its requirements must hold.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct FieldSelector {
    requirements: Vec<FieldRequirement>,
}

/// One condition on one field.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FieldRequirement {
    /// The field's path as written in the query, such as `spec.nodeName`.
    pub field: String,
    /// Whether the field must equal the value (`=`, `==`) or must not (`!=`).
    pub equal: bool,
    /// The value, unescaped.
    pub value: String,
}

impl FieldSelector {
    /// Parses comma-separated `field=value` terms. In a value, `\`, `,` and `=` are escaped with `\`.
    ///
    /// # Errors
    /// If a term has no operator or an invalid escape. The message is the API server's.
    pub fn parse(text: &str) -> Result<Self, SelectorError> {
        let mut terms = split_terms(text);
        terms.sort_unstable();
        let mut requirements = Vec::new();
        for term in terms.into_iter().filter(|term| !term.is_empty()) {
            let (field, equal, value) = split_term(term).ok_or_else(|| {
                SelectorError(format!("invalid selector: '{text}'; can't understand '{term}'"))
            })?;
            let value = unescape(value)?;
            // Upstream ignores terms with an empty field and value, such as `=`.
            if !field.is_empty() || !value.is_empty() {
                requirements.push(FieldRequirement { field: field.to_owned(), equal, value });
            }
        }
        Ok(Self { requirements })
    }

    /// Returns the requirements, sorted by their text.
    pub fn requirements(&self) -> &[FieldRequirement] {
        &self.requirements
    }

    /// Returns whether there are no requirements.
    pub fn is_everything(&self) -> bool {
        self.requirements.is_empty()
    }

    /// Returns the value that `field` is required to equal, if any.
    pub fn exact(&self, field: &str) -> Option<&str> {
        let found =
            self.requirements.iter().find(|requirement| requirement.equal && requirement.field == field);
        found.map(|requirement| requirement.value.as_str())
    }

    /// Returns whether every requirement holds. `read` returns a field's value, or `""` if it is absent.
    pub fn matches<'a>(&self, read: impl Fn(&str) -> &'a str) -> bool {
        self.requirements
            .iter()
            .all(|requirement| (read(&requirement.field) == requirement.value) == requirement.equal)
    }
}

/// Splits at the commas that are not escaped, keeping the escapes.
fn split_terms(text: &str) -> Vec<&str> {
    let mut escaped = false;
    text.split(|letter| {
        let is_separator = letter == ',' && !escaped;
        escaped = letter == '\\' && !escaped;
        is_separator
    })
    .collect()
}

/// Splits at the first operator.
fn split_term(term: &str) -> Option<(&str, bool, &str)> {
    let at = term.char_indices().map(|(at, _)| at).find(|at| {
        let rest = &term[*at..];
        rest.starts_with('=') || rest.starts_with("!=")
    })?;
    let (field, rest) = term.split_at(at);
    let (operator, equal) = match rest {
        _ if rest.starts_with("!=") => ("!=", false),
        _ if rest.starts_with("==") => ("==", true),
        _ => ("=", true),
    };
    Some((field, equal, &rest[operator.len()..]))
}

fn unescape(value: &str) -> Result<String, SelectorError> {
    let mut plain = String::with_capacity(value.len());
    let mut letters = value.chars();
    while let Some(letter) = letters.next() {
        match letter {
            '\\' => match letters.next() {
                Some(escaped @ ('\\' | ',' | '=')) => plain.push(escaped),
                other => {
                    let sequence = format!("\\{}", other.map(String::from).unwrap_or_default());
                    let text = format!("invalid field selector: invalid escape sequence: {sequence}");
                    return Err(SelectorError(text));
                }
            },
            ',' | '=' => {
                // Go prints the character's code point.
                let number = u32::from(letter);
                let text = format!("invalid field selector: unescaped character in value: {number}");
                return Err(SelectorError(text));
            }
            _ => plain.push(letter),
        }
    }
    Ok(plain)
}

impl std::str::FromStr for FieldSelector {
    type Err = SelectorError;

    fn from_str(text: &str) -> Result<Self, SelectorError> {
        Self::parse(text)
    }
}

/// Formats in query syntax, with escapes.
impl fmt::Display for FieldSelector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, requirement) in self.requirements.iter().enumerate() {
            write!(f, "{}{requirement}", if at == 0 { "" } else { "," })?;
        }
        Ok(())
    }
}

/// Formats in query syntax, with escapes.
impl fmt::Display for FieldRequirement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let operator = if self.equal { "=" } else { "!=" };
        write!(f, "{}{operator}", self.field)?;
        for letter in self.value.chars() {
            let escape = if matches!(letter, '\\' | ',' | '=') { "\\" } else { "" };
            write!(f, "{escape}{letter}")?;
        }
        Ok(())
    }
}
