//! The cluster of a run, and the scripts that run against it.

use super::case::Case;
use super::setting;
use crate::external::real_cluster::{RealCluster, succeed};
use crate::external::tools::conda_program;
use std::fmt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::time::Instant;
use testkit::Unavailable;

const VERSION: &str = "1.34.3";

/// What a case may create outside its namespace. Admission comes first, because it can block the other deletions.
const CLUSTER_SCOPED: &str = "validatingwebhookconfigurations,mutatingwebhookconfigurations,\
    validatingadmissionpolicybindings,validatingadmissionpolicies,namespaces,persistentvolumes,storageclasses,\
    priorityclasses,clusterroles,clusterrolebindings";

/// A script that has failed.
#[derive(Debug)]
pub struct ScriptError {
    case: Option<String>,
    stderr: String,
    status: ExitStatus,
}

impl fmt::Display for ScriptError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(case) = &self.case {
            write!(f, "{case}: ")?;
        }
        write!(f, "{} ({})", self.stderr.trim(), self.status)
    }
}

pub struct Cluster {
    /// Has a directory for each case, with its reports and the files of its scripts.
    pub reports: PathBuf,
    state: PathBuf,
    started: Instant,
    /// Stops the cluster, unless it was running before.
    _own: Option<RealCluster>,
}

impl Cluster {
    /// `tier` is the xtask command that runs the test, and `directory` is where its reports go in `target/tmp`.
    pub fn start(tier: &str, directory: &str) -> Result<Self, Unavailable> {
        let started = Instant::now();
        let (state, own) = match setting("CLUSTER") {
            Some(state) => (PathBuf::from(state), None),
            None => {
                let own = RealCluster::start(tier, VERSION, 3)?;
                own.up(VERSION, "--dns");

                let helm = conda_program("helm", "kubernetes-helm")?;
                succeed(
                    Command::new(testkit::in_crate("../../xtask/cluster/incidents.sh"))
                        .arg(own.state())
                        .arg(helm),
                );
                (own.state(), Some(own))
            }
        };

        let reports = testkit::build_scratch().join(directory);
        drop(std::fs::remove_dir_all(&reports));
        std::fs::create_dir_all(&reports).unwrap();

        Ok(Self { reports, state, started, _own: own })
    }

    pub fn kubeconfig(&self) -> String {
        self.state.join("kubeconfig").display().to_string()
    }

    #[expect(clippy::print_stdout, reason = "a long test shows its progress")]
    pub fn progress(&self, step: &str) {
        println!("{:>4} s: {step}", self.started.elapsed().as_secs());
    }

    /// Runs a script of a case, and returns its standard output.
    pub fn run(&self, case: &Case, script: &str) -> Result<String, ScriptError> {
        let mut shell = self.shell(&self.reports.join(&case.name), script);
        output(shell.env("NS", &case.name))
            .map_err(|error| ScriptError { case: Some(case.name.clone()), ..error })
    }

    pub fn kubectl(&self, arguments: &str) -> Result<String, ScriptError> {
        self.script(&format!("kubectl {arguments}"))
    }

    /// Runs a script that belongs to no case, and returns its standard output.
    pub fn script(&self, script: &str) -> Result<String, ScriptError> {
        output(&mut self.shell(&self.reports, script))
    }

    fn shell(&self, directory: &Path, script: &str) -> Command {
        let path = format!("{}:{}", self.state.join("tools").display(), std::env::var("PATH").unwrap());

        let mut shell = Command::new("timeout");
        shell.args(["5m", "sh", "-ec", script]).current_dir(directory);
        shell.env("PATH", path).env("KUBECONFIG", self.kubeconfig()).env("HOME", &self.state);
        shell
    }

    pub fn set_up(&self, case: &Case) -> Result<(), ScriptError> {
        let directory = self.reports.join(&case.name);
        std::fs::create_dir(&directory).unwrap();

        self.run(case, "kubectl create namespace $NS")?;
        self.run(case, case.text("setup"))?;

        if !case.text("healthy").is_empty() {
            std::fs::write(directory.join("healthy.yaml"), case.text("healthy")).unwrap();
            self.run(case, "kubectl apply --namespace $NS --filename healthy.yaml")?;
        }
        Ok(())
    }

    pub fn remove(&self, cases: &[&Case]) -> Result<(), ScriptError> {
        let all = self.kubectl(&format!("get {CLUSTER_SCOPED} --output name"))?;

        let mut owned = Vec::new();
        for object in all.lines() {
            let (_, name) = object.split_once('/').unwrap();
            if cases.iter().any(|case| case.owns(name)) {
                owned.push(object);
            }
        }

        if !owned.is_empty() {
            self.kubectl(&format!("delete --ignore-not-found --timeout 4m {}", owned.join(" ")))?;
        }
        Ok(())
    }
}

fn output(command: &mut Command) -> Result<String, ScriptError> {
    let output = command.output().expect("the shell starts");
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    Err(ScriptError {
        case: None,
        stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
        status: output.status,
    })
}
