//! `rehearse --control-plane real` with scripts in place of the binaries: how they are found, isolated and stopped.

use crate::common::cli;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use testkit::{Cli, poll};

const COMMAND: &str = "rehearse -f objects.yaml --control-plane real --binaries kv";

fn with_objects() -> Cli {
    let cli = cli();
    cli.write("objects.yaml", "apiVersion: v1\nkind: Namespace\nmetadata: {name: shop}\n");
    cli
}

pub(crate) fn write_script(cli: &Cli, name: &str, body: &str) {
    let path = cli.write(name, format!("#!/bin/sh\n{body}\n"));
    std::fs::set_permissions(path, PermissionsExt::from_mode(0o755)).unwrap();
}

/// Writes the scripts of one version. `server` is what kube-apiserver does when it is started.
fn write_version(cli: &Cli, directory: &str, version: &str, server: &str) {
    let queries = format!("case $1 in --version) echo Kubernetes v{version}; exit;; --help) exit;; esac");
    write_script(cli, &format!("kv/{directory}/kube-apiserver"), &format!("{queries}\n{server}"));
    write_script(cli, &format!("kv/{directory}/kube-controller-manager"), &queries);
}

fn write_both_versions(cli: &Cli, server: &str) {
    write_version(cli, "1.98.0", "1.98.0", server);
    write_version(cli, "v1.99.0/bin", "1.99.0", server);
    let etcd =
        format!("echo $$ > '{}/etcd.pid'; : > etcd-client:0; exec /bin/sleep 600", cli.directory().display());
    write_script(cli, "kv/1.98.0/etcd", &etcd);
}

fn run(cli: &Cli, versions: &str, code: i32) -> String {
    let output = cli.run(COMMAND.split(' ').chain(versions.split(' ')));
    output.exits(code);
    output.transcript()
}

#[test]
fn a_missing_binary_is_reported_with_the_commands_that_get_it() {
    let cli = with_objects();
    write_version(&cli, "1.32.3", "1.32.3", "");
    let text = run(&cli, "--from 1.32 --to 1.34.0", 2);
    for part in [
        "of Kubernetes 1.33, 1.34.0",
        "https://dl.k8s.io/release/stable-1.33.txt",
        "https://dl.k8s.io/release/v1.34.0/bin/linux/",
        "kv/1.34.0 kubernetes-server=1.34.0 etcd",
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }
    write_version(&cli, "1.33.4", "1.33.4", "");
    assert!(run(&cli, "--from 1.32 --to 1.33", 2).contains("apt-get install etcd-server"));
}

#[test]
fn wrong_versions_are_refused_before_anything_starts() {
    let cli = with_objects();
    write_version(&cli, "1.33.4", "1.33.4", "");
    write_version(&cli, "1.34.9", "1.34.9", "");
    write_version(&cli, "1.34.10", "1.34.0", "");
    for (versions, message) in [
        ("--from 1.33 --to 1.34", "is not Kubernetes 1.34.10"),
        ("--from 1.33.3 --to 1.34.9", "of Kubernetes 1.33.3"),
        ("--from 1.34.9 --to 1.33", "must be newer"),
        ("--from 1.33 --to 1.33", "must be newer"),
        ("--from 1.33 --to 1.60000", "the limit is 12 minor versions"),
        ("--from 1.33 --to latest", "is not a Kubernetes version"),
        ("--to 1.34", "--from"),
    ] {
        let text = run(&cli, versions, 2);
        assert!(text.contains(message), "{versions}: {text}");
    }
}

#[test]
fn an_old_api_server_that_does_not_start_is_not_a_pass() {
    let cli = with_objects().with_env("HTTPS_PROXY", "http://127.0.0.1:1");
    write_both_versions(&cli, "echo \"Error: the proxy is ${HTTPS_PROXY:-unset}\"; exit 1");
    let text = run(&cli, "--from 1.98 --to 1.99", 3);
    let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(words.contains("kube-apiserver exited: the proxy is unset"), "{text}");
}

/// Returns whether a process exists and is not a zombie.
pub(crate) fn is_running(pid: &str) -> bool {
    let listing = Cli::new("/bin/ps").run(["-A", "-o", "pid=", "-o", "stat="]);
    let mut processes = listing.exits(0).lines().filter_map(|line| line.trim().split_once(' '));
    processes.any(|(listed, state)| listed == pid.trim() && !state.trim().starts_with('Z'))
}

#[test]
#[ignore = "needs ps"]
fn no_process_or_directory_outlives_a_signal() {
    for signal in ["INT", "TERM", "KILL"] {
        // After SIGKILL, a shell cleans up with `sleep` and `rm`.
        let cli = with_objects().with_env("PATH", "/bin:/usr/bin");
        let file = cli.directory().join("server");
        let server = format!(
            "echo $PPID $$ $PWD > '{0}.new'; /bin/mv '{0}.new' '{0}'; exec /bin/sleep 600",
            file.display()
        );
        write_both_versions(&cli, &server);

        let mut running = cli.spawn(COMMAND.split(' ').chain(["--from", "1.98", "--to", "1.99"]));
        running.wait_for_file("server");
        let server = cli.read("server");
        let etcd = cli.read("etcd.pid");
        let [seaworthy, server, directory] = server.trim().splitn(3, ' ').collect::<Vec<_>>()[..] else {
            panic!("{server}")
        };
        assert_eq!(Path::new(directory).metadata().unwrap().permissions().mode() & 0o777, 0o700);

        let left =
            || [is_running(seaworthy), is_running(server), is_running(&etcd), Path::new(directory).exists()];
        assert_eq!(left(), [true; 4]);

        Cli::new("/bin/sh").run(["-c", &format!("kill -{signal} {seaworthy}")]).exits(0);
        poll(left, |left| *left == [false; 4]);
    }
}
