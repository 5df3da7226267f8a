//! Runs cargo-nextest with the settings in `.config/nextest.toml`.

use super::{Summary, tools};
use crate::{Failure, root, steps};
use std::ffi::OsString;
use std::path::PathBuf;
use std::process::Command;

pub(crate) struct Nextest {
    program: PathBuf,
    environment: Vec<(&'static str, OsString)>,
}

impl Nextest {
    pub(crate) fn find_or_install() -> Result<Self, Failure> {
        Ok(Self { program: tools::cargo_plugin("cargo-nextest")?, environment: Vec::new() })
    }

    /// Sets an environment variable for the tests.
    pub(crate) fn with_env(mut self, name: &'static str, value: impl Into<OsString>) -> Self {
        self.environment.push((name, value.into()));
        self
    }

    fn command(&self, subcommand: &str) -> Command {
        let mut command = steps::in_workspace(&self.program);
        command.args(["nextest", subcommand, "--workspace", "--locked"]);
        command.envs(self.environment.iter().cloned());
        command
    }

    /// Runs the tests of the workspace with a nextest profile, and adds the results to `summary`.
    pub(crate) fn run(
        &self,
        profile: &str,
        arguments: &[&str],
        summary: &mut Summary,
    ) -> Result<(), Failure> {
        let directory = root().join("target/nextest").join(profile);
        let junit = directory.join("junit.xml");
        let skips = directory.join("skips.tsv");
        let io_failure = |error| Failure::new(format!("cannot prepare the test run: {error}"), "");
        std::fs::create_dir_all(&directory)
            .and_then(|()| std::fs::write(&junit, ""))
            .and_then(|()| std::fs::write(&skips, ""))
            .map_err(io_failure)?;
        let mut command = self.command("run");
        command.args(["--profile", profile]).args(arguments);
        command.env("SEAWORTHY_TEST_SKIPS", &skips);
        command.env("SEAWORTHY_TEST_XTASK", std::env::current_exe().map_err(io_failure)?);
        if profile == "default" && std::env::var_os("NEXTEST_TEST_THREADS").is_none() {
            let cores = std::thread::available_parallelism().map_or(1, usize::from);
            command.env("NEXTEST_TEST_THREADS", (2 * cores).to_string());
        }
        let outcome = steps::run(&mut command, "`cargo test -p PACKAGE NAME` runs one test");
        let read = |path| std::fs::read_to_string(path).map_err(io_failure);
        summary.add_nextest(&read(&junit)?, &read(&skips)?);
        outcome
    }

    /// Returns the tests that match some arguments, each as `BINARY TEST`.
    pub(super) fn list(&self, arguments: &[&str]) -> Result<Vec<String>, Failure> {
        let listed =
            steps::capture(self.command("list").args(["--message-format", "oneline"]).args(arguments))?;
        Ok(listed.lines().map(str::to_owned).collect())
    }
}
