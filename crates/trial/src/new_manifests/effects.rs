//! What a change does to a cluster: the objects that it creates, changes and deletes, the restarts and the downtime.

use super::apply::Comparison;
use super::missing;
use super::plan::Plan;
use super::requests::{Item, essence};
use super::results::{CausedOutage, Doubt, Results};
use super::rollouts::Rollout;
use crate::codes;
use object::{CollectMap, ObjectExt, OrderBy, Value};
use rehearse::{Downtime, DurationRange, WorkloadTimes};
use report::change::{PRUNED, RESTARTS};
use report::claims::Assumption;
use report::{Chapter, Figure, Finding, Impact, ObjectRef, Outcome, Table, plural};
use rules::harm::{Harm, Outage};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use view::View;

const DOWNTIME: &str = "longest downtime, at most";

/// What happens to an object. The table lists them in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Effect {
    Rejected,
    Pruned,
    /// It is deleted and created again.
    Replaced,
    Changed,
    Created,
    /// A Secret exists, and its values are never compared.
    Applied,
    Hook,
    Kept,
    NotReached,
    Unchanged,
}

impl Effect {
    fn words(self) -> &'static str {
        match self {
            Self::Rejected => "rejected",
            Self::Pruned => "pruned",
            Self::Replaced => "replaced",
            Self::Changed => "changed",
            Self::Created => "created",
            Self::Applied => "applied",
            Self::Hook => "hook",
            Self::Kept => "kept",
            Self::NotReached => "not reached",
            Self::Unchanged => "unchanged",
        }
    }
}

struct Row {
    effect: Effect,
    pods: String,
    downtime: String,
}

impl Row {
    fn new(effect: Effect) -> Self {
        Self { effect, pods: String::new(), downtime: String::new() }
    }

    fn is_notable(&self) -> bool {
        self.effect != Effect::Unchanged || !self.pods.is_empty() || !self.downtime.is_empty()
    }
}

/// Counts the pods of each workload that the change ends.
pub(super) fn replaced_pods(comparison: &Comparison) -> BTreeMap<ObjectRef, usize> {
    let is_in = |view: &View, pod: &Value| {
        view.get("pods", pod.namespace(), pod.name())
            .is_some_and(|same| same.uid() == pod.uid() && !same.is_deleting())
    };

    let mut counts = BTreeMap::new();
    for pod in comparison.before.list("pods").filter(|pod| !pod.is_finished()) {
        if is_in(&comparison.control, pod) && !is_in(&comparison.after, pod) {
            *counts.entry(rules::workload_of(&comparison.before, pod)).or_default() += 1;
        }
    }
    counts
}

/// Adds the table of changes with its figures, and a finding for each Service or workload that has downtime.
pub(super) fn describe(
    plan: &Plan<'_>,
    comparison: &Comparison,
    times: &WorkloadTimes<'_>,
    results: &mut Results,
    chapter: &mut Chapter,
) {
    let mut rows = of_objects(plan, comparison, results);
    let replaced = replaced_pods(comparison);
    let restarts = add_pods(&mut rows, plan, comparison, &replaced, results);

    let mut longest = Duration::ZERO;
    for outage in &comparison.outages {
        let workload = outage.last_pod.as_ref().map(|pod| rules::workload_of(&comparison.before, pod));
        // Pods also come and go without the change.
        if workload.as_ref().is_some_and(|it| !replaced.contains_key(it) && !comparison.reached.contains(it))
        {
            continue;
        }

        let text = match &workload {
            Some(workload) if comparison.unplaced.contains_key(workload) => "not verified".to_owned(),
            Some(workload) if cannot_start(workload, results) => "no recovery".to_owned(),
            Some(workload) if !outage.recovers && is_stuck_in_doubt(workload, plan, comparison, results) => {
                "not verified".to_owned()
            }
            Some(workload) if outage.recovers && rolls_over_unknown_nodes(workload, comparison) => {
                let assumption = Assumption::new("several nodes run", workload.to_string());
                results.seen.assumptions.insert((workload.clone(), assumption));
                continue;
            }
            _ => {
                let range = outage.recovers.then(|| range(outage, workload.as_ref(), times));
                longest = longest.max(range.unwrap_or_default().longest);
                report_outage(outage, range, workload.as_ref(), plan, results);
                range.map_or_else(|| "no recovery".to_owned(), |range| range.to_string())
            }
        };
        rows.entry(outage.subject.object.clone()).or_insert_with(|| Row::new(Effect::Unchanged)).downtime =
            text;
    }

    for (effects, name) in [
        (&[Effect::Created][..], "objects created"),
        (&[Effect::Changed, Effect::Replaced][..], "objects changed"),
        (&[Effect::Pruned][..], PRUNED),
    ] {
        let count = rows.values().filter(|row| effects.contains(&row.effect)).count();
        chapter.figures.push(Figure::new(name, count as f64, ""));
    }
    chapter.figures.push(Figure::new(RESTARTS, restarts as f64, ""));
    chapter.figures.push(Figure::new(DOWNTIME, longest.as_secs_f64(), "s"));
    chapter.tables.push(table(rows));
}

