//! Runs many seeds on all cores, with one thread per run.

use crate::report::Run;
use crate::setup::{Scenario, Setup};
use crate::{runner, sources};
use object::OrderBy;
use std::ops::RangeInclusive;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

/// The environment variable that overrides the test's seeds.
pub(crate) const SEED_VARIABLE: &str = "SEAWORTHY_SEED";
/// The stack size of a run. It is only reserved. Scenarios keep large futures on the stack in debug builds.
const STACK_BYTES: usize = 16 << 20;

/// Runs all seeds, and returns the runs in seed order. With `stops`, seeds above a failed one may be missing.
pub(crate) fn all(setup: &Setup, stops: bool, scenario: Scenario<'_>) -> Vec<Run> {
    sources::check();
    let seeds = Mutex::new(chosen(setup.seeds.clone()));
    let runs = Mutex::new(Vec::new());
    let has_failed = AtomicBool::new(false);
    let work = || {
        loop {
            // Seeds are handed out in order, so all seeds below a failed one run to completion.
            let next = if has_failed.load(Ordering::Relaxed) { None } else { lock(&seeds).next() };
            let Some(seed) = next else { return };
            let mut run = runner::run_seed(setup, seed, scenario);
            if run.failure.is_none() {
                run.log.forget();
            } else if stops {
                has_failed.store(true, Ordering::Relaxed);
            }
            lock(&runs).push(run);
        }
    };
    let workers = thread::available_parallelism().map_or(1, usize::from);
    thread::scope(|scope| {
        for _ in 0..workers {
            scope.spawn(work);
        }
    });
    let mut runs = runs.into_inner().unwrap_or_else(std::sync::PoisonError::into_inner);
    runs.order_by_key(|run: &Run| run.seed);
    runs
}

/// Runs a function on a new thread. A reused thread would have different hash map keys, because they are
/// incremented per map.
pub(crate) fn on_thread<T: Send>(name: &str, function: impl FnOnce() -> T + Send) -> T {
    thread::scope(|scope| {
        let builder = thread::Builder::new().name(name.to_owned()).stack_size(STACK_BYTES);
        let thread = builder.spawn_scoped(scope, function).expect("the system has a thread to spare");
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}

/// Returns the seeds to run: the test's, unless the environment overrides them, as in `17` or `1-10000`.
fn chosen(seeds: RangeInclusive<u64>) -> RangeInclusive<u64> {
    match std::env::var(SEED_VARIABLE) {
        Ok(text) => parse(&text).unwrap_or_else(|| {
            panic!("invalid {SEED_VARIABLE}={text:?}: expected a seed such as 17, or a range such as 1-10000")
        }),
        Err(_) => seeds,
    }
}

fn parse(text: &str) -> Option<RangeInclusive<u64>> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    Some(first.parse().ok()?..=last.parse().ok()?)
}

/// Returns whether the environment selects a single seed.
pub(crate) fn is_one_chosen() -> bool {
    std::env::var(SEED_VARIABLE)
        .is_ok_and(|text| parse(&text).is_some_and(|seeds| seeds.start() == seeds.end()))
}

#[cfg(test)]
mod tests {
    use super::parse;

    #[test]
    fn seeds_parse_as_single_numbers_or_ranges() {
        assert_eq!(parse("17"), Some(17..=17));
        assert_eq!(parse("1-10000"), Some(1..=10_000));
        for wrong in ["", "seventeen", "1-", "-5", "1..5"] {
            assert_eq!(parse(wrong), None, "{wrong}");
        }
    }
}
