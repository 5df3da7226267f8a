//! The cases of the benchmark.

use crate::child::{Run, Runner};
use crate::shapes::{NAMESPACE_RULE, Shape};
use crate::table::Table;
use crate::{inputs, peers};
use object::{Value, yaml};
use std::path::PathBuf;

type Case = fn(&mut Bench);

pub(crate) const CASES: [(&str, Case); 27] = [
    ("trial-2k-plain", |bench| drop(bench.compare(TRIAL, Shape::Plain, 2_000, 200))),
    ("trial-2k-realistic", |bench| drop(bench.compare(TRIAL, Shape::Realistic, 2_000, 200))),
    ("trial-20k-plain", |bench| bench.check_and_trial(Shape::Plain, &[])),
    ("trial-20k-realistic", |bench| bench.check_and_trial(Shape::Realistic, &[])),
    ("trial-20k-roomy", |bench| bench.check_and_trial(Shape::Roomy, &[])),
    ("trial-20k-full", |bench| bench.check_and_trial(Shape::Full, &[])),
    ("trial-20k-rule", |bench| bench.with_rule()),
    ("trial-20k-varied", |bench| bench.check_and_trial(Shape::Varied, &[])),
    ("trial-20k-broken", |bench| bench.check_and_trial(Shape::Broken, &[])),
    ("trial-small-plain", |bench| drop(bench.growth(TRIAL, Shape::Small, 5_000))),
    ("trial-small-realistic", |bench| drop(bench.growth(TRIAL, Shape::SmallRealistic, 5_000))),
    ("calls", |bench| bench.calls()),
    ("lookups", |bench| bench.lookups()),
    ("fleet", crate::fleet::merges),
    ("repository", crate::repository::changes),
    ("rolling-update", |bench| bench.rollout(100)),
    ("load", |bench| bench.load(&inputs::load("update", 400, 1_000))),
    ("load-get", |bench| bench.load(&inputs::load("get", 100, 10_000))),
    ("load-list", |bench| bench.load(&inputs::load("list", 100, 1_000))),
    ("load-update", |bench| bench.load(&inputs::load("update", 100, 2_000))),
    // The exit code 0 means that the demo found what it injected.
    ("demo", |bench| drop(bench.measure("demo", &["demo"]))),
    ("overload-daemonset", |bench| bench.overload("overload-daemonset", &["cores=8", "updates=100"])),
    ("overload-node-agent", |bench| bench.overload("overload-node-agent", &["cores=32", "memory=64Gi"])),
    ("trial-150k-plain", |bench| bench.largest(Shape::Plain)),
    ("trial-150k-realistic", |bench| bench.largest(Shape::Realistic)),
    ("scanners", peers::scanners),
    // `cargo xtask bench-scale` then gives the same rollout to upstream's control plane.
    ("peer", |bench| bench.rollout(1_000)),
];

pub(crate) const CLUSTER: &str = "cluster.json";
const CHECK: &[&str] = &["check"];
const TRIAL: &[&str] = &["trial"];
const RULES: &str = "rules.yaml";
const SCENARIO: &str = "scenario.yaml";

pub(crate) struct Bench {
    pub runner: Runner,
    pub binary: PathBuf,
    /// Another build, which runs the cases of `check` and `trial` too.
    pub baseline: Option<PathBuf>,
    pub table: Table,
}

impl Bench {
    pub(crate) fn write_cluster(&self, shape: Shape, pods: usize, nodes: usize) {
        let path = self.runner.directory.join(CLUSTER);
        inputs::write_cluster(&path, shape, pods, nodes).expect("the build directory is writable");
    }

    /// Runs a command on the cluster that was written last.
    fn on_cluster(&mut self, command: &[&str], pods: usize) -> Option<Run> {
        self.measure(&format!("{}, {pods} pods", command[0]), &[command, &["--manifests", CLUSTER]].concat())
    }

    /// Runs a command on a new cluster, and also with the baseline.
    fn compare(&mut self, command: &[&str], shape: Shape, pods: usize, nodes: usize) -> Option<Run> {
        self.write_cluster(shape, pods, nodes);
        self.beside_baseline(command, pods)
    }

    fn beside_baseline(&mut self, command: &[&str], pods: usize) -> Option<Run> {
        let run = self.on_cluster(command, pods);

        if let Some(baseline) = &self.baseline {
            let measured = self.runner.measure(baseline, &[command, &["--manifests", CLUSTER]].concat());
            let old = self.table.run("the baseline", measured);
            self.table.figure("times as fast as the baseline", ratio(&old, &run, |run| run.cpu_seconds));
        }
        run
    }

    /// Shows how the cost of a command grows with ten times the pods and nodes, and returns the larger run.
    fn growth(&mut self, command: &[&str], shape: Shape, pods: usize) -> Option<Run> {
        self.write_cluster(shape, pods / 10, shape.nodes(pods / 10));
        let small = self.on_cluster(command, pods / 10);
        let large = self.compare(command, shape, pods, shape.nodes(pods));

        self.print_growth(&small, &large);
        large
    }

    pub(crate) fn print_growth(&self, small: &Option<Run>, large: &Option<Run>) {
        self.table.figure("CPU time, times that of a tenth", ratio(large, small, |run| run.cpu_seconds));
        self.table.figure("memory, times that of a tenth", ratio(large, small, |run| run.peak_mb));
    }

    /// Compares `trial` with `check` on 20,000 pods.
    fn check_and_trial(&mut self, shape: Shape, options: &[&str]) {
        self.runner.exit_code = i32::from(shape == Shape::Broken);

        let trial = self.growth(&[TRIAL, options].concat(), shape, 20_000);
        let check = self.beside_baseline(&[CHECK, options].concat(), 20_000);
        self.table
            .figure("CPU time of trial, times that of check", ratio(&trial, &check, |run| run.cpu_seconds));
    }

    fn with_rule(&mut self) {
        std::fs::write(self.runner.directory.join(RULES), NAMESPACE_RULE)
            .expect("the build directory is writable");
        self.check_and_trial(Shape::Roomy, &["--rules", RULES]);
    }

    fn calls(&mut self) {
        self.growth(CHECK, Shape::Calling, 5_000);
        self.growth(TRIAL, Shape::Calling, 5_000);
    }

    /// Checks rules that look up other objects. A baseline may stop them at their cost limit, so it does not run.
    fn lookups(&mut self) {
        let rules = testkit::in_crate("benches/lookups.yaml");
        let baseline = self.baseline.take();

        self.growth(&["check", "--rules", rules], Shape::Small, 5_000);
        self.baseline = baseline;
    }

    /// Compares `trial` with `check` on the largest cluster that Kubernetes supports.
    fn largest(&mut self, shape: Shape) {
        let check = self.compare(CHECK, shape, 150_000, 5_000);
        let trial = self.beside_baseline(TRIAL, 150_000);

        self.table.figure("CPU time, times that of check", ratio(&trial, &check, |run| run.cpu_seconds));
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

    pub(crate) fn measure(&mut self, what: &str, arguments: &[&str]) -> Option<Run> {
        self.table.run(what, self.runner.measure(&self.binary, arguments))
    }
}

fn ratio(one: &Option<Run>, other: &Option<Run>, figure: fn(&Run) -> f64) -> Option<f64> {
    Some(figure(one.as_ref()?) / figure(other.as_ref()?))
}

/// Returns the requests of a scenario's `load` fault per second of CPU time.
fn request_rate(run: &Run) -> Option<f64> {
    let requests = run.report["runs"].items().first()?["faults"].items().first()?["fired"].as_f64()?;
    Some(requests / run.cpu_seconds)
}
