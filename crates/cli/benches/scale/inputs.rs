//! The clusters and scenarios that are measured.

use crate::shapes::Shape;
use object::{Value, json, value, yaml};
use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::Path;

/// Writes a cluster as one List.
pub(crate) fn write_cluster(path: &Path, shape: Shape, pods: usize, nodes: usize) -> std::io::Result<()> {
    let mut file = BufWriter::new(File::create(path)?);
    let mut written = write!(file, r#"{{"apiVersion": "v1", "kind": "List", "items": ["#);
    let mut separator = "";
    let mut write = |object: &Value| {
        if written.is_ok() {
            written = writeln!(file, "{}{}", std::mem::replace(&mut separator, ","), json::to_string(object));
        }
    };
    shape.generate(pods, nodes, &mut write);
    written?;
    writeln!(file, "]}}")?;
    file.flush()
}

/// Returns the scenario `rolling-update` with ten pods per node.
pub(crate) fn rollout(pods: i64) -> Value {
    let scenario =
        yaml::parse(include_str!("../../../../scenarios/rolling-update.yaml")).expect("it is YAML");
    scenario
        .with(&["parameters", "replicas", "default"], pods)
        .with(&["topology", "nodes"], pods / 10)
        .with(&["expect"], value!([{"figures": {"podsCreated": 2 * pods, "podsDeleted": pods}}]))
}

/// Returns a scenario that sends requests for the pods of a Deployment during ten seconds.
pub(crate) fn load(verb: &str, pods: i64, per_second: i64) -> Value {
    let template = value!({
        "metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"name": "web", "image": "web"}]},
    });
    value!({
        "apiVersion": "seaworthy.dev/v1alpha1", "kind": "Scenario", "metadata": {"name": "load", "title": "Load"},
        "topology": {"nodes": pods / 10, "provisioner": false},
        "objects": [{
            "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"},
            "spec": {"replicas": pods, "selector": {"matchLabels": {"app": "web"}}, "template": template},
        }],
        "faults": [{"name": "burst", "at": "60s", "for": "10s", "load": {"verb": verb, "perSecond": per_second}}],
        "deadlines": {"faultsStop": "80s", "liveness": "30s"},
        "properties": [{"rule": "replicas-converge"}],
    })
}

pub(crate) fn with_fast_paths(scenario: &Value) -> Value {
    scenario.clone().with(&["topology", "fastPaths"], true)
}
