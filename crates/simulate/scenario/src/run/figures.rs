//! Computes the figures of a run, commit by commit.

use crate::format::{FigureKind, FigureSpec, ObjectSelector};
use crate::run::result::{Figure, FindingKind, RunResult};
use controlplane::{Commit, World};
use object::{ObjectExt, Text, Value};
use rules::property::{Formula, is_live};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use store::{Event, EventKind, Snapshot};
use view::View;

/// The user agents that count as controllers when amplification is measured.
const CONTROLLERS: &str = "kube-controller-manager";

/// The maximum number of points in a time series. Beyond it, the higher of each two neighbours is kept.
const COURSE_POINTS_MAX: usize = 4096;

/// The values of a figure over time. Each value holds until the next point.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TimeSeries {
    pub figure: String,
    /// Virtual times since the run began, ascending, with the value from then on.
    pub points: Vec<(Duration, f64)>,
}

/// The running state of one figure.
#[derive(Clone, Debug, Default)]
struct Gauge {
    now: f64,
    peak: f64,
    /// The history of `now`, for figures that rise and fall.
    course: Vec<(Duration, f64)>,
    /// For amplification: the total size of all changes.
    size: f64,
    /// For live pods: the UIDs of the pods that count.
    live: BTreeSet<Text>,
    /// For reaction time: since when each owner's spec has been unobserved, by UID.
    unseen: BTreeMap<Text, Duration>,
}

/// Measures a run.
pub(crate) struct Figures {
    specs: Vec<FigureSpec>,
    gauges: Vec<Gauge>,
}

impl Figures {
    /// Starts from the initial state. A scenario's own objects count as a change that controllers react to;
    /// the objects of an existing cluster do not.
    pub(crate) fn begin(specs: &[FigureSpec], state: &Snapshot, is_scenarios: bool) -> Self {
        let mut figures = Self { specs: specs.to_vec(), gauges: vec![Gauge::default(); specs.len()] };
        figures.begin_anew(Duration::ZERO, state);
        if !is_scenarios {
            return figures;
        }
        for (spec, gauge) in figures.specs.iter().zip(&mut figures.gauges) {
            if let FigureKind::Amplification(owner) = &spec.of {
                let sizes = state.iter().filter(|(_, object)| is_owner(owner, object));
                gauge.size = sizes.fold(0.0, |sum, (_, object)| sum + size(object));
            }
        }
        figures
    }

    /// Recounts after a change that produced no commit.
    pub(crate) fn begin_anew(&mut self, at: Duration, state: &Snapshot) {
        for (spec, gauge) in self.specs.iter().zip(&mut self.gauges) {
            if let FigureKind::MaxLivePods(owner) | FigureKind::LivePods(owner) = &spec.of {
                let live = state.list("pods", None).filter(|pod| counts(owner, pod, state));
                gauge.live = live.map(|pod| pod.uid().into()).collect();
                gauge.now = gauge.live.len() as f64;
                gauge.peak = gauge.peak.max(gauge.now);
                gauge.note(at);
            }
        }
    }

    /// Returns the time series of each figure that rises and falls.
    pub(crate) fn courses(&self) -> Vec<TimeSeries> {
        let gauges = self.specs.iter().zip(&self.gauges).filter(|(_, gauge)| !gauge.course.is_empty());
        let course = |(spec, gauge): (&FigureSpec, &Gauge)| TimeSeries {
            figure: spec.name.clone(),
            points: gauge.course.clone(),
        };
        gauges.map(course).collect()
    }

    pub(crate) fn observe(&mut self, commit: &Commit) {
        for event in &commit.events {
            for (spec, gauge) in self.specs.iter().zip(&mut self.gauges) {
                gauge.observe(&spec.of, event, commit);
            }
        }
        for (spec, gauge) in self.specs.iter().zip(&mut self.gauges) {
            if matches!(spec.of, FigureKind::MaxLivePods(_) | FigureKind::LivePods(_)) {
                gauge.note(commit.at.elapsed());
            }
        }
    }

