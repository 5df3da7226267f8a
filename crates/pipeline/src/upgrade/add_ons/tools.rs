//! Runs the user's `helm` and `kubectl` against the cluster of a live upgrade, to prepare its steps.

use super::commands::argument;
use crate::failure::Failure;
use crate::files;
use host::files::TempDir;
use kubeclient::{ChildKubeconfig, ClientConfig};
use object::{ObjectExt, Value, json, value};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::{Command, Output};
use std::time::Duration;

const TIME_MAX: Duration = Duration::from_mins(5);

pub(super) struct Tools {
    kubeconfig: ChildKubeconfig,
    /// Only the user can read it, because manifests may contain Secrets.
    directory: TempDir,
    files: Cell<usize>,
}

impl Tools {
    pub(super) fn new(cluster: &ClientConfig) -> Result<Self, Failure> {
        let failure = |error| Failure::unchecked(format!("cannot create a temporary directory: {error}"));
        Ok(Self {
            kubeconfig: ChildKubeconfig::new(cluster).map_err(failure)?,
            directory: host::files::temporary_directory("add-ons").map_err(failure)?,
            files: Cell::new(0),
        })
    }

    /// Writes objects to a file that lasts as long as this value.
    pub(super) fn write(&self, objects: &[Value]) -> Result<PathBuf, Failure> {
        let path = self.directory.path().join(format!("{}.json", self.files.replace(self.files.get() + 1)));
        let list = value!({"apiVersion": "v1", "kind": "List", "items": objects.to_vec()});

        files::write_private(&path, &json::to_string(&list))?;
        Ok(path)
    }

    /// Returns the revision that a release runs, or `None` if it is not installed.
    pub(super) fn revision(&self, namespace: &str, release: &str) -> Result<Option<i64>, Failure> {
        let output =
            self.output("helm", &["history", "--output", "json", "--namespace", namespace, "--", release])?;
        if String::from_utf8_lossy(&output.stderr).contains("release: not found") {
            return Ok(None);
        }

        let history = parse("helm", &output)?;
        let deployed = history.items().iter().rfind(|entry| entry["status"] == "deployed");
        let installed = history.items().last().filter(|entry| entry["status"] != "uninstalled");
        Ok(deployed.or(installed).map(|entry| entry["revision"].int()))
    }

    /// Returns each of some objects as the cluster has it, if it exists. The cluster must know their kinds.
    pub(super) fn get(&self, objects: &[&Value]) -> Result<Vec<Option<Value>>, Failure> {
        let mut by_namespace: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for object in objects {
            by_namespace.entry(object.namespace()).or_default().push(argument(object));
        }

        let mut found = BTreeMap::new();
        for (namespace, names) in by_namespace {
            let mut arguments =
                vec!["get", "--ignore-not-found", "--output", "json", "--namespace", namespace, "--"];
            arguments.extend(names.iter().map(String::as_str));

            let listed = parse("kubectl", &self.output("kubectl", &arguments)?)?;
            let items =
                if listed.kind() == "List" { listed["items"].items() } else { std::slice::from_ref(&listed) };
            found.extend(items.iter().map(|live| ((namespace, argument(live)), live.clone())));
        }
        Ok(objects.iter().map(|object| found.get(&(object.namespace(), argument(object))).cloned()).collect())
    }

    /// Creates or overwrites objects.
    pub(super) fn store(&self, objects: &[Value]) -> Result<(), Failure> {
        let file = self.write(objects)?.display().to_string();
        let arguments =
            ["apply", "--server-side", "--force-conflicts", "--output", "json", "--filename", &file];

        parse("kubectl", &self.output("kubectl", &arguments)?).map(drop)
    }

    fn output(&self, program: &str, arguments: &[&str]) -> Result<Output, Failure> {
        let mut command = Command::new(program);
        self.kubeconfig.apply(command.args(arguments));

        host::process::output(&mut command, TIME_MAX).map_err(|error| match error.kind() {
            std::io::ErrorKind::NotFound => Failure::usage(format!("{program} is not on the PATH"))
                .hint(format!("install {program}, or give the step the commands `run` and `runBack`")),
            _ => not_started(program, &error.to_string()),
        })
    }
}

fn parse(program: &str, output: &Output) -> Result<Value, Failure> {
    if !output.status.success() {
        return Err(not_started(program, String::from_utf8_lossy(&output.stderr).trim()));
    }
    if output.stdout.trim_ascii().is_empty() {
        return Ok(Value::Null);
    }

    let limits = json::Limits { bytes_max: usize::MAX, ..json::Limits::default() };
    json::parse_within(&output.stdout, limits).map_err(|_| not_started(program, "its output is not JSON"))
}

fn not_started(program: &str, reason: &str) -> Failure {
    Failure::unchecked(format!(
        "no step was started, because {program} failed: {}",
        redact::free_text(reason)
    ))
}
