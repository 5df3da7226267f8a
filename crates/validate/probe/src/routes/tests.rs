use super::*;
use object::{Time, yaml};
use report::{CheckResult, ProbeStatus};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use testkit::{HttpReply, HttpServer};

const GATEWAY: &str = "
- apiVersion: gateway.networking.k8s.io/v1
  kind: Gateway
  metadata: {name: edge, namespace: infra}
  spec:
    listeners:
    - {name: web, protocol: HTTP, port: 8000, allowedRoutes: {namespaces: {from: All}}}
    - {name: tls, protocol: HTTPS, port: 443, hostname: '*.shop.test', allowedRoutes: {namespaces: {from: All}}}
    - {name: own, protocol: HTTP, port: 81}
    - {name: db, protocol: TCP, port: 5432, allowedRoutes: {namespaces: {from: All}}}
  status: {addresses: [{value: 192.0.2.9}]}";

/// Returns one line for each probe, and then one for each route that is not verified.
fn check(objects: &str, address: RouteAddress<'_>) -> Vec<String> {
    let objects = yaml::parse(objects).expect("it is YAML");
    let view = View::from_objects(objects.items().iter().cloned(), Time::from_unix_seconds(0));
    let routes = Routes::find(&view, &view, address);

    let probes = routes.probes.iter().map(|route| {
        let services: Vec<String> = route.services.iter().map(ObjectRef::full_name).collect();
        let address = route.spec.connect_to.as_deref().unwrap_or("DNS");
        format!("{} at {address} to {}", route.spec.url, services.join(","))
    });
    let unverified = routes
        .unverified
        .iter()
        .map(|route| format!("{}: {}", if route.is_error { "error" } else { "skipped" }, route.reason));
    probes.chain(unverified).collect()
}

fn ingress(spec: &str, address: &str) -> String {
    let head = "apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: web, namespace: shop}";
    format!("[{{{head}, spec: {spec}, status: {{loadBalancer: {{ingress: [{address}]}}}}}}]")
}

fn http_route(fields: &str) -> String {
    let head =
        "apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {name: web, namespace: shop}";
    format!("{GATEWAY}\n- {{{head}, {fields}}}")
}

#[test]
fn an_ingress_is_probed_with_tls_where_a_certificate_covers_the_host() {
    let http = "http: {paths: [{path: '/api/(.*)', backend: {service: {name: api}}}]}";
    let rules = ["shop.test", "a.shop.test", "a.b.shop.test", "*.shop.test", ""]
        .map(|host| format!("{{host: '{host}', {http}}}"));
    let spec = format!("{{tls: [{{hosts: ['*.shop.test']}}], rules: [{}]}}", rules.join(", "));

    assert_eq!(
        check(&ingress(&spec, "{ip: 192.0.2.7}"), RouteAddress::Status),
        [
            "http://shop.test/api/ at 192.0.2.7 to shop/api",
            "https://a.shop.test/api/ at 192.0.2.7 to shop/api",
            "http://a.b.shop.test/api/ at 192.0.2.7 to shop/api",
            "https://any.shop.test/api/ at 192.0.2.7 to shop/api",
            "http://192.0.2.7/api/ at 192.0.2.7 to shop/api",
        ]
    );
}

#[test]
fn a_default_backend_is_probed_at_an_ipv6_address() {
    let ingress = ingress("{defaultBackend: {service: {name: web}}}", "{ip: '2001:db8::1'}");
    assert_eq!(check(&ingress, RouteAddress::Status), ["http://[2001:db8::1]/ at [2001:db8::1] to shop/web"]);
}

#[test]
fn a_route_without_an_address_uses_dns_only_on_request() {
    let ingress = ingress("{defaultBackend: {service: {name: web}}, rules: [{host: shop.test}]}", "");

    assert_eq!(check(&ingress, RouteAddress::Status), ["error: no load balancer address has been assigned"]);
    assert_eq!(check(&ingress, RouteAddress::StatusOrDns), ["http://shop.test/ at DNS to shop/web"]);
    assert_eq!(check(&ingress, RouteAddress::Given("edge:81")), ["http://shop.test/ at edge:81 to shop/web"]);
}

#[test]
fn an_http_route_is_probed_at_each_listener_that_serves_its_hosts() {
    let backends = "[{name: v1}, {name: v2, namespace: next}, {name: v0, weight: 0}]";
    let route = http_route(&format!(
        "spec: {{parentRefs: [{{name: edge, namespace: infra}}], hostnames: [a.b.shop.test, other.test], \
         rules: [{{backendRefs: {backends}}}]}}"
    ));

    assert_eq!(
        check(&route, RouteAddress::Status),
        [
            "http://a.b.shop.test:8000/ at 192.0.2.9 to next/v2,shop/v1",
            "http://other.test:8000/ at 192.0.2.9 to next/v2,shop/v1",
            "https://a.b.shop.test/ at 192.0.2.9 to next/v2,shop/v1",
        ]
    );
}

