//! Compares `trial` with `trial --full-simulation` on the clusters of the benchmark, with problems at seeded places.

mod cluster;
mod comparison;
mod problems;
#[path = "../../../benches/shapes/mod.rs"]
mod shapes;

use crate::common::cli;
use cluster::Cluster;
use object::{Value, json};
use problems::Problem::{
    self, AdmissionPolicy, BlockingBudget, MissingAccount, MissingSecret, Pinned, PodSecurity, SingleReplica,
    SlowStart, SlowStop, TightQuota, TooLarge, TwoBudgets, ViolatedRule, WebhookWithOnePod,
};
use shapes::{NAMESPACE_RULE, Shape};
use std::time::Duration;
use testkit::{Cli, Random};

/// Otherwise every claim about files would be unknown, and no decision could be Go.
const CONFIG: &str = "accept: [{name: the rest of the cluster, reason: the cluster is generated}]\n";

/// Runs one comparison for each set of problems. A sweep adds the unchanged shape, every problem alone, and random sets.
fn check(cluster: &Cluster, sets: &[&[Problem]]) {
    let mut sets: Vec<Vec<Problem>> = sets.iter().map(|set| set.to_vec()).collect();
    if testkit::sweep(false, true) {
        sets.push(Vec::new());
        sets.extend(Problem::ALL.map(|problem| vec![problem]));

        let mut random = Random(cluster.objects.len() as u64);
        let mut all = Problem::ALL;
        for size in 2..5 {
            random.shuffle(&mut all);
            sets.push(all[..size].to_vec());
        }
    }

    let failures: Vec<String> =
        (0..).zip(&sets).filter_map(|(seed, set)| compare(cluster.clone(), set, seed)).collect();
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

/// Describes what is wrong with the sample of one cluster, and then keeps the input and both reports.
fn compare(mut cluster: Cluster, problems: &[Problem], seed: u64) -> Option<String> {
    let name = format!(
        "{:?}-{seed}{}",
        cluster.shape,
        problems.iter().map(|it| format!("-{it:?}")).collect::<String>()
    );
    let mut apps = cluster.apps();
    Random(seed * 100 + cluster.shape as u64).shuffle(&mut apps);

    let mut planted = Vec::new();
    for (problem, pair) in problems.iter().zip(apps.chunks(2)) {
        problem.plant(&mut cluster, &pair[0], &pair[1]);
        planted.extend(problem.code().map(|code| (code, pair[0].name.as_str())));
    }

    let cli = cli().with_timeout(Duration::from_secs(600));
    let mut files = cluster.files();
    files.push(("seaworthy.yaml", CONFIG.to_owned()));
    for (file, text) in &files {
        cli.write(file, text);
    }

    let rules = if cluster.rules.is_empty() { "" } else { " --rules rules.yaml" };
    let command =
        |seed: u64| format!("trial -f cluster.json --controllers model --seed {seed} -o json{rules}");
    let full_trial = |seed: u64| trial(&cli, &format!("{} --full-simulation", command(seed)));
    let sampled = trial(&cli, &command(seed));
    let full = full_trial(seed);

    let mut differences = comparison::differences(&cluster, &sampled, &full, (101..110).map(full_trial));
    // Among several problems, a blocked drain can keep the others from showing.
    if let [(code, app)] = planted[..]
        && problems.len() == 1
        && !comparison::has_finding(&cluster, &full, code, app)
    {
        differences.push(format!("the full simulation has no {code} for {app}"));
    }
    if differences.is_empty() {
        return None;
    }

    let kept = testkit::build_scratch().join("sampling").join(name);
    files.extend([("sampled.json", json::to_string(&sampled)), ("full.json", json::to_string(&full))]);
    std::fs::create_dir_all(&kept).unwrap();
    for (file, text) in files {
        std::fs::write(kept.join(file), text).unwrap();
    }
    Some(format!(
        "`seaworthy {}` in {}, with {planted:?}:\n  {}",
        command(seed),
        kept.display(),
        differences.join("\n  ")
    ))
}

fn trial(cli: &Cli, command: &str) -> Value {
    let output = cli.run(command.split(' '));
    let report = json::parse(output.stdout.as_bytes()).unwrap_or_else(|_| panic!("{}", output.transcript()));

    assert_eq!(report["verdict"]["exit_code"].as_i64(), output.code.map(i64::from));
    report
}

#[test]
#[ignore = "slow"]
fn the_sample_of_a_plain_cluster_misses_nothing() {
    check(&Cluster::new(Shape::Plain, 440), &[&[MissingAccount], &[SlowStop]]);
}

#[test]
#[ignore = "slow"]
fn the_sample_of_a_realistic_cluster_misses_nothing() {
    check(&Cluster::new(Shape::Realistic, 800), &[&[SlowStart]]);
}

#[test]
#[ignore = "slow"]
fn the_sample_of_single_pods_misses_nothing() {
    check(&Cluster::new(Shape::Small, 330), &[&[TwoBudgets]]);
}

#[test]
#[ignore = "slow"]
fn the_sample_of_realistic_single_pods_misses_nothing() {
    check(&Cluster::new(Shape::SmallRealistic, 330), &[&[BlockingBudget]]);
}

#[test]
#[ignore = "slow"]
fn the_sample_of_pods_that_call_each_other_misses_nothing() {
    check(&Cluster::new(Shape::Calling, 330), &[&[PodSecurity]]);
}

#[test]
#[ignore = "slow"]
fn the_sample_of_a_roomy_cluster_misses_nothing() {
    check(&Cluster::new(Shape::Roomy, 500), &[&[TightQuota], &[WebhookWithOnePod]]);
}

#[test]
#[ignore = "slow"]
fn the_sample_of_a_full_cluster_misses_nothing() {
    check(&Cluster::new(Shape::Full, 600), &[&[TooLarge], &[Pinned]]);
}

#[test]
#[ignore = "slow"]
fn the_sample_of_varied_deployments_misses_nothing() {
    check(&Cluster::new(Shape::Varied, 500), &[&[AdmissionPolicy]]);
}

#[test]
#[ignore = "slow"]
fn the_sample_of_a_broken_cluster_misses_nothing() {
    check(&Cluster::new(Shape::Broken, 500), &[&[SingleReplica, PodSecurity, MissingSecret]]);
}

#[test]
#[ignore = "slow"]
fn the_sample_of_a_cluster_with_a_rule_misses_nothing() {
    let mut cluster = Cluster::new(Shape::Roomy, 500);
    cluster.rules.push(NAMESPACE_RULE.to_owned());

    check(&cluster, &[&[ViolatedRule]]);
}

/// A wave of so few nodes cannot reach ten pods, but it can reach two, from the start or after a replacement.
#[test]
#[ignore = "slow"]
fn the_sample_misses_no_outage_that_depends_on_chance() {
    let mut cluster = Cluster::new(Shape::Varied, 700);
    for app in cluster.apps().iter().step_by(2) {
        cluster.scale_down(app, 2);
    }

    check(&cluster, &[&[]]);
}

#[test]
#[ignore = "slow"]
fn a_waiver_for_one_listed_service_does_not_hide_the_others() {
    let mut cluster = Cluster::new(Shape::Plain, 440);
    for app in cluster.apps() {
        cluster.scale_down(&app, usize::try_from(app.replicas).unwrap());
    }
    let cli = cli().with_timeout(Duration::from_secs(600));
    for (file, text) in cluster.files() {
        cli.write(file, text);
    }

    let with_waivers = |objects: &[String]| {
        let entry = |it: &String| {
            format!(
                "{{code: UPGRADE_SERVICE_SILENT, object: '{it}', reason: known, owner: a, until: 2099-01-01}}"
            )
        };
        let entries: Vec<String> = objects.iter().map(entry).collect();
        cli.write("waivers.yaml", format!("waivers: [{}]", entries.join(", ")));

        let report = trial(&cli, "trial -f cluster.json --controllers model --waivers waivers.yaml -o json");
        assert!(!json::to_string(&report).contains("matches no finding"));

        let mut findings = report["chapters"].items().iter().flat_map(|chapter| chapter["findings"].items());
        findings.find(|finding| finding["subject"] == "possible warn").unwrap().clone()
    };

    let finding = with_waivers(&["*".to_owned()]);
    assert_eq!(finding["standing"].str(), "waived");

    let name = |it: &Value| format!("Service {}/{}", it["namespace"].str(), it["name"].str());
    let services: Vec<String> = finding["affected"].items().iter().map(name).collect();
    assert_eq!(with_waivers(&services[..1])["standing"].str(), "counted");
    assert_eq!(with_waivers(&services)["standing"].str(), "waived");
}
