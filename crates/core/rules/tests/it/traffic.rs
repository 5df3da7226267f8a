//! Faults that leave every pod Ready, each with a healthy counterpart.

use object::Value;

use crate::objects::{object, pod, with};
use crate::shop::{Shop, owner, ready_pod, template};

/// The Service also selects the pod of a StatefulSet.
fn with_second_workload(name: &str, container: &str) -> Shop {
    let changes = [
        ("metadata.ownerReferences", &*owner("StatefulSet", name)),
        ("spec.containers", &format!("[{container}]")),
    ];
    let other = with(&ready_pod("other-0", "10.8.0.2"), &changes);

    Shop::new().and(other).endpoints(&[("web-1-a", "10.8.0.1", true), ("other-0", "10.8.0.2", true)])
}

#[test]
fn a_target_port_that_the_pods_do_not_declare() {
    let target = || Shop::new().set("Service", &[("spec.ports", "[{port: 80, targetPort: 7700}]")]);
    let container =
        |fields: &str| target().set("Pod", &[("spec.containers", &format!("[{{name: app, {fields}}}]"))]);

    assert_eq!(target().codes(), ["warn SERVICE_PORT_UNDECLARED"]);
    container("ports: [{containerPort: 8080}], args: ['--upstream=http://db:7700']").says("targetPort 7700");

    container("image: web").is_quiet();
    container("ports: [{containerPort: 8080, name: metrics}]").is_quiet();
    container("ports: [{containerPort: 8080}], args: ['--metrics=:7700']").is_quiet();
    Shop::new().set("Service", &[("spec.ports", "[{port: 80, targetPort: 8080}, {port: 9090}]")]).is_quiet();
}

#[test]
fn a_selector_that_also_matches_another_workload() {
    with_second_workload("worker", "{name: app, image: web}")
        .says("StatefulSet shop/worker, whose pods do not declare port 8080");
    with_second_workload("search", "{name: app, image: solr, ports: [{containerPort: 8080}]}")
        .says("the image solr");

    with_second_workload("canary", "{name: app, image: 'web:2', ports: [{containerPort: 8080}]}").is_quiet();
    with_second_workload("worker", "{name: app, image: web}")
        .set("Service", &[("spec.clusterIP", "None")])
        .is_quiet();
}

#[test]
fn an_endpoint_of_a_pod_that_is_gone() {
    let endpoints =
        |is_ready| Shop::new().endpoints(&[("web-1-a", "10.8.0.1", true), ("web-0-z", "10.8.0.9", is_ready)]);

    assert_eq!(endpoints(true).codes(), ["fail SERVICE_ENDPOINT_GONE"]);
    Shop::new().endpoints(&[("web-1-a", "10.8.0.5", true)]).says("now has the address 10.8.0.1");

    endpoints(false).is_quiet();
    endpoints(true).set("EndpointSlice", &[("metadata.creationTimestamp", "@11:59")]).is_quiet();
}

#[test]
fn two_pods_with_one_address() {
    let twin = |changes: &[(&str, &str)]| {
        let other = with(&ready_pod("other", "10.8.0.1"), &[("metadata.labels", "{}")]);
        Shop::new().and(with(&other, changes))
    };

    assert_eq!(twin(&[]).codes(), ["fail POD_IP_DUPLICATE"]);
    twin(&[("spec.nodeName", "n2"), ("status.hostIP", "10.0.0.1")])
        .set("Pod", &[("status.hostIP", "10.0.0.1")])
        .and(with(&crate::objects::node(), &[("metadata.name", "n2")]))
        .is_quiet();
    twin(&[("spec.hostNetwork", "true")]).is_quiet();
    twin(&[("status.phase", "Succeeded")]).is_quiet();
    twin(&[("metadata.deletionTimestamp", "@12:00")]).is_quiet();
}

#[test]
fn a_variable_that_is_defined_twice() {
    let twice = |name: &str, second: &str| {
        let env = format!(
            "{{name: app, env: [{{name: {name}, value: cart}}, {{name: {name}, value: '{second}'}}]}}"
        );
        Shop::new().set("Deployment", &[("spec.template", &template(&env))])
    };

    twice("HOST", "localhost").says("HOST twice: \"localhost\" hides the earlier \"cart\"");
    twice("DB_PASSWORD", "hunter2").says("DB_PASSWORD twice").omits("hunter2");

    twice("HOST", "cart").is_quiet();
    twice("HOST", "$(HOST).shop").is_quiet();
}

#[test]
fn an_object_that_a_finalizer_holds() {
    let deleted = |time| {
        let held = [("metadata.deletionTimestamp", time), ("metadata.finalizers", "[example.com/archive]")];
        Shop::new().and(object("v1", "ConfigMap", "routes", &held))
    };

    assert_eq!(deleted("@11:00").codes(), ["warn OBJECT_STUCK_DELETING"]);
    deleted("@11:58").is_quiet();
}

#[test]
fn a_job_that_a_sidecar_of_any_name_holds_open() {
    let job_pod = |second: &str| -> Value {
        let done = "{name: app, state: {terminated: {exitCode: 0, finishedAt: @10:00}}}";
        pod(
            "export-x",
            &[
                (
                    "metadata.ownerReferences",
                    "[{apiVersion: batch/v1, kind: Job, name: export, controller: true}]",
                ),
                ("spec.restartPolicy", "Never"),
                ("spec.containers", &format!("[{{name: app, image: export}}, {{name: second, {second}}}]")),
                (
                    "status.containerStatuses",
                    &format!("[{done}, {{name: second, state: {{running: {{}}}}}}]"),
                ),
            ],
        )
    };

    for sidecar in [
        "image: shipper",
        "image: export, command: [/ship]",
        "image: export, args: ['tail -f /out']",
        "image: export, ports: [{containerPort: 80}]",
    ] {
        assert_eq!(Shop::new().and(job_pod(sidecar)).codes(), ["warn JOB_HELD_BY_SIDECAR"], "{sidecar}");
    }
    Shop::new().and(job_pod("image: export, args: ['--part=2']")).is_quiet();
}
