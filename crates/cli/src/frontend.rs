//! Gives the pipeline this process's terminal, runtime and compiled controllers.

use crate::commands::programs;
use crate::console::{Console, log_progress, print_stderr};
use indicatif::ProgressBar;
use pipeline::Frontend;
use scenario::simulation::{RealControllerManager, Release};
use std::io::IsTerminal;
use std::sync::{Mutex, PoisonError};

impl Frontend for Console {
    fn runtime(&self) -> &tokio::runtime::Handle {
        crate::runtime::handle()
    }

    fn progress(&self, what: &str) -> ProgressBar {
        Console::progress(self, what)
    }

    fn without_progress(&self) -> Box<dyn Frontend> {
        Box::new(Console::without_progress(self))
    }

    fn log(&self, line: &str) {
        if !self.quiet {
            log_progress(line);
        }
    }

    fn detail(&self, line: &str) {
        if self.verbose {
            print_stderr(line);
        }
    }

    fn warn(&self, message: &str, hint: &str) {
        Console::warn(self, message, hint);
    }

    fn announce(&self, text: &str) {
        print_stderr(text);
    }

    fn confirm(&self) -> bool {
        if !std::io::stdin().is_terminal() || !std::io::stderr().is_terminal() {
            return true;
        }

        print_stderr("Continue? [y/N]");
        let mut answer = String::new();
        std::io::stdin().read_line(&mut answer).is_ok()
            && matches!(answer.trim().to_lowercase().as_str(), "y" | "yes")
    }

    fn built_controllers(&self, release: Release) -> Option<RealControllerManager> {
        programs::built_manager(release)
    }

    fn build_controllers(&self, release: Release, notes: &mut Vec<String>) -> Option<RealControllerManager> {
        // The clusters of a fleet must not build the same controllers at once.
        static BUILDING: Mutex<()> = Mutex::new(());

        let _building = BUILDING.lock().unwrap_or_else(PoisonError::into_inner);
        programs::manager(release, self, notes)
    }
}
