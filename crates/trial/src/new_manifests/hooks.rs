//! Helm's hooks: their order, their deletion policies, and what they need.
//!
//! Upstream: `pkg/action/hooks.go` of Helm, and <https://helm.sh/docs/topics/charts_hooks/>.

use super::helm::{HOOK, install_order};
use super::limitations;
use super::plan::Plan;
use super::requests::{CRD, Item};
use crate::codes;
use object::{ObjectExt, OrderBy, Value};
use report::{Finding, ObjectRef, Outcome};
use steps::Condition;
use view::{PodSpec, Reference, ReferenceKind, View};

pub(super) const BEFORE_CREATION: &str = "before-hook-creation";
pub(super) const SUCCEEDED: &str = "hook-succeeded";

fn lists(annotation: &str, word: &str) -> bool {
    annotation.split(',').any(|item| item.trim().eq_ignore_ascii_case(word))
}

pub(super) fn runs_in(hook: &Value, phase: &str) -> bool {
    lists(hook.annotation(HOOK).unwrap_or_default(), phase)
}

pub(super) fn order(hook: &Value) -> (i64, String, (usize, String)) {
    let weight = hook.annotation("helm.sh/hook-weight").and_then(|weight| weight.parse().ok());
    (weight.unwrap_or_default(), hook.name().to_owned(), install_order(hook))
}

/// Returns whether a deletion policy applies to a hook. Helm never deletes a CRD.
pub(super) fn is_deleted(hook: &Value, policy: &str) -> bool {
    hook.kind() != CRD
        && lists(hook.annotation("helm.sh/hook-delete-policy").unwrap_or(BEFORE_CREATION), policy)
}

/// Returns what Helm waits for after it has created a hook.
pub(super) fn completion(hook: &Value) -> Option<Condition> {
    match hook.kind() {
        "Job" => Some(Condition::True("Complete".to_owned())),
        "Pod" => Some(Condition::Field(vec!["status".to_owned(), "phase".to_owned()], "Succeeded".into())),
        _ => None,
    }
}

pub(super) fn failure(hook: &Item, phase: &str, cause: Option<&str>) -> Finding {
    let cause = cause.map(|cause| format!(": {cause}")).unwrap_or_default();
    let title = format!("the {phase} hook would not complete{cause}");

    Finding::new(codes::ARRIVAL_HOOK_FAILED, Outcome::Fail, hook.name(), title)
        .because("Helm waits for each hook, so it would fail here and not apply what comes after the hook")
}

/// Returns a finding if the pod of a hook cannot start, because an object does not exist yet. A simulated kubelet starts a
/// container without its configuration, so a run does not show this.
pub(super) fn missing_dependency(
    plan: &Plan<'_>,
    cluster: &View,
    hook: &Item,
    earlier: &[&Item],
    phase: &str,
) -> Option<Finding> {
    let namespace = hook.object.namespace();
    let manifests = plan.manifests();

    needed(&hook.object).into_iter().find_map(|reference| {
        let resource = reference.kind.resource();
        let kind = reference.kind.name();
        let name = reference.name;

        let is_it = |object: &Value| {
            object.kind() == kind && object.namespace() == namespace && object.name() == name
        };
        let may_create = |item: &&Item| completion(&item.object).is_some() && kind != "ServiceAccount";
        let is_pruned = phase.starts_with("post-") && plan.pruned().any(|item| is_it(&item.object));
        let exists = cluster.get(resource, namespace, name).is_some()
            || earlier.iter().any(|item| is_it(&item.object));
        if exists {
            return None;
        }

        // An input without this kind does not show the absence, except before the first installation.
        let is_listed = cluster.readable_in(resource, namespace).is_ok();
        let comes_later = manifests.iter().any(is_it);
        let object = ObjectRef::new("v1", kind, namespace, name);

        if comes_later && (is_listed || !plan.is_upgrade) {
            let cause = format!("it needs {object}, which Helm creates only after this hook");
            let remedy =
                format!("make {object} a hook with a lower helm.sh/hook-weight, or run this hook later");
            return Some(failure(hook, phase, Some(&cause)).remedy(remedy));
        }

        let is_created = earlier.iter().any(may_create) || limitations::has_creator(&manifests, name);
        (is_pruned || is_listed && !is_created).then(|| {
            let cause = format!("it needs {object}, which does not exist");
            failure(hook, phase, Some(&cause)).remedy(format!("create {object} first, or correct the name"))
        })
    })
}

/// Returns the objects in its namespace without which the pod of a hook does not start.
fn needed(hook: &Value) -> Vec<Reference<'_>> {
    let Some(spec) = completion(hook).and(PodSpec::of(hook)) else { return Vec::new() };

    let mut references = spec.references();
    references.retain(|reference| match reference.kind {
        ReferenceKind::ServiceAccount => reference.name != "default",
        kind => kind.is_namespaced() && !reference.is_optional() && !reference.is_pull_secret(),
    });
    references.order_by_key(|reference| reference.place);
    references
}
