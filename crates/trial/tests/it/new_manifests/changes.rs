//! Tests changes to objects that exist: merges, Helm releases, restarts and downtime.

mod claims;
mod later_effects;
mod tools;

use super::{CLUSTER, last_line, objects};
use object::{ObjectExt, Time, Value, value, yaml};
use report::{Chapter, Outcome};
use trial::{Change, ChangeUnit, HelmRelease, try_change};
use view::View;

const CRD: &str = "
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

fn parse(text: &str) -> Value {
    yaml::parse(text).unwrap()
}

/// Returns a Deployment with one replica. `pod` is added to the spec of its pods.
fn web(pod: &str) -> Value {
    parse(&format!(
        "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: web, namespace: shop}}, spec: {{replicas: 1,
          selector: {{matchLabels: {{app: web}}}},
          template: {{metadata: {{labels: {{app: web}}}}, spec: {{containers: [{{name: web, image: 'web:1'}}], {pod}}}}}}}}}"
    ))
}

fn core(kind: &str, name: &str) -> Value {
    value!({"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "namespace": "shop"}})
}

fn service(app: &str) -> Value {
    core("Service", "web").with(&["spec"], value!({"selector": {"app": app}, "ports": [{"port": 80}]}))
}

fn annotated(object: Value, key: &str, value: &str) -> Value {
    object.with(&["metadata", "annotations", key], value)
}

fn job(pod: &str) -> Value {
    parse(&format!(
        "{{apiVersion: batch/v1, kind: Job, metadata: {{name: migrate, namespace: shop}},
          spec: {{template: {{spec: {{restartPolicy: Never, containers: [{{name: job, image: 'job:1'}}], {pod}}}}}}}}}"
    ))
}

/// Returns an object as a cluster has it, without a trace of how it was applied.
fn stored(object: &Value) -> Value {
    object.clone().with(&["metadata", "uid"], format!("{}-{}", object.kind(), object.name()))
}

fn by_kubectl(object: &Value) -> Value {
    annotated(stored(object), "kubectl.kubernetes.io/last-applied-configuration", &object.to_string())
}

/// Returns the objects of the release `shop/web`, and last its Secret as the loader returns it.
fn by_helm(manifests: &[Value]) -> Vec<Value> {
    let owned = manifests.iter().map(|manifest| {
        let object = stored(manifest).with(&["metadata", "labels", "app.kubernetes.io/managed-by"], "Helm");
        annotated(
            annotated(object, "meta.helm.sh/release-name", "web"),
            "meta.helm.sh/release-namespace",
            "shop",
        )
    });
    let release = value!({"name": "web", "revision": 1, "objects": manifests.to_vec()});

    owned.chain([stored(&core("Secret", "sh.helm.release.v1.web.v1")).with(&["release"], release)]).collect()
}

fn release(crds: Option<Vec<Value>>) -> Option<HelmRelease> {
    Some(HelmRelease { name: "web".to_owned(), crds })
}

fn check(existing: &[Value], manifests: &[Value], release: Option<HelmRelease>) -> Chapter {
    tested(existing, manifests, release).chapter
}

fn tested(existing: &[Value], manifests: &[Value], release: Option<HelmRelease>) -> trial::TestedChange {
    let today = Time::parse("2026-02-01T12:00:00Z").unwrap();
    let view = View::from_objects([&objects(CLUSTER)[..], existing].concat(), today);
    let change = Change::of(ChangeUnit { release, ..ChangeUnit::new(manifests.to_vec(), "shop") }, today);

    try_change(&view, &change, &rules::Parameters::default(), 1)
}

#[track_caller]
fn assert_codes(chapter: &Chapter, expected: &[&str]) {
    let codes: Vec<&str> = chapter.findings.iter().map(|finding| finding.code.as_str()).collect();
    assert_eq!((&codes[..], &chapter.errors[..]), (expected, &[][..]), "{:#?}", chapter.findings);
}

