//! The history of findings across runs. A finding is resolved only when a run has checked for it.

use crate::codes;
use crate::queue::Run;
use crate::store::{DbResult, Store, row};
use crate::trigger::digest;
use object::{CollectMap, OrderBy};
use report::{Chapter, CheckResult, Finding, Impact, ObjectRef, Outcome, Report, Standing};
use std::collections::{BTreeMap, BTreeSet};

/// The name of the pseudo-check for problems of a whole run.
pub(crate) const RUN: &str = "run";
/// The number of resolved findings that are kept.
const GONE_MAX: i64 = 20_000;
/// The findings for a triggering object expire after this long without a run, because the object may be gone.
pub(crate) const SCOPE_SECONDS_MAX: i64 = 7 * 86_400;
const TEXT_CHARS_MAX: usize = 1_000;

row! {
    /// A finding from its first occurrence to its resolution.
    FindingRow {
        id: i64,
        task: String,
        scope: String,
        identity: String,
        check_name: String,
        code: String,
        outcome: String,
        standing: String,
        namespace: String,
        subject: String,
        title: String,
        why: String,
        remedy: String,
        errors: String,
        first_seen: i64,
        last_seen: i64,
        first_run: i64,
        last_run: i64,
        gone: Option<i64>,
        is_regression: bool,
        label: String,
        consequences: String,
        incident: Option<i64>,
        stays_until: i64,
    }
}

impl FindingRow {
    pub(crate) fn get(store: &Store, id: i64) -> DbResult<Option<Self>> {
        Ok(store.rows("SELECT * FROM findings WHERE id = ?", &[&id])?.pop())
    }

    /// Returns the object as reports display it. Rows of earlier versions have only a subject.
    pub(crate) fn label(&self) -> &str {
        if self.label.is_empty() { &self.subject } else { &self.label }
    }
}

/// A change that a run made to one finding.
#[derive(Debug)]
pub(crate) struct FindingChange {
    /// `regression`, `new`, `worse`, `better`, `accepted` or `gone`.
    pub what: &'static str,
    /// The id of the [`FindingRow`].
    pub id: i64,
}

pub(crate) fn truncated(text: &str, chars_max: usize) -> String {
    text.char_indices().nth(chars_max).map_or_else(|| text.to_owned(), |(at, _)| format!("{}…", &text[..at]))
}

/// Returns a report's checks, merged by name. A check's errors also become a finding, so that their start and
/// end are notified. A finding is neither stored nor sent during its grace period.
pub(crate) fn checks_of(report: &Report) -> BTreeMap<String, CheckResult> {
    let mut problems: Vec<String> = report.problems.iter().map(|problem| problem.message.clone()).collect();
    let located = |chapter: &Chapter, errors: &[String]| -> Vec<String> {
        let cluster = chapter.cluster.as_ref().map(|name| format!("cluster {name}: ")).unwrap_or_default();
        errors.iter().map(|error| format!("{cluster}{error}")).collect()
    };
    problems.extend(report.chapters.iter().flat_map(|chapter| located(chapter, &chapter.errors)));
    if report.verdict.exit_code > 1 && report.verdict.counts.errors == 0 && !report.is_too_new_to_tell() {
        problems.clone_from(&report.verdict.reasons);
    }
    let of_run = (!problems.is_empty()).then(|| CheckResult::new(RUN, "", "").with_errors(problems));

    let chapters = report.chapters.iter().filter(|chapter| {
        // An open claim changes the outcome, but the chapter has run, and its earlier findings are gone.
        let has_run = chapter.errors.is_empty() && chapter.skipped.is_none();
        !chapter.findings.is_empty() || chapter.checks.is_empty() && has_run
    });
    let of_chapters =
        chapters.map(|chapter| CheckResult::new(&chapter.id, "", "").with_findings(chapter.findings.clone()));

    let mut checks: BTreeMap<String, CheckResult> = BTreeMap::new();
    let mut of_checks = Vec::new();
    for chapter in &report.chapters {
        for mut check in chapter.checks.iter().cloned() {
            if check.layer == "workflow" {
                check.name = format!("{}: {}", chapter.id, check.name);
            }
            check.findings.retain(|finding| !finding.too_new);
            check.errors = located(chapter, &check.errors);
            of_checks.push(check);
        }
    }

    // Checks with the same name are merged.
    for check in of_checks.into_iter().chain(of_chapters).chain(of_run) {
        let merged = match checks.remove(&check.name) {
            Some(existing) => existing.with_findings(check.findings).with_errors(check.errors),
            None => check,
        };
        checks.insert(merged.name.clone(), merged);
    }

    for check in checks.values_mut().filter(|check| !check.errors.is_empty()) {
        let finding = Finding::new(
            codes::COULD_NOT_LOOK,
            Outcome::Error,
            ObjectRef::default(),
            check.errors.join("; "),
        );
        let hints = report.problems.iter().filter_map(|problem| problem.hint.clone());
        check.findings.push(hints.fold(finding.about([check.name.as_str()]), Finding::remedy));
    }

    checks
}

