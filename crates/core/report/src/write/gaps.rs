//! The gaps that leave a decision open, and those that the user has accepted.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use object::OrderBy;

use super::denials::Denials;
use super::workloads::name;
use crate::phrase::abbreviate;
use crate::{Decision, Gap, Report};

pub(super) const HOW_TO_ACCEPT: &str = "To accept a gap, add its name to seaworthy.yaml:";

/// How much a format has room for.
#[derive(Clone, Copy)]
pub(super) struct Limits {
    /// The number of entries that are explained.
    entries: usize,
    /// The number of names in one list.
    names: usize,
}

impl Limits {
    pub(super) const CHAT: Self = Self { entries: 2, names: 4 };
    pub(super) const SCREEN: Self = Self { entries: 5, names: 6 };
    pub(super) const DOCUMENT: Self = Self { entries: 20, names: 30 };
    pub(super) const NONE: Self = Self { entries: usize::MAX, names: usize::MAX };

    /// Leaves the room to the blockers of a "No-go", whose gaps are then only named.
    pub(super) fn unless_no_go(self, report: &Report) -> Self {
        if report.decision == Some(Decision::NoGo) { Self { entries: 0, names: 3 } } else { self }
    }
}

/// Open gaps with the same reason and remedy.
pub(super) struct OpenGap<'a> {
    /// Their kind and their names: `forbidden: "secrets"`.
    pub(super) heading: String,
    pub(super) reason: &'a str,
    /// The workloads whose claims depend on them.
    pub(super) affects: String,
    pub(super) remedy: Option<&'a str>,
}

impl fmt::Display for OpenGap<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({}); affects: {}", self.heading, self.reason, self.affects)?;
        self.remedy.map_or(Ok(()), |remedy| write!(f, "; help: {remedy}"))
    }
}

/// What every format says about the gaps behind a decision.
pub(super) struct Gaps<'a> {
    pub(super) open: Vec<OpenGap<'a>>,
    /// The names of the open gaps beyond the limit.
    pub(super) others: Option<String>,
    /// The YAML that accepts the first of `open`.
    pub(super) example: Option<String>,
    /// The names of the accepted gaps, with one item for each of the user's reasons.
    pub(super) accepted: Vec<String>,
}

impl<'a> Gaps<'a> {
    pub(super) fn of(report: &'a Report, limits: Limits) -> Self {
        let denials = Denials::of(report);
        let mut open: BTreeMap<_, Vec<&Gap>> = BTreeMap::new();
        let mut accepted: BTreeMap<&str, Vec<&Gap>> = BTreeMap::new();
        for gap in report.coverage.iter().flat_map(|coverage| &coverage.gaps) {
            if let Some(reason) = &gap.accepted {
                accepted.entry(reason).or_default().push(gap);
            } else if gap.is_decisive() {
                open.entry((gap.kind, denials.reason_of(gap), &gap.remedy)).or_default().push(gap);
            }
        }

        // A gap about single workloads says more than one about all of them.
        let dependents = Dependents::of(report);
        let mut groups: Vec<Vec<&Gap>> = open.into_values().collect();
        groups.order_by_key(|alike| dependents.chapters.contains_key(alike[0].subject.as_str()));
        let (shown, others) = groups.split_at(groups.len().min(limits.entries));

        let explain = |alike: &Vec<&'a Gap>| OpenGap {
            heading: format!("{}: {}", alike[0].kind.words(), names(alike, limits)),
            reason: denials.reason_of(alike[0]),
            affects: match report.fleet {
                Some(_) => "the decision for those clusters".to_owned(),
                None => dependents.describe(alike, limits),
            },
            remedy: alike[0].remedy.as_deref(),
        };
        let example = |gap: &Gap| format!("accept: [{{name: {}, reason: \"...\"}}]", quoted(&gap.subject));
        let accepted = accepted.iter().map(|(reason, alike)| format!("{} ({reason})", names(alike, limits)));

        Self {
            open: shown.iter().map(explain).collect(),
            others: (!others.is_empty()).then(|| names(&others.concat(), limits)),
            example: shown.first().map(|alike| example(alike[0])),
            accepted: crate::first_items(accepted, limits.names),
        }
    }

    pub(super) fn label_of_others(&self) -> &'static str {
        if self.open.is_empty() { "Open gaps: " } else { "Also open: " }
    }

    /// Returns one line for each entry, for the formats without a layout of their own.
    pub(super) fn lines(&self) -> Vec<String> {
        let mut lines: Vec<String> = self.open.iter().map(|gap| format!("Open gap, {gap}")).collect();
        lines.extend(self.others.iter().map(|names| format!("{}{names}", self.label_of_others())));
        lines.extend(self.example.iter().map(|yaml| format!("{HOW_TO_ACCEPT} {yaml}")));
        lines.extend(self.accepted.iter().map(|entry| format!("Accepted: {entry}")));
        lines
    }
}

/// Returns the name of a gap as a YAML string.
pub(super) fn quoted(subject: &str) -> String {
    serde_json::Value::from(subject).to_string()
}

fn names(gaps: &[&Gap], limits: Limits) -> String {
    let mut seen = BTreeSet::new();
    let distinct = gaps.iter().filter(|gap| seen.insert(&gap.subject));
    abbreviate(distinct.map(|gap| quoted(&gap.subject)), limits.names)
}

/// The claims that depend on each gap, by its subject.
#[derive(Default)]
struct Dependents<'a> {
    /// The titles of the chapters in which all claims do.
    chapters: BTreeMap<&'a str, Vec<&'a str>>,
    workloads: BTreeMap<&'a str, Vec<String>>,
    /// The titles of all chapters with claims.
    titles: Vec<&'a str>,
}

impl<'a> Dependents<'a> {
    fn of(report: &'a Report) -> Self {
        let mut all = Self::default();

        for chapter in report.deciding_chapters() {
            let Some(claims) = &chapter.claims else { continue };
            all.titles.push(&chapter.title);

            for subject in claims.gaps() {
                all.chapters.entry(subject).or_default().push(&chapter.title);
            }
            for claim in claims.iter() {
                for subject in claim.gaps() {
                    all.workloads.entry(subject).or_default().push(name(claim));
                }
            }
        }
        all
    }

    fn describe(&self, gaps: &[&Gap], limits: Limits) -> String {
        let mut chapters: BTreeSet<&str> = BTreeSet::new();
        let mut workloads: BTreeSet<&String> = BTreeSet::new();
        for gap in gaps {
            chapters.extend(self.chapters.get(gap.subject.as_str()).into_iter().flatten());
            workloads.extend(self.workloads.get(gap.subject.as_str()).into_iter().flatten());
        }

        let titles: Vec<&str> = self.titles.iter().copied().filter(|it| chapters.contains(it)).collect();
        if titles.len() == self.titles.len() {
            return "all workloads".to_owned();
        }

        let mut parts = Vec::new();
        if !workloads.is_empty() {
            parts.push(abbreviate(workloads, limits.names));
        }
        if !titles.is_empty() {
            parts.push(format!("all workloads ({})", abbreviate(titles, limits.names)));
        }
        parts.join(", and ")
    }
}
