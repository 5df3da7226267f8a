//! Compares the trial of a sample with that of every pod, on generated clusters with planted problems.

use crate::losses::{HOST, ZONE, deployment, node, one_per_node, service, start, with_volume};
use object::{ObjectExt, Value, value};
use rehearse::Plan;
use report::{Chapter, Finding};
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

/// Asserts that both simulations have the same findings, among them the `planted` ones. Returns what the report says
/// about the sample.
#[track_caller]
fn check(view: &View, planted: &[&str]) -> String {
    let [by_default, in_full] = [false, true].map(|simulates_every_pod| {
        let plan = Plan { simulates_every_pod, ..Plan::new(view, Some("1.36"), "1.37").unwrap() };
        let mut chapters = rehearse::rehearse(view, &plan, 1..2, &|_| None, &|_| {}).unwrap().chapters;

        let copy = scenario::simulation::import(view);
        chapters.push(trial::test_resilience(
            view,
            &copy,
            &plan.parameters,
            1,
            &|_| None,
            simulates_every_pod,
        ));
        chapters
    });

    let found = findings(&by_default);
    assert_eq!(found, findings(&in_full));
    for finding in planted {
        assert!(found.contains(*finding), "{finding} is not among {found:#?}");
    }

    let outcomes = |chapters: &[Chapter]| chapters.iter().map(|chapter| chapter.outcome).collect::<Vec<_>>();
    assert_eq!(outcomes(&by_default), outcomes(&in_full));

    let is_sampled = about_sample(&by_default).contains("It left out");
    assert_eq!(remarks(&by_default[0]).contains("with a sample of"), is_sampled);

    let settled = |chapters: &[Chapter]| {
        let claims = chapters[..2].iter().flat_map(|chapter| chapter.claims.as_ref().unwrap().iter());
        claims.map(|claim| claim.result().map(report::claims::ClaimResult::is_lasting)).collect::<Vec<_>>()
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
        assert!(note.contains("It left out"), "seed {seed}: {note}");
    }
}

#[test]
#[ignore = "slow"]
fn every_pod_is_simulated_if_the_pods_of_a_representative_are_rejected() {
    let account = value!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "gone", "namespace": "shop"}});
    let users = triplets("orphan", &value!({"serviceAccountName": "gone"}), |name| {
        vec![service(name), budget(name, name, 1)]
    });

    let objects = [generate(2, 64), users, vec![account]].concat();
    let view = running(objects, |object| (object.name() != "gone").then(|| object.clone()));

    let expected =
        [0, 1, 2].map(|number| format!("fail UPGRADE_DRAIN_BLOCKED Deployment shop/orphan-{number}"));
    let note = check(&view, &expected.each_ref().map(String::as_str));
    assert!(note.contains("repeated with every pod, because Deployment shop/orphan-"), "{note}");
}

#[test]
#[ignore = "slow"]
fn every_pod_is_simulated_if_there_is_little_room() {
    let view = running(generate(3, 22), |object| Some(object.clone()));
    let plan = Plan::new(&view, Some("1.36"), "1.37").unwrap();

    let chapters = rehearse::rehearse(&view, &plan, 1..2, &|_| None, &|_| {}).unwrap().chapters;
    assert!(about_sample(&chapters).contains("little room"), "{}", about_sample(&chapters));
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
