//! `simulate` with the load in scrapes of `/metrics` or in an audit log. `fixtures/observed-load` says what was sent.

use crate::common::cli;
use crate::support::json;
use serde_json::{Value, json};
use std::io::Read;
use testkit::Cli;

const SCRAPES: [(&str, &str); 4] = [
    ("before", include_str!("../fixtures/observed-load/1.34-before.txt")),
    ("after", include_str!("../fixtures/observed-load/1.34-after.txt")),
    ("old-before", include_str!("../fixtures/observed-load/1.33-before.txt")),
    ("old-after", include_str!("../fixtures/observed-load/1.33-after.txt")),
];
const AUDIT_LOG: &[u8] = include_bytes!("../fixtures/observed-load/1.34-audit.log.gz");
/// The built-in resources with a simulated object, in the keys of a YAML map.
const TEMPLATES: &str = include_str!("../../../calibrate/src/observed/objects.yaml");

/// Simulates a few seconds of the files' load, which is enough to see how it was read.
const BRIEF: &str = "\
apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata: {name: brief}
topology: {observed: {files: [FILES]}}
deadlines: {liveness: 8s, runLength: 8s}
properties: [{rule: meets-latency-slos}]
";

fn with_recordings() -> Cli {
    let cli = cli();
    for (name, text) in SCRAPES {
        cli.write(name, text);
    }
    cli.write("audit.gz", AUDIT_LOG);
    cli
}

fn simulate(cli: &Cli, scenario: &str) -> Value {
    json(cli.run(["simulate", scenario, "--seeds", "1", "--format", "json"]).exits(0))
}

fn read(cli: &Cli, files: &str) -> Value {
    cli.write("brief.yaml", BRIEF.replace("FILES", files));
    simulate(cli, "brief.yaml")
}

/// Returns an audit event of a request at some second.
fn event(second: usize, stage: &str, verb: &str, resource: &str) -> Value {
    let time = format!("2026-01-01T00:{:02}:{:02}.000000Z", second / 60, second % 60);
    let (resource, group) = resource.split_once('.').unwrap_or((resource, ""));
    json!({
        "auditID": format!("{second}-{verb}-{resource}"), "stage": stage, "verb": verb, "user": {"username": "a"},
        "objectRef": {"resource": resource, "apiGroup": group}, "requestReceivedTimestamp": time, "stageTimestamp": time,
    })
}

fn lines(events: impl IntoIterator<Item = Value>) -> String {
    events.into_iter().map(|event| event.to_string() + "\n").collect()
}

#[test]
#[ignore = "slow"]
fn the_simulation_sends_the_recorded_requests() {
    let cli = with_recordings();

    for files in ["before,after", "old-after,old-before", "audit.gz,after"] {
        let result = simulate(&cli, &format!("observed:{files}"));
        let latency = result["runs"][0]["latency"].as_array().unwrap();
        for (verb, resource, sent) in [
            ("get", "pods", 10.0),
            ("patch", "pods", 5.0),
            ("list", "pods", 1.0),
            ("create", "configmaps", 2.0),
            ("delete", "configmaps", 2.0),
            ("patch", "widgets.example.com", 1.0),
        ] {
            let row = latency.iter().find(|row| row["verb"] == verb && row["resource"] == resource).unwrap();
            let rate = row["requests"].as_f64().unwrap() / 58.0;
            assert!((0.85..1.05).contains(&(rate / sent)), "{files}: {row}");
        }

        // Each event reaches the five watches of all pods and one of a node's. Scrapes also show the server's own.
        let requests = result["runs"][0]["load"]["requests"].as_array().unwrap();
        let watches = requests.iter().find(|row| row["client"] == "watch-pods").unwrap();
        assert_eq!(watches["requests"], if files.starts_with("audit") { 6 } else { 7 }, "{files}");

        let description = result["observedLoad"]["description"].to_string();
        assert!(
            description.contains("Lists: 200 pods") && description.contains("200 pods of 6."),
            "{description}"
        );
        let gaps = result["coverage"]["gaps"].as_array().unwrap();
        let reviews =
            gaps.iter().find(|gap| gap["subject"] == "create tokenreviews.authentication.k8s.io").unwrap();
        assert!(reviews["reason"].as_str().unwrap().starts_with("4.1"), "{reviews}");
    }
}

