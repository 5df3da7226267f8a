//! The terminal: colours, width, progress.

use clap::ValueEnum;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressState, ProgressStyle};
use pipeline::failure::Failure;
use std::ffi::OsString;
use std::io::{IsTerminal, Write};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

/// The line width when stdout is not a terminal.
const WIDTH_ELSEWHERE: usize = 100;

/// The interval of progress lines when stderr is not a terminal.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(15);

/// The time before which the remaining time is not estimated.
const ESTIMATE_AFTER: Duration = Duration::from_secs(3);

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
    pub(crate) fn from_arguments(arguments: &[OsString]) -> Self {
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

    /// Prints the message and the hints of a failure on stderr.
    pub(crate) fn print_failure(self, failure: &Failure) {
        print_stderr_with_label(
            &label("1;31", "error:", self.colours_errors()),
            &redact::free_text(&failure.message),
        );
        for hint in &failure.hints {
            print_stderr_with_label(&label("1;36", "help:", self.colours_errors()), hint);
        }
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
    pub(crate) fn new(color: ColorChoice, quiet: bool, verbose: bool) -> Self {
        let shows_progress = !quiet && std::io::stderr().is_terminal() && !is_dumb();
        Self { color, quiet, verbose, shows_progress }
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

    pub(crate) fn print_failure(&self, failure: &Failure) {
        self.color.print_failure(failure);
    }

    /// Prints a warning and what to do about it on stderr.
    pub(crate) fn warn(&self, message: &str, hint: &str) {
        if !self.quiet {
            print_stderr_with_label(&label("1;33", "warning:", self.colours_errors()), message);
            print_stderr_with_label(&label("1;36", "help:", self.colours_errors()), hint);
        }
    }

    /// Starts a progress display on stderr: a bar on a terminal, and periodic lines otherwise. If the bar has a length,
    /// the display includes the remaining time, so the counted parts should take similar times.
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
        let style = ProgressStyle::with_template("{spinner} {prefix}{count} {wide_msg}{remaining}");
        // Writing to a string cannot fail.
        let write_count = |state: &ProgressState, out: &mut dyn std::fmt::Write| {
            let _ = out.write_str(&count(state.pos(), state.len()));
        };
        let write_remaining = |state: &ProgressState, out: &mut dyn std::fmt::Write| {
            let _ = out.write_str(&remaining(state.pos(), state.len(), state.elapsed()));
        };
        let style = style.unwrap_or_else(|_| ProgressStyle::default_bar());
        bar.set_style(style.with_key("count", write_count).with_key("remaining", write_remaining));
        bar.set_prefix(what.to_owned());
        bar.enable_steady_tick(Duration::from_millis(120));
        bar
    }
}

/// Counts the bars started and the lines logged, so that a bar knows whether something newer reports on the work.
static REPORTS: AtomicUsize = AtomicUsize::new(0);

/// Prints progress lines until the bar is finished.
fn print_progress(bar: &ProgressBar) {
    let bar = bar.downgrade();
    let number = REPORTS.fetch_add(1, Ordering::Relaxed) + 1;

    std::thread::spawn(move || {
        loop {
            std::thread::sleep(PROGRESS_INTERVAL);
            let Some(bar) = bar.upgrade().filter(|bar| !bar.is_finished()) else { return };
            if has_news(&bar, REPORTS.load(Ordering::Relaxed) == number) {
                print_stderr(&progress_line(&bar));
            }
        }
    });
}

/// The name of a bar alone only shows that the process is alive.
fn has_news(bar: &ProgressBar, is_latest: bool) -> bool {
    is_latest || progress_line(bar) != bar.prefix()
}

/// Prints a line of progress that stays.
pub(crate) fn log_progress(line: &str) {
    REPORTS.fetch_add(1, Ordering::Relaxed);
    print_stderr(line);
}

fn progress_line(bar: &ProgressBar) -> String {
    let done = bar.position();
    let total = bar.length();
    let line = format!("{}{} {}", bar.prefix(), count(done, total), bar.message());
    format!("{}{}", line.trim_end(), remaining(done, total, bar.elapsed()))
}

/// Formats the prefix of a message on stderr, such as `error:`. The style is an ANSI code.
pub(crate) fn label(style: &str, text: &str, is_coloured: bool) -> String {
    if is_coloured { format!("\x1b[{style}m{text}\x1b[0m ") } else { format!("{text} ") }
}

/// Formats ` 3/10`, or nothing while the total is unknown.
fn count(done: u64, total: Option<u64>) -> String {
    total.filter(|total| *total > 0).map_or(String::new(), |total| format!(" {done}/{total}"))
}

/// Formats ` (about 3 min left)` from the average pace so far, or nothing while that is unknown.
fn remaining(done: u64, total: Option<u64>, elapsed: Duration) -> String {
    let left = total.unwrap_or_default().saturating_sub(done);
    if done == 0 || left == 0 || elapsed < ESTIMATE_AFTER {
        return String::new();
    }
    let seconds = (elapsed.as_millis().saturating_mul(left.into()) / u128::from(done)).div_ceil(1_000);
    match seconds {
        ..90 => format!(" (about {seconds} s left)"),
        90..5_400 => format!(" (about {} min left)", (seconds + 30) / 60),
        _ => format!(" (about {} h left)", (seconds + 1_800) / 3_600),
    }
}

/// Writes a line to the standard error, redacted.
pub(crate) fn print_stderr(text: &str) {
    print_stderr_with_label("", text);
}

/// Like the function above, with a prefix that is not redacted and may be coloured.
pub(crate) fn print_stderr_with_label(label: &str, text: &str) {
    let line = format!("{label}{}", redact::Audience::Local.resolve(&redact::text(text)));

    // If this fails, there is nowhere left to report it.
    drop(writeln!(std::io::stderr().lock(), "{}", redact::without_runner_commands(&line)));
}

fn is_dumb() -> bool {
    std::env::var_os("TERM").is_some_and(|term| term == "dumb")
}

#[cfg(test)]
mod tests {
    use super::*;
    use pipeline::frontend::show_stage;

    #[test]
    fn progress_shows_a_count_only_if_the_total_is_known() {
        assert_eq!([count(3, Some(10)), count(0, Some(0)), count(0, None)], [" 3/10", "", ""]);
    }

    #[test]
    fn a_bare_name_is_not_printed_beside_other_progress() {
        let bar = ProgressBar::hidden().with_prefix("rehearse");

        assert!(has_news(&bar, true));
        assert!(!has_news(&bar, false));
        assert!(has_news(&bar.with_message("node a"), false));
    }

    #[test]
    fn the_remaining_time_is_estimated_from_the_rate_so_far() {
        let after = |seconds, done, total| remaining(done, total, Duration::from_secs(seconds));
        assert_eq!(after(10, 5, Some(20)), " (about 30 s left)");
        assert_eq!(after(60, 10, Some(40)), " (about 3 min left)");
        assert_eq!(after(600, 1, Some(13)), " (about 2 h left)");
        for unknown in
            [after(60, 0, Some(9)), after(60, 9, Some(9)), after(60, 3, None), after(1, 3, Some(9))]
        {
            assert_eq!(unknown, "");
        }
    }

    #[test]
    fn the_log_line_of_a_rehearsal_has_its_count_and_its_own_pace() {
        let bar = ProgressBar::hidden().with_prefix("rehearse").with_elapsed(Duration::from_secs(600));
        let show = |name, done| show_stage(&bar, &rehearse::Stage { name, done, total: 40 });
        show("API servers to 1.37", 0);
        assert!(bar.elapsed() < Duration::from_secs(600), "building the controllers does not count");
        show("node a", 10);
        show("node b", 9);
        bar.set_elapsed(Duration::from_secs(600));
        assert_eq!(progress_line(&bar), "rehearse 10/40 node b (about 30 min left)");
    }
}
