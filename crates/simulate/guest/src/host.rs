//! The host side of WASI preview 1, backed by the kernel's clock and random choices.
//!
//! A guest has clocks, entropy, arguments, stdout and stderr, files ([`crate::wasi_files`]), and one descriptor on
//! which it receives messages from the simulation. There are no sockets and no threads. Upstream:
//! `wasi_snapshot_preview1.witx`.

use crate::code::Code;
use crate::files::Files;
use crate::frames::{GuestMessage, HostMessage};
use crate::module::Guest;
use crate::parts::{Import, LOAD, LOAD_INSTRUCTIONS};
use crate::wasi_files;
use std::collections::VecDeque;
use std::sync::Arc;
use wasmtime::{
    Caller, Extern, FuncType, Global, GlobalType, Instance, Linker, Memory, Mutability, ResourceLimiter, Val,
    ValType,
};

/// The number of instructions per second of virtual time. Go programs that encode JSON and fill maps needed
/// 20 billion WebAssembly instructions for the work that their native builds did in one second.
pub(crate) const INSTRUCTIONS_PER_SECOND: u64 = 20_000_000_000;
/// The number of log lines that are kept to explain a termination.
const LOG_LINES_KEPT: usize = 40;
/// Longer log lines are truncated.
const LOG_LINE_BYTES_MAX: usize = 4096;

const ERRNO_SUCCESS: u16 = 0;
const ERRNO_AGAIN: u16 = 6;
const ERRNO_NOENT: u16 = 44;
const ERRNO_NOSYS: u16 = 52;
/// The descriptor on which a guest receives messages.
const SIMULATION: i32 = 0;
const REGULAR_FILE: u8 = 4;
const EVENT_CLOCK: u8 = 0;
const EVENT_READ: u8 = 1;
/// The wall clock. All other clocks count from the start of the simulation.
const CLOCK_REALTIME: i32 = 0;

/// The guest called `proc_exit`.
#[derive(Debug, thiserror::Error)]
#[error("exit status {0}")]
pub(crate) struct Exit(pub(crate) i32);

/// The state of a guest outside its memory.
#[derive(Clone, Debug, Default)]
pub(crate) struct Host {
    /// The monotonic time at the start of the current step.
    pub(crate) began_ns: u64,
    /// The offset of the wall clock from the monotonic clock.
    pub(crate) wall_offset_ns: i64,
    /// The fuel at the start of the current step.
    pub(crate) fuel: u64,
    /// How long the guest's thread has slept in the current step.
    pub(crate) slept_ns: u64,
    /// The state of its random number generator.
    pub(crate) entropy: u64,
    /// Input that it has not read yet.
    pub(crate) inbox: VecDeque<u8>,
    /// Whether it has been sent [`HostMessage::Idle`].
    pub(crate) is_idle: bool,
    /// The time of its next timer.
    pub(crate) deadline_ns: Option<u64>,
    /// The messages that it sent in the current step, with their times.
    pub(crate) messages: Vec<(u64, GuestMessage)>,
    /// A digest of all its output.
    pub(crate) digest: u64,
    pub(crate) unfinished_line: Vec<u8>,
    /// The lines that it logged in the current step.
    pub(crate) lines: Vec<String>,
    /// Its arguments and its environment.
    pub(crate) texts: Arc<[Vec<String>; 2]>,
    pub(crate) files: Files,
    /// The exports of the core module that parts import; see [`crate::parts`].
    pub(crate) links: Arc<[Extern]>,
    pub(crate) limits: MemoryLimit,
    /// The tail of its log.
    pub(crate) log: VecDeque<String>,
}

/// Counts the memory that a guest has requested. A recycled instance has more, because memory cannot shrink. A Go
/// program cannot tell: it reads the size of its memory only at startup (`runtime/mem_wasm.go`).
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct MemoryLimit {
    pub(crate) bytes: usize,
    pub(crate) bytes_max: usize,
}

