use super::runner::Visited;
use super::*;
use object::{Time, yaml};
use probe::ProbeFinding;
use probe::caller::CallResult;
use report::{Code, Draft, Finding, Impact, ObjectRef, Outcome, ProbeStatus, Source};

fn workload(name: &str, address: &str) -> String {
    format!(
        "---\n{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: {name}, namespace: shop}}, spec: {{replicas: 1,
          template: {{metadata: {{labels: {{app: {name}}}}}, spec: {{containers: [{{name: app, env: [{{name: URL, value: '{address}'}}]}}]}}}}}}}}
---\n{{apiVersion: v1, kind: Service, metadata: {{name: {name}, namespace: shop}}, spec: {{selector: {{app: {name}}}, ports: [{{port: 80}}]}}}}\n"
    )
}

fn object(kind: &str, name: &str) -> ObjectRef {
    ObjectRef::new(if kind == "Service" { "v1" } else { "apps/v1" }, kind, "shop", name)
}

/// Returns a cluster in which `web` calls `orders`, and `orders` and `reports` call `db`.
fn shop(minute: i64, more: &str) -> View {
    let calls = [
        ("db", ""),
        ("orders", "postgres://db:80"),
        ("reports", "postgres://db:80"),
        ("web", "http://orders"),
    ];
    let text: String = calls.iter().map(|(name, address)| workload(name, address)).collect();
    let text =
        text + "---\n{apiVersion: v1, kind: Service, metadata: {name: kube-dns, namespace: kube-system}}";
    View::from_objects(
        yaml::parse_all(&format!("{text}\n{more}")).unwrap(),
        Time::from_unix_seconds(minute * 60),
    )
}

fn plan<'a>(view: &'a View, settings: Settings<'a>) -> Plan<'a> {
    Probes::plan(view, settings, &|_| true).plan
}

/// Returns all findings if the probes of some hosts fail.
fn check(failing: &[(&str, Code)], earlier: (&str, Vec<Finding>)) -> Vec<Finding> {
    let checks = vec![CheckResult::new(earlier.0, "", "").with_findings(earlier.1)];
    findings_of(&run(&plan(&shop(0, ""), Settings::default()), failing, checks))
}

/// Returns the report as the next run reads it.
fn run(plan: &Plan<'_>, failing: &[(&str, Code)], mut checks: Vec<CheckResult>) -> Report {
    let mut visited = Visited::default();
    for probe in plan.visits.iter().flat_map(|visit| &visit.probes) {
        let codes =
            failing.iter().filter(|(host, _)| probe.callee.host == *host && !probe.callee.skips_login);
        let findings: Vec<_> = codes
            .map(|(_, code)| ProbeFinding { code: *code, outcome: Outcome::Fail, title: "failed".to_owned() })
            .collect();
        visited.results.push((
            probe.clone(),
            CallResult { is_down: !findings.is_empty(), findings, ..CallResult::default() },
        ));
    }

    let of_calls = findings::check(plan, visited, &mut checks);
    checks.push(of_calls);
    rules::conclude(plan.view, &mut checks);

    let mut draft = Draft::new("check", Source::default());
    draft.now = Some(plan.view.now().rfc3339());
    draft.chapters.push(Chapter::of_checks("check", "", checks));
    report::write::from_json(&report::write::json(&draft.conclude()).unwrap()).unwrap()
}

fn findings_of(report: &Report) -> Vec<Finding> {
    report.findings().cloned().collect()
}

fn statuses(report: &Report) -> Vec<ProbeStatus> {
    report.checks().flat_map(|check| &check.probes).map(|record| record.status).collect()
}

/// Returns a pod that a Deployment created in the first minute.
fn new_pod(name: &str) -> String {
    format!(
        "---\n{{apiVersion: apps/v1, kind: ReplicaSet, metadata: {{name: {name}-1, namespace: shop,
          ownerReferences: [{{apiVersion: apps/v1, kind: Deployment, name: {name}, controller: true}}]}}, spec: {{replicas: 1}}}}
---\n{{apiVersion: v1, kind: Pod, metadata: {{name: {name}-1-a, namespace: shop, creationTimestamp: '1970-01-01T00:00:30Z',
          ownerReferences: [{{apiVersion: apps/v1, kind: ReplicaSet, name: {name}-1, controller: true}}]}}}}\n"
    )
}

fn roots(findings: &[Finding]) -> Vec<String> {
    let roots = findings.iter().filter(|finding| finding.caused_by.is_none());
    roots.map(|finding| format!("{} {}", finding.code, finding.object)).collect()
}

