//! Whether the software that reacts to an object without pods has run in the simulation. For a kind that is not listed, it has not.
//!
//! An edit of a listed kind has a condition, unless it reaches nothing that exists or all that it reaches has run.

use super::edits::{Edit, changed_fields, changed_metadata};
use super::later_effects::Cluster;
use super::templates::new_settings;
use object::{ObjectExt, Selector, Value};
use report::ObjectRef;
use report::claims::Assumption;
use std::collections::BTreeSet;
use view::{PodSpec, View};

pub(super) enum Reaction {
    /// It has run, apart from what these assumptions say.
    Simulated(Vec<Assumption>),
    /// These workloads read the object, and their programs do not run.
    ReadBy(BTreeSet<ObjectRef>),
    /// It has not run, for this reason.
    Unknown(&'static str),
}

pub(super) fn not_needed(object: &ObjectRef) -> Assumption {
    Assumption::new("nothing else needs", object.to_string())
}

pub(super) fn of(edit: &Edit<'_>, cluster: Cluster<'_>) -> Reaction {
    let after = cluster.after;
    let Edit { name, old, new, .. } = edit;
    let mut fields: BTreeSet<&str> = changed_metadata(old, new);
    if !edit.changes_content() && fields.is_empty() {
        return Reaction::Simulated(Vec::new());
    }

    match (schema::split_api_version(&name.api_version).0, name.kind.as_str()) {
        // The simulated drains are all that a budget acts on.
        ("policy", "PodDisruptionBudget") => {}

        (
            "",
            "LimitRange"
            | "Namespace"
            | "ResourceQuota"
            | "Service"
            | "ServiceAccount"
            | "PersistentVolume"
            | "PersistentVolumeClaim",
        )
        | (
            "admissionregistration.k8s.io",
            "ValidatingAdmissionPolicy" | "ValidatingAdmissionPolicyBinding",
        )
        | ("apiextensions.k8s.io" | "rbac.authorization.k8s.io", _)
        | ("autoscaling", "HorizontalPodAutoscaler")
        | ("scheduling.k8s.io", "PriorityClass")
        | ("storage.k8s.io", "StorageClass") => {
            fields.extend(changed_fields(old, new, &["apiVersion", "kind", "metadata", "spec", "status"]));
            fields.extend(changed_fields(&old["spec"], &new["spec"], &[]));
        }

        ("", "ConfigMap" | "Secret") if new.is_null() || !edit.changes_content() => {}
        ("", "ConfigMap" | "Secret") => {
            let readers = readers(name, after);

            // A chart sends all its Secrets each time, so that alone is no sign of a change.
            if !readers.is_empty() || name.kind == "Secret" && edit.is_update() {
                return Reaction::ReadBy(readers);
            } else if edit.is_update() {
                return Reaction::Unknown("no pod refers to it, so it is unknown which program reads it");
            }
        }

        ("networking.k8s.io", "NetworkPolicy") => {
            if selects_pods(old, after) || selects_pods(new, after) {
                return Reaction::Unknown(
                    "it applies to pods, and only the calls in their configuration were checked",
                );
            }
        }
        _ => return Reaction::Unknown("the software that acts on it does not run in the simulation"),
    }

    let assumption = if new.is_null() {
        Some(not_needed(name))
    } else if edit.is_update() {
        new_settings(name, &fields)
    } else if reaches_nothing(new, cluster) {
        None
    } else {
        Some(Assumption::new("your workloads work with the new", name.to_string()))
    };
    Reaction::Simulated(Vec::from_iter(assumption))
}

/// Returns whether a created object leaves all that exists alone, apart from what the simulation shows.
fn reaches_nothing(object: &Value, cluster: Cluster<'_>) -> bool {
    match object.kind() {
        // These only grant something, act on what names them, or have been tested against the pods that they select.
        "ClusterRole"
        | "ClusterRoleBinding"
        | "CustomResourceDefinition"
        | "Namespace"
        | "PersistentVolumeClaim"
        | "PodDisruptionBudget"
        | "PriorityClass"
        | "Role"
        | "RoleBinding" => true,
        "Service" => object["spec"]["externalIPs"].is_empty(),
        "ServiceAccount" if object.name() != "default" => true,
        _ => {
            !object.namespace().is_empty() && cluster.existing_workloads(Some(object.namespace())).is_empty()
        }
    }
}

/// Returns the workloads whose pods refer to a ConfigMap or Secret.
fn readers(name: &ObjectRef, view: &View) -> BTreeSet<ObjectRef> {
    let reads = |object: &&Value| {
        let references = PodSpec::of(object).map(|spec| spec.references()).unwrap_or_default();
        references.iter().any(|reference| reference.kind.name() == name.kind && reference.name == name.name)
    };

    let pods = view.list_in("pods", &name.namespace).filter(reads);
    let cron_jobs = view.snapshot().list("cronjobs.batch", Some(&name.namespace)).filter(reads);
    pods.map(|pod| rules::workload_of(view, pod)).chain(cron_jobs.map(ObjectRef::of)).collect()
}

fn selects_pods(policy: &Value, view: &View) -> bool {
    // A NetworkPolicy without a selector applies to its whole namespace.
    let selector = &policy["spec"]["podSelector"];
    match Selector::from_label_selector(selector) {
        _ if policy.is_null() => false,
        Ok(parsed) if !selector.is_null() => view.pods_matching(policy.namespace(), &parsed).next().is_some(),
        _ => view.list_in("pods", policy.namespace()).next().is_some(),
    }
}