/// Returns the effect, the pods and the downtime of an object in the table of changes.
#[track_caller]
fn row<'a>(chapter: &'a Chapter, object: &str) -> [&'a str; 3] {
    let table = chapter.tables.iter().find(|table| table.title == "Changes").unwrap();
    let row = table.rows.iter().find(|row| row[0] == object).unwrap_or_else(|| panic!("{table:?}"));
    [&row[1], &row[2], &row[3]].map(String::as_str)
}

#[test]
fn a_removed_field_is_deleted_if_the_previous_manifest_is_known() {
    let old = web("nodeSelector: {pool: gone}");
    let fields = value!({"f:spec": {"f:template": {"f:spec": {"f:nodeSelector": {}}}}});
    let managers = value!([{
        "manager": "kustomize-controller", "operation": "Apply", "apiVersion": "apps/v1", "fieldsType": "FieldsV1",
        "fieldsV1": fields,
    }]);

    let managed = stored(&old).with(&["metadata", "managedFields"], managers);
    for existing in [by_kubectl(&old), managed] {
        assert_codes(&check(&[existing], &[web("")], None), &[]);
    }
    assert_codes(&check(&by_helm(std::slice::from_ref(&old)), &[web("")], release(None)), &[]);
}

#[test]
fn without_a_previous_manifest_fields_stay_and_the_coverage_says_so() {
    let chapter = check(&[stored(&web("hostname: old"))], &[web("")], None);

    assert_eq!(row(&chapter, "Deployment shop/web"), ["unchanged", "", ""]);
    assert_eq!(chapter.gaps[0].subject, "the previous manifest of Deployment shop/web");
}

#[test]
fn lists_are_merged_by_key_and_keep_the_items_of_others() {
    let ports = |ports: &str| service("web").with(&["spec", "ports"], parse(ports));
    let old = ports("[{name: http, port: 80}]");
    let existing = [by_kubectl(&web("")), by_kubectl(&old)];
    assert_codes(&check(&existing, &[ports("[{name: http, port: 81}]")], None), &[]);

    let containers = |list: String| web("").with(&["spec", "template", "spec", "containers"], parse(&list));
    let dns = "{name: web, image: 'web:1', ports: [{containerPort: 53, protocol: UDP}, {containerPort: 53}]}";
    let manifest = containers(format!("[{dns}]"));
    let injected = containers(format!("[{dns}, {{name: proxy, image: 'proxy:1'}}]"));
    let existing = by_kubectl(&manifest).with(&["spec"], &injected["spec"]);
    assert_eq!(row(&check(&[existing], &[manifest], None), "Deployment shop/web"), ["unchanged", "", ""]);
}

#[test]
fn recreate_has_downtime_and_a_rolling_update_has_none() {
    let existing = [by_kubectl(&web("")), by_kubectl(&service("web"))];
    let new = web("volumes: [{name: cache, emptyDir: {}}]");

    let rolling = check(&existing, std::slice::from_ref(&new), None);
    assert_eq!(row(&rolling, "Deployment shop/web"), ["changed", "1 restarted", ""]);
    assert_eq!(
        last_line(&rolling),
        "The change is safe, if the new settings work in Deployment shop/web (volumes): 1 pod restarts, and there is no downtime"
    );

    let recreate = check(&existing, &[new.with(&["spec", "strategy", "type"], "Recreate")], None);
    assert_codes(&recreate, &["ARRIVAL_DOWNTIME"]);
    assert_eq!(recreate.outcome, Outcome::Warn);
    assert!(row(&recreate, "Service shop/web")[2].ends_with(" s"));
}

#[test]
fn the_downtime_of_a_workload_without_a_service_is_a_warning() {
    let new = web("hostname: new").with(&["spec", "strategy", "type"], "Recreate");

    let chapter = check(&[by_kubectl(&web(""))], &[new], None);

    assert_codes(&chapter, &["ARRIVAL_DOWNTIME"]);
    assert_eq!(chapter.outcome, Outcome::Warn);
}

