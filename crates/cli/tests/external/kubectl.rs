//! The real kubectl against `seaworthy up`: whole sessions, each output that of a real cluster.
//!
//! A session is a file: lines `$ COMMAND` (`> ` goes on with the command), then what it answered. They were recorded on
//! Kubernetes 1.36.3. To record them again, run `KUBECTL_CLUSTER=KUBECONFIG UPDATE_EXPECT=1 cargo xtask test external::kubectl::`
//! with the kubeconfig of a fresh control plane without nodes (`cargo xtask reference`).
//!
//! The sessions run with the newest kubectl that [`kubectls`] finds. `any-version.txt` runs with all of them.
//! Older versions print a few things differently. A comment `# Since kubectl 1.N` before a command means that an older
//! kubectl runs the command, but its output is not compared.

use crate::external::tools::{Kubectl, kubectls};
use regex::Regex;
use std::path::Path;
use std::sync::LazyLock;
use std::time::Duration;
use testkit::{Cli, RunningProcess};

/// The oldest kubectl that the sessions, other than `any-version.txt`, are known to pass with.
const MINOR_MIN: u32 = 33;

/// Shell functions for sessions. `says TEXT COMMAND…` repeats a command until its output contains the text.
const SHELL: &str = r#"
says() {
  local want=$1 out; shift
  for _ in $(seq 100); do
    out=$("$@" 2>&1)
    case "$out" in *"$want"*) printf '%s\n' "$out"; return 0;; esac
    sleep 0.1
  done
  printf '%s\n' "$out"; return 1
}
"#;

