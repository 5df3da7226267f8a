//! JSON documents that preserve the order of their fields.
//!
//! [`object::Value`] sorts its keys. Discovery and OpenAPI documents are identified by a hash of their bytes,
//! so field order and escaping must match the real server.

use std::borrow::Cow;

use object::{Value, json};

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Node<'a> {
    Bool(bool),
    Int(i64),
    Text(Cow<'a, str>),
    List(Vec<Node<'a>>),
    Map(Fields<'a>),
    /// An embedded [`Value`], serialized with sorted keys.
    Tree(Value),
}

/// The fields of a map, in order.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Fields<'a>(pub(crate) Vec<(Cow<'a, str>, Node<'a>)>);

impl<'a> Fields<'a> {
    pub(crate) fn new() -> Self {
        Self::default()
    }

    pub(crate) fn with(mut self, name: impl Into<Cow<'a, str>>, value: impl Into<Node<'a>>) -> Self {
        self.0.push((name.into(), value.into()));
        self
    }

    pub(crate) fn with_some(self, name: &'a str, value: Option<impl Into<Node<'a>>>) -> Self {
        match value {
            Some(value) => self.with(name, value),
            None => self,
        }
    }

    /// Adds a list unless it is empty, as Go's `omitempty` does.
    pub(crate) fn with_list(self, name: &'a str, items: Vec<Node<'a>>) -> Self {
        if items.is_empty() { self } else { self.with(name, Node::List(items)) }
    }

    pub(crate) fn get(&self, name: &str) -> Option<&Node<'a>> {
        self.0.iter().find(|(known, _)| known == name).map(|(_, value)| value)
    }
}

impl<'a> Node<'a> {
    pub(crate) fn texts(texts: impl IntoIterator<Item = impl Into<Cow<'a, str>>>) -> Self {
        Self::List(texts.into_iter().map(|text| Self::Text(text.into())).collect())
    }

    /// Serializes like Go's `json.Marshal`.
    pub(crate) fn to_json(&self) -> String {
        let mut out = String::new();
        self.write(&mut out, Style { depth: None, for_html: true });
        out
    }

    /// Serializes without HTML escaping.
    pub(crate) fn to_plain_json(&self) -> String {
        let mut out = String::new();
        self.write(&mut out, Style { depth: None, for_html: false });
        out
    }

    /// Serializes like Go's `json.MarshalIndent` with two spaces.
    pub(crate) fn to_json_indented(&self) -> String {
        let mut out = String::new();
        self.write(&mut out, Style { depth: Some(0), for_html: true });
        out
    }

    fn write(&self, out: &mut String, style: Style) {
        match self {
            Self::Bool(value) => out.push_str(if *value { "true" } else { "false" }),
            Self::Int(value) => out.push_str(&value.to_string()),
            Self::Text(text) => write_text(text, style.for_html, out),
            Self::Tree(tree) if style.for_html => escape_html(&json::to_string(tree), out),
            Self::Tree(tree) => out.push_str(&json::to_string(tree)),
            Self::List(items) => {
                write_items(out, ['[', ']'], items, style, |item, out, style| item.write(out, style))
            }
            Self::Map(Fields(fields)) => {
                write_items(out, ['{', '}'], fields, style, |(name, value), out, style| {
                    write_text(name, style.for_html, out);
                    out.push_str(if style.depth.is_some() { ": " } else { ":" });
                    value.write(out, style);
                })
            }
        }
    }
}

#[derive(Clone, Copy)]
struct Style {
    /// The current indentation, or `None` for compact output.
    depth: Option<usize>,
    /// Whether to escape characters that are special in HTML.
    for_html: bool,
}

fn write_items<T>(
    out: &mut String,
    [open, close]: [char; 2],
    items: &[T],
    style: Style,
    one: impl Fn(&T, &mut String, Style),
) {
    let break_line = |out: &mut String, depth: Option<usize>| {
        if let Some(depth) = depth {
            out.push('\n');
            out.extend(std::iter::repeat_n("  ", depth));
        }
    };
    out.push(open);
    let inner = Style { depth: style.depth.map(|depth| depth + 1), ..style };
    for (index, item) in items.iter().enumerate() {
        if index > 0 {
            out.push(',');
        }
        break_line(out, inner.depth);
        one(item, out, inner);
    }
    if !items.is_empty() {
        break_line(out, style.depth);
    }
    out.push(close);
}

/// Writes a string with the escapes of Go's `encoding/json`.
fn write_text(text: &str, for_html: bool, out: &mut String) {
    out.push('"');
    let mut plain = 0;
    for (index, found) in text.char_indices() {
        let escape = match found {
            '"' => "\\\"",
            '\\' => "\\\\",
            '\n' => "\\n",
            '\r' => "\\r",
            '\t' => "\\t",
            '\u{8}' => "\\b",
            '\u{c}' => "\\f",
            '<' if for_html => "\\u003c",
            '>' if for_html => "\\u003e",
            '&' if for_html => "\\u0026",
            '\u{2028}' => "\\u2028",
            '\u{2029}' => "\\u2029",
            '\0'..='\u{1f}' => {
                out.push_str(&text[plain..index]);
                out.push_str(&format!("\\u{:04x}", found as u32));
                plain = index + 1;
                continue;
            }
            _ => continue,
        };
        out.push_str(&text[plain..index]);
        out.push_str(escape);
        plain = index + found.len_utf8();
    }
    out.push_str(&text[plain..]);
    out.push('"');
}

/// Copies serialized JSON with HTML escaping. The affected characters occur only inside strings.
fn escape_html(written: &str, out: &mut String) {
    for found in written.chars() {
        match found {
            '<' => out.push_str("\\u003c"),
            '>' => out.push_str("\\u003e"),
            '&' => out.push_str("\\u0026"),
            other => out.push(other),
        }
    }
}

impl<'a> From<&'a str> for Node<'a> {
    fn from(text: &'a str) -> Self {
        Self::Text(Cow::Borrowed(text))
    }
}

impl From<String> for Node<'_> {
    fn from(text: String) -> Self {
        Self::Text(Cow::Owned(text))
    }
}

impl From<bool> for Node<'_> {
    fn from(value: bool) -> Self {
        Self::Bool(value)
    }
}

impl<'a> From<Fields<'a>> for Node<'a> {
    fn from(fields: Fields<'a>) -> Self {
        Self::Map(fields)
    }
}

impl<'a> From<Vec<Node<'a>>> for Node<'a> {
    fn from(items: Vec<Node<'a>>) -> Self {
        Self::List(items)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_keep_their_order_and_strings_use_go_escapes() {
        let list = Node::texts(["<a&b>", "\u{2028}\u{1}\"é"]);
        let node = Node::from(Fields::new().with("b", list).with("a", true).with_list("none", Vec::new()));
        let text = node.to_json();
        assert_eq!(text, r#"{"b":["\u003ca\u0026b\u003e","\u2028\u0001\"é"],"a":true}"#);
        let indented = Node::from(
            Fields::new().with("a", Node::List(Vec::new())).with("b", Fields::new().with("c", "d")),
        );
        assert_eq!(indented.to_json_indented(), "{\n  \"a\": [],\n  \"b\": {\n    \"c\": \"d\"\n  }\n}");
    }
}
