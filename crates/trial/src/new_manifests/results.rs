//! What the test of a change has found, and what it could not verify.

use crate::codes;
use rehearse::Downtime;
use report::claims::Assumption;
use report::{Chapter, Finding, Gap, GapKind, ObjectRef, Outcome, Table};
use rules::harm::Harm;
use scenario::simulation::abbreviate;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

#[derive(Clone, Default)]
pub(super) struct Results {
    pub(super) findings: Vec<Finding>,
    /// The objects that are rejected, by the message and the remedy.
    rejected: BTreeMap<(String, String), Vec<ObjectRef>>,
    /// The objects of which something could not be verified, by how much that matters and the reason.
    unverified: BTreeMap<(Doubt, String), BTreeSet<ObjectRef>>,
    /// The workloads whose missing pods need no further finding.
    pub(super) explained: BTreeSet<ObjectRef>,
    /// The workloads whose new pods lack an object that they need to start.
    pub(super) unstartable: BTreeSet<ObjectRef>,
    /// What the checks say about an object, if that is not reported as a finding.
    pub(super) causes: BTreeMap<ObjectRef, String>,
    pub(super) gaps: Vec<Gap>,
    pub(super) downtimes: Vec<Downtime>,
    pub(super) seen: Observations,
}

/// What the claims need to know besides the findings and the gaps.
#[derive(Clone, Default)]
pub(super) struct Observations {
    pub(super) rejected: BTreeSet<ObjectRef>,
    pub(super) outages: Vec<CausedOutage>,
    /// The identities of the findings about data that is gone for good.
    pub(super) lost_data: BTreeSet<String>,
    /// The Jobs and CronJobs of which a pod has run.
    pub(super) started: BTreeSet<ObjectRef>,
    pub(super) assumptions: BTreeSet<(ObjectRef, Assumption)>,
}

/// An outage of a Service or workload that is due to the change.
#[derive(Clone)]
pub(super) struct CausedOutage {
    pub(super) object: ObjectRef,
    /// The workload whose pods ended.
    pub(super) workload: Option<ObjectRef>,
    pub(super) harm: Harm,
    /// `None` if it does not recover.
    pub(super) longest: Option<Duration>,
}

/// How much it matters that something was not verified.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Doubt {
    /// The change may well fail there, so the result is no pass.
    Essential,
    /// It depends on software that does not run in the simulator.
    NotSimulated,
    /// The user's tool would not apply the object either.
    NotApplied,
}

impl Results {
    pub(super) fn reject(&mut self, object: ObjectRef, message: String, remedy: impl Into<String>) {
        self.explained.insert(object.clone());
        self.seen.rejected.insert(object.clone());
        self.rejected.entry((message, remedy.into())).or_default().push(object);
    }

    pub(super) fn rejected(&self) -> impl Iterator<Item = &ObjectRef> {
        self.rejected.values().flatten()
    }

    pub(super) fn doubt(&mut self, doubt: Doubt, object: ObjectRef, reason: impl Into<String>) {
        self.unverified.entry((doubt, reason.into())).or_default().insert(object);
    }

    pub(super) fn is_unverified(&self, object: &ObjectRef) -> bool {
        self.unverified.values().any(|objects| objects.contains(object))
    }

    pub(super) fn unverified_count(&self) -> usize {
        self.unverified.values().map(BTreeSet::len).sum()
    }

    pub(super) fn report(self, chapter: &mut Chapter) -> Observations {
        chapter.findings = self.findings;
        chapter.gaps.extend(self.gaps);

        for ((message, remedy), objects) in self.rejected {
            let title = format!("would be rejected: {}", without_template(&message));
            let finding = Finding::new(codes::ARRIVAL_REFUSED, Outcome::Fail, objects[0].clone(), title)
                .at_rejected_field(message)
                .because("kubectl apply or Helm would fail at this object and leave the change incomplete")
                .remedy(remedy);
            chapter.findings.push(if objects.len() > 1 { finding.affecting(objects) } else { finding });
        }

        let mut table = Table::new("Not tested or not verified", ["objects", "reason"]);
        for ((doubt, reason), objects) in self.unverified {
            let names = abbreviate(objects.iter());
            let error = format!("not verified: {names}: {reason}");

            chapter.gaps.extend(objects.into_iter().map(|object| match doubt {
                // An error that is the reason of a gap is not listed again in the coverage.
                Doubt::Essential => Gap::new(GapKind::NotVerified, object.to_string(), &error).about(object),
                Doubt::NotSimulated => {
                    Gap::new(GapKind::NotSimulated, object.to_string(), &reason).about(object)
                }
                Doubt::NotApplied => {
                    Gap::new(GapKind::NotSimulated, object.to_string(), &reason).affecting_no_claim()
                }
            }));
            chapter.errors.extend((doubt == Doubt::Essential).then_some(error));
            table.row([names, reason]);
        }
        if !table.rows.is_empty() {
            chapter.tables.push(table);
        }
        self.seen
    }
}

/// Leaves out the pod template that the API server quotes when that of a Job changes.
fn without_template(message: &str) -> String {
    if let Some((start, quoted)) = message.split_once("spec.template: Invalid value: ")
        && let Some((_, end)) = quoted.split_once("}: field is immutable")
    {
        return format!("{start}spec.template: field is immutable{end}");
    }
    message.to_owned()
}
