//! Phrases that simulated and live upgrades share.

use crate::Downtime;
use report::{Chapter, Outcome, duration, plural};
use rules::harm::Harm;
use std::time::Duration;

/// Formats a count such as `2 workloads restarted`.
pub(crate) fn restarted(workloads: usize) -> String {
    match workloads {
        0 => "no workload restarted".to_owned(),
        count => format!("{} restarted", plural(count, "workload")),
    }
}

/// Describes the longest downtime of a step. That of a Service comes first, because clients notice it.
pub(crate) fn outage(downtimes: &[Downtime]) -> Option<String> {
    let longest = downtimes.iter().max_by_key(|it| (it.subject.is_service(), it.duration.shortest))?;
    let state = match longest.harm {
        _ if longest.subject.is_service() => "a Service had no ready endpoints",
        Harm::Down => "a workload had no Ready pod",
        Harm::BelowMajority => "a workload had no majority",
    };

    Some(format!(
        "{state} for {}",
        duration::rounded_up(longest.duration.shortest.max(Duration::from_secs(1)))
    ))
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
