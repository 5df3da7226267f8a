//! The agent that runs in the cluster runner's pods, as `seaworthy workflow inside`. It keeps the pod alive
//! and transfers files.

use super::directories::{SharedDirectories, make_world_writable};
use super::{SandboxError, SandboxFiles};
use probe::Target;
use std::fs;
use std::io::{Read, Write};
use std::path::Path;
use std::time::{Duration, SystemTime};
use tokio::runtime::Handle;

/// The runner touches this file periodically.
const HEARTBEAT_FILE: &str = "/testkube/.alive";
/// The pod exits after this long without a heartbeat.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(180);
const POLL: Duration = Duration::from_secs(2);

/// Why a command of the agent failed.
#[derive(Debug, thiserror::Error)]
pub enum AgentError {
    #[error(transparent)]
    Io(#[from] std::io::Error),
    #[error(transparent)]
    Files(#[from] SandboxError),
    #[error("{url} did not respond")]
    Unreachable { url: String },
    #[error("do not run this command manually; Seaworthy uses it internally in workflow pods")]
    UnknownCommand,
}

/// Runs one agent command. Files are transferred on stdin and stdout.
pub fn run(args: &[String], runtime: &Handle) -> Result<(), AgentError> {
    let directories = SharedDirectories::host_root();
    let args: Vec<&str> = args.iter().map(String::as_str).collect();
    let (mut input, mut output) = (std::io::stdin().lock(), std::io::stdout().lock());
    match &args[..] {
        ["hold"] => hold()?,
        ["beat"] => {
            fs::write(HEARTBEAT_FILE, "").map_err(|error| SandboxError::file(HEARTBEAT_FILE, error))?
        }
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
        ["outputs"] => {
            let mut packed = tar::Builder::new(output);
            for (name, content) in directories.outputs()? {
                let mut header = tar::Header::new_gnu();
                header.set_size(content.len() as u64);
                header.set_mode(0o644);
                packed.append_data(&mut header, name, content.as_slice())?;
            }
            packed.into_inner()?.flush()?;
        }
        ["end"] => kill_steps()?,
        ["answers", url, seconds] => {
            let limit = Duration::from_secs(seconds.parse().unwrap_or(1));
            if !is_reachable(url, limit, runtime) {
                return Err(AgentError::Unreachable { url: (*url).to_owned() });
            }
        }
        _ => return Err(AgentError::UnknownCommand),
    }
    Ok(())
}

/// Keeps the pod alive until the heartbeat stops.
fn hold() -> std::io::Result<()> {
    for directory in ["/testkube/outputs", "/testkube/results"] {
        fs::create_dir_all(directory)?;
        make_world_writable(Path::new(directory))?;
    }
    fs::write(HEARTBEAT_FILE, "")?;
    loop {
        std::thread::sleep(POLL);
        let last = fs::metadata(HEARTBEAT_FILE)?.modified()?;
        if SystemTime::now().duration_since(last).is_ok_and(|silence| silence > HEARTBEAT_TIMEOUT) {
            return Ok(());
        }
    }
}

/// Kills the processes of all other containers in this pod, which are recognized by their mount namespace.
fn kill_steps() -> std::io::Result<()> {
    let mount_namespace = |process: &str| fs::read_link(format!("/proc/{process}/ns/mnt"));
    let own = mount_namespace("self")?;
    for entry in fs::read_dir("/proc")?.flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        let id = name.parse().ok().and_then(rustix::process::Pid::from_raw);
        // The namespace of another user's process cannot be read. That excludes the pod's pause process.
        if let Some(id) = id.filter(|_| mount_namespace(&name).is_ok_and(|other| other != own)) {
            // The process may have exited already.
            let _ = rustix::process::kill_process(id, rustix::process::Signal::KILL);
        }
    }
    Ok(())
}

/// Returns whether a probe of the URL succeeds. Like the kubelet, it does not verify certificates.
pub(crate) fn is_reachable(url: &str, limit: Duration, runtime: &Handle) -> bool {
    let Ok(mut target) = Target::parse(url) else { return false };
    target.skip_verification();
    runtime.block_on(probe::probe_all(&[target], limit)).iter().all(|result| result.failed.is_none())
}
