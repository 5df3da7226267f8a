//! The cases and their targets.

use crate::child::{Run, Runner};
use crate::inputs::{self, Shape};
use crate::table::Table;
use crate::table::Target::{self, AtLeast, AtMost};
use object::{Value, yaml};
use std::collections::BTreeSet;
use std::path::PathBuf;

type Case = fn(&mut Bench);

pub(crate) const CASES: [(&str, Case); 15] = [
    ("trial-2k-plain", |bench| bench.small_trial(Shape::Plain)),
    ("trial-20k-plain", |bench| bench.growth(Shape::Plain)),
    ("trial-2k-realistic", |bench| bench.small_trial(Shape::Realistic)),
    ("trial-20k-realistic", |bench| bench.growth(Shape::Realistic)),
    ("rolling-update", Bench::rolling_update),
    // The target was set for the default verb at 900 requests per second, which the baseline serves with 400 pods.
    ("load", |bench| bench.load(&inputs::load("update", 400, 1_000), AtLeast(10.0, 30.0))),
    ("load-get", |bench| bench.load(&inputs::load("get", 100, 10_000), Target::None)),
    ("load-list", |bench| bench.load(&inputs::load("list", 100, 1_000), Target::None)),
    ("load-update", |bench| bench.load(&inputs::load("update", 100, 2_000), Target::None)),
    ("demo", Bench::demo),
    ("overload-daemonset", |bench| bench.overload("overload-daemonset", &["cores=8", "updates=100"])),
    ("overload-node-agent", |bench| bench.overload("overload-node-agent", &["cores=32", "memory=64Gi"])),
    ("trial-150k-plain", |bench| bench.large_trial(Shape::Plain)),
    ("trial-150k-realistic", |bench| bench.large_trial(Shape::Realistic)),
    ("peer", Bench::peer),
];

const CLUSTER: &str = "cluster.json";
const TRIAL: [&str; 3] = ["trial", "--manifests", CLUSTER];
const SCENARIO: &str = "scenario.yaml";

pub(crate) struct Bench {
    pub runner: Runner,
    pub binary: PathBuf,
    pub baseline: Option<PathBuf>,
    pub table: Table,
}

impl Bench {
    fn small_trial(&mut self, shape: Shape) {
        self.write_cluster(shape, 2_000, 200);
        let check = self.before("check", &["check", "--strict", "--manifests", CLUSTER]);
        let after = self.after("trial", &TRIAL);
        let check = check.as_ref();
        let after = after.as_ref();
        self.table.figure(
            "CPU time, times the baseline's check",
            ratio(after, check, cpu),
            AtMost(25.0, 8.0),
        );
        self.table.figure("peak memory, MB", after.map(memory), AtMost(300.0, 150.0));
        // On the realistic cluster, the baseline needs more than 14 minutes.
        if matches!(shape, Shape::Plain) {
            let before = self.before("trial", &TRIAL);
            self.table.same("findings and exit code", before.as_ref().map(findings).zip(after.map(findings)));
        }
    }

    fn growth(&mut self, shape: Shape) {
        let small = self.trial(shape, 2_000, 200);
        let large = self.trial(shape, 20_000, 2_000);
        let small = small.as_ref();
        let large = large.as_ref();
        self.table.figure("CPU time, times that of 2,000 pods", ratio(large, small, cpu), AtMost(14.0, 10.0));
        self.table.figure(
            "memory, times that of 2,000 pods",
            ratio(large, small, memory),
            AtMost(10.0, 10.0),
        );
    }

    fn large_trial(&mut self, shape: Shape) {
        let run = self.trial(shape, 150_000, 5_000);
        let limit = self.runner.time_limit.as_secs_f64();
        self.table.figure("wall time, s", run.as_ref().map(wall), AtMost(limit, 300.0));
        self.table.figure("peak memory, MB", run.as_ref().map(memory), AtMost(12_000.0, 6_000.0));
    }

    fn rolling_update(&mut self) {
        let [before, after, fast] = self.three_ways(&inputs::rollout(100));
        let before = before.as_ref();
        let after = after.as_ref();
        let fast = fast.as_ref();
        self.table.figure("times as fast", ratio(before, after, cpu), AtLeast(2.5, 4.0));
        self.table.figure("times as fast with fastPaths", ratio(before, fast, cpu), AtLeast(6.0, 15.0));
    }

