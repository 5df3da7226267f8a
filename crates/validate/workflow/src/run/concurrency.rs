//! Concurrency groups (`spec.concurrency`) on this machine. Each run holds a lock on one of the group's files.
//!
//! The locks are POSIX record locks, because the kernel tells which process holds one. A PID that is written to a file
//! could belong to another program by the time it is read.

use super::error::ConcurrencyError;
use super::{CancelReason, CancelToken};
use crate::expression::text;
use object::Value;
use rustix::fs::{FlockOperation, fcntl_lock};
use rustix::io::Errno;
use rustix::process::{FlockType, Pid, Signal, fcntl_getlk, kill_process};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

const POLL: Duration = Duration::from_millis(200);

/// The files that this process has locked. They must not be opened again: a record lock does not exclude other threads,
/// and closing any descriptor of the file releases it.
static LOCKED: Mutex<BTreeMap<PathBuf, File>> = Mutex::new(BTreeMap::new());

/// A slot in a group, which is released on drop.
pub(crate) struct ConcurrencySlot {
    path: PathBuf,
}

impl Drop for ConcurrencySlot {
    fn drop(&mut self) {
        LOCKED.lock().unwrap_or_else(PoisonError::into_inner).remove(&self.path);
    }
}

enum Attempt {
    Acquired(ConcurrencySlot),
    /// `holder` is `None` if it is this process, has just ended, or runs in another PID namespace.
    Busy {
        holder: Option<Pid>,
    },
}

fn try_acquire(path: &Path) -> io::Result<Attempt> {
    let mut locked = LOCKED.lock().unwrap_or_else(PoisonError::into_inner);
    if locked.contains_key(path) {
        return Ok(Attempt::Busy { holder: None });
    }

    let file = File::options().read(true).append(true).create(true).open(path)?;
    match fcntl_lock(&file, FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => {
            locked.insert(path.to_owned(), file);
            Ok(Attempt::Acquired(ConcurrencySlot { path: path.to_owned() }))
        }
        Err(Errno::AGAIN | Errno::ACCESS) => {
            let holder = fcntl_getlk(&file, &FlockType::WriteLock.into())?.and_then(|lock| lock.pid);
            // Other kinds of lock have the PID -1, and a signal to that would reach every process.
            Ok(Attempt::Busy { holder: holder.filter(|holder| holder.as_raw_nonzero().is_positive()) })
        }
        Err(error) => Err(error.into()),
    }
}

fn directory(group: &str) -> io::Result<PathBuf> {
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
        for slot in 0..slots {
            match try_acquire(&directory.join(slot.to_string())).map_err(io_error)? {
                Attempt::Acquired(slot) => return Ok(Some(slot)),
                Attempt::Busy { holder: Some(holder) } if concurrency["cancelInProgress"].bool() => {
                    tracing::debug!(
                        group,
                        pid = holder.as_raw_nonzero().get(),
                        "canceling the run in progress"
                    );
                    // The other run cleans up and exits, which frees its slot.
                    let _ = kill_process(holder, Signal::TERM);
                }
                Attempt::Busy { .. } => {}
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

#[cfg(test)]
mod tests {
    use super::*;
    use testkit::{Cli, TestDir};

    /// Makes the test binary hold the slot at this path until it is killed.
    const HOLD_VARIABLE: &str = "SEAWORTHY_TEST_HOLD_SLOT";

    #[test]
    fn a_slot_excludes_other_runs_of_the_same_process() {
        let directory = TestDir::new();
        let path = directory.path().join("0");

        let first = try_acquire(&path).unwrap();
        assert!(matches!(first, Attempt::Acquired(_)));
        assert!(matches!(try_acquire(&path), Ok(Attempt::Busy { holder: None })));

        drop(first);
        assert!(matches!(try_acquire(&path), Ok(Attempt::Acquired(_))));
    }

    #[test]
    fn a_busy_slot_names_the_process_that_holds_it() {
        if let Some(path) = std::env::var_os(HOLD_VARIABLE) {
            let _slot = try_acquire(Path::new(&path)).unwrap();
            // A second run of this process must not release the lock.
            drop(try_acquire(Path::new(&path)).unwrap());
            fs::write("pid", std::process::id().to_string()).unwrap();
            return std::thread::sleep(Duration::from_secs(120));
        }

        let directory = TestDir::new();
        let path = directory.path().join("0");
        let binary =
            Cli::new(std::env::current_exe().unwrap()).with_env(HOLD_VARIABLE, path.to_str().unwrap());
        let mut other = binary.spawn(["a_busy_slot_names_the_process_that_holds_it"]);
        let pid = Pid::from_raw(other.wait_for_file("pid").parse().unwrap());
        assert!(matches!(try_acquire(&path), Ok(Attempt::Busy { holder }) if holder == pid));

        drop(other);
        assert!(matches!(try_acquire(&path), Ok(Attempt::Acquired(_))));
    }
}
