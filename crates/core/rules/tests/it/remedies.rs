//! Which command repairs a problem, and when there must be none.

use std::sync::Arc;

use object::Value;
use view::usage::{Usage, VolumeUsage};

use crate::diagnosis::{after_rollout, unschedulable};
use crate::logs::with_client;
use crate::objects::{object, with};
use crate::shop::{Shop, owner, ready_pod, template};

const OF_HELM: (&str, &str) =
    ("metadata.annotations", "{meta.helm.sh/release-name: store, meta.helm.sh/release-namespace: shop}");

fn command(shop: &Shop) -> String {
    shop.findings().into_iter().find_map(|finding| finding.fix?.command).unwrap_or_default()
}

fn bad_release() -> Shop {
    after_rollout("{name: app, image: 'web:1'}", ["@01:00", "@11:30"])
}

fn release(version: u32, created: &str, status: &str) -> Value {
    let labels = format!("{{owner: helm, name: store, version: '{version}', status: {status}}}");
    let name = format!("sh.helm.release.v1.store.v{version}");

    object("v1", "Secret", &name, &[("metadata.labels", &labels), ("metadata.creationTimestamp", created)])
}

fn applied(manifest: &str) -> String {
    format!("{{kubectl.kubernetes.io/last-applied-configuration: '{manifest}'}}")
}

#[test]
fn a_helm_release_goes_back_to_its_last_good_revision() {
    let installed = || bad_release().set("Deployment", &[OF_HELM]);
    let upgraded = installed()
        .and(release(8, "@01:00", "superseded"))
        .and(release(9, "@05:00", "superseded"))
        .and(release(10, "@06:00", "failed"))
        .and(release(11, "@11:30", "superseded"))
        .and(release(12, "@11:40", "deployed"));
    assert_eq!(command(&upgraded), "helm -n shop rollback store 9");

    let edited_by_hand = installed().and(release(8, "@01:00", "deployed"));
    assert_eq!(command(&edited_by_hand), "kubectl -n shop rollout undo --to-revision=2 deployment web");

    assert_eq!(command(installed().says("helm history")), "");
}

#[test]
fn git_and_operators_are_not_bypassed() {
    let flux = ("metadata.labels", "{helm.toolkit.fluxcd.io/name: store}");
    let argo_cd = ("metadata.labels", "{argocd.argoproj.io/instance: store}");
    let operator = ("metadata.ownerReferences", "[{apiVersion: example.com/v1, kind: Store, name: main}]");

    for (mark, place) in [
        (flux, "in Git, and sync Flux HelmRelease store"),
        (argo_cd, "in Git, and sync Argo CD Application store"),
        (operator, "through Store main"),
    ] {
        assert_eq!(command(bad_release().set("Deployment", &[OF_HELM, mark]).says(place)), "");
    }
}

#[test]
fn a_program_that_may_repeat_its_change_is_stopped_before_a_rollback() {
    let changed_by = |manager: &str| {
        let entries = format!("[{{manager: {manager}, operation: Update, time: @11:30}}]");
        bad_release().set("Deployment", &[("metadata.managedFields", &entries)])
    };

    let advice =
        "make sure that rightsizer will not repeat its change, and then roll Deployment shop/web back";
    assert_eq!(command(changed_by("rightsizer").says(advice)), "");

    let by_hand = changed_by("kubectl-set");
    assert_eq!(command(&by_hand), "kubectl -n shop rollout undo --to-revision=2 deployment web");
}

#[test]
fn a_revision_with_a_healthy_pod_is_not_rolled_back() {
    let shop = bad_release().and(ready_pod("web-1-b", "10.8.0.2"));
    assert_eq!(command(shop.says("if the rollout is the cause")), "");
}

