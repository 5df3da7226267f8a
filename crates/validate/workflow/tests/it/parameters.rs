//! Parameters of workflows and templates: types, constraints, defaults, late values and secrets.

use object::{Value, json};
use workflow::expression::{Scope, render};
use workflow::{Library, Plan};

/// Reads the workflow `main` and the template `part`, given as the fields of their specs.
fn library(workflow: &str, template: &str) -> Library {
    let mut library = Library::default();
    for (kind, name, spec) in [("TestWorkflow", "main", workflow), ("TestWorkflowTemplate", "part", template)]
    {
        let head =
            format!("apiVersion: testworkflows.testkube.io/v1\nkind: {kind}\nmetadata: {{name: {name}}}");
        library.add("a.yaml", &format!("{head}\nspec: {{{spec}}}"));
    }
    library
}

fn plan(library: &Library, overrides: &[(&str, &str)]) -> Result<Plan, String> {
    let overrides: Vec<(String, Value)> =
        overrides.iter().map(|(name, value)| ((*name).to_owned(), Value::from(*value))).collect();

    Plan::new(library, &library.workflows[0], &overrides, &Scope::default())
        .map_err(|error| error.to_string())
}

/// Returns the script of the first step as it would run with `env.A` set, or the error.
fn script(library: &Library, overrides: &[(&str, &str)], env: &str) -> String {
    let rendered = plan(library, overrides).and_then(|plan| {
        let scope = Scope::default().with("env.A", env);
        render(plan.spec["steps"][0]["shell"].str(), &scope).map_err(|error| error.to_string())
    });
    rendered.unwrap_or_else(|error| error)
}

/// Returns the fields of a spec with these parameters and one step.
fn spec(config: &str, shell: &str) -> String {
    format!("config: {{{config}}}, steps: [{{shell: '{shell}'}}]")
}

