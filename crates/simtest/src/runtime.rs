//! The tokio runtime of a run: one thread, no I/O, and a paused clock that jumps to the next timer.
//!
//! `tokio::select!` starts with a random branch, and tokio derives the seed for that from the number of
//! runtimes that the process has created. To make runs reproducible, the seed is replaced: with
//! `Builder::rng_seed` in builds with `--cfg tokio_unstable`, and in the builder's memory otherwise.
//!
//! `Builder::rng_seed` accepts only a seed that has been hashed, so the two ways choose different branches for
//! the same test seed. Hashing the other seed as well would change the runs of seeds that users have recorded.

#[cfg(not(tokio_unstable))]
pub(crate) mod private_seed;

use crate::ambient;
use tokio::runtime::{Builder, Runtime};

/// Creates the runtime of a run on its thread.
pub(crate) fn make() -> Runtime {
    let mut builder = Builder::new_current_thread();
    #[cfg(tokio_unstable)]
    builder.rng_seed(tokio::runtime::RngSeed::from_bytes(&ambient::next_word().to_le_bytes()));
    #[cfg(not(tokio_unstable))]
    if let Ok(offset) = private_seed::offset() {
        crate::interpose::seed_runtime(&mut builder, *offset, ambient::next_word());
    }
    builder.enable_time().start_paused(true).on_thread_unpark(ambient::follow_tokio);
    builder.build().expect("a runtime without input and output needs nothing of the system")
}