#[test]
fn a_change_whose_effect_was_not_observed_is_not_verified() {
    let deny = |app: &str| {
        core("NetworkPolicy", "deny")
            .with(&["apiVersion"], "networking.k8s.io/v1")
            .with(&["spec", "podSelector", "matchLabels", "app"], app)
    };
    let tainted =
        "{apiVersion: v1, kind: Node, metadata: {name: n1}, spec: {taints: [{key: a, effect: NoSchedule}]}}";

    for (new, is_verified) in [
        (parse(tainted), false),
        (deny("web"), false),
        (deny("other"), true),
        (web("nodeSelector: {pool: gone}").with(&["spec", "paused"], true), false),
        (web("").with(&["spec", "replicas"], 2), true),
    ] {
        let chapter = check(&[by_kubectl(&web(""))], &[new], None);

        let line = last_line(&chapter);
        assert_eq!(!line.contains("not verified"), is_verified, "{line}");
    }
}

#[test]
fn a_service_that_loses_its_pods_for_good_is_a_failure() {
    let chapter = check(&[by_kubectl(&web("")), by_kubectl(&service("web"))], &[service("wbe")], None);

    assert_eq!(chapter.outcome, Outcome::Fail);
    assert_eq!(row(&chapter, "Service shop/web"), ["changed", "", "no recovery"]);
}

#[test]
fn a_stuck_rollout_fails_although_the_old_pods_serve() {
    let chapter = check(&[by_kubectl(&web(""))], &[web("nodeSelector: {pool: gone}")], None);

    assert_eq!(chapter.outcome, Outcome::Fail);
    assert_eq!(row(&chapter, "Deployment shop/web"), ["changed", "rollout stuck", ""]);
}

#[test]
#[ignore = "slow"]
fn a_slow_rollout_is_not_stuck() {
    let slow = |pod| {
        let spec = parse("{replicas: 2, minReadySeconds: 1500, progressDeadlineSeconds: 3000}");
        spec.entries().fold(web(pod), |web, (key, value)| web.with(&["spec", key.as_str()], value))
    };
    let chapter = check(&[by_kubectl(&slow(""))], &[slow("hostname: new")], None);

    assert_eq!(row(&chapter, "Deployment shop/web"), ["changed", "2 restarted", ""]);
}

#[test]
fn a_config_map_that_was_already_missing_fails_only_a_restart() {
    let volumes = "volumes: [{name: settings, configMap: {name: gone}}]";
    let existing = [by_kubectl(&web(volumes))];
    assert_codes(&check(&existing, &[web(volumes)], None), &[]);

    let restart = check(&existing, &[web(&format!("{volumes}, hostname: new"))], None);
    assert_eq!(restart.outcome, Outcome::Fail);
    assert_eq!(row(&restart, "Deployment shop/web"), ["changed", "cannot start", ""]);
}

#[test]
fn only_a_named_release_is_pruned() {
    let needs = web("volumes: [{name: settings, configMap: {name: settings}}]");
    let kept = annotated(core("ConfigMap", "kept"), "helm.sh/resource-policy", "keep");
    let existing = by_helm(&[needs.clone(), core("ConfigMap", "settings"), kept]);
    let new = [needs.with(&["metadata", "labels", "app.kubernetes.io/managed-by"], "Helm")];

    // Without the release's Secret, the annotations show its objects.
    for existing in [&existing[..], &existing[..3]] {
        let chapter = check(existing, &new, release(None));
        assert_eq!(row(&chapter, "ConfigMap shop/settings")[0], "pruned");
        assert_eq!(row(&chapter, "ConfigMap shop/kept")[0], "kept");
        assert_eq!(chapter.findings.len(), 1, "{:?}", chapter.findings);
    }

    let partial = check(&existing, &new, None);
    assert_codes(&partial, &[]);
    assert!(partial.gaps[0].reason.contains("--release"));
}

