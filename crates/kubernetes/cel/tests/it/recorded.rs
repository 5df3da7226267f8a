//! Replays expressions recorded against `cel-go` in the environment of a Kubernetes 1.36.3 API server.
//!
//! Each line holds an expression and either its compile error or its type, cost range and result.

use cel::{COST_MAX, Environment, Val, number_text};
use object::{Value, json, value};
use std::fmt::Write;

/// The known differences, each with its reason.
const DIFFERENT: [(&str, &str); 4] = [
    ("*", "upstream's parser complains once more about where it goes on"),
    ("a.in", "upstream's parser complains once more about where it goes on"),
    (
        "timestamp('2020-01-01T00:00:00.123456789+02:00')",
        "a moment does not know in which zone it was written",
    ),
    (
        "string(timestamp('2020-01-01T00:00:00.5+02:00'))",
        "a moment does not know in which zone it was written",
    ),
];

#[test]
fn expression_results_match_the_real_server() {
    let mut differences = String::new();
    let mut equal = 0;
    let mut unlike = Vec::new();
    for line in include_str!("../recorded/expressions.jsonl").lines() {
        let row = json::parse(line.as_bytes()).expect("a recorded line is JSON");
        let source = row["expr"].str();
        let expected = recorded(&row);
        let actual = answer(source, !row["estimate"].is_null());
        if expected == actual {
            equal += 1;
        } else {
            unlike.push(source.to_owned());
            if !DIFFERENT.iter().any(|(known, _)| *known == source) {
                writeln!(differences, "{source}\n  expected {expected}\n  actual   {actual}").expect("text");
            }
        }
    }
    assert!(differences.is_empty(), "{equal} are equal, {} are not:\n{differences}", unlike.len());
    assert_eq!(unlike, DIFFERENT.map(|(source, _)| source), "no difference is listed that is gone");
}

/// Returns the recorded compile error, or the type, estimated cost and result.
fn recorded(row: &Value) -> String {
    let error = row["error"].str();
    let detail = row["evalError"].str();
    // Upstream evaluates calls on literals when it builds the program.
    let detail = error.strip_prefix("program: ").unwrap_or(detail);
    if row["type"].is_null() {
        return error.to_owned();
    }
    let outcome = if detail.is_empty() { row["value"].str().to_owned() } else { format!("fault {detail}") };
    format!("{} {:?} {outcome}", row["type"].str(), row["estimate"])
}

fn answer(source: &str, with_estimate: bool) -> String {
    let program = match Environment::new().compile(source) {
        Ok(program) => program,
        Err(issues) => return issues.to_string(),
    };
    let outcome = match program.evaluate(&[], COST_MAX).value {
        Ok(value) => show(&value),
        Err(error) => format!("fault {error}"),
    };
    let (min, max) = program.cost();
    let estimate = if with_estimate { value!([min, max]) } else { Value::Null };
    format!("{} {estimate:?} {outcome}", program.output())
}

/// Writes a value as the recorder does.
fn show(value: &Val<'_>) -> String {
    if let Some(items) = value.items() {
        let items: Vec<String> = items.expect("computed items").iter().map(show).collect();
        return format!("[{}]", items.join(", "));
    }
    if let Some(pairs) = value.pairs() {
        let pairs = pairs.expect("computed entries");
        let mut pairs: Vec<String> =
            pairs.iter().map(|(key, value)| format!("{}: {}", show(key), show(value))).collect();
        pairs.sort();
        return format!("{{{}}}", pairs.join(", "));
    }
    match value {
        Val::Null => "null".into(),
        Val::Bool(flag) => flag.to_string(),
        Val::Int(number) => number.to_string(),
        Val::Uint(number) => format!("{number}u"),
        Val::Double(number) => format!("double({})", number_text(*number)),
        Val::Str(text) => format!("{:?}", &**text),
        Val::Bytes(bytes) => match std::str::from_utf8(bytes) {
            Ok(text) => format!("b{text:?}"),
            Err(_) => format!("b\"{}\"", bytes.escape_ascii()),
        },
        Val::Duration(nanos) => format!("duration({})", object::GoDuration::from_nanos(*nanos)),
        Val::Timestamp(time) => format!("timestamp({})", time.rfc3339_nanos()),
        Val::Optional(Some(inner)) => format!("some({})", show(inner)),
        Val::Optional(None) => "none".into(),
        Val::Type(name) => format!("type({name})"),
        Val::Quantity(quantity) => format!("quantity({quantity})"),
        Val::Ip(address) => format!("net.IP({address})"),
        Val::Cidr(cidr) => format!("net.CIDR({cidr})"),
        Val::Semver(version) => format!("kubernetes.Semver({version})"),
        Val::Url(url) => format!("kubernetes.URL({})", url.text()),
        other => format!("{other:?}"),
    }
}
