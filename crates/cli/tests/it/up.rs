//! `seaworthy up`, with clients that connect through its kubeconfig.

use crate::common::cli;
use crate::support::up;

/// Returns the error message for an invalid command line.
fn refused(arguments: &[&str]) -> String {
    let cli = cli();
    cli.write("bad-tokens", "admintoken,admin,admin\nhalf\n");
    cli.write("bad.yaml", "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: Not A Name\n");
    cli.write("notes.txt", "to do: paint the hull\n");
    let ran = cli.run([&["up", "--listen", "127.0.0.1:0"], arguments].concat());
    assert_eq!(ran.code, Some(2), "{}", ran.transcript());
    ran.stderr
}

#[test]
#[ignore = "slow"]
fn another_command_finds_the_cluster_by_its_kubeconfig() {
    let cli = cli();
    let manifest = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web, namespace: default}\nspec:\n  replicas: 2\n  \
                    selector: {matchLabels: {app: web}}\n  template:\n    metadata: {labels: {app: web}}\n    spec:\n      \
                    containers: [{name: web, image: nginx}]\n";
    cli.write("manifests/web.yaml", manifest);
    let running = up(&cli, &["--nodes", "2", "--manifests", "manifests"]);
    let checked = cli.run(["check", "--kubeconfig", "ship.yaml", "--only", "pod-health"]);
    assert!(checked.stdout.contains("context seaworthy"), "{}", checked.transcript());
    let ended = running.terminate();
    let stdout = ended.exits(0);
    assert!(stdout.contains("2 nodes, seed 1, speed 1x"), "{stdout}");
    assert!(stdout.contains("kubectl --kubeconfig ship.yaml get nodes"), "{stdout}");
    assert!(stdout.ends_with("Stopped the simulated cluster\n"), "{stdout}");
}

/// On a staging cluster, the plan's own commands perform the upgrade, and the first failure stops it.
#[test]
#[ignore = "slow"]
fn a_plan_is_executed_on_a_running_cluster() {
    let cli = cli();
    let plan = "apiVersion: seaworthy.dev/v1alpha1\nkind: UpgradePlan\nfrom: 1.36.3\nsoak: 1s\ndrainTimeout: 2s\nsteps:\n\
                - {upgrade: controllers, to: 1.36.9, run: 'echo $PART $RELEASE >> done.txt'}\n\
                - {upgrade: nodes, nodes: [node-1], to: 1.36.9, run: 'echo $NODE >> done.txt'}\n\
                - {upgrade: nodes, nodes: [node-2], to: 1.36.9, run: 'echo $NODE >> done.txt'}\n";
    cli.write("plan.yaml", plan);
    let running = up(&cli, &["--nodes", "2"]);
    let command =
        ["rehearse", "--plan", "plan.yaml", "--kubeconfig", "ship.yaml", "--context", "seaworthy", "--live"];
    let upgraded = cli.run(command);
    let stdout = upgraded.exits(1);
    for expected in [
        "stopped at step 2 of 3",
        "expected kubelet version 1.36.9, found v1.36.3",
        "--plan plan.yaml --context seaworthy --kubeconfig ship.yaml --start-at 2",
        "--back-from 2",
    ] {
        assert!(stdout.contains(expected), "{expected}: {}", upgraded.transcript());
    }
    assert!(
        upgraded.stderr.contains("1. controllers to 1.36.9\n"),
        "progress without a terminal: {}",
        upgraded.stderr
    );
    let done = std::fs::read_to_string(cli.directory().join("done.txt")).expect("the commands ran");
    assert_eq!(done, "controllers 1.36.9\nnode-1\n");

    let resumed = cli.run([&command[..], &["--start-at", "3"]].concat());
    for expected in ["compared with its saved state", "step 2"] {
        assert!(resumed.exits(1).contains(expected), "{expected}: {}", resumed.transcript());
    }

    cli.write("plan.seaworthy.state.json", "{}");
    let refused = cli.run([&command[..], &["--start-at", "3"]].concat());
    refused.exits(2);
    assert_eq!(cli.read("plan.seaworthy.state.json"), "{}", "{}", refused.transcript());

    let beyond = cli.run([&command[..], &["--start-at", "7"]].concat());
    beyond.exits(2);
    assert!(
        beyond.stderr.contains("the upgrade plan has no step 7; its last step is 3"),
        "{}",
        beyond.stderr
    );
    running.terminate().exits(0);
}

