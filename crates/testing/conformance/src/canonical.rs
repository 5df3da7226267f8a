//! Normalizes the interchangeable parts of a final state: which node a pod is on, which of several equivalent
//! pods survived, and the order of endpoints.

use object::{Key, Value};
use regex::{Captures, Regex};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

/// Objects by resource and name.
pub type FinalState = BTreeMap<String, BTreeMap<String, Value>>;

static GENERATED: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"[a-z0-9-]+(#\d+)+").expect("a valid pattern"));

pub fn canonical(state: FinalState, nodes: &BTreeSet<String>) -> FinalState {
    let is_generated = |name: &str| name.contains('#');
    let pods: BTreeSet<String> =
        state.get("pods").into_iter().flat_map(|of| of.keys()).filter(|n| is_generated(n)).cloned().collect();
    let strip = |value: &Value| strip(value, "", nodes, &pods);

    let mut out = FinalState::new();
    let mut groups: BTreeMap<String, Vec<(bool, Value)>> = BTreeMap::new();
    for (resource, objects) in &state {
        for (name, object) in objects {
            match resource.as_str() {
                "nodes" => {
                    out.entry(resource.clone()).or_default().insert(name.clone(), object.clone());
                }
                "pods" => {
                    let generated = pods.contains(name);
                    let base = if generated { name.rsplit_once('#').expect("generated").0 } else { name };
                    groups.entry(base.to_owned()).or_default().push((generated, strip(object)));
                }
                _ => {
                    out.entry(resource.clone()).or_default().insert(name.clone(), strip(object));
                }
            }
        }
    }

    // Pods of one owner are renumbered by content, because which of them survives is random.
    let numbered = out.entry("pods".to_owned()).or_default();
    for (base, mut members) in groups {
        members.sort_by_cached_key(|(_, object)| text(object));
        for (i, (generated, object)) in members.into_iter().enumerate() {
            let name = if generated { format!("{base}#{}", i + 1) } else { base.clone() };
            numbered.insert(name, object);
        }
    }
    out
}

fn strip(value: &Value, key: &str, nodes: &BTreeSet<String>, pods: &BTreeSet<String>) -> Value {
    match value {
        Value::Map(map) => {
            map.iter().map(|(k, v)| (Key::from(k.as_str()), strip(v, k.as_str(), nodes, pods))).collect()
        }
        Value::List(list) => {
            let mut items: Vec<Value> = list.iter().map(|item| strip(item, key, nodes, pods)).collect();
            if key == "endpoints" {
                items.sort_by_cached_key(text);
            }
            items.into()
        }
        Value::Str(found) if nodes.contains(&**found) => "<node>".into(),
        Value::Str(_) if matches!(key, "zone" | "topology.kubernetes.io/zone") => "<zone>".into(),
        Value::Str(found) => {
            let replace =
                |c: &Captures<'_>| if pods.contains(&c[0]) { "<pod>".to_owned() } else { c[0].to_owned() };
            GENERATED.replace_all(found, replace).into_owned().into()
        }
        other => other.clone(),
    }
}

/// Formats a value as the recordings did for sorting: keys sorted, with spaces after commas and colons.
fn text(value: &Value) -> String {
    match value {
        Value::Map(map) => {
            let pairs: Vec<String> =
                map.iter().map(|(k, v)| format!("{}: {}", text(&Value::from(k.as_str())), text(v))).collect();
            format!("{{{}}}", pairs.join(", "))
        }
        Value::List(list) => {
            let items: Vec<String> = list.iter().map(text).collect();
            format!("[{}]", items.join(", "))
        }
        other => object::json::to_string(other),
    }
}
