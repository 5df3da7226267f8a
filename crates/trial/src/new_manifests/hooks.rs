//! The hooks of Helm and Argo CD: their order, their deletion policies, and what they need.
//!
//! Upstream: `pkg/action/hooks.go` of Helm, <https://helm.sh/docs/topics/charts_hooks/>, and Argo CD's pages "Sync Phases and
//! Waves" and "Helm".

use super::Tool;
use super::helm::{HOOK, install_order};
use super::plan::Plan;
use super::requests::{CRD, Item};
use super::units::Unit;
use crate::codes;
use crate::references::{Graph, Target};
use object::{ObjectExt, OrderBy, Value};
use report::{Finding, ObjectRef, Outcome};
use steps::Condition;
use view::{PodSpec, Reference, ReferenceKind, View};

pub(super) const ARGO_HOOK: &str = "argocd.argoproj.io/hook";

/// When a hook runs, relative to the ordinary objects.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    Before,
    /// Only Argo CD has this phase.
    During,
    After,
}

impl Phase {
    pub(super) const ALL: [Self; 3] = [Self::Before, Self::During, Self::After];

    pub(super) fn name(self, unit: &Unit<'_>) -> &'static str {
        match self.helm_names() {
            Some([_, upgrade]) if unit.tool != Tool::ArgoCd && unit.is_upgrade => upgrade,
            Some([install, _]) if unit.tool != Tool::ArgoCd => install,
            _ => self.argo_name(),
        }
    }

    pub(super) fn runs(self, unit: &Unit<'_>, hook: &Value) -> bool {
        let events = events(unit.tool, hook).unwrap_or_default();

        // Argo CD does not tell an installation from an upgrade.
        if unit.tool == Tool::ArgoCd { self.is_among(events) } else { lists(events, self.name(unit)) }
    }

    fn is_among(self, events: &str) -> bool {
        self.helm_names().into_iter().flatten().chain([self.argo_name()]).any(|name| lists(events, name))
    }

    fn helm_names(self) -> Option<[&'static str; 2]> {
        match self {
            Self::Before => Some(["pre-install", "pre-upgrade"]),
            Self::During => None,
            Self::After => Some(["post-install", "post-upgrade"]),
        }
    }

    fn argo_name(self) -> &'static str {
        match self {
            Self::Before => "PreSync",
            Self::During => "Sync",
            Self::After => "PostSync",
        }
    }
}

/// When a hook is deleted.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Deletion {
    BeforeCreation,
    OnSuccess,
}

fn lists(annotation: &str, word: &str) -> bool {
    annotation.split(',').any(|item| item.trim().eq_ignore_ascii_case(word))
}

/// Returns the events for which a tool creates an object, if it treats the object as a hook.
pub(super) fn events(tool: Tool, object: &Value) -> Option<&str> {
    let of_helm = object.annotation(HOOK);

    match tool {
        Tool::ArgoCd => object.annotation(ARGO_HOOK).or(of_helm.filter(|events| *events != "crd-install")),
        _ => of_helm.filter(|_| tool.is_helm()),
    }
}

/// Returns whether an object is in use once its manifests are installed. A hook with a pod has finished by then.
pub(super) fn remains(tool: Tool, object: &Value) -> bool {
    events(tool, object).is_none_or(|events| {
        Phase::ALL.iter().any(|phase| phase.is_among(events))
            && completion(object).is_none()
            && !is_deleted(tool, object, Deletion::OnSuccess)
    })
}

/// Returns the weight of a Helm hook, or the sync wave of an object.
pub(super) fn weight(tool: Tool, object: &Value) -> i64 {
    let wave = object.annotation("argocd.argoproj.io/sync-wave").filter(|_| tool == Tool::ArgoCd);
    wave.or(object.annotation("helm.sh/hook-weight")).and_then(|text| text.parse().ok()).unwrap_or_default()
}

/// Helm sorts hooks of the same weight by name, and Argo CD by kind.
pub(super) fn order(tool: Tool, hook: &Value) -> (i64, Option<String>, (usize, String)) {
    (weight(tool, hook), tool.is_helm().then(|| hook.name().to_owned()), install_order(hook))
}

/// Returns whether a deletion policy applies to a hook. Helm never deletes a CRD.
pub(super) fn is_deleted(tool: Tool, hook: &Value, when: Deletion) -> bool {
    let [helm_name, argo_name] = match when {
        Deletion::BeforeCreation => ["before-hook-creation", "BeforeHookCreation"],
        Deletion::OnSuccess => ["hook-succeeded", "HookSucceeded"],
    };
    let of_helm = hook.annotation("helm.sh/hook-delete-policy");
    let of_argo = hook.annotation("argocd.argoproj.io/hook-delete-policy").filter(|_| tool == Tool::ArgoCd);

    let is_default = of_helm.or(of_argo).is_none() && when == Deletion::BeforeCreation;
    let is_listed =
        lists(of_helm.unwrap_or_default(), helm_name) || lists(of_argo.unwrap_or_default(), argo_name);
    hook.kind() != CRD && (is_default || is_listed)
}

/// Returns what a tool waits for after it has created a hook.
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
        .because("Helm and Argo CD wait for each hook, and do not apply what comes after one that fails")
}

/// Returns a finding if the pod of a hook cannot start, because an object does not exist yet. A simulated kubelet starts a
/// container without its configuration, so a run does not show this.
pub(super) fn missing_dependency(
    plan: &Plan<'_>,
    cluster: &View,
    hook: &Item,
    earlier: &[&Item],
    when: Phase,
) -> Option<Finding> {
    let owner = plan.owner(&hook.name());
    let unit = &plan.units[owner];
    let phase = when.name(unit);

    // Other units are applied independently, and a pod waits for its configuration.
    let is_in_time = |item: &Item| {
        plan.owner(&item.name()) != owner
            || when == Phase::During && weight(unit.tool, &item.object) <= weight(unit.tool, &hook.object)
    };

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
        let is_pruned = when == Phase::After && plan.pruned().any(|item| is_it(&item.object));
        let exists = cluster.get(resource, namespace, name).is_some()
            || earlier.iter().any(|item| is_it(&item.object))
            || plan.objects.iter().filter(|item| is_it(&item.object)).any(is_in_time);
        if exists {
            return None;
        }

        // An input without this kind does not show the absence, unless the object or its whole unit is new.
        let is_listed = cluster.readable_in(resource, namespace).is_ok();
        let comes_later = manifests.iter().any(is_it);
        let object = ObjectRef::new("v1", kind, namespace, name);

        let is_new = plan.has_base() && !plan.previous.iter().any(is_it);
        if comes_later && (is_listed || is_new || !unit.is_upgrade) {
            let cause = format!("it needs {object}, which {} creates only after this hook", unit.tool.name());
            let order = if unit.tool == Tool::ArgoCd { "sync wave" } else { "helm.sh/hook-weight" };
            let remedy = format!("make {object} a hook with a lower {order}, or run this hook later");
            return Some(failure(hook, phase, Some(&cause)).remedy(remedy));
        }

        let is_created = earlier.iter().any(may_create)
            || Graph::of(&plan.given).producer(&Target::named(kind, namespace, name)).is_some();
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
