//! The problem of one pod, and the grouping of equal problems into one finding.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use object::{ObjectExt, Time, Value};
use report::{Code, Evidence, Finding, ObjectRef, Outcome};

use crate::format::plural;

pub(super) struct Symptom<'a> {
    pub(super) pod: &'a Value,
    pub(super) code: Code,
    pub(super) outcome: Outcome,
    /// The workload or node by which symptoms are grouped.
    pub(super) owner: ObjectRef,
    /// The part of the owner, such as `container app`; empty for the whole pod.
    pub(super) subject: String,
    pub(super) title: String,
    pub(super) since: Option<Time>,
    pub(super) evidence: Vec<Evidence>,
    pub(super) why: String,
    pub(super) remedy: Vec<String>,
}

impl<'a> Symptom<'a> {
    pub(super) fn new(
        pod: &'a Value,
        code: Code,
        outcome: Outcome,
        owner: &ObjectRef,
        title: String,
    ) -> Self {
        Self {
            pod,
            code,
            outcome,
            owner: owner.clone(),
            subject: String::new(),
            title,
            since: None,
            evidence: Vec::new(),
            why: String::new(),
            remedy: Vec::new(),
        }
    }

    pub(super) fn subject(mut self, subject: String) -> Self {
        self.subject = subject;
        self
    }

    pub(super) fn since(mut self, since: Option<Time>) -> Self {
        self.since = since;
        self
    }

    pub(super) fn evidence(mut self, evidence: Evidence) -> Self {
        self.evidence.push(evidence);
        self
    }

    pub(super) fn because(mut self, why: impl Into<String>) -> Self {
        self.why = why.into();
        self
    }

    pub(super) fn remedy(mut self, step: impl Into<String>) -> Self {
        self.remedy.push(step.into());
        self
    }

    /// Adds `kubectl VERB` with the pod's namespace: `command("describe pod", "")`.
    pub(super) fn command(self, verb: &str, arguments: &str) -> Self {
        let (namespace, name) = (self.pod.namespace(), self.pod.name());
        self.remedy(format!(
            "kubectl -n {} {verb} {}{arguments}",
            redact::shell_word(namespace),
            redact::name_argument(name)
        ))
    }
}

/// Symptoms with the same owner, code and subject become one finding.
type Key = (ObjectRef, Code, String);

/// Creates one finding per group, from its worst symptom and then the first by name.
pub(super) fn group(symptoms: Vec<Symptom<'_>>) -> Vec<Finding> {
    let mut groups: BTreeMap<Key, Vec<Symptom<'_>>> = BTreeMap::new();
    for symptom in symptoms {
        let key = (symptom.owner.clone(), symptom.code, symptom.subject.clone());
        groups.entry(key).or_default().push(symptom);
    }
    join_phases(&mut groups);
    groups.into_iter().filter_map(|((_, code, _), group)| finding(code, group)).collect()
}

/// Merges the phases of a crash loop: one pod is in back-off while another has just restarted.
fn join_phases(groups: &mut BTreeMap<Key, Vec<Symptom<'_>>>) {
    let restarted: Vec<Key> =
        groups.keys().filter(|(_, code, _)| *code == Code::POD_RESTARTS).cloned().collect();
    for key in restarted {
        let ends =
            [Code::POD_CRASH_LOOP, Code::POD_OOM_KILLED].map(|code| (key.0.clone(), code, key.2.clone()));
        if let Some(same) = ends.into_iter().find(|ends| groups.contains_key(ends)) {
            let more = groups.remove(&key).unwrap_or_default();
            groups.entry(same).or_default().extend(more);
        }
    }
}

fn finding(code: Code, mut group: Vec<Symptom<'_>>) -> Option<Finding> {
    group.sort_by_key(|symptom| (symptom.code != code, Reverse(symptom.outcome), symptom.pod.name()));
    let count = group.len() as u64;
    let mut pods: Vec<ObjectRef> = group.iter().map(|symptom| ObjectRef::of(symptom.pod)).collect();
    pods.sort();
    let since = group.iter().filter_map(|symptom| symptom.since).min();
    let spokesman = group.into_iter().next()?;
    let alike = if count > 1 { format!(" ({} alike)", plural(count, "pod")) } else { String::new() };
    let title = format!("{}{alike}", spokesman.title);
    let object = ObjectRef::of(spokesman.pod);
    let owner = spokesman.owner;
    let parts = [owner.kind.as_str(), &owner.namespace, &owner.name, &spokesman.subject];
    let mut finding = Finding::new(spokesman.code, spokesman.outcome, object, title)
        .about(parts)
        .because(spokesman.why)
        .affecting(pods)
        .owned_by(owner.clone());
    if let Some(since) = since {
        finding = finding.since(since.rfc3339());
    }
    finding.evidence = spokesman.evidence;
    finding.remedy = spokesman.remedy;
    Some(finding)
}
