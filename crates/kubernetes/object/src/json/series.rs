//! Parses a series of similar documents, such as the items of a List.
//!
//! Most of a pod's text repeats that of the pod before it. Where a field has the same text as in the previous document, it gets the
//! same value without being parsed. This needs the position of every field, which serde does not offer, so serde_json parses only
//! the scalars here.

use super::DEPTH_MAX;
use crate::map::ascending;
use crate::pool::{Pool, Pooled};
use crate::{Key, Value};
use serde::Deserialize;
use std::borrow::Cow;

/// How many of the previous document's fields are searched for a key. It keeps the time linear for a large map.
const SEARCHED_FIELDS_MAX: usize = 32;

/// A parser whose results share their equal subtrees.
pub struct SeriesParser<'a> {
    reader: Reader<'a>,
    previous: Parsed<'a>,
}

impl<'a> SeriesParser<'a> {
    /// Creates a parser that passes each number through `convert_number`.
    pub fn new(convert_number: fn(Value) -> Value) -> Self {
        Self {
            reader: Reader { rest: "", pool: Pool::default(), convert_number },
            previous: Parsed::default(),
        }
    }

    /// Parses one document. Returns `None` if it is malformed or too deep, and [`super::parse`] then says why.
    pub fn parse(&mut self, text: &'a str) -> Option<Value> {
        self.reader.rest = text;
        self.reader.value(&mut self.previous, DEPTH_MAX)?;
        self.reader.skip_whitespace();

        self.reader.rest.is_empty().then(|| self.previous.value.item.clone())
    }
}

/// A value with its text, and the same for everything within it.
#[derive(Default)]
struct Parsed<'a> {
    /// Empty for a number, whose text can be the start of another number.
    text: &'a str,
    value: Pooled<Value>,
    items: Vec<Self>,
    fields: Vec<Field<'a>>,
}

struct Field<'a> {
    /// The key with its quotes.
    text: &'a str,
    key: Pooled<Key>,
    parsed: Parsed<'a>,
}

/// A string that is copied only if it has escapes.
#[derive(Deserialize)]
struct Unescaped<'a>(#[serde(borrow)] Cow<'a, str>);

struct Reader<'a> {
    rest: &'a str,
    pool: Pool,
    convert_number: fn(Value) -> Value,
}

impl<'a> Reader<'a> {
    /// Reads the next value into `parsed`, which holds what the previous document had at this path.
    fn value(&mut self, parsed: &mut Parsed<'a>, depth_left: usize) -> Option<()> {
        self.skip_whitespace();
        if !parsed.text.is_empty() && self.skip(parsed.text) {
            return Some(());
        }

        let start = self.rest;
        parsed.value = match start.as_bytes().first()? {
            b'{' => self.map(&mut parsed.fields, depth_left.checked_sub(1)?)?,
            b'[' => self.list(&mut parsed.items, depth_left.checked_sub(1)?)?,
            b'"' => {
                let Unescaped(text) = self.scalar()?;
                self.pool.text(&text)
            }
            b't' | b'f' | b'n' => Pooled::scalar(self.scalar()?),
            _ => {
                parsed.value = Pooled::scalar((self.convert_number)(self.scalar()?));
                parsed.text = "";
                return Some(());
            }
        };

        parsed.text = self.consumed_since(start);
        Some(())
    }

    fn list(&mut self, items: &mut Vec<Parsed<'a>>, depth_left: usize) -> Option<Pooled<Value>> {
        let mut count = 0;

        while self.has_next(count, b']')? {
            if count == items.len() {
                items.push(Parsed::default());
            }
            self.value(&mut items[count], depth_left)?;
            count += 1;
        }

        items.truncate(count);
        Some(self.pool.list(items.iter().map(|item| &item.value)))
    }

    fn map(&mut self, fields: &mut Vec<Field<'a>>, depth_left: usize) -> Option<Pooled<Value>> {
        let mut count = 0;

        while self.has_next(count, b'}')? {
            let at = self.key(fields, count)?;
            if at != count {
                fields.swap(at, count);
            }

            self.byte().filter(|byte| *byte == b':')?;
            self.value(&mut fields[count].parsed, depth_left)?;
            count += 1;
        }

        // The others stay for the next document that has them, because kinds can alternate.
        fields.truncate(count + SEARCHED_FIELDS_MAX);

        let pairs = fields[..count].iter().map(|field| (&field.key, &field.parsed.value)).collect();
        Some(self.pool.map(&ascending(pairs, |(key, _)| &key.item)))
    }

    /// Reads a key and returns the position of its field, which is added unless it is among those from `first` on.
    fn key(&mut self, fields: &mut Vec<Field<'a>>, first: usize) -> Option<usize> {
        self.skip_whitespace();
        let mut known = fields[first..].iter().take(SEARCHED_FIELDS_MAX);
        if let Some(at) = known.position(|field| self.skip(field.text)) {
            return Some(first + at);
        }

        let start = self.rest;
        let Unescaped(key) = self.scalar()?;
        let key = self.pool.key(&key);

        fields.push(Field { text: self.consumed_since(start), key, parsed: Parsed::default() });
        Some(fields.len() - 1)
    }

    /// Consumes the punctuation after `count` members of a list or map, and returns whether another one follows.
    fn has_next(&mut self, count: usize, close: u8) -> Option<bool> {
        let byte = self.byte()?;
        if count > 0 {
            return (byte == b',' || byte == close).then_some(byte == b',');
        }

        // That was the opening bracket.
        self.skip_whitespace();
        let is_empty = self.rest.as_bytes().first() == Some(&close);
        if is_empty {
            self.byte();
        }
        Some(!is_empty)
    }

    fn scalar<T: Deserialize<'a>>(&mut self) -> Option<T> {
        let mut values = serde_json::Deserializer::from_str(self.rest).into_iter();
        let value = values.next()?.ok()?;

        self.rest = &self.rest[values.byte_offset()..];
        Some(value)
    }

    /// Consumes the next ASCII character that is not whitespace.
    fn byte(&mut self) -> Option<u8> {
        self.skip_whitespace();
        let (first, rest) = self.rest.split_at_checked(1)?;

        self.rest = rest;
        first.bytes().next()
    }

    /// Consumes a text if it comes next.
    fn skip(&mut self, text: &str) -> bool {
        self.rest.strip_prefix(text).map(|rest| self.rest = rest).is_some()
    }

    fn skip_whitespace(&mut self) {
        let is_whitespace = |byte: &u8| matches!(byte, b' ' | b'\t' | b'\n' | b'\r');
        self.rest = &self.rest[self.rest.bytes().take_while(is_whitespace).count()..];
    }

    fn consumed_since(&self, start: &'a str) -> &'a str {
        &start[..start.len() - self.rest.len()]
    }
}
