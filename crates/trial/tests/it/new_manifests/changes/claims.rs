//! Tests what settles the claims about a change, and what leaves them open.

use super::*;
use crate::new_manifests::conclude;
use report::Decision;

fn with_container(fields: &str) -> Value {
    web("").with(&["spec", "template", "spec", "containers"], parse(&format!("[{{name: web, {fields}}}]")))
}

fn decision(chapter: &Chapter) -> Decision {
    conclude(chapter).decision.unwrap()
}

#[test]
#[ignore = "slow"]
fn what_does_not_run_in_a_new_template_is_an_assumption() {
    for (new, assumption) in [
        (with_container("image: 'web:2'"), "the new image works in Deployment shop/web (web:2)"),
        (
            with_container("image: 'web:1', workingDir: /srv"),
            "the new settings work in Deployment shop/web (workingDir)",
        ),
        (web("").with(&["spec", "replicas"], 0), "nothing else needs Deployment shop/web"),
        (with_container("image: 'web:1', resources: {requests: {cpu: '1'}}"), ""),
    ] {
        let report = conclude(&check(&[by_kubectl(&web(""))], &[new], None));

        assert_eq!((report.decision, &*report.assumptions.concat()), (Some(Decision::Go), assumption));
    }
}

#[test]
fn a_job_that_is_deleted_when_it_completes_is_settled() {
    let job = job("").with(&["spec", "ttlSecondsAfterFinished"], 10);

    assert_eq!(decision(&check(&[], &[job], None)), Decision::Go);
}

#[test]
fn a_changed_config_map_is_settled_only_by_the_pods_that_read_it() {
    let settings = |level: &str| core("ConfigMap", "settings").with(&["data", "level"], level);
    let with = |pod| check(&[by_kubectl(&web(pod)), by_kubectl(&settings("1"))], &[settings("2")], None);

    let read = conclude(&with("volumes: [{name: settings, configMap: {name: settings}}]"));
    assert_eq!(read.decision_words().unwrap(), "Go, if programs accept the data of ConfigMap shop/settings");
    assert_eq!(decision(&with("")), Decision::Unknown);
}

#[test]
#[ignore = "slow"]
fn a_probe_must_not_contradict_the_declared_ports() {
    let probing = |port: u16| {
        with_container(&format!(
            "image: 'web:1', args: ['--health=:8081'], ports: [{{containerPort: 80}}], readinessProbe: {{httpGet: {{port: {port}}}}}"
        ))
    };

    for (port, expected) in [(808, Decision::Unknown), (8081, Decision::Go)] {
        assert_eq!(decision(&check(&[by_kubectl(&probing(80))], &[probing(port)], None)), expected);
    }
}

#[test]
#[ignore = "slow"]
fn a_custom_resource_is_unknown_if_it_changes_and_excuses_no_outage() {
    let existing =
        [established(CRD), by_kubectl(&cache(8)), by_kubectl(&web("")), by_kubectl(&service("web"))];

    assert_eq!(decision(&check(&existing, &[cache(8)], None)), Decision::Go);
    assert_eq!(decision(&check(&existing, &[cache(0)], None)), Decision::Unknown);
    assert_eq!(decision(&check(&existing, &[cache(8), service("wbe")], None)), Decision::NoGo);
}

#[test]
#[ignore = "slow"]
fn a_cron_job_is_settled_by_one_pod_of_its_template() {
    let with = |pod: &str| {
        let spec = value!({"schedule": "0 3 1 1 *", "jobTemplate": {"spec": &job(pod)["spec"]}});
        decision(&check(&[], &[job("").with(&["kind"], "CronJob").with(&["spec"], spec)], None))
    };

    assert_eq!(with(""), Decision::Go);
    assert_ne!(with("nodeSelector: {pool: gone}"), Decision::Go);
}

#[test]
#[ignore = "slow"]
fn a_role_that_may_create_a_secret_excuses_only_a_new_workload_beside_a_possible_creator() {
    let rbac = |kind| core(kind, "certs").with(&["apiVersion"], "rbac.authorization.k8s.io/v1");
    let manifests = [
        web("volumes: [{name: cert, secret: {secretName: cert}}]"),
        rbac("Role").with(&["rules"], parse("[{apiGroups: [''], resources: [secrets], verbs: [create]}]")),
        rbac("RoleBinding")
            .with(&["roleRef"], parse("{kind: Role, name: certs}"))
            .with(&["subjects"], parse("[{kind: ServiceAccount, name: default, namespace: shop}]")),
        job(""),
    ];

    assert_eq!(decision(&check(&[], &manifests, None)), Decision::Unknown);
    assert_eq!(decision(&check(&[], &manifests[..3], None)), Decision::NoGo);
    assert_eq!(decision(&check(&[by_kubectl(&web(""))], &manifests, None)), Decision::NoGo);

    let mut for_another = manifests;
    for_another[2].set(&["subjects"], parse("[{kind: ServiceAccount, name: default, namespace: other}]"));
    assert_eq!(decision(&check(&[], &for_another, None)), Decision::NoGo);
}
