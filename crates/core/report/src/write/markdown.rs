//! Markdown for a pull request or a job summary: the verdict, a table of counted findings, and the rest
//! collapsed.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use crate::{Finding, Outcome, Report};

/// Beyond this length findings are summarized by code. A GitHub comment is limited to 65,536 characters.
const LENGTH_MAX: usize = 50_000;

pub fn markdown(report: &Report) -> String {
    let mut text = String::new();
    let (verdict, source) = (&report.verdict, &report.source);
    // Writing to a string cannot fail.
    let _ = writeln!(text, "### seaworthy {}: {}\n", plain(&report.command), plain(&verdict.words));
    let objects = source.objects.map_or(String::new(), |count| format!(", {count} objects"));
    let now = report.now.as_ref().map_or(String::new(), |now| format!(", as of {now}"));
    let _ = writeln!(text, "{} {}{objects}{now}\n", plain(&source.kind), plain(&source.name));
    for reason in &verdict.reasons {
        let _ = writeln!(text, "- {}", plain(reason));
    }
    for problem in &report.problems {
        let hint = problem.hint.as_ref().map_or(String::new(), |hint| format!(": {}", plain(hint)));
        let _ = writeln!(text, "- {}{hint}", plain(&problem.message));
    }
    for chapter in &report.chapters {
        let (counted, others): (Vec<&Finding>, Vec<&Finding>) =
            chapter.all_findings().into_iter().partition(|finding| finding.counts());
        let _ = writeln!(text, "\n**{}**: {}", plain(&chapter.title), plain(&chapter.headline));
        let of_checks = chapter.checks.iter().flat_map(|check| &check.errors);
        for error in of_checks.chain(&chapter.errors) {
            let _ = writeln!(text, "- could not look: {}", plain(error));
        }
        table(&mut text, &counted);
        if !others.is_empty() {
            let _ = writeln!(text, "\n<details><summary>{} that do not count</summary>", others.len());
            table(&mut text, &others);
            text.push_str("\n</details>\n");
        }
    }
    text
}

fn table(text: &mut String, findings: &[&Finding]) {
    if findings.is_empty() {
        return;
    }
    text.push_str("\n| | finding | on | what |\n|---|---|---|---|\n");
    let mut rest: BTreeMap<(&str, Outcome), usize> = BTreeMap::new();
    for finding in findings {
        if text.len() > LENGTH_MAX {
            *rest.entry((&finding.code, finding.outcome)).or_default() += 1;
            continue;
        }
        let whom = finding.owner.as_ref().unwrap_or(&finding.object).to_string();
        let (outcome, code, title) = (finding.outcome, &finding.code, &finding.title);
        let _ = writeln!(text, "| {outcome} | `{code}` | {} | {} |", plain(&whom), plain(title));
    }
    for ((code, outcome), count) in rest {
        let _ = writeln!(text, "| {outcome} | `{code}` | {count} more | |");
    }
}

/// Escapes text, so that it produces no markup, user mention or issue link.
fn plain(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    for letter in text.chars() {
        match letter {
            '\n' | '\r' => plain.push(' '),
            '<' => plain.push_str("&lt;"),
            '&' => plain.push_str("&amp;"),
            // A word joiner after them keeps GitHub from making links.
            '@' | '#' => plain.extend(['\\', letter, '\u{2060}']),
            '\\' | '`' | '*' | '_' | '[' | ']' | '|' | '~' | '$' | '!' | '>' => plain.extend(['\\', letter]),
            _ => plain.push(letter),
        }
    }
    plain
}
