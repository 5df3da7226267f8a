//! Groups the pods that were made from the same template, so that a rule need not read each of them.

use std::collections::{BTreeMap, BTreeSet};

use object::{ObjectExt, Value};
use report::Finding;
use view::{PodSpec, View};

/// The namespace and the name of a pod.
type PodName<'a> = (&'a str, &'a str);

/// The first pod of each group, with the other pods of the group.
pub(super) struct Replicas<'a>(BTreeMap<PodName<'a>, Vec<PodName<'a>>>);

impl<'a> Replicas<'a> {
    pub(super) fn of(view: &'a View) -> Self {
        let mut first_by_template = BTreeMap::new();
        let mut groups: BTreeMap<PodName<'a>, Vec<PodName<'a>>> = BTreeMap::new();

        for pod in view.list("pods") {
            let name = (pod.namespace(), pod.name());

            // The pods of other owners, such as an operator or a node, may all differ.
            let owner = pod
                .controller_of()
                .filter(|owner| matches!(owner.kind, "DaemonSet" | "Job" | "ReplicaSet" | "StatefulSet"))
                .map_or(("Pod", pod.name()), |owner| (owner.kind, owner.name));

            // The images tell apart the pods into which a webhook has injected different sidecars.
            let images: Vec<&str> =
                PodSpec::of_pod(pod).all_containers().map(|of| of["image"].str()).collect();

            let state = (pod["status"]["phase"].str(), pod.is_deleting());
            let template = (name.0, owner, pod.label("controller-revision-hash"), state, images);
            let first = *first_by_template.entry(template).or_insert(name);

            groups.entry(first).or_default().extend((name != first).then_some(name));
        }

        Self(groups)
    }

    /// Returns false for a pod that an earlier one stands for.
    pub(super) fn is_first(&self, object: &Value) -> bool {
        object.kind() != "Pod" || self.0.contains_key(&(object.namespace(), object.name()))
    }

    /// Returns the pods that the pods of these findings stand for.
    pub(super) fn others(&self, findings: &[Finding]) -> BTreeSet<PodName<'a>> {
        let pods = findings.iter().map(|finding| &finding.object).filter(|object| object.kind == "Pod");
        let reported: BTreeSet<PodName<'_>> =
            pods.map(|pod| (pod.namespace.as_str(), pod.name.as_str())).collect();

        let groups = self.0.iter().filter(|(first, _)| reported.contains(*first));
        groups.flat_map(|(_, others)| others.iter().copied()).collect()
    }
}
