//! The actual values in the operator's objects, including those that the comparison of states leaves out.

use super::names::Names;
use super::plan::is_step;
use super::state::{Identity, decoded};
use super::{Exchange, Sender};
use object::{FieldPath, ObjectExt, Value};
use std::collections::{BTreeMap, BTreeSet};

/// A smaller number is probably a count, which may rightly be zero or unset.
const UNIX_TIME_MIN: i64 = 1_000_000_000;

/// In a path, it stands for all items of a list that cannot be paired between runs.
pub(super) const ITEM: &str = "*";

/// The fields of all objects with one stable name.
#[derive(Default)]
pub(super) struct Fields {
    /// The fields that are not empty.
    pub(super) filled: BTreeMap<FieldPath, Field>,
    /// The number of items for each path that ends in [`ITEM`], and the number of objects for the empty path.
    holders: BTreeMap<FieldPath, usize>,
}

#[derive(Default)]
pub(super) struct Field {
    pub(super) texts: BTreeSet<String>,
    /// How many objects or list items have it.
    pub(super) count: usize,
    /// The steps of the test in which the operator set or changed it.
    pub(super) changes: Vec<usize>,
}

pub(super) fn of_objects(
    names: &Names,
    exchanges: &[Exchange],
    objects: &[&Value],
) -> BTreeMap<Identity, Fields> {
    let mut all: BTreeMap<Identity, Fields> = BTreeMap::new();
    for &object in objects {
        let fields = all.entry(Identity::of(object, names)).or_default();
        fields.add_object(names, object);
        fields.add_changes(names, exchanges, object);
    }
    all
}

impl Fields {
    /// Returns whether an object or a list item lacks a field that it has without faults.
    pub(super) fn lacks(&self, path: &FieldPath, [one, other]: [&Self; 2]) -> bool {
        one.blanks(path) == other.blanks(path)
            && self.blanks(path) > one.blanks(path)
            && self.count(path) < one.count(path).min(other.count(path))
    }

    fn count(&self, path: &FieldPath) -> usize {
        self.filled.get(path).map_or(0, |field| field.count)
    }

    /// Counts the objects or list items in which a field is empty.
    fn blanks(&self, path: &FieldPath) -> usize {
        let end = path.0.iter().rposition(|part| part == ITEM).map_or(0, |at| at + 1);
        let holders = self.holders.get(&FieldPath(path.0[..end].to_vec()));
        holders.map_or(0, |holders| holders.saturating_sub(self.count(path)))
    }

    fn texts(&self, path: &FieldPath) -> Option<&BTreeSet<String>> {
        self.filled.get(path).map(|field| &field.texts)
    }

    fn add_changes(&mut self, names: &Names, exchanges: &[Exchange], object: &Value) {
        let mut step = 0;
        let mut previous = Self::default();
        for exchange in exchanges {
            step += usize::from(is_step(exchange));
            let Some(version) = exchange.written().filter(|it| it.uid() == object.uid()) else { continue };

            let mut current = Self::default();
            current.add_object(names, version);
            for (path, field) in &mut self.filled {
                if exchange.sender == Sender::Operator && current.texts(path) != previous.texts(path) {
                    field.changes.push(step);
                    field.changes.sort_unstable();
                }
            }
            previous = current;
        }
    }

    fn add_object(&mut self, names: &Names, object: &Value) {
        let mut object = decoded(object);
        if object.kind() == "Pod" {
            // The kubelet writes it, although it is also in the responses to the operator.
            object.set(&["status"], Value::map());
        }
        self.add_value(names, FieldPath::default(), &object);
    }

    fn add_value(&mut self, names: &Names, path: FieldPath, value: &Value) {
        let parts: Vec<&str> = path.0.iter().map(String::as_str).collect();
        match parts[..] {
            ["metadata", "labels" | "annotations"] => {}
            ["metadata", _] | ["status", .., "message" | "reason"] => return,
            [] | [.., ITEM] => *self.holders.entry(path.clone()).or_default() += 1,
            _ => {}
        }

        for (key, child) in value.entries() {
            self.add_value(names, path.child(&names.replace(key.as_str())), child);
        }

        // Items without names may be reordered, and the lists in a status often record the past.
        for item in value.items() {
            let name = item["name"].as_str().filter(|_| parts.first() != Some(&"status"));
            let key = name.map_or(ITEM.to_owned(), |name| format!("name={}", names.replace(name)));
            self.add_value(names, path.child(&key), item);
        }

        let time = value.as_i64().filter(|number| *number >= UNIX_TIME_MIN);
        let text = time.map_or_else(|| names.replace(value.str()), |number| number.to_string());
        if !text.is_empty() {
            let field = self.filled.entry(path).or_default();
            field.texts.insert(text);
            field.count += 1;
        }
    }
}
