//! `seaworthy probe --ingresses`, against a server that stands in for the ingress controller.

use serde_json::Value;
use std::net::TcpListener;
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};
use testkit::{Cli, HttpReply, HttpServer};

/// Returns an Ingress with one route. `path` has the fields `path` and `pathType`.
fn ingress(name: &str, path: &str, service: &str) -> String {
    format!(
        "---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {{name: {name}, namespace: shop}}
spec: {{rules: [{{host: shop.test, http: {{paths: [{{{path}, backend: {{service: {{name: {service}}}}}}}]}}}}]}}
"
    )
}

/// Returns a Gateway with a listener at the port of `url`, and an HTTPRoute to the Service `cart`.
fn http_route(url: &str, matches: &str) -> String {
    let port = url.rsplit(':').next().expect("the URL has a port");
    format!(
        "---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {{name: edge, namespace: shop}}
spec: {{listeners: [{{name: web, protocol: HTTP, port: {port}}}]}}
status: {{addresses: [{{value: 127.0.0.1}}]}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {{name: cart, namespace: shop}}
spec: {{parentRefs: [{{name: edge}}], hostnames: [cart.test], rules: [{{matches: {matches}, backendRefs: [{{name: cart}}]}}]}}
"
    )
}

/// Starts a server that returns the status that the path names, such as `/502`.
fn controller() -> HttpServer {
    HttpServer::start(|request| HttpReply::json(request.path()[1..4].parse().expect("it is a status"), ""))
}

fn cli() -> Cli {
    Cli::new(testkit::binary("seaworthy"))
}

fn connect_to(server: &HttpServer) -> String {
    server.url().replace("http://", "--connect-to=")
}

/// Probes the routes of `objects`, and returns the findings.
#[track_caller]
fn check(cli: &Cli, objects: &str, flags: &[&str], exit_code: i32) -> Vec<Value> {
    cli.write("routes.yaml", objects);
    let ran = cli.run([&["probe", "--ingresses", "-f", "routes.yaml", "--format=json"], flags].concat());

    let report: Value = serde_json::from_str(ran.exits(exit_code)).expect("it is JSON");
    let checks = report["chapters"][0]["checks"].as_array().into_iter().flatten();
    checks.flat_map(|check| check["findings"].as_array().into_iter().flatten()).cloned().collect()
}

#[test]
fn a_gateway_error_fails_without_an_earlier_run_but_a_404_at_a_prefix_does_not() {
    let server = controller();
    let address = connect_to(&server);

    for (path, alone, with_new_memory) in [
        ("path: /200", 0, 0),
        ("path: /401", 0, 0),
        ("path: /405, pathType: Exact", 0, 0),
        ("path: /404, pathType: Prefix", 0, 0),
        ("path: /404, pathType: Exact", 1, 0),
        ("path: /500", 1, 0),
        ("path: /502", 1, 1),
        ("path: /503", 1, 1),
        ("path: /504", 1, 1),
    ] {
        let objects = ingress("web", path, "web");
        assert_eq!(check(&cli(), &objects, &[&address], alone).is_empty(), alone == 0, "{path}");
        check(&cli(), &objects, &[&address, "--remember=routes.txt"], with_new_memory);
    }
}

#[test]
fn a_404_fails_if_the_route_has_worked_before() {
    let status = Arc::new(AtomicU16::new(0));
    let current = status.clone();
    let server = HttpServer::start(move |_| HttpReply::json(current.load(Ordering::Relaxed), ""));
    let cli = cli();

    for (next, exit_code) in [(404, 0), (404, 0), (200, 0), (401, 0), (404, 1)] {
        status.store(next, Ordering::Relaxed);
        check(
            &cli,
            &ingress("web", "path: /", "web"),
            &[&connect_to(&server), "--remember=routes.txt"],
            exit_code,
        );
    }
}

#[test]
fn routes_to_one_dead_service_are_one_entry_that_names_route_and_service() {
    let server = controller();
    let objects = ingress("a", "path: /502", "cart")
        + &ingress("b", "path: /503", "search")
        + &ingress("c", "path: /200", "web")
        + &http_route(&server.url(), "[{path: {value: /504}}]");

    let findings = check(&cli(), &objects, &[&connect_to(&server)], 1);
    let [first, other, same] = &findings[..] else { panic!("{findings:#?}") };

    assert_eq!(first["subject"], "Server http://shop.test/502", "baselines and waivers depend on it");
    assert_eq!([&first["object"]["kind"], &same["object"]["kind"]], ["Ingress", "HTTPRoute"]);
    assert_eq!(first["affected"][1]["name"], "cart");
    assert!(first["title"].as_str().is_some_and(|title| title.contains("Service shop/cart")), "{first}");
    assert_eq!([&other["caused_by"], &same["caused_by"]], [&Value::Null, &first["identity"]]);
}

#[test]
fn a_controller_that_is_unreachable_or_hangs_is_one_entry() {
    let objects = ingress("a", "path: /a", "cart") + &ingress("b", "path: /b", "search");
    let listener = TcpListener::bind("127.0.0.1:0").expect("loopback has a free port");
    let address = format!("--connect-to={}", listener.local_addr().expect("it is bound"));
    let probe = || check(&cli(), &objects, &[&address, "--timeout=300ms", "--remember=routes.txt"], 1);

    let hangs = probe();
    drop(listener);
    for findings in [hangs, probe()] {
        assert_eq!(findings[1]["caused_by"], findings[0]["identity"], "{findings:#?}");
        assert!(findings[0]["title"].as_str().is_some_and(|title| title.contains("ingress controller")));
    }
}

#[test]
fn a_redirect_of_a_route_to_another_host_is_not_followed() {
    let login = controller();
    let location = format!("{}/503", login.url());
    let server = HttpServer::start(move |_| HttpReply::json(302, "").with_header("Location", &location));

    check(&cli(), &ingress("web", "path: /", "web"), &[&connect_to(&server)], 0);
    assert!(login.requests().is_empty());
}

#[test]
fn a_route_that_cannot_be_probed_is_reported_as_not_verified() {
    let server = controller();
    let cli = cli();
    let get = http_route(&server.url(), "[{path: {value: /200}}]");
    let probe = |objects: &str| {
        cli.write("routes.yaml", objects);
        cli.run(["probe", "--ingresses", "-f", "routes.yaml", "--connect-to="])
    };

    assert!(!probe(&get).exits(0).contains("not verified"));
    assert!(
        probe(&get.replace("[{name: edge}]", "[{name: edge}, {name: gone}]")).exits(3).contains("shop/gone")
    );
    probe(&get.replace("[{name: edge}]", "[{name: gone}]")).exits(3);

    let mixed = probe(&http_route(&server.url(), "[{path: {value: /200}}, {method: POST}]"));
    assert!(
        mixed.exits(0).contains("1 route not verified") && mixed.stdout.contains("POST"),
        "{}",
        mixed.stdout
    );
    probe(&http_route(&server.url(), "[{method: POST}]")).exits(3);
}
