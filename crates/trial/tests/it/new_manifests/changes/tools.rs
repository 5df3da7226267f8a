//! Tests the rules of Flux, Argo CD and each version of Helm, and changes with a base revision.

use super::{
    CLUSTER, CRD, annotated, assert_codes, assert_fails, by_helm, by_kubectl, cache, check, core, job,
    last_line, objects, parse, release, row, service, stored, web,
};
use object::{ObjectExt, Time, Value, value};
use report::{Chapter, Outcome};
use trial::{Change, ChangeUnit, Tool, try_change};
use view::View;

const OPTIONS: &str = "argocd.argoproj.io/sync-options";

fn unit(tool: Tool, base: Vec<Value>, head: Vec<Value>) -> ChangeUnit {
    let release = release(None).filter(|_| tool.is_helm());
    ChangeUnit { tool, release, previous: Some(base), prunes: true, ..ChangeUnit::new(head, "shop") }
}

fn change(units: Vec<ChangeUnit>) -> Change {
    Change { units, ..Change::new(Time::parse("2026-02-01T12:00:00Z").unwrap()) }
}

fn on_cluster(existing: Vec<Value>, change: &Change) -> Chapter {
    let view = View::from_objects([objects(CLUSTER), existing].concat(), change.today);
    try_change(&view, change, &rules::Parameters::default(), 1).chapter
}

fn on_base(units: Vec<ChangeUnit>) -> Chapter {
    let change = change(units);
    on_cluster(change.installed_objects(), &change)
}

fn edit(tool: Tool, old: Value, new: Value) -> Chapter {
    on_base(vec![unit(tool, vec![old], vec![new])])
}

fn settings() -> Value {
    core("ConfigMap", "settings")
}

#[test]
fn each_tool_prunes_what_its_own_annotation_does_not_protect() {
    let base = vec![
        annotated(core("ConfigMap", "helm"), "helm.sh/resource-policy", "keep"),
        annotated(core("ConfigMap", "flux"), "kustomize.toolkit.fluxcd.io/prune", "Disabled"),
        annotated(core("ConfigMap", "argo"), OPTIONS, "Validate=false, Prune=false"),
    ];

    for (tool, kept) in [(Tool::Helm3, "helm"), (Tool::Flux, "flux"), (Tool::ArgoCd, "argo")] {
        let chapter = on_base(vec![unit(tool, base.clone(), vec![settings()])]);
        for name in ["helm", "flux", "argo"] {
            let expected = if name == kept { "kept" } else { "pruned" };
            assert_eq!(row(&chapter, &format!("ConfigMap shop/{name}"))[0], expected, "{tool:?}");
        }
    }
}

#[test]
fn an_object_stays_if_it_moves_or_pruning_is_off() {
    let removal = unit(Tool::Flux, vec![settings()], vec![]);

    let moved = on_base(vec![removal.clone(), unit(Tool::Flux, vec![], vec![settings()])]);
    assert_eq!(row(&moved, "ConfigMap shop/settings")[0], "unchanged");

    let left = on_base(vec![ChangeUnit { prunes: false, ..removal }]);
    assert_eq!(row(&left, "ConfigMap shop/settings")[0], "kept");
    assert!(last_line(&left).contains("not verified"));
}

#[test]
fn a_rejection_stops_the_pruning_of_its_own_unit() {
    let failing = unit(Tool::Flux, vec![settings()], vec![core("ConfigMap", "Not_A_Name")]);
    let chapter = on_base(vec![failing, unit(Tool::Flux, vec![core("ConfigMap", "other")], vec![])]);

    assert_eq!(row(&chapter, "ConfigMap shop/settings")[0], "not reached");
    assert_eq!(row(&chapter, "ConfigMap shop/other")[0], "pruned");
}

#[test]
fn a_pruned_namespace_fails_while_another_unit_uses_it() {
    let namespace = value!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "bank"}});
    let mut change = change(vec![unit(Tool::Flux, vec![namespace], vec![])]);
    assert_codes(&on_cluster(change.installed_objects(), &change), &[]);

    change.context.push(ChangeUnit::new(vec![web("").with(&["metadata", "namespace"], "bank")], "bank"));
    assert_fails(&on_cluster(change.installed_objects(), &change), "ARRIVAL_DOWNTIME", "Deployment bank/web");
}

#[test]
fn without_a_base_the_other_objects_of_a_kustomization_are_a_gap() {
    let manifests = [settings(), core("ConfigMap", "other")];
    let existing = manifests
        .each_ref()
        .map(|it| by_kubectl(it).with(&["metadata", "labels", "kustomize.toolkit.fluxcd.io/name"], "apps"));

    assert!(last_line(&check(&existing, &manifests[..1], None)).contains("pruning of ConfigMap shop/other"));
    assert!(last_line(&check(&existing, &manifests, None)).contains("is safe"));
}

