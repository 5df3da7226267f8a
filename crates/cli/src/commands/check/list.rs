//! `seaworthy check --list`.

use crate::output::Format;
use pipeline::failure::Failure;
use rules::{Check, FileRule, Parameter, Rule, Stage};
use serde_json::{Value, json};
use std::fmt::Write;

/// Lists what a command line selects. `names` has the checks that run completely, and the selected codes of the others.
pub(super) fn selected(
    checks: &[&Check],
    user_rules: &[&FileRule],
    names: &[&str],
    format: Format,
) -> Result<String, Failure> {
    match format {
        Format::Text => {}
        Format::Json => {
            let entries =
                checks.iter().map(|check| entry(check)).chain(user_rules.iter().map(|rule| user_entry(rule)));
            return Ok(format!("{:#}\n", json!({ "checks": entries.collect::<Vec<_>>() })));
        }
        _ => return Err(Failure::usage("--list supports only the formats text and json")),
    }
    let mut out = String::new();
    for check in checks {
        if names.contains(&check.name) {
            out += &text(&[check]);
        } else {
            let rules = check.rules.iter().filter(|rule| names.contains(&rule.code.as_str()));
            out.extend(rules.map(|rule| code_text(check, rule)));
        }
    }
    for rule in user_rules {
        let FileRule { code, layer, file, line, .. } = rule;
        let summary = if rule.description.is_empty() { rule.require() } else { &rule.description };
        let _ = writeln!(
            out,
            "{code} ({}, {file}:{line})\n  {summary}\n  reads: {}\n",
            layer.as_str(),
            rule.reads().join(", ")
        );
    }
    let only_code = if let [name] = names { rules::find_rule(name) } else { None };
    let code = only_code.map_or("CODE", |(_, rule)| rule.code.as_str());
    Ok(format!("{out}For an example, usual causes and fixes, run `seaworthy explain {code}`.\n"))
}

fn text(checks: &[&Check]) -> String {
    let mut text = String::new();
    for check in checks {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "{} ({})\n  {}", check.name, check.layer.as_str(), check.description);
        let _ = writeln!(text, "  reads: {}", check.reads.join(", "));
        text.extend(check.parameters.iter().map(|parameter| parameter_text(check, parameter)));
        let codes: Vec<&str> = check.rules.iter().map(|rule| rule.code.as_str()).collect();
        let _ = writeln!(text, "  codes: {}\n", codes.join(", "));
    }
    text
}

fn code_text(check: &Check, rule: &Rule) -> String {
    let code = rule.code;
    let mut text =
        format!("{code} ({} at worst, check {})\n  {}\n", code.outcome(), check.name, rule.meaning);
    let applies = |parameter: &&Parameter| rule.parameters.contains(&parameter.name);
    text.extend(check.parameters.iter().filter(applies).map(|parameter| parameter_text(check, parameter)));
    text + "\n"
}

fn parameter_text(check: &Check, parameter: &Parameter) -> String {
    format!(
        "  --param {}.{}={}\n      {}\n",
        check.name, parameter.name, parameter.default, parameter.meaning
    )
}

fn user_entry(rule: &FileRule) -> Value {
    let code = json!({
        "name": rule.code, "meaning": rule.message(), "outcome": rule.severity.to_string(), "stages": Stage::ALL.map(Stage::as_str),
        "why": rule.why, "remedy": rule.remedy(), "explains": [], "source": format!("{}:{}", rule.file, rule.line),
    });
    json!({
        "name": rule.code, "layer": rule.layer.as_str(), "description": rule.description, "reads": rule.reads(),
        "parameters": [], "codes": [code],
    })
}

fn entry(check: &Check) -> Value {
    let parameters: Vec<Value> = check
        .parameters
        .iter()
        .map(|parameter| {
            json!({"name": parameter.name, "default": parameter.default, "description": parameter.meaning})
        })
        .collect();
    let stages =
        |rule: &Rule| -> Vec<&str> { check.stages_of(rule).iter().map(|stage| stage.as_str()).collect() };
    let code = |rule: &Rule| {
        let outcome = rule.outcome.to_string();
        let explains: Vec<&str> = rule.explains.iter().map(|code| code.as_str()).collect();
        json!({
            "name": rule.code.as_str(), "meaning": rule.meaning, "outcome": outcome, "stages": stages(rule), "why": rule.why,
            "remedy": rule.remedy, "explains": explains, "source": check.source_of(rule),
        })
    };
    let codes: Vec<Value> = check.rules.iter().map(code).collect();
    json!({
        "name": check.name,
        "layer": check.layer.as_str(),
        "description": check.description,
        "reads": check.reads,
        "parameters": parameters,
        "codes": codes,
    })
}
