//! The container runner, which uses the command line that podman and docker have in common.

use super::directories::{SharedDirectories, make_world_writable, set_mode};
use super::output::run_streaming;
use super::sandbox::{ContainerTask, ExitOutcome, Runner, Sandbox, SandboxFiles, SandboxSpec};
use super::{CancelToken, RunnerError, SandboxError, shell};
use object::{Quantity, Value};
use std::collections::VecDeque;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

/// The exit code of both engines when a container could not be created.
const ENGINE_FAILURE: i32 = 125;
/// Kubeconfigs are mounted at this path followed by their index.
const KUBECONFIG_PREFIX: &str = "/.seaworthy/kubeconfig-";
/// Variables that the engine's own process needs unchanged.
const ENGINE_ENV: [&str; 5] = ["PATH", "HOME", "DOCKER_HOST", "XDG_RUNTIME_DIR", "TMPDIR"];

/// Runs steps in containers on this machine.
pub struct ContainerRunner {
    engine: String,
    step_image: String,
    temp_dir: PathBuf,
    kubeconfigs: Vec<PathBuf>,
    host_env: Vec<(String, String)>,

    count: AtomicUsize,
}

type Variables = Vec<(String, String)>;

/// Copies the kubeconfigs that steps use, because a container's user may be unable to read the originals.
/// Returns the copies, and the environment with `KUBECONFIG` adjusted.
fn copy_kubeconfigs(
    temp_dir: &Path,
    mut host_env: Variables,
) -> Result<(Vec<PathBuf>, Variables), RunnerError> {
    let Some((_, paths)) = host_env.iter_mut().find(|(name, _)| name == "KUBECONFIG") else {
        return Ok((Vec::new(), host_env));
    };
    let directory = temp_dir.join("lent");
    let io_error = |source| RunnerError::CopyKubeconfig { directory: directory.clone(), source };
    fs::create_dir_all(&directory).and_then(|()| set_mode(&directory, 0o700)).map_err(io_error)?;
    let mut kubeconfigs = Vec::new();
    for path in std::env::split_paths(paths.as_str()).filter(|path| path.exists()) {
        let copy = directory.join(kubeconfigs.len().to_string());
        fs::copy(path, &copy).and_then(|_| set_mode(&copy, 0o644)).map_err(io_error)?;
        kubeconfigs.push(copy);
    }
    *paths =
        (0..kubeconfigs.len()).map(|at| format!("{KUBECONFIG_PREFIX}{at}")).collect::<Vec<_>>().join(":");
    Ok((kubeconfigs, host_env))
}

impl ContainerRunner {
    /// Selects podman or docker, whichever works first. Steps receive the variables in `host_env`, and use
    /// `step_image` if they name no image.
    pub fn new(temp_dir: PathBuf, host_env: Variables, step_image: String) -> Result<Self, RunnerError> {
        let mut attempts = Vec::new();
        for engine in ["podman", "docker"] {
            let result =
                host::process::output(Command::new(engine).args(["ps", "--quiet"]), super::ENGINE_TIMEOUT);
            let stderr = match result {
                Ok(outcome) if outcome.status.success() => {
                    tracing::debug!(engine, "using container engine");
                    let (kubeconfigs, host_env) = copy_kubeconfigs(&temp_dir, host_env)?;
                    let engine = engine.to_owned();
                    return Ok(Self {
                        engine,
                        step_image,
                        temp_dir,
                        kubeconfigs,
                        host_env,
                        count: AtomicUsize::new(0),
                    });
                }
                Ok(outcome) => String::from_utf8_lossy(&outcome.stderr)
                    .lines()
                    .last()
                    .unwrap_or("failed without an error message")
                    .to_owned(),
                Err(error) => error.to_string(),
            };
            attempts.push((engine, stderr));
        }
        Err(RunnerError::NoContainerEngine { attempts })
    }
}

impl Runner for ContainerRunner {
    fn open(&self, pod: &SandboxSpec) -> Result<Arc<dyn Sandbox>, SandboxError> {
        let at = self.count.fetch_add(1, Ordering::Relaxed);
        let root = self.temp_dir.join(at.to_string());
        let directories =
            SharedDirectories::create(root.clone(), &pod.shared, false).and_then(|directories| {
                make_world_writable(&root)?;
                Ok(directories)
            });
        let directories = directories.map_err(|error| SandboxError::file(&root, error))?;
        let name = format!("seaworthy-{}-{at}", std::process::id());
        let engine = self.engine.clone();
        let kubeconfigs = self.kubeconfigs.clone();
        let host_env = self.host_env.clone();
        Ok(Arc::new(ContainerSandbox {
            engine,
            step_image: self.step_image.clone(),
            name,
            directories,
            kubeconfigs,
            host_env,
            count: AtomicUsize::new(0),
            last: Mutex::default(),
        }))
    }
}

struct ContainerSandbox {
    engine: String,
    step_image: String,
    name: String,
    directories: SharedDirectories,
    kubeconfigs: Vec<PathBuf>,
    host_env: Vec<(String, String)>,
    count: AtomicUsize,
    /// The image of the most recent step.
    last: Mutex<String>,
}