#[test]
#[ignore = "slow"]
fn an_immutable_field_changes_only_if_the_tool_replaces_the_object() {
    for (tool, key, value, effect) in [
        (Tool::Flux, "kustomize.toolkit.fluxcd.io/force", "enabled", "replaced"),
        (Tool::Flux, "helm.sh/hook", "pre-upgrade", "rejected"),
        (Tool::ArgoCd, OPTIONS, "Force=true,Replace=true", "replaced"),
        (Tool::ArgoCd, OPTIONS, "Replace=true", "rejected"),
        (Tool::ArgoCd, "helm.sh/hook", "pre-install", "hook"),
        (Tool::Kubectl, "argocd.argoproj.io/hook", "PreSync", "hook"),
    ] {
        let [old, new] = ["", "hostname: new"].map(|pod| annotated(job(pod), key, value));
        let chapter = on_cluster(vec![old.clone()], &change(vec![unit(tool, vec![old], vec![new])]));

        assert_eq!(row(&chapter, "Job shop/migrate")[0], effect, "{value}");
        assert_eq!(chapter.outcome == Outcome::Fail, effect == "rejected", "{:?}", chapter.findings);
    }
}

#[test]
#[ignore = "slow"]
fn a_hook_may_use_the_objects_of_an_earlier_phase_or_another_unit() {
    let hook = |phase| annotated(job("serviceAccountName: runner"), "argocd.argoproj.io/hook", phase);
    let account = || core("ServiceAccount", "runner");
    let new = |head| unit(Tool::ArgoCd, vec![], head);

    assert_fails(&on_base(vec![new(vec![hook("PreSync"), account()])]), "ARRIVAL_HOOK_FAILED", "PreSync");
    assert_codes(&on_base(vec![new(vec![hook("Sync"), account()])]), &[]);
    assert_codes(&on_base(vec![new(vec![hook("PreSync")]), new(vec![account()])]), &[]);
}

#[test]
fn an_unknown_field_is_named_and_helm_3_only_warns() {
    for (tool, outcome, text) in [
        (Tool::Kubectl, Outcome::Fail, "would be rejected: strict decoding error: unknown field \"date\""),
        (Tool::Helm3, Outcome::Warn, "would ignore the unknown field \"date\""),
        (Tool::Helm4, Outcome::Fail, ".date: field not declared in schema"),
        (Tool::Flux, Outcome::Fail, ".date: field not declared in schema"),
    ] {
        let chapter = edit(tool, settings(), settings().with(&["date", "a"], "b"));

        assert_eq!(chapter.outcome, outcome, "{tool:?}");
        assert!(chapter.findings[0].title.ends_with(text), "{}", chapter.findings[0].title);
    }
}

#[test]
#[ignore = "slow"]
fn helm_4_rejects_a_repeated_variable_unless_helm_3_installed_the_release() {
    let new = web(
        "initContainers: [{name: init, image: 'init:1', env: [{name: A, value: a}, {name: A, value: b}]}]",
    );
    let change = change(vec![ChangeUnit { previous: None, ..unit(Tool::Helm4, vec![], vec![new]) }]);

    assert_fails(&on_cluster(vec![], &change), "ARRIVAL_REFUSED", "duplicate entries for key");
    assert_ne!(on_cluster(by_helm(&[web("")]), &change).outcome, Outcome::Fail);
}

#[test]
#[ignore = "slow"]
fn server_side_apply_removes_fields_but_keeps_the_default_strategy() {
    assert_codes(&edit(Tool::Flux, web("nodeSelector: {pool: gone}"), web("")), &[]);

    let recreate = web("").with(&["spec", "strategy", "type"], "Recreate");
    assert_fails(&edit(Tool::Flux, web(""), recreate), "ARRIVAL_REFUSED", "rollingUpdate");
}

#[test]
#[ignore = "slow"]
fn a_problem_of_the_base_does_not_fail_the_change_or_hide_a_new_one() {
    for tool in [Tool::Kubectl, Tool::Flux] {
        let with = |pod: &str| edit(tool, web("bogus: 1"), web(&format!("bogus: 1, {pod}")));

        let harmless = with("hostname: new");
        assert_codes(&harmless, &[]);
        assert!(last_line(&harmless).contains("not verified"));

        assert_fails(&with("wrong: 2"), "ARRIVAL_REFUSED", "wrong");
        assert_fails(&with("hostname: Not_A_Name"), "ARRIVAL_REFUSED", "Not_A_Name");
    }

    let removed_api = web("").with(&["apiVersion"], "extensions/v1beta1");
    assert_codes(&edit(Tool::Flux, removed_api.clone(), removed_api.clone()), &[]);
    assert_codes(&edit(Tool::Flux, web(""), removed_api), &["ARRIVAL_REFUSED"]);
}

