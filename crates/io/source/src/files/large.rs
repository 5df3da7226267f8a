//! Finds the items of JSON Lists. Those of a large List are then parsed in parallel.

use super::json::{reader, with_integers};
use crate::gather::Document;
use crate::parallel::map_chunks;
use object::json::SeriesParser;
use object::{Key, Map, Value};
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::ops::Range;

/// The size from which parallel parsing pays off.
const LARGE: usize = 4 << 20;

/// Parses the List at the start of a text and returns it with its length. Returns `None` if it is small, not
/// a List, or malformed; the sequential parser then reports any error.
pub(super) fn read(text: &str, line: usize) -> Option<(Document, usize)> {
    if text.len() < LARGE {
        return None;
    }

    let mut cursor = Cursor { text: text.as_bytes(), at: 0 };
    let (pairs, mut places) = cursor.outline()?;
    let item_lines = lines_of(text.as_bytes(), line, &places);

    let items = map_chunks(&mut places, |part| {
        let mut parser = SeriesParser::new(with_integers);
        part.iter().map(|place| parser.parse(&text[place.clone()])).collect::<Option<Vec<Value>>>()
    });
    let items: Option<Vec<Vec<Value>>> = items.into_iter().collect();
    let head = with_integers(Value::Map(Map::from_pairs(pairs)));
    let items = items?.into_iter().flatten().collect();
    Some((Document { head, items: Some(items), line, item_lines }, cursor.at))
}

/// Returns the line of each item of the List or array at the start of a text, which begins on `line`.
pub(super) fn item_lines(text: &[u8], line: usize) -> Vec<usize> {
    let mut cursor = Cursor { text, at: 0 };
    let places =
        if text.starts_with(b"[") { cursor.items() } else { cursor.outline().map(|(_, places)| places) };
    lines_of(text, line, &places.unwrap_or_default())
}

fn lines_of(text: &[u8], mut line: usize, places: &[Range<usize>]) -> Vec<usize> {
    let mut counted = 0;
    let line_of = |place: &Range<usize>| {
        let start = place.end - text[place.clone()].trim_ascii_start().len();
        line += memchr::memchr_iter(b'\n', &text[counted..start]).count();
        counted = start;
        line
    };
    places.iter().map(line_of).collect()
}

/// The fields of a List other than `items`, and the byte range of each item.
type Outline = (Vec<(Key, Value)>, Vec<Range<usize>>);

struct Cursor<'a> {
    text: &'a [u8],
    at: usize,
}

impl<'a> Cursor<'a> {
    /// Scans an object that has a list `items`.
    fn outline(&mut self) -> Option<Outline> {
        let mut pairs = Vec::new();
        let mut items = None;
        (self.next()? == b'{').then_some(())?;
        loop {
            let key: String = self.value()?;
            (self.next()? == b':').then_some(())?;
            if key == "items" && items.is_none() {
                items = Some(self.items()?);
            } else {
                pairs.push((Key::new(&key), self.value()?));
            }
            match self.next()? {
                b',' => {}
                b'}' => return Some((pairs, items?)),
                _ => return None,
            }
        }
    }

    fn items(&mut self) -> Option<Vec<Range<usize>>> {
        let mut items = Vec::new();
        (self.next()? == b'[').then_some(())?;
        loop {
            let from = self.at;
            self.value::<IgnoredAny>()?;
            items.push(from..self.at);
            match self.next()? {
                b',' => {}
                b']' => return Some(items),
                _ => return None,
            }
        }
    }

    /// Consumes the next byte that is not whitespace.
    fn next(&mut self) -> Option<u8> {
        let blank = self.text[self.at..].iter().take_while(|byte| byte.is_ascii_whitespace()).count();
        let byte = *self.text.get(self.at + blank)?;
        self.at += blank + 1;
        Some(byte)
    }

    /// Consumes the next value.
    fn value<T: Deserialize<'a>>(&mut self) -> Option<T> {
        let mut values = reader(&self.text[self.at..]).into_iter::<T>();
        let value = values.next()?.ok()?;
        self.at += values.byte_offset();
        Some(value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Options;
    use crate::files::read_stream;
    use object::{ObjectExt, value};

    /// Returns a List of `count` ConfigMaps, each larger than a kilobyte.
    fn list(count: usize, between: &str) -> String {
        let text = "x".repeat(1 << 10);
        let item = |number| {
            let name = format!("settings-{number}");
            value!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"namespace": "shop", "name": name},
                "data": {"text": text.as_str()}, "spec": {"whole": 1.0}})
        };
        let items: Vec<String> = (0..count).map(|number| object::json::to_string(&item(number))).collect();
        format!("{{\"apiVersion\": \"v1\",\n \"items\": [{}], \"kind\": \"List\"}}\n", items.join(between))
    }

    #[test]
    fn a_large_list_is_read_as_a_small_one_is() {
        let text = list(5_000, ",\n");
        let (document, length) = read(&text, 1).expect("a large List");
        assert_eq!((length, document.head["kind"].str()), (text.trim_end().len(), "List"));
        assert_eq!((document.item_lines[0], document.item_lines[4_999]), (2, 5_001));
        let items = document.items.expect("items");
        assert_eq!((items.len(), items[4_999].name()), (5_000, "settings-4999"));
        assert_eq!(items[0]["spec"]["whole"], Value::from(1), "whole numbers are integers");
        assert!(read(&list(5, ","), 1).is_none(), "it is not worth it");
    }

    #[test]
    fn an_error_in_a_large_list_has_its_position_and_earlier_items_are_read() {
        let text = list(5_000, ",\n").replace("\"settings-4000\"", "\"settings-4000\" oops");
        assert!(read(&text, 1).is_none());
        let loaded = read_stream(text.as_bytes(), &Options::default()).expect("objects");
        assert_eq!(loaded.objects, 4_999, "all but the broken one");
        let message = loaded.problems[0].to_string();
        assert!(
            message.contains("4002") && message.contains("the 4000 items before it were read"),
            "{message}"
        );
    }
}
