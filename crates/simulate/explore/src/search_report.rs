//! Builds the report of a search.

use crate::bug_report::{SCENARIO_FILE, SUMMARY_FILE};
use crate::codes;
use crate::search::{
    BUGS_MAX, Bug, Search, SearchState, Severity, describe_doubt, describe_symptom, is_restart,
};
use object::{ObjectExt, OrderBy};
use report::{
    Chapter, CheckResult, Draft, Examined, Finding, Headline, ObjectRef, Outcome, Report, ResourceCount,
    Table, plural,
};
use std::path::{Path, PathBuf};

/// Returns the directory of a bug, given the directory of its search and its index in the search's state.
pub fn bug_directory(directory: &Path, at: usize, symptom: &str) -> PathBuf {
    let words: Vec<&str> =
        symptom.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty()).collect();
    directory.join(format!("{}-{:.60}", at + 1, words.join("-").to_lowercase()))
}

/// Completes the report of a search that is stored in `directory`.
pub fn report(directory: &Path, mut draft: Draft, search: &Search, progress: &SearchState) -> Report {
    let mut bugs: Vec<_> = progress.bugs.iter().enumerate().collect();
    bugs.order_by_key(|(_, bug)| {
        let severity = bug.severity.unwrap_or(Severity::WrongState);
        (severity, bug.scenario["faults"].items().len(), std::cmp::Reverse(bug.damage))
    });
    let worst = bugs.first().map(|(at, bug)| bug_directory(directory, *at, &bug.symptom));

    let table = bug_table(&bugs);

    draft.notes.extend(search.notes.iter().cloned());

    let mut findings = Vec::new();
    for (at, bug) in bugs {
        let path = bug_directory(directory, at, &bug.symptom).join(SUMMARY_FILE);
        let mut finding = bug_finding(at, bug);
        finding.rank = Some(findings.len() + 1);
        findings.push(finding.remedy(format!("read {}", path.display())));

        draft.notes.extend(bug.is_unconfirmed.then(|| {
            format!("bug {} may only be a late recovery, because the longer run that confirms it did not finish in time", at + 1)
        }));
    }

    draft.notes.extend(unshrunk_note(&progress.bugs));
    draft.notes.extend(
        (progress.bugs.len() >= BUGS_MAX).then(|| format!("only the first {BUGS_MAX} bugs are kept")),
    );
    draft.notes.extend(progress.doubts.iter().map(|(doubt, runs)| {
        format!("no result in {}: {}", plural(*runs as usize, "run"), describe_doubt(doubt))
    }));
    draft.gaps.extend(search.gaps(progress));
    draft.gaps.extend(search.ending.gaps.iter().cloned());
    draft.gaps.extend(crate::workload_report::gaps(&progress.workloads));

    let mut unknown = why_unknown(search, progress).map(str::to_owned);
    if let Some(doubt) = &search.ending.doubt {
        if findings.is_empty() {
            unknown = Some(format!("the search is inconclusive, because {doubt}"));
        } else {
            draft
                .notes
                .push(format!("the search may have missed most of the operator's work, because {doubt}"));
        }
    }

    let runs = progress.runs() as usize;
    let mut chapter = Chapter::new("explore", "Bug search", Examined::count(runs, "run"));
    let [bugs, run_count, states] =
        [(findings.len(), "bug"), (runs, "run"), (progress.coverage.len(), "state")]
            .map(|(count, noun)| plural(count, noun));
    chapter.headline = format!("{bugs} found in {run_count} ({:.0}s); {states} reached", progress.seconds);
    chapter.prose.extend(search.ending.description.iter().cloned());

    let harmless = match progress.bugs.iter().filter(|bug| bug.severity == Some(Severity::Harmless)).count() {
        0 => String::new(),
        count => format!(" ({count} probably harmless)"),
    };
    draft.headline = Headline::default()
        .passed(format!("No bug found in {run_count}"))
        .failed(format!("Found {bugs} in {run_count}{harmless}"));
    if findings.is_empty() && unknown.is_none() {
        draft
            .notes
            .push("a longer search may still find a bug; run the same command again to continue".to_owned());
    }

    let check = CheckResult::new("search", "fault", "no run with injected faults shows a bug");
    chapter.checks.push(
        check.with_looked_at([ResourceCount::new("runs", runs)]).with_findings(findings).with_errors(unknown),
    );
    chapter.tables.extend(
        [table, strategy_table(progress), crate::workload_report::table(&progress.workloads)]
            .into_iter()
            .filter(|table| !table.rows.is_empty()),
    );
    draft.chapters.push(chapter);

    draft.next.extend(worst.map(|path| format!("seaworthy replay {}", quoted(&path))));
    draft.next.push(format!(
        "seaworthy explore {} -o {} --budget 10m",
        quoted(&directory.join(SCENARIO_FILE)),
        quoted(directory)
    ));
    crate::campaign_report::conclude(draft)
}

