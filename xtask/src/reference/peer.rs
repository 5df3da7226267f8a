//! Measures upstream's control plane with KWOK on the rollout of the scenario `rolling-update`, with 1,000 pods.

use super::build;
use super::https::{ApiRequest, Endpoint};
use super::plane::ControlPlane;
use crate::Failure;
use object::{Value, json, value};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

const PODS: i64 = 1_000;
const NODES: i64 = PODS / 10;
const KWOK_VERSION: &str = "v0.8.0";
/// KWOK's own stages, with which nodes and pods are ready at once. They are part of its Go module.
const STAGES: [&str; 4] = [
    "node/fast/node-initialize.yaml",
    "node/heartbeat-with-lease/node-heartbeat-with-lease.yaml",
    "pod/fast/pod-ready.yaml",
    "pod/fast/pod-delete.yaml",
];
/// The flags of the controller manager and the scheduler. KWOK has no rate limit, and the API server exempts admins.
const RATE_LIMITS: &str = "--kube-api-qps=5000 --kube-api-burst=10000";
/// With this feature and an old etcd, such as 3.4.16, the API server rejects KWOK's watches.
const NO_WATCH_LIST: &str = "--feature-gates=WatchList=false";
const DEPLOYMENTS: &str = "/apis/apps/v1/namespaces/default/deployments";
const TIMEOUT: Duration = Duration::from_secs(600);
const POLL: Duration = Duration::from_millis(500);
/// Linux reports CPU time in hundredths of a second.
const TICKS_PER_SECOND: f64 = 100.0;

/// Prints the CPU time and memory of each program, or why the measurement is skipped.
pub(crate) fn run(kubernetes: Option<PathBuf>, kwok: Option<PathBuf>) -> Result<(), Failure> {
    let Some(bin) = kubernetes.or_else(build::built) else {
        println!(
            "upstream with KWOK: skipped, no control plane; run cargo xtask reference, or pass --kubernetes DIR"
        );
        return Ok(());
    };
    let kwok = kwok.unwrap_or_else(|| "kwok".into());
    let (Some(kwok_version), Some(stages)) = (output(&kwok, &["--version"]), stages()) else {
        println!(
            "upstream with KWOK: skipped, kwok or its Go module is missing; run go install \
             sigs.k8s.io/kwok/cmd/kwok@{KWOK_VERSION}"
        );
        return Ok(());
    };
    let version = output(&bin.join("kube-apiserver"), &["--version"]).unwrap_or_default();
    println!("upstream with KWOK: {PODS} pods on {NODES} nodes; {version}; {kwok_version}");
    let mut plane = ControlPlane::real_with(&bin, NO_WATCH_LIST, RATE_LIMITS)?;
    plane.start_kwok(&kwok, &stages)?;
    let with_logs = |failure: Failure| plane.failure(&failure.message);
    add_nodes(&plane.endpoint).map_err(with_logs)?;
    let before = usage(&plane)?;
    let start = Instant::now();
    roll_out(&plane.endpoint).map_err(with_logs)?;
    let after = usage(&plane)?;
    let wall = start.elapsed().as_secs_f64();
    let mut all_cpu = 0.0;
    let mut all_mb = 0.0;
    for (before, after) in before.iter().zip(&after) {
        let cpu = after.cpu_seconds - before.cpu_seconds;
        println!("  {:<44} {cpu:>9.3} s CPU {:>24.0} MB", after.name, after.peak_mb);
        (all_cpu, all_mb) = (all_cpu + cpu, all_mb + after.peak_mb);
    }
    println!(
        "  {:<44} {all_cpu:>9.3} s CPU {wall:>9.3} s wall {all_mb:>7.0} MB",
        "total, without the startup"
    );
    Ok(())
}

