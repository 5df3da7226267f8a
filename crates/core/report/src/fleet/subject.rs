//! When findings of different clusters are the same problem.

use crate::{Code, Finding, ObjectRef};
use std::collections::BTreeSet;

/// The kinds whose names are chosen by the infrastructure, and so differ between clusters.
const INFRASTRUCTURE: [&str; 7] = [
    "Node",
    "NodeClaim",
    "Machine",
    "CSINode",
    "PersistentVolume",
    "VolumeAttachment",
    "CertificateSigningRequest",
];

/// The kinds that controllers name after their owner, with a suffix.
const GENERATED: [&str; 4] = ["Pod", "ReplicaSet", "Job", "EndpointSlice"];

/// The characters of a generated suffix (`alphanums` in apimachinery's `pkg/util/rand`).
const SUFFIX_CHARACTERS: &str = "bcdfghjklmnpqrstvwxz2456789";

/// The static pods of the control plane, to whose names the kubelet appends that of its node.
const STATIC_PODS: [&str; 5] =
    ["etcd-", "kube-apiserver-", "kube-controller-manager-", "kube-scheduler-", "kube-proxy-"];

/// Returns whether another cluster with the same manifests has an object of this name.
pub(super) fn has_stable_name(object: &ObjectRef) -> bool {
    !INFRASTRUCTURE.contains(&object.kind.as_str()) && !GENERATED.contains(&object.kind.as_str())
}

/// Returns the subject without the names that differ between clusters. One finding with a `collective` code covers
/// several unrelated objects.
pub(super) fn across_clusters(finding: &Finding, collective: &[Code]) -> String {
    let subject = if finding.follows_from_version() { "version" } else { finding.subject.as_str() };
    let mut words: Vec<String> = subject.split([' ', '/']).map(str::to_owned).collect();

    let of_evidence = finding.evidence.iter().filter_map(|evidence| evidence.object.as_ref());
    let objects =
        [&finding.object].into_iter().chain(&finding.owner).chain(&finding.affected).chain(of_evidence);
    for object in objects.filter(|object| !has_stable_name(object)) {
        // A workload or a namespace may have the name of a node.
        if subject.contains(&object.kind)
            || !has_stable_name(finding.owner.as_ref().unwrap_or(&finding.object))
        {
            for word in words.iter_mut().filter(|word| **word == object.name) {
                *word = stable_part(object, finding);
            }
        }
    }

    // A subject may not say what breaks, and the heading must be true of every cluster that it counts.
    let heading = finding.shown_object();
    let mut harmed: BTreeSet<&ObjectRef> = [&finding.object].into_iter().chain(&finding.owner).collect();
    harmed.retain(|object| !finding.follows_from_version() && object.to_string() == heading);
    if collective.iter().any(|code| finding.code == *code) {
        harmed.extend(&finding.affected);
    }
    words.extend(harmed.into_iter().filter(|object| has_stable_name(object)).map(ToString::to_string));

    if !finding.counts() {
        words.push(finding.standing.as_str().to_owned());
    }
    words.join(" ")
}

fn stable_part(object: &ObjectRef, finding: &Finding) -> String {
    if INFRASTRUCTURE.contains(&object.kind.as_str()) {
        return "*".to_owned();
    }
    if let Some(owner) =
        finding.owner.as_ref().filter(|owner| *object == finding.object && has_stable_name(owner))
    {
        return format!("{}-*", owner.name);
    }

    let component = STATIC_PODS.iter().find(|start| object.name.starts_with(**start));
    if let Some(start) = component.filter(|_| object.kind == "Pod" && object.namespace == "kube-system") {
        return format!("{start}*");
    }

    let mut name = object.name.as_str();
    while let Some((start, _)) = name.rsplit_once('-').filter(|(_, suffix)| is_generated(suffix)) {
        name = start;
    }
    if name == object.name { name.to_owned() } else { format!("{name}-*") }
}

/// Recognizes a random suffix, the hash of a pod template, and the scheduled minute of a CronJob's Job.
fn is_generated(suffix: &str) -> bool {
    let is_random =
        matches!(suffix.len(), 5 | 8..=10) && suffix.chars().all(|it| SUFFIX_CHARACTERS.contains(it));
    is_random || suffix.len() == 8 && suffix.bytes().all(|byte| byte.is_ascii_digit())
}
