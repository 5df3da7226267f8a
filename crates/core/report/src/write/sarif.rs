//! SARIF 2.1.0 (OASIS), within what GitHub's "SARIF support for code scanning" requires and allows.

use std::collections::BTreeMap;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};

use super::outline::{Outline, cause_text};
use super::{WriteError, coverage_lines, errors, sentence};
use crate::rank::Ranked;
use crate::{Code, Finding, Outcome, Report};

/// GitHub rejects a run with more results.
const RESULTS_MAX: usize = 25_000;

/// GitHub's limit for the descriptions of a rule, in characters.
const DESCRIPTION_MAX: usize = 1_024;

/// The limit for a message. It keeps a full run under GitHub's 10 MB after compression.
const MESSAGE_MAX: usize = 2_048;

pub fn sarif(report: &Report) -> Result<String, WriteError> {
    let outline = Outline::of(report);
    let (shown, omitted) = outline.ranked.split_at(outline.ranked.len().min(RESULTS_MAX));
    let mut rules: BTreeMap<&str, &Finding> = BTreeMap::new();
    for entry in shown {
        rules.entry(&entry.finding.code).or_insert(entry.finding);
    }
    let errors = errors(report);
    let mut notifications: Vec<Value> =
        errors.iter().map(|error| json!({"level": "error", "message": message(error)})).collect();
    if !omitted.is_empty() {
        let text =
            format!("only the {RESULTS_MAX} most urgent of {} findings are listed", outline.ranked.len());
        notifications.push(json!({"level": "warning", "message": message(&text)}));
    }
    let of_fleet = report.cluster_rows().iter().map(|row| row.line()).chain(report.repeated_problems());
    let too_new = crate::too_new::lines(crate::too_new::states(&report.chapters));
    notifications.extend(
        of_fleet
            .chain(coverage_lines(report))
            .chain(too_new)
            .map(|line| json!({"level": "note", "message": message(&line)})),
    );

    // The run has no `automationDetails`: GitHub would take its ID for the category of the upload, so that the
    // results of different clusters would replace each other.
    let log = json!({
        "$schema": "https://json.schemastore.org/sarif-2.1.0.json",
        "version": "2.1.0",
        "runs": [{
            "tool": {"driver": {
                "name": report.tool.name,
                "version": report.tool.version,
                "rules": rules.into_values().map(rule).collect::<Vec<Value>>(),
            }},
            "invocations": [{
                "exitCode": report.verdict.exit_code,
                "exitCodeDescription": report.verdict.words,
                "executionSuccessful": errors.is_empty(),
                "toolExecutionNotifications": notifications,
            }],
            "results": shown.iter().map(|entry| result(&outline, entry)).collect::<Vec<Value>>(),
        }],
    });
    let mut text = serde_json::to_string_pretty(&log)?;
    text.push('\n');
    Ok(text)
}

/// Describes the code of a finding. The code of a user's rule is described by its first finding.
fn rule(finding: &Finding) -> Value {
    let Some(code) = Code::parse(&finding.code) else {
        let text = json!({"text": finding.code});
        let description = if finding.why.is_empty() { finding.code.clone() } else { sentence(&finding.why) };
        return json!({
            "id": finding.code,
            "shortDescription": text,
            "fullDescription": {"text": cut(&description, DESCRIPTION_MAX)},
            "help": {"text": format!("{description}\n\nFor more, run `seaworthy explain {} --rules PATH`.", finding.code)},
            "defaultConfiguration": {"level": level(finding.outcome)},
        });
    };
    let rule = code.rule();
    let meaning = sentence(rule.meaning);
    let full = format!("{meaning} {}", rule.causes.join(" "));
    let list = |title: &str, items: &[String]| {
        let items: String = items.iter().map(|item| format!("- {item}\n")).collect();
        if items.is_empty() { items } else { format!("{title}:\n\n{items}\n") }
    };
    let causes = list("Usual causes", &rule.causes.iter().map(ToString::to_string).collect::<Vec<_>>());
    let fix = list("How to fix", &rule.how_to_fix());
    let help = format!("{meaning}\n\n{causes}{fix}For more, run `seaworthy explain {code}`.");
    json!({
        "id": code.as_str(),
        "shortDescription": {"text": cut(&meaning, DESCRIPTION_MAX)},
        "fullDescription": {"text": cut(full.trim_end(), DESCRIPTION_MAX)},
        "help": {"text": help, "markdown": help},
        "defaultConfiguration": {"level": level(code.outcome())},
    })
}

