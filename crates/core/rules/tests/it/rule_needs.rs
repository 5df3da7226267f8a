//! The objects that a simulation must keep for a user's rule.

use object::{ObjectExt, Time};
use rules::{Parameters, RuleSet};
use view::View;

const APP: &str = r"
- {apiVersion: apps/v1, kind: Deployment, metadata: {name: cart, namespace: shop, labels: {app: cart}}}
- apiVersion: apps/v1
  kind: ReplicaSet
  metadata: {name: cart-1, namespace: shop}
  spec: {template: {metadata: {labels: {app: cart}}, spec: {containers: [{name: app, image: cart}]}}}
- apiVersion: v1
  kind: Pod
  metadata:
    name: cart-1-a
    namespace: shop
    labels: {app: cart, added: later}
    ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: cart-1, uid: r1, controller: true}]
  spec: {containers: [{image: cart, name: app, volumeMounts: [{name: kube-api-access-abcde}]}]}
- {apiVersion: v1, kind: Service, metadata: {name: cart, namespace: shop}}
";

const ALL: &str = "Deployment ReplicaSet Pod Service";
const IMAGES: &str = "object.containers().all(c, c.image != 'debug')";

/// Returns the kinds of the objects that a rule needs. `scope` continues the rule after `kinds:`.
fn needed(cluster: &str, scope: &str, require: &str) -> String {
    let text = format!(
        "apiVersion: seaworthy.dev/v1alpha1\nkind: RuleSet\nrules:\n\
         - {{code: MINE, message: wrong, remedy: fix it, kinds: {scope}, require: \"{require}\"}}"
    );
    let parameters =
        Parameters::default().with_rules(RuleSet::parse("mine.yaml", &text).expect("a valid rule"));

    let objects = object::yaml::parse(cluster).expect("valid YAML").items().to_vec();
    let view = View::from_objects(objects.clone(), Time::parse("2026-03-02T12:00:00Z").expect("a time"));

    let needed = objects.iter().filter(|object| parameters.rules_could_read(&view, object));
    needed.map(ObjectExt::kind).collect::<Vec<_>>().join(" ")
}

#[test]
fn rules_about_what_a_drain_cannot_change_need_nothing() {
    for (scope, require) in [
        ("Namespace", "object.label('team') != ''"),
        ("Namespace", "objects('ResourceQuota').size() > 0"),
        ("Namespace", "lookup('ResourceQuota', 'default') != null"),
        ("Node", "object.condition('Ready').status == 'True'"),
        ("Deployment", "object.spec.replicas > 1 && object.field('metadata.labels.app', '') != ''"),
        (
            "Deployment",
            "objects('PodDisruptionBudget').exists(b, selects(b.spec.selector, object.metadata.labels))",
        ),
        ("[Deployment, Pod]", IMAGES),
        ("Pod", "object.label('app') != ''"),
    ] {
        assert_eq!(needed(APP, scope, require), "", "{require}");
    }
}

#[test]
fn rules_need_what_can_change_and_what_they_look_up() {
    for (scope, require, expected) in [
        ("Deployment", "object.status.readyReplicas > 1", "Deployment"),
        ("Deployment", "[object].all(d, d.status.readyReplicas > 1)", "Deployment"),
        ("Deployment, variables: {d: object}", "d.status.readyReplicas > 1", "Deployment"),
        ("Deployment, grace: 1h", "object.spec.replicas > 1", "Deployment"),
        ("Deployment", "timestamp(object.annotation('expires')) > now", "Deployment"),
        (
            "Deployment",
            "objects('PodDisruptionBudget').all(b, b.status.disruptionsAllowed > 0)",
            "Deployment",
        ),
        ("Deployment", "allObjects('Node').size() > object.spec.replicas", "Deployment"),
        ("Pod", "object.spec.nodeName != 'a'", "Pod"),
        ("Pod", "object.label('added') != ''", "Pod"),
        ("Pod", "object.label('topology.kubernetes.io/zone') != 'a'", "Pod"),
        ("Namespace", "objects('Service').size() > 0", "Service"),
        ("Endpoints", "has(object.subsets)", "Service"),
        ("Node", "has(object.status.allocatable.cpu)", "Pod"),
        ("ResourceQuota", "object.status.used.pods != '0'", ALL),
        ("Event", "object.reason != 'Killing'", ALL),
    ] {
        assert_eq!(needed(APP, scope, require), expected, "{require}");
    }
}

#[test]
fn rules_need_nothing_outside_their_namespaces_and_selector() {
    for (scope, require, expected) in [
        ("Pod, namespaces: bank", "object.spec.nodeName != 'a'", ""),
        ("Pod, selector: app=web", "object.spec.nodeName != 'a'", ""),
        ("Pod, selector: added!=later", "object.spec.nodeName != 'a'", "Pod"),
        ("Namespace, namespaces: bank", "objects('Pod').size() > 0", ""),
        ("Namespace, namespaces: bank", "allObjects('Pod').size() > 0", "Pod"),
        ("Namespace, namespaces: bank", "lookup('Service', 'shop', 'cart') != null", "Service"),
    ] {
        assert_eq!(needed(APP, scope, require), expected, "{scope}: {require}");
    }
}

#[test]
fn a_rule_about_containers_needs_a_pod_whose_replacement_could_differ() {
    let edited = APP.replace("image: cart, name", "image: patched, name");
    assert_eq!(needed(&edited, "Pod", IMAGES), "Pod");

    let limited =
        format!("{APP}- {{apiVersion: v1, kind: LimitRange, metadata: {{name: a, namespace: shop}}}}");
    assert_eq!(needed(&limited, "Pod", IMAGES), "Pod");
}
