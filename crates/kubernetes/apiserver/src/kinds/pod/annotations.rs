//! Pod annotations that the server interprets, including those replaced by fields.

use super::security::VISITED;
use crate::edit::each;
use crate::kinds::path::{ErrorList, PathRef};
use crate::kinds::rules;
use object::{Value, value};

/// The deprecated annotation for tolerations.
const TOLERATIONS: &str = "scheduler.alpha.kubernetes.io/tolerations";
const MIRROR: &str = "kubernetes.io/config.mirror";
const DELETION_COST: &str = "controller.kubernetes.io/pod-deletion-cost";
/// The deprecated annotation for a pod's seccomp profile.
pub const SECCOMP: &str = "seccomp.security.alpha.kubernetes.io/pod";
/// The prefix of the deprecated annotation for a container's seccomp profile.
pub const CONTAINER_SECCOMP: &str = "container.seccomp.security.alpha.kubernetes.io/";
/// The prefix of the deprecated annotation for a container's AppArmor profile.
pub const APP_ARMOR: &str = "container.apparmor.security.beta.kubernetes.io/";

/// Visits the containers of a pod in upstream's order.
pub fn containers<'a>(spec: &'a Value, at: &'a PathRef<'a>, mut visit: impl FnMut(&'a Value, &PathRef<'_>)) {
    for list in VISITED {
        let list_at = at.field(list);
        for (index, container) in spec[list].items().iter().enumerate() {
            visit(container, &list_at.index(index));
        }
    }
}

/// Returns the key and value of the annotation that consists of a prefix and the name of a container.
pub fn of_container<'a>(
    annotations: &'a Value,
    prefix: &str,
    container: &Value,
) -> Option<(&'a str, &'a Value)> {
    let mut entries = annotations.entries().map(|(key, text)| (key.as_str(), text));
    entries.find(|(key, _)| key.strip_prefix(prefix).is_some_and(|name| name == container["name"].str()))
}

/// Validates the annotations that the server interprets.
///
/// Upstream: `ValidatePodSpecificAnnotations`.
pub fn validate(annotations: &Value, spec: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    if annotations.is_empty() {
        return;
    }

    if let Some(mirror) = annotations.get(MIRROR).filter(|_| spec["nodeName"].is_empty()) {
        let detail = "must set spec.nodeName if mirror pod annotation is set";
        at.key(MIRROR).invalid(errors, mirror.str(), detail);
    }

    let tolerations = annotations[TOLERATIONS].str();
    if let Some(detail) = Some(tolerations).filter(|text| !text.is_empty()).and_then(json_error) {
        at.invalid(errors, TOLERATIONS, &detail);
    }

    if let Some(cost) = annotations.get(DELETION_COST) {
        let text = cost.str();
        // A plus sign and leading zeros are rejected, although they would parse.
        let is_canonical = text == "0" || text.starts_with('-') || !text.starts_with(['0', '+']);
        if !is_canonical || text.parse::<i32>().is_err() {
            at.key(DELETION_COST).invalid(errors, text, "must be a 32bit integer");
        }
    }

    for (key, profile) in annotations.entries() {
        let key = key.as_str();
        if key == SECCOMP || key.starts_with(CONTAINER_SECCOMP) {
            seccomp(profile.str(), &at.field(key), errors);
        }
    }

    for (key, profile) in annotations.entries() {
        let Some(name) = key.as_str().strip_prefix(APP_ARMOR) else { continue };
        let at = at.key(key.as_str());
        let profile = profile.str();
        let mut containers = VISITED.iter().flat_map(|list| spec[*list].items());
        if !containers.any(|container| container["name"] == name) {
            at.invalid(errors, name, "container not found");
        }
        let good =
            matches!(profile, "" | "runtime/default" | "unconfined") || profile.starts_with("localhost/");
        if !good {
            at.invalid(errors, profile, &format!("invalid AppArmor profile name: {profile:?}"));
        }
    }
}

/// Returns Go's error for a string whose first character cannot start JSON.
fn json_error(text: &str) -> Option<String> {
    let first = text.trim_start().chars().next()?;
    let begins = "{[\"-0123456789tfn".contains(first);
    (!begins).then(|| format!("invalid character {first:?} looking for beginning of value"))
}

fn seccomp(profile: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    if let Some(path) = profile.strip_prefix("localhost/") {
        rules::descending_path(path, at, errors);
    } else if !matches!(profile, "runtime/default" | "docker/default" | "unconfined") {
        at.invalid(errors, profile, "must be a valid seccomp profile");
    }
}

