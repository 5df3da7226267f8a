//! Source positions of YAML nodes, for error messages.

use std::collections::BTreeMap;

/// A position in the input.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    /// The line, 1-based.
    pub line: usize,
    /// The column, 1-based.
    pub column: usize,
}

/// The position of each node of a document, by JSON Pointer (RFC 6901).
///
/// Nodes that come from an alias or a merge key have the position at which they are used.
#[derive(Clone, Debug, Default)]
pub struct Positions {
    nodes: BTreeMap<String, NodePosition>,
    duplicates: Vec<(String, Position)>,
    path: String,
}

#[derive(Clone, Copy, Debug)]
struct NodePosition {
    key: Position,
    value: Position,
}

impl Positions {
    /// Returns the position of the node at a path, or of its nearest ancestor that has one.
    pub fn of(&self, pointer: &str) -> Position {
        self.nearest(pointer).value
    }

    /// Returns the position of a node's key. For a list item, returns the position of the item.
    pub fn of_key(&self, pointer: &str) -> Position {
        self.nearest(pointer).key
    }

    /// Returns the paths of duplicate keys, each with the position of the later occurrence, which wins.
    pub fn duplicates(&self) -> &[(String, Position)] {
        &self.duplicates
    }

    fn nearest(&self, pointer: &str) -> NodePosition {
        let mut at = pointer;
        loop {
            match (self.nodes.get(at), at.rsplit_once('/')) {
                (Some(node), _) => return *node,
                (None, Some((parent, _))) => at = parent,
                (None, None) => return NodePosition { key: Position::default(), value: Position::default() },
            }
        }
    }

    pub(super) fn enter(&mut self, step: &str, key: Position, value: Position) {
        self.path.push('/');
        self.path.push_str(&step.replace('~', "~0").replace('/', "~1"));
        if self.nodes.insert(self.path.clone(), NodePosition { key, value }).is_some() {
            self.duplicates.push((self.path.clone(), key));
        }
    }

    pub(super) fn leave(&mut self) {
        self.path.truncate(self.path.rfind('/').unwrap_or(0));
    }
}

impl From<Position> for Positions {
    /// Starts a document.
    fn from(at: Position) -> Self {
        let nodes = BTreeMap::from([(String::new(), NodePosition { key: at, value: at })]);
        Self { nodes, ..Self::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Limits, parse_with_positions};

    fn check(text: &str, pointer: &str, key: (usize, usize), value: (usize, usize)) {
        let (_, positions) = parse_with_positions(text, Limits::default()).unwrap();
        let k = positions.of_key(pointer);
        let v = positions.of(pointer);
        assert_eq!(((k.line, k.column), (v.line, v.column)), (key, value), "{pointer}");
    }

    #[test]
    fn nodes_have_source_positions() {
        let text = "a: 1\nb:\n  c/d: [x, y]\n  e:\n  - f: 2\n";
        check(text, "/a", (1, 1), (1, 4));
        check(text, "/b/c~1d", (3, 3), (3, 8));
        check(text, "/b/c~1d/1", (3, 12), (3, 12));
        check(text, "/b/e/0/f", (5, 5), (5, 8));
        check(text, "/b/e/0/f/absent", (5, 5), (5, 8));
        check(text, "/absent", (1, 1), (1, 1));
    }

    #[test]
    fn duplicate_keys_are_reported() {
        let (_, positions) = parse_with_positions("a: 1\nb: {c: 1, c: 2}\n", Limits::default()).unwrap();
        let [(pointer, at)] = positions.duplicates() else { panic!("{positions:?}") };
        assert_eq!((pointer.as_str(), at.line, at.column), ("/b/c", 2, 11));
    }
}
