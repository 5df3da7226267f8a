//! Evictions that lose something: those that `kubectl drain` refuses without `--force` or `--delete-emptydir-data`.

mod claims;
mod empty_dir;
#[cfg(test)]
mod tests;

pub(crate) use claims::{is_assumed, settle};

use crate::{ClusterPart, Direction, Plan, PlanStep};
use empty_dir::{Contents, EmptyDir};
use object::{ObjectExt, OrderBy, Value};
use report::{Chapter, Evidence, Finding, Impact, ObjectRef, Outcome, plural};
use rules::ProviderObjects;
use std::collections::{BTreeMap, BTreeSet};
use view::View;
use view::externally_managed::is_per_node_pod;
use view::provider::is_balloon_pod;

/// The groups and kinds of owners that recreate their pods, although their reference has `controller: false`.
const RECREATING_OWNERS: [(&str, &str); 1] = [
    // operator-framework/operator-lifecycle-manager, `ensurePod` in `pkg/controller/registry/reconciler/grpc.go`.
    ("operators.coreos.com", "CatalogSource"),
];

/// For how many workloads the evidence names the volumes. The finding lists all as affected.
const EVIDENCE_MAX: usize = 50;

/// Returns whether nothing recreates a pod after an eviction.
pub(crate) fn is_unmanaged(pod: &Value) -> bool {
    !pod.owners().any(|owner| {
        let (group, _) = schema::split_api_version(owner.api_version);
        owner.controller || RECREATING_OWNERS.contains(&(group, owner.kind))
    })
}

/// A pod that nothing recreates after an eviction, or whose emptyDir data an eviction deletes.
#[derive(Clone, Debug)]
pub struct LossyEviction {
    pub(crate) pod: Value,
    volumes: BTreeSet<EmptyDir>,
}

impl LossyEviction {
    pub(crate) fn of(pod: &Value) -> Option<Self> {
        let eviction = Self { pod: pod.clone(), volumes: EmptyDir::all_of(pod) };
        let loses = eviction.is_unmanaged() || !eviction.volumes.is_empty();
        (loses && steps::is_evicted_by_drain(pod) && !pod.is_deleting() && !is_balloon_pod(pod))
            .then_some(eviction)
    }

    /// Returns whether a pod or a pod template has an emptyDir volume that is probably more than scratch space.
    pub fn would_lose_data(pod: &Value) -> bool {
        has_data(&EmptyDir::all_of(pod))
    }

    /// Describes an emptyDir volume of a pod whose name or path shows that it holds data.
    pub fn data_volume(pod: &Value) -> Option<String> {
        EmptyDir::all_of(pod)
            .first()
            .filter(|volume| volume.contents <= Contents::Data)
            .map(ToString::to_string)
    }

    /// The items of a List have no `kind`.
    fn reference(&self) -> ObjectRef {
        ObjectRef::new("v1", "Pod", self.pod.namespace(), self.pod.name())
    }

    fn is_unmanaged(&self) -> bool {
        is_unmanaged(&self.pod)
    }

    /// Returns the setting of the plan that forbids this eviction.
    pub fn forbidden_by(&self, plan: &Plan) -> Option<&'static str> {
        let unmanaged = (self.is_unmanaged() && plan.stops_for_unmanaged_pods).then_some("unmanagedPods");
        unmanaged.or((!self.volumes.is_empty() && plan.stops_for_empty_dir_data).then_some("emptyDirData"))
    }

    /// Describes what the eviction loses.
    fn loss(&self) -> String {
        let unmanaged =
            self.is_unmanaged().then(|| "the pod has no controller and is not recreated".to_owned());
        let data = (!self.volumes.is_empty())
            .then(|| format!("the data in its emptyDir volumes is deleted ({})", joined(&self.volumes)));
        unmanaged.into_iter().chain(data).collect::<Vec<_>>().join(", and ")
    }

    /// Returns the finding that the plan has stopped the run because of this pod.
    pub(crate) fn refused(&self, plan: &Plan) -> Option<Finding> {
        let setting = self.forbidden_by(plan)?;
        let title = format!(
            "was not evicted, because the plan has `{setting}: stop`; after an eviction, {}",
            self.loss()
        );
        let finding =
            Finding::new(crate::codes::UPGRADE_EVICTION_REFUSED, Outcome::Fail, self.reference(), title)
                .because("the node of this pod cannot be drained, so the upgrade cannot continue");
        Some(finding.remedy(format!("move or delete the pod yourself, or change {setting} in the plan")))
    }

    /// Returns the finding that the pod was evicted.
    pub(crate) fn lost(&self) -> Finding {
        let (code, remedy) = if self.is_unmanaged() {
            (crate::codes::UPGRADE_POD_LOST, "recreate the pod from its manifest, preferably as a Deployment")
        } else {
            (crate::codes::UPGRADE_DATA_LOST, "use a PVC for data that must survive a drain")
        };
        let title = format!("was evicted from node {}: {}", self.pod.node_name(), self.loss());
        let mut finding = Finding::new(code, Outcome::Warn, self.reference(), title)
            .because("a rollback does not restore what an eviction deleted");
        finding.impact = (self.is_unmanaged() || has_data(&self.volumes)).then_some(Impact::AtRisk);

        // A StatefulSet's pod may lose its data on several nodes.
        finding.about(["Pod", &self.pod.full_name(), self.pod.node_name()]).remedy(remedy)
    }
}

