//! The cases of the benchmark.

use crate::child::{Run, Runner};
use crate::inputs::{self, Shape};
use crate::table::Table;
use object::{Value, yaml};
use std::path::PathBuf;

type Case = fn(&mut Bench);

pub(crate) const CASES: [(&str, Case); 15] = [
    ("trial-2k-plain", |bench| drop(bench.trial(Shape::Plain, 2_000, 200))),
    ("trial-20k-plain", |bench| bench.growth(Shape::Plain)),
    ("trial-2k-realistic", |bench| drop(bench.trial(Shape::Realistic, 2_000, 200))),
    ("trial-20k-realistic", |bench| bench.growth(Shape::Realistic)),
    ("rolling-update", |bench| bench.rollout(100)),
    ("load", |bench| bench.load(&inputs::load("update", 400, 1_000))),
    ("load-get", |bench| bench.load(&inputs::load("get", 100, 10_000))),
    ("load-list", |bench| bench.load(&inputs::load("list", 100, 1_000))),
    ("load-update", |bench| bench.load(&inputs::load("update", 100, 2_000))),
    // The exit code 0 means that the demo found what it injected.
    ("demo", |bench| drop(bench.measure("demo", &["demo"]))),
    ("overload-daemonset", |bench| bench.overload("overload-daemonset", &["cores=8", "updates=100"])),
    ("overload-node-agent", |bench| bench.overload("overload-node-agent", &["cores=32", "memory=64Gi"])),
    ("trial-150k-plain", |bench| drop(bench.trial(Shape::Plain, 150_000, 5_000))),
    ("trial-150k-realistic", |bench| drop(bench.trial(Shape::Realistic, 150_000, 5_000))),
    // `cargo xtask bench-scale` then gives the same rollout to upstream's control plane.
    ("peer", |bench| bench.rollout(1_000)),
];

const CLUSTER: &str = "cluster.json";
const SCENARIO: &str = "scenario.yaml";

pub(crate) struct Bench {
    pub runner: Runner,
    pub binary: PathBuf,
    pub table: Table,
}

impl Bench {
    fn trial(&mut self, shape: Shape, pods: usize, nodes: usize) -> Option<Run> {
        let path = self.runner.directory.join(CLUSTER);
        inputs::write_cluster(&path, shape, pods, nodes).expect("the build directory is writable");

        self.measure(&format!("trial, {pods} pods on {nodes} nodes"), &["trial", "--manifests", CLUSTER])
    }

    /// Shows how the cost of a trial grows with ten times the pods and nodes.
    fn growth(&mut self, shape: Shape) {
        let small = self.trial(shape, 2_000, 200);
        let large = self.trial(shape, 20_000, 2_000);

        let ratio = |figure: fn(&Run) -> f64| Some(figure(large.as_ref()?) / figure(small.as_ref()?));
        self.table.figure("CPU time, times that of 2,000 pods", ratio(|run| run.cpu_seconds));
        self.table.figure("memory, times that of 2,000 pods", ratio(|run| run.peak_mb));
    }

    fn rollout(&mut self, pods: i64) {
        let scenario = inputs::rollout(pods);
        self.simulate(&format!("{pods} pods"), &scenario);
        self.simulate(&format!("{pods} pods, fastPaths"), &inputs::with_fast_paths(&scenario));
    }

    fn load(&mut self, scenario: &Value) {
        let fast = inputs::with_fast_paths(scenario);

        for (what, scenario) in [("simulate", scenario), ("simulate with fastPaths", &fast)] {
            let run = self.simulate(what, scenario);
            self.table.figure("requests per CPU second", run.as_ref().and_then(request_rate));
        }
    }

    /// Runs a built-in scenario on 5,000 nodes. It must violate a property without its mitigation, and pass with it.
    fn overload(&mut self, name: &str, parameters: &[&str]) {
        for (what, is_fixed) in [("5,000 nodes", false), ("5,000 nodes, --fixed", true)] {
            let mut arguments = vec!["simulate", name, "--seeds", "1", "--param", "nodes=5000"];
            arguments.extend(parameters.iter().flat_map(|parameter| ["--param", parameter]));
            arguments.extend(is_fixed.then_some("--fixed"));

            let runner = Runner { exit_code: i32::from(!is_fixed), ..self.runner.clone() };
            // An aborted run also exits with 1.
            let measured = runner.measure(&self.binary, &arguments).and_then(|run| {
                let problem = run.report["findings"].items().first().map(|it| it["message"].str().to_owned());
                problem.map_or(Ok(run), Err)
            });
            self.table.run(what, measured);
        }
    }

    fn simulate(&mut self, what: &str, scenario: &Value) -> Option<Run> {
        let path = self.runner.directory.join(SCENARIO);
        std::fs::write(path, yaml::to_string(scenario)).expect("the build directory is writable");

        self.measure(what, &["simulate", SCENARIO, "--seeds", "1"])
    }

    fn measure(&mut self, what: &str, arguments: &[&str]) -> Option<Run> {
        self.table.run(what, self.runner.measure(&self.binary, arguments))
    }
}

/// Returns the requests of a scenario's `load` fault per second of CPU time.
fn request_rate(run: &Run) -> Option<f64> {
    let requests = run.report["runs"].items().first()?["faults"].items().first()?["fired"].as_f64()?;
    Some(requests / run.cpu_seconds)
}
