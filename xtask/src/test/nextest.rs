//! Runs cargo-nextest with the settings in `.config/nextest.toml`.

use super::{Summary, tools};
use crate::{Failure, root, steps};
use std::ffi::OsString;
use std::path::PathBuf;

pub(crate) struct Nextest {
    program: PathBuf,
    environment: Vec<(&'static str, OsString)>,
}

impl Nextest {
    pub(crate) fn find_or_install() -> Result<Self, Failure> {
        Ok(Self { program: tools::NEXTEST.find_or_install()?, environment: Vec::new() })
    }

    /// Sets an environment variable for the tests.
    pub(crate) fn with_env(mut self, name: &'static str, value: impl Into<OsString>) -> Self {
        self.environment.push((name, value.into()));
        self
    }

    /// Runs the tests that the arguments select, ignored or not, and adds the results to `summary`.
    pub(crate) fn run(
        &self,
        profile: &str,
        arguments: &[&str],
        summary: &mut Summary,
    ) -> Result<(), Failure> {
        self.run_with(profile, &[&["--run-ignored", "all"], arguments].concat(), summary)
    }

    /// Runs the tests that `cargo test` ignores, and adds the results to `summary`.
    pub(super) fn run_ignored(&self, summary: &mut Summary) -> Result<(), Failure> {
        self.run_with("default", &["--run-ignored", "only"], summary)
    }

    fn run_with(&self, profile: &str, arguments: &[&str], summary: &mut Summary) -> Result<(), Failure> {
        // The reports are emptied first, so that a failed build is not summarized with an earlier run's results.
        let directory = root().join("target/nextest").join(profile);
        let junit = directory.join("junit.xml");
        let skips = directory.join("skips.tsv");
        let times = directory.join("cpu-seconds.txt");
        let io_failure = |error| Failure::new(format!("cannot prepare the test run: {error}"), "");
        std::fs::create_dir_all(&directory)
            .and_then(|()| std::fs::write(&junit, ""))
            .and_then(|()| std::fs::write(&skips, ""))
            .and_then(|()| std::fs::write(&times, ""))
            .map_err(io_failure)?;

        // `cargo test` replaces the running xtask, whose path Linux then reports as "xtask (deleted)".
        let xtask = std::env::current_exe().map_err(io_failure)?.with_file_name("xtask");

        // The same packages as `cargo test` selects, so that nothing is compiled again with other features.
        let mut command = steps::in_workspace(&self.program);
        command.args(["nextest", "run", "--workspace", "--locked", "--profile", profile]);
        command.args(["--config", "target.'cfg(unix)'.runner = 'xtask/time-test.sh'"]).args(arguments);
        command.env("SEAWORTHY_TEST_TIMES", &times);
        command.envs(self.environment.iter().cloned());
        command.env("SEAWORTHY_TEST_SKIPS", &skips);
        command.env("SEAWORTHY_TEST_XTASK", xtask);
        if profile == "default" && std::env::var_os("NEXTEST_TEST_THREADS").is_none() {
            // Many of these tests wait for a server.
            let cores = std::thread::available_parallelism().map_or(1, usize::from);
            command.env("NEXTEST_TEST_THREADS", (2 * cores).to_string());
        }
        let outcome = steps::run(&mut command, "`cargo xtask test NAME` runs one test");

        let read = |path| std::fs::read_to_string(path).map_err(io_failure);
        let results = read(&junit)?;
        summary.add_nextest(&results, &read(&skips)?);
        summary.add_cpu_times(&read(&times)?);

        if outcome.is_err() && !results.contains("<testcase") {
            return Err(Failure::new("no test ran", "check the test's name, or fix the errors above"));
        }
        outcome
    }
}
