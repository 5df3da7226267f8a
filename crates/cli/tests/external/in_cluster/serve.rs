//! `seaworthy serve` as a process.

use super::{ADMIN, BROKEN, Cluster, Daemon, INGRESS, READER, cli, curl, parsed, write_tasks};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use testkit::{Cli, HttpReply, HttpServer, poll};

#[test]
#[ignore = "needs real servers"]
fn a_break_and_its_repair_reach_the_page_the_metrics_and_the_webhook() {
    let cli = cli();
    let receiver = HttpServer::start(|_| HttpReply::json(200, "ok"));
    let cluster = Cluster::start(&cli);
    let ingresses = "apiVersion: networking.k8s.io/v1, kind: Ingress";
    let tasks = format!(
        "notifications: [{{webhook: '{}/hook/?key=secret'}}]\ntasks: [{{name: routes, run: [check, --layer=networking], \
         schedule: '@every 1h', triggers: [{{event: created, {ingresses}}}, {{event: deleted, {ingresses}}}]}}]",
        receiver.url()
    );
    let daemon = Daemon::start(&cli, &tasks);
    daemon.shows("/", "No problems found");
    cluster.apply(INGRESS, BROKEN);
    daemon.shows("/findings?state=new", "Ingress default/shop");
    daemon.shows("/metrics", "severity=\"fail\",standing=\"counted\",namespace=\"default\"}");
    daemon.shows("/runs/2/report.html", "ROUTE_SERVICE_MISSING");
    daemon.shows("/metrics", "result=\"sent\"} 1");
    assert!(!daemon.running.terminate().exits(0).contains("secret"));

    cluster.request("DELETE", INGRESS);
    let daemon = Daemon::start(&cli, &tasks);
    daemon.shows("/findings?state=gone", "Ingress default/shop");
    assert!(!daemon.get("/metrics").1.contains("seaworthy_findings{"));
    let requests = poll(|| receiver.requests(), |requests| requests.len() == 2);
    for (request, (event, change)) in requests.iter().zip([("created", "new"), ("deleted", "gone")]) {
        let message = parsed(&request.body);
        assert_eq!(request.target, "/hook/?key=secret");
        assert_eq!(message["cause"].str(), format!("Ingress default/shop was {event}"));
        assert_eq!(
            ["change", "code"].map(|field| message["changes"][0][field].str()),
            [change, "ROUTE_SERVICE_MISSING"]
        );
    }
}

#[test]
#[ignore = "needs real servers"]
fn findings_of_the_servers_rules_reach_the_page_the_metrics_and_the_webhook() {
    let cli = cli();
    let receiver = HttpServer::start(|_| HttpReply::json(200, "ok"));
    let rules = |require: &str| {
        format!(
            "{{apiVersion: seaworthy.dev/v1alpha1, kind: RuleSet, rules: [{{code: TEAM_MISSING, kinds: [Namespace], \
             require: \"{require}\", message: has no team, remedy: add the label team}}]}}"
        )
    };
    cli.write("rules.yaml", rules("object.label('team') != ''"));
    cli.write("broken.yaml", rules("object."));
    cli.write("shop.yaml", "{apiVersion: v1, kind: Namespace, metadata: {name: shop}}");
    let task = "{name: t, run: [check, -f, shop.yaml, --only=TEAM_MISSING], schedule: '@every 1h'}";
    let tasks = format!("notifications: [{{webhook: '{}'}}]\ntasks: [{task}]", receiver.url());
    let daemon = Daemon::start_with(&cli, &tasks, &["--rules=rules.yaml"]);
    daemon.shows("/findings", "has no team");
    daemon.shows("/metrics", "TEAM_MISSING");
    let message = parsed(&poll(|| receiver.requests(), |requests| !requests.is_empty())[0].body);
    assert_eq!(message["changes"][0]["code"], "TEAM_MISSING");

    let refused = cli.run(["serve", "--dry-run", "--rules=broken.yaml"]);
    assert!(refused.code == Some(2) && refused.stderr.contains("broken.yaml"), "{}", refused.transcript());
}

