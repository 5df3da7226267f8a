//! The patches of `trial --fixes`.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::phrase::{abbreviate, plural};
use crate::{Decision, ObjectRef};

/// The most findings or objects in one line about a patch.
const NAMED_MAX: usize = 6;

/// The patches that were proven on a simulated copy. They do not affect the verdict.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fixes {
    /// One sentence that says what the patches achieve together.
    pub summary: String,
    /// Where the files were written. The demo writes none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub directory: Option<String>,
    /// The decision on the upgrade with all patches.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub decision: Option<Decision>,
    /// The Services that still have downtime during the upgrade with all patches.
    pub downtimes: Vec<RemainingDowntime>,
    /// How many trials ran with patches.
    pub trials: usize,
    /// In the order in which to apply them.
    pub patches: Vec<Patch>,
    pub unfixed: Vec<Unfixed>,
}

/// A finding, and the one of its objects that is meant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindingRef {
    pub code: String,
    pub object: ObjectRef,
    pub identity: String,
}

/// The downtime of a Service over all steps of an upgrade.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemainingDowntime {
    /// `namespace/name`.
    pub service: String,
    /// `None` if the Service does not recover.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seconds_max: Option<u64>,
}

/// A change to one object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Patch {
    pub object: ObjectRef,
    /// What changes, as a lowercase imperative.
    pub title: String,
    pub resolves: Vec<FindingRef>,
    /// The objects whose patches the same findings need.
    pub together_with: Vec<ObjectRef>,
    /// How the patch changes the intent of the object, if it does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub needs_decision: Option<String>,
    /// The Helm release or GitOps object that deploys the object.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub managed_by: Option<String>,
    /// The changed fields as YAML, with `+`, `-` or a space before each line.
    pub diff: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file: Option<String>,
    /// The shell command that applies the file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub apply: Option<String>,
    /// The file with a unified diff that makes the same change in the manifests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source_diff: Option<String>,
}

/// A finding of a kind that has a mechanical remedy, but for which no patch was written.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unfixed {
    pub finding: FindingRef,
    pub status: UnfixedStatus,
    pub reason: String,
    /// The changes that were rejected or not tested.
    pub changes: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UnfixedStatus {
    /// A patch was tested, and failed.
    Rejected,
    NotTested,
    /// The usual remedy is ambiguous or unsafe here.
    NoPatch,
}

impl UnfixedStatus {
    /// Returns the text for people.
    pub fn words(self) -> &'static str {
        match self {
            Self::Rejected => "rejected",
            Self::NotTested => "not tested",
            Self::NoPatch => "no patch",
        }
    }
}

impl Fixes {
    /// Says where the patches are, and counts those that need a decision and the findings that got none.
    pub(crate) fn tally(&self) -> String {
        let deciding = self.patches.iter().filter(|patch| patch.needs_decision.is_some()).count();
        let mut sentences = Vec::new();

        if !self.patches.is_empty() {
            let place = self
                .directory
                .as_ref()
                .map_or("The patches are only in the report".to_owned(), |directory| {
                    format!("Written to {directory}")
                });
            let need = if deciding == 1 { "needs" } else { "need" };
            sentences.push(if deciding == 0 {
                format!("{place}.")
            } else {
                format!("{place}; {deciding} {need} a decision.")
            });
        }

        let in_source = self.patches.iter().filter(|patch| patch.source_diff.is_some()).count();
        if in_source > 0 {
            sentences
                .push(format!("For {in_source} of {}, source.diff edits your files.", self.patches.len()));
        }

        let count = |status| self.unfixed.iter().filter(|unfixed| unfixed.status == status).count();
        let tried = [UnfixedStatus::Rejected, UnfixedStatus::NotTested]
            .into_iter()
            .filter(|status| count(*status) > 0);
        let tried: Vec<String> =
            tried.map(|status| format!("{} {}", count(status), status.words())).collect();
        if !self.unfixed.is_empty() {
            let detail = if tried.is_empty() { String::new() } else { format!(" ({})", tried.join(", ")) };
            sentences.push(format!("No patch for {}{detail}.", plural(self.unfixed.len(), "problem")));
        }

        sentences.join(" ")
    }

    /// Names the Services that still have downtime, if there are patches.
    pub(crate) fn downtime_sentence(&self) -> Option<String> {
        let describe = |downtime: &RemainingDowntime| match downtime.seconds_max {
            Some(seconds) => format!("{} (up to {seconds} s)", downtime.service),
            None => format!("{} (no recovery)", downtime.service),
        };

        let services = abbreviate(self.downtimes.iter().map(describe), NAMED_MAX);
        (!services.is_empty()).then(|| format!("Downtime that remains during the upgrade: {services}."))
    }
}

impl Patch {
    /// Returns what to know before applying the patch, as labels and texts.
    pub fn facts(&self) -> Vec<(&'static str, String)> {
        let mut facts =
            Vec::from_iter(self.needs_decision.clone().map(|reason| ("Needs a decision", reason)));
        facts.push(("Fixes", abbreviate(&self.resolves, NAMED_MAX)));

        if !self.together_with.is_empty() {
            facts.push(("Together with", abbreviate(&self.together_with, NAMED_MAX)));
        }
        if let Some(manager) = &self.managed_by {
            facts.push((
                "Managed by",
                format!("{manager}; change it there too, or the patch may be reverted"),
            ));
        }
        facts.extend(self.source_diff.clone().map(|file| ("Diff of the source", file)));
        facts
    }
}

impl fmt::Display for FindingRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} on {}", self.code, self.object)
    }
}

impl fmt::Display for Unfixed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let changes =
            if self.changes.is_empty() { String::new() } else { format!(" ({})", self.changes.join("; ")) };
        write!(f, "{}: {}{changes}: {}", self.finding, self.status.words(), self.reason)
    }
}
