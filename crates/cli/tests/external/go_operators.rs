//! `seaworthy guest` with Go and kubectl: from the source of an operator to a finding.

use crate::common::cli;
use crate::external::tools::{conda_program, kubectls, system_program};
use object::yaml;
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use testkit::{Cli, CratePath};

static CONFIG: CratePath = CratePath::new("../../examples/go-operator/config");
const MANAGER: &str = include_str!("../fixtures/operator-manager.yaml");
const DEFINITION: &str =
    include_str!("../../../../examples/go-operator/config/crd/bases/data.example_databases.yaml");

/// Returns the binary with Go and its caches, or records a skip if Go is not installed.
pub(crate) fn cli_with_go() -> Option<Cli> {
    let go = system_program("go").map_err(|missing| missing.skip()).ok()?;
    let names = ["GOCACHE", "GOMODCACHE", "GOPROXY", "GOSUMDB"];
    let values = Command::new(go).arg("env").args(names).output().expect("go starts").stdout;
    let values = String::from_utf8_lossy(&values);
    let path = std::env::var("PATH").expect("PATH is set");
    let cli = cli().with_env("PATH", &path).with_timeout(Duration::from_secs(1200));

    // Compiling Go's runtime to machine code takes minutes, and the cache is keyed by content. The full sweeps start
    // with an empty one.
    if testkit::sweep(true, false) {
        let shared = testkit::build_scratch().join("compiled-guests");
        let library = cli.directory().join("../home/cache/seaworthy/guests");
        for directory in [&shared, &library] {
            std::fs::create_dir_all(directory).unwrap();
        }
        std::os::unix::fs::symlink(shared, library.join("compiled")).unwrap();
    }

    Some(names.iter().zip(values.lines()).fold(cli, |cli, (name, value)| cli.with_env(name, value)))
}

