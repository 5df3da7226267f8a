//! What the pipeline needs from the program that runs it.

use crate::failure::Failure;
use indicatif::ProgressBar;
use scenario::simulation::{RealControllerManager, Release};
use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;

/// The terminal, the tokio runtime and the compiled controllers of a process.
pub trait Frontend: Sync {
    fn runtime(&self) -> &tokio::runtime::Handle;

    /// Starts a progress display.
    fn progress(&self, what: &str) -> ProgressBar;

    /// Returns the same frontend without progress, for work that runs in parallel.
    fn without_progress(&self) -> Box<dyn Frontend>;

    /// Shows a line of progress, unless the user wants none.
    fn log(&self, line: &str);

    /// Shows a line if the user has asked for details.
    fn detail(&self, line: &str);

    /// Shows a warning and what to do about it.
    fn warn(&self, message: &str, hint: &str);

    /// Shows a text even if the user wants no progress.
    fn announce(&self, text: &str);

    /// Asks whether to continue. Without a terminal, the answer is yes.
    fn confirm(&self) -> bool;

    /// Returns the real controller manager of a release, if it is already built.
    fn built_controllers(&self, release: Release) -> Option<RealControllerManager>;

    /// Builds the real controller manager of a release if necessary. On failure, adds the reason to `notes`.
    fn build_controllers(&self, release: Release, notes: &mut Vec<String>) -> Option<RealControllerManager>;
}

impl dyn Frontend + '_ {
    pub(crate) fn block_on<F: Future>(&self, future: F) -> F::Output {
        self.runtime().block_on(tokio::task::LocalSet::new().run_until(future))
    }
}

/// Runs a test on a local control plane. SIGINT and SIGTERM drop it, which stops its processes.
pub fn until_interrupted<T>(frontend: &dyn Frontend, test: impl Future<Output = T>) -> Result<T, Failure> {
    let result = frontend.block_on(async {
        let mut interrupted = pin!(host::shutdown::requested());
        let mut test = pin!(test);
        poll_fn(|context| match interrupted.as_mut().poll(context) {
            Poll::Ready(()) => Poll::Ready(None),
            Poll::Pending => test.as_mut().poll(context).map(Some),
        })
        .await
    });
    result.ok_or_else(|| Failure::unchecked("the test was interrupted; the control plane was stopped"))
}

/// Shows a stage of a rehearsal on a bar that has no length before the first stage.
pub fn show_stage(bar: &ProgressBar, stage: &rehearse::Stage<'_>) {
    if bar.length().is_none() {
        // Earlier work, such as building the real controllers, says nothing about the remaining time.
        bar.reset_elapsed();
    }
    bar.set_length(stage.total as u64);
    // Stages that run in parallel may report out of order.
    bar.set_position(bar.position().max(stage.done as u64));
    bar.set_message(stage.name.to_owned());
}
