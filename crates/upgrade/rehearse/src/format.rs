//! Phrases that simulated and live upgrades share.

use report::{Chapter, Outcome, duration, plural};
use std::time::Duration;

/// Formats a count such as `2 workloads restarted`.
pub(crate) fn restarted(workloads: usize) -> String {
    match workloads {
        0 => "no workload restarted".to_owned(),
        count => format!("{} restarted", plural(count, "workload")),
    }
}

/// Describes the longest outage of a Service during a step.
pub(crate) fn outage(longest: Duration) -> String {
    format!(
        "a Service had no ready endpoints for {}",
        duration::rounded_up(longest.max(Duration::from_secs(1)))
    )
}

/// Counts the findings of a chapter: `2 failures and 1 warning`. Returns `None` if there are none.
pub(crate) fn findings(chapter: &Chapter) -> Option<String> {
    let all = chapter.all_findings();
    let counts =
        [(Outcome::Fail, "failure"), (Outcome::Warn, "warning")].into_iter().filter_map(|(outcome, noun)| {
            let count = all.iter().filter(|finding| finding.outcome == outcome).count();
            (count > 0).then(|| plural(count, noun))
        });
    counts.reduce(|failures, warnings| format!("{failures} and {warnings}"))
}
