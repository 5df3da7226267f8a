//! Built-in objects that a finalizer keeps long after their deletion.

use object::{ObjectExt, Value};
use report::Evidence;

use super::DELETION_GRACE;
use crate::codes;
use crate::context::CheckContext;
use crate::format::quoted_names;
use crate::operators::is_custom;

pub(super) fn judge(context: &mut CheckContext<'_>) {
    let view = context.view();

    // `operator-health` reports custom resources.
    for resource in
        view.resources().filter(|resource| !is_custom(&resource.group) && &*resource.resource != "pods")
    {
        for object in view.list(resource).filter(|object| object.is_deleting() && !has_own_rule(object)) {
            held(context, object);
        }
    }
}

fn has_own_rule(object: &Value) -> bool {
    match object.kind() {
        "Namespace" | "Node" | "PersistentVolumeClaim" | "VolumeAttachment" => true,
        "PersistentVolume" => matches!(object.phase(), "Released" | "Failed"),
        _ => false,
    }
}

fn held(context: &mut CheckContext<'_>, object: &Value) {
    let waited = context.since(object["metadata"]["deletionTimestamp"].as_time());
    let finalizers: Vec<&str> = object["metadata"]["finalizers"].items().iter().map(Value::str).collect();
    if finalizers.is_empty() || waited.is_within(context.duration(&DELETION_GRACE)) {
        return;
    }

    let names = quoted_names("finalizer", &finalizers);
    let title = format!("the deletion was requested {} and still waits for {names}", waited.ago());
    let evidence = Evidence::new("/metadata/finalizers", finalizers.join(", ")).expected("none");
    context.report(context.finding(codes::OBJECT_STUCK_DELETING, object, title).evidence(evidence));
}
