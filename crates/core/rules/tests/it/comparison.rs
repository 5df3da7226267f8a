//! Tests the comparison of observations from before and after a change.

use object::{Time, Value, value};
use report::ObjectRef;
use rules::comparison::Behavior::{Fails, HttpStatus, LogsIn, Unknown, Works};
use rules::comparison::{Behavior, BodyDigest, Observations, Observed, Subject};
use view::logs::{LogName, Logs};

const NOW: i64 = 10_000;

fn calls(behaviors: &[Behavior]) -> Observations {
    let observe = |it: &Behavior| Observed::new(Subject::Call("web to api".to_owned()), it.clone());
    Observations(behaviors.iter().map(observe).collect())
}

#[track_caller]
fn check(before: &[Behavior], after: &[Behavior], expected: &str) {
    let comparison = calls(before).compare(&calls(after));
    let result = match comparison.differences.first() {
        Some(difference) => difference.to_string(),
        None if comparison.gaps().is_empty() => "same".to_owned(),
        None => "gap".to_owned(),
    };
    assert_eq!(result, expected);
}

fn ago(seconds: i64) -> Time {
    Time::from_unix_seconds(NOW - seconds)
}

fn pod(status: Value) -> Value {
    value!({
        "metadata": {"namespace": "shop", "name": "web-1"},
        "spec": {"nodeName": "n1", "containers": [{"name": "app"}]},
        "status": {"containerStatuses": [status.with(&["name"], "app")]},
    })
}

fn logs(text: &str) -> Logs {
    Logs::from([(LogName::new("shop", "web-1", "app", false), Ok(text.to_owned()))])
}

/// Observes the last hour of a container.
fn running(status: Value, log: &str) -> Observations {
    let mut observations = Observations::default();
    observations.add_running(&ObjectRef::default(), &pod(status), &logs(log), ago(3600), ago(0));
    observations
}

/// Observes a container that has logged a line at these ages, in seconds.
fn logging(line: &str, ages: &[i64]) -> Observations {
    let log: String =
        ages.iter().map(|age| format!("{} {line} after {age}ms\n", ago(*age).rfc3339())).collect();
    running(value!({"state": {"running": {"startedAt": ago(3600)}}}), &log)
}

fn keeps_differing(before: &Observations, after: &Observations) -> bool {
    before.compare(after).differences.iter().any(|it| it.now.recurrence().unwrap().goes_on())
}

#[test]
fn one_replica_with_another_status_is_a_difference() {
    check(&[HttpStatus(200)], &[HttpStatus(200), HttpStatus(500)], "web to api: HTTP 500 instead of 200");
    check(&[HttpStatus(401)], &[HttpStatus(200)], "web to api: HTTP 200 instead of 401");
    check(&[HttpStatus(200)], &[Works], "web to api: no HTTP response instead of 200");

    check(&[HttpStatus(404)], &[HttpStatus(404)], "same");
    check(&[HttpStatus(500)], &[HttpStatus(200)], "same");
    check(&[HttpStatus(200), HttpStatus(307)], &[HttpStatus(307), HttpStatus(200)], "same");
}

#[test]
fn what_cannot_be_compared_is_a_gap() {
    check(&[Works], &[], "gap");
    check(&[Works], &[Works, Unknown], "gap");
    check(&[Unknown], &[HttpStatus(403)], "gap");
    check(&[LogsIn], &[Works], "gap");
    check(&[Fails], &[Fails], "gap");
    check(&[HttpStatus(500)], &[HttpStatus(500)], "gap");
}

#[test]
fn a_port_of_the_leader_must_still_work_on_one_pod() {
    check(&[Works, Fails], &[Fails, Works], "gap");
    check(&[Works, Fails], &[Fails, Fails], "web to api: ");
}

#[test]
fn only_an_error_that_was_usual_before_is_excused() {
    let error = "ERROR cannot reach the cache";
    let now = logging(error, &[7, 5, 3, 1]);

    assert!(!keeps_differing(&logging(error, &[30, 22, 9, 4]), &now));
    assert!(keeps_differing(&logging("ERROR the upload was too large", &[30, 22, 9, 4]), &now));
    assert!(keeps_differing(&logging(error, &[62, 61, 60]), &now), "it had ended with the start");
    assert!(keeps_differing(&logging(error, &[2000, 1000, 5]), &now), "it was rare");
}

