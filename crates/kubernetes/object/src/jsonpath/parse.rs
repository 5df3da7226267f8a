//! The JSONPath parser, which reproduces the quirks of upstream's `parser.go`.

use super::{Comparison, JsonPath, Slice, Step};
use crate::Value;

/// Parses a path whose filters nest at most `depth` deep.
pub(super) fn parse(text: &str, depth: usize) -> Option<JsonPath> {
    let mut reader = Reader { rest: text, steps: Vec::new(), depth: depth.checked_sub(1)? };
    reader.read()?;
    Some(JsonPath(reader.steps))
}

struct Reader<'a> {
    rest: &'a str,
    steps: Vec<Step>,
    depth: usize,
}

impl<'a> Reader<'a> {
    fn read(&mut self) -> Option<()> {
        while let Some(first) = self.rest.chars().next() {
            if let Some(rest) = self.rest.strip_prefix("[?(") {
                self.rest = rest;
                self.filter()?;
            } else if let Some(rest) = self.rest.strip_prefix("..") {
                if self.steps.last() == Some(&Step::Recursive) {
                    return None;
                }
                self.rest = rest;
                self.steps.push(Step::Recursive);
                if rest.starts_with(is_alphanumeric) {
                    self.field();
                }
            } else {
                match first {
                    // The rest of the template is ignored.
                    '}' => return Some(()),
                    ' ' | '@' | '$' => self.rest = &self.rest[1..],
                    '[' => self.index()?,
                    '"' | '\'' => self.quoted(first)?,
                    '.' => {
                        self.rest = &self.rest[1..];
                        self.field();
                    }
                    '+' | '-' => self.number()?,
                    _ if first.is_ascii_digit() => self.number()?,
                    _ if is_alphanumeric(first) => self.word(),
                    _ => return None,
                }
            }
        }
        Some(())
    }