#[test]
fn helm_does_not_adopt_a_foreign_object() {
    let settings = [core("ConfigMap", "settings")];

    assert_codes(&check(&[stored(&settings[0])], &settings, release(None)), &["ARRIVAL_REFUSED"]);
    assert_codes(&check(&[stored(&settings[0])], &settings, None), &[]);
}

#[test]
fn hooks_run_by_phase_and_weight() {
    let hook = |object, phase| annotated(object, "helm.sh/hook", phase);
    let needs = job("serviceAccountName: runner");
    let account = core("ServiceAccount", "runner");
    let codes = |manifests: &[Value], expected| assert_codes(&check(&[], manifests, release(None)), expected);

    codes(&[hook(needs.clone(), "pre-install"), account.clone()], &["ARRIVAL_HOOK_FAILED"]);
    codes(&[hook(needs.clone(), "post-install"), account.clone()], &[]);
    codes(&[hook(needs.clone(), "pre-upgrade"), account.clone()], &[]);

    // With the same weight, `migrate` comes before `runner`.
    let early = hook(account, "pre-install");
    codes(&[hook(needs.clone(), "pre-install"), early.clone()], &["ARRIVAL_HOOK_FAILED"]);
    codes(&[hook(needs, "pre-install"), annotated(early, "helm.sh/hook-weight", "-1")], &[]);
}

#[test]
fn a_stuck_hook_stops_the_release_and_names_its_cause() {
    let hook = annotated(job("nodeSelector: {pool: gone}"), "helm.sh/hook", "pre-install");
    let chapter = check(&[], &[hook, web("")], release(None));

    assert_codes(&chapter, &["ARRIVAL_HOOK_FAILED"]);
    assert!(chapter.findings[0].title.contains("Unschedulable"), "{}", chapter.findings[0].title);
    assert_eq!(row(&chapter, "Deployment shop/web")[0], "not reached");
}

#[test]
fn later_stages_have_the_hooks_that_stay_installed() {
    let stays = |hook: Value| {
        let changed = tested(&[], &[hook], release(None)).changed.unwrap();
        changed.get("serviceaccounts", "shop", "runner").is_some()
    };
    let hook = annotated(core("ServiceAccount", "runner"), "helm.sh/hook", "pre-install");

    assert!(stays(hook.clone()));
    assert!(!stays(annotated(hook, "helm.sh/hook-delete-policy", "hook-succeeded")));
}

#[test]
fn the_deletion_policy_decides_whether_an_old_hook_is_in_the_way() {
    let hook = annotated(core("ConfigMap", "script"), "helm.sh/hook", "pre-install");
    let existing = [stored(&hook)];
    assert_codes(&check(&existing, std::slice::from_ref(&hook), release(None)), &[]);

    let stays = annotated(hook, "helm.sh/hook-delete-policy", "hook-succeeded");
    assert_codes(&check(&existing, &[stays], release(None)), &["ARRIVAL_REFUSED"]);
}

fn established(crd: &str) -> Value {
    let status = "{storedVersions: [v1], acceptedNames: {kind: Cache, listKind: CacheList, plural: caches, singular: cache},
        conditions: [{type: NamesAccepted, status: 'True'}, {type: Established, status: 'True'}]}";
    by_kubectl(&parse(crd)).with(&["status"], parse(status))
}

fn cache(size: i64) -> Value {
    value!({"apiVersion": "example.com/v1", "kind": "Cache", "metadata": {"name": "cart", "namespace": "shop"}, "spec": {"size": size}})
}

