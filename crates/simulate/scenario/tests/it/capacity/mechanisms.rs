//! Slow watchers, the backlog of informers, selectors, encodings, cold caches and feedback loops.

use super::{BASE, Case, row};
use scenario::{Key, RecordOptions, RunResult, ScenarioFile};

fn file(body: &str) -> ScenarioFile {
    let text =
        format!("apiVersion: seaworthy.dev/v1alpha1\nkind: Scenario\nmetadata: {{name: test}}\n{body}");
    ScenarioFile::parse("test.yaml", &text, &scenario::no_files).unwrap()
}

fn run(file: &ScenarioFile, changes: &str) -> RunResult {
    let key = Key::parse(&format!("test@1{changes}")).unwrap();
    scenario::run(file, &key.settings, 1, &RecordOptions::default()).unwrap().result
}

/// Twenty watchers that need 5 ms for each of 20 events per second, on one core.
fn fan_out(selector: &str, length: &str) -> ScenarioFile {
    let costs = "cores: 1, apiserver: {watchEvent: 5ms}";
    let clients = &format!(
        "{{name: agents, verb: watch, replicas: 20, labelSelector: '{selector}'}},
         {{name: writer, verb: patch, perSecond: 20, from: 5s}}"
    );
    let pods: Vec<String> =
        (0..40).map(|number| super::POD.replacen("web", &format!("web-{number}"), 1)).collect();
    file(&Case { costs, clients, objects: &pods.join(", "), length, version: "1.34", ..BASE }.body())
}

#[test]
#[ignore = "slow"]
fn watchers_that_fall_behind_are_closed_and_relist_while_the_cache_stays_current() {
    let result = run(&fan_out("", "5m"), "");
    assert!(result.figure("closed") > Some(20.0) && result.figure("lag") < Some(1.0), "{:?}", result.figures);

    let load = result.load.unwrap();
    assert!(row(&load, "agents", "list").relists > 0, "{load:?}");
}

#[test]
fn a_watcher_that_matches_nothing_pays_only_for_the_comparison() {
    let result = run(&fan_out("role=absent", "25s"), "");
    assert_eq!(result.figure("closed").unwrap_or(0.0), 0.0);

    // 400 events, 20 watchers and 6 microseconds.
    let cpu = row(&result.load.unwrap(), "(watch events)", "watch").cpu_seconds;
    assert!((0.04..0.05).contains(&cpu), "{cpu}");
}

#[test]
fn overlapping_patches_of_one_object_are_applied_again() {
    let cpu_per_patch = |replicas: u32| {
        let clients = &format!("{{name: a, verb: patch, replicas: {replicas}, every: 10ms}}");
        let costs = "cores: 1, apiserver: {write: 100ms}";
        let patches = row(&Case { costs, clients, length: "20s", ..BASE }.load(), "a", "patch");
        patches.cpu_seconds / patches.served as f64
    };
    assert!(cpu_per_patch(1) < 0.11 && cpu_per_patch(10) > 0.3, "{} {}", cpu_per_patch(1), cpu_per_patch(10));
}

#[test]
fn an_informer_queues_what_it_cannot_store_and_its_watch_stays_open() {
    let backlog = |event: &str| {
        let result = run(
            &file(&format!(
                "topology:
  {{controllers: [replicaset-controller], schedulers: 0, kubelets: false, provisioner: false,
   costs: {{objects: {{pods: {{controllerEvent: {event}}}}}}}, clients: [{{name: a, verb: patch, perSecond: 50, from: 5s}}]}}
objects: [{}]
deadlines: {{runLength: 35s}}
figures: [{{name: backlog, load: clientQueue}}, {{name: closed, counter: watches_closed}}]",
                super::POD
            )),
            "",
        );
        assert_eq!(result.figure("closed").unwrap_or(0.0), 0.0);
        result.figure("backlog").unwrap()
    };

    // The server's buffer holds at most 1,000 events.
    assert!((1_400.0..1_500.0).contains(&backlog("1s")) && backlog("1ms") < 5.0);
}

#[test]
fn every_watch_needs_memory() {
    let memory_mib = |watches: u32| {
        let clients = &format!("{{name: a, verb: watch, scope: node, replicas: {watches}}}");
        Case { clients, length: "5s", ..BASE }.run().figure("memory").unwrap() * 1024.0
    };
    assert!((8.0..12.0).contains(&(memory_mib(321) - memory_mib(1))));
}

