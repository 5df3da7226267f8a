//! Tests changes that apply cleanly, but act on later requests. Each has a harmless counterpart.

use super::*;
use crate::new_manifests::conclude;
use report::Decision;

fn apply(existing: &[Value], manifests: &[Value]) -> Chapter {
    check(&existing.iter().map(by_kubectl).collect::<Vec<_>>(), manifests, None)
}

#[track_caller]
fn assert_undecided(existing: &[Value], manifests: &[Value], reason: &str) {
    let chapter = apply(existing, manifests);
    let report = conclude(&chapter);
    let gaps = &chapter.gaps;

    assert_eq!(report.decision, Some(Decision::Unknown), "{}", report.verdict.words);
    assert!(gaps.iter().any(|gap| gap.reason.contains(reason)), "{gaps:?}");
}

/// Returns the conditions.
#[track_caller]
fn assert_go(existing: &[Value], manifests: &[Value]) -> String {
    let report = conclude(&apply(existing, manifests));

    assert_eq!(report.decision, Some(Decision::Go), "{}", report.verdict.words);
    report.assumptions.concat()
}

fn global(group: &str, kind: &str, fields: &str) -> Value {
    parse(&format!("{{apiVersion: {group}.k8s.io/v1, kind: {kind}, metadata: {{name: new}}, {fields}}}"))
}

fn with_resources(resources: &str) -> Value {
    let containers = parse(&format!("[{{name: web, image: 'web:1', resources: {resources}}}]"));
    web("").with(&["spec", "template", "spec", "containers"], containers)
}

#[test]
fn a_default_limit_reaches_only_containers_without_their_own() {
    let range = [core("LimitRange", "small")
        .with(&["spec", "limits"], parse("[{type: Container, default: {memory: 4Mi}}]"))];

    assert_undecided(&[web("")], &range, "memory limit of Deployment shop/web to 4Mi");
    assert_go(&[with_resources("{limits: {memory: 1Gi}}")], &range);
}

#[test]
fn a_policy_may_deny_the_writes_of_controllers() {
    let policy = |action: &str| {
        let spec = "spec: {validations: [{expression: 'false'}], matchConstraints: {resourceRules:
            [{apiGroups: [''], apiVersions: [v1], operations: [UPDATE], resources: [secrets]}]}}";
        let binding = format!("spec: {{policyName: new, validationActions: [{action}]}}");
        [
            global("admissionregistration", "ValidatingAdmissionPolicy", spec),
            global("admissionregistration", "ValidatingAdmissionPolicyBinding", &binding),
        ]
    };

    assert_undecided(&[], &policy("Deny"), "to secrets");
    assert_go(&[], &policy("Warn"));
}

#[test]
fn only_a_canary_may_join_the_service_of_another_workload() {
    let existing = [web(""), service("web")];
    let second = |image: &str| {
        parse(&web("").to_string().replace("web:1", image))
            .with(&["metadata", "name"], "second")
            .with(&["spec", "selector", "matchLabels", "track"], "second")
            .with(&["spec", "template", "metadata", "labels", "track"], "second")
    };

    assert_undecided(&existing, &[second("admin:1")], "requests meant for Deployment shop/web");
    assert_go(&existing, &[second("web:2")]);
}

#[test]
fn an_owner_may_revert_a_change() {
    let owners =
        parse("[{apiVersion: example.com/v1, kind: Cache, name: cart, uid: Cache-cart, controller: true}]");
    let owned = web("").with(&["metadata", "ownerReferences"], owners);
    let scaled = |object: &Value| [object.clone().with(&["spec", "replicas"], 2)];

    assert_undecided(&[cache(1), owned.clone()], &scaled(&owned), "belongs to Cache cart");
    assert_eq!(assert_go(&[web("")], &scaled(&web(""))), "");
}

#[test]
fn a_quota_must_leave_room_for_one_more_pod() {
    let existing = [with_resources("{requests: {cpu: '1'}}")];
    let quota = |hard: &str| [core("ResourceQuota", "more").with(&["spec", "hard"], parse(hard))];

    assert_undecided(&existing, &quota("{pods: '1'}"), "pods is already at 1 of 1");
    assert_undecided(&existing, &quota("{requests.cpu: 1500m}"), "no room");
    assert_go(&existing, &quota("{pods: '2', requests.cpu: '2'}"));
}

