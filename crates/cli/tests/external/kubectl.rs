//! The real kubectl against `seaworthy up`: whole sessions, each output that of a real cluster.
//!
//! A session is a file: lines `$ COMMAND` (`> ` goes on with the command), then what it answered. They were recorded on
//! Kubernetes 1.36.3, and are again by `KUBECTL_CLUSTER=KUBECONFIG UPDATE_EXPECT=1 cargo test -p seaworthy --test kubectl`
//! with the kubeconfig of a fresh control plane without nodes (`cargo xtask reference`).
//!
//! `cargo xtask reference` also builds the kubectl. Without it each test says that it was skipped. One session is also
//! played with every kubectl beside the one in `PATH`, old and new, for users have any of them.

#![cfg(unix)]

#[path = "common/kubectl.rs"]
mod programs;

use programs::{built, say};
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::time::Duration;

use regex::Regex;
use testkit::{Cli, Running};

/// What sessions may use besides kubectl: `says TEXT COMMAND…` repeats a command until its output holds the text, for
/// controllers take their time.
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

/// What differs from run to run, and the word for it.
static VARYING: LazyLock<Vec<(Regex, &str)>> = LazyLock::new(|| {
    let rules = [
        (r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z", "<time>"),
        (r"(Mon|Tue|Wed|Thu|Fri|Sat|Sun), \d\d \w{3} \d{4} \d\d:\d\d:\d\d [+-]\d{4}", "<time>"),
        (r"[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}", "<uid>"),
        (r#"((?i:resource ?version)\\?"?: *\\?"?)\d+"#, "$1<rv>"),
        (r"\b10\.\d+\.\d+\.\d+\b", "<ip>"),
        (r"127\.0\.0\.1:\d+", "<address>"),
        (r":3[0-2]\d{3}/", ":<port>/"),
        // The hash of a pod template and what is drawn for a name.
        (r"pod-template-hash=[0-9a-z]+", "pod-template-hash=<hash>"),
        (r"-[bcdfghjklmnpqrstvwxz2456789]{8,10}\b", "-<hash>"),
        (r"-[bcdfghjklmnpqrstvwxz2456789]{5}\b", "-<rand>"),
    ];
    rules.map(|(rule, word)| (Regex::new(rule).expect("a rule of this file"), word)).into()
});

/// Ages, which stand in columns of their own. `250m` is none, but a quarter of a processor: no session lasts minutes.
static AGE: LazyLock<Regex> = LazyLock::new(|| {
    let rule = r"^(\d+[shdy]|(\d+[smhdy]){2,})( \(x\d+ over \w+\))?$";
    Regex::new(rule).expect("a rule of this file")
});

/// Replaces what varies; columns keep their order and lose their width, which it may have changed.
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

/// Plays a session again and compares all of it.
fn replay(name: &str, arguments: &[&str]) {
    match built() {
        Some(kubectl) => replay_with(&kubectl, name, arguments),
        None => {
            say(&format!(
                "kubectl {name}: skipped, there is no kubectl; cargo xtask reference builds it with Go"
            ));
        }
    }
}

fn replay_with(kubectl: &Path, name: &str, arguments: &[&str]) {
    let shell = Cli::new("/bin/bash");
    let programs = shell.folder().with_file_name("programs");
    std::fs::create_dir(&programs).expect("a folder for programs");
    std::os::unix::fs::symlink(kubectl, programs.join("kubectl")).expect("a link to kubectl");
    let shell = shell
        .with_env("PATH", &format!("{}:/usr/local/bin:/usr/bin:/bin", programs.display()))
        .with_env("KUBECONFIG", "config")
        .with_timeout(Duration::from_secs(60));
    let cluster = Cli::new(env!("CARGO_BIN_EXE_seaworthy"));
    let _running: Option<Running<'_>> = match std::env::var_os("KUBECTL_CLUSTER") {
        Some(config) => {
            shell.write("config", std::fs::read(&config).expect("KUBECTL_CLUSTER names a kubeconfig"));
            None
        }
        None => {
            let own = ["up", "--listen", "127.0.0.1:0", "--kubeconfig", "config"];
            let mut running = cluster.begin(own.iter().chain(arguments));
            shell.write("config", running.writes("config"));
            Some(running)
        }
    };
    let path = format!("tests/kubectl/{name}.txt");
    let session =
        std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(&path)).expect("the session");
    testkit::expect_file(env!("CARGO_MANIFEST_DIR"), &path, &play(&shell, &session));
}

