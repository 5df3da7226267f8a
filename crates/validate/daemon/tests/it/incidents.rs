//! One problem is one incident. The timelines follow what `check` reported on a real cluster, in seconds.

use crate::world::{World, quiet, wait};
use object::{Value, json};
use report::{
    Chapter, CheckResult, Code, Draft, Finding, Impact, ObjectRef, Outcome, Problem, ProblemKind, Report,
    Source, Standing,
};
use simtest::Sim;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;

const RECEIVERS: &str = "notifications: [{name: all, webhook: 'http://all.test'},
    {name: pager, webhook: 'http://pager.test', severities: [fail, error], per: finding}]";
const FIRST_POD: &str = "cart-5d8f7c9b4-x2x7k";
const SECOND_POD: &str = "cart-5d8f7c9b4-q9z4m";
const ONCE: [&str; 2] = ["new firing", "gone resolved"];

fn on_pod(code: Code, outcome: Outcome, pod: &str) -> Finding {
    Finding::new(code, outcome, ObjectRef::new("v1", "Pod", "shop", pod), "it is broken")
        .about(["Deployment shop cart"])
        .owned_by(ObjectRef::new("apps/v1", "Deployment", "shop", "cart"))
}

fn crash_loop() -> Finding {
    on_pod(rules::codes::POD_CRASH_LOOP, Outcome::Fail, FIRST_POD)
}

fn restarts() -> Finding {
    on_pod(rules::codes::POD_RESTARTS, Outcome::Warn, FIRST_POD)
}

fn failure(code: Code, kind: &str, name: &str) -> Finding {
    Finding::new(code, Outcome::Fail, ObjectRef::new("v1", kind, "shop", name), "it is broken")
}

fn caused_by(cause: &Finding, mut symptom: Finding) -> Finding {
    symptom.caused_by = Some(cause.identity.clone());
    symptom
}

fn report_of(checks: impl IntoIterator<Item = CheckResult>) -> Report {
    let mut draft = Draft::new("check", Source::default());
    draft.chapters.push(Chapter::of_checks("test", "", checks));
    draft.conclude()
}

fn found(findings: impl IntoIterator<Item = Finding>) -> Report {
    report_of([CheckResult::new("pod-health", "compute", "").with_findings(findings)])
}

fn in_grace_period() -> Report {
    let mut check = CheckResult::new("pod-health", "compute", "");
    let pod = ObjectRef::new("v1", "Pod", "shop", SECOND_POD);
    check.notes.push(report::Note::unsettled(pod, "any wording".to_owned()));
    report_of([check])
}

fn unreachable() -> Report {
    let mut draft = Draft::new("check", Source::default());
    let message = "cannot reach the API server https://api.test (context c): connection refused";
    draft.problems.push(Problem::new(ProblemKind::CouldNotLook, message));
    draft.conclude()
}

/// Returns tasks that run at one interval, each with its name as the command. Updates are on, and must add no noise.
fn every(interval: &str, names: &[&str]) -> String {
    let task = |name: &&str| format!("{{name: {name}, run: [{name}], schedule: '@every {interval}'}}");
    format!("updates: true, tasks: [{}]", names.iter().map(task).collect::<Vec<_>>().join(", "))
}

/// The items of `changes` that one receiver got, each with the seconds since the start.
struct Received(Vec<(u64, Value)>);

impl Received {
    fn changes(&self) -> Vec<String> {
        self.0.iter().map(|(_, item)| format!("{} {}", item["change"].str(), item["status"].str())).collect()
    }

    /// Asserts that one alert was opened, and was resolved no earlier than this.
    #[track_caller]
    fn assert_once(&self, resolved_seconds_min: u64) {
        assert_eq!(self.changes(), ONCE, "{:?}", self.0);
        assert_eq!(["alert", "identity"].map(|field| self.0[0].1[field] == self.0[1].1[field]), [true; 2]);
        assert!(self.0[1].0 >= resolved_seconds_min, "resolved after {} s", self.0[1].0);
    }
}

