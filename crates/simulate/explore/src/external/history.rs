//! Relates the objects of a state to the test's steps, because an object and its replacement may look the same.
//!
//! Steps are counted from 1, and a request belongs to the last step before it.

use super::expected::is_bookkeeping;
use super::names::{Names, Vocabulary};
use super::plan::is_step;
use super::state::Identity;
use super::{Exchange, Sender};
use object::{FieldPath, ObjectExt, Value};
use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct History {
    steps: Vec<Step>,
    deletions: Vec<Deletion>,
    /// For each existing object, the latest step in which it may have been created.
    creations: BTreeMap<Identity, Vec<usize>>,
}

/// A write of the test, with a revision and a time that the cluster had reached by then.
struct Step {
    request: Exchange,
    revision: u64,
    time: String,
    fields: Vec<FieldPath>,
    /// Whether the operator changed something before the next step.
    has_reaction: bool,
}

impl Step {
    fn overwrites(&self, earlier: &Self) -> bool {
        let overlaps = |own: &FieldPath| {
            earlier.fields.iter().any(|it| it.0.starts_with(&own.0) || own.0.starts_with(&it.0))
        };
        self.request.has_same_object(&earlier.request) && self.fields.iter().any(overlaps)
    }
}

/// Returns the fields that a write has changed. The empty path stands for the whole object.
fn changed_fields(write: &Exchange, earlier: &[Exchange]) -> Vec<FieldPath> {
    let Some(object) = write.written().filter(|_| !write.is_deletion()) else {
        return vec![FieldPath::parse(if write.subresource == "scale" { "spec.replicas" } else { "" })];
    };
    let previous = earlier.iter().filter_map(Exchange::written).rfind(|it| it.uid() == object.uid());

    let mut fields = FieldPath::default().differences(&previous.cloned().unwrap_or(Value::Null), object);
    fields.retain(|field| match &field.0[..] {
        [top, map, ..] if top == "metadata" => {
            matches!(map.as_str(), "labels" | "annotations")
                && !is_bookkeeping(field, &[Value::Null, Value::Null])
        }
        [top, ..] if top == "status" => write.subresource == "status",
        _ => true,
    });
    fields
}

/// A deletion or an eviction by the operator.
struct Deletion {
    step: usize,
    resource: String,
    /// The stable name, unless the response does not show it.
    name: Option<String>,
}

impl Deletion {
    fn may_concern(&self, identity: &Identity) -> bool {
        let kind = identity.kind.to_lowercase();
        let plural = self.resource.split('.').next().unwrap_or_default();
        let ending = plural.strip_prefix(kind.trim_end_matches('y'));

        matches!(ending, Some("" | "s" | "es" | "ys" | "ies"))
            && self.name.as_ref().is_none_or(|name| *name == identity.name)
    }
}

impl History {
    pub(super) fn of(
        vocabulary: &Vocabulary,
        names: &Names,
        exchanges: &[Exchange],
        objects: &[&Value],
    ) -> Self {
        let mut history = Self::default();
        let mut created = BTreeMap::new();
        let mut revision = 0;
        let mut time = "";

        for (at, exchange) in exchanges.iter().enumerate() {
            if is_step(exchange) {
                if let Some(object) = exchange.written() {
                    revision = object.revision().max(revision);
                    for entry in object["metadata"]["managedFields"].items() {
                        time = time.max(entry["time"].str());
                    }
                }
                history.steps.push(Step {
                    request: exchange.clone(),
                    revision,
                    time: time.to_owned(),
                    fields: changed_fields(exchange, &exchanges[..at]),
                    has_reaction: false,
                });
            } else if let Some(step) = history.steps.last_mut() {
                step.has_reaction |= exchange.is_change_by(Sender::Operator);
            }

            let step = history.steps.len();
            if let Some(object) = exchange.written().filter(|_| exchange.has_created) {
                created.insert(object.uid(), step);
            }
            if exchange.is_change_by(Sender::Operator)
                && (exchange.is_deletion() || exchange.subresource == "eviction")
            {
                let is_named = exchange.written().is_some()
                    || exchange.verb == "delete" && vocabulary.has_name(&exchange.name);
                let name = is_named.then(|| names.replace(&exchange.name));
                history.deletions.push(Deletion { step, resource: exchange.resource.clone(), name });
            }
        }

        for object in objects {
            let step =
                created.get(object.uid()).copied().unwrap_or_else(|| history.estimate_creation(object));
            history.creations.entry(Identity::of(object, names)).or_default().push(step);
        }
        history
    }

    /// Kubernetes's controllers do not use the proxy, so only the metadata shows the age of their objects.
    fn estimate_creation(&self, object: &Value) -> usize {
        let created_at = object["metadata"]["creationTimestamp"].as_str();
        let is_later = |step: &Step| {
            object.revision() < step.revision || created_at.is_some_and(|at| at < step.time.as_str())
        };
        self.steps.iter().position(is_later).unwrap_or(self.steps.len())
    }

    /// Counts the existing objects of a name that were created before a step.
    pub(super) fn older_than(&self, identity: &Identity, step: usize) -> usize {
        self.creations.get(identity).into_iter().flatten().filter(|created| **created < step).count()
    }

    pub(super) fn has_reached(&self, step: usize) -> bool {
        step <= self.steps.len()
    }

    pub(super) fn deletions_of(&self, identity: &Identity) -> Vec<usize> {
        self.deletions.iter().filter(|it| it.may_concern(identity)).map(|it| it.step).collect()
    }

    /// Returns whether a correct operator may never see a step, because it reverts an earlier one or is overwritten.
    pub(super) fn may_be_missed(&self, step: usize) -> bool {
        let Some((until, later)) = self.steps.split_at_checked(step) else { return true };
        let Some((last, before)) = until.split_last() else { return false };

        // The operator may have reacted to any of the steps since its previous change.
        let causes = &until[before.iter().rposition(|it| it.has_reaction).map_or(0, |at| at + 1)..];
        let is_overwritten = later.iter().any(|next| {
            let affected = if next.request.is_deletion() { until } else { causes };
            affected.iter().any(|it| next.overwrites(it))
        });

        let writes = until.iter().filter(|it| it.request.has_same_object(&last.request));
        let mut contents: Vec<_> =
            writes.filter_map(|it| it.request.written()).map(|it| [&it["spec"], &it["data"]]).collect();
        contents.dedup();

        is_overwritten || contents.split_last().is_some_and(|(newest, earlier)| earlier.contains(newest))
    }

    /// Returns the step after which the operator deletes an object without faults, if the object has survived it.
    pub(super) fn survived_step(&self, identity: &Identity, faultless: [&Self; 2]) -> Option<usize> {
        let [one, other] = faultless.map(|history| history.deletions_of(identity));
        let step = neglected_step(&self.deletions_of(identity), [&one, &other])?;

        let survivors = self.older_than(identity, step);
        faultless.iter().all(|history| history.older_than(identity, step) < survivors).then_some(step)
    }
}

/// Given the steps in which the operator did something, returns the last one of the runs without faults if this run
/// did it less often. The number matters because a quick operator may react one step earlier.
pub(super) fn neglected_step(own: &[usize], [one, other]: [&[usize]; 2]) -> Option<usize> {
    let step = *one.last()?.min(other.last()?);
    (own.len() < one.len().min(other.len())).then_some(step)
}
