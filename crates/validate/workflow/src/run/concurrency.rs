//! Groups of runs of which only so many go on at once (`concurrency`), on this machine: each holds a locked file.

use super::sandbox::{Stop, Why};
use crate::expression::text;
use object::Value;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{Read, Write};
use std::path::PathBuf;
use std::time::{Duration, Instant};

const POLL: Duration = Duration::from_millis(200);

/// A place among those that may go on, kept for as long as this lives.
pub(crate) struct Turn {
    locked: File,
}

impl Drop for Turn {
    fn drop(&mut self) {
        // Whoever comes next must not take this process for the one that holds the place.
        drop(self.locked.set_len(0));
    }
}

/// Tells whether a process is one of this program: numbers are used again.
fn is_ours(id: i32) -> bool {
    let own = std::env::current_exe().ok();
    own.is_some() && fs::read_link(format!("/proc/{id}/exe")).ok() == own
}

fn folder(group: &str) -> std::io::Result<PathBuf> {
    let name: String = group.bytes().map(|byte| format!("{byte:02x}")).collect();
    Ok(host::files::shared_directory("queues")?.join(&name[..name.len().min(200)]))
}

/// Waits until a run may go on; with `cancelInProgress`, those that do are ended.
pub(crate) fn wait(
    concurrency: &Value,
    limit: Option<Duration>,
    stop: &Stop,
) -> Result<Option<Turn>, String> {
    let group = concurrency["group"].str();
    if group.is_empty() {
        return Ok(None);
    }
    let most = text(&concurrency["max"]).parse::<usize>().unwrap_or(1).max(1);
    let folder = folder(group).map_err(|error| format!("concurrency group {group}: {error}"))?;
    let refuse = |error: std::io::Error| format!("{}: {error}", folder.display());
    fs::create_dir_all(&folder).map_err(refuse)?;
    let began = Instant::now();
    loop {
        for at in 0..most {
            let path = folder.join(at.to_string());
            let mut file = OpenOptions::new()
                .read(true)
                .write(true)
                .create(true)
                .truncate(false)
                .open(&path)
                .map_err(refuse)?;
            match file.try_lock() {
                Ok(()) => {
                    let noted = file.set_len(0).and_then(|()| write!(file, "{}", std::process::id()));
                    return noted.map(|()| Some(Turn { locked: file })).map_err(refuse);
                }
                Err(TryLockError::WouldBlock) if concurrency["cancelInProgress"].bool() => {
                    let mut other = String::new();
                    let id =
                        file.read_to_string(&mut other).ok().and_then(|_| other.trim().parse::<i32>().ok());
                    let id = id.filter(|id| i64::from(*id) != i64::from(std::process::id()) && is_ours(*id));
                    if let Some(id) = id.and_then(rustix::process::Pid::from_raw) {
                        // It cleans up and ends; its place is free then.
                        let _ = rustix::process::kill_process(id, rustix::process::Signal::TERM);
                    }
                }
                Err(TryLockError::WouldBlock) => {}
                Err(TryLockError::Error(error)) => return Err(refuse(error)),
            }
        }
        if limit.is_some_and(|limit| began.elapsed() > limit) {
            return Err(format!("concurrency group {group} had no place for it in time (timeouts.queue)"));
        }
        if let Some(why) = stop.sleep(POLL) {
            let why = if why == Why::TimedOut { "its time was up" } else { "it was broken off" };
            return Err(format!("{why} while it waited for its concurrency group {group}"));
        }
    }
}
