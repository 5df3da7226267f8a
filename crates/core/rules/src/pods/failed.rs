//! Failed pods: which failures matter, and which pods are only leftovers.

use std::collections::{BTreeMap, BTreeSet};

use object::{ObjectExt, Time, Value};
use report::{Code, Evidence, ObjectRef, Outcome};

use super::symptom::Symptom;
use super::{ENDED_WINDOW, RESTARTS_FAIL, RESTARTS_WINDOW, condition_evidence, container};
use crate::context::{CheckContext, Lookup};
use crate::format::{cause, plural};
use crate::workload::{self, DesiredState};

/// Controllers that replace a pod that failed.
const REPLACING: [&str; 5] = ["ReplicaSet", "ReplicationController", "StatefulSet", "DaemonSet", "Node"];

/// Failed pods, grouped by owner.
#[derive(Default)]
pub(super) struct FailedPods<'a> {
    of_jobs: BTreeMap<(&'a str, &'a str), Vec<&'a Value>>,
    replaced: BTreeMap<ObjectRef, Vec<&'a Value>>,
    /// Pods that a kubelet rejected, by controller.
    rejected: BTreeMap<ObjectRef, Vec<&'a Value>>,
    others: Vec<&'a Value>,
}

/// Returns whether the kubelet rejected the pod at admission (`kubelet/lifecycle`).
fn is_rejected(pod: &Value) -> bool {
    let (reason, message) = (pod["status"]["reason"].str(), pod["status"]["message"].str());
    reason == "UnexpectedAdmissionError"
        || reason.starts_with("OutOf")
        || message.starts_with("Pod was rejected")
}

impl<'a> FailedPods<'a> {
    pub(super) fn add(&mut self, pod: &'a Value) {
        match pod.controller_of() {
            Some(owner) if is_rejected(pod) => {
                let owner = ObjectRef::new(owner.api_version, owner.kind, pod.namespace(), owner.name);
                self.rejected.entry(owner).or_default().push(pod);
            }
            Some(owner) if owner.kind == "Job" => {
                self.of_jobs.entry((pod.namespace(), owner.name)).or_default().push(pod);
            }
            Some(owner) if REPLACING.contains(&owner.kind) => {
                let owner = ObjectRef::new(owner.api_version, owner.kind, pod.namespace(), owner.name);
                self.replaced.entry(owner).or_default().push(pod);
            }
            _ => self.others.push(pod),
        }
    }

    pub(super) fn conclude(self, context: &mut CheckContext<'a>, symptoms: &mut Vec<Symptom<'a>>) {
        for ((namespace, job), pods) in self.of_jobs {
            symptoms.extend(of_job(context, namespace, job, &pods));
        }
        for (owner, pods) in self.replaced {
            symptoms.extend(leftovers(context, &owner, &pods));
        }
        for (owner, pods) in self.rejected {
            symptoms.extend(rejected(context, &owner, &pods));
        }
        for pod in self.others {
            symptoms.push(alone(context, pod));
        }
    }
}

/// Checks the failed pods of a Job. They do not matter if the Job succeeded.
fn of_job<'a>(
    context: &mut CheckContext<'a>,
    namespace: &str,
    name: &str,
    pods: &[&'a Value],
) -> Vec<Symptom<'a>> {
    let count = plural(pods.len() as u64, "failed pod");
    let so = || format!("whether the failed pods of Job {namespace}/{name} matter is unknown");
    let job = match context.get("jobs.batch", namespace, name, so) {
        Lookup::Unknown => {
            let is_alone = context.view().readable("jobs.batch").is_err_and(|unread| unread.is_not_given);
            return pods.iter().filter(|_| is_alone).map(|pod| alone(context, pod)).collect();
        }
        Lookup::Absent => {
            context.note(format!("{count} of Job {namespace}/{name}, which is gone"));
            return Vec::new();
        }
        Lookup::Found(job) => job,
    };
    if job.condition("Failed")["status"] != "True" {
        let state = match workload::job_wants(job) {
            DesiredState::Ended => "which succeeded in the end",
            DesiredState::Suspended => "which is suspended",
            _ => "which still tries",
        };
        context.note(format!("{count} of Job {namespace}/{name}, {state}"));
        return Vec::new();
    }
    if let Some(later) = workload::later_success(context, job) {
        context.note(format!("{count} of Job {namespace}/{name}; its CronJob's later run {later} succeeded"));
        return Vec::new();
    }
    let failed = job.condition("Failed");
    let since = failed["lastTransitionTime"].as_time();
    let owner = pods.first().map(|pod| workload::of_pod(context.view(), pod));
    let owner = owner.unwrap_or_else(|| ObjectRef::of(job));
    let is_paused = is_of_suspended(context, job);
    let outcome = if is_paused { Outcome::Warn } else { severity(context, since) };
    let paused = if is_paused { "; its CronJob is suspended" } else { "" };
    let symptom = |pod: &&'a Value| {
        let title = format!("Job {name} failed, {}: {}{paused}", failed["reason"].str(), ending(pod));
        Symptom::new(pod, Code::POD_JOB_FAILED, outcome, &owner, title)
            .since(since)
            .because("the work was not done, and the Job does not try again")
            .evidence(condition_evidence(job, "Failed", "message", "Complete").on(ObjectRef::of(job)))
            .command("logs", "")
            .remedy(format!(
                "kubectl -n {} describe job {}",
                redact::shell_word(namespace),
                redact::name_argument(name)
            ))
    };
    pods.iter().map(symptom).collect()
}

