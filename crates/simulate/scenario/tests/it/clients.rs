//! The verbs, pages and retries of `topology.clients`, and the latency of their requests.

use controlplane::Edition;
use rules::property::Outcome;
use scenario::{RecordOptions, RequestSummary, Run, ScenarioFile, Settings};

/// Returns a control plane with one ConfigMap and no controllers, which runs for 30 seconds.
fn body(costs: &str, clients: &str, rest: &str) -> String {
    format!(
        "topology:
  {{controllerManagers: 0, schedulers: 0, kubelets: false, provisioner: false, costs: {{{costs}}}, clients: [{clients}]}}
objects: [{{apiVersion: v1, kind: ConfigMap, metadata: {{name: settings}}}}]
deadlines: {{faultsStop: 25s, liveness: 5s, runLength: 30s}}
properties: [{{rule: meets-latency-slos}}]
figures: [{{name: cpu, load: cpu}}, {{name: p99, load: getP99}}]
{rest}"
    )
}

fn run(costs: &str, clients: &str, rest: &str) -> Run {
    super::run(&body(costs, clients, rest), 1)
}

#[track_caller]
fn row(run: &Run, client: &str, verb: &str) -> RequestSummary {
    let requests = &run.result.load.as_ref().unwrap().requests;
    let found = requests.iter().find(|row| row.client == client && row.verb == verb);
    found.unwrap_or_else(|| panic!("no {verb} of {client} in {requests:#?}")).clone()
}

#[test]
fn creates_copy_an_object_and_deletes_remove_the_selected_ones() {
    let creator = "{name: a, verb: create, resource: configmaps, every: 1s, until: 10s}";
    let deleter = "{name: b, verb: delete, resource: configmaps, labelSelector: seaworthy.dev/created, every: 1s, from: 10s}";

    assert_eq!(run("apiserver: {}", creator, "").state.count("configmaps"), 11);

    let both = run("apiserver: {}", &format!("{creator}, {deleter}"), "");
    assert_eq!((both.state.count("configmaps"), row(&both, "b", "delete").requests), (1, 20));
}

#[test]
fn a_paginated_list_sends_one_request_for_each_page() {
    let lists = |fields: &str| {
        let clients = format!("{{name: a, verb: list, every: 10s, until: 20s, {fields}}}");
        row(&run("objects: {pods: {size: 10Ki, background: 1200}}", &clients, ""), "a", "list")
    };
    let whole = lists("");
    let paged = lists("pageSize: 500");
    let first_page = lists("limit: 120");

    assert_eq!([whole.requests, paged.requests, first_page.requests, paged.relists], [2, 6, 2, 0]);
    let tenths = |row: &RequestSummary| (10.0 * row.cpu_seconds / whole.cpu_seconds).round() as u32;
    assert_eq!([tenths(&paged), tenths(&first_page)], [10, 1]);
    assert!(lists("protobuf: true").cpu_seconds < whole.cpu_seconds / 2.0);
}

#[test]
fn a_client_can_name_a_custom_resource() {
    let text = body("apiserver: {}", "{name: a, verb: list, resource: widgets.example.com, every: 10s}", "");
    let definition = "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: widgets.example.com},
  spec: {group: example.com, scope: Cluster, names: {plural: widgets, kind: Widget},
    versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}";

    let run = super::run(&text.replace("objects: [", &format!("objects: [{definition}, ")), 1);
    assert_eq!(row(&run, "a", "list").served, 3);
}

#[test]
fn a_synced_informer_does_not_list() {
    let cpu = |fields: &str| {
        let clients = format!("{{name: a, verb: watch, from: 1s, {fields}}}");
        let load = run("objects: {pods: {size: 10Ki, background: 10000}}", &clients, "").result.load.unwrap();
        load.requests.iter().filter(|row| row.client == "a").map(|row| row.cpu_seconds).sum::<f64>()
    };

    assert!(cpu("") > 1.0 && cpu("synced: true") < 0.01);
}

