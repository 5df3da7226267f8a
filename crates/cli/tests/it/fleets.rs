//! Patterns of contexts, `trial` on several clusters, and `--merge`.

use crate::common::cli;
use crate::support::{FakeCluster, json, up};
use report::claims::{Claims, Event, Proof};
use report::{Chapter, Draft, Finding, Gap, GapKind, ObjectRef, Outcome, Source};
use serde_json::Value;
use testkit::{Cli, HttpReply, HttpServer, RunOutput};

const MERGE: &str = "trial --merge reports --at 2026-03-01T12:00:00Z";

fn run(cli: &Cli, line: &str) -> RunOutput {
    cli.run(line.split_whitespace())
}

fn web() -> ObjectRef {
    ObjectRef::new("apps/v1", "Deployment", "shop", "web")
}

/// Returns the report of a Job in the cluster with this UID. It is a Go unless `edit` changes that.
fn report(uid: &str, edit: fn(&mut Draft)) -> String {
    let mut claims = Claims::new(Event::Upgrade, [web()]);
    claims.entry(&web()).prove(Proof::Replaced(1));

    let mut draft = Draft::new("trial", Source::new("context", "in-cluster (https://kubernetes)"));
    draft.source.cluster_id = Some(uid.to_owned());
    draft.now = Some("2026-03-01T09:00:00Z".to_owned());
    draft.records_coverage = true;
    draft.chapters.push(Chapter::of_claims("rehearse", "Upgrade to 1.37", claims));

    edit(&mut draft);
    report::write::json(&draft.conclude()).unwrap()
}

fn go(uid: &str) -> String {
    report(uid, |_| {})
}

fn warn(draft: &mut Draft) {
    draft.chapters[0].findings.push(Finding::unregistered("RISKY", Outcome::Warn, web(), "the title"));
}

fn fail_strictly(draft: &mut Draft) {
    warn(draft);
    draft.strict = true;
}

/// Writes a Go for the cluster `east`, and this file for `west`.
fn with_west(content: &str) -> Cli {
    let cli = cli();
    cli.write("reports/east/report.json", go("east"));
    cli.write("reports/east/report.html", "");
    cli.write("reports/west.json", content);
    cli
}

#[track_caller]
fn merged(cli: &Cli, flags: &str, exit_code: i32) -> Value {
    json(run(cli, &format!("{MERGE} -o json {flags}")).exits(exit_code))
}

fn names(report: &Value) -> Vec<&str> {
    report["fleet"]["clusters"].as_array().unwrap().iter().map(|row| row["name"].as_str().unwrap()).collect()
}

#[test]
fn a_fleet_is_a_go_only_with_exactly_the_expected_reports() {
    let cli = with_west(&go("west"));

    let whole = merged(&cli, "--expect east,west --require-go", 0);
    assert_eq!(whole["verdict"]["words"], "2 clusters: 2 Go");
    assert_eq!(whole["fleet"]["clusters"][0]["age_seconds"], 10_800);

    assert_eq!(names(&merged(&cli, "--expect east,west,zone --exit-zero", 3)), ["zone", "east", "west"]);
    assert_eq!(names(&merged(&cli, "--expect east", 3)), ["west", "east"]);

    assert_eq!(merged(&cli, "", 0)["assumptions"][0], "the fleet has no other cluster");
    merged(&cli, "--require-go", 2);
}

