//! Compares a run with faults against the same run without faults. Both must end with the same objects, and
//! must have created and deleted each one equally often (Sun and others, "Automatic Reliability Testing for
//! Cluster Management Controllers", OSDI 2022).

use crate::equivalence::{GeneratedNames, is_sign_of_life};
use crate::format::plural;
use crate::property::{KindName, Outcome, Subject, Verdict, Violation};
use object::{FieldPath, ObjectExt, Text, Value, json, name_fits};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;
use store::{Event, EventKind, Snapshot};

pub const RULE: &str = "same-as-faultless";
const LISTED_MAX: usize = 20;
/// Values in messages are truncated to this many characters.
const SHOWN_MAX: usize = 60;

/// Fields that depend on placement and ordering, by kind.
const CHANCE: &[(&str, &str)] = &[
    ("", r"metadata.annotations.seaworthy\.dev/load"),
    ("", r"metadata.annotations.endpoints\.kubernetes\.io/last-change-trigger-time"),
    ("", "status.conditions.*.message"),
    ("", "metadata.deletionGracePeriodSeconds"),
    ("ControllerRevision", "metadata.annotations"),
    ("ReplicaSet", r"metadata.annotations.deployment\.kubernetes\.io/desired-replicas"),
    ("ReplicaSet", r"metadata.annotations.deployment\.kubernetes\.io/max-replicas"),
    ("VolumeAttachment", r"metadata.annotations.csi\.alpha\.kubernetes\.io/node-id"),
    ("Node", "status.images"),
    ("Node", "status.volumesAttached"),
    ("Node", "status.volumesInUse"),
    ("PersistentVolume", "spec.nodeAffinity"),
    ("PersistentVolumeClaim", r"metadata.annotations.volume\.kubernetes\.io/selected-node"),
    ("Pod", r"metadata.labels.topology\.kubernetes\.io/zone"),
    // A real kubelet overwrites a late scheduler's write here. Whether the pod has a node is still compared.
    ("Pod", "status.conditions.PodScheduled"),
    ("Service", "spec.ports.*.nodePort"),
    ("Service", "spec.healthCheckNodePort"),
];

/// Differences to ignore. An empty field matches everything.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Mask {
    pub kind: String,
    pub namespace: String,
    /// The name, which may end in `*`.
    pub name: String,
    pub hides: Hides,
}

/// The part of an object that a [`Mask`] ignores.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Hides {
    #[default]
    Object,
    /// A field and its children.
    Field(FieldPath),
    /// How often it was created and deleted.
    Counts,
    /// Fewer creations and deletions than in the run without faults.
    Fewer,
}

impl Mask {
    /// Ignores a field in all objects of a kind.
    pub fn field(kind: &str, field: &str) -> Self {
        Self { kind: kind.to_owned(), hides: Hides::Field(FieldPath::parse(field)), ..Self::default() }
    }
}

/// The kind, the namespace, and the name without its generated part.
type Name = [String; 3];
/// The revision and the time of a commit.
type Stamp = (u64, Duration);

/// The objects of one name.
#[derive(Clone, Debug, Default)]
struct Group {
    created: Vec<Stamp>,
    deleted: Vec<Stamp>,
    left: Vec<Value>,
}

/// The creations and deletions of a run and, once it has finished, its final objects.
#[derive(Clone, Debug, Default)]
pub struct Tally {
    names: GeneratedNames,
    groups: BTreeMap<Name, Group>,
    /// When the deletion of still existing objects was requested, by UID.
    marked: BTreeMap<Text, Stamp>,
    end: Stamp,
}

/// A difference from the run without faults.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The narrowest mask that would ignore it.
    pub mask: Mask,
    /// The value in the run with faults.
    pub observed: String,
    /// A description that applies to any object of the kind. It is part of the key by which a search identifies a bug.
    pub how: String,
    /// The value in the run without faults.
    pub faultless: String,
    /// The first surplus creation or deletion.
    surplus: Option<Stamp>,
}

impl Tally {
    /// Starts from the initial state of a run.
    pub fn begin(state: &Snapshot) -> Self {
        Self { names: GeneratedNames::of(state), ..Self::default() }
    }

    fn group(&mut self, object: &Value) -> &mut Group {
        let name = [
            object.kind().to_owned(),
            self.names.stable(object.namespace()),
            self.names.stable(object.name()),
        ];
        self.groups.entry(name).or_default()
    }

