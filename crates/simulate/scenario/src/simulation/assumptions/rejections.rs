//! The claims that rest on a controller whose writes admission has rejected.

use super::admission::Admission;
use super::{Dependencies, Subject, nodes};
use crate::InitialState;
use controlplane::RejectedWrite;
use object::{ObjectExt, Value};
use report::claims::Event;
use report::{Gap, GapKind, ObjectRef};
use std::collections::BTreeMap;
use view::View;
use view::placement::claim_names;

const REMEDY: &str =
    "let the controllers of Kubernetes write this resource, or start the webhook if it is down";

pub(super) struct Rejections<'a> {
    after: &'a View,
    /// The gaps, by the objects that the writes were for.
    gaps: BTreeMap<ObjectRef, Vec<Gap>>,
    /// One gap for each resource, since a policy usually rejects the writes of many objects.
    by_resource: BTreeMap<String, Gap>,
}

impl<'a> Rejections<'a> {
    pub(super) fn of([old, new]: [&InitialState; 2], after: &'a View, admission: &Admission<'_>) -> Self {
        let mut found = Self { after, gaps: BTreeMap::new(), by_resource: BTreeMap::new() };

        for write in new.rejected_writes().since(old.rejected_writes()) {
            // A write that failed while a webhook restarted is not retried if it is no longer needed.
            if !matters(write, after) || write.is_server_error && !admission.lacks_backend(write) {
                continue;
            }

            let resource = format!("{}/{}", write.resource.resource, write.subresource);
            let subject = format!("the controllers' writes to {}", resource.trim_end_matches('/'));
            let gap = found.by_resource.entry(resource).or_insert_with(|| {
                let reason = format!("admission rejects them, as in: {}", write.message);
                Gap::new(GapKind::NotVerified, subject, reason).remedy(REMEDY)
            });

            let object = &write.object;
            let owner = object.controller_of().map(|owner| key(owner.kind, object.namespace(), owner.name));
            for target in owner.into_iter().chain([target_of(object)]) {
                found.gaps.entry(target).or_default().push(gap.clone());
            }
        }
        found
    }

    pub(super) fn mark(&self, subject: &Subject<'_>, found: &mut Dependencies) {
        if self.gaps.is_empty() {
            return;
        }
        let object = subject.object;

        let mut needed = vec![key(&object.kind, &object.namespace, &object.name)];
        // A workload that keeps enough pods in a loss still needs the others to leave its endpoints.
        if subject.is_replaced || subject.event == Event::Loss {
            needed.extend(subject.pods.iter().flat_map(|pod| self.needed_by(pod)));
        }
        found.gaps.extend(needed.iter().filter_map(|it| self.gaps.get(it)).flatten().cloned());
    }

    /// Returns the objects that controllers keep up to date for a pod.
    fn needed_by(&self, pod: &Value) -> Vec<ObjectRef> {
        let namespace = pod.namespace();

        let mut objects = vec![pod];
        objects.extend(self.after.services_selecting(namespace, pod.labels()));
        objects.extend(self.after.budgets_selecting(namespace, pod.labels()));
        objects.extend(nodes::volumes(self.after.snapshot(), pod));

        let mut needed = vec![key("Namespace", "", namespace), key("Node", "", pod.node_name())];
        needed.extend(objects.into_iter().map(target_of));
        needed.extend(pod.controller_of().map(|owner| key(owner.kind, namespace, owner.name)));
        needed.extend(claim_names(pod).iter().map(|name| key("PersistentVolumeClaim", namespace, name)));
        needed
    }
}

/// A missing pod is evidence by itself, and nothing depends on an Event or on a namespace that is being deleted.
fn matters(write: &RejectedWrite, after: &View) -> bool {
    let object = &write.object;
    let creates_pod = write.operation == "CREATE" && object.kind() == "Pod";
    let namespace = after.snapshot().get("namespaces", "", object.namespace());
    let stays = object.namespace().is_empty() || namespace.is_some_and(|it| !it.is_deleting());

    stays && !creates_pod && object.kind() != "Event"
}

/// Returns the object on whose behalf a controller writes this one.
fn target_of(object: &Value) -> ObjectRef {
    let namespace = object.namespace();
    let spec = &object["spec"];

    match object.kind() {
        "Binding" => key("Pod", namespace, object.name()),
        "Endpoints" => key("Service", namespace, object.name()),
        "HorizontalPodAutoscaler" => {
            key(spec["scaleTargetRef"].kind(), namespace, spec["scaleTargetRef"]["name"].str())
        }
        "ResourceQuota" | "Scale" | "ServiceAccount" => key("Namespace", "", namespace),
        "VolumeAttachment" => key("PersistentVolume", "", spec["source"]["persistentVolumeName"].str()),
        kind => key(kind, namespace, object.name()),
    }
}

fn key(kind: &str, namespace: &str, name: &str) -> ObjectRef {
    ObjectRef::new("", kind, namespace, name)
}
