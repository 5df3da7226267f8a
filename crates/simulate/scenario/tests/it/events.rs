//! Faults that an event triggers, and faults that hold back individual messages.

use super::{CALM, scenario};
use object::ObjectExt;
use scenario::{FindingKind, History, RecordOptions, Run, ScenarioFile, Settings};
use std::time::Duration;

const MANAGER: &str = "kube-controller-manager-0";
const STEPS: &str = "
steps:
- {at: 5s, scale: {kind: ReplicaSet, name: web, replicas: 5}}
- {at: 10s, scale: {kind: ReplicaSet, name: web, replicas: 4}}
figures: [{name: created, writes: {resource: pods, verb: create}}, {name: left, livePods: {}}]
";

fn body(faults: &str) -> String {
    format!("{CALM}{STEPS}featureGates: {{WatchListClient: false}}\nfaults: [{faults}]")
        .replace("KCM", MANAGER)
}

fn play(faults: &str) -> (Run, History) {
    let record = RecordOptions { history: true, ..RecordOptions::default() };
    let mut run = scenario::run(&scenario(&body(faults)), &Settings::default(), 1, &record).unwrap();
    let history = run.history.take().unwrap();
    (run, history)
}

fn believed_replicas(history: &History, second: u64) -> i64 {
    let place = history.place(Duration::from_secs(second));
    let seen = history.beliefs(MANAGER, place).state(history.state(place));
    seen.get("replicasets.apps", "default", "web").unwrap()["spec"]["replicas"].int()
}

#[test]
fn a_crash_fires_at_the_nth_write_before_or_after_its_response_and_nothing_follows_it() {
    let at = ["false", "true"].map(|answered| {
        let (run, history) = play(&format!("{{when: {{kind: Pod, event: created, by: KCM, nth: 4, answered: {answered}}}, for: 2s, crash: {{process: KCM}}}}"));
        let fault = &run.result.faults[0];
        assert_eq!([fault.at, fault.until].map(|at| history.state(history.place(at)).count("pods")), [4, 4]);
        fault.at
    });
    assert!(at[0] < at[1], "{at:?}");
}

#[test]
fn a_change_of_a_field_counts_when_it_is_stored_or_when_a_client_sees_it() {
    let late = "{delayWatch: {client: KCM, resource: replicasets.apps, delay: 3s}}";
    for (more, second) in [("from: 3", 5), ("to: 4", 10), ("nth: 2", 10), ("to: 4, seenBy: KCM", 13)] {
        let (run, _) = play(&format!(
            "{late}, {{when: {{kind: ReplicaSet, name: 'w*', field: spec.replicas, {more}}}, pause: {{process: KCM}}}}"
        ));
        assert_eq!(run.result.faults[1].at.as_secs(), second, "{more}");
    }
}

#[test]
fn a_trigger_that_never_fires_is_a_finding() {
    let (run, _) = play("{when: {kind: Job}, crash: {process: KCM}}");
    let finding = run.result.findings_of(FindingKind::NeverFired).next().unwrap();
    assert!(finding.message.contains("its trigger did not occur"), "{finding:?}");
}

#[test]
fn a_client_never_sees_the_state_that_was_held_back_and_does_see_the_last() {
    let change = "{kind: ReplicaSet, field: spec.replicas}";
    for (name, believed, created) in [("web", 3, 4.0), ("other", 5, 5.0)] {
        let (run, history) = play(&format!(
            "{{when: {change}, until: {change}, holdObject: {{client: KCM, resource: replicasets.apps, name: {name}}}}}"
        ));
        assert_eq!(run.result.faults[0].until.as_secs(), 10);
        assert_eq!([believed_replicas(&history, 9), believed_replicas(&history, 20)], [believed, 4]);
        assert_eq!([run.result.figure("created"), run.result.figure("left")], [Some(created), Some(4.0)]);
    }
}

#[test]
fn a_client_that_restarts_against_a_stalled_server_sees_older_state() {
    let (run, history) = play(
        "{name: stall, when: {kind: ReplicaSet, field: spec.replicas, to: 5}, stallCache: {apiserver: kube-apiserver-spare, resource: replicasets.apps}},
  {when: {kind: Pod, event: deleted, after: stall}, for: 2s, crash: {process: KCM, apiserver: kube-apiserver-spare}}",
    );
    assert_eq!([11, 20, 40].map(|second| believed_replicas(&history, second)), [4, 5, 4]);
    assert_eq!(run.result.figure("created"), Some(6.0));
}

#[test]
fn a_delayed_request_is_stored_late_and_a_delayed_response_holds_up_the_next() {
    for (kind, pods) in [("delayRequest", 3), ("delayResponse", 4)] {
        let (_, history) =
            play(&format!("{{at: 4s, {kind}: {{client: KCM, resource: pods, verb: create, delay: 2s}}}}"));
        assert_eq!(history.state(history.place(Duration::from_secs(6))).count("pods"), pods, "{kind}");
    }
}

#[test]
fn every_strategy_gives_several_orders_and_keeps_that_of_each_watch() {
    for strategy in ["random", "priority", "partial-order"] {
        let orders = (0..8).map(|seed| {
            let (run, history) =
                play(&format!("{{at: 4s, reorder: {{client: KCM, strategy: {strategy}, seed: {seed}}}}}"));
            let seen = history.receipts().filter_map(|(_, it)| match &it.what {
                controlplane::ReceiptKind::Event(event) if &*it.resource == "pods" => {
                    Some(event.object.revision())
                }
                _ => None,
            });
            assert!(seen.is_sorted());
            assert_eq!(run.result.figure("left"), Some(4.0));
            run.result.faults[0].details["only"].to_string()
        });
        assert!(orders.collect::<std::collections::BTreeSet<_>>().len() > 1, "{strategy}");
    }
}

#[test]
fn keeping_the_history_does_not_change_the_run() {
    let fault = "{when: {kind: Pod, event: deleted}, for: 1s, crash: {process: KCM}}";
    assert_eq!(play(fault).0.result, super::run(&body(fault), 1).result);
}

#[test]
fn impossible_faults_are_rejected() {
    for (fault, expected) in [
        ("when: {kind: Pood}, stallEtcd: {}", "did you mean \"Pod\""),
        ("when: {kind: Pod}, at: 1s, stallEtcd: {}", "either `at` or `when`"),
        ("when: {kind: Pod, to: 1}, stallEtcd: {}", "require `field`"),
        ("when: {kind: Pod, answered: true}, stallEtcd: {}", "requires `by`"),
        ("when: {kind: Pod, after: x}, stallEtcd: {}", "no earlier fault"),
        ("when: {kind: Pod, seenBy: nobody}, stallEtcd: {}", "nobody"),
        ("when: {kind: Pod, field: 'spec.containers[0]'}, stallEtcd: {}", "spec.containers.0.image"),
        ("changeField: {kind: Pod, name: a, field: metadata.name, to: b}", "storage key"),
        ("holdObject: {client: KCM, resource: pod}", "did you mean \"pods\""),
        ("crash: {process: KCM, apiserver: etcd}", "not an API server"),
        ("load: {perSecond: 99999999}", "20000"),
    ] {
        let text = format!(
            "apiVersion: seaworthy.dev/v1alpha1\nkind: Scenario\nmetadata: {{name: a}}{}",
            body(&format!("{{{fault}}}"))
        );
        let file =
            ScenarioFile::parse("a.yaml", &text, &scenario::no_files).map_err(scenario::RunError::from);
        let error =
            file.and_then(|file| scenario::check(&file, &Settings::default())).unwrap_err().to_string();
        assert!(error.contains(expected), "{fault}: {error}");
    }
}
