//! Builds trees from the parser's events.

use super::positions::{Position, Positions};
use super::scalar::{self, ScalarError};
use super::{Document, DuplicateKey, Limits, YamlError, YamlErrorKind};
use crate::{Key, List, Map, Value};
use serde_saphyr::granit_parser::{Event, Options, Parser, ScalarStyle, ScanError, Span, StrInput, Tag};
use std::collections::{BTreeMap, BTreeSet};

/// The prefix of YAML's core tags, such as `!!str`.
const CORE_TAGS: &str = "tag:yaml.org,2002:";

/// Parses all documents, and optionally their node positions.
pub(super) fn documents(
    text: &str,
    limits: Limits,
    positions: Option<&mut Vec<Positions>>,
) -> Result<Vec<Document>, YamlError> {
    let mut options = Options::default();
    // The default depends on which other crates in the binary use the parser.
    options.emit_comments = false;
    // We count the depth ourselves, so that the message can name the limit.
    options.block_nesting_limit = limits.depth_max + 1;
    options.flow_nesting_limit = limits.depth_max + 1;
    let parser = Parser::new_from_str_with_options(text, options);
    let mut reader = Reader {
        parser,
        limits,
        nodes: 0,
        anchors: BTreeMap::new(),
        positions,
        open_keys: Vec::new(),
        duplicate_keys: Vec::new(),
    };
    let mut documents = Vec::new();
    while let Some((event, _)) = reader.next()? {
        match event {
            Event::DocumentStart(..) => {
                let Some((event, span)) = reader.next()? else { break };
                let line = span.start.line();
                if let Some(positions) = &mut reader.positions {
                    positions.push(Positions::from(mark(&span)));
                }
                let nodes_before = reader.nodes;
                let value = reader.node(event, span, limits.depth_max)?;
                reader.anchors.clear();
                if !value.is_null() {
                    let duplicate_keys = std::mem::take(&mut reader.duplicate_keys);
                    documents.push(Document {
                        value,
                        line,
                        nodes: reader.nodes - nodes_before,
                        duplicate_keys,
                    });
                } else if let Some(positions) = &mut reader.positions {
                    positions.pop();
                }
            }
            Event::StreamEnd => break,
            _ => {}
        }
    }
    Ok(documents)
}

struct Reader<'a, 'p> {
    parser: Parser<'a, StrInput<'a>>,
    limits: Limits,
    /// The number of nodes so far, with aliases expanded.
    nodes: usize,
    /// The anchored trees of the document with their numbers of nodes.
    anchors: BTreeMap<usize, (Value, usize)>,
    positions: Option<&'p mut Vec<Positions>>,
    /// The keys of the maps that have not ended yet, with their lines.
    open_keys: Vec<(Key, usize)>,
    duplicate_keys: Vec<DuplicateKey>,
}

/// A map key, or the merge key `<<`.
enum MapKey {
    Plain(Key),
    Merge,
}

impl MapKey {
    fn name(&self) -> &str {
        match self {
            Self::Plain(key) => key.as_str(),
            Self::Merge => "<<",
        }
    }
}