impl ResourceLimiter for MemoryLimit {
    fn memory_growing(&mut self, current: usize, desired: usize, _: Option<usize>) -> wasmtime::Result<bool> {
        let bytes = self.bytes.saturating_add(desired - current);
        let is_allowed = bytes <= self.bytes_max;
        if is_allowed {
            self.bytes = bytes;
        }
        Ok(is_allowed)
    }

    fn table_growing(&mut self, _: usize, _: usize, _: Option<usize>) -> wasmtime::Result<bool> {
        Ok(true)
    }

    /// Each part that is called is an instance.
    fn instances(&self) -> usize {
        usize::MAX
    }
}

impl Host {
    /// Returns the next random number (SplitMix64).
    fn draw(&mut self) -> u64 {
        self.entropy = self.entropy.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.entropy;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    fn fold(&mut self, bytes: &[u8]) {
        self.digest = object::fnv::extend(self.digest, bytes);
    }

    /// Appends the guest's output to its log.
    fn write_log(&mut self, bytes: &[u8]) {
        self.fold(bytes);
        for byte in bytes {
            if *byte != b'\n' {
                if self.unfinished_line.len() < LOG_LINE_BYTES_MAX {
                    self.unfinished_line.push(*byte);
                }
                continue;
            }
            let line = String::from_utf8_lossy(&std::mem::take(&mut self.unfinished_line)).into_owned();
            if self.log.len() == LOG_LINES_KEPT {
                self.log.pop_front();
            }
            self.log.push_back(line.clone());
            self.lines.push(line);
        }
    }
}

pub(crate) type Context<'a> = Caller<'a, Host>;

/// Returns the virtual time since the start of the current step, in nanoseconds.
fn elapsed(caller: &Context<'_>) -> u64 {
    let host = caller.data();
    let used = host.fuel - caller.get_fuel().unwrap_or(0);
    host.slept_ns + time_of(used)
}

/// Returns the virtual time that instructions take, in nanoseconds.
pub(crate) fn time_of(instructions: u64) -> u64 {
    (u128::from(instructions) * 1_000_000_000 / u128::from(INSTRUCTIONS_PER_SECOND)) as u64
}

pub(crate) fn memory(caller: &mut Context<'_>) -> wasmtime::Result<Memory> {
    match caller.get_export("memory") {
        Some(Extern::Memory(memory)) => Ok(memory),
        _ => Err(wasmtime::Error::msg("the guest exports no memory")),
    }
}

/// Returns a slice of the guest's memory.
pub(crate) fn part(bytes: &mut [u8], at: i32, length: i32) -> wasmtime::Result<&mut [u8]> {
    let at = at as u32 as usize;
    let length = length as u32 as usize;
    bytes.get_mut(at..at + length).ok_or_else(|| wasmtime::Error::msg("the guest points outside its memory"))
}

pub(crate) fn put<const N: usize>(bytes: &mut [u8], at: i32, value: [u8; N]) -> wasmtime::Result<()> {
    part(bytes, at, N as i32)?.copy_from_slice(&value);
    Ok(())
}

fn u32_at(bytes: &[u8], at: usize) -> wasmtime::Result<u32> {
    let four = bytes.get(at..at + 4).and_then(|bytes| bytes.try_into().ok());
    four.map(u32::from_le_bytes).ok_or_else(|| wasmtime::Error::msg("the guest points outside its memory"))
}

/// Returns a linker with the host functions.
pub(crate) fn linker(guest: &Guest) -> wasmtime::Result<Linker<Host>> {
    const WASI: &str = "wasi_snapshot_preview1";
    let module = &guest.core;
    let mut linker = Linker::new(module.engine());
    let code = guest.code.clone();
    linker
        .func_wrap(LOAD.0, LOAD.1, move |caller: Context<'_>, slot: i32| load(caller, &code, slot as u32))?;

    // Stub every WASI import first. The definitions below shadow the supported ones.
    linker.allow_shadowing(true);
    for import in module.imports().filter(|import| import.module() == WASI) {
        if let Some(ty) = import.ty().func().cloned() {
            let results = ty.clone();
            let error = if import.name().starts_with("path_") { ERRNO_NOENT } else { ERRNO_NOSYS };
            linker.func_new(WASI, import.name(), ty, move |_, _, given| refuse(&results, given, error))?;
        }
    }

    linker.func_wrap("seaworthy", "send", send)?;
    linker.func_wrap(WASI, "clock_time_get", clock_time_get)?;
    linker.func_wrap(WASI, "poll_oneoff", poll_oneoff)?;
    linker.func_wrap(WASI, "random_get", random_get)?;
    linker.func_wrap(WASI, "fd_read", fd_read)?;
    linker.func_wrap(WASI, "fd_write", fd_write)?;
    linker.func_wrap(WASI, "fd_fdstat_get", fd_fdstat_get)?;
    linker.func_wrap(WASI, "proc_exit", |code: i32| -> wasmtime::Result<()> { Err(Exit(code).into()) })?;
    // There is no other thread to yield to, and time advances with every instruction.
    linker.func_wrap(WASI, "sched_yield", || i32::from(ERRNO_SUCCESS))?;
    linker.func_wrap(WASI, "fd_fdstat_set_flags", |_: i32, _: i32| i32::from(ERRNO_SUCCESS))?;

    for (which, (sizes, list)) in
        [("args_sizes_get", "args_get"), ("environ_sizes_get", "environ_get")].into_iter().enumerate()
    {
        linker.func_wrap(WASI, sizes, move |mut caller: Context<'_>, count: i32, size: i32| {
            let memory = memory(&mut caller)?;
            let (bytes, host) = memory.data_and_store_mut(&mut caller);
            let texts = &host.texts[which];
            put(bytes, count, (texts.len() as u32).to_le_bytes())?;
            put(bytes, size, (texts.concat().len() as u32).to_le_bytes()).map(|()| i32::from(ERRNO_SUCCESS))
        })?;
        linker.func_wrap(WASI, list, move |mut caller: Context<'_>, mut list: i32, mut at: i32| {
            let memory = memory(&mut caller)?;
            let (bytes, host) = memory.data_and_store_mut(&mut caller);
            let texts = &host.texts[which];
            for text in texts {
                put(bytes, list, at.to_le_bytes())?;
                part(bytes, at, text.len() as i32)?.copy_from_slice(text.as_bytes());
                (list, at) = (list + 4, at + text.len() as i32);
            }
            wasmtime::Result::Ok(i32::from(ERRNO_SUCCESS))
        })?;
    }