#[test]
fn scrapes_are_paired_by_process_in_any_order_and_encoding() {
    let cli = with_recordings();
    let utf16 = format!("\u{feff}{}", SCRAPES[1].1.replace('\n', "\r\n"));
    cli.write("utf16", utf16.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>());
    cli.write(
        "other",
        SCRAPES[1].1.replace("process_start_time_seconds 1.7", "process_start_time_seconds 1.8"),
    );

    let expected = &read(&cli, "before, after")["observedLoad"];
    assert!((23.5..24.5).contains(&expected["requestsPerSecond"].as_f64().unwrap()), "{expected}");
    assert_eq!(&read(&cli, "utf16, other, before")["observedLoad"], expected);
}

#[test]
fn each_request_of_an_audit_log_counts_once_in_every_layout() {
    let cli = cli();
    let stage = |stage: &'static str| (0..=20).map(move |second| event(second, stage, "get", "pods"));
    let both = || stage("ResponseComplete").chain(stage("RequestReceived"));
    let list = json!({"kind": "EventList", "items": both().collect::<Vec<_>>()});

    for text in [
        lines(both()),
        lines(stage("RequestReceived")),
        lines(both()).replace("{\"auditID", "2026-01-01 {\"auditID") + "{\"auditID\": \"cut",
        list.to_string(),
        format!("{list:#}"),
        format!("{:#}", list["items"]),
    ] {
        cli.write("log", &text);
        assert_eq!(read(&cli, "log, log")["observedLoad"]["requestsPerSecond"], 21.0 / 20.0, "{text}");
    }
}

#[test]
fn a_truncated_log_is_used_and_named_in_the_coverage() {
    let cli = cli();
    cli.write("cut.gz", &AUDIT_LOG[..AUDIT_LOG.len() / 2]);

    let coverage = read(&cli, "cut.gz")["coverage"].to_string();
    assert!(coverage.contains("is cut off after line") && coverage.contains("add a scrape"), "{coverage}");
}

#[test]
fn an_audit_log_reveals_only_short_client_names() {
    let cli = cli();
    let mut log = String::new();
    flate2::read::GzDecoder::new(AUDIT_LOG).read_to_string(&mut log).unwrap();
    let log = log
        .replace("system:serviceaccount:monitoring:agent", "system:bootstrap:hidden")
        .replace("alice@example.com", "https://hidden.example#alice@hidden.example")
        .replace("developers", "hidden")
        .replace("load/1", "hidden")
        .replace("/metrics", "/metrics?token=hidden");
    cli.write("log", log + "{\"auditID\": \"hidden\", \"user\": \"hidden\"}\n");

    let output = read(&cli, "log").to_string();
    assert!(output.contains("alice-patch-widgets") && !output.contains("hidden"), "{output}");
}

#[test]
#[ignore = "slow"]
fn every_template_can_be_created_patched_and_deleted() {
    let cli = cli();
    let keys = TEMPLATES.lines().filter(|line| !line.starts_with(['#', ' ']));
    let resources: Vec<&str> =
        keys.filter_map(|line| line.split(':').next()).chain(["routes.gateway.networking.k8s.io"]).collect();
    let requests =
        resources.iter().flat_map(|resource| ["create", "patch", "delete"].map(|verb| (verb, *resource)));
    let events = requests.flat_map(|(verb, resource)| {
        (0..6).map(move |second| event(second, "ResponseComplete", verb, resource))
    });
    cli.write("log", lines(events));

    let result = read(&cli, "log");
    let writes = result["runs"][0]["writes"].as_array().unwrap();
    let writers = |resource: &str| writes.iter().filter(|row| row["resource"] == resource).count();
    let failed: Vec<&&str> = resources.iter().filter(|resource| writers(resource) < 3).collect();
    assert!(failed.is_empty(), "{failed:?}");
}

