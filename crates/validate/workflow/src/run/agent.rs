//! The agent that runs in the cluster runner's pods, as `seaworthy workflow inside`. It keeps the pod alive,
//! transfers files and starts the commands of steps.

mod snapshot;
mod steps;
mod tools;

use super::directories::{SharedDirectories, make_world_writable};
use super::{SandboxError, SandboxFiles};
use object::{Value, json};
use probe::Target;
use std::fs;
use std::io::{Read, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};
use tokio::runtime::Handle;

/// The volume with the agent's binary, BusyBox and the files through which the containers communicate.
pub(super) const TOOLS: &str = "/.seaworthy/tools";
/// The script that starts the agent in any image.
pub(super) const LAUNCHER: &str = "/.seaworthy/tools/agent";
/// A second mount of [`TOOLS`], which only a container that runs its image's entrypoint has.
pub(super) const ENTRYPOINT_MARK: &str = "/.seaworthy/entrypoint";
/// The agent's container has every volume that ends with the pod in a subdirectory of this directory.
pub(super) const VOLUMES: &str = "/.seaworthy/volumes";
/// The volume for content whose path is outside all other volumes.
pub(super) const FILES_VOLUME: &str = "seaworthy-files";
/// The downward API volume with the limits of each container, as `CONTAINER/RESOURCE`.
pub(super) const LIMITS: &str = "/.seaworthy/limits";
/// The variable that lists, as JSON, the directories that the agent has at the same path as the steps.
pub(super) const MOUNTS_VARIABLE: &str = "SEAWORTHY_MOUNTS";
/// Lists the paths in [`FILES_VOLUME`] that steps need, one JSON string per line.
const CONTENT_LIST: &str = "/.seaworthy/tools/content";

/// The runner touches this file periodically.
const HEARTBEAT_FILE: &str = "/.seaworthy/tools/alive";
/// The init container exits when this file exists.
const RELEASE_FILE: &str = "/.seaworthy/tools/released";
/// The variable of the init container that says after how many seconds without a heartbeat the pod exits.
pub(super) const HEARTBEAT_VARIABLE: &str = "SEAWORTHY_HEARTBEAT_TIMEOUT";
/// Passes that value to the other containers.
const HEARTBEAT_TIMEOUT_FILE: &str = "/.seaworthy/tools/timeout";
/// The value for the runners of earlier builds, which do not set the variable.
const HEARTBEAT_SECONDS_DEFAULT: u64 = 180;
const POLL: Duration = Duration::from_millis(50);

