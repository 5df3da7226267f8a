//! Child processes that are killed with everything they started: at their time limit, and when this process ends.

use rustix::process::{Pid, Signal, getpgrp, kill_process, kill_process_group};
use std::io::{self, Read};
use std::os::unix::process::CommandExt;
use std::process::{self, ChildStdin, ChildStdout, Command, ExitStatus, Output, Stdio};
use std::sync::{Arc, Mutex, PoisonError, mpsc};
use std::time::{Duration, Instant};

const POLL: Duration = Duration::from_millis(5);
/// Only the end of a longer output is kept: that is where a failure states its reason.
const OUTPUT_BYTES_MAX: usize = 64 << 20;
/// How long output is read after the exit. A daemon that the program has started may keep the pipe open.
const LAST_OUTPUT: Duration = Duration::from_secs(2);
/// Ctrl-C does not reach another process group. This script leads the group, and ends it when its stdin closes, which happens
/// however this process ends.
const WATCHDOG: &str = "trap '' TERM; read _; kill -TERM 0; sleep 5; kill -KILL 0";
const WATCHDOG_WITHOUT_GRACE: &str = "trap '' TERM; read _; kill -KILL 0";

/// A running program. Dropping it before it has exited kills it and its descendants.
#[derive(Debug)]
pub struct Child {
    process: process::Child,
    /// Its own process group, unless it shares the terminal.
    group: Option<Pid>,
    watchdog: Option<process::Child>,
}

impl Child {
    /// Starts a program in a new process group.
    pub fn spawn(command: &mut Command) -> io::Result<Self> {
        Self::spawn_with(WATCHDOG, command)
    }

    /// Like [`Self::spawn`], for a program that has nothing to clean up. It is killed as soon as this process ends.
    pub fn spawn_disposable(command: &mut Command) -> io::Result<Self> {
        Self::spawn_with(WATCHDOG_WITHOUT_GRACE, command)
    }

    fn spawn_with(watchdog: &str, command: &mut Command) -> io::Result<Self> {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", watchdog]).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        // A container image may have no shell.
        let mut watchdog = shell.process_group(0).spawn().ok();
        let leader = watchdog.as_ref().map(Pid::from_child);

        let started = command.process_group(leader.map_or(0, |leader| leader.as_raw_nonzero().get())).spawn();
        let process = started.inspect_err(|_| dismiss(&mut watchdog))?;
        Ok(Self { group: leader.or(Some(Pid::from_child(&process))), process, watchdog })
    }

    /// Starts a program that may ask for a password, as ssh and sudo do. Only the foreground process group can read the
    /// terminal, so the program stays in it if there is one.
    pub fn spawn_interactive(command: &mut Command) -> io::Result<Self> {
        let terminal = std::fs::File::open("/dev/tty");
        if terminal.is_ok_and(|terminal| rustix::termios::tcgetpgrp(terminal) == Ok(getpgrp())) {
            return Ok(Self { process: command.spawn()?, group: None, watchdog: None });
        }
        Self::spawn(command)
    }

    /// Takes the pipe to its stdin.
    pub fn take_stdin(&mut self) -> Option<ChildStdin> {
        self.process.stdin.take()
    }

    /// Takes the pipe from its stdout.
    pub fn take_stdout(&mut self) -> Option<ChildStdout> {
        self.process.stdout.take()
    }

    pub fn id(&self) -> u32 {
        self.process.id()
    }

    /// Suspends it with SIGSTOP, or lets it continue.
    pub fn set_suspended(&self, is_suspended: bool) {
        let signal = if is_suspended { Signal::STOP } else { Signal::CONT };
        // A signal fails only for a process that has exited.
        let _ = kill_process(Pid::from_child(&self.process), signal);
    }

    /// Returns its exit status if it has exited.
    pub fn try_wait(&mut self) -> io::Result<Option<ExitStatus>> {
        self.process.try_wait()
    }

    /// Waits for it to exit.
    ///
    /// # Errors
    /// [`io::ErrorKind::TimedOut`] after `limit`; the program and its descendants have then been killed.
    pub fn wait(&mut self, limit: Duration) -> io::Result<ExitStatus> {
        self.wait_unless(limit, &|| false)
    }

    fn wait_unless(&mut self, limit: Duration, is_canceled: &dyn Fn() -> bool) -> io::Result<ExitStatus> {
        let began = Instant::now();
        let error = loop {
            if let Some(status) = self.try_wait()? {
                return Ok(status);
            }
            if is_canceled() {
                break io::Error::new(io::ErrorKind::Interrupted, "was stopped");
            }
            if began.elapsed() >= limit {
                let message = format!("timed out after {} s and was killed", limit.as_secs_f64());
                break io::Error::new(io::ErrorKind::TimedOut, message);
            }
            std::thread::sleep(POLL);
        };
        self.kill();
        Err(error)
    }

