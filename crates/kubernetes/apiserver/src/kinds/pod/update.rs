//! Validation of pod updates, including those through subresources.
//!
//! Upstream: `ValidatePodUpdate` and its relatives in `pkg/apis/core/validation`.

use super::{annotations, container, resources, scheduling, spec};
use crate::edit::{each, keep};
use crate::field_error::FieldError;
use crate::kinds::path::{ErrorList, PathRef};
use crate::kinds::{go_format, rules};
use object::{ObjectExt, Value};

/// The error message that lists the mutable fields of a pod spec.
const CHANGEABLE: &str = "pod updates may not change fields other than `spec.containers[*].image`,\
     `spec.initContainers[*].image`,`spec.activeDeadlineSeconds`,`spec.tolerations` (only additions to existing \
     tolerations),`spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative)";

const SPEC: PathRef<'static> = PathRef::root("spec");
const METADATA: PathRef<'static> = PathRef::root("metadata");

/// Validates a whole pod except its metadata.
pub fn whole(pod: &Value, errors: &mut ErrorList) {
    let spec = &pod["spec"];
    let annotations = &pod["metadata"]["annotations"];
    annotations::validate(annotations, spec, &METADATA.field("annotations"), errors);
    spec::validate(spec, pod.name(), &SPEC, errors);
    if spec["serviceAccountName"].is_empty() {
        let volumes = SPEC.field("volumes");
        for (index, volume) in spec["volumes"].items().iter().enumerate() {
            let at = volumes.index(index);
            let at = at.field("projected");
            let at = at.field("sources");
            for (index, source) in volume["projected"]["sources"].items().iter().enumerate() {
                if !source["serviceAccountToken"].is_null() {
                    let detail = "must not be specified when serviceAccountName is not set";
                    at.index(index).field("serviceAccountToken").forbidden(errors, detail);
                }
            }
        }
    }
    for list in ["containers", "initContainers"] {
        let at = SPEC.field(list);
        for (index, container) in spec[list].items().iter().enumerate() {
            container::image_blanks(container, &at.index(index), errors);
        }
    }
}

/// Validates an update of the main resource.
pub fn validate_spec_update(new: &Value, old: &Value, errors: &mut ErrorList) {
    let annotations_at = METADATA.field("annotations");
    let now = &new["metadata"]["annotations"];
    let before = &old["metadata"]["annotations"];
    if !now.same(before) {
        annotations::validate_update(now, before, &annotations_at, errors);
        annotations::validate(now, &new["spec"], &annotations_at, errors);
    }

    let new = &new["spec"];
    let old = &old["spec"];
    if new.same(old) {
        return;
    }

    for list in ["containers", "initContainers"] {
        let at = SPEC.field(list);
        if new[list].items().len() != old[list].items().len() {
            return at.forbidden(errors, "pod updates may not add or remove containers");
        }
        for (index, container) in new[list].items().iter().enumerate() {
            let at = at.index(index);
            if container["image"].is_empty() {
                at.field("image").required(errors, "");
            }
            container::image_blanks(container, &at, errors);
        }
    }

    if !deadline(new, old, errors) {
        return;
    }
    added_tolerations(new, old, errors);
    removed_gates(new, old, errors);
    if new == old {
        return;
    }

    // Undo every permitted change. Any remaining difference is an error.
    let mut allowed = with_old_images(new, old);
    for field in ["activeDeadlineSeconds", "schedulingGates", "tolerations"] {
        keep(&mut allowed, old, &[field]);
    }
    if old["terminationGracePeriodSeconds"].int() < 0 && new["terminationGracePeriodSeconds"].int() == 1 {
        keep(&mut allowed, old, &["terminationGracePeriodSeconds"]);
    }
    // While a pod is gated, its node selector and node affinity may be narrowed.
    if !old["schedulingGates"].is_empty() {
        narrowed(&mut allowed, old, errors);
    }

    if allowed != *old {
        let difference = go_format::difference("core.PodSpec", old, &allowed);
        SPEC.forbidden(errors, &format!("{CHANGEABLE}\n{difference}"));
    }
}

fn with_old_images(new: &Value, old: &Value) -> Value {
    let mut allowed = new.clone();
    for list in ["containers", "initContainers"] {
        if new[list] == old[list] {
            continue;
        }
        let mut images = old[list].items().iter().map(|item| item["image"].clone());
        each(&mut allowed, &[list], |item| {
            if let Some(image) = images.next() {
                item.set(&["image"], image);
            }
        });
    }
    allowed
}