/// Returns each finding once, in the order of [`Report::ranked`]. The errors of checks follow the failures.
pub(crate) fn ranked<'a>(
    report: &Report,
    checks: &'a BTreeMap<String, CheckResult>,
) -> Vec<(&'a CheckResult, &'a Finding)> {
    let ranked = report.ranked();
    let last_failure =
        ranked.iter().rposition(|finding| finding.counts() && finding.outcome == Outcome::Fail);
    let after_failures = last_failure.map_or(0, |at| at + 1);
    let positions: BTreeMap<&str, usize> =
        ranked.iter().enumerate().rev().map(|(at, finding)| (finding.identity.as_str(), at)).collect_map();
    let all = checks.values().flat_map(|check| check.findings.iter().map(move |finding| (check, finding)));
    // Problems that `trial` injected say nothing about the cluster.
    let mut found: Vec<_> = all.filter(|(_, finding)| finding.standing != Standing::Expected).collect();
    found.order_by_key(|(_, finding)| {
        let position = positions.get(finding.identity.as_str());
        (position.copied().unwrap_or(after_failures), position.is_some(), std::cmp::Reverse(finding.outcome))
    });
    let mut seen = BTreeSet::new();
    found.retain(|(_, finding)| seen.insert(finding.identity.clone()));
    found
}

/// Returns the subject that is stored and sent to webhooks. `origin` names the task or the command.
pub(crate) fn subject(finding: &Finding, origin: &str) -> String {
    let object = finding.owner.as_ref().unwrap_or(&finding.object);
    match finding.outcome {
        Outcome::Error => origin.to_owned(),
        _ if object.name.is_empty() => finding.subject.clone(),
        _ => object.to_string(),
    }
}

/// Returns the name under which a finding is displayed.
pub(crate) fn label(check: &str, finding: &Finding, origin: &str) -> String {
    match &finding.shown_as {
        Some(name) => name.clone(),
        None if finding.outcome == Outcome::Error && check != RUN => format!("check {check}"),
        None => subject(finding, origin),
    }
}

/// Returns a number per ranked finding by which the web UI merges the findings of several tasks; 0 is an outage.
/// The numbers never decrease, so a cause stays in front of a more urgent symptom.
fn urgencies(ranked: &[(&CheckResult, &Finding)]) -> Vec<usize> {
    let mut most_urgent = usize::MAX;
    let urgency = |(_, finding): &(&CheckResult, &Finding)| {
        let outcome = Outcome::WORST_FIRST.iter().take_while(|of| **of != finding.outcome).count();
        let impact = Impact::WORST_FIRST.iter().take_while(|of| Some(**of) != finding.impact).count();
        most_urgent = most_urgent.min(usize::from(!finding.counts()) * 100 + outcome * 10 + impact);
        most_urgent
    };
    let mut urgencies: Vec<usize> = ranked.iter().rev().map(urgency).collect();
    urgencies.reverse();
    urgencies
}

/// Returns a result's stages. Results from a copy of the cluster have none.
fn stages(command: &str, own: &[String]) -> String {
    match command {
        "check" => own.join(" "),
        "probe" => "dependency".to_owned(),
        "drift" => "drift".to_owned(),
        _ => String::new(),
    }
}

