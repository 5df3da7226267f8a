//! Rules in YAML and CEL: their functions, their errors, and what they do with incomplete input.

use std::collections::BTreeSet;

use object::{Time, value};
use report::{CheckResult, Impact, Outcome};
use rules::{Parameters, RuleSet};
use view::{Unread, View};

const HEADER: &str = "apiVersion: seaworthy.dev/v1alpha1\nkind: RuleSet\nrules:\n";

const CLUSTER: &str = r"
- {apiVersion: v1, kind: Namespace, metadata: {name: shop}}
- {apiVersion: v1, kind: Node, metadata: {name: node-a, labels: {zone: a}}}
- {apiVersion: v1, kind: ConfigMap, metadata: {name: settings, namespace: other, labels: {app: cart}}}
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: cart, namespace: shop, uid: d1, generation: 2, annotations: {owner: team a, backup: '0 3 * * *'}, creationTimestamp: 2026-03-01T12:00:00Z}
  spec: {selector: {matchLabels: {app: cart}}, paused: null}
  status:
    conditions:
    - {type: Available, status: 'False', message: no pods, lastTransitionTime: 2026-03-02T11:55:00Z, observedGeneration: 1}
- apiVersion: apps/v1
  kind: ReplicaSet
  metadata: {name: cart-1, namespace: shop, ownerReferences: [{apiVersion: apps/v1, kind: Deployment, name: cart, uid: d1}]}
- apiVersion: v1
  kind: Pod
  metadata: {name: cart-1-a, namespace: shop, labels: {app: cart}, ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: cart-1}]}
  spec: {nodeName: node-a}
- {apiVersion: v1, kind: Pod, metadata: {name: stray, namespace: shop}}
- {apiVersion: v1, kind: Event, metadata: {name: e1, namespace: shop}, reason: Scaled, involvedObject: {kind: Deployment, namespace: shop, name: cart}}
- {apiVersion: v1, kind: Event, metadata: {name: e2, namespace: shop}, reason: Older, involvedObject: {kind: Deployment, namespace: shop, name: cart, uid: d0}}
- {apiVersion: sea.example.com/v1, kind: Fish, metadata: {name: cod, namespace: shop}}
";

fn now() -> Time {
    Time::parse("2026-03-02T12:00:00Z").expect("a time")
}

fn cluster() -> View {
    View::from_objects(object::yaml::parse(CLUSTER).expect("valid YAML").items().to_vec(), now())
}

/// Runs one rule. `fields` has one field on each line, and replaces the default message and remedy.
#[track_caller]
fn run(view: &View, fields: &str) -> CheckResult {
    let defaults = ["code: MINE", "kinds: Deployment", "message: wrong", "remedy: fix it"].into_iter();
    let is_given =
        |default: &&str| fields.lines().any(|line| line.split(':').next() == default.split(':').next());
    let lines: Vec<&str> = defaults.filter(|default| !is_given(default)).chain(fields.lines()).collect();
    let rules =
        RuleSet::parse("mine.yaml", &format!("{HEADER}- {}", lines.join("\n  "))).expect("a valid rule");
    let mut results = rules::run_all(view, None, &Parameters::default().with_rules(rules), &["MINE"]);
    assert_eq!(results.len(), 1);
    results.remove(0)
}

#[test]
fn expressions_reach_the_object_and_the_rest_of_the_cluster() {
    let view = cluster();
    for (expression, expected) in [
        ("object.field('spec.paused', false)", "false"),
        ("object.annotation('backup') + object.label('none')", "0 3 * * *"),
        ("object.annotation('owner')", "*****"),
        ("object.condition('Available').summary()", "condition Available has been False for 5m: no pods"),
        ("object.condition('Ready').summary()", "condition Ready is missing"),
        ("object.condition('Available').isOutdated", "true"),
        ("age(object.metadata.creationTimestamp)", "24h"),
        ("now", "2026-03-02T12:00:00Z"),
        ("object.owned('Pod').map(pod, pod.metadata.name)", "cart-1-a"),
        ("object.owned('Pod')[0].owners('Deployment')[0].metadata.name", "cart"),
        ("object.events().map(event, event.reason)", "Scaled"),
        ("objects('Pod').map(pod, pod.metadata.name)", "cart-1-a and stray"),
        (
            "[size(objects('Pod', object.spec.selector)), size(objects('Pod', '!app')), size(objects('Pod', null))]",
            "1, 1 and 0",
        ),
        ("[size(objects('ConfigMap')), size(allObjects('ConfigMap', {'app': 'cart'}))]", "0 and 1"),
        ("lookup('Node', 'node-a').label('zone') + lookup('Node', 'gone').label('zone')", "a"),
        ("lookup('ConfigMap', 'other', 'settings') != null", "true"),
        ("size(objects('Fish.sea.example.com'))", "1"),
        ("selects(object.spec.selector, {'app': 'cart', 'tier': 'web'})", "true"),
    ] {
        let result = run(&view, &format!("require: false\nmessage: \"{{{{ {expression} }}}}\""));
        assert_eq!(
            (result.findings[0].title.as_str(), &result.errors),
            (expected, &Vec::new()),
            "{expression}"
        );
    }
}

