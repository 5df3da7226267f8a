//! Compares the trial of a sample with that of every pod, on generated clusters with planted problems.

use crate::losses::{
    HOST, ZONE, deployment, node, one_per_node, preferring, service, start, with_volume, workload,
};
use object::{ObjectExt, Value, value};
use rehearse::Plan;
use report::claims::{Claim, ClaimResult};
use report::{Basis, Chapter, Finding};
use std::collections::BTreeSet;
use testkit::Random;
use view::View;

/// Returns 24 nodes in three zones, and Deployments with about 450 pods, most of which nothing constrains.
fn generate(seed: u64, processors: u64) -> Vec<Value> {
    let mut random = Random(seed);
    let names = (0..24).map(|at| format!("{}{at}", ["a", "b", "c"][at % 3]));
    let mut objects: Vec<Value> = names.map(|name| node(&name, processors)).collect();

    for number in 0..64 {
        let name = format!("app-{number}");
        let replicas = 8 + random.below(3) as i64;
        let spread = value!({
            "maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": "DoNotSchedule",
            "labelSelector": {"matchLabels": {"app": name.as_str()}},
        });
        let protected =
            |spec| vec![deployment(&name, replicas, spec), service(&name), budget(&name, &name, 2)];

        objects.extend(match random.below(5) {
            0 => protected(Value::map()),
            1 => protected(one_per_node(&name)),
            2 => protected(value!({"topologySpreadConstraints": [spread]})),
            3 => vec![deployment(&name, replicas, Value::map())],
            _ => vec![deployment(&name, 1, Value::map()), service(&name)],
        });
    }
    objects
}

pub(crate) fn budget(name: &str, app: &str, unavailable: i64) -> Value {
    value!({
        "apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": name, "namespace": "shop"},
        "spec": {"maxUnavailable": unavailable, "selector": {"matchLabels": {"app": app}}},
    })
}

/// Returns three equal Deployments, of which a sample would keep only one if it overlooked what is wrong with them.
fn triplets(name: &str, spec: &Value, companions: fn(&str) -> Vec<Value>) -> Vec<Value> {
    let names = (0..3).map(|number| format!("{name}-{number}"));
    names.flat_map(|name| [vec![deployment(&name, 2, spec.clone())], companions(&name)].concat()).collect()
}

/// Starts a cluster, and then changes or deletes its objects.
fn running(objects: Vec<Value>, change: impl Fn(&Value) -> Option<Value>) -> View {
    let state = start(objects, Vec::new());
    View::from_objects(state.objects().filter_map(change), state.now())
}

/// Returns each finding as its severity, code and object. One that lists several Services or workloads counts for each.
fn findings(chapters: &[Chapter]) -> BTreeSet<String> {
    let describe = |finding: &Finding| -> Vec<String> {
        let own = [finding.owner.clone().unwrap_or(finding.object.clone())];
        let is_list = finding.code == rehearse::codes::UPGRADE_SERVICE_SILENT
            || finding.code == rehearse::codes::UPGRADE_WORKLOAD_DOWN
            || finding.code.starts_with("LOSS_");
        let objects = if is_list && !finding.affected.is_empty() { &finding.affected[..] } else { &own };
        objects.iter().map(|object| format!("{} {} {object}", finding.outcome, finding.code)).collect()
    };

    chapters.iter().flat_map(Chapter::all_findings).flat_map(describe).collect()
}

/// Returns the chapters of an upgrade.
fn upgrade(view: &View, simulates_every_pod: bool) -> Vec<Chapter> {
    let plan = Plan { simulates_every_pod, ..Plan::new(view, Some("1.36"), "1.37").unwrap() };
    rehearse::rehearse(view, &plan, 1..2, &|_| None, &|_| {}).unwrap().chapters
}