#[test]
#[ignore = "needs real servers"]
fn the_web_ui_and_the_notification_follow_the_order_of_the_report() {
    let cli = cli();
    let receiver = HttpServer::start(|_| HttpReply::json(200, "ok"));
    let harbor = testkit::in_crate("../core/rules/tests/fixtures/harbor");
    let task = format!("{{name: t, run: [check, -f, '{harbor}'], schedule: '@every 1h'}}");
    let daemon =
        Daemon::start(&cli, &format!("notifications: [{{webhook: '{}'}}]\ntasks: [{task}]", receiver.url()));
    let message = parsed(&poll(|| receiver.requests(), |requests| !requests.is_empty())[0].body);
    let report = report::write::from_json(&daemon.get("/runs/1/report.json").1).unwrap();
    let ranked: Vec<&str> = report.ranked().iter().map(|finding| finding.code.as_str()).collect();
    assert_eq!(message["text"].str().lines().next(), Some(report.verdict.words.as_str()));

    // The notification has one finding for each incident.
    let changes = message["changes"].items();
    let mut rest = report.ranked().into_iter();
    assert!(changes.len() > 10 && changes.len() < ranked.len(), "{}", changes.len());
    assert!(changes.iter().all(|change| rest.any(|finding| change["identity"] == finding.identity.as_str())));

    let page = daemon.get("/findings").1;
    let shown = page.split("<span class=\"code\">").skip(1).filter_map(|rest| rest.split('<').next());
    assert_eq!(shown.collect::<Vec<_>>(), ranked);
}

#[test]
#[ignore = "needs real servers"]
fn two_probes_of_one_address_have_their_own_metrics() {
    let target =
        HttpServer::start(|request| HttpReply::json(if request.target == "/?up" { 200 } else { 500 }, "{}"));
    let cli = cli();
    let url = target.url();
    let task = format!("{{name: t, run: [probe, '{url}/?up', '{url}/?down'], schedule: '@every 1h'}}");
    let daemon = Daemon::start(&cli, &format!("tasks: [{task}]"));
    daemon.shows("/metrics", &format!("seaworthy_probe_success{{task=\"t\",target=\"{url}\"}} 1"));
    daemon.shows("/metrics", &format!("seaworthy_probe_success{{task=\"t\",target=\"{url} (2)\"}} 0"));
}

#[test]
#[ignore = "needs real servers"]
fn a_restart_adopts_a_surviving_run_and_repeats_a_terminated_one() {
    for (is_killed, requests) in [(true, 1), (false, 2)] {
        let cli = cli();
        let answers = Arc::new(AtomicBool::new(false));
        let may_answer = answers.clone();
        let target = HttpServer::start(move |_| {
            poll(|| may_answer.load(Ordering::SeqCst), |may_answer| *may_answer);
            HttpReply::json(200, "{}")
        });
        let tasks = format!(
            "tasks: [{{name: t, run: [probe, '{}', --timeout=2m], schedule: '@every 1h'}}]",
            target.url()
        );
        let daemon = Daemon::start(&cli, &tasks);
        poll(|| target.requests().len(), |count| *count == 1);
        if is_killed {
            drop(daemon)
        } else {
            drop(daemon.running.terminate())
        }
        let daemon = Daemon::start(&cli, &tasks);
        daemon.shows("/runs/1", "running");
        answers.store(true, Ordering::SeqCst);
        daemon.shows("/metrics", "seaworthy_exit_code{task=\"t\",command=\"probe\"} 0");
        assert_eq!((target.requests().len(), daemon.get("/runs/2").0), (requests, 404));
    }
}

#[test]
#[ignore = "needs real servers"]
fn the_job_of_a_killed_run_is_deleted_whether_or_not_the_run_restarts() {
    let cli = cli();
    let cluster = Cluster::start(&cli);
    let spec = "{pod: {nodeSelector: {disk: none}}, steps: [{shell: 'true'}]}";
    let head = "apiVersion: testworkflows.testkube.io/v1, kind: TestWorkflow, metadata: {name: w}";
    cli.write("w.yaml", format!("{{{head}, spec: {spec}}}"));
    let tasks = "tasks: [{name: t, run: [workflow, run, w.yaml, --runner=cluster], schedule: '@every 1h'}]";

    let jobs = || cluster.names("/apis/batch/v1/jobs");
    let crash = |daemon: Daemon<'_>| {
        drop(daemon);
        Cli::new("/bin/sh").run(["-c", &format!("kill -KILL {}", cli.read("state/runs/1/pid"))]).exits(0);
    };

    let daemon = Daemon::start_with(&cli, tasks, &["--state=state"]);
    let first = poll(jobs, |jobs| jobs.len() == 1);
    crash(daemon);

    let daemon = Daemon::start_with(&cli, tasks, &["--state=state"]);
    let second = poll(jobs, |jobs| jobs.iter().any(|job| *job != first[0]));
    assert_eq!(second.len(), 1, "{second:?}");
    crash(daemon);

    let _daemon = Daemon::start_with(&cli, "tasks: [{name: other, run: [check]}]", &["--state=state"]);
    poll(jobs, Vec::is_empty);
}