/// Serves for a time, and returns what the receivers `all` and `pager` got. `script` returns the report of a command
/// at a time since the start.
async fn replay(
    world: &World,
    fields: &str,
    seconds: u64,
    script: impl Fn(&str, u64) -> Report + 'static,
) -> [Received; 2] {
    let began = Instant::now();
    let began_time = host::clock::now();
    world.script.replace(Some(Box::new(move |command| script(command, began.elapsed().as_secs()))));
    world.serve(&format!("{RECEIVERS}, {fields}")).await;
    wait(seconds).await;

    let sent = world.sent.take();
    ["all", "pager"].map(|name| {
        let mut items = Vec::new();
        for request in sent.iter().filter(|request| request.url.contains(name)) {
            let message = json::parse(&request.body).unwrap();
            let seconds = message["time"].as_time().unwrap().since(began_time).as_secs();
            items.extend(message["changes"].items().iter().map(|item| (seconds, item.clone())));
        }
        Received(items)
    })
}

fn check(test: impl AsyncFn(World) + Sync) {
    quiet().run(|sim: Sim| test(World::new(sim)));
}

/// Runs a test at a short interval and at the default one, which it gets with its length in seconds.
fn check_intervals(test: impl AsyncFn(World, &str, u64) + Sync) {
    for (interval, seconds) in [("20s", 20), ("5m", 300)] {
        check(async |world| test(world, interval, seconds).await);
    }
}

#[test]
fn a_crash_loop_is_one_incident_across_codes_and_a_replaced_pod() {
    check_intervals(async |world, interval, _| {
        let script = |_: &str, seconds| match seconds {
            // The container runs for a while between its crashes.
            0..70 | 170..195 | 250..275 => found([restarts()]),
            70..540 => found([crash_loop()]),
            540..620 => found([]),
            620..700 => found([on_pod(rules::codes::POD_RESTARTS, Outcome::Warn, SECOND_POD)]),
            700..1_000 => found([on_pod(rules::codes::POD_CRASH_LOOP, Outcome::Fail, SECOND_POD)]),
            _ => found([]),
        };

        for received in replay(&world, &every(interval, &["check"]), 2_200, script).await {
            received.assert_once(1_600);
        }
    });
}

/// The route fails at once, and the missing image is reported after its grace period.
fn missing_image(_command: &str, seconds: u64) -> Report {
    let pod = ObjectRef::new("v1", "Pod", "shop", FIRST_POD);
    let mut service = failure(rules::codes::SERVICE_UNAVAILABLE, "Service", "front").affecting([pod]);
    service.outcome = Outcome::Warn;
    let route = failure(rules::codes::ROUTE_NO_ENDPOINTS, "Ingress", "shop");
    let image = on_pod(rules::codes::POD_IMAGE_PULL, Outcome::Fail, FIRST_POD);

    match seconds {
        0..120 => found([caused_by(&service, route), service]),
        120..500 | 800..1_000 => found([caused_by(&image, route), image]),
        500..800 => found([failure(rules::codes::WORKLOAD_UNAVAILABLE, "Deployment", "cart"), route]),
        _ => found([]),
    }
}

#[test]
fn a_missing_image_is_one_incident_with_its_service_and_route_while_the_pod_is_replaced() {
    check_intervals(async |world, interval, _| {
        let fields = every(interval, &["check"]).replace("updates: true,", "");

        for received in replay(&world, &fields, 2_200, missing_image).await {
            received.assert_once(1_600);
        }
    });
}

#[test]
fn a_cause_that_is_found_after_its_symptom_is_one_update() {
    check(async |world| {
        let [all, _] = replay(&world, &every("1m", &["check"]), 2_200, missing_image).await;

        assert_eq!(all.changes(), ["new firing", "updated firing", "gone resolved"]);
        assert_eq!(all.0[1].1["code"], "POD_IMAGE_PULL");
    });
}

#[test]
fn a_server_that_fails_every_third_request_is_one_incident() {
    check_intervals(async |world, interval, step| {
        let script = move |_: &str, seconds: u64| {
            let run = seconds / step;
            found(
                (run < 22 && run.is_multiple_of(3))
                    .then(|| failure(probe::codes::SERVER_ANSWER, "Service", "api")),
            )
        };

        for received in replay(&world, &every(interval, &["probe"]), 22 * step + 1_000, script).await {
            received.assert_once(22 * step + 600);
        }
    });
}