#[test]
fn selectors_and_namespaces_apply_to_background_objects() {
    for (population, selection, expected_percent) in [
        ("", "", 100),
        ("", "labelSelector: '!skip'", 100),
        ("", "labelSelector: 'app=db'", 0),
        ("", "namespace: default", 100),
        ("", "namespace: shop", 0),
        ("labels: {app: db}", "labelSelector: 'app=db'", 100),
        ("labels: {app: db}", "labelSelector: 'app!=db'", 0),
        ("namespaces: [shop, bank]", "namespace: shop", 50),
        ("namespaces: [shop, bank]", "namespace: default", 0),
    ] {
        // A list of all objects takes one second.
        let costs = &format!(
            "object: 1ms, apiserver: {{encodePerKiB: 0s}}, objects: {{pods: {{size: 1Ki, background: 1000, {population}}}}}"
        );
        let clients = &format!("{{name: a, verb: list, every: 2s, {selection}}}");
        let lists = row(&Case { costs, clients, ..BASE }.load(), "a", "list");

        let percent = (10.0 * lists.cpu_seconds / lists.served as f64).round() as u32 * 10;
        assert_eq!(percent, expected_percent, "{population} {selection}: {lists:?}");
    }
}

#[test]
fn the_lists_of_kubernetes_components_cost_what_protobuf_costs() {
    let cpu = |percent: u32| {
        let body = format!(
            "kubernetesVersion: '1.34'
topology:
  {{controllers: [replicaset-controller], schedulers: 0, kubelets: false, provisioner: false,
   costs: {{apiserver: {{protobufTimePercent: {percent}}}, objects: {{pods: {{size: 10Ki, background: 10000}}}}}},
   clients: [{{name: json, verb: watch}}]}}
deadlines: {{runLength: 10s}}"
        );
        let load = run(&file(&body), "").load.unwrap();
        ["kube-controller-manager", "json"].map(|client| row(&load, client, "list").cpu_seconds)
    };

    let [component, json] = cpu(25);
    assert!((0.24..0.27).contains(&(component / json)), "{component} {json}");
}

#[test]
fn a_cold_cache_asks_for_longer_pauses_or_sends_lists_to_etcd() {
    // The cache needs two minutes to initialize.
    let lists = |version| {
        let costs =
            "cores: 8, apiserver: {decodePerKiB: 12ms}, objects: {pods: {size: 10Ki, background: 1000}}";
        let clients =
            "{name: a, verb: list, namespace: shop, consistent: false, every: 1s, retries: 100, from: 20s}";
        let rest = "faults: [{at: 1s, for: 1s, crash: {process: kube-apiserver-0}}]";
        row(&Case { version, costs, clients, rest, length: "100s", ..BASE }.load(), "a", "list")
    };

    let [before_the_gate, constant, growing] = ["1.30", "1.32", "1.33"].map(lists);
    assert!(before_the_gate.served > 70 && before_the_gate.rejected == 0, "{before_the_gate:?}");
    assert!(constant.served == 0 && constant.rejected > 70, "{constant:?}");
    assert!(growing.served == 0 && (10..35).contains(&growing.rejected), "{growing:?}");
}

#[test]
fn retries_are_a_feedback_loop_only_if_the_result_depends_on_them() {
    // The server can serve 100 requests per second, and a rejection costs half as much. The rate falls after five seconds.
    let causes = |later_rate: u32| {
        let costs = "cores: 1, request: 10ms, apiserver: {reject: 5ms, priorityAndFairness: false, maxRequestsInflight: 1}";
        let clients =
            &format!("{{name: a, verb: get, perSecond: 150, then: {{at: 5s, perSecond: {later_rate}}}}}");
        let rest = "properties: [{rule: leaves-overload, within: 20s}]";
        let file = file(&Case { costs, clients, rest, length: "20s", ..BASE }.body());

        let mut result = run(&file, "");
        let key = result.key.clone();
        result.name_feedback_loops(&file).unwrap();
        assert!(result.is_violated() && result.key == key);
        result.load.unwrap().loops.iter().map(|it| it.feedback).collect::<Vec<_>>()
    };

    assert_eq!(causes(40), ["retries"]);
    assert_eq!(causes(150), ["requests"]);
}
