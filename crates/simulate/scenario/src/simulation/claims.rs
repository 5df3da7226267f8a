//! Lists the workloads of a cluster, and finds the evidence that they survive an event by comparing their pods.
//!
//! Two states cannot show an outage between them. The caller records such harms, which outweigh this evidence.

use object::{ObjectExt, Value};
use report::ObjectRef;
use report::claims::{Claims, Event, Proof};
use rules::harm::{belongs_to_node, by_workload, is_serving, object_of, runs_continuously};
use std::collections::{BTreeMap, BTreeSet};
use view::{PodTemplate, Replicas, View, Workload, WorkloadKind, WorkloadRef};

/// Returns an unknown claim for each object with a pod template, each other owner of pods, and each pod without an owner.
pub fn list(event: Event, view: &View) -> Claims {
    let stored = view.snapshot();
    let pods = stored.list("pods", None).filter(|pod| !pod.is_deleting());
    let with_pods = by_workload(view, pods).into_keys();

    let mut with_template = BTreeSet::new();
    let mut delegating = BTreeSet::new();
    for (_, object) in stored.iter() {
        if matches!(object.kind(), "Pod" | "PodTemplate")
            || object.is_deleting()
            || PodTemplate::of(object).is_none()
        {
            continue;
        }

        let owner = WorkloadRef::controller_of(object);
        let owner = owner.map(|it| ObjectRef::new(it.api_version, it.kind, it.namespace, it.name));
        if owner.is_some() && matches!(object.kind(), "ReplicaSet" | "Job") {
            with_template.extend(owner.filter(|_| Replicas::of(object).desired > 0));
        } else {
            with_template.insert(ObjectRef::of(object));
            delegating.extend(owner);
        }
    }

    // A custom resource that hands its template to a Deployment has no pods of its own.
    Claims::new(event, with_template.difference(&delegating).cloned().chain(with_pods))
}

/// What an event acts on. A workload that loses a pod for another reason, such as preemption, needs a replacement too.
#[derive(Clone, Copy)]
pub enum Reach<'a> {
    /// The event removes these pods, as a drain does. Their workloads need as many Ready pods as before.
    Pods(&'a dyn Fn(&Value) -> bool),
    /// The event changes these workloads. They need new pods, and all their pods must be Ready.
    Workloads(&'a dyn Fn(&ObjectRef) -> bool),
}

/// A simulated event.
#[derive(Clone, Copy)]
pub struct Comparison<'a> {
    /// The cluster as it was read. The simulator starts pods that may never become Ready there.
    pub input: &'a View,
    /// The copy before the event, with its workloads started.
    pub before: &'a View,
    pub after: &'a View,
    pub reach: Reach<'a>,
    /// The evidence for a workload that is out of reach, such as `no drain evicts its pods`.
    pub untouched: &'a str,
}

/// Why the pods of a workload do not show that it survives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unproven {
    /// The copy lacks the workload, or its controller does not run.
    NotRun,
    AlreadyDown,
    NotEvicted,
    NotReplaced,
}

impl Unproven {
    pub fn reason(self) -> &'static str {
        match self {
            Self::NotRun => "nothing in the simulation creates its pods",
            Self::AlreadyDown => "it has no Ready pod to begin with",
            Self::NotEvicted => "some of its pods were never evicted",
            Self::NotReplaced => "not all of its pods were replaced by Ready ones",
        }
    }
}

/// Adds the evidence that the pods give, and returns the workloads for which they give none.
pub fn prove(claims: &mut Claims, comparison: &Comparison<'_>) -> BTreeMap<ObjectRef, Unproven> {
    let [input, before, after] = [comparison.input, comparison.before, comparison.after].map(PodIndex::of);
    let mut unproven = BTreeMap::new();

    for claim in claims.iter_mut().filter(|claim| claim.is_workload) {
        let [input, before, after] = [&input, &before, &after].map(|index| index.state_of(&claim.object));

        let evidence = match comparison.reach {
            Reach::Workloads(is_changed) if is_changed(&claim.object) => of_change(&before, &after),
            Reach::Workloads(_) if before.is_task() || before.ready() == 0 => {
                Ok(Proof::Untouched(comparison.untouched))
            }
            Reach::Workloads(_) => of_server(&before, &after, &|_| false, comparison.untouched),
            Reach::Pods(_) if before.pods.is_empty() => of_idle(&before),
            Reach::Pods(removes) if before.is_task() => {
                of_task(&before, &after, removes, comparison.untouched)
            }
            Reach::Pods(_) if input.is_reported_down() || before.ready() == 0 => Err(Unproven::AlreadyDown),
            Reach::Pods(removes) => of_server(&before, &after, removes, comparison.untouched),
        };

        match evidence {
            Ok(proof) => claim.prove(proof),
            Err(why) => _ = unproven.insert(claim.object.clone(), why),
        }
    }
    unproven
}