#[test]
#[ignore = "slow"]
fn a_cluster_has_a_default_storage_class_and_its_server_has_endpoints() {
    let cli = cli();
    let there = "apiVersion: storage.k8s.io/v1\nkind: StorageClass\nmetadata: {name: standard, annotations: \
                 {storageclass.kubernetes.io/is-default-class: 'true'}}\nprovisioner: storage.seaworthy.dev\n---\n\
                 apiVersion: v1\nkind: Endpoints\nmetadata: {name: kubernetes, namespace: default}\n";
    cli.write("there.yaml", there);
    let running = up(&cli, &[]);
    cli.run(["drift", "--kubeconfig", "ship.yaml", "there.yaml"]).exits(0);
    running.terminate().exits(0);
    let running = up(&cli, &["--without", "provisioner"]);
    let gone = cli.run(["drift", "--kubeconfig", "ship.yaml", "there.yaml"]);
    assert!(gone.exits(1).contains("StorageClass standard"), "whoever provisions brings a class");
    running.terminate().exits(0);
}

#[test]
#[ignore = "slow"]
fn a_new_pvc_passes_a_trial_unless_its_driver_is_missing() {
    let cli = cli();
    let claim = "apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {name: data, namespace: default}\n\
                 spec: {storageClassName: standard, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}\n";
    let class = "apiVersion: storage.k8s.io/v1\nkind: StorageClass\nmetadata: {name: standard}\n\
                 provisioner: storage.seaworthy.dev\n";
    cli.write("claim.yaml", claim);
    cli.write("class.yaml", class);
    let trial = ["trial", "--kubeconfig", "ship.yaml", "--with", "claim.yaml"];

    let running = up(&cli, &[]);
    cli.run(trial).exits(0);
    running.terminate().exits(0);

    let running = up(&cli, &["--without", "provisioner", "-f", "class.yaml"]);
    assert!(cli.run(trial).exits(1).contains("CLAIM_DRIVER_MISSING"));
    running.terminate().exits(0);
}

#[test]
#[ignore = "slow"]
fn an_archive_loads_into_a_new_cluster_but_not_into_its_restarted_source() {
    let cli = cli();
    cli.write(
        "map.yaml",
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: settings, namespace: default}\n",
    );
    let load = ["copy", "load", "first.tar.gz", "--kubeconfig", "ship.yaml", "--context", "seaworthy"];

    let first = up(&cli, &["--state", "state", "-f", "map.yaml"]);
    cli.run(["copy", "take", "--kubeconfig", "ship.yaml", "-o", "first.tar.gz"]).exits(0);
    first.terminate().exits(0);

    let restarted = up(&cli, &["--state", "state"]);
    let refused = cli.run(load);
    assert!(refused.stderr.contains("the cluster that it was taken from"), "{}", refused.transcript());
    restarted.terminate().exits(0);

    let second = up(&cli, &[]);
    cli.run(load).exits(0);
    second.terminate().exits(0);
}

#[test]
fn a_port_in_use_is_reported_with_a_hint() {
    let taken = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = taken.local_addr().expect("an address").to_string();
    let ran = cli().run(["up", "--listen", &address]);
    assert_eq!(ran.code, Some(2), "{}", ran.transcript());
    assert!(ran.stderr.contains(&format!("cannot listen on {address}")), "{}", ran.stderr);
    assert!(ran.stderr.contains("--listen 127.0.0.1:0 to pick a free port"), "{}", ran.stderr);
}

#[test]
#[ignore = "slow"]
fn an_address_is_an_ip_address_or_localhost_with_a_port() {
    let cli = cli();
    for wrong in ["6443", "ship.example:6443", "127.0.0.1"] {
        let ran = cli.run(["up", "--listen", wrong]);
        assert_eq!(ran.code, Some(2), "{}", ran.transcript());
        let expected = "expected an IP address and a port, such as 127.0.0.1:6443";
        assert!(ran.stderr.contains(expected), "{}", ran.stderr);
    }
    let mut running = cli.spawn(["up", "--listen", "localhost:0", "--kubeconfig", "ship.yaml"]);
    assert!(running.wait_for_file("ship.yaml").contains("https://127.0.0.1:"));
    running.terminate().exits(0);
}

