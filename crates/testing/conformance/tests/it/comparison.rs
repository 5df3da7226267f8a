//! The comparison and the exceptions reject what they should.

use conformance::compare::{Difference, compare};
use conformance::exceptions::{Exception, mismatches};
use conformance::play::{self, Mode};
use conformance::recordings::{ORIGINAL, recordings};
use conformance::summary::RunSummary;
use object::{Value, value};

const REPLICAS: &str = "/deployments/web/status/replicas";

/// Returns a recording and a run that matches it.
fn matching_run(name: &str, mode: &Mode) -> (Value, RunSummary) {
    let (_, recording) = recordings(ORIGINAL).into_iter().find(|(it, _)| it == name).unwrap();
    let run = play::run(&recording["scenario"], mode, 1);

    assert_eq!(compare(&recording, &run), []);
    (recording, run)
}

fn differing_paths(recording: &Value, run: &RunSummary) -> Vec<String> {
    compare(recording, run).into_iter().map(|difference| difference.path).collect()
}

#[test]
fn a_field_is_ignored_only_if_it_varies_in_the_recording() {
    let (mut recording, mut run) = matching_run("deployment-create", &Mode::Exact);
    let deployment = run.state.get_mut("deployments").unwrap().get_mut("web").unwrap();
    deployment.set(&["status", "replicas"], 4);
    assert_eq!(differing_paths(&recording, &run), [REPLICAS]);

    recording.set(&["varies"], value!([REPLICAS]));
    assert_eq!(compare(&recording, &run), []);
}

#[test]
fn writes_responses_placement_and_timeouts_are_compared() {
    let (recording, mut run) = matching_run("deployment-create", &Mode::Exact);
    run.counts.remove("replicasets");
    run.counts.entry("configmaps".to_owned()).or_default().insert("ADDED", 3);
    run.responses[0].2 = 409;
    run.pods_per_node.insert(String::new(), 1);
    run.timed_out_waits.push("the rollout".to_owned());
    run.aborted = Some("a panic".to_owned());

    assert_eq!(
        differing_paths(&recording, &run),
        [
            "writes/configmaps/ADDED",
            "writes/replicasets/MODIFIED",
            "responses/0",
            "placement",
            "waits",
            "end"
        ]
    );
}

#[test]
fn the_fast_mode_merges_status_updates() {
    let updates = |mode: Mode| matching_run("deployment-create", &mode).1.count("replicasets", "MODIFIED");

    assert!(updates(Mode::FastPaths) < updates(Mode::Exact));
}

#[test]
fn an_exception_covers_only_its_runs_and_must_occur() {
    let known = [Exception {
        recording: "web".to_owned(),
        mode: "fast".to_owned(),
        seeds: vec![2],
        paths: vec![REPLICAS.to_owned()],
        divergence: String::new(),
        reason: String::new(),
    }];
    let found = [Difference { path: REPLICAS.to_owned(), real: "5".to_owned(), ours: "4".to_owned() }];
    assert_eq!(mismatches(&known, "web", "fast", 2, &found), [""; 0]);

    for (recording, mode, seed) in [("db", "fast", 2), ("web", "exact", 2), ("web", "fast", 1)] {
        let expected = format!("{recording}, {mode}, seed {seed}: {REPLICAS}: real 5, ours 4");
        assert_eq!(mismatches(&known, recording, mode, seed, &found), [expected]);
    }

    let stale = format!("web, fast, seed 2: {REPLICAS} no longer differs; remove the exception");
    assert_eq!(mismatches(&known, "web", "fast", 2, &[]), [stale]);
}