type Evidence<'a> = Result<Proof<'a>, Unproven>;

fn of_idle(before: &State<'_>) -> Evidence<'static> {
    match before.object {
        Some(object) if wants_no_pods(object) => Ok(Proof::Untouched("it runs no pods")),
        Some(object) if Workload::of(object).is_some() => Err(Unproven::AlreadyDown),
        _ if !before.succeeded.is_empty() => Ok(Proof::Untouched("its pods have finished")),
        _ => Err(Unproven::NotRun),
    }
}

fn of_server<'t>(
    before: &State<'_>,
    after: &State<'_>,
    removes: &dyn Fn(&Value) -> bool,
    untouched: &'t str,
) -> Evidence<'t> {
    if after.keeps_any(before, removes) {
        return Err(Unproven::NotEvicted);
    }
    if after.is_stopped_since(before) {
        return Ok(Proof::Stopped);
    }

    // No other node takes over a pod that belongs to a node. While that node is up, only a DaemonSet must restore it.
    let ends_with_node = |pod: &Value| {
        let is_node_up =
            after.view.snapshot().get("nodes", "", pod.node_name()).is_some_and(ObjectExt::is_ready);
        !(is_node_up && view::is_controlled_by(pod, "DaemonSet"))
    };
    let mut needed = before.serving().filter(|pod| !(belongs_to_node(pod) && ends_with_node(pod))).count();
    if needed == 0 {
        return Ok(Proof::Untouched("its pods belong to their nodes"));
    }

    // The end of a rollout or an autoscaler may have reduced it.
    needed = needed.min(after.desired().unwrap_or(needed).max(1));

    // A DaemonSet is rolled out node by node, which can take longer than the event. Its first new pods stand for the others.
    let new = before.count_new(after.serving());
    let daemons = after.object.filter(|object| object.kind() == "DaemonSet").map(Replicas::of);
    let is_rolling = new > 0 && daemons.is_some_and(|it| it.updated < it.current);
    if after.ready() < needed && !is_rolling {
        return Err(Unproven::NotReplaced);
    }

    match new {
        0 if before.serving().any(removes) => {
            Ok(Proof::KeepsPods("it keeps all the Ready pods that it needs"))
        }
        0 => Ok(Proof::Untouched(untouched)),
        new => Ok(Proof::Replaced(new)),
    }
}

fn of_task<'t>(
    before: &State<'_>,
    after: &State<'_>,
    removes: &dyn Fn(&Value) -> bool,
    untouched: &'t str,
) -> Evidence<'t> {
    if !before.pods.iter().copied().any(removes) {
        return Ok(Proof::Untouched(untouched));
    }
    if after.keeps_any(before, removes) {
        return Err(Unproven::NotEvicted);
    }

    // A drain also deletes the pods that have finished, and then only the Job shows that they did.
    let is_done = |pod: &&Value| {
        let owner = pod.controller_of().filter(|owner| owner.kind == "Job");
        let job = owner.map(|job| {
            [before, after].map(|state| state.view.snapshot().get("jobs.batch", pod.namespace(), job.name))
        });
        match job {
            Some([_, Some(job)]) => job.is_condition_true("Complete"),
            Some([Some(_), None]) => true,
            _ => after
                .view
                .snapshot()
                .get("pods", pod.namespace(), pod.name())
                .is_some_and(|it| it.phase() == "Succeeded"),
        }
    };

    match before.count_new(after.serving().chain(after.succeeded.iter().copied())) {
        0 if before.pods.iter().all(is_done) => Ok(Proof::Untouched("its pods run to completion")),
        0 => Err(Unproven::NotReplaced),
        new => Ok(Proof::Replaced(new)),
    }
}

fn of_change(before: &State<'_>, after: &State<'_>) -> Evidence<'static> {
    if after.is_stopped_since(before) {
        return Ok(Proof::Stopped);
    }

    let server =
        after.object.and_then(Workload::of).filter(|it| !it.kind.is_batch() && it.kind != WorkloadKind::Pod);
    let is_complete = after.ready() >= after.pods.len().max(after.desired().unwrap_or(0));
    if !is_complete || server.is_some_and(|it| !it.is_rolled_out()) {
        return Err(Unproven::NotReplaced);
    }

    match before.count_new(after.serving().chain(after.succeeded.iter().copied())) {
        0 => Err(Unproven::NotRun),
        new => Ok(Proof::Replaced(new)),
    }
}

