//! Tests that losses, drains and changes agree about what is harmed.

use crate::losses::{HOST, deployment, lose, node, preferring, service, start, workload};
use crate::sampling::budget;
use object::{Value, value};
use rehearse::Plan;
use report::{Chapter, Impact, Outcome};
use scenario::InitialState;
use std::collections::BTreeSet;
use testkit::Random;
use trial::LossSelection;

fn upgrade(state: &InitialState) -> Chapter {
    let view = state.view();
    let plan = Plan::new(&view, Some("1.36"), "1.37").unwrap();
    let chapter = rehearse::rehearse(&view, &plan, 1..2, &|_| None, &|_| {}).unwrap().chapters.remove(0);

    assert_eq!(chapter.errors, Vec::<String>::new());
    chapter
}

/// Returns the names of what is harmed. Each Service has the name of its workload.
fn harmed(chapter: &Chapter) -> BTreeSet<String> {
    chapter.findings.iter().flat_map(|finding| &finding.affected).map(|object| object.name.clone()).collect()
}

/// Returns two nodes, and a StatefulSet of three that always has a member on each.
fn ledger() -> Vec<Value> {
    let spread = value!({
        "maxSkew": 1, "topologyKey": HOST, "whenUnsatisfiable": "DoNotSchedule", "labelSelector": {"matchLabels": {"app": "ledger"}},
    });
    let set = workload("StatefulSet", "ledger", 3, value!({"topologySpreadConstraints": [spread]}));

    vec![node("a1", 8), node("a2", 8), set, service("ledger")]
}

#[test]
#[ignore = "slow"]
fn an_upgrade_reports_a_lost_majority_and_a_workload_without_a_service() {
    let state = start([ledger(), vec![deployment("mailer", 1, Value::map())]].concat(), Vec::new());
    let chapter = upgrade(&state);

    let [majority, down] = &chapter.findings[..] else { panic!("{:#?}", chapter.findings) };
    assert!(
        majority.title.starts_with("no majority of Ready pods during the upgrade: shop/ledger for"),
        "{majority:?}"
    );
    assert!(down.title.starts_with("no Ready pod during the upgrade: shop/mailer for"), "{down:?}");
    assert_eq!([majority.impact, down.impact], [Some(Impact::AtRisk), None]);
    assert_eq!(chapter.outcome, Outcome::Warn);

    assert_eq!(harmed(&chapter), harmed(&lose(&state, LossSelection::Every)));
}

#[test]
#[ignore = "slow"]
fn an_upgrade_harms_nothing_that_a_pdb_protects() {
    let objects = vec![
        node("a1", 8),
        node("a2", 8),
        workload("StatefulSet", "ledger", 3, Value::map()),
        budget("ledger", "ledger", 1),
        deployment("mailer", 2, Value::map()),
        budget("mailer", "mailer", 1),
    ];

    assert_eq!(upgrade(&start(objects, Vec::new())).findings, []);
}

#[test]
#[ignore = "slow"]
fn an_unprotected_drain_reports_what_the_loss_of_its_node_takes_down() {
    for seed in 0..testkit::sweep(4, 30) {
        let mut random = Random(seed);
        let count = 2 + random.below(3);
        let mut objects: Vec<Value> = (0..count).map(|at| node(&format!("a{at}"), 64)).collect();

        for number in 0..8 {
            let name = format!("app-{number}");
            let kind = ["Deployment", "StatefulSet", "ReplicaSet"][random.below(3) as usize];
            let host = format!("a{}", random.below(count));
            let spec = if random.below(2) == 0 { preferring(HOST, &host) } else { Value::map() };
            let replicas = if number == 0 { 1 } else { 1 + random.below(5) as i64 };

            objects.push(workload(kind, &name, replicas, spec));
            objects.extend((random.below(2) == 0).then(|| service(&name)));
        }

        let state = start(objects, Vec::new());
        let by_loss = harmed(&lose(&state, LossSelection::Every));
        let by_drain = harmed(&upgrade(&state));

        assert!(by_loss.contains("app-0"), "seed {seed}: {by_loss:?}");
        assert!(by_loss.is_subset(&by_drain), "seed {seed}: {by_loss:?} and {by_drain:?}");
    }
}

#[test]
fn scaling_away_a_majority_is_no_outage_but_is_not_verified() {
    let view = start(ledger(), Vec::new()).view();
    let manifests = vec![workload("StatefulSet", "ledger", 1, Value::map())];
    let change = trial::Change::of(trial::ChangeUnit::new(manifests, "shop"), view.now());

    let chapter = trial::try_change(&view, &change, &rules::Parameters::default(), 1).chapter;

    let table = chapter.tables.iter().find(|table| table.title == "Changes").unwrap();
    assert_eq!(table.rows, [["StatefulSet shop/ledger", "changed", "2 removed", ""]]);
    assert!(chapter.gaps.iter().any(|gap| gap.reason.contains("majority")), "{:?}", chapter.gaps);
}

#[test]
fn half_of_an_even_number_of_members_is_no_majority() {
    let view =
        start(vec![node("a1", 8), workload("StatefulSet", "ledger", 4, Value::map())], Vec::new()).view();

    assert_eq!(rules::harm::RunningWorkload::all(&view)[0].needed, 3);
}

#[test]
fn a_workload_that_is_down_without_a_finding_prevents_a_go() {
    let stuck = deployment("mailer", 1, value!({"nodeSelector": {"pool": "gone"}}));
    let gaps =
        upgrade(&start(vec![node("a1", 8), stuck, deployment("web", 1, Value::map())], Vec::new())).gaps;

    let doubted: Vec<String> = gaps.iter().flat_map(report::Gap::objects).map(ToString::to_string).collect();
    assert_eq!(doubted, ["Deployment shop/mailer"], "{gaps:?}");
}
