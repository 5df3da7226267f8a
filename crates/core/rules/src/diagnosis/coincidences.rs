//! What else happened when the problem of a working pod began: new lines in logs, restarts, new clients and edits.
//!
//! The error that repeats is often only an effect. Its trigger is logged once, at any level, and perhaps by a server.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use object::{ObjectExt, OrderBy, Time, Value};
use report::{EdgeKind, Finding, ObjectRef, ObservationKind};
use view::logs::LogName;
use view::managers::{FieldManager, writers};

use super::{Diagnoser, Onset, Patient, config, observe, rollout};
use crate::age::{Age, created_at};
use crate::causes::mentions::Mentions;
use crate::container::{Container, containers};
use crate::format::listed;
use crate::logs::echoes::Settings;
use crate::logs::level::Level;
use crate::logs::lines;
use crate::logs::templates::Template;
use crate::{events, workload};

/// Timeouts and probes delay the first sign of a problem by up to this time.
const BEFORE: Duration = Duration::from_mins(1);
const AFTER: Duration = Duration::from_secs(30);

const LINES_MAX: usize = 3;
/// How many pods of each server are searched.
const PODS_MAX: usize = 3;
/// If more workloads have started or stopped, none of them stands out.
const WORKLOADS_MAX: usize = 3;

/// The objects whose changes take effect without a new pod.
const EDITED: [&str; 6] = [
    "configmaps",
    "secrets",
    "services",
    "ingresses.networking.k8s.io",
    "networkpolicies.networking.k8s.io",
    "serviceaccounts",
];

/// The first line of its template in a log.
struct NewLine<'a> {
    pod: &'a Value,
    container: &'a str,
    text: String,
    level: Level,
    time: Time,
}

pub(super) fn explain<'a>(
    diagnoser: &Diagnoser<'a, '_>,
    finding: &mut Finding,
    patient: Patient<'a>,
    period: Onset,
) {
    let Diagnoser { view, graph, .. } = *diagnoser;
    let is_explained = finding.diagnosis.iter().any(|observation| observation.kind == ObservationKind::Cause);
    if is_explained {
        return;
    }

    stopped_workloads(diagnoser, finding, patient.pod, period);

    let onset = period.earliest;
    if !is_earlier(created_at(patient.pod), onset) {
        return;
    }

    let servers = Mentions::of(graph, finding, patient).suspects(graph, &workload::of_pod(view, patient.pod));

    // Only the time connects these to the problem, so any other change is a better lead.
    if finding.diagnosis.iter().all(|observation| observation.kind != ObservationKind::Change) {
        rollouts(diagnoser, finding, patient.pod, onset);
        edits(diagnoser, finding, patient.pod, onset);
    }

    restarts(diagnoser, finding, patient, onset);
    new_clients(diagnoser, finding, patient.pod, &servers, onset);
    if diagnoser.may_quote {
        new_lines(diagnoser, finding, patient, &servers, onset);
    }
}

fn is_earlier(time: Option<Time>, onset: Time) -> bool {
    time.is_some_and(|time| onset.since(time) > BEFORE)
}

fn coincides(time: Time, onset: Time) -> bool {
    onset.since(time) <= BEFORE && time.since(onset) <= AFTER
}

/// A workload without replicas has no finding, and a dependency on it need not show in any manifest.
fn stopped_workloads(diagnoser: &Diagnoser<'_, '_>, finding: &mut Finding, pod: &Value, period: Onset) {
    let view = &diagnoser.view.recording();

    let mut texts = Vec::new();
    for resource in ["deployments.apps", "statefulsets.apps"] {
        for stopped in view.list_in(resource, pod.namespace()).filter(|it| it["spec"]["replicas"] == 0) {
            let last =
                diagnoser.indexes.events_naming(stopped).iter().copied().filter_map(events::happened).max();

            if last.is_some_and(|time| period.follows(time) && is_earlier(created_at(pod), time)) {
                let ago = Age::of(view, last).ago();
                texts.push(format!("{} was scaled to zero replicas {ago}", ObjectRef::of(stopped)));
            }
        }
    }
    add_changes(finding, texts);
}

/// Says what the rollouts of other workloads changed, without advising a rollback.
fn rollouts(diagnoser: &Diagnoser<'_, '_>, finding: &mut Finding, pod: &Value, onset: Time) {
    let view = diagnoser.view;

    let mut started = BTreeMap::new();
    for other in view.list_in("pods", pod.namespace()) {
        if !view::is_controlled_by(other, "Job")
            && created_at(other).is_some_and(|time| coincides(time, onset))
        {
            started.insert(workload::of_pod(view, other), other);
        }
    }
    if started.len() > WORKLOADS_MAX {
        return;
    }

    let mut explained = finding.clone();
    for other in started.into_values() {
        rollout::explain(diagnoser, &mut explained, Some(other), Some(Onset::at(onset)));
    }
    finding.diagnosis = explained.diagnosis;
}

/// Names the objects of the namespace that a user or a pipeline wrote when the problem began.
fn edits(diagnoser: &Diagnoser<'_, '_>, finding: &mut Finding, pod: &Value, onset: Time) {
    let view = &diagnoser.view.recording();

    let mut texts = Vec::new();
    for object in EDITED.iter().flat_map(|resource| view.list_in(*resource, pod.namespace())) {
        let mut users = writers(object).filter(FieldManager::is_user);
        let Some(writer) = users.find(|user| user.time().is_some_and(|time| coincides(time, onset))) else {
            continue;
        };

        // The only manager of an object has all fields, whichever it changed.
        let owned = writer.fields()["f:spec"].entries().filter(|_| writers(object).count() > 1);
        let fields: Vec<String> = owned
            .filter_map(|(field, _)| Some(format!("spec.{}", field.as_str().strip_prefix("f:")?)))
            .collect();
        let parts =
            if fields.is_empty() { config::keys(object, writer) } else { format!(", {}", listed(&fields)) };

        let verb = if is_earlier(created_at(object), onset) { "changed" } else { "created" };
        texts.push(format!(
            "{} was {verb} when the problem began (by {}{parts})",
            ObjectRef::of(object),
            writer.name()
        ));
    }
    add_changes(finding, texts);
}