/// Gives the version that a kubectl says it has, for example `v1.33.1`.
fn version_of(kubectl: &Path) -> String {
    let said = Cli::new(kubectl).run(["version", "--client", "--output=json"]);
    let version = said.stdout.split('"').skip_while(|word| *word != "gitVersion").nth(2);
    version.unwrap_or_else(|| panic!("{}: {}", kubectl.display(), said.transcript())).to_owned()
}

/// Runs the commands of a session and writes it anew.
fn play(shell: &Cli, session: &str) -> String {
    let mut written = String::new();
    let mut lines = session.lines().peekable();
    let mut is_after_gap = true;
    while let Some(line) = lines.next() {
        // Output may begin like a comment, but not after an empty line.
        let may_be_comment = std::mem::replace(&mut is_after_gap, line.is_empty());
        let Some(command) = line.strip_prefix("$ ") else {
            if line.starts_with("# ") && may_be_comment {
                written.push_str(&format!("{line}\n"));
            }
            continue;
        };
        let mut command = command.to_owned();
        while let Some(more) = lines.next_if(|line| line.starts_with("> ")) {
            command.push_str(&format!("\n{}", &more[2..]));
        }
        let ran = shell.run(["-c", &format!("{SHELL}exec 2>&1\n{command}")]);
        let output = normalise(&ran.transcript());
        let output = output.trim_end_matches('\n');
        written.push_str(&format!("$ {}\n", command.replace('\n', "\n> ")));
        written.push_str(if output.is_empty() { "" } else { output });
        written.push_str(if output.is_empty() { "\n" } else { "\n\n" });
    }
    written
}

#[test]
fn it_learns_what_there_is() {
    replay("discovery", &["--nodes", "0"]);
}

#[test]
fn it_explains_types() {
    replay("explain", &["--nodes", "0"]);
}

#[test]
fn it_shows_objects_in_every_form() {
    replay("get", &["--nodes", "0"]);
}

#[test]
fn it_describes_objects_with_what_belongs_to_them() {
    replay("describe", &["--nodes", "0"]);
}

#[test]
fn it_applies_and_shows_differences() {
    replay("apply", &["--nodes", "0"]);
}

#[test]
fn it_lets_the_server_apply() {
    replay("server-side-apply", &["--nodes", "0"]);
}

#[test]
fn it_changes_objects_in_every_way() {
    replay("change", &["--nodes", "0"]);
}

#[test]
fn it_rolls_out_and_back() {
    replay("rollout", &["--nodes", "0"]);
}

#[test]
fn it_deletes_with_every_cascade() {
    replay("delete", &["--nodes", "0"]);
}

#[test]
fn it_creates_with_every_generator() {
    replay("create", &["--nodes", "0"]);
}

#[test]
fn it_asks_what_one_may_do() {
    replay("access", &["--nodes", "0"]);
}

#[test]
fn it_writes_on_nodes() {
    replay("nodes", &["--nodes", "0"]);
}

#[test]
fn it_knows_resources_of_ones_own() {
    replay("custom", &["--nodes", "0"]);
}

#[test]
fn it_follows_a_fleet_of_pods_and_drains_a_node() {
    replay("fleet", &["--nodes", "2"]);
}

#[test]
fn it_waits() {
    replay("wait", &["--nodes", "0"]);
}

#[test]
fn it_looks_into_containers() {
    // Older ones speak with containers by SPDY.
    let speaks = |kubectl: &PathBuf| {
        let version = version_of(kubectl);
        version.split('.').nth(1).and_then(|minor| minor.parse::<u32>().ok()).is_some_and(|minor| minor >= 31)
    };
    match programs::all().into_iter().rfind(speaks) {
        Some(kubectl) => {
            let scenario = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/kubectl/containers.yaml");
            replay_with(&kubectl, "containers", &["--scenario", scenario]);
        }
        None => say("it_looks_into_containers: skipped, there is no kubectl of 1.31 or newer in PATH"),
    }
}

#[test]
fn every_version_is_served_alike() {
    let kubectls = programs::all();
    if kubectls.is_empty() {
        return say("every_version_is_served_alike: skipped, there is no kubectl in PATH");
    }
    let begin = |kubectl: PathBuf| {
        (
            version_of(&kubectl),
            std::thread::spawn(move || replay_with(&kubectl, "any-version", &["--nodes", "2"])),
        )
    };
    let sessions: Vec<_> = kubectls.into_iter().map(begin).collect();
    let played: Vec<(String, bool)> =
        sessions.into_iter().map(|(version, session)| (version, session.join().is_ok())).collect();
    let versions = |alike: bool| -> Vec<&str> {
        played.iter().filter(|(_, was)| *was == alike).map(|(version, _)| version.as_str()).collect()
    };
    say(&format!("kubectl {} were played with", versions(true).join(", ")));
    assert_eq!(versions(false), [""; 0], "these differ");
}
