//! A credential plugin's token is revoked while several lists are under way.

use super::network::{CertificateAuthority, tls};
use super::seaworthy;
use object::{Value, json, value};
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;
use testkit::{Cli, HttpReply, HttpRequest, HttpServer};

const RESOURCES: [(&str, &str); 4] =
    [("pods", "Pod"), ("services", "Service"), ("configmaps", "ConfigMap"), ("events", "Event")];

/// A plugin whose token is the number of its runs.
const COUNTING_PLUGIN: &str = r#"#!/bin/sh
printf x >> runs
read -r runs < runs
printf '{"kind": "ExecCredential", "apiVersion": "client.authentication.k8s.io/v1", "status": {"token": "number-%s"}}' ${#runs}
"#;

fn answer(request: &HttpRequest, accepted: &str) -> HttpReply {
    let discovery = |items: Value| value!({"kind": "APIGroupDiscoveryList", "items": items});
    let resource = |(name, kind): (&str, &str)| value!({"resource": name, "responseKind": {"kind": kind}, "scope": "Namespaced", "verbs": ["list"]});

    let body = match request.path() {
        "/version" => value!({"major": "1", "minor": "36", "gitVersion": "v1.36.3"}),
        "/apis" => discovery(value!([])),
        "/api" => {
            let resources: Value = RESOURCES.into_iter().map(resource).collect();
            discovery(
                value!([{"metadata": {"name": ""}, "versions": [{"version": "v1", "resources": resources}]}]),
            )
        }
        // The delay lets all lists start before the first is rejected.
        _ if request.header("authorization") != Some(accepted) => {
            return HttpReply::json(401, "{}").after(Duration::from_millis(300));
        }
        // And this one lets all rejections arrive before the first success.
        path => {
            let (_, kind) = RESOURCES.iter().find(|(name, _)| path.ends_with(name)).unwrap_or(&RESOURCES[0]);
            let list = value!({"kind": format!("{kind}List"), "items": []});
            return HttpReply::json(200, json::to_vec(&list)).after(Duration::from_millis(300));
        }
    };
    HttpReply::json(200, json::to_vec(&body))
}

/// Checks a cluster that accepts one token for lists. Returns how many resources were read, and how often the plugin ran.
fn check(accepted: &'static str) -> (usize, usize) {
    let authority = CertificateAuthority::new();
    let accept = tls(&authority.server(&["127.0.0.1"], 2090), &authority.certificate);
    let server = HttpServer::start_within(accept, move |request| answer(request, accepted));

    let cli = Cli::new(seaworthy()).with_env("KUBECONFIG", "config");
    let plugin = cli.write("plugin", COUNTING_PLUGIN);
    std::fs::set_permissions(plugin, PermissionsExt::from_mode(0o755)).unwrap();
    let exec = value!({"apiVersion": "client.authentication.k8s.io/v1", "command": "./plugin", "interactiveMode": "Never"});
    let cluster =
        value!({"server": server.url().replace("http:", "https:"), "insecure-skip-tls-verify": true});
    let kubeconfig = value!({
        "current-context": "c",
        "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
        "clusters": [{"name": "c", "cluster": cluster}],
        "users": [{"name": "u", "user": {"exec": exec}}],
    });
    cli.write("config", json::to_vec(&kubeconfig));

    cli.run(["check"]);

    let requests = server.requests();
    let was_read = |name: &str| {
        requests.iter().any(|request| {
            request.path().ends_with(name) && request.header("authorization") == Some(accepted)
        })
    };
    (RESOURCES.iter().filter(|(name, _)| was_read(name)).count(), cli.read("runs").len())
}

#[test]
#[ignore = "slow"]
fn parallel_requests_share_one_renewed_token() {
    assert_eq!(check("Bearer number-2"), (RESOURCES.len(), 2));
}

#[test]
#[ignore = "slow"]
fn the_plugin_does_not_run_for_every_rejection() {
    assert_eq!(check("Bearer never"), (0, 2));
}
