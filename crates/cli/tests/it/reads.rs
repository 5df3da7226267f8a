//! What `check` reads from a live cluster: only what the question needs, and only what the role allows.

use crate::support::{json, up};
use object::{Value, value, yaml};
use std::collections::BTreeSet;
use testkit::{Cli, RunOutput, RunningProcess};

const TOKENS: &str = "of-admin,admin,1,system:masters\nof-dev,dev,2\n";
/// The value of a Secret that only a custom resource refers to.
const MARKER: &str = "Zq8vN3kLp0Xw7Rt2";
const CUSTOM_KINDS: usize = 70;

/// `shop` is broken in ways that only the data of its Secrets and ConfigMaps show, and `calm` is healthy.
const OBJECTS: &str = r#"
{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: calm}}
---
{apiVersion: v1, kind: Secret, metadata: {name: login, namespace: calm}, stringData: {user: ada}}
---
{apiVersion: v1, kind: Pod, metadata: {name: web, namespace: calm},
 spec: {containers: [{name: a, image: "web:1", envFrom: [{secretRef: {name: login}}]}]}}
---
{apiVersion: batch/v1, kind: CronJob, metadata: {name: backup, namespace: calm}, spec: {schedule: "0 0 29 2 *", jobTemplate:
 {spec: {template: {spec: {priorityClassName: system-node-critical, restartPolicy: Never, containers: [{name: a, image: "a:1"}]}}}}}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: settings, namespace: shop}, data: {mode: calm}}
---
{apiVersion: v1, kind: Secret, metadata: {name: login, namespace: shop}, stringData: {user: ada}}
---
apiVersion: v1
kind: Pod
metadata: {name: cart, namespace: shop}
spec:
  containers:
  - name: a
    image: cart:1
    env:
    - {name: A, valueFrom: {configMapKeyRef: {name: settings, key: mode}}}
    - {name: B, valueFrom: {configMapKeyRef: {name: settings, key: colour}}}
    - {name: C, valueFrom: {secretKeyRef: {name: login, key: phrase}}}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: edited
  namespace: shop
  annotations: {kubectl.kubernetes.io/last-applied-configuration: '{"data": {"mode": "calm"}}'}
data: {mode: wild}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: shop},
 spec: {storageClassName: gone, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
---
{apiVersion: v1, kind: Pod, metadata: {name: db, namespace: shop},
 spec: {containers: [{name: a, image: "db:1"}], volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]}}
---
{apiVersion: v1, kind: Secret, metadata: {name: tls, namespace: shop}, stringData: {tls.key: none}}
---
{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: shop, namespace: shop},
 spec: {tls: [{secretName: tls}], defaultBackend: {service: {name: gone, port: {number: 80}}}}}
---
{apiVersion: v1, kind: Secret, metadata: {name: vendor, namespace: shop}, stringData: {value: MARKER}}
---
{apiVersion: zoo.example/v1, kind: Animal0, metadata: {name: cat, namespace: shop}, spec: {account: vendor},
 status: {conditions: [{type: Ready, status: "False", reason: Failed, message: "rejected: MARKER", lastTransitionTime: "2020-01-01T00:00:00Z"}]}}
"#;

/// Returns the CRDs, and 6 MB of Secrets and ConfigMaps that no check looks into.
fn ballast() -> Vec<Value> {
    let large = "x".repeat(100_000);
    let mut objects = Vec::new();

    for at in 0..CUSTOM_KINDS {
        let schema =
            value!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
        objects.push(value!({
            "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "metadata": {"name": format!("animal{at}s.zoo.example")},
            "spec": {
                "group": "zoo.example", "scope": "Namespaced",
                "names": {"plural": format!("animal{at}s"), "kind": format!("Animal{at}")},
                "versions": [{"name": "v1", "served": true, "storage": true, "schema": schema}],
            },
        }));
    }

    for at in 1..=20 {
        let metadata = value!({"name": format!("unused-{at}"), "namespace": "shop"});
        let data = value!({"file": large.as_str()});
        objects.push(value!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": &metadata, "data": &data}));
        objects.push(value!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": data}));

        let status = if at == 20 { "failed" } else { "superseded" };
        let labels = value!({"owner": "helm", "name": "cart", "version": at.to_string(), "status": status});
        objects.push(value!({
            "apiVersion": "v1", "kind": "Secret", "type": "helm.sh/release.v1", "data": {"release": large.as_str()},
            "metadata": {"name": format!("sh.helm.release.v1.cart.v{at}"), "namespace": "shop", "labels": labels},
        }));
    }
    objects
}

/// Starts the cluster. The user of `dev.yaml` has `view` in `namespace`, which is also that of the context.
fn start<'a>(cli: &'a Cli, namespace: &str) -> RunningProcess<'a> {
    let mut objects = ballast();
    objects.push(value!({
        "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding", "metadata": {"name": "dev", "namespace": namespace},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "view"},
        "subjects": [{"kind": "User", "name": "dev"}],
    }));
    cli.write("ballast.json", value!({"apiVersion": "v1", "kind": "List", "items": objects}).to_string());
    cli.write("objects.yaml", OBJECTS.replace("MARKER", MARKER));
    cli.write("tokens", TOKENS);
    let running =
        up(cli, &["-f", "objects.yaml", "-f", "ballast.json", "--after=20m", "--token-auth-file=tokens"]);

    let mut kubeconfig = yaml::parse(&cli.read("ship.yaml").replace("of-admin", "of-dev")).unwrap();
    let context = kubeconfig["contexts"][0].clone().with(&["context", "namespace"], namespace);
    kubeconfig.set(&["contexts"], vec![context]);
    cli.write("dev.yaml", kubeconfig.to_string());
    running
}

