//! The capacity model: Priority and Fairness, the source of lists, memory, etcd's size, and clients.

mod mechanisms;

use scenario::{FindingKind, LoadSummary, RequestSummary, RunResult, ScenarioFile};

const POD: &str =
    "{apiVersion: v1, kind: Pod, metadata: {name: web}, spec: {containers: [{name: web, image: web}]}}";

/// A control plane with one pod and no controllers. The fields are fragments of YAML.
#[derive(Clone, Copy)]
struct Case<'a> {
    version: &'a str,
    costs: &'a str,
    clients: &'a str,
    objects: &'a str,
    length: &'a str,
    rest: &'a str,
}

const BASE: Case<'_> =
    Case { version: "1.36", costs: "apiserver: {}", clients: "", objects: "", length: "1m", rest: "" };

impl Case<'_> {
    fn body(self) -> String {
        let Self { version, costs, clients, objects, length, rest } = self;
        format!(
            "kubernetesVersion: '{version}'
topology:
  {{controllerManagers: 0, schedulers: 0, kubelets: false, provisioner: false, costs: {{{costs}}}, clients: [{clients}]}}
objects: [{POD}, {objects}]
deadlines: {{runLength: {length}}}
figures: [{{name: memory, load: memory}}, {{name: etcdSize, load: etcdSize}}, {{name: wait, load: wait}},
  {{name: lag, load: watchLag}}, {{name: closed, counter: watches_closed}}]
{rest}"
        )
    }

    fn run(self) -> RunResult {
        super::run(&self.body(), 1).result
    }

    fn load(self) -> LoadSummary {
        self.run().load.unwrap()
    }
}

#[track_caller]
fn row(load: &LoadSummary, client: &str, verb: &str) -> RequestSummary {
    let found = load.requests.iter().find(|row| row.client == client && row.verb == verb);
    found.unwrap_or_else(|| panic!("no {verb} of {client} in {load:#?}")).clone()
}

#[test]
fn the_default_flow_schemas_assign_the_priority_levels() {
    for (identity, level) in [
        ("", "workload-low"),
        ("serviceAccount: kube-system/agent", "workload-high"),
        ("user: alice", "global-default"),
        ("user: 'system:node:a', groups: ['system:nodes']", "system"),
        ("user: admin, groups: ['system:masters']", "exempt"),
    ] {
        let load =
            Case { clients: &format!("{{name: a, verb: get, every: 10s, {identity}}}"), ..BASE }.load();
        let gets = row(&load, "a", "get");
        assert_eq!((&*gets.priority_level, gets.rejected, load.loops.len()), (level, 0, 0), "{identity}");
    }
}

#[test]
fn the_flow_schema_of_a_cluster_limits_its_client_and_retry_after_slows_the_retries() {
    let objects = "
  {apiVersion: flowcontrol.apiserver.k8s.io/v1, kind: PriorityLevelConfiguration, metadata: {name: small},
   spec: {type: Limited, limited: {nominalConcurrencyShares: 1, borrowingLimitPercent: 0, limitResponse: {type: Reject}}}},
  {apiVersion: flowcontrol.apiserver.k8s.io/v1, kind: FlowSchema, metadata: {name: noisy},
   spec: {priorityLevelConfiguration: {name: small}, rules: [{
     subjects: [{kind: ServiceAccount, serviceAccount: {namespace: default, name: noisy}}],
     resourceRules: [{verbs: [list], apiGroups: [''], resources: [pods], clusterScope: true}]}]}}";
    let costs = "cores: 8, objects: {pods: {size: 10Ki, background: 5000}}";
    let clients =
        "{name: noisy, verb: list, replicas: 200, every: 1s}, {name: quiet, verb: list, every: 10s}";
    let load = Case { costs, clients, objects, ..BASE }.load();
    let noisy = row(&load, "noisy", "list");
    let quiet = row(&load, "quiet", "list");
    assert_eq!(
        (&*noisy.priority_level, &*quiet.priority_level, quiet.rejected),
        ("small", "workload-low", 0)
    );
    // Each list is wider than the level, so only one runs at a time.
    assert!(noisy.cpu_seconds < 61.0 && noisy.rejected > 10 * noisy.served, "{noisy:?}");
    // With a constant Retry-After of one second, there would be 12,000 requests.
    assert!(noisy.requests < 3_000, "{noisy:?}");
    let first = &load.loops[0];
    assert_eq!(
        (&*first.client, first.feedback, &*first.queue),
        ("noisy", "requests", "priority level small")
    );
}

