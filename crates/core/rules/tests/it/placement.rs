//! Diagnosis, rollouts and capacity agree with the scheduler about where a pod fits.

use object::Value;

use crate::objects::{findings, node, object, pod, with};
use crate::shop::{Shop, owner};

const LARGE: &str = "[{name: app, resources: {requests: {cpu: '3'}}}]";
const TAINTED: (&str, &str) = ("spec.taints", "[{key: gpu, effect: NoSchedule}]");
const WITH_CLAIM: (&str, &str) = ("spec.volumes", "[{name: data, persistentVolumeClaim: {claimName: data}}]");

/// Returns a pod for which the scheduler reports `message`.
fn pending(message: &str, changes: &[(&str, &str)]) -> Value {
    let condition =
        format!("type: PodScheduled, status: 'False', reason: Unschedulable, message: \"{message}\"");
    let status = format!("{{phase: Pending, conditions: [{{{condition}}}]}}");
    with(&pod("new", &[("spec", "{}"), ("status", &status)]), changes)
}

fn second_node(changes: &[(&str, &str)]) -> Value {
    with(&with(&node(), &[("metadata.name", "n2")]), changes)
}

fn required(kind: &str, terms: &str) -> String {
    format!("{{{kind}: {{requiredDuringSchedulingIgnoredDuringExecution: [{terms}]}}}}")
}

fn reports(code: &str, objects: &[&Value]) -> bool {
    findings(objects).iter().any(|finding| finding.code == code)
}

#[test]
fn a_host_port_on_another_host_ip_is_no_cause() {
    let wanted =
        "[{name: app, ports: [{hostPort: 5353, hostIP: 127.0.0.1}], resources: {requests: {cpu: '6'}}}]";
    let held_on = |address: &str| {
        let held = format!("[{{name: app, ports: [{{hostPort: 5353, hostIP: {address}}}]}}]");
        Shop::new()
            .and(pod("holder", &[("spec.containers", &held)]))
            .and(pending("", &[("spec.containers", wanted)]))
    };

    held_on("127.0.0.2")
        .says("too little cpu for the pod's request of 6; at most 4 is free")
        .omits("hostPort");
    held_on("127.0.0.1").says("hostPort 5353 is taken by Pod shop/holder");
    held_on("0.0.0.0").says("hostPort 5353 is taken by Pod shop/holder");
}

#[test]
fn the_host_port_of_a_sidecar_is_a_cause_since_1_34() {
    let held_by = |container: &str, version: &str| {
        let held = format!("[{{{container}, ports: [{{hostPort: 9100}}]}}]");
        Shop::new()
            .set("Node", &[("status.nodeInfo.kubeletVersion", version)])
            .and(pod("holder", &[("spec.initContainers", &held)]))
            .and(pending("", &[("spec.containers", "[{name: app, ports: [{hostPort: 9100}]}]")]))
    };

    held_by("name: proxy, restartPolicy: Always", "v1.34.0")
        .says("hostPort 9100 is taken by Pod shop/holder");
    held_by("name: proxy, restartPolicy: Always", "v1.33.0").omits("hostPort");
    held_by("name: setup", "v1.34.0").omits("hostPort");
}

#[test]
fn a_spread_constraint_is_a_cause() {
    let spread = |fields: &str| {
        let constraints = format!("[{{{fields}, labelSelector: {{matchLabels: {{app: web}}}}}}]");
        Shop::new()
            .set("Node", &[("metadata.labels", "{zone: a}")])
            .and(second_node(&[("metadata.labels", "{zone: b}"), TAINTED]))
            .and(pending(
                "",
                &[("metadata.labels", "{app: web}"), ("spec.topologySpreadConstraints", &constraints)],
            ))
    };

    spread("topologyKey: zone, maxSkew: 1, whenUnsatisfiable: DoNotSchedule")
        .says("1 node (n1): the pods with app=web in this zone would exceed maxSkew 1")
        .says("provide a node in another zone");
    spread("topologyKey: rack, maxSkew: 1, whenUnsatisfiable: DoNotSchedule")
        .says("topologySpreadConstraints needs the node label rack");

    spread("topologyKey: zone, maxSkew: 2, whenUnsatisfiable: DoNotSchedule").omits("(n1)");
    spread("topologyKey: zone, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway").omits("(n1)");
}

#[test]
fn anti_affinity_is_a_cause_in_both_directions() {
    let term = |app: &str| format!("{{topologyKey: zone, labelSelector: {{matchLabels: {{app: {app}}}}}}}");
    let avoids = required("podAntiAffinity", &format!("{}, {}", term("db"), term("web")));
    let shop = || Shop::new().set("Node", &[("metadata.labels", "{zone: a}")]);

    shop().and(pending("", &[("spec.affinity", &avoids)])).says("forbids a pod with app=web");

    let labeled = |labels| {
        shop().set("Pod", &[("spec.affinity", &avoids)]).and(pending("", &[("metadata.labels", labels)]))
    };
    labeled("{app: db}").says("the podAntiAffinity of another pod");
    labeled("{app: cache}").omits("podAntiAffinity");
}

#[test]
fn an_object_that_the_input_may_omit_is_a_cause_only_if_the_scheduler_agrees() {
    let joins = required(
        "podAffinity",
        "{topologyKey: zone, namespaces: [data], labelSelector: {matchLabels: {app: db}}}",
    );
    let reported = |message| {
        Shop::new()
            .set("Node", &[("metadata.labels", "{zone: a}")])
            .and(pending(message, &[("spec.affinity", &joins)]))
    };

    reported("1 node(s) didn't match pod affinity rules").says("podAffinity needs a pod with app=db");
    reported("1 Insufficient cpu").omits("podAffinity");
}

#[test]
fn a_missing_pvc_does_not_hide_other_causes() {
    Shop::new().set("Node", &[TAINTED]).and(pending("", &[WITH_CLAIM])).says("the taint gpu:NoSchedule");
}

#[test]
fn a_predecessor_does_not_excuse_a_host_port_that_another_pod_holds() {
    let owned = ("metadata.ownerReferences", &*owner("ReplicaSet", "web"));
    let port = ("spec.containers", "[{name: app, ports: [{hostPort: 80}]}]");
    let old = pod("old", &[owned, ("metadata.deletionTimestamp", "@12:10")]);
    let new = pending("1 node(s) didn't have free ports", &[owned, port]);

    assert!(reports("POD_UNSCHEDULABLE", &[&node(), &old, &new, &pod("holder", &[port])]));
    assert!(!reports("POD_UNSCHEDULABLE", &[&node(), &with(&old, &[port]), &new]));
}

#[test]
fn a_rollout_has_room_on_a_tainted_node_that_it_tolerates() {
    let status = ("status", "{replicas: 1, availableReplicas: 1, updatedReplicas: 1}");
    let web = object("apps/v1", "Deployment", "web", &[("spec.template.spec.containers", LARGE), status]);
    let running = pod("web-a", &[("spec.containers", LARGE)]);
    let stalls =
        |web: &Value| reports("ROLLOUT_NO_ROOM", &[&node(), &second_node(&[TAINTED]), &running, web]);

    assert!(stalls(&web));
    assert!(!stalls(&with(&web, &[("spec.template.spec.tolerations", "[{key: gpu, operator: Exists}]")])));
}
