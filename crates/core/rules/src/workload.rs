//! The workload that owns a pod, and whether it desires pods.

use object::{ObjectExt, Value};
use report::ObjectRef;
use view::{Replicas, View, Workload, WorkloadKind, WorkloadRef};

/// Returns the workload of a pod as findings name it; see [`WorkloadRef::of_pod`].
pub fn of_pod(view: &View, pod: &Value) -> ObjectRef {
    object_ref(WorkloadRef::of_pod(view, pod))
}

fn object_ref(workload: WorkloadRef<'_>) -> ObjectRef {
    ObjectRef::new(workload.api_version, workload.kind, workload.namespace, workload.name)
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
    WorkloadRef::controller_of(object).map(object_ref)
}

/// The resources that scale workloads.
pub(crate) const AUTOSCALERS: [&str; 2] = ["horizontalpodautoscalers.autoscaling", "scaledobjects.keda.sh"];

pub(crate) fn autoscaler(view: &View, workload: &Value) -> Option<ObjectRef> {
    let mut all = AUTOSCALERS.iter().flat_map(|resource| view.list_in(*resource, workload.namespace()));

    all.find(|autoscaler| scale_target(autoscaler) == (workload.kind(), workload.name())).map(ObjectRef::of)
}

/// Returns the kind and the name of what an autoscaler scales. The kind is optional in a ScaledObject.
pub(crate) fn scale_target(autoscaler: &Value) -> (&str, &str) {
    let target = &autoscaler["spec"]["scaleTargetRef"];
    (target["kind"].as_str().unwrap_or("Deployment"), target["name"].str())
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
        view::PodTemplate::in_spec(&self.workload["spec"]).pointer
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

/// Returns whether a view has everything in a namespace that a pod selector could match.
pub fn has_all_pods_and_templates(view: &View, namespace: &str) -> bool {
    ["pods"].iter().chain(&WITH_TEMPLATES).all(|resource| view.readable_in(*resource, namespace).is_ok())
}

/// Returns all pod templates, except those of workloads that another workload controls.
pub(crate) fn templates(view: &View) -> impl Iterator<Item = Template<'_>> {
    let workloads =
        WITH_TEMPLATES.into_iter().flat_map(|resource| view.list(resource)).filter_map(Workload::of);
    workloads.filter(|workload| !workload.is_part_of_another()).map(template)
}

fn template(workload: Workload<'_>) -> Template<'_> {
    let object = workload.object;
    let wants = match workload.kind {
        WorkloadKind::CronJob if object["spec"]["suspend"].bool() => DesiredState::Suspended,
        WorkloadKind::CronJob => DesiredState::Sometimes,
        WorkloadKind::Job => job_wants(object),
        WorkloadKind::DaemonSet => daemon_wants(object),
        _ if workload.replicas().desired == 0 => DesiredState::Nothing,
        _ => DesiredState::Pods,
    };

    let template = workload.template();
    let metadata = &template.value["metadata"];
    Template { workload: object, metadata, labels: template.labels(), spec: template.spec().value, wants }
}

/// Uses the counts in the DaemonSet's status.
fn daemon_wants(set: &Value) -> DesiredState {
    let status = &set["status"];
    let is_counted = status["observedGeneration"].as_i64() == Some(set.generation());
    if is_counted && Replicas::of(set).desired == 0 { DesiredState::NoNode } else { DesiredState::Pods }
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
    WorkloadKind::named(kind).filter(|kind| *kind != WorkloadKind::Pod).map(WorkloadKind::resource)
}
