//! Tests the references of manifests without a cluster. Each case replaces a text in one application.

use object::{ObjectExt, Time, Value, yaml};
use report::{Chapter, Finding, Outcome};
use std::collections::BTreeSet;
use trial::{Change, ChangeUnit};
use view::{Unread, View};

mod evidence;
mod selectors;

const APPLICATION: &str = include_str!("../fixtures/references.yaml");

fn application() -> Vec<Value> {
    yaml::parse_all(APPLICATION).unwrap()
}

#[track_caller]
fn edited(old: &str, new: &str) -> Vec<Value> {
    assert!(APPLICATION.contains(old), "{old}");
    yaml::parse_all(&APPLICATION.replace(old, new)).unwrap()
}

fn without(kinds: &[&str]) -> Vec<Value> {
    application().into_iter().filter(|object| !kinds.contains(&object.kind())).collect()
}

/// Returns a view that has all objects of no kind, as that of files does.
fn view_of(manifests: Vec<Value>) -> View {
    let view = View::from_objects(manifests, Time::parse("2026-02-01T12:00:00Z").unwrap());
    let resources = schema::Schema::for_version(schema::KubernetesVersion::LATEST).resources_by_default();

    resources.fold(view, |view, it| {
        view.with_unread(Unread::not_given(&it.group_resource(), "absent", BTreeSet::new()))
    })
}

fn unit(head: Vec<Value>) -> ChangeUnit {
    ChangeUnit { previous: Some(application()), prunes: true, ..ChangeUnit::new(head, "shop") }
}

fn check(unit: ChangeUnit, context: Vec<Value>) -> Chapter {
    let view = view_of(unit.previous.clone().unwrap());
    let change = Change { context: vec![ChangeUnit::new(context, "shop")], ..Change::of(unit, view.now()) };

    trial::try_change(&view, &change, &rules::Parameters::default(), 1).chapter
}

#[track_caller]
fn assert_one(chapter: &Chapter, outcome: Outcome, text: &str) {
    let causes: Vec<&Finding> =
        chapter.findings.iter().filter(|finding| finding.caused_by.is_none()).collect();
    let [finding] = causes[..] else { panic!("{text}: {causes:#?}") };

    assert!(finding.outcome == outcome && finding.title.contains(text), "{text}: {finding:#?}");
}

#[track_caller]
fn fails(old: &str, new: &str, text: &str) {
    assert_one(&check(unit(edited(old, new)), Vec::new()), Outcome::Fail, text);
}

#[track_caller]
fn warns(old: &str, new: &str, text: &str) {
    assert_one(&check(unit(edited(old, new)), Vec::new()), Outcome::Warn, text);
}

#[track_caller]
fn passes(old: &str, new: &str) {
    let findings = check(unit(edited(old, new)), Vec::new()).findings;
    assert!(findings.is_empty(), "{findings:#?}");
}

#[test]
fn a_name_must_change_on_both_sides() {
    fails("cart-token, key", "cart-tokens, key", "Secret shop/cart-tokens, which is not in the input");
    passes("cart-token", "cart-tokens");
}

#[test]
#[ignore = "slow"]
fn a_target_must_keep_its_name_namespace_keys_and_ports() {
    fails(
        "settings, namespace: shop",
        "settings, namespace: data",
        "shop/settings, which the change removes",
    );
    fails("front, port", "basket, port", "shop/basket");
    fails("www-tls, issuerRef", "tls, issuerRef", "Certificate shop/www would no longer create");
    fails("secretKey: token", "secretKey: value", "ExternalSecret shop/token would no longer have");
    fails("name: web, port", "name: public, port", "port web");
}

#[test]
#[ignore = "slow"]
fn a_selector_must_keep_matching() {
    fails("app: cart, tier: web", "app: cart", "tier=web would match no Pod");
    fails("labels: {scrape: front}", "labels: {}", "scrape=front would match no Service");
    fails("selector: {app: cart}", "selector: {app: carts}", "app=carts");
    passes("tier: web", "tier: edge");
}

#[test]
#[ignore = "slow"]
fn custom_resources_refer_by_the_shape_of_their_fields() {
    fails("issuerRef: {name: acme}", "issuerRef: {name: acne}", "Issuer shop/acne");
    fails("backup, key: password", "backup, key: pass", "Secret data/backup does not have");
    passes("true, passwordSecretRef: {name: backup", "false, passwordSecretRef: {name: none");
    passes("hunter-two", "backups");
}

#[test]
#[ignore = "slow"]
fn a_reference_that_never_resolved_fails_only_if_it_cannot() {
    passes("cart:1", "cart:2");
    warns("flags, optional: true", "flags", "was optional");
    fails("secretName: from-vault", "secretName: .Values.name", "not a valid name");

    let renamed = check(unit(edited("from-vault", "from-safe")), Vec::new());
    assert!(renamed.findings.is_empty(), "{:#?}", renamed.findings);
    assert!(format!("{:?}", renamed.claims).contains("Secret shop/from-safe"));
}

#[test]
#[ignore = "slow"]
fn a_check_that_finds_the_same_problem_keeps_its_code() {
    let chapter = check(unit(edited("number: 80", "number: 81")), Vec::new());

    assert_one(&chapter, Outcome::Fail, "81");
    assert_eq!(chapter.findings[0].code, "ROUTE_PORT_MISSING");
}

