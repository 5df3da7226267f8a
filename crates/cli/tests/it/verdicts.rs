//! The verdicts of `trial` and `rehearse` on small clusters, each with one trait of real ones.

use report::Finding;
use scenario::for_each;
use std::collections::BTreeSet;
use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;
use testkit::{Cli, CratePath, TestDir};
use view::View;

static CRATE: CratePath = CratePath::new("");

fn files(directory: &str) -> Vec<PathBuf> {
    let entries =
        Path::new(CRATE.as_str()).join("tests/fixtures/verdicts").join(directory).read_dir().unwrap();
    entries.map(|entry| entry.unwrap().path()).collect::<BTreeSet<_>>().into_iter().collect()
}

fn name(path: &Path) -> &str {
    path.file_name().unwrap().to_str().unwrap()
}

/// Runs a command, and returns its exit code, findings, skipped parts and stand-ins.
fn verdict(title: &str, args: &[&str]) -> String {
    let cli = Cli::new(testkit::binary("seaworthy"));
    cli.write(
        "seaworthy.yaml",
        "accept: [{name: the rest of the cluster, reason: the fixture is all of it}]",
    );

    let ran = cli.run(args.iter().copied().chain(["--format", "json"]));
    let report = object::json::parse(ran.stdout.as_bytes()).unwrap();
    let mut text = format!("== {title}: exit {}\n", report["verdict"]["exit_code"]);
    for chapter in report["chapters"].items() {
        let [id, outcome] = ["id", "outcome"].map(|field| chapter[field].str());
        let summary = chapter["skipped"].as_str().unwrap_or(chapter["headline"].str());
        writeln!(text, "{outcome} {id}: {summary}").unwrap();
        chapter["errors"]
            .items()
            .iter()
            .for_each(|error| writeln!(text, "  error: {}", error.str()).unwrap());
        let checks = chapter["checks"].items();
        for check in checks.iter().filter(|check| id != "validate" && !check["skipped"].is_null()) {
            writeln!(text, "  skip {}", check["name"].str()).unwrap();
        }
        for finding in checks.iter().chain([chapter]).flat_map(|part| part["findings"].items()) {
            let [outcome, code] = ["outcome", "code"].map(|field| finding[field].str());
            writeln!(text, "  {outcome} {code} {}", finding["object"]["name"].str()).unwrap();
        }
        let stand_ins =
            chapter["tables"].items().iter().filter(|table| table["title"].str().starts_with("Stand-ins"));
        for row in stand_ins.flat_map(|table| table["rows"].items()) {
            writeln!(text, "  stand-in for {}: {}", row.items()[0].str(), row.items()[1].str()).unwrap();
        }
    }
    text
}

fn trial(title: &str, cluster: &Path, more: &[&str]) -> String {
    let test_dir = TestDir::new();
    let args = ["trial", "-f", cluster.to_str().unwrap(), "--output", test_dir.path().to_str().unwrap()];
    verdict(title, &[&args, more].concat())
}

#[test]
#[ignore = "slow"]
fn trial_fails_only_clusters_that_an_upgrade_would_break() {
    let verdicts = for_each(&files("clusters"), |cluster| trial(name(cluster), cluster, &[]));
    testkit::expect_file("tests/fixtures/verdicts/trial.txt", &verdicts.concat());
}

#[test]
#[ignore = "slow"]
fn new_manifests_are_validated_like_the_api_server_does() {
    let cluster =
        Path::new(CRATE.as_str()).join("tests/fixtures/verdicts/clusters/trial-healthy-cluster.yaml");
    let verdicts = for_each(&files("with"), |manifests| {
        let text = trial(name(manifests), &cluster, &["--with", manifests.to_str().unwrap()]);
        let last_chapter = text.lines().skip_while(|line| !line.contains(" arrive: "));
        text.lines().take(1).chain(last_chapter).map(|line| format!("{line}\n")).collect::<String>()
    });
    testkit::expect_file("tests/fixtures/verdicts/with.txt", &verdicts.concat());
}

#[test]
#[ignore = "slow"]
fn an_upgrade_over_several_versions_starts_at_the_true_one() {
    let cluster = format!("{CRATE}/tests/fixtures/verdicts/clusters/older-proven.yaml");
    let text =
        verdict("1.30 to 1.37", &["rehearse", "--controllers", "model", "--to", "1.37", "-f", &cluster]);
    testkit::expect_file("tests/fixtures/verdicts/rehearse.txt", &text);
}

fn findings(view: &View) -> Vec<Finding> {
    let results = rules::run_all(view, None, &rules::Parameters::default(), &[]);
    results.into_iter().flat_map(|result| result.findings).collect()
}

