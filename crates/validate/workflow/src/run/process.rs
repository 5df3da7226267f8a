//! The process runner. Steps run on this machine without images, in a mount namespace that has the
//! directories of a pod.

use super::directories::{SharedDirectories, set_mode};
use super::output::run_streaming;
use super::sandbox::{ContainerTask, ExitOutcome, Runner, Sandbox, SandboxFiles, SandboxSpec};
use super::{CancelToken, RunnerError, SandboxError, shell};
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Where steps find the `seaworthy` wrapper and the package manager stubs.
const TOOLS_DIRECTORY: &str = "/.seaworthy";
/// The package managers that `install.sh` replaces.
const INSTALLERS: [&str; 8] = ["apk", "apt", "apt-get", "yum", "dnf", "microdnf", "zypper", "tdnf"];
/// The host's environment variables that every step inherits.
const INHERITED_ENV: [&str; 16] = [
    "HOME",
    "USER",
    "LANG",
    "TZ",
    "KUBECONFIG",
    "HTTP_PROXY",
    "HTTPS_PROXY",
    "NO_PROXY",
    "http_proxy",
    "https_proxy",
    "no_proxy",
    "SSL_CERT_FILE",
    "SSL_CERT_DIR",
    "KUBERNETES_SERVICE_HOST",
    "KUBERNETES_SERVICE_PORT",
    "XDG_CACHE_HOME",
];

/// Runs steps as processes on this machine.
pub struct ProcessRunner {
    /// The parent directory of the sandboxes.
    pub temp_dir: PathBuf,
    /// Additional environment variables for every step.
    pub host_env: Vec<(String, String)>,

    /// The `unshare` command line that works on this machine.
    pub unshare: Vec<String>,
    count: AtomicUsize,
}

impl ProcessRunner {
    /// Fails if this machine does not allow mount namespaces.
    pub fn new(temp_dir: PathBuf, host_env: Vec<(String, String)>) -> Result<Self, RunnerError> {
        if !cfg!(target_os = "linux") {
            return Err(RunnerError::NotLinux);
        }

        let candidates = [vec!["unshare", "--mount"], vec!["unshare", "--map-root-user", "--mount"]];
        let mut stderr = String::new();
        let works = |candidate: &&Vec<&str>| {
            let mut mount = Command::new(candidate[0]);
            mount.args(&candidate[1..]).args(["mount", "-t", "tmpfs", "seaworthy", "/mnt"]);
            let tried = host::process::output(&mut mount, super::ENGINE_TIMEOUT);
            match tried {
                Ok(outcome) if outcome.status.success() => return true,
                Ok(outcome) => stderr = String::from_utf8_lossy(&outcome.stderr).trim().to_owned(),
                Err(error) => stderr = error.to_string(),
            }
            false
        };
        let unshare = candidates.iter().find(works);
        let unshare = unshare.ok_or(RunnerError::NoMountNamespace { stderr })?;
        let unshare = unshare.iter().map(|word| (*word).to_owned()).collect();
        Ok(Self { temp_dir, host_env, unshare, count: AtomicUsize::new(0) })
    }
}

impl Runner for ProcessRunner {
    fn open(&self, pod: &SandboxSpec) -> Result<Arc<dyn Sandbox>, SandboxError> {
        let at = self.count.fetch_add(1, Ordering::Relaxed);
        let root = self.temp_dir.join(at.to_string());
        let io_error = |error| SandboxError::file(&root, error);
        let directories =
            SharedDirectories::create(root.join("shared"), &pod.shared, true).map_err(io_error)?;
        let bin = root.join("ours/bin");
        fs::create_dir_all(&bin).map_err(io_error)?;
        fs::create_dir_all(root.join("root")).map_err(io_error)?;
        fs::write(root.join("ours/enter.sh"), include_str!("enter.sh")).map_err(io_error)?;
        for name in INSTALLERS {
            fs::write(bin.join(name), include_str!("install.sh")).map_err(io_error)?;
            set_mode(&bin.join(name), 0o755).map_err(io_error)?;
        }
        let executable = std::env::current_exe().map_err(io_error)?;
        let path = executable.display().to_string();
        let quoted = shlex::try_quote(&path).expect("a path contains no NUL");
        fs::write(bin.join("seaworthy"), format!("#!/bin/sh\nexec {quoted} \"$@\"\n")).map_err(io_error)?;
        for path in [&root, &root.join("ours"), &bin, &bin.join("seaworthy")] {
            set_mode(path, 0o755).map_err(io_error)?;
        }
        Ok(Arc::new(ProcessSandbox {
            directories,
            root,
            executable,
            host_env: self.host_env.clone(),
            unshare: self.unshare.clone(),
        }))
    }
}

struct ProcessSandbox {
    directories: SharedDirectories,
    root: PathBuf,
    executable: PathBuf,
    host_env: Vec<(String, String)>,
    unshare: Vec<String>,
}

