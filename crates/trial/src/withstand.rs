//! Chapter 2: how the cluster withstands kubernetes#129795, played on its own objects.
//!
//! The largest ReplicaSet is doubled while the controller manager's watch of pods stands still: once with KEP-5647's
//! gate off, as every release before 1.36 has it, once with it on. Of a user's cluster more is taken away: `losses`.

use crate::losses;
use crate::rehearse::Release;
use controlplane::{Component, Programs};
use explore::{Course, Ground, Keep, LeftOut, RunResult, ScenarioFile, Settings, run_on};
use object::{ObjectExt, OwnerReference, Value};
use report::{
    Chapter, Chart, ChartKind, Evidence, Figure, Finding, Goal, ObjectRef, Outcome, Standing, Table,
};
use rules::property::Outcome as Held;
use schema::KubernetesVersion;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use view::View;

const ID: &str = "withstand";
const TITLE: &str = "Chapter 2: Withstand";
/// The gate that bounds what a stale cache can do (KEP-5647).
const GATE: &str = "StaleControllerConsistencyReplicaSet";
const SCENARIO: &str = include_str!("withstand.yaml");
/// What brings up manifests that never were in a cluster.
const BRING_UP: &str = "{apiVersion: seaworthy.dev/v1alpha1, kind: Scenario, metadata: {name: bring-up, title: \
                        Manifests are brought up}, deadlines: {runLength: 5m}}";
/// The property that the failure breaks.
const BOUNDED: &str = "replicaset-pods-bounded";
/// When the watch stands still, and for how long, as the scenario has it.
const STILL_FROM_MIN: f64 = 1.0;
const STILL_TO_MIN: f64 = 13.0;
/// So many kinds that were left out, and reasons for it, are named.
const LEFT_OUT_MAX: usize = 5;

/// Whose cluster it is: what an expected failure says of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Whose {
    /// The shakedown's: that the failure is reproduced is the proof.
    Shakedown,
    /// A user's: what its own version does by default counts.
    Users,
}

/// What is scaled, and the ReplicaSet that follows.
struct Subject<'a> {
    set: &'a Value,
    scaled: ObjectRef,
    replicas: i64,
}

/// One run, as far as it is shown.
struct Played {
    result: RunResult,
    courses: Vec<Course>,
}

/// A controller manager that is Kubernetes's own and no model.
pub struct RealManager {
    /// Its release, such as `1.36.3`.
    pub release: String,
    /// The program.
    pub program: Arc<dyn controlplane::Program>,
}

/// Gives the real controller manager of a release, if there is one.
pub type Managers<'a> = &'a dyn Fn(Release) -> Option<RealManager>;

/// Plays the failure on a cluster's objects, with the real controller manager where there is one.
pub fn withstand(view: &View, whose: Whose, seed: u64, managers: Managers<'_>) -> Chapter {
    let mut chapter = Chapter::new(ID, TITLE);
    if let Err(unread) = view.readable("replicasets.apps")
        && !unread.is_not_given
    {
        chapter.errors.push(format!("ReplicaSets could not be read: {}", unread.reason));
        return chapter;
    }
    let (version, said) = version_of(view);
    let (mut ground, left) = Ground::of(view, version);
    let (count, made_nodes) = (ground.objects().len(), ground.made_nodes());
    let brought_up = is_to_be_brought_up(ground.objects());
    if brought_up {
        match bring_up(&ground, seed) {
            Ok(up) => ground = up,
            Err(why) => {
                chapter.errors.push(why);
                return chapter;
            }
        }
    }
    let Some(subject) = subject(ground.objects()) else {
        let is_given = ground.objects().iter().any(|object| object.kind() == "ReplicaSet");
        let has = if is_given || view.readable("replicasets.apps").is_ok() {
            "has all its pods"
        } else {
            "was given"
        };
        chapter.skipped = Some(format!("no ReplicaSet {has}, so there is none to double"));
        return chapter;
    };
    chapter.prose.extend(said);
    let manager = managers(version.into());
    chapter.prose.push(match &manager {
        Some(manager) => format!(
            "The controllers are those of Kubernetes {} itself, compiled to run in the simulation.",
            manager.release
        ),
        None => format!(
            "The controllers are models. With Go installed, `seaworthy guest build kubernetes@{version}.N` builds the \
             real ones of a release, and this chapter takes them."
        ),
    });
    let runs = match play(&ground, &subject, seed, manager.as_ref()) {
        Ok(runs) => runs,
        Err(why) => {
            chapter.errors.push(why);
            return chapter;
        }
    };
    let troubles = runs.iter().flat_map(|run| &run.result.findings).map(|finding| finding.message.clone());
    chapter.errors.extend(troubles.collect::<BTreeSet<String>>());
    tell(&mut chapter, &subject, &ground, (count, made_nodes));
    if brought_up {
        let said = "No pod among them ran, so they were brought up in the simulator first.";
        chapter.prose.push(said.to_owned());
    }
    tell_left_out(&mut chapter, &left);
    compare(&mut chapter, &subject, &runs);
    let by_default = controlplane::Gates::of(version).enabled(GATE);
    judge(&mut chapter, &subject, &runs, by_default, whose);
    if whose == Whose::Users {
        losses::judge(&mut chapter, &ground, seed);
    }
    chapter.judge();
    chapter
}

