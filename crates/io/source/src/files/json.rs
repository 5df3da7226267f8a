//! JSON files: one document, an array, or concatenated documents.

use super::large;
use crate::gather::{Document, File, SyntaxError, is_stored};
use object::{Key, Map, Value, json, yaml};
use serde::Deserialize;
use serde::de::value::MapAccessDeserializer;
use serde::de::{DeserializeSeed, Deserializer, Error, IgnoredAny, MapAccess, SeqAccess, Visitor};
use std::fmt;

/// Returns whether a text looks like JSON rather than flow-style YAML or a template.
pub(super) fn is_likely(text: &str) -> bool {
    let mut letters = text.bytes().filter(|byte| !byte.is_ascii_whitespace());
    match (letters.next(), letters.next()) {
        (Some(b'{'), second) => matches!(second, Some(b'"' | b'}') | None),
        (Some(b'['), second) => matches!(second, Some(b'{' | b'[' | b']' | b'"') | None),
        _ => false,
    }
}

/// Returns whether a text starts with a complete JSON document.
pub(super) fn starts_with_document(text: &str) -> bool {
    let mut reader = reader(text.as_bytes());
    IgnoredAny::deserialize(&mut reader).is_ok()
}

/// Reads all documents of a text that starts after `lines_before` lines. The items of a List before a syntax
/// error are kept. After an error, reading resumes at the next line that starts a document.
pub(super) fn read(whole: &str, lines_before: usize, file: &mut File<'_>) {
    let text = whole.as_bytes();
    let mut place = DocumentCursor { text, at: 0, lines_before };
    while place.skip_blank() {
        let large = whole.get(place.at..).and_then(|rest| large::read(rest, place.lines_before + 1));
        if let Some((document, length)) = large {
            file.add(document);
            place.advance(length);
            continue;
        }
        let mut found = PartialDocument::default();
        let mut reader = reader(&text[place.at..]);
        match found.read(text[place.at], &mut reader) {
            Ok(()) => {
                let length = reader.into_iter::<IgnoredAny>().byte_offset();
                let mut document = found.document(place.lines_before + 1);
                if document.items.is_some() {
                    document.item_lines = large::item_lines(&text[place.at..][..length], document.line);
                }

                let first = document.items.iter().flatten().next().unwrap_or(&document.head);
                let is_manifest = !is_stored(first);
                file.add(document);
                if is_manifest {
                    add_duplicate_keys(&whole[place.at..][..length], place.lines_before, file);
                }
                place.advance(length);
            }
            Err(error) => {
                let fault = place.fault(&error);
                let document = found.document(place.lines_before + 1);
                let line = error.line();
                file.add_broken(document, fault);
                if !place.resume(line) {
                    return;
                }
            }
        }
    }
}

/// Only the YAML parser knows the names and lines of duplicate keys. It is slow, so it runs only if there are any.
fn add_duplicate_keys(text: &str, lines_before: usize, file: &mut File<'_>) {
    if !matches!(json::parse_noting_repeats(text.as_bytes(), json::Limits::default()), Ok((_, true))) {
        return;
    }

    for document in yaml::parse_documents(text, yaml::Limits::default()).unwrap_or_default() {
        for duplicate in document.duplicate_keys {
            file.add_duplicate_key(duplicate.key, duplicate.line + lines_before);
        }
    }
}

pub(super) fn reader(text: &[u8]) -> serde_json::Deserializer<serde_json::de::SliceRead<'_>> {
    let mut reader = serde_json::Deserializer::from_slice(text);
    // `Value` checks its own depth. The parser's limit is also 128, but has a different message.
    reader.disable_recursion_limit();
    reader
}

/// A position between two documents.
struct DocumentCursor<'a> {
    text: &'a [u8],
    at: usize,
    lines_before: usize,
}

impl DocumentCursor<'_> {
    /// Advances to the next document. Returns false at the end.
    fn skip_blank(&mut self) -> bool {
        // 0x1e precedes each record of a JSON text sequence (RFC 7464).
        let blank = |byte: &&u8| byte.is_ascii_whitespace() || **byte == 0x1e;
        let length = self.text[self.at..].iter().take_while(blank).count();
        self.advance(length);
        self.at < self.text.len()
    }

    fn advance(&mut self, length: usize) {
        let passed = &self.text[self.at..self.at + length];
        self.lines_before += memchr::memchr_iter(b'\n', passed).count();
        self.at += length;
    }

    fn fault(&self, error: &serde_json::Error) -> SyntaxError {
        let column_before = if error.line() == 1 {
            self.text[..self.at].iter().rev().take_while(|byte| **byte != b'\n').count()
        } else {
            0
        };
        let text = error.to_string();
        let message = text.rsplit_once(" at line ").map_or(text.as_str(), |(message, _)| message).to_owned();
        SyntaxError {
            line: self.lines_before + error.line(),
            column: column_before + error.column(),
            message,
        }
    }

    /// Advances to the first line from `fault_line` on that starts a document. Returns false if there is
    /// none.
    fn resume(&mut self, fault_line: usize) -> bool {
        let mut begins_document = false;
        let mut rest = self.text[self.at..].split_inclusive(|byte| *byte == b'\n');
        let mut length = 0;
        for (number, line) in rest.by_ref().enumerate() {
            let is_after = number > 0 && number + 1 >= fault_line;
            if is_after && matches!(line.first(), Some(b'{' | b'[')) {
                begins_document = true;
                break;
            }
            length += line.len();
        }
        self.advance(length);
        begins_document
    }
}

