//! Files, folders and streams: what is read, what is named as wrong, and what is known to be unknown.

use object::{ObjectExt, Time};
use source::{Loaded, Options, SourceError, read_objects, read_path, read_stream};
use std::fmt::Write;
use testkit::{Case, TestDir, each_file};

#[test]
fn files_are_read_as_the_fixtures_expect() {
    each_file("tests/data", |file| file.check(answer));
}

/// Answers a case. `stream` reads its input; `folder` writes the files that its input holds, each below a line
/// `== NAME`, and reads the folder; `file=NAME` reads only that one; `objects` gives the objects themselves. Of the
/// resources named as words, the answer says whether they could be read.
fn answer(case: &Case) -> String {
    let options = Options {
        namespace: case.text("namespace"),
        at: case.text("at").map(|at| Time::parse(at).expect("a time")),
        ..Options::default()
    };
    let folder = TestDir::new();
    if case.command == "objects" {
        folder.write("given.yaml", &case.input);
        let given = read_objects(&[folder.path().join("given.yaml")], None).expect("objects");
        let lines = given.objects.iter().map(|given| format!("{}: {}\n", given.place, given.object));
        let mut text: String = lines.collect();
        writeln!(text, "newest: {:?}", given.newest.map(Time::rfc3339)).unwrap();
        given.notes.iter().for_each(|note| writeln!(text, "note: {note}").unwrap());
        return text.replace(&format!("{}/", folder.path().display()), "");
    }
    let loaded = match case.command.as_str() {
        "stream" => read_stream(case.input.as_bytes(), &options),
        "folder" => {
            for file in case.input.split("== ").skip(1) {
                let (name, content) = file.split_once('\n').expect("a name and a text");
                folder.write(&format!("dump/{name}"), content.strip_suffix("\\\n").unwrap_or(content));
            }
            let path = folder.path().join("dump").join(case.text("file").unwrap_or_default());
            read_path(&path, &options)
        }
        _ => case.unknown(),
    };
    let text = match loaded {
        Ok(loaded) => summary(&loaded, case),
        Err(error) => format!("error: {error}\n"),
    };
    text.replace(&format!("{}/", folder.path().display()), "")
}

fn summary(loaded: &Loaded, case: &Case) -> String {
    let mut text = String::new();
    let view = &loaded.view;
    for resource in view.resources() {
        for object in view.list(resource) {
            writeln!(text, "{resource} {}", object.full_name()).unwrap();
            if let Some(field) = case.text("show") {
                writeln!(text, "  {field}: {}", object[field]).unwrap();
            }
        }
    }
    for resource in case.words().filter(|word| *word != "now") {
        match view.readable(resource) {
            Ok(()) => writeln!(text, "{resource}: read").unwrap(),
            Err(unread) => writeln!(text, "{unread}").unwrap(),
        }
    }
    if case.has("now") {
        writeln!(text, "now: {}, {}", view.now().rfc3339(), loaded.now_from).unwrap();
    }
    loaded.problems.iter().for_each(|problem| writeln!(text, "trouble: {problem}").unwrap());
    loaded.notes.iter().for_each(|note| writeln!(text, "note: {note}").unwrap());
    text
}

/// Gives a Pod List's JSON beside one object of every resource that no cluster is without, but for `left_out`.
fn whole_cluster(left_out: &str) -> String {
    let kinds = [
        "v1 ConfigMap",
        "v1 Namespace",
        "v1 ServiceAccount",
        "v1 Service",
        "apiregistration.k8s.io/v1 APIService",
        "coordination.k8s.io/v1 Lease",
        "discovery.k8s.io/v1 EndpointSlice",
        "flowcontrol.apiserver.k8s.io/v1 FlowSchema",
        "flowcontrol.apiserver.k8s.io/v1 PriorityLevelConfiguration",
        "rbac.authorization.k8s.io/v1 ClusterRoleBinding",
        "rbac.authorization.k8s.io/v1 ClusterRole",
        "rbac.authorization.k8s.io/v1 RoleBinding",
        "rbac.authorization.k8s.io/v1 Role",
        "scheduling.k8s.io/v1 PriorityClass",
    ];
    let objects = kinds.iter().filter(|kind| !kind.ends_with(left_out) || left_out.is_empty()).map(|kind| {
        let (api_version, kind) = kind.split_once(' ').unwrap();
        format!("{{apiVersion: {api_version}, kind: {kind}, metadata: {{name: a, namespace: x}}}}\n---\n")
    });
    objects.collect()
}

#[test]
fn kinds_absent_from_a_full_dump_count_as_empty() {
    let read = |text: String| read_stream(text.as_bytes(), &Options::default()).unwrap();
    let whole = read(whole_cluster(""));
    assert!(whole.view.readable("replicationcontrollers").is_ok() && whole.view.readable("pods").is_ok());
    assert!(whole.view.readable("secrets").is_err() && whole.view.readable("events").is_err());
    assert!(whole.notes.iter().any(|note| note.contains("full cluster dump")), "{:?}", whole.notes);
    for left_out in ["APIService", "Lease", "ClusterRole", "Namespace"] {
        let partial = read(whole_cluster(left_out));
        assert!(partial.view.readable("replicationcontrollers").is_err(), "without {left_out}");
    }
}

fn error(result: Result<Loaded, SourceError>) -> SourceError {
    result.expect_err("there is nothing to read")
}

#[test]
fn a_missing_path_has_its_own_error() {
    let folder = TestDir::new();
    let missing = read_path(&folder.path().join("nothing.yaml"), &Options::default());
    assert!(matches!(error(missing), SourceError::NoSuchPath { .. }));
}

#[cfg(unix)]
#[test]
fn links_are_followed_once() {
    let folder = TestDir::new();
    folder.write("dump/a/pod.yaml", "{apiVersion: v1, kind: Pod, metadata: {name: a}}");
    std::os::unix::fs::symlink(folder.path().join("dump"), folder.path().join("dump/a/round")).unwrap();
    std::os::unix::fs::symlink("nowhere", folder.path().join("dump/gone.yaml")).unwrap();
    let loaded = read_path(&folder.path().join("dump"), &Options::default()).unwrap();
    assert_eq!((loaded.objects, loaded.problems.len()), (1, 1), "{:?}", loaded.problems);
    assert!(loaded.problems[0].to_string().contains("gone.yaml: could not be read"));
}

#[test]
fn progress_is_reported_for_each_file() {
    let folder = TestDir::new();
    for name in ["b", "a"] {
        folder.write(&format!("{name}.yaml"), "{apiVersion: v1, kind: Pod, metadata: {name: a}}");
    }
    let seen = std::cell::RefCell::new(Vec::new());
    let progress = |progress: &source::Progress| seen.borrow_mut().push((progress.done, progress.total));
    let options = Options { progress: Some(&progress), ..Options::default() };
    read_path(folder.path(), &options).unwrap();
    assert_eq!(*seen.borrow(), [(0, 2), (1, 2)]);
}
