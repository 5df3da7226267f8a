//! Compares the JSON report of a sample with that of the full simulation.

use super::cluster::Cluster;
use object::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The statuses and results of a claim, from best to worst.
const STATUSES: &[&str] = &["holds", "assumed", "accepted", "unknown", "violated"];
const RESULTS: &[&str] = &[
    "untouched",
    "applied",
    "stays_up",
    "stopped",
    "below_majority",
    "down",
    "fails",
    "blocks_drain",
    "never_recovers",
    "loses_data",
];

/// The findings that a race can decide: which eviction of a wave a PDB allows first, and which pod gets the rest of a quota.
const RACES: [&str; 2] = [" UPGRADE_DRAIN_BLOCKED Node ", " UPGRADE_TEST_FAILED "];

/// Returns what the sample has missed or decided differently. `repetitions` are full simulations with other seeds.
pub(super) fn differences(
    cluster: &Cluster,
    sampled: &Value,
    full: &Value,
    mut repetitions: impl Iterator<Item = Value>,
) -> Vec<String> {
    let mut differences = Vec::new();

    assert!(!is_sample(full));
    if !is_sample(sampled) {
        differences.push("no pod was left out".to_owned());
    }

    let decision = |report: &Value| {
        format!("{} (exit code {})", report["decision"].str(), report["verdict"]["exit_code"].int())
    };
    if decision(sampled) != decision(full) {
        differences.push(format!("the decision is {} instead of {}", decision(sampled), decision(full)));
    }

    // The outcome of a race does not count as missed if the full simulation itself lacks it with another seed.
    let is_race = |finding: &String| RACES.iter().any(|race| finding.contains(race));
    let mut missed = &findings(cluster, full) - &findings(cluster, sampled);
    while missed.iter().any(is_race)
        && let Some(repetition) = repetitions.next()
    {
        let repeated = findings(cluster, &repetition);
        missed.retain(|finding| !is_race(finding) || repeated.contains(finding));
    }
    differences.extend(missed.iter().map(|finding| format!("missed: {finding}")));

    let claimed = claims(sampled);
    for (subject, expected) in claims(full) {
        let Some(claim) = claimed.get(&subject) else {
            differences.push(format!("no claim: {subject}"));
            continue;
        };

        for (field, order) in [("status", STATUSES), ("result", RESULTS)] {
            let [ours, theirs] = [claim, expected].map(|claim| claim[field].str());
            if rank(ours, order) < rank(theirs, order) {
                differences.push(format!("better claim: {subject} has {ours:?} instead of {theirs:?}"));
            }
        }
    }
    differences
}

/// Returns whether a finding with this code names an object called `name`.
pub(super) fn has_finding(cluster: &Cluster, report: &Value, code: &str, name: &str) -> bool {
    findings(cluster, report)
        .iter()
        .any(|finding| finding.contains(&format!(" {code} ")) && finding.ends_with(&format!("/{name}")))
}

fn rank(word: &str, order: &[&str]) -> Option<usize> {
    let position = order.iter().position(|known| *known == word);
    assert!(position.is_some() || word.is_empty(), "{word} is not among {order:?}");
    position
}

fn is_sample(report: &Value) -> bool {
    let upgrade = report["chapters"].items().iter().find(|chapter| chapter["id"] == "rehearse").unwrap();
    upgrade["headline"].str().contains("with a sample of")
}

/// Returns the chapter, outcome and code of each finding, once for each object that it names.
fn findings(cluster: &Cluster, report: &Value) -> BTreeSet<String> {
    let mut all = BTreeSet::new();

    for chapter in report["chapters"].items() {
        let parts = chapter["checks"].items().iter().chain([chapter]);
        for finding in parts.flat_map(|part| part["findings"].items()) {
            let prefix =
                format!("{} {} {}", chapter["id"].str(), finding["outcome"].str(), finding["code"].str());
            let objects = finding["affected"].items().iter().chain([&finding["object"], &finding["owner"]]);

            for object in objects.filter(|it| !it.is_null() && !is_node_of_replacement(cluster, finding, it))
            {
                all.insert(format!("{prefix} {}", describe(object)));
            }
        }
    }
    all
}

/// Returns whether a drain is blocked only because a replacement landed on the node, which also differs between seeds.
fn is_node_of_replacement(cluster: &Cluster, finding: &Value, object: &Value) -> bool {
    finding["code"] == "UPGRADE_DRAIN_BLOCKED"
        && finding["object"]["kind"] == "Deployment"
        && object["kind"] == "Node"
        && !cluster.runs_on(finding["object"]["name"].str(), object["name"].str())
}

fn claims(report: &Value) -> BTreeMap<String, &Value> {
    let mut all = BTreeMap::new();

    for chapter in report["chapters"].items() {
        for claim in chapter["claims"]["items"].items() {
            all.insert(format!("{} {}", chapter["id"].str(), describe(&claim["object"])), claim);
        }
    }
    all
}

/// Leaves out the suffix of a pod's name, which is random for a replacement.
fn describe(object: &Value) -> String {
    let kind = object["kind"].str();
    let name = object["name"].str();
    let stem = name.rsplit_once('-').filter(|_| kind == "Pod").map_or(name, |(stem, _)| stem);

    format!("{kind} {}/{stem}", object["namespace"].str())
}