#[test]
#[ignore = "slow"]
fn the_crds_of_a_chart_are_installed_but_not_upgraded() {
    let crds = || release(Some(vec![parse(CRD)]));
    assert_codes(&check(&[], &[cache(1)], crds()), &[]);

    let installed = by_helm(&[core("ConfigMap", "settings")]);
    assert_codes(&check(&installed, &[cache(1)], crds()), &["ARRIVAL_REFUSED", "ARRIVAL_CRD_NOT_APPLIED"]);
    assert_codes(&check(&[], &[parse(CRD), cache(1)], release(Some(Vec::new()))), &["ARRIVAL_REFUSED"]);
}

#[test]
#[ignore = "slow"]
fn a_crd_that_helm_skips_is_reported_if_it_adds_a_field() {
    let settings = [core("ConfigMap", "settings")];
    let installed = [by_helm(&settings), vec![established(CRD)]].concat();
    let upgrade = |to: &str| {
        check(&installed, &settings, release(Some(vec![parse(&CRD.replace("{type: integer}", to))])))
    };

    assert_codes(&upgrade("{type: integer, description: bytes}"), &[]);
    assert_codes(&upgrade("{type: integer}, ttl: {type: string}"), &["ARRIVAL_CRD_NOT_APPLIED"]);
}

#[test]
#[ignore = "slow"]
fn only_a_pending_latest_revision_blocks_an_upgrade() {
    let settings = [core("ConfigMap", "settings")];
    let revision = |version: &str, status: &str| {
        let labels = value!({"owner": "helm", "name": "web", "version": version, "status": status});
        stored(&core("ConfigMap", &format!("sh.helm.release.v1.web.v{version}")))
            .with(&["metadata", "labels"], labels)
    };

    let mut installed = [by_helm(&settings), vec![revision("9", "pending-upgrade")]].concat();
    assert_codes(&check(&installed, &settings, release(None)), &["ARRIVAL_REFUSED"]);

    installed.push(revision("10", "failed"));
    assert_codes(&check(&installed, &settings, release(None)), &[]);
}

#[test]
#[ignore = "slow"]
fn a_new_crd_must_keep_the_stored_versions() {
    let chapter = check(&[established(CRD)], &[parse(&CRD.replace("name: v1", "name: v2"))], None);

    assert_codes(&chapter, &["ARRIVAL_REFUSED"]);
    assert!(chapter.findings[0].title.contains("storedVersions"), "{:?}", chapter.findings);
}

#[test]
#[ignore = "slow"]
fn a_new_crd_must_accept_the_existing_objects() {
    let existing = [established(CRD), by_kubectl(&cache(8))];
    let with_size = |schema: &str| parse(&CRD.replace("{type: integer}", schema));

    assert_codes(&check(&existing, &[with_size("{type: integer, maximum: 8}")], None), &[]);
    assert_codes(&check(&existing, &[with_size("{type: integer, maximum: 4}"), cache(2)], None), &[]);
    for stricter in
        ["{type: integer, maximum: 4}", "{type: integer, x-kubernetes-validations: [{rule: self < 4}]}"]
    {
        assert_codes(&check(&existing, &[with_size(stricter)], None), &["ARRIVAL_BREAKS_RESOURCES"]);
    }

    let unserved = parse(&CRD.replace("served: true", "served: false"));
    assert_codes(
        &check(&existing, &[unserved], None),
        &["DEFINITION_VERSION_LOST", "ARRIVAL_BREAKS_RESOURCES"],
    );
    let removed = check(&existing, &[parse(&CRD.replace("name: v1", "name: v2"))], None);
    assert!(removed.findings[0].title.contains("storedVersions"), "{:?}", removed.findings);
}

#[test]
#[ignore = "slow"]
fn a_custom_resource_is_validated_against_its_old_version() {
    let rule = "{type: integer, x-kubernetes-validations: [{rule: self >= oldSelf}]}";
    let existing = [established(&CRD.replace("{type: integer}", rule)), by_kubectl(&cache(8))];

    assert_codes(&check(&existing, &[cache(9)], None), &[]);
    assert_codes(&check(&existing, &[cache(7)], None), &["ARRIVAL_REFUSED"]);
}

