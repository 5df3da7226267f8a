//! The tokio runtime of a run: one thread, no I/O, and a paused clock that jumps to the next timer.
//!
//! `tokio::select!` starts with a random branch, and tokio derives the seed for that from the number of
//! runtimes that the process has created. To make runs reproducible, this module finds the seed in the
//! builder's memory and overwrites it.
//!
//! `Builder::rng_seed` is not used, even where it is available. It needs `--cfg tokio_unstable`, which
//! production builds do not set. It also accepts only a seed that has been hashed with `DefaultHasher`, so
//! the same test seed would produce different runs with and without that flag.

use crate::{ambient, interpose, sweep};
use std::fs::File;
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::os::unix::fs::FileExt;
use std::sync::OnceLock;
use tokio::runtime::{Builder, Runtime};

/// The maximum number of runtimes that the process may have created before its first run. The actual number
/// is found by brute force.
const RUNTIMES_MAX: u32 = 1 << 20;

/// Creates the runtime of a run on its thread.
pub(crate) fn make() -> Runtime {
    let mut builder = Builder::new_current_thread();
    if let Some(offset) = seed_offset() {
        interpose::seed_runtime(&mut builder, offset, ambient::next_word());
    }
    builder.enable_time().start_paused(true).on_thread_unpark(ambient::follow_tokio);
    builder.build().expect("a runtime without input and output needs nothing of the system")
}

/// Returns the byte offset of the RNG seed in a [`Builder`], if it can be found.
pub(crate) fn seed_offset() -> Option<usize> {
    static OFFSET: OnceLock<Option<usize>> = OnceLock::new();
    *OFFSET.get_or_init(|| {
        // The seed is a hash of the runtime count. Two new threads with the same entropy have the same keys
        // in their first `RandomState`.
        let keys = sweep::on_thread("keys", || {
            ambient::enter(0);
            RandomState::new()
        });
        let memory = sweep::on_thread("builder", || {
            ambient::enter(0);
            memory_of(&Builder::new_current_thread())
        });
        let memory = memory.ok()?;
        let words = memory.windows(8).map(|bytes| u64::from_le_bytes(bytes.try_into().unwrap_or_default()));
        let words: Vec<u64> = words.collect();
        (1..RUNTIMES_MAX).find_map(|count| {
            let seed = keys.hash_one(count);
            // Its two halves may be kept in either order.
            words.iter().position(|word| *word == seed || *word == seed.rotate_left(32))
        })
    })
}

/// Returns the bytes of a value. They are read through the kernel, because Rust code must not read padding
/// bytes.
fn memory_of<T>(value: &T) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; size_of::<T>()];
    File::open("/proc/self/mem")?.read_exact_at(&mut bytes, std::ptr::from_ref(value).addr() as u64)?;
    Ok(bytes)
}
