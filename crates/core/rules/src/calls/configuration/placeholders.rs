//! References to variables, as the kubelet, shells, frameworks and programs write them.

use std::collections::BTreeMap;

use super::super::address::UNKNOWN;
use super::TEXT_BYTES_MAX;

/// Characters for private use, which have no meaning in any format.
const MARKERS: std::ops::Range<u32> = 0xE000..0xF900;
const REFERENCE_BYTES_MAX: usize = 512;

/// The variables of a container.
#[derive(Default)]
pub(in crate::calls) struct Variables {
    pub values: BTreeMap<String, String>,
    /// Whether the container may have further variables, so that the default of a reference may not apply.
    pub is_partial: bool,
}

impl Variables {
    /// Replaces `$(NAME)` as the kubelet does.
    pub(in crate::calls) fn expand(&self, text: &str) -> String {
        let mut parts = text.split("$(");
        let mut expanded = parts.next().unwrap_or_default().to_owned();

        for part in parts {
            let (name, rest) = part.split_once(')').unwrap_or(("", part));
            let value = self.values.get(name).filter(|_| expanded.len() < TEXT_BYTES_MAX);

            expanded.push_str(value.map_or(UNKNOWN, String::as_str));
            expanded.push_str(rest);
        }
        expanded
    }

    fn resolve<'t>(&'t self, reference: &Reference<'t>) -> &'t str {
        if let Some(value) = self.values.get(reference.name) {
            return value;
        }

        // A name in lowercase is usually not a variable, as in `${db.host:x}` and `${vault:x}`.
        let is_unset = !self.is_partial && is_uppercase(reference.name);
        let Some(default) = reference.default.filter(|_| is_unset) else { return UNKNOWN };

        let inner = Reference::at(default, 0).filter(|inner| inner.end == default.len());
        inner.map_or(default, |inner| self.resolve(&inner))
    }
}

/// The values of the references in one text. While the text is parsed, each reference is a single character, so that neither its own
/// punctuation nor that of a password changes the structure.
#[derive(Default)]
pub(super) struct Placeholders<'t> {
    values: Vec<&'t str>,
    inserted_bytes: usize,
}

impl<'t> Placeholders<'t> {
    /// Replaces the references with markers. Without variables, a reference stands for itself.
    pub(super) fn mark(&mut self, text: &'t str, variables: Option<&'t Variables>) -> String {
        let mut marked = String::with_capacity(text.len());
        let mut copied = 0;

        for (at, _) in text.match_indices(['$', '<', '(', '[']) {
            let Some(reference) = Reference::at(text, at).filter(|found| found.start >= copied) else {
                continue;
            };
            let written = &text[reference.start..reference.end];
            let value = variables.map_or(written, |variables| variables.resolve(&reference));

            // The dollar sign in `pa$word` belongs to the text.
            let is_bare = written.len() == reference.name.len() + 1;
            let value =
                if is_bare && value == UNKNOWN && !is_uppercase(reference.name) { written } else { value };

            let marker = { MARKERS }.nth(self.values.len()).and_then(char::from_u32);
            self.values.push(value);
            marked.push_str(&text[copied..reference.start]);
            marked.push(marker.unwrap_or(char::REPLACEMENT_CHARACTER));
            copied = reference.end;
        }

        marked + &text[copied..]
    }

    pub(super) fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    /// Replaces the markers in a part of the text with their values.
    pub(super) fn fill(&mut self, marked: &str) -> String {
        if marked.is_ascii() {
            return marked.to_owned();
        }

        let mut filled = String::new();
        for letter in marked.chars() {
            let index = u32::from(letter).checked_sub(MARKERS.start);
            match index.and_then(|index| self.values.get(index as usize)) {
                Some(_) if self.inserted_bytes > TEXT_BYTES_MAX => filled.push_str(UNKNOWN),
                Some(value) => {
                    self.inserted_bytes += value.len();
                    filled.push_str(value);
                }
                None => filled.push(letter),
            }
        }
        filled
    }
}

