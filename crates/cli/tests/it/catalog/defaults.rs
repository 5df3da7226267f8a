//! Catalog entries with the defaults of their parameters, which the fixtures often override.

use super::seaworthy;
use object::Value;
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};
use testkit::{Cli, HttpReply, HttpServer, RunningProcess};
use workflow::catalog::{ENTRIES, required_roles};

/// Starts a cluster with the Secret `x-app`, and an HTTPRoute whose Gateway is `server`.
fn start_cluster<'a>(cli: &'a Cli, server: &HttpServer) -> RunningProcess<'a> {
    let address = server.url().replace("http://", "");
    let (ip, port) = address.split_once(':').expect("the URL has a port");

    // Without the status subresource, a Gateway keeps the status with which it is created.
    let crd = |kind: &str, plural: &str| {
        format!(
            "---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {{name: {plural}.gateway.networking.k8s.io, annotations: {{api-approved.kubernetes.io: unapproved}}}}
spec:
  group: gateway.networking.k8s.io
  names: {{kind: {kind}, plural: {plural}}}
  scope: Namespaced
  versions:
  - name: v1
    served: true
    storage: true
    schema: {{openAPIV3Schema: {{type: object, x-kubernetes-preserve-unknown-fields: true}}}}
"
        )
    };
    let objects = format!(
        "{}{}---
apiVersion: v1
kind: Secret
metadata: {{name: x-app, namespace: default}}
stringData: {{password: correct-horse, uri: 'postgres://{address}'}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {{name: edge, namespace: kube-system}}
spec: {{listeners: [{{name: web, protocol: HTTP, port: {port}, allowedRoutes: {{namespaces: {{from: All}}}}}}]}}
status: {{addresses: [{{value: {ip}}}]}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {{name: shop, namespace: default}}
spec: {{parentRefs: [{{name: edge, namespace: kube-system}}], rules: [{{backendRefs: [{{name: web}}]}}]}}",
        crd("Gateway", "gateways"),
        crd("HTTPRoute", "httproutes"),
    );
    cli.write("objects.yaml", objects);

    let mut cluster = cli.spawn(["up", "-f", "objects.yaml", "--listen=127.0.0.1:0", "--kubeconfig=config"]);
    cluster.wait_for_file("config");
    cluster
}

#[test]
#[ignore = "slow"]
fn every_command_of_every_entry_is_valid_with_the_defaults() {
    let server = HttpServer::start(|_| HttpReply::json(200, ""));
    let cli = seaworthy();
    let _cluster = start_cluster(&cli, &server);

    for entry in ENTRIES {
        let library = entry.library();
        let workflow = &library.workflows[0];
        let sample = |name: &str| match name {
            "address" => server.url().replace("http://", ""),
            "endpoint" | "prometheus" | "alertmanager" | "inbox" => server.url(),
            "secret" => "x-app".to_owned(),
            _ => "x".to_owned(),
        };

        // By default, a condition skips the only step that uses `inbox`.
        let parameters = workflow.value["spec"]["config"].entries();
        let required =
            parameters.filter(|(name, field)| field["default"].is_null() || name.as_str() == "inbox");
        let required: Vec<(String, Value)> =
            required.map(|(name, _)| (name.as_str().to_owned(), sample(name.as_str()).into())).collect();

        let validate = |argv: &[String]| {
            let words = argv[1..].iter().map(String::as_str);
            if argv[1] == "probe" {
                // `--from` builds every target, and then stops at the missing namespace, so no server is contacted.
                let words = words.filter(|word| !word.starts_with("--wait"));
                let ran = cli.run(words.chain(["--from=absent", "--kubeconfig=config"]));
                assert!(ran.code == Some(3) && ran.stderr.contains("absent"), "{}", ran.transcript());
            } else {
                // `--rbac` parses the flags and the files of steps.
                cli.run(words.chain(["--rbac"])).exits(0);
            }
            Ok(Vec::new())
        };
        required_roles(&library, workflow, &required, &validate)
            .unwrap_or_else(|error| panic!("{}: {error}", entry.name));
    }

    assert!(server.requests().is_empty());
}

#[test]
#[ignore = "needs mount namespaces"]
fn ingress_health_uses_the_address_in_the_status_and_fails_on_a_502() {
    if !crate::workflow::can_run_steps() {
        return;
    }

    let status = Arc::new(AtomicU16::new(200));
    let current = status.clone();
    let server = HttpServer::start(move |_| HttpReply::json(current.load(Ordering::Relaxed), ""));
    let cli = seaworthy();
    let _cluster = start_cluster(&cli, &server);
    let run = || cli.run(["catalog", "run", "ingress-health", "--kubeconfig=config"]);

    run().exits(0);
    // The Gateway is found although it is in another namespace.
    cli.run(["probe", "--ingresses", "-n", "default", "--kubeconfig=config"]).exits(0);

    status.store(502, Ordering::Relaxed);
    let ran = run();
    assert!(ran.exits(1).contains("HTTPRoute default/shop"), "{}", ran.transcript());
}