/// Checks that annotations agree with the fields that replaced them.
pub fn match_fields(annotations: &Value, spec: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    if annotations.is_empty() {
        return;
    }
    let whole = &spec["securityContext"]["seccompProfile"];
    if let Some(annotation) = annotations.get(SECCOMP) {
        let at = at.field("securityContext");
        same(annotation.str(), whole, "seccomp", &at.field("seccompProfile"), errors);
    }
    containers(spec, at, |container, at| {
        if let Some((_, annotation)) = of_container(annotations, CONTAINER_SECCOMP, container) {
            let at = at.field("securityContext");
            let profile = &container["securityContext"]["seccompProfile"];
            same(annotation.str(), profile, "seccomp", &at.field("seccompProfile"), errors);
        }
    });
    if spec["os"]["name"] == "windows" {
        return;
    }
    containers(spec, at, |container, at| {
        let own = &container["securityContext"]["appArmorProfile"];
        let profile = if own.is_null() { &spec["securityContext"]["appArmorProfile"] } else { own };
        if let Some((_, annotation)) = of_container(annotations, APP_ARMOR, container) {
            let at = at.field("securityContext");
            same(annotation.str(), profile, "apparmor", &at.field("appArmorProfile"), errors);
        }
    });
}

fn same(annotation: &str, profile: &Value, what: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    let kind = match profile["type"].str() {
        "Unconfined" => annotation == "unconfined",
        "RuntimeDefault" => {
            annotation == "runtime/default" || what == "seccomp" && annotation == "docker/default"
        }
        "Localhost" => annotation.starts_with("localhost/"),
        _ => true,
    };
    if !kind {
        at.field("type").forbidden(errors, &format!("{what} type in annotation and field must match"));
    } else if profile["type"] == "Localhost"
        && annotation.strip_prefix("localhost/") != profile["localhostProfile"].as_str()
    {
        let detail = format!("{what} profile in annotation and field must match");
        at.field("localhostProfile").forbidden(errors, &detail);
    }
}

/// Checks that annotations that can only be set on create are unchanged.
pub fn validate_update(new: &Value, old: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let fixed = |key: &str| key == MIRROR || key.starts_with(APP_ARMOR);
    for (key, _) in old.entries().filter(|(key, text)| fixed(key.as_str()) && new[key.as_str()] != **text) {
        let what = if key.as_str() == MIRROR { "mirror pod annotation" } else { "AppArmor annotations" };
        at.key(key.as_str()).forbidden(errors, &format!("may not remove or update {what}"));
    }
    for (key, _) in new.entries().filter(|(key, _)| fixed(key.as_str()) && old.get(key.as_str()).is_none()) {
        let what = if key.as_str() == MIRROR { "mirror pod annotation" } else { "AppArmor annotations" };
        at.key(key.as_str()).forbidden(errors, &format!("may not add {what}"));
    }
}

/// Converts an AppArmor annotation to a profile.
fn app_armor_field(annotation: &str) -> Option<Value> {
    match annotation {
        "unconfined" => Some(value!({"type": "Unconfined"})),
        "runtime/default" => Some(value!({"type": "RuntimeDefault"})),
        _ => {
            let path = annotation.strip_prefix("localhost/").filter(|path| !path.is_empty())?;
            Some(value!({"type": "Localhost", "localhostProfile": path}))
        }
    }
}

/// Synchronizes the AppArmor annotations and fields of a new pod.
///
/// Upstream: `applyAppArmorVersionSkew` of the pod's strategy.
pub fn spread_app_armor(pod: &mut Value) {
    if pod["spec"]["os"]["name"] == "windows" {
        return;
    }
    let whole = pod["spec"]["securityContext"]["appArmorProfile"].clone();
    let annotations = pod["metadata"]["annotations"].clone();
    let has_annotation = annotations.entries().any(|(key, _)| key.as_str().starts_with(APP_ARMOR));
    if !has_annotation {
        return;
    }
    for list in VISITED {
        each(pod, &["spec", list], |container| {
            let key = format!("{APP_ARMOR}{}", container["name"].str());
            let own = &container["securityContext"]["appArmorProfile"];
            let Some(annotation) = annotations.get(&key).filter(|_| own.is_null()) else { return };
            if let Some(profile) = app_armor_field(annotation.str()).filter(|profile| *profile != whole) {
                container.set(&["securityContext", "appArmorProfile"], profile);
            }
        });
    }
}

/// Warns about AppArmor profiles set only by annotation. The pod's fields are already synchronized.
pub fn warn_app_armor(new: &Value, warnings: &mut Vec<String>) {
    let annotations = &new["metadata"]["annotations"];
    let spec = &new["spec"];
    if annotations.is_empty() {
        return;
    }
    for container in VISITED.iter().flat_map(|list| spec[*list].items()) {
        let Some((key, annotation)) = of_container(annotations, APP_ARMOR, container) else { continue };
        let own = &container["securityContext"]["appArmorProfile"];
        let meant = app_armor_field(annotation.str());
        if own.is_null() && meant.is_none() || meant.is_some_and(|profile| profile == *own) {
            warnings.push(format!(
                "metadata.annotations[{key}]: deprecated since v1.30; use the \"appArmorProfile\" field instead"
            ));
        }
    }
}