#[test]
fn check_and_a_workflow_that_runs_check_share_an_incident() {
    check(async |world| {
        let script = |command: &str, seconds| {
            let image =
                (seconds < 300).then(|| on_pod(rules::codes::POD_IMAGE_PULL, Outcome::Fail, FIRST_POD));
            if command == "check" {
                return found(image);
            }

            let workflow = ObjectRef::new("", "TestWorkflow", "", "pod-health");
            let step = Finding::new(report::codes::STEP_FAILED, Outcome::Fail, workflow, "it failed");
            let findings = image.map(|image| [step, image.about(["pod-health", "step", "cart"])]);
            report_of(
                [CheckResult::new("step", "workflow", "").with_findings(findings.into_iter().flatten())],
            )
        };

        for received in replay(&world, &every("1m", &["catalog", "check"]), 1_100, script).await {
            received.assert_once(900);
            assert_eq!(received.0[0].1["subject"], "Deployment shop/cart");
        }
    });
}

#[test]
fn a_workflow_whose_pod_is_deleted_is_one_incident() {
    check(async |world| {
        let script = |command: &str, seconds| {
            if command == "check" {
                return found(
                    (50..70)
                        .contains(&seconds)
                        .then(|| failure(rules::codes::JOB_FAILED, "Job", "test-1-c849ad9b")),
                );
            }

            let error =
                (seconds < 70).then(|| "the command was terminated because its pod was deleted".to_owned());
            report_of(
                ["test", "clean up"]
                    .map(|step| CheckResult::new(step, "workflow", "").with_errors(error.clone())),
            )
        };

        for received in replay(&world, &every("1m", &["check", "workflow"]), 900, script).await {
            received.assert_once(600);
        }
    });
}

#[test]
fn a_grace_period_and_an_unreachable_api_server_do_not_count_as_healthy() {
    check(async |world| {
        let script = |_: &str, seconds| match seconds {
            0..60 => found([crash_loop()]),
            60..300 => in_grace_period(),
            360..600 => unreachable(),
            _ => found([]),
        };
        let fields = format!("keepFiringFor: 2m, {}", every("1m", &["check", "second"]));
        let [all, _] = replay(&world, &fields, 900, script).await;

        let codes: Vec<&str> = all.0.iter().map(|(_, item)| item["code"].str()).collect();
        assert_eq!(codes.iter().filter(|code| **code == "COULD_NOT_LOOK").count(), 2, "once for both tasks");
        Received(all.0.into_iter().filter(|(_, item)| item["code"] == "POD_CRASH_LOOP").collect())
            .assert_once(720);
    });
}

#[test]
fn a_warning_that_becomes_a_failure_reaches_a_receiver_of_failures() {
    check(async |world| {
        let script =
            |_: &str, seconds| found([if (400..500).contains(&seconds) { crash_loop() } else { restarts() }]);
        let [all, pager] = replay(&world, &every("1m", &["check"]), 1_300, script).await;

        assert_eq!(all.changes(), ["new firing", "worse firing", "better firing"]);
        assert_eq!(pager.changes(), ["worse firing", "better resolved"]);
    });
}

#[test]
fn a_lasting_risk_does_not_hide_an_outage_of_the_same_workload() {
    check(async |world| {
        let script = |_: &str, seconds| {
            let mut risk =
                Finding::unregistered("NO_TEAM", Outcome::Fail, crash_loop().owner.unwrap(), "no team");
            risk.impact = Some(Impact::AtRisk);
            found([risk].into_iter().chain((seconds > 100).then(crash_loop)))
        };
        let [_, pager] = replay(&world, &every("1m", &["check"]), 200, script).await;

        assert_eq!(pager.changes(), ["new firing", "worse firing"]);
        assert_eq!(pager.0[1].1["code"], "POD_CRASH_LOOP");
    });
}

#[test]
fn for_hides_a_short_failure_and_a_waiver_ends_an_incident_at_once() {
    check(async |world| {
        let script = |_: &str, seconds| {
            let mut finding = crash_loop();
            if seconds >= 600 {
                finding.set_standing(Standing::Waived, "known");
            }
            found((!(120..180).contains(&seconds)).then_some(finding))
        };
        let fields = "for: 1h, tasks: [{name: t, run: [check], schedule: '@every 1m', for: 150s}]";
        let [all, _] = replay(&world, fields, 700, script).await;

        assert_eq!(all.changes(), ["new firing", "accepted resolved"]);
        assert_eq!([all.0[0].0 / 60, all.0[1].0 / 60], [6, 10]);
    });
}