#[test]
fn a_limit_is_raised_only_within_the_quota_and_the_limit_range() {
    let container = "{name: app, image: web, resources: {limits: {memory: 512Mi}}}";
    let killed = || {
        Shop::new()
            .crashing("@11:00", "exitCode: 137, reason: OOMKilled")
            .set("Pod", &[("spec.containers", &format!("[{container}]"))])
            .set("Deployment", &[("spec.template", &template(container))])
    };
    assert!(command(&killed()).contains(r#"{"limits":{"memory":"1Gi"}}"#), "{}", killed().text());

    let range = object("v1", "LimitRange", "small", &[("spec.limits", "[{max: {memory: 600Mi}}]")]);
    let quota = object("v1", "ResourceQuota", "team", &[("spec.hard", "{limits.memory: 1Gi}")]);
    assert_eq!(command(&killed().log("web-1-a", true, "ERROR upload failed, 9 pending")), "");
    assert_eq!(command(&killed().and(range)), "");
    assert_eq!(command(&killed().and(quota)), "");
    assert_eq!(command(killed().set("Deployment", &[OF_HELM]).says("in the values")), "");
}

#[test]
fn a_target_port_that_may_work_is_left_alone() {
    let shop = Shop::new().set("Service", &[("spec.ports", "[{port: 80, targetPort: 81}]")]);
    assert_eq!(command(shop.says("targetPort 81")), "");

    let before = applied(r#"{"spec": {"ports": [{"port": 80, "targetPort": 8080}]}}"#);
    assert_eq!(
        command(&shop.set("Service", &[("metadata.annotations", &before)])),
        r#"kubectl -n shop patch -p '{"spec":{"ports":[{"port":80,"targetPort":8080}]}}' service web"#
    );
}

#[test]
fn a_selector_is_corrected_only_if_one_workload_can_be_meant() {
    let selecting = |selector| Shop::new().endpoints(&[]).set("Service", &[("spec.selector", selector)]);
    assert!(command(&selecting("{app: webb}")).contains(r#"{"selector":{"app":"web"}}"#));

    let rival =
        with(&ready_pod("db-0", "10.8.0.2"), &[("metadata.ownerReferences", &owner("StatefulSet", "db"))]);
    assert_eq!(command(&selecting("{app: webb}").and(rival)), "");

    let standby = selecting("{app: web, role: standby}").set("Pod", &[("metadata.labels.role", "primary")]);
    assert_eq!(command(&standby), "");
}

#[test]
fn an_edited_config_map_is_restored_before_a_restart() {
    let manager = "[{manager: kubectl-edit, time: @11:30, fieldsV1: {'f:data': {'f:mode': {}}}}]";
    let before = applied(r#"{"data": {"mode": "fast"}}"#);
    let fields =
        [("metadata.managedFields", manager), ("metadata.annotations", &before), ("data.mode", "fsat")];

    let shop = Shop::new()
        .crashing("@11:31", "exitCode: 1")
        .set("Pod", &[("spec.volumes", "[{name: config, configMap: {name: settings}}]")])
        .and(object("v1", "ConfigMap", "settings", &fields));
    assert_eq!(
        command(&shop),
        "kubectl -n shop apply view-last-applied configmap settings | kubectl -n shop apply -f - \
         && kubectl -n shop rollout restart deployment web"
    );
}

#[test]
fn after_a_rotation_the_side_with_the_old_password_is_restarted() {
    let manager = "[{manager: kubectl-patch, time: @11:53, fieldsV1: {'f:data': {'f:password': {}}}}]";
    let reads = "name: app, image: web, envFrom: [{secretRef: {name: login}}]";
    let server = format!("[{{{reads}, ports: [{{containerPort: 8080}}]}}]");
    let client = format!("[{{{reads}, env: [{{name: WEB_URL, value: 'http://web'}}]}}]");

    for (client_start, restarted) in [("@01:00", "statefulset client"), ("@11:54", "deployment web")] {
        let shop = Shop::new()
            .set("Pod", &[("spec.containers", &server)])
            .and(object("v1", "Secret", "login", &[("metadata.managedFields", manager)]))
            .and(object(
                "apps/v1",
                "StatefulSet",
                "client",
                &[("status", "{replicas: 1, readyReplicas: 1}")],
            ));

        let status =
            format!("[{{name: app, ready: true, state: {{running: {{startedAt: {client_start}}}}}}}]");
        let changes = [("spec.containers", &*client), ("status.containerStatuses", &*status)];
        let shop = with_client(shop, "FATAL password authentication failed at web:80", &changes);

        assert_eq!(command(&shop), format!("kubectl -n shop rollout restart {restarted}"), "{}", shop.text());
    }
}

/// Returns the fix for a PVC whose file system of 950 MiB is full.
fn fix_of_full_volume(requested: &str, granted: &str) -> report::Fix {
    let class =
        [("metadata", "{name: fast}"), ("provisioner", "disk.example.com"), ("allowVolumeExpansion", "true")];
    let claim = [
        ("spec.storageClassName", "fast"),
        ("spec.resources.requests.storage", requested),
        ("status.capacity.storage", granted),
    ];
    let pod = [
        ("metadata.uid", "writer"),
        ("spec.volumes", "[{name: data, persistentVolumeClaim: {claimName: data}}]"),
        ("spec.containers", "[{name: app, image: web, volumeMounts: [{name: data, mountPath: /data}]}]"),
    ];
    let shop = Shop::new()
        .set("Pod", &pod)
        .and(object("storage.k8s.io/v1", "StorageClass", "fast", &class))
        .and(object("v1", "PersistentVolumeClaim", "data", &claim));

    let full =
        VolumeUsage { capacity_bytes: Some(950 << 20), available_bytes: Some(0), ..VolumeUsage::default() };
    let mut usage = Usage::default();
    usage.pods.entry("writer".to_owned()).or_default().volumes.insert("data".to_owned(), full);

    let view = shop.view().with_usage(Arc::new(usage));
    let results = rules::run_all(&view, None, &shop.parameters, &["usage-health"]);
    results.into_iter().flat_map(|result| result.findings).find_map(|finding| finding.fix).unwrap()
}

#[test]
fn a_full_volume_is_expanded_only_once() {
    assert_eq!(
        fix_of_full_volume("1Gi", "1Gi").command.unwrap(),
        r#"kubectl -n shop patch -p '{"spec":{"resources":{"requests":{"storage":"2Gi"}}}}' persistentvolumeclaim data"#
    );

    for (granted, advice) in [("1Gi", "wait for the requested expansion"), ("2Gi", "check again")] {
        let fix = fix_of_full_volume("2Gi", granted);
        assert!(fix.command.is_none() && fix.text.contains(advice), "{fix:?}");
    }
}

#[test]
fn a_toleration_comes_last_and_never_for_node_pressure() {
    let tainted = |key: &str| {
        unschedulable("{}").set("Node", &[("spec.taints", &format!("[{{key: {key}, effect: NoSchedule}}]"))])
    };
    tainted("node.kubernetes.io/disk-pressure").says("repair the node").omits("toleration");

    let remedy = tainted("gpu").findings().remove(0).remedy;
    let last = remedy.last().unwrap();
    assert!(
        !remedy[0].contains("toleration") && last.contains("toleration") && last.contains("risk:"),
        "{remedy:?}"
    );
}

#[test]
fn a_node_is_uncordoned_only_if_the_pod_then_fits() {
    let cordoned = |spec| unschedulable(spec).set("Node", &[("spec.unschedulable", "true")]);

    assert_eq!(command(&cordoned("{}")), "kubectl uncordon n1");
    assert_eq!(command(&cordoned("{nodeSelector: {disk: ssd}}")), "");
}

#[test]
fn a_quoted_log_needs_no_command() {
    let shop = Shop::new().crashing("@11:00", "exitCode: 1");
    shop.says("kubectl -n shop logs");
    shop.log("web-1-a", true, "FATAL: no such table\n").says("no such table").omits("kubectl -n shop logs");
}

fn rejected(message: &str) -> Value {
    let failure = format!("[{{type: ReplicaFailure, status: 'True', message: '{message}'}}]");
    object("apps/v1", "Deployment", "cart", &[("status.conditions", &failure)])
}

#[test]
fn a_refusal_by_pod_security_is_rolled_back_only_if_the_template_can_cause_it() {
    let refused_after = |previous: &str| {
        let failure = "[{type: ReplicaFailure, status: 'True', message: 'violates PodSecurity'}]";
        let shop = after_rollout(previous, ["@01:00", "@11:58"]).without("Pod").endpoints(&[]);
        let shop = shop.set("Deployment", &[("status", "{}"), ("status.conditions", failure)]);

        let results = rules::run_all(&shop.view(), None, &shop.parameters, &["workload-health"]);
        results[0].findings[0].fix.clone().and_then(|fix| fix.command).unwrap_or_default()
    };

    assert_eq!(refused_after("{name: app, image: 'web:1', ports: [{containerPort: 8080}]}"), "");
    assert!(refused_after("{name: app, securityContext: {runAsUser: 7}}").contains("rollout undo"));
}

#[test]
fn kubectl_does_not_roll_back_a_workload_whose_secret_helm_has_changed() {
    let changed_at = |time: &str| {
        let manager = format!("[{{manager: helm, time: {time}, fieldsV1: {{'f:data': {{'f:key': {{}}}}}}}}]");
        let shop = bad_release().set("Pod", &[("spec.volumes", "[{name: key, secret: {secretName: key}}]")]);
        command(&shop.and(object("v1", "Secret", "key", &[OF_HELM, ("metadata.managedFields", &manager)])))
    };

    assert_eq!(changed_at("@11:30"), "");
    assert!(changed_at("@05:00").contains("rollout undo"));
}

#[test]
fn a_refusal_keeps_every_violation() {
    let message = format!("violates PodSecurity: {}end", "one violation, ".repeat(100));
    assert!(crate::objects::findings(&[&rejected(&message)])[0].title.ends_with(&message));
}

#[test]
fn a_webhook_with_an_old_certificate_is_restarted_unless_it_would_reject_its_own_pods() {
    let certificate = include_str!("../fixtures/webhook-certificate.base64").replace('\n', "");
    let data = format!("{{tls.crt: {certificate}}}");
    let secret = object("v1", "Secret", "tls", &[("metadata.creationTimestamp", "@11:30"), ("data", &data)]);
    let cart = rejected(r#"failed calling webhook "gate": x509: certificate has expired"#);
    let shop = Shop::new().set("Pod", &[("spec.volumes", "[{name: tls, secret: {secretName: tls}}]")]);

    let fix = |labels: &str| {
        let webhooks = format!(
            "[{{name: gate, clientConfig: {{service: {{namespace: shop, name: web, port: 80}}}}, \
             objectSelector: {{matchLabels: {labels}}}, rules: [{{apiGroups: [''], resources: [pods], operations: [CREATE]}}]}}]"
        );
        let fields = [("metadata", "{name: gate}"), ("webhooks", &webhooks)];
        let gate =
            object("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration", "gate", &fields);

        let mut objects = vec![&secret, &cart, &gate];
        objects.extend(
            ["Node", "Deployment", "ReplicaSet", "Pod", "Service", "EndpointSlice"]
                .map(|kind| shop.get(kind)),
        );
        crate::objects::findings(&objects)
            .into_iter()
            .find(|it| it.object.name == "cart")
            .unwrap()
            .fix
            .unwrap()
    };

    assert_eq!(
        fix("{app: cart}").command.unwrap(),
        "kubectl -n shop rollout restart deployment web && kubectl -n shop rollout status --timeout=2m deployment web \
         && kubectl -n shop rollout restart deployment cart"
    );

    let for_all_pods = fix("{}");
    assert!(
        for_all_pods.command.is_none() && for_all_pods.text.contains("Secret shop/tls"),
        "{for_all_pods:?}"
    );
}

#[test]
fn the_commands_of_a_code_only_read() {
    let checks = rules::ALL.iter().filter(|check| check.name != "upgrade-readiness");

    for rule in checks.flat_map(|check| check.rules) {
        for step in rule.remedy.iter().filter(|step| step.starts_with("kubectl ")) {
            assert!(
                [" get ", " describe ", " logs "].iter().any(|verb| step.contains(verb)),
                "{}: {step}",
                rule.code
            );
        }
    }
}

#[test]
fn a_rollback_does_not_go_to_a_revision_that_was_rolled_back() {
    let shop = after_rollout("{name: app, image: 'web:1'}", ["@11:20", "@11:30"])
        .and(crate::shop::replica_set("web-bad", 1, "@11:25", "{name: app, image: 'web:bad'}"));

    assert_eq!(command(&shop), "kubectl -n shop rollout undo --to-revision=2 deployment web");
}
