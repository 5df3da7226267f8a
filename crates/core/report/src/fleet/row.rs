//! What a fleet keeps about one cluster.

use super::{one_line, scope};
use crate::{Chapter, Decision, Gap, Outcome, Report, Standing, Verdict, first_items, plural};
use serde::{Deserialize, Serialize};

/// The number of a report's own errors that its row repeats.
const ERRORS_MAX: usize = 2;

/// The result of one cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ClusterRow {
    pub name: String,
    /// Without a report, the counts are zero and mean nothing.
    pub has_report: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kubernetes_version: Option<String>,
    /// What the decision is about: the version of the upgrade, or `change`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target: Option<String>,
    pub result: Verdict,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub decision: Option<Decision>,
    /// Whether the report is limited to some namespaces, objects or checks.
    pub narrowed: bool,
    pub failures: usize,
    pub warnings: usize,
    /// The failures that are waived, excluded, in a baseline, or older than the tested change.
    pub ignored_failures: usize,
    pub gaps: usize,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub age_seconds: Option<u64>,
    /// Why the result is missing or incomplete.
    pub errors: Vec<String>,
}

impl ClusterRow {
    pub(super) fn without_report(name: &str) -> Self {
        redact::add_name(name);

        Self {
            name: one_line(name),
            has_report: false,
            kubernetes_version: None,
            target: None,
            result: Verdict::CouldNotLook,
            decision: None,
            narrowed: false,
            failures: 0,
            warnings: 0,
            ignored_failures: 0,
            gaps: 0,
            age_seconds: None,
            errors: Vec::new(),
        }
    }

    /// With `strict`, warnings fail the cluster.
    pub(super) fn of(name: &str, report: &Report, strict: bool) -> Self {
        let gaps: &[Gap] = report.coverage.as_ref().map_or(&[], |coverage| &coverage.gaps);

        let mut row = Self {
            has_report: true,
            kubernetes_version: report.source.kubernetes_version.as_deref().map(one_line),
            target: scope::target(&report.chapters),
            result: report.verdict.result,
            decision: report.decision,
            narrowed: scope::is_narrowed(report),
            ignored_failures: gaps.iter().map(|gap| gap.failures).sum(),
            gaps: gaps.len(),
            errors: first_items(crate::write::errors(report), ERRORS_MAX),
            ..Self::without_report(name)
        };

        // The mistake of another run is no mistake of this command line.
        if matches!(row.result, Verdict::Usage | Verdict::Internal) {
            row.result = Verdict::CouldNotLook;
        }
        if row.result == Verdict::CouldNotLook && row.errors.is_empty() {
            row.errors.push(report.verdict.words.clone());
        }

        for finding in report.chapters.iter().flat_map(Chapter::unranked_findings) {
            match (finding.standing, finding.outcome) {
                (Standing::Counted, Outcome::Fail) => row.failures += 1,
                (Standing::Counted, Outcome::Warn) => row.warnings += 1,
                (Standing::Existing, Outcome::Fail) => row.ignored_failures += 1,
                _ => {}
            }
        }

        let warnings_fail = strict && row.warnings > crate::too_new::warnings(&report.chapters).count();
        if row.failures > 0 || warnings_fail || row.decision == Some(Decision::NoGo) {
            row.result = Verdict::Findings;
        }
        row
    }

    /// Lowers the result and the decision to what the errors and the scope allow.
    pub(super) fn conclude(&mut self, decides: bool) {
        for error in &mut self.errors {
            *error = one_line(error);
        }

        let is_settled = self.decision == Some(Decision::Go);
        if !self.errors.is_empty() {
            self.result = self.result.worse(Verdict::CouldNotLook);
        } else if self.narrowed || decides && !is_settled {
            self.result = self.result.worse(Verdict::NothingWrong);
        }

        self.decision = decides.then(|| Decision::of(self.result, is_settled));
        self.target = self.target.take().filter(|_| decides);
    }

    /// Returns `Skip` if nothing failed but something is left open.
    pub(crate) fn outcome(&self) -> Outcome {
        match self.result {
            Verdict::Findings => Outcome::Fail,
            Verdict::Proven => Outcome::Pass,
            Verdict::NothingWrong if self.decision == Some(Decision::Go) && !self.narrowed => Outcome::Pass,
            Verdict::NothingWrong => Outcome::Skip,
            _ => Outcome::Error,
        }
    }

    pub(super) fn status(&self) -> String {
        let word = match (self.decision, self.outcome()) {
            _ if !self.has_report => return "no result".to_owned(),
            (_, Outcome::Error) => return "incomplete".to_owned(),
            (Some(decision), _) => decision.words(),
            (None, Outcome::Fail) => "failed",
            (None, _) => "passed",
        };

        if !self.errors.is_empty() {
            format!("{word} (incomplete)")
        } else if self.narrowed || self.decision.is_none() && self.outcome() == Outcome::Skip {
            format!("{word} (partial)")
        } else {
            word.to_owned()
        }
    }

    fn versions(&self) -> String {
        let version = self.kubernetes_version.as_deref().unwrap_or("unknown");
        self.target.as_ref().map_or_else(|| version.to_owned(), |target| format!("{version} → {target}"))
    }

    fn age(&self) -> String {
        match self.age_seconds.map(|seconds| seconds / 60) {
            None => "unknown".to_owned(),
            Some(minutes @ 0..120) => format!("{minutes}m"),
            Some(minutes @ 120..2_880) => format!("{}h", minutes / 60),
            Some(minutes) => format!("{}d", minutes / 1_440),
        }
    }

    pub(super) fn cells(&self) -> Vec<String> {
        if !self.has_report {
            return vec![self.name.clone(), String::new(), self.status()];
        }

        let mut cells = vec![self.name.clone(), self.versions(), self.status()];
        cells.extend([self.failures, self.warnings, self.gaps].map(|count| count.to_string()));
        cells.push(self.age());
        cells
    }

    /// Returns the row for a format without tables.
    pub(crate) fn line(&self) -> String {
        let mut parts = vec![self.status()];
        if self.has_report {
            parts.push(format!("version {}", self.versions()));
            parts.push(plural(self.failures, "failure"));
            parts.push(plural(self.warnings, "warning"));
            parts.push(plural(self.gaps, "gap"));
            parts.push(format!("age {}", self.age()));
        }
        format!("cluster {}: {}", self.name, parts.join(", "))
    }
}
