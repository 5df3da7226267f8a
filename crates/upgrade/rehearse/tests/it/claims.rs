//! Tests the claims of upgrades and rollbacks.

use crate::platforms::with_node_label;
use crate::simulated::{cluster, conclude, play};
use object::{Value, value};
use report::claims::{ClaimResult, Status};
use report::{Decision, Report};

/// AKS gives its nodes new disks, and cannot roll back its control plane.
const AKS: &str = "kubernetes.azure.com/agentpool";

fn manifest(api_version: &str, kind: &str, name: &str, spec: Value) -> Value {
    let metadata = value!({"name": name, "namespace": "shop"});
    value!({"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec})
}

fn pod_spec() -> Value {
    value!({"containers": [{"name": "app", "image": "app:1"}]})
}

fn workload(kind: &str, name: &str, pod: Value) -> Value {
    let labels = value!({"app": name});
    let template = value!({"metadata": {"labels": &labels}, "spec": pod});
    manifest("apps/v1", kind, name, value!({"selector": {"matchLabels": labels}, "template": template}))
}

fn upgrade(objects: Vec<Value>) -> Report {
    conclude(play(objects, "1.35", "1.36").unwrap())
}

/// Returns the name and the result of each claim of a chapter.
fn results(report: &Report, chapter: usize) -> Vec<(&str, Option<ClaimResult>)> {
    let claims = report.chapters[chapter].claims.as_ref().unwrap().iter();
    claims.map(|claim| (claim.object.name.as_str(), claim.result())).collect()
}

#[test]
#[ignore = "slow"]
fn a_healthy_cluster_gets_go_on_a_platform_without_rollback() {
    let budget = value!({"maxUnavailable": 1, "selector": {"matchLabels": {"app": "db"}}});
    let job = value!({"spec": {"template": {"spec": pod_spec().with(&["restartPolicy"], "Never")}}});

    let mut objects = with_node_label(cluster(), AKS);
    objects.extend([
        manifest("policy/v1", "PodDisruptionBudget", "db", budget),
        workload("DaemonSet", "agent", pod_spec()),
        workload("Deployment", "idle", pod_spec()).with(&["spec", "replicas"], 0),
        manifest("batch/v1", "CronJob", "nightly", value!({"schedule": "0 3 * * *", "jobTemplate": job})),
        workload("Deployment", "web", pod_spec()),
        manifest("v1", "Service", "front", value!({"selector": {"app": "web"}, "ports": [{"port": 80}]})),
    ]);
    let report = upgrade(objects);

    let expected = [
        ("agent", Some(ClaimResult::StaysUp)),
        ("db", Some(ClaimResult::StaysUp)),
        ("idle", Some(ClaimResult::Untouched)),
        ("nightly", Some(ClaimResult::Untouched)),
        ("web", Some(ClaimResult::Down)),
    ];
    assert_eq!([results(&report, 0), results(&report, 1)], [expected, expected]);
    assert_eq!(report.decision, Some(Decision::Go), "{:?}", report.coverage);

    let headline = &report.chapters[0].headline;
    assert!(headline.starts_with("4 of 5 workloads stay up, 1 is down for up to"), "{headline}");
}

#[test]
#[ignore = "slow"]
fn what_is_lost_for_good_or_was_not_run_leaves_the_upgrade_undecided() {
    let container = pod_spec()["containers"][0]
        .clone()
        .with(&["volumeMounts"], value!([{"name": "data", "mountPath": "/data"}]));
    let with_data =
        value!({"containers": [container], "volumes": [{"name": "data", "hostPath": {"path": "/srv"}}]});

    for (object, result) in [
        (workload("Deployment", "a", with_data), Some(ClaimResult::LosesData)),
        (manifest("v1", "Pod", "a", pod_spec().with(&["nodeName"], "n1")), Some(ClaimResult::NeverRecovers)),
        (workload("Fleet", "a", pod_spec()).with(&["apiVersion"], "example.com/v1"), None),
    ] {
        let report = upgrade([with_node_label(cluster(), AKS), vec![object]].concat());

        assert_eq!(results(&report, 0)[0], ("a", result));
        assert_eq!((report.decision, report.verdict.exit_code), (Some(Decision::Unknown), 0), "{result:?}");
    }
}

#[test]
#[ignore = "slow"]
fn a_daemonset_needs_new_pods_only_on_new_machines() {
    let status = |mut objects: Vec<Value>| {
        objects.push(workload("DaemonSet", "agent", pod_spec().with(&["hostPID"], true)));
        let copy = scenario::simulation::import(&crate::simulated::view(objects));
        let running = scenario::simulation::run_idle(&copy, std::time::Duration::from_secs(30), 1).unwrap();

        // The namespace now forbids what the running pods do.
        let mut objects: Vec<Value> = running.objects().cloned().collect();
        for namespace in objects.iter_mut().filter(|object| object["kind"] == "Namespace") {
            namespace.set(&["metadata", "labels", "pod-security.kubernetes.io/enforce"], "baseline");
        }
        upgrade(objects).chapters[0].claims.as_ref().unwrap().iter().next().unwrap().status()
    };

    assert_eq!(status(cluster()), Status::Holds);
    assert_ne!(status(with_node_label(cluster(), AKS)), Status::Holds);
}

#[test]
#[ignore = "slow"]
fn a_preflight_failure_outweighs_the_simulated_pods() {
    let volume = value!({"name": "site", "gitRepo": {"repository": "site.git"}});
    let object = workload("Deployment", "a", pod_spec().with(&["volumes"], value!([volume])));

    assert_eq!(results(&upgrade([cluster(), vec![object]].concat()), 0)[0], ("a", Some(ClaimResult::Fails)));
}