#[test]
fn a_pod_that_claims_a_device_is_not_verified() {
    let chapter = check(&[], &[web("resourceClaims: [{name: gpu, resourceClaimTemplateName: gpu}]")], None);

    assert_eq!(chapter.outcome, Outcome::Error, "{:?}", chapter.findings);
    assert_eq!(chapter.gaps[0].kind, report::GapKind::NotVerified);
}

/// Returns a Deployment that calls the Service `web`.
fn client() -> Value {
    let client = parse(&web("").to_string().replace("web", "client"));
    let container =
        parse("{name: client, image: 'client:1', env: [{name: WEB_URL, value: 'http://web:80'}]}");
    client.with(&["spec", "template", "spec", "containers"], vec![container])
}

#[track_caller]
fn assert_fails(chapter: &Chapter, code: &str, title: &str) {
    let is_it =
        |it: &report::Finding| it.outcome == Outcome::Fail && it.code == code && it.title.contains(title);
    assert!(chapter.findings.iter().any(is_it), "{:#?} {:?}", chapter.findings, chapter.errors);
}

#[test]
#[ignore = "slow"]
fn a_pruned_service_fails_only_while_it_is_called() {
    let installed = by_helm(&[web(""), service("web"), core("ConfigMap", "kept")]);
    let without_server = [core("ConfigMap", "kept")];

    let called = check(&[&installed[..], &[by_kubectl(&client())]].concat(), &without_server, release(None));
    assert_fails(&called, "ARRIVAL_DOWNTIME", "still called by Deployment shop/client");

    assert_codes(&check(&installed, &without_server, release(None)), &[]);
    assert_codes(&check(&installed, &[web("")], release(None)), &["ARRIVAL_DOWNTIME"]);
}

#[test]
#[ignore = "slow"]
fn a_policy_that_blocks_a_call_that_worked_fails() {
    let existing = [web(""), service("web"), client()].map(|object| by_kubectl(&object));
    let policy = |ingress: &str| {
        parse(&format!(
            "{{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {{name: guard, namespace: shop}},
              spec: {{podSelector: {{}}, policyTypes: [Ingress], ingress: {ingress}}}}}"
        ))
    };

    assert_fails(&check(&existing, &[policy("[]")], None), "CALL_BLOCKED", "");
    assert_codes(&check(&existing, &[policy("[{from: [{podSelector: {}}]}]")], None), &[]);
}

#[test]
#[ignore = "slow"]
fn a_policy_that_blocks_the_dns_lookups_of_a_caller_fails() {
    let policy = parse(
        "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: guard, namespace: shop},
          spec: {podSelector: {}, policyTypes: [Egress], egress: [{to: [{podSelector: {}}]}]}}",
    );
    let existing = [web(""), service("web"), client()].map(|object| by_kubectl(&object));

    assert_fails(&check(&existing, std::slice::from_ref(&policy), None), "POLICY_BLOCKS_NAMES", "");

    let without_caller = check(&existing[..2], &[policy], None);
    assert_codes(&without_caller, &["POLICY_BLOCKS_NAMES"]);
    assert_eq!(without_caller.outcome, Outcome::Warn);
}