#[test]
fn a_rule_applies_to_the_selected_objects_after_its_grace_period() {
    let view = cluster();
    let unavailable = "require: object.condition('Available').status == 'True'";
    for (fields, expected) in [
        ("require: false\nnamespaces: [sh*]".to_owned(), Outcome::Fail),
        ("require: false\nnamespaces: [prod-*]".to_owned(), Outcome::Skip),
        ("require: false\nselector: app".to_owned(), Outcome::Skip),
        ("require: false\nwhen: false".to_owned(), Outcome::Skip),
        ("require: false\nseverity: warn\nkinds: '*.example.com'".to_owned(), Outcome::Warn),
        ("require: false\ngrace: 2d".to_owned(), Outcome::Pass),
        (format!("{unavailable}\ngrace: 4m"), Outcome::Fail),
        (format!("{unavailable}\ngrace: default"), Outcome::Pass),
        (format!("{unavailable}\ngrace: 1h\nsince: object.metadata.creationTimestamp"), Outcome::Fail),
        (
            "variables: {z: '2', a: z + 1, unused: object.spec.replicas}\nrequire: a == 3".to_owned(),
            Outcome::Pass,
        ),
    ] {
        assert_eq!(run(&view, &fields).outcome, expected, "{fields}");
    }
    let finding = &run(&view, &format!("{unavailable}\nimpact: outage")).findings[0];
    assert_eq!(
        (finding.impact, finding.evidence[0].path.as_str()),
        (Some(Impact::Outage), "/status/conditions/0/status")
    );
}

#[test]
fn values_stay_text_in_a_remedy_and_maps_are_not_printed() {
    let view = cluster();
    let result = run(
        &view,
        "require: false\nremedy: notify {{ object.annotation('backup') }}\nmessage: is {{ object.spec }}",
    );
    assert_eq!(result.findings[0].remedy, ["notify '0 3 * * *'"]);
    assert_eq!((result.findings[0].title.as_str(), result.errors.len()), ("is ?", 1));
}

#[test]
fn a_rule_that_cannot_be_evaluated_is_an_error() {
    let view = cluster();
    let missing = run(&view, "kinds: Pod\nrequire: object.status.phase == 'Running'");
    assert_eq!(missing.outcome, Outcome::Error);
    assert!(
        missing.errors[0]
            .contains("(mine.yaml:4) could not be evaluated on Pod shop/cart-1-a and 1 other object")
    );
    assert_eq!(run(&view, "require: object.metadata.name").outcome, Outcome::Error);
    let costly = run(&view, "require: lists.range(2000).all(a, lists.range(2000).all(b, b >= 0))");
    assert!(costly.errors[0].contains("cost limit"), "{:?}", costly.errors);
}