    /// Waits for it to exit, and returns what it wrote to the streams that are piped.
    ///
    /// # Errors
    /// As [`Self::wait`], and [`io::ErrorKind::Interrupted`] as soon as `is_canceled` returns true.
    pub fn output(mut self, limit: Duration, is_canceled: &dyn Fn() -> bool) -> io::Result<Output> {
        let (open, closed) = mpsc::channel();
        let streams = [collect(self.take_stdout(), open.clone()), collect(self.process.stderr.take(), open)];
        let status = self.wait_unless(limit, is_canceled)?;
        // Nothing is ever sent: this returns when both streams have ended.
        let _ = closed.recv_timeout(LAST_OUTPUT);
        let [stdout, stderr] = streams.map(|stream| {
            let mut bytes = std::mem::take(&mut *stream.lock().unwrap_or_else(PoisonError::into_inner));
            bytes.drain(..bytes.len().saturating_sub(OUTPUT_BYTES_MAX));
            bytes
        });
        Ok(Output { status, stdout, stderr })
    }

    /// Kills it and its descendants.
    pub fn kill(&mut self) {
        // `timeout` and `setsid` leave the process group.
        let is_running = matches!(self.try_wait(), Ok(None));
        let tree = if is_running { with_descendants(Pid::from_child(&self.process)) } else { Vec::new() };

        // A signal fails only for a process that has exited or belongs to another user.
        if let Some(group) = self.group.take() {
            let _ = kill_process_group(group, Signal::KILL);
        }
        for process in tree {
            let _ = kill_process(process, Signal::KILL);
        }
        if self.process.kill().is_ok() {
            drop(self.process.wait());
        }
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        if !matches!(self.try_wait(), Ok(Some(_))) {
            self.kill();
        }
        dismiss(&mut self.watchdog);
    }
}

/// Ends a watchdog without ending its group: a program that exits by itself may leave a daemon behind on purpose.
fn dismiss(watchdog: &mut Option<process::Child>) {
    if let Some(mut watchdog) = watchdog.take() {
        drop(watchdog.kill().and_then(|()| watchdog.wait()));
    }
}

/// Runs a program without input, and returns its output.
///
/// # Errors
/// As [`Child::wait`], and if it cannot be started.
pub fn output(command: &mut Command, limit: Duration) -> io::Result<Output> {
    Child::spawn_interactive(piped(command))?.output(limit, &|| false)
}

/// Connects a command's stdin to `/dev/null`, and its stdout and stderr to pipes.
pub fn piped(command: &mut Command) -> &mut Command {
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped())
}

fn collect(stream: Option<impl Read + Send + 'static>, open: mpsc::Sender<()>) -> Arc<Mutex<Vec<u8>>> {
    let collected = Arc::new(Mutex::new(Vec::new()));
    let Some(mut stream) = stream else { return collected };
    let shared = collected.clone();
    std::thread::spawn(move || {
        let mut buffer = vec![0; 64 << 10];
        while let Ok(count @ 1..) = stream.read(&mut buffer) {
            let mut bytes = shared.lock().unwrap_or_else(PoisonError::into_inner);
            bytes.extend_from_slice(&buffer[..count]);
            if bytes.len() > 2 * OUTPUT_BYTES_MAX {
                bytes.drain(..OUTPUT_BYTES_MAX);
            }
        }
        drop(open);
    });
    collected
}

/// Returns a process and its descendants.
fn with_descendants(root: Pid) -> Vec<Pid> {
    // macOS has no `/proc`, and many container images have no `ps`.
    let parents = parents_from_proc().or_else(parents_from_ps).unwrap_or_else(|| {
        tracing::warn!("cannot list processes, so those that left the process group keep running");
        Vec::new()
    });

    let mut tree = vec![root];
    let mut next = 0;
    // The list is not an atomic snapshot, so a reused PID could form a cycle.
    while let Some(&parent) = tree.get(next).filter(|_| next <= parents.len()) {
        tree.extend(parents.iter().filter(|(_, of)| *of == parent).map(|(process, _)| *process));
        next += 1;
    }
    tree
}

