//! Tests whether new manifests are admitted, scheduled, bound and Ready.

mod changes;

use object::{Time, Value, yaml};
use report::{Chapter, Draft, Headline, Outcome, Report, Source};
use trial::try_manifests;
use view::View;

const CLUSTER: &str = "\
apiVersion: v1
kind: Node
metadata: {name: n1, uid: n1}
status:
  allocatable: {cpu: '4', memory: 16Gi, pods: '110'}
  capacity: {cpu: '4', memory: 16Gi, pods: '110'}
  conditions: [{type: Ready, status: 'True'}]
  nodeInfo: {kubeletVersion: v1.36.3}
---
apiVersion: v1
kind: Namespace
metadata: {name: shop, uid: shop}
status: {phase: Active}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: quota, namespace: shop, uid: quota}
spec: {hard: {pods: '3'}}
status: {hard: {pods: '3'}, used: {pods: '0'}}
";

fn deployment(replicas: u32, cpu: &str, volume: &str) -> String {
    format!(
        "\
apiVersion: apps/v1
kind: Deployment
metadata: {{name: web, namespace: shop}}
spec:
  replicas: {replicas}
  selector: {{matchLabels: {{app: web}}}}
  template:
    metadata: {{labels: {{app: web}}}}
    spec: {{containers: [{{name: web, image: 'web:1', resources: {{requests: {{cpu: '{cpu}'}}}}}}], volumes: [{volume}]}}
"
    )
}

fn objects(text: &str) -> Vec<Value> {
    yaml::parse_all(text).unwrap()
}

fn view(text: &str) -> View {
    View::from_objects(objects(text), Time::parse("2026-02-01T12:00:00Z").unwrap())
}

fn conclude(change: &Chapter) -> Report {
    let mut draft = Draft::new("trial", Source::default());
    draft.headline = Headline::default().about_change();
    draft.chapters.push(change.clone());
    draft.conclude()
}

fn last_line(change: &Chapter) -> String {
    conclude(change).verdict.words
}

/// Applies manifests, and asserts their reported state and the codes of the findings.
fn check(new_manifests: &str, became: &str, codes: &[&str]) {
    let chapter = try_manifests(&view(CLUSTER), &objects(new_manifests), &rules::Parameters::default(), 1);
    let found: Vec<&str> = chapter.findings.iter().map(|finding| finding.code.as_str()).collect();
    assert_eq!((found.as_slice(), chapter.errors.as_slice()), (codes, &[][..]));
    assert_eq!(chapter.tables[0].rows[0][1], became);
}

#[test]
fn a_deployment_that_fits_has_no_findings() {
    check(&deployment(2, "500m", ""), "2 of 2 pods ready", &[]);
}

#[test]
fn a_daemon_runs_on_each_node() {
    let daemon = deployment(1, "500m", "")
        .replace("kind: Deployment", "kind: DaemonSet")
        .replace("  replicas: 1\n", "");
    check(&daemon, "1 of 1 pod ready", &[]);
}

#[test]
fn quota_capacity_and_class_problems_have_their_own_findings() {
    check(&deployment(5, "500m", ""), "3 of 5 pods ready", &["WORKLOAD_OVER_QUOTA"]);
    check(&deployment(1, "8", ""), "0 of 1 pod ready", &["POD_UNSCHEDULABLE"]);
    let claim = "\
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, namespace: shop}
spec: {accessModes: [ReadWriteOnce], storageClassName: none, resources: {requests: {storage: 1Gi}}}
";
    let volume = "{name: data, persistentVolumeClaim: {claimName: data}}";
    check(&(deployment(1, "1", volume) + claim), "0 of 1 pod ready", &["CLAIM_CLASS_MISSING"]);
}

#[test]
fn a_rejection_quotes_the_api_servers_message() {
    let invalid = deployment(1, "1", "").replace("matchLabels: {app: web}", "matchLabels: {app: other}");
    assert_one_failure(&invalid, "`selector` does not match template `labels`");
    assert_one_failure(
        &deployment(1, "1", "").replace("replicas:", "replica:"),
        "unknown field \"spec.replica\"",
    );
}

fn assert_one_failure(new_manifests: &str, expected: &str) {
    let chapter = try_manifests(&view(CLUSTER), &objects(new_manifests), &rules::Parameters::default(), 1);
    let [finding] = chapter.findings.as_slice() else { panic!("{:?}", chapter.findings) };
    assert_eq!((finding.code.as_str(), finding.outcome), ("ARRIVAL_REFUSED", Outcome::Fail));
    assert!(finding.title.contains(expected), "{}", finding.title);
}

#[test]
fn a_missing_namespace_is_one_finding_and_its_objects_are_still_tried() {
    let elsewhere = deployment(1, "1", "").replace("namespace: shop", "namespace: none");
    check(
        &format!("{elsewhere}---\n{}", elsewhere.replace("web", "api")),
        "1 of 1 pod ready",
        &["ARRIVAL_REFUSED"],
    );
}

#[test]
fn a_removed_or_misspelt_api_version_is_rejected() {
    for wrong in ["extensions/v1beta1", "app/v1", "apps/v2"] {
        let expected = format!("no matches for kind \"Deployment\" in version \"{wrong}\"");
        assert_one_failure(&deployment(1, "1", "").replace("apps/v1", wrong), &expected);
    }
}

#[test]
#[ignore = "slow"]
fn a_custom_resource_needs_its_crd_and_must_match_it() {
    const CRD: &str = "\
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: caches.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Cache, plural: caches}
  versions:
  - name: v1
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object, properties: {spec: {type: object, properties: {size: {type: integer}}}}}}
";
    let cache = |size: &str| {
        format!(
            "{{apiVersion: example.com/v1, kind: Cache, metadata: {{name: a, namespace: shop}}, spec: {{size: {size}}}}}"
        )
    };
    let valid = try_manifests(
        &view(CLUSTER),
        &objects(&format!("{}\n---\n{CRD}", cache("3"))),
        &rules::Parameters::default(),
        1,
    );
    assert_eq!(last_line(&valid), "The change has no failures, but is not verified for Cache shop/a");
    assert_one_failure(&format!("{CRD}---\n{}", cache("large")), "spec.size in body must be of type integer");
    assert_one_failure(&cache("3"), "no matches for kind \"Cache\"");
}

#[test]
fn a_config_map_that_two_workloads_miss_is_one_finding() {
    let web = deployment(1, "1", "{name: settings, configMap: {name: settings}}");
    check(&format!("{web}---\n{}", web.replace("web", "api")), "1 of 1 pod ready", &["POD_CONFIG_MISSING"]);
}

#[test]
fn a_secret_that_a_job_creates_is_not_missing() {
    let job = "---
apiVersion: batch/v1
kind: Job
metadata: {name: certgen, namespace: shop}
spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: certgen, args: [--secret-name=cert]}]}}}
";
    check(&(deployment(1, "1", "{name: cert, secret: {secretName: cert}}") + job), "1 of 1 pod ready", &[]);
}
