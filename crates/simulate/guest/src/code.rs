//! Tiered compilation: each part is compiled quickly on its first call, and optimized later in the
//! background.
//!
//! A first run waits only for the parts that it calls, while other cores compile their likely callees. This
//! unoptimized code is reusable by every build with the same functions. Later, parts that were called
//! together are compiled as optimized groups, which processes use if they start after that. Both tiers
//! consume the same fuel, so a run does not depend on which one it used.

use crate::cache::{self, Cache, digest};
use crate::error::WasmError;
use crate::parts::{Addresses, Import, Parts};
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError, Weak};
use std::thread;
use std::time::Duration;
use wasmtime::{Config, Engine, Module, OperatorCost, OptLevel};

/// The maximum native stack of a guest. Go's own stacks are in its linear memory.
const STACK_BYTES_MAX: usize = 1 << 20;
/// The maximum number of parts in a group, and the polling interval of the background threads.
const GROUP_MAX: usize = 256;
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// The length of the prefetch queue. The oldest entries are dropped, because their callers have returned by
/// then.
const AHEAD_MAX: usize = 64;

/// The compiled functions of a program.
pub(crate) struct Code {
    engine: Engine,
    cache: Cache,
    parts: Parts,
    /// The part that each table slot belongs to.
    slots: BTreeMap<u32, usize>,
    /// The best available code of each part. The lock is held while the part is compiled.
    ready: Vec<Mutex<Option<Arc<CompiledModule>>>>,
    /// Parts that were called but are in no group yet, in the order of their first calls.
    ungrouped: Mutex<Vec<usize>>,
    ahead: (Mutex<PrefetchQueue>, Condvar),
    /// The name of the cache entry that lists this program's groups, one per line.
    list: String,
    /// The number of modules that were not in the cache when they were needed.
    misses: AtomicUsize,
    /// The number of groups that have replaced their parts.
    groups: AtomicUsize,
}

/// The machine code of a part or a group.
pub(crate) struct CompiledModule {
    pub(crate) module: Module,
    pub(crate) imports: Vec<Import>,
}

/// Parts that may be called soon, the most likely last, and all parts that were ever queued.
#[derive(Default)]
struct PrefetchQueue {
    waiting: Vec<usize>,
    seen: BTreeSet<usize>,
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns a deterministic engine: no threads, canonical NaNs, and fuel metering.
fn engine(optimize: bool) -> Engine {
    let mut config = Config::new();
    config
        .consume_fuel(true)
        .operator_cost(OperatorCost { Nop: 1, ..OperatorCost::default() })
        .cranelift_nan_canonicalization(true)
        .cranelift_opt_level(if optimize { OptLevel::Speed } else { OptLevel::None })
        .parallel_compilation(optimize)
        .table_lazy_init(false)
        .generate_address_map(false)
        .native_unwind_info(cfg!(windows))
        .max_wasm_stack(STACK_BYTES_MAX)
        .wasm_backtrace_max_frames(None)
        .wasm_relaxed_simd(false);
    Engine::new(&config).expect("the settings fit each other")
}

impl Code {
    /// Prepares the parts of the program with this digest. Compiled code is cached in `directory`.
    pub(crate) fn new(parts: Parts, digest: &str, directory: Option<&Path>) -> Arc<Self> {
        let engine = engine(false);
        let code = Arc::new(Self {
            cache: Cache::new(&engine, directory),
            slots: parts.slots(),
            ready: std::iter::repeat_with(Mutex::default).take(parts.count()).collect(),
            ungrouped: Mutex::default(),
            ahead: Default::default(),
            list: format!("{digest}.groups"),
            misses: AtomicUsize::new(0),
            groups: AtomicUsize::new(0),
            engine,
            parts,
        });
        if directory.is_some() {
            let groups = code.load_groups();
            let weak = Arc::downgrade(&code);
            for _ in 1..thread::available_parallelism().map_or(1, NonZeroUsize::get) {
                let weak = weak.clone();
                thread::spawn(move || {
                    while let Some(code) = weak.upgrade() {
                        code.compile_ahead();
                    }
                });
            }
            thread::spawn(move || improve(&weak, groups));
        }
        code
    }

    /// Compiles the core module, which every instance starts with.
    pub(crate) fn core(&self) -> Result<Module, WasmError> {
        self.compile(&self.parts.core(), &[])
    }

    /// Returns the code for a table slot; `None` if no function belongs there.
    pub(crate) fn at(&self, slot: u32) -> Result<Option<Arc<CompiledModule>>, WasmError> {
        let Some(part) = self.slots.get(&slot).copied() else { return Ok(None) };
        let mut ready = lock(&self.ready[part]);
        if ready.is_none() {
            let source = self.parts.module(&[part], Addresses::Imported)?;
            let module = self.compile(&source.bytes, &source.callees)?;
            *ready = Some(Arc::new(CompiledModule { module, imports: source.imports }));
            lock(&self.ungrouped).push(part);
        }
        Ok(ready.clone())
    }