/// Checks that `activeDeadlineSeconds` only decreases. Returns whether validation can continue.
fn deadline(new: &Value, old: &Value, errors: &mut ErrorList) -> bool {
    let field = "activeDeadlineSeconds";
    let now = &new[field];
    let before = &old[field];
    let at = SPEC.field(field);
    if now.is_null() {
        if !before.is_null() {
            at.invalid(errors, now, "must not update from a positive integer to nil value");
        }
        return true;
    }
    if !(0..=i64::from(i32::MAX)).contains(&now.int()) {
        at.invalid(errors, now.int(), "must be between 0 and 2147483647, inclusive");
        return false;
    }
    if !before.is_null() && before.int() < now.int() {
        at.invalid(errors, now.int(), "must be less than or equal to previous value");
        return false;
    }
    true
}

fn added_tolerations(new: &Value, old: &Value, errors: &mut ErrorList) {
    if new["tolerations"].same(&old["tolerations"]) {
        return;
    }
    let at = SPEC.field("tolerations");
    let bare = |toleration: &Value| {
        let mut bare = toleration.clone();
        bare.remove(&["tolerationSeconds"]);
        bare
    };
    let now: Vec<Value> = new["tolerations"].items().iter().map(bare).collect();
    if !old["tolerations"].items().iter().all(|toleration| now.contains(&bare(toleration))) {
        let detail = "existing toleration can not be modified except its tolerationSeconds";
        return at.forbidden(errors, detail);
    }
    scheduling::tolerations(&new["tolerations"], &at, errors);
}

fn removed_gates(new: &Value, old: &Value, errors: &mut ErrorList) {
    let gates = old["schedulingGates"].items();
    let at = SPEC.field("schedulingGates");
    for (index, gate) in new["schedulingGates"].items().iter().enumerate() {
        if !gates.iter().any(|other| other["name"] == gate["name"]) {
            let name = gate["name"].str();
            let detail = format!("only deletion is allowed, but found new scheduling gate '{name}'");
            at.index(index).field("name").forbidden(errors, &detail);
        }
    }
}

/// Checks that the node selection of a pod with scheduling gates is only narrowed.
fn narrowed(allowed: &mut Value, old: &Value, errors: &mut ErrorList) {
    let now = allowed["nodeSelector"].clone();
    let before = &old["nodeSelector"];
    if now != *before {
        if before.entries().any(|(key, text)| now[key.as_str()] != *text) {
            let detail = "only additions to spec.nodeSelector are allowed (no mutations or deletions)";
            SPEC.field("nodeSelector").invalid(errors, &now, detail);
        }
        keep(allowed, old, &["nodeSelector"]);
    }

    let path = ["affinity", "nodeAffinity"];
    if allowed.at(&path) == old.at(&path) {
        return;
    }

    let field = "requiredDuringSchedulingIgnoredDuringExecution";
    let terms = |spec: &Value| spec.at(&path)[field]["nodeSelectorTerms"].clone();
    let now = terms(allowed);
    let before = terms(old);
    let at = SPEC.field("affinity");
    let at = at.field("nodeAffinity");
    let at = at.field(field);
    let at = at.field("nodeSelectorTerms");
    if !before.is_empty() && now.items().len() != before.items().len() {
        let shown: Vec<String> =
            now.items().iter().map(|term| go_format::shown("core.NodeSelectorTerm", term)).collect();
        let shown = if now.is_null() { "null".to_owned() } else { format!("[{}]", shown.join(",")) };
        let detail = "no additions/deletions to non-empty NodeSelectorTerms list are allowed";
        errors.push(FieldError::invalid_shown(&at, &shown, detail));
    } else {
        for (index, (now, before)) in now.items().iter().zip(before.items()).enumerate() {
            if !only_adds(now, before) {
                let shown = go_format::shown("core.NodeSelectorTerm", now);
                let detail = "only additions are allowed (no mutations or deletions)";
                errors.push(FieldError::invalid_shown(&at.index(index), &shown, detail));
            }
        }
    }

    keep(allowed, old, &path);
    if old["affinity"].is_null() && allowed["affinity"].is_empty() {
        allowed.remove(&["affinity"]);
    }
}

fn only_adds(now: &Value, before: &Value) -> bool {
    let lists = ["matchExpressions", "matchFields"];
    if lists.iter().all(|list| before[*list].is_empty()) {
        return lists.iter().all(|list| now[*list].is_empty());
    }
    lists.iter().all(|list| now[*list].items().starts_with(before[*list].items()))
}