#[test]
#[ignore = "slow"]
fn file_errors_include_the_position() {
    let cases: [(&[&str], &str); 14] = [
        (
            &["--token-auth-file", "bad-tokens"],
            "bad-tokens: line 2: expected at least 3 fields (`token,user,uid`), but found 1 field",
        ),
        (&["--token-auth-file", "nowhere"], "nowhere: No such file"),
        (
            &["--manifests", "bad.yaml"],
            "bad.yaml:1 (document 1): the API server rejected ConfigMap Not A Name",
        ),
        (&["--manifests", "nowhere"], "nowhere: no such file"),
        (&["--kubeconfig", "notes.txt"], "notes.txt: not a kubeconfig"),
        (&["--kubeconfig", "no/where.yaml"], "directory no does not exist"),
        (&["--kubernetes-version", "1.20"], "only 1.29 to 1.37"),
        (&["--nodes", "3", "--without", "kubelets"], "each node needs a kubelet"),
        (&["--scenario", "no-such"], "\"no-such\" is not a file or a built-in scenario"),
        (&["--scenario", "bad.yaml"], "bad.yaml:1:"),
        (&["--state", "notes.txt"], "notes.txt is a file, but --state requires a directory"),
        (&["--without", "kubelet"], "a similar value exists: 'kubelets'"),
        (
            &["--without", "scheduler,kubeproxy"],
            "possible values: kubelets, provisioner, scheduler, controllers",
        ),
        (
            &["--speed", "fast"],
            "invalid speed \"fast\": expected `max`, `step`, or a multiple of real time such as `1x` or `10x`",
        ),
    ];
    for (arguments, expected) in cases {
        let stderr = refused(arguments);
        assert!(stderr.contains(expected), "{arguments:?}: {stderr}");
    }
}

#[test]
#[ignore = "slow"]
fn objects_survive_a_restart() {
    let cli = cli();
    cli.write(
        "map.yaml",
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: kept, namespace: default}\ndata: {a: b}\n",
    );
    up(&cli, &["--state", "state", "--manifests", "map.yaml"]).terminate().exits(0);
    let first = cli.read("ship.yaml");
    up(&cli, &["--state", "state"]).terminate().exits(0);
    assert!(cli.read("state/objects").contains("\"name\":\"kept\""));
    let access = |text: &str| text.lines().filter(|line| !line.contains("server:")).collect::<String>();
    assert_eq!(access(&first), access(&cli.read("ship.yaml")), "clients go on with what they know");
}

#[test]
fn a_scenario_runs_on_a_served_cluster() {
    let cli = cli();
    let ended = up(&cli, &["--scenario", "k8s-129795", "--speed", "max"]).terminate();
    assert!(ended.exits(0).contains("scenario k8s-129795"), "{}", ended.transcript());
}

#[test]
#[ignore = "slow"]
fn a_dump_is_served_in_its_own_version() {
    for (kubelet, flags, served) in [
        ("v1.30.4+k3s1", &[][..], "Kubernetes v1.30."),
        ("v1.23.5", &[], "Kubernetes v1.29."),
        ("v1.30.4+k3s1", &["--kubernetes-version", "1.33"], "Kubernetes v1.33."),
    ] {
        let cli = cli();
        let node = format!(
            "apiVersion: v1\nkind: Node\nmetadata: {{name: n1, uid: n1}}\nstatus: {{nodeInfo: {{kubeletVersion: {kubelet}}}}}\n"
        );
        cli.write("dump.yaml", &node);
        let running = up(&cli, &[&["--manifests", "dump.yaml"], flags].concat());
        let checked = cli.run(["check", "--kubeconfig", "ship.yaml", "--only", "pod-health"]);
        assert!(checked.stdout.contains(served), "{}", checked.transcript());
        running.terminate().exits(0);
    }
}

#[test]
#[ignore = "slow"]
fn the_api_server_starts_when_etcd_reports_progress_before_its_watch_exists() {
    let cli = cli();
    // With this seed, etcd handles the request for progress first.
    let _cluster = up(&cli, &["--seed", "10"]);

    cli.run(["check", "--kubeconfig", "ship.yaml"]).exits(0);
}
