//! `--slack` and `--webhook`.

use crate::support::json;
use std::sync::atomic::{AtomicUsize, Ordering};
use testkit::{Cli, CratePath, HttpReply, HttpServer};

static HARBOR: CratePath = CratePath::new("../core/rules/tests/fixtures/harbor");
const SECRET_PATH: &str = "/services/T000/B000/hunter2hunter2";

/// Returns the binary with the variable `HOOK`, and the receiver behind it, which responds with `statuses` in turn.
fn with_receiver(statuses: &'static [u16]) -> (Cli, HttpServer) {
    let count = AtomicUsize::new(0);
    let receiver = HttpServer::start(move |_| {
        HttpReply::json(statuses[count.fetch_add(1, Ordering::SeqCst).min(statuses.len() - 1)], "ok")
    });
    let url = format!("{}{SECRET_PATH}", receiver.url());
    (Cli::new(testkit::binary("seaworthy")).with_env("HOOK", &url), receiver)
}

/// Writes an input without problems, and returns the arguments that check it.
fn healthy(cli: &Cli) -> [&'static str; 3] {
    let status = "{conditions: [{type: Available, status: 'True'}]}";
    let service = "apiVersion: apiregistration.k8s.io/v1, kind: APIService, metadata: {name: v1.apps}";
    cli.write("healthy.yaml", format!("{{{service}, spec: {{group: apps, version: v1}}, status: {status}}}"));
    ["check", "-f", "healthy.yaml"]
}

#[test]
fn both_messages_start_with_the_last_line_and_follow_the_ranking() {
    let (cli, receiver) = with_receiver(&[200]);
    cli.write("hook.txt", format!("{}/hook\n", receiver.url()));
    let ran = cli.run([
        "check",
        "-f",
        HARBOR.as_str(),
        "--slack=env:HOOK",
        "--webhook=file:hook.txt",
        "--format=json",
    ]);
    let report = report::write::from_json(ran.exits(1)).expect("the output is a report");
    let ranked = report.ranked();
    let requests = receiver.requests();
    assert_eq!(requests.iter().map(|request| request.path()).collect::<Vec<_>>(), [SECRET_PATH, "/hook"]);

    let slack = json(&requests[0].body);
    let webhook = json(&requests[1].body);
    let lines: Vec<&str> = slack["text"].as_str().expect("Slack gets text").lines().collect();
    assert_eq!(lines[0], report.verdict.words);
    assert!(lines[2].starts_with("Coverage: "), "{lines:#?}");
    assert!(lines[3].starts_with(&format!("FAIL {}: ", ranked[0].shown_object())), "{lines:#?}");
    assert_eq!(lines[4].trim(), ranked[0].consequences[0]);
    assert_eq!(lines.last().copied(), Some(format!("and {} more", ranked.len() - 10).as_str()));

    let sent = webhook["changes"].as_array().expect("a webhook gets findings");
    assert!(sent.iter().map(|change| &change["identity"]).eq(ranked.iter().map(|of| of.identity.as_str())));
    assert!(
        webhook["run"].is_null() && webhook["task"] == "check" && webhook["result"] == "fail",
        "{webhook}"
    );
}

#[test]
fn notify_on_problems_sends_nothing_after_a_clean_run() {
    let (cli, receiver) = with_receiver(&[200]);
    for (when, sent) in [("problems", 0), ("always", 1)] {
        cli.run(healthy(&cli).into_iter().chain(["--slack=env:HOOK", "--notify-on", when])).exits(0);
        assert_eq!(receiver.requests().len(), sent);
    }
    cli.run(["check", "-f", HARBOR.as_str(), "--slack=env:HOOK", "--notify-on=problems"]).exits(1);
    assert_eq!(receiver.requests().len(), 2);
}

#[test]
fn a_run_that_could_not_check_is_a_problem() {
    let (cli, receiver) = with_receiver(&[200]);
    cli.write("empty/notes.txt", "");
    cli.run(["check", "-f", "empty", "--webhook=env:HOOK", "--notify-on=problems"]).exits(3);
    let message = json(&receiver.requests()[0].body);
    assert!(message["result"] == "error" && message["changes"][0]["severity"] == "error", "{message}");
}

#[test]
#[ignore = "slow"]
fn only_transient_errors_are_retried_and_the_url_is_never_printed() {
    for (statuses, requests, code) in [(&[503, 200][..], 2, 0), (&[404], 1, 3)] {
        let (cli, receiver) = with_receiver(statuses);
        let ran = cli.run(healthy(&cli).into_iter().chain(["--slack=env:HOOK"]));
        assert!(ran.exits(code).contains("No problems found") && !ran.transcript().contains("hunter2"));
        assert_eq!(
            (receiver.requests().len(), ran.stderr.contains("HTTP status 404")),
            (requests, code == 3)
        );
    }
}

#[test]
fn a_receiver_that_asks_for_a_long_pause_gets_no_second_request() {
    let receiver = HttpServer::start(|_| HttpReply::json(429, "{}").with_header("Retry-After", "600"));
    let cli = Cli::new(testkit::binary("seaworthy")).with_env("HOOK", &format!("{}/hook", receiver.url()));

    let ran = cli.run(healthy(&cli).into_iter().chain(["--webhook=env:HOOK"]));

    ran.exits(3);
    assert!(ran.stderr.contains("HTTP status 429"), "{}", ran.transcript());
    assert_eq!(receiver.requests().len(), 1);
}

#[test]
fn an_invalid_reference_stops_the_command_before_it_runs() {
    let (cli, receiver) = with_receiver(&[200]);
    let cli = cli.with_env("WORDS", "hunter2 is not a URL");
    let literal = format!("{}{SECRET_PATH}", receiver.url());
    for (reference, error) in [
        (literal.as_str(), "takes env:NAME or file:PATH"),
        ("env:UNSET", "UNSET"),
        ("env:WORDS", "must start with https://"),
    ] {
        let ran = cli.run(["check", "-f", HARBOR.as_str(), "--slack", reference]);
        assert!(ran.exits(2).is_empty() && ran.stderr.contains(error), "{}", ran.transcript());
        assert!(!ran.stderr.contains("hunter2"), "{}", ran.stderr);
    }
    assert!(receiver.requests().is_empty());
}

#[test]
#[ignore = "slow"]
fn findings_enter_the_baseline_only_after_they_were_delivered() {
    let (cli, _receiver) = with_receiver(&[404, 200]);
    let night = || {
        cli.run([
            "check",
            "-f",
            HARBOR.as_str(),
            "--slack=env:HOOK",
            "--baseline=b.json",
            "--save-baseline=b.json",
        ])
    };
    assert!(night().stderr.contains("the baseline b.json was not written"));
    night().exits(1);
    assert!(night().exits(0).contains("No new problems found"));
}
