//! Steps as processes of this machine, without images: in folders of their own that lie where a pod would have them.

use super::directories::{Folders, set_mode};
use super::output::Output;
use super::sandbox::{Ended, Files, Place, Pod, Runner, Stop, Task};
use super::shell;
use crate::expression::quote;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Where commands find what is ours.
const OURS: &str = "/.seaworthy";
/// Package managers of images, for which one script stands.
const INSTALLERS: [&str; 8] = ["apk", "apt", "apt-get", "yum", "dnf", "microdnf", "zypper", "tdnf"];
/// What is known of this machine to every command; all else is of the workflow.
const KNOWN: [&str; 16] = [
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

/// Runs steps on this machine.
pub struct Processes {
    /// Where places are made.
    pub scratch: PathBuf,
    /// Variables of this machine that commands see, too.
    pub passed: Vec<(String, String)>,
    /// Gives what is kept in Secrets and ConfigMaps.
    pub kept: super::Kept,
    /// The words before a command that gives it folders of its own.
    pub apart: Vec<String>,
    count: AtomicUsize,
}

impl Processes {
    /// Makes ready to run steps below a folder.
    ///
    /// # Errors
    /// When this machine gives a command no folders of its own.
    pub fn new(scratch: PathBuf, passed: Vec<(String, String)>, kept: super::Kept) -> Result<Self, String> {
        let ways = [vec!["unshare", "--mount"], vec!["unshare", "--map-root-user", "--mount"]];
        let mut why = String::new();
        let works = |way: &&Vec<&str>| {
            let mut mount = Command::new(way[0]);
            mount.args(&way[1..]).args(["mount", "-t", "tmpfs", "seaworthy", "/mnt"]);
            let tried = host::process::output(&mut mount, super::HELPER_TIME_MAX);
            match tried {
                Ok(ended) if ended.status.success() => return true,
                Ok(ended) => why = String::from_utf8_lossy(&ended.stderr).trim().to_owned(),
                Err(error) => why = error.to_string(),
            }
            false
        };
        let apart = ways.iter().find(works).ok_or_else(|| {
            let else_where = "run as root, or use --runner container or cluster";
            format!(
                "this machine lets no command have folders of its own (unshare --mount: {why}): {else_where}"
            )
        })?;
        let apart = apart.iter().map(|word| (*word).to_owned()).collect();
        Ok(Self { scratch, passed, kept, apart, count: AtomicUsize::new(0) })
    }
}

impl Runner for Processes {
    fn open(&self, pod: &Pod) -> Result<Arc<dyn Place>, String> {
        let at = self.count.fetch_add(1, Ordering::Relaxed);
        let root = self.scratch.join(at.to_string());
        let refuse = |error: std::io::Error| format!("{}: {error}", root.display());
        let folders = Folders::make(root.join("shared"), &pod.shared, true).map_err(refuse)?;
        let bin = root.join("ours/bin");
        fs::create_dir_all(&bin).map_err(refuse)?;
        fs::create_dir_all(root.join("root")).map_err(refuse)?;
        fs::write(root.join("ours/enter.sh"), include_str!("enter.sh")).map_err(refuse)?;
        for name in INSTALLERS {
            fs::write(bin.join(name), include_str!("install.sh")).map_err(refuse)?;
            set_mode(&bin.join(name), 0o755).map_err(refuse)?;
        }
        let own = std::env::current_exe().map_err(refuse)?;
        fs::write(
            bin.join("seaworthy"),
            format!("#!/bin/sh\nexec {} \"$@\"\n", quote(&own.display().to_string())),
        )
        .map_err(refuse)?;
        for path in [&root, &root.join("ours"), &bin, &bin.join("seaworthy")] {
            set_mode(path, 0o755).map_err(refuse)?;
        }
        Ok(Arc::new(Process { folders, root, own, passed: self.passed.clone(), apart: self.apart.clone() }))
    }

    fn kept(&self, kind: &str, name: &str, key: &str) -> Option<String> {
        (self.kept)(kind, name, key)
    }
}

struct Process {
    folders: Folders,
    root: PathBuf,
    /// This program.
    own: PathBuf,
    passed: Vec<(String, String)>,
    apart: Vec<String>,
}

impl Process {
    fn command(&self, task: &Task) -> Result<Command, Ended> {
        let mut command = Command::new(&self.apart[0]);
        command
            .args(&self.apart[1..])
            .arg("sh")
            .arg(self.root.join("ours/enter.sh"))
            .arg(self.root.join("root"));
        command.arg(if task.folder.is_empty() { "/data" } else { &task.folder }).arg(user(task)?);
        for (path, at) in self.folders.all() {
            command.arg(path).arg(at);
        }
        command.arg(OURS).arg(self.root.join("ours"));
        // A kubeconfig and this program stay where they were, even if that is in a folder that is now another.
        let known = |name: &str| {
            std::env::var(name)
                .ok()
                .or_else(|| self.passed.iter().find(|(own, _)| own == name).map(|(_, value)| value.clone()))
        };
        let configs = known("KUBECONFIG").unwrap_or_default();
        let kept = std::env::split_paths(&configs).chain([self.own.clone()]);
        for folder in kept.filter_map(|path| path.parent().map(Path::to_owned)) {
            if folder.starts_with("/tmp") && folder != Path::new("/tmp")
                || folder.starts_with("/data") && folder != Path::new("/data")
            {
                command.arg(&folder).arg(&folder);
            }
        }
        command.arg("--");
        match (&task.shell, &task.command, &task.args) {
            (Some(script), ..) => {
                command.args(shell::words(script));
            }
            (None, Some(words), args) if !words.is_empty() => {
                command.args(words).args(args.iter().flatten());
            }
            (None, _, args) => {
                command.arg(program(task.container["image"].str())).args(args.iter().flatten());
            }
        }
        command.env_clear();
        let path = std::env::var("PATH").unwrap_or_else(|_| "/usr/local/bin:/usr/bin:/bin".to_owned());
        command.env("PATH", format!("{OURS}/bin:{path}")).env("CI", "1");
        command.envs(KNOWN.iter().filter_map(|name| Some((name, std::env::var_os(name)?))));
        command.envs(self.passed.iter().cloned()).envs(task.env.iter().cloned());
        Ok(command)
    }
}

/// Gives the user and group as `chroot` wants them.
fn user(task: &Task) -> Result<String, Ended> {
    let context = &task.container["securityContext"];
    let id = |name: &str| context[name].as_i64().or_else(|| context[name].as_str()?.parse().ok());
    let (Some(user), group) = (id("runAsUser"), id("runAsGroup")) else { return Ok(String::new()) };
    if rustix::process::getuid().is_root() {
        return Ok(format!("{user}:{}", group.unwrap_or(0)));
    }
    if user == i64::from(rustix::process::getuid().as_raw()) || user == 0 {
        return Ok(String::new());
    }
    Err(Ended::Broken(format!("only root can run it as user {user} (securityContext.runAsUser)")))
}

/// Guesses what an image runs that says no command: mostly the program that it is named after.
fn program(image: &str) -> String {
    let name = image.split('@').next().unwrap_or_default();
    let steps: Vec<&str> = name.split('/').collect();
    let last = steps.last().and_then(|last| last.split(':').next()).unwrap_or_default();
    let is_general = ["included", "cli", "latest", "base"].contains(&last) && steps.len() > 1;
    if is_general { steps[steps.len() - 2].to_owned() } else { last.to_owned() }
}

impl Place for Process {
    fn run(&self, task: &Task, say: &(dyn Fn(&str) + Sync), stop: &Stop) -> Ended {
        let mut command = match self.command(task) {
            Ok(command) => command,
            Err(ended) => return ended,
        };
        match Output::run(&mut command, say, stop, &|| {}) {
            Ended::Exited(126 | 127) if task.shell.is_none() => {
                let first = task.command.as_ref().and_then(|words| words.first().cloned());
                Ended::Lacks(vec![first.unwrap_or_else(|| program(task.container["image"].str()))])
            }
            ended => ended,
        }
    }

    fn files(&self) -> &dyn Files {
        &self.folders
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // Whatever somebody else still writes there is not ours to wait for.
        drop(fs::remove_dir_all(&self.root));
    }
}
