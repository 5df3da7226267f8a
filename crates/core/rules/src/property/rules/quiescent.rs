//! Eventually only heartbeats are written.

use crate::equivalence::is_sign_of_life;
use crate::parameters::Arguments;
use crate::property::rule::{
    AffectedSubjects, Change, EVIDENCE_MAX, EvaluationPoint, Explanation, Judge, Judgement,
};
use crate::property::subject::Subject;
use object::{GroupResource, ObjectExt, Value};
use std::collections::VecDeque;
use std::time::Duration;
use store::EventKind;

/// Resources that a healthy cluster writes forever.
const HEARTBEATS: &[&str] = &["leases.coordination.k8s.io", "events", "events.events.k8s.io"];

/// A write that may be shown as evidence.
struct Write {
    at: Duration,
    kind: EventKind,
    resource: GroupResource,
    object: Value,
    writer: String,
}

impl Write {
    fn describe(&self) -> String {
        let Self { at, kind, resource, object, writer } = self;
        format!("{:.1}s: {kind:?} {resource} {} by {writer}", at.as_secs_f64(), object.full_name())
    }
}

pub(crate) struct Quiescent {
    quiet: Duration,
    ignored: Vec<String>,
    last: Option<Duration>,
    writes: u64,
    latest: VecDeque<Write>,
}

impl Quiescent {
    pub(crate) fn new(arguments: &Arguments) -> Self {
        let ignored = HEARTBEATS.iter().map(|name| (*name).to_owned()).chain(arguments.texts("ignore"));
        Self {
            quiet: arguments.duration("for"),
            ignored: ignored.collect(),
            last: None,
            writes: 0,
            latest: VecDeque::new(),
        }
    }
}

/// Returns whether a node change is only a kubelet heartbeat.
fn is_node_heartbeat(change: &Change<'_>) -> bool {
    let (true, EventKind::Updated, Some(previous)) = (change.is_of("nodes"), change.kind, change.previous)
    else {
        return false;
    };
    let without_times = |node: &Value| {
        let mut node = node.clone();
        node.remove(&["metadata", "resourceVersion"]);
        node.remove(&["metadata", "managedFields"]);
        let conditions = node.conditions().iter().cloned().map(|mut condition| {
            condition.remove(&["lastHeartbeatTime"]);
            condition
        });
        let conditions: Value = conditions.collect();
        node.set(&["status", "conditions"], conditions);
        node
    };
    without_times(previous) == without_times(change.object)
}

impl Judge for Quiescent {
    fn reads(&self) -> &'static [&'static str] {
        &["*"]
    }

    fn needs_history(&self) -> bool {
        true
    }

    fn changes_with_time(&self) -> bool {
        true
    }

    fn forget(&mut self) {
        self.last = None;
        self.writes = 0;
        self.latest.clear();
    }

    fn observe(&mut self, change: &Change<'_>, touched: &mut AffectedSubjects) {
        let is_ignored = || self.ignored.iter().any(|resource| change.is_of(resource));
        if change.initial || is_ignored() || is_node_heartbeat(change) || is_sign_of_life(change.object) {
            return;
        }
        self.last = Some(change.at);
        self.writes += 1;
        if self.latest.len() == EVIDENCE_MAX {
            self.latest.pop_front();
        }
        self.latest.push_back(Write {
            at: change.at,
            kind: change.kind,
            resource: change.resource.clone(),
            object: change.object.clone(),
            writer: change.writer.to_owned(),
        });
        touched.add(Subject::cluster());
    }

    fn judge(&self, _subject: &Subject, moment: &EvaluationPoint<'_>) -> Judgement {
        match self.last {
            Some(last) => Judgement::when(moment.at.saturating_sub(last) >= self.quiet),
            None => Judgement::Idle,
        }
    }

    fn held_since(&self, _subject: &Subject) -> Option<Duration> {
        self.last
    }

    fn explain(&self, _subject: &Subject, moment: &EvaluationPoint<'_>) -> Explanation {
        let ago = moment.at.saturating_sub(self.last.unwrap_or_default());
        Explanation {
            observed: format!("the last write was {:.1}s ago ({} in total)", ago.as_secs_f64(), self.writes),
            allowed: format!("no writes for {}s", self.quiet.as_secs_f64()),
            evidence: self.latest.iter().map(Write::describe).collect(),
        }
    }
}
