//! How far the selected workloads have rolled out.

use super::jobs::is_retrying;
use crate::stages::Cluster;
use object::{ObjectExt, Value};
use report::ObjectRef;
use std::collections::{BTreeMap, BTreeSet};
use view::{RolloutStatus, View, Workload, WorkloadKind};

pub(super) const RESOURCES: [&str; 6] =
    ["deployments.apps", "statefulsets.apps", "daemonsets.apps", "replicasets.apps", "jobs.batch", "pods"];

/// The annotations of hooks, which may be other gates that wait for this one.
const HOOKS: [&str; 2] = ["helm.sh/hook", "argocd.argoproj.io/hook"];

/// One uninterrupted period in which a pod is Ready.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ReadyPeriod {
    pub uid: String,
    pub since: String,
    pub restarts: i64,
}

#[derive(Default)]
pub(super) struct Rollouts {
    /// What has not rolled out, one sentence each.
    pub pending: Vec<String>,
    pub ready: BTreeSet<ReadyPeriod>,
    /// The number of pods that have their workload's current template.
    pub updated: usize,
    /// Those pods with their restarts, and the workloads whose status is current.
    pub current: BTreeMap<ObjectRef, i64>,
    /// The Jobs with a container that is restarted after a crash.
    pub retrying_jobs: BTreeSet<ObjectRef>,
    pub unfinished_jobs: BTreeSet<ObjectRef>,
    pub failed_jobs: BTreeSet<ObjectRef>,
}

impl Rollouts {
    pub(super) fn of(cluster: &Cluster<'_>) -> Self {
        let view = &cluster.loaded.view;
        let is_named = !cluster.pipeline.options.selection.objects.is_empty();
        let mut rollouts = Self::default();

        let host = std::env::var("HOSTNAME").unwrap_or_default();
        let is_own = |pod: &Value| crate::check::own_pod::hostname_of(pod.name()) == host;

        let mut owners = BTreeSet::new();
        let mut ignored = BTreeSet::new();
        for pod in view.list("pods").filter(|pod| cluster.scope.has_object(pod)) {
            let owner = rules::workload_of(view, pod);
            let is_placeholder = !is_named && pod.node_name().is_empty() && pod["spec"]["priority"].int() < 0;

            if is_placeholder || is_own(pod) && runs_once(pod) {
                ignored.extend([owner, ObjectRef::of(pod)]);
            } else if !pod.is_deleting() {
                rollouts.add_pod(view, pod, &owner);
                owners.insert(owner);
            }
        }

        let mut has_workloads = false;
        for workload in
            RESOURCES.into_iter().flat_map(|resource| view.list(resource)).filter_map(Workload::of)
        {
            let object = workload.object;
            let name = ObjectRef::of(object);

            // A Service selects pods, whose workloads must roll out too.
            let is_selected = cluster.scope.has_object(object) || owners.contains(&name);
            let is_hook = runs_once(object) && HOOKS.iter().any(|key| object.annotation(key).is_some());
            if !is_selected
                || ignored.contains(&name)
                || is_hook && !is_named
                || is_covered_by_owner(workload, is_named)
            {
                continue;
            }

            has_workloads = true;
            rollouts.pending.extend(waits_for(workload, is_named).map(|reason| format!("{name}: {reason}")));
            if workload.kind == WorkloadKind::Job {
                rollouts.add_job(object);
            }
            if workload.kind != WorkloadKind::Pod && workload.is_observed() {
                rollouts.current.insert(name, 0);
            }
        }

        has_workloads |= view.list("cronjobs.batch").any(|cron_job| cluster.scope.has_object(cron_job));
        if !has_workloads && !is_named {
            rollouts.pending.push("the selection has no workloads".to_owned());
        }

        let unread = RESOURCES.into_iter().filter_map(|resource| view.listed(resource).err());
        rollouts.pending.extend(unread.map(ToString::to_string));
        rollouts
    }