/// Returns the output of a program that succeeds.
fn output(program: &Path, arguments: &[&str]) -> Option<String> {
    let output =
        Command::new(program).args(arguments).output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

fn stages() -> Option<String> {
    let modules = PathBuf::from(output(Path::new("go"), &["env", "GOMODCACHE"])?);
    let directory = modules.join(format!("sigs.k8s.io/kwok@{KWOK_VERSION}/kustomize/stage"));
    let stages: Option<Vec<String>> =
        STAGES.iter().map(|file| fs::read_to_string(directory.join(file)).ok()).collect();
    Some(stages?.join("\n---\n"))
}

fn add_nodes(endpoint: &Endpoint) -> Result<(), Failure> {
    for number in 0..NODES {
        let resources = value!({"cpu": "4", "memory": "16Gi", "pods": "110"});
        let node = value!({
            "apiVersion": "v1", "kind": "Node", "metadata": {"name": format!("node-{number}")},
            "status": {"capacity": &resources, "allocatable": &resources},
        });
        request(endpoint, "POST", "/api/v1/nodes", Some(&node))?;
    }
    wait(endpoint, "/api/v1/nodes", |nodes| {
        nodes["items"].items().iter().all(|node| node["spec"]["taints"].is_empty())
    })
}

fn roll_out(endpoint: &Endpoint) -> Result<(), Failure> {
    let container = value!({
        "name": "web", "image": "registry.example/web:1", "resources": {"requests": {"cpu": "50m", "memory": "64Mi"}},
    });
    let deployment = value!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"},
        "spec": {
            "replicas": PODS, "selector": {"matchLabels": {"app": "web"}},
            "template": {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [container]}},
        },
    });
    let is_rolled_out = |deployment: &Value| {
        let status = &deployment["status"];
        status["observedGeneration"] == deployment["metadata"]["generation"]
            && ["replicas", "updatedReplicas", "availableReplicas"]
                .iter()
                .all(|field| status[*field].int() == PODS)
    };
    let path = format!("{DEPLOYMENTS}/web");
    request(endpoint, "POST", DEPLOYMENTS, Some(&deployment))?;
    wait(endpoint, &path, is_rolled_out)?;
    let patch = value!({"spec": {"template": {"metadata": {"annotations": {"example.com/release": "2"}}}}});
    request(endpoint, "PATCH", &path, Some(&patch))?;
    wait(endpoint, &path, is_rolled_out)?;
    // The status does not count the old pods that are terminating.
    let pods = "/api/v1/namespaces/default/pods?limit=1";
    wait(endpoint, pods, |pods| pods["metadata"]["remainingItemCount"].int() == PODS - 1)
}

fn wait(endpoint: &Endpoint, path: &str, is_done: impl Fn(&Value) -> bool) -> Result<(), Failure> {
    let start = Instant::now();
    while start.elapsed() < TIMEOUT {
        if is_done(&request(endpoint, "GET", path, None)?) {
            return Ok(());
        }
        std::thread::sleep(POLL);
    }
    Err(Failure::new(format!("{path} did not reach the expected state in {} s", TIMEOUT.as_secs()), ""))
}

fn request(endpoint: &Endpoint, method: &str, path: &str, body: Option<&Value>) -> Result<Value, Failure> {
    let failed = |reason: String| Failure::new(format!("{method} {path}: {reason}"), "");
    let content = if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
    let headers = vec![("Content-Type".to_owned(), content.to_owned())];
    let request = ApiRequest { method, path, headers, body: body.map(json::to_vec), lines: None };
    let response = endpoint.send(&request).map_err(|error| failed(error.to_string()))?;
    if response.status >= 300 {
        return Err(failed(response.text()));
    }
    json::parse(&response.body).map_err(|error| failed(error.to_string()))
}

/// The cost of a process so far.
struct Usage {
    name: String,
    cpu_seconds: f64,
    peak_mb: f64,
}

fn usage(plane: &ControlPlane) -> Result<Vec<Usage>, Failure> {
    let read = |process: u32| {
        let file = |name: &str| fs::read_to_string(format!("/proc/{process}/{name}")).ok();
        let stat = file("stat")?;
        let status = file("status")?;
        let field = |name: &str| status.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
        // These fields are `utime` and `stime` in proc_pid_stat(5).
        let ticks = stat.rsplit(')').next()?.split_whitespace().skip(11).take(2).map(str::parse::<f64>);
        Some(Usage {
            name: field("Name:")?.to_owned(),
            cpu_seconds: ticks.sum::<Result<f64, _>>().ok()? / TICKS_PER_SECOND,
            peak_mb: field("VmHWM:")?.trim_end_matches(" kB").parse::<f64>().ok()? * 1024.0 / 1e6,
        })
    };
    let all: Option<Vec<Usage>> = plane.process_ids().map(read).collect();
    all.ok_or_else(|| {
        Failure::new("a program of the control plane has ended, or this system has no /proc", "")
    })
}
