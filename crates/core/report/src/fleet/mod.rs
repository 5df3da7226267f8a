//! The result of several clusters: one row for each cluster, and each problem once.
//!
//! A [`Merge`] takes the reports one at a time. Its verdict is never better than that of any of them.

mod gaps;
mod merge;
mod problems;
mod row;
mod scope;
mod subject;

pub use merge::Merge;
pub(crate) use merge::Merged;
pub use row::ClusterRow;

use crate::{Decision, Judgement, Outcome, Report, Standing, Table, Verdict, abbreviate, plural};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The [`crate::Source::kind`] of a merged report.
pub const SOURCE_KIND: &str = "fleet";

/// The number of clusters that one line names.
const NAMED_MAX: usize = 2;

/// The clusters of a report, and the problems that they share.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Fleet {
    /// Those without a complete result come first, and then the worst.
    pub clusters: Vec<ClusterRow>,
    /// Whether the user has said which clusters there are. Otherwise a missing one goes unnoticed.
    pub is_listed: bool,
    /// The most urgent first.
    pub problems: Vec<FleetProblem>,
    /// The number of further problems, which count only in the rows.
    pub omitted_problems: usize,
}

/// A finding, and the clusters that have it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct FleetProblem {
    pub code: String,
    /// It does not depend on which clusters have the problem.
    pub identity: String,
    /// The worst in any cluster.
    pub outcome: Outcome,
    pub standing: Standing,
    /// `Deployment shop/cart in 37 of 40 clusters (eu-1, eu-2 and 35 more)`.
    pub shown_as: String,
    /// What the first of `clusters` reports.
    pub title: String,
    pub clusters: Vec<String>,
}

impl Fleet {
    fn targets(&self) -> BTreeSet<&str> {
        let mut targets = BTreeSet::new();
        for row in &self.clusters {
            // A user can accept that no upgrade was simulated, but that is no Go for the version of the others.
            let without_target = (row.decision == Some(Decision::Go)).then_some("none");
            targets.extend(row.target.as_deref().or(without_target));
        }
        targets
    }

    /// Returns whether every cluster has a Go for the same target.
    pub(crate) fn is_settled(&self) -> bool {
        self.clusters.iter().all(|row| row.decision == Some(Decision::Go)) && self.targets().len() <= 1
    }

    /// Returns the worst outcome of the clusters.
    pub(crate) fn outcome(&self) -> Outcome {
        let best = if self.targets().len() > 1 { Outcome::Skip } else { Outcome::Pass };
        self.clusters.iter().map(ClusterRow::outcome).fold(best, Outcome::max)
    }

    /// Makes the verdict on the merged findings at least as bad as that of each cluster, and counts the clusters in its last line.
    pub(crate) fn judge(&self, verdict: &mut Judgement) {
        for row in &self.clusters {
            verdict.result = verdict.result.worse(row.result);
        }
        if !self.is_listed || self.targets().len() > 1 {
            verdict.result = verdict.result.worse(Verdict::NothingWrong);
        }

        let summary = self.summary();
        let is_explained = self.clusters.iter().any(|row| row.result.exit_code() != 0);
        verdict.reasons.push(summary.clone());
        verdict.exit_code = verdict.result.exit_code();
        verdict.words = if verdict.exit_code == 0 || is_explained {
            summary
        } else {
            format!("{}; {summary}", verdict.words)
        };
    }

    /// Returns `39 clusters: 37 No-go, 2 Go`, and what qualifies that.
    fn summary(&self) -> String {
        if self.clusters.is_empty() {
            return "no report was found".to_owned();
        }

        let mut counts = Vec::new();
        for alike in self.clusters.chunk_by(|one, next| one.status() == next.status()) {
            if alike[0].has_report {
                counts.push(format!("{} {}", alike.len(), alike[0].status()));
            } else {
                let names = abbreviate(alike.iter().map(|row| &row.name), NAMED_MAX);
                counts.push(format!("{} without a result ({names})", alike.len()));
            }
        }
        let mut clauses = vec![format!("{}: {}", plural(self.clusters.len(), "cluster"), counts.join(", "))];

        let ignored: usize = self.clusters.iter().map(|row| row.ignored_failures).sum();
        if ignored > 0 {
            clauses.push(format!("not counting {}", plural(ignored, "ignored failure")));
        }
        if self.omitted_problems > 0 {
            clauses.push(format!("{} not listed", plural(self.omitted_problems, "problem")));
        }
        if self.targets().len() > 1 {
            clauses.push(format!("their targets differ ({})", abbreviate(self.targets(), NAMED_MAX)));
        }
        if !self.is_listed {
            clauses.push("others may be missing (pass --expect)".to_owned());
        }
        clauses.join("; ")
    }

    pub(crate) fn table(&self) -> Table {
        let decides = self.clusters.iter().any(|row| row.decision.is_some());
        let status = if decides { "decision" } else { "result" };

        let mut table =
            Table::new("Clusters", ["cluster", "version", status, "failures", "warnings", "gaps", "age"]);
        for row in &self.clusters {
            table.row(row.cells());
        }
        table
    }
}

impl Report {
    /// Adds the merge of its clusters to a report that has a chapter for each of them. Both get the worse exit code.
    #[must_use]
    pub fn with_merged(mut self, mut merged: Self) -> Self {
        let is_own_worse = self.verdict.result.worse(merged.verdict.result) == self.verdict.result;
        let worse = if is_own_worse { self.verdict.clone() } else { merged.verdict.clone() };

        self.adopt(&worse);
        merged.adopt(&worse);
        self.fleet = merged.fleet.clone();
        self.merged = Some(Box::new(merged));
        self
    }

    fn adopt(&mut self, verdict: &Judgement) {
        if self.verdict.exit_code != verdict.exit_code {
            self.verdict = Judgement { counts: self.verdict.counts, ..verdict.clone() };
        }
        if let Some(unresolved) = &mut self.unresolved {
            unresolved.adopt(verdict);
        }
    }

    /// Returns the form of the report that has each problem once.
    pub(crate) fn for_people(&self) -> &Self {
        self.merged.as_deref().unwrap_or(self)
    }

    pub(crate) fn cluster_rows(&self) -> &[ClusterRow] {
        self.fleet.as_ref().map_or(&[], |fleet| &fleet.clusters)
    }

    /// Returns a line for each problem of the fleet, if the findings repeat it for each cluster.
    pub(crate) fn repeated_problems(&self) -> Vec<String> {
        let Some(fleet) = self.fleet.as_ref().filter(|_| self.merged.is_some()) else { return Vec::new() };

        let counted = fleet.problems.iter().filter(|problem| problem.standing == Standing::Counted);
        counted.map(|it| format!("{} {} {}: {}", it.outcome, it.code, it.shown_as, it.title)).collect()
    }
}

/// Returns `in 37 of 40 clusters (eu-1, eu-2 and 35 more)`. `clusters` are positions in `rows`.
fn spread(clusters: &[usize], rows: &[ClusterRow]) -> String {
    let names = abbreviate(clusters.iter().map(|at| &rows[*at].name), NAMED_MAX);
    format!("in {} of {} ({names})", clusters.len(), plural(rows.len(), "cluster"))
}

/// Keeps a text from a report from starting a line of its own.
fn one_line(text: &str) -> String {
    text.replace(['\n', '\r'], " ")
}
