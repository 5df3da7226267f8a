//! No pod of an unchanged workload is deleted, so an upgrade that changes no spec restarts nothing
//! (kubernetes#134773).

use super::{Scope, counted};
use crate::parameters::Arguments;
use crate::property::rule::{
    AffectedSubjects, Change, EVIDENCE_MAX, EvaluationPoint, Explanation, Judge, Judgement,
};
use crate::property::subject::Subject;
use object::{ObjectExt, Text, Value};
use std::collections::{BTreeMap, BTreeSet};
use store::EventKind;

const KINDS: [&str; 4] = ["DaemonSet", "Deployment", "ReplicaSet", "StatefulSet"];

pub(crate) struct PodsUndisturbed {
    scope: Scope,
    /// The workloads whose spec has changed.
    changed: BTreeSet<Subject>,
    /// The deleted pods of each workload, and the client that deleted them.
    lost: BTreeMap<Subject, Vec<String>>,
    /// The uids of pods that are being deleted or are gone.
    deleting: BTreeSet<Text>,
    /// The [`origin`] of the last initial pod whose workload was looked up.
    last_origin: [Value; 3],
}

impl PodsUndisturbed {
    pub(crate) fn new(arguments: &Arguments) -> Self {
        Self {
            scope: Scope::new(arguments),
            changed: BTreeSet::new(),
            lost: BTreeMap::new(),
            deleting: BTreeSet::new(),
            last_origin: Default::default(),
        }
    }
}

/// Returns the fields of a pod that determine its workload, if it has one.
fn origin(pod: &Value) -> [&Value; 3] {
    let metadata = &pod["metadata"];
    [&metadata["ownerReferences"], &metadata["namespace"], &metadata["labels"]["pod-template-hash"]]
}

impl Judge for PodsUndisturbed {
    fn reads(&self) -> &'static [&'static str] {
        &["pods", "replicasets.apps", "deployments.apps", "statefulsets.apps", "daemonsets.apps"]
    }

    fn needs_history(&self) -> bool {
        true
    }

    fn forget(&mut self) {
        self.changed.clear();
        self.lost.clear();
        self.deleting.clear();
        self.last_origin = Default::default();
    }

    fn observe(&mut self, change: &Change<'_>, touched: &mut AffectedSubjects) {
        let object = change.object;
        if !change.is_of("pods") {
            let is_workload = || KINDS.contains(&object.kind()) && object.controller_of().is_none();
            if !change.initial && is_workload() && (change.is_spec_change() || object.is_deleting()) {
                self.changed.insert(Subject::named(object.kind(), object.namespace(), object.name()));
            }
            return;
        }
        let goes = object.is_deleting() || change.kind == EventKind::Deleted;
        if !goes {
            if !change.initial || origin(object) == self.last_origin.each_ref() {
                return;
            }
            self.last_origin = origin(object).map(Value::clone);
        }
        let workload = crate::workload_of(change.after, object);
        if !KINDS.contains(&workload.kind.as_str()) || !self.scope.covers(&workload.namespace, &workload.name)
        {
            return;
        }
        let subject = Subject::named(&workload.kind, &workload.namespace, &workload.name);
        if change.initial {
            // A pod that was already terminating does not count.
            if object.is_deleting() {
                self.deleting.insert(object.uid().into());
            }
            touched.add(subject);
            return;
        }
        if self.deleting.insert(object.uid().into()) {
            let at = change.at.as_secs_f64();
            let who = if change.writer.is_empty() { "an unknown client" } else { change.writer };
            let taken = format!("{at:.1}s: pod {} deleted by {who}", object.name());
            self.lost.entry(subject.clone()).or_default().push(taken);
            touched.add(subject);
        }
    }

    fn judge(&self, subject: &Subject, _moment: &EvaluationPoint<'_>) -> Judgement {
        if self.changed.contains(subject) {
            return Judgement::Idle;
        }
        Judgement::when(!self.lost.contains_key(subject))
    }

    fn explain(&self, subject: &Subject, _moment: &EvaluationPoint<'_>) -> Explanation {
        let lost = self.lost.get(subject).map_or(&[][..], Vec::as_slice);
        let count = i64::try_from(lost.len()).unwrap_or(i64::MAX);
        Explanation {
            observed: format!(
                "{} deleted, although the workload's spec did not change",
                counted(count, "pod")
            ),
            allowed: "none".to_owned(),
            evidence: lost.iter().take(EVIDENCE_MAX).cloned().collect(),
        }
    }
}