#[test]
#[ignore = "needs ps"]
fn stopping_a_run_kills_its_child_processes() {
    let cli = cli();
    let _cluster = Cluster::start(&cli);
    let steps = "[{run: 'echo $$ > pid; exec sleep 170'}]";
    cli.write("steps.yaml", format!("{{apiVersion: seaworthy.dev/v1alpha1, kind: Steps, steps: {steps}}}"));
    let mut daemon =
        Daemon::start(&cli, "tasks: [{name: t, run: [steps, steps.yaml], schedule: '@every 1h'}]");

    let pid = daemon.running.wait_for_file("pid");
    let ps = Cli::new("/bin/ps");
    // A zombie is listed without its arguments.
    let is_sleeping = || ps.run(["-o", "args=", "-p", pid.trim()]).stdout.trim() == "sleep 170";
    poll(is_sleeping, |is_sleeping| *is_sleeping);

    assert_eq!(curl(&format!("{}/runs/1/stop", daemon.url), &["-XPOST", "--oauth2-bearer", ADMIN]).0, 303);
    poll(is_sleeping, |is_sleeping| !is_sleeping);
}

#[test]
#[ignore = "needs real servers"]
fn reading_needs_a_token_and_starting_runs_needs_the_admin_token() {
    let cli = cli();
    let daemon = Daemon::start(&cli, "tasks: [{name: t, run: [check, -f, tasks.yaml]}]");
    let ask = |path: &str, options: &[&str]| curl(&format!("{}{path}", daemon.url), options);
    for path in ["/", "/findings", "/runs/1/output.txt", "/tasks", "/pages/0/1-pod-left-over/report.html"] {
        assert_eq!(
            ask(path, &["--oauth2-bearer", "another", "-b", "seaworthy=99999999999.00"]).0,
            401,
            "{path}"
        );
    }
    assert_eq!(
        [READER, ADMIN].map(|token| ask("/runs", &["--oauth2-bearer", token, "-dtask=t"]).0),
        [403, 303]
    );
    let (_, head) = ask("/login", &["-i", &format!("-dtoken={ADMIN}&next=//elsewhere.test")]);
    assert!(head.contains("location: /\r"), "{head}");
    let cookie = head.lines().find_map(|line| line.strip_prefix("set-cookie: ")?.split(';').next()).unwrap();
    assert_eq!((ask("/", &["-b", cookie]).0, ask("/runs", &["-b", cookie, "-dtask=t"]).0), (200, 403));
    cli.write("private.html", "not below --pages");
    for path in ["/pages/0/../private.html", "/runs/1/../../state.db", "/runs/x", "/findings/99"] {
        assert_eq!(daemon.get(path).0, 404, "{path}");
    }
    let second = cli.run(["serve", "tasks.yaml", "--listen=127.0.0.1:0"]);
    assert!(second.stderr.contains("locked by another `seaworthy serve`"), "{}", second.transcript());
}

#[test]
#[ignore = "needs real servers"]
fn a_rehearsal_reads_the_servers_cluster() {
    let cli = cli();
    let _cluster = Cluster::start(&cli);
    let daemon = Daemon::start(
        &cli,
        "tasks: [{name: t, run: [rehearse, --to=1.37, --controllers=model], schedule: '@every 1h'}]",
    );
    daemon.shows("/metrics", "seaworthy_exit_code{");
    assert_eq!(parsed(&daemon.get("/runs/1/report.json").1)["source"]["kind"].str(), "context");
    daemon.shows("/rehearsals", "t #1");
}

#[test]
#[ignore = "needs real servers"]
fn old_run_files_are_pruned_and_never_shown_for_a_new_run() {
    let cli = cli();
    let tasks = "tasks: [{name: t, run: [check, -f, tasks.yaml], schedule: '@every 1s'}]";
    cli.write("seaworthy-state/runs/1/files/of-a-deleted-database", "");
    let daemon = Daemon::start(&cli, tasks);
    assert!(!daemon.shows("/runs/1", "Full report").contains("of-a-deleted-database"));
    daemon.shows("/runs/2", "Full report");
    daemon.running.terminate();
    std::fs::File::create(cli.directory().join("seaworthy-state/runs/1/large"))
        .unwrap()
        .set_len(1 << 30)
        .unwrap();
    let daemon = Daemon::start(&cli, tasks);
    assert_eq!(
        ["/runs/1", "/runs/1/report.json", "/runs/2/report.json"].map(|path| daemon.get(path).0),
        [200, 404, 200]
    );
}