#[test]
fn a_rule_that_is_costly_on_every_object_is_stopped() {
    let pod = |number| value!({"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "a", "name": format!("p{number}")}});
    let view = View::from_objects((0..100).map(pod), now());
    // CEL charges much more for `contains` than it takes.
    let text = "a".repeat(9_000);
    let result = run(&view, &format!("kinds: Pod\nrequire: \"'{text}'.contains('{text}')\""));
    assert!(result.errors[0].contains("was stopped at Pod a/"), "{:?}", result.errors);
}

/// Returns Deployments that each have a PDB, except for `app-7`. The PDB of `app-9` has only an expression.
fn many_deployments(count: usize) -> View {
    let objects = (0..count).flat_map(|number| {
        let name = format!("app-{number}");
        let labels = value!({"app": name.as_str(), "team": "shop"});
        let metadata = value!({"namespace": "shop", "name": name.as_str(), "labels": &labels});
        let selector = match number {
            9 => value!({"matchExpressions": [{"key": "app", "operator": "In", "values": [name]}]}),
            _ => value!({"matchLabels": &labels}),
        };

        let spec = value!({"selector": selector, "template": {"metadata": {"labels": labels}}});
        let deployment = value!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": &metadata, "spec": &spec});
        let budget = value!({"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": metadata, "spec": spec});
        [deployment].into_iter().chain((number != 7).then_some(budget))
    });
    View::from_objects(objects, now())
}

#[test]
fn a_rule_that_looks_up_related_objects_stays_within_the_cost_limit() {
    let view = many_deployments(5_000);
    let selects = "selects(pdb.spec.selector, object.spec.template.metadata.labels)";

    for require in [
        format!("objects('PodDisruptionBudget').exists(pdb, {selects})"),
        format!("size(allObjects('PodDisruptionBudget').filter(pdb, has(pdb.spec) && {selects})) == 1"),
        format!("!objects('PodDisruptionBudget').all(pdb, !{selects})"),
        "objects('PodDisruptionBudget').exists(pdb, selects(object.spec.selector, pdb.metadata.labels))"
            .into(),
        "objects('PodDisruptionBudget').exists_one(pdb, pdb.metadata.name == object.metadata.name)".into(),
    ] {
        let result = run(&view, &format!("require: \"{require}\""));
        let names: Vec<&str> = result.findings.iter().map(|finding| finding.object.name.as_str()).collect();
        assert_eq!((names, &result.errors[..]), (vec!["app-7"], &[][..]), "{require}");
    }
}

#[test]
fn a_list_keeps_the_unrelated_objects_that_an_expression_needs() {
    let view = many_deployments(50);
    let related = "pdb.metadata.name == object.metadata.name";

    for require in [
        format!("objects('PodDisruptionBudget').exists(pdb, {related} || pdb.metadata.name == 'app-1')"),
        format!("objects('PodDisruptionBudget').exists(pdb, !({related}))"),
        format!("!objects('PodDisruptionBudget').all(pdb, {related})"),
        format!("size(objects('PodDisruptionBudget').map(pdb, {related})) == 49"),
        format!(
            "size(objects('PodDisruptionBudget').filter(pdb, {related})) < size(objects('PodDisruptionBudget'))"
        ),
    ] {
        assert_eq!(run(&view, &format!("require: \"{require}\"")).outcome, Outcome::Pass, "{require}");
    }
}

#[test]
fn objects_that_were_not_read_are_neither_a_pass_nor_a_failure() {
    let needs_quota = "require: size(objects('ResourceQuota')) > 0";
    assert_eq!(run(&cluster(), needs_quota).outcome, Outcome::Fail);
    for (resource, fields) in [
        ("resourcequotas", needs_quota),
        ("resourcequotas", "require: size(objects('ResourceQuota')) == 0"),
        ("statefulsets.apps", "kinds: StatefulSet\nrequire: true"),
        ("*.kafka.strimzi.io", "kinds: KafkaTopic.kafka.strimzi.io\nrequire: true"),
    ] {
        let result = run(&cluster().with_unread(Unread::new(resource, None, "forbidden")), fields);
        assert_eq!((result.outcome, result.findings.len()), (Outcome::Error, 0), "{fields}");
    }
    let elsewhere = cluster().with_unread(Unread::new("resourcequotas", Some("other"), "forbidden"));
    assert_eq!(run(&elsewhere, needs_quota).outcome, Outcome::Fail);

    let files = cluster().with_unread(Unread::not_given("resourcequotas", "absent", BTreeSet::new()));
    let result = run(&files, needs_quota);
    assert_eq!((result.outcome, result.partial), (Outcome::Warn, true));
    assert_eq!(result.findings[0].title, "wrong (the input may lack some resourcequotas)");

    for fields in ["require: size(allObjects('Pod')) > 5", "require: lookup('Namespace', 'other') != null"] {
        let result = run(&cluster().with_namespace("shop"), fields);
        assert_eq!((result.findings.len(), result.partial, result.notes.len()), (0, true, 1), "{fields}");
    }
}

#[test]
fn parse_errors_include_line_and_column() {
    let valid = "- code: MINE\n  kinds: [Pod]\n  message: wrong\n  remedy: fix it\n  require: true\n";
    for (old, new, expected) in [
        ("true", "objct.spec.x", "8:12: invalid CEL expression: undeclared reference to 'objct'"),
        ("true", "\"true && objct\"", "8:21: invalid CEL"),
        (
            "true",
            ">-\n    object.spec.x == 1 &&\n    object.condition('Ready').staus == ''",
            "10:30: invalid CEL expression: undefined field 'staus'",
        ),
        ("true", "size(objects('Pod'))", "8:12: the expression must return true or false"),
        ("true", "objects(object.kind) == []", "objects() needs the kind as a string in quotes"),
        ("true", "objects('KafkaTopic') == []", "8:20: \"KafkaTopic\" is not a built-in kind"),
        ("wrong", "a {{ object.kind }} b {{ nme }}", "6:37: invalid CEL"),
        ("wrong", "a {{ object.kind", "6:14: this {{ has no closing }}"),
        ("wrong", "{{ object.kind }}", "put the value in double quotes"),
        ("true", "! object.isPaused()", "8:3: an expression that starts with ! must be in double quotes"),
        ("true", "!has(object.spec) && true", "8:3: an expression that starts with !"),
        ("[Pod]", "[Deploymnt]", "5:11: unknown kind \"Deploymnt\"; did you mean \"Deployment\"?"),
        ("[Pod]", "[Kafka.v1beta2.kafka.strimzi.io]", "5:11: invalid kind"),
        ("require:", "requires:", "8:3: unknown field \"requires\" in rules; did you mean \"require\"?"),
        ("MINE", "POD_CRASH_LOOP", "4:9: POD_CRASH_LOOP is a built-in finding code"),
        ("MINE", "mine", "4:9: invalid code"),
        ("true", "true\n  grace: soon", "9:10: grace must be a duration"),
        ("true", "true\n  require: false", "9:3: duplicate field"),
    ] {
        let error = RuleSet::parse("mine.yaml", &format!("{HEADER}{}", valid.replace(old, new)))
            .unwrap_err()
            .to_string();
        assert!(error.starts_with("mine.yaml:") && error.contains(expected), "{new}: {error}");
    }
    assert!(RuleSet::parse("mine.yaml", "").is_err());
}
