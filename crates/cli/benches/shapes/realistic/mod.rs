//! Generates a healthy cluster that resembles one in production, as `kubectl get -o json` prints it.
//!
//! The same size always gives the same objects.

mod infrastructure;
pub(super) mod neighbors;
mod pods;
mod variety;
mod workloads;

use object::{ObjectExt, Value, value};

const TIME: &str = "2026-03-02T12:00:00Z";
const CREATED: &str = "2026-02-20T09:30:00Z";
const ZONES: usize = 3;
const ZONE_LABEL: &str = "topology.kubernetes.io/zone";
const HOST_LABEL: &str = "kubernetes.io/hostname";
const DRIVER: &str = "disk.csi.example.com";
const WORKLOADS_PER_NAMESPACE: usize = 8;
/// The replicas of successive workloads. Most workloads are small, and a few have most of the pods.
const REPLICAS: [usize; 23] = [2, 3, 2, 6, 3, 2, 12, 3, 4, 2, 24, 3, 2, 5, 3, 60, 2, 3, 8, 2, 4, 3, 150];
/// One of this many workloads is a StatefulSet, if it is small.
const STATEFUL_EVERY: usize = 5;
const STATEFUL_REPLICAS_MAX: usize = 6;

/// Passes each object of the cluster to `output`. `pods` includes two DaemonSet pods on each node.
pub(crate) fn generate(pods: usize, nodes: usize, output: &mut dyn FnMut(&Value)) {
    let mut cluster = Cluster::begin(nodes, output);
    let mut left = pods.saturating_sub(2 * nodes);
    let mut number = 0;
    while left > 0 {
        let namespace = format!("team-{}", number / WORKLOADS_PER_NAMESPACE);
        if number % WORKLOADS_PER_NAMESPACE == 0 {
            cluster.namespace(&namespace);
        }
        let wanted = REPLICAS[number % REPLICAS.len()];
        // A workload with one replica would be down during a drain.
        let replicas = if left < wanted + 2 { left } else { wanted };
        let app = App { namespace: &namespace, name: &format!("app-{number}"), number, replicas };
        if number % STATEFUL_EVERY == 1 && replicas <= STATEFUL_REPLICAS_MAX {
            cluster.stateful_set(&app);
        } else {
            cluster.deployment(&app);
        }
        left -= replicas;
        number += 1;
    }
    // Nodes come last, because their status lists the attached volumes.
    cluster.nodes();
}

/// Like [`generate`], for Deployments of one pod that are all in one namespace.
pub(crate) fn generate_small(deployments: usize, nodes: usize, output: &mut dyn FnMut(&Value)) {
    let mut cluster = Cluster::begin(nodes, output);
    cluster.namespace("shop");

    for number in 0..deployments {
        cluster.deployment(&App { namespace: "shop", name: &format!("app-{number}"), number, replicas: 1 });
    }
    cluster.nodes();
}

/// The state of the generator.
struct Cluster<'a> {
    output: &'a mut dyn FnMut(&Value),
    /// The number of objects so far, from which UIDs are derived.
    objects: usize,
    /// The number of pods by node.
    pods_on: Vec<usize>,
    /// The unique names of the attached volumes by node.
    volumes_on: Vec<Vec<String>>,
    /// The number of scheduled pods by zone.
    placed_in: [usize; ZONES],
}

/// A workload and the objects around it.
struct App<'a> {
    namespace: &'a str,
    name: &'a str,
    number: usize,
    replicas: usize,
}

impl<'a> Cluster<'a> {
    fn empty(nodes: usize, output: &'a mut dyn FnMut(&Value)) -> Self {
        let pods_on = vec![0; nodes];
        let volumes_on = vec![Vec::new(); nodes];
        Self { output, objects: 0, pods_on, volumes_on, placed_in: [0; ZONES] }
    }

    /// Writes what every cluster has before its workloads.
    fn begin(nodes: usize, output: &'a mut dyn FnMut(&Value)) -> Self {
        let mut cluster = Self::empty(nodes, output);

        cluster.infrastructure();
        cluster.daemon_set("log-agent");
        cluster.daemon_set("network-agent");
        cluster
    }

    /// Adds the metadata that the API server sets, writes the object and returns it.
    fn add(&mut self, object: Value) -> Value {
        self.objects += 1;
        let mut object = object
            .with(&["metadata", "uid"], uid(self.objects))
            .with(&["metadata", "resourceVersion"], self.objects.to_string())
            .with(&["metadata", "creationTimestamp"], CREATED);
        if !object["status"]["observedGeneration"].is_null() {
            object = object.with(&["metadata", "generation"], 1);
        }
        (self.output)(&object);
        object
    }

    /// Returns the node for a replica. Replicas take turns among the zones, and among the nodes of a zone.
    fn place(&mut self, app: &App<'_>, replica: usize) -> usize {
        let zone = (app.number + replica) % ZONES;
        let nodes_in_zone = (self.pods_on.len() - zone).div_ceil(ZONES);
        self.placed_in[zone] += 1;
        self.placed_in[zone] % nodes_in_zone * ZONES + zone
    }
}

impl App<'_> {
    fn selector(&self) -> Value {
        value!({"app.kubernetes.io/name": self.name, "app.kubernetes.io/instance": self.namespace})
    }

    fn labels(&self) -> Value {
        self.selector()
            .with(&["app.kubernetes.io/version"], "1.8.2")
            .with(&["app.kubernetes.io/managed-by"], "Helm")
            .with(&["helm.sh/chart"], "service-4.2.0")
    }

    /// Returns an object of this app that has only metadata.
    fn object(&self, api_version: &str, kind: &str, name: &str) -> Value {
        value!({
            "apiVersion": api_version, "kind": kind,
            "metadata": {"name": name, "namespace": self.namespace, "labels": self.labels()},
        })
    }
}

fn owned_by(owner: &Value, object: Value) -> Value {
    let reference = value!({
        "apiVersion": owner["apiVersion"].clone(), "kind": owner.kind(), "name": owner.name(),
        "uid": owner["metadata"]["uid"].clone(), "controller": true, "blockOwnerDeletion": true,
    });
    object.with(&["metadata", "ownerReferences"], value!([reference]))
}

/// Returns 16 hexadecimal digits that look random. Different numbers give different digits.
fn digits(number: usize) -> String {
    format!("{:016x}", (number as u64 + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15))
}

fn uid(number: usize) -> String {
    let digits = digits(number);
    format!("{}-{}-4{}-8000-{number:012x}", &digits[..8], &digits[8..12], &digits[13..])
}

fn integer(number: usize) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

fn node_name(node: usize) -> String {
    format!("worker-{node}.north.example.internal")
}

fn node_address(node: usize) -> String {
    format!("10.0.{}.{}", node / 250, node % 250 + 4)
}

/// Returns the first three bytes of the addresses of a node's pods.
fn pod_network(node: usize) -> String {
    format!("10.{}.{}", 128 + node / 256, node % 256)
}

fn zone_of(node: usize) -> String {
    format!("north-{}", node % ZONES + 1)
}