#[test]
fn recordings_that_give_no_rates_are_explained() {
    let cli = with_recordings();
    let after = SCRAPES[1].1;
    cli.write("restarted", after.replace("process_start_time_seconds 1.7", "process_start_time_seconds 1.8"));
    cli.write("reset", after.replace("apiserver_request_total{code=\"201\"", "other{code=\"201\""));
    cli.write("short", &after[..after.find("go_sched").unwrap()]);
    cli.write("cut", &after[..after.find("apiserver_request_total").unwrap() + 40]);
    cli.write("twice", after.repeat(2));
    cli.write("uncounted", after.replace("_objects{", "_other{"));
    cli.write("empty", "");
    cli.write("damaged", "{\"auditID\": 1}\n".repeat(9));

    for (files, expected) in [
        ("before", "rates need two scrapes"),
        ("before,before", "too short"),
        ("before,restarted", "restarted between them"),
        ("before,reset", "counters were reset"),
        ("before,short", "short lacks the metric process_start_time_seconds"),
        ("before,cut", "the sample is truncated"),
        ("before,twice", "occurs twice"),
        ("before,uncounted", "lacks the metric apiserver_resource_objects"),
        ("before,empty", "empty is neither an audit log"),
        ("before,absent", "cannot read absent"),
        ("damaged", "9 of 9 lines are not audit events"),
    ] {
        let output = cli.run(["simulate", &format!("observed:{files}")]);
        output.exits(2);
        assert!(output.stderr.contains(expected), "{files}: {}", output.stderr);
    }
}

#[test]
#[ignore = "slow"]
fn an_overload_has_remedies_and_replays_only_with_its_recording() {
    let cli = with_recordings();
    // With a hundred times the pods, one core cannot serve the lists.
    let larger =
        SCRAPES[1].1.replace("\"pods\"} 200\n", "\"pods\"} 20000\n").replace("} 1.0088e+06", "} 1.0088e+08");
    cli.write("large", larger.replace("\"pods\"} 6001", "\"pods\"} 600001"));
    let command = ["simulate", "observed:before,large", "--seeds", "1", "--param", "cores=1"];

    let output = cli.run(command);
    let text = output.exits(1);
    assert!(
        text.contains("FAIL meets-latency-slos")
            && text.contains("How to fix\n  let list-pods list pods less often"),
        "{text}"
    );

    let key = text.split('\'').find(|part| part.starts_with("observed-load~")).unwrap();
    assert!(text.contains("--file 'observed:before,large'"), "{text}");
    cli.run(["replay", key, "--file", "observed:before,large"]).exits(1);
    cli.run(["replay", key, "--file", "observed:before,after"]).exits(2);

    cli.run(command.into_iter().chain(["--find-limit", "scale", "-o", "limit.html"])).exits(1);
    let page = cli.read("limit.html");
    assert!(
        page.contains("This load must drop to 0.4") && page.contains("Latency of the slowest write"),
        "{page}"
    );
}

#[test]
fn a_load_cannot_grow_beyond_the_cpu_time_that_the_real_server_used() {
    let cli = with_recordings();
    let scenario = BRIEF.replace("[FILES]", "[before, after], scale: SCALE").replace(
        "properties: [{rule: meets-latency-slos}]",
        "figures: [{name: cpu, load: cpu}]\nproperties: [{rule: figure-at-most, parameters: {figure: cpu, max: 95}}]",
    );

    // The server used 0.21 of its 2 cores, which is three times as much as its model needs.
    for (scale, code) in [("5", 0), ("10", 1)] {
        cli.write("grown.yaml", scenario.replace("SCALE", scale));
        cli.run(["simulate", "grown.yaml", "--seeds", "1"]).exits(code);
    }
}

#[test]
fn a_recording_in_which_the_real_server_failed_does_not_pass() {
    let cli = cli();

    // A PDB rejects an eviction with 429 too.
    for (code, subresource, exit_code) in [(200, "", 0), (429, "eviction", 0), (429, "", 1), (504, "", 1)] {
        let mut last = event(20, "ResponseComplete", "create", "pods");
        last["objectRef"]["subresource"] = subresource.into();
        last["responseStatus"] = json!({"code": code});
        let gets = (0..20).map(|second| event(second, "ResponseComplete", "get", "pods"));
        cli.write("log", lines(gets.chain([last])));

        let output = cli.run(["simulate", "observed:log", "--seeds", "1"]);
        assert_eq!(output.exits(exit_code).contains("FAIL real-server-kept-up"), exit_code == 1);
    }
}

#[test]
fn an_event_long_after_the_others_does_not_lower_the_rate() {
    let cli = cli();
    cli.write(
        "log",
        lines((0..10).chain([3599]).map(|second| event(second, "ResponseComplete", "get", "pods"))),
    );

    assert_eq!(read(&cli, "log")["observedLoad"]["requestsPerSecond"], 11.0 / 9.0);
}