#[test]
#[ignore = "slow"]
fn an_unusable_report_comes_first_and_never_passes() {
    let west = |edit: fn(&mut Draft)| report("west", edit);

    for (content, reason) in [
        (String::new(), "is empty"),
        (go("west")[..200].to_owned(), "EOF"),
        (r#"{"kind": "List"}"#.to_owned(), "invalid JSON report"),
        (go("west").replace("\"1.0\"", "\"2.0\""), "schema_version 2.0"),
        (go("east").replace("in-cluster", "admin"), "second report of cluster east"),
        (go("east"), "second report of cluster east"),
        (west(|draft| draft.command = "check".to_owned()), "from `seaworthy check`"),
        (west(|draft| draft.command = "drift".to_owned()), "of `seaworthy drift`"),
        (west(|draft| draft.source.kind = "simulation".to_owned()), "not about a cluster"),
        (west(|draft| draft.source.kind = "contexts".to_owned()), "several clusters"),
        (west(|draft| draft.chapters.clear()), "failed run"),
        (west(|draft| draft.chapters[0].errors.push("timed out".to_owned())), "timed out"),
        (west(|draft| draft.now = None), "has no time"),
        (go("west").replace("2026-03-01", "2026-02-26"), "3 days old"),
        (go("west").replace("2026-03-01", "2026-03-02"), "in the future"),
        (west(warn).replace("RISKY", "A`|B"), "not written by Seaworthy"),
    ] {
        let fleet = merged(&with_west(&content), "", 3);
        let first = &fleet["fleet"]["clusters"][0];

        assert!(first["name"] == "west" && first["errors"].to_string().contains(reason), "{reason}: {first}");
        assert!(first["decision"] == "unknown" && fleet["decision"] == "unknown", "{reason}");
    }
}

#[test]
#[ignore = "slow"]
fn a_fleet_is_undecided_if_a_report_leaves_something_open() {
    for content in [
        report("west", |draft| draft.gaps.push(Gap::new(GapKind::Forbidden, "secrets", "denied"))),
        report("west", |draft| draft.gaps.push(Gap::new(GapKind::Excluded, Gap::OTHER_CHECKS, "--only"))),
        report("west", |draft| draft.source.narrow()),
        go("west").replace("1.37", "1.36"),
        go("west").replace(" to 1.37", ""),
    ] {
        let cli = with_west(&content);
        assert_eq!(merged(&cli, "--expect east,west", 0)["decision"], "unknown", "{content}");
        merged(&cli, "--expect east,west --require-go", 3);
    }
}

#[test]
fn a_report_of_an_earlier_release_keeps_its_target_and_scope() {
    let decision = |edit: fn(&mut Draft)| {
        let mut old = json(&report("west", edit));
        old["chapters"][0].as_object_mut().unwrap().remove("claims");
        old["source"].as_object_mut().unwrap().remove("cluster_id");

        merged(&with_west(&old.to_string()), "", 0)["decision"].clone()
    };

    assert_eq!(decision(|_| {}), "go");
    assert_eq!(decision(|draft| draft.chapters[0].title = "Upgrade to 1.36".to_owned()), "unknown");
    assert_eq!(
        decision(|draft| draft.gaps.push(Gap::new(GapKind::Excluded, "all namespaces but shop", ""))),
        "unknown"
    );
}

#[test]
fn warnings_fail_a_fleet_if_the_report_or_the_merge_is_strict() {
    let lenient = with_west(&report("west", warn));
    assert_eq!(merged(&lenient, "", 0)["decision"], "go");
    assert_eq!(merged(&lenient, "--strict", 1)["decision"], "no_go");

    assert_eq!(merged(&with_west(&report("west", fail_strictly)), "", 1)["decision"], "no_go");
}

#[test]
fn the_worse_of_two_reports_with_one_name_counts() {
    let cli = with_west(&go("west"));
    cli.write("more/west.json", report("other", fail_strictly));

    assert_eq!(names(&merged(&cli, "--merge more", 1)), ["west", "east"]);
    merged(&cli, "--merge more --exit-zero", 3);
}

#[test]
#[ignore = "slow"]
fn two_dumps_of_one_cluster_are_not_two_clusters() {
    let cli = cli();
    for (name, uid) in [("a", "one"), ("b", "one"), ("c", "two")] {
        let system =
            format!("{{apiVersion: v1, kind: Namespace, metadata: {{name: kube-system, uid: {uid}}}}}");
        cli.write(&format!("{name}.yaml"), system);
        run(&cli, &format!("check -f {name}.yaml -o {name}.json"));
    }
    let has_duplicate =
        |files: &str| run(&cli, &format!("check -o json --merge {files}")).stdout.contains("second report");

    assert!(has_duplicate("a.json b.json"));
    assert!(!has_duplicate("a.json c.json"));
}

#[test]
fn an_expected_context_names_its_report() {
    let cli = with_west(&go("west").replace("in-cluster", "arn:cluster/north"));

    merged(&cli, "--expect east,arn:cluster/north", 0);
    assert_eq!(names(&merged(&cli, "--expect east,arn:cluster/north,west", 3))[0], "west");
}

#[test]
fn a_directory_without_reports_does_not_pass() {
    let cli = cli();
    merged(&cli, "", 3);

    cli.write("reports/notes.txt", "");
    merged(&cli, "", 3);

    cli.write("reports/east.json", go("east"));
    assert_eq!(merged(&cli, "--merge absent", 3)["chapters"][0]["outcome"], "error");

    cli.write("reports/west/report.html", "");
    assert_eq!(names(&merged(&cli, "", 3)), ["west", "east"]);
}

#[test]
fn text_from_a_report_stays_text() {
    let cli = with_west(&report("west", warn).replace("the title", r"<u>a</u> [b](c) \u001b[2J"));
    cli.write("reports/<u>|\nGo.json", go("third"));

    let terminal = run(&cli, &format!("{MERGE} -v -o fleet.html -o fleet.md")).exits(0).to_owned();
    assert!(
        terminal.contains("<u>a</u>") && !terminal.contains('\x1b') && !terminal.contains("\nGo"),
        "{terminal}"
    );
    assert!(!cli.read("fleet.html").contains("<u>"));

    let markdown = cli.read("fleet.md");
    assert!(markdown.contains(r"| &lt;u\>\| Go |") && markdown.contains(r"\[b\](c)"), "{markdown}");
}

/// Writes the kubeconfig `config` with a context for each name and URL.
fn write_contexts(cli: &Cli, servers: &[(&str, String)]) {
    let mut contexts = String::new();
    let mut clusters = String::new();
    for (name, url) in servers {
        contexts += &format!("{{name: '{name}', context: {{cluster: '{name}'}}}}, ");
        clusters += &format!("{{name: '{name}', cluster: {{server: '{url}'}}}}, ");
    }
    cli.write("config", format!("{{contexts: [{contexts}], clusters: [{clusters}]}}"));
}

#[test]
#[ignore = "slow"]
fn flags_that_cannot_work_for_a_fleet_are_refused() {
    let cli = with_west(&go("west"));
    let server = HttpServer::start(|_| HttpReply::json(401, "{}"));
    write_contexts(&cli, &[("prod-a", server.url())]);

    let live = "trial --kubeconfig config --context prod-*";
    for (command, flags, message) in [
        (MERGE, "-n shop", "--namespace cannot be used with --merge"),
        (MERGE, "--to 1.37", "--to cannot"),
        (MERGE, "--as ada", "--as cannot"),
        (MERGE, "-o reports/west.json", "would be overwritten"),
        ("check --merge reports", "--waive POD_CRASH_LOOP=known", "--waive cannot"),
        (live, "--expect east", "--merge"),
        (live, "--plan-only", "--plan-only cannot"),
        (live, "--baseline known.json", "--baseline cannot"),
        (live, "--context test-*", "no kubeconfig context matches \"test-*\""),
        ("check --kubeconfig config --context prod-*", "--wait 1m", "--wait cannot"),
    ] {
        let refused = run(&cli, &format!("{command} {flags}"));
        assert!(refused.code == Some(2) && refused.stderr.contains(message), "{}", refused.transcript());
    }
    assert!(server.requests().is_empty());
}

#[test]
#[ignore = "slow"]
fn a_pattern_selects_contexts_unless_one_has_that_name() {
    let cluster = FakeCluster::start();
    let cli = cli();
    write_contexts(&cli, &["prod-a", "prod-b", "test-*", "test-a"].map(|name| (name, cluster.url())));
    let check = |flags: &str| {
        json(run(&cli, &format!("check --kubeconfig config --only pod-health -o json {flags}")).exits(1))
    };

    let live = check("--context prod-* --context prod-a --parallel 1");
    assert_eq!(names(&live), ["prod-a", "prod-b"]);
    assert_eq!(names(&check("--context *-b")), ["prod-b"]);
    assert!(check("--context test-*")["fleet"].is_null());

    for name in ["prod-a", "prod-b"] {
        cli.write(&format!("reports/{name}.json"), check(&format!("--context {name}")).to_string());
    }
    let stored = json(run(&cli, "check --merge reports -o json").exits(1));
    for field in ["identity", "shown_as"] {
        assert_eq!(
            stored["fleet"]["problems"][0][field],
            live["fleet"]["problems"][0][field].as_str().unwrap()
        );
    }
}

#[test]
#[ignore = "slow"]
fn an_unreachable_context_keeps_a_trial_from_passing() {
    let cli = cli();
    let _cluster = up(&cli, &["--after", "10m", "--kubernetes-version", "1.36"]);
    let down = HttpServer::start(|_| HttpReply::json(401, "{}"));
    write_contexts(&cli, &[("west", down.url())]);

    let kubeconfigs = ["ship.yaml", "config"].map(|name| cli.directory().join(name).display().to_string());
    let client = crate::common::cli().with_env("KUBECONFIG", &kubeconfigs.join(":"));
    let fleet = json(run(&client, "trial --context * --controllers model -o json").exits(3));

    assert_eq!(names(&fleet)[0], "west");
    assert_eq!(fleet["decision"], "unknown");
    assert_eq!(fleet["fleet"]["clusters"][1]["decision"], "go");
    assert_eq!(fleet["fleet"]["clusters"][1]["target"], "1.37");
}

const EXITING: &str = r#"
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: default}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: app, image: web, command: [sh, -c, "exit 1"]}]}
"#;

#[test]
#[ignore = "slow"]
fn a_selected_workload_that_is_down_but_too_new_keeps_a_fleet_from_passing() {
    let cli = cli();
    cli.write("web.yaml", EXITING);
    let _cluster = up(&cli, &["-f", "web.yaml", "--after", "45s"]);

    let check = "check --kubeconfig ship.yaml --context sea* --param pod-health.start-grace=1h -o compact";
    assert!(run(&cli, check).exits(0).contains("[too new]"));

    let selected = run(&cli, &format!("{check} deployment/web -n default"));
    assert!(selected.exits(3).contains("cluster seaworthy: Too new to tell"));
}