fn cli() -> Cli {
    Cli::new(testkit::binary("seaworthy")).with_env("KUBECONFIG", "ship.yaml")
}

fn check(cli: &Cli, arguments: &[&str]) -> RunOutput {
    cli.run(["check", "-v", "--format=json"].iter().chain(arguments))
}

/// Returns the code, the name of the object and the title of each finding.
fn findings(ran: &RunOutput) -> BTreeSet<String> {
    let report = json(&ran.stdout);
    let checks = report["chapters"][0]["checks"].as_array().unwrap_or_else(|| panic!("{}", ran.transcript()));
    let findings = checks.iter().flat_map(|check| check["findings"].as_array().into_iter().flatten());
    findings
        .map(|finding| format!("{} {} {}", finding["code"], finding["object"]["name"], finding["title"]))
        .collect()
}

/// Returns the megabytes and the requests that `-v` has printed.
fn traffic(ran: &RunOutput) -> (f64, usize) {
    let line =
        ran.stderr.lines().find(|line| line.starts_with("read ")).unwrap_or_else(|| panic!("{}", ran.stderr));
    let words: Vec<&str> = line.split(' ').collect();
    (words[1].parse().unwrap(), words[words.len() - 2].replace(',', "").parse().unwrap())
}

#[test]
#[ignore = "slow"]
fn light_reads_find_what_a_whole_copy_shows() {
    let cli = cli();
    let _cluster = start(&cli, "calm");
    cli.run(["copy", "take", "-o", "all.tar.gz"]).exits(0);

    // Titles contain ages, so the cluster is checked as of the time of the copy.
    let whole = check(&cli, &["-f", "all.tar.gz"]);
    let at = format!("--at={}", json(&whole.stdout)["now"].as_str().expect("the time of the copy"));

    let live = check(&cli, &[&at]);
    let found = findings(&live);
    assert_eq!(found, findings(&whole).iter().map(|line| line.replace(MARKER, "*****")).collect());
    for expected in
        ["colour", "phrase", "CONFIG_EDITED", "ROUTE_TLS_INVALID", "HELM_RELEASE_FAILED", "rejected: *****"]
    {
        assert!(found.iter().any(|line| line.contains(expected)), "{expected} is not in {found:#?}");
    }
    assert!(traffic(&live).0 < 1.0, "{}", live.stderr);

    for object in ["pod/cart", "ingress/shop", "configmap/edited"] {
        let live = check(&cli, &[object, "-n", "shop", &at]);
        let of_copy = findings(&check(&cli, &[object, "-n", "shop", "-f", "all.tar.gz"]));
        assert!(!of_copy.is_empty(), "{object}");
        assert_eq!(findings(&live), of_copy, "{object}");
        assert!(traffic(&live).1 <= 60, "{object}: {}", live.stderr);
    }
    assert_eq!(json(check(&cli, &["pod/web"]).exits(0))["verdict"]["result"], "proven");

    // A rule that runs alone can quote the Secret too.
    let rule = "{code: QUOTE, kinds: [Animal0.zoo.example], require: 'false', \
                message: '{{ object.status.conditions[0].message }}', remedy: none}";
    cli.write(
        "rules.yaml",
        format!("{{apiVersion: seaworthy.dev/v1alpha1, kind: RuleSet, rules: [{rule}]}}"),
    );
    let quoted = check(&cli, &["--rules=rules.yaml", "--only=user-rules"]);
    assert!(
        quoted.exits(1).contains("rejected: *****") && !quoted.stdout.contains(MARKER),
        "{}",
        quoted.transcript()
    );

    // The second namespace needs only its own lists.
    let requests = |namespaces: &str| traffic(&check(&cli, &["--only=api-health", "-n", namespaces])).1;
    assert_eq!(requests("calm,default") - requests("calm"), 5);
}

