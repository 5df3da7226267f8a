//! A result that depends on objects which were not read is never "Go", safe or `proven`.

use crate::common::cli;
use crate::support::json;
use object::{GroupResource, Time};
use serde_json::Value;
use testkit::Cli;
use view::View;

const HEALTHY: &str = include_str!("../fixtures/verdicts/clusters/healthy.yaml");
const TAKEN: &str = "2026-10-01T12:00:00Z";

const CHANGE: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: flags, namespace: shop}}";

/// What the pods of the fixtures need in a complete cluster.
const ACCOUNT: &str = "
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: default, namespace: shop, uid: account}}";

/// It is newer than the pods, and rejects their replacements and the change.
const POLICY: &str = "
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: frozen, uid: policy}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods, configmaps]}]
  validations: [{expression: \"object.metadata.namespace != 'shop'\"}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: frozen, uid: binding}
spec: {policyName: frozen, validationActions: [Deny]}";

fn cluster(manifests: &[&str]) -> View {
    View::from_objects(object::yaml::parse_all(&manifests.concat()).unwrap(), Time::parse(TAKEN).unwrap())
}

/// Writes the archive that `copy take` would write if the list of one resource failed.
fn with_copy(cluster: &View, unreadable: Option<&GroupResource>) -> Cli {
    let mut objects = String::new();
    for (resource, object) in cluster.snapshot().iter() {
        if Some(resource) != unreadable {
            objects += &format!("---\n{}\n", object::json::to_string(object));
        }
    }

    let unread = unreadable.map(|it| serde_json::json!({"resource": it.to_string(), "reason": "timed out"}));
    let record = serde_json::json!({
        "format": 1, "taken": TAKEN, "kubernetesVersion": "v1.34.3", "unread": unread.as_slice(),
    });

    let mut archive = tar::Builder::new(Vec::new());
    for (path, text) in [(source::RECORD_PATH, record.to_string()), ("objects.yaml", objects)] {
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        archive.append_data(&mut header, path, text.as_bytes()).unwrap();
    }

    let cli = cli();
    cli.write("copy.tar", archive.into_inner().unwrap());
    cli.write("change.yaml", CHANGE);
    cli
}

fn report(cli: &Cli, command: &str) -> Value {
    json(&cli.run(format!("{command} -f copy.tar -o json").split(' ')).stdout)
}

const TRIAL: &str = "trial --controllers model --with change.yaml";
const REHEARSE: &str = "rehearse --controllers model";

fn last_line(report: &Value) -> &str {
    report["verdict"]["words"].as_str().unwrap()
}

fn is_pass(report: &Value) -> bool {
    report["decision"] == "go"
        || report["verdict"]["result"] == "proven"
        || last_line(report).contains("is safe")
}

#[test]
#[ignore = "slow"]
fn a_healthy_cluster_is_go_safe_and_proven_if_all_of_it_was_read() {
    let cli = with_copy(&cluster(&[HEALTHY, ACCOUNT]), None);

    let trial = report(&cli, TRIAL);
    assert_eq!(trial["decision"], "go", "{}", trial["coverage"]);
    assert!(last_line(&trial).starts_with("The change is safe"), "{}", last_line(&trial));
    assert_eq!(report(&cli, "check --only upgrade-readiness")["verdict"]["result"], "proven");

    assert!(!is_pass(&report(&cli, &format!("{REHEARSE} -n shop"))));
}

#[test]
#[ignore = "slow"]
fn unreadable_secrets_keep_the_exit_code_and_are_named_in_the_last_line() {
    let cli = with_copy(&cluster(&[HEALTHY, ACCOUNT]), Some(&GroupResource::new("", "secrets")));

    for command in [TRIAL, REHEARSE, "check --only upgrade-readiness"] {
        let report = report(&cli, command);

        assert!(!is_pass(&report) && report["verdict"]["exit_code"] == 0, "{command}: {}", report["verdict"]);
        assert!(last_line(&report).contains("secrets could not be read"), "{}", last_line(&report));

        let gaps = report["coverage"]["gaps"].as_array().unwrap();
        assert_eq!(gaps.iter().filter(|gap| gap["subject"] == "secrets").count(), 1, "{gaps:?}");
    }
}

#[test]
#[ignore = "slow"]
fn no_unreadable_resource_makes_a_failing_cluster_pass() {
    let mut failing = vec![cluster(&[HEALTHY, ACCOUNT, POLICY])];
    let verdicts = include_str!("../fixtures/verdicts/trial.txt");
    testkit::each_text("tests/fixtures/verdicts/clusters", "yaml", |path, text| {
        let name = path.rsplit('/').next().unwrap();
        if verdicts.contains(&format!("== {name}: exit 1")) {
            failing.push(cluster(&[text, ACCOUNT]));
        }
    });
    assert!(failing.len() > 2);

    for (seed, cluster) in failing.iter().enumerate() {
        let command = format!("{TRIAL} --seed {seed}");
        assert_eq!(report(&with_copy(cluster, None), &command)["decision"], "no_go", "cluster {seed}");

        for resource in cluster.resources() {
            let report = report(&with_copy(cluster, Some(resource)), &command);
            assert!(!is_pass(&report), "cluster {seed} without {resource}: {}", last_line(&report));
        }
    }
}