/// Runs a command line, checks its exit code, and returns its output on one line.
#[track_caller]
pub(crate) fn run(cli: &Cli, line: &str, code: i32) -> String {
    let ran = cli.run(line.split(' '));
    ran.exits(code);
    (ran.stdout + &ran.stderr).split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Checks a Go module with `go vet` and `gofmt`.
pub(crate) fn lint_go(module: &Path) {
    let vetted = Command::new("go").args(["vet", "./..."]).current_dir(module).output().expect("go starts");
    assert!(vetted.status.success(), "{}", String::from_utf8_lossy(&vetted.stderr));
    assert_is_formatted(module);
}

fn assert_is_formatted(directory: &Path) {
    let root = Command::new("go").args(["env", "GOROOT"]).output().expect("go starts").stdout;
    let gofmt = Path::new(String::from_utf8_lossy(&root).trim()).join("bin/gofmt");

    let listed = Command::new(gofmt).arg("-l").arg(directory).output().expect("gofmt starts");
    assert_eq!(
        String::from_utf8_lossy(&[listed.stdout, listed.stderr].concat()),
        "",
        "run gofmt -w on these files"
    );
}

#[test]
#[ignore = "needs Go"]
fn the_code_that_is_added_to_guests_is_formatted() {
    if cli_with_go().is_some() {
        assert_is_formatted(Path::new(testkit::in_crate("../../guests/go")));
    }
}

#[test]
#[ignore = "needs Helm"]
fn a_chart_is_found_and_rendered_if_no_usual_directory_deploys_the_operator() {
    let helm = match conda_program("helm", "kubernetes-helm") {
        Ok(helm) => helm,
        Err(missing) => return missing.skip(),
    };

    let cli = cli();
    cli.write("go.mod", "module ships\n");
    cli.write("deploy/crd.yaml", DEFINITION);
    cli.write("helm/ships/Chart.yaml", "{apiVersion: v2, name: ships, version: 1.0.0}");
    cli.write(
        "helm/ships/templates/all.yaml",
        format!("{MANAGER}{DEFINITION}").replace("controller-manager", "{{ .Release.Name }}"),
    );

    let without_helm = cli.run(["guest", "new"]);
    without_helm.exits(2);
    assert!(without_helm.stderr.contains("helm is not installed"), "{}", without_helm.stderr);

    let cli = cli.with_env("PATH", &helm.parent().unwrap().display().to_string());
    assert!(cli.run(["guest", "new"]).exits(0).contains("the Helm chart in ./helm/ships is rendered"));
    assert!(!yaml::parse(&cli.read("scenario.yaml")).unwrap()["topology"]["components"]["ships"].is_null());
}

#[test]
#[ignore = "needs Go"]
fn a_kustomization_is_built() {
    let kubectl = match kubectls() {
        Ok(mut found) => found.pop().expect("at least one kubectl"),
        Err(missing) => return missing.skip(),
    };
    let cli = cli();
    let directory = cli.directory().with_file_name("bin");
    std::fs::create_dir(&directory).expect("a directory");
    std::os::unix::fs::symlink(kubectl.path, directory.join("kubectl")).expect("a symlink");
    let cli = cli.with_env("PATH", &directory.display().to_string());
    cli.write("config/default/all.yaml", format!("{MANAGER}{DEFINITION}"));
    cli.write(
        "config/default/kustomization.yaml",
        "{namespace: ships, namePrefix: ships-, resources: [all.yaml]}",
    );
    cli.run(["guest", "new"]).exits(0);
    let scenario = yaml::parse(&cli.read("scenario.yaml")).unwrap();
    assert_eq!(scenario["topology"]["components"]["ships"]["env"]["WATCH_NAMESPACE"], "ships");
}

#[test]
#[ignore = "needs Go"]
fn unfinished_tests_do_not_pass() {
    let Some(cli) = cli_with_go() else { return };
    cli.write("go.mod", "module sleeper\ngo 1.24\n");
    cli.write(
        "a_test.go",
        "package sleeper\nimport (\"testing\"; \"time\")\nfunc TestSleep(*testing.T) { time.Sleep(5 * time.Minute) }\n",
    );
    cli.write("short.yaml", "{apiVersion: seaworthy.dev/v1alpha1, kind: Scenario, metadata: {name: short}}");
    assert!(cli.run(["guest", "test", "--seeds", "1"]).exits(0).starts_with("ok"));
    let ran = cli.run(["guest", "test", "--seeds", "1", "--scenario", "short.yaml"]);
    assert!(ran.exits(1).contains("go-test was still running when the run ended"));
}

#[test]
#[ignore = "needs Go"]
fn the_example_operator_fails_with_its_bug_and_passes_with_its_fix() {
    if !cfg!(feature = "real-controllers") {
        return testkit::skip("too slow for every run: `cargo xtask guests` runs it");
    }
    let Some(cli) = cli_with_go() else { return };
    assert!(
        Command::new("cp")
            .args(["-R", &format!("{CONFIG}/../.")])
            .arg(cli.directory())
            .status()
            .unwrap()
            .success()
    );
    cli.run(["guest", "build", "./cmd", "-o", "databases.wasm"]).exits(0);
    let late = ["simulate", "late.yaml", "--seeds", "20"];
    assert!(cli.run(late).exits(1).contains("set-up-once at"));
    cli.run(late.into_iter().chain(["--component", "databases=guest:databases.wasm --set-up-once"])).exits(0);
    let tests = ["guest", "test", "./internal/controller", "--seeds", "5"];
    cli.run(tests).exits(0);
    assert!(
        cli.run(tests.into_iter().chain(["--scenario", "late-tests.yaml"]))
            .exits(1)
            .contains("one database was set up")
    );
}

#[test]
#[ignore = "needs Go"]
fn a_vendored_module_is_repaired_and_a_repeated_crash_is_reported_once() {
    let Some(cli) = cli_with_go() else { return };
    // A stub with the one call that does not compile for WASI.
    let module = "github.com/sirupsen/logrus";
    cli.write("go.mod", format!("module failing\ngo 1.24\nrequire {module} v1.9.3\n"));
    cli.write("vendor/modules.txt", format!("# {module} v1.9.3\n## explicit\n{module}\n"));
    cli.write(
        &format!("vendor/{module}/terminal_check_notappengine.go"),
        "package logrus\nimport \"os\"\nfunc Is(v *os.File) bool { return isTerminal(int(v.Fd())) }\n",
    );
    let main = "func main() { println(\"terminal:\", logrus.Is(os.Stdout)); os.Exit(1) }";
    cli.write("main.go", format!("package main\nimport (\"os\"; \"{module}\")\n{main}\n"));
    cli.write("short.yaml", "{apiVersion: seaworthy.dev/v1alpha1, kind: Scenario, metadata: {name: short}}");
    cli.run(["guest", "build", "-o", "a.wasm"]).exits(0);
    let ran = cli.run(["simulate", "short.yaml", "--seeds", "3", "--component", "a=guest:a.wasm"]);
    let output = ran.exits(1);
    assert!(output.contains("(in 3 of 3 runs") && output.matches("terminal: false").count() == 1, "{output}");
    assert!(cli.run(["guest", "test"]).transcript().contains("package . has no tests"));
}

#[test]
#[ignore = "needs Go"]
fn four_operators_fail_with_bugs_and_pass_without_them_using_no_custom_properties() {
    if !cfg!(feature = "real-controllers") {
        return testkit::skip("too slow for every run: `cargo xtask guests` runs it");
    }
    let Some(cli) = cli_with_go() else { return };
    let copied = Command::new("cp")
        .args(["-R", &format!("{CONFIG}/../../four-operators/.")])
        .arg(cli.directory())
        .status();
    assert!(copied.unwrap().success());
    cli.run(["guest", "build", ".", "-o", "operators.wasm"]).exits(0);
    for name in ["claims", "claims-missed", "proxy", "resize", "tls"] {
        let line = format!("simulate {name}.yaml --seeds 3");
        assert!(cli.run(line.split(' ')).exits(1).contains("3 with a violation"));
        cli.run(format!("{line} --param correct=true").split(' ')).exits(0);
    }
    cli.run("explore tls.yaml --blind --faults crash --runs 32 -o found".split(' ')).exits(1);
    assert!(cli.run(["replay", "found/1-secret-missing-at-the-end"]).exits(1).contains("matches the key"));
}

const SHORT: &str = "{apiVersion: seaworthy.dev/v1alpha1, kind: Scenario, metadata: {name: short}}";

/// Writes the files of a text in which a line `-- NAME --` starts each file.
fn write_files(cli: &Cli, archive: &str) {
    for file in archive.split("\n-- ").skip(1) {
        let (name, text) = file.split_once(" --\n").expect("a file name");
        cli.write(name, format!("{text}\n"));
    }
}

#[test]
#[ignore = "needs Go"]
fn code_for_linux_is_repaired_and_a_stub_that_is_called_aborts_the_run() {
    let Some(cli) = cli_with_go() else { return };
    write_files(&cli, include_str!("../fixtures/linux-program.txt"));
    cli.write("short.yaml", SHORT);
    let cli = cli.with_env("GOFLAGS", "-tags=blue '-ldflags=-X main.version=1.2'");
    let checked = cli.run(["guest", "build", "--check"]);
    let output = checked.exits(0);
    assert!(
        output.contains("example.com/agent: changed (main.go:24), syscall.Exec, syscall.Sysinfo\n"),
        "{output}"
    );
    assert!(output.contains("example.com/library: no stubs\n"), "{output}");
    assert_eq!(cli.run(["guest", "build", "--check"]).exits(0), output, "the cache changes nothing");
    let untagged = cli.run(["guest", "build", "--check", "--tags", "red"]);
    assert!(untagged.transcript().contains("undefined: color"), "{}", untagged.transcript());

    cli.run(["guest", "build", "-o", "a.wasm"]).exits(0);
    assert!(!cli.directory().join("seaworthyguest").exists());
    let run = |argument: &str| {
        cli.run([
            "simulate",
            "short.yaml",
            "--seeds",
            "1",
            "--component",
            &format!("a=guest:a.wasm {argument}"),
        ])
    };
    let quiet = run("wait").transcript();
    assert!(!quiet.contains("stub") && !quiet.contains("PROGRAM_FAILED"), "{quiet}");
    let output = run("exec").transcript();
    assert!(output.contains("the run was aborted: a: the program called a stub: syscall.Exec"), "{output}");
    assert!(output.contains("1.2 blue /run/agent true") && !output.contains("recovered"), "{output}");
    let output = run("stat").transcript();
    assert!(
        output.contains("the program called a stub: changed (main.go:24) of example.com/agent"),
        "{output}"
    );
}

#[test]
#[ignore = "needs Go"]
fn every_package_that_cannot_be_repaired_is_listed_with_advice() {
    let Some(cli) = cli_with_go() else { return };
    write_files(&cli, include_str!("../fixtures/unportable-program.txt"));
    let built = cli.run(["guest", "build", "-o", "a.wasm"]);
    built.exits(2);
    let output = built.transcript();
    for expected in [
        "3 packages do not compile for WebAssembly (WASI)",
        "ship/native (imported by ship)",
        "This code needs cgo",
        "group.go:5:33: unknown field Setpgid",
        "A stub cannot replace this declaration",
        "typo.go:3:13: undefined: mistyped",
        "does not compile for Linux either",
    ] {
        assert!(output.contains(expected), "{expected}: {output}");
    }
    assert!(cli.run(["guest", "build", "./typo"]).transcript().contains("./typo is not a main package"));
    assert!(cli.run(["guest", "build", "./..."]).transcript().contains("specify one package"));
}

#[test]
#[ignore = "needs Go"]
fn a_mistake_in_a_package_that_passed_an_earlier_check_is_found() {
    let Some(cli) = cli_with_go() else { return };
    write_files(
        &cli,
        "\n-- go.work --\ngo 1.24\nuse (\n.\n./part\n)\n-- go.mod --\nmodule ship\ngo 1.24\n\
         -- main_linux.go --\npackage main\nimport \"part\"\nfunc main() { part.Turn() }\n\
         -- part/go.mod --\nmodule part\ngo 1.13\n-- part/part.go --\npackage part\nfunc Turn() {}",
    );
    assert!(cli.run(["guest", "build", "--check"]).exits(0).starts_with("ship: no stubs\n"));
    cli.write("part/part.go", "package part\nfunc Turn() { return 1 }\n");
    assert!(
        cli.run(["guest", "build", "--check"]).transcript().contains("part.go:2:22: too many return values")
    );
}

#[test]
#[ignore = "needs Go"]
fn each_failed_test_has_its_reason_and_controllers_can_be_turned_off() {
    let Some(cli) = cli_with_go() else { return };
    write_files(&cli, include_str!("../fixtures/envtest-like-tests.txt"));
    let failed = cli.run(["guest", "test", "--seeds", "1"]);
    let output = failed.exits(1);
    assert!(
        output.contains("--- FAIL: TestNothingRunsThePod") && output.contains("the pod was scheduled"),
        "{output}"
    );
    assert!(!output.contains("chatter") && output.contains("add --no-controllers"), "{output}");
    cli.run(["guest", "test", "--seeds", "1", "--no-controllers"]).exits(0);
}

#[test]
#[ignore = "needs Go"]
fn old_and_new_versions_of_common_dependencies_compile() {
    if !cfg!(feature = "real-controllers") {
        return testkit::skip("downloads Go modules: `cargo xtask guests` runs it");
    }
    let watch = "w, _ := it.NewWatcher(); w.Add(\".\"); <-w.Events; <-w.Errors";
    let fsnotify = ["v1.4.9", "v1.5.4", "v1.6.0", "v1.7.0", "v1.8.0", "v1.9.0"];
    let others = [
        ("gopkg.in/fsnotify.v1", "", "v1.4.7", watch),
        ("github.com/prometheus/procfs", "", "v0.10.1", "it.NewDefaultFS()"),
        ("golang.org/x/crypto", "/ssh/terminal", "v0.0.0-20201002170205-7f63de1d35b0", "it.IsTerminal(1)"),
        ("github.com/lib/pq", "", "v1.10.9", "it.NewConnector(\"\")"),
    ];
    let fsnotify = fsnotify.map(|version| ("github.com/fsnotify/fsnotify", "", version, watch));
    for (module, package, version, code) in fsnotify.into_iter().chain(others) {
        let Some(cli) = cli_with_go() else { return };
        let cli = cli.with_env("GOFLAGS", "-mod=mod");
        cli.write("go.mod", format!("module old\ngo 1.13\nrequire {module} {version}\n"));
        cli.write(
            "main.go",
            format!("package main\nimport it \"{module}{package}\"\nfunc main() {{ {code} }}\n"),
        );
        let built = cli.run(["guest", "build", "-o", "a.wasm"]);
        assert!(code != watch || built.exits(0).starts_with("Wrote"), "fsnotify {version} needs no repair");
        built.exits(0);
    }
}
