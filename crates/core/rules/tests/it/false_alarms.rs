//! Healthy states that look broken, each with the broken states that are closest to it.

use object::Value;

use crate::objects::{findings, node, object, pod, with};

fn reports(code: &str, objects: &[&Value]) -> bool {
    findings(objects).iter().any(|finding| finding.code == code)
}

#[test]
fn a_pod_may_wait_for_a_predecessor_that_frees_its_place() {
    let owner = (
        "metadata.ownerReferences",
        "[{apiVersion: apps/v1, kind: ReplicaSet, name: web, uid: u, controller: true}]",
    );
    let size = ("spec.containers", "[{name: app, resources: {requests: {cpu: '3'}}}]");
    let old = pod("old", &[owner, size, ("metadata.deletionTimestamp", "@12:10")]);
    let waiting = |message: &str| {
        let conditions =
            format!("[{{type: PodScheduled, status: 'False', reason: Unschedulable, message: {message}}}]");
        pod("new", &[("spec", "{}"), owner, size, ("status.conditions", &conditions)])
    };
    let fails = |objects: &[&Value]| reports("POD_UNSCHEDULABLE", objects);

    for message in ["didn't match pod anti-affinity rules", "didn't have free ports", "Insufficient cpu"] {
        assert!(!fails(&[&node(), &old, &waiting(message)]), "{message}");
        assert!(!fails(&[&old, &waiting(message)]), "{message}");
    }

    let new = waiting("Insufficient cpu");
    let larger = ("spec.containers", "[{name: app, resources: {requests: {cpu: '5'}}}]");
    assert!(fails(&[&node(), &old, &waiting("volume node affinity conflict")]));
    assert!(fails(&[&node(), &old, &with(&new, &[larger])]));
    assert!(fails(&[&node(), &old, &with(&new, &[("spec.nodeSelector", "{pool: gpu}")])]));
    assert!(fails(&[&node(), &old, &new, &with(&new, &[("metadata.name", "second")])]));
    assert!(fails(&[&node(), &with(&old, &[("metadata.deletionTimestamp", "@11:50")]), &new]));
    assert!(fails(&[&with(&node(), &[("spec.unschedulable", "true")]), &old, &new]));
}

const LATER: (&str, &str) = ("metadata.creationTimestamp", "@11:00");

#[test]
fn a_failed_pod_is_superseded_only_by_a_later_success_at_the_same_task() {
    let failed = pod("migrate", &[("status.phase", "Failed")]);
    let retry = pod("migrate-retry-1", &[("status.phase", "Succeeded"), LATER]);
    assert!(!reports("POD_FAILED", &[&failed, &retry]));

    for change in [
        ("metadata.creationTimestamp", "@01:00"),
        ("metadata.name", "backup"),
        ("metadata.labels", "{shard: b}"),
        ("spec.containers", "[{name: app, image: app, args: [other]}]"),
        ("status.phase", "Running"),
    ] {
        assert!(reports("POD_FAILED", &[&failed, &with(&retry, &[change])]), "{change:?}");
    }
}

#[test]
fn an_installer_is_superseded_only_on_its_own_node() {
    let installer = |revision: u32, node: &str, phase: &str| {
        let owner =
            format!("[{{apiVersion: v1, kind: ConfigMap, name: revision-status-{revision}, uid: u}}]");
        pod(
            &format!("installer-{revision}-{node}"),
            &[("metadata.ownerReferences", &owner), ("spec.nodeName", node), ("status.phase", phase)],
        )
    };
    let failed = installer(3, "node-1", "Failed");

    assert!(!reports("POD_FAILED", &[&failed, &with(&installer(4, "node-1", "Succeeded"), &[LATER])]));
    assert!(reports("POD_FAILED", &[&failed, &with(&installer(4, "node-2", "Succeeded"), &[LATER])]));
}

const OF_CRON_JOB: (&str, &str) = (
    "metadata.ownerReferences",
    "[{apiVersion: batch/v1, kind: CronJob, name: sync, uid: u, controller: true}]",
);

fn cron_job(last_run: &str) -> Value {
    object(
        "batch/v1",
        "CronJob",
        "sync",
        &[
            ("spec.schedule", "'*/5 * * * *'"),
            ("status.lastScheduleTime", last_run),
            ("status.lastSuccessfulTime", last_run),
        ],
    )
}

