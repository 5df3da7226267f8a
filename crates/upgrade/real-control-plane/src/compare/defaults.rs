//! Changed defaults: fields that differ in stored objects and in new pods, although nothing was written.

use super::objects::is_managed_by_api_server;
use super::{Swap, counted, examples, shown_values};
use crate::api::{Listing, Response};
use crate::dry_run::{DryRuns, Operation};
use object::diff::{Change, Step, changes};
use object::{ObjectExt, Value};
use report::{Finding, ObjectRef, Outcome, Table, plural};
use std::collections::{BTreeMap, BTreeSet};

/// One difference, which many objects may share.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ChangedField {
    field: String,
    values: [String; 2],
    is_in_new_pod: bool,
    /// Whether a value was replaced or dropped. A field that only gets a first value keeps the earlier behavior.
    loses_value: bool,
}

impl Swap {
    pub(crate) fn compare_defaults(&mut self, before: (&Listing, &DryRuns), after: (&Listing, &DryRuns)) {
        let mut changed: BTreeMap<ChangedField, BTreeSet<ObjectRef>> = BTreeMap::new();
        let mut compare = |object: &Value, old: &Value, new: &Value, is_in_new_pod| {
            for change in changes(old, new) {
                let loses_value = change.old.is_some_and(|old| !old.is_null() && *old != Value::map());
                let field = field_path(&change);
                let values = shown_values(&change, old, new);
                let field = ChangedField { field, values, is_in_new_pod, loses_value };
                changed.entry(field).or_default().insert(ObjectRef::of(object));
            }
        };
        for (key, new) in after.0.objects.iter().filter(|(_, object)| !is_managed_by_api_server(object)) {
            let Some(old) = before.0.objects.get(key) else { continue };
            if old.api_version() == new.api_version() {
                compare(new, &desired_state(old), &desired_state(new), false);
            }
            let pod = (key.clone(), Operation::CreatePod);
            if let (Some(Response::Accepted(old_pod)), Some(Response::Accepted(new_pod))) =
                (before.1.get(&pod), after.1.get(&pod))
            {
                compare(new, old_pod, new_pod, true);
            }
        }

        let from = self.from.to_string();
        let to = self.to.to_string();
        let mut table = Table::new("Changed defaults", ["Field", &from, &to, "Objects"]);
        for (ChangedField { field, values: [old, new], is_in_new_pod, loses_value }, objects) in &changed {
            let kinds: BTreeSet<&str> = objects.iter().map(|object| object.kind.as_str()).collect();
            let place = if *is_in_new_pod { format!("{field} of new pods") } else { field.clone() };
            table.row([
                place.clone(),
                old.clone(),
                new.clone(),
                format!("{} ({})", objects.len(), examples(kinds)),
            ]);
            let Some(first) = objects.first().filter(|_| *loses_value) else { continue };
            let count = plural(objects.len(), "object");
            let title = format!("the upgrade to {to} changes {place} from {old} to {new} ({count})");
            let finding = Finding::new(
                rehearse::codes::UPGRADE_DEFAULT_CHANGED,
                Outcome::Warn,
                first.clone(),
                title,
            )
            .affecting(objects.iter().cloned())
            .because(
                "the objects behave differently after the upgrade, although their manifests did not change",
            )
            .remedy(format!("look up the field in the changelog of Kubernetes {to}"))
            .remedy("if you rely on the old value and the field still exists, set it in your manifests");
            self.report(finding, &[&place, old, new]);
        }
        self.summary.push(format!("{} changed", counted(changed.len(), "default")));
        self.add_table(table);
    }
}

/// Returns an object without the fields that change when it is merely stored or created again.
pub(super) fn desired_state(object: &Value) -> Value {
    let mut object = object.clone();
    object.remove(&["status"]);
    for field in ["creationTimestamp", "generation", "resourceVersion", "uid"] {
        object.remove(&["metadata", field]);
    }
    object
}

/// Formats a path without the names of list items, so that it is the same for all objects.
fn field_path(change: &Change<'_>) -> String {
    let steps = change.path.iter().map(|step| match step {
        Step::Field(name) => format!(".{name}"),
        Step::Item { .. } => "[]".to_owned(),
    });
    steps.collect::<String>().trim_start_matches('.').to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::ObjectKey;
    use crate::compare::Direction;
    use object::value;

    fn compared(old: Value, new: Value) -> report::Chapter {
        let listing = |spec: Value| {
            let object = value!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"}, "spec": spec});
            Listing { objects: [(ObjectKey::of(&object), object)].into(), ..Listing::default() }
        };
        let mut swap = Swap::new(Direction::Upgrade, "1.98".parse().unwrap(), "1.99".parse().unwrap());
        swap.compare_defaults((&listing(old), &DryRuns::new()), (&listing(new), &DryRuns::new()));
        swap.finish(&[], None)
    }

    #[test]
    fn a_replaced_or_dropped_value_is_a_warning() {
        for new in [value!({"hostUsers": true}), value!({})] {
            let chapter = compared(value!({"hostUsers": false}), new);
            assert!(
                chapter.findings[0].title.contains("changes spec.hostUsers from false to "),
                "{chapter:?}"
            );
        }
    }

    #[test]
    fn a_first_value_or_a_dropped_null_is_only_listed() {
        let chapter = compared(value!({"a": Value::Null}), value!({"b": 1}));
        assert_eq!((chapter.findings.len(), chapter.tables[0].rows.len()), (0, 2));
    }

    #[test]
    fn the_value_of_a_secret_variable_is_masked() {
        let spec = |text: &str| value!({"containers": [{"name": "a", "env": [{"name": "DB_PASSWORD", "value": text}]}]});
        let chapter = format!("{:?}", compared(spec("hunter2-old"), spec("hunter2-new")));
        assert!(chapter.contains("env[].value") && !chapter.contains("hunter2"), "{chapter}");
    }
}