impl ContainerSandbox {
    fn command(&self, task: &ContainerTask, name: &str) -> Command {
        let container = &task.container;
        let mut command = Command::new(&self.engine);
        command.args(["run", "--rm", "--name", name, "--network", "host", "--security-opt", "label=disable"]);

        for (path, at) in self.directories.all() {
            command.arg("--volume").arg(format!("{}:{path}", at.display()));
        }
        for (at, path) in self.kubeconfigs.iter().enumerate() {
            command.arg("--volume").arg(format!("{}:{KUBECONFIG_PREFIX}{at}:ro", path.display()));
        }
        if !task.directory.is_empty() {
            command.args(["--workdir", &task.directory]);
        }

        // Values are passed in the environment, because other users of this machine can read command lines.
        for (name, value) in self.host_env.iter().chain(&task.env) {
            if ENGINE_ENV.contains(&name.as_str()) {
                command.args(["--env", &format!("{name}={value}")]);
            } else {
                command.args(["--env", name]).env(name, value);
            }
        }

        let context = &container["securityContext"];
        let text = |value: &Value| (!value.is_null()).then(|| crate::expression::text(value));
        if let Some(user) = text(&context["runAsUser"]) {
            let group = text(&context["runAsGroup"]).map(|group| format!(":{group}")).unwrap_or_default();
            command.args(["--user", &format!("{user}{group}")]);
        }
        if context["privileged"].bool() {
            command.arg("--privileged");
        }

        let limits = &container["resources"]["limits"];
        for (name, option) in [("memory", "--memory"), ("cpu", "--cpus")] {
            if let Ok(limit) = Quantity::of(&limits[name]) {
                command.args([option, &limit.approximate().to_string()]);
            }
        }

        let pull = match container["imagePullPolicy"].str() {
            "Always" => "always",
            "Never" => "never",
            _ => "missing",
        };
        command.args(["--pull", pull]);

        let mut script = task.shell.as_ref().map(|script| shell::argv(script).to_vec());
        if let (Some(words), Some(inspection)) = (&mut script, &task.inspection) {
            words.splice(..0, shell::inspection_prefix(inspection));
        }
        let words = script.as_ref().or(task.command.as_ref()).map_or(&[][..], Vec::as_slice);
        if let Some(first) = words.first() {
            command.args(["--entrypoint", first]);
        }

        let image = container["image"].as_str().unwrap_or(&self.step_image);
        image.clone_into(&mut self.last.lock().unwrap_or_else(PoisonError::into_inner));
        let args_of_task = task.args.iter().flatten().filter(|_| script.is_none());
        command.arg(image).args(words.iter().skip(1)).args(args_of_task);
        command
    }

    fn engine(&self, words: &[&str]) {
        // This fails if the container is already gone.
        drop(host::process::output(Command::new(&self.engine).args(words), super::ENGINE_TIMEOUT));
    }
}

impl Sandbox for ContainerSandbox {
    fn run(
        &self,
        task: &ContainerTask,
        on_line: &(dyn Fn(&str) + Sync),
        cancel: &CancelToken,
    ) -> ExitOutcome {
        let name = format!("{}-{}", self.name, self.count.fetch_add(1, Ordering::Relaxed));
        let last = Mutex::new(VecDeque::new());
        let record_line = |line: &str| {
            let mut last = last.lock().unwrap_or_else(PoisonError::into_inner);
            last.push_back(line.to_owned());
            if last.len() > 3 {
                last.pop_front();
            }
            on_line(line);
        };
        let end = || self.engine(&["rm", "--force", &name]);
        let outcome = run_streaming(&mut self.command(task, &name), &record_line, cancel, &end);
        let last: Vec<String> = last.into_inner().unwrap_or_else(PoisonError::into_inner).into();
        match outcome {
            ExitOutcome::Exited(ENGINE_FAILURE) => {
                ExitOutcome::Error(format!("could not create the container: {}", last.join("; ")))
            }
            ExitOutcome::Exited(126 | 127) if task.shell.is_none() => {
                let image = task.container["image"].as_str().unwrap_or(&self.step_image);
                let first = task.command.as_ref().and_then(|words| words.first());
                ExitOutcome::MissingPrograms(vec![first.map_or_else(
                    || format!("the entrypoint of image {image}"),
                    |first| format!("{first} (in image {image})"),
                )])
            }
            outcome => outcome,
        }
    }

    fn files(&self) -> &dyn SandboxFiles {
        &self.directories
    }
}

impl Drop for ContainerSandbox {
    fn drop(&mut self) {
        let root: &Path = &self.directories.root;
        if fs::remove_dir_all(root).is_err() && root.exists() {
            // Files that belong to a container's user must be removed from within a container.
            let volume = format!("{}:/gone", root.display());
            let image = self.last.lock().unwrap_or_else(PoisonError::into_inner).clone();
            self.engine(&[
                "run",
                "--rm",
                "--volume",
                &volume,
                "--user",
                "0",
                "--entrypoint",
                "/bin/sh",
                &image,
                "-c",
                "rm -rf /gone/*",
            ]);
            drop(fs::remove_dir_all(root));
        }
    }
}
