//! `seaworthy up` on a cluster dump: all objects keep their exported state.

use crate::common::cli;
use crate::support::{json, up};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use testkit::Cli;

const DUMP: &str = include_str!("../fixtures/ship-dump.yaml");

/// Reads the objects in a state directory, by resource and full name.
fn held(cli: &Cli, directory: &str) -> BTreeMap<(String, String), Value> {
    let mut objects = BTreeMap::new();
    let first = cli.read(&format!("{directory}/objects"));
    let changes = cli.read(&format!("{directory}/changes"));
    // The last line may be half written while the cluster is up.
    let lines = first.split_inclusive('\n').skip(1).chain(changes.split_inclusive('\n'));
    for line in lines.filter(|line| line.ends_with('\n')).map(json) {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let object = &line["object"];
        let resource = text(&line["resource"]);
        if object.is_null() {
            objects.remove(&(resource, format!("{}/{}", text(&line["namespace"]), text(&line["name"]))));
        } else {
            let metadata = &object["metadata"];
            let name = format!("{}/{}", text(&metadata["namespace"]), text(&metadata["name"]));
            objects.insert((resource, name), object.clone());
        }
    }
    objects
}

#[test]
fn a_state_directory_of_the_first_release_loads_completely() {
    let cli = cli();
    // Written by commit fbf691c for a Deployment of two pods on two nodes.
    let fixture = Path::new(testkit::crate_directory()).join("tests/fixtures/state-1");
    for file in std::fs::read_dir(fixture).expect("the recorded folder").map(|file| file.expect("a file")) {
        cli.write(
            &format!("state/{}", file.file_name().display()),
            std::fs::read(file.path()).expect("its content"),
        );
    }
    let before = held(&cli, "state");
    let token = cli.read("state/token");
    let authority = cli.read("state/ca.crt");
    let ended = up(&cli, &["--state", "state"]).terminate();
    assert!(ended.exits(0).contains("2 nodes"), "{}", ended.transcript());
    assert!(cli.read("ship.yaml").contains(&token), "the token holds");
    assert_eq!(cli.read("state/ca.crt"), authority, "clients go on trusting it");
    let after = held(&cli, "state");
    let missing: Vec<_> = before.keys().filter(|key| !after.contains_key(*key)).collect();
    assert!(before.len() > 200 && missing.is_empty(), "{missing:?}");
    let uids = |held: &BTreeMap<(String, String), Value>| -> Vec<Value> {
        let pods = held.iter().filter(|((resource, _), _)| resource == "pods");
        pods.map(|(_, pod)| pod["metadata"]["uid"].clone()).collect()
    };
    assert_eq!((uids(&before).len(), uids(&after)), (2, uids(&before)), "no pod was replaced");
    assert_eq!(after[&("configmaps".to_owned(), "default/kept".to_owned())]["data"]["ship"], "beagle");
}