    wasi_files::add(&mut linker)?;
    Ok(linker)
}

fn refuse(ty: &FuncType, results: &mut [Val], error: u16) -> wasmtime::Result<()> {
    for (result, ty) in results.iter_mut().zip(ty.results()) {
        assert!(matches!(ty, ValType::I32), "every function of WASI gives an error number");
        *result = Val::I32(i32::from(error));
    }
    Ok(())
}

/// Loads the part for an empty table slot. If there is none, the call that needed it traps.
fn load(mut caller: Context<'_>, code: &Code, slot: u32) -> wasmtime::Result<()> {
    let Some(part) = code.at(slot).map_err(wasmtime::Error::new)? else { return Ok(()) };
    let given = part.imports.iter().map(|import| {
        let (ty, value) = match *import {
            Import::Link(number) => return Ok(caller.data().links[number as usize].clone()),
            Import::I32(value) => (ValType::I32, Val::I32(value)),
            Import::I64(value) => (ValType::I64, Val::I64(value)),
        };
        Global::new(&mut caller, GlobalType::new(ty, Mutability::Const), value).map(Extern::Global)
    });
    let given = given.collect::<wasmtime::Result<Vec<Extern>>>()?;
    // Loading must not affect virtual time, but filling the table consumes fuel, so restore it.
    let fuel = caller.get_fuel()?;
    Instance::new(&mut caller, &part.module, &given)?;
    caller.set_fuel(fuel + LOAD_INSTRUCTIONS)
}

