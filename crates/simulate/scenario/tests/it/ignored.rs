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
fn built_in_scenarios_ignore_only_what_is_listed() {
    let mut lines = String::new();
    for name in library::names() {
        let settings = Settings::default();
        let scenario = library::scenario(name).unwrap().resolve(&settings).unwrap();
        lines.extend(
            ignored_input(&scenario, &settings).iter().map(|gap| format!("{name}: {}\n", gap.subject)),
        );
    }
    testkit::expect_file(env!("CARGO_MANIFEST_DIR"), "tests/fixtures/ignored-input.txt", &lines);
}
