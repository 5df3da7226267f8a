//! Simulates kubernetes#129795 on the cluster's own objects.
//!
//! The largest ReplicaSet is doubled while the controller manager's pod watch is stalled: once with the
//! feature gate of KEP-5647 off, as in every version before 1.36, and once with it on.

use controlplane::{Component, Programs};
use object::{CollectMap, ObjectExt, Value};
use rehearse::Bystanders;
use report::{
    Chapter, Chart, ChartKind, Evidence, Figure, Finding, Gap, GapKind, Goal, Impact, ObjectRef, Outcome,
    Standing, Table,
};
use rules::property::Outcome as PropertyOutcome;
use scenario::simulation::{self, ControllerManagerLookup, RealControllerManager, SimulationError};
use scenario::{
    FindingKind, InitialState, RecordOptions, RunResult, ScenarioFile, Settings, TimeSeries, run_on,
};
use std::collections::{BTreeMap, BTreeSet};

/// The feature gate that limits the effect of a stale cache (KEP-5647).
const GATE: &str = "StaleControllerConsistencyReplicaSet";
const SCENARIO: &str = include_str!("withstand.yaml");
/// The first version that has the gate on by default.
const FIXED_IN: &str = "1.36";
/// The property that the failure violates.
const BOUNDED: &str = "replicaset-pods-bounded";
/// The start and end of the stall in `withstand.yaml`, in minutes.
const STALL_FROM_MIN: f64 = 1.0;
const STALL_TO_MIN: f64 = 13.0;
/// How often the controller can create the missing pods during the stall, at one round in 5 minutes.
const ROUNDS_MAX: usize = 3;

/// The object that is scaled, and its ReplicaSet.
struct ScaleTarget<'a> {
    set: &'a Value,
    scaled: ObjectRef,
    replicas: i64,
}

/// One run, with the feature gate on or off.
struct GateRun {
    result: RunResult,
    courses: Vec<TimeSeries>,
}

/// The two runs of a stalled watch.
struct Stall<'a> {
    subject: ScaleTarget<'a>,
    off: RunResult,
    on: RunResult,
    is_on_by_default: bool,
}

/// Why there is no [`Stall`].
enum NotRun {
    Unsuitable(String),
    Failed(SimulationError),
}

impl Stall<'_> {
    fn summary(&self) -> String {
        format!(
            "stalled pod watch: {} pods desired; peak of {:.0} with the feature gate off, {:.0} with it on (default: {})",
            2 * self.subject.replicas,
            peak(&self.off),
            peak(&self.on),
            if self.is_on_by_default { "on" } else { "off" }
        )
    }

    fn finding(&self, gate: bool) -> Option<Finding> {
        let run = if gate { &self.on } else { &self.off };
        is_violated(run).then(|| runaway(&self.subject, run, gate))
    }

    /// Returns why a run was aborted, and its findings of the kinds that are errors.
    fn errors(&self, is_error: fn(&FindingKind) -> bool) -> BTreeSet<String> {
        let mut errors = BTreeSet::new();

        for run in [&self.off, &self.on] {
            errors.extend(run.broken_off.clone());
            errors.extend(run.findings.iter().filter(|it| is_error(&it.kind)).map(|it| it.message.clone()));
        }
        errors
    }
}