#[test]
fn errors_that_have_stopped_and_other_new_lines_do_not_count() {
    let before = logging("INFO ready", &[100]);

    assert!(!keeps_differing(&before, &logging("ERROR cannot reach the cache", &[22, 21, 20])));
    assert!(!keeps_differing(&before, &logging("INFO served a page", &[3, 2, 1])));
}

#[test]
fn restarts_count_until_a_run_lasts_much_longer() {
    let restarted = |started: i64, finished: i64| {
        let end = value!({"exitCode": 137, "startedAt": ago(started), "finishedAt": ago(finished)});
        running(
            value!({"state": {"running": {"startedAt": ago(finished)}}, "lastState": {"terminated": end}}),
            "",
        )
    };
    let steady = logging("", &[]);

    assert!(keeps_differing(&steady, &restarted(100, 40)));
    assert!(!keeps_differing(&steady, &restarted(100, 90)));
    assert!(!keeps_differing(&steady, &restarted(5000, 5)), "the change itself has ended that run");
    assert!(!keeps_differing(&restarted(70, 10), &restarted(100, 40)));
}

#[test]
fn runs_are_compared_by_exit_code_and_errors_without_quoting_them() {
    let run = |code: i64, log: &str| {
        let mut observations = Observations::default();
        let pod = pod(value!({"state": {"terminated": {"exitCode": code}}}));
        observations.add_finished(&ObjectRef::default(), &pod, &logs(log));
        observations
    };
    let differences =
        |after| report::first_items(run(0, "ERROR skipped row 1").compare(&after).differences, 9);

    assert!(differences(run(0, "ERROR skipped row 7")).is_empty());
    assert_eq!(differences(run(2, "")), ["container app (pod web-1 on n1) exited with code 2"]);
    assert_eq!(
        differences(run(0, "ERROR no invoice for alice")),
        ["container app (pod web-1 on n1) has logged a new error"]
    );
    assert!(!format!("{:?}", run(0, "ERROR no invoice for alice")).contains("alice"));
}

#[test]
fn a_new_warning_that_keeps_repeating_is_a_gap() {
    let warning = "[warn] line does not match the pattern";
    let quiet = logging("INFO ready", &[100]);
    let repeating = logging(warning, &[7, 5, 3, 1]);

    assert!(quiet.compare(&repeating).differences.is_empty());
    assert_eq!(quiet.compare(&repeating).gaps().len(), 1);

    assert!(repeating.compare(&repeating).gaps().is_empty());
    assert!(quiet.compare(&logging(warning, &[5])).gaps().is_empty());
    assert!(quiet.compare(&logging(warning, &[64, 62, 60])).gaps().is_empty());
}

/// Returns the reason of the gap between responses that all have the status 200.
fn body_gap(before: &[&str], after: &[&str]) -> Option<String> {
    let observe = |body: &&str| {
        Observed::new(Subject::Port("web".to_owned()), HttpStatus(200))
            .with_body(Some(BodyDigest::of(body.as_bytes())))
    };
    let before = Observations(before.iter().map(observe).collect());
    let comparison = before.compare(&Observations(after.iter().map(observe).collect()));

    assert!(comparison.differences.is_empty());
    comparison.gaps().pop().map(|gap| gap.reason)
}

#[test]
fn one_replica_with_another_body_is_a_gap() {
    for (usual, wrong) in
        [("<p>Prices</p>", "<p>Sorry</p>"), ("42", ""), (r#"{"count":1}"#, r#"{"error":1}"#)]
    {
        assert!(body_gap(&[usual, usual], &[usual, wrong]).unwrap().contains("has changed"), "{usual}");
    }
    assert!(body_gap(&["apples", "pears"], &["plums"]).unwrap().contains("varies"));
}

#[test]
fn names_addresses_numbers_and_times_in_a_body_do_not_count() {
    let before = "agent-xkqzb at 10.0.0.1 has 7 orders, Thu Dec 31 11:59:00 PM";
    let after = "agent-b2c4d at 10.0.1.9 has 12 orders, Fri Jan 1 12:01:00 AM";

    assert_eq!(body_gap(&[before], &[after]), None);
    assert_eq!(body_gap(&["leader", "follower"], &["follower", "leader"]), None);
}