#[test]
fn one_dead_server_is_one_entry_that_names_its_callers() {
    let ingress = ObjectRef::new("networking.k8s.io/v1", "Ingress", "shop", "web");
    let mut route = Finding::new(probe::codes::SERVER_ANSWER, Outcome::Fail, ingress, "502")
        .affecting([object("Service", "web")]);
    route.impact = Some(Impact::Outage);

    let findings = check(
        &[("db", probe::codes::SERVER_CONNECTIONS), ("orders", probe::codes::SERVER_ANSWER)],
        (routes::NAME, vec![route]),
    );

    assert_eq!(findings.len(), 3);
    assert_eq!(roots(&findings), ["SERVER_CONNECTIONS Service shop/db"]);
    let root = findings.iter().find(|finding| finding.caused_by.is_none()).unwrap();
    let expected = [
        "Deployment shop/orders cannot use Service shop/db, which affects web",
        "Deployment shop/reports cannot use Service shop/db",
    ];
    assert_eq!(root.consequences, expected);
}

#[test]
fn a_failed_probe_confirms_the_warning_about_its_call() {
    let blocked =
        Finding::new(rules::codes::CALL_BLOCKED, Outcome::Warn, object("Deployment", "web"), "blocked");
    let blocked = || ("call-health", vec![blocked.clone().affecting([object("Service", "orders")])]);

    let findings = check(&[("orders", probe::codes::SERVER_UNREACHABLE)], blocked());
    assert_eq!(roots(&findings), ["CALL_BLOCKED Deployment shop/web"]);
    assert_eq!((findings.len(), findings[0].outcome), (1, Outcome::Fail));

    assert_eq!(check(&[], blocked())[0].outcome, Outcome::Warn);
}

#[test]
fn a_server_whose_pods_crash_is_listed_under_that_failure() {
    let mut crash =
        Finding::new(rules::codes::POD_CRASH_LOOP, Outcome::Fail, object("Deployment", "db"), "crashes");
    crash.impact = Some(Impact::Outage);

    let findings = check(&[("db", probe::codes::SERVER_UNREACHABLE)], ("pod-health", vec![crash]));
    assert_eq!(roots(&findings), ["POD_CRASH_LOOP Deployment shop/db"]);
}

#[test]
fn failed_lookups_are_listed_under_the_cluster_dns() {
    let dns = ObjectRef::new("v1", "Service", "kube-system", "kube-dns");
    let down = Finding::new(rules::codes::CLUSTER_DNS_UNAVAILABLE, Outcome::Fail, dns, "has no pods");
    let failing = [("db", probe::codes::SERVER_NAME_UNKNOWN), ("orders", probe::codes::SERVER_UNREACHABLE)];

    let findings = check(&failing, ("service-health", vec![down]));
    assert_eq!(roots(&findings), ["CLUSTER_DNS_UNAVAILABLE Service kube-system/kube-dns"]);
    assert_eq!(roots(&check(&failing, ("service-health", Vec::new()))).len(), 2);
}

#[test]
fn one_server_behind_two_services_is_one_entry_that_names_all_callers() {
    for (selected, entries, callers) in [("db", 1, 3), ("other", 2, 2)] {
        let more = format!(
            "{}---\n{{apiVersion: v1, kind: Service, metadata: {{name: peers, namespace: shop}},
              spec: {{clusterIP: None, selector: {{app: {selected}}}, ports: [{{port: 80}}]}}}}",
            workload("audit", "postgres://peers:80")
        );
        let failing = ["db", "peers"].map(|host| (host, probe::codes::SERVER_CONNECTIONS));
        let findings = findings_of(&run(&plan(&shop(0, &more), Settings::default()), &failing, Vec::new()));

        assert_eq!((roots(&findings).len(), findings[0].consequences.len()), (entries, callers));
    }
}

#[test]
fn callers_share_a_pod_unless_the_network_can_tell_them_apart() {
    let policy = |spec: &str| {
        format!(
            "---\n{{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {{name: a, namespace: shop}}, spec: {spec}}}"
        )
    };

    for (more, expected) in [
        ("", 1),
        (policy("{podSelector: {matchLabels: {app: web}}}").as_str(), 1),
        (policy("{podSelector: {matchLabels: {app: web}}, policyTypes: [Egress]}").as_str(), 2),
        (policy("{ingress: [{from: [{podSelector: {matchLabels: {app: orders}}}]}]}").as_str(), 2),
        (
            "---\n{apiVersion: v1, kind: Namespace, metadata: {name: shop, labels: {istio-injection: enabled}}}",
            3,
        ),
        (
            "---\n{apiVersion: cilium.io/v2, kind: CiliumNetworkPolicy, metadata: {name: a, namespace: shop}}",
            3,
        ),
    ] {
        assert_eq!(plan(&shop(0, more), Settings::default()).pods().len(), expected, "{more}");
    }
}

