//! What changed since an earlier report: what is new counts, what was there before is old debt, what is gone is told.

use crate::failure::Failure;
use crate::files;
use crate::output::complain;
use object::{ObjectExt, Value};
use report::{Chapter, CheckResult, Finding, Report, Standing, Table};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use view::View;

/// The report of a very sick cluster of 150,000 pods has a quarter of this.
const BYTES_MAX: u64 = 512 << 20;

/// What is said of a finding that could not be looked for again.
pub(super) const UNKNOWN: &str = "unknown";

/// The findings of an earlier report, by identity.
pub(super) struct Baseline {
    findings: BTreeMap<String, Finding>,
    /// Where the report lies, and as of when it speaks.
    source: String,
}

impl Baseline {
    /// Reads a report as `--save-baseline` and `--format json` write it.
    pub(super) fn read(path: &Path) -> Result<Self, Failure> {
        let shown = path.display();
        let made_by = format!("seaworthy check --save-baseline {} makes one", files::quoted(path));
        let text = files::read(path, BYTES_MAX).map_err(|failure| failure.hint(made_by.clone()))?;
        let report = report::write::from_json(&text)
            .map_err(|error| Failure::usage(format!("{shown} is no report to compare with: {error}")))
            .map_err(|failure| failure.hint(made_by.clone()))?;
        if report.chapters.is_empty() {
            let message = format!("{shown} is the report of a run that looked at nothing");
            return Err(Failure::usage(message).hint(made_by));
        }
        let source =
            report.now.as_ref().map_or_else(|| shown.to_string(), |now| format!("{shown}, as of {now}"));
        Ok(Self::of(&report, source))
    }

    /// Takes what a report says for what was there before.
    pub(super) fn of(report: &Report, source: String) -> Self {
        // What was waived is accepted for as long as its waiver holds, and no longer.
        let kept = report.findings().filter(|finding| finding.standing != Standing::Waived);
        let findings = kept.map(|finding| (finding.identity.clone(), finding.clone())).collect();
        Self { findings, source }
    }

    /// Goes on with a later report that was compared with this. What it could not look at again is still taken to be there.
    pub(super) fn renewed(self, report: &Report) -> Self {
        if report.chapters.is_empty() {
            return self;
        }
        let tables = report.chapters.iter().flat_map(|chapter| &chapter.tables);
        let unknown: BTreeSet<[&str; 2]> = tables
            .flat_map(|table| &table.rows)
            .filter(|row| row[0] == UNKNOWN)
            .map(|row| [row[1].as_str(), row[2].as_str()])
            .collect();
        let mut next = Self::of(report, self.source);
        let kept = self.findings.into_iter();
        next.findings
            .extend(kept.filter(|(_, of)| unknown.contains(&[of.code.as_str(), of.subject.as_str()])));
        next
    }

    /// Marks what was there before, and says what is new, worse and gone; `names` are the checks and codes that were run.
    pub(super) fn compare(&self, chapter: &mut Chapter, names: &[&str], view: &View) {
        let mut table = Table::new(format!("Since {}", self.source), ["change", "finding", "on", "what"]);
        let mut row = |change: &str, finding: &Finding| {
            table.row([change, &finding.code, &finding.subject, &finding.title]);
        };
        let mut known = 0;
        for finding in chapter.all_findings_mut().filter(|finding| finding.counts()) {
            match self.findings.get(&finding.identity) {
                None => row("new", finding),
                Some(before) if before.outcome < finding.outcome => row("worse", finding),
                Some(_) => {
                    finding.set_standing(Standing::Baseline, format!("it is in {}", self.source));
                    known += 1;
                }
            }
        }
        let now: BTreeSet<&str> =
            chapter.all_findings().iter().map(|finding| finding.identity.as_str()).collect();
        // Who looks at one namespace learns nothing of others.
        let is_seen =
            |of: &&Finding| view.namespace().is_none_or(|namespace| of.object.namespace == namespace);
        let missing = self.findings.values().filter(|before| !now.contains(before.identity.as_str()));
        for before in missing.filter(is_seen) {
            match judged(chapter, &before.code, names) {
                Some(check) if has_looked(check, before, view) => row("gone", before),
                // Who could not look again does not know.
                Some(_) => row(UNKNOWN, before),
                None => {}
            }
        }
        let count = |change: &str| table.rows.iter().filter(|row| row[0] == change).count();
        chapter.headline = format!(
            "{} new, {} worse, {} gone; {known} as before{}",
            count("new"),
            count("worse"),
            count("gone"),
            match count(UNKNOWN) {
                0 => String::new(),
                unknown => format!("; of {unknown} it could not be told whether they are gone"),
            }
        );
        if !table.rows.is_empty() {
            chapter.tables.push(table);
        }
    }
}