#[test]
fn a_listener_is_probed_at_the_port_that_the_gateways_service_publishes() {
    let route = http_route(
        "spec: {parentRefs: [{name: edge, namespace: infra, sectionName: web}], rules: [{backendRefs: [{name: web}]}]}",
    );

    for (port, url) in [(80, "http://192.0.2.9/"), (8000, "http://192.0.2.9:8000/")] {
        let spec = format!("{{clusterIP: 192.0.2.9, ports: [{{port: {port}}}]}}");
        let service = format!(
            "{{apiVersion: v1, kind: Service, metadata: {{name: edge, namespace: infra}}, spec: {spec}}}"
        );
        let found = check(&format!("{route}\n- {service}"), RouteAddress::Status);
        assert_eq!(found, [format!("{url} at 192.0.2.9 to shop/web")]);
    }
}

#[test]
fn routes_that_cannot_be_probed_have_a_reason() {
    let edge = "name: edge, namespace: infra, sectionName";
    let parents = format!(
        "[{{{edge}: tls}}, {{{edge}: own}}, {{{edge}: web}}, {{name: gone}}, {{kind: Service, name: web}}]"
    );
    let matches =
        "[{path: {value: /a}}, {path: {value: /b}, method: POST}, {headers: [{name: version, value: two}]}]";
    let refused = "{type: Accepted, status: 'False', reason: NotAllowedByListeners}";
    let route = http_route(&format!(
        "spec: {{parentRefs: {parents}, rules: [{{matches: {matches}, backendRefs: [{{name: web}}]}}]}}, \
         status: {{parents: [{{parentRef: {{{edge}: web}}, conditions: [{refused}]}}]}}"
    ));

    assert_eq!(
        check(&route, RouteAddress::Status),
        [
            "https://any.shop.test/a at 192.0.2.9 to shop/web",
            "error: Gateway infra/edge has no HTTP or HTTPS listener for it",
            "error: Gateway infra/edge has not accepted it (NotAllowedByListeners)",
            "error: Gateway shop/gone is not among the objects that were read",
            "skipped: its parent is a Service, not a Gateway",
            "skipped: the match for /b needs the method POST",
            "skipped: the match for / needs the header version",
        ]
    );
}

/// Returns a view with one route at an address, the Service 10.96.0.7 and the pod 10.244.1.5.
fn view_with_route(address: &str) -> View {
    let route = ingress(
        "{rules: [{host: shop.test, http: {paths: [{path: /, backend: {service: {name: web}}}]}}]}",
        address,
    );
    let others = "
- {apiVersion: v1, kind: Service, metadata: {name: web, namespace: shop}, spec: {clusterIP: 10.96.0.7}}
- {apiVersion: v1, kind: Pod, metadata: {name: web, namespace: shop}, status: {podIPs: [{ip: 10.244.1.5}]}}";

    let objects = [route.as_str(), others].map(|text| yaml::parse(text).unwrap().items().to_vec());
    View::from_objects(objects.concat(), Time::from_unix_seconds(0))
}

#[test]
fn an_address_inside_the_cluster_is_left_out() {
    for (address, is_partial, probes) in [
        ("{ip: 10.96.0.7}", false, 0),
        ("{ip: 10.244.1.5}", false, 0),
        ("{hostname: edge.infra.svc.cluster.local}", false, 0),
        ("{ip: 10.100.3.4}", true, 0),
        ("{ip: 10.100.3.4}", false, 1),
        ("{ip: 192.0.2.9}", true, 1),
        ("{hostname: edge.example.com}", false, 1),
    ] {
        let view = view_with_route(address);
        let view = if is_partial { view.with_namespace("shop") } else { view };

        let mut routes = Routes::find(&view, &view, RouteAddress::Status);
        routes.leave_out_internal(&view);
        assert_eq!((routes.probes.len(), routes.unverified.len()), (probes, 1 - probes), "{address}");
    }
}

#[tokio::test]
async fn a_route_is_requested_again_and_stays_failed_until_it_recovers() {
    let runs: [(&'static [u16], ProbeStatus); 7] = [
        (&[404], ProbeStatus::NotTested),
        (&[502, 200], ProbeStatus::Passed),
        (&[404], ProbeStatus::Failed),
        (&[502], ProbeStatus::Failed),
        // The Ingress has no address in this run.
        (&[], ProbeStatus::NotTested),
        (&[404], ProbeStatus::Failed),
        (&[200], ProbeStatus::Passed),
    ];
    let view = view_with_route("");
    let mut earlier = Vec::new();

    for (responses, expected) in runs {
        let count = AtomicUsize::new(0);
        let server = HttpServer::start(move |_| {
            HttpReply::json(responses[count.fetch_add(1, Ordering::Relaxed) % responses.len()], "{}")
        });
        let url = server.url();
        let address = if responses.is_empty() {
            RouteAddress::Status
        } else {
            RouteAddress::Given(url.trim_start_matches("http://"))
        };

        let mut check = CheckResult::new("", "", "");
        let routes = Routes::find(&view, &view, address);
        routes
            .probe(Duration::from_secs(30), Duration::ZERO, &earlier, view.now(), &mut check)
            .await
            .unwrap();

        assert_eq!(check.probes[0].status, expected, "{responses:?}");
        assert_eq!(check.findings.len(), usize::from(expected == ProbeStatus::Failed));
        earlier = check.probes;
    }
}
