//! Runs child processes, and times the steps of a long command.

use crate::{Failure, root};
use std::ffi::OsStr;
use std::process::{Command, Output};
use std::time::{Duration, Instant};

/// The finished steps with their durations.
#[derive(Default)]
pub(crate) struct Steps {
    done: Vec<(&'static str, Duration)>,
}

impl Steps {
    /// Runs one step under a header.
    pub(crate) fn step<T>(
        &mut self,
        title: &'static str,
        work: impl FnOnce() -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        println!("\n==> {title}");
        let started = Instant::now();
        let outcome = work();
        let took = started.elapsed();
        self.done.push((title, took));
        let word = if outcome.is_ok() { "done" } else { "FAILED" };
        println!("<== {title}: {word} in {:.1} s", took.as_secs_f64());
        outcome
    }

    /// Prints the time of every step and their sum.
    pub(crate) fn print_times(&self) {
        println!();
        for (title, took) in &self.done {
            println!("{:>8.1} s  {title}", took.as_secs_f64());
        }
        let total: Duration = self.done.iter().map(|(_, took)| *took).sum();
        println!("{:>8.1} s  in all", total.as_secs_f64());
    }
}

/// Returns a cargo command that runs in the workspace root.
pub(crate) fn cargo(arguments: &[&str]) -> Command {
    let mut command = in_workspace(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.args(arguments);
    command
}

/// Returns a command that runs in the workspace root.
pub(crate) fn in_workspace(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    command.current_dir(root());
    // `cargo run` sets these for xtask. The build script of ring reads them, so passing them on would rebuild ring and
    // everything that depends on it.
    let is_about_xtask = |name: &str| name.starts_with("CARGO_MANIFEST_") || name.starts_with("CARGO_PKG_");
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_str().is_some_and(is_about_xtask)) {
        command.env_remove(name);
    }
    command
}

/// Runs a program and returns its output, whatever its exit status.
pub(crate) fn output(command: &mut Command) -> Result<Output, Failure> {
    let shown = show(command);
    command.output().map_err(|error| Failure::new(format!("`{shown}` could not be started: {error}"), ""))
}

/// Runs a program with its output on the terminal. `help` is shown if it fails.
pub(crate) fn run(command: &mut Command, help: &str) -> Result<(), Failure> {
    let shown = show(command);
    println!("    {shown}");
    match command.status() {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(Failure::new(format!("`{shown}` failed with {status}"), help)),
        Err(error) => Err(Failure::new(format!("`{shown}` could not be started: {error}"), help)),
    }
}

/// Runs a program that must succeed, and returns its standard output.
pub(crate) fn capture(command: &mut Command) -> Result<String, Failure> {
    let shown = show(command);
    let output = output(command)?;
    if !output.status.success() {
        let stderr = String::from_utf8_lossy(&output.stderr);
        return Err(Failure::new(format!("`{shown}` failed with {}: {}", output.status, stderr.trim()), ""));
    }
    String::from_utf8(output.stdout).map_err(|_| Failure::new(format!("`{shown}` printed invalid UTF-8"), ""))
}

/// Formats a command for display.
pub(crate) fn show(command: &Command) -> String {
    let program = std::path::Path::new(command.get_program());
    let mut words = vec![program.file_name().unwrap_or(program.as_os_str()).to_string_lossy().into_owned()];
    words.extend(command.get_args().map(|argument| argument.to_string_lossy().into_owned()));
    words.join(" ")
}