/// Returns each process with its parent, from the files that `proc_pid_stat(5)` describes.
fn parents_from_proc() -> Option<Vec<(Pid, Pid)>> {
    let with_parent = |entry: std::fs::DirEntry| {
        let process = parse_pid(entry.file_name().to_str()?)?;
        let stat = std::fs::read_to_string(entry.path().join("stat")).ok()?;
        // The program's name is in parentheses and may contain anything. The state and the parent follow it.
        let (_, fields) = stat.rsplit_once(") ")?;
        Some((process, parse_pid(fields.split(' ').nth(1)?)?))
    };

    let parents: Vec<_> = std::fs::read_dir("/proc").ok()?.flatten().filter_map(with_parent).collect();
    (!parents.is_empty()).then_some(parents)
}

/// Returns each process with its parent, using only the options of `ps` that POSIX specifies.
fn parents_from_ps() -> Option<Vec<(Pid, Pid)>> {
    let listing = Command::new("/bin/ps").args(["-A", "-o", "pid=", "-o", "ppid="]).output().ok()?;
    let with_parent = |line: &str| {
        let mut columns = line.split_whitespace().map(parse_pid);
        Some((columns.next()??, columns.next()??))
    };

    let parents = String::from_utf8_lossy(&listing.stdout).lines().filter_map(with_parent).collect();
    listing.status.success().then_some(parents)
}

fn parse_pid(text: &str) -> Option<Pid> {
    Pid::from_raw(text.parse().ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{BufRead, BufReader};

    const LONG: Duration = Duration::from_secs(60);

    /// Starts a script, waits for its first line, and returns the rest of its stdout, which ends with its last descendant.
    fn started(script: &str) -> (Child, impl FnOnce() -> String + use<>) {
        let mut child = Child::spawn(piped(Command::new("/bin/sh").args(["-c", script]))).unwrap();
        let mut stdout = BufReader::new(child.take_stdout().unwrap());
        stdout.read_line(&mut String::new()).unwrap();
        (child, move || io::read_to_string(stdout).unwrap())
    }

    #[test]
    fn a_timeout_kills_orphans_and_descendants_in_other_groups() {
        let survivor = "sh -c 'sleep 20; echo survived'";
        let in_new_group =
            if cfg!(target_os = "macos") { "perl -e 'setpgrp; exec @ARGV'" } else { "timeout 30" };
        let (mut child, rest) =
            started(&format!("({survivor} &); {in_new_group} {survivor} & sleep 0.2; echo; wait"));

        assert_eq!(child.wait(Duration::ZERO).unwrap_err().kind(), io::ErrorKind::TimedOut);
        assert_eq!(rest(), "");
    }

    #[test]
    #[ignore = "needs ps"]
    fn ps_lists_a_child_with_its_parent() {
        if !std::path::Path::new("/bin/ps").exists() {
            return testkit::skip("needs ps");
        }
        let (child, _stdout) = started("echo; sleep 20");

        let expected = (Pid::from_child(&child.process), rustix::process::getpid());
        assert!(parents_from_ps().expect("ps runs").contains(&expected));
    }

    #[test]
    fn the_group_ends_with_this_process() {
        let (mut child, rest) = started("sleep 0.2; echo; sleep 20; echo survived");
        // The operating system does this when a process ends.
        drop(child.watchdog.as_mut().unwrap().stdin.take());
        assert_eq!(rest(), "");
    }

    #[test]
    fn a_disposable_program_gets_no_time_to_clean_up() {
        let script = "trap 'echo terminated' TERM; echo; sleep 20";
        let mut child = Child::spawn_disposable(piped(Command::new("/bin/sh").args(["-c", script]))).unwrap();
        let mut stdout = BufReader::new(child.take_stdout().unwrap());
        stdout.read_line(&mut String::new()).unwrap();

        drop(child.watchdog.as_mut().unwrap().stdin.take());
        assert_eq!(io::read_to_string(stdout).unwrap(), "");
    }

    #[test]
    fn a_daemon_outlives_the_program_that_started_it() {
        let (mut child, rest) = started("(sleep 0.5; echo survived) & echo");
        assert!(child.wait(LONG).unwrap().success());
        drop(child);
        assert_eq!(rest(), "survived\n");
    }

    #[test]
    fn the_end_of_a_long_output_is_kept() {
        let script = format!("head -c {} /dev/zero; echo the end", OUTPUT_BYTES_MAX + 1000);
        let stdout = output(Command::new("/bin/sh").args(["-c", &script]), LONG).unwrap().stdout;
        assert!(stdout.ends_with(b"the end\n") && stdout.len() == OUTPUT_BYTES_MAX);
    }
}
