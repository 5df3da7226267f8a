//! Runs the examples of one page in one shell, against simulated clusters.

use super::ROOT;
use super::page::Step;
use crate::common::cli;
use object::{Value, value};
use std::collections::BTreeMap;
use std::fmt::Write;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::time::Duration;
use testkit::{Cli, RunningProcess, TestDir};

/// The arguments of `seaworthy up` for a cluster for which the page gives none.
const DEFAULT_CLUSTER: [&str; 4] = ["-f", "crates/cli/tests/fixtures/manual-shop.yaml", "--after", "10m"];

/// What the commands of one block did.
pub struct Transcript {
    /// One for each command.
    pub exit_codes: Vec<String>,
    pub stdout: String,
    /// Not compared, because a slow machine prints more progress messages.
    pub stderr: String,
}

/// The running clusters of a page, and the kubeconfig that `seaworthy up` wrote for each context.
struct Clusters<'a> {
    server: &'a Cli,
    processes: Vec<RunningProcess<'a>>,
    contexts: BTreeMap<String, Value>,
}

impl Clusters<'_> {
    fn start(&mut self, context: &str, arguments: &[String]) {
        let file = format!("kubeconfig-{}", self.processes.len());
        let mut up = vec!["up", "--listen", "127.0.0.1:0", "--kubeconfig", &file];
        up.extend(arguments.iter().map(String::as_str));
        if arguments.is_empty() {
            up.extend(DEFAULT_CLUSTER);
        }

        let mut process = self.server.spawn(up);
        let kubeconfig = object::yaml::parse(&process.wait_for_file(&file)).unwrap();
        self.contexts.insert(context.to_owned(), kubeconfig);
        self.processes.push(process);
    }

    fn kubeconfig(&self) -> String {
        let mut clusters = Vec::new();
        let mut users = Vec::new();
        let mut contexts = Vec::new();
        for (name, own) in &self.contexts {
            clusters.push(value!({"name": name, "cluster": &own["clusters"][0]["cluster"]}));
            users.push(value!({"name": name, "user": &own["users"][0]["user"]}));
            contexts.push(value!({"name": name, "context": {"cluster": name, "user": name}}));
        }

        object::yaml::to_string(&value!({
            "apiVersion": "v1", "kind": "Config", "current-context": "prod",
            "clusters": clusters, "users": users, "contexts": contexts,
        }))
    }
}

/// Runs the steps with `programs` on the path, and returns a transcript for each [`Step::Run`].
pub fn run(steps: &[Step], programs: &[(&str, PathBuf)]) -> Vec<Transcript> {
    // A workflow step has a private /tmp, in which only the kubeconfig's directory is visible.
    let tools = TestDir::new();
    for (name, program) in programs {
        symlink(program, tools.path().join(name)).unwrap();
    }
    let shell = Cli::new("/bin/bash")
        .with_env("PATH", &format!("{}:/usr/bin:/bin", tools.path().display()))
        .with_env("KUBECONFIG", &tools.path().join("kubeconfig").to_string_lossy())
        .with_timeout(Duration::from_secs(900));

    // Markers name their fixtures relative to the repository.
    let server = cli();
    symlink(Path::new(ROOT.as_str()).join("crates"), server.directory().join("crates")).unwrap();
    let mut clusters = Clusters { server: &server, processes: Vec::new(), contexts: BTreeMap::new() };
    for context in ["prod", "staging"] {
        clusters.start(context, &[]);
    }
    tools.write("kubeconfig", clusters.kubeconfig());

    // The files of the test itself stay outside the working directory, where commands do not see them.
    let mut script = "set -o pipefail\n".to_owned();
    let mut examples = Vec::new();
    for (index, step) in steps.iter().enumerate() {
        match step {
            Step::Save { name, text } => {
                // A waiver in the manual has a realistic date, on which this test must not start to fail.
                shell.write(&format!("../{index}"), text.replace(" until: 20", " until: 29"));
                writeln!(script, "mkdir -p \"$(dirname '{name}')\" && cp ../{index} '{name}' || exit")
                    .unwrap();
            }
            Step::Cluster { context, arguments } => {
                clusters.start(context, arguments);
                shell.write(&format!("../{index}"), clusters.kubeconfig());
                writeln!(script, "cp ../{index} \"$KUBECONFIG\" || exit").unwrap();
            }
            Step::Run(example) => {
                for command in &example.commands {
                    writeln!(
                        script,
                        "{{ {command}\n}} >> ../{index}.out 2>> ../{index}.err; echo $? >> ../{index}.exit"
                    )
                    .unwrap();
                }
                examples.push(index);
            }
            Step::CheckOptions(_) => {}
        }
    }
    shell.run(["-c", &script]).exits(0);

    let transcript = |index: usize| Transcript {
        exit_codes: shell.read(&format!("../{index}.exit")).lines().map(str::to_owned).collect(),
        stdout: shell.read(&format!("../{index}.out")),
        stderr: shell.read(&format!("../{index}.err")),
    };
    examples.into_iter().map(transcript).collect()
}
