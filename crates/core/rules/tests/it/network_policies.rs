//! Whether NetworkPolicies block a call: agreement with another implementation, and what cannot be verified.

mod generator;

use std::collections::BTreeSet;
use testkit::CratePath;

use object::{ObjectExt, Time, Value, json, value, yaml};
use report::Finding;
use rules::Parameters;
use view::{Unread, View};

use generator::Generator;

const CASES: usize = 1000;
const SEED: u64 = 66;
static RECORDED: CratePath = CratePath::new("tests/fixtures/network-policies/verdicts.txt");

/// Returns a view in which the client of a case calls its server through a Service with another port.
fn view(case: &Value) -> View {
    let server = &case["server"];
    let namespace = server.namespace();
    let protocol = case["protocol"].str();

    let url = format!("{}://server.{namespace}:7000", protocol.to_lowercase());
    let mut client = case["client"].clone();
    let spec = if client.kind() == "Pod" { &["spec"][..] } else { &["spec", "template", "spec"] };
    let container = client.at(spec)["containers"][0].clone();
    let container = container.with(&["env"], value!([{"name": "SERVER_URL", "value": url}]));
    client.slot(spec).set(&["containers"], vec![container]);

    let service = value!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"namespace": namespace, "name": "server"},
        "spec": {
            "selector": {"role": "server"},
            "ports": [{"port": 7000, "targetPort": &case["port"], "protocol": protocol}],
        },
    });
    let others = case["namespaces"].items().iter().chain(case["policies"].items()).cloned();

    View::from_objects(
        others.chain([client, server.clone(), service]),
        Time::parse("2026-03-02T12:00:00Z").unwrap(),
    )
}

/// Returns the findings about blocked calls, and the reasons of the gaps in the coverage.
fn check(view: &View) -> (Vec<Finding>, Vec<String>) {
    let results = rules::run_all(view, None, &Parameters::default(), &["call-health"]);
    let findings = results.iter().flat_map(|result| &result.findings);
    let gaps = results.iter().flat_map(|result| &result.gaps);

    (
        findings.filter(|finding| finding.code == "CALL_BLOCKED").cloned().collect(),
        gaps.map(|gap| gap.reason.clone()).collect(),
    )
}

/// Returns each suggested rule with its field, and the text before it, which names the policy.
fn suggestions(findings: &[Finding]) -> Vec<(&str, &str, Value)> {
    let remedies = findings.iter().flat_map(|finding| &finding.remedy);

    remedies
        .filter_map(|remedy| {
            let (advice, rule) = remedy.split_at(remedy.find('{')?);
            let rule = yaml::parse(rule).unwrap();
            Some((advice, if rule["from"].is_null() { "egress" } else { "ingress" }, rule))
        })
        .collect()
}

/// Returns the letter that the recorded verdicts use.
fn verdict(case: &Value) -> char {
    let (findings, mut gaps) = check(&view(case));
    let fields: BTreeSet<&str> = suggestions(&findings).into_iter().map(|(_, field, _)| field).collect();

    // The verdicts are about the connection, not about the lookup before it.
    gaps.retain(|gap| !gap.contains("DNS lookups"));

    match (fields.contains("ingress"), fields.contains("egress")) {
        (true, true) => 'B',
        (true, false) => 'I',
        (false, true) => 'E',
        (false, false) if findings.is_empty() && gaps.is_empty() => '.',
        (false, false) => '?',
    }
}

fn generated() -> Vec<Value> {
    let mut generator = Generator(SEED);
    (0..CASES).map(|_| generator.case()).collect()
}

#[test]
#[expect(clippy::disallowed_methods, reason = "a test may read its fixtures")]
fn verdicts_agree_with_policy_assistant() {
    let recorded = std::fs::read_to_string(RECORDED.as_str()).unwrap();
    let cases = generated();
    let lines: String = cases.iter().map(|case| json::to_string(case) + "\n").collect();
    let checksum = object::sha256::sha256_hex(lines.as_bytes());
    assert!(
        recorded.contains(&checksum),
        "record the verdicts of these cases, with SHA-256 {checksum}:\n{lines}"
    );

    let recorded: Vec<char> =
        recorded.lines().filter(|line| !line.starts_with('#')).flat_map(str::chars).collect();
    assert_eq!(recorded.len(), CASES);

    let differences: Vec<String> = (cases.iter().zip(recorded))
        .filter_map(|(case, recorded)| {
            let own = verdict(case);
            (own != recorded).then(|| format!("{own} instead of {recorded}: {case}"))
        })
        .collect();
    assert!(
        differences.is_empty(),
        "{} of {CASES} cases differ, such as {}",
        differences.len(),
        differences[0]
    );
}

