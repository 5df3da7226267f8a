//! Finds the random seed in the private memory of tokio's runtime builder.
//!
//! This needs `/proc` and the replaced `getrandom`, so it works only on Linux. Elsewhere the seed is not set, and the report
//! of a failed run says that it does not control `tokio::select!`.

use crate::{ambient, sweep};
use object::CollectMap;
use std::collections::BTreeMap;
use std::fs::File;
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::os::unix::fs::FileExt;
use std::sync::OnceLock;
use tokio::runtime::Builder;

/// The maximum number of runtimes that the process may have created before its first run. The actual number
/// is found by brute force.
const RUNTIMES_MAX: u32 = 1 << 20;
const HELP: &str =
    "build the tests with RUSTFLAGS=\"--cfg tokio_unstable\", so that simtest can use tokio's own setter";

/// Why the seed cannot be set.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SeedError {
    #[error("cannot set tokio's random seed, because /proc/self/mem is not readable ({0}); {HELP}")]
    Unreadable(#[from] io::Error),
    #[error(
        "cannot set tokio's random seed, because this version of tokio has an unknown memory layout; {HELP}"
    )]
    UnknownLayout,
}

/// Returns the byte offset of the seed in a [`Builder`].
pub(crate) fn offset() -> &'static Result<usize, SeedError> {
    static OFFSET: OnceLock<Result<usize, SeedError>> = OnceLock::new();
    OFFSET.get_or_init(|| locate(Builder::new_current_thread))
}

/// Creates a builder, and returns the offset at which it has the seed that tokio computes.
fn locate<T>(builder: fn() -> T) -> Result<usize, SeedError> {
    // The seed is a hash of the runtime count. Two new threads with the same entropy have the same keys in their
    // first `RandomState`.
    let keys = sweep::on_thread("keys", || {
        ambient::enter(0);
        RandomState::new()
    });
    let memory = sweep::on_thread("builder", || {
        ambient::enter(0);
        memory_of(&builder())
    })?;

    let words = memory.windows(8).map(|bytes| u64::from_le_bytes(bytes.try_into().unwrap_or_default()));
    // Of equal words, the first is kept.
    let offsets: BTreeMap<u64, usize> =
        words.enumerate().rev().map(|(offset, word)| (word, offset)).collect_map();

    let found = (1..RUNTIMES_MAX).find_map(|count| {
        let seed = keys.hash_one(count);
        // Its two halves may be kept in either order.
        [seed, seed.rotate_left(32)].iter().filter_map(|word| offsets.get(word).copied()).min()
    });
    found.ok_or(SeedError::UnknownLayout)
}

/// Returns the bytes of a value. They are read through the kernel, because Rust code must not read padding
/// bytes.
fn memory_of<T>(value: &T) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; size_of::<T>()];
    File::open("/proc/self/mem")?.read_exact_at(&mut bytes, std::ptr::from_ref(value).addr() as u64)?;
    Ok(bytes)
}

#[cfg(all(test, target_os = "linux", target_pointer_width = "64"))]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_builder_layout_suggests_tokio_unstable() {
        assert!(locate(Builder::new_current_thread).is_ok());
        let error = locate(|| Box::new(Builder::new_current_thread()))
            .expect_err("the seed is on the heap")
            .to_string();
        assert!(error.contains("unknown memory layout") && error.contains("--cfg tokio_unstable"), "{error}");
    }
}
