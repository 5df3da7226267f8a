//! Runs the commands of steps inside their container.
//!
//! A request is a JSON object with `argv`, `env`, `directory`, `isScript`, `inspection` and `mark`. The command writes to
//! the container's log. After it has ended, the log gets the mark followed by a JSON object with the result.

use super::tools::PRELOAD_VARIABLE;
use super::{AgentError, ENTRYPOINT_MARK, TOOLS, wait_until};
use object::{Value, json, value};
use rustix::process::{Pid, Signal, WaitOptions, getpid, kill_process, wait};
use std::fs;
use std::io::{self, Read, Write};
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

/// The size limit of a request, which is more than Linux allows for arguments and environment together.
const REQUEST_BYTES_MAX: u64 = 16 << 20;
/// How often the remaining processes are killed, because they may fork meanwhile.
const KILL_ROUNDS_MAX: usize = 100;
/// The files with the `oom_kill` counter in cgroup v2 and v1.
const OOM_COUNTERS: [&str; 2] = ["/sys/fs/cgroup/memory.events", "/sys/fs/cgroup/memory/memory.oom_control"];

fn file(container: &str, kind: &str) -> String {
    format!("{TOOLS}/{container}.{kind}")
}

fn read_request(input: &mut dyn Read) -> io::Result<Value> {
    let mut bytes = Vec::new();
    input.take(REQUEST_BYTES_MAX).read_to_end(&mut bytes)?;
    json::parse(&bytes).map_err(|_| io::Error::other("the step's command and variables are too large"))
}

/// Hands a request to the agent in another container.
pub(super) fn submit(container: &str, input: &mut dyn Read) -> io::Result<()> {
    // The previous command may have ended before it saw the request to stop.
    drop(fs::remove_file(file(container, "stop")));
    fs::write(file(container, "new"), json::to_string(&read_request(input)?))?;
    fs::rename(file(container, "new"), file(container, "request"))
}

/// Ends the command that runs in another container.
pub(super) fn stop(container: &str) -> io::Result<()> {
    if container == super::super::cluster::ENTRYPOINT_CONTAINER {
        return kill_entrypoint();
    }
    fs::write(file(container, "stop"), "")
}

/// Runs requests one after another, until the heartbeat stops.
pub(super) fn serve(container: &str, log: &mut dyn Write) -> Result<(), AgentError> {
    let path = file(container, "request");
    loop {
        wait_until(|| Path::new(&path).exists())?;
        let request = read_request(&mut fs::File::open(&path)?)?;
        fs::remove_file(&path)?;
        let result = execute(container, &request);

        // As in a container of its own, a command's background processes end with it.
        let own = fs::read_link("/proc/self/ns/mnt")?;
        kill_all(|process| fs::read_link(process.join("ns/mnt")).is_ok_and(|other| other == own))?;
        log.write_all(format!("{}{}\n", request["mark"].str(), json::to_string(&result?)).as_bytes())?;
        log.flush()?;
    }
}

fn execute(container: &str, request: &Value) -> Result<Value, AgentError> {
    let directory = request["directory"].str();
    if !directory.is_empty()
        && let Err(error) = fs::create_dir_all(directory)
    {
        return Ok(value!({"error": format!("could not create workingDir {directory}: {error}")}));
    }

    inspect(request);

    let kills_before = oom_kills();
    // One pipe for both streams keeps the mark behind the command's last output.
    let child = match command(request).stderr(io::stdout()).spawn().map(|child| Pid::from_child(&child)) {
        Ok(child) => child,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(value!({"isMissing": true})),
        Err(error) => return Ok(value!({"error": error.to_string()})),
    };

    let mut code = None;
    wait_until(|| {
        // As process 1 of the container, the agent also reaps orphans.
        while let Ok(Some((process, status))) = wait(WaitOptions::NOHANG) {
            if process == child {
                code = status.exit_status().or(status.terminating_signal().map(|signal| 128 + signal));
            }
        }
        code.is_some() || Path::new(&file(container, "stop")).exists()
    })?;
    Ok(value!({"exitCode": code, "isOomKilled": code != Some(0) && oom_kills() > kills_before}))
}

