//! Executes one run on its own thread, from a seed to a result.

use crate::checker::{Checker, describe};
use crate::driver::Driver;
use crate::error::RunError;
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
pub(crate) fn run_seed(setup: &Setup, seed: u64, scenario: Scenario<'_>) -> Run {
    let once =
        |is_faultless| on_thread(&format!("seed {seed}"), || run_once(setup, seed, scenario, is_faultless));
    let (mut run, tally, has_fault_fired) = once(false);
    let Some((_, masks)) = setup.faultless.as_ref().filter(|_| run.failure.is_none()) else { return run };
    let mut verdict = Verdict::of_run(RULE, None);
    if has_fault_fired {
        let (control_run, faultless, _) = once(true);
        if let Some(reason) = &control_run.failure {
            return Run {
                failure: Some(format!("the run fails even without faults: {reason}")),
                ..control_run
            };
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
fn run_once(setup: &Setup, seed: u64, scenario: Scenario<'_>, is_faultless: bool) -> (Run, Tally, bool) {
    let tally = Rc::<RefCell<Tally>>::default();
    ambient::enter(seed);
    let config = setup.config(seed);
    let epoch = Time::from_nanos(config.sim.epoch_unix_ns);
    let runtime = runtime::make();

    let driver: OnceCell<Rc<Driver>> = OnceCell::new();
    let mut verdicts = Vec::new();
    let future = async {
        ambient::begin(Duration::from_nanos(config.sim.epoch_unix_ns.unsigned_abs()));
        let cluster = Cluster::new(config).map_err(RunError::Cluster)?;
        let checker = Checker::new(setup.properties(), setup.always.iter().cloned());
        if setup.faultless.is_some() {
            tally.replace(Tally::begin(&cluster.world.snapshot()));
            let tally = tally.clone();
            cluster.world.observe(Box::new(move |commit| {
                tally.borrow_mut().observe(commit.at.elapsed(), &commit.events)
            }));
        }

        let (created, receiver) = Driver::new(cluster, epoch, checker, is_faultless);
        let driver = driver.get_or_init(|| created);
        driver.checker().borrow_mut().begin(&driver.view());

        let scenario_run = async {
            driver.ready(START_TIMEOUT).await?;
            let scenario = timeout(setup.time_limit, scenario(Sim { driver: driver.clone() }));
            let limit = setup.time_limit;
            let ended = scenario.await.map_err(|_| RunError::TimeLimit(limit))?;
            ended.map_or(Ok(()), |reason| Err(RunError::ScenarioFailed(reason)))?;

            // Runs with and without faults are compared after the same length of time.
            let compared = setup.faultless.as_ref().map(|(after, _)| Instant::now() + *after);
            wind_down(driver).await;
            if let Some(compared) = compared {
                sleep_until(compared).await;
            }
            Ok(())
        };

        // `biased` fixes the order in which the two are polled.
        tokio::select! {
            biased;
            error = driver.drive(receiver) => Err(error),
            outcome = scenario_run => outcome,
        }
    };

    // A panic is a finding. Only the run's records are used afterwards.
    let outcome = catch_unwind(AssertUnwindSafe(|| runtime.block_on(future)));
    let outcome =
        outcome.unwrap_or_else(|_| Err(panics::first().map_or(RunError::UnknownPanic, RunError::Panicked)));
    // A task may have panicked at the instant at which the scenario ended.
    let failure = outcome.err().map(|error| error.to_string()).or_else(panics::first);

    let mut run = Run { seed, failure, ..Run::default() };
    if let Some(driver) = driver.get() {
        run.log = driver.log();
        run.virtual_time = driver.control().now().elapsed();
        let mut checker = driver.checker().borrow_mut();
        let view = driver.view_at(run.virtual_time);
        run.failure = run.failure.take().or_else(|| checker.catch_up(run.virtual_time, &view));
        verdicts = checker.finish(run.virtual_time, &view);
    }

    // A verdict is more detailed than the driver's report of a violation.
    run.failure = verdicts.iter().find_map(|verdict| describe(verdict, epoch)).or(run.failure);
    run.verdicts = verdicts;

    let driver = driver.get().filter(|_| setup.faultless.is_some());
    let tally = driver.map(|driver| tally.take().finish(run.virtual_time, &driver.world().snapshot()));
    (run, tally.unwrap_or_default(), driver.is_some_and(|driver| driver.has_fault_fired()))
}

/// Ends all API faults, and waits for the deadlines of the `eventually` properties.
async fn wind_down(driver: &Driver) {
    driver.world().faults.borrow_mut().clear();
    driver.world().holds.clear();
    let ended = driver.now();
    driver.checker().borrow_mut().faults_stopped(ended);
    loop {
        let next = driver.checker().borrow().next_deadline();
        let Some(next) = next else { return };
        sleep_until(Instant::now() + next.saturating_sub(driver.now())).await;
        let now = driver.now();
        let view = driver.view();
        driver.checker().borrow_mut().pass_time(now, &view);
    }
}
