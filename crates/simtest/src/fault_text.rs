//! Describes faults for the report of a failed run.

use controlplane::{Fault, Relist, Target};
use std::time::Duration;

/// Describes a fault's effect and target.
pub(crate) fn describe(fault: &Fault) -> String {
    let Target { client, resource } = fault.target();
    let of = |what: &str| match &**resource {
        "*" => format!("all {what} of {client}"),
        resource => format!("{what} of {client} for {resource}"),
    };
    let watches = of("watches");
    let share = |ppm: u64| format!("{} %", ppm / 10_000);
    match fault {
        Fault::PauseWatch { relist: Relist::Fresh, .. } => format!("{watches} stand still"),
        Fault::PauseWatch { relist: Relist::Frozen, .. } => format!("{watches} stand still, and so do lists"),
        Fault::DelayWatch { delay, .. } => {
            format!("{watches} are late by {:.3} s", Duration::as_secs_f64(delay))
        }
        Fault::DropBookmarks { .. } => format!("{watches} get no bookmarks"),
        Fault::CloseWatch { .. } => format!("{watches} are closed"),
        Fault::ExpireWatch { .. } => format!("{watches} are answered 410"),
        Fault::LagCache { lag, .. } => format!("{} lags by {:.3} s", of("the cache"), lag.as_secs_f64()),
        Fault::LoseResponse { ppm, .. } => {
            format!("{} of the answers to {} are lost", share(*ppm), of("writes"))
        }
        Fault::Refuse { verb, code, ppm, .. } => {
            let requests = if &**verb == "*" { "requests".to_owned() } else { format!("requests to {verb}") };
            format!("{} of {} are refused with {code}", share(*ppm), of(&requests))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fault_description_includes_its_target() {
        let jobs = || Target::new("ship", "jobs.batch");
        let all = || Target::new("ship", "*");
        let delay = Duration::from_millis(1_500);
        let cases = [
            (
                Fault::DelayWatch { target: jobs(), delay },
                "watches of ship for jobs.batch are late by 1.500 s",
            ),
            (
                Fault::LoseResponse { target: all(), ppm: 300_000 },
                "30 % of the answers to all writes of ship are lost",
            ),
            (
                Fault::Refuse { target: jobs(), verb: "create".into(), code: 429, ppm: 1_000_000 },
                "100 % of requests to create of ship for jobs.batch are refused with 429",
            ),
        ];
        for (fault, expected) in cases {
            assert_eq!(describe(&fault), expected);
        }
    }
}