    fn add_job(&mut self, job: &Value) {
        if job.is_condition_true("Failed") {
            self.failed_jobs.insert(ObjectRef::of(job));
        } else if !job.is_condition_true("Complete") {
            self.unfinished_jobs.insert(ObjectRef::of(job));
        }
    }

    fn add_pod(&mut self, view: &View, pod: &Value, owner: &ObjectRef) {
        let status = &pod["status"];
        let containers =
            status["initContainerStatuses"].items().iter().chain(status["containerStatuses"].items());
        let restarts =
            containers.map(|container| container["restartCount"].int()).fold(0, i64::saturating_add);

        if pod.is_ready() && !runs_once(pod) {
            let since = pod.condition("Ready")["lastTransitionTime"].str().to_owned();
            self.ready.insert(ReadyPeriod { uid: pod.uid().to_owned(), since, restarts });
        }
        if is_retrying(pod) {
            self.retrying_jobs.insert(owner.clone());
        }
        if is_current(view, pod, owner) {
            self.updated += usize::from(!runs_once(pod) && !pod.is_finished());
            self.current.insert(ObjectRef::of(pod), restarts);
        }
    }
}

fn runs_once(object: &Value) -> bool {
    object.kind() == "Job" || matches!(object["spec"]["restartPolicy"].str(), "Never" | "OnFailure")
}

/// Returns whether the status of another workload stands for this one. The runs of a CronJob are no part of a release.
fn is_covered_by_owner(workload: Workload<'_>, is_named: bool) -> bool {
    match workload.kind {
        WorkloadKind::Pod => workload.object.controller_of().is_some_and(|owner| {
            WorkloadKind::of(owner.api_version, owner.kind)
                .is_some_and(|kind| RESOURCES.contains(&kind.resource()))
        }),
        WorkloadKind::Job if is_named => false,
        _ => workload.is_part_of_another(),
    }
}

/// Says what a workload still waits for. The checks judge how a Job or a pod has ended.
fn waits_for(workload: Workload<'_>, is_named: bool) -> Option<String> {
    let object = workload.object;
    if object.is_deleting() {
        return (is_named && workload.kind != WorkloadKind::Pod).then(|| "it is being deleted".to_owned());
    }

    match workload.kind {
        WorkloadKind::Job => {
            let has_ended = object.is_condition_true("Complete") || object.is_condition_true("Failed");
            let is_idle = !is_named && object["spec"]["suspend"].bool();
            (!has_ended && !is_idle).then(|| "it has not finished".to_owned())
        }
        WorkloadKind::Pod => {
            (!object.is_ready() && !object.is_finished()).then(|| "it is not Ready".to_owned())
        }
        _ if !is_named && workload.is_updated_manually() && workload.is_observed() && workload.is_ready() => {
            None
        }
        _ => match workload.rollout_status() {
            RolloutStatus::Complete => None,
            status if workload.is_updated_manually() => {
                Some(format!("{status}, and it is paused or has the strategy OnDelete"))
            }
            status => Some(status.to_string()),
        },
    }
}

/// Returns whether a pod has its workload's current template. A release may be the fix for the other pods.
fn is_current(view: &View, pod: &Value, owner: &ObjectRef) -> bool {
    const REVISION: &str = "deployment.kubernetes.io/revision";

    // Nothing is known about the revisions of a custom resource.
    let Some(kind) = WorkloadKind::of(&owner.api_version, &owner.kind) else { return false };
    let workload = view.get(kind.resource(), &owner.namespace, &owner.name).and_then(Workload::of);
    let Some(workload) = workload.filter(|workload| workload.is_observed()) else {
        return false;
    };

    match kind {
        WorkloadKind::Deployment => {
            let set =
                pod.controller_of().and_then(|set| view.get("replicasets.apps", pod.namespace(), set.name));
            set.is_some_and(|set| set.annotation(REVISION) == workload.revision())
        }
        WorkloadKind::StatefulSet => pod.label("controller-revision-hash") == workload.revision(),
        WorkloadKind::DaemonSet => pod.label("pod-template-generation") == workload.revision(),
        WorkloadKind::CronJob => false,
        _ => true,
    }
}
