//! Single runs: their results, their determinism, and their findings.

use crate::{CALM, run, scenario};
use rules::property::Outcome;
use scenario::{
    FindingKind, Key, RecordOptions, ReplayError, RunError, ScenarioFile, Settings, TraceFilter, prove,
    replay,
};
use sim::{Override, TraceLevel};

const CONVERGES: &str = "properties: [{rule: replicas-converge}, {rule: replicaset-pods-bounded}]\n";
const PODS: &str = "figures: [{name: pods, livePods: {kind: ReplicaSet}}]\n";

fn calm() -> String {
    format!("{CALM}{CONVERGES}{PODS}")
}

fn messages(run: &scenario::Run) -> Vec<(FindingKind, &str)> {
    run.result.findings.iter().map(|finding| (finding.kind, finding.message.as_str())).collect()
}

#[test]
fn a_run_without_faults_converges_without_findings() {
    let run = run(&calm(), 1);
    assert_eq!(run.result.figure("pods"), Some(3.0));
    assert_eq!(messages(&run), []);
    assert!(
        run.result.verdicts.iter().all(|verdict| verdict.outcome == Outcome::Held),
        "{:?}",
        run.result.verdicts
    );
    assert_eq!(run.result.virtual_time.as_secs(), 90);
    let creator = "kube-controller-manager-0/replicaset-controller";
    assert!(
        run.result.writes.iter().any(|w| w.user_agent == creator && w.resource == "pods" && w.count == 3)
    );
}

#[test]
fn the_same_seed_gives_the_same_run_and_another_seed_differs() {
    let file = scenario(&calm());
    let once =
        |seed| scenario::run(&file, &Settings::default(), seed, &RecordOptions::default()).unwrap().result;
    assert_eq!(once(1), once(1));
    assert_ne!(once(1).trace_hash, once(2).trace_hash);
    assert_eq!(prove(&file, &Settings::default(), 3).unwrap(), once(3).trace_hash);
}

#[test]
fn recording_a_run_does_not_change_it() {
    let file = scenario(&calm());
    let with = |trace| {
        let record = RecordOptions { trace, trace_entries_max: 1_000_000, ..RecordOptions::default() };
        scenario::run(&file, &Settings::default(), 1, &record).unwrap()
    };
    let off = with(TraceLevel::Off);
    let events = with(TraceLevel::Events);
    let steps = with(TraceLevel::Steps);
    assert_eq!(off.result, events.result);
    assert_eq!(off.result, steps.result);
    assert!(events.trace.entries().len() > 0 && steps.trace.entries().len() > events.trace.entries().len());
}

#[test]
fn a_property_that_never_applied_is_a_finding() {
    let run = run(&format!("{CALM}properties: [{{rule: one-daemon-pod-per-node}}]\n"), 1);
    let expected = "property one-daemon-pod-per-node was not tested: nothing that it applies to occurred";
    assert_eq!(messages(&run), [(FindingKind::NeverReached, expected)]);
}

#[test]
fn steps_that_fail_or_do_not_finish_are_findings() {
    let steps = r"
steps:
- {name: grow, scale: {kind: ReplicaSet, name: nowhere, replicas: 5}}
- {name: wait, waitFor: {kind: ReplicaSet, name: web, field: status.replicas, equals: 9, timeout: 5s}}
- {name: impossible, as: other, waitFor: {kind: Pod, name: x, timeout: 1h}}
";
    let run = run(&format!("{}{steps}", calm()), 1);
    let [grow, wait, impossible] = &messages(&run)[..] else { panic!("{:?}", messages(&run)) };
    assert_eq!(
        grow.1,
        "step \"grow\" failed: replicasets default/nowhere: replicasets.apps \"nowhere\" not found"
    );
    assert!(wait.1.starts_with("step \"wait\" failed: timed out after "), "{}", wait.1);
    assert_eq!(impossible.1, "step \"impossible\" had not finished when the run ended");
}

#[test]
fn steps_are_executed_by_their_users() {
    let steps = r"
steps:
- {waitFor: {kind: ReplicaSet, name: web, field: status.replicas, equals: 3}}
- {scale: {kind: ReplicaSet, name: web, replicas: 5}}
- {waitFor: {kind: ReplicaSet, name: web, field: status.replicas, equals: 5}}
- create: {apiVersion: v1, kind: ConfigMap, metadata: {name: notes}, data: {text: ''}}
- {patch: {kind: ConfigMap, name: notes, merge: {data: {text: $(count)}}}, at: 10s, every: 3s, until: 20s}
- {delete: {kind: ReplicaSet, name: web}}
- {waitFor: {kind: ReplicaSet, name: web, gone: true}}
- {as: later, at: 25s, waitFor: {kind: ConfigMap, name: notes, field: data.text, equals: '3', timeout: 1s}}
figures:
- {name: peak, maxLivePods: {}}
- {name: notes, writes: {resource: configmaps, writer: user}}
";
    let run = run(&format!("{CALM}{steps}"), 1);
    assert_eq!(messages(&run), []);
    assert_eq!((run.result.figure("peak"), run.result.figure("notes")), (Some(5.0), Some(5.0)));
}

