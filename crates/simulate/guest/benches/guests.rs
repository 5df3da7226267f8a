//! Measures the cost of a guest, using the real controller manager: `cargo bench -p seaworthy-guest`.
//!
//! It needs `seaworthy guest build kubernetes@1.36.3`. Each figure is a median; the machine should be
//! otherwise idle.

#![expect(clippy::print_stdout, reason = "a bench shows its table")]

use controlplane::{Cluster, ClusterConfig, Component, Programs};
use guest::{Container, Guest, HostMessage, Library, Limits, Template};
use schema::KubernetesVersion;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

const RELEASE: &str = "1.36.3";
const TIMES: usize = 11;
const HOUR_S: u64 = 3600;

/// Returns the median duration of a call, and the last result.
fn median<T>(mut call: impl FnMut() -> T) -> (Duration, T) {
    let mut timed = || {
        let began = Instant::now();
        let made = call();
        (began.elapsed(), made)
    };
    let mut last = timed();
    let mut times = vec![last.0];
    for _ in 1..TIMES {
        last = timed();
        times.push(last.0);
    }
    times.sort();
    (times[TIMES / 2], last.1)
}

/// Returns the private memory of this process, in bytes.
fn private_bytes() -> u64 {
    let text = std::fs::read_to_string("/proc/self/smaps_rollup").unwrap_or_default();
    let of = |name: &str| -> Option<u64> {
        text.lines().find_map(|line| line.strip_prefix(name)?.split_whitespace().next()?.parse().ok())
    };
    let kib: u64 = ["Private_Dirty:", "Private_Clean:"].iter().filter_map(|name| of(name)).sum();
    kib * 1024
}

fn main() {
    let home = std::env::var_os("XDG_CACHE_HOME").map(PathBuf::from);
    let home = home.or_else(|| Some(PathBuf::from(std::env::var_os("HOME")?).join(".cache")));
    let mut library = Library::open(&home.expect("a home").join("seaworthy/guests"));
    let file = library.program_file(RELEASE, Component::ControllerManager);
    if !file.is_file() {
        println!("run `seaworthy guest build kubernetes@{RELEASE}` first");
        return;
    }
    let load = || Guest::load(&file, Some(&library.compiled())).expect("it was built");
    // The first load may compile the module.
    load();
    let (loading, guest) = median(load);
    let template = Template::new(&guest, Limits::default()).expect("a guest");
    let (booting, mut booted) =
        median(|| template.boot(&Container::named("bench")).expect("it gets as far as its start"));
    let (copying, copy) = median(|| template.copy(&mut booted));
    let (resuming, mut running) = median(|| template.resume(&copy));
    let args = ["kube-controller-manager", "--master=http://api", "--secure-port=0", "--leader-elect=false"];
    running.send(&HostMessage::Start { draws: 1, args: &args.map(str::to_owned), environment: &[] });
    let mut now_ns = 1_000_000_000;
    running.step(now_ns, 0).expect("it starts");
    let (stepping, ()) = median(|| {
        for _ in 0..1000 {
            now_ns += 1;
            running.step(now_ns, 0).expect("it goes on");
        }
    });
    let (forking, _) = median(|| template.resume(&template.copy(&mut running)));
    let before = private_bytes();
    let many: Vec<_> = (0..10).map(|_| template.resume(&copy)).collect();
    let memory = (private_bytes() - before) / many.len() as u64;

    let program = library.program(
        Container::named(Component::ControllerManager.name()),
        &format!("kubernetes@{RELEASE}"),
        Path::new(""),
    );
    let mut config = ClusterConfig::new(KubernetesVersion::LATEST, sim::Config::with_seed(1));
    let mut programs = Programs::default();
    programs.set(Component::ControllerManager.name(), Some(Arc::new(program.expect("it was built"))));
    config.programs = programs;
    let mut cluster = Cluster::new(config).expect("a cluster");
    let began = Instant::now();
    cluster.sim.run_until(sim::Instant::from_secs(HOUR_S));
    let hour = began.elapsed();

    println!("kube-controller-manager {RELEASE}, {} MB of linear memory", running.memory_bytes() >> 20);
    let row = |what: &str, took: Duration| println!("  {what:<44} {:>10.3} ms", took.as_secs_f64() * 1e3);
    row("load, translated before", loading);
    row("initialise its packages", booting);
    row("copy it at rest", copying);
    row("start from a copy", resuming);
    row("fork: copy one that runs, and start that", forking);
    row("step in which nothing happens", stepping / 1000);
    println!("  {:<44} {:>10.1} MB", "memory of one that was started from a copy", memory as f64 / 1e6);
    println!(
        "  {:<44} {:>10.0}",
        "virtual seconds a second, all controllers idle",
        HOUR_S as f64 / hour.as_secs_f64()
    );
}
