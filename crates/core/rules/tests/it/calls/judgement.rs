//! Calls that cannot work, each with a healthy counterpart. The Deployment shop/orders calls the Service shop/web.

use object::Value;

use super::{caller, deployment, in_namespace, service};
use crate::objects::{node, object, pod, with};
use crate::shop::{Shop, owner};

fn calling(address: &str) -> Shop {
    Shop::new().and(caller("orders", address))
}

fn caller_pod(changes: &[(&str, &str)]) -> Value {
    let defaults = [
        ("metadata.labels", "{app: orders}"),
        ("metadata.ownerReferences", &*owner("Deployment", "orders")),
        ("status.podIP", "10.8.0.2"),
        (
            "status.conditions",
            "[{type: Ready, status: 'True'}, {type: PodScheduled, status: 'True', lastTransitionTime: @01:00}]",
        ),
        ("status.containerStatuses", "[{name: app, ready: true, state: {running: {startedAt: @01:00}}}]"),
    ];
    with(&pod("orders-a", &defaults), changes)
}

fn policy(spec: &str) -> Value {
    object("networking.k8s.io/v1", "NetworkPolicy", "web-clients", &[("spec", spec)])
}

#[test]
fn a_policy_that_closes_an_exposed_port() {
    let allowing = |rule: &str| Shop::new().and(policy(&format!("{{podSelector: {{}}, ingress: [{rule}]}}")));
    let exposed = |rule: &str| allowing(rule).set("Service", &[("spec.type", "NodePort")]);
    let backend = "{service: {name: web, port: {number: 80}}}";
    let ingress = object("networking.k8s.io/v1", "Ingress", "web", &[("spec.defaultBackend", backend)]);

    allowing("{ports: [{port: 80}]}").and(ingress).says("blocks the traffic from Ingress shop/web");
    assert_eq!(exposed("{ports: [{port: 80}]}").codes(), ["warn ROUTE_BLOCKED"]);
    assert_eq!(exposed("").codes(), ["warn ROUTE_BLOCKED"]);
    assert!(exposed("{from: [{podSelector: {}}]}").gaps().contains("may allow only some clients"));

    let ports = "[{port: 80, targetPort: 8080}, {name: metrics, port: 9090}]";
    let with_metrics = exposed("{ports: [{port: 8080}]}").set("Service", &[("spec.ports", ports)]);
    assert!(with_metrics.findings().iter().all(|finding| finding.code != "ROUTE_BLOCKED"));
    assert!(with_metrics.gaps().contains("may be intended"));

    allowing("").is_quiet();
    exposed("{ports: [{port: 8080}]}").is_quiet();
    assert!(!exposed("{ports: [{port: 8080}]}").gaps().contains("NetworkPolicy"));
}

#[test]
fn a_port_that_the_service_does_not_have() {
    assert_eq!(calling("web:8080").codes(), ["warn CALL_PORT_MISSING"]);
    calling("https://web")
        .says("calls port 443 of Service shop/web, which has only port 80")
        .says("variable SERVER_URL");

    calling("http://web").is_quiet();
    calling("web").is_quiet();
    calling("web:8080").set("Service", &[("spec.clusterIP", "None")]).is_quiet();
}

#[test]
fn a_missing_service_needs_a_sign_that_it_is_meant_to_exist() {
    let in_cluster = |address| Shop::new().and(with(&caller("orders", address), &[("metadata.uid", "u1")]));

    calling("seats:80")
        .and(deployment("seats", "image: seats"))
        .says("Deployment shop/seats exists, but no Service has its name");
    calling("catalgo:80")
        .and(with(&service("catalog", 80), &[("spec.selector", "{}")]))
        .says("has a Service \"catalog\"");
    calling("cache:6379")
        .and(with(&in_namespace(&service("cache", 6379), "data"), &[("spec.selector", "{}")]))
        .says("cache.data");
    assert_eq!(in_cluster("postgres://ledger").codes(), ["warn CALL_SERVICE_MISSING"]);
    assert_eq!(in_cluster("http://seats.shop.svc").codes(), ["warn CALL_SERVICE_MISSING"]);

    for shop in [
        calling("http://seats.shop.svc"),
        in_cluster("assistant:80"),
        in_cluster("http://jaeger.tracing.svc"),
    ] {
        shop.is_quiet();
        assert!(shop.gaps().contains("the address may be unused"), "{}", shop.gaps());
    }
}

