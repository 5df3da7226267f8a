//! A node is marked NotReady only if its stored Lease has really expired.
//!
//! A node controller with a stalled cache marks healthy nodes NotReady (kubernetes#121793).

use super::Scope;
use crate::nodes::is_unreachable;
use crate::parameters::Arguments;
use crate::property::rule::{AffectedSubjects, Change, EvaluationPoint, Explanation, Judge, Judgement};
use crate::property::subject::Subject;
use object::{ObjectExt, Time};
use std::collections::BTreeMap;
use std::time::Duration;

const LEASES: &str = "kube-node-lease";

pub(crate) struct SilentNodes {
    scope: Scope,
    grace: Duration,
    /// The age of each node's Lease when the node was marked.
    lease_ages: BTreeMap<Subject, Duration>,
}

impl SilentNodes {
    pub(crate) fn new(arguments: &Arguments) -> Self {
        Self { scope: Scope::new(arguments), grace: arguments.duration("grace"), lease_ages: BTreeMap::new() }
    }
}

/// Returns the time since a node renewed its Lease, if it has one.
fn lease_age(change: &Change<'_>) -> Option<Duration> {
    let lease = change.after.get("leases.coordination.k8s.io", LEASES, change.object.name())?;
    let renewed = Time::parse(lease["spec"]["renewTime"].str()).ok()?;
    Some(change.after.now() - renewed)
}

impl Judge for SilentNodes {
    fn reads(&self) -> &'static [&'static str] {
        &["leases.coordination.k8s.io", "nodes"]
    }

    fn needs_history(&self) -> bool {
        true
    }

    fn forget(&mut self) {
        self.lease_ages.clear();
    }

    fn observe(&mut self, change: &Change<'_>, touched: &mut AffectedSubjects) {
        if !change.is_of("nodes") || !self.scope.covers("", change.object.name()) {
            return;
        }
        let subject = Subject::of(change.object);
        match change.present().filter(|node| is_unreachable(node)) {
            Some(_) if change.initial || change.previous.is_some_and(is_unreachable) => {}
            // A node that never had a Lease is not evaluated.
            Some(_) => {
                if let Some(age) = lease_age(change) {
                    self.lease_ages.insert(subject.clone(), age);
                    touched.add(subject);
                }
            }
            None => {
                self.lease_ages.remove(&subject);
                touched.add(subject);
            }
        }
    }

    fn judge(&self, subject: &Subject, moment: &EvaluationPoint<'_>) -> Judgement {
        match self.lease_ages.get(subject) {
            Some(age) => Judgement::when(*age >= self.grace),
            None if moment.view.get("nodes", "", &subject.name).is_some() => Judgement::Holds,
            None => Judgement::Idle,
        }
    }

    fn explain(&self, subject: &Subject, _moment: &EvaluationPoint<'_>) -> Explanation {
        let age = self.lease_ages.get(subject).copied().unwrap_or_default();
        Explanation {
            observed: format!("marked NotReady {}s after the node renewed its Lease", age.as_secs()),
            allowed: format!("at least {}s after the renewal", self.grace.as_secs()),
            evidence: Vec::new(),
        }
    }
}