#[test]
fn apply_creates_objects_and_evict_deletes_pods_unless_a_pdb_blocks_it() {
    let steps = r"
steps:
- apply: {apiVersion: v1, kind: ConfigMap, metadata: {name: notes}, data: {text: one}}
- apply: {apiVersion: v1, kind: ConfigMap, metadata: {name: notes}, data: {text: two}}
- {waitFor: {kind: ConfigMap, name: notes, field: data.text, equals: two}}
- create:
  - {apiVersion: v1, kind: Pod, metadata: {name: free}, spec: {containers: [{name: c, image: c}]}}
  - {apiVersion: v1, kind: Pod, metadata: {name: kept, labels: {app: kept}}, spec: {containers: [{name: c, image: c}]}}
  - {apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: kept}, spec: {maxUnavailable: 0, selector: {matchLabels: {app: kept}}}}
- {waitFor: {kind: Pod, name: kept, condition: Ready}}
- {evict: {name: free}}
- {waitFor: {kind: Pod, name: free, gone: true}}
- {name: evict the other, evict: {name: kept}, patience: 5s}
";
    let run = run(&format!("topology: {{nodes: 1}}\ndeadlines: {{runLength: 2m}}\n{steps}"), 1);
    let [refused] = &messages(&run)[..] else { panic!("{:?}", messages(&run)) };
    assert!(
        refused.1.starts_with("step \"evict the other\" failed: pods default/kept: Cannot evict pod"),
        "{}",
        refused.1
    );
}

#[test]
fn a_step_can_start_a_fault_and_check_for_findings() {
    let steps = r"
topology: {nodes: 2}
deadlines: {faultsStop: 20m, runLength: 21m}
faults:
- {name: it dies, at: step, for: 8m, crash: {process: kubelet-node-2, machine: true}}
- {name: never, at: step, for: 1m, isolate: {process: kubelet-node-1}}
steps:
- {name: all is well, check: {rules: [node-health], timeout: 1m}}
- {name: it dies, fault: it dies}
# A node may be silent for five minutes before the catalogue says so.
- {sleep: 7m}
- {name: it is missed, check: {rules: [node-health], timeout: 10s}}
- {name: it is back, check: {rules: [NODE_SILENT], timeout: 3m}}
- {name: a second time, fault: it dies}
- {as: late, at: 20m, name: too late, fault: never}
";
    let run = run(steps, 1);
    let reported = messages(&run);
    let reported: Vec<&str> = reported.iter().map(|(_, message)| *message).collect();
    let [idle, missed, again, late] = &reported[..] else { panic!("{reported:?}") };
    assert!(missed.starts_with("step \"it is missed\" failed: Node node-2"), "{missed}");
    assert_eq!(*again, "step \"a second time\" failed: fault \"it dies\" has already started");
    assert_eq!(*late, "step \"too late\" failed: fault \"never\" would start after deadlines.faultsStop");
    assert!(idle.contains("never"), "{idle}");
    let dies = &run.result.faults[0];
    assert_eq!(dies.until.as_secs() - dies.at.as_secs(), 480);
    assert!(dies.at.as_secs() < 60, "it begins with its step: {:?}", dies.at);
}

#[test]
fn a_restore_uses_the_backup_of_the_given_time() {
    let restored = |taken_at: &str| {
        let steps = format!(
            r"
topology: {{controllers: [], schedulers: 0, kubelets: false}}
deadlines: {{faultsStop: 20m, runLength: 20m}}
faults: [{{name: restore, at: step, restoreEtcd: {{takenAt: {taken_at}, bump: 1000, down: 5s}}}}]
steps:
- {{at: 1m, create: {{apiVersion: v1, kind: ConfigMap, metadata: {{name: first}}}}}}
- {{at: 3m, create: {{apiVersion: v1, kind: ConfigMap, metadata: {{name: second}}}}}}
# By now etcd is compacted.
- {{at: 15m, fault: restore}}
"
        );
        let run = run(&steps, 1);
        assert_eq!(messages(&run), []);
        let names = run.state.list("configmaps", Some("default"));
        names.map(|map| map["metadata"]["name"].str().to_owned()).collect::<Vec<_>>()
    };
    assert_eq!(restored("2m"), ["first"]);
    assert_eq!(restored("0s"), Vec::<String>::new());
    assert_eq!(restored("4m"), ["first", "second"]);
}