fn add_changes(finding: &mut Finding, texts: Vec<String>) {
    if texts.len() <= WORKLOADS_MAX {
        for text in texts {
            observe(finding, ObservationKind::Change, text);
        }
    }
}

fn restarts(diagnoser: &Diagnoser<'_, '_>, finding: &mut Finding, patient: Patient<'_>, onset: Time) {
    for other in containers(patient.pod) {
        let started = other.running_since().filter(|started| coincides(*started, onset));

        if started.is_some()
            && other.restarts() > 0
            && patient.container.is_some_and(|own| own.name != other.name)
        {
            let ago = Age::of(diagnoser.view, started).ago();
            let text =
                format!("container {:?} of the same pod restarted {ago}, when the problem began", other.name);
            observe(finding, ObservationKind::Change, text);
        }
    }
}

/// Names the workloads with new pods that call this pod, or share a server or a PVC with it.
fn new_clients(
    diagnoser: &Diagnoser<'_, '_>,
    finding: &mut Finding,
    pod: &Value,
    servers: &BTreeSet<ObjectRef>,
    onset: Time,
) {
    let Diagnoser { view, graph, .. } = *diagnoser;
    let own = workload::of_pod(view, pod);

    let mut shared = graph.targets(&ObjectRef::of(pod), EdgeKind::Mounts);
    shared.retain(|mounted| mounted.kind == "PersistentVolumeClaim");
    shared.extend(servers.iter().cloned());
    shared.extend(view.services_selecting(pod.namespace(), pod.labels()).into_iter().map(ObjectRef::of));

    let mut texts = BTreeSet::new();
    for other in view.list_in("pods", pod.namespace()) {
        if !created_at(other).is_some_and(|created| coincides(created, onset)) {
            continue;
        }

        let client = workload::of_pod(view, other);
        let mut used = graph.targets(&client, EdgeKind::Calls);
        used.extend(graph.targets(&ObjectRef::of(other), EdgeKind::Mounts));

        if let Some(object) = used.intersection(&shared).next().filter(|_| client != own) {
            texts.insert(format!("{client}, which uses {object}, started a pod when the problem began"));
        }
    }

    add_changes(finding, texts.into_iter().collect());
}

fn new_lines<'a>(
    diagnoser: &Diagnoser<'a, '_>,
    finding: &mut Finding,
    patient: Patient<'a>,
    servers: &BTreeSet<ObjectRef>,
    onset: Time,
) {
    let Diagnoser { view, graph, .. } = *diagnoser;

    let mut pods = vec![patient.pod];
    for service in servers.iter().filter_map(|service| graph.get(service)) {
        pods.extend(graph.pods_behind(service).into_iter().take(PODS_MAX));
    }

    let mut found = Vec::new();
    for pod in pods {
        for container in containers(pod) {
            found.extend(first_of_their_templates(diagnoser, pod, &container, onset));
        }
    }
    found.order_by_key(|line| (Reverse(line.level >= Level::Warning), line.time));

    let mut quoted: Vec<String> = finding.diagnosis.iter().map(|known| known.text.clone()).collect();
    let enough = quoted.len() + LINES_MAX;
    for line in found {
        let text = Settings::of(view, line.pod).quote(&line.text);
        if quoted.iter().any(|known| Template::of(known).matches(&Template::of(&text))) {
            continue;
        }

        let place = if !std::ptr::eq(line.pod, patient.pod) {
            format!(", in {}", workload::of_pod(view, line.pod))
        } else if patient.container.is_none_or(|own| own.name != line.container) {
            format!(", in container {:?}", line.container)
        } else {
            String::new()
        };
        observe(finding, ObservationKind::Log, format!("when it began{place}: {text}"));

        quoted.push(text);
        if quoted.len() == enough {
            break;
        }
    }
}

fn first_of_their_templates<'a>(
    diagnoser: &Diagnoser<'_, '_>,
    pod: &'a Value,
    container: &Container<'a>,
    onset: Time,
) -> Vec<NewLine<'a>> {
    let view = diagnoser.view;
    let Some(Ok(log)) = view.logs().and_then(|logs| logs.get(&LogName::of(pod, container.name, false)))
    else {
        return Vec::new();
    };

    // A secret may span lines, as a private key does.
    let log = redact::free_text(log);
    let lines = lines::parse(&log, view.now());

    // In a log that begins later, every line would look new.
    let is_whole = !lines::is_cut(&log) && is_earlier(container.running_since(), onset);
    if !is_whole && !is_earlier(lines.first().and_then(|line| line.time), onset) {
        return Vec::new();
    }

    let mut known: Vec<Template<'_>> = Vec::new();
    let mut found = Vec::new();
    for line in lines.iter().filter(|line| !lines::is_stack_frame(line.text) && !lines::is_filler(line.text))
    {
        let template = Template::of(line.text);
        if known.iter().any(|known| known.matches(&template)) {
            continue;
        }
        known.push(template);

        if let Some(time) = line.time.filter(|time| coincides(*time, onset)) {
            let level = Level::of(line.text);
            found.push(NewLine { pod, container: container.name, text: line.text.to_owned(), level, time });
        }
    }
    found
}
