//! Field sets, stored in `fieldsV1` form.
//!
//! Upstream: `fieldpath/set.go` and `fieldpath/serialize.go` of structured-merge-diff. A set is a tree whose
//! keys are path elements. An empty node is a member. A node with the key `.` is a member that has members
//! below it. Any other node is only an intermediate path. A set is therefore read and written without
//! conversion, and a change copies only one path.

use super::element::{compare_steps, display_step, field_of, field_step, read_step};
use super::error::FieldSetError;
use super::types::Type;
use object::{Key, Value};

/// The key that marks a node with children as a member.
const SELF: &str = ".";

/// A set of fields of an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldSet(Value);

impl Default for FieldSet {
    fn default() -> Self {
        Self(Value::map())
    }
}

/// Returns whether a node is a member.
pub(super) fn is_member(node: &Value) -> bool {
    node.is_empty() || node.get(SELF).is_some()
}

/// Iterates over the children of a node or of a set's root.
pub(super) fn below(node: &Value) -> impl Iterator<Item = (&Key, &Value)> {
    node.entries().filter(|(step, _)| step.as_str() != SELF)
}

/// Creates a node, or returns `None` if it is not a member and has no children.
pub(super) fn node(member: bool, mut below: Vec<(Key, Value)>) -> Option<Value> {
    match (below.is_empty(), member) {
        (true, false) => None,
        (true, true) => Some(Value::map()),
        (false, false) => Some(below.into_iter().collect()),
        (false, true) => {
            below.insert(0, (Key::new(SELF), Value::map()));
            Some(below.into_iter().collect())
        }
    }
}

/// The result of a set operation on a node or its children.
enum Outcome<T> {
    Same,
    New(T),
}

impl FieldSet {
    /// Creates a set from its top-level nodes.
    pub(super) fn from_nodes(nodes: Vec<(Key, Value)>) -> Self {
        Self(nodes.into_iter().collect())
    }

    /// Creates a set from field paths, none of which may be a prefix of another.
    pub fn of(paths: &[&[&str]]) -> Self {
        let mut tree = Value::map();
        for path in paths {
            let steps: Vec<Key> = path.iter().map(|name| field_step(name)).collect();
            let steps: Vec<&str> = steps.iter().map(Key::as_str).collect();
            let there = tree.at(&steps);
            if there.is_null() {
                tree.set(&steps, Value::map());
            }
            for end in 1..steps.len() {
                assert!(!tree.at(&steps[..end]).is_empty(), "a path leads through another");
            }
        }
        Self(tree)
    }

    /// Parses and normalizes `fieldsV1` from a client. Path elements of unknown kinds are skipped.
    pub fn read(fields: &Value) -> Result<Self, FieldSetError> {
        if !matches!(fields, Value::Map(_) | Value::Null) {
            return Err(FieldSetError::NotAnObject { found: object::json::to_string(fields) });
        }
        Ok(Self(read_below(fields)?.into_iter().collect()))
    }

    /// Wraps the `fieldsV1` of a stored object, which is already normalized.
    pub fn from_stored(fields: &Value) -> Self {
        if fields.as_map().is_some() { Self(fields.clone()) } else { Self::default() }
    }

