//! Whether an upgrade or a change may start.

use serde::{Deserialize, Serialize};

use crate::claims::{Assumption, Claims, Event, Status, assign_statuses, implied_gaps};
use crate::headline::Terms;
use crate::{Chapter, Gap, Report, Verdict};

/// The answer of a trial. It follows from the claims and the findings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Decision {
    /// Every claim is settled, and no failure counts.
    Go,
    /// A failure counts, so the exit code is 1.
    NoGo,
    /// No failure counts, but a claim depends on something that was not read or not run.
    Unknown,
}

impl Decision {
    pub(crate) fn of(verdict: Verdict, is_settled: bool) -> Self {
        match verdict {
            Verdict::Findings => Self::NoGo,
            Verdict::Proven | Verdict::NothingWrong if is_settled => Self::Go,
            _ => Self::Unknown,
        }
    }

    /// Returns the name used in JSON and in metrics.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Go => "go",
            Self::NoGo => "no_go",
            Self::Unknown => "unknown",
        }
    }

    /// Returns the text for people.
    pub fn words(self) -> &'static str {
        match self {
            Self::Go => "Go",
            Self::NoGo => "No-go",
            Self::Unknown => "Undecided",
        }
    }
}

impl Report {
    /// Returns the decision with its conditions: `Go, if the new image works`.
    pub fn decision_words(&self) -> Option<String> {
        self.decision.map(|_| self.decision_clauses().join(" "))
    }

    /// Splits [`Report::decision_words`] so that each condition can have its own line.
    pub(crate) fn decision_clauses(&self) -> Vec<String> {
        let decision = self.decision.unwrap_or(Decision::Unknown);
        let has_conditions = !self.assumptions.is_empty();
        let opening = match decision {
            Decision::Go if has_conditions => "Go,",
            // Without a cluster, this is the usual result of a good change.
            Decision::Unknown if has_conditions && self.change().is_some() => "Undecided; at best Go,",
            _ => return vec![decision.words().to_owned()],
        };

        let mut clauses = Vec::new();
        for (at, assumption) in self.assumptions.iter().enumerate() {
            let start = if at == 0 { opening } else { "and" };
            let end = if at + 1 < self.assumptions.len() { ";" } else { "" };
            clauses.push(format!("{start} if {assumption}{end}"));
        }
        clauses
    }
}

/// What the claims of a report add up to.
pub(crate) struct Settlement {
    /// The recorded gaps, and those that the claims imply.
    pub(crate) gaps: Vec<Gap>,
    /// `None` if there is nothing to decide.
    pub(crate) is_settled: Option<bool>,
    pub(crate) assumptions: Vec<String>,
}

impl Settlement {
    /// Gives each claim its status, and each chapter with claims its headline.
    pub(crate) fn of(chapters: &mut [Chapter], terms: &Terms, has_runbook: bool) -> Self {
        let accept = |gap: &Gap| Gap { accepted: terms.accepted.get(&gap.subject).cloned(), ..gap.clone() };
        let mut gaps: Vec<Gap> = terms.gaps.iter().map(accept).collect();

        if chapters.iter().all(|chapter| chapter.claims.is_none()) {
            return Self { gaps, is_settled: has_runbook.then_some(false), assumptions: Vec::new() };
        }
        gaps.extend(implied_gaps(chapters, &gaps).iter().map(accept));

        // What the cluster does without a change says nothing about the change.
        let decides = |event| event == Event::Change || !terms.headline.is_about_change;
        assign_statuses(chapters, &mut gaps, &decides);
        chapters.iter_mut().for_each(Chapter::summarize_claims);

        let all = chapters.iter().filter_map(|chapter| chapter.claims.as_ref());
        let deciding: Vec<&Claims> = all.filter(|claims| decides(claims.event)).collect();
        let claims = || deciding.iter().flat_map(|claims| claims.iter());

        let is_settled = !deciding.is_empty()
            && claims().all(|claim| claim.status() != Status::Unknown)
            && !gaps.iter().any(Gap::is_decisive);

        let shared = deciding.iter().flat_map(|claims| &claims.assumptions);
        let assumptions = Assumption::clauses(shared.chain(claims().flat_map(|claim| &claim.assumptions)));
        Self { gaps, is_settled: Some(is_settled), assumptions }
    }

    pub(crate) fn is_undecided(&self) -> bool {
        self.is_settled == Some(false)
    }
}
