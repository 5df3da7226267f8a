//! Scenarios, runs, campaigns and replay as users see them.

mod autoscalers;
mod campaigns;
mod capacity;
mod clients;
mod codes;
mod copied_pods;
mod corrections;
mod custom;
mod events;
mod expected;
mod expression_fields;
mod fast_paths;
mod faultless;
mod faults;
mod ignored;
mod k8s_107457;
mod k8s_120328;
mod k8s_121793;
mod k8s_129795;
mod k8s_134937;
mod listed;
mod missed_add;
mod overload;
mod overload_scenarios;
mod pinned_keys;
mod pods;
mod reading;
mod replaced;
mod running_copy;
mod runs;
mod storm;

use scenario::{RecordOptions, Run, ScenarioFile, Settings};

/// Reads a scenario whose version, kind and name are given.
#[track_caller]
fn scenario(body: &str) -> ScenarioFile {
    let text =
        format!("apiVersion: seaworthy.dev/v1alpha1\nkind: Scenario\nmetadata: {{name: test}}\n{body}");

    ScenarioFile::parse("test.yaml", &text, &scenario::no_files).unwrap_or_else(|error| panic!("{error}"))
}

/// Runs a scenario as it is.
#[track_caller]
fn run(body: &str, seed: u64) -> Run {
    scenario::run(&scenario(body), &Settings::default(), seed, &RecordOptions::default()).unwrap()
}

/// A ReplicaSet of three pods, and nothing that goes wrong.
const CALM: &str = r"
topology: {controllers: [replicaset-controller], schedulers: 0, kubelets: false, provisioner: false}
objects:
- apiVersion: apps/v1
  kind: ReplicaSet
  metadata: {name: web}
  spec:
    replicas: 3
    selector: {matchLabels: {app: web}}
    template:
      metadata: {labels: {app: web}}
      spec: {containers: [{name: web, image: web}]}
deadlines: {faultsStop: 30s, liveness: 1m}
";