impl std::fmt::Display for LossyEviction {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "Pod {} on node {}: {}", self.pod.full_name(), self.pod.node_name(), self.loss())
    }
}

impl Plan {
    /// Returns what the drains of a live run would lose on a cluster as it is now.
    pub fn lossy_evictions(&self, view: &View, direction: Direction) -> Vec<LossyEviction> {
        let steps = match direction {
            Direction::Forward { from } => &self.steps[from - 1..],
            Direction::Back { from } => &self.steps[..from],
        };
        drained_pods(view, steps).filter_map(LossyEviction::of).collect()
    }
}

fn drained_pods<'a>(view: &'a View, steps: &'a [PlanStep]) -> impl Iterator<Item = &'a Value> {
    let nodes = steps
        .iter()
        .flat_map(|step| if let ClusterPart::Nodes(nodes) = &step.part { nodes.as_slice() } else { &[] });
    nodes.collect::<BTreeSet<&String>>().into_iter().flat_map(|node| view.pods_on_node(node))
}

/// Adds what the drains of some steps would lose to the chapter of a simulated upgrade.
pub(crate) fn predict(chapter: &mut Chapter, view: &View, steps: &[PlanStep]) {
    let mut unmanaged = BTreeMap::<ObjectRef, Vec<ObjectRef>>::new();
    let mut with_data = BTreeMap::<ObjectRef, BTreeSet<EmptyDir>>::new();
    for eviction in drained_pods(view, steps).filter_map(LossyEviction::of) {
        let workload = rules::workload_of(view, &eviction.pod);
        if eviction.is_unmanaged() && !is_per_node_pod(&eviction.pod) {
            unmanaged.entry(workload).or_default().push(eviction.reference());
        } else if !eviction.volumes.is_empty() {
            with_data.entry(workload).or_default().extend(eviction.volumes);
        }
    }

    let consequence = "a rollback does not restore what an eviction deleted";
    chapter.findings.extend(unmanaged.into_iter().map(|(workload, pods)| {
        // A pod that runs to completion, such as the one that exported the dump, may be gone before the upgrade.
        let mut objects = pods.iter().filter_map(|pod| view.get("pods", &pod.namespace, &pod.name));
        let keeps_running = !objects.all(runs_to_completion);

        let mut finding = Finding::new(
            crate::codes::UPGRADE_POD_LOST,
            Outcome::Warn,
            workload,
            "has no controller, so it is not recreated after a drain",
        )
        .because(consequence)
        .affecting(pods)
        .remedy("run the pod as a Deployment, or keep its manifest so that you can recreate it");
        finding.impact = keeps_running.then_some(Impact::AtRisk);
        finding
    }));

    let provider = ProviderObjects::of(view);
    let (of_provider, own) = with_data.into_iter().partition(|(workload, _)| provider.contains(workload));
    let of_provider =
        data_lost(of_provider).map(|finding| finding.about(["emptyDir", ProviderObjects::SUBJECT]));
    chapter
        .findings
        .extend(data_lost(own).into_iter().chain(of_provider).map(|finding| finding.because(consequence)));

    let jobs: BTreeSet<ObjectRef> =
        drained_pods(view, steps).filter_map(|pod| job_without_retry(view, pod)).collect();
    // Whether such a Job is still running at the drain is unknown, so its simulated failure proves nothing.
    chapter
        .findings
        .retain(|finding| finding.code != rules::codes::JOB_FAILED || !jobs.contains(&finding.object));
    chapter.findings.extend(jobs.into_iter().map(|job| {
        let title = "is running and has no retry left, so it fails if a drain evicts its pod";
        let mut finding = Finding::new(crate::codes::UPGRADE_JOB_INTERRUPTED, Outcome::Warn, job, title)
            .because("an evicted pod counts towards the Job's backoffLimit")
            .remedy("wait until the Job has finished, or give future Jobs a podFailurePolicy that ignores DisruptionTarget");
        finding.impact = Some(Impact::AtRisk);
        finding
    }));
}