#[test]
fn after_a_rollout_the_other_workloads_keep_their_results() {
    let first = run(
        &plan(&shop(0, ""), Settings::default()),
        &[("db", probe::codes::SERVER_CONNECTIONS)],
        Vec::new(),
    );
    let settings = Settings { previous: Some(&first), only_changed: true, ..Settings::default() };

    let view = shop(2, &new_pod("web"));
    let second = plan(&view, settings);
    assert_eq!((second.visits.len(), &*second.visits[0].caller.workload.name), (1, "web"));

    let report = run(&second, &[], Vec::new());
    assert_eq!(report.ranking, first.ranking);
    assert_eq!(statuses(&report), [ProbeStatus::Failed, ProbeStatus::Failed, ProbeStatus::Passed]);

    assert_eq!(plan(&shop(60, ""), settings).visits.len(), 3);
    assert_eq!(plan(&view, Settings { previous: None, ..settings }).visits.len(), 3);
    assert_eq!(plan(&view, Settings { only_changed: false, ..settings }).visits.len(), 3);
}

#[test]
fn secrets_without_an_address_are_searched_once_an_hour_and_after_a_rollout() {
    let mut first = run(&plan(&shop(0, ""), Settings::default()), &[], Vec::new());
    let is_skipped = |view: &View, previous: &Report, name: &str| {
        memory::Memory::new(view, Some(previous)).has_found_nothing(&object("Deployment", name))
    };

    assert!(is_skipped(&shop(5, ""), &first, "db"));
    assert!(!is_skipped(&shop(5, ""), &first, "web"));
    assert!(!is_skipped(&shop(60, ""), &first, "db"));
    assert!(!is_skipped(&shop(5, &new_pod("db")), &first, "db"));

    first.source.narrowed = true;
    assert!(!is_skipped(&shop(5, ""), &first, "db"));
}

#[test]
fn a_rejected_login_stays_a_failure_and_is_repeated_less_often() {
    let mut previous = None;
    let mut attempts = Vec::new();

    for minute in (0..=130).step_by(5) {
        let view = shop(minute, "");
        let plan = plan(&view, Settings { previous: previous.as_ref(), ..Settings::default() });
        attempts.extend((!plan.visits[0].probes[0].callee.skips_login).then_some(minute));

        let report = run(&plan, &[("db", probe::codes::SERVER_LOGIN)], Vec::new());
        assert_eq!(roots(&findings_of(&report)), ["SERVER_LOGIN Service shop/db"]);
        drop(plan);
        previous = Some(report);
    }
    assert_eq!(attempts, [0, 10, 30, 70, 130]);
}

#[test]
fn a_new_pod_ends_the_pause_after_a_rejected_login() {
    let first =
        run(&plan(&shop(0, ""), Settings::default()), &[("db", probe::codes::SERVER_LOGIN)], Vec::new());
    let settings = Settings { previous: Some(&first), ..Settings::default() };

    let second = run(&plan(&shop(2, &new_pod("orders")), settings), &[], Vec::new());
    assert_eq!(statuses(&second), [ProbeStatus::Passed, ProbeStatus::Failed, ProbeStatus::Passed]);
}

#[test]
fn a_caller_without_a_pod_keeps_its_failure_and_does_not_pass() {
    let first = run(
        &plan(&shop(0, ""), Settings::default()),
        &[("db", probe::codes::SERVER_CONNECTIONS)],
        Vec::new(),
    );
    let quota = "---\n{apiVersion: v1, kind: ResourceQuota, metadata: {name: a, namespace: shop},
        status: {hard: {pods: '2'}, used: {pods: '1'}}}";

    let view = shop(5, &(new_pod("db") + quota));
    let second =
        run(&plan(&view, Settings { previous: Some(&first), ..Settings::default() }), &[], Vec::new());
    assert_eq!(statuses(&second), [ProbeStatus::Failed, ProbeStatus::Failed, ProbeStatus::NotTested]);
}

#[test]
fn pods_are_created_only_in_the_chosen_namespaces() {
    let view = shop(0, "---\n{apiVersion: v1, kind: Namespace, metadata: {name: shop}}");

    for (name, status, errors) in [("shop", ProbeStatus::Passed, 0), ("shpo", ProbeStatus::NotTested, 1)] {
        let namespaces = [name.to_owned()];
        let plan = plan(&view, Settings { namespaces: &namespaces, ..Settings::default() });

        assert_eq!(statuses(&run(&plan, &[], Vec::new())), [status; 3]);
        assert_eq!((plan.errors.len(), plan.namespaces.len()), (errors, 1 - errors));
    }
}