    /// Records a commit.
    pub fn observe(&mut self, at: Duration, events: &[Event]) {
        for Event { kind, object, resource, revision, .. } in
            events.iter().filter(|it| !is_sign_of_life(&it.object))
        {
            match kind {
                EventKind::Created => {
                    self.names.learn(&resource.resource, object);
                    self.group(object).created.push((*revision, at));
                }
                EventKind::Updated if object.is_deleting() => {
                    self.marked.entry(object.uid().into()).or_insert((*revision, at));
                }
                EventKind::Updated => {}
                EventKind::Deleted => {
                    let asked = self.marked.remove(object.uid()).unwrap_or((*revision, at));
                    self.group(object).deleted.push(asked);
                }
            }
        }
    }

    /// Records the final state.
    pub fn finish(mut self, at: Duration, state: &Snapshot) -> Self {
        for (_, object) in state.iter().filter(|(_, object)| !is_sign_of_life(object)) {
            self.group(object).left.push(object.clone());
        }
        Self { end: (state.revision(), at), ..self }
    }

    /// Returns the objects in normalized form, sorted by content.
    fn reduce(&self, objects: &[Value], hidden: &[&Hides]) -> Vec<Value> {
        let reduce = |object: &Value| {
            let mut reduced = self.names.reduce(object, "");
            let owners =
                object.owners().map(|it| Value::from(format!("{} {}", it.kind, self.names.stable(it.name))));
            reduced.set_or_omit(&["metadata", "ownerReferences"], owners.collect::<Value>());
            // The order of conditions depends on timing.
            let conditions = reduced.conditions().to_vec();
            if !conditions.is_empty() && conditions.iter().all(|it| !it["type"].str().is_empty()) {
                let by_type =
                    conditions.iter().fold(Value::map(), |all, it| all.with(&[it["type"].str()], it));
                reduced.set(&["status", "conditions"], by_type);
            }
            let mut finalizers = reduced["metadata"]["finalizers"].items().to_vec();
            finalizers.sort_by_cached_key(json::to_string);
            reduced.set_or_omit(&["metadata", "finalizers"], finalizers);
            hidden.iter().fold(reduced, |object, hides| match hides {
                Hides::Field(path) => path.replace(&object, &Value::Null),
                _ => object,
            })
        };
        let mut reduced: Vec<Value> = objects.iter().map(reduce).collect();
        reduced.sort_by_cached_key(json::to_string);
        reduced
    }

    /// Returns the differences, with likely causes before their effects.
    pub fn differences(&self, faultless: &Self, masks: &[Mask]) -> Vec<Difference> {
        // A volume stays attached if its next pod lands on the same node soon enough.
        let attachments =
            Mask { kind: "VolumeAttachment".to_owned(), hides: Hides::Counts, ..Mask::default() };
        let chance: Vec<Mask> =
            CHANCE.iter().map(|(kind, field)| Mask::field(kind, field)).chain([attachments]).collect();
        let (mut found, none) = (Vec::new(), Group::default());
        for key in self.groups.keys().chain(faultless.groups.keys()).collect::<BTreeSet<_>>() {
            let [kind, namespace, name] = key;
            let fits = |it: &&Mask| {
                name_fits(&it.kind, kind) && name_fits(&it.namespace, namespace) && name_fits(&it.name, name)
            };
            let hidden: Vec<&Hides> =
                masks.iter().chain(&chance).filter(fits).map(|mask| &mask.hides).collect();
            if hidden.contains(&&Hides::Object) {
                continue;
            }
            let [own, other] = [self, faultless].map(|tally| tally.groups.get(key).unwrap_or(&none));
            let mut add = |hides: Hides, [observed, faultless]: [String; 2], surplus| {
                let how = match &hides {
                    Hides::Object if own.left.len() < other.left.len() => "missing at the end".to_owned(),
                    Hides::Object => "left over at the end".to_owned(),
                    Hides::Counts => "created and deleted more often".to_owned(),
                    Hides::Fewer => "created and deleted less often".to_owned(),
                    Hides::Field(field) => format!("ends with another {}", field.0.join(".")),
                };
                let mask =
                    Mask { kind: kind.clone(), namespace: namespace.clone(), name: name.clone(), hides };
                found.push(Difference { mask, observed, how, faultless, surplus });
            };
            let extra = [own.created.get(other.created.len()), own.deleted.get(other.deleted.len())];
            let surplus = extra.into_iter().flatten().min().copied();
            let counts = [own, other].map(|it| {
                format!("{} created, {} deleted, {} left", it.created.len(), it.deleted.len(), it.left.len())
            });
            if own.left.len() != other.left.len() {
                add(Hides::Object, counts, surplus);
                continue;
            }
            let hides = if surplus.is_some() { Hides::Counts } else { Hides::Fewer };
            if counts[0] != counts[1] && !hidden.contains(&&Hides::Counts) && !hidden.contains(&&hides) {
                add(hides, counts, surplus);
            }
            if own.left != other.left {
                for (path, values) in
                    fields(self.reduce(&own.left, &hidden), faultless.reduce(&other.left, &hidden))
                {
                    let told = values.map(|value| format!("{path} is {value}"));
                    add(Hides::Field(path), told, None);
                }
            }
        }
        found.sort_by_cached_key(|difference| {
            let rank = match &difference.mask.hides {
                Hides::Field(path) => 1 + u8::from(path.0.first().is_some_and(|key| key == "status")),
                _ => 0,
            };
            (
                difference.surplus.unwrap_or((u64::MAX, Duration::ZERO)),
                rank,
                difference.mask.kind == "PersistentVolume",
            )
        });
        found
    }