    /// Consumes the input up to `end`.
    fn take(&mut self, end: usize) -> &'a str {
        let (taken, rest) = self.rest.split_at(end);
        self.rest = rest;
        taken
    }

    /// Consumes the input up to the next unescaped terminator.
    fn take_name(&mut self) -> &'a str {
        let mut escaped = false;
        let end = self.rest.find(|character: char| {
            let ends = !escaped && is_terminator(character);
            escaped = !escaped && character == '\\';
            ends
        });
        self.take(end.unwrap_or(self.rest.len()))
    }

    fn field(&mut self) {
        let name = self.take_name();
        self.steps.push(if name == "*" { Step::Wildcard } else { Step::Field(name.replace('\\', "")) });
    }

    fn word(&mut self) {
        let end = self.rest.find(is_terminator).unwrap_or(self.rest.len());
        let step = match self.take(end) {
            "true" => Step::Literal(Value::from(true)),
            "false" => Step::Literal(Value::from(false)),
            _ => Step::Meaningless,
        };
        self.steps.push(step);
    }

    fn number(&mut self) -> Option<()> {
        let signs = usize::from(self.rest.starts_with(['+', '-']));
        let digits =
            self.rest[signs..].find(|character: char| !character.is_ascii_digit() && character != '.');
        let text = self.take(digits.map_or(self.rest.len(), |digits| digits + signs));
        let number = match text.parse::<i64>() {
            Ok(whole) => Value::from(whole),
            Err(_) => Value::from(text.parse::<f64>().ok()?),
        };
        self.steps.push(Step::Literal(number));
        Some(())
    }

    fn quoted(&mut self, quote: char) -> Option<()> {
        self.rest = &self.rest[1..];
        let mut text = String::new();
        let mut escaped = false;
        for (at, character) in self.rest.char_indices() {
            match character {
                '\n' => return None,
                _ if escaped => {
                    text.push(match character {
                        'n' => '\n',
                        't' => '\t',
                        '\\' => '\\',
                        same if same == quote => same,
                        _ => return None,
                    });
                    escaped = false;
                }
                '\\' => escaped = true,
                end if end == quote => {
                    self.rest = &self.rest[at + 1..];
                    self.steps.push(Step::Literal(Value::from(text)));
                    return Some(());
                }
                other => text.push(other),
            }
        }
        None
    }

    /// Parses a `[...]` other than a filter: an index, slice, quoted key or union.
    fn index(&mut self) -> Option<()> {
        let end = self.rest.find([']', '\n']).filter(|end| self.rest[*end..].starts_with(']'))?;
        let text = &self.take(end + 1)[1..end];
        if text.contains(',') {
            let one = |part: &str| parse(&format!("[{}]", part.trim_matches(' ')), self.depth);
            let paths = text.split(',').map(one).collect::<Option<_>>()?;
            self.steps.push(Step::Union(paths));
            return Some(());
        }
        let key = text.strip_prefix('\'').and_then(|text| text.strip_suffix('\''));
        if let Some(key) = key.filter(|key| !key.contains('\'')) {
            self.steps.extend(parse(&format!(".{key}"), self.depth)?.0);
            return Some(());
        }
        self.steps.push(Step::Slice(slice(if text == "*" { ":" } else { text })?));
        Some(())
    }

    /// Parses the rest of `[?(`: an existence test or a comparison.
    fn filter(&mut self) -> Option<()> {
        let text = self.take_filter()?;
        let operator = text.find(['!', '<', '>', '=']).filter(|at| *at > 0);
        let Some(at) = operator else {
            self.steps.push(Step::Filter(parse(text, self.depth)?, None));
            return Some(());
        };
        let (left, rest) = text.split_at(at);
        let end = rest.find(|character| !matches!(character, '!' | '<' | '>' | '='))?;
        let (operator, right) = rest.split_at(end);
        let left = parse(left, self.depth)?;
        let right = parse(right, self.depth)?;
        let comparison = match operator {
            "==" => Comparison::Equal,
            "!=" => Comparison::NotEqual,
            "<" => Comparison::Less,
            "<=" => Comparison::LessOrEqual,
            ">" => Comparison::Greater,
            ">=" => Comparison::GreaterOrEqual,
            _ => {
                self.steps.push(Step::Meaningless);
                return Some(());
            }
        };
        self.steps.push(Step::Filter(left, Some((comparison, right))));
        Some(())
    }

    /// Consumes the input up to the `)]` that is outside the filter's quoted string.
    fn take_filter(&mut self) -> Option<&'a str> {
        let mut quote = None;
        let mut closed = false;
        let mut before = ' ';
        for (at, character) in self.rest.char_indices() {
            match character {
                '\n' => return None,
                '"' | '\'' if quote.is_none() => quote = Some(character),
                '"' | '\'' => closed |= before != '\\' && quote == Some(character),
                ')' if quote.is_some() == closed => {
                    let text = self.take(at);
                    self.rest = self.rest.strip_prefix(")]")?;
                    return Some(text);
                }
                _ => {}
            }
            before = character;
        }
        None
    }
}

/// Reads `START`, `START:END` or `START:END:STEP`, each of which may be absent.
fn slice(text: &str) -> Option<Slice> {
    let parts: Vec<&str> = text.split(':').collect();
    let number = |at: usize| -> Option<Option<i64>> {
        match parts.get(at).copied().unwrap_or_default() {
            "" => Some(None),
            text if text.starts_with('+') => None,
            text => text.parse().ok().map(Some),
        }
    };
    let slice = Slice { start: number(0)?, end: number(1)?, single: parts.len() == 1, step: number(2)? };
    (parts.len() <= 3).then_some(slice)
}

fn is_alphanumeric(character: char) -> bool {
    character == '_' || character.is_alphanumeric()
}

fn is_terminator(character: char) -> bool {
    matches!(character, ' ' | '\t' | '\r' | '\n' | '.' | ',' | '[' | ']' | '$' | '@' | '{' | '}')
}
