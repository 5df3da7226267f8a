//! Finds the few objects that can match a selector, labels or a name, so that comparing every object of a large namespace
//! with every other one does not take quadratic time.

use object::{GroupResource, ObjectExt, Text, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use store::Snapshot;

/// A list of at most this many objects is scanned, which is faster than building its index.
const SCAN_MAX: usize = 32;

/// A field by which objects are looked up.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LookupField {
    /// The names of the fields that lead to it.
    pub path: Vec<Text>,
    pub content: FieldContent,
}

/// What a [`LookupField`] holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FieldContent {
    /// Labels, which are compared with a selector.
    Labels,
    /// A `LabelSelector` or a map of labels, which is compared with labels.
    Selector,
    /// A string, which is compared with another.
    String,
}

impl LookupField {
    pub fn new(path: &[&str], content: FieldContent) -> Self {
        Self { path: path.iter().map(|name| Text::from(*name)).collect(), content }
    }

    /// Returns the strings in an object's field, or `None` if they do not limit what it matches.
    fn strings_of<'a>(&self, object: &'a Value) -> Option<Vec<&'a Text>> {
        let field = self.path.iter().fold(object, |value, name| &value[name.as_ref()]);

        match self.content {
            FieldContent::Labels => field.as_map().map(|_| strings_in(field)),
            FieldContent::Selector => Some(required_values(field)).filter(|values| !values.is_empty()),
            FieldContent::String => field.as_text().map(|text| vec![text]),
        }
    }
}

fn strings_in(map: &Value) -> Vec<&Text> {
    map.entries().filter_map(|(_, value)| value.as_text()).collect()
}

/// Returns the label values that a `LabelSelector` or a map of labels requires.
pub fn required_values(selector: &Value) -> Vec<&Text> {
    let is_map_of_labels = selector.entries().all(|(_, value)| value.as_text().is_some());
    strings_in(if is_map_of_labels { selector } else { &selector["matchLabels"] })
}

/// The indexes of a view, each of which is built on first use.
#[derive(Debug, Default)]
pub(crate) struct Lookups(Mutex<BTreeMap<IndexKey, Arc<Index>>>);

/// A resource, a namespace or `None` for all, and a field.
type IndexKey = (GroupResource, Option<Text>, LookupField);

impl Lookups {
    /// Implements [`crate::View::candidates`].
    pub(crate) fn candidates<'a>(
        &self,
        snapshot: &'a Snapshot,
        resource: GroupResource,
        namespace: Option<&str>,
        field: &LookupField,
        strings: &[&str],
    ) -> Vec<&'a Value> {
        let objects = || snapshot.list(&resource, namespace);
        let count = namespace.map_or(snapshot.count(&resource), |only| snapshot.count_in(&resource, only));
        if count <= SCAN_MAX || strings.is_empty() && field.content != FieldContent::Selector {
            return objects().collect();
        }

        let key = (resource.clone(), namespace.map(Text::from), field.clone());
        let mut indexes = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let index = indexes.entry(key).or_insert_with(|| Arc::new(Index::of(objects(), field))).clone();
        drop(indexes);

        let names = index.find(field.content, strings).into_iter().map(|at| &index.names[at]);
        names.filter_map(|(namespace, name)| snapshot.get(&resource, namespace, name)).collect()
    }
}

/// The positions of some objects, by the strings in one of their fields.
#[derive(Debug, Default)]
struct Index {
    /// The namespace and the name of each object.
    names: Vec<(Text, Text)>,
    by_string: BTreeMap<Text, Vec<usize>>,
    /// The objects that are always candidates.
    others: Vec<usize>,
}

impl Index {
    fn of<'a>(objects: impl Iterator<Item = &'a Value>, field: &LookupField) -> Self {
        let mut index = Self::default();

        for (at, object) in objects.enumerate() {
            index.names.push((object.namespace().into(), object.name().into()));
            let Some(mut strings) = field.strings_of(object) else {
                index.others.push(at);
                continue;
            };

            // Labels must have all values of a selector, so one value is enough to find it.
            if field.content == FieldContent::Selector {
                strings =
                    strings.into_iter().min_by_key(|string| index.with(string).len()).into_iter().collect();
            }
            for string in strings {
                index.by_string.entry(string.clone()).or_default().push(at);
            }
        }
        index
    }

    fn with(&self, string: &str) -> &[usize] {
        self.by_string.get(string).map_or(&[], Vec::as_slice)
    }

    fn find(&self, content: FieldContent, strings: &[&str]) -> BTreeSet<usize> {
        let lists = strings.iter().map(|string| self.with(string));
        let lists: Vec<&[usize]> = match content {
            FieldContent::Selector => lists.collect(),
            FieldContent::Labels | FieldContent::String => {
                lists.min_by_key(|list| list.len()).into_iter().collect()
            }
        };

        lists.into_iter().flatten().chain(&self.others).copied().collect()
    }
}