/// Adds to a chapter whether the cluster's version has the bug.
pub(crate) fn test(
    chapter: &mut Chapter,
    state: &InitialState,
    bystanders: &Bystanders<'_>,
    seed: u64,
    managers: ControllerManagerLookup<'_>,
) {
    let check = simulation::check_entry(
        "stalled-watch",
        "a stalled pod watch does not multiply the pods of a ReplicaSet",
    );
    let stall = match stall_watch(chapter, state, bystanders, seed, managers) {
        Ok(stall) => stall,
        Err(NotRun::Failed(error)) => return chapter.errors.push(error.to_string()),
        Err(NotRun::Unsuitable(reason)) => {
            // The claims are about losses.
            chapter
                .gaps
                .push(Gap::new(GapKind::NotSimulated, "a stalled watch", &reason).affecting_no_claim());
            return chapter.checks.push(check.with_skipped(reason));
        }
    };
    chapter
        .errors
        .extend(stall.errors(|kind| matches!(kind, FindingKind::ProgramFailed | FindingKind::StepFailed)));

    let version = rules::cluster_version(state.input());
    if version.is_some() {
        chapter.prose.push(format!("Result: {}.", stall.summary()));
        chapter.checks.extend(stall.finding(stall.is_on_by_default).is_none().then_some(check));
    } else {
        chapter.prose.push(format!(
            "Result: the cluster is affected by kubernetes#129795 (too many pods after a stalled watch) if it \
             is older than {FIXED_IN}."
        ));
        chapter.checks.push(check.with_skipped("the Kubernetes version of the cluster is unknown"));
    }

    for gate in [false, true] {
        let Some(mut finding) = stall.finding(gate) else { continue };

        if !gate {
            // The object stays, because waivers and baselines refer to it.
            finding.outcome = Outcome::Warn;
            finding.impact = None;
            finding.title = format!("a stalled watch multiplies pods; fixed in {FIXED_IN}");
            finding.shown_as =
                Some(version.as_ref().map_or("Kubernetes".to_owned(), |it| format!("Kubernetes {it}")));
        }
        if gate != stall.is_on_by_default {
            let reason =
                "this does not happen with the default of the feature gate in this Kubernetes version";
            finding.set_standing(Standing::Expected, reason);
        }
        chapter.findings.push(finding);
    }
}

/// Shows the bug on a cluster that is known to suit the test, so that anything else that happens is an error.
pub(crate) fn reproduce(
    chapter: &mut Chapter,
    state: &InitialState,
    seed: u64,
    managers: ControllerManagerLookup<'_>,
) {
    let stall = match stall_watch(chapter, state, &Bystanders::default(), seed, managers) {
        Ok(stall) => stall,
        Err(NotRun::Failed(error)) => return chapter.errors.push(error.to_string()),
        Err(NotRun::Unsuitable(reason)) => return chapter.errors.push(reason),
    };
    chapter.errors.extend(stall.errors(|_| true));
    chapter.headline = stall.summary();

    chapter.findings.extend(stall.finding(true));
    if let Some(mut finding) = stall.finding(false) {
        let reason = "the demo turns the feature gate off on purpose, to show the bug that the gate prevents";
        finding.set_standing(Standing::Expected, reason);
        chapter.findings.push(finding);
    }
}

/// Doubles a ReplicaSet while the watch of pods is stalled, and describes the runs in a chapter.
fn stall_watch<'a>(
    chapter: &mut Chapter,
    state: &'a InitialState,
    bystanders: &Bystanders<'_>,
    seed: u64,
    managers: ControllerManagerLookup<'_>,
) -> Result<Stall<'a>, NotRun> {
    let Some(subject) = subject(state) else {
        let has_any = state.stored().count("replicasets.apps") > 0;
        let reason =
            if has_any { "no ReplicaSet has all its desired pods" } else { "the input has no ReplicaSet" };
        return Err(NotRun::Unsuitable(format!("{reason}, so no workload can be scaled up for this test")));
    };

    let version = state.version();
    let manager = managers(version.into());
    let state = &bystanders.for_scaling(state, &subject.scaled, ROUNDS_MAX * subject.replicas as usize);
    let runs = play(state, &subject, seed, manager.as_ref()).map_err(NotRun::Failed)?;
    let wanted = 2 * subject.replicas;
    if peak(&runs[1].result) < wanted as f64 {
        let scaled = &subject.scaled;
        let created = peak(&runs[1].result);
        return Err(NotRun::Unsuitable(format!(
            "{scaled} could not be scaled to {wanted} pods: admission or a quota allowed only {created:.0}"
        )));
    }

    // Only a Deployment has a deadline; `withstand.yaml` says why it is removed.
    let changed =
        if subject.scaled.kind == "Deployment" { ", with progressDeadlineSeconds disabled," } else { "" };
    chapter.prose.push(format!(
        "{} was scaled from {} to {wanted} replicas{changed} while the controller manager's watch of pods was stalled for 12 \
         minutes (kubernetes#129795). Its ReplicaSet is {}.",
        subject.scaled,
        subject.replicas,
        subject.set.full_name(),
    ));
    chapter.prose.push(match &manager {
        Some(manager) => format!(
            "The real controllers of Kubernetes {} were used.",
            manager.release
        ),
        None => format!(
            "Simulated controllers were used. To use the real ones, build them once with `seaworthy guest build \
             kubernetes@{version}.PATCH` (requires Go and several minutes)."
        ),
    });

    compare(chapter, &subject, &runs);
    let is_on_by_default = controlplane::FeatureGates::of(version).enabled(GATE);
    let [off, on] = runs.map(|run| run.result);
    Ok(Stall { subject, off, on, is_on_by_default })
}