/// Returns whether a workload is meant to have no pods.
pub fn wants_no_pods(object: &Value) -> bool {
    let Some(workload) = Workload::of(object) else {
        // Without a status, its operator has not yet said whether it runs pods.
        let status = &object["status"];
        return object["spec"]["replicas"]
            .as_i64()
            .map_or(!status.is_empty() && status["replicas"].int() == 0, |it| it == 0);
    };

    match workload.kind {
        WorkloadKind::CronJob => true,
        WorkloadKind::Job => {
            object["spec"]["suspend"].bool()
                || object.is_condition_true("Complete")
                || object.is_condition_true("Failed")
        }
        WorkloadKind::Pod => object.is_finished(),
        _ => workload.replicas().desired == 0 && workload.is_ready(),
    }
}

/// The pods of a view, by their workloads.
struct PodIndex<'a> {
    view: &'a View,
    pods: BTreeMap<ObjectRef, Vec<&'a Value>>,
    succeeded: BTreeMap<ObjectRef, Vec<&'a Value>>,
}

/// An owner reference can name another API version than the owner itself has.
fn without_version(mut workload: ObjectRef) -> ObjectRef {
    workload.api_version.truncate(workload.api_version.find('/').unwrap_or(0));
    workload
}

impl<'a> PodIndex<'a> {
    fn of(view: &'a View) -> Self {
        let all = || view.snapshot().list("pods", None).filter(|pod| !pod.is_deleting());
        let mut index = Self { view, pods: BTreeMap::new(), succeeded: BTreeMap::new() };

        for (workload, pods) in by_workload(view, all()) {
            index.pods.entry(without_version(workload)).or_default().extend(pods);
        }
        for pod in all().filter(|pod| pod.phase() == "Succeeded") {
            index.succeeded.entry(without_version(rules::workload_of(view, pod))).or_default().push(pod);
        }
        index
    }

    fn state_of(&self, workload: &ObjectRef) -> State<'_> {
        let key = without_version(workload.clone());

        State {
            view: self.view,
            object: object_of(self.view, workload),
            pods: self.pods.get(&key).map_or(&[], Vec::as_slice),
            succeeded: self.succeeded.get(&key).map_or(&[], Vec::as_slice),
        }
    }
}

/// One workload in one view.
struct State<'a> {
    view: &'a View,
    object: Option<&'a Value>,
    /// The pods that have not finished and are not terminating.
    pods: &'a [&'a Value],
    succeeded: &'a [&'a Value],
}

impl State<'_> {
    fn serving(&self) -> impl Iterator<Item = &Value> {
        self.pods.iter().copied().filter(|pod| is_serving(self.view, pod))
    }

    fn ready(&self) -> usize {
        self.serving().count()
    }

    /// Returns how many pods it asks for, if that is known.
    fn desired(&self) -> Option<usize> {
        let has_count =
            |object: &&Value| object.kind() == "DaemonSet" || object["spec"]["replicas"].as_i64().is_some();
        usize::try_from(Replicas::of(self.object.filter(has_count)?).desired).ok()
    }

    fn is_task(&self) -> bool {
        !self.pods.iter().copied().any(runs_continuously)
    }

    /// Returns whether a status says that it is down. A manifest has no status, and that of a workload can lag behind its pods.
    fn is_reported_down(&self) -> bool {
        if self.pods.iter().any(|pod| !pod["status"].is_empty()) {
            return !self.pods.iter().any(|pod| pod.is_ready());
        }

        let reported = self.object.filter(|object| !object["status"].is_empty()).and_then(Workload::of);
        reported.map(Workload::replicas).is_some_and(|replicas| replicas.desired > 0 && replicas.ready == 0)
    }

    /// Returns whether it was deleted or scaled to zero, and its pods have ended. The end of a pod without an owner may be an eviction.
    fn is_stopped_since(&self, before: &State<'_>) -> bool {
        before.object.is_some_and(|object| object.kind() != "Pod")
            && !before.pods.is_empty()
            && self.pods.is_empty()
            && self.object.is_none_or(|object| object["spec"]["replicas"] == 0)
    }

    /// Returns whether it still has one of the pods that the event should have removed.
    fn keeps_any(&self, before: &State<'_>, removes: &dyn Fn(&Value) -> bool) -> bool {
        let removed: BTreeSet<&str> =
            before.pods.iter().filter(|pod| removes(pod)).map(|pod| pod.uid()).collect();
        self.pods.iter().any(|pod| removed.contains(pod.uid()))
    }

    /// Counts those of some later pods that it does not have.
    fn count_new<'p>(&self, later: impl Iterator<Item = &'p Value>) -> usize {
        let known: BTreeSet<&str> = self.pods.iter().chain(self.succeeded).map(|pod| pod.uid()).collect();
        later.filter(|pod| !known.contains(pod.uid())).count()
    }
}
