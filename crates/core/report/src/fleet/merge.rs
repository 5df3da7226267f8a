//! Builds the report of a fleet from the reports of its clusters.

use super::gaps::{Gaps, Texts};
use super::problems::Problems;
use super::{ClusterRow, Fleet, SOURCE_KIND};
use crate::{Chapter, Code, Draft, Examined, Gap, GapKind, Report, Source, plural};
use object::OrderBy;
use std::cmp::Reverse;

/// A fleet under construction. It keeps no report, so its size follows the number of different problems.
pub struct Merge {
    draft: Draft,
    collective: &'static [Code],
    rows: Vec<ClusterRow>,
    problems: Problems,
    gaps: Gaps,
    assumptions: Texts,
    notes: Texts,
}

/// What the reports of a fleet bring to its conclusion in place of claims.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Merged {
    pub(crate) fleet: Fleet,
    /// `None` if there is nothing to decide.
    pub(crate) is_settled: Option<bool>,
    pub(crate) assumptions: Vec<String>,
}

impl Merge {
    /// With `strict`, warnings fail a cluster. One finding with a `collective` code covers several unrelated objects.
    pub fn new(command: &str, strict: bool, collective: &'static [Code]) -> Self {
        Self {
            draft: Draft {
                strict,
                records_coverage: true,
                ..Draft::new(command, Source::new(SOURCE_KIND, ""))
            },
            collective,
            rows: Vec::new(),
            problems: Problems::default(),
            gaps: Gaps::default(),
            assumptions: Texts::default(),
            notes: Texts::default(),
        }
    }

    /// Adds a cluster, and returns its position.
    pub fn add(&mut self, name: &str, report: &Report) -> usize {
        let report = report.unresolved.as_deref().unwrap_or(report);
        let cluster = self.rows.len();
        self.rows.push(ClusterRow::of(name, report, self.draft.strict));

        self.problems.add(cluster, &report.chapters, self.collective);
        self.assumptions.add(cluster, &report.assumptions);

        // The row has the age, so a note about the time would only crowd out others.
        let mut notes = crate::write::remarks(report);
        notes.extend_from_slice(&report.notes);
        notes.retain(|note| report.now.as_ref().is_none_or(|now| !note.contains(now)));
        self.notes.add(cluster, &notes);

        if let Some(coverage) = &report.coverage {
            self.draft.unread_sources.extend(coverage.unread_sources.iter().cloned());
            for gap in &coverage.gaps {
                self.gaps.add(cluster, gap.clone());
            }
        }

        self.draft.now = self.draft.now.take().max(report.now.clone());
        cluster
    }

    /// Adds the findings of a second report about a cluster, so that neither report hides what the other has found.
    pub fn add_duplicate(&mut self, cluster: usize, report: &Report) {
        self.problems.add(cluster, &report.chapters, self.collective);

        let row = &mut self.rows[cluster];
        let other = ClusterRow::of(&row.name, report, self.draft.strict);
        row.result = row.result.worse(other.result);
        row.failures = row.failures.max(other.failures);
        row.warnings = row.warnings.max(other.warnings);
    }

    /// Adds a cluster that has no result, and returns its position.
    pub fn add_missing(&mut self, name: &str, reason: String) -> usize {
        self.rows.push(ClusterRow { errors: vec![reason], ..ClusterRow::without_report(name) });
        self.rows.len() - 1
    }

    /// Returns the row at a position. An error that is added to it keeps the cluster from passing.
    pub fn row(&mut self, cluster: usize) -> &mut ClusterRow {
        &mut self.rows[cluster]
    }

    /// `is_listed` says whether the user has named the clusters.
    pub fn finish(self, is_listed: bool) -> Draft {
        let Self { mut draft, mut rows, .. } = self;
        let decides = draft.command == "trial";
        for row in &mut rows {
            row.conclude(decides);
        }

        let omitted_problems = self.problems.omitted();
        let (problems, chapters) = self.problems.finish(&rows);
        let mut assumptions = self.assumptions.into_assumptions(&rows);
        draft.notes = self.notes.into_notes(&rows);
        draft.gaps = self.gaps.finish(&rows);

        rows.order_by_key(|row| {
            (row.has_report, row.errors.is_empty(), Reverse(row.outcome()), row.status())
        });
        let fleet = Fleet { clusters: rows, is_listed, problems, omitted_problems };

        draft.source.name = plural(fleet.clusters.len(), "cluster");
        draft.source.narrowed = fleet.clusters.iter().any(|row| row.narrowed);
        draft.gaps.extend(own_gaps(&fleet));
        draft.chapters.push(clusters_chapter(&fleet));
        draft.chapters.extend(chapters);

        if decides && !is_listed {
            assumptions.insert(0, "the fleet has no other cluster".to_owned());
        }
        draft.merged = Some(Merged { is_settled: decides.then(|| fleet.is_settled()), fleet, assumptions });
        draft
    }
}

/// Returns the gaps that no single report has.
fn own_gaps(fleet: &Fleet) -> Vec<Gap> {
    let mut gaps = Vec::new();

    for row in &fleet.clusters {
        let Some(error) = row.errors.first() else { continue };
        gaps.push(Gap::new(GapKind::NotVerified, format!("cluster {}", row.name), error));
    }
    if fleet.targets().len() > 1 {
        let reason =
            "the trials have different targets; pass the same --to to each, or merge them separately";
        gaps.push(Gap::new(GapKind::NotSimulated, "one target for all clusters", reason));
    }
    if !fleet.is_listed {
        let reason = "without --expect, a missing report goes unnoticed";
        gaps.push(Gap::new(GapKind::NotInInput, "clusters without a report", reason));
    }
    gaps
}

/// Returns the chapter with the errors of all clusters.
fn clusters_chapter(fleet: &Fleet) -> Chapter {
    let mut chapter = Chapter::new(SOURCE_KIND, "Fleet", Examined::count(fleet.clusters.len(), "cluster"));
    chapter.headline = fleet.summary();
    for row in &fleet.clusters {
        chapter.errors.extend(row.errors.iter().map(|error| format!("cluster {}: {error}", row.name)));
    }
    chapter
}
