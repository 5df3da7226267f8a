//! Injects the faults of `fixtures/incidents` into a real cluster, and scores whether `check --logs` names their causes.
//!
//! This takes half an hour and needs root, so only `cargo xtask incidents` runs it.

use crate::common::cli;
use crate::external::real_cluster::{RealCluster, succeed};
use object::Value;
use regex::bytes::Regex;
use report::Finding;
use std::path::Path;
use std::process::Command;
use std::thread::{scope, sleep};
use std::time::{Duration, Instant};

/// A Service counts as established after 5 minutes.
const ESTABLISHED: Duration = Duration::from_mins(6);
/// When someone who was paged runs `check`.
const EARLY: Duration = Duration::from_mins(3);
/// After the longest grace period.
const LATE: Duration = Duration::from_mins(16);

struct Fault {
    /// Also the name of its namespace.
    name: String,
    file: Value,
}

#[derive(Clone, Copy)]
struct Score {
    is_detected: bool,
    names_cause: bool,
}

fn faults() -> Vec<Fault> {
    let directory = Path::new(testkit::crate_directory()).join("tests/fixtures/incidents");
    let paths = directory.read_dir().unwrap().map(|entry| entry.unwrap().path());

    let read = |path: std::path::PathBuf| Fault {
        name: path.file_stem().unwrap().to_str().unwrap().to_owned(),
        file: object::yaml::parse_all(&std::fs::read_to_string(path).unwrap()).unwrap().remove(0),
    };
    let mut faults: Vec<Fault> =
        paths.filter(|path| path.extension().is_some_and(|end| end == "yaml")).map(read).collect();
    faults.sort_by_key(|fault| fault.name.clone());
    faults
}

impl Fault {
    fn run(&self, cluster: &RealCluster, script: &str) {
        let programs = Path::new(&cluster.kubeconfig()).with_file_name("bin");
        let path = format!("{}:{}", programs.display(), std::env::var("PATH").unwrap());

        let mut shell = Command::new("sh");
        shell.args(["-ec", self.file[script].str()]).current_dir(cluster.files.path());
        succeed(shell.env("PATH", path).env("KUBECONFIG", cluster.kubeconfig()).env("NS", &self.name));
    }

    fn causes(&self) -> Vec<Regex> {
        // This build of the regex crate has no Unicode case folding.
        let compile = |pattern: &Value| Regex::new(&format!("(?i-u){}", pattern.str())).unwrap();
        self.file["cause"].items().iter().map(compile).collect()
    }

    /// Only what a finding states counts. Its remedy lists possible causes, and would match by chance.
    fn score(&self, findings: &[Finding]) -> Score {
        let is_its = |finding: &&Finding| {
            self.file["scope"] == "cluster"
                || finding.object.namespace == self.name
                || finding.object.name.starts_with(&self.name)
        };

        let mut lines = Vec::new();
        for finding in findings.iter().filter(is_its) {
            lines.push(format!("{} {}: {}", finding.code, finding.shown_object(), finding.title));
            lines.extend(finding.diagnosis.iter().map(ToString::to_string));
        }

        let text = lines.join("\n");
        Score {
            is_detected: !lines.is_empty(),
            names_cause: self.causes().iter().all(|cause| cause.is_match(text.as_bytes())),
        }
    }
}

fn check(cluster: &RealCluster) -> Vec<Finding> {
    let ran = cli().run(["check", "--kubeconfig", &cluster.kubeconfig(), "--logs", "--format=json"]);
    assert!(matches!(ran.code, Some(0 | 1)), "{}", ran.transcript());

    report::write::from_json(&ran.stdout).unwrap().ranked().into_iter().cloned().collect()
}

/// Returns the early and the late score of each fault that stays within its namespace.
fn score_together<'f>(cluster: &RealCluster, faults: &[&'f Fault]) -> Vec<(&'f Fault, [Score; 2])> {
    scope(|threads| {
        for fault in faults {
            threads.spawn(|| fault.run(cluster, "inject"));
        }
    });

    sleep(EARLY);
    let early = check(cluster);
    sleep(LATE.saturating_sub(EARLY));
    let late = check(cluster);

    faults.iter().map(|fault| (*fault, [fault.score(&early), fault.score(&late)])).collect()
}

/// Scores a fault that disturbs the whole cluster, only early. What was found before it does not count.
fn score_alone(cluster: &RealCluster, fault: &Fault) -> [Score; 2] {
    let before = check(cluster);

    fault.run(cluster, "inject");
    sleep(EARLY);
    let mut findings = check(cluster);
    fault.run(cluster, "restore");

    findings.retain(|finding| before.iter().all(|old| old.identity != finding.identity));
    [fault.score(&findings); 2]
}

#[test]
#[ignore = "needs a real cluster"]
fn check_names_the_causes_of_faults_from_public_benchmarks() {
    let cluster = match RealCluster::start("incidents", "1.34.3", 3) {
        Ok(cluster) => cluster,
        Err(unavailable) => return unavailable.skip(),
    };
    let faults = faults();

    for fault in &faults {
        assert!(!fault.score(&[]).names_cause, "{} is solved by an empty report", fault.name);

        cluster.kubectl(&format!("create namespace {}", fault.name));
        if !fault.file["healthy"].is_empty() {
            cluster.files.write("healthy.yaml", fault.file["healthy"].str());
            cluster.kubectl(&format!("apply --namespace {} --filename healthy.yaml", fault.name));
        }
    }

    let applied = Instant::now();
    cluster.kubectl("wait pods --all --all-namespaces --field-selector status.phase!=Succeeded --for condition=Ready --timeout 5m");
    sleep(ESTABLISHED.saturating_sub(applied.elapsed()));
    assert_eq!(check(&cluster), [], "the healthy cluster has findings");

    let (alone, together): (Vec<&Fault>, Vec<&Fault>) =
        faults.iter().partition(|fault| fault.file["scope"] == "cluster");
    let mut scores = score_together(&cluster, &together);

    let names: Vec<&str> = together.iter().map(|fault| fault.name.as_str()).collect();
    cluster.kubectl(&format!("delete namespaces --wait=false {}", names.join(" ")));
    sleep(Duration::from_mins(1));
    scores.extend(alone.iter().map(|fault| (*fault, score_alone(&cluster, fault))));

    let word = |score: Score| {
        if score.names_cause {
            "cause"
        } else if score.is_detected {
            "detected"
        } else {
            "missed"
        }
    };
    println!("fault  early     late      source");
    for (fault, [early, late]) in &scores {
        println!("{:<6} {:<9} {:<9} {}", fault.name, word(*early), word(*late), fault.file["source"].str());
    }

    let count = |when: usize, holds: fn(Score) -> bool| {
        scores.iter().filter(|(_, scores)| holds(scores[when])).count()
    };
    let [early, (detected, named)] =
        [0, 1].map(|when| (count(when, |score| score.is_detected), count(when, |score| score.names_cause)));
    println!(
        "of {}: early, {} detected and {} named; late, {detected} and {named}",
        scores.len(),
        early.0,
        early.1
    );

    assert!(detected * 100 >= scores.len() * 85, "fewer than 85 % were detected");
    assert!(named * 100 >= scores.len() * 75, "fewer than 75 % have their cause named");
}