/// Returns what a manifest does to its object, if it is applied.
pub(super) fn effect_of(item: &Item, comparison: &Comparison) -> Effect {
    let kind = item.object.kind();

    match (item.find(&comparison.before), item.find(&comparison.after)) {
        (None, _) if kind == "Namespace" && controlplane::SYSTEM_NAMESPACES.contains(&item.object.name()) => {
            Effect::Unchanged
        }
        (None, _) => Effect::Created,
        _ if comparison.replaced.contains(&item.name()) => Effect::Replaced,
        (Some(_), _) if kind == "Secret" => Effect::Applied,
        (Some(old), new) => {
            // Controllers also write to an object without the change.
            let same = |other: Option<&Value>| other.map(essence) == new.map(essence);
            if same(Some(old)) || same(item.find(&comparison.control)) {
                Effect::Unchanged
            } else {
                Effect::Changed
            }
        }
    }
}

fn of_objects(plan: &Plan<'_>, comparison: &Comparison, results: &Results) -> BTreeMap<ObjectRef, Row> {
    let ordinary =
        plan.first.iter().chain(&plan.objects).map(|item| (item.name(), effect_of(item, comparison)));
    let hooks = plan.hooks.iter().map(|item| (item.name(), Effect::Hook));
    let pruned = plan.pruned().map(|item| (item.name(), Effect::Pruned));
    let planned = ordinary.chain(hooks).chain(pruned).map(|(name, effect)| {
        let effect = if comparison.reached.contains(&name) { effect } else { Effect::NotReached };
        (name, effect)
    });

    let kept = plan.kept.iter().map(|item| (item.name(), Effect::Kept));
    let rejected = results.rejected().map(|name| (name.clone(), Effect::Rejected));
    planned.chain(kept).chain(rejected).map(|(name, effect)| (name, Row::new(effect))).collect_map()
}