#[test]
#[ignore = "needs real servers"]
fn a_finding_is_not_resolved_when_it_spreads_or_is_waived() {
    let cli = cli();
    let receiver = HttpServer::start(|_| HttpReply::json(200, "ok"));
    let cluster = Cluster::start(&cli);
    for (name, option, message) in [("b", "--quiet", 1), ("a", "--waive=ROUTE_NO_CLASS=known", 2)] {
        cluster.apply(&INGRESS.replace("shop", name), &BROKEN.replace("shop", name));
        let task =
            format!("{{name: t, run: [check, --only=ROUTE_NO_CLASS, {option}], schedule: '@every 1h'}}");
        let daemon = Daemon::start(
            &cli,
            &format!("notifications: [{{webhook: '{}'}}]\ntasks: [{task}]", receiver.url()),
        );
        daemon.shows("/metrics", &format!("result=\"sent\"}} {message}"));
    }
    let message = parsed(&receiver.requests()[1].body);
    assert!(message["text"].str().contains("\nSeaworthy task t: 1 ignored ("), "{message}");
}

#[test]
#[ignore = "needs real servers"]
fn an_unreadable_database_is_not_modified() {
    let cli = cli();
    let text = "These are somebody's notes. ".repeat(50);
    write_tasks(&cli, "tasks: []");
    cli.write("seaworthy-state/state.db", &text);
    let ran = cli.run(["serve", "tasks.yaml", "--listen=127.0.0.1:0"]);
    assert!(
        ran.code == Some(2) && ran.stderr.contains("state.db: file is not a database"),
        "{}",
        ran.transcript()
    );
    assert_eq!(cli.read("seaworthy-state/state.db"), text);
}

#[test]
#[ignore = "needs real servers"]
fn task_file_errors_include_position() {
    let cli = cli();
    for (task, message) in [
        ("run: [check], schedul: '@daily'", "did you mean \"schedule\""),
        ("run: [check], schedule: '61 * * * *'", "above maximum (59)"),
        ("run: [check], schedule: '0 0 30 2 *'", "matches no date"),
        ("run: [check], schedule: */5 * * * *", "starts with * must be quoted"),
        ("run: [check], schedule: * * * * *", "starts with * must be quoted"),
        ("run: [check], schedule: @daily", "starts with @ must be quoted"),
        ("run: [check], schedule: '@daily', timeZone: Berlin", "unknown time zone"),
        ("run: [check, --onli=x]", "--only"),
        ("run: [check, --only=pods-health]", "pods-health"),
        ("run: [check, --format=html]", "remove --format"),
        ("run: [rehearse, --live, --to=1.37, --run=true]", "--context <NAME>"),
        ("run: [check], schedule: '@every 0s'", "at least 1s"),
        ("run: [up]", "starts with one of"),
        ("run: [rehearse, --to, 1.40]", "put this value in quotes"),
        ("run: [check, -n, $(NAMESPACE)], schedule: '@daily'", "need a triggering object"),
        ("run: [check], triggers: [{event: upgrade}]", "did you mean \"upgraded\""),
        ("run: [check], triggers: [{event: created, kind: Pod}]", "missing field \"apiVersion\""),
        ("run: [check]}, {name: t, run: [check]", "duplicate name \"t\""),
    ] {
        write_tasks(&cli, &format!("tasks: [{{name: t, {task}}}]"));
        let ran = cli.run(["serve", "tasks.yaml", "--dry-run"]);
        assert!(
            ran.code == Some(2) && ran.stderr.contains("tasks.yaml:3:") && ran.stderr.contains(message),
            "{task}: {}",
            ran.stderr
        );
    }
}

#[test]
#[ignore = "needs real servers"]
fn the_file_of_the_manual_can_be_used() {
    let cli = cli().with_env("SLACK_URL", "https://receiver.test");
    let manual = include_str!("../../../../../docs/guides/in-cluster.md");
    cli.write(
        "tasks.yaml",
        manual
            .split("```")
            .filter_map(|part| part.strip_prefix("yaml"))
            .find(|part| part.contains("kind: Tasks"))
            .unwrap(),
    );
    assert!(
        cli.run(["serve", "tasks.yaml", "--dry-run"])
            .exits(0)
            .contains("nightly: 30 2 * * * (Europe/Berlin); cluster upgraded")
    );
}
