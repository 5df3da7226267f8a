//! `seaworthy probe` against fake servers. The tests with real servers are in `external/probe.rs`.

mod routes;

use crate::common::probe::ProbeLog;
use std::net::TcpListener;
use std::path::Path;
use testkit::{Cli, HttpReply, HttpServer, TestDir};

#[test]
fn openapi_probe_compares_an_api_with_its_document_and_contract() {
    const DOCUMENT: &str = r#"{"openapi": "3.0.0", "info": {"title": "shop", "version": "1"}, "paths": {"/orders": {"get": {
        "responses": {"200": {"content": {"application/json": {"schema": {"type": "array", "items": {
            "type": "object", "required": ["id"], "properties": {"id": {"type": "integer"}}}}}}}}}},
        "/orders/{id}": {"get": {"parameters": [{"name": "id", "in": "path", "required": true, "schema": {"type": "integer"}}],
            "responses": {"200": {}}}}}}"#;
    let server = HttpServer::start(|request| match request.path() {
        "/openapi.json" => HttpReply::json(200, DOCUMENT),
        "/changed.json" => {
            HttpReply::json(200, DOCUMENT.replace("integer", "string").replace("/orders/", "/order/"))
        }
        "/orders" => HttpReply::json(200, r#"[{"id": 7}, {"id": 8}]"#),
        _ => HttpReply::json(404, "{}"),
    });
    let mut log = ProbeLog::new();
    log.cli.write("contract.json", DOCUMENT);
    let shop = |name: &str| format!("openapi:{}/{name}", server.url());
    log.record(
        "it keeps to its document and to the contract",
        &[&shop("openapi.json"), "--contract", "contract.json"],
    );
    log.record("it changed", &[&shop("changed.json"), "--contract", "contract.json"]);
    log.record("no document", &[&shop("orders")]);
    log.assert_matches("openapi");
    let requests = server.requests();
    assert!(requests.iter().all(|request| !request.path().contains('{')), "nobody knows an order's number");
}

#[test]
#[ignore = "slow"]
fn every_protocol_is_probed_on_a_port_that_accepts_but_never_responds() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("loopback has a free port");
    let port = listener.local_addr().expect("it is bound").port();
    let mut log = ProbeLog::new();
    for scheme in [
        "postgres",
        "mysql",
        "redis",
        "kafka",
        "amqp",
        "nats",
        "http",
        "https",
        "grpc",
        "tls",
        "rediss",
        "openapi:http",
        "tcp",
    ] {
        log.record(scheme, &[&format!("{scheme}://127.0.0.1:{port}"), "--timeout", "300ms"]);
    }
    log.record("s3", &[&format!("s3://127.0.0.1:{port}/bucket"), "--timeout", "300ms"]);
    log.assert_matches("silent");
    drop(listener);
}

#[test]
fn invalid_arguments_are_rejected_before_probing() {
    let usage_error = |cli: &Cli, words: &[&str]| {
        let ran = cli.run([&["probe"], words].concat());
        assert_eq!(ran.code, Some(2), "{}", ran.transcript());
        assert!(!ran.transcript().contains("horse"), "{}", ran.transcript());
        ran.stderr
    };
    let cli = Cli::new(testkit::binary("seaworthy"));
    let check = |words: &[&str], expected: &str| {
        let stderr = usage_error(&cli, words);
        assert!(stderr.contains(expected), "{words:?}: {stderr}");
    };
    check(&[], "no server to probe");
    check(&["postgras://db"], "did you mean \"postgres\"?");
    check(&["postgres://app:wrong-horse@db"], "postgres://app@db: the URL contains a password");
    check(&["redis://cache", "--password", "wrong-horse"], "secret:NAMESPACE/NAME/KEY");
    check(&["redis://cache", "--password", "env:NOWHERE"], "environment variable NOWHERE is not set");
    check(&["tcp://db"], "db needs a port, as in tcp://db:PORT");
    check(&["http://a", "--contract", "x"], "x could not be read");
    cli.write(
        "probes.yaml",
        "apiVersion: seaworthy.dev/v1alpha1\nkind: Probes\nprobes:\n- url: tcp://db:1\n  pasword: x\n",
    );
    check(
        &["--targets-from", "probes.yaml"],
        "probes.yaml:5:3: unknown field \"pasword\" in probes; did you mean \"password\"?",
    );
    check(&["http://a", "--load", "0"], "requests per second");
    check(&["http://a", "--against", "http://b"], "--load");
}

