//! No pod of an unchanged workload is deleted, so an upgrade that changes no spec restarts nothing
//! (kubernetes#134773).

use super::{Scope, counted};
use crate::parameters::Arguments;
use crate::property::rule::{
    AffectedSubjects, Change, EVIDENCE_MAX, EvaluationPoint, Explanation, Judge, Judgement,
};
use crate::property::subject::{Subject, controller_reference};
use object::{ObjectExt, Value};
use std::collections::{BTreeMap, BTreeSet};
use store::EventKind;

const KINDS: [&str; 4] = ["DaemonSet", "Deployment", "ReplicaSet", "StatefulSet"];

pub(crate) struct PodsUndisturbed {
    scope: Scope,
    /// The workloads whose spec has changed.
    changed: BTreeSet<Subject>,
    /// The deleted pods of each workload, and the client that deleted them.
    lost: BTreeMap<Subject, Vec<String>>,
    /// The [`origin`] of the last initial pod whose workload was looked up.
    last_origin: [Value; 2],
}

impl PodsUndisturbed {
    pub(crate) fn new(arguments: &Arguments) -> Self {
        Self {
            scope: Scope::new(arguments),
            changed: BTreeSet::new(),
            lost: BTreeMap::new(),
            last_origin: Default::default(),
        }
    }
}

/// Returns the UID of a pod's controller, and the pod's namespace. Pods of the same origin have the same workload.
fn origin(pod: &Value) -> [&Value; 2] {
    static NONE: Value = Value::Null;
    [controller_reference(pod).map_or(&NONE, |owner| &owner["uid"]), &pod["metadata"]["namespace"]]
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
        if change.initial {
            let origin = origin(object);
            if origin == self.last_origin.each_ref() && !origin[0].is_null() {
                return;
            }
            self.last_origin = origin.map(Value::clone);
        } else {
            // A pod counts once, and not at all if it was terminating from the start.
            let is_removed = object.is_deleting() || change.kind == EventKind::Deleted;
            if !is_removed || change.previous.is_some_and(ObjectExt::is_deleting) {
                return;
            }
        }
        let workload = crate::workload_of(change.after, object);
        if !KINDS.contains(&workload.kind.as_str()) || !self.scope.covers(&workload.namespace, &workload.name)
        {
            return;
        }
        let subject = Subject::named(&workload.kind, &workload.namespace, &workload.name);
        if !change.initial {
            let at = change.at.as_secs_f64();
            let who = if change.writer.is_empty() { "an unknown client" } else { change.writer };
            let taken = format!("{at:.1}s: pod {} deleted by {who}", object.name());
            self.lost.entry(subject.clone()).or_default().push(taken);
        }
        touched.add(subject);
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
