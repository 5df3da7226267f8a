//! The ConfigMaps and Secrets that a pod needs in order to start.

use std::collections::BTreeSet;

use object::{ObjectExt, Value};
use report::{Evidence, ObjectRef, Outcome};
use view::{Lookup, PodSpec, Reference, ReferenceKind};

use super::START_GRACE;
use super::symptom::Symptom;
use crate::codes;
use crate::container;
use crate::context::CheckContext;
use crate::format::{kubectl, quoted_names};

/// Checks a pod's references. A new pod gets a grace period, because the object may be applied just after it.
pub(super) fn judge<'a>(
    context: &mut CheckContext<'a>,
    pod: &'a Value,
    owner: &ObjectRef,
) -> Vec<Symptom<'a>> {
    if context.age(pod).is_within(context.duration(&START_GRACE)) {
        return Vec::new();
    }
    let mut symptoms: Vec<Symptom<'a>> = Vec::new();
    for reference in references(pod) {
        let consequence =
            || format!("could not check the ConfigMaps and Secrets that Pod {} uses", pod.full_name());
        let absent =
            match context.get(reference.kind.resource(), pod.namespace(), reference.name, consequence) {
                Lookup::Unknown => continue,
                Lookup::Found(object) if view::is_metadata_only(object) => continue,
                Lookup::Absent => Vec::new(),
                Lookup::Found(object) => match absent_keys(object, &reference.keys()) {
                    keys if keys.is_empty() => continue,
                    keys => keys,
                },
            };
        let symptom = symptom(pod, owner, &reference, &absent);
        if !symptoms.iter().any(|known| known.subject == symptom.subject) {
            symptoms.push(symptom);
        }
    }
    symptoms
}

/// Returns the names of the ConfigMaps in which a pod needs certain keys. To check those, their data must be read.
pub fn config_maps_used_by_key(pod: &Value) -> Vec<&str> {
    let by_key = references(pod)
        .filter(|reference| reference.kind == ReferenceKind::ConfigMap && !reference.keys().is_empty());
    by_key.map(|reference| reference.name).collect()
}

/// Returns the resource and the name of each ConfigMap and Secret that a pod needs.
pub(crate) fn required_objects(pod: &Value) -> BTreeSet<(&'static str, &str)> {
    references(pod).map(|reference| (reference.kind.resource(), reference.name)).collect()
}

fn absent_keys<'k>(object: &Value, keys: &[&'k str]) -> Vec<&'k str> {
    let holds = |key: &&&str| {
        ["data", "binaryData", "stringData"].iter().any(|field| object[*field].get(key).is_some())
    };
    keys.iter().filter(|key| !holds(key)).copied().collect()
}

/// Creates the symptom of a missing object or of missing keys.
fn symptom<'a>(
    pod: &'a Value,
    owner: &ObjectRef,
    reference: &Reference<'_>,
    absent_keys: &[&str],
) -> Symptom<'a> {
    let pointer = absent_keys.first().map_or(String::new(), |key| format!("/data/{key}"));
    let object = ObjectRef::new("v1", reference.kind.name(), pod.namespace(), reference.name);
    let is_running = container::containers(pod).iter().all(container::Container::is_running);

    let named = format!("{} {:?}", object.kind, reference.name);
    let title = match (absent_keys, reference.keys().as_slice()) {
        ([], []) => format!("{named} not found"),
        ([], keys) => format!("{named} not found (the pod reads its {})", quoted_names("key", keys)),
        (keys, _) => format!("{} not found in {named}", quoted_names("key", keys)),
    };

    let (detail, why) = if is_running {
        (
            "; the pod is running now, but will fail to start after its next restart",
            "the next restart, drain or rollout stops the pod, possibly long after the change that \
             caused the problem",
        )
    } else {
        ("", "the kubelet cannot create the containers until the object and its keys exist")
    };

    let (create, inspect) = match absent_keys {
        [] => (
            format!("create {named} in the pod's namespace"),
            format!("kubectl -n {} get {}", redact::shell_word(pod.namespace()), reference.kind.resource()),
        ),
        keys => (format!("add {} to {named}", quoted_names("key", keys)), kubectl("describe", &object)),
    };

    let mut symptom = Symptom::new(pod, codes::POD_CONFIG_MISSING, Outcome::Fail, owner, title)
        .detail(detail)
        .subject(format!("{} {}", reference.kind.name(), reference.name))
        .because(why)
        .evidence(Evidence::new(reference.pointer(), reference.name))
        .evidence(Evidence::new(pointer, "absent").expected("present").on(object));
    for container in container::containers(pod) {
        let reason = container.waiting_reason();
        if !reason.is_empty() {
            symptom = symptom.evidence(Evidence::new(container.pointer("state/waiting/reason"), reason));
        }
    }

    symptom.remedy(format!("{create}, or set optional: true on the reference")).remedy(inspect)
}

/// Returns the required ConfigMaps and Secrets. Kubernetes itself creates those of the token volume.
fn references(pod: &Value) -> impl Iterator<Item = Reference<'_>> {
    PodSpec::of_pod(pod)
        .configuration()
        .filter(|reference| !reference.is_optional() && !reference.is_token_volume)
}