#[test]
fn known_and_late_values_are_converted_and_checked_alike() {
    for (declaration, value, expected) in [
        ("", "007", Ok(r#""007""#)),
        ("type: string", "{{ 1 }}", Ok(r#""{{ 1 }}""#)),
        ("type: integer", " 007\n", Ok("7")),
        ("type: integer", "1e+06", Ok("1000000")),
        ("type: integer", "9007199254740993", Ok("9007199254740993")),
        ("type: integer", "1.5", Err("is not an integer")),
        ("type: integer", "", Err("is not an integer")),
        ("type: number", "1.5", Ok("1.5")),
        ("type: number", "NaN", Err("is not a number")),
        ("type: boolean", "false", Ok("false")),
        ("type: boolean", "yes", Err("is not a boolean; use `true` or `false`")),
        ("enum: [a, b]", "b", Ok(r#""b""#)),
        ("enum: [a, b]", "c", Err("is not one of a, b")),
        ("type: integer, enum: ['1', 2000000]", "2000000", Ok("2000000")),
        ("type: integer, enum: ['1', 2000000]", "01", Ok("1")),
        ("pattern: 'b{2}'", "abbc", Ok(r#""abbc""#)),
        ("pattern: '^b'", "abbc", Err("does not match the pattern ^b")),
        ("minLength: 2, maxLength: 2", "äö", Ok(r#""äö""#)),
        ("minLength: 2", "ä", Err("is too short; the parameter's `minLength` is 2")),
        ("maxLength: 2", "abc", Err("is too long; the parameter's `maxLength` is 2")),
        ("type: integer, minimum: -2, maximum: -2", "-2", Ok("-2")),
        ("type: integer, minimum: 2", "1", Err("is less than the parameter's minimum of 2")),
        ("type: number, maximum: 2", "2.5", Err("is greater than the parameter's maximum of 2")),
        ("type: number, exclusiveMinimum: 2, exclusiveMaximum: 3", "2.5", Ok("2.5")),
        ("type: number, exclusiveMinimum: 2", "2", Err("is too small; the parameter must be greater than 2")),
        ("type: number, exclusiveMaximum: 3", "3", Err("is too large; the parameter must be less than 3")),
        ("type: integer, multipleOf: 3", "-6", Ok("-6")),
        ("type: integer, multipleOf: 3", "7", Err("is not a multiple of 3")),
        ("type: number, multipleOf: 3", "4.5", Err("is not a multiple of 3")),
    ] {
        let expected = expected.map_or_else(
            |error| format!("parameter p: {} {error}", json::to_string(&value.into())),
            str::to_owned,
        );
        let fields = spec(&format!("p: {{{declaration}}}"), "{{ tojson(config.p) }}");

        let known = library(&fields, "");
        assert_eq!(script(&known, &[("p", value)], ""), expected, "known: {declaration}");

        let late = library("use: [{name: part, config: {p: '{{ env.A }}'}}]", &fields);
        assert_eq!(script(&late, &[], value), expected, "late: {declaration}");
    }
}

#[test]
fn a_parameter_without_a_default_is_required() {
    let library =
        library(&spec("a: {description: The host}, b: {default: '{{ config.a }}'}", "{{ config.b }}"), "");

    assert_eq!(script(&library, &[], ""), "parameter a has no default value and was not set (The host)");
    assert_eq!(script(&library, &[("a", "")], ""), "");
    assert_eq!(script(&library, &[("a", "first"), ("a", "last")], ""), "last");
    Plan::check(&library, &library.workflows[0]).expect("lint does not know the caller");
}

#[test]
fn defaults_use_parameters_that_are_declared_after_them() {
    for default in ["config.z + 1", "any(config.z, 0) + 1", r#"eval("config.z + 1")"#] {
        let config = format!("a: {{default: '{{{{ {default} }}}}'}}, z: {{type: integer, default: 2}}");
        let library = library(&spec(&config, "{{ config.a }}"), "");

        assert_eq!(script(&library, &[], ""), "3", "{default}");
        assert_eq!(script(&library, &[("z", "5")], ""), "6", "{default}");
    }
}

#[test]
fn a_cycle_of_defaults_is_an_error_unless_an_argument_breaks_it() {
    let config = "a: {default: '{{ config.b }}'}, b: {default: '{{ config.a }}'}";
    let library = library(&spec(config, "{{ config.a }}"), "");

    assert!(script(&library, &[], "").contains("cycle"));
    assert!(
        Plan::check(&library, &library.workflows[0]).is_err_and(|error| error.to_string().contains("cycle"))
    );
    assert_eq!(script(&library, &[("b", "x")], ""), "x");
}

#[test]
fn a_late_default_is_evaluated_when_the_step_runs() {
    let config = "a: {default: 'v{{ config.b * 2 }}'}, b: {type: integer, default: '{{ env.A }}'}";
    assert_eq!(script(&library(&spec(config, "{{ config.a }}"), ""), &[], "4"), "v8");
}

#[test]
fn an_undeclared_parameter_is_a_string_that_must_be_set() {
    let library = library(&spec("", "{{ config.port + 1 }}"), "");

    assert_eq!(script(&library, &[("port", "80")], ""), "801");
    assert!(
        script(&library, &[], "")
            .ends_with("parameter port was not set and is not declared in `spec.config`")
    );
    Plan::check(&library, &library.workflows[0]).expect("lint does not know the caller");

    assert!(library.workflows[0].takes_parameter("port"));
    assert!(!library.workflows[0].takes_parameter("por"));
}

#[test]
fn a_template_sees_only_its_own_parameters() {
    let workflow = "config: {a: {}, b: {default: outer}}, use: [{name: part, config: {b: '{{ config.a }}'}}]";

    let shadowing = library(workflow, &spec("a: {default: inner}, b: {}", "{{ config.a }} {{ config.b }}"));
    assert_eq!(script(&shadowing, &[("a", "{{ env.A }}")], "x"), "inner {{ env.A }}");

    let undeclared = library(workflow, &spec("", "{{ config.a }}"));
    assert!(script(&undeclared, &[("a", "x")], "").contains("parameter a was not set"));
}

#[test]
fn a_tag_may_be_late() {
    let workflow =
        format!("execution: {{tags: {{a: 'x{{{{ env.A }}}}'}}}}, {}", spec("", "{{ execution.tags.a }}"));
    assert_eq!(script(&library(&workflow, ""), &[], "y"), "xy");
}

#[test]
fn parameters_that_are_named_like_secrets_are_masked_without_being_declared_sensitive() {
    let workflow = "config: {dbPassword: {type: string}, apiKey: {default: haddock}, secret: {}, region: {}},
        use: [{name: part, config: {token: '{{ env.A }}'}}]";
    let library = library(workflow, &spec("token: {type: string}", "{{ config.token }}"));
    let given = [("dbPassword", "halibut"), ("secret", "orders-login"), ("region", "baltic")];

    assert_eq!(script(&library, &given, "herring"), "herring");
    assert_eq!(
        redact::text("halibut haddock herring orders-login baltic"),
        "***** ***** ***** orders-login baltic"
    );
}

#[test]
fn sensitive_values_are_masked_whether_used_overridden_or_late() {
    let workflow =
        "config: {a: {sensitive: true, default: overridden-secret}, b: {sensitive: true, type: integer}},
        use: [{name: part, config: {c: '{{ env.A }}'}}]";
    let library =
        library(workflow, &spec("c: {sensitive: true, default: template-secret}", "{{ config.c }}"));

    assert_eq!(script(&library, &[("a", "given-secret"), ("b", "0918273")], "late-secret"), "late-secret");
    for secret in ["overridden-secret", "given-secret", "918273", "template-secret", "late-secret"] {
        assert_eq!(redact::text(secret), redact::MASK);
    }
}

#[test]
fn errors_do_not_quote_sensitive_values() {
    let fields = spec("p: {type: integer, sensitive: true, default: abc}", "{{ config.p }}");
    let library = library("use: [{name: part, config: {p: '{{ env.A }}'}}]", &fields);

    assert_eq!(library.errors[0].message, "the default is not an integer");
    assert_eq!(script(&library, &[], "xyz"), "parameter p: the value is not an integer");

    let plan = plan(&library, &[]).expect("the default is not used");
    assert!(!json::to_string(&plan.spec).contains("abc"));
}
