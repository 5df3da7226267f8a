//! `seaworthy check --active` on a simulated cluster.

mod probes;

use crate::common::cli;
use crate::support::up;
use testkit::Cli;

/// Asserts that the namespace named in a run's output has been deleted.
#[track_caller]
fn assert_namespace_deleted(cluster: &Cli, output: &str, before: &str) {
    let name =
        output.split_once(before).and_then(|(_, rest)| rest.split([',', '\n']).next()).expect("it names one");
    let ran = cluster.run(["check", "--kubeconfig", "ship.yaml", "--namespace", name]);
    assert!(ran.stderr.contains(&format!("namespace {name:?} not found")), "{}", ran.transcript());
}

#[test]
#[ignore = "slow"]
fn active_checks_pass_on_a_simulated_cluster_and_clean_up() {
    let cluster = cli();
    let running = up(&cluster, &["--nodes", "3"]);
    let ran = cluster.run(["check", "--active", "--kubeconfig", "ship.yaml"]);
    assert_eq!(ran.code, Some(0), "{}", ran.transcript());
    let works = ["PASS  active-network", "PASS  active-rollout", "PASS  active-volumes"];
    // The simulation does not enforce NetworkPolicies, and the report says so.
    for expected in works.iter().chain(&["ACTIVE_POLICY_UNKNOWN_HERE", "Created and deleted"]) {
        assert!(ran.stdout.contains(expected), "{expected}: {}", ran.transcript());
    }
    assert!(
        ran.stderr.contains("network: 1 Service, and 2 pods per node"),
        "what it makes is said before: {}",
        ran.stderr
    );
    assert_namespace_deleted(&cluster, &ran.stderr, "in namespace ");
    let policies = ["check", "--active=policies", "--kubeconfig", "ship.yaml"];
    let severe = [&policies[..], &["--severity", "ACTIVE_POLICY_UNKNOWN_HERE=fail"]].concat();
    cluster.run(&severe).exits(1);
    cluster.run([&severe[..], &["--waive", "ACTIVE_POLICY_UNKNOWN_HERE=no CNI here"]].concat()).exits(0);

    let alone =
        cluster.run(["check", "--active=rollout", "--only=active", "--kubeconfig=ship.yaml", "-o=json"]);
    let report = alone.exits(0);
    assert!(report.contains("active-rollout") && !report.contains("pod-health"), "{report}");
    cluster.run(["check", "--only=active", "--kubeconfig=ship.yaml"]).exits(2);
    cluster.run(["check", "--active", "--only=active,pod-health", "--kubeconfig=ship.yaml"]).exits(2);

    running.terminate().exits(0);
}

#[test]
#[ignore = "slow"]
fn a_rollout_of_pods_that_crash_after_a_second_fails() {
    const SCENARIO: &str = "
apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata: {name: crash}
kubernetesVersion: 1.36
topology: {nodes: 3}
behaviours: [{pods: {namePrefix: rollout}, exits: {after: 1s, code: 1}}]
";

    let cluster = cli();
    cluster.write("crash.yaml", SCENARIO);
    let running = up(&cluster, &["--scenario=crash.yaml"]);

    let ran = cluster.run(["check", "--active=rollout", "--step-timeout=10s", "--kubeconfig=ship.yaml"]);
    assert!(ran.exits(1).contains("ACTIVE_ROLLOUT_STUCK"), "{}", ran.transcript());
    running.terminate().exits(0);
}

#[test]
#[ignore = "slow"]
fn the_wait_for_crashes_does_not_count_against_the_step_timeout() {
    let cluster = cli();
    let running = up(&cluster, &["--nodes=3"]);

    cluster.run(["check", "--active=rollout", "--step-timeout=6s", "--kubeconfig=ship.yaml"]).exits(0);
    running.terminate().exits(0);
}

#[test]
#[ignore = "slow"]
fn the_next_run_deletes_the_leftovers_of_a_killed_run() {
    let cluster = cli();
    // One earlier run left a namespace and a pod that reads a PVC in another namespace. A second run left
    // only such a pod.
    let pod = |run: &str| {
        format!(
            "---\napiVersion: v1\nkind: Pod\nmetadata: {{name: canary-{run}, namespace: default, labels: {{\
             canary.seaworthy.dev/run: {run}}}}}\nspec: {{containers: [{{name: canary, image: seaworthy}}]}}\n"
        )
    };
    let namespace = "apiVersion: v1\nkind: Namespace\nmetadata:\n  name: seaworthy-canary-0badc0de\n  \
                     labels: {canary.seaworthy.dev/run: 0badc0de}\n  \
                     annotations: {canary.seaworthy.dev/alive: '2026-01-01T00:00:00Z'}\n";
    let left = [namespace, &pod("0badc0de"), &pod("0badf00d")].concat();
    cluster.write("left.yaml", left);
    let running = up(&cluster, &["--manifests", "left.yaml"]);
    let ran = cluster.run(["check", "--active=rollout", "--kubeconfig", "ship.yaml"]);
    assert_eq!(ran.code, Some(0), "{}", ran.transcript());
    assert_namespace_deleted(&cluster, &ran.stderr, "test objects of an earlier run in namespace ");
    let ran = cluster.run(["check", "--kubeconfig", "ship.yaml", "--only", "pod-health", "--format", "json"]);
    assert!(!ran.stdout.contains("0bad") && ran.stdout.contains("\"count\": 0"), "{}", ran.stdout);
    running.terminate().exits(0);
}

#[test]
#[ignore = "slow"]
fn no_test_pod_goes_to_an_untainted_windows_node() {
    // Simulated nodes run any image, so a policy rejects the pods that could land on Windows.
    const MANIFESTS: &str = r#"
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: linux}
spec:
  matchConstraints: {resourceRules: [{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods]}]}
  validations: [{expression: "object.spec.nodeSelector['kubernetes.io/os'] == 'linux'"}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: linux}
spec: {policyName: linux, validationActions: [Deny]}
---
apiVersion: v1
kind: Node
metadata: {name: node-1, labels: {kubernetes.io/os: NODE_OS}}
status: {capacity: {cpu: 4, memory: 8Gi, pods: 110}}
"#;

    for (os, objects) in [("windows", 6), ("linux", 8)] {
        let cluster = cli();
        cluster.write("cluster.yaml", MANIFESTS.replace("NODE_OS", os));
        let running = up(&cluster, &["--nodes=2", "--manifests=cluster.yaml"]);

        let ran =
            cluster.run(["check", "--active=network,rollout", "--kubeconfig=ship.yaml", "--format=json"]);
        let report = ran.exits(0);
        assert!(report.contains(&format!("Created and deleted {objects} test objects")), "{report}");
        assert_eq!(report.contains("test pods need Linux"), os == "windows");
        running.terminate().exits(0);
    }
}

#[test]
fn an_unknown_active_check_is_refused() {
    let ran = cli().run(["check", "--active=networks"]);
    assert_eq!(ran.code, Some(2));
    assert!(ran.stderr.contains("the active checks are network, policies"), "{}", ran.stderr);
}
