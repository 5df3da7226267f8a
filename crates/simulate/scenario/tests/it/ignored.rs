//! The input that the coverage record of a scenario names.

use scenario::simulation::ignored_input;
use scenario::{Settings, library};

#[track_caller]
fn check(body: &str, expected: &[&str]) {
    let settings = Settings::default();
    let scenario = crate::scenario(body).resolve(&settings).unwrap();

    let subjects: Vec<String> =
        ignored_input(&scenario, &settings).into_iter().map(|gap| gap.subject).collect();
    assert_eq!(subjects, expected, "{body}");
}

/// Returns a scenario with a CronJob, whose pods have more fields.
fn with_pods(fields: &str, more_objects: &str) -> String {
    let pod = format!("{{restartPolicy: Never, containers: [{{name: c, image: i}}], {fields}}}");
    let spec = format!("{{schedule: '@daily', jobTemplate: {{spec: {{template: {{spec: {pod}}}}}}}}}");
    format!(
        "objects: [{{apiVersion: batch/v1, kind: CronJob, metadata: {{name: a}}, spec: {spec}}}, {more_objects}]\n"
    )
}

#[test]
fn objects_are_named_once_whether_they_exist_or_a_step_creates_them() {
    let policy = |name: &str| {
        format!(
            "{{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {{name: {name}}}, spec: {{podSelector: {{}}}}}}"
        )
    };
    check(&format!("steps: [{{create: {}}}]", policy("a")), &["NetworkPolicy default/a"]);
    check(
        &format!("objects: [{}]\nsteps: [{{apply: [{0}, {}]}}]", policy("a"), policy("b")),
        &["NetworkPolicy default/a and 1 like it"],
    );
}

#[test]
fn fields_of_pod_templates_are_named_unless_they_have_their_default() {
    check(&with_pods("schedulerName: volcano", ""), &["schedulerName of CronJob default/a"]);
    check(&with_pods("schedulerName: default-scheduler", ""), &[]);
}

#[test]
fn a_required_secret_that_the_scenario_lacks_is_named() {
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: tls}}";
    check(&with_pods("volumes: [{name: v, secret: {secretName: tls}}]", ""), &["Secret default/tls"]);
    check(&with_pods("volumes: [{name: v, secret: {secretName: tls}}]", secret), &[]);
    check(&with_pods("volumes: [{name: v, secret: {secretName: tls, optional: true}}]", ""), &[]);
}

#[test]
fn an_object_whose_controller_is_off_is_named() {
    let body = with_pods("hostname: a", "");
    check(&format!("{body}topology: {{withoutControllers: [cronjob-controller]}}"), &["CronJob default/a"]);
    check(&format!("{body}topology: {{controllers: [cronjob-controller]}}"), &[]);
}

#[test]
fn a_patch_is_named_if_nothing_acts_on_it() {
    let step = "steps: [{patch: {kind: PersistentVolumeClaim, name: a, merge: {spec: {resources: {requests: {storage: 2Gi}}}}}}]";
    check(step, &["storage of PersistentVolumeClaim default/a"]);
    check(&format!("{step}\ntopology: {{volumeExpansion: true}}"), &[]);
}

#[test]
fn gates_and_flow_control_need_the_capacity_model() {
    let body = "featureGates: {ListFromCacheSnapshot: false}
objects: [{apiVersion: flowcontrol.apiserver.k8s.io/v1, kind: FlowSchema, metadata: {name: a}, spec: {priorityLevelConfiguration: {name: b}}}]";
    check(body, &["FlowSchema a", "feature gate ListFromCacheSnapshot"]);
    check(&format!("{body}\ntopology: {{costs: {{apiserver: {{}}}}}}"), &[]);
}

#[test]
fn a_custom_resource_needs_a_controller() {
    let body = "objects:
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: jobs.sea.io}
  spec:
    {group: sea.io, scope: Cluster, names: {plural: jobs, kind: Job}, versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}
- {apiVersion: sea.io/v1, kind: Job, metadata: {name: a}}
";
    check(&format!("{body}topology: {{controllers: []}}"), &["Job a"]);
    check(&format!("{body}topology: {{components: {{operator: 'guest:operator.wasm'}}}}"), &[]);
}

#[test]
fn a_field_that_its_kind_does_not_have_is_named() {
    let step = |field: &str| {
        let spec = format!("{{{field}: {{a: b}}, containers: [{{name: c, image: i}}]}}");
        format!("steps: [{{create: {{apiVersion: v1, kind: Pod, metadata: {{name: a}}, spec: {spec}}}}}]")
    };
    check(&step("nodeSelecter"), &["nodeSelecter of Pod default/a"]);
    check(&step("nodeSelector"), &[]);
}

#[test]
fn a_behaviour_that_selects_no_container_is_named() {
    let body = with_pods("hostname: a", "");
    for (selector, expected) in [
        ("image: typo", &["rule 1 of behaviours"][..]),
        ("namePrefix: b", &["rule 1 of behaviours"]),
        ("image: i, namePrefix: a-, namespace: default", &[]),
    ] {
        check(&format!("{body}behaviours: [{{pods: {{{selector}}}, readyAfter: never}}]"), expected);
    }
}

#[test]
fn measurements_of_what_does_not_exist_are_named() {
    let body = |namespace: &str, resource: &str, counter: &str| {
        format!(
            "properties: [{{rule: pod-count, parameters: {{atMost: 0, namespace: {namespace}}}}}]
figures: [{{name: a, writes: {{resource: {resource}}}}}, {{name: b, counter: {counter}}}]"
        )
    };
    check(
        &body("defualt", "deployments", "typo_total"),
        &["the namespace of property pod-count", "figure a", "figure b"],
    );
    check(&body("default", "deployments.apps", "stale_sync_skips_total"), &[]);
}

#[test]
fn built_in_scenarios_ignore_only_what_is_listed() {
    let mut lines = String::new();
    for name in library::names() {
        let settings = Settings::default();
        let scenario = library::scenario(name).unwrap().resolve(&settings).unwrap();
        lines.extend(
            ignored_input(&scenario, &settings).iter().map(|gap| format!("{name}: {}\n", gap.subject)),
        );
    }
    testkit::expect_file("tests/fixtures/ignored-input.txt", &lines);
}
