//! What the last rollout changed.

use std::time::Duration;

use object::diff::{Change, Step};
use object::{ObjectExt, Time, Value};
use report::{Action, Code, Finding, ObjectRef, ObservationKind, Rollback};
use view::managers::{last_manager, writers};

use super::admission::is_whole_container;
use super::differences::{self, Shown, has_field};
use super::revisions::{self, Revision};
use super::{Diagnoser, Onset, SKEW, observe};
use crate::age::{Age, created_at};
use crate::codes;
use crate::impact::pods_of;

/// A revision that was replaced sooner may have been broken as well.
const PROVEN_AFTER: Duration = Duration::from_mins(15);

/// A problem that begins this soon after a change is taken for its effect, so the fix undoes the change.
pub(super) const AT_ONCE: Duration = Duration::from_mins(5);

/// The fields of a template that decide whether its pods can be scheduled.
const PLACEMENT: [&str; 9] = [
    "affinity",
    "hostNetwork",
    "nodeSelector",
    "ports",
    "priorityClassName",
    "resources",
    "tolerations",
    "topologySpreadConstraints",
    "volumes",
];

/// Fields of a template that tell its revisions apart, but do not affect its pods.
const BOOKKEEPING: [&str; 3] =
    ["pod-template-hash", "creationTimestamp", "kubectl.kubernetes.io/restartedAt"];

pub(super) fn explain(
    diagnoser: &Diagnoser<'_, '_>,
    finding: &mut Finding,
    pod: Option<&Value>,
    onset: Option<Onset>,
) {
    let view = diagnoser.view;
    let Some(workload) = diagnoser.workload(finding, pod) else { return };
    let all = revisions::of(view, workload);
    let [newest, older @ ..] = &all[..] else { return };

    let is_affected = |revision: &Revision<'_>| pods_of(view, finding).any(|pod| revision.has(pod));
    let failing: Vec<i64> =
        older.iter().filter(|revision| is_affected(revision)).map(|revision| revision.number).collect();
    if pod.is_some_and(|pod| !newest.has(pod)) && !is_affected(newest) {
        return;
    }

    let Some(time) = start(diagnoser, workload, newest) else { return };
    let has_ready_pods =
        |revision: &Revision<'_>| pods(diagnoser, workload, revision).any(ObjectExt::is_ready);
    let still_running = older.iter().find(|revision| has_ready_pods(revision));

    // Without a pod, the problem is that the revision has none, and its start is unknown.
    let onset = onset.or_else(|| pod.is_none().then(|| Onset { earliest: view.now(), latest: view.now() }));
    let is_unfinished = still_running.is_some() && !has_ready_pods(newest);
    if !is_unfinished && !onset.is_some_and(|onset| onset.follows(time)) {
        return;
    }

    let Some(working) = still_running.or_else(|| last_proven(&all)) else { return };
    let mut changes = differences::between(working.template, newest.template);
    changes.retain(|change| !BOOKKEEPING.iter().any(|field| has_field(change, field)));

    let author = author(workload, &changes, time);
    let by = author.map(|name| format!(", by {name}")).unwrap_or_default();
    let named = ObjectRef::of(workload);
    let is_own =
        finding.owner.as_ref().unwrap_or(&finding.object) == &named || finding.affected.contains(&named);
    let of = if is_own { String::new() } else { format!(" of {named}") };
    let rollout = format!("revision {}{of} ({}{by})", newest.number, Age::of(view, Some(time)).ago());
    if changes.is_empty() {
        let text = format!("{rollout} preceded the problem, but only restarted the pods");
        return observe(finding, ObservationKind::Change, text);
    }

    let describe = |change: &Change<'_>| match Shown::of(change, working.template, newest.template) {
        Shown { field, old: Some(old), new: Some(new) } if old == new => format!("changes {field}"),
        Shown { field, old: Some(old), new: Some(new) } => format!("changes {field} from {old} to {new}"),
        Shown { field, old: Some(old), .. } => format!("removes {field} ({old})"),
        Shown { field, new, .. } => format!("adds {field} ({})", new.unwrap_or_default()),
    };
    let summary = differences::summary(&changes, describe);
    if failing.contains(&working.number) {
        let text =
            format!("{rollout} has the same problem as revision {}, although it {summary}", working.number);
        return observe(finding, ObservationKind::Change, text);
    }

    let state = if still_running.is_some() { ", which still has ready pods" } else { "" };
    let text = format!(
        "{rollout} preceded the problem. Compared with revision {}{state}, it {summary}",
        working.number
    );
    observe(finding, ObservationKind::Change, text);

    if still_running.is_none() && !has_ready_pods(newest) {
        strategy(finding, workload);
    }

    // A healthy pod of the new revision shows that its template can work.
    let is_healthy = |pod: &Value| pod.is_ready() && !finding.affected.contains(&ObjectRef::of(pod));
    let can_work =
        finding.code != codes::POD_LOGS_ERRORS && pods(diagnoser, workload, newest).any(is_healthy);
    let failed_at_once = !can_work && onset.is_some_and(|onset| onset.earliest.since(time) <= AT_ONCE);

    if !can_cause(finding, &changes) {
        return;
    }
    if !is_unfinished && !failed_at_once {
        return finding.remedy.push(format!(
            "if the rollout is the cause, revert the changes since revision {}",
            working.number
        ));
    }

    // The kubelet has changed the files on the volumes, and the old template would not change them back.
    let has_claim = pod.is_some_and(|pod| {
        pod["spec"]["volumes"].items().iter().any(|volume| view::mounted_claim(pod, volume).is_some())
    });
    if has_claim && changes.iter().any(|change| has_field(change, "fsGroup") && change.old.is_none()) {
        let step = format!(
            "revert the changes to {named} since revision {}, and restore the permissions that fsGroup has changed on its volumes",
            working.number
        );
        return finding.remedy.insert(0, step);
    }

    let successor = all.iter().rfind(|revision| revision.number > working.number).unwrap_or(newest);
    let replaced = if successor.number == newest.number { Some(time) } else { successor.created() };
    let rollback = Rollback {
        workload: named,
        revision: working.number,
        period: working
            .created()
            .zip(replaced)
            .map(|(start, end)| start..end)
            .filter(|period| !period.is_empty()),
        changed_by: author.map(str::to_owned),
    };

    // What has worked before is safer than any new value.
    finding.actions.insert(0, Action::RollBack(rollback));
}

