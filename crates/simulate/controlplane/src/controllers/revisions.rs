//! ControllerRevisions: past templates of a StatefulSet or DaemonSet
//! (`pkg/controller/history/controller_history.go`).

use crate::kinds::REVISIONS;
use crate::machinery::{ApiError, Client, DeleteOptions};
use object::{Key, ObjectExt, OrderBy, Value, value};

/// Returns a revision's data: a patch that restores the owner's template.
pub(super) fn data_of(owner: &Value) -> Value {
    value!({"spec": {"template": owner["spec"]["template"].clone().with(&["$patch"], "replace")}})
}

/// Returns an owner with the template of a revision.
pub(super) fn restored(owner: &Value, revision: &Value) -> Value {
    let mut template = revision["data"]["spec"]["template"].clone();
    template.remove(&["$patch"]);
    owner.clone().with(&["spec", "template"], template)
}

/// Returns whether two revisions have the same data. Versions before 1.34 wrote unset fields as null; later
/// ones omit them (kubernetes#134773).
pub(super) fn is_same(a: &Value, b: &Value) -> bool {
    let is_set = |(_, field): &(&Key, &Value)| !field.is_null();
    a.same(b)
        || match (a, b) {
            (Value::Map(a), Value::Map(b)) => {
                let mut a = a.iter().filter(is_set);
                let mut b = b.iter().filter(is_set);
                a.all(|(key, field)| b.next().is_some_and(|other| key == other.0 && is_same(field, other.1)))
                    && b.next().is_none()
            }
            (Value::List(a), Value::List(b)) => {
                a.len() == b.len() && a.iter().zip(b.iter()).all(|(a, b)| is_same(a, b))
            }
            _ => false,
        }
}

/// Returns the number of a revision.
pub(super) fn number_of(revision: &Value) -> i64 {
    revision["revision"].int()
}

/// Orders revisions by number, then by age, then by name.
pub(super) fn sort(revisions: &mut [Value]) {
    revisions.order_by(|a, b| {
        number_of(a)
            .cmp(&number_of(b))
            .then_with(|| {
                a["metadata"]["creationTimestamp"].str().cmp(b["metadata"]["creationTimestamp"].str())
            })
            .then_with(|| a.name().cmp(b.name()))
    });
}

/// Sets a revision's number, without retrying.
pub(super) async fn renumber(client: &Client, revision: &Value, number: i64) -> Result<Value, ApiError> {
    if number_of(revision) == number {
        return Ok(revision.clone());
    }
    client.update(&REVISIONS, &revision.clone().with(&["revision"], number)).await
}

/// Deletes a revision.
pub(super) async fn delete(client: &Client, revision: &Value) -> Result<(), ApiError> {
    let options = DeleteOptions::default();
    client.delete(&REVISIONS, revision.namespace(), revision.name(), &options).await.map(|_| ())
}
