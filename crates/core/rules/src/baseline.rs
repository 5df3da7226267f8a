//! Compares findings with an earlier report: new and worse findings count, known ones do not, and fixed ones are listed.

use object::{ObjectExt, Value};
use report::{Chapter, CheckResult, Examined, Finding, Outcome, Report, Standing, Table};
use std::collections::{BTreeMap, BTreeSet};
use view::View;

/// How a finding differs from the baseline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeKind {
    New,
    Worse,
    Gone,
    /// The finding is absent, but its check could not read everything.
    Unknown,
}

/// A finding that differs from the baseline.
#[derive(Clone, Debug)]
pub struct FindingChange {
    pub kind: ChangeKind,
    pub finding: Finding,
}

impl FindingChange {
    /// Returns the change, the code, the subject and the title.
    pub fn columns(&self) -> [&str; 4] {
        let kind = match self.kind {
            ChangeKind::New => "new",
            ChangeKind::Worse => "worse",
            ChangeKind::Gone => "gone",
            ChangeKind::Unknown => "unknown",
        };
        [kind, &self.finding.code, &self.finding.subject, &self.finding.title]
    }
}

/// The findings of an earlier report, by identity.
pub struct Baseline {
    findings: BTreeMap<String, Finding>,
    /// The report's path and time, for messages.
    source: String,
    /// Whether there is no earlier report yet.
    is_missing: bool,
}

impl Baseline {
    pub fn of(report: &Report, source: String) -> Self {
        // A waived finding counts again when its waiver expires, so it is not part of the baseline.
        let kept = report.findings().filter(|finding| finding.standing != Standing::Waived);
        let findings = kept.map(|finding| (key(finding).to_owned(), finding.clone())).collect();
        Self { findings, source, is_missing: false }
    }

    /// Creates the baseline of a first run, when the file at `path` does not exist yet. Every finding is new.
    pub fn missing(path: String) -> Self {
        Self { findings: BTreeMap::new(), source: path, is_missing: true }
    }

    /// Returns a copy with only some of the findings.
    #[must_use]
    pub fn filtered(&self, keep: impl Fn(&Finding) -> bool) -> Self {
        let mut findings = self.findings.clone();
        findings.retain(|_, finding| keep(finding));
        Self { findings, source: self.source.clone(), is_missing: self.is_missing }
    }

    /// Advances to a later report that was compared with this baseline. Findings that could not be checked again are kept.
    pub fn renewed(self, report: &Report, changes: Vec<FindingChange>) -> Self {
        if report.chapters.is_empty() {
            return self;
        }
        let mut next = Self::of(report, self.source);
        let unknown = changes.into_iter().filter(|change| change.kind == ChangeKind::Unknown);
        next.findings.extend(unknown.map(|change| (key(&change.finding).to_owned(), change.finding)));
        next
    }

    /// Marks known findings, and adds the changes to the chapter. `names` are the checks and codes that were run.
    pub fn compare(&self, chapter: &mut Chapter, names: &[&str], view: &View) -> Vec<FindingChange> {
        let (changes, known) = self.mark(std::slice::from_mut(chapter), view, |chapters, before| {
            judged(&chapters[0], &before.code, names).map(|check| would_have_found(check, before, view))
        });
        self.describe(chapter, &changes, known);
        changes
    }

    /// Marks known findings in the chapters of a run that covers the whole baseline. Returns a chapter with the changes.
    pub fn compare_all(&self, chapters: &mut [Chapter], view: &View) -> Chapter {
        let (changes, known) = self.mark(chapters, view, |chapters, before| {
            let is_complete = |chapter: &Chapter| {
                chapter.errors.is_empty()
                    && chapter.checks.iter().all(|check| would_have_found(check, before, view))
            };
            Some(chapters.iter().all(is_complete))
        });

        let compared = chapters.iter().filter(|tested| tested.outcome != Outcome::Skip).count();
        let mut chapter =
            Chapter::new("baseline", "Comparison with the baseline", Examined::count(compared, "section"));
        self.describe(&mut chapter, &changes, known);

        // A comparison tests nothing itself, so it must not be the section that makes a run pass.
        if self.is_missing {
            chapter.headline += &format!("; {} does not exist yet", self.source);
            chapter.skipped = Some("there is no baseline to compare with".to_owned());
        } else if compared == 0 {
            chapter.skipped = Some("nothing was checked".to_owned());
        }
        chapter
    }

