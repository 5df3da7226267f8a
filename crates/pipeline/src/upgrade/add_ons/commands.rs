//! The shell commands that apply a chart or manifests, and roll them back.

use crate::files;
use object::{ObjectExt, Value};
use redact::shell_word;
use rehearse::AddOnChange;
use source::repository::is_kustomization;
use std::path::Path;
use std::time::Duration;
use view::Workload;

/// The commands for one release. They wait for its workloads.
pub(super) struct Helm<'a> {
    pub(super) namespace: &'a str,
    pub(super) release: &'a str,
    pub(super) timeout: Duration,
}

impl Helm<'_> {
    pub(super) fn upgrade(&self, fields: &AddOnChange) -> String {
        let mut flags = vec!["--install --create-namespace".to_owned()];

        // As in the simulation, the release keeps its values unless any are given, even an empty file.
        if !fields.values.is_empty() || !fields.set.is_empty() {
            flags.push("--reset-values".to_owned());
        }
        flags.extend(fields.values.iter().map(|file| format!("--values {}", local(file))));
        flags.extend(fields.set.iter().map(|setting| format!("--set {}", shell_word(setting))));

        format!("{} {}", self.command(&format!("upgrade {}", flags.join(" "))), local(&fields.with[0]))
    }

    /// Without a revision, Helm returns to the one before the latest.
    pub(super) fn rollback(&self, revision: Option<i64>) -> String {
        let command = self.command("rollback");
        revision.map_or_else(|| command.clone(), |revision| format!("{command} {revision}"))
    }

    pub(super) fn uninstall(&self) -> String {
        self.command("uninstall --ignore-not-found")
    }

    fn command(&self, action: &str) -> String {
        format!(
            "helm {action} --namespace {} --wait --timeout {}s {}",
            shell_word(self.namespace),
            self.timeout.as_secs(),
            redact::name_argument(self.release)
        )
    }
}

/// Quotes a path so that a tool takes it neither for a flag, nor for a URL or the name of a repository.
fn local(path: &str) -> String {
    let is_explicit = ["/", "./", "../"].iter().any(|start| path.starts_with(start));
    files::quoted(&Path::new(if is_explicit { "" } else { "." }).join(path))
}

/// Returns the commands with which a person applies manifests.
pub(super) fn apply_by_hand(fields: &AddOnChange, change: &trial::ChangeUnit) -> String {
    // kubectl rejects the flag if an object names another namespace.
    let fits = change.manifests.iter().all(|it| ["", change.namespace.as_str()].contains(&it.namespace()));
    let namespace =
        if fits { format!(" --namespace {}", shell_word(&change.namespace)) } else { String::new() };

    let commands = fields.with.iter().map(|path| {
        let flag = if is_kustomization(Path::new(path)) { "--kustomize" } else { "--recursive --filename" };
        format!("kubectl apply{namespace} {flag} {}", local(path))
    });
    commands.collect::<Vec<_>>().join(" && ")
}

/// Returns the argument of kubectl for an object, without its API version: `Deployment.apps/web`.
pub(super) fn argument(object: &Value) -> String {
    match schema::split_api_version(object.api_version()).0 {
        "" => format!("{}/{}", object.kind(), object.name()),
        group => format!("{}.{group}/{}", object.kind(), object.name()),
    }
}

/// Returns a command of kubectl for one object.
pub(super) fn kubectl(action: &str, object: &Value, timeout: Duration) -> String {
    let namespace = match object.namespace() {
        "" => String::new(),
        name => format!(" --namespace {}", shell_word(name)),
    };
    format!(
        "kubectl {action}{namespace} --timeout {}s -- {}",
        timeout.as_secs(),
        shell_word(&argument(object))
    )
}

/// Returns the commands that wait for the workloads among some objects.
pub(super) fn wait_for_rollouts<'a>(
    objects: impl IntoIterator<Item = &'a Value>,
    timeout: Duration,
) -> Vec<String> {
    let rolls_out = |object: &&Value| {
        object.api_version() == "apps/v1"
            && matches!(object.kind(), "DaemonSet" | "Deployment" | "StatefulSet")
            && !Workload::of(object).is_some_and(Workload::is_updated_manually)
    };
    objects
        .into_iter()
        .filter(rolls_out)
        .map(|workload| kubectl("rollout status", workload, timeout))
        .collect()
}

/// Joins commands so that all of them run, and the result fails if one does. A partial rollback is worse than an error.
pub(super) fn all_of(commands: &[String]) -> String {
    let each: String = commands.iter().map(|command| format!("{command} || failed=1\n")).collect();
    format!("failed=0\n{each}[ $failed = 0 ]")
}
