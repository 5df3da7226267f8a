//! The order in which nodes are evaluated (`pkg/scheduler/backend/cache/node_tree.go`).

use object::{ObjectExt, Text, Value};
use std::collections::BTreeMap;

/// The names of nodes by zone, both in the order in which they were added.
#[derive(Default)]
pub(super) struct NodeTree {
    zones: Vec<(String, Vec<Text>)>,
    zone_of: BTreeMap<Text, String>,
}

/// Names the region and zone of a node, `""` when it states neither (`GetZoneKey`).
fn zone_key(node: &Value) -> String {
    let either = |old: &str, new: &str| node.label(old).or_else(|| node.label(new)).unwrap_or("").to_owned();
    let zone = either("failure-domain.beta.kubernetes.io/zone", "topology.kubernetes.io/zone");
    let region = either("failure-domain.beta.kubernetes.io/region", "topology.kubernetes.io/region");
    if region.is_empty() && zone.is_empty() { String::new() } else { format!("{region}:\0:{zone}") }
}

impl NodeTree {
    /// Adds a node; one that changed its zone moves.
    pub(super) fn put(&mut self, node: &Value) {
        let zone = zone_key(node);
        if self.zone_of.get(node.name()) == Some(&zone) {
            return;
        }
        self.remove(node.name());
        let name = Text::from(node.name());
        self.zone_of.insert(name.clone(), zone.clone());
        match self.zones.iter_mut().find(|(of, _)| *of == zone) {
            Some((_, names)) => names.push(name),
            None => self.zones.push((zone, vec![name])),
        }
    }

    /// Removes a node.
    pub(super) fn remove(&mut self, name: &str) {
        let Some(zone) = self.zone_of.remove(name) else { return };
        for (_, names) in self.zones.iter_mut().filter(|(of, _)| *of == zone) {
            names.retain(|one| **one != *name);
        }
        self.zones.retain(|(_, names)| !names.is_empty());
    }

    /// Returns the names in evaluation order: round-robin across zones.
    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        let most = self.zones.iter().map(|(_, names)| names.len()).max().unwrap_or(0);
        (0..most).flat_map(|at| self.zones.iter().filter_map(move |(_, names)| Some(&**names.get(at)?)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    fn node(name: &str, zone: &str) -> Value {
        let mut node = value!({"metadata": {"name": name}});
        if !zone.is_empty() {
            node.set(&["metadata", "labels", "topology.kubernetes.io/zone"], zone);
        }
        node
    }

    fn check(tree: &NodeTree, expected: &str) {
        let names: Vec<&str> = tree.names().collect();
        assert_eq!(names.join(" "), expected);
    }

    #[test]
    fn zones_take_turns() {
        let mut tree = NodeTree::default();
        for (name, zone) in [("a1", "a"), ("a2", "a"), ("a3", "a"), ("b1", "b"), ("x", ""), ("b2", "b")] {
            tree.put(&node(name, zone));
        }
        check(&tree, "a1 b1 x a2 b2 a3");
        tree.put(&node("a1", "a"));
        check(&tree, "a1 b1 x a2 b2 a3");
        tree.put(&node("a1", "b"));
        check(&tree, "a2 b1 x a3 b2 a1");
        tree.remove("x");
        tree.remove("unknown");
        check(&tree, "a2 b1 a3 b2 a1");
    }
}