    /// Returns how many modules were not in the cache when they were needed.
    pub(crate) fn misses(&self) -> usize {
        self.misses.load(Ordering::Relaxed)
    }

    /// Returns how many optimized groups have replaced their parts.
    pub(crate) fn groups(&self) -> usize {
        self.groups.load(Ordering::Relaxed)
    }

    /// Compiles a module without optimization, or loads it from the cache.
    fn compile(&self, source: &[u8], callees: &[u32]) -> Result<Module, WasmError> {
        let name = digest(source);
        if let Some(module) = self.cache.module(&name) {
            return Ok(module);
        }
        self.misses.fetch_add(1, Ordering::Relaxed);
        self.prefetch(callees);
        // The waiting guest may have used most of this thread's stack.
        let made = thread::scope(|scope| scope.spawn(|| Module::new(&self.engine, source)).join());
        let module = made.map_err(|_| WasmError::CompilerPanicked)?.map_err(WasmError::Compile)?;
        if let Ok(code) = module.serialize() {
            self.cache.store(&name, &code);
        }
        Ok(module)
    }

    /// Queues the parts at these table slots for compilation on other cores.
    fn prefetch(&self, slots: &[u32]) {
        let PrefetchQueue { waiting, seen } = &mut *lock(&self.ahead.0);
        waiting.extend(slots.iter().rev().map(|slot| self.slots[slot]).filter(|part| seen.insert(*part)));
        waiting.drain(..waiting.len().saturating_sub(AHEAD_MAX));
        self.ahead.1.notify_all();
    }

    /// Waits briefly for a queued part, and compiles it into the cache.
    fn compile_ahead(&self) -> Option<()> {
        let waited =
            self.ahead.1.wait_timeout_while(lock(&self.ahead.0), LOOK_EVERY, |it| it.waiting.is_empty());
        let part = waited.ok()?.0.waiting.pop()?;
        let _translating = self.ready[part].try_lock().ok().filter(|ready| ready.is_none())?;
        let source = self.parts.module(&[part], Addresses::Imported).ok()?.bytes;
        let name = Some(digest(&source)).filter(|name| self.cache.find(name).is_none())?;
        self.cache.store(&name, &self.engine.precompile_module(&source).ok()?);
        Some(())
    }

    /// Loads the cached groups, and returns the list of those that still exist.
    fn load_groups(&self) -> String {
        let list = self.cache.find(&self.list).and_then(|(path, _)| std::fs::read_to_string(path).ok());
        let is_there = |line: &&str| {
            let parts = line.split(' ').filter_map(|part| part.parse().ok());
            let parts: Vec<usize> = parts.filter(|part| *part < self.parts.count()).collect();
            self.group(&parts, None).is_some()
        };
        list.unwrap_or_default().lines().filter(is_there).map(|line| format!("{line}\n")).collect()
    }

    /// Replaces parts with one module, compiled by `slow` or loaded from the cache. On failure they stay
    /// unchanged.
    fn group(&self, parts: &[usize], slow: Option<&Engine>) -> Option<()> {
        let source = self.parts.module(parts, Addresses::Inline).ok()?;
        let name = digest(&source.bytes);
        if let Some(slow) = slow {
            self.cache.store(&name, &slow.precompile_module(&source.bytes).ok()?);
        }
        let group = Arc::new(CompiledModule { module: self.cache.module(&name)?, imports: source.imports });
        for part in parts {
            *lock(&self.ready[*part]) = Some(group.clone());
        }
        self.groups.fetch_add(1, Ordering::Relaxed);
        Some(())
    }
}

/// Optimizes the called parts in groups for as long as the program is loaded, and updates its list of groups.
fn improve(code: &Weak<Code>, mut list: String) {
    if let Some(code) = code.upgrade().filter(|_| list.is_empty()) {
        code.cache.trim(cache::BYTES_MAX);
    }
    let slow = engine(true);
    let mut misses = 0;
    loop {
        thread::sleep(LOOK_EVERY);
        let Some(code) = code.upgrade() else { return };
        // While there are cache misses, a run is waiting for the compiler and needs the CPU.
        if std::mem::replace(&mut misses, code.misses()) != misses {
            continue;
        }
        let mut ungrouped = lock(&code.ungrouped);
        let count = ungrouped.len().min(GROUP_MAX);
        let mut parts: Vec<usize> = ungrouped.drain(..count).collect();
        drop(ungrouped);
        parts.sort_unstable();
        if count > 0 && code.group(&parts, Some(&slow)).is_some() {
            list += &(parts.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ") + "\n");
            code.cache.store(&code.list, list.as_bytes());
        }
    }
}
