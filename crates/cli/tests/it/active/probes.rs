//! `seaworthy check --probe` and `probe --from`, as far as they work without containers.

use crate::common::cli;
use crate::support::{kubeconfig, up};
use serde_json::{Value, json};
use std::io::{Read, Write};
use std::net::TcpListener;
use testkit::{Cli, HttpReply, HttpServer};

const PASSWORD: &str = "made-up-password";

const SHOP: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: orders, namespace: default}
spec:
  selector: {matchLabels: {app: orders}}
  template:
    metadata: {labels: {app: orders}}
    spec:
      containers:
      - name: app
        image: orders:1
        env:
        - {name: CACHE_HOST, value: 'cache:7000'}
        - {name: STATSD_ADDR, value: 'cache:8125'}
        - {name: PAYMENTS_URL, value: 'https://payments.example.com/v1'}
---
apiVersion: v1
kind: Service
metadata: {name: cache, namespace: default}
spec: {ports: [{name: tcp-redis, port: 7000}, {name: statsd, port: 8125, protocol: UDP}]}
";

/// Runs the command of a probe pod for one address on this machine, and returns its result.
fn probe_from_pod(cli: &Cli, scheme: &str, port: u16) -> Value {
    let call = json!({"scheme": scheme, "host": "127.0.0.1", "port": port, "container": "app"});
    let part = json!({"calls": [call], "spec": {"containers": [{"name": "app", "prefix": "CALLER0_", "root": "mounts"}]}});

    // Two callers with the same credentials must cause only one connection.
    let ran = cli.run(["canary", "calls", &json!({"parts": [part, part]}).to_string()]);

    assert!(!ran.transcript().contains(PASSWORD), "{}", ran.transcript());
    serde_json::from_str::<Value>(ran.exits(0)).unwrap()["results"][0].take()
}

/// Starts a server that responds to one client's first Redis command with an error. `{}` stands for that command.
fn failing_redis(error: &'static str) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();

    std::thread::spawn(move || {
        let mut stream = listener.accept().unwrap().0;
        let mut command = [0; 256];
        let length = stream.read(&mut command).unwrap();
        let command = String::from_utf8_lossy(&command[..length]).replace("\r\n", " ");
        write!(stream, "-{}\r\n", error.replace("{}", &command)).unwrap();
    });
    port
}

#[test]
fn a_dry_run_lists_the_probes_and_what_they_leave_out() {
    let cli = cli();
    cli.write("shop.yaml", SHOP);
    let run = |flag: &str| cli.run(["check", "-f", "shop.yaml", flag, "--dry-run", "-o", "json"]).stdout;

    let report = run("--probe");
    assert!(
        report.contains("redis://cache:7000") && !report.contains("https://payments.example.com:443"),
        "{report}"
    );
    assert!(report.contains("needs --probe=external") && report.contains("only TCP ports"), "{report}");
    assert!(run("--probe=external").contains("https://payments.example.com:443"));

    assert!(cli.run(["check", "-f", "shop.yaml", "--probe"]).stderr.contains("needs a live cluster"));
}

#[test]
fn only_a_gateway_error_of_an_http_dependency_fails() {
    for (status, fails) in [(200, false), (302, false), (401, false), (404, false), (502, true), (504, true)]
    {
        let server =
            HttpServer::start(move |_| HttpReply::json(status, "{}").with_header("Location", "/login"));
        let port = server.url().rsplit(':').next().unwrap().parse().unwrap();
        let cli = cli().with_env("CALLER0_URL", &format!("http://app:{PASSWORD}@127.0.0.1:{port}/hook"));

        assert_eq!(probe_from_pod(&cli, "http", port)["down"], fails, "{status}");
        let requests = server.requests();
        assert_eq!(
            (requests.len(), &*requests[0].target, requests[0].header("authorization")),
            (1, "/", None)
        );
    }
}

#[test]
fn a_demand_to_log_in_fails_only_with_the_callers_password() {
    let anonymous = probe_from_pod(&cli(), "redis", failing_redis("NOAUTH Authentication required."));
    assert!(
        anonymous["down"] == false && anonymous["untested"].to_string().contains("login not tested"),
        "{anonymous}"
    );

    let full = probe_from_pod(&cli(), "redis", failing_redis("ERR max number of clients reached"));
    assert_eq!(full["findings"][0]["code"], "SERVER_CONNECTIONS");

    let port = failing_redis("WRONGPASS in {}");
    let cli = cli().with_env("CALLER0_URL", &format!("redis://:{PASSWORD}@127.0.0.1:{port}"));
    let rejected = probe_from_pod(&cli, "redis", port);
    assert_eq!(rejected["findings"][0]["code"], "SERVER_LOGIN");
    assert!(rejected.to_string().contains("AUTH"), "{rejected}");
}

