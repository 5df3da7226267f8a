//! The revisions of a workload: the ReplicaSets of a Deployment, and the ControllerRevisions of the others.

use object::{ObjectExt, OrderBy, Time, Value};
use view::View;

use crate::age::created_at;

const NUMBER: &str = "deployment.kubernetes.io/revision";

#[derive(Clone, Copy)]
pub(super) struct Revision<'a> {
    pub(super) object: &'a Value,
    pub(super) number: i64,
    pub(super) template: &'a Value,
}

impl<'a> Revision<'a> {
    fn of(object: &'a Value) -> Option<Self> {
        let (number, template) = match object.kind() {
            "ReplicaSet" => (object.annotation(NUMBER)?.parse().ok()?, &object["spec"]["template"]),
            "ControllerRevision" => (object["revision"].as_i64()?, &object["data"]["spec"]["template"]),
            _ => return None,
        };
        Some(Self { object, number, template }).filter(|_| !template.is_null())
    }

    pub(super) fn created(&self) -> Option<Time> {
        created_at(self.object)
    }

    pub(super) fn has(&self, pod: &Value) -> bool {
        let name = self.object.name();

        // The label of a DaemonSet's pod has only the hash at the end of the name.
        match pod.label("controller-revision-hash") {
            Some(hash) => name == hash || name.strip_suffix(hash).is_some_and(|rest| rest.ends_with('-')),
            None => pod.controller_of().is_some_and(|owner| owner.name == name),
        }
    }
}

/// Returns the revisions of a workload, the newest first.
pub(super) fn of<'a>(view: &'a View, workload: &'a Value) -> Vec<Revision<'a>> {
    let resource =
        if workload.kind() == "Deployment" { "replicasets.apps" } else { "controllerrevisions.apps" };
    let is_owned = |object: &&Value| {
        object
            .controller_of()
            .is_some_and(|owner| owner.kind == workload.kind() && owner.name == workload.name())
    };

    // The UID finds them without a scan, but objects in files may have none.
    let mut candidates: Vec<&Value> = view.owned_by(workload.uid()).map(|(_, object)| object).collect();
    if candidates.is_empty() {
        candidates = view.list_in(resource, workload.namespace()).collect();
    }

    let mut revisions: Vec<Revision<'a>> =
        candidates.into_iter().filter(is_owned).filter_map(Revision::of).collect();
    revisions.order_by_key(|revision| std::cmp::Reverse(revision.number));
    revisions
}

/// Returns the template from which a pod was created.
pub(super) fn template_of<'a>(view: &'a View, pod: &Value) -> Option<&'a Value> {
    let owner = pod.controller_of()?;
    let controller = view.get(crate::workload::resource_of(owner.kind)?, pod.namespace(), owner.name)?;
    let current = &controller["spec"]["template"];

    match owner.kind {
        // The template of any other ReplicaSet can change without an effect on its pods.
        "ReplicaSet" => controller.controller_of().map(|_| current),
        "Job" => Some(current),
        _ if pod.label("controller-revision-hash") == Some(controller["status"]["updateRevision"].str()) => {
            Some(current)
        }
        _ => of(view, controller).iter().find(|revision| revision.has(pod)).map(|revision| revision.template),
    }
}