#[test]
#[ignore = "slow"]
fn exported_objects_are_loaded_and_stay_unchanged() {
    let cli = cli();
    cli.write("dump.yaml", DUMP);
    // At the time of the dump, its CronJob has missed one run and the next is a year away.
    let running =
        up(&cli, &["--manifests", "dump.yaml", "--clock", "dump", "--state", "state", "--speed", "100x"]);
    // The crashing container restarts after three simulated minutes.
    let crashing = ("pods".to_owned(), "shop/crashing".to_owned());
    let restarts = |held: &BTreeMap<_, Value>| {
        held[&crashing]["status"]["containerStatuses"][0]["restartCount"].as_i64()
    };
    testkit::poll(
        || cli.directory().join("state/changes").is_file().then(|| restarts(&held(&cli, "state"))).flatten(),
        |count| *count > Some(40),
    );
    let ended = running.terminate();
    assert!(ended.exits(0).contains("2 nodes"), "{}", ended.transcript());
    let note = "note: 2 objects were skipped because the simulated API server does not store these kinds: \
                1 ComponentStatus (v1), 1 NodeMetrics (metrics.k8s.io/v1beta1)\n";
    assert_eq!(ended.stderr, note);

    let held = held(&cli, "state");
    let get = |resource: &str, name: &str| {
        let found = held.get(&(resource.to_owned(), name.to_owned()));
        found.unwrap_or_else(|| panic!("{resource} {name} is gone"))
    };
    let nodes: Vec<&str> = held.keys().filter(|(kind, _)| kind == "nodes").map(|(_, name)| &**name).collect();
    assert_eq!(nodes, ["/keel", "/lost"], "nobody joined");
    let ready = |node: &str| get("nodes", node)["status"]["conditions"].to_string();
    assert!(ready("/keel").contains("\"kubelet is posting ready status\""), "{}", ready("/keel"));
    assert!(ready("/lost").contains("\"Unknown\""), "{}", ready("/lost"));
    assert_eq!(get("ships", "shop/beagle")["spec"]["guns"], 10);
    assert_eq!(get("events", "shop/crashing.1")["reason"], "BackOff");
    assert!(!held.keys().any(|(kind, _)| kind == "jobs"), "what was due before is not made up for");

    let container = |pod: &str| get("pods", pod)["status"]["containerStatuses"][0].clone();
    let crashing = container("shop/crashing");
    assert!(crashing["restartCount"].as_i64() > Some(40), "{crashing}");
    assert_eq!(crashing["lastState"]["terminated"]["exitCode"], 7, "{crashing}");
    assert_eq!(crashing["imageID"], "docker.io/library/crash@sha256:00");
    let id = crashing["containerID"].as_str().and_then(|id| id.strip_prefix("containerd://")).expect("an id");
    assert!(id.len() == 64 && !id.starts_with("00000000"), "it is another container: {id}");
    let killed = container("shop/killed");
    assert_eq!((&killed["restartCount"], &killed["ready"]), (&12.into(), &true.into()));
    assert_eq!(killed["lastState"]["terminated"]["reason"], "OOMKilled");
    assert_eq!(container("shop/unpulled")["state"]["waiting"]["reason"], "ImagePullBackOff");
    let attachment = get("volumeattachments", "/csi-hold");
    assert_eq!(attachment["status"]["attachError"]["message"], "still attached to another node");
    assert_eq!(attachment["status"]["attached"], false);
}

/// Returns the findings of a report, by code and object.
fn findings(report: &Value) -> BTreeSet<String> {
    let chapters = report["chapters"].as_array().into_iter().flatten();
    let checks = chapters.flat_map(|chapter| chapter["checks"].as_array().into_iter().flatten());
    let findings = checks.flat_map(|check| check["findings"].as_array().into_iter().flatten());
    findings.map(|finding| format!("{} {}", finding["code"], finding["object"])).collect()
}

#[test]
#[ignore = "slow"]
fn a_check_of_the_copy_finds_what_a_check_of_the_dump_finds() {
    let cli = cli();
    assert_same_findings(&cli, &cli.write("dump.yaml", DUMP));
}

#[test]
#[ignore = "slow"]
fn a_check_of_a_large_copy_finds_what_a_check_of_its_dump_finds() {
    let harbor = testkit::in_crate("../core/rules/tests/fixtures/harbor");
    assert_same_findings(&cli(), Path::new(harbor));
}

fn assert_same_findings(cli: &Cli, dump: &Path) {
    let dump = dump.to_str().expect("a path of text");
    let check = |arguments: &[&str]| {
        let ran = cli.run([&["check", "--format", "json"], arguments].concat());
        json(&ran.stdout)
    };
    let running = up(cli, &["--manifests", dump]);
    let of_dump = check(&["--manifests", dump]);
    let of_copy = check(&["--kubeconfig", "ship.yaml"]);
    assert!(!findings(&of_dump).is_empty(), "{of_dump}");
    assert_eq!(findings(&of_copy), findings(&of_dump));
    running.terminate().exits(0);
}

#[test]
#[ignore = "slow"]
fn the_clock_can_start_at_the_time_of_the_dump() {
    let cli = cli();
    cli.write("dump.yaml", DUMP);
    let running = up(&cli, &["--manifests", "dump.yaml", "--clock", "dump"]);
    let checked = cli.run(["check", "--kubeconfig", "ship.yaml"]);
    assert!(checked.stdout.contains("2026-01-10T12:00:"), "{}", checked.transcript());
    running.terminate().exits(0);
    let refused = cli.run(["up", "--clock", "dump"]);
    assert_eq!(refused.code, Some(2));
    assert!(refused.stderr.contains("no exported object has a timestamp"), "{}", refused.stderr);
}