#[test]
fn a_new_class_is_undecided_if_it_is_the_default() {
    let storage = global("storage", "StorageClass", "provisioner: kubernetes.io/no-provisioner");
    let priority = global("scheduling", "PriorityClass", "value: 10");

    assert_go(&[], &[storage.clone(), priority.clone()]);
    assert_undecided(&[], &[annotated(storage, view::volumes::DEFAULT_CLASS, "true")], "every later PVC");
    assert_undecided(&[], &[priority.with(&["globalDefault"], true)], "every later pod");
}

#[test]
fn a_service_may_gain_an_external_address_but_not_lose_it() {
    let of_type = |name: &str| service("web").with(&["spec", "type"], name);

    assert_undecided(
        &[web(""), of_type("LoadBalancer")],
        &[of_type("ClusterIP")],
        "from LoadBalancer to ClusterIP",
    );
    assert!(assert_go(&[web(""), of_type("ClusterIP")], &[of_type("NodePort")]).contains("type)"));
}

#[test]
fn a_running_pod_may_gain_a_permission_but_not_lose_it() {
    let rbac = |kind| core(kind, "reader").with(&["apiVersion"], "rbac.authorization.k8s.io/v1");
    let role = |verbs: &str| {
        rbac("Role")
            .with(&["rules"], parse(&format!("[{{apiGroups: [''], resources: [pods], verbs: [{verbs}]}}]")))
    };
    let binding = rbac("RoleBinding")
        .with(&["roleRef"], parse("{kind: Role, name: reader}"))
        .with(&["subjects"], parse("[{kind: ServiceAccount, name: default, namespace: shop}]"));
    let existing = [web(""), role("get, list"), binding];

    assert_undecided(&existing, &[role("get")], "to list pods");
    assert_go(&existing, &[role("get, list, watch")]);
}

#[test]
fn a_namespace_label_matters_if_something_selects_by_it() {
    let spec = "{podSelector: {}, ingress: [{from: [{namespaceSelector: {matchLabels: {zone: inner}}}]}]}";
    let policy = core("NetworkPolicy", "guard")
        .with(&["apiVersion"], "networking.k8s.io/v1")
        .with(&["spec"], parse(spec));
    let existing = [web(""), policy];
    let labeled = |key: &str| {
        [parse("{apiVersion: v1, kind: Namespace, metadata: {name: shop}}")
            .with(&["metadata", "labels", key], "a")]
    };

    assert_undecided(&existing, &labeled("zone"), "NetworkPolicy shop/guard");
    assert_go(&existing, &labeled("team"));
}

#[test]
fn a_lower_request_is_a_condition() {
    let requesting = |memory: &str| [with_resources(&format!("{{requests: {{memory: {memory}}}}}"))];

    assert!(assert_go(&requesting("1Gi"), &requesting("1Mi")).contains("(requests)"));
    assert_eq!(assert_go(&requesting("1Gi"), &requesting("2Gi")), "");
}

#[test]
fn an_autoscaler_is_a_condition_and_a_second_one_is_undecided() {
    let spec = "{maxReplicas: 2, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}}";
    let autoscaler = |name| {
        core("HorizontalPodAutoscaler", name)
            .with(&["apiVersion"], "autoscaling/v2")
            .with(&["spec"], parse(spec))
    };
    let metrics = parse(
        "{apiVersion: apiregistration.k8s.io/v1, kind: APIService, metadata: {name: v1beta1.metrics.k8s.io},
          spec: {group: metrics.k8s.io, version: v1beta1, service: {namespace: shop, name: web, port: 80}},
          status: {conditions: [{type: Available, status: 'True'}]}}",
    );
    let existing = [metrics, service("web"), with_resources("{requests: {cpu: '1'}}"), autoscaler("first")];

    assert!(assert_go(&existing[..3], &[autoscaler("first")]).contains("HorizontalPodAutoscaler shop/first"));
    assert_undecided(&existing, &[autoscaler("second")], "may also set the replicas");
}

#[test]
fn a_daemon_set_must_stay_on_its_nodes() {
    let agent = |selector: &str, image: &str| {
        [parse(&format!(
            "{{apiVersion: apps/v1, kind: DaemonSet, metadata: {{name: agent, namespace: shop}},
              spec: {{selector: {{matchLabels: {{app: agent}}}}, template: {{metadata: {{labels: {{app: agent}}}},
                spec: {{nodeSelector: {{{selector}}}, containers: [{{name: agent, image: '{image}'}}]}}}}}}}}"
        ))]
    };

    let existing = [[web("")], agent("", "agent:1")].concat();
    assert_undecided(&existing, &agent("disk: ssd", "agent:1"), "it stops running on");
    assert_go(&existing, &agent("", "agent:2"));
}
