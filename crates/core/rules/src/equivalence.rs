//! Compares the final states of two clusters, ignoring generated names, times, addresses and arbitrary
//! choices.

use object::{ObjectExt, OrderBy, Value, json};
use std::collections::BTreeMap;
use store::Snapshot;

/// Fields that differ in every run.
const DROPPED: &[&str] = &[
    "uid",
    "resourceVersion",
    "managedFields",
    "creationTimestamp",
    "selfLink",
    "ownerReferences",
    // These count intermediate steps, which depend on timing.
    "generation",
    "observedGeneration",
];
/// Fields with arbitrary values: a pod's node and addresses, and template hashes.
const ARBITRARY: &[&str] = &[
    "pod-template-hash",
    "controller-revision-hash",
    "controller-uid",
    "batch.kubernetes.io/controller-uid",
    "clusterIP",
    "podIP",
    "hostIP",
    "ip",
    "volumeHandle",
    "nodeName",
    "zone",
    "containerID",
];
const NAME_BYTES_MAX: usize = 253;
pub const DIFFERENCES_MAX: usize = 20;

/// Objects by resource, namespace and stable name.
type Groups = BTreeMap<String, Vec<Value>>;

/// Returns one line per difference between two states. `names` label the two states.
pub fn differences(one: &Snapshot, other: &Snapshot, names: [&str; 2]) -> Vec<String> {
    let one = groups(one);
    let other = groups(other);
    let mut all: Vec<&String> = one.keys().chain(other.keys()).collect();
    all.sort();
    all.dedup();
    let mut found = Vec::new();
    for name in all {
        let none = Vec::new();
        let left = one.get(name).unwrap_or(&none);
        let right = other.get(name).unwrap_or(&none);
        if left.len() != right.len() {
            found.push(format!("{name}: {} {}, {} {}", names[0], left.len(), names[1], right.len()));
            continue;
        }
        let differs = left.iter().zip(right).find(|(left, right)| left != right);
        if let Some((left, right)) = differs {
            let (path, left, right) = first_difference(left, right, String::new());
            found.push(format!("{name}: {path}: {} {left}, {} {right}", names[0], names[1]));
        }
    }
    found.truncate(DIFFERENCES_MAX);
    found
}

/// Returns the path and values of the first difference.
fn first_difference(left: &Value, right: &Value, path: String) -> (String, String, String) {
    if let (Value::Map(a), Value::Map(b)) = (left, right) {
        let mut keys: Vec<&str> = a.iter().chain(b.iter()).map(|(key, _)| key.as_str()).collect();
        keys.sort_unstable();
        if let Some(key) = keys.into_iter().find(|key| left[*key] != right[*key]) {
            return first_difference(&left[key], &right[key], format!("{path}/{key}"));
        }
    }
    let items = left.items();
    let others = right.items();
    if items.len() == others.len()
        && let Some(at) = items.iter().zip(others).position(|(one, other)| one != other)
    {
        return first_difference(&items[at], &others[at], format!("{path}/{at}"));
    }
    let shown = |value: &Value| json::to_string(value).chars().take(120).collect();
    (path, shown(left), shown(right))
}

fn groups(state: &Snapshot) -> Groups {
    let names = GeneratedNames::of(state);
    let mut groups = Groups::new();
    for (resource, object) in state.iter() {
        if is_sign_of_life(object) {
            continue;
        }
        let name = names.text(&object.full_name());
        groups.entry(format!("{resource} {name}")).or_default().push(names.reduce(object, ""));
    }
    for members in groups.values_mut() {
        members.order_by_key(json::to_string);
    }
    groups
}

/// Maps generated names to stable ones: the owner's name and a `#`.
#[derive(Clone, Debug, Default)]
pub struct GeneratedNames(BTreeMap<String, String>);

/// Returns whether an object is only a heartbeat.
pub fn is_sign_of_life(object: &Value) -> bool {
    matches!(
        (object.kind(), object.api_version()),
        ("Event", "v1" | "events.k8s.io/v1") | ("Lease", "coordination.k8s.io/v1")
    ) || matches!(object.kind(), "ConfigMap" | "Endpoints")
        // Before client-go 0.24, leader election could use these kinds instead of a Lease.
        && object.annotation("control-plane.alpha.kubernetes.io/leader").is_some()
}

/// Returns the stable name of a provisioned PV or of its VolumeAttachment. Both real names contain a UID.
fn storage(resource: &str, object: &Value) -> Option<String> {
    let claim = &object["spec"]["claimRef"];
    match resource {
        "persistentvolumes" if object.name().starts_with("pvc-") && !claim.is_null() => {
            Some(format!("volume of {}", claim["name"].str()))
        }
        "volumeattachments" => Some("attachment#".to_owned()),
        _ => None,
    }
}

impl GeneratedNames {
    pub fn of(state: &Snapshot) -> Self {
        let mut names = Self::default();
        // Each round resolves one more level of ownership.
        for _ in 0..3 {
            state.iter().for_each(|(resource, object)| names.learn(&resource.resource, object));
        }
        names
    }

