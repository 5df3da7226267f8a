//! Problems of new clusters and of manual changes, which no failing pod shows.

use std::collections::BTreeMap;

use object::{Time, Value};
use report::{Code, ObjectRef, Outcome};
use rules::{SecretReader, codes};
use view::Unread;

use crate::logs::repeated;
use crate::objects::{findings, object, with};
use crate::shop::{CONTAINER, Shop, ready_pod, replica_set, template};

const WARNS: Option<Outcome> = Some(Outcome::Warn);
const READS_PASSWORD: (&str, &str) = (
    "spec.containers",
    "[{name: app, env: [{name: PASSWORD, valueFrom: {secretKeyRef: {name: login, key: password}}}]}]",
);

fn outcome(code: Code, objects: &[&Value]) -> Option<Outcome> {
    findings(objects).iter().find(|finding| finding.code == code).map(|finding| finding.outcome)
}

#[test]
fn a_secret_is_reported_only_if_a_running_container_has_missed_its_change() {
    let check = |key: &str, changes: &[(&str, &str)]| {
        let manager =
            format!("[{{manager: rotator, time: @09:00, fieldsV1: {{'f:data': {{'f:{key}': {{}}}}}}}}]");
        let secret = object("v1", "Secret", "login", &[("metadata.managedFields", &manager)]);
        let pod = with(&ready_pod("web-1-a", "10.8.0.1"), &[READS_PASSWORD]);

        outcome(codes::SECRET_CHANGED, &[&secret, &with(&pod, changes)])
    };
    let restarted = ("status.containerStatuses", "[{name: app, state: {running: {startedAt: @10:00}}}]");

    assert_eq!(check("password", &[]), WARNS);
    assert_eq!(check("token", &[]), None);
    assert_eq!(check("password", &[restarted]), None);
    assert_eq!(check("password", &[("spec.restartPolicy", "Never")]), None);

    for (mount, expected) in [("{name: login}", None), ("{name: login, subPath: password}", WARNS)] {
        let containers = format!("[{{name: app, volumeMounts: [{mount}]}}]");
        let volume = ("spec.volumes", "[{name: login, secret: {secretName: login}}]");
        assert_eq!(check("password", &[volume, ("spec.containers", &containers)]), expected);
    }
}

#[test]
fn rejected_logins_beside_a_working_probe_reveal_a_change_to_an_unread_secret() {
    let check = |log: &str, probed_at: &str| {
        let shop = Shop::new().set("Pod", &[READS_PASSWORD]).log("web-1-a", false, log);
        let probed_at = Time::parse(&format!("2026-03-02T{probed_at}:00Z")).unwrap();
        let logged_in = BTreeMap::from([(ObjectRef::of(shop.get("Deployment")), probed_at)]);
        assert!(
            SecretReader::all(&shop.view(), &logged_in).is_empty(),
            "no log is needed for a readable Secret"
        );

        let view = shop.view().with_unread(Unread::new("secrets", None, "forbidden"));
        let readers = SecretReader::all(&view, &logged_in);
        readers[0].judge(view.logs().unwrap(), view.now())
    };
    let rejected = "FATAL: password authentication failed for hunter2";

    let finding = check(&repeated(rejected, 57..60), "12:00").unwrap();
    assert!(
        finding.title.contains("\"login\"") && !format!("{finding:?}").contains("hunter2"),
        "{finding:?}"
    );

    assert_eq!(check(&repeated(rejected, 57..60), "11:55"), None);
    assert_eq!(check(&repeated(rejected, 50..55), "12:00"), None);
    assert_eq!(check(&repeated("connection refused", 57..60), "12:00"), None);
}

