//! A self-contained HTML report with a light and a dark theme.

use std::collections::BTreeMap;

use askama::Template;

use super::chart::{Drawing, draw};
use super::matrix::{Row, STAGES, matrix};
use super::{WriteError, is_command, unread_by_reason};
use crate::chapter::plural;
use crate::figure::number;
use crate::{Chapter, Figure, Finding, Outcome, Report};

/// Writes a report as one HTML file without scripts or outside references.
pub fn html(report: &Report) -> Result<String, WriteError> {
    let chapters = report.chapters.iter().map(|chapter| {
        let charts = chapter.charts.iter().filter_map(draw).collect();
        ChapterPage { chapter, matrix: matrix(&chapter.checks), layers: by_layer(chapter), charts }
    });
    let counts = &report.verdict.counts;
    // The banner already shows these counts.
    let told = [plural(counts.failures, "failure"), plural(counts.warnings, "warning")];
    let reasons = report.verdict.reasons.iter().filter(|reason| !told.contains(reason));
    let page = Page {
        report,
        reasons: reasons.map(String::as_str).collect(),
        objects: report.source.objects.as_ref().map(grouped),
        unread: unread_by_reason(report),
        chapters: chapters.collect(),
    };
    Ok(page.render()?)
}

/// The collapsed findings of one code.
struct CollapsedFindings<'a> {
    code: &'a str,
    count: usize,
    findings: Vec<&'a Finding>,
}

/// Findings of one code beyond this number are collapsed.
const ALIKE_MAX: usize = 20;

/// Splits findings into visible and collapsed ones, keeping their order.
fn part(findings: Vec<&Finding>) -> (Vec<&Finding>, Vec<CollapsedFindings<'_>>) {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    let (mut shown, mut alike) = (Vec::new(), BTreeMap::<&str, Vec<&Finding>>::new());
    for finding in findings {
        let count = counts.entry(&finding.code).or_default();
        *count += 1;
        if *count <= ALIKE_MAX {
            shown.push(finding);
        } else {
            alike.entry(&finding.code).or_default().push(finding);
        }
    }
    let alike = alike.into_iter();
    (
        shown,
        alike.map(|(code, findings)| CollapsedFindings { code, count: findings.len(), findings }).collect(),
    )
}

/// Groups a chapter's findings by layer, the layer with the worst finding first.
fn by_layer(chapter: &Chapter) -> Vec<LayerPage<'_>> {
    let of_checks = chapter.checks.iter().flat_map(|check| {
        check.findings.iter().map(|finding| (finding.identity.as_str(), check.layer.as_str()))
    });
    let layers: BTreeMap<&str, &str> = of_checks.collect();
    let mut parts: Vec<(&str, Vec<&Finding>)> = Vec::new();
    for finding in chapter.all_findings() {
        let layer = layers.get(finding.identity.as_str()).copied().unwrap_or_default();
        match parts.iter_mut().find(|(name, _)| *name == layer) {
            Some((_, findings)) => findings.push(finding),
            None => parts.push((layer, vec![finding])),
        }
    }
    let page = |(name, findings)| {
        let (findings, alike) = part(findings);
        LayerPage { name, findings, alike }
    };
    parts.into_iter().map(page).collect()
}

/// The findings of one layer.
struct LayerPage<'a> {
    /// Empty for findings that belong to no check.
    name: &'a str,
    findings: Vec<&'a Finding>,
    /// The collapsed findings, by code.
    alike: Vec<CollapsedFindings<'a>>,
}

#[derive(Template)]
#[template(path = "report.html")]
struct Page<'a> {
    report: &'a Report,
    reasons: Vec<&'a str>,
    objects: Option<String>,
    unread: Vec<(&'a str, Vec<String>)>,
    chapters: Vec<ChapterPage<'a>>,
}

struct ChapterPage<'a> {
    chapter: &'a Chapter,
    matrix: Vec<Row<'a>>,
    layers: Vec<LayerPage<'a>>,
    charts: Vec<Drawing>,
}

impl<'a> ChapterPage<'a> {
    /// Returns whether a layer has findings.
    fn has(&self, layer: &str) -> bool {
        self.layers.iter().any(|page| page.name == layer)
    }

    /// Returns the visible findings.
    fn findings(&self) -> impl Iterator<Item = &'a Finding> {
        self.layers.iter().flat_map(|layer| layer.findings.iter().copied())
    }
}

impl Page<'_> {
    /// Counted failures are expanded, unless there are more than [`OPEN_MAX`].
    fn is_open(&self, page: &ChapterPage<'_>, finding: &Finding) -> bool {
        let is_failure = |finding: &Finding| finding.outcome == Outcome::Fail && finding.counts();
        is_failure(finding) && page.findings().filter(|other| is_failure(other)).count() <= OPEN_MAX
    }

    /// The severity filter is shown only if there are both.
    fn has_failures_and_warnings(&self) -> bool {
        let has = |outcome| {
            self.chapters.iter().any(|page| page.findings().any(|finding| finding.outcome == outcome))
        };
        has(Outcome::Fail) && has(Outcome::Warn)
    }
}

/// A chapter with more failures shows all of them collapsed.
const OPEN_MAX: usize = 12;

/// Longer texts are collapsed.
const LONG: usize = 280;

fn is_long(text: &str) -> bool {
    text.chars().count() > LONG
}

fn beginning(text: &str) -> String {
    text.chars().take(LONG / 2).collect()
}

/// Splits a list into a visible and a collapsed part. A single item is never collapsed.
fn folded<T>(list: &[T], shown: usize) -> (&[T], &[T]) {
    if list.len() <= shown + 1 { (list, &[]) } else { list.split_at(shown) }
}

/// Returns the CSS class of a count. Zero is not coloured.
fn or_none(count: &usize, class: &'static str) -> &'static str {
    if *count == 0 { "none" } else { class }
}

fn grouped(count: &usize) -> String {
    number(*count as f64)
}

fn s(count: &usize) -> &'static str {
    if *count == 1 { "" } else { "s" }
}

fn value(figure: &Figure) -> String {
    number(figure.value)
}

fn goal(figure: &Figure) -> String {
    figure.goal.map_or(String::new(), |goal| goal.text())
}

fn met(figure: &Figure) -> &'static str {
    match figure.is_met() {
        Some(true) => "pass",
        Some(false) => "fail",
        None => "plain",
    }
}
