//! Chapter 2: simulates kubernetes#129795 on the cluster's own objects.
//!
//! The largest ReplicaSet is doubled while the controller manager's pod watch is stalled: once with the
//! feature gate of KEP-5647 off, as in every version before 1.36, and once with it on. For a user's cluster,
//! the chapter also includes [`crate::losses`].

use crate::losses::{LossSelection, test_losses};
use controlplane::{Component, Programs};
use object::{CollectMap, ObjectExt, Value};
use rehearse::Bystanders;
use report::{
    Chapter, Chart, ChartKind, Evidence, Figure, Finding, Gap, GapKind, Goal, Impact, ObjectRef, Outcome,
    Standing, Table, plural,
};
use rules::property::Outcome as PropertyOutcome;
use scenario::simulation::{self, ControllerManagerLookup, RealControllerManager, SimulationError};
use scenario::{
    FindingKind, InitialState, RecordOptions, RunResult, ScenarioFile, Settings, SkippedObjects, TimeSeries,
    run_on,
};
use std::collections::{BTreeMap, BTreeSet};
use view::View;

const ID: &str = "withstand";
const TITLE: &str = "Resilience";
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
/// The maximum number of omitted kinds, and of reasons, that the chapter lists.
const LEFT_OUT_MAX: usize = 5;

/// Where a cluster comes from, which decides how a reproduced failure is reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClusterOrigin {
    /// The demo cluster, on which the failure is reproduced on purpose.
    Demo,
    /// A user's cluster, for which only its version's default of the feature gate counts.
    User,
}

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

/// Simulates failures on a copy of a cluster. The stalled watch uses the real controller manager if it is
/// available.
pub fn test_resilience(
    view: &View,
    state: &InitialState,
    origin: ClusterOrigin,
    parameters: &rules::Parameters,
    seed: u64,
    managers: ControllerManagerLookup<'_>,
    simulates_every_pod: bool,
) -> Chapter {
    let mut chapter = Chapter::new(ID, TITLE, report::Examined::count(state.stored().len(), "object"));
    chapter.errors.extend(simulation::read_errors(view));
    let (version, substitution) = simulation::version_of(view);
    chapter.prose.extend(substitution);
    let count = state.stored().len();
    chapter.prose.push(format!(
        "Loaded {} into a simulated Kubernetes {version} control plane.",
        plural(count, "object")
    ));

    if simulation::needs_bring_up(state) {
        chapter.prose.push("No pod in the input is running, so the workloads were started first.".to_owned());
    }
    let state = match simulation::start_workloads(state.clone(), seed) {
        Ok(state) => state,
        Err(error) => {
            chapter.errors.push(format!("the workloads could not be started: {error}"));
            chapter.judge();
            return chapter;
        }
    };

    if !state.without_controllers().is_empty() {
        chapter.prose.push(format!(
            "The input lacks some owners, so these controllers did not run: {}.",
            state.without_controllers().join(", ")
        ));
    }
    report_left_out(&mut chapter, state.skipped());

    let stalled_watch = simulation::check_entry(
        "stalled-watch",
        "a stalled pod watch does not multiply the pods of a ReplicaSet",
    );

    let bystanders = &if simulates_every_pod { Bystanders::default() } else { Bystanders::of(&state) };
    match stall_watch(&mut chapter, &state, bystanders, origin, seed, managers) {
        Ok(None) if origin == ClusterOrigin::User && rules::cluster_version(view).is_none() => {
            chapter.headline = format!(
                "the cluster is affected by kubernetes#129795 (too many pods after a stalled watch) if it \
                 is older than {FIXED_IN}"
            );
            chapter
                .checks
                .push(stalled_watch.with_skipped("the Kubernetes version of the cluster is unknown"));
        }
        Ok(None) if origin == ClusterOrigin::Demo || chapter.findings.iter().any(Finding::counts) => {}
        Ok(None) => chapter.checks.push(stalled_watch),
        Ok(Some(reason)) if origin == ClusterOrigin::Demo => chapter.errors.push(reason),
        Ok(Some(reason)) => {
            chapter.headline = "the stalled pod watch (kubernetes#129795) was not simulated".to_owned();
            chapter.gaps.push(Gap::new(GapKind::NotSimulated, "a stalled watch", &reason));
            chapter.checks.push(stalled_watch.with_skipped(reason));
        }
        Err(error) => chapter.errors.push(error.to_string()),
    }

    if origin == ClusterOrigin::User {
        // The losses say more about this cluster than the stalled watch, so they get the headline.
        let stalled = std::mem::take(&mut chapter.headline);
        chapter.prose.extend((!stalled.is_empty()).then(|| format!("Result: {stalled}.")));
        blame_version(&mut chapter, view);

        test_losses(&mut chapter, &state, bystanders, parameters, LossSelection::WithinBudget, seed);
        if chapter
            .findings
            .iter()
            .any(|finding| finding.counts() && finding.code == report::codes::REPLICASET_RUNAWAY)
        {
            chapter.headline += "; this version has a known bug";
        }
        simulation::describe_stand_ins(&mut chapter, &state);
        if chapter.figures.is_empty()
            && chapter.findings.is_empty()
            && chapter.checks.iter().all(|part| part.skipped.is_some())
        {
            chapter.skipped = chapter.checks.first().and_then(|part| part.skipped.clone());
        }
    }

    chapter.judge();
    chapter
}

