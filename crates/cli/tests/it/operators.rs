//! An author's way: from manifests to a scenario, from source to a finding. What needs Go or kubectl says `skipped` without.

#![expect(clippy::print_stdout, reason = "a test says that it was skipped, and why")]

#[expect(dead_code, reason = "other tests of the binary use the rest")]
mod common;

use common::cli;
use object::{value, yaml};
use std::process::Command;
use std::time::Duration;
use testkit::Cli;

/// The manifests of an operator as people have them.
const CONFIG: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../examples/go-operator/config");

#[test]
fn a_scenario_comes_of_manifests_and_wants_its_program() {
    let cli = cli();
    let written = cli.run(["guest", "new", CONFIG, "--program", "databases.wasm"]);
    assert!(written.exits(0).contains("scenario.yaml is written"));
    let text = cli.read("scenario.yaml");
    for part in [
        "program: guest:databases.wasm",
        "- --leader-elect",
        "config/crd/bases",
        "replicas: 2",
        "account: databases-system/databases",
        "service: databases-system/webhooks",
        "kind: Database",
    ] {
        assert!(text.contains(part), "{part} is missing:\n{text}");
    }
    // It is read whole, up to the program that nobody has built.
    let said = cli.run(["simulate", "scenario.yaml", "--seeds", "1"]);
    said.exits(2);
    assert!(
        said.transcript().contains("databases-0: there is no file databases.wasm"),
        "{}",
        said.transcript()
    );
    // Nothing that is there is written over.
    let again = cli.run(["guest", "new", CONFIG]);
    again.exits(2);
    assert!(again.transcript().contains("scenario.yaml is there already"));
}

#[test]
fn what_is_no_operator_is_refused() {
    let cli = cli();
    cli.write("map.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}");
    let said = cli.run(["guest", "new", "map.yaml"]);
    said.exits(2);
    assert!(said.transcript().contains("map.yaml holds no Deployment with an image"));
}

/// An operator under the name that kubebuilder gives it, behind a proxy, with what else Deployments have.
const MANAGER: &str = r#"
apiVersion: apps/v1
kind: Deployment
metadata: {namespace: system, name: controller-manager}
spec:
  selector: {matchLabels: {app: a}}
  template:
    metadata: {labels: {app: a}}
    spec:
      containers:
      - {name: kube-rbac-proxy, image: proxy, args: [--upstream]}
      - name: operator
        image: operator
        command: [/operator, run]
        args: ["--greeting=good ${morning}"]
        envFrom: [{prefix: THE_, configMapRef: {name: settings}}]
        env:
        - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: WATCH_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
        - {name: KEY, valueFrom: {secretKeyRef: {name: elsewhere, key: key}}}
        volumeMounts: [{name: settings, mountPath: /etc/level, subPath: LEVEL}, {name: work, mountPath: /scratch}]
      volumes: [{name: settings, configMap: {name: settings}}, {name: work, emptyDir: {}}]
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: settings}, data: {LEVEL: "3"}}
---
"#;
const DEFINITION: &str =
    include_str!("../../../examples/go-operator/config/crd/bases/data.example_databases.yaml");

/// Gives the binary with this machine's tools, if one of them answers.
fn cli_with(tool: &str, arguments: &[&str]) -> Option<(Cli, String)> {
    let Ok(output) = Command::new(tool).args(arguments).output() else {
        println!("skipped: there is no {tool}");
        return None;
    };
    let cli = cli().with_env("PATH", &std::env::var("PATH").ok()?).with_timeout(Duration::from_secs(1200));
    Some((cli, String::from_utf8_lossy(&output.stdout).into_owned()))
}

/// Gives the binary with Go and its caches.
fn cli_with_go() -> Option<Cli> {
    let names = ["GOCACHE", "GOMODCACHE", "GOPROXY", "GOSUMDB"];
    let (cli, values) = cli_with("go", &[&["env"], &names[..]].concat())?;
    Some(names.iter().zip(values.lines()).fold(cli, |cli, (name, value)| cli.with_env(name, value)))
}

#[test]
fn a_program_gets_what_its_deployment_gives_it() {
    let cli = cli().with_input(format!("{MANAGER}{DEFINITION}"));
    assert!(cli.run(["guest", "new", "-"]).exits(0).contains("do not say what KEY is"));
    let scenario = yaml::parse(&cli.read("scenario.yaml")).unwrap();
    let expected = value!({
        "program": "guest:operator.wasm", "args": ["run", "--greeting=good $${morning}"],
        "env": {"POD": "$(HOSTNAME)", "THE_LEVEL": "3", "WATCH_NAMESPACE": "system"},
        "files": {"/etc/level": "3"}, "folders": ["/scratch"],
    });
    assert_eq!(scenario["topology"]["components"]["operator"], expected);
    assert_eq!(scenario["steps"][0]["create"][0]["metadata"]["namespace"], "system");
}