#[test]
fn service_annotations_define_probes() {
    let server = HttpServer::start(|_| HttpReply::json(200, "{\"ready\": true}"));
    let port = server.url().rsplit(':').next().expect("a port").to_owned();
    let cli = Cli::new(testkit::binary("seaworthy"));
    let service = format!(
        "apiVersion: v1\nkind: ServiceList\nitems:\n- metadata: {{name: web, namespace: shop, annotations: {{\
         probe.seaworthy.dev/url: 'http:///health', probe.seaworthy.dev/query: /ready, probe.seaworthy.dev/expect: 'true'}}}}\n  \
         spec: {{ports: [{{port: {port}}}]}}\n- metadata: {{name: other, namespace: shop}}\n"
    );
    cli.write("services.yaml", service);
    let ran = cli.run(["probe", "--services", "-f", "services.yaml", "--connect-to", "127.0.0.1"]);
    assert_eq!(ran.code, Some(0), "{}", ran.transcript());
    assert!(ran.stdout.contains(&format!("http://web.shop.svc:{port}/health")), "{}", ran.stdout);
    assert_eq!(ran.stdout.lines().last(), Some("No failures on 1 server"));
    assert_eq!(server.requests()[0].header("host"), Some(format!("web.shop.svc:{port}").as_str()));
}

#[test]
fn the_list_of_protocols_includes_gpu() {
    let ran = Cli::new(testkit::binary("seaworthy")).run(["probe", "--list"]);
    assert!(ran.exits(0).contains("\ngpu\n") && ran.stdout.contains("URL option devices"), "{}", ran.stdout);
}

#[test]
#[ignore = "slow"]
fn a_load_is_compared_with_an_earlier_one() {
    let server = HttpServer::start(|_| HttpReply::json(200, "{}"));
    let cli = Cli::new(testkit::binary("seaworthy"));
    let url = server.url();
    let load = ["probe", &url, "--load", "300", "--for", "3s"];
    let ran = cli.run([&load[..], &["-o", "now.json"]].concat());
    assert_eq!(ran.code, Some(0), "{}", ran.transcript());
    let mut report: serde_json::Value = serde_json::from_str(&cli.read("now.json")).expect("JSON");
    assert!(server.requests().len() > 800, "{} requests came", server.requests().len());
    // Make the earlier run a hundred times faster.
    for series in report["chapters"][1]["charts"][0]["series"].as_array_mut().expect("a chart") {
        for point in series["points"].as_array_mut().expect("points") {
            point[1] = (point[1].as_f64().expect("a time") / 100.0).into();
        }
    }
    cli.write("before.json", report.to_string());
    let ran = cli.run([&load[..], &["--against", "before.json"]].concat());
    assert_eq!(ran.code, Some(1), "{}", ran.transcript());
    assert!(ran.stdout.contains("SERVER_SLOWER"), "{}", ran.stdout);
    let ran = cli.run(["probe", &url, "--load", "200", "--for", "1s", "--against", "before.json"]);
    assert!(ran.stdout.contains("cannot compare load tests"), "{}", ran.transcript());
}

#[test]
#[ignore = "needs Linux and a C compiler"]
fn gpu_probe_reports_missing_and_faulty_devices() {
    let mut log = ProbeLog::new();
    let directory = TestDir::new();
    let source = Path::new(testkit::crate_directory()).join("tests/fixtures/cuda.c");
    let library = directory.path().join("libcuda.so.1");
    let mut build = std::process::Command::new("cc");
    build.args(["-O2", "-shared", "-fPIC", "-o"]).arg(&library).arg(source).arg("-lm");
    assert!(build.status().expect("Rust itself needs a C compiler").success());
    log.record("no driver", &["gpu"]);
    log.record("no driver, but devices are required", &["gpu?devices=8"]);
    log.cli = log.cli.with_env("LD_LIBRARY_PATH", &directory.path().display().to_string());
    log.record("no device", &["gpu"]);
    log.record("no device, and none is required", &["gpu?devices=0"]);
    log.cli = log.cli.with_env("DEVICES", "3");
    log.record("healthy", &["gpu"]);
    log.record("one is missing", &["gpu?devices=4"]);
    for fault in ["wrong:1", "hangs:0", "gone:2", "slow:1", "driver-hangs:0"] {
        log.cli = log.cli.with_env("SICK", fault);
        log.record(fault, &["gpu", "--timeout", "3s"]);
    }
    log.assert_matches("gpu");
}