/// The part of a document that has been parsed, which survives a syntax error.
#[derive(Default)]
struct PartialDocument {
    pairs: Vec<(Key, Value)>,
    items: Option<Vec<Value>>,
    other: Value,
    is_map: bool,
}

impl PartialDocument {
    fn read<'de, D: Deserializer<'de>>(&mut self, first: u8, reader: D) -> Result<(), D::Error> {
        match first {
            b'{' => {
                self.is_map = true;
                reader.deserialize_map(DocumentVisitor(self))
            }
            b'[' => ItemsVisitor(self.items.insert(Vec::new())).deserialize(reader),
            _ => {
                self.other = Value::deserialize(reader)?;
                Ok(())
            }
        }
    }

    fn document(self, line: usize) -> Document {
        let head = if self.is_map { Value::Map(Map::from_pairs(self.pairs)) } else { self.other };
        let items = self.items.map(|items| items.into_iter().map(with_integers).collect());
        Document { head: with_integers(head), items, line, item_lines: Vec::new() }
    }
}

/// Converts whole floats to integers. Some tools write `1.0` for 1, and YAML treats both as equal.
pub(super) fn with_integers(value: Value) -> Value {
    if has_whole_float(&value) { integers_of(&value) } else { value }
}

fn is_whole(number: f64) -> bool {
    number.fract() == 0.0 && number.abs() < 1e15
}

/// Almost always false, which avoids a copy.
fn has_whole_float(value: &Value) -> bool {
    match value {
        Value::Float(number) => is_whole(*number),
        Value::List(list) => list.iter().any(has_whole_float),
        Value::Map(map) => map.iter().any(|(_, item)| has_whole_float(item)),
        _ => false,
    }
}

fn integers_of(value: &Value) -> Value {
    match value {
        Value::Float(number) if is_whole(*number) => Value::from(*number as i64),
        Value::List(list) => Value::List(list.iter().map(integers_of).collect()),
        Value::Map(map) => {
            Value::Map(map.iter().map(|(key, item)| (key.clone(), integers_of(item))).collect())
        }
        _ => value.clone(),
    }
}

/// Deserializes a map into a [`PartialDocument`], one item at a time.
struct DocumentVisitor<'a>(&'a mut PartialDocument);

impl<'de> Visitor<'de> for DocumentVisitor<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        while let Some(key) = map.next_key::<String>()? {
            if key == "items" {
                let mut items = Vec::new();
                // The items live outside the seed, so that they survive a syntax error.
                let read = map.next_value_seed(OptionalListVisitor(&mut items));
                match read {
                    Ok(None) => self.0.items = Some(items),
                    Ok(Some(value)) => self.0.pairs.push((Key::new(&key), value)),
                    Err(error) => {
                        self.0.items = Some(items);
                        return Err(error);
                    }
                }
            } else {
                self.0.pairs.push((Key::new(&key), map.next_value()?));
            }
        }
        Ok(())
    }
}

/// Deserializes the elements of a list.
struct ItemsVisitor<'a>(&'a mut Vec<Value>);

impl<'de> DeserializeSeed<'de> for ItemsVisitor<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, reader: D) -> Result<(), D::Error> {
        reader.deserialize_seq(self)
    }
}

impl<'de> Visitor<'de> for ItemsVisitor<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<(), A::Error> {
        while let Some(item) = list.next_element()? {
            self.0.push(item);
        }
        Ok(())
    }
}

/// Deserializes the elements of a list, or returns a value that is not a list. Null is an empty list, as Go
/// writes it.
struct OptionalListVisitor<'a>(&'a mut Vec<Value>);

impl<'de> DeserializeSeed<'de> for OptionalListVisitor<'_> {
    type Value = Option<Value>;

    fn deserialize<D: Deserializer<'de>>(self, reader: D) -> Result<Self::Value, D::Error> {
        reader.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for OptionalListVisitor<'_> {
    type Value = Option<Value>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, list: A) -> Result<Self::Value, A::Error> {
        ItemsVisitor(self.0).visit_seq(list).map(|()| None)
    }

    fn visit_unit<E: Error>(self) -> Result<Self::Value, E> {
        Ok(None)
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Self::Value, A::Error> {
        Value::deserialize(MapAccessDeserializer::new(map)).map(Some)
    }

    fn visit_bool<E: Error>(self, flag: bool) -> Result<Self::Value, E> {
        Ok(Some(flag.into()))
    }

    fn visit_i64<E: Error>(self, number: i64) -> Result<Self::Value, E> {
        Ok(Some(number.into()))
    }

    fn visit_u64<E: Error>(self, number: u64) -> Result<Self::Value, E> {
        Ok(Some(number.into()))
    }

    fn visit_f64<E: Error>(self, number: f64) -> Result<Self::Value, E> {
        Ok(Some(number.into()))
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Self::Value, E> {
        Ok(Some(text.into()))
    }
}