/// Returns the names of the Services and workloads that can be down by chance.
fn possibly_down(chapters: &[Chapter]) -> BTreeSet<String> {
    let possible = chapters[0].findings.iter().filter(|finding| finding.subject.starts_with("possible"));
    possible.flat_map(|finding| &finding.affected).map(ToString::to_string).collect()
}

/// Asserts that a sample has the findings of the full simulation, among them the `planted` ones, and adds only what can happen
/// by chance. Returns what the report says about the sample.
#[track_caller]
fn check(view: &View, planted: &[&str]) -> String {
    let [by_default, in_full] = [false, true].map(|simulates_every_pod| {
        let mut chapters = upgrade(view, simulates_every_pod);

        let copy = scenario::simulation::import(view);
        chapters.push(trial::test_resilience(
            view,
            &copy,
            &rules::Parameters::default(),
            1,
            &|_| None,
            simulates_every_pod,
        ));
        chapters
    });

    let found = findings(&by_default);
    let expected = findings(&in_full);
    assert_eq!(&expected - &found, BTreeSet::new(), "missed");

    let possible = possibly_down(&by_default);
    for added in found.difference(&expected) {
        let is_chance =
            added.starts_with("warn UPGRADE_") && possible.iter().any(|object| added.ends_with(object));
        assert!(is_chance, "only the sample has {added}");
    }
    for finding in planted {
        assert!(found.contains(*finding), "{finding} is not among {found:#?}");
    }

    let outcomes = |chapters: &[Chapter]| chapters.iter().map(|chapter| chapter.outcome).collect::<Vec<_>>();
    assert_eq!(outcomes(&by_default), outcomes(&in_full));

    let is_sampled = about_sample(&by_default).contains("It left out");
    assert_eq!(remarks(&by_default[0]).contains("with a sample of"), is_sampled);

    let settled = |chapters: &[Chapter]| {
        let claims = chapters[..2].iter().flat_map(|chapter| chapter.claims.as_ref().unwrap().iter());
        claims.map(|claim| claim.result().map(ClaimResult::is_lasting)).collect::<Vec<_>>()
    };
    assert_eq!(settled(&by_default), settled(&in_full));

    assert_eq!(about_sample(&in_full), "");
    about_sample(&by_default)
}

fn remarks(chapter: &Chapter) -> String {
    chapter.claims.as_ref().unwrap().remarks.join("; ")
}

fn about_sample(chapters: &[Chapter]) -> String {
    chapters[0].prose.iter().find(|text| text.contains("every pod")).cloned().unwrap_or_default()
}

#[test]
#[ignore = "slow"]
fn a_sample_finds_the_blocked_drains_and_outages_of_the_full_simulation() {
    let hook = value!({"preStop": {"sleep": {"seconds": 400}}});
    let mut slow = triplets("slow", &value!({"terminationGracePeriodSeconds": 600}), |_| Vec::new());
    for deployment in &mut slow {
        let containers = deployment.slot(&["spec", "template", "spec", "containers"]);
        containers.items_mut().unwrap()[0].set(&["lifecycle"], &hook);
    }

    let planted = [
        triplets("tight", &Value::map(), |name| vec![budget(name, name, 0)]),
        triplets("twice", &Value::map(), |name| {
            vec![budget(name, name, 1), budget(&format!("{name}-b"), name, 1)]
        }),
        slow,
        (0..6).map(|number| deployment(&format!("worker-{number}"), 1, Value::map())).collect(),
        [&with_volume("local", HOST, "b4")[..], &[service("local")]].concat(),
    ];

    for seed in 0..testkit::sweep(1, 2) {
        let view = running([generate(seed, 64), planted.concat()].concat(), |object| Some(object.clone()));
        let expected = [
            "fail UPGRADE_DRAIN_BLOCKED Deployment shop/tight-1",
            "fail UPGRADE_DRAIN_BLOCKED Deployment shop/twice-1",
            "fail UPGRADE_DRAIN_BLOCKED Deployment shop/slow-1",
            "warn UPGRADE_SERVICE_SILENT Service shop/local",
            "warn UPGRADE_WORKLOAD_DOWN Deployment shop/worker-3",
        ];
        let note = check(&view, &expected);
        assert!(note.contains("It left out") && !note.contains("repeated"), "seed {seed}: {note}");
    }
}