/// Stores a run's findings and returns the changes, in the order of the report. Resolved findings come last.
pub(crate) fn update(history: &History<'_>) -> DbResult<Vec<FindingChange>> {
    let History { store, run, report, now, .. } = *history;
    let open = history.open()?;
    let mut open: BTreeMap<&str, &FindingRow> =
        open.iter().map(|entry| (entry.identity.as_str(), entry)).collect_map();

    let mut changes = Vec::new();
    let mut positions = BTreeMap::new();
    let found = ranked(report, &history.checks);
    for (position, (urgency, (check, finding))) in urgencies(&found).into_iter().zip(found).enumerate() {
        let id = history.set_finding(check, finding, urgency, position)?;
        positions.insert(id, position);

        let what = match open.remove(finding.identity.as_str()).filter(|before| before.standing == "counted")
        {
            None if !finding.counts() => continue,
            Some(_) if !finding.counts() => "accepted",
            None => "new",
            Some(before) if before.outcome == finding.outcome.as_str() => continue,
            Some(_) if finding.outcome == Outcome::Fail => "worse",
            Some(_) => "better",
        };
        changes.push(FindingChange { what, id });
    }

    for entry in open.into_values().filter(|entry| history.was_checked(entry)) {
        store.execute(
            "UPDATE findings SET gone = ?, last_run = ? WHERE id = ?",
            &[&now, &run.id, &entry.id],
        )?;
        changes.extend((entry.standing == "counted").then_some(FindingChange { what: "gone", id: entry.id }));
    }

    if let Some(began) = run.upgrade_began {
        // Without a run before the upgrade, a finding may be older than the upgrade.
        let sql = "UPDATE findings SET is_regression = 1 WHERE task = ?1 AND gone IS NULL AND outcome = 'fail' AND first_seen >= ?2
                   AND (SELECT first_succeeded FROM tasks WHERE task = ?1) < ?2
                   AND NOT is_regression AND standing = 'counted' RETURNING id";
        let marked = BTreeSet::from_iter(store.rows::<(i64,)>(sql, &[&run.task, &began])?);
        changes.retain(|change| !marked.contains(&(change.id,)));
        changes.extend(marked.into_iter().map(|(id,)| FindingChange { what: "regression", id }));
        changes.order_by_key(|change| positions.get(&change.id).copied().unwrap_or(usize::MAX));
    }

    history.set_checks()?;
    history.prune(!changes.is_empty())?;
    Ok(changes)
}

/// A run that has ended, with the store that takes its results.
pub(crate) struct History<'a> {
    pub store: &'a Store,
    pub run: &'a Run,
    pub scope: &'a str,
    pub report: &'a Report,
    pub now: i64,
    /// The result of [`checks_of`].
    pub checks: BTreeMap<String, CheckResult>,
}

fn errors_of(check: &CheckResult) -> String {
    if check.errors.is_empty() { String::new() } else { digest(&check.errors.join("\n")) }
}