#[test]
fn view_in_one_namespace_is_enough_to_check_that_namespace() {
    let cli = cli();
    let _cluster = start(&cli, "calm");

    let named = check(&cli, &["--kubeconfig=dev.yaml", "-n", "calm"]);
    let report = json(named.exits(0));
    let coverage = report["coverage"]["summary"].as_str().unwrap();
    for expected in ["forbidden: ", "secrets", "nodes and ", "70 kinds of custom resources"] {
        assert!(coverage.contains(expected), "{coverage}");
    }
    assert_eq!(report["verdict"]["result"], "nothing_wrong");
    assert!(traffic(&named).1 < CUSTOM_KINDS, "{}", named.stderr);

    let unnamed = cli.run(["check", "--kubeconfig=dev.yaml"]);
    assert!(
        unnamed.code == Some(3) && unnamed.transcript().contains("pass -n calm"),
        "{}",
        unnamed.transcript()
    );
    assert!(unnamed.transcript().lines().count() < 35, "{}", unnamed.transcript());

    // What the user asks for by name cannot be left out.
    let rule = "{code: A_SECRET, kinds: [Secret], require: 'true', message: wrong, remedy: none}";
    cli.write(
        "rules.yaml",
        format!("{{apiVersion: seaworthy.dev/v1alpha1, kind: RuleSet, rules: [{rule}]}}"),
    );
    for arguments in [
        &["check", "-n=calm", "--rules=rules.yaml"][..],
        &["check", "-n=calm", "--only=node-health"],
        &["check", "-n=calm", "--only=api-health"],
        &["check", "-n=calm", "--require-secrets=true"],
        &["check", "-n=calm", "--only=SECRET_MISSING,pod-health"],
        &["check", "-n=calm", "--only=PRIORITY_CLASS_MISSING"],
        &["check", "-n=calm", "secrets"],
        &["check", "-n=shop"],
        &["trial"],
    ] {
        cli.run(arguments.iter().chain(&["--kubeconfig=dev.yaml"])).exits(3);
    }
}

#[test]
#[ignore = "slow"]
fn view_in_one_namespace_finds_what_is_broken_there() {
    let cli = cli();
    let _cluster = start(&cli, "shop");

    let ran = check(&cli, &["--kubeconfig=dev.yaml"]);
    ran.exits(1);
    assert!(findings(&ran).iter().any(|line| line.contains("colour")), "{}", ran.transcript());

    check(&cli, &["--kubeconfig=dev.yaml", "-n=shop", "pod/db"]).exits(1);

    // With a role that has Secrets, they are checked although they are not required.
    let optional = findings(&check(&cli, &["--require-secrets=false", "-n=shop"]));
    assert!(optional.iter().any(|line| line.contains("phrase")), "{optional:#?}");
}

#[test]
fn view_in_all_namespaces_gets_a_short_report_that_is_no_pass() {
    let cli = cli();
    let binding = value!({
        "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRoleBinding", "metadata": {"name": "dev"},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "view"},
        "subjects": [{"kind": "User", "name": "dev"}],
    });
    cli.write("binding.json", binding.to_string());
    cli.write("tokens", TOKENS);
    let _cluster = up(&cli, &["-f", "binding.json", "--token-auth-file=tokens"]);
    cli.write("dev.yaml", cli.read("ship.yaml").replace("of-admin", "of-dev"));

    let text = cli.run(["check", "--kubeconfig=dev.yaml"]).exits(3).to_owned();
    assert!(text.lines().count() < 35 && !text.contains("(403)"), "{text}");
    assert!(text.contains("not allowed to list nodes") && text.contains("Coverage: forbidden: "), "{text}");

    for flag in ["-v", "--format=json"] {
        let ran = cli.run(["check", "--kubeconfig=dev.yaml", flag]);
        assert!(ran.exits(3).contains("nodes could not be read: forbidden (403)"), "{flag}");
    }
}