/// Gives a copy of a cluster that runs.
pub fn ground(view: &View, seed: u64) -> Result<Ground, String> {
    let (ground, _) = Ground::of(view, version_of(view).0);
    if is_to_be_brought_up(ground.objects()) { bring_up(&ground, seed) } else { Ok(ground) }
}

/// Tells whether there are workloads and no pod of theirs runs: manifests, or an export of a few kinds.
fn is_to_be_brought_up(objects: &[Value]) -> bool {
    let makes_pods = |object: &Value| matches!(object.kind(), "Deployment" | "ReplicaSet");
    let runs = |object: &Value| object.kind() == "Pod" && !object["spec"]["nodeName"].is_empty();
    subject(objects).is_none() && objects.iter().any(makes_pods) && !objects.iter().any(runs)
}

/// Lets the controllers make of a cluster's objects what they ask for; gives the cluster as it is then.
fn bring_up(ground: &Ground, seed: u64) -> Result<Ground, String> {
    let file = scenario("bring-up.yaml", BRING_UP)?;
    let run = run_on(ground, &file, &Settings::default(), seed, &Keep::default());
    let run = run.map_err(|error| error.to_string())?;
    if let Some(why) = run.result.broken_off {
        return Err(format!("what was given could not be brought up: {why}"));
    }
    let up = View::new(run.state, ground.now() + run.result.virtual_time);
    Ok(Ground::of(&up, ground.version()).0)
}

pub(crate) fn scenario(name: &str, text: &str) -> Result<ScenarioFile, String> {
    let file = ScenarioFile::parse(name, text, &|path| Err(format!("there is no file {path}")));
    file.map_err(|error| error.to_string())
}

/// Finds the largest ReplicaSet that has all its pods, and what a person would scale to scale it.
fn subject(objects: &[Value]) -> Option<Subject<'_>> {
    let is_whole = |set: &&Value| {
        let wanted = set["spec"]["replicas"].int();
        set.kind() == "ReplicaSet"
            && wanted > 0
            && set["status"]["replicas"].int() == wanted
            && !set.is_deleting()
    };
    let named = |set: &&Value| (set["spec"]["replicas"].int(), std::cmp::Reverse(set.full_name()));
    let set = objects.iter().filter(is_whole).max_by_key(named)?;
    let is_there = |owner: &OwnerReference<'_>| {
        owner.kind == "Deployment" && objects.iter().any(|object| object.uid() == owner.uid)
    };
    let scaled = match set.controller_of().filter(is_there) {
        Some(owner) => ObjectRef::new("apps/v1", "Deployment", set.namespace(), owner.name),
        None => ObjectRef::of(set),
    };
    Some(Subject { set, scaled, replicas: set["spec"]["replicas"].int() })
}

