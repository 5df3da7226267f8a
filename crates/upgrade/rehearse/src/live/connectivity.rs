//! The test `probe: cluster`, which compares the responses of calls, routes and pods with those before the upgrade.

use super::tests::{Prober, TestRun};
use crate::Plan;
use crate::smoke_tests::SmokeTestResult;
use report::first_items;
use rules::comparison::{Behavior, Observations, Observed, Subject};

/// How many probes a message names.
const NAMED_MAX: usize = 3;

/// Runs the test. Without a `baseline`, it records one.
pub(super) async fn run(prober: &impl Prober, plan: &Plan, baseline: Option<&str>) -> TestRun {
    let mut now = match prober.connections(plan.compares).await {
        Ok(now) => now,
        Err(error) => return TestRun::failed(error),
    };
    if !plan.compares {
        for observed in &mut now.0 {
            observed.body = None;
        }
    }

    let before = baseline.map_or_else(|| now.clone(), read_baseline);
    let mut comparison = before.compare(&now);

    if !plan.compares {
        comparison.differences.retain(|it| it.now.fails() || it.now.status() >= Some(400));
    }

    // Nothing is known to need a port without a caller, so one that is closed or gone is only a gap.
    let is_call = |observed: &mut Observed| matches!(observed.subject, Subject::Call(_));
    let mut broken: Vec<String> = comparison.differences.iter().map(ToString::to_string).collect();
    broken.extend(comparison.lost.extract_if(.., is_call).map(|it| it.to_string()));

    let mut untested: Vec<Observed> =
        comparison.never_worked.extract_if(.., |it| is_call(it) && it.fails()).collect();
    untested.dedup_by(|one, other| one.subject == other.subject);
    let untested = untested.iter().map(ToString::to_string).collect();

    let run = if !broken.is_empty() {
        TestRun::failed(first_items(broken, NAMED_MAX).join("; "))
    } else if now.0.iter().any(Observed::works) {
        TestRun::recording(serde_json::to_string(&before).expect("it has no maps"))
    } else if now.0.is_empty() {
        TestRun::of(SmokeTestResult::Skipped {
            reason: "the cluster has no call or route that can be probed",
        })
    } else {
        return TestRun::inconclusive(first_items(&now.0, NAMED_MAX).join("; "));
    };
    TestRun { untested, gaps: comparison.gaps(), ..run }
}

/// Earlier releases saved the name of each working call on a line.
fn read_baseline(text: &str) -> Observations {
    let working = |name: &str| Observed::new(Subject::Call(name.to_owned()), Behavior::Works);
    serde_json::from_str(text).unwrap_or_else(|_| Observations(text.lines().map(working).collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_baseline_of_an_earlier_release_still_shows_a_regression() {
        let call = |name: &str| Subject::Call(name.to_owned());
        let now = vec![
            Observed::new(call("route /"), Behavior::HttpStatus(401)),
            Observed::failed(call("web to db"), "refused"),
        ];

        let comparison = read_baseline("route /\nweb to db").compare(&Observations(now));

        assert_eq!(first_items(comparison.differences, NAMED_MAX), ["web to db: refused"]);
    }
}