#[test]
#[ignore = "slow"]
fn deployments_whose_new_pods_are_rejected_or_never_start_stay_in_the_sample() {
    let account = value!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "gone", "namespace": "shop"}});
    let users = triplets("orphan", &value!({"serviceAccountName": "gone"}), |name| {
        vec![service(name), budget(name, name, 1)]
    });

    let protect = |name: &str| vec![service(name), budget(name, name, 1)];
    let init = value!([{"name": "init", "image": "init", "command": ["sh", "-c", "exit 1"]}]);
    let others = ["denied", "pinned", "stuck"].map(|name| triplets(name, &Value::map(), protect));

    let view = running([generate(2, 64), users, others.concat(), vec![account]].concat(), |object| {
        if object.name().starts_with("stuck-") && matches!(object.kind(), "Deployment" | "ReplicaSet") {
            return Some(object.clone().with(&["spec", "template", "spec", "initContainers"], &init));
        }
        (object.name() != "gone").then(|| object.clone())
    });

    // A dry run shows the first policy, but not the second.
    let pinned =
        value!({"matchExpressions": [{"key": "app", "operator": "In", "values": ["pinned-0", "pinned-1"]}]});
    let policies = [
        policy("images", "CREATE", "!object.spec.containers[0].image.startsWith('denied')", &Value::map()),
        policy("deletions", "DELETE", "false", &pinned),
    ];
    let view = extended(&view, policies.concat());

    let mut expected = Vec::new();
    for name in ["denied", "orphan", "stuck"] {
        expected.extend(
            (0..3).map(|number| format!("fail UPGRADE_DRAIN_BLOCKED Deployment shop/{name}-{number}")),
        );
    }
    let note = check(&view, &expected.iter().map(String::as_str).collect::<Vec<_>>());
    assert!(note.contains("It left out") && !note.contains("repeated"), "{note}");
}

fn extended(view: &View, more: Vec<Value>) -> View {
    View::from_objects(view.snapshot().iter().map(|(_, object)| object.clone()).chain(more), view.now())
}

fn rules_for_pods(operation: &str) -> Value {
    value!([{"apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"], "operations": [operation]}])
}

/// Returns a ValidatingAdmissionPolicy for some pods, with its binding.
fn policy(name: &str, operation: &str, expression: &str, selector: &Value) -> [Value; 2] {
    let object = |kind: &str, spec: Value| value!({"apiVersion": "admissionregistration.k8s.io/v1", "kind": kind, "metadata": {"name": name}, "spec": spec});
    let constraints = value!({"resourceRules": rules_for_pods(operation), "objectSelector": selector});

    [
        object(
            "ValidatingAdmissionPolicy",
            value!({"matchConstraints": constraints, "validations": [{"expression": expression}]}),
        ),
        object(
            "ValidatingAdmissionPolicyBinding",
            value!({"policyName": name, "validationActions": ["Deny"]}),
        ),
    ]
}

#[test]
#[ignore = "slow"]
fn a_webhook_that_stays_down_puts_back_only_the_deployments_that_it_selects() {
    let selected = value!(["hook", "guarded-0", "guarded-1", "guarded-2"]);
    let configuration = value!({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration", "metadata": {"name": "hook"},
        "webhooks": [{
            "name": "hook.example.com", "failurePolicy": "Fail", "sideEffects": "None", "admissionReviewVersions": ["v1"],
            "clientConfig": {"service": {"namespace": "shop", "name": "hook"}}, "rules": rules_for_pods("CREATE"),
            "objectSelector": {"matchExpressions": [{"key": "app", "operator": "In", "values": selected}]},
        }],
    });

    // The webhook must admit its own replacement, and its zone is drained first.
    let hook = vec![deployment("hook", 1, preferring(ZONE, "a")), service("hook")];
    let guarded = triplets("guarded", &preferring(ZONE, "c"), |name| vec![service(name)]);
    let view = running([generate(4, 64), hook, guarded].concat(), |object| Some(object.clone()));
    let chapters = upgrade(&extended(&view, vec![configuration]), false);

    let found = findings(&chapters);
    for number in 0..3 {
        assert!(
            found.contains(&format!("fail UPGRADE_SERVICE_SILENT Service shop/guarded-{number}")),
            "{found:#?}"
        );
    }
    let note = about_sample(&chapters);
    assert!(note.contains("It left out") && note.contains("more Deployment"), "{note}");
}