#[test]
#[ignore = "slow"]
fn a_copy_that_is_left_alone_has_no_new_finding() {
    let idle = Duration::from_hours(testkit::sweep(2, 24));
    let others = ["tests/fixtures/small-cluster.yaml", "tests/fixtures/ship-dump.yaml"];
    let others = others
        .into_iter()
        .chain(["../core/rules/tests/fixtures/harbor", "../core/rules/tests/fixtures/node"]);
    let clusters: Vec<PathBuf> = files("clusters")
        .into_iter()
        .chain(others.map(|path| Path::new(CRATE.as_str()).join(path)))
        .collect();
    let new = for_each(&clusters, |path| {
        let dump = source::read_path(path, &source::Options::default()).unwrap().view;
        // What the unchanged dump shows that much later is caused by time alone.
        let known = [findings(&dump), findings(&dump.clone().at(dump.now() + idle))].concat();
        // A finding also covers the objects whose own findings it explains.
        let explained: BTreeSet<_> = known.iter().flat_map(|finding| &finding.affected).collect();
        let is_new = |finding: &Finding| {
            known.iter().all(|known| known.identity != finding.identity)
                && !explained.contains(&finding.object)
        };
        let later =
            scenario::simulation::run_idle(&scenario::simulation::initial_state(&dump, 1).unwrap(), idle, 1)
                .unwrap()
                .view();
        let new = findings(&later).into_iter().filter(is_new);
        new.map(|of| format!("{}: {} {}: {}", name(path), of.code, of.object, of.title)).collect::<Vec<_>>()
    });
    assert_eq!(new.concat(), [""; 0]);
}

/// Serves a fixture after one simulated hour, and runs a command against it.
fn served(fixture: &str, up_args: &[&str], steps: &str, command: &[&str]) -> testkit::RunOutput {
    let cli = Cli::new(testkit::binary("seaworthy"));
    cli.write("steps.yaml", format!("apiVersion: seaworthy.dev/v1alpha1\nkind: Steps\nsteps:\n{steps}"));
    let dump = format!("{CRATE}/tests/fixtures/verdicts/clusters/{fixture}.yaml");
    let up = ["up", "-f", &dump, "--listen", "127.0.0.1:0", "--kubeconfig", "config", "--after", "1h"];
    let mut cluster = cli.spawn([&up, up_args].concat());
    cluster.wait_for_file("config");
    cli.run([command, &["--kubeconfig", "config"]].concat())
}

#[test]
#[ignore = "slow"]
fn a_served_copy_keeps_its_leaders_and_metrics() {
    for (fixture, code) in
        [("leader-leases", "CONTROLLER_SILENT"), ("autoscaler-works", "AUTOSCALER_NO_METRICS")]
    {
        assert!(!served(fixture, &[], "", &["check"]).exits(0).contains(code));
        assert!(served(fixture, &["--without", "stand-ins"], "", &["check"]).stdout.contains(code));
    }
}

#[test]
#[ignore = "slow"]
fn a_served_copy_recreates_an_operators_pod_until_its_owner_changes() {
    let pod = "kind: Pod, namespace: bus, name: events-brokers-0";
    let steps = format!(
        "- delete: {{{pod}, gracePeriodSeconds: 0}}
- waitFor: {{{pod}, condition: Ready, timeout: 30s}}
- patch: {{apiVersion: core.strimzi.io/v1beta2, kind: StrimziPodSet, namespace: bus, name: events-brokers, merge: {{spec: {{pods: []}}}}}}
- delete: {{{pod}, gracePeriodSeconds: 0}}
- sleep: 1s
- waitFor: {{{pod}, gone: true, timeout: 1s}}
"
    );
    served("operator-makes-pods", &["--speed", "10x"], &steps, &["steps", "steps.yaml"]).exits(0);
}

#[test]
#[ignore = "slow"]
fn a_search_stores_a_scenario_with_stand_ins() {
    let cli = Cli::new(testkit::binary("seaworthy"));
    let dump = format!("{CRATE}/tests/fixtures/verdicts/clusters/readiness-gate.yaml");
    cli.run(["explore", "-f", &dump, "--faults", "pause", "--runs", "1", "-o", "search"]).exits(0);
    // The rollout only completes if something sets the readiness gate of the new pods.
    let with = cli
        .read("search/scenario.yaml")
        .replace("\nproperties:\n", "\nproperties:\n- {rule: holds, kind: eventually, within: 1m, parameters: {kind: Deployment, expression: object.status.readyReplicas == object.status.replicas}}\n");
    cli.write("with.yaml", &with);
    cli.write("without.yaml", with.replace("standIns: true", "standIns: false"));
    let simulate = |file| cli.run(["simulate", file, "--seeds", "2"]).stdout;
    assert!(simulate("with.yaml").contains("2 runs, 0 with a violation"));
    assert!(simulate("without.yaml").contains("2 runs, 2 with a violation"));
}
