//! A self-contained HTML report with a light and a dark theme.
//!
//! One inline script adds the filters of the workloads and the findings. Everything else works without it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use askama::Template;
use base64ct::{Base64, Encoding};

use super::chart::{Drawing, draw};
use super::gaps::{Gaps, HOW_TO_ACCEPT, Limits};
use super::outline::{Outline, TOP_MAX, affected, cause_text, is_open};
use super::runbook::Banner;
use super::{WriteError, errors, gap_details, is_command, remarks, sentence, source_facts, unread_by_reason};
use crate::figure::number;
use crate::phrase::plural;
use crate::rank::Ranked;
use crate::{Chapter, Code, Figure, Finding, Outcome, Report, Standing};

const SCRIPT: &str = include_str!("../../templates/filter.js");

/// Findings of one code beyond this number are collapsed.
const ALIKE_MAX: usize = 20;

/// Longer texts are collapsed.
const LONG: usize = 280;

/// A longer path is drawn without its middle.
const STEPS_MAX: usize = 8;

/// The entry of the namespace filter for objects without a namespace.
const CLUSTER_SCOPED: &str = "(cluster-scoped)";

/// Returns the hash of the page's only script, as a Content-Security-Policy names it: `sha256-…`.
pub fn script_hash() -> &'static str {
    static HASH: LazyLock<String> = LazyLock::new(|| {
        format!("sha256-{}", Base64::encode_string(&object::sha256::sha256(SCRIPT.as_bytes())))
    });
    &HASH
}

/// Returns the Content-Security-Policy that the page needs.
pub fn content_security_policy() -> &'static str {
    static POLICY: LazyLock<String> = LazyLock::new(|| {
        format!("default-src 'none'; style-src 'unsafe-inline'; script-src '{}'", script_hash())
    });
    &POLICY
}

/// Writes a report as one HTML file without outside references.
pub fn html(report: &Report) -> Result<String, WriteError> {
    let report = report.for_people();
    let outline = Outline::of(report);
    let open = outline.ranked.iter().filter(|entry| is_open(entry.finding)).count();
    // A few findings are shown expanded.
    let card = |entry| Card::new(&outline, entry, open <= TOP_MAX);
    let (causes, _) = outline.causes();
    let top = causes.iter().take(TOP_MAX).map(|cause| (card(&cause.entry), cause.others()));
    let (cards, alike) = part(outline.ranked.iter().map(card));

    let findings = || outline.ranked.iter().map(|entry| entry.finding);
    let has = |outcome| findings().any(|finding| finding.outcome == outcome);
    let codes: BTreeSet<&str> = findings().map(|finding| finding.code.as_str()).collect();
    let chapters = report.chapters.iter();

    let page = Page {
        report,
        facts: source_facts(report).join(" · "),
        remarks: remarks(report),
        errors: errors(report),
        unread: unread_by_reason(report),
        banner: report.decision.map(|_| Banner::of(report)),
        window: super::runbook::window(report).filter(|_| report.change().is_none()),
        workloads: super::workload_table::html(report, &outline)?,
        gaps: Gaps::of(report, Limits::DOCUMENT),
        uncovered: gap_details(report),
        top: top.collect(),
        total: outline.ranked.len(),
        expected: findings().filter(|finding| finding.standing == Standing::Expected).count(),
        accepted: outline.ranked.len() - open,
        cards,
        alike,
        namespaces: findings().flat_map(namespaces).collect(),
        has_failures_and_warnings: has(Outcome::Fail) && has(Outcome::Warn),
        chapters: chapters
            .map(|chapter| (chapter, chapter.charts.iter().filter_map(draw).collect()))
            .collect(),
        fixes: super::fixes::html(report)?,
        runbook: super::runbook::html_section(report)?,
        codes: codes.into_iter().filter_map(Code::parse).collect(),
    };
    Ok(page.render()?)
}

#[derive(Template)]
#[template(path = "report.html")]
struct Page<'a> {
    report: &'a Report,
    facts: String,
    remarks: Vec<String>,
    errors: Vec<String>,
    unread: Vec<(&'a str, Vec<String>)>,
    banner: Option<Banner>,
    window: Option<String>,
    /// The table of workloads, as HTML.
    workloads: Option<String>,
    gaps: Gaps<'a>,
    uncovered: Vec<String>,
    /// The entries of "Fix first", each with the count of the other findings that it stands for.
    top: Vec<(Card<'a>, String)>,
    /// The number of findings.
    total: usize,
    expected: usize,
    /// The number of findings that are waived or in the baseline.
    accepted: usize,
    cards: Vec<Card<'a>>,
    /// The collapsed findings, by code.
    alike: BTreeMap<&'a str, Vec<Card<'a>>>,
    namespaces: BTreeSet<&'a str>,
    has_failures_and_warnings: bool,
    chapters: Vec<(&'a Chapter, Vec<Drawing>)>,
    /// The section with the patches, as HTML.
    fixes: Option<String>,
    /// The sections of the runbook, as HTML.
    runbook: Option<String>,
    codes: Vec<Code>,
}

/// Findings for another page, which does not explain their codes.
#[derive(Template)]
#[template(source = r#"{% for card in cards %}{% include "finding.html" %}{% endfor %}"#, ext = "html")]
struct Cards<'a> {
    cards: Vec<Card<'a>>,
}

/// Writes some of the findings of a report as HTML.
pub(super) fn cards(
    outline: &Outline<'_>,
    entries: &[&Ranked<'_>],
    is_expanded: bool,
) -> Result<String, WriteError> {
    let card = |entry| Card { is_expanded, is_explained: false, ..Card::new(outline, entry, false) };
    Ok(Cards { cards: entries.iter().copied().map(card).collect() }.render()?)
}

#[derive(Template)]
#[template(path = "finding-summary.html")]
struct FindingSummary<'a> {
    card: Card<'a>,
    link: &'a str,
    remark: &'a str,
}

/// Writes a finding as "Fix first" shows it, for a page with [`STYLE`](super::STYLE). Its name leads to `link`.
pub fn finding_summary(finding: &Finding, link: &str, remark: &str) -> Result<String, WriteError> {
    Ok(FindingSummary { card: Card::alone(finding), link, remark }.render()?)
}

/// Writes a finding with its paths and evidence, for a page with [`STYLE`](super::STYLE).
pub fn finding_details(finding: &Finding) -> Result<String, WriteError> {
    Ok(Cards { cards: vec![Card::alone(finding)] }.render()?)
}

/// A finding as the page shows it.
struct Card<'a> {
    finding: &'a Finding,
    /// The number in its anchor.
    id: usize,
    chapter: Option<&'a str>,
    /// The name and the `id` of its cause.
    cause: Option<(String, usize)>,
    is_symptom: bool,
    is_expanded: bool,
    /// Whether the page explains its code.
    is_explained: bool,
    /// Its namespaces, separated by slashes.
    namespaces: String,
}