    fn load(&mut self, scenario: &Value, target: Target) {
        let rate = |run: &Run| {
            let requests =
                run.report["runs"].items().first()?["faults"].items().first()?["fired"].as_f64()?;
            Some(requests / run.cpu_seconds)
        };
        let rates = self.three_ways(scenario).map(|run| run.as_ref().and_then(rate));
        let shown = rates.map(|rate| rate.map_or("none".to_owned(), |rate| format!("{rate:.0}")));
        println!("  {:<44} {}", "requests per CPU second, in that order", shown.join(", "));
        for (what, rate) in
            [("times the requests", rates[1]), ("times the requests with fastPaths", rates[2])]
        {
            self.table.figure(what, rate.zip(rates[0]).map(|(after, before)| after / before), target);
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
            let run = self.table.run(what, measured);
            self.table.figure("wall time, s", run.as_ref().map(wall), AtMost(600.0, 600.0));
            self.table.figure("peak memory, MB", run.as_ref().map(memory), AtMost(12_000.0, 12_000.0));
        }
    }

    fn demo(&mut self) {
        // The baseline has no command `demo`. The exit code 0 means that the demo found what it injected.
        let before = self.before("demo", &["trial"]);
        let after = self.after("demo", &["trial"]);
        self.table.figure(
            "times as fast, wall time",
            ratio(before.as_ref(), after.as_ref(), wall),
            AtLeast(3.0, 10.0),
        );
    }

    /// Measures the rollout that `cargo xtask bench-scale` then gives to upstream's control plane.
    fn peer(&mut self) {
        let scenario = inputs::rollout(1_000);
        for (what, scenario) in
            [("1,000 pods", &scenario), ("1,000 pods, fastPaths", &inputs::with_fast_paths(&scenario))]
        {
            let arguments = self.write_scenario(scenario);
            self.after(what, &arguments);
        }
    }

    /// Runs a scenario with the baseline, without fast paths and with them, and compares the results.
    fn three_ways(&mut self, scenario: &Value) -> [Option<Run>; 3] {
        let arguments = self.write_scenario(scenario);
        let before = self.before("simulate", &arguments);
        let after = self.after("simulate", &arguments);
        self.write_scenario(&inputs::with_fast_paths(scenario));
        let fast = self.after("simulate with fastPaths", &arguments);
        self.table.same("trace hash", before.as_ref().map(trace_hash).zip(after.as_ref().map(trace_hash)));
        [before, after, fast]
    }

    fn trial(&mut self, shape: Shape, pods: usize, nodes: usize) -> Option<Run> {
        self.write_cluster(shape, pods, nodes);
        self.after(&format!("trial, {pods} pods on {nodes} nodes"), &TRIAL)
    }

    fn before(&mut self, what: &str, arguments: &[&str]) -> Option<Run> {
        let measured = self.runner.measure(self.baseline.as_ref()?, arguments);
        self.table.run(&format!("baseline: {what}"), measured)
    }

    fn after(&mut self, what: &str, arguments: &[&str]) -> Option<Run> {
        self.table.run(what, self.runner.measure(&self.binary, arguments))
    }

    fn write_cluster(&self, shape: Shape, pods: usize, nodes: usize) {
        let path = self.runner.directory.join(CLUSTER);
        inputs::write_cluster(&path, shape, pods, nodes).expect("the build directory is writable");
    }

    /// Returns the arguments that run the scenario.
    fn write_scenario(&self, scenario: &Value) -> [&'static str; 4] {
        let path = self.runner.directory.join(SCENARIO);
        std::fs::write(path, yaml::to_string(scenario)).expect("the build directory is writable");
        ["simulate", SCENARIO, "--seeds", "1"]
    }
}

fn cpu(run: &Run) -> f64 {
    run.cpu_seconds
}

fn wall(run: &Run) -> f64 {
    run.wall_seconds
}

fn memory(run: &Run) -> f64 {
    run.peak_mb
}

fn ratio(above: Option<&Run>, below: Option<&Run>, figure: fn(&Run) -> f64) -> Option<f64> {
    Some(figure(above?) / figure(below?))
}

fn trace_hash(run: &Run) -> &str {
    let first = run.report["runs"].items().first();
    first.and_then(|first| first["trace_hash"].as_str()).expect("the report of a simulation has a trace hash")
}

/// Returns the code and the object of each finding.
fn findings(run: &Run) -> BTreeSet<[&str; 4]> {
    let chapters = run.report["chapters"].items().iter();
    let parts = chapters.flat_map(|chapter| chapter["checks"].items().iter().chain([chapter]));
    let findings = parts.flat_map(|part| part["findings"].items());
    findings
        .map(|finding| {
            let object = &finding["object"];
            [finding["code"].str(), object["kind"].str(), object["namespace"].str(), object["name"].str()]
        })
        .collect()
}
