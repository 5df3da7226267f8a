//! What admission has added to a list that is one field, such as a pod's tolerations. `managedFields` credits the whole
//! list to the client that sent the request.

use object::diff::{Change, Step};
use object::{ObjectExt, Value, json};
use view::managers::{FieldManager, creator};

use crate::declared::LAST_APPLIED;

/// The taints for which the plugin DefaultTolerationSeconds adds a toleration to every pod.
const DEFAULT_TOLERATIONS: [&str; 2] = ["node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable"];

/// Returns whether a value that a declaration lacks was not in the request of its manager either.
pub(crate) fn has_added(running: &Value, change: &Change<'_>, by: Option<FieldManager<'_>>) -> bool {
    let Some(added) = change.new.filter(|_| change.old.is_none()) else { return false };
    let manager = by.map(|by| by.name());

    // kubectl records exactly what it sent.
    let applied = running.annotation(LAST_APPLIED).and_then(|text| json::parse(text.as_bytes()).ok());
    if let Some(applied) = applied.filter(|_| manager == Some("kubectl-client-side-apply")) {
        return !may_contain(&applied, &change.path, added);
    }

    // An update can add nothing but tolerations to the spec of a pod, and then has its own manager.
    let is_in_pod_spec = running.kind() == "Pod" && change.path.first() == Some(&Step::Field("spec"));
    let is_item = matches!(change.path.last(), Some(Step::Item { .. }));
    let is_default_toleration =
        DEFAULT_TOLERATIONS.contains(&added["key"].str()) && !added["tolerationSeconds"].is_null();

    is_in_pod_spec
        && is_item
        && (is_default_toleration || manager == creator(running).map(|creator| creator.name()))
}

/// Returns false only if a manifest certainly lacks a value. The API server may have filled in defaults.
fn may_contain(manifest: &Value, path: &[Step<'_>], added: &Value) -> bool {
    match path {
        [] => !manifest.is_null(),
        [Step::Field(name), rest @ ..] => may_contain(&manifest[*name], rest, added),
        [Step::Item { known_by: Some((field, key)), .. }, rest @ ..] => {
            manifest.items().iter().any(|item| item[*field] == **key && may_contain(item, rest, added))
        }
        [Step::Item { .. }] if added.as_map().is_none() => manifest.items().contains(added),
        [Step::Item { .. }, ..] => !manifest.is_empty(),
    }
}