    /// Returns the final values.
    pub(crate) fn finish(
        &self,
        world: &World,
        view: &View,
        verdicts: &[rules::property::Verdict],
        scenario: &crate::Scenario,
        end: Duration,
    ) -> Vec<Figure> {
        let value = |spec: &FigureSpec, gauge: &Gauge| match &spec.of {
            FigureKind::MaxLivePods(_) => Some(gauge.peak),
            FigureKind::LivePods(_) | FigureKind::Writes { .. } => Some(gauge.now),
            FigureKind::Amplification(_) => (gauge.size > 0.0).then(|| gauge.now / gauge.size),
            FigureKind::TimeToRecover(property) => {
                let verdict = verdicts.iter().find(|verdict| verdict.property == *property);
                verdict.and_then(|verdict| verdict.recovered_after).map(|time| time.as_secs_f64())
            }
            FigureKind::Load(figure) => super::run_rules::measure(*figure, world, scenario, end),
            FigureKind::Counter(suffix) => Some(world.sum_of_counters(suffix)),
            FigureKind::Value(of, text) => {
                let fits = |wanted: &str, is: &str| wanted.is_empty() || wanted == is;
                let object = view.snapshot().iter().map(|(_, object)| object).find(|object| {
                    object.kind() == of.kind
                        && fits(&of.namespace, object.namespace())
                        && fits(&of.name, object.name())
                });
                object.and_then(|object| Formula::new(text).ok()?.number(object, view).ok())
            }
            // The reaction time to a change that was never observed is unknown.
            FigureKind::ReactionTime(_) => gauge.unseen.is_empty().then_some(gauge.peak),
        };
        let figures = self.specs.iter().zip(&self.gauges);
        figures.map(|(spec, gauge)| Figure { name: spec.name.clone(), value: value(spec, gauge) }).collect()
    }
}

impl Gauge {
    /// Records the current value if it changed.
    fn note(&mut self, at: Duration) {
        match self.course.last_mut() {
            Some((_, last)) if *last == self.now => return,
            // Changes in one commit or at one instant form a single point.
            Some((last_at, last)) if *last_at == at => *last = self.now,
            _ => self.course.push((at, self.now)),
        }
        if self.course.len() > COURSE_POINTS_MAX {
            let higher = |pair: &[(Duration, f64)]| {
                pair.iter().copied().max_by(|a, b| a.1.total_cmp(&b.1)).unwrap_or_default()
            };
            self.course = self.course.chunks(2).map(higher).collect();
        }
    }

    fn observe(&mut self, kind: &FigureKind, event: &Event, commit: &Commit) {
        let writer = &*commit.user_agent;
        match kind {
            FigureKind::MaxLivePods(owner) | FigureKind::LivePods(owner) if is_pod(event) => {
                let uid = event.object.uid();
                if event.kind != EventKind::Deleted && counts(owner, &event.object, &commit.after) {
                    self.live.insert(uid.into());
                } else {
                    self.live.remove(uid);
                }
                self.now = self.live.len() as f64;
                self.peak = self.peak.max(self.now);
            }
            FigureKind::Writes { resource, writer: prefix, kind } => {
                let is_counted = (resource.is_empty() || *resource == event.resource.to_string())
                    && writer.starts_with(prefix.as_str())
                    && kind.is_none_or(|kind| kind == event.kind);
                self.now += f64::from(u8::from(is_counted));
            }
            FigureKind::Amplification(owner) => self.amplify(owner, event, writer),
            FigureKind::ReactionTime(owner) if is_owner(owner, &event.object) => {
                self.react(event, commit.at.elapsed());
            }
            _ => {}
        }
    }

    fn react(&mut self, event: &Event, at: Duration) {
        let object = &event.object;
        let uid = event.object.uid();
        let seen = object["status"]["observedGeneration"].as_i64().unwrap_or(0);
        if event.kind != EventKind::Deleted && object.generation() > seen {
            self.unseen.entry(uid.into()).or_insert(at);
        } else if let Some(since) = self.unseen.remove(uid) {
            self.peak = self.peak.max(at.saturating_sub(since).as_secs_f64());
        }
    }

    fn amplify(&mut self, owner: &ObjectSelector, event: &Event, writer: &str) {
        let is_own = is_owner(owner, &event.object);
        let is_change = match &event.previous {
            None => event.kind == EventKind::Created,
            Some(previous) => {
                event.object.generation() > previous.generation() && event.kind == EventKind::Updated
            }
        };
        if is_own && is_change {
            self.size += change(event.previous.as_ref(), &event.object);
        }
        let concerns = is_own || (is_pod(event) && is_owned(owner, &event.object));
        if concerns && writer.starts_with(CONTROLLERS) {
            self.now += 1.0;
        }
    }
}

fn is_pod(event: &Event) -> bool {
    event.resource.group.is_empty() && &*event.resource.resource == "pods"
}

