//! Intercepts the entropy and clock calls that libraries make during a run.
//!
//! The two functions defined here replace the C library's in every binary that links this crate. A run's
//! thread gets its values from [`crate::ambient`]. Calls from other threads go to the kernel as usual.
//!
//! This is the crate's only module with unsafe code, and it must contain no logic of its own.

#[cfg(all(target_os = "linux", target_pointer_width = "64"))]
use crate::ambient;
#[cfg(not(tokio_unstable))]
use {std::ptr::from_mut, tokio::runtime::Builder};

#[cfg(all(target_os = "linux", target_pointer_width = "64"))]
use libc::{SYS_clock_gettime, SYS_getrandom, c_int, c_uint, c_void, clockid_t, size_t, ssize_t, timespec};

/// Fills a buffer with entropy, as `getrandom(2)`.
///
/// # Safety
/// `buffer` points to `length` bytes that may be written, as the C library demands it.
#[cfg(all(target_os = "linux", target_pointer_width = "64"))]
#[expect(unsafe_code, reason = "the program's entropy comes through this symbol, whichever library calls it")]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn getrandom(buffer: *mut c_void, length: size_t, flags: c_uint) -> ssize_t {
    if !ambient::is_inside() {
        // SAFETY: the arguments are passed on as they came; the kernel checks them, and sets errno through `syscall`.
        return unsafe { libc::syscall(SYS_getrandom, buffer, length, flags) } as ssize_t;
    }
    let bytes = buffer.cast::<u8>();
    for at in 0..length {
        // SAFETY: the caller provides `length` writable bytes, and `at` is below `length`.
        unsafe { bytes.add(at).write(ambient::next_byte()) };
    }
    length as ssize_t
}

/// Reads a clock, as `clock_gettime(2)`.
///
/// # Safety
/// `time` points to a `timespec` that may be written, as the C library demands it.
#[cfg(all(target_os = "linux", target_pointer_width = "64"))]
#[expect(
    unsafe_code,
    reason = "the program's clocks are read through this symbol, whichever library calls it"
)]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn clock_gettime(clock: clockid_t, time: *mut timespec) -> c_int {
    let now = match clock {
        _ if !ambient::is_inside() => None,
        libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE | libc::CLOCK_TAI => Some(ambient::time_of_day()),
        libc::CLOCK_MONOTONIC
        | libc::CLOCK_MONOTONIC_COARSE
        | libc::CLOCK_MONOTONIC_RAW
        | libc::CLOCK_BOOTTIME => Some(ambient::monotonic()),
        // CPU-time clocks are not virtualized.
        _ => None,
    };
    let Some(now) = now else {
        // SAFETY: the arguments are passed on as they came; the kernel checks them, and sets errno through `syscall`.
        return unsafe { libc::syscall(SYS_clock_gettime, clock, time) } as c_int;
    };
    let simulated = timespec { tv_sec: now.as_secs() as _, tv_nsec: now.subsec_nanos().into() };
    // SAFETY: the caller provides a writable `timespec`.
    unsafe { time.write(simulated) };
    0
}

/// Overwrites the runtime's RNG seed, which is at byte offset `offset` in the builder.
#[cfg(not(tokio_unstable))]
pub(crate) fn seed_runtime(builder: &mut Builder, offset: usize, seed: u64) {
    assert!(offset + size_of::<u64>() <= size_of::<Builder>(), "the seed is within the builder");
    // tokio's generator never leaves the all-zero state.
    let seed = seed | 1;
    #[expect(unsafe_code, reason = "the setter for the seed exists only in builds with `tokio_unstable`")]
    // SAFETY: the eight bytes are within the builder, which is borrowed exclusively. In this binary, a
    // builder had exactly tokio's computed seed at this offset: two `u32`, for which every bit pattern is
    // valid.
    unsafe {
        from_mut(builder).cast::<u8>().add(offset).cast::<u64>().write_unaligned(seed);
    }
}