    /// Returns the set as a `fieldsV1` value.
    pub fn to_value(&self) -> Value {
        self.0.clone()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether both sets are the same allocation.
    pub fn same(&self, other: &Self) -> bool {
        self.0.same(&other.0)
    }

    /// Returns whether the field path is a member.
    pub fn contains(&self, path: &[&str]) -> bool {
        let steps: Vec<Key> = path.iter().map(|name| field_step(name)).collect();
        self.contains_steps(&steps)
    }

    fn contains_steps(&self, steps: &[Key]) -> bool {
        let mut found = &self.0;
        for step in steps {
            let Some(next) = found.get(step.as_str()) else { return false };
            found = next;
        }
        !steps.is_empty() && is_member(found)
    }

    #[must_use]
    pub fn union(&self, other: &Self) -> Self {
        if self.is_empty() {
            return other.clone();
        }
        match united_below(&self.0, &other.0) {
            Outcome::Same => self.clone(),
            Outcome::New(nodes) => Self::from_nodes(nodes),
        }
    }

    #[must_use]
    pub fn intersection(&self, other: &Self) -> Self {
        Self::from_nodes(common_below(&self.0, &other.0))
    }

    /// Returns the members that are not in `other`. Their descendants are not removed.
    #[must_use]
    pub fn difference(&self, other: &Self) -> Self {
        self.without(other, false)
    }

    /// Returns the members that are neither in `other` nor below one of its members.
    #[must_use]
    pub fn recursive_difference(&self, other: &Self) -> Self {
        self.without(other, true)
    }

    fn without(&self, other: &Self, recursive: bool) -> Self {
        match rest_below(&self.0, &other.0, recursive) {
            Outcome::Same => self.clone(),
            Outcome::New(nodes) => Self::from_nodes(nodes),
        }
    }

    /// Adds every declared field that is an ancestor of a member.
    #[must_use]
    pub(super) fn with_named_fields(&self, ty: Type<'_>) -> Self {
        Self::from_nodes(named_below(&self.0, ty))
    }

    /// Returns the members' paths as shown in messages, in the API server's order.
    pub fn paths(&self) -> Vec<String> {
        let mut paths = Vec::new();
        list_paths(&self.0, "", &mut paths);
        paths
    }

    /// Returns the path elements of each member, in the order of [`FieldSet::paths`].
    pub(super) fn members(&self) -> Vec<Vec<Key>> {
        let mut members = Vec::new();
        list_members(&self.0, &mut Vec::new(), &mut members);
        members
    }

    /// Returns whether this path is a member.
    pub(super) fn has(&self, steps: &[Key]) -> bool {
        self.contains_steps(steps)
    }

    /// Returns the root node, for traversing the set together with a value.
    pub(super) fn root(&self) -> &Value {
        &self.0
    }
}

/// Returns whether a child is a member, and its children.
pub(super) fn look_up<'a>(nodes: &'a Value, step: &str) -> (bool, Option<&'a Value>) {
    match nodes.get(step) {
        None => (false, None),
        Some(node) => (is_member(node), below(node).next().is_some().then_some(node)),
    }
}

fn read_below(fields: &Value) -> Result<Vec<(Key, Value)>, FieldSetError> {
    let mut nodes: Vec<(Key, Value)> = Vec::new();
    for (step, inner) in below(fields) {
        let Some(step) = read_step(step.as_str())? else { continue };
        let inside = read_below(inner)?;
        let member = inner.get(SELF).is_some() || inside.is_empty();
        nodes.extend(node(member, inside).map(|node| (step, node)));
    }
    Ok(nodes)
}

fn united_below(a: &Value, b: &Value) -> Outcome<Vec<(Key, Value)>> {
    if a.same(b) {
        return Outcome::Same;
    }
    let mut nodes: Vec<(Key, Value)> = Vec::new();
    let mut changed = false;
    let mut left = below(a).peekable();
    let mut right = below(b).peekable();
    loop {
        let order = match (left.peek(), right.peek()) {
            (None, None) => break,
            (Some(_), None) => std::cmp::Ordering::Less,
            (None, Some(_)) => std::cmp::Ordering::Greater,
            (Some((a, _)), Some((b, _))) => a.cmp(b),
        };
        let one = if order.is_le() { left.next() } else { None };
        let other = if order.is_ge() { right.next() } else { None };
        match (one, other) {
            (Some((step, a)), Some((_, b))) => match united(a, b) {
                Outcome::Same => nodes.push((step.clone(), a.clone())),
                Outcome::New(node) => {
                    changed = true;
                    nodes.push((step.clone(), node));
                }
            },
            (Some((step, a)), None) => nodes.push((step.clone(), a.clone())),
            (None, Some((step, b))) => {
                changed = true;
                nodes.push((step.clone(), b.clone()));
            }
            (None, None) => break,
        }
    }
    if changed { Outcome::New(nodes) } else { Outcome::Same }
}

