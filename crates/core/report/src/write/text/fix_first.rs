//! The "Fix first" list.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use object::OrderBy;

use super::page::{BOLD, DIM, PLAIN, Page};
use crate::phrase::abbreviate;
use crate::write::first_advice;
use crate::write::outline::{Cause, Outline, TOP_MAX, more};
use crate::{Finding, Outcome};

/// The number of entries that the summary explains.
const ENTRIES_MIN: usize = 3;
const ENTRIES_MAX: usize = 7;

/// The number of objects that one list names, if it has failures and if it has only warnings.
const FAILURES_MAX: usize = 100;
const WARNINGS_MAX: usize = 3;

/// With more codes than this, the entries that are only named share one list for each outcome.
const CODES_MAX: usize = 8;

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Place {
    /// At the end of the full report, which has shown every finding with its remedy.
    AfterFindings,
    Summary,
}

impl Page {
    /// Explains as many causes as fit into `rows`. The list takes more rows rather than cut a text or omit a blocker.
    pub(super) fn fix_first(
        &mut self,
        outline: &Outline<'_>,
        causes: &[Cause<'_>],
        place: Place,
        rows: usize,
    ) {
        let list = |count: usize| {
            let (explained, others) = causes.split_at(count.min(causes.len()));

            let mut page = Page::new(self.options);
            page.wrapped("", BOLD, "Fix first:");
            for (at, cause) in explained.iter().enumerate() {
                page.cause(outline, at + 1, cause, place);
            }

            match place {
                _ if others.is_empty() => {}
                Place::AfterFindings => page.wrapped("   and ", DIM, &more(others, "more finding")),
                Place::Summary => page.name_others(others),
            }
            page.gap();
            page
        };

        let (fewest, most) =
            if place == Place::Summary { (required_entries(causes), ENTRIES_MAX) } else { (1, TOP_MAX) };
        let fitting = (fewest + 1..=most).rev().map(list).find(|page| page.rows <= rows);
        let page = fitting.unwrap_or_else(|| list(fewest));
        self.append(&page);
    }

    fn cause(&mut self, outline: &Outline<'_>, number: usize, cause: &Cause<'_>, place: Place) {
        let finding = cause.entry.finding;
        let object = finding.shown_object();
        let chapter = outline.chapter_of(&cause.entry).map(|title| format!("[{title}]")).unwrap_or_default();
        self.fields(
            &format!("{number}. {} ", self.badge(finding.outcome)),
            &[(BOLD, &object), (PLAIN, &finding.code), (DIM, &chapter), (DIM, &cause.others())],
        );

        self.wrapped("   ", PLAIN, &finding.title);
        if place == Place::Summary {
            self.source_line("   ", finding);
        }
        if let Some(observation) = finding.diagnosis.first() {
            self.wrapped(&format!("   {}: ", observation.kind.as_str()), PLAIN, &observation.text);
        }
        if let Some(symptom) = cause.worse_symptom() {
            let lead = format!("   leads to: {} ", self.badge(symptom.outcome));
            self.fields(&lead, &[(PLAIN, &symptom.shown_object()), (PLAIN, &symptom.code)]);
        }
        if let Some(consequence) = cause.consequence() {
            self.wrapped("   impact: ", PLAIN, consequence);
        }
        for step in first_advice(finding) {
            self.step("   help: ", step);
        }
        if place == Place::AfterFindings {
            return;
        }

        let mut related = cause.related.clone();
        related.retain(|other| other.shown_object() != object);
        if !related.is_empty() {
            self.wrapped("   related: ", DIM, &objects(&related));
        }
    }

    /// Names the objects of the causes that there is no room to explain.
    fn name_others(&mut self, causes: &[Cause<'_>]) {
        let mut groups: Vec<Vec<&Finding>> = Vec::new();
        for cause in causes {
            for &finding in [&cause.entry.finding].into_iter().chain(&cause.related) {
                let is_alike =
                    |other: &Finding| other.code == finding.code && other.outcome == finding.outcome;
                match groups.iter_mut().find(|alike| is_alike(alike[0])) {
                    Some(alike) => alike.push(finding),
                    None => groups.push(vec![finding]),
                }
            }
        }
        groups.order_by_key(|alike| Reverse(alike[0].outcome));

        self.wrapped("", BOLD, "Then:");
        let has_codes = groups.len() <= CODES_MAX;
        for joined in groups.chunk_by(|one, next| !has_codes && one[0].outcome == next[0].outcome) {
            let findings = joined.concat();
            let code = if has_codes { findings[0].code.as_str() } else { "" };

            let lead = format!("   {} ", self.badge(findings[0].outcome));
            self.fields(&lead, &[(PLAIN, &objects(&findings)), (DIM, code)]);
        }
    }
}

/// Returns the number of entries that the summary always explains, which include the worst failure of each section.
fn required_entries(causes: &[Cause<'_>]) -> usize {
    let mut chapters = BTreeSet::new();
    let mut count = ENTRIES_MIN;

    for (at, cause) in causes.iter().enumerate().take(ENTRIES_MAX) {
        if cause.outcome() == Outcome::Fail && chapters.insert(cause.entry.chapter) {
            count = count.max(at + 1);
        }
    }
    count
}

fn objects(findings: &[&Finding]) -> String {
    let has_failure = findings.iter().any(|finding| finding.outcome == Outcome::Fail);

    let mut seen = BTreeSet::new();
    let names =
        findings.iter().map(|finding| finding.shown_object()).filter(|name| seen.insert(name.clone()));
    abbreviate(names, if has_failure { FAILURES_MAX } else { WARNINGS_MAX })
}