#[test]
fn the_rejection_of_a_placeholder_is_a_gap() {
    let mut unit = unit(Tool::Flux, vec![], vec![service("web").with(&["spec", "type"], "unknown")]);
    assert_codes(&on_base(vec![unit.clone()]), &["ARRIVAL_REFUSED"]);

    unit.has_unknown_values = Some(|object| object["spec"]["type"] == "unknown");
    let chapter = on_base(vec![unit]);
    assert_ne!(chapter.outcome, Outcome::Fail);
    assert!(last_line(&chapter).contains("not verified"));
}

#[test]
fn an_applied_config_map_does_not_count_as_edited() {
    let [old, new] = ["1", "2"].map(|size| settings().with(&["data", "size"], size));
    let reader = by_kubectl(&web("volumes: [{name: settings, configMap: {name: settings}}]"));

    let chapter = check(&[reader, by_kubectl(&old)], &[new], None);
    assert!(chapter.findings.iter().all(|finding| finding.code != "CONFIG_EDITED"), "{:?}", chapter.findings);
}

#[test]
fn a_webhook_with_a_stand_in_can_be_applied_again() {
    let webhook = parse(
        "{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {name: guard},
          webhooks: [{name: guard.example.com, sideEffects: None, admissionReviewVersions: [v1],
                      clientConfig: {service: {namespace: shop, name: guard}}}]}",
    );
    let external =
        core("Service", "guard").with(&["spec"], parse("{type: ExternalName, externalName: example.com}"));

    let chapter = check(&[stored(&external), by_kubectl(&webhook)], &[webhook], None);
    assert_eq!(row(&chapter, "ValidatingWebhookConfiguration guard")[0], "unchanged");
}

#[test]
fn the_base_is_installed_without_finished_hooks_and_with_the_context_that_it_needs() {
    let reader = web("volumes: [{name: settings, configMap: {name: settings}}]");
    let base = vec![reader, cache(1), annotated(job(""), "helm.sh/hook", "pre-install")];
    let mut change = change(vec![unit(Tool::Helm3, base, vec![])]);
    change.context.push(ChangeUnit::new(vec![parse(CRD), settings(), core("ConfigMap", "other")], "shop"));

    let installed = change.installed_objects();
    let names: Vec<&str> = installed.iter().map(ObjectExt::name).collect();
    assert_eq!(names, ["web", "cart", "caches.example.com", "settings"]);
}

#[test]
fn a_cluster_ip_is_judged_only_with_a_cluster() {
    let fixed = service("web").with(&["spec", "clusterIP"], "172.20.0.10");
    let change = change(vec![unit(Tool::Flux, vec![], vec![fixed])]);
    assert_codes(&on_cluster(vec![], &change), &["ARRIVAL_REFUSED"]);

    let manifests = View::from_objects([settings()], change.today);
    let chapter = try_change(&manifests, &change, &rules::Parameters::default(), 1).chapter;
    assert_codes(&chapter, &[]);
    assert!(chapter.gaps.iter().any(|gap| gap.reason.contains("service network")), "{:?}", chapter.gaps);
}

#[test]
#[ignore = "slow"]
fn without_its_storage_a_claim_may_grow_but_not_change_its_access_mode() {
    let spec = parse("{accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}");
    let old = core("PersistentVolumeClaim", "db").with(&["spec"], spec);
    let outcome = |new: Value| {
        let change = change(vec![unit(Tool::Flux, vec![old.clone()], vec![new])]);
        let view = View::from_objects(change.installed_objects(), change.today);
        try_change(&view, &change, &rules::Parameters::default(), 1).chapter.outcome
    };

    assert_ne!(
        outcome(old.clone().with(&["spec", "resources", "requests", "storage"], "2Gi")),
        Outcome::Fail
    );
    assert_eq!(outcome(old.clone().with(&["spec", "accessModes"], value!(["ReadWriteMany"]))), Outcome::Fail);
}

#[test]
#[ignore = "slow"]
fn a_custom_resource_is_validated_against_a_crd_of_the_context() {
    let with = |new: Value| {
        let mut change = change(vec![unit(Tool::Flux, vec![cache(1)], vec![new])]);
        change.context.push(ChangeUnit::new(vec![parse(CRD)], "shop"));
        on_cluster(change.installed_objects(), &change)
    };

    assert_eq!(row(&with(cache(2)), "Cache shop/cart")[0], "changed");
    assert_fails(&with(cache(1).with(&["spec", "sise"], 2)), "ARRIVAL_REFUSED", "sise");
}

#[test]
fn a_field_of_the_wrong_type_is_named() {
    let chapter = edit(Tool::Helm3, settings(), settings().with(&["metadata", "labels", "version"], 1));
    assert_fails(&chapter, "ARRIVAL_REFUSED", "metadata.labels");
}

#[test]
fn a_stateful_set_whose_name_is_too_long_for_its_pods_says_so() {
    let set = web("").with(&["kind"], "StatefulSet").with(&["metadata", "name"], "a".repeat(58));
    assert_fails(&check(&[], &[set], None), "WORKLOAD_UNAVAILABLE", "no more than 63");
}
