//! `seaworthy workflow` with services and containers.

use crate::common::workflow::{cli, expect, run, steps};
use crate::external::tools::{debian_program, system_program};
use testkit::{Cli, Unavailable, free_port};

#[test]
#[ignore = "needs external tools"]
fn services_respond_and_parallel_workers_run_concurrently() {
    if let Err(missing) = system_program("python3").and_then(|_| debian_program(&["curl"])) {
        return missing.skip();
    }
    let cli = cli();
    let port = free_port();
    let spec = format!(
        r#"
  services:
    web:
      image: python:3
      command: [python3, -m, http.server, "{port}", --bind, 127.0.0.1]
      readinessProbe: {{httpGet: {{path: /, port: {port}}}}}
  steps:
  - name: asks
    shell: curl -fsS http://{{{{ services.web.0.ip }}}}:{port}/ > /dev/null
  - name: copies
    parallel:
      matrix: {{size: [s, m]}}
      count: 2
      description: "{{{{ matrix.size }}}} {{{{ shardIndex }}}}"
      fetch: [{{from: /data/done}}]
      shell: mkdir /data/done && touch "/data/done/{{{{ matrix.size }}}}{{{{ shardIndex }}}}"
  - name: counts
    shell: test "$(ls /data/done | tr '\n' ' ')" = "m0 m1 s0 s1 "
"#
    );
    let (ran, report) = run(&cli, &spec, &[]);
    assert_eq!(ran.code, Some(0), "{}", ran.transcript());
    let names: Vec<String> =
        steps(&report).into_iter().map(|(name, _)| name.chars().take(12).collect()).collect();
    assert_eq!(names, ["asks", "copies / s 0", "copies / s 1", "copies / m 0", "copies / m 1", "counts"]);
}

/// Configures podman with image storage in the test's directory, and imports a busybox image.
fn podman(cli: Cli) -> Result<Cli, Unavailable> {
    debian_program(&["podman"])?;
    let busybox = debian_program(&["busybox"])?;
    let directory = cli.directory();
    let limits = "[containers]\ndefault_ulimits = [\"nofile=1024:1024\", \"nproc=1024:1024\"]\n\
        [engine]\nruntime = \"runc\"\ncgroup_manager = \"cgroupfs\"\nevents_logger = \"file\"\n";
    let storage = format!(
        "[storage]\ndriver = \"vfs\"\ngraphroot = \"{0}/images\"\nrunroot = \"{0}/running\"\n",
        directory.display()
    );
    let configs = [
        ("CONTAINERS_CONF", "containers.conf", limits.to_owned()),
        ("CONTAINERS_STORAGE_CONF", "storage.conf", storage),
    ];
    let configs =
        configs.map(|(variable, file, text)| (variable, cli.write(file, text).display().to_string()));
    let root = directory.join("root");
    std::fs::create_dir_all(root.join("bin")).expect("a directory");
    std::fs::copy(busybox, root.join("bin/busybox")).expect("a copy of busybox");
    for name in ["sh", "cat", "id", "sleep", "mkdir", "test", "env"] {
        std::os::unix::fs::symlink("busybox", root.join("bin").join(name)).expect("a symlink");
    }
    let pack =
        "tar -C root -c . | podman import - busybox:1 && podman run --rm busybox:1 /bin/sh -c 'echo works'";
    let ran = std::process::Command::new("sh")
        .args(["-c", pack])
        .current_dir(&directory)
        .envs(configs.clone())
        .output();
    let ran = ran.expect("a shell");
    if !String::from_utf8_lossy(&ran.stdout).contains("works") {
        let stderr = String::from_utf8_lossy(&ran.stderr);
        let error = stderr.lines().last().unwrap_or("no error message");
        return Err(Unavailable::Optional(format!(
            "podman cannot run containers here (it may need root): {error}"
        )));
    }
    Ok(configs.into_iter().fold(cli, |cli, (name, value)| cli.with_env(name, &value)))
}

#[test]
#[ignore = "needs external tools"]
fn container_steps_end_like_process_steps() {
    let cli = match podman(cli()) {
        Ok(cli) => cli,
        Err(missing) => return missing.skip(),
    };
    let spec = r#"
  content: {files: [{path: in.txt, content: ahoy}]}
  container: {env: [{name: SHIP, value: "a b"}]}
  steps:
  - {name: reads, shell: 'test "$(cat in.txt) $SHIP" = "ahoy a b"; echo 1 > /data/out.txt'}
  - {name: is somebody, run: {image: "busybox:1", securityContext: {runAsUser: 7}, command: [sh, -c], args: ['test "$(id -u)" = 7']}}
  - {name: is too slow, negative: true, timeout: 1s, shell: sleep 60}
  - {name: lacks a tool, optional: true, shell: no-such-tool || true}
  - {artifacts: {workingDir: /data, paths: [out.txt]}}
"#;
    let (ran, report) = run(&cli, spec, &["--runner", "container", "--artifacts", "kept"]);
    assert_eq!(ran.code, Some(3), "{}", ran.transcript());
    let wanted = [
        ("reads", "pass"),
        ("is somebody", "pass"),
        ("is too slow", "pass"),
        ("lacks a tool", "error"),
        ("save artifacts", "pass"),
    ];
    expect(&report, &wanted);
    assert!(cli.directory().join("kept/own-1/out.txt").exists());
}

#[test]
#[ignore = "needs external tools"]
fn a_relative_file_and_a_probe_with_expressions_work_on_this_machine() {
    let spec = r#"
  content: {files: [{path: tests/load.js, content: here}]}
  services:
    idle:
      shell: touch /tmp/up-0; sleep 60
      env: [{name: PREFIX, value: up}]
      readinessProbe: {exec: {command: [test, -e, "/tmp/{{ env.PREFIX }}-{{ index }}"]}, periodSeconds: 1}
  steps:
  - {name: reads, shell: 'test "$(cat tests/load.js)" = here'}
"#;
    let (ran, report) = run(&cli(), spec, &[]);
    if ran.transcript().contains("could not create a mount namespace") {
        return testkit::skip("needs root or user namespaces");
    }
    expect(&report, &[("reads", "pass")]);
}

#[test]
#[ignore = "needs external tools"]
fn the_environment_sets_the_default_runner_and_namespace() {
    let cli = cli().with_env("SEAWORTHY_RUNNER", "cloud").with_env("SEAWORTHY_NAMESPACE", "tests");
    let (ran, _) = run(&cli, "  steps: [{shell: 'true'}]", &[]);
    assert!(
        ran.code == Some(2) && ran.transcript().contains("invalid SEAWORTHY_RUNNER"),
        "{}",
        ran.transcript()
    );
    assert!(cli.run(["workflow", "run", "own.yaml", "--rbac"]).stdout.contains("namespace: tests"));
}

#[test]
#[ignore = "needs external tools"]
fn the_log_of_a_service_follows_its_condition() {
    let services = "
  services:
    one: {shell: 'echo failed-$((6*7)); touch /tmp/up; sleep 60', logs: failed, readinessProbe: &up {exec: {command: [test, -e, /tmp/up]}}}
    two: {shell: 'echo always-$((6*7)); touch /tmp/up; sleep 60', logs: always, readinessProbe: *up}
";
    for code in [0, 1] {
        let (ran, _) = run(&cli(), &format!("{services}  steps: [{{shell: exit {code}}}]"), &[]);
        let output = ran.transcript();
        if output.contains("could not create a mount namespace") {
            return testkit::skip("needs root or user namespaces");
        }

        assert!(output.contains("always-42"), "{output}");
        assert_eq!(output.contains("failed-42"), code == 1, "{output}");
    }
}