impl ProcessSandbox {
    /// Returns the directories of the kubeconfigs, of this executable and of `PATH` that are below `/tmp` or `/data`. Steps
    /// need them, although they have their own `/tmp` and `/data`.
    fn host_directories(&self) -> BTreeSet<PathBuf> {
        let variable = |name: &str| {
            let passed = self.host_env.iter().rfind(|(passed, _)| passed == name);
            passed.map(|(_, value)| value.clone()).or_else(|| std::env::var(name).ok()).unwrap_or_default()
        };
        let kubeconfigs = variable("KUBECONFIG");
        let path = variable("PATH");
        let default_kubeconfig = Path::new(&variable("HOME")).join(".kube/config");
        let files = std::env::split_paths(&kubeconfigs).chain([default_kubeconfig, self.executable.clone()]);
        let directories =
            files.filter_map(|file| file.parent().map(Path::to_owned)).chain(std::env::split_paths(&path));
        let is_hidden = |directory: &Path| {
            ["/tmp", "/data"].iter().any(|own| directory.starts_with(own) && directory != Path::new(own))
        };
        directories.filter(|directory| is_hidden(directory) && directory.is_dir()).collect()
    }

    fn command(&self, task: &ContainerTask) -> Result<Command, ExitOutcome> {
        let mut command = Command::new(&self.unshare[0]);
        command
            .args(&self.unshare[1..])
            .arg("sh")
            .arg(self.root.join("ours/enter.sh"))
            .arg(self.root.join("root"));
        command.arg(if task.directory.is_empty() { "/data" } else { &task.directory }).arg(user(task)?);
        for (path, at) in self.directories.all() {
            command.arg(path).arg(at);
        }
        command.arg(TOOLS_DIRECTORY).arg(self.root.join("ours"));
        for directory in self.host_directories() {
            command.arg(&directory).arg(&directory);
        }
        command.arg("--");
        if let Some(inspection) = &task.inspection {
            command.args(shell::inspection_prefix(inspection));
        }
        match (&task.shell, &task.command, &task.args) {
            (Some(script), ..) => {
                command.args(shell::argv(script));
            }
            (None, Some(words), args) if !words.is_empty() => {
                command.args(words).args(args.iter().flatten());
            }
            (None, _, args) => {
                command.arg(guess_entrypoint(task.container["image"].str())).args(args.iter().flatten());
            }
        }

        command.env_clear().env("CI", "1");
        command.envs(INHERITED_ENV.iter().filter_map(|name| Some((name, std::env::var_os(name)?))));
        command.envs(self.host_env.iter().cloned()).envs(task.env.iter().cloned());

        // The sandbox is built with the host's programs, so `enter.sh` sets the step's own `PATH` last.
        let host_path = std::env::var("PATH").unwrap_or_else(|_| "/usr/local/bin:/usr/bin:/bin".to_owned());
        let step_path = match self.host_env.iter().chain(&task.env).rfind(|(name, _)| name == "PATH") {
            Some((_, path)) => path.clone(),
            None => format!("{TOOLS_DIRECTORY}/bin:{host_path}"),
        };
        command.env("PATH", host_path).env("SEAWORTHY_STEP_PATH", step_path);
        Ok(command)
    }
}

/// Returns the value of `chroot --userspec`, or an empty string for the current user.
fn user(task: &ContainerTask) -> Result<String, ExitOutcome> {
    let context = &task.container["securityContext"];
    let id = |name: &str| context[name].as_i64().or_else(|| context[name].as_str()?.parse().ok());
    let (Some(user), group) = (id("runAsUser"), id("runAsGroup")) else { return Ok(String::new()) };
    if rustix::process::getuid().is_root() {
        return Ok(format!("{user}:{}", group.unwrap_or(0)));
    }
    if user == i64::from(rustix::process::getuid().as_raw()) || user == 0 {
        return Ok(String::new());
    }
    Err(ExitOutcome::Error(format!("only root can run the step as user {user} (securityContext.runAsUser)")))
}

/// Guesses an image's entrypoint from its name.
fn guess_entrypoint(image: &str) -> String {
    let name = image.split('@').next().unwrap_or_default();
    let steps: Vec<&str> = name.split('/').collect();
    let last = steps.last().and_then(|last| last.split(':').next()).unwrap_or_default();
    let is_general = ["included", "cli", "latest", "base"].contains(&last) && steps.len() > 1;
    if is_general { steps[steps.len() - 2].to_owned() } else { last.to_owned() }
}

impl Sandbox for ProcessSandbox {
    fn run(
        &self,
        task: &ContainerTask,
        on_line: &(dyn Fn(&str) + Sync),
        cancel: &CancelToken,
    ) -> ExitOutcome {
        let mut command = match self.command(task) {
            Ok(command) => command,
            Err(outcome) => return outcome,
        };
        match run_streaming(&mut command, on_line, cancel, &|| {}) {
            ExitOutcome::Exited(126 | 127) if task.shell.is_none() => {
                let first = task.command.as_ref().and_then(|words| words.first().cloned());
                ExitOutcome::MissingPrograms(vec![
                    first.unwrap_or_else(|| guess_entrypoint(task.container["image"].str())),
                ])
            }
            outcome => outcome,
        }
    }

    fn files(&self) -> &dyn SandboxFiles {
        &self.directories
    }
}

impl Drop for ProcessSandbox {
    fn drop(&mut self) {
        // This may fail if another process is still writing there.
        drop(fs::remove_dir_all(&self.root));
    }
}
