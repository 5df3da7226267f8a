//! Stuck PVC expansions, and multiple default StorageClasses.

use object::{ObjectExt, Value};
use report::{Evidence, ObjectRef};

use super::RESIZE_GRACE;
use super::users::ClaimUsers;
use crate::codes;
use crate::condition;
use crate::context::CheckContext;
use crate::format::listed;

/// Conditions of a failed expansion (`core/v1.PersistentVolumeClaimConditionType`).
const ERRORS: [&str; 2] = ["ControllerResizeError", "NodeResizeError"];

pub(super) fn judge(context: &mut CheckContext<'_>, claim: &Value, users: &ClaimUsers<'_>) {
    let state = claim["status"]["allocatedResourceStatuses"]["storage"].str();
    let error = ERRORS.iter().find(|kind| claim.is_condition_true(kind));
    if state.ends_with("Infeasible") || error.is_some() {
        let detail =
            error.map_or(String::new(), |kind| format!(": {}", condition::message(claim.condition(kind))));
        let requested = claim["spec"]["resources"]["requests"]["storage"].str();
        let evidence = Evidence::new("/spec/resources/requests/storage", requested);
        let title = format!("volume expansion to {requested} failed{detail}");
        return context.report(context.finding(codes::CLAIM_RESIZE_FAILED, claim, title).evidence(evidence));
    }
    for kind in ["Resizing", "FileSystemResizePending"] {
        let lasted = context.since(condition::since(claim, kind));
        // The filesystem grows when a pod mounts it.
        let waits_for_pod = kind == "FileSystemResizePending" && users.of_claim(claim).is_empty();
        if claim.is_condition_true(kind)
            && !waits_for_pod
            && lasted.has_reached(context.duration(&RESIZE_GRACE))
        {
            let title = format!("volume expansion has been stuck in {kind} {}", lasted.lasted());
            let evidence = condition::evidence(claim, kind, "status", "absent");
            return context
                .report(context.finding(codes::CLAIM_RESIZE_STUCK, claim, title).evidence(evidence));
        }
    }
}

pub(super) fn defaults(context: &mut CheckContext<'_>) {
    const DEFAULT: &str = "storageclass.kubernetes.io/is-default-class";
    let classes = context.view().list("storageclasses.storage.k8s.io");
    let mut defaults: Vec<&Value> =
        classes.filter(|class| class.annotation(DEFAULT) == Some("true")).collect();
    // The default is a setting of the whole cluster.
    context.retain_selected(&mut defaults, |_, _| false);
    if defaults.len() < 2 {
        return;
    }

    let names: Vec<&str> = defaults.iter().map(|class| class.name()).collect();
    let pointer = format!("/metadata/annotations/{}", DEFAULT.replace('/', "~1"));
    let finding = context
        .finding(
            codes::CLASS_MANY_DEFAULTS,
            defaults[0],
            format!("more than one StorageClass is marked as the default: {}", listed(&names)),
        )
        .about(["default StorageClass"])
        .affecting(defaults.iter().map(|class| ObjectRef::of(class)))
        .evidence(Evidence::new(pointer, "true"));
    context.report(finding);
}
