//! Finds the changes in a log that no level or word marks: another message, longer durations, and silence.

use std::time::Duration;

use object::{OrderBy, Time};

use super::errors::{
    DOMINANT_PERCENT, ERRORS_MIN, INTERVAL_MAX, LASTED_MIN, Log, Message, Run, STARTUP, Trend, period,
};
use super::level::Level;
use super::templates::Template;

/// Work is slow if it takes this many times as long as before, and at least `SLOW_MIN`.
const SLOWDOWN: u32 = 10;
const SLOW_MIN: Duration = Duration::from_secs(1);
/// A log is silent after a pause that is this many times its usual one.
const SILENCE: u32 = 10;
/// A log must be without errors for this long to show that they are over.
pub(super) const RECENT: Duration = Duration::from_mins(5);

/// Why a log without lasting errors does not show that its container works.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Doubt {
    /// Errors have stopped so recently that they may come back.
    RecentErrors,
    /// Warnings have begun, but most of the work seems to go on.
    NewWarnings,
    /// The program may be idle, or it may hang.
    Silence,
    /// Nothing shows that a new pod does the work of the one that it has replaced.
    OnlyStart,
    /// The lines that were read cover only a short time.
    UnreadLines,
}

impl<'a> Log<'a> {
    /// Returns the latest messages if they have replaced the usual one, or report much longer durations.
    pub(super) fn change(&self) -> Vec<Run<'a>> {
        let mut runs: Vec<Run<'a>> = Vec::new();

