//! The cost of a simulated cluster by size: `cargo xtask bench-scale`.
//!
//! Each case runs in its own process with a timeout, so that its peak memory is its own. Controllers,
//! informers, the scheduler and one kubelet per node are enabled.

#![expect(clippy::print_stdout, reason = "a bench prints what it measured")]

mod cluster;

use object::{ObjectExt, Time, Value, json, value};
use scenario::{Campaign, InitialState, RecordOptions, ScenarioFile, Settings, run_on};
use schema::KubernetesVersion;
use std::num::NonZeroUsize;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use view::View;

/// Pods and nodes.
const SIZES: [(usize, usize); 3] = [(1_000, 100), (15_000, 1_000), (150_000, 5_000)];
const CASES: [&str; 4] = ["create", "start", "rollout", "at rest"];
/// The timeout of a case. `SCALE_SECONDS` overrides it.
const SECONDS: u64 = 120;

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).filter(|of| of != "--bench").collect();
    match arguments.as_slice() {
        [only, case, pods, nodes] if only == "--only" => {
            return measure(case, pods.parse().expect("a number"), nodes.parse().expect("a number"));
        }
        _ => println!(
            "{:<10} {:>8} {:>8} {:>9} {:>12} {:>10} {:>10} {:>9} {:>11}",
            "case",
            "pods",
            "nodes",
            "wall s",
            "virtual s/s",
            "commits/s",
            "events/s",
            "peak MB",
            "bytes a pod"
        ),
    }
    for case in CASES {
        for (pods, nodes) in SIZES {
            apart(case, pods, nodes);
        }
    }
    runs_a_second();
}

/// Measures a case in a child process.
fn apart(case: &str, pods: usize, nodes: usize) {
    let limit =
        std::env::var("SCALE_SECONDS").ok().and_then(|seconds| seconds.parse().ok()).unwrap_or(SECONDS);
    let own = std::env::current_exe().expect("this program has a path");
    let arguments = ["--only", case, &pods.to_string(), &nodes.to_string()];
    let mut child = Command::new(own).args(arguments).stderr(Stdio::null()).spawn().expect("it starts again");
    let start = Instant::now();
    while start.elapsed() < Duration::from_secs(limit) {
        if let Some(status) = child.try_wait().expect("a child can be waited for") {
            if !status.success() {
                println!("{case:<10} {pods:>8} {nodes:>8}  ended with {status}");
            }
            return;
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    drop(child.kill());
    drop(child.wait());
    println!("{case:<10} {pods:>8} {nodes:>8}  not within {limit} s");
}

fn measure(case: &str, pods: usize, nodes: usize) {
    let now = Time::parse("2026-03-02T12:00:00Z").expect("a time");
    let objects: Vec<Value> = match case {
        "create" => {
            // The Deployments before their pods exist.
            let wanted = |object: &Value| matches!(object.kind(), "Node" | "Deployment");
            let objects = cluster::cluster(pods, nodes).filter(wanted).map(|mut object| {
                if object.kind() == "Deployment" {
                    object.remove(&["metadata", "uid"]);
                    object.remove(&["status"]);
                }
                object
            });
            objects.collect()
        }
        _ => cluster::cluster(pods, nodes).collect(),
    };
    let view = View::from_objects(objects, now);
    let (ground, _) = InitialState::of(&view, KubernetesVersion::V1_36);
    drop(view);
    let length = match case {
        // The ReplicaSet controller may create 20 pods a second.
        "create" => format!("{}s", pods / 20 + 120),
        "start" => "1m".to_owned(),
        "rollout" => "10m".to_owned(),
        _ => "24h".to_owned(),
    };
    let steps = if case == "rollout" { value!([rollout()]) } else { Value::list() };
    let plan = value!({
        "apiVersion": "seaworthy.dev/v1alpha1", "kind": "Scenario", "metadata": {"name": "scale", "title": case},
        "deadlines": {"runLength": length}, "steps": steps,
    });
    let file = ScenarioFile::parse("scale.yaml", &json::to_string(&plan), &scenario::no_files);
    let file = file.expect("the plan is a scenario");
    let start = Instant::now();
    let run = run_on(&ground, &file, &Settings::default(), 1, &RecordOptions::default()).expect("it runs");
    let seconds = start.elapsed().as_secs_f64();
    assert!(run.result.broken_off.is_none(), "{:?}", run.result.broken_off);
    let is_ready = |pod: &&Value| pod.condition("Ready")["status"] == "True";
    let ready = run.state.list("pods", None).filter(is_ready).count();
    assert_eq!(ready, pods, "all pods are ready in the end");
    let rate = |count: f64| count / seconds;
    let peak = peak_kib();
    println!(
        "{case:<10} {pods:>8} {nodes:>8} {seconds:>9.2} {:>12.0} {:>10.0} {:>10.0} {:>9} {:>11}",
        rate(run.result.virtual_time.as_secs_f64()),
        rate(run.result.commits as f64),
        rate(run.result.events as f64),
        peak / 1024,
        peak * 1024 / pods
    );
    if std::env::var_os("SCALE_WRITERS").is_some() {
        writers(&run.result.writes);
    }
}

/// Prints the clients with the most writes, if `SCALE_WRITERS` is set.
fn writers(writes: &[scenario::Writes]) {
    let mut writes: Vec<_> = writes.iter().collect();
    writes.sort_by_key(|of| std::cmp::Reverse(of.count));
    for of in writes.iter().take(12) {
        println!("    {:>9} {} {}", of.count, of.user_agent, of.resource);
    }
}

/// Changes the image of one Deployment.
fn rollout() -> Value {
    let image = value!({"containers": [{"name": "app", "image": "registry.example/app-0:2.0.0"}]});
    value!({
        "name": "rollout", "at": "60s",
        "patch": {"kind": "Deployment", "namespace": "shop", "name": "app-0", "merge": {"spec": {"template": {"spec": image}}}},
    })
}

/// Returns the peak resident memory of this process, if the system reports it.
fn peak_kib() -> usize {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    line.and_then(|line| line.trim().trim_end_matches(" kB").parse().ok()).unwrap_or_default()
}

/// Prints the runs per second of kubernetes#129795 on one core.
fn runs_a_second() {
    let text = include_str!("../../../scenarios/k8s-129795.yaml");
    let file = ScenarioFile::parse("k8s-129795.yaml", text, &scenario::no_files).expect("a scenario");
    let campaign = Campaign {
        file: &file,
        settings: Settings::default(),
        seeds: 1..41,
        jobs: NonZeroUsize::MIN,
        stop_at_violation: false,
    };
    sim::quiet_panics();
    let start = Instant::now();
    let result = campaign.run(&|_| {}).expect("it runs");
    println!("k8s-129795: {:.1} runs a second", result.runs.len() as f64 / start.elapsed().as_secs_f64());
}
