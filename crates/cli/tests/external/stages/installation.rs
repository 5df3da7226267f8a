//! A cluster with the workloads, the chart and a receiver of its notifications.

use crate::external::cluster_workflows::build_image;
use crate::external::incidents::cluster::{Cluster, ScriptError};
use crate::external::tools::conda_program;
use serde::Deserialize;
use serde_json::Value;
use std::path::Path;
use testkit::{CratePath, Unavailable};

pub static FIXTURES: CratePath = CratePath::new("tests/fixtures/stages");

/// An item of `changes` in the JSON of a webhook.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Notification {
    pub incident: Option<u64>,
    pub status: String,
    pub severity: String,
    pub subject: String,
    pub summary: String,
    pub diagnosis: Vec<String>,
    pub consequences: Vec<String>,
}

#[derive(Deserialize)]
struct Message {
    changes: Vec<Notification>,
}

pub struct Installation {
    cluster: Cluster,
}

impl Installation {
    /// Returns when the runs that follow the installation have ended.
    pub fn start(name: &str) -> Result<Self, Unavailable> {
        let installation = Self { cluster: Cluster::start("stages", &format!("stages/{name}"))? };
        let traefik = conda_program("traefik", "traefik")?;
        let image = build_image(&installation.cluster.reports.join("dist"));

        installation.progress("starting the workloads");
        installation.run(&format!("import_image {}", quoted(&image)));
        installation.run(&format!("create_workloads {}", quoted(&traefik)));
        installation.run("wait_for_workloads");

        installation.progress("installing the chart");
        installation.run("install_chart");
        installation.run("wait_for_first_runs");

        installation.progress("the hour begins");
        Ok(installation)
    }

    pub fn progress(&self, step: &str) {
        self.cluster.progress(step);
    }

    /// Runs a script that can call the functions of `functions.sh`, and returns its standard output.
    pub fn try_run(&self, script: &str) -> Result<String, ScriptError> {
        let fixtures = quoted(Path::new(FIXTURES.as_str()));
        self.cluster.script(&format!("FIXTURES={fixtures}\n. \"$FIXTURES/functions.sh\"\n{script}"))
    }

    pub fn run(&self, script: &str) -> String {
        self.try_run(script).unwrap_or_else(|error| panic!("{script}: {error}"))
    }

    /// Returns everything that the receiver has got, oldest first.
    pub fn notifications(&self) -> Vec<Notification> {
        let text = self.run("messages");
        std::fs::write(self.cluster.reports.join("messages.jsonl"), &text).unwrap();
        assert!(!text.contains("made-up-password"), "{text}");

        let mut notifications = Vec::new();
        // The receiver may still be writing the last line.
        for line in text.split_inclusive('\n').filter(|line| line.ends_with('\n')) {
            let message: Message = serde_json::from_str(line).expect(line);
            assert!(!message.changes.is_empty(), "{line}");
            notifications.extend(message.changes);
        }
        notifications
    }

    pub fn created_pods(&self) -> usize {
        self.run("created_pods").trim().parse().expect("a number")
    }

    /// Counts the runs of a task that reached a verdict.
    pub fn completed_runs(&self, task: &str) -> usize {
        let page = self.run(&format!("page '/api/v1/runs?task={task}'"));
        let list: Value = serde_json::from_str(&page).expect("JSON");

        let runs = list["items"].as_array().expect("a list");
        runs.iter().filter(|run| matches!(run["state"].as_str(), Some("pass" | "warn" | "fail"))).count()
    }
}

fn quoted(path: &Path) -> String {
    shlex::try_quote(path.to_str().expect("UTF-8")).expect("paths have no NUL").into_owned()
}
