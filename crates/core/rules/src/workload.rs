//! The workload that owns a pod, and whether it desires pods.

use object::{ObjectExt, Value};
use report::ObjectRef;
use view::View;

/// Returns a pod's top-level owner, or the pod itself.
///
/// The names of static and generated pods are returned without the part that changes when they are recreated.
pub fn of_pod(view: &View, pod: &Value) -> ObjectRef {
    let namespace = pod.namespace();
    let Some(owner) = pod.controller_of() else {
        let generated = pod["metadata"]["generateName"].str().trim_end_matches('-');
        let name = if generated.is_empty() { pod.name() } else { generated };
        return ObjectRef::new("v1", "Pod", namespace, name);
    };
    let named =
        |api_version: &str, kind: &str, name: &str| ObjectRef::new(api_version, kind, namespace, name);
    match owner.kind {
        "Node" => {
            let suffix = format!("-{}", owner.name);
            named("v1", "Pod", pod.name().strip_suffix(&suffix).unwrap_or(pod.name()))
        }
        "ReplicaSet" => match view.get("replicasets.apps", namespace, owner.name) {
            Some(set) => top(set).unwrap_or_else(|| named(owner.api_version, owner.kind, owner.name)),
            // Without the ReplicaSet, remove the pod's template hash from its name to get the Deployment's.
            None => match pod.label("pod-template-hash").and_then(|hash| deployment(owner.name, hash)) {
                Some(name) => named("apps/v1", "Deployment", name),
                None => named(owner.api_version, owner.kind, owner.name),
            },
        },
        "Job" => {
            let job = view.get("jobs.batch", namespace, owner.name);
            job.and_then(top).unwrap_or_else(|| named(owner.api_version, owner.kind, owner.name))
        }
        _ => named(owner.api_version, owner.kind, owner.name),
    }
}

/// Returns whether a pod is unfinished and, unless `count_deleting`, not being deleted.
pub fn is_live(pod: &Value, count_deleting: bool) -> bool {
    !pod.is_finished() && (count_deleting || !pod.is_deleting())
}

/// Returns the object of a built-in workload. Another API group may have a kind of the same name.
pub(crate) fn get<'a>(view: &'a View, workload: &ObjectRef) -> Option<&'a Value> {
    let found = view.get(resource_of(&workload.kind)?, &workload.namespace, &workload.name)?;
    (found.api_version() == workload.api_version).then_some(found)
}

/// Returns the controller of a workload.
pub(crate) fn top(object: &Value) -> Option<ObjectRef> {
    let owner = object.controller_of()?;
    Some(ObjectRef::new(owner.api_version, owner.kind, object.namespace(), owner.name))
}

fn deployment<'a>(replica_set: &'a str, hash: &str) -> Option<&'a str> {
    replica_set.strip_suffix(hash)?.strip_suffix('-')
}

/// Whether a workload currently desires pods.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DesiredState {
    Pods,
    /// It is scaled to zero.
    Nothing,
    /// It is a DaemonSet that matches no node.
    NoNode,
    Suspended,
    /// It is a finished Job.
    Ended,
    /// It is a CronJob.
    Sometimes,
}

impl DesiredState {
    /// Returns a phrase that follows the workload's name.
    pub(crate) fn words(self) -> &'static str {
        match self {
            Self::Pods => "should have running pods",
            Self::Nothing => "is scaled to zero",
            Self::NoNode => "matches no node",
            Self::Suspended => "is suspended",
            Self::Ended => "has finished",
            Self::Sometimes => "runs on a schedule",
        }
    }
}

/// A pod template and its workload.
#[derive(Clone, Copy)]
pub(crate) struct Template<'a> {
    pub(crate) workload: &'a Value,
    pub(crate) metadata: &'a Value,
    pub(crate) labels: &'a Value,
    pub(crate) spec: &'a Value,
    pub(crate) wants: DesiredState,
}

impl Template<'_> {
    /// Returns the JSON pointer of the template.
    pub(crate) fn pointer(&self) -> &'static str {
        if self.workload.kind() == "CronJob" { "/spec/jobTemplate/spec/template" } else { "/spec/template" }
    }
}

/// Lists the resources with pod templates, followed by the given ones.
macro_rules! with_templates {
    ($($other:expr),* $(,)?) => {
        [
            "cronjobs.batch",
            "daemonsets.apps",
            "deployments.apps",
            "jobs.batch",
            "replicasets.apps",
            "replicationcontrollers",
            "statefulsets.apps",
            $($other),*
        ]
    };
}
pub(crate) use with_templates;

pub(crate) const WITH_TEMPLATES: [&str; 7] = with_templates![];

/// Returns all pod templates, except those of workloads that another workload controls.
pub(crate) fn templates(view: &View) -> impl Iterator<Item = Template<'_>> {
    let of_resource = |resource: &'static str| {
        let is_part = move |workload: &&Value| {
            let owner = workload.controller_of().map(|owner| (resource, owner.kind));
            matches!(owner, Some(("replicasets.apps", "Deployment") | ("jobs.batch", "CronJob")))
        };
        view.list(resource).filter(move |of| !is_part(of)).map(move |of| template(resource, of))
    };
    WITH_TEMPLATES.into_iter().flat_map(of_resource)
}

fn template<'a>(resource: &str, workload: &'a Value) -> Template<'a> {
    let spec = &workload["spec"];
    let (template, wants) = match resource {
        "cronjobs.batch" => {
            let wants =
                if spec["suspend"].bool() { DesiredState::Suspended } else { DesiredState::Sometimes };
            (&spec["jobTemplate"]["spec"]["template"], wants)
        }
        "jobs.batch" => (&spec["template"], job_wants(workload)),
        "daemonsets.apps" => (&spec["template"], daemon_wants(workload)),
        // `replicas` defaults to 1.
        _ if spec["replicas"].as_i64() == Some(0) => (&spec["template"], DesiredState::Nothing),
        _ => (&spec["template"], DesiredState::Pods),
    };
    let metadata = &template["metadata"];
    Template { workload, metadata, labels: &metadata["labels"], spec: &template["spec"], wants }
}

/// Uses the counts in the DaemonSet's status.
fn daemon_wants(set: &Value) -> DesiredState {
    let status = &set["status"];
    let is_counted = status["observedGeneration"].as_i64() == Some(set.generation());
    if is_counted && status["desiredNumberScheduled"].as_i64() == Some(0) {
        DesiredState::NoNode
    } else {
        DesiredState::Pods
    }
}

pub(crate) fn job_wants(job: &Value) -> DesiredState {
    let is_true = |kind| job.is_condition_true(kind);
    if is_true("Complete") || is_true("Failed") {
        DesiredState::Ended
    } else if job["spec"]["suspend"].bool() {
        DesiredState::Suspended
    } else {
        DesiredState::Pods
    }
}

/// Returns the resource of a workload kind.
pub(crate) fn resource_of(kind: &str) -> Option<&'static str> {
    let is_match = |resource: &&str| {
        let plural = resource.split('.').next().unwrap_or_default();
        plural.strip_suffix('s').is_some_and(|singular| singular.eq_ignore_ascii_case(kind))
    };
    WITH_TEMPLATES.into_iter().find(is_match)
}