        for last in self.messages.iter().rev().take(ERRORS_MIN) {
            let alike = self.like(*last);
            let is_latest = alike.last().is_some_and(|latest| latest.position == last.position);

            if is_latest {
                runs.extend(self.slowdown(&alike).or_else(|| self.takeover_by(alike)));
            }
        }
        runs
    }

    pub(super) fn doubt(&self) -> Option<Doubt> {
        let (start, end) = period(&self.messages)?;

        // The errors of a start end when the dependencies are there.
        let is_recent =
            |time: Time| self.now.since(time) <= RECENT && (self.is_cut || time.since(start) > LASTED_MIN);
        let errors = self.messages.iter().filter(|message| message.level >= Level::Error);
        if errors.filter(|error| error.time.is_some_and(is_recent)).count() >= ERRORS_MIN {
            return Some(Doubt::RecentErrors);
        }

        let mut warnings = self.messages.clone();
        warnings.retain(|message| message.level == Level::Warning);
        if (0..warnings.len()).any(|at| self.rises_at(&warnings, at) && self.goes_on(&warnings[at..])) {
            return Some(Doubt::NewWarnings);
        }

        let mut latest = self.messages.iter().rev().take(ERRORS_MIN);
        let usual = latest.find_map(|last| Some(self.like(*last)).filter(|alike| alike.len() >= ERRORS_MIN));
        if usual.as_ref().is_some_and(|usual| self.is_overdue(usual, end)) {
            return Some(Doubt::Silence);
        }
        if usual.is_none() && self.is_replacement && end.since(start) <= STARTUP {
            return Some(Doubt::OnlyStart);
        }

        (self.is_cut && self.now.since(start) < RECENT).then_some(Doubt::UnreadLines)
    }

    /// Returns whether a steady message, and with it the whole log, has paused for much longer than its usual interval.
    fn is_overdue(&self, usual: &[Message<'_>], end: Time) -> bool {
        let Some((first, last)) = period(usual) else { return false };
        let lasted = last.since(first);
        let interval = lasted / u32::try_from(usual.len()).unwrap_or(u32::MAX);

        (self.is_cut || lasted >= LASTED_MIN) && self.now.since(end) >= (interval * SILENCE).max(LASTED_MIN)
    }

    fn slowdown(&self, alike: &[Message<'a>]) -> Option<Run<'a>> {
        let mut timed = alike.to_vec();
        timed.retain(|message| duration_in(message.text).is_some());
        let durations: Vec<Duration> = timed.iter().filter_map(|message| duration_in(message.text)).collect();

        let mut first = durations.get(..ERRORS_MIN)?.to_vec();
        first.order_by_key(|duration| *duration);
        let threshold = first[ERRORS_MIN / 2].saturating_mul(SLOWDOWN).max(SLOW_MIN);

        let onset = durations.iter().rposition(|duration| *duration < threshold)? + 1;
        let slow = &timed[onset..];

        // An uptime or a back-off grows by small steps, and never falls.
        let is_counter =
            durations.is_sorted() && durations.get(onset)?.checked_div(3)? < durations[onset - 1];

        (onset >= ERRORS_MIN && !is_counter && self.goes_on(slow))
            .then(|| Run { errors: slow.to_vec(), trend: Trend::Slower })
    }

    /// Finds a failure that has neither a level nor known words, because its message has replaced the usual one.
    fn takeover_by(&self, new: Vec<Message<'a>>) -> Option<Run<'a>> {
        if new[0].level != Level::Unknown {
            return None;
        }

        let (before, since) = self.messages.split_at(new[0].position);
        if !self.goes_on(&new) || !self.rises_at(&new, 0) || 100 * new.len() < DOMINANT_PERCENT * since.len()
        {
            return None;
        }

        // The lines of a start also end, but they have not gone on for a while.
        let has_ended = |usual: &Message<'a>| {
            let alike = self.like(*usual);
            let was_steady = period(&alike).zip(new[0].time).is_some_and(|((first, last), onset)| {
                (self.is_cut || last.since(first) >= LASTED_MIN)
                    && onset.since(last) <= INTERVAL_MAX
                    && last.since(onset) <= STARTUP
            });
            was_steady && alike.len() >= ERRORS_MIN
        };
        let mut previous = before.iter().rev().take(ERRORS_MIN).filter(|usual| usual.level < Level::Warning);

        previous.any(has_ended).then_some(Run { errors: new, trend: Trend::New })
    }

    /// Returns the messages with the level and the template of one of them.
    fn like(&self, one: Message<'a>) -> Vec<Message<'a>> {
        let template = Template::of(one.text);
        let is_alike =
            |other: &Message<'a>| other.level == one.level && template.matches(&Template::of(other.text));

        self.messages.iter().copied().filter(is_alike).collect()
    }
}

/// Returns the first duration of a line, such as `12ms`, `0.3 seconds` or `"latency_ms": 12`.
fn duration_in(line: &str) -> Option<Duration> {
    let words = line.split(|next: char| !next.is_alphanumeric() && !"._-/".contains(next));
    let words: Vec<&str> = words.map(|word| word.trim_matches('.')).filter(|word| !word.is_empty()).collect();

    for (at, word) in words.iter().enumerate() {
        let digits = word.trim_end_matches(char::is_alphabetic);
        let Ok(number) = digits.parse::<f64>() else { continue };

        let unit = match &word[digits.len()..] {
            "" => {
                let of_key = words[..at].last().and_then(|key| seconds_in(key.rsplit('_').next()?));
                of_key
                    .or_else(|| seconds_in(words.get(at + 1).filter(|_| !is_key(line, word, words[at + 1]))?))
            }
            suffix => seconds_in(suffix),
        };
        if let Some(unit) = unit {
            return Duration::try_from_secs_f64(number * unit).ok();
        }
    }
    None
}

/// Tells `status=200 ms=12` from `200 ms`.
fn is_key(line: &str, number: &str, unit: &str) -> bool {
    line.split_once(&format!("{number} {unit}")).is_none_or(|(_, rest)| rest.starts_with('='))
}

fn seconds_in(unit: &str) -> Option<f64> {
    match unit {
        "µs" | "us" => Some(1e-6),
        "ms" | "millis" | "milliseconds" => Some(1e-3),
        "s" | "sec" | "secs" | "seconds" => Some(1.0),
        _ => None,
    }
}