/// Returns whether a Job's CronJob is suspended.
fn is_of_suspended(context: &CheckContext<'_>, job: &Value) -> bool {
    let cron_job = job.controller_of().filter(|owner| owner.kind == "CronJob");
    let cron_job =
        cron_job.and_then(|owner| context.view().get("cronjobs.batch", job.namespace(), owner.name));
    cron_job.is_some_and(|cron_job| cron_job["spec"]["suspend"].bool())
}

/// Checks failed pods that a controller replaces. A few are leftovers; many in a short time are a fault.
fn leftovers<'a>(context: &mut CheckContext<'a>, owner: &ObjectRef, pods: &[&'a Value]) -> Vec<Symptom<'a>> {
    if !is_replaced(context, owner) {
        return pods.iter().map(|pod| alone(context, pod)).collect();
    }
    let window = context.duration(&RESTARTS_WINDOW);
    let is_recent = |pod: &&&Value| context.since(ended_at(pod)).may_be_within(window);
    let recent: Vec<&Value> = pods.iter().filter(is_recent).copied().collect();
    let Some(first) = pods.first() else { return Vec::new() };
    let owner = workload::of_pod(context.view(), first);
    if (recent.len() as u64) < context.count(&RESTARTS_FAIL) {
        let reasons: BTreeSet<&str> = pods.iter().map(|pod| pod["status"]["reason"].str()).collect();
        let reasons: Vec<&str> = reasons.into_iter().filter(|reason| !reason.is_empty()).collect();
        let reasons = if reasons.is_empty() { "Failed".to_owned() } else { reasons.join(", ") };
        let count = plural(pods.len() as u64, "leftover pod");
        context.note(format!("{count} of {owner} ({reasons}): its controller replaces them"));
        return Vec::new();
    }
    let symptom = |pod: &&'a Value| {
        let title = format!("fails again and again, replaced each time: {}", ending(pod));
        let mut symptom = Symptom::new(pod, Code::POD_FAILS_REPEATEDLY, Outcome::Warn, &owner, title)
            .since(ended_at(pod))
            .because("each replacement meets the same end; the workload is short of replicas and the API is kept busy")
            .command("describe pod", "");
        for field in ["reason", "message"] {
            if let Some(said) = pod["status"][field].as_str() {
                symptom = symptom.evidence(Evidence::new(format!("/status/{field}"), said));
            }
        }
        symptom
    };
    recent.iter().map(symptom).collect()
}

/// Returns whether a controller's failed pods have been replaced. If the input has only the failed pod, it is
/// reported.
fn is_replaced(context: &CheckContext<'_>, owner: &ObjectRef) -> bool {
    let is_live = |pod: &&Value| !pod.is_finished();
    context.view().readable_in("pods", &owner.namespace).is_ok()
        || context.indexes().controlled_by(&owner.namespace, &owner.kind, &owner.name).iter().any(is_live)
}

