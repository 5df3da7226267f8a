//! The entropy and clocks that a run's thread sees instead of the host's.
//!
//! Operators and their libraries call the operating system directly for hash map keys, jitter and timestamps.
//! Each run has its own new thread, on which all of these are functions of the seed and of virtual time.
//! Other threads are not affected.

use std::cell::Cell;
use std::time::Duration;
use tokio::time::Instant;

/// The monotonic clock's value at the start of a run. It is not zero, because programs subtract durations
/// from it.
const MONOTONIC_START: Duration = Duration::from_hours(24);
/// The step between two states of the generator (SplitMix64, Steele et al., OOPSLA 2014).
const GAMMA: u64 = 0x9e37_79b9_7f4a_7c15;

thread_local! {
    // None of these has a destructor, so every thread can read them throughout its lifetime.
    static INSIDE: Cell<bool> = const { Cell::new(false) };
    static ENTROPY: Cell<u64> = const { Cell::new(0) };
    static BYTES: Cell<(u64, u8)> = const { Cell::new((0, 0)) };
    static HASHERS: Cell<u64> = const { Cell::new(0) };
    static EPOCH: Cell<Duration> = const { Cell::new(Duration::ZERO) };
    static ELAPSED: Cell<Duration> = const { Cell::new(Duration::ZERO) };
    static START: Cell<Option<Instant>> = const { Cell::new(None) };
}

/// Marks this thread as a run's thread.
pub(crate) fn enter(seed: u64) {
    ENTROPY.set(seed);
    HASHERS.set(seed ^ GAMMA);
    INSIDE.set(true);
    fastrand::seed(seed);
}

/// Returns whether this is a run's thread.
pub(crate) fn is_inside() -> bool {
    INSIDE.get()
}

/// Returns the next byte of a run's entropy.
pub(crate) fn next_byte() -> u8 {
    let (word, left) = BYTES.get();
    let (word, left) = if left == 0 { (draw(&ENTROPY), 8) } else { (word, left) };
    BYTES.set((word >> 8, left - 1));
    word as u8
}

/// Returns the next eight bytes of a run's entropy.
pub(crate) fn next_word() -> u64 {
    draw(&ENTROPY)
}

fn draw(state: &'static std::thread::LocalKey<Cell<u64>>) -> u64 {
    let next = state.get().wrapping_add(GAMMA);
    state.set(next);
    let mixed = (next ^ (next >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

/// Returns the run's wall-clock time since 1970.
pub(crate) fn time_of_day() -> Duration {
    EPOCH.get() + ELAPSED.get()
}

/// Returns the run's monotonic time.
pub(crate) fn monotonic() -> Duration {
    MONOTONIC_START + ELAPSED.get()
}

/// Starts the run's clocks at tokio's current instant. `epoch` is the wall-clock time since 1970 at that
/// instant.
pub(crate) fn begin(epoch: Duration) {
    EPOCH.set(epoch);
    START.set(Some(Instant::now()));
}

/// Advances the thread's clocks to tokio's. Called whenever the runtime wakes up.
pub(crate) fn follow_tokio() {
    if let Some(start) = START.get() {
        ELAPSED.set(start.elapsed());
    }
}

/// The source of `ahash` keys: the seed on a run's thread, and the operating system elsewhere.
pub(crate) struct AhashSeedSource;

impl ahash::random_state::RandomSource for AhashSeedSource {
    fn gen_hasher_seed(&self) -> usize {
        if is_inside() {
            return draw(&HASHERS) as usize;
        }
        use std::hash::{BuildHasher, Hasher};
        // Every `RandomState` has its own keys, which come from the operating system.
        std::hash::RandomState::new().build_hasher().finish() as usize
    }
}