#[test]
fn symptoms_are_named_in_their_causes_incident_until_they_outlast_it() {
    check(async |world| {
        let script = |_: &str, seconds| {
            let mut node = failure(rules::codes::NODE_NOT_READY, "Node", "a");
            node.consequences.push("Deployment shop/orders calls it".to_owned());
            if seconds < 100 { found([caused_by(&node, crash_loop()), node]) } else { found([crash_loop()]) }
        };
        let [all, _] = replay(&world, &every("1m", &["check"]), 1_400, script).await;

        assert_eq!(all.changes(), ["new firing", "new firing", "gone resolved"]);
        let consequences: Vec<&str> = all.0[0].1["consequences"].items().iter().map(Value::str).collect();
        assert_eq!(consequences, ["Deployment shop/orders calls it", "Also affected: Deployment shop/cart"]);
        assert_eq!(all.0[2].1["code"], "NODE_NOT_READY");
    });
}

#[test]
fn a_daily_task_does_not_delay_the_resolution() {
    check(async |world| {
        let fields = "tasks: [{name: daily, run: [check], schedule: '@every 24h'}, {name: t, run: [check], schedule: '@every 1m'}]";
        let [all, _] =
            replay(&world, fields, 800, |_, seconds| found((seconds < 100).then(crash_loop))).await;

        all.assert_once(700);
    });
}

#[test]
fn an_incident_survives_a_crash_at_every_write() {
    check(async |world| {
        let script = |_: &str, seconds| found((seconds < 200).then(crash_loop));
        let crashes = async {
            wait(6).await;
            world.kills_at_writes.set(true);
            wait(600).await;
            world.kills_at_writes.set(false);
            world.program().crash(Duration::from_secs(2));
        };
        let fields = every("2m", &["check"]);
        let ([all, _], ()) = futures::join!(replay(&world, &fields, 1_100, script), crashes);

        all.assert_once(800);
        assert!(world.kills.get() > 10 && world.metric("incidents").is_empty());
    });
}

#[test]
fn the_alerts_of_an_earlier_version_are_resolved_under_their_ids() {
    check(async |world| {
        let findings = || [crash_loop(), on_pod(rules::codes::POD_OOM_KILLED, Outcome::Fail, FIRST_POD)];
        world.sql(include_str!("../../src/schema.sql"));
        world.sql(
            "CREATE TABLE alerts (finding, receiver, alert, PRIMARY KEY (finding, receiver)) WITHOUT ROWID",
        );
        for (id, Finding { identity, code, .. }) in findings().iter().enumerate() {
            world.sql(&format!(
                "INSERT INTO findings VALUES ({id}, 'check', '', '{identity}', 'pod-health', '{code}', 'fail', 'counted',
                   '', 'shop', 'Deployment shop/cart', '', '', '', '', 1, 1, 0, 0, NULL, 0);
                 INSERT INTO alerts VALUES ({id}, 'pager', 'old-{id}')"
            ));
        }

        let script = move |_: &str, seconds| found(findings().into_iter().filter(|_| seconds < 100));
        let [all, pager] = replay(&world, &every("1m", &["check"]), 900, script).await;

        assert_eq!([all.changes(), pager.changes()], [["gone resolved"; 2]; 2]);
        let alerts: BTreeSet<&str> = pager.0.iter().map(|(_, item)| item["alert"].str()).collect();
        assert_eq!(alerts, BTreeSet::from(["old-0", "old-1"]));
    });
}

#[test]
fn a_finding_that_is_too_new_opens_no_incident_but_keeps_one_open() {
    check(async |world| {
        let script = |_: &str, seconds| {
            let mut early = on_pod(rules::codes::POD_CRASH_LOOP, Outcome::Warn, FIRST_POD);
            early.too_new = true;

            match seconds {
                0..300 | 420..720 => found([early]),
                300..420 => found([crash_loop()]),
                _ => found([]),
            }
        };
        let fields = format!("keepFiringFor: 2m, {}", every("1m", &["check"]));

        for received in replay(&world, &fields, 1_020, script).await {
            received.assert_once(720);
            assert!(received.0[0].0 >= 300, "{:?}", received.0);
        }
    });
}