/// Checks rejected pods. A stale scheduler can cause one; repeated rejections with no running pod mean a
/// missing resource.
fn rejected<'a>(
    context: &mut CheckContext<'a>,
    controller: &ObjectRef,
    pods: &[&'a Value],
) -> Vec<Symptom<'a>> {
    let view = context.view();
    let last = pods.iter().filter_map(|pod| container::created(pod)).max();
    let is_newer = |pod: &&Value| pod.phase() != "Failed" && container::created(pod) >= last;
    let Some(first) = pods.first() else { return Vec::new() };
    let is_over = context
        .indexes()
        .controlled_by(&controller.namespace, &controller.kind, &controller.name)
        .iter()
        .any(is_newer);
    let is_chance = pods.len() == 1 && view.readable_in("pods", &controller.namespace).is_ok();
    if is_over || is_chance {
        let count = plural(pods.len() as u64, "pod");
        let since = if is_over { "another runs since" } else { "its controller makes another" };
        context.note(format!("{count} of {controller} refused by a kubelet; {since}"));
        return Vec::new();
    }
    let owner = workload::of_pod(view, first);
    let symptom = |pod: &&'a Value| {
        let node = pod.node_name();
        let title = format!("refused by the kubelet of node {node}: {}", ending(pod));
        Symptom::new(pod, Code::POD_REJECTED, Outcome::Fail, &owner, title)
            .since(ended_at(pod))
            .because("the scheduler counts on what the node has no more; each new pod meets the same end")
            .evidence(Evidence::new("/status/reason", pod["status"]["reason"].str()).expected("absent"))
            .evidence(Evidence::new("/status/message", pod["status"]["message"].str()))
            .command("describe pod", "")
            .remedy(format!(
                "compare capacity and allocatable of node {node} with what the pod asks for; of a device, look at its \
                 plugin and its driver there"
            ))
    };
    pods.iter().map(symptom).collect()
}

/// Checks a failed pod that no controller replaces.
fn alone<'a>(context: &mut CheckContext<'a>, pod: &'a Value) -> Symptom<'a> {
    let owner = workload::of_pod(context.view(), pod);
    let since = ended_at(pod);
    let symptom = match pod.controller_of() {
        Some(controller) => {
            let (kind, name) = (controller.kind, controller.name);
            let title = format!("failed: {}; whether its {kind} replaces it is not known", ending(pod));
            // A pod that was given on its own is the subject of the user's question.
            let is_alone = context.view().readable_in("pods", pod.namespace()).is_err();
            let outcome = if is_alone { severity(context, since) } else { Outcome::Warn };
            Symptom::new(pod, Code::POD_FAILED, outcome, &owner, title)
                .because("what it did may not be done any more: what its controller does about it shows only there")
                .command("describe pod", "")
                .remedy(format!("look at what {kind} {name} says of it"))
        }
        None => {
            let title = format!("failed and nobody replaces it: {}", ending(pod));
            Symptom::new(pod, Code::POD_FAILED, severity(context, since), &owner, title)
                .because("it has no controller that would start another, so what it did is not done any more")
                .command("describe pod", "")
                .remedy("delete it if it is of no use, or let a controller run it")
        }
    };
    let symptom = symptom
        .since(since)
        .evidence(Evidence::new("/status/phase", "Failed").expected("Running or Succeeded"));
    match pod["status"]["reason"].str() {
        "" => symptom,
        reason => symptom.evidence(Evidence::new("/status/reason", reason)),
    }
}

fn severity(context: &CheckContext<'_>, since: Option<Time>) -> Outcome {
    if context.since(since).has_reached(context.duration(&ENDED_WINDOW)) {
        Outcome::Warn
    } else {
        Outcome::Fail
    }
}

fn ended_at(pod: &Value) -> Option<Time> {
    let finished = |c: &container::Container<'_>| c.status["state"]["terminated"]["finishedAt"].as_time();
    let last = container::containers(pod).iter().filter_map(finished).max();
    last.or_else(|| pod.condition("Ready")["lastTransitionTime"].as_time())
        .or_else(|| pod["status"]["startTime"].as_time())
        .or_else(|| container::created(pod))
}

/// Describes how a pod ended: `Evicted`, or `container app ended with Error, exit code 3`.
fn ending(pod: &Value) -> String {
    let (reason, message) = (pod["status"]["reason"].str(), pod["status"]["message"].str());
    if !reason.is_empty() {
        return if message.is_empty() { reason.to_owned() } else { format!("{reason}: {}", cause(message)) };
    }
    for container in container::containers(pod) {
        let end = &container.status["state"]["terminated"];
        if end["exitCode"].int() != 0 {
            return format!(
                "container {} ended with {}, exit code {}",
                container.name,
                end["reason"].as_str().unwrap_or("Error"),
                end["exitCode"].int()
            );
        }
    }
    "no container says why".to_owned()
}
