//! Programs of others that tests run: where they are kept, and what is said where they cannot be had.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, PoisonError};

/// Gives a folder that outlasts the test.
pub fn cache() -> Result<PathBuf, String> {
    let given = std::env::var_os("XDG_CACHE_HOME").map(PathBuf::from);
    let home = || std::env::var_os("HOME").map(|home| PathBuf::from(home).join(".cache"));
    Ok(given.or_else(home).ok_or("there is no HOME for a cache")?.join("seaworthy"))
}

/// Says on the terminal that a test did not run; what tests print otherwise is only shown when they fail.
pub fn skipped(test: &str, reason: &str) {
    let line = format!("test {test} skipped: {reason}\n");
    std::io::stderr().write_all(line.as_bytes()).expect("the terminal takes a line");
}

/// Runs a tool of the machine, and says what went wrong in one line.
pub fn tool(folder: &Path, words: &[&str]) -> Result<(), String> {
    let ran = Command::new(words[0]).args(&words[1..]).current_dir(folder).output();
    let ran = ran.map_err(|error| format!("{}: {error}", words[0]))?;
    let said = String::from_utf8_lossy(&ran.stderr);
    let last = said.lines().rfind(|line| !line.trim().is_empty()).unwrap_or("it says nothing");
    if ran.status.success() { Ok(()) } else { Err(format!("{}: {last}", words.join(" "))) }
}

/// Gives a folder of the cache that is made once: tests that run at the same time never see half of it.
pub fn installed(name: &str, install: impl FnOnce(&Path) -> Result<(), String>) -> Result<PathBuf, String> {
    let clients = cache()?.join("clients");
    let name = name.replace(['/', '@', '='], "-");
    let folder = clients.join(&name);
    // Of the tests of one process only one installs at a time.
    static INSTALLS: Mutex<()> = Mutex::new(());
    let installs = INSTALLS.lock().unwrap_or_else(PoisonError::into_inner);
    if !folder.is_dir() {
        let half = clients.join(format!("{name}.{}", std::process::id()));
        std::fs::create_dir_all(&half).map_err(|error| format!("{}: {error}", half.display()))?;
        let made = install(&half);
        // Whoever was first wins; the other's is the same.
        let moved = made.map(|()| std::fs::rename(&half, &folder));
        drop(std::fs::remove_dir_all(&half));
        drop(moved?);
    }
    drop(installs);
    Ok(folder)
}