impl History<'_> {
    /// Returns the open findings. A finding that affects several objects is identified by the first; if that
    /// changes, its row takes the new identity.
    fn open(&self) -> DbResult<Vec<FindingRow>> {
        let sql = "SELECT * FROM findings WHERE task = ? AND scope = ? AND gone IS NULL";
        let mut open = self.store.rows::<FindingRow>(sql, &[&self.run.task, &self.scope])?;
        let findings = self.checks.values().flat_map(|check| &check.findings);
        let mut new: BTreeMap<&str, &Finding> =
            findings.map(|finding| (finding.identity.as_str(), finding)).collect_map();
        let missing = open.iter_mut().filter(|entry| new.remove(entry.identity.as_str()).is_none());
        let mut missing: BTreeMap<_, _> =
            missing.map(|entry| ((entry.code.clone(), entry.subject.clone()), entry)).collect_map();
        for finding in new.into_values() {
            let mut others = finding.affected.iter().filter(|object| **object != finding.object);
            if let Some(entry) =
                others.find_map(|object| missing.remove(&(finding.code.clone(), object.to_string())))
            {
                entry.identity = finding.identity.clone();
                self.store.execute(
                    "UPDATE findings SET identity = ? WHERE id = ?",
                    &[&entry.identity, &entry.id],
                )?;
            }
        }
        Ok(open)
    }

    fn is_whole(&self) -> bool {
        self.checks.get(RUN).is_none_or(|check| check.errors.is_empty())
    }

    /// Returns whether the run would have reported a finding if it still existed.
    pub(crate) fn was_checked(&self, entry: &FindingRow) -> bool {
        let Some(check) = self.checks.get(&entry.check_name) else { return self.is_whole() };
        let is_left_out = match self.run.command.as_str() {
            // A check is skipped only if there are no objects of its kind.
            "check" => false,
            // A probe stops at the first failed phase.
            "probe" => check.outcome == Outcome::Fail && entry.outcome != "error",
            // A step is skipped after an earlier step fails.
            _ => check.skipped.is_some() && self.report.verdict.exit_code != 0,
        };
        // Errors that did not hide the finding earlier do not hide it now.
        !is_left_out && (check.errors.is_empty() || errors_of(check) == entry.errors)
    }

    fn set_finding(
        &self,
        check: &CheckResult,
        finding: &Finding,
        urgency: usize,
        position: usize,
    ) -> DbResult<i64> {
        let sql = "INSERT INTO findings (task, scope, identity, check_name, code, namespace, subject, stages, why,
                                         outcome, standing, title, remedy, errors, first_seen, last_seen, first_run, last_run,
                                         label, consequences, urgency, position)
                   VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?10, ?11, ?12, ?13, ?14, ?15, ?15, ?16, ?16, ?17, ?18, ?19, ?20)
                   ON CONFLICT DO UPDATE SET namespace = ?6, subject = ?7, outcome = ?10, standing = ?11, title = ?12, remedy = ?13, errors = ?14,
                                             last_seen = ?15, last_run = ?16, why = ?9, label = ?17, consequences = ?18,
                                             urgency = ?19, position = ?20
                   RETURNING id";

        let origin = format!("task {}", self.run.task);
        let short = |text: &str| truncated(text, TEXT_CHARS_MAX);
        let values = rusqlite::params![
            self.run.task,
            self.scope,
            finding.identity,
            check.name,
            finding.code,
            finding.object.namespace,
            short(&subject(finding, &origin)),
            stages(&self.run.command, &finding.stages),
            short(&finding.why),
            finding.outcome.as_str(),
            finding.standing.as_str(),
            short(&finding.title),
            short(&finding.remedy.join("\n")),
            errors_of(check),
            self.now,
            self.run.id,
            short(&label(&check.name, finding, &origin)),
            short(&finding.consequences.join("\n")),
            urgency as i64,
            position as i64,
        ];

        self.store.number(sql, values)
    }

    fn set_checks(&self) -> DbResult<()> {
        let Self { store, run, scope, now, checks, .. } = self;
        for (name,) in store
            .rows::<(String,)>("SELECT name FROM checks WHERE task = ? AND scope = ?", &[&run.task, scope])?
        {
            let sql = match (checks.contains_key(&name), self.is_whole()) {
                (true, _) => continue,
                (false, true) => "DELETE FROM checks WHERE task = ? AND scope = ? AND name = ?",
                (false, false) => {
                    "UPDATE checks SET outcome = 'error', errors = 1 WHERE task = ? AND scope = ? AND name = ?"
                }
            };
            store.execute(sql, &[&run.task, scope, &name])?;
        }
        let sql = "INSERT INTO checks VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?7 = 'fail', ?9)
                   ON CONFLICT DO UPDATE SET command = ?4, layer = ?5, stages = ?6, outcome = ?7, errors = ?8, last_seen = ?9,
                   failures = CASE ?7 WHEN 'fail' THEN failures + 1 WHEN 'error' THEN failures ELSE 0 END";
        for check in checks.values() {
            let stages = stages(&run.command, &check.stages);
            let outcome = check.outcome.as_str();
            let errors = check.errors.len() as i64;
            store.execute(
                sql,
                &[&run.task, scope, &check.name, &run.command, &check.layer, &stages, &outcome, &errors, now],
            )?;
        }
        Ok(())
    }

    fn prune(&self, has_changes: bool) -> DbResult<()> {
        for sql in [
            "DELETE FROM checks WHERE task = ? AND scope != ? AND last_seen < ?",
            "DELETE FROM findings WHERE task = ? AND scope != ? AND last_seen < ? AND gone IS NULL",
        ] {
            self.store.execute(sql, &[&self.run.task, &self.scope, &(self.now - SCOPE_SECONDS_MAX)])?;
        }
        if has_changes {
            let sql = "DELETE FROM findings WHERE last_run != ? AND id NOT IN (SELECT finding FROM sightings)
                       AND id IN (SELECT id FROM findings WHERE gone NOT NULL ORDER BY last_run DESC LIMIT -1 OFFSET ?)";
            self.store.execute(sql, &[&self.run.id, &GONE_MAX])?;
        }
        Ok(())
    }
}