#[test]
fn only_manual_scaling_is_drift() {
    let applied = r#"{kubectl.kubernetes.io/last-applied-configuration: '{"spec": {"replicas": 3}}'}"#;
    let scaled =
        with(Shop::new().get("Deployment"), &[("metadata.annotations", applied), ("spec.replicas", "1")]);
    let target = [("spec.scaleTargetRef", "{kind: Deployment, name: web}")];
    let autoscaler = object("autoscaling/v2", "HorizontalPodAutoscaler", "web", &target);

    assert_eq!(outcome(codes::WORKLOAD_SCALED, &[&scaled]), WARNS);
    assert_eq!(outcome(codes::WORKLOAD_SCALED, &[&scaled, &autoscaler]), None);
    assert_eq!(outcome(codes::WORKLOAD_SCALED, &[&with(&scaled, &[("spec.replicas", "3")])]), None);

    for (name, expected) in [("kubectl", WARNS), ("helm", None), ("proportional-autoscaler", None)] {
        let manager = format!("[{{manager: {name}, fieldsV1: {{'f:spec': {{'f:replicas': {{}}}}}}}}]");
        let managed = with(&scaled, &[("metadata.managedFields", &manager)]);
        assert_eq!(outcome(codes::WORKLOAD_SCALED, &[&managed]), expected, "{name}");
    }
}

#[test]
fn an_empty_cluster_needs_storage_that_can_work() {
    let fields = [
        ("metadata", "{name: n1, creationTimestamp: @01:00}"),
        ("spec.drivers", "[{name: efs.csi.aws.com}]"),
    ];
    let node = object("storage.k8s.io/v1", "CSINode", "n1", &fields);
    let new_node = with(&node, &[("metadata.creationTimestamp", "@11:59")]);
    assert_eq!(outcome(codes::CLASS_NONE, &[&node]), WARNS);
    assert!(findings(&[&node]).iter().any(|finding| finding.title.starts_with("does not exist, nor")));

    let metadata = "{name: disk, annotations: {storageclass.kubernetes.io/is-default-class: 'true'}}";
    for (provisioner, expected) in [
        ("efs.csi.aws.com", None),
        ("kubernetes.io/no-provisioner", None),
        ("ebs.csi.aws.com", Some(Outcome::Fail)),
        ("kubernetes.io/aws-ebs", WARNS),
        ("rancher.io/local-path", WARNS),
    ] {
        let fields = [("metadata", metadata), ("provisioner", provisioner)];
        let class = object("storage.k8s.io/v1", "StorageClass", "disk", &fields);

        assert_eq!(outcome(codes::CLASS_DRIVER_MISSING, &[&node, &class]), expected, "{provisioner}");
        assert_eq!(outcome(codes::CLASS_DRIVER_MISSING, &[&new_node, &class]), None, "{provisioner}");
        assert_eq!(outcome(codes::CLASS_NONE, &[&node, &class]), None, "{provisioner}");
    }
}

#[test]
fn a_pvc_that_a_rollout_has_dropped_is_reported_at_once() {
    let mounting = "{name: app, volumeMounts: [{name: data}]}";
    let volumes = "[{name: data, persistentVolumeClaim: {claimName: data}}]";

    let fields = [("metadata.creationTimestamp", "@11:50"), ("status.phase", "Bound")];
    let claim = object("v1", "PersistentVolumeClaim", "data", &fields);
    let deployment = object("apps/v1", "Deployment", "web", &[("spec.template", &template(CONTAINER))]);
    let earlier =
        with(&replica_set("web-0", 1, "@11:50", mounting), &[("spec.template.spec.volumes", volumes)]);

    assert_eq!(outcome(codes::CLAIM_UNUSED, &[&claim, &deployment]), None);
    assert_eq!(outcome(codes::CLAIM_UNUSED, &[&claim, &deployment, &earlier]), WARNS);

    let without_mount = with(&ready_pod("web-1-a", "10.8.0.1"), &[("spec.volumes", volumes)]);
    let with_mount = with(&without_mount, &[("spec.containers", &format!("[{mounting}]"))]);
    assert_eq!(outcome(codes::CLAIM_UNUSED, &[&claim, &deployment, &earlier, &without_mount]), WARNS);
    assert_eq!(outcome(codes::CLAIM_UNUSED, &[&claim, &deployment, &earlier, &with_mount]), None);
}
