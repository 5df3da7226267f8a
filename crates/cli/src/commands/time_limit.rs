//! The wall-clock timeout of a run.

use crate::sources::parse_duration;
use clap::Args;
use indicatif::ProgressBar;
use scenario::{RunMonitor, Settings};
use std::time::{Duration, Instant};

/// The default for runs with a user's program. Kubernetes's controllers and the models are slow only on large
/// clusters.
const DEFAULT: Duration = Duration::from_secs(300);
/// The interval between updates of the progress bar.
const SHOWN_EVERY: Duration = Duration::from_millis(250);

#[derive(Args, Debug)]
pub(crate) struct TimeLimit {
    /// Abort a simulated run after this much real time [default: 5m with your own controller, otherwise no limit]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub(super) time_limit: Option<Duration>,
}

impl TimeLimit {
    /// Installs a monitor that enforces the timeout and updates the progress bar.
    pub(crate) fn watch(&self, settings: &mut Settings, bar: &ProgressBar) {
        self.watch_until(None, settings, bar);
    }

    /// Like [`Self::watch`], and also aborts every run at the end of a `--budget`.
    pub(crate) fn watch_until(&self, deadline: Option<Instant>, settings: &mut Settings, bar: &ProgressBar) {
        let limit = self.time_limit.or(settings.programs.others().next().map(|_| DEFAULT));
        let bar = bar.clone();
        settings.watch = RunMonitor::new(move |seed| {
            let began = Instant::now();
            let bar = bar.clone();
            let mut shown = Duration::ZERO;
            Box::new(move |at, length| {
                let taken = began.elapsed();
                if taken > shown + SHOWN_EVERY {
                    shown = taken;
                    bar.set_message(format!(
                        "seed {seed}: {}s of {}s simulated",
                        at.as_secs(),
                        length.as_secs()
                    ));
                }
                if deadline.is_some_and(|deadline| Instant::now() >= deadline) {
                    return Some("the time of --budget is used up".to_owned());
                }
                let limit = limit.filter(|limit| taken > *limit)?;
                Some(format!("the run exceeded the time limit of {}s (--time-limit)", limit.as_secs_f64()))
            })
        });
    }
}
