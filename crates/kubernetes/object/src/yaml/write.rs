//! Writing YAML in block style, byte for byte as Kubernetes does.
//!
//! Upstream: `encode.go`, `sorter.go` and `emitterc.go` of `go.yaml.in/yaml/v2`, which `sigs.k8s.io/yaml` uses.

use super::scalar;
use super::style::{ScalarAnalysis, escaped, is_ambiguous, is_break, is_printable};
use crate::{Key, Map, Value};
use std::cmp::Ordering;

/// Past this column, a line is folded at the next space.
const WIDTH: usize = 80;

/// Longer keys are written as `? key`.
const KEY_BYTES_MAX: usize = 128;

pub(super) fn document(value: &Value, out: &mut String) {
    let mut writer = Writer { out, column: 0 };
    match value {
        Value::Map(map) if !map.is_empty() => writer.entries(map, 0),
        Value::List(list) if !list.is_empty() => writer.items(list.as_slice(), 0),
        scalar => writer.scalar(scalar, 2, true),
    }
    writer.end_line();
}

struct Writer<'a> {
    out: &'a mut String,
    /// The number of characters on the current line.
    column: usize,
}

impl Writer<'_> {
    fn put(&mut self, text: &str) {
        self.out.push_str(text);
        self.column += text.chars().count();
    }

    fn put_char(&mut self, character: char) {
        self.out.push(character);
        self.column += 1;
    }

    fn end_line(&mut self) {
        if self.column > 0 {
            self.out.push('\n');
            self.column = 0;
        }
    }

    /// Starts a line at the given column.
    fn indent(&mut self, indent: usize) {
        self.end_line();
        self.out.extend(std::iter::repeat_n(' ', indent));
        self.column = indent;
    }

    /// Writes a map's entries. The cursor is at the position of the first key.
    fn entries(&mut self, map: &Map, indent: usize) {
        let mut entries: Vec<(&Key, &Value)> = map.iter().collect();
        entries.sort_by(|(a, _), (b, _)| natural_order(a.as_str(), b.as_str()));
        for (at, (key, value)) in entries.into_iter().enumerate() {
            if at > 0 {
                self.indent(indent);
            }
            let key = key.as_str();
            if key == "<<" {
                // Upstream writes it without quotes, which reads back as a merge.
                self.put("\"<<\":");
                self.value(value, indent);
            } else if key.len() <= KEY_BYTES_MAX && !key.contains(is_break) {
                self.text(key, None);
                self.put(":");
                self.value(value, indent);
            } else {
                self.put("? ");
                self.text(key, Some(indent + 2));
                self.indent(indent);
                self.put(":");
                self.marked(value, indent);
            }
        }
    }

    /// Writes a list's items. The cursor is at the position of the first dash.
    fn items(&mut self, items: &[Value], indent: usize) {
        for (at, value) in items.iter().enumerate() {
            if at > 0 {
                self.indent(indent);
            }
            self.put("-");
            self.marked(value, indent);
        }
    }

    /// Writes the value of a key. A collection starts on a new line, and a list is not indented further than
    /// the key.
    fn value(&mut self, value: &Value, indent: usize) {
        match value {
            Value::Map(map) if !map.is_empty() => {
                self.indent(indent + 2);
                self.entries(map, indent + 2);
            }
            Value::List(list) if !list.is_empty() => {
                self.indent(indent);
                self.items(list.as_slice(), indent);
            }
            scalar => self.scalar(scalar, indent + 2, false),
        }
    }

    /// Writes the value after a one-character indicator. A collection starts on the same line.
    fn marked(&mut self, value: &Value, indent: usize) {
        match value {
            Value::Map(map) if !map.is_empty() => {
                self.put(" ");
                self.entries(map, indent + 2);
            }
            Value::List(list) if !list.is_empty() => {
                self.put(" ");
                self.items(list.as_slice(), indent + 2);
            }
            scalar => self.scalar(scalar, indent + 2, false),
        }
    }

    /// Writes a scalar or an empty collection. `indent` applies to continuation lines.
    fn scalar(&mut self, value: &Value, indent: usize, is_document: bool) {
        if !is_document {
            self.put(" ");
        }
        match value {
            Value::Null => self.put("null"),
            Value::Bool(flag) => self.put(if *flag { "true" } else { "false" }),
            Value::Int(number) => self.put(&number.to_string()),
            Value::UInt(number) => self.put(&number.to_string()),
            Value::Float(number) => self.put(&float(*number)),
            Value::Str(text) => self.text(text, Some(indent)),
            Value::List(_) => self.put("[]"),
            Value::Map(_) => self.put("{}"),
        }
    }

    /// Writes a string in the style that upstream chooses. Without an `indent`, it stays on one line.
    fn text(&mut self, text: &str, indent: Option<usize>) {
        let shape = ScalarAnalysis::of(text);
        if text.contains('\n') {
            match indent {
                Some(indent) if !shape.ends_blank && !shape.is_special => self.literal(text, indent),
                _ => self.double_quoted(text, indent),
            }
        } else if !matches!(scalar::plain(text), Ok(Value::Str(_))) || is_ambiguous(text) || shape.is_special
        {
            self.double_quoted(text, indent);
        } else if shape.has_indicator || shape.ends_blank || text.starts_with(' ') {
            self.single_quoted(text, indent);
        } else {
            self.folded(text, indent, 0..=text.len(), |writer, character| writer.put_char(character));
        }
    }

    /// Writes a string, replacing single spaces past the line width with line breaks if they are within
    /// `foldable`.
    fn folded(
        &mut self,
        text: &str,
        indent: Option<usize>,
        foldable: std::ops::RangeInclusive<usize>,
        write: impl Fn(&mut Self, char),
    ) {
        let mut after_blank = false;
        for (at, character) in text.char_indices() {
            let next_is_blank = text.as_bytes().get(at + 1) == Some(&b' ');
            match indent {
                Some(indent)
                    if character == ' '
                        && !after_blank
                        && !next_is_blank
                        && self.column > WIDTH
                        && foldable.contains(&at) =>
                {
                    self.indent(indent);
                }
                _ => write(self, character),
            }
            after_blank = character == ' ';
        }
    }

    fn single_quoted(&mut self, text: &str, indent: Option<usize>) {
        self.put("'");
        self.folded(text, indent, 1..=text.len().saturating_sub(2), |writer, character| {
            writer.put(if character == '\'' { "''" } else { "" });
            if character != '\'' {
                writer.put_char(character);
            }
        });
        self.put("'");
    }

    fn double_quoted(&mut self, text: &str, indent: Option<usize>) {
        // Upstream checks the start of the string for a byte order mark, whichever character it is writing.
        let all_escaped = text.starts_with('\u{feff}');
        let mut after_blank = false;
        self.put("\"");
        for (at, character) in text.char_indices() {
            let is_inner = at > 0 && at + 1 < text.len();
            match indent {
                _ if all_escaped || !is_printable(character) || matches!(character, '\n' | '"' | '\\') => {
                    self.put(&escaped(character));
                }
                Some(indent) if character == ' ' && !after_blank && self.column > WIDTH && is_inner => {
                    self.indent(indent);
                    if text.as_bytes().get(at + 1) == Some(&b' ') {
                        self.put("\\");
                    }
                }
                _ => self.put_char(character),
            }
            after_blank = character == ' ';
        }
        self.put("\"");
    }

    /// Writes a literal block scalar.
    fn literal(&mut self, text: &str, indent: usize) {
        self.put("|");
        if text.starts_with([' ', '\n']) {
            self.put("2");
        }
        let body = text.strip_suffix('\n');
        match body {
            None => self.put("-"),
            Some(body) if body.is_empty() || body.ends_with('\n') => self.put("+"),
            Some(_) => {}
        }
        self.end_line();
        for line in text.split_inclusive('\n') {
            let (line, ends) = line.strip_suffix('\n').map_or((line, false), |line| (line, true));
            if !line.is_empty() {
                self.indent(indent);
                self.put(line);
            }
            if ends {
                self.out.push('\n');
                self.column = 0;
            }
        }
    }
}

