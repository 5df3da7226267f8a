//! The state directory of `seaworthy serve`: backup, restore, retention, and a directory of version 0.1.0.

use super::{Cluster, Daemon, cli, parsed};
use std::path::Path;
use std::process::Command;
use testkit::{Cli, HttpReply, HttpServer, poll};

const TASKS: &str = "tasks: [{name: t, run: [check, -f, tasks.yaml]}]";

#[test]
#[ignore = "needs real servers"]
fn a_backup_of_a_running_server_is_restored_and_nothing_else_is() {
    let cli = cli();
    let daemon = Daemon::start(&cli, TASKS);
    daemon.run("task=t");
    daemon.run("task=t");
    let history =
        |daemon: &Daemon<'_>| ["runs", "findings", "trends?task=t&days=2"].map(|path| daemon.api(path));
    let saved = history(&daemon);
    assert!(cli.run(["serve", "--backup=file.db"]).exits(0).starts_with("Wrote file.db with 2 runs"));
    let mut command = Command::new(testkit::binary("seaworthy"));
    let backup = command.args(["serve", "--backup=-"]).current_dir(cli.directory()).output().unwrap().stdout;
    daemon.run("task=t");
    let refuses = |flag: &str, error: &str| {
        let ran = cli.run(["serve", flag]);
        assert!(ran.code == Some(2) && ran.stderr.contains(error), "{flag}: {}", ran.transcript());
    };
    refuses("--restore=file.db", "locked by another");
    refuses("--backup=seaworthy-state/state.db", "is not a Seaworthy backup");
    refuses("--backup=missing/../tasks.yaml", "does not exist");
    drop(daemon);

    let mut changed = backup.clone();
    changed[backup.len() / 2] ^= 1;
    cli.write("changed.db", changed);
    cli.write("cut.db", &backup[..backup.len() / 2]);
    refuses("--restore=changed.db", "checksum");
    for file in ["cut.db", "tasks.yaml", "seaworthy-state/state.db"] {
        refuses(&format!("--restore={file}"), "was not written by");
    }

    let cli = cli.with_input(backup);
    let restored = cli.run(["serve", "--restore=-"]);
    let cli = cli.with_input("");
    let aside = restored.exits(0).lines().next().unwrap().rsplit('/').next().unwrap();
    assert_eq!(history(&Daemon::start(&cli, TASKS)), saved);
    let aside = format!("--state=seaworthy-state/{aside}");
    assert!(
        cli.run(["serve", &aside, "--backup=file.db"]).exits(0).contains("3 runs"),
        "the previous history is intact"
    );
}

fn copy_release_fixture(cli: &Cli) {
    let fixture = Path::new(testkit::crate_directory()).join("tests/fixtures/serve-0.1.0/state");
    assert!(
        Command::new("cp")
            .arg("-R")
            .arg(fixture)
            .arg(cli.directory().join("seaworthy-state"))
            .status()
            .unwrap()
            .success()
    );
}

#[test]
#[ignore = "needs real servers"]
fn a_state_directory_of_the_first_release_opens_with_all_its_history() {
    let cli = cli();
    let receiver = HttpServer::start(|_| HttpReply::json(200, "ok"));
    let _cluster = Cluster::start(&cli);
    copy_release_fixture(&cli);
    let tasks = include_str!("../../fixtures/serve-0.1.0/tasks.yaml");
    let daemon = Daemon::start(&cli, &format!("{tasks}notifications: [{{webhook: '{}'}}]", receiver.url()));
    let runs = daemon.api("runs")["items"].clone();
    assert_eq!(
        runs.items().iter().map(|run| run["state"].str()).collect::<Vec<_>>(),
        ["fail", "error", "fail", "error"]
    );
    for id in 1..=4 {
        for page in ["", "/report.json", "/report.html", "/output.txt"] {
            assert_eq!(daemon.get(&format!("/runs/{id}{page}")).0, 200, "{id}{page}");
        }
    }
    assert!(daemon.get("/runs/4").1.contains("<span class=\"c1\">red"));
    let findings = daemon.api("findings")["items"].clone();
    let states: Vec<bool> = findings.items().iter().map(|finding| finding["resolved"].is_null()).collect();
    assert_eq!(states, [true, true, false, false]);
    for finding in findings.items() {
        assert!(daemon.get(&format!("/findings/{}", finding["id"].int())).1.contains(finding["code"].str()));
    }
    assert!(daemon.get("/").1.contains("2 open incidents"));
    assert!(daemon.get("/tasks").1.contains("Ingress default/shop was created"), "the pending event");
    let sent = poll(|| receiver.requests(), |requests| requests.len() == 4);
    assert_eq!(
        sent.iter().map(|request| parsed(&request.body)["run"].int()).collect::<Vec<_>>(),
        [1, 2, 3, 4]
    );
    assert_eq!(daemon.api("incidents?state=firing")["items"].items().len(), 2);
    assert_eq!(daemon.run("task=routes")["id"], 5);
}

#[test]
#[ignore = "needs real servers"]
fn a_backup_of_commit_11eda786_is_restored_with_its_history() {
    let cli = cli();
    let packed = include_bytes!("../../fixtures/serve-11eda786/backup.db.gz");
    let mut backup = Vec::new();
    std::io::copy(&mut flate2::read::GzDecoder::new(&packed[..]), &mut backup).unwrap();
    cli.write("backup.db", backup);

    assert!(cli.run(["serve", "--restore=backup.db"]).exits(0).contains("1 run and 1 finding"));
    let daemon = Daemon::start(&cli, "tasks: [{name: pods, run: [check, -f, objects.yaml]}]");
    assert_eq!(daemon.api("runs")["items"][0]["state"], "fail");
    assert_eq!(daemon.api("findings")["items"][0]["code"], "POD_CRASH_LOOP");
}

#[test]
#[ignore = "needs real servers"]
fn keep_days_deletes_old_history_but_not_the_current_state() {
    let cli = cli();
    copy_release_fixture(&cli);
    let daemon = Daemon::start(
        &cli,
        "keepDays: 1\ntasks: [{name: routes, run: [check]}, {name: smoke, run: [check]}]",
    );
    let ids = |path: &str| {
        daemon.api(path)["items"].items().iter().map(|item| item["id"].int()).collect::<Vec<_>>()
    };
    assert_eq!([ids("runs"), ids("findings")], [vec![4, 3], vec![4, 3]]);
    assert_eq!(
        [2, 3].map(|id| cli.directory().join(format!("seaworthy-state/runs/{id}")).exists()),
        [false, true]
    );
}
