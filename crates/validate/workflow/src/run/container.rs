//! Steps in containers of this machine, by the command line that podman and docker share.

use super::directories::{Folders, open_to_all, set_mode};
use super::output::Output;
use super::sandbox::{Ended, Files, Place, Pod, Runner, Stop, Task};
use super::{IMAGE, shell};
use object::{Quantity, Value};
use std::collections::VecDeque;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

/// The code with which both say that a container could not be made.
const NOT_MADE: i32 = 125;
/// Where containers find kubeconfigs, by their numbers.
const CONFIG: &str = "/.seaworthy/kubeconfig-";
/// Variables that the command line itself needs as they are here.
const OWN: [&str; 5] = ["PATH", "HOME", "DOCKER_HOST", "XDG_RUNTIME_DIR", "TMPDIR"];

/// Runs steps in containers of this machine.
pub struct Containers {
    engine: String,
    scratch: PathBuf,
    configs: Vec<PathBuf>,
    passed: Vec<(String, String)>,
    kept: super::Kept,
    count: AtomicUsize,
}

/// Variables with their values.
type Variables = Vec<(String, String)>;

/// Copies the kubeconfigs that are passed on: users of containers are others than here, and may not read what is ours alone.
fn lend(scratch: &Path, mut passed: Variables) -> Result<(Vec<PathBuf>, Variables), String> {
    let Some((_, paths)) = passed.iter_mut().find(|(name, _)| name == "KUBECONFIG") else {
        return Ok((Vec::new(), passed));
    };
    let folder = scratch.join("lent");
    let refuse = |error: std::io::Error| format!("{}: {error}", folder.display());
    fs::create_dir_all(&folder).and_then(|()| set_mode(&folder, 0o700)).map_err(refuse)?;
    let mut configs = Vec::new();
    for path in std::env::split_paths(paths.as_str()).filter(|path| path.exists()) {
        let copy = folder.join(configs.len().to_string());
        fs::copy(path, &copy).and_then(|_| set_mode(&copy, 0o644)).map_err(refuse)?;
        configs.push(copy);
    }
    *paths = (0..configs.len()).map(|at| format!("{CONFIG}{at}")).collect::<Vec<_>>().join(":");
    Ok((configs, passed))
}

impl Containers {
    /// Makes ready to run steps by podman or docker, whichever answers.
    ///
    /// # Errors
    /// When neither does.
    pub fn new(scratch: PathBuf, passed: Vec<(String, String)>, kept: super::Kept) -> Result<Self, String> {
        let mut why = Vec::new();
        for engine in ["podman", "docker"] {
            let asked =
                host::process::output(Command::new(engine).args(["ps", "--quiet"]), super::HELPER_TIME_MAX);
            let said = match asked {
                Ok(ended) if ended.status.success() => {
                    let (configs, passed) = lend(&scratch, passed)?;
                    let engine = engine.to_owned();
                    return Ok(Self { engine, scratch, configs, passed, kept, count: AtomicUsize::new(0) });
                }
                Ok(ended) => {
                    String::from_utf8_lossy(&ended.stderr).lines().last().unwrap_or("it fails").to_owned()
                }
                Err(error) => error.to_string(),
            };
            why.push(format!("{engine}: {said}"));
        }
        Err(format!("neither podman nor docker runs containers here ({})", why.join("; ")))
    }
}

impl Runner for Containers {
    fn open(&self, pod: &Pod) -> Result<Arc<dyn Place>, String> {
        let at = self.count.fetch_add(1, Ordering::Relaxed);
        let root = self.scratch.join(at.to_string());
        let folders = Folders::make(root.clone(), &pod.shared, false).and_then(|folders| {
            open_to_all(&root)?;
            Ok(folders)
        });
        let folders = folders.map_err(|error| format!("{}: {error}", root.display()))?;
        let name = format!("seaworthy-{}-{at}", std::process::id());
        let (engine, configs, passed) = (self.engine.clone(), self.configs.clone(), self.passed.clone());
        Ok(Arc::new(Containered {
            engine,
            name,
            folders,
            configs,
            passed,
            count: AtomicUsize::new(0),
            last: Mutex::default(),
        }))
    }