/// Returns one finding for the emptyDir volumes of all workloads. It is about the one with the most to lose.
fn data_lost(workloads: BTreeMap<ObjectRef, BTreeSet<EmptyDir>>) -> Option<Finding> {
    let mut workloads = Vec::from_iter(workloads);
    workloads.order_by_key(|(_, volumes)| volumes.first().map(|volume| volume.contents));
    let (first, volumes) = workloads.first()?;

    let is_at_risk = has_data(volumes);
    let contents = if is_at_risk { "data" } else { "scratch files" };
    let named = joined(volumes.iter().filter(|volume| !is_at_risk || volume.contents != Contents::Scratch));
    let others = match workloads.len() - 1 {
        0 => String::new(),
        count => format!(", and the emptyDir volumes of {}", plural(count, "other workload")),
    };
    let title = format!("the drains delete the {contents} in its emptyDir volumes ({named}){others}");

    let mut finding = Finding::new(crate::codes::UPGRADE_DATA_LOST, Outcome::Warn, first.clone(), title)
        .about(["emptyDir"])
        .remedy("use a PVC for data that must survive a drain");
    finding.impact = is_at_risk.then_some(Impact::AtRisk);
    finding.consequences.extend(is_at_risk.then(|| "no rollback restores this data".to_owned()));

    for (workload, volumes) in workloads.iter().take(EVIDENCE_MAX) {
        let remark = if has_data(volumes) { "" } else { " (probably scratch space)" };
        let observed = format!("emptyDir {}{remark}", joined(volumes));
        finding = finding.evidence(Evidence::new("", observed).on(workload.clone()));
    }

    Some(finding.affecting(workloads.into_iter().map(|(workload, _)| workload)))
}

fn has_data(volumes: &BTreeSet<EmptyDir>) -> bool {
    volumes.iter().any(|volume| volume.contents != Contents::Scratch)
}

fn joined<'a>(volumes: impl IntoIterator<Item = &'a EmptyDir>) -> String {
    volumes.into_iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

/// Returns the Job of a running pod, if one more failure makes it fail.
fn job_without_retry(view: &View, pod: &Value) -> Option<ObjectRef> {
    let owner = pod.controller_of().filter(|owner| owner.kind == "Job" && pod.phase() == "Running")?;
    let job = view.get("jobs.batch", pod.namespace(), owner.name)?;
    let ignores_evictions = job["spec"]["podFailurePolicy"]["rules"].items().iter().any(|rule| {
        rule["action"] == "Ignore"
            && rule["onPodConditions"].items().iter().any(|of| of["type"] == "DisruptionTarget")
    });
    let retries = job["spec"]["backoffLimit"].as_i64()?.saturating_sub(job["status"]["failed"].int());
    (retries <= 0 && !ignores_evictions).then(|| ObjectRef::of(job))
}

fn runs_to_completion(pod: &Value) -> bool {
    matches!(pod["spec"]["restartPolicy"].str(), "Never" | "OnFailure")
}

/// Returns the notice that lists the evictions. It is empty if there are none.
pub fn lossy_eviction_notice(lossy: &[LossyEviction]) -> String {
    if lossy.is_empty() {
        return String::new();
    }
    let lines: String =
        lossy.iter().map(|eviction| format!("  {}\n", redact::text(&eviction.to_string()))).collect();
    format!(
        "With --live, the drains evict these pods, which kubectl drain refuses by default:\n{lines}\
         To stop instead, set `unmanagedPods: stop` or `emptyDirData: stop` in the plan."
    )
}