impl<'a> Reader<'a, '_> {
    fn next(&mut self) -> Result<Option<(Event<'a>, Span)>, YamlError> {
        self.parser.next_event().transpose().map_err(|error| syntax(&error))
    }

    /// Returns the next event inside a node, where the end of the input is an error.
    fn expect(&mut self) -> Result<(Event<'a>, Span), YamlError> {
        let end = || YamlError {
            kind: YamlErrorKind::Invalid,
            message: "text ends within a node".to_owned(),
            line: 1,
            column: 1,
        };
        self.next()?.ok_or_else(end)
    }

    fn count(&mut self, nodes: usize, span: &Span) -> Result<(), YamlError> {
        self.nodes = self.nodes.saturating_add(nodes);
        if self.nodes > self.limits.nodes_max {
            let message = format!("more nodes than the limit of {}", self.limits.nodes_max);
            return Err(YamlError { kind: YamlErrorKind::NodeLimit, ..error(span, message) });
        }
        Ok(())
    }

    /// Reads the node that starts with `event`, with at most `depth` levels of nesting.
    fn node(&mut self, event: Event<'a>, span: Span, depth: usize) -> Result<Value, YamlError> {
        let nodes_before = self.nodes;
        if let Event::Alias(anchor) = event {
            let Some((value, nodes)) = self.anchors.get(&anchor).cloned() else {
                return Err(error(&span, "an anchor's value contains itself"));
            };
            self.count(nodes, &span)?;
            return Ok(value);
        }
        self.count(1, &span)?;
        let (value, anchor) = match event {
            Event::Scalar(text, style, anchor, tag) => (
                resolve(&text, style, tag.as_deref()).map_err(|cause| error(&span, cause.to_string()))?,
                anchor,
            ),
            Event::SequenceStart(_, anchor, _) => (self.list(span, depth)?, anchor),
            Event::MappingStart(_, anchor, _) => (self.map(span, depth)?, anchor),
            other => return Err(error(&span, format!("unexpected {other:?}"))),
        };
        if anchor != 0 {
            self.anchors.insert(anchor, (value.clone(), self.nodes - nodes_before));
        }
        Ok(value)
    }

    fn deeper(depth: usize, span: &Span) -> Result<usize, YamlError> {
        depth.checked_sub(1).ok_or_else(|| error(span, "nested too deeply"))
    }

    fn list(&mut self, span: Span, depth: usize) -> Result<Value, YamlError> {
        let depth = Self::deeper(depth, &span)?;
        let mut items = Vec::new();
        loop {
            let (event, span) = self.expect()?;
            if matches!(event, Event::SequenceEnd) {
                return Ok(Value::List(List(items.into())));
            }
            if let Some(positions) = self.positions() {
                positions.enter(&items.len().to_string(), mark(&span), mark(&span));
            }
            items.push(self.node(event, span, depth)?);
            self.leave();
        }
    }

    fn map(&mut self, span: Span, depth: usize) -> Result<Value, YamlError> {
        let depth = Self::deeper(depth, &span)?;
        let mut pairs = Vec::new();
        let first_key = self.open_keys.len();
        loop {
            let (event, span) = self.expect()?;
            if matches!(event, Event::MappingEnd) {
                return Ok(Value::Map(self.close_map(pairs, first_key)));
            }
            let at = mark(&span);
            let key = self.key(event, span, depth)?;
            let (event, span) = self.expect()?;
            if let Some(positions) = self.positions() {
                positions.enter(key.name(), at, mark(&span));
            }
            let value = self.node(event, span, depth)?;
            self.leave();
            match key {
                MapKey::Plain(key) => {
                    self.open_keys.push((key.clone(), at.line));
                    pairs.push((key, value));
                }
                MapKey::Merge => merge(&value, &span, &mut pairs)?,
            }
        }
    }

    /// Builds the map whose keys start at `first_key` in `open_keys`, and records its duplicates.
    fn close_map(&mut self, pairs: Vec<(Key, Value)>, first_key: usize) -> Map {
        let count = pairs.len();
        let map = Map::from_pairs(pairs);

        if map.len() < count {
            let mut seen = BTreeSet::new();
            for (key, line) in &self.open_keys[first_key..] {
                if !seen.insert(key.as_str()) {
                    self.duplicate_keys.push(DuplicateKey { key: key.as_str().to_owned(), line: *line });
                }
            }
        }

        self.open_keys.truncate(first_key);
        map
    }

    /// Returns the positions of the current document.
    fn positions(&mut self) -> Option<&mut Positions> {
        self.positions.as_mut()?.last_mut()
    }

    fn leave(&mut self) {
        if let Some(positions) = self.positions() {
            positions.leave();
        }
    }

    /// Reads a key; numbers and booleans become strings, as in upstream's conversion to JSON.
    fn key(&mut self, event: Event<'a>, span: Span, depth: usize) -> Result<MapKey, YamlError> {
        if let Event::Scalar(text, style, 0, None) = &event {
            self.count(1, &span)?;
            let is_plain = matches!(style, ScalarStyle::Plain);
            if is_plain && text == "<<" {
                return Ok(MapKey::Merge);
            }
            let is_word = text.len() > 5 && text.as_bytes()[0].is_ascii_alphabetic();
            if !is_plain || is_word {
                // All special words, such as `false` and `null`, are shorter.
                return Ok(MapKey::Plain(Key::new(text)));
            }
            let key = scalar::key(text).map_err(|cause| error(&span, cause.to_string()))?;
            return Ok(MapKey::Plain(Key::new(&key)));
        }
        let value = self.node(event, span, depth)?;
        key_of(&value, &span)
    }
}

fn key_of(value: &Value, span: &Span) -> Result<MapKey, YamlError> {
    match value {
        Value::Str(text) => Ok(MapKey::Plain(Key::new(text))),
        Value::Bool(_) | Value::Int(_) | Value::UInt(_) | Value::Float(_) => {
            Ok(MapKey::Plain(Key::new(&value.to_string())))
        }
        Value::Null => Err(error(span, "unsupported map key: null")),
        Value::List(_) => Err(error(span, "unsupported map key: a list")),
        Value::Map(_) => Err(error(span, "unsupported map key: a map")),
    }
}

/// Merges a map, or a list of maps in which earlier ones take precedence. Keys after the merge key override
/// the merged entries.
fn merge(value: &Value, span: &Span, pairs: &mut Vec<(Key, Value)>) -> Result<(), YamlError> {
    let maps = match value {
        Value::Map(_) => std::slice::from_ref(value),
        Value::List(list) => list.as_slice(),
        _ => &[Value::Null],
    };
    for map in maps.iter().rev() {
        let Value::Map(map) = map else {
            return Err(error(span, "map merge requires map or sequence of maps as the value"));
        };
        pairs.extend(map.iter().map(|(key, value)| (key.clone(), value.clone())));
    }
    Ok(())
}

fn resolve(text: &str, style: ScalarStyle, tag: Option<&Tag>) -> Result<Value, ScalarError> {
    match tag {
        None if matches!(style, ScalarStyle::Plain) => scalar::plain(text),
        None => Ok(Value::from(text)),
        Some(tag) => match tag.suffix_in_namespace(CORE_TAGS) {
            Some(name) => scalar::tagged(&name, text),
            // Upstream treats a scalar with an unknown tag as a string.
            None => Ok(Value::from(text)),
        },
    }
}

fn mark(span: &Span) -> Position {
    Position { line: span.start.line(), column: span.start.col() + 1 }
}

fn error(span: &Span, message: impl Into<String>) -> YamlError {
    YamlError {
        kind: YamlErrorKind::Invalid,
        message: message.into(),
        line: span.start.line(),
        column: span.start.col() + 1,
    }
}

fn syntax(error: &ScanError) -> YamlError {
    YamlError {
        kind: YamlErrorKind::Invalid,
        message: error.info(),
        line: error.marker().line(),
        column: error.marker().col() + 1,
    }
}