#[test]
fn a_redis_database_that_is_out_of_range_fails() {
    let port = failing_redis("ERR DB index is out of range");
    let cli = cli().with_env("CALLER0_URL", &format!("redis://127.0.0.1:{port}/20"));

    assert_eq!(probe_from_pod(&cli, "redis", port)["findings"][0]["code"], "SERVER_ANSWER");
}

#[test]
fn a_pod_logs_in_with_a_mounted_password() {
    let port = failing_redis("WRONGPASS in {}");
    let cli = cli().with_env("CALLER0_CACHE_PASSWORD_FILE", "/run/secrets/cache");
    cli.write("mounts/etc/app.yaml", format!("cache:\n  host: 127.0.0.1\n  port: {port}\n"));
    cli.write("mounts/run/secrets/cache", PASSWORD);

    assert_eq!(probe_from_pod(&cli, "redis", port)["findings"][0]["code"], "SERVER_LOGIN");
}

#[test]
fn a_pod_reports_only_the_addresses_in_secrets_and_stays_in_the_cluster() {
    let cli = cli()
        .with_env("CALLER0_DATABASE_URL", &format!("postgres://app:{PASSWORD}@db.shop.invalid/orders"))
        .with_env("CALLER0_API_KEY", "abcdef:1234")
        .with_env("OTHER_URL", "http://other.invalid");
    let container = json!({"name": "app", "prefix": "CALLER0_", "search": true});
    let request = json!({"parts": [{"spec": {"containers": [container]}}]});
    let ran = cli.run(["canary", "calls", &request.to_string()]);

    let found = json!({
        "container": "app", "source": "variables", "setting": "DATABASE_URL", "portSetting": null, "expected": true,
        "scheme": "postgres", "host": "db.shop.invalid", "port": null,
    });
    let expected = json!({"parts": [{"calls": [], "found": [found]}], "results": []});
    assert_eq!(serde_json::from_str::<Value>(ran.exits(0)).unwrap(), expected);
}

#[test]
#[ignore = "slow"]
fn a_pod_without_a_result_is_never_a_pass() {
    let cli = cli();
    cli.write("shop.yaml", SHOP);
    let running = up(&cli, &["--manifests", "shop.yaml"]);

    let ran =
        cli.run(["check", "--kubeconfig=ship.yaml", "--only=node-health", "--probe", "--step-timeout=5s"]);
    assert_eq!(ran.code, Some(3), "{}", ran.transcript());
    assert!(ran.stdout.contains("cannot probe from Deployment default/orders"), "{}", ran.transcript());
    running.terminate().exits(0);
}

#[test]
fn probe_from_needs_no_patch_and_does_not_wait_for_a_sidecar() {
    let target = HttpServer::start(|_| HttpReply::json(200, "{}"));
    let cli = cli().with_env("SEAWORTHY_IMAGE", "registry.example/seaworthy:1");
    let report = cli.run(["probe", &target.url(), "--format=json"]).stdout;

    let labels = std::sync::Mutex::new(Value::Null);
    let cluster = HttpServer::start(move |request| match (request.method.as_str(), request.path()) {
        ("POST", path) if path.ends_with("/jobs") => {
            *labels.lock().unwrap() =
                serde_json::from_str::<Value>(&request.body).unwrap()["metadata"]["labels"].take();
            HttpReply::json(201, request.body.clone())
        }
        ("GET", path) if path.ends_with("/pods") => {
            let containers = json!([{"name": "proxy", "state": {"running": {}}}, {"name": "canary", "state": {"terminated": {}}}]);
            let status = json!({"phase": "Running", "containerStatuses": containers});
            let pod =
                json!({"metadata": {"name": "probe", "labels": *labels.lock().unwrap()}, "status": status});
            HttpReply::json(
                200,
                json!({"kind": "PodList", "apiVersion": "v1", "metadata": {}, "items": [pod]}).to_string(),
            )
        }
        ("GET", _) if request.parameter("container") == Some("canary") => {
            HttpReply::json(200, report.clone())
        }
        ("POST" | "DELETE", _) => HttpReply::json(200, "{}"),
        _ => HttpReply::json(403, "{}"),
    });
    cli.write("ship.yaml", kubeconfig(&cluster.url()));

    cli.run(["probe", &target.url(), "--from=shop", "--kubeconfig=ship.yaml"]).exits(0);
    assert!(cluster.requests().iter().any(|request| request.body.contains("registry.example/seaworthy:1")));
}
