//! `seaworthy guest build` with a checkout of Kubernetes, here a tiny one with the same layout.

use crate::external::go_operators::cli_with_go;
use std::path::{Path, PathBuf};
use testkit::Cli;

const BASE: &str = "kubernetes/staging/src/k8s.io/component-base";
const WORKSPACE: &str = "use (\n.\n./staging/src/k8s.io/component-base\n)\n";

fn write_checkout(cli: &Cli) {
    cli.write("kubernetes/go.work", format!("go 1.24\n{WORKSPACE}"));
    cli.write("kubernetes/go.mod", "module k8s.io/kubernetes\ngo 1.24\n");
    cli.write(
        "kubernetes/cmd/kube-scheduler/scheduler.go",
        "package main\nimport \"k8s.io/component-base/version\"\nfunc main() { println(version.Patch) }\n",
    );

    cli.write(&format!("{BASE}/go.mod"), "module k8s.io/component-base\ngo 1.24\n");
    cli.write(
        &format!("{BASE}/metrics/legacyregistry/registry.go"),
        "package legacyregistry\nimport \"net/http\"\nfunc Handler() http.Handler { return http.NotFoundHandler() }\n",
    );
    patch(cli, "before");
}

fn patch(cli: &Cli, text: &str) {
    let source =
        format!("package version\nconst (\n\tDefaultKubeBinaryVersion = \"1.99\"\n\tPatch = {text:?}\n)\n");
    cli.write(&format!("{BASE}/version/base.go"), source);
}

/// Returns every file below a directory, with its contents.
fn files(directory: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(files(&path));
        } else {
            found.push((path.clone(), std::fs::read(path).unwrap()));
        }
    }

    found.sort();
    found
}

#[test]
#[ignore = "needs Go"]
fn a_patch_gives_the_build_of_a_checkout_a_new_name() {
    let Some(cli) = cli_with_go() else { return };
    let build = || {
        let ran = cli.run(["guest", "build", "kubernetes", "--only", "scheduler"]);
        ran.exits(0).rsplit_once("scheduler=guest:").unwrap().1.trim_end().to_owned()
    };

    write_checkout(&cli);
    let untouched = files(&cli.directory().join("kubernetes"));
    let before = build();
    assert!(before.starts_with("kubernetes@1.99.0-dev."), "{before}");
    assert_eq!(files(&cli.directory().join("kubernetes")), untouched);

    patch(&cli, "after");
    let after = build();
    assert_ne!(after, before);

    let listed = cli.run(["guest", "list"]);
    for name in [before, after] {
        assert!(listed.exits(0).contains(&format!("{name} (only kube-scheduler)")), "{}", listed.stdout);
    }
}

#[test]
#[ignore = "needs Go"]
fn an_old_go_and_an_unavailable_version_are_explained() {
    let Some(cli) = cli_with_go() else { return };
    let cli = cli.with_env("GOTOOLCHAIN", "local").with_env("GOPROXY", "off");
    write_checkout(&cli);
    cli.write("kubernetes/go.work", format!("go 1.999.0\n{WORKSPACE}"));

    check_error(&cli, "guest build kubernetes", "requires Go 1.999.0 or later, but Go 1.");
    check_error(&cli, "guest build kubernetes@1.99.0-rc.0", "cannot download Kubernetes 1.99.0-rc.0");
}

fn check_error(cli: &Cli, line: &str, expected: &str) {
    let ran = cli.run(line.split(' '));
    ran.exits(2);
    assert!(ran.stderr.contains(expected), "{}", ran.transcript());
}