#[test]
#[ignore = "slow"]
fn a_removal_is_a_warning_if_nothing_stops_working() {
    let not_pruned = ChangeUnit { prunes: false, ..unit(without(&["ConfigMap"])) };
    assert_one(&check(not_pruned, Vec::new()), Outcome::Warn, "shop/settings");

    let renamed = ChangeUnit { prunes: false, ..unit(edited("settings, namespace", "options, namespace")) };
    assert_one(&check(renamed, Vec::new()), Outcome::Fail, "shop/settings");

    let left_over = unit(without(&["Deployment", "Ingress", "Service", "ServiceMonitor"]));
    assert_one(&check(left_over, Vec::new()), Outcome::Warn, "tier=web");
}

#[test]
#[ignore = "slow"]
fn unchanged_units_provide_targets_and_need_them() {
    let settings: Vec<Value> =
        application().into_iter().filter(|object| object.kind() == "ConfigMap").collect();

    let moved = check(unit(without(&["ConfigMap"])), settings.clone());
    assert!(moved.findings.is_empty(), "{:#?}", moved.findings);

    let removed = ChangeUnit { previous: Some(settings), ..unit(Vec::new()) };
    assert_one(&check(removed, without(&["ConfigMap"])), Outcome::Fail, "shop/settings");
}

#[test]
#[ignore = "slow"]
fn an_operator_may_create_only_what_is_named_after_its_resource() {
    let database = "{apiVersion: example.com/v1, kind: Database, metadata: {name: users, namespace: shop}}";
    let using = |name: &str| {
        check(unit(edited("cart-token, key", &format!("{name}, key"))), yaml::parse_all(database).unwrap())
    };

    assert_one(&using("users-app"), Outcome::Warn, "users-app");
    assert_one(&using("other-app"), Outcome::Fail, "other-app");
}

#[test]
#[ignore = "slow"]
fn a_mounted_file_and_a_protocol_must_change_on_both_sides() {
    fails("cart.ini: debug", "shop.ini: debug", "cart.ini");
    passes("cart.ini", "shop.ini");
    fails("targetPort: http", "targetPort: 8080, protocol: UDP", "8080/UDP");
    passes("targetPort: http", "targetPort: 8080, protocol: TCP");
}

#[test]
fn a_selector_is_compared_with_the_templates_beside_it() {
    let codes = |manifests: Vec<Value>| -> Vec<String> {
        let view = view_of(manifests.clone());
        let result = trial::validate_manifests(manifests.iter().map(|object| (object, "app.yaml")), &view);
        result.unwrap().findings.into_iter().map(|finding| finding.code).collect()
    };

    assert_eq!(
        codes(edited("selector: {app: cart}", "selector: {app: carts}")),
        ["MANIFEST_SELECTS_NOTHING"]
    );
    assert_eq!(
        codes(edited("labels: {scrape: front}", "labels: {scrape: back}")),
        ["MANIFEST_SELECTS_NOTHING"]
    );

    assert!(codes(application()).is_empty());
    assert!(codes(without(&["Deployment"])).is_empty());
    assert!(codes(edited("selector: {app: cart}", "selector: {app: cart, role: leader}")).is_empty());
}

#[test]
fn a_deleted_account_that_the_merged_template_keeps_is_not_verified() {
    let manifests = |account: &str| {
        let text = format!(
            "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: web, namespace: shop}}, spec: {{selector: {{matchLabels: {{app: web}}}}, \
             template: {{metadata: {{labels: {{app: web}}}}, spec: {{{account} containers: [{{name: web, image: 'web:1'}}]}}}}}}}}"
        );
        yaml::parse_all(&text).unwrap()
    };
    let is_still_used = |account: &str| {
        let mut base = manifests("serviceAccountName: own,");
        base.push(
            yaml::parse("{apiVersion: v1, kind: ServiceAccount, metadata: {name: own, namespace: shop}}")
                .unwrap(),
        );

        let chapter = check(ChangeUnit { previous: Some(base), ..unit(manifests(account)) }, Vec::new());
        chapter.gaps.iter().any(|gap| gap.reason.contains("still use it"))
    };

    assert!(is_still_used(""));
    assert!(!is_still_used("serviceAccountName: default,"));
}

#[test]
fn a_change_that_was_never_applied_gets_no_rollback_command() {
    let manifests = |host_network: bool| {
        let text = format!(
            "{{apiVersion: v1, kind: Namespace, metadata: {{name: shop, labels: {{pod-security.kubernetes.io/enforce: baseline}}}}}}\n---\n\
             {{apiVersion: apps/v1, kind: Deployment, metadata: {{name: web, namespace: shop}}, spec: {{selector: {{matchLabels: {{app: web}}}}, \
             template: {{metadata: {{labels: {{app: web}}}}, spec: {{hostNetwork: {host_network}, containers: [{{name: web, image: 'web:1'}}]}}}}}}}}"
        );
        yaml::parse_all(&text).unwrap()
    };

    let chapter = check(ChangeUnit { previous: Some(manifests(false)), ..unit(manifests(true)) }, Vec::new());
    let findings = format!("{:?}", chapter.findings);
    assert!(findings.contains("violates PodSecurity") && !findings.contains("rollout undo"), "{findings}");
}
