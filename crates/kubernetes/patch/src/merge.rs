//! JSON merge patch (RFC 7386).

use object::{Map, Value};

/// Applies a merge patch: maps are merged, `null` removes a field, and any other value replaces it.
///
/// As the RFC requires, a patch that is not a map replaces the whole target, so the caller must check that
/// the result is an object. A no-op patch returns the same tree.
pub fn merge(target: &Value, patch: &Value) -> Value {
    let Value::Map(changes) = patch else { return patch.clone() };
    let mut merged = match target {
        Value::Map(map) => map.clone(),
        // Every object that gets this patch shares the new map.
        _ if changes.iter().all(|(_, change)| !matches!(change, Value::Null | Value::Map(_))) => {
            return patch.clone();
        }
        _ => Map::from_pairs(Vec::new()),
    };
    let mut added = Vec::new();
    for (key, change) in changes.iter() {
        if change.is_null() {
            merged.remove(key.as_str());
            continue;
        }
        let before = merged.get(key.as_str());
        let after = merge(before.unwrap_or(&Value::Null), change);
        // Equal values are not written, so that unchanged subtrees stay shared.
        match before {
            None => added.push((key.clone(), after)),
            Some(before) if *before != after => merged.insert(key.as_str(), after),
            Some(_) => {}
        }
    }
    if !added.is_empty() {
        merged = merged.iter().map(|(key, value)| (key.clone(), value.clone())).chain(added).collect();
    }
    Value::Map(merged)
}

#[cfg(test)]
mod tests {
    use super::merge;
    use object::{Value, value};

    fn check(target: Value, patch: Value, expected: Value) {
        assert_eq!(merge(&target, &patch), expected, "{target:?} merged with {patch:?}");
    }

    /// The examples of RFC 7386, appendix A.
    #[test]
    fn rfc_examples_pass() {
        check(value!({"a": "b"}), value!({"a": "c"}), value!({"a": "c"}));
        check(value!({"a": "b"}), value!({"b": "c"}), value!({"a": "b", "b": "c"}));
        check(value!({"a": "b"}), value!({"a": null}), value!({}));
        check(value!({"a": "b", "b": "c"}), value!({"a": null}), value!({"b": "c"}));
        check(value!({"a": ["b"]}), value!({"a": "c"}), value!({"a": "c"}));
        check(value!({"a": "c"}), value!({"a": ["b"]}), value!({"a": ["b"]}));
        check(value!({"a": {"b": "c"}}), value!({"a": {"b": "d", "c": null}}), value!({"a": {"b": "d"}}));
        check(value!({"a": [{"b": "c"}]}), value!({"a": [1]}), value!({"a": [1]}));
        check(value!(["a", "b"]), value!(["c", "d"]), value!(["c", "d"]));
        check(value!({"a": "b"}), value!(["c"]), value!(["c"]));
        check(value!({"a": "foo"}), Value::Null, Value::Null);
        check(value!({"a": "foo"}), value!("bar"), value!("bar"));
        check(value!({"e": null}), value!({"a": 1}), value!({"e": null, "a": 1}));
        check(value!([1, 2]), value!({"a": "b", "c": null}), value!({"a": "b"}));
        check(value!({}), value!({"a": {"bb": {"ccc": null}}}), value!({"a": {"bb": {}}}));
    }

    #[test]
    fn untouched_subtrees_are_shared() {
        let target = value!({"spec": {"a": {"x": 1}, "b": 2}, "status": {"c": 3}});
        let merged = merge(&target, &value!({"spec": {"b": 4}}));
        assert!(merged["status"].same(&target["status"]));
        assert!(merged["spec"]["a"].same(&target["spec"]["a"]));
        assert!(merge(&target, &value!({"spec": {"b": 2}})).same(&target), "nothing changed");
    }
}
