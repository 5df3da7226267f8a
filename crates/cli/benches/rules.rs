//! Times `seaworthy check` on a large cluster with and without the rules for custom resources and twenty user rules.
//!
//! An argument selects another seaworthy binary.

#![expect(clippy::print_stdout, reason = "a bench prints what it measured")]

mod cluster;

use object::{ObjectExt, Value, json, value};
use std::io::{BufWriter, Write};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Instant;

const PODS: usize = 150_000;
const NODES: usize = 5_000;
const CUSTOM_RESOURCES: usize = 50_000;
const NAMESPACES: usize = 500;
const RUNS: usize = 3;
const TIME: &str = "2026-03-02T12:00:00Z";

/// Four kinds with built-in rules, and one that only the conventions check.
const KINDS: [(&str, &str); 5] = [
    ("cert-manager.io/v1", "Certificate"),
    ("external-secrets.io/v1", "ExternalSecret"),
    ("kafka.strimzi.io/v1beta2", "KafkaTopic"),
    ("kustomize.toolkit.fluxcd.io/v1", "Kustomization"),
    ("storage.example.com/v1", "Bucket"),
];

fn main() -> std::io::Result<()> {
    let binary = std::env::args().skip(1).find(|argument| !argument.starts_with('-'));
    let binary = binary.unwrap_or_else(|| testkit::binary("seaworthy").to_owned());
    let file = testkit::build_scratch().join("custom-resources.json");
    write_cluster(&file)?;
    let others =
        rules::ALL.iter().filter(|check| !check.waits_to_be_named() && check.name != "operator-health");
    let others = others.map(|check| check.name).collect::<Vec<_>>().join(",");
    let variants = [["--only", &others], ["--rules", testkit::in_crate("benches/rules.yaml")]];
    let mut best = [f64::INFINITY; 2];
    for _ in 0..RUNS {
        for (arguments, best) in variants.iter().zip(&mut best) {
            let mut command = Command::new(&binary);
            command
                .args(["check", "--strict", "--at", TIME, "-f"])
                .arg(&file)
                .args(arguments)
                .stdout(Stdio::null());
            let start = Instant::now();
            assert!(command.status()?.success(), "the cluster is healthy: {command:?}");
            *best = best.min(start.elapsed().as_secs_f64());
        }
    }
    let [without, with] = best;
    println!("{PODS} pods and {CUSTOM_RESOURCES} custom resources, the best of {RUNS} runs");
    println!("  without operator-health          {without:>6.2} s");
    println!("  with it and twenty user rules    {with:>6.2} s ({:.2} times)", with / without);
    std::fs::remove_file(file)
}

fn write_cluster(path: &Path) -> std::io::Result<()> {
    let mut file = BufWriter::new(std::fs::File::create(path)?);
    let workloads = cluster::cluster(PODS, NODES).flat_map(spread);
    let objects = workloads
        .chain((0..NAMESPACES).flat_map(namespace))
        .chain((0..CUSTOM_RESOURCES).map(custom_resource));
    write!(file, r#"{{"apiVersion": "v1", "kind": "List", "items": ["#)?;
    for (position, object) in objects.enumerate() {
        writeln!(file, "{}{}", if position == 0 { "" } else { "," }, json::to_string(&object))?;
    }
    writeln!(file, "]}}")?;
    file.flush()
}

fn namespace_name(number: usize) -> String {
    format!("team-{}", number % NAMESPACES)
}

/// Moves a node to a zone and a workload to a namespace, and gives each Deployment a PDB.
fn spread(object: Value) -> Vec<Value> {
    let numbered = object.label("app").unwrap_or(object.name());
    let number: usize =
        numbered.rsplit('-').next().and_then(|number| number.parse().ok()).unwrap_or_default();
    if object.kind() == "Node" {
        return vec![
            object
                .with(&["metadata", "labels", "topology.kubernetes.io/zone"], format!("zone-{}", number % 3)),
        ];
    }
    let object = object.with(&["metadata", "namespace"], namespace_name(number));
    let budget = (object.kind() == "Deployment").then(|| {
        value!({
            "apiVersion": "policy/v1", "kind": "PodDisruptionBudget",
            "metadata": object["metadata"].clone().with(&["uid"], format!("pdb-{number}")),
            "spec": {"maxUnavailable": 1, "selector": object["spec"]["selector"].clone()},
            "status": {"observedGeneration": 1, "currentHealthy": 20, "desiredHealthy": 19, "expectedPods": 20, "disruptionsAllowed": 1},
        })
    });
    [object].into_iter().chain(budget).collect()
}

fn namespace(number: usize) -> [Value; 2] {
    let name = namespace_name(number);
    let metadata = value!({"name": name.as_str(), "uid": name.as_str(), "creationTimestamp": TIME, "labels": {"team": "a"}});
    let in_namespace = metadata.clone().with(&["namespace"], name).with(&["uid"], format!("quota-{number}"));
    [
        value!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata, "status": {"phase": "Active"}}),
        value!({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": in_namespace, "spec": {"hard": {"pods": "1000"}}}),
    ]
}

fn custom_resource(number: usize) -> Value {
    let (api_version, kind) = KINDS[number % KINDS.len()];
    let name = format!("resource-{number}");
    let condition = |kind: &str| {
        value!({
            "type": kind, "status": "True", "reason": "Succeeded", "message": "the resource is up to date",
            "observedGeneration": 1, "lastTransitionTime": TIME,
        })
    };
    value!({
        "apiVersion": api_version, "kind": kind,
        "metadata": {
            "name": name.as_str(), "uid": name.as_str(), "namespace": namespace_name(number / KINDS.len()),
            "creationTimestamp": TIME, "generation": 1,
        },
        "spec": {"region": "north", "issuerRef": {"name": "company"}, "refreshInterval": "1h"},
        "status": {
            "conditions": [condition("Synced"), condition("Ready")], "observedGeneration": 1, "refreshTime": TIME,
            "notAfter": "2026-05-31T12:00:00Z", "renewalTime": "2026-05-01T12:00:00Z",
        },
    })
}