/// Returns whether changes to a template can cause a finding. Any rollout exposes a problem that all new pods have.
fn can_cause(finding: &Finding, changes: &[Change<'_>]) -> bool {
    let touches =
        |fields: &[&str]| changes.iter().any(|change| fields.iter().any(|field| has_field(change, field)));
    let adds_toleration = |change: &Change<'_>| has_field(change, "tolerations") && change.old.is_none();

    match Code::parse(&finding.code) {
        Some(codes::WORKLOAD_WEBHOOK_DOWN) => false,
        Some(codes::POD_UNSCHEDULABLE) => touches(&PLACEMENT) && !changes.iter().all(adds_toleration),
        // Pod Security does not look at what a container runs.
        Some(codes::WORKLOAD_REFUSED_BY_SECURITY) => {
            !changes.iter().all(|change| differences::SUSPECTS.iter().any(|field| has_field(change, field)))
        }
        Some(codes::POD_NOT_SCHEDULED) => touches(&["schedulerName"]),
        Some(codes::WORKLOAD_OVER_QUOTA | codes::WORKLOAD_OUTSIDE_LIMITS) => {
            touches(&["resources"]) || changes.iter().any(is_whole_container)
        }
        Some(codes::POD_IMAGE_PULL) => {
            touches(&["image", "imagePullPolicy", "imagePullSecrets", "serviceAccountName"])
                || changes.iter().any(is_whole_container)
        }
        _ => true,
    }
}

/// Says why a failed rolling update has left no working pods.
fn strategy(finding: &mut Finding, workload: &Value) {
    let spec = &workload["spec"];
    let unavailable = &spec["strategy"]["rollingUpdate"]["maxUnavailable"];

    if *unavailable == "100%" || unavailable.as_i64() >= Some(spec["replicas"].as_i64().unwrap_or(1)) {
        let text = format!(
            "with maxUnavailable {unavailable}, the rollout removed all old pods before a new one was Ready"
        );
        observe(finding, ObservationKind::Change, text);
    }
}

fn pods<'a: 'r, 'r>(
    diagnoser: &'r Diagnoser<'a, '_>,
    workload: &'r Value,
    revision: &'r Revision<'_>,
) -> impl Iterator<Item = &'r Value> {
    let controller = if workload.kind() == "Deployment" { revision.object } else { workload };
    let controlled =
        diagnoser.indexes.controlled_by(controller.namespace(), controller.kind(), controller.name());

    controlled.iter().copied().filter(|pod| !pod.is_deleting() && revision.has(pod))
}

/// Returns when the rollout of a revision began. A rollback uses an old revision again, whose pods are then its only date.
fn start(diagnoser: &Diagnoser<'_, '_>, workload: &Value, revision: &Revision<'_>) -> Option<Time> {
    let all = revisions::of(diagnoser.view, workload);
    let is_reused = all.iter().any(|other| other.created() > revision.created());

    if is_reused {
        pods(diagnoser, workload, revision).filter_map(created_at).min()
    } else {
        revision.created()
    }
}

/// Returns the newest revision but the first that lasted for a while, or else the second.
fn last_proven<'r, 'a>(all: &'r [Revision<'a>]) -> Option<&'r Revision<'a>> {
    for at in 1..all.len() {
        let (successor, revision) = (&all[at - 1], &all[at]);
        let times = successor.created().zip(revision.created());
        let has_lasted = times
            .is_none_or(|(replaced, created)| replaced < created || replaced.since(created) >= PROVEN_AFTER);

        // Someone has gone back to it, so the one before it was worse.
        let was_restored = all.get(at + 1).is_some_and(|earlier| earlier.created() > revision.created());
        if has_lasted || was_restored {
            return Some(revision);
        }
    }
    all.get(1)
}

/// Returns the field manager that made the changes. A removed field has no manager, so the time may have to tell.
fn author<'a>(workload: &'a Value, changes: &[Change<'_>], time: Time) -> Option<&'a str> {
    let owner_of = |change: &Change<'_>| {
        let path = [&[Step::Field("spec"), Step::Field("template")], &change.path[..]].concat();
        change.new.and_then(|_| last_manager(workload, &path))
    };
    let wrote_then = writers(workload).filter(|writer| {
        !writer.is_kubernetes()
            && writer.time().is_some_and(|wrote| wrote.since(time).max(time.since(wrote)) <= SKEW)
    });

    changes.iter().find_map(owner_of).or(wrote_then.last()).map(|manager| manager.name())
}