fn size(workload: &Value) -> f64 {
    workload["spec"]["replicas"].as_i64().unwrap_or(1) as f64
}

/// Returns how many pods a change affects: those added or removed by scaling, or all if the template changed.
fn change(before: Option<&Value>, after: &Value) -> f64 {
    let Some(before) = before else { return size(after) };
    if before["spec"]["template"] == after["spec"]["template"] && size(before) != size(after) {
        (size(after) - size(before)).abs()
    } else {
        size(after).max(size(before))
    }
}

/// Returns whether a pod is live and controlled by a matching owner, directly or through another workload.
fn counts(owner: &ObjectSelector, pod: &Value, state: &Snapshot) -> bool {
    is_live(pod, false)
        && (is_owned(owner, pod) || manager(pod, state).is_some_and(|of| is_managed(owner, of, state)))
}

fn is_managed(owner: &ObjectSelector, workload: &Value, state: &Snapshot) -> bool {
    is_owned(owner, workload) || manager(workload, state).is_some_and(|of| is_owned(owner, of))
}

/// Returns the workload that controls an object.
fn manager<'a>(object: &Value, state: &'a Snapshot) -> Option<&'a Value> {
    let of = object.controller_of()?;
    let resource = match of.kind {
        "ReplicaSet" => "replicasets.apps",
        "StatefulSet" => "statefulsets.apps",
        "DaemonSet" => "daemonsets.apps",
        "Deployment" => "deployments.apps",
        "Job" => "jobs.batch",
        "CronJob" => "cronjobs.batch",
        _ => return None,
    };
    state.get(resource, object.namespace(), of.name)
}

fn is_owned(owner: &ObjectSelector, pod: &Value) -> bool {
    let is_any = owner.kind.is_empty() && owner.name.is_empty();
    let fits = |wanted: &str, is: &str| wanted.is_empty() || wanted == is;
    fits(&owner.namespace, pod.namespace())
        && (is_any
            || pod.controller_of().is_some_and(|of| fits(&owner.kind, of.kind) && fits(&owner.name, of.name)))
}

fn is_owner(owner: &ObjectSelector, object: &Value) -> bool {
    let fits = |wanted: &str, is: &str| wanted.is_empty() || wanted == is;
    let is_workload =
        matches!(object.kind(), "ReplicaSet" | "StatefulSet" | "Deployment" | "DaemonSet" | "Job");
    (is_workload || (!owner.kind.is_empty() && object.api_version().contains('.')))
        && fits(&owner.kind, object.kind())
        && fits(&owner.namespace, object.namespace())
        && fits(&owner.name, object.name())
}

/// Returns the differences between the results and the scenario's expectations.
pub(crate) fn compare(
    expectations: &[crate::format::Expectation],
    gates: &controlplane::FeatureGates,
    result: &RunResult,
) -> Vec<super::Finding> {
    let applies = |expectation: &&crate::format::Expectation| {
        expectation.gates.iter().all(|(name, on)| gates.enabled(name) == *on)
    };

    let mut findings = Vec::new();
    let mut report_mismatch = |subject: &str, message: String| {
        findings.push(super::Finding::new(FindingKind::Unexpected, subject.to_owned(), message));
    };

    for expectation in expectations.iter().filter(applies) {
        for (name, (least, most)) in &expectation.figures {
            let range = match (least, most) {
                (least, most) if least == most => format!("{least}"),
                (least, most) if most.is_infinite() => format!("at least {least}"),
                (least, most) if least.is_infinite() => format!("at most {most}"),
                (least, most) => format!("{least} to {most}"),
            };
            match result.figure(name) {
                Some(value) if (*least..=*most).contains(&value) => {}
                Some(value) => report_mismatch(
                    name,
                    format!("measurement {name} is {value}, but the scenario expects {range}"),
                ),
                None => report_mismatch(
                    name,
                    format!("measurement {name} has no value, but the scenario expects {range}"),
                ),
            }
        }

        for (name, outcome) in &expectation.properties {
            let Some(verdict) = result.verdict(name) else { continue };
            if verdict.outcome != *outcome {
                let [found, expected] = [verdict.outcome, *outcome].map(super::describe_outcome);
                report_mismatch(
                    name,
                    format!(
                        "the result of property {name} is \"{found}\", but the scenario expects \"{expected}\""
                    ),
                );
            }
        }
    }

    findings
}