/// Validates an update of the `ephemeralcontainers` subresource.
pub fn validate_ephemeral_containers(new: &Value, old: &Value, errors: &mut ErrorList) {
    whole(new, errors);
    let at = SPEC.field("ephemeralContainers");
    let now = new["spec"]["ephemeralContainers"].items();
    for before in old["spec"]["ephemeralContainers"].items() {
        let name = before["name"].str();
        match now.iter().find(|container| container["name"] == name) {
            None => {
                let detail = format!("existing ephemeral containers {name:?} may not be removed\n");
                at.forbidden(errors, &detail);
            }
            Some(after) if after != before => {
                let difference = go_format::difference("core.EphemeralContainer", before, after);
                let detail =
                    format!("existing ephemeral containers {name:?} may not be changed\n{difference}");
                at.forbidden(errors, &detail);
            }
            Some(_) => {}
        }
    }
}

/// Returns the stored pod plus the part that the `resize` or `ephemeralcontainers` subresource may change.
pub fn part_of_pod(new: &Value, old: &Value, is_size: bool) -> Value {
    let mut kept = old.clone();
    keep(&mut kept, new, &["metadata", "managedFields"]);
    if is_size {
        let mut sized = new.clone();
        keep_all_but_size(&mut sized, old);
        keep(&mut kept, &sized, &["spec"]);
    } else {
        keep(&mut kept, new, &["spec", "ephemeralContainers"]);
    }
    kept
}

/// Restores everything that a resize may not change.
fn keep_all_but_size(new: &mut Value, old: &Value) {
    let named = |pod: &Value, list: &str| -> Vec<Value> {
        pod["spec"][list].items().iter().map(|item| item["name"].clone()).collect()
    };
    let lists = ["containers", "initContainers"];
    if lists.iter().any(|list| new["spec"][*list].items().len() != old["spec"][*list].items().len()) {
        return;
    }
    let mut spec = old["spec"].clone();
    for list in lists {
        if named(new, list) != named(old, list) {
            spec.set(&[list], &new["spec"][list]);
            continue;
        }
        let mut sizes = new["spec"][list].items().iter();
        each(&mut spec, &[list], |item| {
            if let Some(size) = sizes.next() {
                for field in ["resources", "resizePolicy"] {
                    keep(item, size, &[field]);
                }
            }
        });
    }
    keep(&mut spec, &new["spec"], &["resources"]);
    new.set(&["spec"], spec);
}

/// Validates an update of the `resize` subresource.
///
/// Upstream: `ValidatePodResize`.
pub fn validate_resize(new: &Value, old: &Value, errors: &mut ErrorList) {
    whole(new, errors);
    let now = &new["spec"];
    let before = &old["spec"];
    let quality = &old["status"]["qosClass"];
    if *quality != resources::quality(new) {
        let detail = "Pod QOS Class may not change as a result of resizing";
        SPEC.invalid(errors, quality, detail);
    }

    let count = errors.len();
    same_containers(now, before, errors);
    // The remaining checks compare containers by position.
    if errors.len() > count {
        return;
    }

    no_removed_resources(now, before, errors);
    only_cpu_and_memory(now, before, errors);
}

fn same_containers(now: &Value, before: &Value, errors: &mut ErrorList) {
    for list in ["containers", "initContainers"] {
        let at = SPEC.field(list);
        let items = now[list].items();
        let others = before[list].items();
        if items.len() != others.len() {
            at.forbidden(errors, &format!("{list} may not be added or removed on resize"));
            continue;
        }
        for (index, _) in items.iter().zip(others).enumerate().filter(|(_, (a, b))| a["name"] != b["name"]) {
            let detail = format!("{list} may not be renamed or reordered on resize");
            at.index(index).field("name").forbidden(errors, &detail);
        }
    }
}

fn no_removed_resources(now: &Value, before: &Value, errors: &mut ErrorList) {
    for list in ["initContainers", "containers"] {
        let list_at = SPEC.field(list);
        for (index, (item, other)) in now[list].items().iter().zip(before[list].items()).enumerate() {
            let at = list_at.index(index);
            let at = at.field("resources");
            for (kind, shown) in [("requests", "resource requests"), ("limits", "resource limits")] {
                let now = &item["resources"][kind];
                let before = &other["resources"][kind];
                if before.entries().any(|(name, _)| now.get(name.as_str()).is_none()) {
                    at.field(kind).forbidden(errors, &format!("{shown} cannot be removed"));
                }
            }
        }
    }
}

fn only_cpu_and_memory(now: &Value, before: &Value, errors: &mut ErrorList) {
    for list in ["containers", "initContainers"] {
        let at = SPEC.field(list);
        for (index, (item, other)) in now[list].items().iter().zip(before[list].items()).enumerate() {
            if fixed_size(item) == fixed_size(other) {
                continue;
            }
            if list == "containers" {
                SPEC.forbidden(errors, "only cpu and memory resources are mutable");
            } else {
                let detail = "only cpu and memory resources for init or sidecar containers are mutable";
                at.index(index).forbidden(errors, detail);
            }
        }
    }
}

