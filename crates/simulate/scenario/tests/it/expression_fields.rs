//! The fields in a scenario's expressions are checked against the schemas.

use scenario::ScenarioFile;

const OPERATOR: &str = "topology: {components: {operator: 'guest:a.wasm'}}";

fn error(body: &str) -> Option<String> {
    let text =
        format!("apiVersion: seaworthy.dev/v1alpha1\nkind: Scenario\nmetadata: {{name: test}}\n{body}");
    ScenarioFile::parse("test.yaml", &text, &scenario::no_files).err().map(|error| error.to_string())
}

/// Loads a scenario with the expression, and expects either no error or one that contains a text.
#[track_caller]
fn check(setup: &str, expression: &str, expected: Option<&str>) {
    let property = format!("{{rule: holds, parameters: {{kind: Job, expression: \"{expression}\"}}}}");

    match (error(&format!("{setup}\nproperties: [{property}]")), expected) {
        (Some(error), Some(expected)) => assert!(error.contains(expected), "{error}"),
        (error, expected) => assert_eq!(error.as_deref(), expected),
    }
}

fn crd(field: &str) -> String {
    let text = "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: ships.sea.example}, \
        spec: {group: sea.example, names: {kind: Ship, plural: ships}, scope: Namespaced, versions: [{name: v1, served: true, \
        storage: true, schema: {openAPIV3Schema: {type: object, properties: {FIELD: {type: integer}}}}}]}}";
    text.replace("FIELD", field)
}

#[test]
fn a_field_of_an_owned_object_must_fit_some_kind() {
    check("", "owned.all(it, it.status.phase == 'Running' || it.spec.replicas > 1)", None);
    check("", "owned.all(it, it.status.phaze == 'Running')", Some("did you mean \"phase\""));
    check("", "owned.all(it, it.status.phase == 'Runing')", Some("did you mean \"Running\""));
    check("", "owned[0].spec.masts == 1", Some("has no field \"masts\""));
    check("", "owned.exists(it, it.metadata.name > 3)", Some("is compared with a number"));
}

#[test]
fn a_comparison_of_the_kind_selects_its_schema() {
    for expression in [
        "owned.filter(it, it.kind == 'KIND').all(it, it.spec.replicas > 0)",
        "owned.exists(it, it.spec.replicas > 0 && 'KIND' == it.kind)",
        "owned.all(it, it.kind != 'KIND' || it.spec.replicas > 0)",
        "owned.all(it, !(it.kind == 'KIND') ? it.spec.suspend : it.spec.replicas > 0)",
    ] {
        check("", &expression.replace("KIND", "ReplicaSet"), None);
        check("", &expression.replace("KIND", "Pod"), Some("spec of Pod has no field \"replicas\""));
        check("", &expression.replace("KIND", "pods"), Some("did you mean \"Pod\""));
    }
    check("", "owned.all(it, it.kind == 'Pod' || it.spec.replicas > 0)", None);
}

#[test]
#[ignore = "slow"]
fn an_owned_custom_resource_fits_any_of_its_crds() {
    let setup = format!("objects: [{}]\nsteps: [{{apply: {}}}]", crd("masts"), crd("sails"));

    check(&setup, "owned.all(it, it.masts > 0 || it.sails > 0)", None);
    check(&setup, "owned.all(it, it.oars > 0)", Some("has no field \"oars\""));
}

#[test]
fn an_operator_may_create_its_own_crds() {
    check(OPERATOR, "owned.all(it, it.spec.masts > 0)", None);
    check(OPERATOR, "owned.exists(it, it.kind == 'Rule' && it.status.phaze == 1)", None);
    check(OPERATOR, "owned.all(it, it.status.phaze == 'Running')", Some("has no field \"phaze\""));
    check(OPERATOR, "owned.all(it, it.metadata.masts > 0)", Some("has no field \"masts\""));
}

#[test]
fn the_expression_of_a_figure_is_checked() {
    let figure = "figures: [{name: a, value: {kind: Job, expression: object.status.active}}]";

    assert_eq!(error(figure), None);
    assert!(error(&figure.replace("active", "activ")).unwrap().contains("has no field \"activ\""));
}
