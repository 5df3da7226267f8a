//! A seed always produces the same run, and affects only the run's thread.

use crate::backup::{a_bad_minute, setup};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::Api;
use rust_operator::Naming;
use simtest::{Setup, Sim};
use std::collections::HashSet;
use std::hash::{BuildHasher, Hasher, RandomState};
use std::process::Command;
use std::time::{Duration, Instant, SystemTime};

/// Returns a digest of several runs: an operator under faults, and a program that uses every source of
/// randomness.
fn histories() -> String {
    let mut runs = setup(3).explore(|sim| a_bad_minute(sim, Naming::AfterBackup));
    runs.extend(Setup::new().seeds(4..=4).explore(async |sim: Sim| {
        let maps = Api::<ConfigMap>::default_namespaced(sim.client("gambler"));
        for _ in 0..4 {
            // The keys of ahash come from the crate getrandom, as those of most other crates.
            let drawn = (ambient(), ahash::RandomState::new().hash_one(1), fastrand::u64(..));
            let _ = maps.get(&format!("{drawn:?}").replace(|c: char| !c.is_ascii_alphanumeric(), "-")).await;
        }
    }));
    let of = |run: &simtest::Run| format!("{:x} {}", run.log.hash(), run.log.count());
    runs.iter().map(of).collect::<Vec<_>>().join(", ")
}

#[test]
#[ignore = "slow, and needs Linux: only there does the seed control entropy and clocks"]
fn the_same_seeds_give_the_same_requests_in_fresh_processes() {
    const ASKED: &str = "SIMTEST_PRINT_HISTORIES";
    if std::env::var_os(ASKED).is_some() {
        println!("histories: {}", histories());
        return;
    }
    let fresh = || {
        let name = "determinism::the_same_seeds_give_the_same_requests_in_fresh_processes";
        let binary = std::env::current_exe().expect("this test is a program");
        let run = Command::new(binary)
            .args(["--exact", name, "--include-ignored", "--nocapture"])
            .env(ASKED, "1")
            .output();
        let text = String::from_utf8(run.expect("it runs").stdout).expect("text");
        let line = text.split("histories: ").nth(1).unwrap_or_else(|| panic!("no histories in {text}"));
        line.lines().next().unwrap_or_default().to_owned()
    };
    let here = histories();
    let differing: HashSet<&str> = here.split(", ").collect();
    assert_eq!(differing.len(), 4, "each seed has a history of its own: {here}");
    assert_eq!(fresh(), here);
    assert_eq!(fresh(), here);
}

#[test]
#[cfg_attr(
    not(target_os = "linux"),
    ignore = "needs Linux: only there does the seed control entropy and clocks"
)]
fn a_seed_gives_the_same_run_alone_or_in_a_sweep() {
    // Both branches are ready, and tokio begins with either.
    let choosy = async |sim: Sim| {
        let maps = Api::<ConfigMap>::default_namespaced(sim.client("choosy"));
        for _ in 0..20 {
            let name = tokio::select! { () = async {} => "port", () = async {} => "starboard" };
            let _ = maps.get(name).await;
        }
    };
    let runs = Setup::new().seeds(1..=12).explore(choosy);
    let alone = Setup::new().seeds(12..=12).explore(choosy);
    assert_eq!(runs[11], alone[0]);
    let hashes: HashSet<u64> = runs.iter().map(|run| run.log.hash()).collect();
    assert_eq!(hashes.len(), 12, "each seed is a run of its own");
}

/// Reads values that normally differ between runs.
fn ambient() -> (SystemTime, u64, Vec<u8>) {
    let order = (0..64).collect::<HashSet<u8>>().into_iter().collect();
    (SystemTime::now(), RandomState::new().build_hasher().finish(), order)
}

#[test]
#[ignore = "slow, and needs Linux: only there does the seed control entropy and clocks"]
fn time_and_randomness_are_simulated_only_inside_a_run() {
    let scratch = testkit::TestDir::new();
    let file = scratch.path().join("now");
    let real_now = || {
        // File timestamps come from the kernel's real clock.
        std::fs::write(&file, "").expect("a folder of our own");
        std::fs::metadata(&file).and_then(|metadata| metadata.modified()).expect("a time")
    };
    let seen = std::sync::Mutex::new(Vec::new());
    Setup::new().seeds(7..=7).run(async |sim: Sim| {
        let begin = (Instant::now(), SystemTime::now());
        tokio::time::sleep(Duration::from_hours(3)).await;
        assert_eq!(begin.0.elapsed(), Duration::from_hours(3));
        assert_eq!(begin.1.elapsed().ok(), Some(Duration::from_hours(3)));
        assert_eq!(sim.view().now().to_string()[..13], k8s_openapi::jiff::Timestamp::now().to_string()[..13]);
        // A thread that is spawned during a run is not part of the run.
        let beside = std::thread::spawn(ambient).join().expect("it ends");
        seen.lock().expect("nobody panicked").push((ambient(), beside));
    });
    let (inside, beside) = seen.into_inner().expect("nobody panicked").remove(0);
    let again = std::thread::spawn(ambient).join().expect("it ends");
    let apart = |one: SystemTime, other: SystemTime| {
        one.duration_since(other).unwrap_or_else(|error| error.duration())
    };
    assert!(apart(again.0, real_now()) < Duration::from_secs(5), "the time beside a run is real");
    assert!(apart(beside.0, real_now()) < Duration::from_mins(5), "as it is while a run goes on");
    assert!(apart(inside.0, real_now()) > Duration::from_mins(5), "and in a run it is not");
    assert!(beside.1 != again.1 && beside.2 != again.2, "chance beside a run comes from the machine");
}