#[test]
#[ignore = "slow"]
fn an_address_that_no_longer_leads_to_a_service_fails() {
    let caller = |variables: &str| {
        let container = parse(&format!("{{name: client, image: 'client:1', env: [{variables}]}}"));
        client().with(&["spec", "template", "spec", "containers"], vec![container])
    };
    let working = "{name: WEB_URL, value: 'http://web'}";
    let existing = [web(""), service("web"), caller(working)].map(|object| by_kubectl(&object));

    let renamed = check(&existing, &[caller("{name: WEB_URL, value: 'http://frontend'}")], None);
    assert_fails(
        &renamed,
        "CALL_SERVICE_MISSING",
        "shop/frontend, which does not exist, instead of shop/web",
    );

    let added =
        check(&existing, &[caller(&format!("{working}, {{name: ADS_URL, value: 'http://ads'}}"))], None);
    assert_codes(&added, &[]);
    assert!(last_line(&added).contains("not verified for call from shop/client"), "{:?}", added.gaps);

    let cache =
        parse("{apiVersion: example.com/v1, kind: Cache, metadata: {name: frontend, namespace: shop}}");
    let by_operator =
        check(&existing, &[parse(CRD), cache, caller("{name: WEB_URL, value: 'http://frontend'}")], None);
    assert_codes(&by_operator, &[]);
    assert!(
        by_operator.gaps.iter().any(|gap| gap.subject.ends_with("to frontend")),
        "{:?}",
        by_operator.gaps
    );

    let external = check(&existing, &[caller("{name: WEB_URL, value: 'https://web.example.com'}")], None);
    assert!(last_line(&external).contains("is safe"), "{:?}", external.findings);
}

#[test]
#[ignore = "slow"]
fn data_in_a_pruned_claim_or_a_restarted_empty_dir_is_lost() {
    let spec = "{volumeName: disk, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}";
    let claim = core("PersistentVolumeClaim", "db").with(&["spec"], parse(spec));
    let pruned = check(&by_helm(&[web(""), claim]), &[web("")], release(None));
    assert_eq!(pruned.findings.iter().map(|it| &*it.code).collect::<Vec<_>>(), ["ARRIVAL_DATA_LOST"]);

    let restart = |volume: &str| {
        let old = web(&format!("volumes: [{{name: {volume}, emptyDir: {{}}}}]"));
        check(&[by_kubectl(&old)], &[old.with(&["spec", "template", "spec", "hostname"], "new")], None)
    };
    assert_codes(&restart("pgdata"), &["ARRIVAL_DATA_LOST"]);
    assert_codes(&restart("tmp"), &[]);
    assert!(!last_line(&restart("pgdata")).contains("safe"));
}

#[test]
#[ignore = "slow"]
fn pods_that_a_kubelet_refuses_do_not_pass() {
    let with = |pod: &str| check(&[], &[web(pod)], None);

    assert_fails(
        &with("securityContext: {runAsNonRoot: true, runAsUser: 0}"),
        "ARRIVAL_NOT_READY",
        "runAsUser is 0",
    );
    assert_fails(
        &with("volumes: [{name: keys, csi: {driver: keys.example.com}}]"),
        "ARRIVAL_NOT_READY",
        "CSI driver",
    );
    assert!(
        with("securityContext: {sysctls: [{name: net.core.somaxconn, value: '9'}]}").errors[0]
            .contains("sysctl")
    );

    let allowed = "securityContext: {runAsNonRoot: true, runAsUser: 7, sysctls: [{name: net.ipv4.tcp_syncookies, value: '1'}]}";
    assert_codes(&with(allowed), &[]);
}

#[test]
#[ignore = "slow"]
fn rules_that_reject_the_next_pod_of_a_running_workload_fail() {
    let with = |rule: Value| check(&[by_kubectl(&web(""))], &[rule], None);
    let quota = |hard: &str| core("ResourceQuota", "more").with(&["spec", "hard"], parse(hard));
    let enforcing = |level: &str| {
        let labels = value!({"pod-security.kubernetes.io/enforce": level});
        value!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop", "labels": labels}})
    };

    assert_fails(&with(quota("{requests.cpu: '4'}")), "ARRIVAL_REFUSED", "must specify requests.cpu");
    assert_fails(&with(quota("{pods: '0'}")), "ARRIVAL_REFUSED", "exceeded quota");
    assert_fails(&with(enforcing("restricted")), "ARRIVAL_REFUSED", "violates PodSecurity");

    assert_ne!(with(quota("{pods: '1'}")).outcome, Outcome::Fail);
    assert_codes(&with(enforcing("baseline")), &[]);
}