#[test]
fn an_unmet_expectation_is_a_finding() {
    let expect = "expect: [{figures: {pods: {atLeast: 4}}, properties: {replicas-converge: violated}}]\n";
    let run = run(&format!("{}{expect}", calm()), 1);
    let expected = [
        (FindingKind::Unexpected, "measurement pods is 3, but the scenario expects at least 4"),
        (
            FindingKind::Unexpected,
            "the result of property replicas-converge is \"held\", but the scenario expects \"violated\"",
        ),
    ];
    assert_eq!(messages(&run), expected);
}

#[test]
fn an_overridden_choice_changes_only_what_depends_on_it() {
    let body = format!("{CALM}{STORM}");
    let file = scenario(&body);
    let faults = |overrides: Vec<Override>| {
        let settings = Settings { overrides, ..Settings::default() };
        scenario::run(&file, &settings, 5, &RecordOptions::default()).unwrap().result.faults
    };
    let drawn = faults(Vec::new());
    let mut moved = faults(vec![Override::new("fault-at", "storm/1", 0, 1234)]);
    assert_eq!(moved[1].at.as_millis(), 1000 + 1234);
    moved[1] = drawn[1].clone();
    let places = |faults: &[scenario::FaultReport]| {
        faults.iter().map(|f| (f.name.clone(), f.kind, f.at)).collect::<Vec<_>>()
    };
    assert_eq!(places(&moved), places(&drawn));
}

const STORM: &str = r#"
faults:
- name: storm
  draw:
    count: {min: 3, max: 6}
    between: {from: 1s, to: 20s}
    for: {min: 1s, max: 10s}
    of:
    - {weight: 2, delayWatch: {client: "*", resource: [pods, replicasets.apps], delay: {min: 10ms, max: 2s}}}
    - {crash: {process: [kube-controller-manager-0, kube-apiserver-0]}}
    - {stallEtcd: {}}
    - {isolate: {process: kube-controller-manager-0}}
"#;

#[test]
fn a_key_replays_its_run() {
    let file = scenario(&format!("{}{STORM}", calm()));
    let settings = Settings { without: ["storm/0".to_owned()].into(), ..Settings::default() };
    let first = scenario::run(&file, &settings, 9, &RecordOptions::default()).unwrap().result;
    let key = Key::parse(&first.key.to_string()).unwrap();
    let again = replay(&file, &key, TraceLevel::Events).unwrap();
    assert_eq!(again.result, first);
    let commits = TraceFilter { kind: Some("commit".to_owned()), ..TraceFilter::default() };
    let shown = again.trace.entries().filter(|entry| commits.shows(entry)).count() as u64;
    assert_eq!(shown, first.commits);
    let pod = TraceFilter { object: Some("pods default/web-".to_owned()), ..commits };
    assert!(again.trace.entries().filter(|entry| pod.shows(entry)).count() >= 3);

    let wrong = Key { trace_hash: Some(1), ..key.clone() };
    assert!(matches!(replay(&file, &wrong, TraceLevel::Off), Err(ReplayError::Hash { expected: 1, .. })));
    let changed = scenario(&calm());
    assert!(matches!(replay(&changed, &key, TraceLevel::Off), Err(ReplayError::Changed { .. })));
    let bare = Key { trace_hash: None, digest: None, ..key };
    assert_eq!(replay(&file, &bare, TraceLevel::Off).unwrap().result.trace_hash, first.trace_hash);
}

#[test]
#[ignore = "slow"]
fn released_keys_give_the_same_trace() {
    // Printed by commit fbf691c, one for each of its scenarios.
    for text in [
        "control-plane-storm~5f6e7028@1:a6d4755354b20227",
        "k8s-107457~55c2e89a@1:d2bbd84bd685f233",
        "k8s-120328~57b8fa03@1:535e77d6a41f38f4",
        "k8s-121793~f9c404ec@1:efadfe8006594bb7",
        "k8s-125761~27521141@1:2bd98f78748805c7",
        "k8s-129795-missed-add~38ecb26f@1:a756735aab61a2b7",
        "k8s-129795~95b6c847@1:921c9c8bc5449312",
        "k8s-134937~5ba037d4@1:54e44e8c0d101c56",
        "kep-5647-backoff~80194983@1:6ee1e7f91828107b",
        "rolling-update~fbe00860@1:520cefad6294fbee",
    ] {
        let key = Key::parse(text).unwrap();
        let file = if key.scenario == "k8s-129795-missed-add" {
            // The built-in scenario has changed, so its key needs the released file.
            let released = include_str!("../fixtures/released-missed-add.yaml");
            scenario::ScenarioFile::parse("released.yaml", released, &scenario::no_files).unwrap()
        } else {
            scenario::library::scenario(&key.scenario).expect("the library has it")
        };

        let again = replay(&file, &key, TraceLevel::Off).unwrap_or_else(|error| panic!("{text}: {error}"));
        assert_eq!(again.result.key.to_string(), text);
    }
}