    /// Marks known findings, and returns the changes and the number of known findings. `is_gone` says whether an absent
    /// finding would have been reported again, or `None` if the run did not ask for it.
    fn mark(
        &self,
        chapters: &mut [Chapter],
        view: &View,
        is_gone: impl Fn(&[Chapter], &Finding) -> Option<bool>,
    ) -> (Vec<FindingChange>, usize) {
        let mut changes = Vec::new();
        let mut row =
            |kind, finding: &Finding| changes.push(FindingChange { kind, finding: finding.clone() });
        let mut known = 0;
        for finding in
            chapters.iter_mut().flat_map(Chapter::all_findings_mut).filter(|finding| finding.counts())
        {
            match self.findings.get(key(finding)) {
                None => row(ChangeKind::New, finding),
                // It has sent no notification, and no user has accepted it.
                Some(before) if before.too_new && !finding.too_new => row(ChangeKind::New, finding),
                Some(before) if before.outcome < finding.outcome => row(ChangeKind::Worse, finding),
                Some(_) => {
                    finding.set_standing(Standing::Baseline, format!("already in {}", self.source));
                    known += 1;
                }
            }
        }
        let now: BTreeSet<&str> = chapters.iter().flat_map(Chapter::all_findings).map(key).collect();
        // A run on one namespace says nothing about the others.
        let is_seen =
            |of: &&Finding| view.namespace().is_none_or(|namespace| of.object.namespace == namespace);
        let missing = self.findings.values().filter(|before| !now.contains(key(before)));
        for before in missing.filter(is_seen) {
            match is_gone(chapters, before) {
                Some(true) => row(ChangeKind::Gone, before),
                Some(false) => row(ChangeKind::Unknown, before),
                None => {}
            }
        }
        (changes, known)
    }

    /// Sets the headline of a chapter, and adds the table of changes.
    fn describe(&self, chapter: &mut Chapter, changes: &[FindingChange], known: usize) {
        chapter.headline = count_changes(changes, known);
        if self.is_missing {
            chapter.prose.push(format!(
                "The baseline {} does not exist yet, so every finding counts as new.",
                self.source
            ));
        } else if !changes.is_empty() {
            let mut table =
                Table::new(format!("Changes since {}", self.source), ["change", "code", "object", "message"]);
            for change in changes {
                table.row(change.columns());
            }
            chapter.tables.push(table);
        }
    }
}

/// Returns the headline of a comparison in which `known` findings are unchanged.
pub fn count_changes(changes: &[FindingChange], known: usize) -> String {
    let count = |kind| changes.iter().filter(|change| change.kind == kind).count();
    format!(
        "{} new, {} worse, {} gone, {known} unchanged{}",
        count(ChangeKind::New),
        count(ChangeKind::Worse),
        count(ChangeKind::Gone),
        match count(ChangeKind::Unknown) {
            0 => String::new(),
            unknown => format!(", {unknown} could not be checked again"),
        }
    )
}

/// Returns what a finding is matched by. A bug of the version is the same, whichever workload demonstrates it.
fn key(finding: &Finding) -> &str {
    if finding.follows_from_version() { &finding.code } else { &finding.identity }
}

/// Returns the result of the check that has this code, if the code was requested.
fn judged<'a>(chapter: &'a Chapter, code: &str, names: &[&str]) -> Option<&'a CheckResult> {
    // The result of a user's rule is named after its code.
    let check = crate::find_rule(code).map_or(code, |(check, _)| check.name);
    let is_requested = check == code || names.iter().any(|name| *name == check || *name == code);
    chapter.checks.iter().find(|result| is_requested && result.name == check)
}

/// Returns whether a check would have reported an earlier finding again. With partial input, the object must
/// be present.
fn would_have_found(check: &CheckResult, before: &Finding, view: &View) -> bool {
    let subject = before.owner.as_ref().unwrap_or(&before.object);
    let is_subject = |object: &Value| {
        object.kind() == subject.kind
            && object.namespace() == subject.namespace
            && object.name() == subject.name
    };

    let resource = view.resource_of(schema::split_api_version(&subject.api_version).0, &subject.kind);
    let required = crate::find_rule(&before.code).and_then(|(_, rule)| rule.requires);
    let has_failed = |name: &str| view.listed(name).is_err() && check.unknown.iter().any(|it| it == name);

    check.errors.is_empty()
        && !has_failed(&resource.to_string())
        && !required.is_some_and(has_failed)
        && (!check.partial || view.snapshot().iter().any(|(_, object)| is_subject(object)))
}

