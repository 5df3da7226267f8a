//! Work takes time, so load alone causes lag.

use super::{CALM, run};
use scenario::{Key, RecordOptions, library};

#[test]
#[ignore = "slow"]
fn retries_keep_a_server_overloaded_that_recovers_without_them() {
    let file = library::scenario("retry-storm").unwrap();
    for (change, recovers) in [("", false), ("+set.retries=0", true), ("+set.burst=10", true)] {
        let key = Key::parse(&format!("retry-storm@1{change}")).unwrap();
        let result = scenario::run(&file, &key.settings, 1, &RecordOptions::default()).unwrap().result;
        let is_amplified = result.figure("requestAmplification") > Some(2.0);
        assert_eq!(
            [!result.is_violated(), result.figure("recovery").is_some(), !is_amplified],
            [recovers; 3],
            "{change}"
        );
    }
}

#[test]
fn each_queue_grows_by_the_load_above_its_rate() {
    // Twenty a second come for ten seconds, and ten a second are done.
    for (cost, queue) in
        [("request: 200ms", "server"), ("cacheEvent: 100ms", "cache"), ("clientEvent: 100ms", "client")]
    {
        let body = CALM.replace("topology: {", &format!("topology: {{costs: {{{cost}}}, "));
        let figures =
            format!("figures: [{{name: length, load: {queue}Queue}}, {{name: recovery, load: recovery}}]");
        let result =
            run(&format!("{body}faults: [{{at: 20s, load: {{perSecond: 20}}}}]\n{figures}"), 1).result;
        assert!((95.0..=105.0).contains(&result.figure("length").unwrap()), "{cost}: {:?}", result.figures);
        assert!((8.0..=10.0).contains(&result.figure("recovery").unwrap()), "{cost}: {:?}", result.figures);
    }
}

#[test]
fn a_server_that_rejects_requests_is_overloaded_despite_a_short_queue() {
    let body =
        CALM.replace("topology: {", "topology: {costs: {request: 3ms}, load: {verb: get, perSecond: 1000}, ");
    let body = body.replace("faultsStop: 30s, liveness: 1m", "liveness: 10s, runLength: 10s");
    let result = run(
        &format!("{body}figures: [{{name: wait, load: wait}}]\nproperties: [{{rule: leaves-overload}}]"),
        1,
    )
    .result;
    assert!(result.is_violated() && result.figure("wait") < Some(1.0), "{:?}", result.figures);
}