#[test]
#[ignore = "slow"]
fn fair_queuing_serves_a_quiet_client_in_the_level_of_a_flood() {
    let clients = "{name: flood, verb: get, perSecond: 200, retries: 0}, {name: quiet, verb: get, every: 2s, from: 10s}";
    let rejected = |is_fair: bool| {
        let costs = &format!(
            "cores: 1, request: 20ms, apiserver: {{maxRequestsInflight: 10, maxMutatingRequestsInflight: 10, priorityAndFairness: {is_fair}}}"
        );
        let load = Case { costs, clients, ..BASE }.load();
        ["flood", "quiet"].map(|client| row(&load, client, "get").rejected > 0)
    };
    assert_eq!((rejected(true), rejected(false)), ([true, false], [true, true]));
}

#[test]
fn the_version_and_the_gate_decide_whether_a_consistent_list_reads_etcd() {
    let costs = "objects: {pods: {size: 10Ki, background: 10000}, nodes: {size: 5Ki, background: 1000}}";
    for (version, gates, is_consistent, reads_etcd) in [
        ("1.30", "", true, true),
        ("1.30", "", false, false),
        ("1.30", "ConsistentListFromCache: true", true, false),
        ("1.31", "", true, false),
        ("1.31", "ConsistentListFromCache: false", true, true),
    ] {
        let clients =
            &format!("{{name: a, verb: list, scope: node, every: 10s, consistent: {is_consistent}}}");
        let load =
            Case { version, costs, clients, rest: &format!("featureGates: {{{gates}}}"), ..BASE }.load();
        // etcd has no index by node, so the server decodes all pods.
        assert_eq!(
            row(&load, "a", "list").cpu_seconds > 1.0,
            reads_etcd,
            "{version} {gates} {is_consistent}"
        );
    }
}

#[test]
fn a_consistent_list_waits_three_seconds_for_the_watch_cache() {
    let clients = "{name: a, verb: list, every: 1s}, {name: writer, verb: patch, every: 10s}";
    for (lag, skips_fallback, expected) in
        [("2s", false, (false, false)), ("6s", false, (true, false)), ("6s", true, (false, true))]
    {
        let costs = &format!("cores: 8, cacheEvent: {lag}, apiserver: {{}}");
        let rest = &format!("featureGates: {{ConsistentListFromCacheSkipTimeoutFallback: {skips_fallback}}}");
        let lists = row(&Case { version: "1.37", costs, clients, rest, ..BASE }.load(), "a", "list");
        assert_eq!((lists.fallbacks > 0, lists.rejected > 0), expected, "{lag} {skips_fallback}");
    }
}

#[test]
fn an_event_costs_by_its_size_and_by_the_watchers_that_receive_it() {
    let cpu = |size: &str, watchers: &str| {
        let costs = &format!("apiserver: {{watchEvent: 0s}}, objects: {{pods: {{size: {size}}}}}");
        let clients = &format!(
            "{{name: w, verb: watch, {watchers}}}, {{name: a, verb: patch, every: 1s, from: 10s, until: 40s}}"
        );
        let load = Case { costs, clients, ..BASE }.load();
        load.requests
            .iter()
            .filter(|row| row.client == "(watch events)")
            .map(|row| row.cpu_seconds)
            .sum::<f64>()
    };
    let unit = cpu("1Ki", "replicas: 10");
    let others = [
        cpu("3Ki", "replicas: 10"),
        cpu("1Ki", "replicas: 50"),
        cpu("1Ki", "replicas: 50, namespace: other"),
    ];
    assert_eq!(others.map(|it| (it / unit).round() as u32), [3, 5, 0]);
}

#[test]
fn lists_in_flight_exhaust_the_memory_unless_their_encoding_is_streamed() {
    let costs = "cores: 4, apiserver: {memory: 3500Mi}, objects: {pods: {size: 10Ki, background: 20000}}";
    let clients = "{name: a, verb: list, replicas: 10, every: 1s, from: 10s}";
    let kills = |version| Case { version, costs, clients, length: "3m", ..BASE }.load().oom_kills_at_seconds;
    assert_eq!(kills("1.33").len(), 0);
    // The kubelet's backoff delays each restart more.
    let pauses: Vec<f64> = kills("1.32").windows(2).map(|pair| pair[1] - pair[0]).collect();
    assert!(pauses.len() >= 3 && pauses.is_sorted(), "{pauses:?}");
}

