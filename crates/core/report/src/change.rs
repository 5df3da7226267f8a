//! The parts of a report that describe a change to a cluster, as tested by `trial --with` or `--base`.

use crate::chapter::tally;
use crate::claims::{Claim, ClaimResult, Claims, Status};
use crate::decision::Settlement;
use crate::duration::rounded_up;
use crate::phrase::abbreviate;
use crate::{Chapter, Finding, Outcome, Report, Standing, Table, count_of};
use std::collections::BTreeSet;

/// The ID of the chapter about the change.
pub const CHAPTER: &str = "arrive";

/// The title of its table of created, changed and deleted objects.
pub const TABLE: &str = "Changes";

/// The names of the figures that the last line repeats.
pub const RESTARTS: &str = "pods that restart";
pub const PRUNED: &str = "objects pruned";

/// The number of gaps that the last line names.
const NAMED_MAX: usize = 2;

impl Report {
    /// Returns the chapters about the change, if the verdict is about nothing else.
    pub(crate) fn change(&self) -> Option<&[Chapter]> {
        among(&self.chapters).filter(|_| self.terms.headline.is_about_change)
    }

    /// Returns the chapters that the decision is about.
    pub(crate) fn deciding_chapters(&self) -> &[Chapter] {
        self.change().unwrap_or(&self.chapters)
    }

    /// Returns the created, changed and deleted objects of all environments.
    pub(crate) fn changes(&self) -> Option<Table> {
        let mut all: Option<Table> = None;

        for chapter in among(&self.chapters)? {
            let Some(mut table) = chapter.tables.iter().find(|table| table.title == TABLE).cloned() else {
                continue;
            };
            if let Some(name) = environment_of(chapter) {
                table.columns.insert(0, "environment".to_owned());
                for row in &mut table.rows {
                    row.insert(0, name.to_owned());
                }
            }

            match &mut all {
                Some(all) => all.rows.extend(table.rows),
                None => all = Some(table),
            }
        }
        all
    }
}

impl Chapter {
    /// Makes the chapter of a change one of several.
    pub fn move_to_environment(&mut self, name: &str) {
        self.id = format!("{CHAPTER}/{name}");
        self.title = format!("{} in {name}", self.title);
    }
}

/// Returns the chapter about the change, or one for each of its environments.
pub(crate) fn among(chapters: &[Chapter]) -> Option<&[Chapter]> {
    let is_change = |chapter: &Chapter| chapter.id == CHAPTER || environment_of(chapter).is_some();
    chapters.split(|chapter| !is_change(chapter)).find(|adjacent| !adjacent.is_empty())
}

pub(crate) fn environment_of(chapter: &Chapter) -> Option<&str> {
    chapter.id.strip_prefix(CHAPTER)?.strip_prefix('/')
}

fn claims_of(change: &[Chapter]) -> impl Iterator<Item = &Claim> {
    change.iter().flat_map(|chapter| &chapter.claims).flat_map(Claims::iter)
}

/// Returns the last line for a change in which no failure counts. It is safe only if every claim holds in a whole cluster.
pub(crate) fn passed(change: &[Chapter], settlement: &Settlement, is_partial: bool) -> String {
    let downtime = claims_of(change).filter_map(Claim::downtime).max();
    let downtime = downtime.map(|longest| format!("causes up to {} of downtime", rounded_up(longest)));

    if settlement.is_settled != Some(true) {
        let open = settlement.gaps.iter().filter(|gap| gap.is_decisive());
        let open: BTreeSet<&str> = open.map(|gap| gap.subject.as_str()).collect();
        let subjects =
            if open.is_empty() { String::new() } else { format!(" for {}", abbreviate(open, NAMED_MAX)) };

        let downtime = downtime.map(|clause| clause + " and ").unwrap_or_default();
        return format!("The change has no failures, but {downtime}is not verified{subjects}");
    }

    let conditions = match &settlement.assumptions[..] {
        [] => String::new(),
        clauses => format!(", if {}", clauses.join("; and if ")),
    };
    let holds = |claim: &Claim| matches!(claim.status(), Status::Holds | Status::Assumed);
    let is_observed = claims_of(change).all(|claim| claim.shown_result().is_some());
    let effects = effects(change);

    match downtime {
        Some(downtime) => format!("The change has no failures{conditions}, but {downtime}; {effects}"),
        None if !is_observed => format!("The change has no failures{conditions}"),
        None if is_partial
            || !claims_of(change).all(holds)
            || change.iter().flat_map(|chapter| &chapter.findings).any(Finding::counts) =>
        {
            format!("The change has no failures{conditions}; {effects}")
        }
        None if stopped(change) > 0 => format!("The change is safe{conditions}: {effects}"),
        None => format!("The change is safe{conditions}: {effects}, and there is no downtime"),
    }
}

fn stopped(change: &[Chapter]) -> u64 {
    claims_of(change).filter(|claim| claim.result() == Some(ClaimResult::Stopped)).count() as u64
}

/// Says what ends and what restarts: `it deletes 1 object, 2 pods restart`.
fn effects(change: &[Chapter]) -> String {
    let figure = |name: &str| -> u64 {
        let figures = change.iter().flat_map(|chapter| &chapter.figures);
        figures.filter(|it| it.name == name).map(|it| it.value as u64).sum()
    };
    let mut clauses = Vec::new();

    if let count @ 1.. = figure(PRUNED) {
        clauses.push(format!("it deletes {}", count_of(count, "object")));
    }
    if let count @ 1.. = stopped(change) {
        clauses.push(format!("it stops {}", count_of(count, "workload")));
    }

    clauses.push(match figure(RESTARTS) {
        0 => "nothing restarts".to_owned(),
        1 => "1 pod restarts".to_owned(),
        count => format!("{count} pods restart"),
    });
    clauses.join(", ")
}

/// Returns the clause about a change for a last line that is about an upgrade too.
pub(crate) fn clause(change: &[Chapter]) -> &'static str {
    let is_broken = |claim: &Claim| {
        claim.status() == Status::Violated && claim.result().is_some_and(ClaimResult::is_lasting)
    };

    if change.iter().any(|chapter| chapter.outcome == Outcome::Fail) || claims_of(change).any(is_broken) {
        "the change is not safe"
    } else if change.iter().any(|chapter| !chapter.errors.is_empty())
        || claims_of(change).any(|claim| claim.status() == Status::Unknown)
    {
        "the change could not be verified"
    } else {
        "the change has no failures"
    }
}

/// Counts the problems that the cluster has without the change: `2 failures and 1 warning`.
pub fn existing_problems(chapters: &[Chapter]) -> Option<String> {
    let findings = chapters.iter().flat_map(Chapter::unranked_findings);
    let counts = tally(findings.filter(|finding| finding.standing == Standing::Existing));

    (!counts.is_empty()).then(|| counts.join(" and "))
}
