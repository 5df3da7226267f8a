//! Regression tests for past defects of the models.

use object::ObjectExt;
use scenario::{RecordOptions, ScenarioFile, Settings};

#[test]
fn a_pod_that_a_relist_shows_as_replaced_frees_its_capacity() {
    let pod = "{apiVersion: v1, kind: Pod, metadata: {name: db}, spec: {containers: [{name: m, image: a, resources: {requests: {cpu: 3}}}]}}";
    for client in ["kube-scheduler-0", "kubelet-node-1"] {
        let body = format!(
            "topology: {{nodes: 1}}
faults: [{{at: 18s, for: 12s, holdObject: {{client: {client}, resource: pods}}}}]
steps: [{{at: 10s, create: {pod}}}, {{at: 20s, delete: {{kind: Pod, name: db, gracePeriodSeconds: 0}}}}, {{at: 22s, create: {pod}}}]"
        );
        let state = super::run(&body, 1).state;
        assert_eq!(
            state.get("pods", "default", "db").unwrap().condition("Ready")["status"],
            "True",
            "{client}"
        );
    }
}

#[test]
fn an_unavailable_old_pod_stalls_no_parallel_rollout_since_1_37() {
    let written = scenario::library::scenario("k8s-137409").unwrap().flatten(&Settings::default()).unwrap();
    for (version, stalls) in [("1.36", true), ("1.37", false)] {
        let text = scenario::scenario_text(&written.clone().with(&["kubernetesVersion"], version));
        let file = ScenarioFile::parse("a.yaml", &text, &scenario::no_files).unwrap();
        let run = scenario::run(&file, &Settings::default(), 1, &RecordOptions::default()).unwrap();
        assert_eq!(run.result.is_violated(), stalls, "{version}");
    }
}