/// Says what happens to the pods of each workload, and returns the number of those that restart.
fn add_pods(
    rows: &mut BTreeMap<ObjectRef, Row>,
    plan: &Plan<'_>,
    comparison: &Comparison,
    replaced: &BTreeMap<ObjectRef, usize>,
    results: &mut Results,
) -> usize {
    let mut started: BTreeMap<ObjectRef, usize> = BTreeMap::new();
    for pod in comparison.after.list("pods").filter(|pod| !pod.is_finished()) {
        let old = comparison.before.get("pods", pod.namespace(), pod.name());
        if old.is_none_or(|old| old.uid() != pod.uid()) {
            *started.entry(rules::workload_of(&comparison.after, pod)).or_default() += 1;
        }
    }

    let mut restarts = 0;
    let workloads = replaced.keys().chain(started.keys().filter(|name| comparison.reached.contains(*name)));
    for name in workloads.collect::<BTreeSet<_>>() {
        let ended = replaced.get(name).copied().unwrap_or_default();
        let new = started.get(name).copied().unwrap_or_default();
        let restarted = ended.min(new);
        restarts += if cannot_start(name, results) { 0 } else { restarted };

        let counts = [(restarted, "restarted"), (new - restarted, "added"), (ended - restarted, "removed")];
        let parts =
            counts.iter().filter(|(count, _)| *count > 0).map(|(count, verb)| format!("{count} {verb}"));
        let row = rows.entry(name.clone()).or_insert_with(|| Row::new(Effect::Unchanged));
        row.pods = if cannot_start(name, results) {
            "cannot start".to_owned()
        } else {
            parts.collect::<Vec<_>>().join(", ")
        };

        // A copy of one namespace has room that the cluster lacks.
        if new > 0 && comparison.before.namespace().is_some() {
            let reason =
                "the pods of other namespaces were not read, so the free capacity of the nodes is unknown";
            results.doubt(Doubt::Essential, name.clone(), reason);
        }
    }

    for item in &plan.objects {
        let name = item.name();
        let is_stuck = Rollout::of(item, &comparison.after).is_some_and(|rollout| !rollout.is_complete);

        if let Some(row) = rows
            .get_mut(&name)
            .filter(|row| matches!(row.effect, Effect::Created | Effect::Changed | Effect::Replaced))
        {
            let is_in_doubt = is_stuck && results.is_unverified(&name) && !results.explained.contains(&name);

            if is_in_doubt || comparison.unplaced.contains_key(&name) {
                row.pods = "not verified".to_owned();
            } else if is_stuck {
                row.pods = "rollout stuck".to_owned();
            }
        }
    }
    restarts
}

/// A simulated container starts without its configuration, but a real one does not.
fn cannot_start(workload: &ObjectRef, results: &Results) -> bool {
    results.unstartable.contains(workload)
        || results.findings.iter().any(|finding| {
            let mut objects = finding.affected.iter().chain(&finding.owner).chain([&finding.object]);
            finding.outcome == Outcome::Fail
                && missing::misses_object(finding)
                && objects.any(|it| it == workload)
        })
}

/// Returns whether the pods of a workload may be missing only in the simulation.
fn is_stuck_in_doubt(
    workload: &ObjectRef,
    plan: &Plan<'_>,
    comparison: &Comparison,
    results: &Results,
) -> bool {
    let item = plan.objects.iter().find(|item| item.name() == *workload);
    let rollout = item.and_then(|item| Rollout::of(item, &comparison.after));

    results.is_unverified(workload) && rollout.is_some_and(|rollout| !rollout.is_complete)
}

/// Returns whether a DaemonSet is down only because one node stands in for all.
fn rolls_over_unknown_nodes(workload: &ObjectRef, comparison: &Comparison) -> bool {
    let Some(daemons) = rules::harm::object_of(&comparison.after, workload) else { return false };

    workload.kind == "DaemonSet"
        && comparison.changed.made_nodes() == 1
        && !comparison.replaced.contains(workload)
        && daemons["spec"]["updateStrategy"]["rollingUpdate"]["maxUnavailable"] != "100%"
}

/// Returns whether the change scales a workload to zero.
fn is_stopped(workload: &ObjectRef, plan: &Plan<'_>) -> bool {
    plan.objects.iter().any(|item| item.name() == *workload && item.object["spec"]["replicas"] == 0)
}

/// Widens a simulated outage by the time that real pods may need beyond the simulated ones.
fn range(outage: &Outage, workload: Option<&ObjectRef>, times: &WorkloadTimes<'_>) -> DurationRange {
    let pod = outage.last_pod.as_ref().unwrap_or(&Value::Null);
    let restart = times.restart(workload.unwrap_or(&outage.subject.object), pod);
    let longest = outage.duration + restart.longest.saturating_sub(restart.shortest);

    DurationRange {
        shortest: Duration::from_secs(outage.duration.as_secs()),
        longest: Duration::from_secs(longest.as_secs() + 1),
    }
}