/// Runs the inspection in its own process, because a shell in front of the command would drop some of its variables.
fn inspect(request: &Value) {
    let script = request["inspection"].str();
    if script.is_empty() {
        return;
    }

    let inspection = value!({
        "argv": ["/bin/sh", "-c", script], "env": request["env"].clone(), "directory": request["directory"].str(), "isScript": true,
    });
    // If this fails, the step's commands are reported as not verified.
    drop(command(&inspection).status());
}

/// Runs the command of a readiness probe next to the running command.
pub(super) fn probe(input: &mut dyn Read, limit: Duration) -> Result<(), AgentError> {
    let mut command = command(&read_request(input)?);
    let mut child = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
    let started = std::time::Instant::now();
    wait_until(|| !matches!(child.try_wait(), Ok(None)) || started.elapsed() > limit)?;
    child.kill()?;
    if child.wait()?.success() { Ok(()) } else { Err(AgentError::NotReady) }
}

fn command(request: &Value) -> Command {
    let program = request["argv"][0].str();
    let lacks_shell = request["isScript"].bool() && !Path::new(program).exists();
    let mut command = Command::new(if lacks_shell { format!("{TOOLS}/bin/sh") } else { program.to_owned() });
    command.args(request["argv"].items().iter().skip(1).map(Value::str)).stdin(Stdio::null());

    // A script's `kill 0` must not reach the agent.
    command.process_group(0).env_remove(PRELOAD_VARIABLE);
    command.envs(
        std::env::var_os(PRELOAD_VARIABLE).filter(|list| !list.is_empty()).map(|list| ("LD_PRELOAD", list)),
    );
    command.envs(request["env"].entries().map(|(name, value)| (name.as_str(), value.str())));

    let path = request["env"]["PATH"].as_str().map(str::to_owned).or_else(|| std::env::var("PATH").ok());
    // The image's own programs take precedence over BusyBox.
    command.env("PATH", format!("{}:{TOOLS}/bin", path.as_deref().unwrap_or("/usr/bin:/bin")));

    if let Some(directory) = request["directory"].as_str().filter(|directory| !directory.is_empty()) {
        command.current_dir(directory).env("PWD", directory);
    }
    command
}

/// Returns how many processes of this container the kernel has killed for lack of memory.
fn oom_kills() -> u64 {
    let counters = OOM_COUNTERS.iter().find_map(|path| fs::read_to_string(path).ok()).unwrap_or_default();
    counters.lines().find_map(|line| line.strip_prefix("oom_kill ")?.parse().ok()).unwrap_or(0)
}

/// Kills the processes of the container that runs its image's entrypoint. They are recognized by a mount of this
/// pod's volume, so that no process of a sidecar or of the node is affected.
pub(super) fn kill_entrypoint() -> io::Result<()> {
    let identity = |path: &Path| fs::metadata(path).map(|metadata| (metadata.dev(), metadata.ino()));
    let own = identity(Path::new(TOOLS))?;
    let mark = format!("root{ENTRYPOINT_MARK}");
    kill_all(|process| identity(&process.join(&mark)).is_ok_and(|other| other == own))
}

/// Kills every other process whose directory in `/proc` matches.
fn kill_all(matches: impl Fn(&Path) -> bool) -> io::Result<()> {
    for _ in 0..KILL_ROUNDS_MAX {
        let mut has_killed = false;
        for entry in fs::read_dir("/proc")?.flatten() {
            let process = entry.file_name().to_str().and_then(|name| Pid::from_raw(name.parse().ok()?));
            if let Some(process) = process.filter(|process| *process != getpid() && matches(&entry.path())) {
                has_killed |= kill_process(process, Signal::KILL).is_ok();
            }
        }
        if !has_killed {
            break;
        }
        std::thread::sleep(Duration::from_millis(10));
    }
    Ok(())
}