    fn kept(&self, kind: &str, name: &str, key: &str) -> Option<String> {
        (self.kept)(kind, name, key)
    }
}

struct Containered {
    engine: String,
    name: String,
    folders: Folders,
    configs: Vec<PathBuf>,
    passed: Vec<(String, String)>,
    count: AtomicUsize,
    /// The last image that has run.
    last: Mutex<String>,
}

impl Containered {
    fn command(&self, task: &Task, name: &str) -> Command {
        let container = &task.container;
        let mut command = Command::new(&self.engine);
        command.args(["run", "--rm", "--name", name, "--network", "host", "--security-opt", "label=disable"]);
        for (path, at) in self.folders.all() {
            command.arg("--volume").arg(format!("{}:{path}", at.display()));
        }
        for (at, path) in self.configs.iter().enumerate() {
            command.arg("--volume").arg(format!("{}:{CONFIG}{at}:ro", path.display()));
        }
        if !task.folder.is_empty() {
            command.args(["--workdir", &task.folder]);
        }
        // Values stand in the environment: other users of this machine see command lines.
        for (name, value) in self.passed.iter().chain(&task.env) {
            if OWN.contains(&name.as_str()) {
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
        let script = task.shell.as_ref().map(|script| shell::words(script).to_vec());
        let words = script.as_ref().or(task.command.as_ref()).map_or(&[][..], Vec::as_slice);
        if let Some(first) = words.first() {
            command.args(["--entrypoint", first]);
        }
        let image = container["image"].as_str().unwrap_or(IMAGE);
        image.clone_into(&mut self.last.lock().unwrap_or_else(PoisonError::into_inner));
        let given = task.args.iter().flatten().filter(|_| script.is_none());
        command.arg(image).args(words.iter().skip(1)).args(given);
        command
    }

    fn engine(&self, words: &[&str]) {
        // What is gone already needs no end.
        drop(host::process::output(Command::new(&self.engine).args(words), super::HELPER_TIME_MAX));
    }
}

impl Place for Containered {
    fn run(&self, task: &Task, say: &(dyn Fn(&str) + Sync), stop: &Stop) -> Ended {
        let name = format!("{}-{}", self.name, self.count.fetch_add(1, Ordering::Relaxed));
        let last = Mutex::new(VecDeque::new());
        let hear = |line: &str| {
            let mut last = last.lock().unwrap_or_else(PoisonError::into_inner);
            last.push_back(line.to_owned());
            if last.len() > 3 {
                last.pop_front();
            }
            say(line);
        };
        let end = || self.engine(&["rm", "--force", &name]);
        let ended = Output::run(&mut self.command(task, &name), &hear, stop, &end);
        let last: Vec<String> = last.into_inner().unwrap_or_else(PoisonError::into_inner).into();
        match ended {
            Ended::Exited(NOT_MADE) => {
                Ended::Broken(format!("no container could be made: {}", last.join("; ")))
            }
            Ended::Exited(126 | 127) if task.shell.is_none() => {
                let image = task.container["image"].as_str().unwrap_or(IMAGE);
                let first = task.command.as_ref().and_then(|words| words.first());
                Ended::Lacks(vec![
                    first.map_or_else(
                        || format!("a command of {image}"),
                        |first| format!("{first} in {image}"),
                    ),
                ])
            }
            ended => ended,
        }
    }

    fn files(&self) -> &dyn Files {
        &self.folders
    }
}

impl Drop for Containered {
    fn drop(&mut self) {
        let root: &Path = &self.folders.root;
        if fs::remove_dir_all(root).is_err() && root.exists() {
            // Files of other users go as they came.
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
