//! Finds the fields in which a running object differs from its declaration, and decides which of them are
//! drift.

use object::diff::{Change, Step, changes};
use object::{ObjectExt, Value};
use redact::ShownChange;
use report::Evidence;
use view::View;
use view::managers::{FieldManager, last_manager};

use crate::Declaration;
use crate::declared::desired_state;
use crate::{admission, machines};

/// One field that differs from its declaration.
#[derive(Clone, Debug)]
pub(crate) struct Difference {
    /// The field names on its path, without list items.
    pub(crate) fields: Vec<String>,
    /// Its path for display: `spec.containers[name=web].image`.
    pub(crate) location: String,
    /// The two values, for comparisons. Only `shown` may be displayed.
    pub(crate) declared: Option<Value>,
    pub(crate) runs: Option<Value>,
    shown: ShownChange,
    pub(crate) by: Option<String>,
    pub(crate) evidence: Evidence,
}

/// Values are truncated to this length.
const VALUE_CHARACTERS_MAX: usize = 60;

impl Difference {
    fn of(change: &Change<'_>, [old, new]: [&Value; 2], by: Option<FieldManager<'_>>) -> Self {
        let field = |step: &Step<'_>| match step {
            Step::Field(name) => Some((*name).to_owned()),
            Step::Item { .. } => None,
        };
        let by = by.map(|by| by.to_string());

        let shown = ShownChange::of(change, old, new, VALUE_CHARACTERS_MAX, Value::to_string);
        let evidence = Evidence::new(change.pointer().to_string(), shown.new.as_deref().unwrap_or("absent"))
            .expected(shown.old.as_deref().unwrap_or("absent"));

        Self {
            fields: change.path.iter().filter_map(field).collect(),
            location: change.place(),
            declared: change.old.cloned(),
            runs: change.new.cloned(),
            shown,
            evidence: by.iter().fold(evidence, |evidence, by| evidence.by(by)),
            by,
        }
    }

    /// Describes the difference: `spec.replicas is 0 (declared as 3)`.
    pub(crate) fn sentence(&self, is_snapshot: bool) -> String {
        let location = &self.location;
        let declared = if is_snapshot { "was" } else { "declared as" };
        match (&self.shown.old, &self.shown.new) {
            (wanted, runs) if wanted == runs => format!("{location} differs in a hidden value"),
            (Some(wanted), Some(runs)) => format!("{location} is {runs} ({declared} {wanted})"),
            (Some(wanted), None) => format!("{location} is missing ({declared} {wanted})"),
            (None, runs) => format!("{location} was added: {}", runs.as_deref().unwrap_or_default()),
        }
    }
}

/// Compares a running object with its declaration, whose normalized form is `stored`.
pub(crate) fn differences(
    declaration: &Declaration,
    stored: &Value,
    running: &Value,
    view: &View,
) -> Vec<Difference> {
    let runs = comparable(running, declaration.is_snapshot);
    let knows_writers = !running["metadata"]["managedFields"].is_empty();
    let compare = |expected: &Value, is_drift: &dyn Fn(&Change<'_>, Option<FieldManager<'_>>) -> bool| {
        let expected = comparable(expected, declaration.is_snapshot);
        let mut found = Vec::new();
        for whole in changes(&expected, &runs) {
            let is_item = matches!(whole.path.last(), Some(Step::Item { .. }));
            let is_admitted = |change: &Change<'_>| {
                !declaration.is_snapshot
                    && admission::has_added(running, change, last_manager(running, &change.path))
            };
            if is_item && is_admitted(&whole) {
                continue;
            }

            // The managers of these fields do not tell who changed them.
            let is_certain = declaration.is_snapshot
                && (machines::is_taint(running, &whole) || repeats_a_name(&runs, &whole));
            for change in split_added_map(whole) {
                let by = change.new.and_then(|_| last_manager(running, &change.path));
                let is_ignored = is_controller_managed(view, running, &change) || is_admitted(&change);
                if is_certain || !is_ignored && is_drift(&change, by) {
                    found.push(Difference::of(&change, [&expected, &runs], by));
                }
            }
        }
        found
    };
    if declaration.is_snapshot {
        return compare(stored, &|change, by| match by {
            Some(by) => !by.is_kubernetes(),
            // A field without a manager was set by admission. A removed field has no manager either.
            None => change.new.is_none() || !knows_writers || is_replicas(change),
        });
    }
    let is_declared = |change: &Change<'_>| declares(&declaration.object, &change.path);
    let declared = compare(declaration.merged.as_ref().unwrap_or(stored), &|change, _| is_declared(change));
    // An undeclared field is drift only if a user added it: controllers add fields all the time, and Argo CD
    // adds its tracking label. Scaling to zero records no manager.
    let is_tracking =
        |change: &Change<'_>| change.path.last() == Some(&Step::Field("app.kubernetes.io/instance"));
    let added = compare(stored, &|change, by| {
        !is_declared(change) && !is_tracking(change) && by.map_or(is_replicas(change), |by| by.is_user())
    });
    declared.into_iter().chain(added).collect()
}