fn send(mut caller: Context<'_>, at: i32, length: i32) -> wasmtime::Result<()> {
    let memory = memory(&mut caller)?;
    let now = elapsed(&caller);
    let (bytes, host) = memory.data_and_store_mut(&mut caller);
    let message = part(bytes, at, length)?;
    host.fold(message);
    host.messages.push((now, GuestMessage::read(message).map_err(wasmtime::Error::new)?));
    Ok(())
}

fn clock_time_get(mut caller: Context<'_>, clock: i32, _: i64, at: i32) -> wasmtime::Result<i32> {
    let now = caller.data().began_ns + elapsed(&caller);
    let time = match clock {
        CLOCK_REALTIME => now.wrapping_add_signed(caller.data().wall_offset_ns),
        _ => now,
    };
    let memory = memory(&mut caller)?;
    put(memory.data_mut(&mut caller), at, time.to_le_bytes())?;
    Ok(i32::from(ERRNO_SUCCESS))
}

fn random_get(mut caller: Context<'_>, at: i32, length: i32) -> wasmtime::Result<i32> {
    let memory = memory(&mut caller)?;
    let (bytes, host) = memory.data_and_store_mut(&mut caller);
    for chunk in part(bytes, at, length)?.chunks_mut(8) {
        let drawn = host.draw().to_le_bytes();
        chunk.copy_from_slice(&drawn[..chunk.len()]);
    }
    Ok(i32::from(ERRNO_SUCCESS))
}

/// Returns the buffers that a list of (address, length) names.
pub(crate) fn buffers(bytes: &[u8], list: i32, count: i32) -> wasmtime::Result<Vec<(i32, i32)>> {
    let list = list as u32 as usize;
    let read = |n: usize| Ok((u32_at(bytes, list + n * 8)? as i32, u32_at(bytes, list + n * 8 + 4)? as i32));
    (0..count.max(0) as usize).map(read).collect()
}

fn fd_read(mut caller: Context<'_>, fd: i32, list: i32, count: i32, read: i32) -> wasmtime::Result<i32> {
    if fd != SIMULATION {
        return wasi_files::read_into(&mut caller, fd, None, (list, count), read);
    }
    let memory = memory(&mut caller)?;
    let (bytes, host) = memory.data_and_store_mut(&mut caller);
    if host.inbox.is_empty() {
        return Ok(i32::from(ERRNO_AGAIN));
    }
    let mut total = 0_u32;
    for (at, length) in buffers(bytes, list, count)? {
        let into = part(bytes, at, length)?;
        let taken = into.len().min(host.inbox.len());
        for (slot, byte) in into.iter_mut().zip(host.inbox.drain(..taken)) {
            *slot = byte;
        }
        total += taken as u32;
    }
    put(bytes, read, total.to_le_bytes())?;
    Ok(i32::from(ERRNO_SUCCESS))
}

fn fd_write(mut caller: Context<'_>, fd: i32, list: i32, count: i32, written: i32) -> wasmtime::Result<i32> {
    if !matches!(fd, 1 | 2) {
        return wasi_files::write_from(&mut caller, fd, None, (list, count), written);
    }
    let memory = memory(&mut caller)?;
    let (bytes, host) = memory.data_and_store_mut(&mut caller);
    let mut total = 0_u32;
    for (at, length) in buffers(bytes, list, count)? {
        host.write_log(part(bytes, at, length)?);
        total += length as u32;
    }
    put(bytes, written, total.to_le_bytes())?;
    Ok(i32::from(ERRNO_SUCCESS))
}