    /// Builds the verdict from the differences.
    pub fn verdict(&self, property: &str, differences: &[Difference]) -> Verdict {
        let violation = differences.first().map(|first| {
            let (revision, at) = first.surplus.unwrap_or(self.end);
            let Mask { kind, namespace, name, .. } = &first.mask;
            let [kind, namespace, name, uid, part] = [kind, namespace, name, "", ""].map(Text::from);
            let more = differences.len().saturating_sub(LISTED_MAX);
            let listed = differences.iter().take(LISTED_MAX).skip(1).map(ToString::to_string);
            Violation {
                at,
                revision,
                object: Subject { kind, namespace, name, uid, part },
                observed: first.observed.clone(),
                allowed: format!("{} (as in the run without faults)", first.faultless),
                evidence: listed.chain((more > 0).then(|| plural(more as u64, "more difference"))).collect(),
            }
        });
        Verdict::of_run(property, Some(violation))
    }
}

impl Verdict {
    /// Builds the verdict of a property that is evaluated once, at the end of a run. `None` means that it did
    /// not apply.
    pub fn of_run(property: &str, applied: Option<Option<Violation>>) -> Self {
        let outcome = match &applied {
            None => Outcome::NeverReached,
            Some(None) => Outcome::Held,
            Some(Some(_)) => Outcome::Violated,
        };
        Self {
            property: property.to_owned(),
            kind: KindName::Eventually,
            outcome,
            evaluations: 1,
            reached: applied.is_some().into(),
            broken: (outcome == Outcome::Violated).into(),
            recovered_after: None,
            violation: applied.flatten(),
            others: Vec::new(),
        }
    }
}

/// Returns the fields in which two equally long lists of objects differ, with both values.
fn fields(mut own: Vec<Value>, mut other: Vec<Value>) -> BTreeMap<FieldPath, [String; 2]> {
    own.retain(|object| other.iter().position(|it| it == object).map(|at| other.remove(at)).is_none());
    let mut found = BTreeMap::new();
    for (own, other) in own.iter().zip(&other) {
        for path in FieldPath::default().differences(own, other) {
            let [left, right] = [own, other].map(|object| written(path.get(object)));
            // Long values are shown from just before their first difference.
            let same = left.chars().zip(right.chars()).take_while(|(one, other)| one == other).count();
            let values = [left, right].map(|text| excerpt(&text, same.saturating_sub(SHOWN_MAX / 2)));
            found.entry(path).or_insert(values);
        }
    }
    found
}

/// Formats a value for a one-line message.
pub fn shown(value: &Value) -> String {
    excerpt(&written(value), 0)
}

fn written(value: &Value) -> String {
    if value.is_null() { "unset".to_owned() } else { json::to_string(&redact::value(value)) }
}

fn excerpt(text: &str, from: usize) -> String {
    let [before, after] =
        [from > 0, text.chars().count() > from + SHOWN_MAX].map(|is_cut| if is_cut { "…" } else { "" });
    format!("{before}{}{after}", text.chars().skip(from).take(SHOWN_MAX).collect::<String>())
}

impl fmt::Display for Difference {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Mask { kind, namespace, name, .. } = &self.mask;
        let slash = if namespace.is_empty() { "" } else { "/" };
        write!(out, "{kind} {namespace}{slash}{name}: {}; without faults: {}", self.observed, self.faultless)
    }
}
