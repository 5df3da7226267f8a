//! Measures the merge of many clusters' reports.

use crate::cases::{Bench, CLUSTER};
use crate::child::Run;
use crate::shapes::Shape;
use object::{Value, json};
use std::fs;

const PODS: usize = 2_000;

pub(crate) fn merges(bench: &mut Bench) {
    // The cluster has failures, and so has the fleet.
    bench.runner.exit_code = 1;
    bench.write_cluster(Shape::Broken, PODS, Shape::Broken.nodes(PODS));
    let Some(trial) = bench.measure(&format!("trial, {PODS} pods"), &["trial", "--manifests", CLUSTER])
    else {
        return;
    };

    let small = merge(bench, &trial.report, 20);
    let large = merge(bench, &trial.report, 200);
    bench.print_growth(&small, &large);
}

fn merge(bench: &mut Bench, report: &Value, clusters: usize) -> Option<Run> {
    let name = format!("reports-{clusters}");
    let directory = bench.runner.directory.join(&name);
    fs::create_dir_all(&directory).expect("the build directory is writable");

    for number in 0..clusters {
        // Identical reports would be rejected as duplicates.
        let file = format!("cluster-{number}.json");
        let report = report
            .clone()
            .with(&["source", "name"], file.as_str())
            .with(&["source", "cluster_id"], file.as_str());
        fs::write(directory.join(file), json::to_string(&report)).expect("the build directory is writable");
    }

    bench.measure(
        &format!("merge, {clusters} reports"),
        &["trial", "--merge", &name, "--at", report["now"].str()],
    )
}