impl<'a> Card<'a> {
    fn new(outline: &Outline<'a>, entry: &Ranked<'a>, is_short: bool) -> Self {
        let finding = entry.finding;
        Self {
            finding,
            id: entry.index,
            chapter: outline.chapter_of(entry),
            cause: cause_text(entry).zip(entry.cause.map(|(_, index)| index)),
            is_symptom: entry.is_symptom,
            is_expanded: is_short && finding.counts(),
            is_explained: Code::parse(&finding.code).is_some(),
            namespaces: namespaces(finding).into_iter().collect::<Vec<_>>().join("/"),
        }
    }

    /// Creates a card that refers to nothing else on its page.
    fn alone(finding: &'a Finding) -> Self {
        Self {
            finding,
            id: 0,
            chapter: None,
            cause: None,
            is_symptom: false,
            is_expanded: true,
            is_explained: false,
            namespaces: String::new(),
        }
    }

    fn anchor(&self) -> String {
        format!("#finding-{}", self.id)
    }

    fn waiver(&self) -> Option<&str> {
        self.finding.standing_reason.as_deref().filter(|_| self.finding.standing == Standing::Waived)
    }
}

/// Returns the namespaces of all objects that a finding affects, including the callers on its paths.
pub fn namespaces(finding: &Finding) -> BTreeSet<&str> {
    let mut names = BTreeSet::new();
    for object in [&finding.object].into_iter().chain(&finding.owner).chain(&finding.affected) {
        names.insert(if object.namespace.is_empty() { CLUSTER_SCOPED } else { object.namespace.as_str() });
    }

    for (_, name) in finding.paths.iter().flatten().filter_map(|step| object_of(step)) {
        names.extend(name.split_once('/').map(|(namespace, _)| namespace));
    }
    names
}

/// Splits a step of a path into a kind and a name, unless it is a route.
fn object_of(step: &str) -> Option<(&str, &str)> {
    step.split_once(' ').filter(|(kind, _)| kind.starts_with(|first: char| first.is_ascii_uppercase()))
}

/// Splits findings into visible and collapsed ones, keeping their order.
fn part<'a>(cards: impl Iterator<Item = Card<'a>>) -> (Vec<Card<'a>>, BTreeMap<&'a str, Vec<Card<'a>>>) {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    let mut shown = Vec::new();
    let mut alike = BTreeMap::<&str, Vec<Card<'_>>>::new();
    for card in cards {
        let code = card.finding.code.as_str();
        let count = counts.entry(code).or_default();
        *count += 1;
        if *count <= ALIKE_MAX {
            shown.push(card);
        } else {
            alike.entry(code).or_default().push(card);
        }
    }
    (shown, alike)
}

/// Splits a text at its backticks. Each part says whether it is code.
fn spans(text: &str) -> Vec<(&str, bool)> {
    text.split('`').enumerate().map(|(at, part)| (part, at % 2 == 1)).collect()
}

/// Returns the kind and the name of each step of a path. A route has no kind.
fn steps(path: &[String]) -> Vec<(&str, String)> {
    let mut steps: Vec<(&str, String)> = Vec::new();
    for step in path {
        let (kind, name) = object_of(step).unwrap_or(("", step));
        steps.push((kind, name.to_owned()));
    }

    if steps.len() > STEPS_MAX {
        let middle = STEPS_MAX / 2 - 1..steps.len() - STEPS_MAX / 2;
        steps.splice(middle.clone(), [("", format!("{} more", middle.len()))]);
    }
    steps
}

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

/// Returns the CSS class of a count. Zero is not colored.
fn or_none(count: &usize, class: &'static str) -> &'static str {
    if *count == 0 { "none" } else { class }
}

fn grouped(count: &usize) -> String {
    number(*count as f64)
}

fn s(count: &usize) -> &'static str {
    if *count == 1 { "" } else { "s" }
}

fn counted(count: &usize, noun: &str) -> String {
    plural(*count, noun)
}

fn met(figure: &Figure) -> &'static str {
    match figure.is_met() {
        Some(true) => "pass",
        Some(false) => "fail",
        None => "plain",
    }
}
