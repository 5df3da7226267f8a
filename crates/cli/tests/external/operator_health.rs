//! `seaworthy simulate` reports a controller that fails without faults, and the suggested line fixes the problem.

use crate::external::go_operators::{cli_with_go, run};
use testkit::Cli;

const SCENARIO: &str = r#"
apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata: {name: health}
topology:
  nodes: 1
  components:
    operator: {program: "guest:operator.wasm", account: default/operator, args: ['REQUEST']}
  # topology
objects:
- {apiVersion: v1, kind: ServiceAccount, metadata: {name: operator}}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  metadata: {name: operator}
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: manager}
  subjects: [{kind: ServiceAccount, name: operator, namespace: default}]
- apiVersion: rbac.authorization.k8s.io/v1
  kind: Role
  metadata: {name: manager}
  rules:
  - {apiGroups: ["*"], resources: [configmaps, persistentvolumeclaims, pods/exec, widgets/status, cronjobs], verbs: [create, patch]}
  # rules
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: widgets.example.com}
  spec:
    group: example.com
    scope: Namespaced
    names: {kind: Widget, plural: widgets}
    versions:
    - {name: v1, served: true, storage: true, subresources: {status: {}},
       schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
- {apiVersion: v1, kind: Service, metadata: {name: db}, spec: {selector: {app: db}, ports: [{port: 80}]}}
- {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
behaviours:
- {pods: {image: unused}}
# behaviours
steps:
- at: 20s
  create:
  - {apiVersion: example.com/v1, kind: Widget, metadata: {name: one}}
  - apiVersion: v1
    kind: Pod
    metadata: {name: db, labels: {app: db}}
    spec: {containers: [{name: db, image: db}], volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]}
# steps
faults: [{at: 5s, for: 1s, crash: {process: operator}}]
# accepted
"#;

const SET_STATUS: &str = "PATCH /apis/example.com/v1/namespaces/default/widgets/one/status";

/// Runs a controller that retries a request, with a line in place of a comment. Returns the output.
#[track_caller]
fn check(cli: &Cli, request: &str, (comment, line): (&str, &str), code: i32) -> String {
    cli.write("scenario.yaml", SCENARIO.replace("REQUEST", request).replace(&format!("# {comment}"), line));
    cli.run(["simulate", "scenario.yaml", "--seeds", "1"]).exits(code).to_owned()
}

/// Checks that a request causes a problem whose fix has a text, and returns the first line that the fix quotes.
#[track_caller]
fn problem(cli: &Cli, request: &str, key: &str, fix: &str) -> String {
    let output = check(cli, request, ("accepted", ""), 1);
    let (before, _) = output.split_once(&format!("acceptedProblems: [\"{key}\"]")).expect(&output);
    let (_, suggested) = before.rsplit_once("fix: ").expect(&output);
    assert!(suggested.contains(fix), "{output}");
    suggested.split('`').nth(1).unwrap_or_default().to_owned()
}

#[test]
#[ignore = "needs Go"]
fn each_problem_is_reported_with_a_fix_that_works() {
    let Some(cli) = cli_with_go() else { return };
    cli.write("go.mod", "module retrying\ngo 1.24\n");
    cli.write("main.go", include_str!("../fixtures/retrying-controller.go"));
    cli.run(["guest", "build", "-o", "operator.wasm"]).exits(0);

    // In each fixed scenario, the request still fails until the Widget or the pod exists.
    let request = "GET /api/v1/namespaces/default/pods/db";
    let line = problem(&cli, request, "denied get pods", "to the rules of Role manager");
    check(&cli, request, ("rules", &line), 0);

    let request = "POST /api/v1/namespaces/default/pods/db/exec?command=dbctl&command=-phunter2&stdout=true";
    let line = problem(&cli, request, "exec dbctl", "to `behaviours`");
    assert!(!check(&cli, request, ("accepted", ""), 1).contains("hunter2"));
    check(&cli, request, ("behaviours", &line), 0);
    check(&cli, request, ("behaviours", "- exec: [{command: '*'}]"), 0);
    let output =
        check(&cli, request, ("behaviours", "- exec: [{command: dbctl, code: 1}, {command: '*'}]"), 1);
    assert!(
        output.contains("keeps logging an error: request failed") && !output.contains("exec dbctl"),
        "{output}"
    );

    let output = check(&cli, request, ("behaviours", "- exec: [{command: '*', code: 1}]"), 1);
    assert!(output.contains(r#"add `- {exec: [{command: "dbctl", output: "{}"}]}`"#), "{output}");

    let request = "GET http://db.default.svc/health/db";
    let line = problem(&cli, request, "http 80 /health", "to `behaviours`");
    check(&cli, request, ("behaviours", &line), 0);

    let request = r#"PATCH /api/v1/namespaces/default/persistentvolumeclaims/data {"spec":{"resources":{"requests":{"storage":"2Gi"}}}}"#;
    problem(&cli, request, "rejected patch persistentvolumeclaims", "topology.volumeExpansion: true");
    check(&cli, request, ("topology", "volumeExpansion: true"), 0);

    let request = "POST /apis/batch/v1beta1/namespaces/default/cronjobs {}";
    problem(&cli, request, "not-served batch/v1beta1 cronjobs", "kubernetesVersion");

    let request = "GET http://updates.example/latest";
    problem(&cli, request, "connect updates.example:80", "no hosts outside the cluster");
    check(&cli, request, ("accepted", "acceptedProblems: ['connect updates.example:80']"), 1);
    check(&cli, request, ("accepted", "acceptedProblems: ['connect updates.example:80', 'log *']"), 0);

    let with_status = |status: &str| format!(r#"{SET_STATUS} {{"status":{status}}}"#);
    for status in [r#"{"phase":"Creating"}"#, r#"{"conditions":[{"type":"Ready","status":"False"}]}"#] {
        problem(&cli, &with_status(status), "not-ready Widget default/one", "`objects`");
    }
    let delete = ("steps", "- {at: 2m, delete: {kind: Widget, name: one}}");
    assert!(check(&cli, &with_status(r#"{"phase":"Failed"}"#), delete, 1).contains("status.phase is Failed"));
    check(&cli, &with_status(r#"{"phase":"Running"}"#), delete, 0);
    check(&cli, &with_status(r#"{"phase":"Running"}"#), ("accepted", ""), 0);

    a_denied_path_is_a_problem_only_while_it_is_retried(&cli);
    an_invalid_image_is_named(&cli);
    a_search_waits_for_pods_that_start_one_after_another(&cli);
    an_operator_that_changes_only_its_sample_passes_only_with_a_property(&cli);
    a_search_with_a_pod_that_never_rests_can_be_resumed(&cli);
    a_request_to_a_cluster_ip_reaches_the_service_or_is_refused(&cli);
    an_unanswered_request_stops_only_a_search(&cli);
    an_unknown_status_passes_only_with_a_condition_of_the_user(&cli);
}

fn a_request_to_a_cluster_ip_reaches_the_service_or_is_refused(cli: &Cli) {
    let scenario = SCENARIO
        .replace("REQUEST", "GET http://10.96.0.80/health")
        .replace("spec: {selector:", "spec: {clusterIP: 10.96.0.80, selector:")
        .replace("# behaviours", "- http: [{path: /health, output: ok}]");
    cli.write("served.yaml", &scenario);
    run(cli, "simulate served.yaml --seeds 1", 0);

    cli.write("refused.yaml", scenario.replace("selector: {app: db}", "selector: {app: other}"));
    let output = run(cli, "simulate refused.yaml --seeds 1", 1);
    assert!(output.contains("10.96.0.80:80: connect: connection refused"), "{output}");
}

fn an_unanswered_request_stops_only_a_search(cli: &Cli) {
    check(cli, "GET http://10.244.99.99/health", ("accepted", ""), 0);

    let output = run(cli, "explore scenario.yaml --runs 1 -o unanswered", 2);
    assert!(output.contains("its request to 10.244.99.99:80 is still unanswered"), "{output}");
    assert!(output.contains("Widget default/one ended with no status"), "{output}");
}

fn an_unknown_status_passes_only_with_a_condition_of_the_user(cli: &Cli) {
    let scenario = SCENARIO.replace("REQUEST", &format!(r#"*{SET_STATUS} {{"status":{{"step":2}}}}"#));
    let property = |kind: &str, expression: &str| {
        format!(
            "properties: [{{rule: holds, kind: {kind}, parameters: {{kind: Widget, expression: '{expression}'}}}}]"
        )
    };

    for (name, line, code) in [
        ("unknown", "", 3),
        ("invariant", property("always", "!has(object.spec)").as_str(), 3),
        ("goal", property("eventually", "object.status.step == 2").as_str(), 0),
        ("awaited", "- waitFor: {kind: Widget, name: one, field: status.step, equals: 2}", 0),
        ("accepted", "acceptedProblems: ['not-ready Widget default/one']", 0),
    ] {
        cli.write("step.yaml", scenario.replace("# steps", line));
        let output = run(cli, &format!("explore step.yaml --runs 2 --faults crash -o {name}"), code);

        assert!(output.contains("Widget default/one ended with the status {step: 2}"), "{output}");
        assert!(output.contains("the controller wrote Widget default/one"), "{output}");
    }
}

fn a_search_with_a_pod_that_never_rests_can_be_resumed(cli: &Cli) {
    let scenario = SCENARIO
        .replace("REQUEST", &format!(r#"*{SET_STATUS} {{"status":{{"phase":"Running"}}}}"#))
        .replace("# behaviours", "- {pods: {image: db}, exits: {after: 10s, code: 1}}")
        .replace("# steps", "generateWorkloads: true\ndeadlines: {runLength: 3m}");
    cli.write("restless.yaml", scenario);

    run(cli, "explore restless.yaml --runs 1 -o restless", 3);
    let output = run(cli, "explore restless/scenario.yaml --runs 1 -o restless", 3);
    assert!(output.contains(" in 2 runs"), "{output}");
}

fn an_operator_that_changes_only_its_sample_passes_only_with_a_property(cli: &Cli) {
    let scenario = SCENARIO
        .replace("REQUEST", &format!(r#"*{SET_STATUS} {{"status":{{"phase":"Running"}}}}"#))
        .replace("# rules", r#"- {apiGroups: [""], resources: [secrets, events], verbs: [create]}"#)
        .replace("# steps", "generateWorkloads: true");
    cli.write("status.yaml", &scenario);

    let output = run(cli, "explore status.yaml --runs 4 -o status", 3);
    assert!(output.contains("the operator changed nothing but the sample"), "{output}");
    assert!(output.contains("the operator's writes of Secret,"), "{output}");

    let property = "properties: [{rule: holds, parameters: {kind: Widget, expression: '!has(object.data)'}}]";
    cli.write("idle.yaml", scenario.clone() + &property.replace("Widget", "Secret"));
    run(cli, "explore idle.yaml --runs 4 -o idle", 3);

    cli.write("property.yaml", scenario + property);
    run(cli, "explore property.yaml --runs 4 -o property", 0);

    // An operator without a custom resource has done its work if it changes the sample.
    let built_in = SCENARIO
        .replace("REQUEST", r#"*PATCH /api/v1/namespaces/default/configmaps/one {"data":{"seen":"yes"}}"#)
        .replace("example.com/v1, kind: Widget", "v1, kind: ConfigMap")
        .replace("# steps", "generateWorkloads: true");
    cli.write("built-in.yaml", built_in);
    let output = cli.run(["explore", "built-in.yaml", "--runs", "4", "-o", "built-in"]).transcript();
    assert!(output.contains(" in 4 runs") && !output.contains("nothing but the sample"), "{output}");
}

fn a_denied_path_is_a_problem_only_while_it_is_retried(cli: &Cli) {
    problem(cli, "GET /version/openshift", "denied get /version/openshift", "nonResourceURLs");
    check(cli, "?GET /version/openshift", ("accepted", ""), 0);
}

fn an_invalid_image_is_named(cli: &Cli) {
    let pod = "- create: {apiVersion: v1, kind: Pod, metadata: {name: app}, spec: {containers: [{name: app, image: IMAGE}]}}";
    let output =
        check(cli, &format!(r#"{SET_STATUS} {{"status":{{"phase":"Creating"}}}}"#), ("steps", pod), 1);

    assert!(output.contains(r#"Pod default/app has the invalid image "IMAGE""#), "{output}");
}

fn a_search_waits_for_pods_that_start_one_after_another(cli: &Cli) {
    let set_phase = |phase: &str| format!(r#"{SET_STATUS} {{"status":{{"phase":"{phase}"}}}}"#);
    let last_pod = "GET /api/v1/namespaces/default/pods/slow-3".to_owned();
    let requests = [set_phase("Creating"), last_pod, set_phase("Running")].join("', '");

    let stateful_set = "
- create:
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: slow}
    spec:
      replicas: 4
      selector: {matchLabels: {app: slow}}
      template:
        metadata: {labels: {app: slow}}
        spec: {containers: [{name: slow, image: slow, readinessProbe: {tcpSocket: {port: 80}}}]}
generateWorkloads: true";
    let scenario = SCENARIO
        .replace("REQUEST", &requests)
        .replace("# rules", r#"- {apiGroups: [""], resources: [pods], verbs: [get]}"#)
        .replace("# steps", stateful_set);

    for (ready_after, is_started) in [("35s", true), ("never", false)] {
        let rule = format!("- {{pods: {{image: slow}}, readyAfter: {ready_after}}}");
        cli.write("slow.yaml", scenario.replace("# behaviours", &rule));

        let output = cli.run(["explore", "slow.yaml", "--runs", "1", "-o", ready_after]).transcript();
        assert_eq!(output.contains("Widget default/one is not ready"), !is_started, "{output}");
        assert_eq!(output.contains("in 1 run"), is_started, "{output}");
    }
}

#[test]
#[ignore = "needs Go"]
fn exec_keeps_its_method_and_passes_both_streams() {
    if !cfg!(feature = "real-controllers") {
        return testkit::skip("too slow for every run: `cargo xtask guests` runs it");
    }
    let Some(cli) = cli_with_go() else { return };
    let cli = cli.with_env("GOFLAGS", "-mod=mod");
    cli.write("go.mod", "module exec\ngo 1.26.0\nrequire k8s.io/client-go v0.36.3\n");
    cli.write("main.go", include_str!("../fixtures/exec-controller.go"));
    cli.run(["guest", "build", "-o", "operator.wasm"]).exits(0);
    // The role allows `create` but not `get`.
    let rule = "- exec: [{command: dbctl, output: half, stderr: broken, code: 3}]";
    let output = check(&cli, "", ("behaviours", rule), 1);
    assert!(output.contains("stdout=half stderr=broken err=command terminated with exit code 3"), "{output}");
    assert!(!output.contains("RBAC"), "{output}");
}
