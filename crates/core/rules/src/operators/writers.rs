//! What `managedFields` say about who wrote a custom resource, and when.

use object::{GroupResource, ObjectExt, Time, Value};
use view::View;

/// Field managers that many programs share, because the default is the name of the executable.
const COMMON_MANAGERS: &[&str] = &["controller", "controller-manager", "main", "manager", "operator"];

fn entries(object: &Value) -> impl Iterator<Item = &Value> {
    object["metadata"]["managedFields"].items().iter()
}

fn newest<'a>(entries: impl Iterator<Item = &'a Value>) -> Option<Time> {
    entries.filter_map(|entry| entry["time"].as_time()).max()
}

fn has_status(entry: &&Value) -> bool {
    entry["subresource"] == "status" || !entry["fieldsV1"]["f:status"].is_null()
}

/// An entry without its fields may own the spec.
fn has_spec(entry: &&Value) -> bool {
    entry["subresource"] != "status"
        && (entry["fieldsV1"].is_null() || !entry["fieldsV1"]["f:spec"].is_null())
}

pub(super) fn last_write(object: &Value) -> Option<Time> {
    newest(entries(object))
}

pub(super) fn last_spec_write(object: &Value) -> Option<Time> {
    newest(entries(object).filter(has_spec))
}

pub(super) fn last_status_write(object: &Value) -> Option<Time> {
    newest(entries(object).filter(has_status))
}

/// Returns the Deployment that is named after the last writer of a status of this resource, if there is only one.
pub(super) fn operator_of<'a>(view: &'a View, resource: &GroupResource) -> Option<&'a Value> {
    let writes = view.list(resource).flat_map(entries).filter(has_status);
    let manager = writes.max_by_key(|entry| entry["time"].as_time())?["manager"].as_str()?;
    if COMMON_MANAGERS.contains(&manager) {
        return None;
    }

    // A Helm chart puts the name of the release first.
    let is_named = |deployment: &&Value| {
        deployment
            .name()
            .strip_suffix(manager)
            .is_some_and(|prefix| prefix.is_empty() || prefix.ends_with('-'))
    };
    let mut deployments = view.list("deployments.apps").filter(is_named);

    deployments.next().filter(|_| deployments.next().is_none())
}
