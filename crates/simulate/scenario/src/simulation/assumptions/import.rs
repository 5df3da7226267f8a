//! The claims that rest on an object that the import has changed, left out or added.

use super::{Dependencies, KEEP_WORKING, Subject, nodes};
use crate::InitialState;
use crate::initial_state::{Difference, DifferenceKind};
use object::ObjectExt;
use report::claims::Event;
use rules::harm::runs_continuously;
use std::collections::{BTreeMap, BTreeSet};
use view::WorkloadKind;

/// How a copy differs from its cluster.
pub(super) struct Differences<'a> {
    /// Those of cluster-scoped objects are under the empty name.
    by_namespace: BTreeMap<&'a str, Vec<&'a Difference>>,
    /// The kinds, namespaces and names of the workloads that a real HPA could scale down, unlike its stand-in.
    scalable: BTreeSet<[&'a str; 3]>,
}

impl<'a> Differences<'a> {
    pub(super) fn of(copy: &'a InitialState) -> Self {
        let mut by_namespace: BTreeMap<&str, Vec<&Difference>> = BTreeMap::new();
        for difference in copy.differences() {
            let object = &difference.object;
            let namespace = if object.kind == "Namespace" { &object.name } else { &object.namespace };
            by_namespace.entry(namespace).or_default().push(difference);
        }

        let mut scalable = BTreeSet::new();
        for autoscaler in copy.stored().list("horizontalpodautoscalers.autoscaling", None) {
            let target = &autoscaler["spec"]["scaleTargetRef"];
            if autoscaler["status"]["currentReplicas"].int() > autoscaler["spec"]["minReplicas"].int() {
                scalable.insert([target.kind(), autoscaler.namespace(), target["name"].str()]);
            }
        }
        Self { by_namespace, scalable }
    }

    pub(super) fn mark(&self, subject: &Subject<'_>, found: &mut Dependencies) {
        let Subject { object: own, pods, is_replaced, .. } = *subject;
        if subject.is_drained() && self.scalable.contains(&[&*own.kind, &*own.namespace, &*own.name]) {
            found.assume("no HPA scales down", own.full_name());
        }

        let nearby = ["", &*own.namespace].into_iter().filter_map(|name| self.by_namespace.get(name));
        for Difference { object, kind } in nearby.flatten().copied() {
            match kind {
                DifferenceKind::Restarted => {
                    let is_own = pods.iter().any(|pod| pod.name() == object.name && runs_continuously(pod));
                    if is_own && is_replaced {
                        found.assume("the starting pods become Ready in", own.full_name());
                    }
                }
                DifferenceKind::Enlarged => {
                    if is_replaced && pods.iter().any(|pod| pod.node_name() == object.name) {
                        found.assume(KEEP_WORKING, "Fargate");
                    }
                }
                DifferenceKind::Unenforced => {
                    if is_replaced {
                        found.assume(super::admission::ALLOW, "OpenShift SCCs");
                    }
                }
                DifferenceKind::Unexplained(reason) => {
                    // Any other object may matter to every workload that can refer to it.
                    let has_own_claim = WorkloadKind::named(&object.kind)
                        .is_some_and(|kind| !matches!(kind, WorkloadKind::Pod | WorkloadKind::ReplicaSet));
                    let is_own = object.kind == own.kind && object.name == own.name;
                    let is_reached = is_replaced || subject.event != Event::Change;

                    if is_reached && (is_own || !has_own_claim) {
                        let name = if is_own { own.to_string() } else { format!("{} objects", object.kind) };
                        found.doubt(format!("the copy of {name}"), reason, "test this on a staging cluster");
                    }
                }
            }
        }
    }
}

/// Marks the placeholders that the pods use, for objects that the input lacks.
pub(super) fn mark_placeholders(subject: &Subject<'_>, copy: &InitialState, found: &mut Dependencies) {
    for pod in subject.pods {
        for (kind, field) in [("PriorityClass", "priorityClassName"), ("RuntimeClass", "runtimeClassName")] {
            if let Some(name) = pod["spec"][field].as_str().filter(|name| copy.is_assumed(kind, "", name)) {
                found.assume("the cluster has", format!("{kind} {name}"));
            }
        }

        for volume in nodes::volumes(copy.stored(), pod) {
            if copy.is_assumed("PersistentVolume", "", volume.name())
                || copy.is_assumed("StorageClass", "", volume["spec"]["storageClassName"].str())
            {
                found.doubt(
                    format!("the volumes of {}", subject.object),
                    "the input does not show on which nodes they can be used",
                    "include PVCs, PVs and StorageClasses in the input",
                );
            }
        }
    }
}
