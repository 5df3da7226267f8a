//! Builds the report of a search.

use crate::bug_report::{SCENARIO_FILE, SUMMARY_FILE};
use crate::search::{BUGS_MAX, SearchState};
use object::ObjectExt;
use report::{
    Chapter, CheckResult, Code, Draft, Finding, ObjectRef, Outcome, Report, ResourceCount, Table, plural,
};
use std::path::{Path, PathBuf};

/// Returns the directory of a bug, given the directory of its search and its index in the search's state.
pub fn bug_directory(directory: &Path, at: usize, symptom: &str) -> PathBuf {
    let words: Vec<&str> =
        symptom.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty()).collect();
    directory.join(format!("{}-{:.60}", at + 1, words.join("-").to_lowercase()))
}

/// Completes the report of a search that is stored in `directory`.
pub fn report(directory: &Path, mut draft: Draft, progress: &SearchState) -> Report {
    let mut strategies = Table::new("Runs by verdict", ["strategy", "valid", "invalid", "unknown"]);
    for (name, score) in &progress.strategies {
        strategies.row([
            name.clone(),
            score.valid.to_string(),
            score.invalid.to_string(),
            score.unknown.to_string(),
        ]);
    }
    let mut table = Table::new(
        "Bugs, those with few faults and much damage first",
        ["bug", "found by", "after runs", "seconds", "hits", "faults", "objects that differ"],
    );
    let mut bugs: Vec<_> = progress.bugs.iter().enumerate().collect();
    bugs.sort_by_key(|(_, bug)| (bug.scenario["faults"].items().len(), std::cmp::Reverse(bug.damage)));
    let mut findings = Vec::new();
    for (at, bug) in bugs {
        let (path, faults) = (
            bug_directory(directory, at, &bug.symptom).join(SUMMARY_FILE),
            bug.scenario["faults"].items().len(),
        );
        let numbers = [
            bug.runs.to_string(),
            format!("{:.1}", bug.seconds),
            bug.hits.to_string(),
            faults.to_string(),
            bug.damage.to_string(),
        ];
        table.row([(at + 1).to_string(), bug.strategy.clone()].into_iter().chain(numbers));
        let object = ObjectRef::new(scenario::API_VERSION, "Scenario", "", bug.scenario.name());
        let change = &bug.scenario["faults"][0]["changeField"];
        let cause = change["field"].as_str().map_or(String::new(), |field| {
            format!(" when {field} of {} {} changes", change["kind"].str(), change["name"].str())
        });
        let title = format!("bug {}: {}{cause}", at + 1, bug.symptom);
        let finding =
            Finding::new(Code::BUG_FOUND, Outcome::Fail, object, &title).about([bug.scenario.name(), &title]);
        findings.push(finding.remedy(format!("read {}", path.display())));
        draft.notes.extend((!bug.is_minimal).then(|| {
            format!("bug {} is not shrunk to the end; explore its {SCENARIO_FILE} to go on", at + 1)
        }));
    }
    draft.notes.extend(
        (progress.bugs.len() >= BUGS_MAX).then(|| format!("only the first {BUGS_MAX} bugs are kept")),
    );
    draft.notes.extend(
        progress
            .doubts
            .iter()
            .map(|(why, runs)| format!("unknown in {}: {why}", plural(*runs as usize, "run"))),
    );
    let is_unknown = findings.is_empty() && progress.strategies.values().all(|score| score.valid == 0);
    let verdict = if is_unknown {
        "unknown"
    } else if findings.is_empty() {
        "valid"
    } else {
        "invalid"
    };
    let mut chapter = Chapter::new("explore", "The search for bugs");
    let runs = progress.runs() as usize;
    let [bugs, made, states] = [(findings.len(), "bug"), (runs, "run"), (progress.coverage.len(), "state")]
        .map(|(count, noun)| plural(count, noun));
    chapter.headline = format!("{verdict}: {bugs} in {made} and {:.0} s; {states} reached", progress.seconds);
    let unknown = "in no run did all faults strike and all steps end; see whether the scenario passes seaworthy simulate, or give more --budget";
    let check = CheckResult::new("search", "fault", "the runs with faults that were tried end well");
    chapter.checks.push(
        check
            .with_looked_at([ResourceCount::new("runs", runs)])
            .with_findings(findings)
            .with_errors(is_unknown.then(|| unknown.to_owned())),
    );
    chapter.tables.extend([table, strategies].into_iter().filter(|table| !table.rows.is_empty()));
    draft.chapters.push(chapter);
    draft.next.extend(
        progress
            .bugs
            .first()
            .map(|bug| format!("seaworthy replay {}", quoted(&bug_directory(directory, 0, &bug.symptom)))),
    );
    draft.next.push(format!(
        "seaworthy explore {} -o {} --budget 10m",
        quoted(&directory.join(SCENARIO_FILE)),
        quoted(directory)
    ));
    draft.conclude()
}

fn quoted(path: &Path) -> String {
    redact::shell_word(&path.to_string_lossy())
}