#[test]
fn a_failed_job_is_superseded_by_a_retry_or_by_a_deleted_later_run() {
    let failed = object(
        "batch/v1",
        "Job",
        "sync-1",
        &[("status.conditions", "[{type: Failed, status: 'True', lastTransitionTime: @10:00}]")],
    );
    let complete =
        object("batch/v1", "Job", "sync-2", &[("status.conditions", "[{type: Complete, status: 'True'}]")]);
    assert!(!reports("JOB_FAILED", &[&failed, &with(&complete, &[LATER])]));
    assert!(reports("JOB_FAILED", &[&failed, &complete]));

    let failed = with(&failed, &[OF_CRON_JOB]);
    assert!(!reports("JOB_FAILED", &[&failed, &cron_job("@11:00")]));
    assert!(reports("JOB_FAILED", &[&failed, &cron_job("@09:00")]));
}

#[test]
fn a_slow_export_does_not_make_a_cron_job_late() {
    let node_at = |time: &str| {
        with(
            &node(),
            &[(
                "status.conditions",
                &format!("[{{type: Ready, status: 'True', lastHeartbeatTime: {time}}}]"),
            )],
        )
    };
    let job = object("batch/v1", "Job", "sync-2", &[OF_CRON_JOB, LATER]);

    assert!(!reports("CRONJOB_LATE", &[&cron_job("@08:00"), &node_at("@08:00")]));
    assert!(!reports("CRONJOB_LATE", &[&cron_job("@08:00"), &job]));
    assert!(reports("CRONJOB_LATE", &[&cron_job("@08:00"), &node_at("@11:58")]));
    assert!(reports("CRONJOB_LATE", &[&cron_job("@02:00"), &node_at("@08:00")]));
}

fn is_healthy(status: &str) -> bool {
    findings(&[&object("example.com/v1", "Cache", "main", &[("status", status)])]).is_empty()
}

#[test]
fn the_head_word_decides_the_polarity_of_a_condition() {
    let passes =
        |name: &str, status: &str| is_healthy(&format!("conditions: [{{type: {name}, status: '{status}'}}]"));

    for name in ["UnsupportedConfigOverridesUpgradeable", "ErrorPagesReady", "FailedPodCleanupSucceeded"] {
        assert!(passes(name, "True"), "{name}");
    }
    for name in ["PodsNotReady", "FailedToBecomeReady", "FailedReady", "ReadyCheckDegraded", "InvalidConfig"]
    {
        assert!(!passes(name, "True"), "{name}");
    }
    assert!(!passes("ErrorPagesReady", "False"));
}

#[test]
fn the_last_error_is_history_after_a_success() {
    let revision = "lastFailedRevision: 6, lastFailedRevisionErrors: [refused]";
    assert!(is_healthy(&format!("nodes: [{{currentRevision: 6, {revision}}}]")));
    assert!(!is_healthy(&format!("nodes: [{{currentRevision: 5, {revision}}}]")));

    let error = "lastError: refused, lastErrorTime: @10:00";
    assert!(is_healthy(&format!("{{{error}, lastSuccessTime: @11:00}}")));
    assert!(!is_healthy(&format!("{{{error}, lastSuccessTime: @09:00}}")));
    assert!(!is_healthy(&format!("{{{error}, lastSuccessfulLoginTime: @11:00}}")));
}

#[test]
fn a_migration_is_superseded_by_another_of_the_same_resource() {
    let migration = |name: &str, resource: &str, result: &str| {
        let conditions = format!("[{{type: {result}, status: 'True', lastUpdateTime: @10:00}}]");
        object(
            "migration.k8s.io/v1alpha1",
            "StorageVersionMigration",
            name,
            &[("spec.resource.resource", resource), ("status.conditions", &conditions)],
        )
    };
    let failed = migration("a", "secrets", "Failed");

    assert!(!reports("CUSTOM_RESOURCE_FAILED", &[&failed, &migration("b", "secrets", "Succeeded")]));
    assert!(reports("CUSTOM_RESOURCE_FAILED", &[&failed, &migration("b", "pods", "Succeeded")]));
}