/// Formats a float with the fewest digits that round-trip, like Go's `g` format.
fn float(number: f64) -> String {
    let scientific = format!("{number:e}");
    let (digits, exponent) = scientific.split_once('e').unwrap_or((&scientific, "0"));
    let exponent: i32 = exponent.parse().unwrap_or(0);
    if (-4..6).contains(&exponent) {
        return number.to_string();
    }
    format!("{digits}e{}{:02}", if exponent < 0 { '-' } else { '+' }, exponent.abs())
}

/// Compares keys in natural order: embedded numbers by value, and letters after all other characters.
fn natural_order(a: &str, b: &str) -> Ordering {
    let a_chars: Vec<char> = a.chars().collect();
    let b_chars: Vec<char> = b.chars().collect();
    let Some(at) = a_chars.iter().zip(&b_chars).position(|(a, b)| a != b) else {
        return a_chars.len().cmp(&b_chars.len());
    };
    let x = a_chars[at];
    let y = b_chars[at];
    match (x.is_alphabetic(), y.is_alphabetic()) {
        (true, true) => return x.cmp(&y),
        (true, false) => return Ordering::Greater,
        (false, true) => return Ordering::Less,
        (false, false) => {}
    }
    // The value of a zero inside a number depends on the preceding digits.
    let within_number = (x == '0' || y == '0')
        && a_chars[..at]
            .iter()
            .rev()
            .take_while(|character| character.is_ascii_digit())
            .any(|digit| *digit != '0');
    let number = |characters: &[char]| {
        let digits = characters[at..].iter().take_while(|character| character.is_ascii_digit());
        let value = digits.clone().fold(i64::from(within_number), |value, digit| {
            value.wrapping_mul(10).wrapping_add(i64::from(u32::from(*digit) - u32::from('0')))
        });
        (value, digits.count())
    };
    number(&a_chars).cmp(&number(&b_chars)).then(x.cmp(&y))
}