#[test]
fn a_new_cause_sends_one_update_if_the_file_asks_for_it() {
    for sends_updates in [true, false] {
        check(async |world| {
            let script = |_: &str, seconds| {
                let quota = failure(rules::codes::WORKLOAD_OVER_QUOTA, "Deployment", "cart");
                let stuck = failure(rules::codes::WORKLOAD_ROLLOUT_STUCK, "Deployment", "cart");
                let logs = on_pod(rules::codes::POD_LOGS_ERRORS, Outcome::Warn, FIRST_POD);

                match seconds {
                    0..100 => found([on_pod(rules::codes::POD_OOM_KILLED, Outcome::Fail, FIRST_POD)]),
                    100..200 | 300..400 => found([crash_loop(), logs]),
                    200..300 => found([crash_loop(), quota, logs]),
                    400..600 => found([crash_loop(), quota, stuck, logs]),
                    _ => found([]),
                }
            };
            let fields = every("1m", &["check", "probe"]);
            let fields = if sends_updates { fields } else { fields.replace("updates: true,", "") };

            for mut received in replay(&world, &fields, 1_400, script).await {
                if sends_updates {
                    assert_eq!(received.changes(), ["new firing", "updated firing", "gone resolved"]);
                    let (_, update) = received.0.remove(1);
                    assert_eq!(update["code"], "WORKLOAD_OVER_QUOTA");
                    assert_eq!(update["alert"], received.0[0].1["alert"]);
                }
                received.assert_once(1_200);
            }
        });
    }
}

#[test]
fn the_rejected_login_of_another_caller_is_a_new_cause() {
    check(async |world| {
        let script = |_: &str, seconds| {
            let rejected = |callers: &[&str]| {
                let callers =
                    callers.iter().map(|name| ObjectRef::new("apps/v1", "Deployment", "shop", name));
                found([failure(probe::codes::SERVER_LOGIN, "Service", "db").affecting(callers)])
            };

            match seconds {
                0..300 | 500..600 => rejected(&["cart"]),
                300..500 => rejected(&["cart", "orders"]),
                _ => found([]),
            }
        };

        let [all, _] = replay(&world, &every("1m", &["check"]), 1_400, script).await;
        assert_eq!(all.changes(), ["new firing", "updated firing", "gone resolved"]);
    });
}

#[test]
fn two_tasks_that_warn_of_one_object_send_one_message() {
    check(async |world| {
        let script = |command: &str, _| {
            let code = if command == "drift" { "OBJECT_CHANGED" } else { "CONFIG_EDITED" };
            let object = ObjectRef::new("v1", "ConfigMap", "shop", "search");
            found([Finding::unregistered(code, Outcome::Warn, object, "it was edited")])
        };
        let [all, _] = replay(&world, &every("1m", &["check", "drift"]), 600, script).await;

        assert_eq!(all.changes(), ["new firing"]);
    });
}

#[test]
fn a_decision_is_notified_only_when_it_changes() {
    check(async |world| {
        let script = |_: &str, seconds: u64| {
            let node = failure(rules::codes::NODE_NOT_READY, "Node", "a");
            let (mut report, decision) = match seconds / 1_200 {
                1 => (found([restarts()]), report::Decision::Unknown),
                2 => (found([crash_loop(), node]), report::Decision::NoGo),
                3 => return unreachable(),
                4 => (found([node]), report::Decision::NoGo),
                _ => (found([restarts()]), report::Decision::Go),
            };
            report.decision = Some(decision);
            report
        };
        let fields = "tasks: [{name: trial, run: [trial], schedule: '@every 20m', notify: decision}]";
        let [all, _] = replay(&world, fields, 6_100, script).await;

        let described = |(seconds, item): &(u64, Value)| {
            format!("{} {} {}", (seconds + 60) / 1_200, item["change"].str(), item["code"].str())
        };
        assert_eq!(
            all.0.iter().map(described).collect::<Vec<_>>(),
            [
                "1 new DECISION_NOT_GO",
                "2 worse DECISION_NOT_GO",
                "3 new COULD_NOT_LOOK",
                "4 gone COULD_NOT_LOOK",
                "5 gone DECISION_NOT_GO"
            ]
        );
        assert!(world.metric("findings").is_empty() && !world.metric("exit_code").is_empty());
    });
}

#[test]
fn a_task_has_messages_and_metrics_only_while_it_notifies() {
    check(async |world| {
        let fields = "tasks: [{name: t, run: [drift], schedule: '@every 1m', notify: never}]";
        let [all, _] = replay(&world, fields, 100, |_, _| found([crash_loop()])).await;
        assert!(all.0.is_empty());
        assert!(
            !world.metric("").iter().any(|series| series.contains("task=") || series.starts_with("incident"))
        );

        for (notify, change, series) in [("incidents", "new", 1), ("never", "accepted", 0)] {
            world.file.replace(format!("{RECEIVERS}, {}", fields.replace("never", notify)));
            world.program().crash(Duration::from_secs(2));
            wait(200).await;

            let sent = world.sent.take();
            assert_eq!(sent.len(), 2, "one for each receiver");
            assert_eq!(json::parse(&sent[0].body).unwrap()["changes"][0]["change"], change);
            assert_eq!(["findings", "incident_firing"].map(|name| world.metric(name).len()), [series; 2]);
        }
    });
}

