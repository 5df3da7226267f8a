//! The table of workloads against events, with which the HTML report opens.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use askama::Template;
use object::OrderBy;

use super::gaps::quoted;
use super::outline::Outline;
use super::workloads::{Severity, shared_conditions, status_word};
use super::{WriteError, sentence};
use crate::claims::{Claim, ClaimEvidence, Status, key};
use crate::rank::Ranked;
use crate::{ObjectRef, Report};

/// The rows that are shown at first. A browser needs seconds to lay out thousands.
const FIRST_ROWS: usize = 12;

const WORST_FIRST: [Status; 5] =
    [Status::Violated, Status::Unknown, Status::Accepted, Status::Assumed, Status::Holds];

#[derive(Template)]
#[template(path = "workloads.html")]
struct WorkloadTable<'a> {
    columns: Vec<Column<'a>>,
    rows: Vec<Row<'a>>,
    /// The findings by identity.
    findings: BTreeMap<&'a str, &'a Ranked<'a>>,
}

struct Column<'a> {
    title: &'a str,
    summary: String,
    /// What all its claims rest on.
    conditions: Vec<String>,
}

struct Row<'a> {
    object: &'a ObjectRef,
    /// Its claims, by the position of their column.
    claims: BTreeMap<usize, &'a Claim>,
    /// Its worst claim among those that decide.
    worst: Option<Severity>,
}

impl Row<'_> {
    fn claim(&self, column: &usize) -> Option<&Claim> {
        self.claims.get(column).copied()
    }
}

impl WorkloadTable<'_> {
    fn finding(&self, evidence: &ClaimEvidence) -> Option<&Ranked<'_>> {
        self.findings.get(evidence.identity.as_deref()?).copied()
    }

    /// Returns the statuses that occur, for the filter.
    fn statuses(&self) -> Vec<&'static str> {
        let claims = || self.rows.iter().flat_map(|row| row.claims.values());
        let present = WORST_FIRST.into_iter().filter(|status| claims().any(|it| it.status() == *status));
        present.map(status_word).collect()
    }
}

/// Writes the section, if the report has claims.
pub(super) fn html(report: &Report, outline: &Outline<'_>) -> Result<Option<String>, WriteError> {
    let mut columns = Vec::new();
    let mut rows = BTreeMap::new();

    for chapter in &report.chapters {
        let Some(claims) = &chapter.claims else { continue };
        let decides = report.deciding_chapters().iter().any(|other| other.id == chapter.id);

        for claim in claims.iter() {
            let empty = Row { object: &claim.object, claims: BTreeMap::new(), worst: None };
            let row = rows.entry(key(&claim.object)).or_insert(empty);

            row.claims.insert(columns.len(), claim);
            row.worst = row.worst.max(decides.then(|| Severity::of(claim, claims.event)));
        }

        let conditions = shared_conditions(claims);
        columns.push(Column { title: &chapter.title, summary: claims.summary(), conditions });
    }
    if rows.is_empty() {
        return Ok(None);
    }

    let mut rows: Vec<Row<'_>> = rows.into_values().collect();
    rows.order_by_key(|row| Reverse(row.worst));

    let mut findings = BTreeMap::new();
    for entry in &outline.ranked {
        findings.entry(entry.finding.identity.as_str()).or_insert(entry);
    }
    Ok(Some(WorkloadTable { columns, rows, findings }.render()?))
}

/// Returns the classes of a cell: its status, and whether its harm lasts.
fn classes(claim: &Claim) -> String {
    let harm = match claim.shown_result() {
        Some(result) if result.is_lasting() => " lasting",
        Some(result) if result.is_harm() => " temporary",
        _ => "",
    };
    format!("{}{harm}", status_word(claim.status()))
}

/// Returns the text of a cell, which must show the status without its color.
fn label(claim: &Claim) -> String {
    let caveat = match (claim.status(), claim.shown_result()) {
        (Status::Assumed, _) => " (assumed)",
        (Status::Unknown, Some(_)) => ", as far as tested",
        (Status::Accepted, Some(result)) if !result.is_harm() => " (gap accepted)",
        _ => "",
    };
    claim.words() + caveat
}
