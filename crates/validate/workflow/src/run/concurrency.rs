//! Concurrency groups (`spec.concurrency`) on this machine. Each run holds a lock on one of the group's
//! files.

use super::error::ConcurrencyError;
use super::{CancelReason, CancelToken};
use crate::expression::text;
use object::Value;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{Read, Write};
use std::path::PathBuf;
use std::time::{Duration, Instant};

const POLL: Duration = Duration::from_millis(200);

/// A slot in a group, which is released on drop.
pub(crate) struct ConcurrencySlot {
    locked: File,
}

impl Drop for ConcurrencySlot {
    fn drop(&mut self) {
        // Clear the PID, so that a later run does not signal this process.
        drop(self.locked.set_len(0));
    }
}

/// Returns whether a PID belongs to this executable. PIDs are reused.
fn is_seaworthy(id: i32) -> bool {
    let own = std::env::current_exe().ok();
    own.is_some() && fs::read_link(format!("/proc/{id}/exe")).ok() == own
}

fn directory(group: &str) -> std::io::Result<PathBuf> {
    let name: String = group.bytes().map(|byte| format!("{byte:02x}")).collect();
    Ok(host::files::shared_directory("queues")?.join(&name[..name.len().min(200)]))
}

/// Waits for a free slot. With `cancelInProgress`, sends SIGTERM to the runs that hold one.
pub(crate) fn wait(
    concurrency: &Value,
    limit: Option<Duration>,
    cancel: &CancelToken,
) -> Result<Option<ConcurrencySlot>, ConcurrencyError> {
    let group = concurrency["group"].str();
    if group.is_empty() {
        return Ok(None);
    }
    let slots = text(&concurrency["max"]).parse::<usize>().unwrap_or(1).max(1);
    let directory =
        directory(group).map_err(|source| ConcurrencyError::Directory { group: group.to_owned(), source })?;
    let io_error = |source| ConcurrencyError::Lock { directory: directory.clone(), source };
    fs::create_dir_all(&directory).map_err(io_error)?;
    let started = Instant::now();
    loop {
        for at in 0..slots {
            let path = directory.join(at.to_string());
            let mut file = OpenOptions::new()
                .read(true)
                .write(true)
                .create(true)
                .truncate(false)
                .open(&path)
                .map_err(io_error)?;
            match file.try_lock() {
                Ok(()) => {
                    let noted = file.set_len(0).and_then(|()| write!(file, "{}", std::process::id()));
                    return noted.map(|()| Some(ConcurrencySlot { locked: file })).map_err(io_error);
                }
                Err(TryLockError::WouldBlock) if concurrency["cancelInProgress"].bool() => {
                    let mut other = String::new();
                    let id =
                        file.read_to_string(&mut other).ok().and_then(|_| other.trim().parse::<i32>().ok());
                    let id =
                        id.filter(|id| i64::from(*id) != i64::from(std::process::id()) && is_seaworthy(*id));
                    if let Some(id) = id.and_then(rustix::process::Pid::from_raw) {
                        tracing::debug!(
                            group,
                            pid = id.as_raw_nonzero().get(),
                            "canceling the run in progress"
                        );
                        // The other run cleans up and exits, which frees its slot.
                        let _ = rustix::process::kill_process(id, rustix::process::Signal::TERM);
                    }
                }
                Err(TryLockError::WouldBlock) => {}
                Err(TryLockError::Error(error)) => return Err(io_error(error)),
            }
        }
        if limit.is_some_and(|limit| started.elapsed() > limit) {
            return Err(ConcurrencyError::QueueTimeout { group: group.to_owned() });
        }
        match cancel.sleep(POLL) {
            None => {}
            Some(CancelReason::TimedOut) => {
                return Err(ConcurrencyError::DeadlineExceeded { group: group.to_owned() });
            }
            Some(_) => return Err(ConcurrencyError::Canceled { group: group.to_owned() }),
        }
    }
}
