//! State that test processes share: the cache directory, and file locks on its entries and on TCP ports.
//!
//! cargo-nextest runs each test in its own process, so a `static` cannot coordinate tests.

use std::fs::File;
use std::net::TcpListener;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};

/// Below the ephemeral ports of Linux and macOS, so the kernel never assigns one to another socket.
const PORTS: Range<u16> = 20_000..21_000;

/// Returns the directory for downloads and builds that outlive a test run.
pub fn cache_directory() -> PathBuf {
    let home = || std::env::var_os("HOME").map(|home| PathBuf::from(home).join(".cache"));
    let cache = std::env::var_os("XDG_CACHE_HOME").map(PathBuf::from).or_else(home);
    cache.unwrap_or_else(std::env::temp_dir).join("seaworthy")
}

/// Waits for exclusive access to an entry of the cache. Dropping the file releases the lock.
#[must_use]
pub fn lock_cache_entry(name: &str) -> File {
    let file = lock_file(name);
    file.lock().unwrap_or_else(|error| panic!("cannot lock {name}: {error}"));
    file
}

fn lock_file(name: &str) -> File {
    let directory = cache_directory().join("locks");
    std::fs::create_dir_all(&directory)
        .and_then(|()| File::create(directory.join(name)))
        .unwrap_or_else(|error| panic!("cannot create {name} in {}: {error}", directory.display()))
}

/// Returns a loopback port that is not in use, and reserves it against other tests until this process exits.
pub fn free_port() -> u16 {
    static RESERVATIONS: Mutex<Vec<File>> = Mutex::new(Vec::new());
    // Starting at different ports avoids reusing one that a server has only just closed.
    let start = std::process::id() as usize % PORTS.len();
    for port in PORTS.cycle().skip(start).take(PORTS.len()) {
        let file = lock_file(&format!("port-{port}"));
        if file.try_lock().is_ok() && TcpListener::bind(("127.0.0.1", port)).is_ok() {
            RESERVATIONS.lock().unwrap_or_else(PoisonError::into_inner).push(file);
            return port;
        }
    }
    panic!("all ports in {PORTS:?} are in use");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_is_handed_out_once() {
        assert_ne!(free_port(), free_port());
    }
}