#[test]
fn of_several_deployments_one_has_to_be_named() {
    let cli = cli();
    cli.write("config/a.yaml", format!("{MANAGER}{DEFINITION}"));
    cli.write("config/b.yaml", MANAGER.replace("controller-manager", "other"));
    assert!(cli.run(["guest", "new"]).transcript().contains("config deploys controller-manager, other"));
    cli.run(["guest", "new", "--deployment", "other"]).exits(0);
    assert!(cli.read("scenario.yaml").contains("\n    other:\n"));
}

#[test]
fn a_kustomization_is_built() {
    let Some((cli, _)) = cli_with("kubectl", &["help"]) else { return };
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
fn a_run_that_takes_too_long_is_a_finding_and_the_last_one() {
    let cli = cli();
    let ran = cli.run(["simulate", "rolling-update", "--seeds", "50", "--jobs", "1", "--time-limit", "1ms"]);
    let said = ran.exits(1);
    assert!(said.contains("\n1 runs") && said.contains("took longer than 0.001 s"), "{said}");
    let key = said.split_whitespace().last().unwrap().trim_matches('\'');
    assert!(cli.run(["replay", key, "--time-limit", "1ms"]).exits(1).contains("took longer than"));
}

#[test]
fn tests_that_do_not_end_have_not_passed() {
    let Some(cli) = cli_with_go() else { return };
    cli.write("go.mod", "module sleeper\ngo 1.24\n");
    cli.write(
        "a_test.go",
        "package sleeper\nimport (\"testing\"; \"time\")\nfunc TestSleep(*testing.T) { time.Sleep(5 * time.Minute) }\n",
    );
    cli.write("short.yaml", "{apiVersion: seaworthy.dev/v1alpha1, kind: Scenario, metadata: {name: short}}");
    assert!(cli.run(["guest", "test", "--seeds", "1"]).exits(0).starts_with("ok"));
    let ran = cli.run(["guest", "test", "--seeds", "1", "--scenario", "short.yaml"]);
    assert!(ran.exits(1).contains("go-test had not ended when the run did"));
}

#[test]
fn the_example_has_its_bug_found_and_its_cure_proven() {
    if !cfg!(feature = "real-controllers") {
        return println!("skipped: cargo xtask guests builds the example");
    }
    let Some(cli) = cli_with_go() else { return };
    assert!(
        Command::new("cp")
            .args(["-R", &format!("{CONFIG}/../.")])
            .arg(cli.folder())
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
fn a_vendored_module_has_its_gap_closed_and_a_program_that_keeps_failing_is_told_once() {
    let Some(cli) = cli_with_go() else { return };
    // A stand-in of our own with the one call that does not compile for WASI.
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
    let said = ran.exits(1);
    assert!(said.contains("(in 3 of 3 runs") && said.matches("terminal: false").count() == 1, "{said}");
    assert!(cli.run(["guest", "test"]).transcript().contains("the package . has no tests"));
}

#[test]
fn four_operators_fail_broken_and_hold_correct_without_a_property_of_their_own() {
    if !cfg!(feature = "real-controllers") {
        return println!("skipped: cargo xtask guests builds the examples");
    }
    let Some(cli) = cli_with_go() else { return };
    let copied = Command::new("cp")
        .args(["-R", &format!("{CONFIG}/../../four-operators/.")])
        .arg(cli.folder())
        .status();
    assert!(copied.unwrap().success());
    cli.run(["guest", "build", ".", "-o", "operators.wasm"]).exits(0);
    for name in ["claims", "claims-missed", "proxy", "resize", "tls"] {
        let line = format!("simulate {name}.yaml --seeds 3");
        assert!(cli.run(line.split(' ')).exits(1).contains("3 with a violation"));
        cli.run(format!("{line} --param correct=true").split(' ')).exits(0);
    }
    cli.run("explore tls.yaml --blind --faults crash --runs 32 -o found".split(' ')).exits(1);
    assert!(cli.run(["replay", "found/1-secret-missing-at-the-end"]).exits(1).contains("as the key says"));
}