/// Returns whether a report may replace a baseline file. A run that could not read its input may do so only if the old
/// baseline has the same gaps, as it does when RBAC always denies the same resource.
pub fn may_replace(report: &Report, old_file: Option<&str>) -> bool {
    let old = old_file.map(|text| report::write::from_json(text).map(|old| gaps(&old)).unwrap_or_default());
    !report.chapters.is_empty() && old.is_none_or(|old| gaps(report).is_subset(&old))
}

/// Something that a run could not check. It has no message, because messages differ between versions of Seaworthy.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Gap {
    /// The nth problem of the command.
    Problem(usize),
    /// The nth error of the chapter or check with this name.
    Error(String, usize),
    /// A resource that could not be listed, and its namespace.
    Unread(String, Option<String>),
}

fn gaps(report: &Report) -> BTreeSet<Gap> {
    let mut gaps: BTreeSet<Gap> = (0..report.problems.len()).map(Gap::Problem).collect();
    let of_chapters = report.chapters.iter().map(|chapter| (&chapter.id, &chapter.errors));
    for (name, errors) in of_chapters.chain(report.checks().map(|check| (&check.name, &check.errors))) {
        gaps.extend((0..errors.len()).map(|at| Gap::Error(name.clone(), at)));
    }
    // Without any error, no check needed the unread resources.
    if !gaps.is_empty() {
        let denied = report.unread.iter().filter(|unread| !unread.not_given);
        gaps.extend(denied.map(|unread| Gap::Unread(unread.resource.clone(), unread.namespace.clone())));
    }
    gaps
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::Time;
    use report::{Draft, ObjectRef, Source};

    #[test]
    fn a_baseline_with_the_same_gaps_in_different_wording_is_replaced() {
        let report = |resource: &str, errors: &[&str]| {
            let check = CheckResult::new("route-health", "networking", "")
                .with_errors(errors.iter().map(|error| (*error).to_owned()));
            let mut draft = Draft::new("check", Source::default());
            draft.chapters.push(Chapter::of_checks("check", "Checks", [check]));
            draft.unread.push(report::Unread::new(resource, "forbidden"));
            draft.conclude()
        };
        let old = report::write::json(&report("secrets", &["old wording"])).unwrap();
        assert!(may_replace(&report("secrets", &["new wording"]), Some(&old)));
        assert!(may_replace(&report("pods", &[]), Some(&old)));
        assert!(!may_replace(&report("pods", &["new wording"]), Some(&old)));
        assert!(!may_replace(&report("secrets", &["new wording", "another error"]), Some(&old)));
    }

    #[test]
    fn findings_are_not_new_after_a_period_of_read_errors() {
        let view = View::from_objects([], Time::from_unix_seconds(0));
        let context = |before: &Baseline, check: CheckResult| {
            let mut chapter = Chapter::of_checks("check", "Layer checks", [check]);
            let changes = before.compare(&mut chapter, &["pod-health"], &view);
            let mut draft = Draft::new("check", Source::default());
            draft.chapters.push(chapter);
            (draft.conclude(), changes)
        };
        let check = || CheckResult::new("pod-health", "compute", "");
        let pod = ObjectRef::new("v1", "Pod", "shop", "web");
        let crashes = Finding::new(
            crate::codes::POD_CRASH_LOOP,
            Outcome::Fail,
            pod,
            "container is in CrashLoopBackOff",
        );
        let unhealthy = || check().with_findings([crashes.clone()]);
        let nothing = Baseline::missing(String::new());
        let (first, _) = context(&nothing, unhealthy());
        for (between, expected) in [
            (
                check().with_errors(["pods could not be read".to_owned()]),
                "0 new, 0 worse, 0 gone, 1 unchanged",
            ),
            (check(), "1 new, 0 worse, 0 gone, 0 unchanged"),
        ] {
            let before = Baseline::of(&first, String::new());
            let (report, changes) = context(&before, between);
            assert_eq!(
                context(&before.renewed(&report, changes), unhealthy()).0.chapters[0].headline,
                expected
            );
        }
    }
}