#[test]
fn a_service_without_endpoints_is_reported_once_for_all_callers() {
    let idle = || {
        let scaled = [("spec.replicas", "0"), ("status", "{}")];
        calling("http://web").set("Deployment", &scaled).without("Pod").endpoints(&[])
    };

    idle().says("has no endpoints because Deployment shop/web is scaled to zero");
    assert_eq!(
        idle().and(caller("cart", "web:80")).codes(),
        ["warn CALL_NO_ENDPOINTS", "<warn CALL_NO_ENDPOINTS"]
    );
    assert_eq!(calling("http://web").crashing("@11:00", "exitCode: 1").codes(), ["fail POD_CRASH_LOOP"]);

    idle().set("Service", &[("metadata.creationTimestamp", "@11:59")]).is_quiet();
}

#[test]
fn a_local_traffic_policy_without_an_endpoint_on_the_node() {
    let on_node = |name| {
        let shop = calling("http://web")
            .and(with(&node(), &[("metadata.name", "n2")]))
            .and(caller_pod(&[("spec.nodeName", name)]));
        shop.set("Service", &[("spec.internalTrafficPolicy", "Local")])
    };

    on_node("n2").says("internalTrafficPolicy Local and no ready endpoint on node n2");
    on_node("n1").is_quiet();
    on_node("n2").set("Service", &[("spec.internalTrafficPolicy", "Cluster")]).is_quiet();
}

#[test]
fn policies_apply_to_the_target_port() {
    let allowing = |port| {
        calling("http://web")
            .and(policy(&format!("{{podSelector: {{}}, ingress: [{{ports: [{{port: {port}}}]}}]}}")))
    };

    allowing(80).says("NetworkPolicy shop/web-clients blocks its calls to Service shop/web on port 8080");
    allowing(8080).is_quiet();
}

#[test]
fn a_blocked_address_in_shared_configuration_may_be_unused() {
    let imports = |name| deployment(name, "envFrom: [{configMapRef: {name: settings}}]");
    let allowing = |name: &str| {
        let spec = format!(
            "{{podSelector: {{}}, ingress: [{{from: [{{podSelector: {{matchLabels: {{app: {name}}}}}}}]}}]}}"
        );
        let settings = object("v1", "ConfigMap", "settings", &[("data", "{WEB_URL: 'http://web'}")]);
        Shop::new().and(settings).and(imports("orders")).and(imports("cart")).and(policy(&spec))
    };

    assert_eq!(allowing("other").codes(), ["warn CALL_BLOCKED", "warn CALL_BLOCKED"]);
    allowing("cart").is_quiet();
    assert!(allowing("cart").gaps().contains("shared configuration"));
}

#[test]
fn a_release_with_and_without_namespaces_is_not_judged_as_two() {
    let release = |object: &Value, namespace, name: &str| {
        let mut object = in_namespace(object, namespace);
        object.set(&["metadata", "labels", "app.kubernetes.io/instance"], name);
        object
    };
    let called_by = |name| {
        let shop = Shop::new();
        let service = release(shop.get("Service"), "shop", "store");
        let shop = shop
            .without("Service")
            .and(service)
            .and(policy("{podSelector: {}, ingress: [{from: [{podSelector: {}}]}]}"));
        shop.and(release(&caller("orders", "http://web.shop"), "default", name))
    };

    called_by("store").is_quiet();
    assert_eq!(called_by("other").codes(), ["warn CALL_BLOCKED"]);
}