/// Reports the type of a descriptor: a stream, a directory or a file. The simulation's stream is
/// non-blocking.
fn fd_fdstat_get(mut caller: Context<'_>, fd: i32, at: i32) -> wasmtime::Result<i32> {
    const CHARACTER_DEVICE: u8 = 2;
    const DIRECTORY: u8 = 3;
    const NONBLOCK: u8 = 4;
    let kind = match fd {
        0..=2 => CHARACTER_DEVICE,
        _ => match caller.data().files.about_open(fd) {
            Ok((true, _)) => DIRECTORY,
            Ok((false, _)) => REGULAR_FILE,
            Err(refused) => return Ok(i32::from(refused as u16)),
        },
    };
    let memory = memory(&mut caller)?;
    let mut stat = [0_u8; 24];
    stat[0] = kind;
    stat[2] = if fd == SIMULATION { NONBLOCK } else { 0 };
    stat[8..].fill(0xff);
    put(memory.data_mut(&mut caller), at, stat)?;
    Ok(i32::from(ERRNO_SUCCESS))
}

/// Waits for a list of subscriptions. Go calls this when no goroutine is runnable, so this is where the guest
/// learns that it is idle and the simulation learns its next deadline.
fn poll_oneoff(
    mut caller: Context<'_>,
    subscriptions: i32,
    events: i32,
    count: i32,
    happened: i32,
) -> wasmtime::Result<i32> {
    const SUBSCRIPTION_BYTES: usize = 48;
    let now = elapsed(&caller);
    let memory = memory(&mut caller)?;
    let (bytes, host) = memory.data_and_store_mut(&mut caller);

    let mut alarm = None::<(u64, [u8; 8])>;
    let mut reader = None::<[u8; 8]>;
    // A WASI `subscription` has its user data at offset 0, its tag at 8, a descriptor at 16 and a timeout at 24.
    for n in 0..count.max(0) as usize {
        let at = subscriptions as u32 as usize + n * SUBSCRIPTION_BYTES;
        let subscription: [u8; SUBSCRIPTION_BYTES] =
            part(bytes, at as i32, SUBSCRIPTION_BYTES as i32)?.try_into().expect("this long");
        let user_data: [u8; 8] = subscription[..8].try_into().expect("eight bytes");
        match subscription[8] {
            EVENT_CLOCK => {
                let timeout = u64::from_le_bytes(subscription[24..32].try_into().expect("eight bytes"));
                if alarm.is_none_or(|(earliest, _)| timeout < earliest) {
                    alarm = Some((timeout, user_data));
                }
            }
            EVENT_READ if u32_at(&subscription, 16)? == SIMULATION as u32 => reader = Some(user_data),
            _ => {}
        }
    }

    let (user_data, kind) = match (reader, alarm) {
        (Some(reader), _) if !host.inbox.is_empty() => (reader, EVENT_READ),
        // A zero timeout only polls.
        (_, Some((0, alarm))) => (alarm, EVENT_CLOCK),
        (Some(reader), alarm) => {
            let mut idle = Vec::new();
            HostMessage::Idle.write(&mut idle);
            host.inbox.extend(idle);
            host.is_idle = true;
            host.deadline_ns = alarm.map(|(timeout, _)| host.began_ns + now.saturating_add(timeout));
            (reader, EVENT_READ)
        }
        // Until the guest listens to the simulation, its single thread may sleep.
        (None, Some((timeout, alarm))) => {
            host.slept_ns += timeout;
            (alarm, EVENT_CLOCK)
        }
        (None, None) => return Err(wasmtime::Error::msg("the guest waits for nothing, for ever")),
    };

    // A WASI `event` has its user data at offset 0, its type at 10 and the number of readable bytes at 16.
    let mut event = [0_u8; 32];
    event[..8].copy_from_slice(&user_data);
    event[10] = kind;
    event[16] = 1;
    put(bytes, events, event)?;
    put(bytes, happened, 1_u32.to_le_bytes())?;
    Ok(i32::from(ERRNO_SUCCESS))
}
