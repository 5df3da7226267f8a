//! Compares a copy with its input, so that the import cannot drop or change an object without a record.

use crate::format::ObjectImporter;
use object::{ObjectExt, Value};
use report::ObjectRef;
use schema::{KubernetesVersion, Schema};
use view::Workload;

/// One way in which an object of a copy is not that of the input.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Difference {
    pub(crate) object: ObjectRef,
    pub(crate) kind: DifferenceKind,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum DifferenceKind {
    /// A pod that was still starting is started again.
    Restarted,
    /// A Fargate node has room for every pod.
    Enlarged,
    /// A namespace has no Pod Security admission, because OpenShift's SCCs do not run.
    Unenforced,
    /// Any other, with a clause that describes it.
    Unexplained(String),
}

/// The fields that the import may change in the objects of one kind.
struct Adaptation {
    kind: &'static str,
    paths: &'static [&'static [&'static str]],
    /// `None` if the change needs no record of its own.
    difference: Option<DifferenceKind>,
}

#[rustfmt::skip]
static ADAPTATIONS: [Adaptation; 10] = [
    // Any valid address behaves like the redacted one.
    Adaptation { kind: "Node", difference: None, paths: &[&["spec", "podCIDR"], &["spec", "podCIDRs"], &["status", "addresses"]] },
    Adaptation { kind: "Service", difference: None, paths: &[&["spec", "clusterIP"], &["spec", "clusterIPs"]] },
    Adaptation { kind: "Pod", difference: None,
        paths: &[&["status", "podIP"], &["status", "podIPs"], &["status", "hostIP"], &["status", "hostIPs"]] },

    // Every webhook marks the claims that it matches, and so does the stand-in for the owner of a PDB's pods.
    Adaptation { kind: "MutatingWebhookConfiguration", difference: None, paths: &[&["webhooks"]] },
    Adaptation { kind: "ValidatingWebhookConfiguration", difference: None, paths: &[&["webhooks"]] },
    Adaptation { kind: "PodDisruptionBudget", difference: None, paths: &[&["spec", "minAvailable"], &["spec", "maxUnavailable"]] },

    // No simulated controller reads a custom resource.
    Adaptation { kind: "CustomResourceDefinition", difference: None, paths: &[&["spec", "conversion", "webhook", "clientConfig"]] },

    Adaptation { kind: "Pod", difference: Some(DifferenceKind::Restarted), paths: &[&["status"]] },
    Adaptation { kind: "Node", difference: Some(DifferenceKind::Enlarged), paths: &[&["status", "allocatable"], &["status", "capacity"]] },
    Adaptation { kind: "Namespace", difference: Some(DifferenceKind::Unenforced),
        paths: &[&["metadata", "labels", "pod-security.kubernetes.io/enforce"]] },
];

fn unexplained(object: &Value, text: impl Into<String>) -> Difference {
    Difference { object: ObjectRef::of(object), kind: DifferenceKind::Unexplained(text.into()) }
}

/// Returns what the simulated API server did not store: built-in objects, and fields in the specs of workloads.
pub(super) fn of_storage(importer: &ObjectImporter, given: &[Value], rejected: &[Value]) -> Vec<Difference> {
    let resources = Schema::for_version(KubernetesVersion::LATEST).resources();
    let mut differences = Vec::new();

    // These two kinds only record what has happened.
    for object in rejected.iter().filter(|object| !matches!(object.kind(), "ComponentStatus" | "Event")) {
        let (group, _) = schema::split_api_version(object.api_version());
        if resources.iter().any(|resource| *resource.group == *group) {
            differences.push(unexplained(object, "the simulated API server does not accept it"));
        }
    }

    for Workload { object, .. } in given.iter().filter_map(Workload::of).filter(|it| !it.is_part_of_another())
    {
        // A real API server also drops the unknown fields of a manifest.
        if object.kind() == "Pod" || !apiserver::was_stored(object) {
            continue;
        }
        if let Some(field) = importer.unknown_fields(object).iter().find(|field| field.starts_with("spec.")) {
            differences.push(unexplained(object, format!("the simulated version has no field {field}")));
        }
    }
    differences
}

/// Compares the objects before and after they were adapted, which keeps their order.
pub(super) fn of_adaptation(stored: &[Value], adapted: &[Value]) -> Vec<Difference> {
    let mut adapted = adapted.iter().peekable();
    let mut differences = Vec::new();

    for old in stored {
        match adapted.next_if(|new| new.same(old) || ObjectRef::of(new) == ObjectRef::of(old)) {
            Some(new) if new.same(old) => {}
            Some(new) => compare(old, new, &mut differences),
            None => differences.push(unexplained(old, "the simulated copy leaves it out")),
        }
    }
    differences
}

fn compare(object: &Value, adapted: &Value, differences: &mut Vec<Difference>) {
    let mut old = object.clone();
    let mut new = adapted.clone();

    for adaptation in ADAPTATIONS.iter().filter(|adaptation| adaptation.kind == object.kind()) {
        if let Some(kind) = &adaptation.difference
            && adaptation.paths.iter().any(|path| old.at(path) != new.at(path))
        {
            differences.push(Difference { object: ObjectRef::of(object), kind: kind.clone() });
        }

        for path in adaptation.paths {
            old.set(path, true);
            new.set(path, true);
        }
    }

    if old != new {
        differences.push(unexplained(object, "the simulated copy changes it"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    #[test]
    fn a_change_that_no_adaptation_explains_is_recorded() {
        let pod = |name: &str| value!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}});
        let stored = ["dropped", "same", "address", "changed"].map(pod);
        let adapted = [
            pod("same"),
            pod("address").with(&["status", "podIP"], "198.18.0.2"),
            pod("changed").with(&["spec", "priority"], 1),
        ];

        let found = of_adaptation(&stored, &adapted);
        let names: Vec<&str> = found.iter().map(|difference| difference.object.name.as_str()).collect();
        assert_eq!(names, ["dropped", "changed"]);
    }
}