#[test]
fn only_what_client_go_retries_is_retried() {
    let refuse = |code: u16| format!("{{at: 1s, for: 20s, refuse: {{client: a, code: {code}}}}}");
    let crash = "{at: 1s, for: 3s, delayRequest: {client: a, delay: 5s}}, {at: 4s, for: 9s, crash: {process: kube-apiserver-0}}";

    for (faults, fields, edition, expected) in [
        (refuse(429), "verb: patch", Edition::Second, 3),
        (refuse(429), "verb: patch, timeout: 1500ms", Edition::Second, 1),
        (refuse(500), "verb: patch", Edition::Second, 0),
        (refuse(500), "verb: patch, appRetries: 2", Edition::Second, 2),
        (refuse(500), "verb: patch", Edition::First, 3),
        // The connection is lost once, and then refused.
        (crash.to_owned(), "verb: patch", Edition::Second, 0),
        (crash.to_owned(), "verb: get", Edition::Second, 1),
    ] {
        let one_request = "perSecond: 1, from: 2s, then: {at: 3s, perSecond: 0}";
        let clients = format!("{{name: a, resource: configmaps, {one_request}, retries: 3, {fields}}}");
        let file = super::scenario(&body("apiserver: {}", &clients, &format!("faults: [{faults}]")));
        let settings = Settings { edition: Some(edition), ..Settings::default() };
        let load =
            scenario::run(&file, &settings, 1, &RecordOptions::default()).unwrap().result.load.unwrap();

        let retries: u64 = load.requests.iter().map(|row| row.retries).sum();
        assert_eq!(retries, expected, "{faults}, {fields}, {edition:?}");
    }
}

#[test]
fn a_list_may_take_longer_than_a_get() {
    let outcome = |verb: &str, cost: &str| {
        let clients = format!("{{name: a, verb: {verb}, resource: configmaps, every: 5s}}");
        run(&format!("request: {cost}, apiserver: {{}}"), &clients, "").result.verdicts[0].outcome
    };

    assert_eq!(outcome("get", "900ms"), Outcome::Held);
    assert_eq!(outcome("get", "1100ms"), Outcome::Violated);
    assert_eq!(outcome("patch", "1100ms"), Outcome::Violated);
    assert_eq!(outcome("list", "1100ms"), Outcome::Held);
    assert_eq!(run("apiserver: {}", "", "").result.verdicts[0].outcome, Outcome::NeverReached);
}

#[test]
fn the_latency_includes_requests_that_time_out_and_plots_end_with_the_run() {
    let clients = "{name: a, verb: get, resource: configmaps, perSecond: 20, timeout: 3s, from: 10s}";
    let overloaded = run("cores: 1, request: 1s, apiserver: {}", clients, "");

    let p99 = overloaded.result.figure("p99").unwrap();
    assert!((2.9..3.2).contains(&p99) && overloaded.result.is_violated(), "{p99}");

    let times = overloaded.waits.iter().flat_map(|series| &series.points).map(|(at, _)| at.as_secs());
    assert_eq!(times.max(), Some(29));
}

#[test]
fn the_cpu_figure_is_the_share_of_the_cores_in_use() {
    let clients = "{name: a, verb: get, resource: configmaps, perSecond: 5}";
    let cpu = run("cores: 2, request: 100ms, apiserver: {}", clients, "").result.figure("cpu").unwrap();

    assert!((24.0..26.0).contains(&cpu), "{cpu}");
}

#[test]
fn contradictory_fields_are_explained() {
    for (fields, expected) in [
        ("verb: get, every: 1s, limit: 5", "apply only to the verb list"),
        ("verb: list, every: 1s, limit: 5, pageSize: 5", "set either `limit`"),
        ("verb: list, every: 1s, pageSize: 0", "pageSize"),
        ("verb: list, every: 1s, synced: true", "applies only to the verb watch"),
        ("verb: get, every: 1s, scope: object", "applies only to the verbs list and watch"),
    ] {
        let body = body("apiserver: {}", &format!("{{name: a, {fields}}}"), "");
        let text =
            format!("apiVersion: seaworthy.dev/v1alpha1\nkind: Scenario\nmetadata: {{name: test}}\n{body}");

        let error = ScenarioFile::parse("test.yaml", &text, &scenario::no_files).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}
