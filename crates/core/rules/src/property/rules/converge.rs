//! Every workload has its desired number of pods, and its status agrees.

use super::Scope;
use crate::parameters::Arguments;
use crate::property::pod_counts::PodCounts;
use crate::property::rule::{AffectedSubjects, Change, EvaluationPoint, Explanation, Judge, Judgement};
use crate::property::subject::Subject;
use object::{ObjectExt, Value};
use view::{Replicas, View};

/// The workload kinds and their resources.
const WORKLOADS: &[(&str, &str)] = &[
    ("DaemonSet", "daemonsets.apps"),
    ("Deployment", "deployments.apps"),
    ("Job", "jobs.batch"),
    ("ReplicaSet", "replicasets.apps"),
    ("StatefulSet", "statefulsets.apps"),
];

const READY_PODS: &str = "ready pods";

/// A count that differs from its desired value.
struct CountMismatch {
    what: &'static str,
    is: i64,
    wanted: i64,
}

pub(crate) struct ReplicasConverge {
    scope: Scope,
    kinds: Vec<String>,
    ready: bool,
    census: PodCounts,
}

impl ReplicasConverge {
    pub(crate) fn new(arguments: &Arguments) -> Self {
        Self {
            scope: Scope::new(arguments),
            kinds: arguments.texts("kinds"),
            ready: arguments.bool("ready"),
            census: PodCounts::new(false),
        }
    }

    fn resource(&self, subject: &Subject) -> Option<&'static str> {
        let is_judged = self.kinds.iter().any(|kind| *kind == *subject.kind)
            && self.scope.covers(&subject.namespace, &subject.name);
        WORKLOADS.iter().find(|(kind, _)| is_judged && *kind == &*subject.kind).map(|(_, resource)| *resource)
    }

    fn find<'a>(&self, subject: &Subject, view: &'a View) -> Option<&'a Value> {
        let object = view.get(self.resource(subject)?, &subject.namespace, &subject.name)?;
        (subject.is(object) && !object.is_deleting()).then_some(object)
    }

    fn gaps(&self, workload: &Value, view: &View) -> Vec<CountMismatch> {
        let status = &workload["status"];
        let count = self.census.of(workload.uid());
        let desired = Replicas::of(workload).desired;

        let observed = CountMismatch {
            what: "status.observedGeneration",
            is: status["observedGeneration"].int(),
            wanted: workload.generation(),
        };
        let pods = |wanted: i64| {
            [
                CountMismatch { what: "live pods", is: count.live, wanted },
                CountMismatch { what: READY_PODS, is: count.ready, wanted },
            ]
        };
        let field = |what: &'static str, name: &str, wanted: i64| CountMismatch {
            what,
            is: status[name].int(),
            wanted,
        };

        let mut gaps = match workload.kind() {
            "ReplicaSet" | "StatefulSet" => {
                let [live, ready] = pods(desired);
                vec![observed, live, ready, field("status.replicas", "replicas", desired)]
            }
            "DaemonSet" => {
                let [live, ready] = pods(desired);
                let scheduled = field("status.currentNumberScheduled", "currentNumberScheduled", desired);
                vec![
                    observed,
                    live,
                    ready,
                    scheduled,
                    field("status.numberMisscheduled", "numberMisscheduled", 0),
                ]
            }
            "Deployment" => {
                self.deployment_gaps(workload, desired, view).into_iter().chain([observed]).collect()
            }
            "Job" => job_gap(workload, count.live).into_iter().collect(),
            _ => Vec::new(),
        };

        gaps.retain(|gap| gap.is != gap.wanted && (self.ready || gap.what != READY_PODS));
        gaps
    }

    fn deployment_gaps(&self, deployment: &Value, desired: i64, view: &View) -> Vec<CountMismatch> {
        let replicas = Replicas::of(deployment);
        let sets = view.owned_by(deployment.uid()).filter(|(_, object)| object.kind() == "ReplicaSet");
        let set_replicas: i64 = sets.map(|(_, set)| Replicas::of(set).desired).sum();
        let mut gaps = vec![
            CountMismatch { what: "replicas of its ReplicaSets", is: set_replicas, wanted: desired },
            CountMismatch { what: "status.replicas", is: replicas.current, wanted: desired },
        ];
        if !deployment["spec"]["paused"].bool() {
            gaps.push(CountMismatch {
                what: "status.updatedReplicas",
                is: replicas.updated,
                wanted: desired,
            });
        }
        if self.ready {
            gaps.push(CountMismatch { what: "status.readyReplicas", is: replicas.ready, wanted: desired });
        }
        gaps
    }
}

/// A running Job should have as many pods as its parallelism and remaining completions allow.
fn job_gap(job: &Value, live: i64) -> Option<CountMismatch> {
    let is = |kind: &str| job.is_condition_true(kind);
    if is("Complete") || is("Failed") {
        return None;
    }
    let spec = &job["spec"];
    let parallelism = spec["parallelism"].as_i64().unwrap_or(1);
    let succeeded = job["status"]["succeeded"].int();
    let wanted = match spec["completions"].as_i64() {
        _ if spec["suspend"].bool() => 0,
        Some(completions) => parallelism.min(completions - succeeded),
        // Without `completions`, no pod is created after the first success.
        None if succeeded > 0 => live,
        None => parallelism,
    };
    Some(CountMismatch { what: "live pods", is: live, wanted })
}

impl Judge for ReplicasConverge {
    fn reads(&self) -> &'static [&'static str] {
        &[
            "pods",
            "daemonsets.apps",
            "deployments.apps",
            "jobs.batch",
            "replicasets.apps",
            "statefulsets.apps",
        ]
    }

    fn forget(&mut self) {
        self.census.forget();
    }

    fn observe(&mut self, change: &Change<'_>, touched: &mut AffectedSubjects) {
        if change.is_of("pods") {
            self.census.observe(change, touched);
            return;
        }
        if !WORKLOADS.iter().any(|(_, resource)| change.is_of(resource)) {
            return;
        }
        touched.add(Subject::of(change.object));
        if let Some(deployment) = Subject::controller_of(change.object) {
            touched.add(deployment);
        }
    }

    fn judge(&self, subject: &Subject, moment: &EvaluationPoint<'_>) -> Judgement {
        match self.find(subject, moment.view) {
            Some(workload) => Judgement::when(self.gaps(workload, moment.view).is_empty()),
            None => Judgement::Idle,
        }
    }

    fn explain(&self, subject: &Subject, moment: &EvaluationPoint<'_>) -> Explanation {
        let Some(workload) = self.find(subject, moment.view) else { return Explanation::default() };
        let gaps = self.gaps(workload, moment.view);
        let Some(first) = gaps.first() else {
            return Explanation {
                observed: "the desired number of pods".to_owned(),
                allowed: "any other number".to_owned(),
                evidence: Vec::new(),
            };
        };
        Explanation {
            observed: format!("{}: {}", first.what, first.is),
            allowed: format!("exactly {}", first.wanted),
            evidence: gaps[1..]
                .iter()
                .map(|gap| format!("{}: {}, expected {}", gap.what, gap.is, gap.wanted))
                .collect(),
        }
    }
}