fn report_outage(
    outage: &Outage,
    range: Option<DurationRange>,
    workload: Option<&ObjectRef>,
    plan: &Plan<'_>,
    results: &mut Results,
) {
    let object = &outage.subject.object;

    // A DaemonSet is stopped by a selector that no node matches, as other workloads are by zero replicas.
    if range.is_none() && object.kind == "DaemonSet" {
        return;
    }
    results.seen.outages.push(CausedOutage {
        object: object.clone(),
        workload: workload.cloned(),
        harm: outage.harm,
        longest: range.map(|range| range.longest),
    });

    let is_explained = |object: &ObjectRef| results.explained.contains(object);
    if range.is_none() && (is_explained(object) || workload.is_some_and(is_explained)) {
        return;
    }

    if !outage.subject.is_service() {
        results.findings.extend((!outage.is_shown_by_service).then(|| of_workload(outage, range)));
        return;
    }

    results.downtimes.push(Downtime::of(outage, range.unwrap_or_default()));

    let (outcome, title, remedy) = match (range, workload) {
        (Some(range), _) => (
            Outcome::Warn,
            format!("would have no Ready pod for {range}"),
            "let new pods become Ready before the old ones stop, or apply the change in a maintenance window",
        ),
        (None, Some(workload)) if is_stopped(workload, plan) => (
            Outcome::Warn,
            format!("would have no Ready pod, because {workload} is scaled to zero"),
            "no action is needed if the Service has no clients",
        ),
        (None, _) => (
            Outcome::Fail,
            "would lose all its Ready pods, and not recover".to_owned(),
            "check that the selector of the Service matches the labels of pods that exist after the change",
        ),
    };

    let mut finding = Finding::new(codes::ARRIVAL_DOWNTIME, outcome, object.clone(), title)
        .because("requests to a Service fail while it has no Ready pod");
    finding.impact = Some(if outcome == Outcome::Fail { Impact::Outage } else { Impact::AtRisk });
    results.findings.push(finding.remedy(remedy));
}

fn of_workload(outage: &Outage, range: Option<DurationRange>) -> Finding {
    let (state, why, remedy) = match outage.harm {
        Harm::Down => (
            "would have no Ready pod",
            "a workload does no work while it has no Ready pod",
            "let new pods become Ready before the old ones stop, or apply the change in a maintenance window",
        ),
        Harm::BelowMajority => (
            "would lose its majority",
            "members that vote cannot elect a leader or accept writes without a majority",
            "restart one member at a time, and only while all others are Ready",
        ),
    };
    let (outcome, title) = match range {
        Some(range) => (Outcome::Warn, format!("{state} for {range}")),
        None => (Outcome::Fail, format!("{state}, and not recover")),
    };

    let mut finding = Finding::new(codes::ARRIVAL_DOWNTIME, outcome, outage.subject.object.clone(), title);
    finding.impact = Some(if outcome == Outcome::Fail { Impact::Outage } else { Impact::AtRisk });
    finding.because(why).remedy(remedy)
}

/// Lists downtime first, then the workloads whose pods change. The unchanged objects share a row.
fn table(rows: BTreeMap<ObjectRef, Row>) -> Table {
    let (mut notable, unchanged): (Vec<_>, Vec<_>) = rows.into_iter().partition(|(_, row)| row.is_notable());
    notable.order_by_key(|(_, row)| {
        (row.effect != Effect::Rejected, row.downtime.is_empty(), row.pods.is_empty(), row.effect)
    });

    let mut table = Table::new(report::change::TABLE, ["object", "change", "pods", "downtime"]);
    for (name, row) in notable {
        table.row([name.to_string(), row.effect.words().to_owned(), row.pods, row.downtime]);
    }
    match &unchanged[..] {
        [] => {}
        [(only, _)] => table.row([only.to_string(), Effect::Unchanged.words().to_owned()]),
        several => table.row([plural(several.len(), "object"), Effect::Unchanged.words().to_owned()]),
    }
    table
}