/// Returns the part of an object that is compared. Of a Secret that is only the keys, even for a public certificate.
fn comparable(object: &Value, is_snapshot: bool) -> Value {
    let mut state = desired_state(object);

    if is_snapshot {
        machines::remove_state(&mut state);
    }
    if object.kind() == "Secret" && object.api_version() == "v1" {
        for field in ["data", "stringData"] {
            let keys: Value =
                object[field].entries().map(|(key, _)| (key.clone(), Value::from(redact::MASK))).collect();
            state.set_or_omit(&[field], keys);
        }
    }
    state
}

/// Returns whether an added item has the name of another, as a second environment variable does. No manager can own it.
fn repeats_a_name(object: &Value, change: &Change<'_>) -> bool {
    let [list @ .., Step::Item { known_by: Some(("name", name)), .. }] = &change.path[..] else {
        return false;
    };

    let list = list.iter().fold(object, |value, step| match *step {
        Step::Field(field) => &value[field],
        Step::Item { at, .. } => &value[at],
    });
    list.items().iter().filter(|item| item["name"] == **name).count() > 1
}

/// Splits an added map into one change per field, because each may have a different manager.
fn split_added_map(change: Change<'_>) -> Vec<Change<'_>> {
    match (change.old, change.new) {
        (None, Some(Value::Map(added))) if !added.is_empty() => {
            let fields = added.iter().flat_map(|(name, value)| {
                let path = change.path.iter().copied().chain([Step::Field(name.as_str())]).collect();
                split_added_map(Change { path, old: None, new: Some(value) })
            });
            fields.collect()
        }
        _ => vec![change],
    }
}

/// Returns whether a declaration sets a field. A list item without a key belongs to a list that is declared
/// as a whole.
fn declares(declared: &Value, path: &[Step<'_>]) -> bool {
    let Some((step, rest)) = path.split_first() else { return !declared.is_null() };
    match step {
        Step::Field(name) => declared.get(name).is_some_and(|below| declares(below, rest)),
        Step::Item { known_by: Some((field, value)), .. } => {
            declared.items().iter().any(|item| item[*field] == **value && declares(item, rest))
        }
        Step::Item { known_by: None, .. } => !declared.is_null(),
    }
}

fn is_replicas(change: &Change<'_>) -> bool {
    matches!(change.path.as_slice(), [Step::Field("spec"), Step::Field("replicas")])
}

/// Returns whether a controller manages a field regardless of the declaration: replicas under an HPA, and
/// injected CA bundles.
fn is_controller_managed(view: &View, object: &Value, change: &Change<'_>) -> bool {
    let is_target = |scaler: &Value| {
        let target = &scaler["spec"]["scaleTargetRef"];
        target["name"] == object.name() && target["kind"] == object.kind()
    };
    let mut scalers = view.list_in("horizontalpodautoscalers.autoscaling", object.namespace());
    matches!(change.path.last(), Some(Step::Field("caBundle")))
        || is_replicas(change) && scalers.any(is_target)
}
