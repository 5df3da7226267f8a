//! A workload is rolled out when `kubectl rollout status` says so.

use view::RolloutStatus::{self, Complete, NotObserved, OldReplicas, Unavailable, Unconfirmed, Updating};
use view::Workload;

/// Checks a workload of three replicas with more fields of its spec and status.
#[track_caller]
fn check(kind: &str, spec: &str, status: &str, expected: RolloutStatus) {
    let mut object = object::yaml::parse(&format!(
        "{{apiVersion: apps/v1, kind: {kind}, metadata: {{generation: 2}}, spec: {{{spec}}}, status: {{{status}}}}}"
    )).unwrap();
    object.set(&["spec", "replicas"], 3);

    object.set(&["status", "observedGeneration"], 1);
    assert_eq!(Workload::of(&object).unwrap().rollout_status(), NotObserved);

    object.set(&["status", "observedGeneration"], 2);
    assert_eq!(Workload::of(&object).unwrap().rollout_status(), expected);
}

#[test]
fn a_deployment_needs_available_new_pods_and_no_old_ones() {
    for (status, expected) in [
        ("replicas: 4, updatedReplicas: 1, availableReplicas: 3", Updating { updated: 1, desired: 3 }),
        ("replicas: 4, updatedReplicas: 3, availableReplicas: 4", OldReplicas { count: 1 }),
        ("replicas: 3, updatedReplicas: 3, readyReplicas: 3", Unavailable { available: 0, desired: 3 }),
        ("replicas: 3, updatedReplicas: 3, availableReplicas: 3", Complete),
    ] {
        check("Deployment", "", status, expected);
    }
}

#[test]
fn a_deployment_past_its_deadline_is_not_rolled_out() {
    let status = "replicas: 3, updatedReplicas: 3, availableReplicas: 3, \
                  conditions: [{type: Progressing, reason: ProgressDeadlineExceeded}]";
    check("Deployment", "", status, Unconfirmed);
}

#[test]
fn a_stateful_set_is_rolled_out_down_to_its_partition() {
    let spec = "updateStrategy: {rollingUpdate: {partition: 2}}";

    for (status, expected) in [
        ("readyReplicas: 3", Updating { updated: 0, desired: 1 }),
        ("readyReplicas: 2, updatedReplicas: 1", Unavailable { available: 2, desired: 3 }),
        ("readyReplicas: 3, updatedReplicas: 1, currentRevision: a, updateRevision: b", Complete),
    ] {
        check("StatefulSet", spec, status, expected);
    }
}

#[test]
fn a_stateful_set_without_strategy_parameters_needs_equal_revisions() {
    for (revision, expected) in [("a", Unconfirmed), ("b", Complete)] {
        let status =
            format!("readyReplicas: 3, updatedReplicas: 3, currentRevision: {revision}, updateRevision: b");
        check("StatefulSet", "updateStrategy: {type: RollingUpdate}", &status, expected);
    }
}

#[test]
fn on_delete_is_rolled_out_once_all_pods_are_replaced() {
    for (updated, expected) in [(2, Updating { updated: 2, desired: 3 }), (3, Complete)] {
        let status =
            format!("readyReplicas: 3, updatedReplicas: {updated}, currentRevision: a, updateRevision: b");
        check("StatefulSet", "updateStrategy: {type: OnDelete}", &status, expected);
    }
}

#[test]
fn a_daemon_set_needs_an_available_new_pod_on_each_node() {
    for (status, expected) in [
        ("updatedNumberScheduled: 1, numberAvailable: 2", Updating { updated: 1, desired: 2 }),
        ("updatedNumberScheduled: 2, numberReady: 2", Unavailable { available: 0, desired: 2 }),
        ("updatedNumberScheduled: 2, numberAvailable: 2", Complete),
    ] {
        check("DaemonSet", "", &format!("desiredNumberScheduled: 2, {status}"), expected);
    }
}

#[test]
fn a_replica_set_only_needs_ready_pods() {
    check("ReplicaSet", "", "replicas: 3, readyReplicas: 2", Unavailable { available: 2, desired: 3 });
    check("ReplicaSet", "", "replicas: 3, readyReplicas: 3", Complete);
}
