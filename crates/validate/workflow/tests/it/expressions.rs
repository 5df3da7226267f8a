//! The results of expressions. Most cases were recorded from Testkube 2.12; the others are from its
//! documentation.

use object::{Value, value};
use testkit::Case;
use workflow::expression::{Expression, Scope, Template};

fn scope() -> Scope {
    Scope::default()
        .with("big", 1000000)
        .with("lst", value!(["a", "b"]))
        .with("m", value!({"a": 1}))
        .with("objs", value!([{"ip": "1"}, {"ip": "2"}]))
        .with("config.x", "abc")
        .with("config.args", value!(["foo", "bar baz"]))
}

fn evaluate_case(case: &Case) -> String {
    let given = case.input.trim_end_matches('\n');
    let result = match &*case.command {
        "expression" => Expression::parse(given)
            .map_err(|error| format!("at {}: {}", error.at, error.kind))
            .and_then(|expression| expression.resolve(&scope()).map_err(|error| error.to_string()))
            .map(|expression| expression.to_string()),
        "final" => Expression::parse(given)
            .map_err(|error| error.to_string())
            .and_then(|expression| expression.evaluate(&scope()).map_err(|error| error.to_string()))
            .map(|value| Expression::Value(value).to_string()),
        "template" => Template::parse(given)
            .map_err(|error| format!("at {}: {}", error.at, error.kind))
            .and_then(|template| template.resolve(&scope()).map_err(|error| error.to_string()))
            .map(|template| Value::from(&template).str().to_owned()),
        other => panic!("no command {other}"),
    };
    result.unwrap_or_else(|error| format!("error: {error}")) + "\n"
}

#[test]
fn expressions_evaluate_as_in_testkube() {
    testkit::each_file("tests/data", |file| file.check(evaluate_case));
}
