//! Planning errors keep their cause and name the place where it occurred.

use workflow::expression::Scope;
use workflow::{Library, LookupError, Plan, PlanError};

fn plan_error(spec: &str) -> PlanError {
    let mut library = Library::default();
    let head = "apiVersion: testworkflows.testkube.io/v1\nkind: TestWorkflow\nmetadata: {name: a}";
    library.add("a.yaml", &format!("{head}\nspec: {spec}"));
    Plan::new(&library, &library.workflows[0], &[], &Scope::default()).expect_err("the workflow is invalid")
}

#[test]
fn an_unknown_template_is_found_below_nested_steps() {
    let error = plan_error("{steps: [{name: outer, steps: [{name: inner, use: [{name: k6}]}]}]}");
    assert_eq!(error.to_string(), r#"step "inner": unknown template "k6"; none are available"#);
    assert!(matches!(error.root_cause(), PlanError::Lookup(LookupError::UnknownTemplate { .. })));
}

#[test]
fn a_failed_expression_names_its_field() {
    let error = plan_error(r#"{steps: [{shell: '{{ int("x") }}'}]}"#);
    assert_eq!(error.to_string(), r#"spec.steps[0].shell: int: "x" is not a number"#);
}

#[test]
fn all_invalid_parameters_are_reported_without_sensitive_values() {
    let error = plan_error(
        "{config: {a: {type: integer, minimum: 2, default: 1}, b: {type: integer, sensitive: true, default: hunter2}}}",
    );
    assert_eq!(
        error.to_string(),
        "parameter a: 1 is less than the parameter's minimum of 2; parameter b: the value is not an integer"
    );
}
