//! The comparison with the fault-free run.

use super::{CALM, run};
use rules::property::Outcome;

fn judge(fault: &str, masks: &str) -> (Outcome, Vec<String>) {
    let run = run(
        &format!(
            "{CALM}faults: [{fault}]\nproperties: [{{rule: same-as-faultless, parameters: {{masks: [{masks}]}}}}]"
        ),
        1,
    );
    (run.result.verdicts[0].outcome, run.differences.iter().map(ToString::to_string).collect())
}

#[test]
fn other_names_uids_and_times_are_no_difference() {
    assert_eq!(judge("{for: 9s, pause: {process: kube-controller-manager-0}}", ""), (Outcome::Held, vec![]));
}

#[test]
fn a_fault_that_never_struck_is_no_pass() {
    assert_eq!(
        judge("{at: 9s, changeField: {kind: Pod, name: none, field: spec.x, to: 1}}", "").0,
        Outcome::NeverReached
    );
}

#[test]
fn the_damage_of_one_changed_label_is_told() {
    let (outcome, differences) =
        judge("{at: 9s, changeField: {kind: Pod, name: 'web-*', field: metadata.labels.app, to: wec}}", "");
    assert_eq!(outcome, Outcome::Violated);
    assert_eq!(
        differences,
        ["Pod default/web-*: 4 created, 0 deleted, 4 left; without faults: 3 created, 0 deleted, 3 left"]
    );
}

#[test]
fn a_mask_hides_what_it_names_and_no_more() {
    let image = "{at: 9s, changeField: {kind: Pod, name: 'web-*', field: spec.containers.0.image, to: x}}";
    let twice = "{at: 9s, changeField: {kind: ReplicaSet, name: web, field: spec.replicas, to: 4}},
  {at: 12s, changeField: {kind: ReplicaSet, name: web, field: spec.replicas, to: 3}}";
    for (fault, mask, outcome) in [
        (image, "{kind: Pod, field: 'spec.containers.*.image'}", Outcome::Held),
        (image, "{kind: Pod, name: 'web-*'}", Outcome::Held),
        (image, "{kind: Pod, field: status}, {kind: Job}, {name: db}, {counts: any}", Outcome::Violated),
        (twice, "{kind: Pod, counts: any}", Outcome::Held),
        (twice, "{kind: Pod, counts: fewer}", Outcome::Violated),
    ] {
        assert_eq!(judge(fault, mask).0, outcome, "{mask}");
    }
}