/// Returns one note on the bugs that matter and are not fully shrunk.
fn unshrunk_note(bugs: &[Bug]) -> Option<String> {
    let unshrunk =
        bugs.iter().zip(1..).filter(|(bug, _)| !bug.is_minimal && bug.severity != Some(Severity::Harmless));
    let numbers: Vec<String> = unshrunk.map(|(_, number): (_, usize)| number.to_string()).collect();

    let subject = match &numbers[..] {
        [] => return None,
        [one] => format!("bug {one} is"),
        several => format!("bugs {} are", several.join(", ")),
    };
    Some(format!(
        "{subject} not fully shrunk; run seaworthy explore on a bug's {SCENARIO_FILE} to shrink it further"
    ))
}

/// Returns why a search that found no bug has tested nothing, if so.
fn why_unknown(search: &Search, progress: &SearchState) -> Option<&'static str> {
    if !progress.bugs.is_empty() {
        return None;
    }

    if progress.coverage.is_empty() && progress.runs() > 0 {
        return Some(
            "the search is inconclusive, because the controller wrote no object in any run; give it something to do with --sample, or with the steps of a scenario",
        );
    }
    if search.changed_only_the_sample(progress) {
        return Some(
            "the search is inconclusive, because the operator changed nothing but the sample; pass a --sample that selects or includes objects to act on or, if it only writes a status, add a property about that to the scenario",
        );
    }

    progress.strategies.values().all(|score| score.valid == 0).then_some(
        "every run was inconclusive, because a fault had no effect or a step did not finish; check that the scenario passes seaworthy simulate, or increase --budget",
    )
}

fn strategy_table(progress: &SearchState) -> Table {
    let mut strategies = Table::new("Runs by strategy", ["strategy", "no bug", "bug found", "inconclusive"]);
    for (name, score) in &progress.strategies {
        strategies.row([
            name.clone(),
            score.valid.to_string(),
            score.invalid.to_string(),
            score.unknown.to_string(),
        ]);
    }
    strategies
}

/// Lists bugs, each given with its index in the search's state.
fn bug_table(bugs: &[(usize, &Bug)]) -> Table {
    let mut table = Table::new(
        "Bugs, sorted by severity, then by fewest faults, then by most affected objects",
        [
            "bug",
            "severity",
            "found by",
            "found in run",
            "time (s)",
            "failing runs",
            "faults",
            "affected objects",
        ],
    );

    for (at, bug) in bugs {
        let faults = bug.scenario["faults"].items().len();
        let numbers = [
            bug.runs.to_string(),
            format!("{:.1}", bug.seconds),
            bug.hits.to_string(),
            faults.to_string(),
            bug.damage.to_string(),
        ];
        let severity = bug.severity.map_or("not rated", Severity::words);
        table.row(
            [(at + 1).to_string(), severity.to_owned(), bug.strategy.clone()].into_iter().chain(numbers),
        );
    }
    table
}

/// Returns the symptom of a bug, and its workload if that alone causes it.
pub(crate) fn describe_bug(bug: &Bug) -> String {
    let symptom = describe_symptom(&bug.symptom);
    let needs_no_fault = bug.scenario["faults"].is_empty() || is_restart(&bug.scenario);
    if needs_no_fault && !bug.workload.is_empty() {
        format!("{symptom} after `{}`", bug.workload)
    } else {
        symptom
    }
}

fn bug_finding(at: usize, bug: &Bug) -> Finding {
    let object = ObjectRef::new(scenario::API_VERSION, "Scenario", "", bug.scenario.name());
    let change = &bug.scenario["faults"][0]["changeField"];
    let cause = change["field"].as_str().map_or(String::new(), |field| {
        format!(" when {field} of {} {} changes", change["kind"].str(), change["name"].str())
    });
    let subject = format!("bug {}: {}{cause}", at + 1, bug.symptom);
    let rating = bug.severity.map_or(String::new(), |it| format!(" ({})", it.with_cause(&bug.cause)));
    let title = format!("bug {}: {}{cause}{rating}", at + 1, describe_bug(bug));

    Finding::new(codes::BUG_FOUND, Outcome::Fail, object, &title).about([bug.scenario.name(), &subject])
}

pub(crate) fn quoted(path: &Path) -> String {
    redact::shell_word(&path.to_string_lossy())
}