#[test]
fn evidence_of_use_makes_a_broken_call_a_failure() {
    let logging = |line| calling("http://web:81").and(caller_pod(&[])).log("orders-a", false, line);
    let declared = with(
        &deployment("orders", "image: orders"),
        &[("metadata.annotations", "{seaworthy.dev/calls: 'seats:80'}")],
    );

    assert_eq!(logging("dial tcp 10.96.0.7:81: i/o timeout").codes(), ["fail CALL_PORT_MISSING"]);
    assert_eq!(Shop::new().and(declared).codes(), ["fail CALL_SERVICE_MISSING"]);

    assert_eq!(logging("dial tcp 10.96.0.70:81: i/o timeout").codes(), ["warn CALL_PORT_MISSING"]);
}

#[test]
fn a_service_in_the_wrong_namespace_is_not_the_callers_own() {
    for address in ["http://web.staging.svc.cluster.local", "http://web.staging"] {
        let in_cluster = with(&caller("orders", address), &[("metadata.uid", "u1")]);

        Shop::new().and(in_cluster).says("calls Service staging/web, which does not exist").says("web.shop");
        calling(address).is_quiet();
        assert_ne!(calling(address).gaps(), "", "other manifests may create it");
    }

    assert_eq!(calling("https://web.com").gaps(), "");
}

#[test]
fn manifests_show_whether_a_service_will_have_endpoints() {
    let manifests = |address| {
        calling(address).without("EndpointSlice").without("Pod").set("Deployment", &[("status", "{}")])
    };
    let with_service = |field, value| manifests("http://web").set("Service", &[(field, value)]);

    with_service("spec.ports", "[{port: 80, targetPort: http}]")
        .says("targetPort \"http\" is no container port");
    assert!(manifests("http://operated").and(service("operated", 80)).gaps().contains("selects no workload"));

    manifests("http://web").is_quiet();
}

#[test]
fn lookups_are_judged_against_the_dns_pods_of_the_cluster() {
    let labels = ("metadata.labels", "{k8s-app: kube-dns, tier: system}");
    let dns = crate::objects::pod("coredns", &[("metadata.namespace", "kube-system"), labels]);
    let allowing = |tier: &str| {
        let peer = format!("{{namespaceSelector: {{}}, podSelector: {{matchLabels: {{tier: {tier}}}}}}}");
        let rules = format!("egress: [{{to: [{{podSelector: {{}}}}, {peer}]}}], policyTypes: [Egress]");
        let spec = format!("{{podSelector: {{matchLabels: {{app: orders}}}}, {rules}}}");
        calling("http://web").and(policy(&spec)).and(dns.clone())
    };

    allowing("data").says("blocks its DNS lookups");
    allowing("system").omits("DNS");
}

#[test]
fn an_egress_policy_in_manifests_must_allow_dns() {
    let with_rule = |rule: &str| {
        let spec = format!(
            "{{podSelector: {{matchLabels: {{app: orders}}}}, egress: [{{to: [{{podSelector: {{}}}}]}}, {rule}], policyTypes: [Egress]}}"
        );
        calling("http://web").and(policy(&spec))
    };

    with_rule("{ports: [{port: 443}]}").says("NetworkPolicy shop/web-clients blocks its DNS lookups");

    with_rule("{ports: [{port: 53, protocol: UDP}], to: [{namespaceSelector: {}, podSelector: {matchLabels: {a: b}}}]}").is_quiet();
    with_rule("{to: [{namespaceSelector: {}, podSelector: {matchLabels: {k8s-app: kube-dns}}}]}").is_quiet();
}

#[test]
fn a_host_without_a_port_is_not_verified_if_the_service_lacks_the_usual_one() {
    let shop = Shop::new().and(deployment("orders", "env: [{name: REDIS_HOST, value: web}]"));

    assert!(shop.gaps().contains("lacks the usual port 6379"), "{}", shop.gaps());
}