/// Finds the largest ReplicaSet that has all its pods, and the Deployment that owns it, if any. One that a
/// quota, an HPA or a paused Deployment may keep from doubling is the last choice.
fn subject(state: &InitialState) -> Option<ScaleTarget<'_>> {
    let list = |resource: &'static str| state.stored().list(resource, None);
    let deployments: BTreeMap<&str, &Value> = list("deployments.apps").map(|of| (of.uid(), of)).collect_map();
    let with_quota: BTreeSet<&str> = list("resourcequotas").map(ObjectExt::namespace).collect();
    let autoscaled: BTreeSet<(&str, &str)> = list("horizontalpodautoscalers.autoscaling")
        .map(|autoscaler| (autoscaler.namespace(), autoscaler["spec"]["scaleTargetRef"]["name"].str()))
        .collect();
    let candidates = list("replicasets.apps").filter_map(|set| {
        let replicas = set["spec"]["replicas"].int();
        let scaled = set.controller_of().and_then(|owner| deployments.get(owner.uid).copied()).unwrap_or(set);
        let is_whole = replicas > 0 && set["status"]["replicas"].int() == replicas && !set.is_deleting();
        // During a rollout, a Deployment divides new replicas among its ReplicaSets.
        let is_free = !with_quota.contains(set.namespace())
            && !autoscaled.contains(&(set.namespace(), scaled.name()))
            && !scaled["spec"]["paused"].bool()
            && scaled["status"]["replicas"].int() == replicas;
        is_whole.then(|| (is_free, ScaleTarget { set, scaled: ObjectRef::of(scaled), replicas }))
    });
    let best =
        candidates.max_by_key(|(is_free, of)| (*is_free, of.replicas, std::cmp::Reverse(of.set.full_name())));
    best.map(|(_, subject)| subject)
}

/// Runs the scenario with the feature gate off and on.
fn play(
    state: &InitialState,
    subject: &ScaleTarget<'_>,
    seed: u64,
    manager: Option<&RealControllerManager>,
) -> Result<[GateRun; 2], SimulationError> {
    let file = ScenarioFile::parse("withstand.yaml", SCENARIO, &scenario::no_files)?;
    let parameters = [
        ("namespace", subject.set.namespace().to_owned()),
        ("replicaSet", subject.set.name().to_owned()),
        ("scaledKind", subject.scaled.kind.clone()),
        ("scaled", subject.scaled.name.clone()),
        ("replicas", (2 * subject.replicas).to_string()),
    ];
    let record = RecordOptions::default();
    let mut programs = Programs::default();
    if let Some(manager) = manager {
        programs.set(Component::ControllerManager.name(), Some(manager.program.clone()));
    }
    let run = |gate: bool| -> Result<GateRun, SimulationError> {
        let settings = Settings {
            parameters: parameters.iter().map(|(name, value)| ((*name).to_owned(), value.clone())).collect(),
            gates: [(GATE.to_owned(), gate)].into(),
            programs: programs.clone(),
            ..Settings::default()
        };
        let run = run_on(state, &file, &settings, seed, &record)?;
        Ok(GateRun { result: run.result, courses: run.courses })
    };
    let mut runs = scenario::for_each(&[false, true], |gate| run(*gate)).into_iter();
    let mut next = || runs.next().expect("each gate has its run");
    Ok([next()?, next()?])
}

