//! Counts the requests and bytes of `check` and `trial` on a cluster with few pods and much else, beside reading all of it.
//!
//! The cluster is `seaworthy up`. To measure a real API server, create the objects of the printed file in a throwaway
//! cluster with `kubectl create -f`, and pass its kubeconfig as an argument.

#![expect(clippy::print_stdout, reason = "a bench prints what it measured")]

use base64ct::{Base64, Encoding};
use kubeclient::Client;
use object::{Value, value};
use std::path::{Path, PathBuf};
use std::time::Duration;
use testkit::Cli;

const CRDS: usize = 1_000;
const RELEASES: usize = 200;
const REVISIONS: usize = 10;
const CONFIG_MAPS: usize = 500;

const COMMANDS: [&str; 6] = [
    "check",
    "check pod/p5 -n shop",
    "check --only pod-health",
    "check -n a,b,c",
    "check --only upgrade-readiness",
    "trial",
];

fn main() {
    let file = testkit::build_scratch().join("reads.json");
    let list = value!({"apiVersion": "v1", "kind": "List", "items": objects()});
    std::fs::write(&file, list.to_string()).expect("the build directory is writable");
    println!("{}", file.display());

    let cli = Cli::new(testkit::binary("seaworthy")).with_timeout(Duration::from_secs(900));
    let given = std::env::args().skip(1).find(|argument| !argument.starts_with('-'));
    let _cluster = given.is_none().then(|| {
        let mut up = cli.spawn([
            "up",
            "--listen=127.0.0.1:0",
            "--kubeconfig=ship.yaml",
            &format!("-f={}", file.display()),
        ]);
        up.wait_for_file("ship.yaml");
        up
    });
    let kubeconfig = given.map_or_else(|| cli.directory().join("ship.yaml"), PathBuf::from);

    let kubeclient::Traffic { requests, bytes } = read_everything(&kubeconfig);
    println!("{:<32} read {:.2} MB in {requests} requests", "every object", bytes as f64 / 1e6);

    for command in COMMANDS {
        let ran =
            cli.run(command.split(' ').chain(["-v", &format!("--kubeconfig={}", kubeconfig.display())]));
        let line = ran.stderr.lines().find(|line| line.starts_with("read "));
        println!("{command:<32} {}", line.unwrap_or_else(|| panic!("{}", ran.transcript())));
    }
}

fn read_everything(kubeconfig: &Path) -> kubeclient::Traffic {
    let input = pipeline::input::Input {
        kubeconfig: Some(kubeconfig.to_owned()),
        request_timeout: Duration::from_secs(120),
        ..Default::default()
    };

    tokio::runtime::Runtime::new().expect("a runtime").block_on(async {
        let client = Client::open(&input.access()).await.expect("a valid kubeconfig");
        let options = source::Options { secrets: true, ..Default::default() };
        source::read_cluster(&client, &options).await.expect("the cluster responds");
        client.traffic()
    })
}

fn objects() -> Vec<Value> {
    let namespace =
        |name: &str| value!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
    let mut objects: Vec<Value> = ["shop", "a", "b", "c"].map(namespace).into();

    objects.extend((0..CRDS).map(crd));
    objects.extend(
        (0..RELEASES).flat_map(|release| (1..=REVISIONS).map(move |revision| helm_secret(release, revision))),
    );
    objects.extend((0..CONFIG_MAPS).map(|at| {
        let metadata = value!({"name": format!("dashboard-{at}"), "namespace": "shop"});
        value!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"file": "x".repeat(100_000)}})
    }));
    objects.extend((1..=5).map(|at| {
        let from = value!({"configMapKeyRef": {"name": format!("dashboard-{at}"), "key": "file"}});
        let container =
            value!({"name": "app", "image": "app:1", "env": [{"name": "FILE", "valueFrom": from}]});
        let metadata = value!({"name": format!("p{at}"), "namespace": "shop"});
        value!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {"containers": [container]}})
    }));
    objects
}

/// Returns a CRD of about 20 kB. Every second one is cluster-scoped.
fn crd(at: usize) -> Value {
    let group = format!("g{}.example.com", at / 20);
    let schema = value!({"type": "object", "description": "A long description. ".repeat(1_000)});
    value!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("kind{at}s.{group}")},
        "spec": {
            "group": group, "scope": if at.is_multiple_of(2) { "Namespaced" } else { "Cluster" },
            "names": {"plural": format!("kind{at}s"), "kind": format!("Kind{at}")},
            "versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": schema}}],
        },
    })
}

/// Returns a revision of about 55 kB.
fn helm_secret(release: usize, revision: usize) -> Value {
    let status = if revision == REVISIONS { "deployed" } else { "superseded" };
    let content = value!({"version": revision, "info": {"status": status, "notes": "x".repeat(31_000)}, "manifest": ""});
    let stored = Base64::encode_string(Base64::encode_string(content.to_string().as_bytes()).as_bytes());

    let name = format!("app-{release}");
    let labels =
        value!({"owner": "helm", "name": name.as_str(), "version": revision.to_string(), "status": status});
    value!({
        "apiVersion": "v1", "kind": "Secret", "type": "helm.sh/release.v1", "data": {"release": stored},
        "metadata": {"name": format!("sh.helm.release.v1.{name}.v{revision}"), "namespace": "shop", "labels": labels},
    })
}
