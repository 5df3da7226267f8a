//! Executes one run on its own thread, from a seed to a result.

use crate::checker::{Judge, describe};
use crate::driver::Stage;
use crate::report::Run;
use crate::setup::{Scenario, Setup};
use crate::sim::Sim;
use crate::sweep::on_thread;
use crate::{ambient, panics, runtime};
use controlplane::Cluster;
use object::Time;
use rules::faultless::{RULE, Tally};
use rules::property::Verdict;
use std::cell::{OnceCell, RefCell};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::time::Duration;
use tokio::time::{Instant, sleep_until, timeout};

/// How long the API server may take to become ready.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// Runs a seed, and runs it again without faults if the setup asks for that comparison. Each run has its own
/// thread.
pub(crate) fn judged(setup: &Setup, seed: u64, scenario: Scenario<'_>) -> Run {
    let once =
        |is_faultless| on_thread(&format!("seed {seed}"), || play(setup, seed, scenario, is_faultless));
    let (mut run, tally, has_struck) = once(false);
    let Some((_, masks)) = setup.faultless.as_ref().filter(|_| run.failure.is_none()) else { return run };
    let mut verdict = Verdict::of_run(RULE, None);
    if has_struck {
        let (twin, faultless, _) = once(true);
        if let Some(why) = &twin.failure {
            return Run { failure: Some(format!("without faults: {why}")), ..twin };
        }
        verdict = tally.verdict(RULE, &tally.differences(&faultless, masks));
        run.failure = describe(&verdict, Time::from_nanos(setup.config(seed).sim.epoch_unix_ns));
    }
    run.verdicts.push(verdict);
    run
}

/// Runs a scenario with a seed. The thread must be new, and must end with the run.
///
/// Also returns the run's tally, and whether any fault had an effect.
fn play(setup: &Setup, seed: u64, scenario: Scenario<'_>, is_faultless: bool) -> (Run, Tally, bool) {
    let tally = Rc::<RefCell<Tally>>::default();
    ambient::enter(seed);
    let config = setup.config(seed);
    let epoch = Time::from_nanos(config.sim.epoch_unix_ns);
    let runtime = runtime::make();
    let stage: OnceCell<Rc<Stage>> = OnceCell::new();
    let mut verdicts = Vec::new();
    let course = async {
        ambient::begin(Duration::from_nanos(config.sim.epoch_unix_ns.unsigned_abs()));
        let cluster = Cluster::new(config).map_err(|error| format!("the cluster cannot be made: {error}"))?;
        let judge = Judge::new(setup.properties(), setup.always.iter().cloned());
        if setup.faultless.is_some() {
            tally.replace(Tally::begin(&cluster.world.snapshot()));
            let tally = tally.clone();
            cluster.world.observe(Box::new(move |commit| {
                tally.borrow_mut().observe(commit.at.elapsed(), &commit.events)
            }));
        }
        let (made, orders) = Stage::new(cluster, epoch, judge, is_faultless);
        let stage = stage.get_or_init(|| made);
        stage.judge().borrow_mut().begin(&stage.view());
        let played = async {
            stage.ready(START_TIMEOUT).await?;
            let scenario = timeout(setup.time_limit, scenario(Sim { stage: stage.clone() }));
            let limit = setup.time_limit;
            let ended = scenario
                .await
                .map_err(|_| format!("the scenario has not ended after {limit:?} of virtual time"))?;
            ended.map_or(Ok(()), |why| Err(format!("the scenario ended with {why}")))?;
            let compared = setup.faultless.as_ref().map(|(after, _)| Instant::now() + *after);
            wind_down(stage).await;
            if let Some(compared) = compared {
                sleep_until(compared).await;
            }
            Ok(())
        };
        tokio::select! {
            biased;
            wrong = stage.drive(orders) => Err(wrong),
            played = played => played,
        }
    };
    // A panic is a finding. Only the run's records are used afterwards.
    let outcome = catch_unwind(AssertUnwindSafe(|| runtime.block_on(course)));
    let outcome =
        outcome.unwrap_or_else(|_| Err(panics::first().unwrap_or_else(|| "it panicked".to_owned())));
    // A task may have panicked at the instant at which the scenario ended.
    let failure = outcome.err().or_else(panics::first);
    let mut run = Run { seed, failure, ..Run::default() };
    if let Some(stage) = stage.get() {
        run.log = stage.log();
        run.virtual_time = stage.control().now().elapsed();
        verdicts = stage.judge().borrow_mut().finish(run.virtual_time, &stage.view_at(run.virtual_time));
    }
    // A verdict is more detailed than the driver's report of a violation.
    run.failure = verdicts.iter().find_map(|verdict| describe(verdict, epoch)).or(run.failure);
    run.verdicts = verdicts;
    let stage = stage.get().filter(|_| setup.faultless.is_some());
    let tally = stage.map(|stage| tally.take().finish(run.virtual_time, &stage.world().snapshot()));
    (run, tally.unwrap_or_default(), stage.is_some_and(|stage| stage.has_struck()))
}

/// Ends all API faults, and waits for the deadlines of the `eventually` properties.
async fn wind_down(stage: &Stage) {
    stage.world().faults.borrow_mut().clear();
    stage.world().holds.clear();
    let ended = stage.now();
    stage.judge().borrow_mut().faults_stopped(ended);
    loop {
        let next = stage.judge().borrow().next_deadline();
        let Some(next) = next else { return };
        sleep_until(Instant::now() + next.saturating_sub(stage.now())).await;
        let (now, view) = (stage.now(), stage.view());
        stage.judge().borrow_mut().pass_time(now, &view);
    }
}
