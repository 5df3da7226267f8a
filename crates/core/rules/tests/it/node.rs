//! A real node with real containers, broken by hand: each family finds what is its own, one finding for each cause.

use std::collections::BTreeSet;
use std::time::Duration;

use rules::Parameters;
use view::View;

#[test]
fn each_cause_is_found_once_and_every_family_finds_something() {
    let list = object::json::parse(include_bytes!("../fixtures/node/cluster.json")).expect("a List");
    let now = view::newest_time([&list]).expect("a time") + Duration::from_mins(30);
    let mut parameters = Parameters::default();
    parameters.set("node-health.cordon-warn", "5m").expect("a parameter");
    let results = rules::run_all(&View::from_objects([list], now), None, &parameters, &[]);
    let mut text = String::new();
    for finding in results.iter().flat_map(|result| &result.findings) {
        text += &format!("{} {} {}\n  {}\n", finding.outcome, finding.code, finding.object, finding.title);
    }
    testkit::expect_file("tests/fixtures/node/findings.txt", &text);
    let found = |name: &str| results.iter().any(|result| result.name == name && !result.findings.is_empty());
    let due = rules::ALL.iter().filter(|check| !check.waits_to_be_named());
    let idle: BTreeSet<&str> = due.map(|check| check.name).filter(|name| !found(name)).collect();
    assert!(idle.is_empty(), "nothing of theirs is broken: {idle:?}");
}