#[test]
fn one_server_behind_two_services_is_one_series_until_it_is_resolved() {
    check(async |world| {
        let script = |_: &str, seconds| {
            let [server, headless] = ["db", "db-headless"].map(|name| {
                let service = ObjectRef::new("v1", "Service", "data", name);
                Finding::new(probe::codes::SERVER_CONNECTIONS, Outcome::Fail, service, "it is full")
            });
            let findings = [caused_by(&server, headless), caused_by(&server, crash_loop()), server];
            found(findings.into_iter().filter(|_| seconds < 100))
        };
        let [all, _] =
            replay(&world, &format!("cluster: eu, {}", every("1m", &["check"])), 300, script).await;

        assert_eq!(all.changes(), ["new firing"]);
        assert_eq!(
            world.metric("incident_firing"),
            [
                "{incident=1,namespace=data,object=Service data/db,code=SERVER_CONNECTIONS,severity=fail,urgent=true,cluster=eu} 1"
            ]
        );

        wait(600).await;
        assert!(world.metric("incident_firing").is_empty());
    });
}

#[test]
fn the_limit_on_series_keeps_a_failure_that_follows_many_warnings() {
    check(async |world| {
        let script = |command: &str, _| {
            let warning = |number| {
                let pod = ObjectRef::new("v1", "Pod", "shop", &format!("p{number}"));
                Finding::new(rules::codes::POD_RESTARTS, Outcome::Warn, pod, "it restarted")
            };
            if command == "check" { found((0..1_001).map(warning)) } else { found([crash_loop()]) }
        };
        replay(&world, &format!("parallel: 1, {}", every("1h", &["check", "probe"])), 5, script).await;

        let series = world.metric("incident_firing");
        assert_eq!((series.len(), world.metric("omitted_incidents")), (1_000, vec!["2".to_owned()]));
        assert!(series[0].contains("POD_CRASH_LOOP"), "{}", series[0]);
    });
}

#[test]
fn an_incident_from_before_updates_gets_its_namespace_and_only_news() {
    check(async |world| {
        let script = |_: &str, seconds| {
            let quota = failure(rules::codes::WORKLOAD_OVER_QUOTA, "Deployment", "cart");
            found([crash_loop()].into_iter().chain((seconds > 300).then_some(quota)))
        };
        let downgrade = async {
            wait(90).await;
            world.program().crash(Duration::from_secs(10));
            wait(2).await;
            world.sql(
                "DROP TABLE known_problems; DROP VIEW alerting_checks; DROP VIEW alerting_findings;
                 ALTER TABLE runs DROP COLUMN is_for_rollouts; ALTER TABLE tasks DROP COLUMN is_alerting;
                 ALTER TABLE incidents DROP COLUMN namespace;",
            );
        };
        let fields = every("1m", &["check"]);
        let ([all, _], ()) = futures::join!(replay(&world, &fields, 400, script), downgrade);

        assert_eq!(all.changes(), ["new firing", "updated firing"]);
        assert_eq!(all.0[1].1["code"], "WORKLOAD_OVER_QUOTA");
        assert!(world.metric("incident_firing")[0].contains("namespace=shop,"));
    });
}

#[test]
fn a_quiet_warning_opens_no_incident_and_does_not_hide_its_symptom() {
    check(async |world| {
        let script = |_: &str, seconds: u64| {
            let cause = on_pod(rules::codes::SECRET_CHANGED, Outcome::Warn, FIRST_POD);
            let symptom = (seconds > 600).then(|| caused_by(&cause, crash_loop()));
            found([cause].into_iter().chain(symptom))
        };
        let fields = format!("quietWarnings: [SECRET_CHANGED], {}", every("1m", &["check"]));
        let [all, _] = replay(&world, &fields, 700, script).await;

        assert_eq!(all.changes(), ["new firing"]);
        assert_eq!(all.0[0].1["code"], "POD_CRASH_LOOP");
    });
}