/// Shows the warning about the stalled watch as a property of the version, which needs no action on any workload.
/// Its object stays, because waivers and baselines refer to it.
fn blame_version(chapter: &mut Chapter, view: &View) {
    let version = rules::cluster_version(view).map(|runs| format!(" {runs}")).unwrap_or_default();
    for finding in chapter.findings.iter_mut().filter(|finding| finding.outcome == Outcome::Warn) {
        finding.shown_as = Some(format!("Kubernetes{version}"));
        finding.impact = None;
    }
}

/// Doubles a ReplicaSet while the watch of pods is stalled. Returns the reason if this cluster does not allow that.
fn stall_watch(
    chapter: &mut Chapter,
    state: &InitialState,
    bystanders: &Bystanders,
    origin: ClusterOrigin,
    seed: u64,
    managers: ControllerManagerLookup<'_>,
) -> Result<Option<String>, SimulationError> {
    let Some(subject) = subject(state) else {
        let has_any = state.stored().count("replicasets.apps") > 0;
        let reason =
            if has_any { "no ReplicaSet has all its desired pods" } else { "the input has no ReplicaSet" };
        return Ok(Some(format!("{reason}, so no workload can be scaled up for this test")));
    };

    let version = state.version();
    let manager = managers(version.into());
    let state = &bystanders.leave_out(state, |deployment| *deployment == subject.scaled);
    let runs = play(state, &subject, seed, manager.as_ref())?;
    let wanted = 2 * subject.replicas;
    if peak(&runs[1].result) < wanted as f64 {
        let scaled = &subject.scaled;
        let created = peak(&runs[1].result);
        return Ok(Some(format!(
            "{scaled} could not be scaled to {wanted} pods: admission or a quota allowed only {created:.0}"
        )));
    }

    let aborted = runs.iter().filter_map(|run| run.result.broken_off.clone());
    let failures = runs.iter().flat_map(|run| &run.result.findings).filter(|finding| {
        origin == ClusterOrigin::Demo
            || matches!(finding.kind, FindingKind::ProgramFailed | FindingKind::StepFailed)
    });
    chapter
        .errors
        .extend(aborted.chain(failures.map(|finding| finding.message.clone())).collect::<BTreeSet<_>>());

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
    let by_default = controlplane::FeatureGates::of(version).enabled(GATE);
    judge(chapter, &subject, &runs, by_default, origin);
    Ok(None)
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

/// Adds one sentence for each reason why objects were not simulated.
fn report_left_out(chapter: &mut Chapter, left: &[SkippedObjects]) {
    let mut reasons: BTreeMap<&str, (usize, BTreeSet<&str>)> = BTreeMap::new();
    for left in left {
        let (count, kinds) = reasons.entry(&left.why).or_default();
        *count += left.count;
        kinds.insert(&left.what);
    }
    for (why, (count, kinds)) in reasons.iter().take(LEFT_OUT_MAX) {
        let named: Vec<&str> = kinds.iter().copied().take(LEFT_OUT_MAX).collect();
        let more = if kinds.len() > LEFT_OUT_MAX { " and others" } else { "" };
        let were = if *count == 1 { "object was" } else { "objects were" };
        chapter.prose.push(format!("{count} {were} not simulated ({}{more}): {why}.", named.join(", ")));
    }
    if reasons.len() > LEFT_OUT_MAX {
        chapter.prose.push(format!(
            "More objects were not simulated, for {}.",
            plural(reasons.len() - LEFT_OUT_MAX, "other reason")
        ));
    }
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

fn judge(
    chapter: &mut Chapter,
    subject: &ScaleTarget<'_>,
    runs: &[GateRun; 2],
    by_default: bool,
    origin: ClusterOrigin,
) {
    let wanted = (2 * subject.replicas) as f64;
    let [off, on] = runs.each_ref().map(|run| &run.result);
    let (own, other) = if by_default { (on, off) } else { (off, on) };
    chapter.headline = format!(
        "stalled pod watch: {wanted} pods desired; peak of {:.0} with the feature gate off, {:.0} with it \
         on (default: {})",
        peak(off),
        peak(on),
        if by_default { "on" } else { "off" }
    );
    if is_violated(own) {
        chapter.findings.push(runaway(subject, own, by_default, origin));
    }
    if !is_violated(other) {
        return;
    }
    let mut finding = runaway(subject, other, !by_default, origin);
    let reason = match origin {
        ClusterOrigin::Demo => {
            "the demo turns the feature gate off on purpose, to show the bug that the gate prevents"
        }
        ClusterOrigin::User => {
            "this does not happen with the default of the feature gate in this Kubernetes version"
        }
    };
    finding.set_standing(Standing::Expected, reason);
    chapter.findings.push(finding);
}

fn runaway(subject: &ScaleTarget<'_>, run: &RunResult, gate: bool, origin: ClusterOrigin) -> Finding {
    let wanted = 2 * subject.replicas;
    let state = if gate { "on" } else { "off" };
    let mut title =
        format!("a stalled pod watch creates {:.0} pods instead of {wanted} if {GATE} is {state}", peak(run));
    // Every cluster of a version is exposed alike, and nothing in this one is broken.
    let outcome = if origin == ClusterOrigin::User && !gate { Outcome::Warn } else { Outcome::Fail };
    if outcome == Outcome::Warn {
        title = format!("a stalled watch multiplies pods; fixed in {FIXED_IN}");
    }
    let set = ObjectRef::of(subject.set);
    let mut finding = Finding::new(report::codes::REPLICASET_RUNAWAY, outcome, set, title)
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
