//! The files that explain a bug of an external operator.

use super::{Bug, Failure, Progress};
use crate::bug_report::operator::fenced;
use crate::bug_report::{SUMMARY_FILE, escape_markdown};
use crate::search_report::quoted;
use std::path::Path;

/// How many differences and writes the summary lists. `diff.txt` has the others.
pub(super) const LISTED_MAX: usize = 3;

/// Returns the names and contents of the files in the directory of the bug with an index. `cluster_flags` are the flags
/// that select the cluster again.
pub fn bug_files(
    progress: &Progress,
    at: usize,
    directory: &Path,
    cluster_flags: &str,
) -> Vec<(&'static str, String)> {
    let bug = &progress.bugs[at];
    let replay = replay_command(directory, cluster_flags);
    let summary = summary(bug, &progress.cluster) + &sections(progress, bug, &replay);

    vec![("diff.txt", diff(&bug.failure)), (SUMMARY_FILE, redact::text(&summary))]
}

pub(super) fn replay_command(directory: &Path, cluster_flags: &str) -> String {
    format!("seaworthy replay {} {cluster_flags}", quoted(directory)).trim_end().to_owned()
}

fn summary(Bug { plan, failure, repeats, .. }: &Bug, cluster: &str) -> String {
    let mut story = vec![format!("Fault: {plan}")];
    for (label, writes) in
        [("Only without faults", &failure.missing_writes), ("Only with the fault", &failure.extra_writes)]
    {
        story.extend(writes.iter().take(LISTED_MAX).map(|write| format!("{label}: {write}")));
    }
    story.extend(
        failure.rejection.iter().map(|it| format!("Last write, rejected only with the fault: {}", it.write)),
    );

    let mut lines = vec![format!("# {}", failure.title)];
    lines.extend(story.iter().enumerate().map(|(at, line)| format!("{}. {line}", at + 1)));
    lines.extend(
        failure.differences.iter().take(LISTED_MAX).map(|difference| format!("- Result: {difference}")),
    );
    lines.extend(failure.notes.iter().map(|note| format!("- Note: {note}")));
    lines.push(format!("- Test: {}", failure.test));
    lines.push(format!(
        "- Verdict: bug found ({}). On {cluster}, {repeats} runs with this fault failed, while the runs without faults before and after them passed.",
        failure.severity.words()
    ));

    lines.iter().map(|line| escape_markdown(line) + "\n").collect()
}

fn sections(progress: &Progress, bug: &Bug, replay: &str) -> String {
    let commands = &progress.commands;
    let commands = [
        ("setup", commands.setup.as_ref()),
        ("operator", Some(&commands.operator)),
        ("test", Some(&commands.test)),
        ("cleanup", commands.cleanup.as_ref()),
    ];
    let commands: String =
        commands.into_iter().filter_map(|(name, command)| Some(format!("{name}: {}\n", command?))).collect();

    let mut text = format!(
        "\n## Reproduce\n\nIn the directory where the search was started, run:\n\n{}\nThat runs these commands:\n\n{}",
        fenced("sh", replay),
        fenced("text", &commands)
    );

    if let Some(difference) = bug.failure.differences.first() {
        let flag = format!("--mask {}", redact::shell_word(&difference.mask));
        text += &format!(
            "\nIf the first difference is harmless, leave it out of the comparison with:\n\n{}",
            fenced("text", &flag)
        );
    }

    let other_plans: String = bug.other_plans.iter().map(|plan| format!("{plan}\n")).collect();
    let other_effects: String = bug.other_effects.iter().map(|effects| format!("{effects}\n")).collect();
    for (heading, lines) in [
        ("Last status of the test's objects", &bug.failure.statuses.join("\n")),
        ("Writes", &bug.failure.timeline.join("\n")),
        ("Other faults with the same effect or cause", &other_plans),
        ("Other effects after the same rejected write", &other_effects),
        ("Log of the operator", &bug.failure.operator_log),
        ("Output of the test", &bug.failure.test_log),
    ] {
        if !lines.trim().is_empty() {
            text += &format!("\n## {heading}\n\n{}", fenced("text", lines));
        }
    }
    text
}

fn diff(failure: &Failure) -> String {
    let mut lines = vec!["State, compared with the runs without faults:".to_owned()];
    lines.extend(failure.differences.iter().map(ToString::to_string));
    lines.extend(
        failure
            .differences
            .is_empty()
            .then(|| "no difference at the moments that could be compared".to_owned()),
    );

    lines.push("\nWrites of the operator (+ only with the fault, - only without faults):".to_owned());
    lines.extend(failure.missing_writes.iter().map(|write| format!("- {write}")));
    lines.extend(failure.extra_writes.iter().map(|write| format!("+ {write}")));

    redact::text(&(lines.join("\n") + "\n"))
}
