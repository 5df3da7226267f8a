//! Compares simulating one loss of each group with simulating every loss, on generated clusters.

use super::{HOST, ZONE, in_cloud, lose, node, one_per_node, preferring, start, with_volume, workload};
use object::{ObjectExt, Value, value};
use report::Chapter;
use testkit::Random;
use trial::LossSelection;

const SEEDS: u64 = 6;

/// Returns five to eight nodes in up to three zones, and workloads that are tied to them in different ways.
fn generate(seed: u64) -> Vec<Value> {
    let mut random = Random(seed);
    let zones = 1 + random.below(3);
    let processors = [3, 8, 8][random.below(3) as usize];

    let names = (0..5 + random.below(4)).map(|at| format!("{}{at}", ["a", "b", "c"][(at % zones) as usize]));
    let mut nodes: Vec<Value> = names.map(|name| node(&name, processors)).collect();
    if seed % 2 == 1 {
        nodes = nodes.into_iter().map(in_cloud).collect();
    }

    let mut objects = nodes.clone();
    for number in 0..9 {
        let name = format!("app-{number}");
        let host = nodes[random.below(nodes.len() as u64) as usize].name();
        let replicas = 1 + random.below(3) as i64;
        let deployment = |spec| vec![workload("Deployment", &name, replicas, spec)];
        let tolerating = |seconds: Value| {
            let toleration = value!({"key": "node.kubernetes.io/unreachable", "operator": "Exists", "effect": "NoExecute"});
            value!({"tolerations": [toleration.with(&["tolerationSeconds"], seconds)]})
        };

        objects.extend(match random.below(12) {
            0 => with_volume(&name, HOST, host).to_vec(),
            1 => with_volume(&name, ZONE, &host[..1]).to_vec(),
            2 => vec![workload("StatefulSet", &name, replicas, Value::map())],
            3 => deployment(value!({"nodeSelector": {ZONE: &host[..1]}})),
            4 => deployment(one_per_node(&name)),
            5 => deployment(preferring(HOST, host)),
            6 => deployment(tolerating(Value::Null)),
            7 => deployment(tolerating(Value::from(1_200))),
            _ => deployment(Value::map()),
        });
    }
    objects
}

fn count_simulations(chapter: &Chapter) -> usize {
    let rows = chapter.tables.iter().flat_map(|table| &table.rows);
    rows.filter(|row| row[1] == "simulated").count()
}

#[test]
#[ignore = "slow"]
fn one_loss_of_each_group_finds_what_every_loss_finds() {
    let mut simulations = [0, 0];
    let mut codes = std::collections::BTreeSet::new();

    for seed in 0..SEEDS {
        let state = start(generate(seed), Vec::new());
        let chapters =
            [LossSelection::OnePerGroup, LossSelection::Every].map(|selection| lose(&state, selection));

        // The titles have the durations, and the first table has every outage with its cause.
        let [grouped, every] = chapters.each_ref().map(|chapter| {
            let findings = chapter
                .findings
                .iter()
                .map(|it| (it.identity.clone(), it.title.clone(), it.affected.clone()));
            (findings.collect::<Vec<_>>(), &chapter.tables[0].rows)
        });
        assert_eq!(grouped, every, "seed {seed}");

        codes.extend(chapters[1].findings.iter().map(|finding| finding.code.clone()));
        for (sum, chapter) in simulations.iter_mut().zip(&chapters) {
            *sum += count_simulations(chapter);
        }
    }

    assert_eq!(codes.len(), 2, "the clusters have both lasting and brief outages");
    assert!(3 * simulations[0] <= 2 * simulations[1], "groups save little: {simulations:?}");
}