/// Gives the version to simulate, and says so where it is not what the cluster says of itself.
pub(crate) fn version_of(view: &View) -> (KubernetesVersion, Option<String>) {
    let latest = KubernetesVersion::LATEST;
    match (rules::release_of(view), view.kubernetes_version().map(KubernetesVersion::parse)) {
        (Some(version), Some(_)) => (version, None),
        (Some(version), None) => (
            version,
            Some(format!(
                "The API server's version is not among the objects; it is taken for {version}, as its newest kubelet has it."
            )),
        ),
        (None, Some(Err(why))) => (latest, Some(format!("The cluster is simulated as {latest}: {why}."))),
        (None, _) => {
            (latest, Some(format!("The cluster's version is not known; it is simulated as {latest}.")))
        }
    }
}

/// Plays it with the gate off, then on.
fn play(
    ground: &Ground,
    subject: &Subject<'_>,
    seed: u64,
    manager: Option<&RealManager>,
) -> Result<[Played; 2], String> {
    let file = scenario("withstand.yaml", SCENARIO)?;
    let parameters = [
        ("namespace", subject.set.namespace().to_owned()),
        ("replicaSet", subject.set.name().to_owned()),
        ("scaledKind", subject.scaled.kind.clone()),
        ("scaled", subject.scaled.name.clone()),
        ("replicas", (2 * subject.replicas).to_string()),
    ];
    let keep = Keep::default();
    let mut programs = Programs::default();
    if let Some(manager) = manager {
        programs.set(Component::ControllerManager.name(), Some(manager.program.clone()));
    }
    let run = |gate: bool| -> Result<Played, String> {
        let settings = Settings {
            parameters: parameters.iter().map(|(name, value)| ((*name).to_owned(), value.clone())).collect(),
            gates: [(GATE.to_owned(), gate)].into(),
            programs: programs.clone(),
            ..Settings::default()
        };
        let run = run_on(ground, &file, &settings, seed, &keep).map_err(|error| error.to_string())?;
        Ok(Played { result: run.result, courses: run.courses })
    };
    let mut runs = explore::for_each(&[false, true], |gate| run(*gate)).into_iter();
    let mut next = || runs.next().expect("each gate has its run");
    Ok([next()?, next()?])
}

fn tell(chapter: &mut Chapter, subject: &Subject<'_>, ground: &Ground, (count, made_nodes): (usize, usize)) {
    let set = subject.set.full_name();
    // Only a Deployment has one; `withstand.yaml` says why it is taken away.
    let changed =
        if subject.scaled.kind == "Deployment" { ", without a deadline for its progress," } else { "" };
    chapter.prose.push(format!(
        "{count} objects were loaded into a simulated control plane of Kubernetes {} whose clock stands at the look. {} was \
         scaled from {} to {} replicas{changed} while the controller manager's watch of pods stood still for 12 minutes \
         (kubernetes#129795); its ReplicaSet is {set}.",
        ground.version(),
        subject.scaled,
        subject.replicas,
        2 * subject.replicas,
    ));
    if made_nodes > 0 {
        let (nodes, were) = if made_nodes == 1 { ("node", "was") } else { ("nodes", "were") };
        let said = format!("No Node was given: {made_nodes} {nodes} with room for everything {were} made.");
        chapter.prose.push(said);
    }
    if !ground.without_controllers().is_empty() {
        chapter.prose.push(format!(
            "Not everything was given, so controllers that delete what belongs to something that is gone were left out: \
             {}.",
            ground.without_controllers().join(", ")
        ));
    }
}

/// Says what was not simulated, and why: one sentence for each reason.
fn tell_left_out(chapter: &mut Chapter, left: &[LeftOut]) {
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
        chapter.prose.push(format!("{count} {were} left out, {}{more}: {why}.", named.join(", ")));
    }
    if reasons.len() > LEFT_OUT_MAX {
        chapter.prose.push(format!("So were others, for {} more reasons.", reasons.len() - LEFT_OUT_MAX));
    }
}

fn peak(run: &RunResult) -> f64 {
    run.figure("pods").unwrap_or(0.0)
}

fn is_violated(run: &RunResult) -> bool {
    run.verdict(BOUNDED).is_some_and(|verdict| verdict.outcome == Held::Violated)
}

