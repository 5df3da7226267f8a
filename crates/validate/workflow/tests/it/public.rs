//! Compares the plans of public workflows with their files.

use object::{Value, yaml};
use std::path::{Path, PathBuf};
use workflow::expression::{Scope, text};
use workflow::{Action, Library, Plan, Step};

/// Collects the commands of a spec in file order.
fn written(spec: &Value, found: &mut Vec<String>) {
    let step = |step: &Value, found: &mut Vec<String>| {
        step["setup"].items().iter().for_each(|inner| one(inner, found));
        own(step, found);
        step["steps"].items().iter().for_each(|inner| one(inner, found));
    };
    step(spec, found);
    spec["after"].items().iter().for_each(|inner| one(inner, found));
}

fn own(step: &Value, found: &mut Vec<String>) {
    let run = &step["run"];
    if run.as_map().is_some() {
        found.push(run["shell"].as_str().map_or_else(|| words(run), str::to_owned));
    }
    found.extend(step["shell"].as_str().map(str::to_owned));
}

fn one(step: &Value, found: &mut Vec<String>) {
    step["setup"].items().iter().for_each(|inner| one(inner, found));
    own(step, found);
    step["steps"].items().iter().for_each(|inner| one(inner, found));
}

fn words(container: &Value) -> String {
    let words = ["command", "args"].into_iter().flat_map(|field| container[field].items());
    words.map(text).collect::<Vec<_>>().join(" ")
}

fn planned(steps: &[Step], found: &mut Vec<String>) {
    for action in steps.iter().flat_map(|step| &step.actions) {
        match action {
            Action::Steps(inner) => planned(inner, found),
            Action::Run(container) => {
                found.push(container["shell"].as_str().map_or_else(|| words(container), str::to_owned))
            }
            _ => {}
        }
    }
}

fn files(directory: &Path, found: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(directory).expect("it is a folder").flatten() {
        if entry.path().is_dir() {
            files(&entry.path(), found);
        } else {
            found.push(entry.path());
        }
    }
}

#[test]
#[ignore = "needs third-party data"]
fn plans_have_the_commands_of_their_files_in_order() {
    let Some(directory) = testkit::third_party_data("testkube") else { return };
    let mut paths = Vec::new();
    files(&directory, &mut paths);
    let mut compared = 0;
    for path in paths.iter().filter(|path| path.extension().is_some_and(|extension| extension == "yaml")) {
        let library = Library::read(std::slice::from_ref(path)).expect("it can be read");
        for workflow in &library.workflows {
            // The effect of templates and expressions cannot be read from the file.
            let whole = yaml::to_string(&workflow.value["spec"]);
            if whole.contains("{{") || whole.contains("use:") || whole.contains("template:") {
                continue;
            }
            let plan = Plan::new(&library, workflow, &[], &Scope::default());
            let plan = plan.unwrap_or_else(|error| panic!("{}: {}: {error}", path.display(), workflow.name));
            let mut wanted = Vec::new();
            let mut found = Vec::new();
            written(&workflow.value["spec"], &mut wanted);
            planned(&plan.root, &mut found);
            assert_eq!(found, wanted, "{}: {}", path.display(), workflow.name);
            compared += 1;
        }
    }
    assert!(compared > 50, "only {compared} were compared");
}