#[test]
fn the_suggested_rules_unblock_the_call() {
    for mut case in generated() {
        let (findings, _) = check(&view(&case));
        if findings.is_empty() {
            continue;
        }

        for (advice, field, rule) in suggestions(&findings) {
            let policies = case.slot(&["policies"]).items_mut().unwrap();
            let policy = policies.iter_mut().find(|policy| advice.contains(policy.name())).unwrap();
            policy.push(&["spec", field], rule);
        }

        assert_eq!(verdict(&case), '.', "{case}");
    }
}

/// Returns a case in which Pod shop/client calls Pod data/server. The view has no Namespaces.
fn written(policies: &[Value]) -> Value {
    let pod = |namespace: &str, name: &str, ip: &str| {
        value!({
            "apiVersion": "v1", "kind": "Pod",
            "metadata": {"namespace": namespace, "name": name, "labels": {"role": name}},
            "spec": {"containers": [{"name": "app"}]},
            "status": {"phase": "Running", "podIP": ip, "conditions": [{"type": "Ready", "status": "True"}]},
        })
    };

    value!({
        "client": pod("shop", "client", "10.1.0.1"), "server": pod("data", "server", "10.1.0.2"),
        "policies": policies.to_vec(), "port": 5432, "protocol": "TCP",
    })
}

/// Replaces the client with a Deployment that has no pods yet.
fn with_template(case: Value) -> Value {
    let labels = case["client"].labels();
    let deployment = value!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"namespace": "shop", "name": "client"},
        "spec": {
            "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": &case["client"]["spec"]},
        },
    });

    case.with(&["client"], deployment)
}

fn policy(api_version: &str, kind: &str, namespace: &str, spec: &str) -> Value {
    let mut policy = value!({"apiVersion": api_version, "kind": kind, "metadata": {"name": "guard"}, "spec": yaml::parse(spec).unwrap()});
    policy.set_or_omit(&["metadata", "namespace"], namespace);
    policy
}

/// Returns a NetworkPolicy for the server.
fn ingress(rules: &str) -> Value {
    policy(
        "networking.k8s.io/v1",
        "NetworkPolicy",
        "data",
        &format!("{{podSelector: {{}}, ingress: [{rules}]}}"),
    )
}

#[track_caller]
fn assert_not_verified(view: &View, reason: &str) {
    let (findings, gaps) = check(view);

    assert!(findings.is_empty(), "{reason}: {findings:?}");
    assert!(gaps.iter().any(|gap| gap.contains(reason)), "{reason}: {gaps:?}");
}

#[test]
fn unknown_labels_and_addresses_matter_only_if_no_other_rule_decides() {
    for (peer, reason) in [
        ("{namespaceSelector: {matchLabels: {team: red}}}", "the labels of namespace shop"),
        ("{ipBlock: {cidr: 10.0.0.0/8}}", "IP address is unknown"),
        (
            "{namespaceSelector: {}, podSelector: {matchLabels: {pod-template-hash: abc}}}",
            "when they are created",
        ),
    ] {
        let case = |rules: String| with_template(written(&[ingress(&rules)]));

        assert_not_verified(&view(&case(format!("{{from: [{peer}]}}"))), reason);
        assert_eq!(verdict(&case(format!("{{from: [{peer}], ports: [{{port: 80}}]}}"))), 'I', "{peer}");
        assert_eq!(verdict(&case(format!("{{from: [{peer}]}}, {{}}"))), '.', "{peer}");
    }
}

#[test]
fn a_block_of_the_other_ip_family_matters_only_with_dual_stack() {
    let case = written(&[ingress("{from: [{ipBlock: {cidr: 'fd00::/8'}}]}")]);
    assert_eq!(verdict(&case), 'I');

    let case = case.with(&["client", "status", "podIPs"], value!([{"ip": "10.1.0.1"}, {"ip": "fd00::1"}]));
    assert_not_verified(&view(&case), "ipBlock");
}

#[test]
fn a_pod_with_host_network_is_never_blocked() {
    for pod in ["client", "server"] {
        let case = |policies: &[Value]| {
            written(policies)
                .with(&[pod, "spec", "hostNetwork"], true)
                .with(&[pod, "spec", "dnsPolicy"], "ClusterFirstWithHostNet")
        };

        assert_not_verified(&view(&case(&[ingress("")])), "hostNetwork");
        assert_eq!(verdict(&case(&[])), '.');
    }
}

#[test]
fn a_named_port_may_belong_to_a_sidecar() {
    let sidecar = value!({"name": "proxy", "restartPolicy": "Always", "ports": [{"name": "sql", "containerPort": 5432}]});
    let case = written(&[ingress("{ports: [{port: sql}]}")]);
    assert_eq!(verdict(&case), 'I');

    assert_eq!(verdict(&case.with(&["server", "spec", "initContainers"], vec![sidecar])), '.');
}