fn peak(run: &RunResult) -> f64 {
    run.figure("pods").unwrap_or(0.0)
}

fn is_violated(run: &RunResult) -> bool {
    run.verdict(BOUNDED).is_some_and(|verdict| verdict.outcome == PropertyOutcome::Violated)
}

fn compare(chapter: &mut Chapter, subject: &ScaleTarget<'_>, runs: &[GateRun; 2]) {
    let [off, on] = runs.each_ref().map(|run| &run.result);
    let wanted = (2 * subject.replicas) as f64;
    let mut table = Table::new(format!("Effect of the feature gate {GATE}"), ["", "gate off", "gate on"]);
    let mut row = |what: &str, show: &dyn Fn(&RunResult) -> String| table.row([what, &show(off), &show(on)]);
    let figure = |name: &'static str, unit: &'static str| {
        move |run: &RunResult| {
            run.figure(name).map_or("never".to_owned(), |value| format!("{value:.1}{unit}"))
        }
    };
    row("pods at the peak", &|run| format!("{:.0}", peak(run)));
    row("pods at the end", &|run| format!("{:.0}", run.figure("podsAtEnd").unwrap_or(0.0)));
    row("controller writes per added pod", &figure("amplification", ""));
    row("time to recover", &figure("timeToRecover", " s"));
    row("more pods than desired", &|run| if is_violated(run) { "yes" } else { "no" }.to_owned());
    chapter.tables.push(table);
    let goal = Goal::AtMost(wanted);
    chapter.figures.push(Figure::new("pods at the peak, gate off", peak(off), "pods"));
    chapter.figures.push(Figure::new("pods at the peak, gate on", peak(on), "pods").goal(goal));
    let title = format!("Live pods of ReplicaSet {}", subject.set.full_name());
    let chart = Chart::new(title, ChartKind::Step, "simulated minutes", "pods")
        .series("gate off", points(&runs[0]))
        .series("gate on", points(&runs[1]))
        .mark(STALL_FROM_MIN, "watch stalls")
        .mark(STALL_TO_MIN, "watch resumes");
    chapter.charts.push(chart);
}

/// Returns the number of pods over time, in minutes, up to the end of the run.
fn points(run: &GateRun) -> Vec<(f64, f64)> {
    let course = run.courses.iter().find(|course| course.figure == "pods");
    let points = course.map_or(&[][..], |course| course.points.as_slice());
    let end = points.last().map(|(_, pods)| (run.result.virtual_time, *pods));
    points.iter().copied().chain(end).map(|(at, pods)| (at.as_secs_f64() / 60.0, pods)).collect()
}

fn runaway(subject: &ScaleTarget<'_>, run: &RunResult, gate: bool) -> Finding {
    let wanted = 2 * subject.replicas;
    let state = if gate { "on" } else { "off" };
    let title =
        format!("a stalled pod watch creates {:.0} pods instead of {wanted} if {GATE} is {state}", peak(run));
    let set = ObjectRef::of(subject.set);
    let mut finding = Finding::new(report::codes::REPLICASET_RUNAWAY, Outcome::Fail, set, title)
        .about([subject.scaled.kind.as_str(), &subject.scaled.namespace, &subject.scaled.name, "gate", state])
        .owned_by(subject.scaled.clone())
        .because(
            "the ReplicaSet controller does not see the pods that it created, and creates them again every 5 minutes; this adds \
             load to a control plane that is already overloaded (kubernetes#129795)",
        )
        .remedy(format!("use Kubernetes {FIXED_IN} or later, where the feature gate {GATE} is on by default"))
        .remedy("seaworthy simulate k8s-129795 --seeds 200");
    finding.impact = Some(Impact::AtRisk);
    let violation = run.verdict(BOUNDED).and_then(|verdict| verdict.violation.as_ref());
    if let Some(violation) = violation {
        let at = violation.at.as_secs_f64();
        finding = finding.evidence(
            Evidence::new("/spec/replicas", format!("{} after {at:.0} s", violation.observed))
                .expected(violation.allowed.clone()),
        );
    }
    finding
}
