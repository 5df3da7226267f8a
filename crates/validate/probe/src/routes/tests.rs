use super::*;
use object::{Time, yaml};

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
