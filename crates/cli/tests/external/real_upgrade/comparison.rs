//! The table of predictions and outcomes, and the rules for when a prediction holds.

use super::outcome::Names;
use super::prediction::Forecast;
use super::traffic::Downtime;
use std::time::Duration;

/// A measured duration may be this many times shorter or longer than the predicted range.
const FACTOR: f64 = 2.0;
/// A range is too wide if its width exceeds both this number of seconds and `FACTOR` times the measured duration.
const WIDTH_ALWAYS_ALLOWED: f64 = 60.0;
/// A client that polls once a second cannot tell a shorter outage from a slow response.
pub const SHORTEST_OUTAGE: Duration = Duration::from_secs(2);

#[derive(Default)]
pub struct Comparison {
    /// Seconds that the width of a range may have in addition, for work that the test cluster does not do.
    pub extra_width: f64,
    rows: Vec<String>,
    wrong: usize,
}

impl Comparison {
    pub fn row(&mut self, what: &str, predicted: &str, happened: &str, holds: bool) {
        self.wrong += usize::from(!holds);
        self.rows
            .push(format!("| {what} | {predicted} | {happened} | {} |", if holds { "yes" } else { "NO" }));
    }

    /// Compares two sets. `staged` is what the test set up to happen, so that two empty sets do not agree by accident.
    pub fn objects(&mut self, what: &str, predicted: &Names, happened: &Names, staged: &[&str]) {
        let is_as_staged = happened.iter().eq(staged);
        let surprise = if is_as_staged { String::new() } else { format!(" (the test staged {staged:?})") };
        self.row(
            what,
            &listed(predicted),
            &(listed(happened) + &surprise),
            predicted == happened && is_as_staged,
        );
    }

    pub fn downtime(&mut self, what: &str, predicted: Forecast, happened: &Downtime) {
        let outages = happened.outages.iter().filter(|outage| **outage >= SHORTEST_OUTAGE);
        let parts: Vec<String> =
            outages.clone().map(|outage| format!("{:.0}", outage.as_secs_f64())).collect();
        if happened.is_still_down {
            self.row(what, &describe(predicted), "no recovery", predicted == Forecast::NoRecovery);
        } else {
            let detail = if parts.len() > 1 { format!(" ({})", parts.join(" + ")) } else { String::new() };
            self.duration(what, predicted, outages.sum(), &detail);
        }
    }

    pub fn duration(&mut self, what: &str, predicted: Forecast, happened: Duration, detail: &str) {
        let seconds = happened.as_secs_f64();
        let holds = holds(predicted, seconds, self.extra_width);
        let happened = if happened.is_zero() { "none".to_owned() } else { format!("{seconds:.0} s{detail}") };
        self.row(what, &describe(predicted), &happened, holds);
    }

    /// Prints the table as Markdown, and fails the test if a row does not hold.
    #[track_caller]
    pub fn assert_all_rows_hold(self, title: &str) {
        println!(
            "\n{title}\n\n| What | Predicted | Happened | Holds |\n|---|---|---|---|\n{}\n",
            self.rows.join("\n")
        );
        assert_eq!(self.wrong, 0, "{} of {} predictions do not hold", self.wrong, self.rows.len());
    }
}

fn holds(predicted: Forecast, seconds: f64, extra_width: f64) -> bool {
    match predicted {
        Forecast::NotListed => seconds == 0.0,
        Forecast::NoRecovery => false,
        Forecast::Seconds { at_least, at_most } => {
            (at_least / FACTOR..=at_most * FACTOR).contains(&seconds)
                && at_most - at_least <= WIDTH_ALWAYS_ALLOWED.max(FACTOR * seconds) + extra_width
        }
    }
}

fn describe(forecast: Forecast) -> String {
    match forecast {
        Forecast::NotListed => "none".to_owned(),
        Forecast::NoRecovery => "no recovery".to_owned(),
        Forecast::Seconds { at_least, at_most } => {
            format!("{at_least:.0} to {at_most:.0} s (width {:.0} s)", at_most - at_least)
        }
    }
}

pub fn listed(names: &Names) -> String {
    if names.is_empty() { "none".to_owned() } else { Vec::from_iter(names.clone()).join(", ") }
}

#[test]
#[ignore = "needs a real cluster"]
fn a_range_holds_within_a_factor_of_two_unless_it_is_too_wide() {
    let range = |at_least, at_most| Forecast::Seconds { at_least, at_most };
    assert!(holds(range(50.0, 70.0), 25.0, 0.0) && holds(range(50.0, 70.0), 140.0, 0.0));
    assert!(!holds(range(50.0, 70.0), 24.0, 0.0) && !holds(range(12.0, 12.0), 59.0, 0.0));
    assert!(!holds(range(0.0, 600.0), 59.0, 0.0));
    assert!(!holds(Forecast::NotListed, 9.0, 0.0) && !holds(Forecast::NoRecovery, 9.0, 0.0));
}
