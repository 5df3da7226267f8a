//! The options that make pods and volumes behave as operators expect.

use super::run;
use object::{ObjectExt, Value};

const POD: &str = r#"
steps:
- create:
    apiVersion: v1
    kind: Pod
    metadata: {name: db}
    spec:
      initContainers: [{name: prepare, image: "db:1"}]
      containers: [{name: db, image: "db:1"}, {name: exporter, image: "db:1"}]
deadlines: {runLength: 3m}
"#;

/// Returns the status of a pod whose three containers have the same image.
fn check(merges: bool, behaviours: &str) -> Value {
    let topology = format!("topology: {{nodes: 1, mergeBehaviours: {merges}}}");
    let state = run(&format!("{topology}\nbehaviours: [{behaviours}]{POD}"), 1).state;
    state.get("pods", "default", "db").expect("the pod exists")["status"].clone()
}

fn restarts(status: &Value) -> Vec<bool> {
    status["containerStatuses"].items().iter().map(|it| it["restartCount"].int() > 0).collect()
}

#[test]
fn a_rule_for_exec_keeps_the_defaults_only_if_rules_are_merged() {
    let rule = r#"{pods: {image: "db:1"}, exec: [{command: dbctl, output: ok}]}"#;
    assert_eq!(check(true, rule)["phase"], "Running");
    assert_eq!(check(false, rule)["phase"], "Pending", "existing scenarios keep their traces");
}

#[test]
fn a_rule_can_name_a_container() {
    let status = check(false, "{pods: {container: exporter}, exits: {after: 5s, code: 1}}");
    assert_eq!(restarts(&status), [false, true]);
}

#[test]
fn a_merged_rule_changes_only_the_fields_that_it_sets() {
    let crashes = "{pods: {container: db}, exits: {after: 5s, code: 1}}";
    assert_eq!(restarts(&check(true, &format!("{crashes}, {{log: hello}}"))), [true, false]);
    let healed = format!("{crashes}, {{pods: {{container: db}}, exits: never}}");
    assert_eq!(restarts(&check(true, &healed)), [false, false]);
}

const GROWS: &str = r"
steps:
- create:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  - apiVersion: v1
    kind: Pod
    metadata: {name: db}
    spec:
      containers: [{name: db, image: db}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
- {at: 60s, patch: {kind: PersistentVolumeClaim, name: data, merge: {spec: {resources: {requests: {storage: 2Gi}}}}}}
- {at: 60500ms, patch: {kind: PersistentVolumeClaim, name: data, merge: {spec: {resources: {requests: {storage: 3Gi}}}}}}
";

#[test]
fn a_volume_grows_to_the_last_request_even_if_the_resizer_crashes() {
    for faults in ["[]", "[{at: 60700ms, for: 5s, crash: {process: csi-resizer}}]"] {
        let run = run(&format!("topology: {{nodes: 1, volumeExpansion: true}}\nfaults: {faults}{GROWS}"), 1);
        assert_eq!(run.result.findings, []);
        let claim = run.state.get("persistentvolumeclaims", "default", "data").expect("the PVC exists");
        let volume = run.state.list("persistentvolumes", None).next().expect("the PV exists");
        assert_eq!(volume["spec"]["capacity"]["storage"], "3Gi");
        assert_eq!(claim["status"]["capacity"]["storage"], "3Gi");
        assert!(claim.conditions().is_empty(), "{claim}");
    }
}