/// Returns whether the application, a template or an injector replaces a value before it is used.
pub fn is_placeholder(value: &str) -> bool {
    let pairs = [("{", "}"), ("<", ">"), ("%", "%"), ("%", "s"), ("@", "@"), ("__", "__"), ("ENC(", ")")];
    let is_variable = Reference::at(value, 0).is_some_and(|reference| reference.end == value.len());

    is_variable
        || [UNKNOWN, "${", "$(", "$__", "{{"].iter().any(|part| value.contains(part))
        || ["vault:", "{cipher}"].iter().any(|start| value.starts_with(start))
        || pairs.iter().any(|(start, end)| value.starts_with(start) && value.ends_with(end))
}

struct Reference<'t> {
    start: usize,
    end: usize,
    name: &'t str,
    default: Option<&'t str>,
}

impl<'t> Reference<'t> {
    /// Reads the reference whose first punctuation mark is at this position.
    fn at(text: &'t str, at: usize) -> Option<Self> {
        match text.as_bytes()[at..] {
            [b'$', b'(' | b'{', ..] => {
                let close = closing(text, at + 1)?;
                // The OpenTelemetry Collector writes `${env:NAME}`.
                let inner = text[at + 2..close].trim_start_matches("env:");
                let (name, default) =
                    inner.split_once(':').map_or((inner, None), |(name, rest)| (name, Some(rest)));

                let default = default.filter(|rest| !rest.starts_with(['?', '+']));
                let default =
                    default.map(|rest| rest.strip_prefix(['-', '=']).unwrap_or(rest).trim_matches('"'));
                Some(Self { start: at, end: close + 1, name, default })
            }
            [b'$', ..] => {
                let name = text[at + 1..].split(|letter| !is_of_name(letter)).next()?;
                (!name.is_empty()).then_some(Self {
                    start: at,
                    end: at + 1 + name.len(),
                    name,
                    default: None,
                })
            }
            [b'<', b'%', b'=', ..] => Some(Self::of_expression(text, at, closing(text, at)? + 1)),
            [b'(' | b'[', b'"' | b'\'', ..] => {
                let start = text[..at].trim_end_matches(|letter| is_of_name(letter) || letter == '.').len();
                let function = text[start..at].to_ascii_lowercase();
                let reads_variable =
                    function.split('.').any(|part| ["env", "environ", "getenv"].contains(&part));

                if reads_variable {
                    Some(Self::of_expression(text, start, closing(text, at)? + 1))
                } else {
                    None
                }
            }
            _ => None,
        }
    }

    /// Reads an expression such as `os.getenv("NAME", "default")` or `<%= ENV['NAME'] %>`.
    fn of_expression(text: &'t str, start: usize, end: usize) -> Self {
        let mut quoted = text[start..end].split(['"', '\'']).skip(1).step_by(2);
        let name = quoted.next().unwrap_or_default();

        // A second name in uppercase is another variable.
        let default = quoted.next().filter(|default| !is_uppercase(default));
        Self { start, end, name, default }
    }
}

/// Returns the position of the bracket that closes the one at `at`.
fn closing(text: &str, at: usize) -> Option<usize> {
    let open = text.as_bytes()[at];
    let close = [b"()", b"[]", b"{}", b"<>"].into_iter().find(|pair| pair[0] == open)?[1];

    let mut depth = 0;
    for (offset, byte) in text[at..].bytes().take(REFERENCE_BYTES_MAX).enumerate() {
        depth += i32::from(byte == open) - i32::from(byte == close);
        if depth == 0 {
            return Some(at + offset);
        }
    }
    None
}

fn is_of_name(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || letter == '_'
}

fn is_uppercase(name: &str) -> bool {
    name.starts_with(|first: char| first.is_ascii_uppercase()) && !name.contains(char::is_lowercase)
}
