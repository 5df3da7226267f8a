//! Helm's hooks: their order, their deletion policies, and what they need.
//!
//! Upstream: `pkg/action/hooks.go` of Helm, and <https://helm.sh/docs/topics/charts_hooks/>.

use super::helm::{HOOK, install_order};
use super::limitations;
use super::plan::Plan;
use super::requests::{CRD, Item};
use crate::codes;
use object::{ObjectExt, Value};
use report::{Finding, ObjectRef, Outcome};
use steps::Condition;
use view::View;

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

    needed(&hook.object).into_iter().find_map(|(resource, kind, name)| {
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

/// Returns the resource, kind and name of each object without which the pod of a hook does not start.
fn needed(hook: &Value) -> Vec<(&'static str, &'static str, &str)> {
    const CONFIG_MAP: (&str, &str) = ("configmaps", "ConfigMap");
    const SECRET: (&str, &str) = ("secrets", "Secret");

    let spec = match hook.kind() {
        "Job" => &hook["spec"]["template"]["spec"],
        "Pod" => &hook["spec"],
        _ => return Vec::new(),
    };

    let mut references = Vec::new();
    for volume in spec["volumes"].items() {
        for source in volume["projected"]["sources"].items().iter().chain([volume]) {
            references.extend([(CONFIG_MAP, &source["configMap"]), (SECRET, &source["secret"])]);
        }
        references
            .push((("persistentvolumeclaims", "PersistentVolumeClaim"), &volume["persistentVolumeClaim"]));
    }
    for container in spec["initContainers"].items().iter().chain(spec["containers"].items()) {
        for source in container["envFrom"].items() {
            references.extend([(CONFIG_MAP, &source["configMapRef"]), (SECRET, &source["secretRef"])]);
        }
        for source in container["env"].items().iter().map(|variable| &variable["valueFrom"]) {
            references.extend([(CONFIG_MAP, &source["configMapKeyRef"]), (SECRET, &source["secretKeyRef"])]);
        }
    }

    let account = spec["serviceAccountName"].as_str().filter(|name| !["", "default"].contains(name));
    let required = references.into_iter().filter(|(_, reference)| !reference["optional"].bool());
    let named = required.filter_map(|((resource, kind), reference)| {
        let name =
            ["name", "secretName", "claimName"].into_iter().find_map(|field| reference[field].as_str())?;
        Some((resource, kind, name))
    });
    account.map(|name| ("serviceaccounts", "ServiceAccount", name)).into_iter().chain(named).collect()
}
