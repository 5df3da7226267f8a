//! Checks once per test binary that runs are reproducible on this machine.
//!
//! The linker decides whether the C library's symbols are replaced, so every binary needs its own check.

use crate::{ambient, runtime, sweep};
use std::collections::HashSet;
use std::hash::{BuildHasher, Hasher};
use std::sync::OnceLock;
use std::time::{Instant, SystemTime};

const SEED: u64 = 42;

/// Whether the C library's functions are replaced on this platform.
const IS_SUPPORTED: bool = cfg!(all(target_os = "linux", target_pointer_width = "64"));
const HASH_MAPS: &str = "the iteration order of std's hash maps";
/// Few operators depend on this, and a program may have used ahash before its first run.
const AHASH: &str = "the iteration order of ahash maps, which kube-rs stores use";

static LEAKS: OnceLock<Vec<&'static str>> = OnceLock::new();

/// Checks that every source of entropy and time that an operator can use is derived from the seed.
///
/// # Panics
/// If one is not, on a platform that supports this. The message names the sources.
pub(crate) fn check() {
    let leaks = LEAKS.get_or_init(leaks);
    // Without the replaced C functions the seed cannot be found either, but that has another remedy.
    #[cfg(not(tokio_unstable))]
    if let Err(error) = runtime::private_seed::offset() {
        assert!(!IS_SUPPORTED || leaks.contains(&HASH_MAPS), "runs are not reproducible: {error}");
    }
    let is_expected = !IS_SUPPORTED || leaks.iter().all(|leak| *leak == AHASH);
    assert!(
        is_expected,
        "runs are not reproducible, because the seed does not control: {}. The test binary must use getrandom and \
         clock_gettime from seaworthy-simtest",
        leaks.join(", ")
    );
}

/// Returns a warning if a seed may not reproduce the same run.
pub(crate) fn reproducibility_warning() -> Option<String> {
    let leaks = LEAKS.get().filter(|leaks| !leaks.is_empty())?;
    Some(format!(
        "this failure may not be reproducible, because the seed does not control: {}",
        leaks.join(", ")
    ))
}

/// Returns the names of the sources that differ between two threads with the same seed.
fn leaks() -> Vec<&'static str> {
    sweep::on_thread("sources", || {
        ambient::enter(SEED);
        // The first ahash map fixes the keys of all later ones, so create it here, where the keys are
        // deterministic.
        let _ = ahash::random_state::set_random_source(ambient::AhashSeedSource);
        ahash::RandomState::new()
    });
    let ask = || {
        sweep::on_thread("sources", || {
            ambient::enter(SEED);
            draw()
        })
    };
    let pairs = ask().into_iter().zip(ask());
    pairs.filter(|(one, other)| one != other).map(|((name, _), _)| name).collect()
}

/// Samples every source that operators and their libraries use.
fn draw() -> Vec<(&'static str, u128)> {
    let order: String = (0..32).collect::<HashSet<u8>>().iter().map(|number| format!("{number} ")).collect();
    let digest = order.bytes().fold(0_u128, |digest, byte| digest.wrapping_mul(257) + u128::from(byte));
    let ahash = ahash::RandomState::new().build_hasher().finish();
    let branches = runtime::make().block_on(async {
        let mut branches = 0_u64;
        for _ in 0..64 {
            branches = branches << 1 | tokio::select! { () = async {} => 0, () = async {} => 1 };
        }
        branches
    });
    let begin = Instant::now();
    std::thread::yield_now();
    let wall = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    vec![
        (HASH_MAPS, digest),
        ("fastrand", u128::from(fastrand::u64(..))),
        (AHASH, u128::from(ahash)),
        ("the first branch of tokio::select!", u128::from(branches)),
        ("the monotonic clock", begin.elapsed().as_nanos()),
        ("the wall clock", wall.as_nanos()),
    ]
}
