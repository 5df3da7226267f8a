//! The terminal: colours, width, progress.

use crate::args::Cli;
use clap::ValueEnum;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressState, ProgressStyle};
use std::ffi::OsString;
use std::io::IsTerminal;
use std::time::Duration;

/// The line width when stdout is not a terminal.
const WIDTH_ELSEWHERE: usize = 100;

/// The interval of progress lines when stderr is not a terminal.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(15);

/// Lines longer than this are hard to read, however wide the terminal.
const WIDTH_MAX: usize = 120;

/// When to use colours.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ColorChoice {
    Auto,
    Always,
    Never,
}

impl ColorChoice {
    /// Finds `--color` before the arguments are parsed, so that usage errors respect it.
    pub(crate) fn asked_for(arguments: &[OsString]) -> Self {
        let words: Vec<&str> = arguments.iter().filter_map(|word| word.to_str()).collect();
        let joined = words.iter().find_map(|word| word.strip_prefix("--color="));
        let apart =
            words.iter().position(|word| *word == "--color").and_then(|at| words.get(at + 1).copied());
        match joined.or(apart) {
            Some("always") => Self::Always,
            Some("never") => Self::Never,
            _ => Self::Auto,
        }
    }

    /// Returns whether stderr is coloured.
    pub(crate) fn colours_errors(self) -> bool {
        self.colours(std::io::stderr().is_terminal())
    }

    fn colours(self, is_terminal: bool) -> bool {
        match self {
            Self::Always => true,
            Self::Never => false,
            // https://no-color.org: present and not empty means no, whatever its value.
            Self::Auto => {
                is_terminal && !is_dumb() && std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
            }
        }
    }
}

/// The terminal settings of this process.
#[derive(Debug)]
pub(crate) struct Console {
    color: ColorChoice,
    pub quiet: bool,
    pub verbose: bool,
    pub shows_progress: bool,
}

impl Console {
    pub(crate) fn new(cli: &Cli) -> Self {
        let shows_progress = !cli.quiet && std::io::stderr().is_terminal() && !is_dumb();
        Self { color: cli.color, quiet: cli.quiet, verbose: cli.verbose, shows_progress }
    }

    /// Returns whether stdout is coloured.
    pub(crate) fn colours_output(&self) -> bool {
        self.color.colours(std::io::stdout().is_terminal())
    }

    /// Returns whether stderr is coloured.
    pub(crate) fn colours_errors(&self) -> bool {
        self.color.colours_errors()
    }

    /// Returns the same settings without progress, for work that runs in parallel.
    pub(crate) fn without_progress(&self) -> Self {
        Self { quiet: true, shows_progress: false, ..*self }
    }

    /// Returns the line width for stdout.
    pub(crate) fn width(&self) -> usize {
        let terminal = console::Term::stdout();
        let (_, columns) = terminal.size_checked().filter(|_| terminal.is_term()).unwrap_or((0, 0));
        if columns == 0 { WIDTH_ELSEWHERE } else { usize::from(columns).min(WIDTH_MAX) }
    }

    /// Starts a progress display on stderr: a bar on a terminal, and periodic lines otherwise.
    pub(crate) fn progress(&self, what: &str) -> ProgressBar {
        if !self.shows_progress {
            let bar = ProgressBar::hidden();
            bar.set_prefix(what.to_owned());
            if !self.quiet {
                print_progress(&bar);
            }
            return bar;
        }
        let bar = ProgressBar::with_draw_target(None, ProgressDrawTarget::stderr());
        let style = ProgressStyle::with_template("{spinner} {prefix}{count} {wide_msg}");
        let write_count = |state: &ProgressState, out: &mut dyn std::fmt::Write| {
            // Writing to a string cannot fail.
            let _ = out.write_str(&count(state.pos(), state.len()));
        };
        bar.set_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()).with_key("count", write_count));
        bar.set_prefix(what.to_owned());
        bar.enable_steady_tick(Duration::from_millis(120));
        bar
    }
}

/// Prints progress lines until the bar is finished.
fn print_progress(bar: &ProgressBar) {
    let bar = bar.downgrade();
    std::thread::spawn(move || {
        loop {
            std::thread::sleep(PROGRESS_INTERVAL);
            let Some(bar) = bar.upgrade().filter(|bar| !bar.is_finished()) else { return };
            let count = count(bar.position(), bar.length());
            crate::output::print_stderr(&format!("{}{count} {}", bar.prefix(), bar.message()));
        }
    });
}

/// Formats ` 3/10`, or nothing while the total is unknown.
fn count(done: u64, total: Option<u64>) -> String {
    total.filter(|total| *total > 0).map_or(String::new(), |total| format!(" {done}/{total}"))
}

fn is_dumb() -> bool {
    std::env::var_os("TERM").is_some_and(|term| term == "dumb")
}

#[cfg(test)]
mod tests {
    use super::count;

    #[test]
    fn progress_shows_a_count_only_if_the_total_is_known() {
        assert_eq!([count(3, Some(10)), count(0, Some(0)), count(0, None)], [" 3/10", "", ""]);
    }
}
