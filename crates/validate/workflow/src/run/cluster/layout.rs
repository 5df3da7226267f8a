//! The parts of a pod that depend on its steps and cannot change after the pod is created.

use super::super::directories::{SHARED_MOUNTS, is_below};
use super::super::sandbox::{ContainerTask, SandboxSpec};
use crate::expression::absolute_path;
use object::{CollectMap, Value};
use std::collections::{BTreeMap, BTreeSet};

/// The container that runs its image's entrypoint. It runs only once.
pub(in crate::run) const ENTRYPOINT_CONTAINER: &str = "entrypoint";
/// The maximum number of step containers in one pod.
const CONTAINERS_MAX: usize = 8;
/// The resources that a container may have a limit for without requesting them.
pub(super) const SHARED_RESOURCES: [&str; 3] = ["cpu", "memory", "ephemeral-storage"];

/// What all containers of a pod have in common. With one user per pod, the agent can read every file.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Common {
    pub security_context: Value,
    pub mounts: Vec<Value>,
    /// The variables that `subPathExpr` refers to.
    pub env: Vec<Value>,
}

/// A container for steps. All steps that need the same one share it.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct StepContainer {
    pub image: String,
    pub pull_policy: Value,
    pub resources: Value,
    /// Empty unless the container runtime must create the directory or start the command in it.
    pub directory: String,
    /// The paths of content outside the volumes.
    pub content: Vec<String>,
    /// The number of arguments, if the container runs its image's entrypoint instead of the agent.
    pub entrypoint_args: Option<usize>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Layout {
    pub common: Common,
    pub containers: Vec<StepContainer>,
    /// Whether the agent gets the resources of the first step, because a LimitRange rejects its own.
    pub copies_resources: bool,
}

impl Common {
    pub(super) fn of(spec: &SandboxSpec, task: &ContainerTask) -> Self {
        let directory = if task.directory.is_empty() { "/data" } else { &task.directory };
        let own = task.container["volumeMounts"].items().iter();
        let own = own.map(|mount| {
            mount.clone().with(&["mountPath"], absolute_path(mount["mountPath"].str(), directory))
        });
        // As with the other runners, a step also has the volumes that other steps mount.
        let is_fixed = |mount: &&Value| mount["subPathExpr"].is_null() && !mount.to_string().contains("{{");
        let shared = spec.shared.iter().filter(is_fixed).cloned();
        let by_path: BTreeMap<String, Value> =
            shared.rev().chain(own).map(|mount| (mount["mountPath"].str().to_owned(), mount)).collect_map();
        Self {
            security_context: task.container["securityContext"].clone(),
            mounts: by_path.into_values().collect(),
            env: task.container["env"].items().to_vec(),
        }
    }
}

impl StepContainer {
    pub(super) fn of(spec: &SandboxSpec, task: &ContainerTask, content: Vec<String>) -> Self {
        let has_command =
            task.shell.is_some() || task.command.as_ref().is_some_and(|words| !words.is_empty());
        let is_writable = SHARED_MOUNTS.iter().any(|mount| is_below(&task.directory, mount));
        let own = &task.container["resources"];
        Self {
            image: task.container["image"].as_str().unwrap_or(&spec.step_image).to_owned(),
            pull_policy: task.container["imagePullPolicy"].clone(),
            resources: if own.is_empty() { spec.settings["pod"]["resources"].clone() } else { own.clone() },
            directory: if has_command && is_writable { String::new() } else { task.directory.clone() },
            content,
            entrypoint_args: (!has_command).then(|| task.args.as_ref().map_or(0, Vec::len)),
        }
    }

    /// Returns whether the container needs a resource, such as a GPU, that it would also occupy while idle.
    fn has_devices(&self) -> bool {
        let mut names = self.resources["limits"].entries().chain(self.resources["requests"].entries());
        names.any(|(name, _)| !SHARED_RESOURCES.contains(&name.as_str()))
    }
}

impl Layout {
    /// Returns the layout for a container, together with those of the `others` that can share its pod.
    pub(super) fn new(
        common: Common,
        first: StepContainer,
        others: impl Iterator<Item = (Common, StepContainer)>,
    ) -> Self {
        let mut containers = vec![first];
        for (other, container) in others {
            let can_wait = container.entrypoint_args.is_none() && !container.has_devices();
            if other == common
                && can_wait
                && !containers.contains(&container)
                && containers.len() < CONTAINERS_MAX
            {
                containers.push(container);
            }
        }
        Self { common, containers, copies_resources: false }
    }

    pub(super) fn name(&self, at: usize) -> String {
        if self.containers[at].entrypoint_args.is_some() {
            ENTRYPOINT_CONTAINER.to_owned()
        } else {
            format!("step-{at}")
        }
    }
}

/// Returns whether the outline of a task has all that its container depends on.
pub(super) fn is_known(task: &ContainerTask) -> bool {
    let fields = ["image", "imagePullPolicy", "resources", "securityContext", "volumeMounts", "workingDir"];
    // An outline has no variables, which `subPathExpr` needs.
    task.container["volumeMounts"].items().iter().all(|mount| mount["subPathExpr"].is_null())
        && fields.iter().all(|field| !task.container[*field].to_string().contains("{{"))
}

/// Returns the directory of a file in a list of content, unless that is the root directory.
pub(super) fn parent(path: &str) -> Option<&str> {
    path.rsplit_once('/')
        .filter(|(parent, name)| !parent.is_empty() && !name.is_empty())
        .map(|(parent, _)| parent)
}

/// Returns the paths to mount for content. A file gets its whole directory, in which steps can then write, unless
/// the image has files there. Returns `None` if `is_occupied` does not know a directory.
pub(super) fn content_mounts(
    content: &BTreeSet<String>,
    is_occupied: impl Fn(&str) -> Option<bool>,
) -> Option<Vec<String>> {
    let mut paths = BTreeSet::new();
    for path in content {
        paths.insert(match parent(path) {
            Some(parent) if !is_occupied(parent)? => parent,
            _ => path.trim_end_matches('/'),
        });
    }
    let is_outermost = |path: &&&str| !paths.iter().any(|other| other != *path && is_below(path, other));
    Some(paths.iter().filter(is_outermost).map(|path| (*path).to_owned()).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn content_hides_no_file_of_the_image() {
        let content =
            ["/load.js", "/etc/app.conf", "/www/a", "/www/css/b", "/repo/"].map(str::to_owned).into();
        let mounts = content_mounts(&content, |directory| Some(directory == "/etc"));
        assert_eq!(mounts.unwrap(), ["/etc/app.conf", "/load.js", "/repo", "/www"]);
        assert_eq!(content_mounts(&content, |_| None), None);
    }
}