/// Replaying these needs the real controllers, so `cargo xtask guests` does that.
#[test]
fn the_keys_of_the_bugs_found_in_kubernetes_belong_to_their_scenarios() {
    for bug in [
        "claim-stays-unused",
        "daemonset-without-pods",
        "endpointslice-stays-empty",
        "job-complete-and-suspended",
        "job-index-runs-again",
        "revision-number-twice",
        "statefulset-stays-short",
    ] {
        let directory = format!("../../../scenarios/search/found/{bug}");

        testkit::each_text(&directory, "yaml", |name, text| {
            let file = ScenarioFile::parse(name, text, &scenario::no_files).unwrap();

            testkit::each_text(&directory, "key", |_, key| {
                let key = Key::parse(key.trim()).unwrap();
                assert!(key.digest.is_some() && key.is_of(&file), "{bug}: {key}");
            });
        });
    }
}

#[test]
fn unknown_names_are_rejected() {
    let refuse = |file: &ScenarioFile, settings: Settings, expected: &str| match scenario::run(
        file,
        &settings,
        1,
        &RecordOptions::default(),
    ) {
        Err(error) => assert_eq!(error.to_string(), expected),
        Ok(_) => panic!("not refused: {expected}"),
    };
    let file = scenario(&format!("{CALM}faults: [{{name: a, for: 5s, pause: {{process: kubelet-1}}}}]\n"));
    let message = "test.yaml: fault \"a\": unknown process \"kubelet-1\"; expected one of: etcd, kube-apiserver-0, \
                   kube-controller-manager-0";
    refuse(&file, Settings::default(), message);
    let file = scenario(&format!(
        "parameters: {{count: 3}}\n{CALM}faults: [{{name: a, for: '${{count * 1s}}', stallEtcd: {{}}}}]\n"
    ));
    let without = Settings { without: ["b".to_owned()].into(), ..Settings::default() };
    refuse(&file, without, "test.yaml: unknown fault \"b\"; did you mean \"a\"?");
    let gate = Settings { gates: [("AtomicFifo".to_owned(), true)].into(), ..Settings::default() };
    refuse(&file, gate, "test.yaml: unknown feature gate \"AtomicFifo\"; did you mean \"AtomicFIFO\"?");
    let parameter = |name: &str, value: &str| Settings {
        parameters: [(name.to_owned(), value.to_owned())].into(),
        ..Settings::default()
    };
    refuse(&file, parameter("cuont", "1"), "test.yaml: unknown parameter \"cuont\"; did you mean \"count\"?");
    refuse(&file, parameter("count", "many"), "test.yaml: parameter count must be a number, not \"many\"");
    assert!(matches!(
        scenario::run(&file, &parameter("count", "-1"), 1, &RecordOptions::default()),
        Err(RunError::Scenario(_))
    ));
}

#[test]
fn a_run_records_its_pod_counts_over_time() {
    let figures = "figures:\n- {name: peak, maxLivePods: {kind: ReplicaSet, name: web}}\n- {name: writes, writes: {resource: pods}}\n";
    let file = scenario(&format!("{CALM}{CONVERGES}{figures}"));
    let run = scenario::run(&file, &Settings::default(), 1, &RecordOptions::default()).unwrap();
    let [course] = &run.courses[..] else { panic!("only what goes up and down: {:?}", run.courses) };
    assert_eq!(course.figure, "peak");
    let highest = course.points.iter().map(|(_, value)| *value).fold(0.0, f64::max);
    assert_eq!(Some(highest), run.result.figure("peak"));
    assert_eq!(course.points[0], (std::time::Duration::ZERO, 0.0), "it begins with the state at the start");
    assert!(course.points.is_sorted_by(|a, b| a.0 < b.0 && a.1 != b.1), "{:?}", course.points);
}

#[test]
fn the_resource_usage_of_containers_causes_eviction() {
    let text = "topology: {nodes: 1, controllers: [node-lifecycle-controller]}\ndeadlines: {faultsStop: 1m, liveness: 3m}\n\
                behaviours: [{disk: {growthPerSecond: 2Gi, max: 95Gi}}]\nsteps:\n- create: {apiVersion: v1, kind: Pod, \
                metadata: {name: logger}, spec: {containers: [{name: c, image: app}]}}\n- waitFor: {kind: Pod, name: \
                logger, field: status.reason, equals: Evicted, timeout: 2m}\nproperties: [{rule: no-orphans}]\n";
    let run = run(text, 1);
    let failed: Vec<_> = run.result.findings_of(FindingKind::StepFailed).collect();
    assert!(failed.is_empty(), "{failed:?}");
}