    /// Records an object whose owner is already known.
    pub fn learn(&mut self, resource: &str, object: &Value) {
        let owner = object.controller_of();
        let base = object["metadata"]["generateName"].str();
        let is_numbered = owner.is_some_and(|owner| owner.kind == "StatefulSet") && resource == "pods";
        let is_generated =
            owner.is_some() && matches!(resource, "replicasets" | "jobs" | "controllerrevisions");
        let stable_name = storage(resource, object).or_else(|| {
            let stem = owner.map_or(base.trim_end_matches('-'), |owner| owner.name);
            (is_generated || !(base.is_empty() || is_numbered)).then(|| format!("{}#", self.text(stem)))
        });
        self.0.extend(stable_name.map(|stable_name| (object.name().to_owned(), stable_name)));
    }

    /// Returns the stable form of a name: `web-*` for an object generated for `web`.
    pub fn stable(&self, name: &str) -> String {
        let name = self.text(name);
        if name.ends_with('#') { format!("{}-*", name.trim_end_matches('#')) } else { name }
    }

    fn text(&self, text: &str) -> String {
        if let Some(stable_name) = self.0.get(text) {
            return stable_name.clone();
        }
        let mut out = String::new();
        let mut rest = text;
        while let Some(first) = rest.chars().next() {
            // Use the longest known name that ends at a word boundary.
            let word = &rest[..rest
                .bytes()
                .take(NAME_BYTES_MAX)
                .take_while(|c| c.is_ascii_alphanumeric() || b"-.".contains(c))
                .count()];
            let mut ends = [word.len()].into_iter().chain(word.rmatch_indices(['-', '.']).map(|(at, _)| at));
            let known = ends.find_map(|end| Some((end, self.0.get(&word[..end])?.as_str())));
            let plain = word.find(['-', '.']).unwrap_or(word.len()).max(first.len_utf8());
            let (end, piece) =
                known.or(begins_with_uid(word).then_some((36, "<uid>"))).unwrap_or((plain, &rest[..plain]));
            out += piece;
            rest = &rest[end..];
        }
        out
    }

    /// Returns a value without its arbitrary parts.
    pub(crate) fn reduce(&self, value: &Value, key: &str) -> Value {
        match value {
            _ if ARBITRARY.contains(&key) && !value.is_null() && value.str() != "None" => "<varies>".into(),
            Value::Map(map) => {
                let kept = map.iter().filter(|(key, _)| !DROPPED.contains(&key.as_str()));
                kept.map(|(key, value)| (key.clone(), self.reduce(value, key.as_str()))).collect()
            }
            Value::List(list) => {
                let mut items: Vec<Value> = list.iter().map(|item| self.reduce(item, key)).collect();
                if matches!(key, "endpoints" | "clusterIPs" | "addresses" | "notReadyAddresses") {
                    items.order_by_key(json::to_string);
                }
                items.into()
            }
            Value::Str(text) if is_time(text) => "<time>".into(),
            Value::Str(text) if text.starts_with("kube-api-access-") => "kube-api-access-<varies>".into(),
            Value::Str(_) if matches!(key, "clusterIPs" | "addresses") => "<varies>".into(),
            Value::Str(text) => self.text(text).into(),
            other => other.clone(),
        }
    }
}

fn begins_with_uid(word: &str) -> bool {
    let fits = |(at, byte): (usize, u8)| {
        if [8, 13, 18, 23].contains(&at) { byte == b'-' } else { byte.is_ascii_hexdigit() }
    };
    word.len() >= 36 && word.bytes().take(36).enumerate().all(fits)
}

fn is_time(text: &str) -> bool {
    let bytes = text.as_bytes();
    bytes.len() >= 20 && bytes[4] == b'-' && bytes[10] == b'T' && bytes.last() == Some(&b'Z')
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::{GroupResource, value};
    use store::{Store, Transaction};

    /// A provisioned PV that differs only in the UID.
    fn state(uid: &str, size: &str) -> Snapshot {
        let mut store = Store::default();
        let name = format!("pvc-{uid}");
        let volume = value!({
            "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name},
            "spec": {"claimRef": {"name": "data"}, "capacity": {"storage": size}},
        });
        let claim = value!({
            "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"namespace": "default", "name": "data"},
            "spec": {"volumeName": format!("pvc-{uid}")},
        });
        for (resource, object) in [("persistentvolumes", volume), ("persistentvolumeclaims", claim)] {
            store.commit(Transaction::create(&GroupResource::new("", resource), object)).expect("it is new");
        }
        store.snapshot()
    }

    #[test]
    fn volumes_are_equivalent_regardless_of_uid() {
        let differences = |other: &Snapshot| differences(&state("1a", "1Gi"), other, ["one", "other"]);
        assert_eq!(differences(&state("2b", "1Gi")), [""; 0]);
        let found = differences(&state("2b", "2Gi"));
        assert_eq!(found.len(), 1);
        assert!(found[0].contains("/spec/capacity/storage"), "{found:?}");
    }
}
