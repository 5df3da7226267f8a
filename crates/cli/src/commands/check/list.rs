//! `seaworthy check --list` and the role of `--rbac`.

use crate::failure::Failure;
use crate::output::Format;
use api::rbac::{PolicyRule, Role};
use rules::{Check, Parameter, Rule};
use serde_json::{Value, json};
use source::CUSTOM;
use std::fmt::Write;

/// Lists what a command line selects. `names` has the checks that run completely, and the selected codes of the others.
pub(super) fn selected(checks: &[&Check], names: &[&str], format: Format) -> Result<String, Failure> {
    if !matches!(format, Format::Text) {
        return list(checks, format);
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
    let only_code = if let [name] = names { rules::find_rule(name) } else { None };
    let code = only_code.map_or("CODE", |(_, rule)| rule.code.as_str());
    Ok(format!("{out}For an example, usual causes and fixes, run `seaworthy explain {code}`.\n"))
}

/// Lists checks, as text or as JSON.
pub(super) fn list(checks: &[&Check], format: Format) -> Result<String, Failure> {
    match format {
        Format::Text => Ok(text(checks)),
        Format::Json => {
            let list: Vec<Value> = checks.iter().map(|check| entry(check)).collect();
            Ok(format!("{:#}\n", json!({ "checks": list })))
        }
        _ => Err(Failure::usage("--list supports only the formats text and json")),
    }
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
    let (code, explanation) = (rule.code, rule.code.explanation());
    let mut text =
        format!("{code} ({} at worst, check {})\n  {}\n", code.outcome(), check.name, explanation.meaning);
    let applies = |parameter: &&Parameter| explanation.parameters.iter().any(|name| name == parameter.name);
    text.extend(check.parameters.iter().filter(applies).map(|parameter| parameter_text(check, parameter)));
    text + "\n"
}

fn parameter_text(check: &Check, parameter: &Parameter) -> String {
    format!(
        "  --param {}.{}={}\n      {}\n",
        check.name, parameter.name, parameter.default, parameter.meaning
    )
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
        let outcome = rule.code.outcome().to_string();
        let explains: Vec<&str> = rule.explains.iter().map(|code| code.as_str()).collect();
        json!({
            "name": rule.code.as_str(), "meaning": rule.code.meaning(), "outcome": outcome, "stages": stages(rule), "why": rule.why,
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

/// Returns the least role that can list these resources. Custom resources are optional, so the role omits them.
pub(in crate::commands) fn role<'a>(reads: impl Iterator<Item = &'a str>) -> Role {
    Role::new("seaworthy-check", "", PolicyRule::to_list(reads.filter(|resource| *resource != CUSTOM)))
}
