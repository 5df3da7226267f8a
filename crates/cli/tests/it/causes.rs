//! From the workload that pages to the cause: incidents, their healthy counterparts, and selections.

use crate::common::cli;
use object::ObjectExt;
use testkit::CratePath;

static FIXTURES: CratePath = CratePath::new("tests/fixtures/causes");

/// Returns the report, without its line breaks.
#[track_caller]
fn check(name: &str, flags: &[&str], exit_code: i32) -> String {
    let path = format!("{FIXTURES}/{name}");
    let ran = cli().run([&["check", "-f", &path, "--at", "2026-06-10T12:00:00Z"], flags].concat());

    ran.exits(exit_code).split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn fix_first_names_the_cause() {
    for (name, exit_code, cause) in [
        ("caller-keeps-old-address", 0, "rollout restart"),
        ("cronjob-blocked-by-hung-run.yaml", 0, "Job bottler-9 is still running"),
        ("log-missing-variable-masked", 1, "CELLAR_URL"),
        ("log-turns-to-unlisted-error", 0, "READONLY"),
        ("mounted-certificate-expired.yaml", 0, "Secret orchard/press-tls"),
        ("node-pressure-is-the-cause.yaml", 1, "Node barn-1"),
        ("preempted-by-whom.yaml", 1, "bottler"),
        ("refusal-cut-in-the-middle.yaml", 1, "capabilities"),
        ("repeated-error-in-grace-period.yaml", 0, "no IP addresses"),
        ("webhook-serves-old-certificate.yaml", 1, "gate-tls"),
    ] {
        let report = check(name, &["--logs"], exit_code);
        let (_, first) = report.split_once("Fix first:").unwrap_or_default();

        assert!(first.contains(cause) && !first.contains("toleration"), "{name}: {report}");
    }
}

#[test]
fn healthy_counterparts_have_no_finding() {
    for name in [
        "control-certificate-valid.yaml",
        "control-log-one-old-error",
        "control-pod-just-created.yaml",
        "healthy-log-at-info-level",
        "healthy-webhook-in-other-namespace.json",
    ] {
        check(name, &["--logs", "--strict"], 0);
    }
    check("healthy-within-startup-probe.yaml", &[], 0);
}

#[test]
fn a_job_that_always_takes_long_does_not_hang() {
    let cli = cli();
    let hung = std::fs::read_to_string(format!("{FIXTURES}/cronjob-blocked-by-hung-run.yaml")).unwrap();
    cli.write(
        "slow.yaml",
        hung.replace("startTime: '2026-06-10T11:18:00Z'", "startTime: '2026-06-10T10:40:00Z'"),
    );

    cli.run(["check", "-f", "slow.yaml", "--at", "2026-06-10T12:00:00Z", "--strict"]).exits(0);
}

#[test]
fn a_selection_covers_its_servers_but_not_every_error_of_its_callers() {
    let of_caller = check("selected-caller-of-broken-server", &["deploy/press", "--logs"], 0);
    assert!(of_caller.contains("No space left"), "{of_caller}");

    let of_server = check("selected-caller-of-broken-server", &["deploy/bottler", "--logs"], 0);
    assert!(!of_server.contains("MISCONF"), "{of_server}");
    assert!(of_server.contains("1 object not verified"), "{of_server}");
}

#[test]
fn a_selection_covers_the_errors_of_a_caller_that_name_it() {
    let cli = cli();
    for file in ["orchard/pods.json", "orchard/press-6d5f-x2x/logs.txt"] {
        let text =
            std::fs::read_to_string(format!("{FIXTURES}/selected-caller-of-broken-server/{file}")).unwrap();
        cli.write(&format!("dump/{file}"), text.replace("write refused", "write to bottler:6379 refused"));
    }

    let ran = cli.run(["check", "deploy/bottler", "-f", "dump", "--at", "2026-06-10T12:00:00Z", "--logs"]);
    let report = ran.exits(0);
    assert!(report.contains("MISCONF"), "{report}");
}

#[test]
fn a_call_is_followed_into_another_namespace_or_is_not_verified() {
    let followed = check("other-namespace.yaml", &["deploy", "-n", "billing"], 0);
    assert!(followed.contains("CALL_BLOCKED") && followed.contains("(1 matching object)"), "{followed}");

    let alone = check("other-namespace.yaml", &["-n", "billing"], 0);
    assert!(alone.contains("not verified: call from billing/invoices to cache.data"), "{alone}");
}

#[test]
fn a_selector_that_is_ahead_of_the_pods_is_the_cause() {
    let cli = cli();
    let text =
        std::fs::read_to_string(format!("{FIXTURES}/selected-caller-of-broken-server/orchard/pods.json"))
            .unwrap();
    let list = object::yaml::parse_all(&text).unwrap().remove(0);

    let mut objects = Vec::new();
    for mut object in list["items"].items().iter().cloned() {
        match object.kind() {
            "Service" => object.set(&["spec", "selector", "release"], "2"),
            "Deployment" => object.set(&["spec", "template", "metadata", "labels", "release"], "2"),
            "EndpointSlice" => _ = object.remove(&["endpoints"]),
            _ => {}
        }
        objects.push(object.to_string());
    }
    cli.write("ahead.yaml", objects.join("\n---\n"));

    let ran = cli.run(["check", "-f", "ahead.yaml", "--at", "2026-06-10T12:00:00Z", "-o", "json"]);
    assert!(ran.stdout.contains("only the new template of Deployment orchard/bottler"), "{}", ran.stdout);
}

#[test]
fn a_timeout_in_admission_points_at_the_webhooks() {
    let cli = cli();
    let text = std::fs::read_to_string(format!("{FIXTURES}/webhook-serves-old-certificate.yaml")).unwrap();

    let timeout = object::value!([{"type": "ReplicaFailure", "status": "True", "reason": "FailedCreate",
        "lastTransitionTime": "2026-06-10T11:00:00Z",
        "message": "Timeout: request did not complete within requested timeout - context deadline exceeded"}]);
    let mut objects = Vec::new();
    for mut object in object::yaml::parse_all(&text).unwrap().into_iter().filter(|it| it.kind() != "Event") {
        if object.is_condition_true("ReplicaFailure") {
            object.set(&["status", "conditions"], timeout.clone());
        }
        objects.push(object.to_string());
    }
    cli.write("slow.yaml", objects.join("\n---\n"));

    let ran = cli.run(["check", "-f", "slow.yaml", "--at", "2026-06-10T12:00:00Z", "-o", "json"]);
    assert!(ran.exits(1).contains("each new pod waits for the webhooks of"), "{}", ran.stdout);
}
