//! Runs a local command and streams its output line by line.

use super::{CancelToken, ExitOutcome};
use host::process::Child;
use std::io::{BufRead, BufReader, Read};
use std::os::unix::process::ExitStatusExt;
use std::process::{Command, ExitStatus, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::time::{Duration, Instant};

/// Longer lines are split.
const LINE_BYTES_MAX: u64 = 16 << 10;
/// How long remaining output is read after the command has exited.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(300);
/// The capacity of the line buffer.
const LINES_MAX: usize = 1024;
const POLL: Duration = Duration::from_millis(10);

/// Runs a command until it exits or is canceled. `clean_up` is called before its process group is killed.
pub(crate) fn run_streaming(
    command: &mut Command,
    on_line: &(dyn Fn(&str) + Sync),
    cancel: &CancelToken,
    clean_up: &dyn Fn(),
) -> ExitOutcome {
    let name = command.get_program().to_string_lossy().into_owned();
    let spawned = std::io::pipe().and_then(|(reader, writer)| {
        let child = Child::spawn(command.stdin(Stdio::null()).stdout(writer.try_clone()?).stderr(writer))?;
        // `Command` holds the write ends, so the reader would otherwise never see the end of the pipe.
        command.stdout(Stdio::null()).stderr(Stdio::null());
        Ok((child, reader))
    });
    let (mut child, reader) = match spawned {
        Ok(spawned) => spawned,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
            return ExitOutcome::MissingPrograms(vec![name]);
        }
        Err(error) => return ExitOutcome::Error(format!("{name}: {error}")),
    };

    let lines = lines(reader);
    let mut stopped = None;
    let mut is_open = true;
    let status = loop {
        if is_open {
            match lines.recv_timeout(POLL) {
                Ok(line) => {
                    on_line(&line);
                    if cancel.reason().is_none() {
                        continue;
                    }
                }
                Err(RecvTimeoutError::Disconnected) => is_open = false,
                Err(RecvTimeoutError::Timeout) => {}
            }
        } else {
            std::thread::sleep(POLL);
        }

        match child.try_wait() {
            Ok(Some(status)) => break status,
            Ok(None) => {}
            Err(error) => return ExitOutcome::Error(error.to_string()),
        }

        if stopped.is_none() {
            stopped = cancel.reason();
            if stopped.is_some() {
                clean_up();
                child.kill();
            }
        }
    };

    // As in a container, background processes are killed when the command exits.
    clean_up();
    child.kill();

    let started = Instant::now();
    while let Ok(line) = lines.recv_timeout(DRAIN_TIMEOUT.saturating_sub(started.elapsed())) {
        on_line(&line);
    }
    stopped.map_or_else(|| from_exit_status(status), ExitOutcome::Stopped)
}

pub(crate) fn from_exit_status(status: ExitStatus) -> ExitOutcome {
    status.signal().map_or_else(|| from_exit_code(status.code().unwrap_or(-1)), killed)
}

/// Converts an exit code. Shells and container engines report a signal as 128 plus its number.
pub(crate) fn from_exit_code(code: i32) -> ExitOutcome {
    if [137, 143].contains(&code) { killed(code - 128) } else { ExitOutcome::Exited(code) }
}

fn killed(signal: i32) -> ExitOutcome {
    ExitOutcome::Killed(match signal {
        9 => "killed by SIGKILL, possibly because it ran out of memory".to_owned(),
        signal => format!("killed by signal {signal}"),
    })
}

fn lines(reader: impl Read + Send + 'static) -> Receiver<String> {
    let (sender, receiver) = sync_channel(LINES_MAX);
    std::thread::spawn(move || {
        let mut reader = BufReader::new(reader);
        loop {
            let mut line = Vec::new();
            match reader.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut line) {
                Ok(1..) => {}
                _ => return,
            }
            let line = String::from_utf8_lossy(&line);
            if sender.send(line.trim_end_matches(['\n', '\r']).to_owned()).is_err() {
                return;
            }
        }
    });
    receiver
}
