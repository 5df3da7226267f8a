//! A copy is harmless to the cluster that it was taken from, and `load` says when it does not work.

use super::{archive, cli, parsed, run, up};

const NAMES: &str = "{apiVersion: seaworthy.dev/v1alpha1, kind: Names, names: [{from: prod, to: stage}]}";

#[test]
fn velero_can_neither_bind_the_disks_nor_expire_the_backup() {
    let cli = cli();
    cli.write("names.yaml", NAMES);
    cli.write(
        "volume.yaml",
        "{apiVersion: v1, kind: PersistentVolume, metadata: {name: data, uid: a}, status: {phase: Available}, spec: \
         {persistentVolumeReclaimPolicy: Retain, csi: {driver: ebs.csi.aws.com, volumeHandle: vol-123}}}",
    );
    run(&cli, "copy rename -f volume.yaml --map names.yaml -o backup/").exits(0);
    let for_velero = archive(&cli, "backup/backup.tar.gz").split_off("resources/");
    let placeholder = parsed(&for_velero["resources/persistentvolumes/cluster/data.json"]);
    assert_eq!(placeholder["spec"]["persistentVolumeReclaimPolicy"], "Delete");
    assert!(
        for_velero.iter().all(|(path, text)| !path.starts_with("resources/") || !text.contains("vol-123"))
    );
    assert!(parsed(&cli.read("backup/velero-backup.json"))["status"]["expiration"].is_null());
    run(&cli, "check -f backup/backup.tar.gz").exits(0);
    run(&cli, "drift volume.yaml -f backup/backup.tar.gz").exits(0);
}

#[test]
#[ignore = "slow"]
fn anonymise_covers_numbers_and_words_of_custom_resources_and_drops_nothing_silently() {
    let cli = cli();
    cli.write(
        "objects.yaml",
        "{apiVersion: bank.example/v1, kind: Account, metadata: {name: main, namespace: shop}, \
          spec: {id: 210987654321, storage: '491700000000', type: Madeupcorp, replicas: 3}, \
          status: {conditions: [{type: Ready, status: 'False', reason: MadeupcorpDown}]}}\n---\n\
         {apiVersion: v1, kind: ConfigMap, metadata: {name: config, namespace: default}, data: {pattern: x}}\n---\n\
         {apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: accounts.bank.example, uid: a}, \
          spec: {versions: [{name: v1, schema: {openAPIV3Schema: {properties: {id: {pattern: '^[0-9]+$'}}}}}]}}",
    );
    assert!(run(&cli, "copy anonymise -f objects.yaml -o copy.tgz").exits(0).contains("1 pattern and"));
    let files = archive(&cli, "copy.tgz");
    let all: String = files.values().cloned().collect();
    assert!(["210987654321", "491700000000", "Madeupcorp"].iter().all(|word| !all.contains(word)), "{all}");
    assert!(all.contains("\"replicas\":3") && all.contains("\"type\":\"Ready\""), "{all}");
    assert!(files["resources/configmaps/namespaces/default/config.json"].contains("\"pattern\":\"x\""));
}

#[test]
#[ignore = "slow"]
fn load_fails_for_a_workload_that_does_not_become_ready() {
    let cli = cli();
    let pod = |selector: &str| {
        format!(
            "metadata: {{labels: {{app: a}}}}, spec: {{nodeSelector: {{{selector}}}, containers: [{{name: a, image: a}}]}}"
        )
    };
    let workload = |kind: &str, name: &str, selector: &str| {
        let template = pod(selector).replace("app: a", &format!("app: {name}"));
        format!(
            "---\n{{apiVersion: apps/v1, kind: {kind}, metadata: {{name: {name}}}, spec: {{selector: {{matchLabels: {{app: {name}}}}}, template: {{{template}}}}}}}\n"
        )
    };
    let third_node = "kubernetes.io/hostname: node-3";
    let workloads = [
        workload("Deployment", "fine", ""),
        workload("StatefulSet", "pinned", third_node),
        workload("DaemonSet", "agent", third_node),
        workload("Deployment", "broken", "a: b"),
    ];
    let production = up(&cli, &workloads.concat(), &[]);
    run(&cli, "copy take -o copy.tgz").exits(0);
    drop(production);
    let _staging = up(&cli, super::OTHER_CLUSTER, &["--nodes=1", "--speed=10x"]);
    let loaded = run(&cli, "copy load copy.tgz --context seaworthy --timeout 5s");
    for expected in [
        "1 of 4 workloads ready",
        "FAIL  StatefulSet default/pinned  COPY_WORKLOAD_NOT_READY",
        "matches no node of the target cluster",
        "WARN  Deployment default/broken  COPY_WORKLOAD_NOT_READY",
    ] {
        assert!(loaded.exits(1).contains(expected), "{expected}: {}", loaded.stdout);
    }
    let compared = run(&cli, "copy diff copy.tgz seaworthy --format json").stdout;
    assert!(
        compared.contains("only in seaworthy: StatefulSet default/pinned (0/1 pods ready)"),
        "{compared}"
    );
}

#[test]
fn a_controller_revision_is_sent_as_go_writes_it() {
    let cli = cli();
    let server = testkit::HttpServer::start(|request| match request.path() {
        "/api/v1/namespaces/kube-system" => {
            testkit::HttpReply::json(200, r#"{"metadata": {"uid": "other"}}"#)
        }
        _ => testkit::HttpReply::json(200, "{}"),
    });
    let cluster = format!("{{name: c, cluster: {{server: '{}'}}}}", server.url());
    cli.write(
        "config",
        format!("{{clusters: [{cluster}], contexts: [{{name: c, context: {{cluster: c}}}}]}}"),
    );
    cli.write(
        "dump.yaml",
        "{apiVersion: v1, kind: Namespace, metadata: {name: kube-system, uid: a}}\n---\n\
         {apiVersion: apps/v1, kind: ControllerRevision, revision: 1, data: {command: 'a && b < c > d'}, \
          metadata: {name: db-1, namespace: shop, uid: b, managedFields: [{manager: helm, operation: Apply}]}}",
    );
    run(&cli, "copy load dump.yaml --context c").exits(0);
    let bodies: String = server.requests().into_iter().map(|request| request.body).collect();
    assert!(bodies.contains(r#""a \u0026\u0026 b \u003c c \u003e d""#), "{bodies}");
    assert!(
        bodies.contains(r#"{"metadata":{"managedFields":[{"manager":"helm""#),
        "Helm still manages its fields: {bodies}"
    );
}