#[test]
#[ignore = "slow"]
fn unlike_deployments_are_left_out_and_the_unprotected_ones_can_be_down() {
    let mut objects: Vec<Value> = (0..24).map(|at| node(&format!("a{at}"), 64)).collect();
    for number in 0..45_i64 {
        let name = format!("app-{number}");
        let spec =
            value!({"securityContext": {"runAsUser": number}, "terminationGracePeriodSeconds": number});
        objects.extend([deployment(&name, 8, spec), service(&name)]);
    }
    objects.extend([
        budget("app-0", "app-0", 1),
        budget("app-1", "app-1", 8),
        deployment("apart", 8, one_per_node("apart")),
        deployment("worker", 8, Value::map()),
        workload("StatefulSet", "voters", 5, Value::map()),
    ]);

    let chapters = upgrade(&running(objects, |object| Some(object.clone())), false);
    assert!(about_sample(&chapters).contains("It left out"), "{}", about_sample(&chapters));

    let mut expected: BTreeSet<String> = (1..45).map(|number| format!("Service shop/app-{number}")).collect();
    expected.extend(["Deployment shop/worker", "StatefulSet shop/voters"].map(String::from));
    assert_eq!(possibly_down(&chapters), expected);

    let finding = chapters[0].findings.iter().find(|finding| finding.subject == "possible warn").unwrap();
    assert!(finding.title.starts_with("can be down") && finding.remedy[0].contains("PDB"), "{finding:?}");
    assert_eq!(finding.basis, Some(Basis::LookedUp));

    let has_condition = |name: &str| {
        let mut claims = chapters[0].claims.as_ref().unwrap().iter();
        !claims.find(|claim| claim.object.name == name).unwrap().assumptions.is_empty()
    };
    assert!(has_condition("app-2") && !has_condition("app-0"));
}

#[test]
#[ignore = "slow"]
fn a_deployment_stays_if_its_pods_would_block_a_drain_by_meeting_in_one_wave() {
    let mut objects = generate(5, 64);
    for name in ["late-0", "late-1", "late-2"] {
        let mut late = deployment(name, 8, Value::map());
        let containers = late.slot(&["spec", "template", "spec", "containers"]).items_mut().unwrap();
        containers[0]
            .set(&["readinessProbe"], value!({"tcpSocket": {"port": 80}, "initialDelaySeconds": 50}));
        objects.extend([late, budget(name, name, 1)]);
    }
    let chapters = upgrade(&running(objects, |object| Some(object.clone())), false);

    let claims = chapters[0].claims.as_ref().unwrap();
    let is_omitted = |prefix: &str| {
        let own = claims.iter().filter(|claim| claim.object.name.starts_with(prefix));
        own.flat_map(Claim::evidence).any(|seen| seen.text.contains("equivalent"))
    };
    assert!(is_omitted("app-") && !is_omitted("late-"));
}

#[test]
#[ignore = "slow"]
fn a_cluster_with_little_room_has_the_findings_of_the_full_simulation() {
    let view = running(generate(3, 22), |object| Some(object.clone()));
    let [by_default, in_full] = [false, true].map(|simulates_every_pod| upgrade(&view, simulates_every_pod));

    assert_eq!(&findings(&in_full) - &findings(&by_default), BTreeSet::new());
    assert_eq!(by_default[0].outcome, in_full[0].outcome);
}