/// Gives the result of the check that looked for a code; none if it was not asked for.
fn judged<'a>(chapter: &'a Chapter, code: &str, names: &[&str]) -> Option<&'a CheckResult> {
    let (check, _) = rules::find_rule(code)?;
    let is_asked = names.iter().any(|name| *name == check.name || *name == code);
    chapter.checks.iter().find(|result| is_asked && result.name == check.name)
}

/// Tells whether a check would have found again what it found before. Of files that hold only a part of a cluster, it
/// would if the object is among them.
fn has_looked(check: &CheckResult, before: &Finding, view: &View) -> bool {
    let whom = before.owner.as_ref().unwrap_or(&before.object);
    let is_it = |object: &Value| {
        object.kind() == whom.kind && object.namespace() == whom.namespace && object.name() == whom.name
    };
    check.errors.is_empty() && (!check.partial || view.snapshot().iter().any(|(_, object)| is_it(object)))
}

/// Writes a report that a later run can compare with, unless that would lose a better baseline.
pub(super) fn save(report: &Report, path: &Path) -> Result<(), Failure> {
    if !may_replace(report, path) {
        return Ok(());
    }
    let text = report::write::json(report).map_err(|error| Failure::internal(error.to_string()))?;
    files::write(path, &text)
}

/// Returns whether a report may replace the baseline at `path`, and says why if not. A run that could not read its input may
/// only if the baseline has the same errors, as it does when RBAC always denies the same resource.
pub(super) fn may_replace(report: &Report, path: &Path) -> bool {
    let old = path.is_file().then(|| files::read(path, BYTES_MAX).ok()).flatten();
    let old = old.map(|text| report::write::from_json(&text).map(|old| errors(&old)).unwrap_or_default());
    let may = !report.chapters.is_empty() && old.is_none_or(|old| errors(report).is_subset(&old));
    if !may {
        complain(&format!(
            "note: the baseline {} was not written, because this run could not read all of its input",
            path.display()
        ));
    }
    may
}

fn errors(report: &Report) -> BTreeSet<String> {
    let of_chapters = report.chapters.iter().flat_map(|chapter| &chapter.errors);
    let of_checks = report.checks().flat_map(|check| &check.errors);
    report
        .problems
        .iter()
        .map(|problem| &problem.message)
        .chain(of_chapters)
        .chain(of_checks)
        .cloned()
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::Time;
    use report::{Draft, ObjectRef, Outcome, Source};

    #[test]
    fn what_could_not_be_looked_at_for_a_while_is_not_new_afterwards() {
        let view = View::from_objects([], Time::from_unix_seconds(0));
        let look = |before: &Baseline, check: CheckResult| {
            let mut chapter = Chapter::of_checks("check", "Layer checks", [check]);
            before.compare(&mut chapter, &["pod-health"], &view);
            let mut draft = Draft::new("check", Source::default());
            draft.chapters.push(chapter);
            draft.conclude()
        };
        let check = || CheckResult::new("pod-health", "compute", "");
        let pod = ObjectRef::new("v1", "Pod", "shop", "web");
        let crashes = Finding::new("POD_CRASH_LOOP", Outcome::Fail, pod, "it ends again and again");
        let sick = || check().with_findings([crashes.clone()]);
        let nothing = Baseline { findings: BTreeMap::new(), source: String::new() };
        let first = look(&nothing, sick());
        for (between, expected) in [
            (
                check().with_errors(["pods could not be read".to_owned()]),
                "0 new, 0 worse, 0 gone; 1 as before",
            ),
            (check(), "1 new, 0 worse, 0 gone; 0 as before"),
        ] {
            let before = Baseline::of(&first, String::new());
            let report = look(&before, between);
            assert_eq!(look(&before.renewed(&report), sick()).chapters[0].headline, expected);
        }
    }
}
