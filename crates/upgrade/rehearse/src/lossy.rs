//! Evictions that lose something: those that `kubectl drain` refuses without `--force` or `--delete-emptydir-data`.

use crate::{ClusterPart, Direction, Plan, PlanStep};
use object::{ObjectExt, Value};
use report::{Chapter, Code, Finding, ObjectRef, Outcome, plural};
use std::collections::{BTreeMap, BTreeSet};
use view::View;
use view::externally_managed::is_per_node_pod;

/// A pod that nothing recreates after an eviction, or whose emptyDir data an eviction deletes.
#[derive(Clone, Debug)]
pub struct LossyEviction {
    pub(crate) pod: Value,
    /// Its emptyDir volumes.
    volumes: Vec<String>,
}

impl LossyEviction {
    pub(crate) fn of(pod: &Value) -> Option<Self> {
        let volumes = pod["spec"]["volumes"]
            .items()
            .iter()
            .filter(|volume| volume.get("emptyDir").is_some_and(|it| !it.is_null()));
        let eviction = Self {
            pod: pod.clone(),
            volumes: volumes.map(|volume| volume["name"].str().to_owned()).collect(),
        };
        let loses = eviction.is_unmanaged() || !eviction.volumes.is_empty();
        (loses && steps::is_evicted_by_drain(pod) && !pod.is_deleting()).then_some(eviction)
    }

    /// The items of a List have no `kind`.
    fn reference(&self) -> ObjectRef {
        ObjectRef::new("v1", "Pod", self.pod.namespace(), self.pod.name())
    }

    fn is_unmanaged(&self) -> bool {
        self.pod.controller_of().is_none()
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
            .then(|| format!("the data in its emptyDir volumes is deleted ({})", self.volumes.join(", ")));
        unmanaged.into_iter().chain(data).collect::<Vec<_>>().join(", and ")
    }

    /// Returns the finding that the plan has stopped the run because of this pod.
    pub(crate) fn refused(&self, plan: &Plan) -> Option<Finding> {
        let setting = self.forbidden_by(plan)?;
        let title = format!(
            "was not evicted, because the plan has `{setting}: stop`; after an eviction, {}",
            self.loss()
        );
        let finding = Finding::new(Code::UPGRADE_EVICTION_REFUSED, Outcome::Fail, self.reference(), title)
            .because("the node of this pod cannot be drained, so the upgrade cannot continue");
        Some(finding.remedy(format!("move or delete the pod yourself, or change {setting} in the plan")))
    }

    /// Returns the finding that the pod was evicted.
    pub(crate) fn lost(&self) -> Finding {
        let (code, remedy) = if self.is_unmanaged() {
            (Code::UPGRADE_POD_LOST, "recreate the pod from its manifest, preferably as a Deployment")
        } else {
            (Code::UPGRADE_DATA_LOST, "use a PVC for data that must survive a drain")
        };
        let title = format!("was evicted from node {}: {}", self.pod.node_name(), self.loss());
        let finding = Finding::new(code, Outcome::Warn, self.reference(), title)
            .because("a rollback does not restore what an eviction deleted");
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
    let (mut unmanaged, mut with_data) = (BTreeMap::<ObjectRef, Vec<ObjectRef>>::new(), BTreeSet::new());
    for eviction in drained_pods(view, steps).filter_map(LossyEviction::of) {
        let workload = rules::workload_of(view, &eviction.pod);
        if eviction.is_unmanaged() && !is_per_node_pod(&eviction.pod) {
            unmanaged.entry(workload).or_default().push(eviction.reference());
        } else if !eviction.volumes.is_empty() {
            with_data.insert(workload);
        }
    }
    let why = "a rollback does not restore what an eviction deleted";
    chapter.findings.extend(unmanaged.into_iter().map(|(workload, pods)| {
        Finding::new(
            Code::UPGRADE_POD_LOST,
            Outcome::Warn,
            workload,
            "has no controller, so it is not recreated after a drain",
        )
        .because(why)
        .affecting(pods)
        .remedy("run the pod as a Deployment, or keep its manifest so that you can recreate it")
    }));
    // Most emptyDir volumes are scratch space, so one finding covers all of them.
    if let Some(first) = with_data.first().cloned() {
        let others = match with_data.len() - 1 {
            0 => String::new(),
            count => format!(", and in those of {}", plural(count, "other workload")),
        };
        let title = format!("the drains delete the data in its emptyDir volumes{others}");
        let finding = Finding::new(Code::UPGRADE_DATA_LOST, Outcome::Warn, first, title)
            .about(["emptyDir"])
            .because(why);
        chapter
            .findings
            .push(finding.affecting(with_data).remedy("use a PVC for data that must survive a drain"));
    }
    let jobs: BTreeSet<ObjectRef> =
        drained_pods(view, steps).filter_map(|pod| job_without_retry(view, pod)).collect();
    // Whether such a Job is still running at the drain is unknown, so its simulated failure proves nothing.
    chapter.findings.retain(|finding| finding.code != Code::JOB_FAILED || !jobs.contains(&finding.object));
    chapter.findings.extend(jobs.into_iter().map(|job| {
        let title = "is running and has no retry left, so it fails if a drain evicts its pod";
        Finding::new(Code::UPGRADE_JOB_INTERRUPTED, Outcome::Warn, job, title)
            .because("an evicted pod counts towards the Job's backoffLimit")
            .remedy("wait until the Job has finished, or give future Jobs a podFailurePolicy that ignores DisruptionTarget")
    }));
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
