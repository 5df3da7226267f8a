//! SARIF 2.1.0, which code scanning reads (OASIS, sarif-v2.1.0).

use std::collections::BTreeMap;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};

use super::WriteError;
use crate::{Finding, Outcome, Report, Source};

pub fn sarif(report: &Report) -> Result<String, WriteError> {
    let mut rules: BTreeMap<&str, &str> = BTreeMap::new();
    for finding in report.findings() {
        rules.entry(&finding.code).or_insert(&finding.why);
    }
    let rule = |(code, why): (&&str, &&str)| match *why {
        "" => json!({"id": code}),
        why => json!({"id": code, "fullDescription": {"text": why}}),
    };
    let results: Vec<Value> = report.findings().map(|finding| result(finding, &report.source)).collect();
    let errors = report.checks().flat_map(|check| &check.errors);
    let errors = errors.chain(report.problems.iter().map(|problem| &problem.message));
    let notifications: Vec<Value> =
        errors.map(|error| json!({"level": "error", "message": {"text": error}})).collect();
    let log = json!({
        "$schema": "https://json.schemastore.org/sarif-2.1.0.json",
        "version": "2.1.0",
        "runs": [{
            "tool": {"driver": {
                "name": report.tool.name,
                "version": report.tool.version,
                "rules": rules.iter().map(rule).collect::<Vec<Value>>(),
            }},
            "automationDetails": {"id": format!("seaworthy/{}", report.command)},
            "invocations": [{
                "exitCode": report.verdict.exit_code,
                "executionSuccessful": notifications.is_empty(),
                "toolExecutionNotifications": notifications,
            }],
            "results": results,
        }],
    });
    let mut text = serde_json::to_string_pretty(&log)?;
    text.push('\n');
    Ok(text)
}

fn result(finding: &Finding, source: &Source) -> Value {
    let whom = finding.owner.as_ref().unwrap_or(&finding.object);
    let level = if finding.outcome == Outcome::Fail { "error" } else { "warning" };
    let steps = finding.remedy.iter().map(|step| format!("\n- {step}"));
    let text = format!("{whom}: {}{}", finding.title, steps.collect::<String>());
    // Code scanning needs a file for each result. A live object has none, so its name is used.
    let uri = match source.kind.as_str() {
        "manifests" if !source.name.starts_with(['/', '-']) => path(&source.name),
        _ => path(&format!("{}/{}", whom.kind, whom.full_name())),
    };
    let mut result = json!({
        "ruleId": finding.code,
        "level": level,
        "message": {"text": text},
        "locations": [{
            "physicalLocation": {"artifactLocation": {"uri": uri}, "region": {"startLine": 1}},
            "logicalLocations": [{"kind": "resource", "name": whom.name, "fullyQualifiedName": whom.to_string()}],
        }],
        "partialFingerprints": {"seaworthy/v1": finding.identity},
    });
    if !finding.counts() {
        let reason = finding.standing_reason.as_deref().unwrap_or(finding.standing.as_str());
        result["suppressions"] = json!([{"kind": "external", "status": "accepted", "justification": reason}]);
    }
    result
}

/// Percent-encodes a path as a URI reference (RFC 3986).
fn path(text: &str) -> String {
    const RESERVED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~').remove(b'/');
    utf8_percent_encode(text, RESERVED).to_string()
}