fn united(a: &Value, b: &Value) -> Outcome<Value> {
    let was = is_member(a);
    let is = is_member(a) || is_member(b);
    let nodes = match united_below(a, b) {
        Outcome::Same if was == is => return Outcome::Same,
        Outcome::Same => below(a).map(|(step, node)| (step.clone(), node.clone())).collect(),
        Outcome::New(nodes) => nodes,
    };
    Outcome::New(node(is, nodes).unwrap_or_default())
}

fn common_below(a: &Value, b: &Value) -> Vec<(Key, Value)> {
    let shared = below(a).filter_map(|(step, a)| Some((step, a, b.get(step.as_str())?)));
    let nodes = shared.filter_map(|(step, a, b)| {
        Some((step.clone(), node(is_member(a) && is_member(b), common_below(a, b))?))
    });
    nodes.collect()
}

fn rest_below(a: &Value, b: &Value, recursive: bool) -> Outcome<Vec<(Key, Value)>> {
    if !below(b).any(|(step, _)| a.get(step.as_str()).is_some()) {
        return Outcome::Same;
    }
    let mut nodes = Vec::new();
    let mut changed = false;
    for (step, node) in below(a) {
        match b.get(step.as_str()).map_or(Outcome::Same, |b| rest(node, b, recursive)) {
            Outcome::Same => nodes.push((step.clone(), node.clone())),
            Outcome::New(rest) => {
                changed = true;
                nodes.extend(rest.map(|rest| (step.clone(), rest)));
            }
        }
    }
    if changed { Outcome::New(nodes) } else { Outcome::Same }
}

fn rest(a: &Value, b: &Value, recursive: bool) -> Outcome<Option<Value>> {
    let taken = is_member(b);
    if taken && recursive {
        return Outcome::New(None);
    }
    let was = is_member(a);
    let is = is_member(a) && !taken;
    let nodes = match rest_below(a, b, recursive) {
        Outcome::Same if was == is => return Outcome::Same,
        Outcome::Same => below(a).map(|(step, node)| (step.clone(), node.clone())).collect(),
        Outcome::New(nodes) => nodes,
    };
    Outcome::New(node(is, nodes))
}

fn named_below(nodes: &Value, ty: Type<'_>) -> Vec<(Key, Value)> {
    let named = below(nodes).filter_map(|(step, found)| {
        let name = field_of(step.as_str());
        let member = is_member(found) || name.is_some_and(|name| ty.declares(name));
        let inner = match name {
            Some(name) => ty.field(name),
            None => ty.items(),
        };
        Some((step.clone(), node(member, named_below(found, inner.unwrap_or(Type::UNKNOWN)))?))
    });
    named.collect()
}

fn in_order(nodes: &Value) -> Vec<(&Key, &Value)> {
    let mut steps: Vec<_> = below(nodes).collect();
    steps.sort_by(|(a, _), (b, _)| compare_steps(a.as_str(), b.as_str()));
    steps
}

fn list_paths(nodes: &Value, before: &str, paths: &mut Vec<String>) {
    let steps = in_order(nodes);
    let shown = |step: &Key| format!("{before}{}", display_step(step.as_str()));
    paths.extend(steps.iter().filter(|(_, node)| is_member(node)).map(|(step, _)| shown(step)));
    for (step, node) in steps {
        list_paths(node, &shown(step), paths);
    }
}

fn list_members(nodes: &Value, before: &mut Vec<Key>, members: &mut Vec<Vec<Key>>) {
    let steps = in_order(nodes);
    for (step, _) in steps.iter().filter(|(_, node)| is_member(node)) {
        members.push(before.iter().chain([*step]).cloned().collect());
    }
    for (step, node) in steps {
        before.push(step.clone());
        list_members(node, before, members);
        before.pop();
    }
}

/// Formats a path for messages.
pub(super) fn display_path(steps: &[Key]) -> String {
    steps.iter().map(|step| display_step(step.as_str())).collect()
}
