//! Random faults of the kinds that operators meet in production, chosen by the seed.

use crate::process::Program;
use crate::sim::Sim;
use controlplane::{Fault, FaultId, Relist, Target};
use object::OrderBy;
use std::collections::BTreeSet;
use std::time::Duration;

/// The maximum number of faults in one call of [`Sim::disturb`].
const FAULTS_MAX: u64 = 4;
/// The share of requests that are rejected or lose their response while such a fault is active, in parts per
/// million.
const REQUESTS_HIT_PPM: u64 = 300_000;
/// The status codes with which an overloaded API server rejects requests.
const REFUSALS: [u16; 4] = [429, 500, 503, 504];

/// A temporary fault.
enum Disturbance {
    Api(Fault),
    Crash,
    Pause,
    Isolate,
}

/// A scheduled start or end of a fault.
enum Step {
    Begin(Disturbance, Duration),
    End(FaultId),
    Resume,
    Rejoin,
}

impl Sim {
    /// Injects up to four faults for a program within `length`, chosen by the seed, and returns when all have
    /// ended.
    ///
    /// Watches are delayed, stalled, closed or expired. Responses are lost after the write was committed.
    /// Requests are rejected. The program crashes, is paused or is partitioned. The report of a failed run
    /// lists the faults.
    pub async fn disturb(&self, program: &Program, length: Duration) {
        let end = self.now() + length;
        let mut steps: Vec<(Duration, Step)> = Vec::new();
        for _ in 0..=self.choose("how many faults", FAULTS_MAX) {
            let begin = self.now() + self.part_of(length, "when a fault begins");
            let lasts = self.part_of(end.saturating_sub(begin), "how long a fault lasts");
            steps.push((begin, Step::Begin(self.draw(program, lasts), lasts)));
        }
        // The earliest step is sorted last, where it is popped.
        let next = |steps: &mut Vec<(Duration, Step)>| {
            steps.order_by_key(|(at, _)| std::cmp::Reverse(*at));
            steps.pop()
        };
        while let Some((at, step)) = next(&mut steps) {
            tokio::time::sleep(at.saturating_sub(self.now())).await;
            match step {
                Step::Begin(disturbance, lasts) => {
                    if let Some(after) = self.begin(program, disturbance, lasts) {
                        steps.push((at + lasts, after));
                    }
                }
                Step::End(fault) => drop(self.end_fault(fault)),
                Step::Resume => program.resume(),
                Step::Rejoin => program.rejoin(),
            }
        }
        tokio::time::sleep(end.saturating_sub(self.now())).await;
    }

    /// Starts a fault, and returns the step that ends it, unless it ends by itself.
    fn begin(&self, program: &Program, disturbance: Disturbance, lasts: Duration) -> Option<Step> {
        match disturbance {
            Disturbance::Api(fault) => Some(Step::End(self.fault(fault))),
            Disturbance::Crash => {
                program.crash(lasts);
                None
            }
            Disturbance::Pause => {
                program.pause();
                Some(Step::Resume)
            }
            Disturbance::Isolate => {
                program.isolate();
                Some(Step::Rejoin)
            }
        }
    }

    fn part_of(&self, length: Duration, what: &str) -> Duration {
        let millis = u64::try_from(length.as_millis()).unwrap_or(u64::MAX);
        Duration::from_millis(self.choose(what, millis.max(1)))
    }

    fn draw(&self, program: &Program, lasts: Duration) -> Disturbance {
        let watched = self.watched_by(program.name());
        // Usually one resource lags behind the others. Sometimes all of them lag together.
        let picked = self.choose("which resource", watched.len() as u64 + 1) as usize;
        let target = Target::new(program.name(), watched.get(picked).map_or("*", String::as_str));
        let every = Target::new(program.name(), "*");
        let verb = "*".into();
        let ppm = REQUESTS_HIT_PPM;
        match self.choose("which fault", 11) {
            0 | 1 => Disturbance::Api(Fault::DelayWatch {
                target,
                delay: self.part_of(lasts, "how late events are"),
            }),
            2 | 3 => Disturbance::Api(Fault::PauseWatch { target, relist: Relist::Fresh }),
            4 => Disturbance::Api(Fault::CloseWatch { target }),
            5 => Disturbance::Api(Fault::ExpireWatch { target }),
            6 => Disturbance::Api(Fault::LoseResponse { target: every, ppm }),
            7 => {
                let code = REFUSALS[self.choose("which refusal", REFUSALS.len() as u64) as usize];
                Disturbance::Api(Fault::Refuse { target: every, verb, code, ppm })
            }
            8 => Disturbance::Crash,
            9 => Disturbance::Pause,
            _ => Disturbance::Isolate,
        }
    }

    /// Returns the resources that a program has watched lately, such as `jobs.batch`.
    fn watched_by(&self, program: &str) -> Vec<String> {
        let log = self.driver.log();
        let own = log.recent().filter(|request| request.program == program);
        let watched: BTreeSet<String> = own.filter_map(|request| watched_resource(&request.target)).collect();
        watched.into_iter().collect()
    }
}

/// Returns the resource that a request watches, if it does.
fn watched_resource(target: &str) -> Option<String> {
    let (path, query) = target.split_once('?')?;
    if !query.split('&').any(|part| matches!(part, "watch=true" | "watch=1")) {
        return None;
    }
    let parts: Vec<&str> = path.trim_matches('/').split('/').collect();
    let (group, rest) = match parts.as_slice() {
        ["api", _, rest @ ..] => ("", rest),
        ["apis", group, _, rest @ ..] => (*group, rest),
        _ => return None,
    };
    let plural = match rest {
        ["namespaces", _, plural, ..] | [plural, ..] => *plural,
        [] => return None,
    };
    Some(if group.is_empty() { plural.to_owned() } else { format!("{plural}.{group}") })
}

#[cfg(test)]
mod tests {
    use super::watched_resource;

    #[test]
    fn resources_are_read_from_watches_only() {
        let cases = [
            ("/api/v1/pods?&watch=true&allowWatchBookmarks=true", Some("pods")),
            ("/apis/batch/v1/namespaces/shop/jobs?watch=true", Some("jobs.batch")),
            ("/api/v1/namespaces?watch=true", Some("namespaces")),
            ("/api/v1/pods?limit=500", None),
            ("/api/v1/pods", None),
        ];
        for (target, resource) in cases {
            assert_eq!(watched_resource(target).as_deref(), resource, "{target}");
        }
    }
}
