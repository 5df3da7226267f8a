//! The verdicts of `trial` and `rehearse` on small clusters, each with one trait of real ones.

use explore::for_each;
use report::Finding;
use std::collections::BTreeSet;
use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;
use testkit::{Cli, Scratch};
use view::View;

const CRATE: &str = env!("CARGO_MANIFEST_DIR");

fn files(directory: &str) -> Vec<PathBuf> {
    let entries = Path::new(CRATE).join("tests/fixtures/verdicts").join(directory).read_dir().unwrap();
    entries.map(|entry| entry.unwrap().path()).collect::<BTreeSet<_>>().into_iter().collect()
}

fn name(path: &Path) -> &str {
    path.file_name().unwrap().to_str().unwrap()
}

/// Runs a command, and returns its exit code, findings, skipped parts and stand-ins.
fn verdict(title: &str, args: &[&str]) -> String {
    let ran = Cli::new(env!("CARGO_BIN_EXE_seaworthy")).run(args.iter().copied().chain(["--format", "json"]));
    let report = object::json::parse(ran.stdout.as_bytes()).unwrap();
    let mut text = format!("== {title}: exit {}\n", report["verdict"]["exit_code"]);
    for chapter in report["chapters"].items() {
        let [id, outcome] = ["id", "outcome"].map(|field| chapter[field].str());
        let said = chapter["skipped"].as_str().unwrap_or(chapter["headline"].str());
        writeln!(text, "{outcome} {id}: {said}").unwrap();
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
    let scratch = Scratch::new();
    let args = ["trial", "-f", cluster.to_str().unwrap(), "--output", scratch.path().to_str().unwrap()];
    verdict(title, &[&args, more].concat())
}

#[test]
fn trial_fails_only_clusters_that_an_upgrade_would_break() {
    let verdicts = for_each(&files("clusters"), |cluster| trial(name(cluster), cluster, &[]));
    testkit::expect_file(CRATE, "tests/fixtures/verdicts/trial.txt", &verdicts.concat());
}

#[test]
fn new_manifests_are_judged_as_the_api_server_would() {
    let cluster = Path::new(CRATE).join("tests/fixtures/verdicts/clusters/trial-healthy-cluster.yaml");
    let verdicts = for_each(&files("with"), |manifests| {
        let text = trial(name(manifests), &cluster, &["--with", manifests.to_str().unwrap()]);
        let last_chapter = text.lines().skip_while(|line| !line.contains(" arrive: "));
        text.lines().take(1).chain(last_chapter).map(|line| format!("{line}\n")).collect::<String>()
    });
    testkit::expect_file(CRATE, "tests/fixtures/verdicts/with.txt", &verdicts.concat());
}

#[test]
fn an_upgrade_over_several_versions_starts_at_the_true_one() {
    let cluster = format!("{CRATE}/tests/fixtures/verdicts/clusters/older-proven.yaml");
    let text =
        verdict("1.30 to 1.37", &["rehearse", "--controllers", "model", "--to", "1.37", "-f", &cluster]);
    testkit::expect_file(CRATE, "tests/fixtures/verdicts/rehearse.txt", &text);
}

fn findings(view: &View) -> Vec<Finding> {
    let results = rules::run_all(view, None, &rules::Parameters::default(), &[]);
    results.into_iter().flat_map(|result| result.findings).collect()
}

#[test]
fn a_copy_that_is_left_alone_for_a_day_has_no_new_finding() {
    const DAY: Duration = Duration::from_secs(24 * 3600);
    let others = ["tests/fixtures/small-cluster.yaml", "tests/fixtures/ship-dump.yaml"];
    let others = others.into_iter().chain(["../rules/tests/fixtures/harbor", "../rules/tests/fixtures/node"]);
    let clusters: Vec<PathBuf> =
        files("clusters").into_iter().chain(others.map(|path| Path::new(CRATE).join(path))).collect();
    let new = for_each(&clusters, |path| {
        let dump = source::read_path(path, &source::Options::default()).unwrap().view;
        // What the unchanged dump shows a day later is caused by time alone.
        let known = [findings(&dump), findings(&dump.clone().at(dump.now() + DAY))].concat();
        // A finding also covers the objects whose own findings it explains.
        let explained: BTreeSet<_> = known.iter().flat_map(|finding| &finding.affected).collect();
        let is_new = |finding: &Finding| {
            known.iter().all(|known| known.identity != finding.identity)
                && !explained.contains(&finding.object)
        };
        let later = trial::idle(&trial::ground(&dump, 1).unwrap(), DAY, 1).unwrap().view();
        let new = findings(&later).into_iter().filter(is_new);
        new.map(|of| format!("{}: {} {}: {}", name(path), of.code, of.object, of.title)).collect::<Vec<_>>()
    });
    assert_eq!(new.concat(), [""; 0]);
}
