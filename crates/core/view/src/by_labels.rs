//! Indexes that match labels and selectors without a scan, in both directions.

use crate::hashed::{Map, Set};
use object::{ObjectExt, Operator, Requirement, Selector, Text, Value};
use rustc_hash::FxBuildHasher;
use std::hash::{BuildHasher, Hash, Hasher};
use std::rc::Rc;

/// The hash under which candidates are filed. Every candidate is verified, so a collision only costs time.
type Bucket = u64;

fn bucket(namespace: &str, key: &str, value: &str) -> Bucket {
    FxBuildHasher.hash_one((namespace, key, value))
}

/// Returns the values of which a requirement demands one; `None` if it does not list them.
fn demanded(requirement: &Requirement) -> Option<impl Iterator<Item = &str> + Clone> {
    let lists = matches!(requirement.operator(), Operator::In | Operator::Equals | Operator::DoubleEquals);
    lists.then(|| requirement.values().chunk_by(|a, b| a == b).map(|equal| &*equal[0]))
}

/// The namespace and labels of an object. The pods of most workloads have equal ones.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LabelSet {
    hash: u64,
    namespace: Value,
    labels: Value,
}

impl Hash for LabelSet {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.hash);
    }
}

impl LabelSet {
    pub fn of(object: &Value) -> Self {
        let namespace = object["metadata"]["namespace"].clone();
        let labels = object.labels().clone();
        let mut hasher = FxBuildHasher.build_hasher();
        hasher.write(namespace.str().as_bytes());
        labels.entries().for_each(|(_, value)| hasher.write(value.str().as_bytes()));
        Self { hash: hasher.finish(), namespace, labels }
    }

    pub fn namespace(&self) -> &str {
        self.namespace.str()
    }

    pub fn labels(&self) -> &Value {
        &self.labels
    }

    fn buckets(&self) -> impl Iterator<Item = Bucket> {
        let labels = self.labels.entries().map(|(key, value)| bucket("", key.as_str(), value.str()));
        labels.chain([bucket(self.namespace(), "", "")])
    }
}

/// One `T` for each distinct [`LabelSet`], to be found by selector.
#[derive(Default)]
pub struct ByLabels<T> {
    groups: Map<Rc<LabelSet>, T>,
    /// The sets that have a label, or are in a namespace. One bucket can have them all, so removal must not search it.
    buckets: Map<Bucket, Set<Rc<LabelSet>>>,
}

impl<T: Default> ByLabels<T> {
    /// Changes the group of a set, which is created if necessary. It is removed if `change` returns false.
    pub fn change(&mut self, set: &LabelSet, change: impl FnOnce(&mut T) -> bool) {
        let at = self.groups.get_index_of(set).unwrap_or_else(|| {
            let set = Rc::new(set.clone());
            for bucket in set.buckets() {
                self.buckets.entry(bucket).or_default().insert(set.clone());
            }
            self.groups.insert_full(set, T::default()).0
        });
        if change(&mut self.groups[at]) {
            return;
        }
        let (set, _) = self.groups.swap_remove_index(at).expect("the group exists");
        for bucket in set.buckets() {
            let Some(filed) = self.buckets.get_mut(&bucket) else { continue };
            filed.swap_remove(&set);
            if filed.is_empty() {
                self.buckets.swap_remove(&bucket);
            }
        }
    }

    /// Visits the groups that a selector matches in a namespace, or in all, in no particular order.
    pub fn each<'a>(
        &'a self,
        namespace: Option<&str>,
        selector: &Selector,
        mut visit: impl FnMut(&LabelSet, &'a T),
    ) {
        if selector.is_nothing() || self.groups.is_empty() {
            return;
        }
        let filed = |bucket: Bucket| self.buckets.get(&bucket);
        let by_label = selector.requirements().iter().filter_map(|requirement| {
            let buckets = demanded(requirement)?.map(|value| bucket("", requirement.key(), value));
            Some(buckets.filter_map(filed).collect())
        });
        let by_namespace = namespace.map(|namespace| Vec::from_iter(filed(bucket(namespace, "", ""))));
        let fewest = by_label
            .chain(by_namespace)
            .min_by_key(|lists: &Vec<&Set<Rc<LabelSet>>>| lists.iter().map(|list| list.len()).sum::<usize>());
        let verify = |set: &Rc<LabelSet>| {
            if namespace.is_none_or(|namespace| namespace == set.namespace()) && selector.matches(&set.labels)
            {
                visit(set, &self.groups[set]);
            }
        };
        match fewest {
            Some(lists) => lists.into_iter().flatten().for_each(verify),
            None => self.groups.keys().for_each(verify),
        }
    }
}