fn result(outline: &Outline<'_>, entry: &Ranked<'_>) -> Value {
    let finding = entry.finding;
    let object = finding.owner.as_ref().unwrap_or(&finding.object);

    let chapter = outline.chapter_of(entry).map(|title| format!(" ({title})")).unwrap_or_default();
    let mut lines = vec![format!("{}{chapter}: {}", finding.shown_object(), finding.title)];
    lines.extend(finding.too_new.then(|| "too new: its grace period has not ended".to_owned()));
    lines.extend(finding.basis.map(|basis| format!("basis: {}", basis.words())));
    lines.extend(finding.diagnosis.iter().map(ToString::to_string));
    lines.extend(finding.consequences.first().map(|consequence| format!("impact: {consequence}")));
    lines.extend(cause_text(entry).map(|cause| format!("caused by: {cause}")));
    lines.extend(finding.remedy.iter().map(|step| format!("help: {step}")));

    // Code scanning needs a file for each result. An object without one gets a path made of its name.
    let (uri, line) = finding.shown_location().map_or_else(
        || (uri(&["", &object.kind, &object.full_name()].join("/"), true), 1),
        |location| (uri(&location.file, false), location.line),
    );

    let mut result = json!({
        "ruleId": finding.code,
        // GitHub does not read `suppressions`, and a note does not fail a pull request.
        "level": if finding.counts() { level(finding.outcome) } else { "note" },
        "message": message(&lines.join("\n")),
        "locations": [{
            "physicalLocation": {
                "artifactLocation": {"uri": uri},
                "region": {"startLine": line, "startColumn": 1, "endLine": line, "endColumn": 2},
            },
            "logicalLocations": [{"kind": "resource", "name": object.name, "fullyQualifiedName": object.to_string()}],
        }],
        "partialFingerprints": {
            // GitHub reads only this key.
            "primaryLocationLineHash": format!("{}:1", finding.identity),
            "seaworthy/v1": finding.identity,
        },
    });

    if let Some(basis) = finding.basis {
        result["properties"] = json!({"basis": basis.as_str()});
    }
    if !finding.counts() {
        let reason = finding.standing_reason.as_deref().unwrap_or(finding.standing.as_str());
        result["suppressions"] = json!([{"kind": "external", "status": "accepted", "justification": reason}]);
    }
    result
}

fn level(outcome: Outcome) -> &'static str {
    if outcome == Outcome::Fail { "error" } else { "warning" }
}

/// Makes a message. `[text](target)` would be a link even in plain text (SARIF §3.11.6), so it is taken apart.
fn message(text: &str) -> Value {
    json!({"text": cut(&text.replace("](", "] ("), MESSAGE_MAX)})
}

fn cut(text: &str, characters_max: usize) -> String {
    if text.chars().count() <= characters_max {
        return text.to_owned();
    }
    text.chars().take(characters_max - 1).chain(['…']).collect()
}

/// Percent-encodes a path as a URI reference (RFC 3986). An absolute path becomes a `file:` URI, unless the
/// path is only a name.
fn uri(path: &str, is_name: bool) -> String {
    const RESERVED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~').remove(b'/');
    let encoded = utf8_percent_encode(path, RESERVED).to_string();
    match encoded.trim_matches('/') {
        "" => "cluster".to_owned(),
        name if is_name => name.to_owned(),
        _ if path.starts_with('/') => format!("file://{encoded}"),
        _ => encoded,
    }
}