/// Returns a container without its resizable resources.
fn fixed_size(container: &Value) -> Value {
    let mut fixed = container.clone();
    for list in ["requests", "limits"] {
        for name in ["cpu", "memory"] {
            fixed.remove(&["resources", list, name]);
        }
        if fixed["resources"][list].is_empty() {
            fixed.remove(&["resources", list]);
        }
    }
    fixed
}

/// Validates a status.
///
/// Upstream: `ValidatePodStatusUpdate`.
pub fn validate_status_update(new: &Value, old: &Value, errors: &mut ErrorList) {
    let at = PathRef::root("status");
    let now = &new["status"];
    let before = &old["status"];
    if now.same(before) {
        return;
    }
    let conditions = at.field("conditions");
    for (index, condition) in now["conditions"].items().iter().enumerate() {
        let kind = condition["type"].str();
        let at = conditions.index(index);
        if condition["observedGeneration"].int() < 0 {
            let found = condition["observedGeneration"].int();
            at.field("observedGeneration").invalid(errors, found, "must be a non-negative integer");
        }
        if !matches!(kind, "PodScheduled" | "Ready" | "Initialized") {
            rules::qualified(kind, &at.field("Type"), errors);
        }
    }
    let node = now["nominatedNodeName"].str();
    let node_at = at.field("nominatedNodeName");
    if !node.is_empty() && before["nominatedNodeName"] != node {
        rules::subdomain(node, &node_at, errors);
        if !old.node_name().is_empty() {
            node_at.forbidden(errors, "may not be set on pods that are already bound to a node");
        }
    }
    rules::unchanged(&now["qosClass"], &before["qosClass"], &at.field("qosClass"), errors);
    states(new, old, &at, errors);
    addresses(now, before, &at, errors);
}

/// Checks that a container that has terminated permanently does not restart.
fn states(new: &Value, old: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let policy = old["spec"]["restartPolicy"].str();
    for (list, specs) in [
        ("containerStatuses", "containers"),
        ("initContainerStatuses", "initContainers"),
        ("ephemeralContainerStatuses", ""),
    ] {
        let at = at.field(list);
        for (index, before) in old["status"][list].items().iter().enumerate() {
            let ended = &before["state"]["terminated"];
            let mut now = new["status"][list].items().iter();
            let back = |now: &Value| now["name"] == before["name"] && now["state"]["terminated"].is_null();
            if ended.is_null() || !now.any(back) {
                continue;
            }
            let of_spec = old["spec"][specs].items().iter().find(|item| item["name"] == before["name"]);
            let own = of_spec.map_or("", |item| item["restartPolicy"].str());
            let restarts = match if own.is_empty() { policy } else { own } {
                _ if specs.is_empty() => false,
                "Always" => true,
                "OnFailure" => ended["exitCode"].int() != 0,
                _ => of_spec.is_some_and(|item| !item["restartPolicyRules"].is_empty()),
            };
            if !restarts {
                let detail = "may not be transitioned to non-terminated state";
                at.index(index).field("state").forbidden(errors, detail);
            }
        }
    }
}

fn addresses(now: &Value, before: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    for (list, single) in [("podIPs", "podIP"), ("hostIPs", "hostIP")] {
        let items = now[list].items();
        let at = at.field(list);
        if let Some(first) =
            items.first().filter(|first| list == "hostIPs" && first["ip"].str() != now[single].str())
        {
            at.index(0).field("ip").invalid(errors, first["ip"].str(), "must be equal to `hostIP`");
        }
        for (index, item) in items.iter().enumerate().filter(|(_, item)| !before[list].items().contains(item))
        {
            crate::kinds::addresses::address(item["ip"].str(), &at.index(index), errors);
        }
        if items.len() < 2 {
            continue;
        }
        let families = items.iter().map(|item| crate::kinds::addresses::parse(item["ip"].str()));
        let families: Vec<Option<bool>> =
            families.map(|found| found.map(|found| found.ip.is_ipv6())).collect();
        if let Some(index) = families.iter().position(Option::is_none) {
            let text = items[index]["ip"].str();
            let detail = format!("failed to check for dual stack with error:invalid IP[{index}]: {text}");
            errors.push(FieldError::internal(&at, &detail));
        }
        if items.len() > 2 || families.contains(&None) || families[0] == families[1] {
            let shown: Vec<String> = items
                .iter()
                .map(|item| format!("{{\"IP\":{}}}", object::json::to_string(&item["ip"])))
                .collect();
            let detail = "may specify no more than one IP for each IP family";
            errors.push(FieldError::invalid_shown(&at, &format!("[{}]", shown.join(",")), detail));
        }
    }
}