#[test]
fn a_caller_with_a_failure_or_logged_errors_is_probed_from_its_own_node() {
    let on_node = |name: &str, node: &str| {
        let pod = new_pod(name);
        let start = pod.trim_end().strip_suffix('}').unwrap();
        format!(
            "{start}, spec: {{nodeName: {node}}}, status: {{phase: Running, conditions: [{{type: Ready, status: 'True'}}]}}}}\n"
        )
    };
    let view = shop(5, &[on_node("orders", "a"), on_node("web", "b")].concat());
    let pods_and_gaps = |plan: &Plan<'_>| (plan.pods().len(), plan.untested_nodes().len());

    let mut shared = plan(&view, Settings::default());
    assert_eq!(pods_and_gaps(&shared), (1, 1));

    let failed = run(&shared, &[("orders", probe::codes::SERVER_UNREACHABLE)], Vec::new());
    assert_eq!(
        pods_and_gaps(&plan(&view, Settings { previous: Some(&failed), ..Settings::default() })),
        (2, 0)
    );

    let errors =
        rules::codes::POD_LOGS_ERRORS.finding(ObjectRef::new("v1", "Pod", "shop", "web-1-a"), "logs errors");
    shared.follow_logged_errors(&[CheckResult::new("log-health", "", "").with_findings([errors])]);
    assert_eq!(pods_and_gaps(&shared), (2, 0));
}

#[test]
fn the_problem_of_one_caller_does_not_hide_that_of_another_at_the_same_server() {
    let view = shop(0, &workload("audit", "postgres://db.shop.svc:80"));
    let failing = [("db", probe::codes::SERVER_LOGIN), ("db.shop.svc", probe::codes::SERVER_ANSWER)];

    let findings = findings_of(&run(&plan(&view, Settings::default()), &failing, Vec::new()));
    assert_eq!(roots(&findings).len(), 2);
}

#[test]
fn an_accepted_login_causes_no_pause() {
    let view = shop(0, "");
    let probed_at = Some(view.now().rfc3339());
    let earlier = report::ProbeRecord { probed_at, rejected_logins: Some(0), ..Default::default() };

    assert!(!plan(&view, Settings::default()).memory.backs_off(&earlier));
}

#[test]
fn the_session_of_another_pod_does_not_show_that_a_workload_logs_in() {
    let view = shop(
        0,
        "---\n{apiVersion: v1, kind: Pod, metadata: {name: cart, namespace: shop}, status: {podIP: 10.8.0.7}}",
    );
    let cart = ObjectRef::new("v1", "Pod", "shop", "cart");

    assert!(records::has_session(&view, &cart, &["10.8.0.7".to_owned()]));
    assert!(!records::has_session(&view, &cart, &["10.8.0.8".to_owned()]));
}

/// Returns the status of a call to `queue` whose probe finds no problem, and the subjects of all gaps.
fn call_queue(scheme: &str, more: &str) -> (ProbeStatus, Vec<String>) {
    let objects = [workload("queue", ""), workload("worker", "http://queue"), more.to_owned()];
    let view = shop(0, &objects.concat());
    let worker = object("Deployment", "worker");

    let mut plan = plan(&view, Settings::default());
    let visit = plan.visits.iter_mut().find(|visit| visit.caller.workload == worker).unwrap();
    scheme.clone_into(&mut visit.probes[0].callee.scheme);

    let mut visited = Visited::default();
    visited.results.push((visit.probes[0].clone(), CallResult::default()));

    let observed = observations::of(&plan, &visited);
    let check = findings::check(&plan, visited, &mut []);
    let record = check.probes.iter().find(|record| record.object == worker).unwrap();

    // A live upgrade has the same doubts as `check --probe`.
    let has_doubt = observed.iter().any(|it| it.behavior == rules::comparison::Behavior::Unknown);
    assert_eq!(has_doubt, record.status == ProbeStatus::NotTested);

    (record.status, check.gaps.iter().map(|gap| gap.subject.clone()).collect())
}

#[test]
fn a_tcp_connection_through_a_mesh_is_not_a_pass() {
    let of_caller =
        "---\n{apiVersion: v1, kind: Namespace, metadata: {name: shop, labels: {istio-injection: enabled}}}";
    let of_server =
        "---\n{apiVersion: v1, kind: Pod, metadata: {name: queue, namespace: shop, labels: {app: queue},
        annotations: {linkerd.io/proxy-version: stable}}}";

    for mesh in [of_caller, of_server] {
        assert_eq!(call_queue("tcp", mesh).0, ProbeStatus::NotTested);
        assert_eq!(call_queue("http", mesh).0, ProbeStatus::Passed);
    }
    assert_eq!(call_queue("tcp", "").0, ProbeStatus::Passed);
}

#[test]
fn a_certificate_that_was_not_verified_is_a_gap() {
    let subject = "server certificates for Deployment shop/worker".to_owned();

    assert!(call_queue("https", "").1.contains(&subject));
    assert!(!call_queue("http", "").1.contains(&subject));
}