#[test]
fn unreadable_policies_are_a_gap_but_kinds_that_files_omit_are_not() {
    let blocked = || view(&written(&[ingress("")]));

    for resource in ["networkpolicies.networking.k8s.io", "ciliumnetworkpolicies.cilium.io"] {
        assert_not_verified(&blocked().with_unread(Unread::new(resource, None, "forbidden")), resource);

        let omitted = Unread::not_given(resource, "not in the files", BTreeSet::new());
        assert_eq!(check(&blocked().with_unread(omitted)).0.len(), 1, "{resource}");
    }
}

#[test]
fn a_policy_of_another_kind_is_a_gap_if_it_may_select_either_pod() {
    let subject = "{subject: {pods: {namespaceSelector: {}, podSelector: {matchLabels: {role: ROLE}}}}}";
    let cilium = "{endpointSelector: {matchLabels: {'k8s:role': ROLE}}}";
    let calico = "{selector: role == 'ROLE'}";
    let antrea = "{ingress: [{appliedTo: [{podSelector: {matchLabels: {role: ROLE}}}]}]}";

    for (api_version, kind, namespace, spec, role) in [
        ("policy.networking.k8s.io/v1alpha1", "AdminNetworkPolicy", "", subject, "client"),
        ("policy.networking.k8s.io/v1alpha1", "BaselineAdminNetworkPolicy", "", subject, "server"),
        ("policy.networking.k8s.io/v1alpha2", "ClusterNetworkPolicy", "", subject, "server"),
        ("cilium.io/v2", "CiliumNetworkPolicy", "shop", cilium, "client"),
        ("cilium.io/v2", "CiliumClusterwideNetworkPolicy", "", cilium, "server"),
        ("crd.projectcalico.org/v1", "GlobalNetworkPolicy", "", calico, "client"),
        ("projectcalico.org/v3", "NetworkPolicy", "data", calico, "server"),
        ("crd.antrea.io/v1beta1", "ClusterNetworkPolicy", "", antrea, "server"),
        ("crd.antrea.io/v1beta1", "NetworkPolicy", "data", antrea, "server"),
    ] {
        let case =
            |role| written(&[ingress(""), policy(api_version, kind, namespace, &spec.replace("ROLE", role))]);

        assert_not_verified(&view(&case(role)), kind);
        assert_eq!(verdict(&case("other")), 'I', "{api_version} {kind}");
    }
}

#[test]
fn an_authorization_policy_is_a_gap_only_if_the_call_reaches_its_server() {
    let istio =
        |namespace| policy("security.istio.io/v1", "AuthorizationPolicy", namespace, "{action: DENY}");

    assert_not_verified(&view(&written(&[istio("data")])), "Istio AuthorizationPolicy data/guard");
    assert_not_verified(&view(&written(&[istio("istio-system")])), "istio-system/guard");
    assert_eq!(verdict(&written(&[istio("shop")])), '.');
    assert_eq!(verdict(&written(&[istio("data"), ingress("")])), 'I');
}

#[test]
fn the_rule_has_stable_labels_and_belongs_in_the_most_specific_policy() {
    let specific = ingress("{ports: [{port: 80}]}")
        .with(&["metadata", "name"], "server-clients")
        .with(&["spec", "podSelector", "matchLabels", "role"], "server");
    let labels = value!({"app": "true", "version": "v2", "pod-template-hash": "abc"});
    let case = written(&[ingress(""), specific]).with(&["client", "metadata", "labels"], labels);

    let (findings, _) = check(&view(&case));
    let (advice, _, rule) = &suggestions(&findings)[0];

    assert!(advice.contains("server-clients"), "{advice}");
    assert_eq!(rule["from"][0]["podSelector"], value!({"matchLabels": {"app": "true"}}));
}

#[test]
fn dns_pods_outside_the_selected_namespace_may_have_any_label() {
    let blocks_dns = |peer: &str| {
        let spec = format!("{{podSelector: {{}}, egress: [{{to: [{peer}]}}]}}");
        let policy =
            crate::objects::object("networking.k8s.io/v1", "NetworkPolicy", "egress", &[("spec", &spec)]);
        let objects = [policy, crate::objects::pod("web", &[])];
        let view = View::from_objects(objects, Time::parse("2026-03-02T12:00:00Z").unwrap());

        let results = crate::common::run(&view.with_namespace("shop"));
        results
            .iter()
            .flat_map(|result| &result.findings)
            .any(|finding| finding.code == "POLICY_BLOCKS_NAMES")
    };

    assert!(!blocks_dns("{namespaceSelector: {}, podSelector: {matchLabels: {tier: system}}}"));
    assert!(blocks_dns("{podSelector: {matchLabels: {tier: system}}}"));
}