#[test]
#[ignore = "slow"]
fn the_headline_of_several_seeds_mentions_the_sample() {
    let view = running(generate(3, 64), |object| Some(object.clone()));
    let plan = Plan::new(&view, Some("1.36"), "1.37").unwrap();

    let chapters = rehearse::rehearse(&view, &plan, 1..3, &|_| None, &|_| {}).unwrap().chapters;
    let remarks = remarks(&chapters[0]);
    assert!(remarks.contains("with a sample of") && remarks.contains("2 seeds"), "{remarks}");
}

#[test]
#[ignore = "slow"]
fn the_outage_of_a_single_replica_is_found_with_every_seed() {
    let objects = vec![node("a1", 8), node("a2", 8), deployment("shop", 1, Value::map()), service("shop")];
    let view = running(objects, |object| Some(object.clone()));
    let plan = Plan::new(&view, Some("1.36"), "1.37").unwrap();

    for seed in 0..12 {
        let chapters = rehearse::rehearse(&view, &plan, seed..seed + 1, &|_| None, &|_| {}).unwrap().chapters;
        assert!(findings(&chapters).contains("warn UPGRADE_SERVICE_SILENT Service shop/shop"), "seed {seed}");
    }
}

#[test]
#[ignore = "slow"]
fn a_template_that_fits_no_node_does_not_repeat_the_upgrade() {
    let objects = [generate(3, 64), vec![deployment("large", 2, Value::map())]].concat();
    let view = running(objects, |object| {
        let mut object = object.clone();
        if object.name().starts_with("large") && matches!(object.kind(), "Deployment" | "ReplicaSet") {
            let containers = object.slot(&["spec", "template", "spec", "containers"]).items_mut().unwrap();
            containers[0].set(&["resources"], value!({"requests": {"cpu": "900"}}));
        }
        Some(object)
    });

    let chapters = upgrade(&view, false);
    let note = about_sample(&chapters);
    assert!(note.contains("It left out") && !note.contains("repeated"), "{note}");
    assert_eq!(chapters[0].outcome, report::Outcome::Fail);
}

fn one_service() -> Vec<Value> {
    vec![node("a1", 8), node("a2", 8), deployment("web", 2, Value::map()), service("web")]
}

#[test]
#[ignore = "slow"]
fn stale_endpoints_are_found_for_pods_of_the_last_wave() {
    let view = running(one_service(), |object| Some(object.clone()));
    let is_stale =
        |view: &View| findings(&upgrade(view, false)).contains("fail SERVICE_ENDPOINT_GONE Service shop/web");
    assert!(!is_stale(&view));

    let mut denial = policy("slices", "UPDATE", "false", &Value::map());
    let rule = value!({"apiGroups": ["discovery.k8s.io"], "apiVersions": ["v1"], "resources": ["endpointslices"], "operations": ["*"]});
    denial[0].set(&["spec", "matchConstraints", "resourceRules"], value!([rule]));
    assert!(is_stale(&extended(&view, denial.to_vec())));
}

#[test]
#[ignore = "slow"]
fn a_long_init_container_fails_only_if_it_does_not_succeed() {
    let fails = |script: &str| {
        let init = value!([{"name": "init", "image": "init", "command": ["sh", "-c", script]}]);
        let view = running(one_service(), |object| {
            Some(match object.kind() {
                "Pod" => object.clone().with(&["spec", "initContainers"], &init),
                "Deployment" | "ReplicaSet" => {
                    object.clone().with(&["spec", "template", "spec", "initContainers"], &init)
                }
                _ => object.clone(),
            })
        });
        upgrade(&view, false)[0].outcome == report::Outcome::Fail
    };

    assert!(!fails("sleep 1200"));
    assert!(fails("sleep infinity"));
}