fn remove_from<T>(buckets: &mut Map<Bucket, Vec<T>>, bucket: Bucket, is_it: impl Fn(&T) -> bool) {
    let Some(filed) = buckets.get_mut(&bucket) else { return };
    if let Some(at) = filed.iter().rposition(is_it) {
        filed.swap_remove(at);
    }
    if filed.is_empty() {
        buckets.swap_remove(&bucket);
    }
}

/// Items that have a selector, to be found by the labels of an object.
pub struct BySelector<T> {
    /// Each selector under one label that it demands, or else under its namespace.
    buckets: Map<Bucket, Vec<Selecting<T>>>,
}

struct Selecting<T> {
    namespace: Text,
    selector: Selector,
    item: T,
}

impl<T> Default for BySelector<T> {
    fn default() -> Self {
        Self { buckets: Map::default() }
    }
}

/// Returns, for each label that a selector demands, the buckets of its values.
fn filings(namespace: &str, selector: &Selector) -> impl Iterator<Item = Vec<Bucket>> {
    selector.requirements().iter().filter_map(move |requirement| {
        Some(demanded(requirement)?.map(|value| bucket(namespace, requirement.key(), value)).collect())
    })
}

impl<T: Clone + PartialEq> BySelector<T> {
    pub fn insert(&mut self, namespace: &str, selector: &Selector, item: &T) {
        let load = |buckets: &Vec<Bucket>| -> usize {
            buckets.iter().filter_map(|bucket| self.buckets.get(bucket)).map(Vec::len).sum()
        };
        let least_used = filings(namespace, selector).min_by_key(load);
        for bucket in least_used.unwrap_or_else(|| vec![bucket(namespace, "", "")]) {
            let filed =
                Selecting { namespace: namespace.into(), selector: selector.clone(), item: item.clone() };
            self.buckets.entry(bucket).or_default().push(filed);
        }
    }

    pub fn remove(&mut self, namespace: &str, selector: &Selector, item: &T) {
        for bucket in filings(namespace, selector).flatten().chain([bucket(namespace, "", "")]) {
            remove_from(&mut self.buckets, bucket, |filed| filed.item == *item);
        }
    }

    /// Returns the items of a namespace whose selectors match the labels, in no particular order.
    pub fn matching(&self, namespace: &str, labels: &Value) -> impl Iterator<Item = &T> {
        let buckets = labels.entries().map(move |(key, value)| bucket(namespace, key.as_str(), value.str()));
        buckets
            .chain([bucket(namespace, "", "")])
            .filter_map(|bucket| self.buckets.get(&bucket))
            .flatten()
            .filter(move |filed| *filed.namespace == *namespace && filed.selector.matches(labels))
            .map(|filed| &filed.item)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    #[test]
    fn both_indexes_find_what_a_scan_finds_also_after_removals() {
        let texts = ["", "a=1", "a=1,b=2", "a in (1,2,2)", "a notin (1)", "b", "!b", "a=3", "b=2,a!=2"];
        let selectors = texts.map(|text| Selector::parse(text).expect("it is valid"));
        let labels =
            [value!({}), value!({"a": "1"}), value!({"a": "2", "b": "2"}), value!({"a": "1", "b": "2"})];
        let object = |namespace: &str, labels: &Value| value!({"metadata": {"namespace": namespace, "labels": labels}});
        let mut by_labels = ByLabels::<usize>::default();
        let mut by_selector = BySelector::default();
        for namespace in ["x", "y"] {
            for (at, labels) in labels.iter().enumerate() {
                by_labels.change(&LabelSet::of(&object(namespace, labels)), |group| {
                    *group = at;
                    true
                });
            }
            for (at, selector) in selectors.iter().enumerate() {
                by_selector.insert(namespace, selector, &at);
            }
        }
        for gone in 0..labels.len() {
            for selector in &selectors {
                let mut found = Vec::new();
                by_labels.each(Some("x"), selector, |_, at| found.push(*at));
                found.sort_unstable();
                let scanned: Vec<usize> =
                    (gone..labels.len()).filter(|at| selector.matches(&labels[*at])).collect();
                assert_eq!(found, scanned, "{selector}");
            }
            for labels in &labels {
                let mut found: Vec<usize> = by_selector.matching("x", labels).copied().collect();
                found.sort_unstable();
                let scanned: Vec<usize> =
                    (gone..selectors.len()).filter(|at| selectors[*at].matches(labels)).collect();
                assert_eq!(found, scanned, "{labels}");
            }
            by_labels.change(&LabelSet::of(&object("x", &labels[gone])), |_| false);
            by_selector.remove("x", &selectors[gone], &gone);
        }
    }
}