fn compare(chapter: &mut Chapter, subject: &Subject<'_>, runs: &[Played; 2]) {
    let [off, on] = runs.each_ref().map(|run| &run.result);
    let wanted = (2 * subject.replicas) as f64;
    let mut table =
        Table::new("The same failure without and with the mitigation", ["", "gate off", "gate on"]);
    let mut row = |what: &str, show: &dyn Fn(&RunResult) -> String| table.row([what, &show(off), &show(on)]);
    let figure = |name: &'static str, unit: &'static str| {
        move |run: &RunResult| {
            run.figure(name).map_or("never".to_owned(), |value| format!("{value:.1}{unit}"))
        }
    };
    row("pods at the peak", &|run| format!("{:.0}", peak(run)));
    row("pods at the end", &|run| format!("{:.0}", run.figure("podsAtEnd").unwrap_or(0.0)));
    row("controllers' writes per pod of the change", &figure("amplification", ""));
    row("time to recover", &figure("timeToRecover", " s"));
    row("no more pods than replicas", &|run| if is_violated(run) { "violated" } else { "held" }.to_owned());
    chapter.tables.push(table);
    let goal = Goal::AtMost(wanted);
    chapter.figures.push(Figure::new("pods at the peak, gate off", peak(off), "pods"));
    chapter.figures.push(Figure::new("pods at the peak, gate on", peak(on), "pods").goal(goal));
    let title = format!("Live pods of ReplicaSet {}", subject.set.full_name());
    let chart = Chart::new(title, ChartKind::Step, "virtual minutes", "pods")
        .series("gate off", points(&runs[0]))
        .series("gate on", points(&runs[1]))
        .mark(STILL_FROM_MIN, "watch stands still")
        .mark(STILL_TO_MIN, "watch goes on");
    chapter.charts.push(chart);
}

/// Gives the course of the number of pods, to the end of the run.
fn points(run: &Played) -> Vec<(f64, f64)> {
    let course = run.courses.iter().find(|course| course.figure == "pods");
    let points = course.map_or(&[][..], |course| course.points.as_slice());
    let end = points.last().map(|(_, pods)| (run.result.virtual_time, *pods));
    points.iter().copied().chain(end).map(|(at, pods)| (at.as_secs_f64() / 60.0, pods)).collect()
}

fn judge(chapter: &mut Chapter, subject: &Subject<'_>, runs: &[Played; 2], by_default: bool, whose: Whose) {
    let wanted = (2 * subject.replicas) as f64;
    let [off, on] = runs.each_ref().map(|run| &run.result);
    let (own, other) = if by_default { (on, off) } else { (off, on) };
    if peak(on) < wanted {
        chapter.errors.push(format!(
            "{} could not be scaled: {:.0} of {wanted} pods came about, so nothing is shown",
            subject.scaled,
            peak(on)
        ));
    }
    chapter.headline = format!(
        "{} pods wanted: {:.0} at the peak with the gate off, {:.0} with it on (its default here: {})",
        wanted,
        peak(off),
        peak(on),
        if by_default { "on" } else { "off" }
    );
    if is_violated(own) {
        chapter.findings.push(runaway(subject, own, by_default));
    }
    if !is_violated(other) {
        return;
    }
    let mut finding = runaway(subject, other, !by_default);
    let reason = match whose {
        Whose::Shakedown => "reproduced on purpose: this is what the gate prevents",
        Whose::Users => "not with this cluster's own setting of the gate",
    };
    finding.set_standing(Standing::Expected, reason);
    chapter.findings.push(finding);
}

fn runaway(subject: &Subject<'_>, run: &RunResult, gate: bool) -> Finding {
    let wanted = 2 * subject.replicas;
    let state = if gate { "on" } else { "off" };
    let title = format!(
        "with {GATE} {state}, a stalled watch of pods makes {:.0} pods where {wanted} are wanted",
        peak(run)
    );
    let set = ObjectRef::of(subject.set);
    let mut finding = Finding::new("REPLICASET_RUNAWAY", Outcome::Fail, set, title)
        .about([subject.scaled.kind.as_str(), &subject.scaled.namespace, &subject.scaled.name, "gate", state])
        .owned_by(subject.scaled.clone())
        .because(
            "the controller cannot see its own pods, waits five minutes, and creates them again: in a cluster that is \
             overloaded already, each round makes it worse (kubernetes#129795)",
        )
        .remedy(format!("run Kubernetes 1.36 or newer with feature gate {GATE} on (its default there)"))
        .remedy("seaworthy simulate k8s-129795 --seeds 200");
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
