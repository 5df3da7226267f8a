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
    let share = |ppm: u64| format!("{}%", ppm / 10_000);
    match fault {
        Fault::PauseWatch { relist: Relist::Fresh, .. } => format!("{watches} stall"),
        Fault::PauseWatch { relist: Relist::Frozen, .. } => {
            format!("{watches} stall, and relists return stale data")
        }
        Fault::DelayWatch { delay, .. } => {
            format!("{watches} are delayed by {:.3} s", Duration::as_secs_f64(delay))
        }
        Fault::DropBookmarks { .. } => format!("{watches} get no bookmarks"),
        Fault::CloseWatch { .. } => format!("{watches} are closed"),
        Fault::ExpireWatch { .. } => format!("{watches} expire with 410 Gone"),
        Fault::LagCache { lag, .. } => {
            format!("{} lags by {:.3} s", of("the watch cache"), lag.as_secs_f64())
        }
        Fault::LoseResponse { ppm, .. } => {
            format!("{} of the responses to {} are lost", share(*ppm), of("writes"))
        }
        Fault::Refuse { verb, code, ppm, .. } => {
            let requests = if &**verb == "*" { "requests".to_owned() } else { format!("{verb} requests") };
            format!("{} of {} are rejected with {code}", share(*ppm), of(&requests))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_is_told_with_its_target() {
        let jobs = || Target::new("ship", "jobs.batch");
        let all = || Target::new("ship", "*");
        let delay = Duration::from_millis(1_500);
        let cases = [
            (
                Fault::DelayWatch { target: jobs(), delay },
                "watches of ship for jobs.batch are delayed by 1.500 s",
            ),
            (
                Fault::LoseResponse { target: all(), ppm: 300_000 },
                "30% of the responses to all writes of ship are lost",
            ),
            (
                Fault::Refuse { target: jobs(), verb: "create".into(), code: 429, ppm: 1_000_000 },
                "100% of create requests of ship for jobs.batch are rejected with 429",
            ),
        ];
        for (fault, told) in cases {
            assert_eq!(describe(&fault), told);
        }
    }
}