/// Patterns that differ between runs, with their placeholders.
static VARYING: LazyLock<Vec<(Regex, &str)>> = LazyLock::new(|| {
    let rules = [
        (r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z", "<time>"),
        (r"(Mon|Tue|Wed|Thu|Fri|Sat|Sun), \d\d \w{3} \d{4} \d\d:\d\d:\d\d [+-]\d{4}", "<time>"),
        (r"[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}", "<uid>"),
        (r#"((?i:resource ?version)\\?"?: *\\?"?)\d+"#, "$1<rv>"),
        (r"\b10\.\d+\.\d+\.\d+\b", "<ip>"),
        (r"127\.0\.0\.1:\d+", "<address>"),
        (r":3[0-2]\d{3}/", ":<port>/"),
        // Pod template hashes and random name suffixes.
        (r"pod-template-hash=[0-9a-z]+", "pod-template-hash=<hash>"),
        (r"-[bcdfghjklmnpqrstvwxz2456789]{8,10}\b", "-<hash>"),
        (r"-[bcdfghjklmnpqrstvwxz2456789]{5}\b", "-<rand>"),
    ];
    rules.map(|(rule, word)| (Regex::new(rule).expect("a rule of this file"), word)).into()
});

/// Matches a column that is an age. `250m` is a CPU quantity instead, because no session lasts minutes.
static AGE: LazyLock<Regex> = LazyLock::new(|| {
    let rule = r"^(\d+[shdy]|(\d+[smhdy]){2,})( \(x\d+ over \w+\))?$";
    Regex::new(rule).expect("a rule of this file")
});

/// Replaces varying values with placeholders, and removes the column padding that depends on them.
fn normalise(output: &str) -> String {
    let mut text = output.to_owned();
    for (rule, word) in VARYING.iter() {
        text = rule.replace_all(&text, *word).into_owned();
    }
    let line = |line: &str| {
        let inner = line.trim_start_matches(' ');
        let columns = inner.trim_end().split("  ").filter(|column| !column.is_empty()).map(|column| {
            let column = column.trim_start_matches(' ');
            if AGE.is_match(column) { "<age>" } else { column }
        });
        format!("{}{}\n", &line[..line.len() - inner.len()], columns.collect::<Vec<_>>().join("   "))
    };
    text.lines().map(line).collect()
}

/// Runs a session and compares its output with the recording.
fn replay(name: &str, arguments: &[&str]) {
    match kubectls() {
        Ok(found) => match found.last().filter(|kubectl| kubectl.minor >= MINOR_MIN) {
            Some(kubectl) => replay_with(kubectl, name, arguments),
            None => testkit::skip(format!("needs kubectl 1.{MINOR_MIN} or newer")),
        },
        Err(missing) => missing.skip(),
    }
}

fn replay_with(kubectl: &Kubectl, name: &str, arguments: &[&str]) {
    let shell = Cli::new("/bin/bash");
    let programs = shell.directory().with_file_name("programs");
    std::fs::create_dir(&programs).expect("a folder for programs");
    std::os::unix::fs::symlink(&kubectl.path, programs.join("kubectl")).expect("a link to kubectl");
    let shell = shell
        .with_env("PATH", &format!("{}:/usr/local/bin:/usr/bin:/bin", programs.display()))
        .with_env("KUBECONFIG", "config")
        .with_timeout(Duration::from_secs(60));
    let cluster = Cli::new(testkit::binary("seaworthy"));
    let _running: Option<RunningProcess<'_>> = match std::env::var_os("KUBECTL_CLUSTER") {
        Some(config) => {
            shell.write("config", std::fs::read(&config).expect("KUBECTL_CLUSTER names a kubeconfig"));
            None
        }
        None => {
            let own = ["up", "--listen", "127.0.0.1:0", "--kubeconfig", "config"];
            let mut running = cluster.spawn(own.iter().chain(arguments));
            shell.write("config", running.wait_for_file("config"));
            Some(running)
        }
    };
    let path = format!("tests/kubectl/{name}.txt");
    let session =
        std::fs::read_to_string(Path::new(testkit::crate_directory()).join(&path)).expect("the session");
    testkit::expect_file(&path, &play(&shell, &session, kubectl.minor));
}

/// Runs the commands of a session with kubectl 1.`minor`, and returns the session with their output.
fn play(shell: &Cli, session: &str, minor: u32) -> String {
    // kubectl 1.34 added the namespace to this message.
    let deleted_from = Regex::new(r"deleted from \S+ namespace").expect("a valid pattern");
    let mut written = String::new();
    let mut lines = session.lines().peekable();
    let mut minor_min = 0;

    while let Some(line) = lines.next() {
        let Some(command) = line.strip_prefix("$ ") else {
            if line.starts_with("# ") {
                written.push_str(&format!("{line}\n"));
            }
            if let Some(since) = line.strip_prefix("# Since kubectl 1.") {
                minor_min = since.parse().expect("a minor version");
            }
            continue;
        };

        let mut command = command.to_owned();
        while let Some(more) = lines.next_if(|line| line.starts_with("> ")) {
            command.push_str(&format!("\n{}", &more[2..]));
        }

        let mut recorded = String::new();
        // Output may begin like a comment, but not after an empty line.
        let is_output = |line: &str, before: &str| {
            let is_after_gap = before == "\n" || before.ends_with("\n\n");
            !(line.starts_with("$ ") || is_after_gap && line.starts_with("# "))
        };
        while let Some(line) = lines.next_if(|line| is_output(line, &recorded)) {
            recorded.push_str(&format!("{line}\n"));
        }
        let recorded = recorded.trim_end_matches('\n');

        let output = normalise(&shell.run(["-c", &format!("{SHELL}exec 2>&1\n{command}")]).transcript());
        let output = output.trim_end_matches('\n');
        // A "Since kubectl" comment applies only to the next command.
        let is_known_difference = minor < std::mem::take(&mut minor_min)
            || (minor < 34 && output == deleted_from.replace_all(recorded, "deleted"));
        let output = if is_known_difference { recorded } else { output };

        written.push_str(&format!("$ {}\n{output}", command.replace('\n', "\n> ")));
        written.push_str(if output.is_empty() { "\n" } else { "\n\n" });
    }
    written
}

#[test]
#[ignore = "needs kubectl"]
fn discovery_lists_api_resources() {
    replay("discovery", &["--nodes", "0"]);
}

#[test]
#[ignore = "needs kubectl"]
fn explain_describes_types() {
    replay("explain", &["--nodes", "0"]);
}

#[test]
#[ignore = "needs kubectl"]
fn get_supports_every_output_format() {
    replay("get", &["--nodes", "0"]);
}

#[test]
#[ignore = "needs kubectl"]
fn describe_includes_related_objects() {
    replay("describe", &["--nodes", "0"]);
}

#[test]
#[ignore = "needs kubectl"]
fn apply_and_diff_work() {
    replay("apply", &["--nodes", "0"]);
}

#[test]
#[ignore = "needs kubectl"]
fn server_side_apply_works() {
    replay("server-side-apply", &["--nodes", "0"]);
}

#[test]
#[ignore = "needs kubectl"]
fn every_editing_command_changes_objects() {
    replay("change", &["--nodes", "0"]);
}

#[test]
#[ignore = "needs kubectl"]
fn rollout_and_rollback_work() {
    replay("rollout", &["--nodes", "0"]);
}

#[test]
#[ignore = "needs kubectl"]
fn delete_supports_every_cascade_mode() {
    replay("delete", &["--nodes", "0"]);
}

#[test]
#[ignore = "needs kubectl"]
fn create_supports_every_generator() {
    replay("create", &["--nodes", "0"]);
}

#[test]
#[ignore = "needs kubectl"]
fn auth_reports_permissions() {
    replay("access", &["--nodes", "0"]);
}

#[test]
#[ignore = "needs kubectl"]
fn node_commands_update_nodes() {
    replay("nodes", &["--nodes", "0"]);
}

#[test]
#[ignore = "needs kubectl"]
fn custom_resources_work() {
    replay("custom", &["--nodes", "0"]);
}

#[test]
#[ignore = "needs kubectl"]
fn many_pods_are_tracked_and_a_node_is_drained() {
    replay("fleet", &["--nodes", "2"]);
}

#[test]
#[ignore = "needs kubectl"]
fn wait_works() {
    replay("wait", &["--nodes", "0"]);
}

#[test]
#[ignore = "needs kubectl"]
fn container_commands_get_a_response() {
    let kubectl = match kubectls() {
        Ok(mut found) => found.pop().expect("at least one kubectl"),
        Err(missing) => return missing.skip(),
    };
    if kubectl.minor < 31 {
        return testkit::skip("needs kubectl 1.31 or newer: older ones use SPDY for exec");
    }
    let scenario = testkit::in_crate("tests/kubectl/containers.yaml");
    replay_with(&kubectl, "containers", &["--scenario", scenario]);
}

#[test]
#[ignore = "needs kubectl"]
fn every_version_gives_the_same_output() {
    let mut kubectls = match kubectls() {
        Ok(found) => found,
        Err(missing) => return missing.skip(),
    };
    // The oldest and the newest version always stay.
    while kubectls.len() > testkit::sweep(2, usize::MAX) {
        kubectls.remove(1);
    }

    let start = |kubectl: Kubectl| {
        (kubectl.minor, std::thread::spawn(move || replay_with(&kubectl, "any-version", &["--nodes", "2"])))
    };
    let sessions: Vec<_> = kubectls.into_iter().map(start).collect();
    let failed: Vec<u32> = sessions
        .into_iter()
        .filter_map(|(minor, session)| session.join().is_err().then_some(minor))
        .collect();
    assert!(failed.is_empty(), "the output differs with these minor versions of kubectl: {failed:?}");
}