#[test]
fn a_restarted_server_rejects_lists_until_its_cache_is_warm() {
    let costs = "objects: {pods: {size: 10Ki, background: 100000}, nodes: {size: 5Ki, background: 5000}}";
    let clients = "{name: a, verb: list, scope: node, every: 1s}";
    let rejected = |rest| row(&Case { costs, clients, rest, ..BASE }.load(), "a", "list").rejected;
    assert_eq!(rejected(""), 0);
    assert!(rejected("faults: [{at: 10s, for: 1s, crash: {process: kube-apiserver-0}}]") > 3);
}

#[test]
#[ignore = "slow"]
fn etcd_rejects_writes_above_its_quota_and_compaction_bounds_its_size() {
    let run = |quota: &str| {
        let costs = &format!("etcd: {{quota: {quota}}}, objects: {{pods: {{size: 1Mi}}}}");
        Case { costs, clients: "{name: a, verb: patch, every: 1s}", length: "30m", ..BASE }.run()
    };
    // Ten minutes of history remain.
    let healthy = run("1Gi");
    assert!((0.5..0.7).contains(&healthy.figure("etcdSize").unwrap()), "{:?}", healthy.figures);
    assert_eq!(healthy.load.unwrap().etcd_full_at_seconds, None);
    let full = run("100Mi").load.unwrap();
    assert!(full.etcd_full_at_seconds.is_some() && row(&full, "a", "patch").served < 110, "{full:?}");
}

#[test]
fn a_defragmentation_blocks_requests_for_a_time_that_grows_with_the_database() {
    let served = |pods: u32| {
        let costs = &format!(
            "etcd: {{quota: 8Gi, defragmentEvery: 30s}}, objects: {{pods: {{size: 1Ki, background: {pods}}}}}"
        );
        row(&Case { costs, clients: "{name: a, verb: get, every: 1s}", ..BASE }.load(), "a", "get").served
    };
    // Two GiB take 20 seconds.
    assert!((18..=21).contains(&(served(10) - served(2 << 20))));
}

#[test]
fn a_client_that_sends_nothing_is_reported() {
    let findings =
        Case { clients: "{name: a, verb: get, resource: jobs.batch, every: 1s}", ..BASE }.run().findings;
    assert_eq!(
        findings.iter().map(|it| (it.kind, &*it.subject)).collect::<Vec<_>>(),
        [(FindingKind::Unexpected, "a")]
    );
}

#[test]
fn invalid_capacities_and_clients_are_explained() {
    let with_costs = |costs| Case { costs, ..BASE };
    let with_clients = |clients| Case { clients, ..BASE };
    for (case, expected) in [
        (with_costs("objects: {pod: {size: 1Ki}}"), "did you mean \"pods\"?"),
        (with_costs("objects: {pods: {background: 5}}"), "background objects need a size"),
        (with_costs("objects: {pods: {size: 1Gi}}"), "expected a size from 1 to 1572864 bytes"),
        (with_costs("objects: {pods: {namespaces: [Shop]}}"), "invalid namespace \"Shop\""),
        (with_costs("objects: {pods: {namespaces: []}}"), "expected 1 to 10000 namespaces"),
        (with_costs("apiserver: {memroy: 1Gi}"), "memory"),
        (with_costs("apiserver: {memory: 8}"), "such as 8Ki or 16Gi"),
        (with_costs("cores: 2"), "clients need the capacity model"),
        (with_clients("{name: a, verb: list}"), "set either `every` or `perSecond`"),
        (with_clients("{name: a, verb: watch, replicas: perNode}"), "needs `topology.nodes`"),
        (with_clients("{name: a, verb: watch, replicas: 50001}"), "50000"),
        (with_clients("{name: a, verb: list, replicas: 50000, every: 10ms}"), "requests per second"),
        (with_clients("{name: a, verb: watch, resource: nodes, scope: node}"), "applies only to pods"),
        (with_clients("{name: a, verb: watch, resource: nodes, namespace: shop}"), "is not namespaced"),
        (with_clients("{name: a, verb: watch}, {name: a, verb: watch}"), "duplicate client name"),
    ] {
        let text = format!(
            "apiVersion: seaworthy.dev/v1alpha1\nkind: Scenario\nmetadata: {{name: test}}\n{}",
            case.body()
        );
        let error =
            ScenarioFile::parse("test.yaml", &text, &scenario::no_files).err().map(|it| it.to_string());
        assert!(
            error.as_ref().is_some_and(|it| it.contains(expected) && it.contains("test.yaml:")),
            "{expected}: {error:?}"
        );
    }
}