/// Why a command of the agent failed.
#[derive(Debug, thiserror::Error)]
pub enum AgentError {
    #[error(transparent)]
    Io(#[from] std::io::Error),
    #[error(transparent)]
    Files(#[from] SandboxError),
    #[error("{url} did not respond")]
    Unreachable { url: String },
    #[error("the readiness probe failed")]
    NotReady,
    #[error("the Seaworthy process that started this pod has stopped sending heartbeats")]
    Abandoned,
    #[error("do not run this command manually; Seaworthy uses it internally in workflow pods")]
    UnknownCommand,
    #[error("this command runs only inside the Linux containers of workflow pods")]
    NotLinux,
}

/// Runs one agent command. Files are transferred on stdin and stdout.
pub fn run(args: &[String], runtime: &Handle) -> Result<(), AgentError> {
    // The agent finds its libraries and the processes of a container in `/proc`.
    if !cfg!(target_os = "linux") {
        return Err(AgentError::NotLinux);
    }

    let mounts =
        json::parse(std::env::var(MOUNTS_VARIABLE).unwrap_or_default().as_bytes()).unwrap_or_default();
    let mounts = mounts.items().iter().map(|path| path.str().to_owned()).collect();
    let directories = SharedDirectories::in_pod(Path::new(VOLUMES).join(FILES_VOLUME), mounts);

    let args: Vec<&str> = args.iter().map(String::as_str).collect();
    let mut input = std::io::stdin().lock();
    let mut output = std::io::stdout().lock();

    match &args[..] {
        ["prepare"] => prepare()?,
        ["release"] => fs::write(RELEASE_FILE, "")?,
        ["beat"] => fs::write(HEARTBEAT_FILE, "")?,
        ["guard"] => {
            let abandoned = wait_until(|| false);
            steps::kill_entrypoint()?;
            abandoned?;
        }
        ["serve", container] => steps::serve(container, &mut output)?,
        ["submit", container] => steps::submit(container, &mut input)?,
        ["stop", container] => steps::stop(container)?,
        ["probe", seconds] => steps::probe(&mut input, Duration::from_secs(seconds.parse().unwrap_or(1)))?,
        ["save"] => snapshot::save(Path::new(VOLUMES), &mut output)?,
        ["restore"] => snapshot::restore(Path::new(VOLUMES), &mut input)?,
        ["content"] if Path::new(CONTENT_LIST).exists() => output.write_all(&fs::read(CONTENT_LIST)?)?,
        ["content"] => {}
        ["occupied", paths @ ..] => {
            let occupied = paths.iter().map(|path| Value::from(is_occupied(path))).collect();
            write!(output, "{}", json::to_string(&occupied))?;
        }
        ["clone"] => super::git::clone_in_pod(&mut input, &directories, &mut output)?,
        ["put", directory] => directories.put(directory, &mut input)?,
        ["get", directory, patterns @ ..] => {
            let patterns: Vec<String> = patterns.iter().map(|pattern| (*pattern).to_owned()).collect();
            directories.get(directory, &patterns, &mut output)?;
        }
        ["write", path, mode] => {
            let mut content = Vec::new();
            input.read_to_end(&mut content)?;
            directories.write(path, &content, u32::from_str_radix(mode, 8).unwrap_or(0o644))?;
        }
        ["outputs"] => pack_outputs(&directories, &mut output)?,
        ["answers", url, seconds] => {
            let limit = Duration::from_secs(seconds.parse().unwrap_or(1));
            if !is_reachable(url, limit, runtime) {
                return Err(AgentError::Unreachable { url: (*url).to_owned() });
            }
        }
        _ => return Err(AgentError::UnknownCommand),
    }

    record_content(&directories.all())?;
    Ok(output.flush()?)
}

/// Returns whether a path exists and is not an empty directory.
fn is_occupied(path: &str) -> bool {
    match fs::read_dir(path) {
        Ok(mut entries) => entries.next().is_some(),
        Err(error) => error.kind() != std::io::ErrorKind::NotFound,
    }
}

/// Writes the outputs of the steps as a tar archive.
fn pack_outputs(directories: &SharedDirectories, output: &mut dyn Write) -> Result<(), AgentError> {
    let mut archive = tar::Builder::new(output);
    for (name, content) in directories.outputs()? {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        header.set_mode(0o644);
        archive.append_data(&mut header, name, content.as_slice())?;
    }
    Ok(archive.finish()?)
}

/// Records the paths that a command wrote outside the volumes. The path of a directory ends with `/`.
fn record_content(added: &[(String, PathBuf)]) -> std::io::Result<()> {
    for (path, at) in added {
        let path = if at.is_dir() { format!("{path}/") } else { path.clone() };
        let line = json::to_string(&Value::from(path)) + "\n";
        fs::OpenOptions::new().create(true).append(true).open(CONTENT_LIST)?.write_all(line.as_bytes())?;
    }
    Ok(())
}

/// Runs in the init container: installs the tools, and delays the other containers until their files are there.
fn prepare() -> Result<(), AgentError> {
    fs::write(HEARTBEAT_TIMEOUT_FILE, std::env::var(HEARTBEAT_VARIABLE).unwrap_or_default())?;
    fs::write(HEARTBEAT_FILE, "")?;
    for directory in ["/testkube/outputs", "/testkube/results"] {
        fs::create_dir_all(directory)?;
        make_world_writable(Path::new(directory))?;
    }
    tools::install()?;
    wait_until(|| Path::new(RELEASE_FILE).exists())
}

/// Waits for a condition, and fails if the heartbeat stops first.
fn wait_until(mut is_done: impl FnMut() -> bool) -> Result<(), AgentError> {
    let seconds = fs::read_to_string(HEARTBEAT_TIMEOUT_FILE).ok().and_then(|text| text.parse().ok());
    let timeout = Duration::from_secs(seconds.unwrap_or(HEARTBEAT_SECONDS_DEFAULT));

    while !is_done() {
        let last = fs::metadata(HEARTBEAT_FILE)?.modified()?;
        if SystemTime::now().duration_since(last).is_ok_and(|age| age > timeout) {
            return Err(AgentError::Abandoned);
        }
        std::thread::sleep(POLL);
    }
    Ok(())
}

/// Returns whether a probe of the URL succeeds. Like the kubelet, it does not verify certificates.
pub(crate) fn is_reachable(url: &str, limit: Duration, runtime: &Handle) -> bool {
    let Ok(mut target) = Target::parse(url) else { return false };
    target.skip_verification();
    runtime.block_on(probe::probe_all(&[target], limit)).iter().all(|result| result.failed.is_none())
}
