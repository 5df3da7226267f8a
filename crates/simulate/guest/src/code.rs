//! Machine code: made quickly of each part when it is first called, and well of those that were, behind the runs.
//!
//! A first run waits for what it calls and for nothing else; other cores meanwhile translate what that may call next. This quick
//! code fits every build that has the same functions. Later, parts that were called together are put into groups, over which the
//! compiler takes its time; processes that start after that run those. The two kinds do the same in the same count of
//! instructions, so nobody can tell from a run which of them it had.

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

/// The most stack that a guest's functions may take, in bytes: Go's own stacks lie in its memory.
const STACK_BYTES_MAX: usize = 1 << 20;
/// How many parts are put together at most, and how often it is looked whether there are some.
const GROUP_MAX: usize = 256;
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// How many parts wait to be translated ahead of their call. The oldest are dropped: their callers have returned by then.
const AHEAD_MAX: usize = 64;

/// The functions of a program.
pub(crate) struct Code {
    engine: Engine,
    cache: Cache,
    parts: Parts,
    /// The part that each place of the table belongs to.
    slots: BTreeMap<u32, usize>,
    /// The best code of each part. Whoever translates one holds its lock.
    ready: Vec<Mutex<Option<Arc<Translation>>>>,
    /// The parts that were called and lie in no group yet, in the order of their first calls.
    ungrouped: Mutex<Vec<usize>>,
    ahead: (Mutex<Ahead>, Condvar),
    /// The file of the cache that lists this program's groups, one in a line.
    list: String,
    /// How many modules were not in the cache when they were needed.
    misses: AtomicUsize,
}

/// The machine code of a part or a group.
pub(crate) struct Translation {
    pub(crate) module: Module,
    pub(crate) imports: Vec<Import>,
}

/// The parts that may be called soon, the likeliest last, and all that ever were among them.
#[derive(Default)]
struct Ahead {
    waiting: Vec<usize>,
    seen: BTreeSet<usize>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Gives the machine on which everything runs alike: no threads, one form of NaN, and counted instructions.
fn engine(takes_its_time: bool) -> Engine {
    let mut config = Config::new();
    config
        .consume_fuel(true)
        .operator_cost(OperatorCost { Nop: 1, ..OperatorCost::default() })
        .cranelift_nan_canonicalization(true)
        .cranelift_opt_level(if takes_its_time { OptLevel::Speed } else { OptLevel::None })
        .parallel_compilation(takes_its_time)
        .generate_address_map(false)
        .native_unwind_info(cfg!(windows))
        .max_wasm_stack(STACK_BYTES_MAX)
        .wasm_backtrace_max_frames(None)
        .wasm_relaxed_simd(false);
    Engine::new(&config).expect("the settings fit each other")
}

impl Code {
    /// Makes the parts of a program, which has this digest, ready to be called; what is translated is kept in a folder.
    pub(crate) fn new(parts: Parts, digest: &str, folder: Option<&Path>) -> Arc<Self> {
        let engine = engine(false);
        let code = Arc::new(Self {
            cache: Cache::new(&engine, folder),
            slots: parts.slots(),
            ready: std::iter::repeat_with(Mutex::default).take(parts.count()).collect(),
            ungrouped: Mutex::default(),
            ahead: Default::default(),
            list: format!("{digest}.groups"),
            misses: AtomicUsize::new(0),
            engine,
            parts,
        });
        if folder.is_some() {
            let (groups, weak) = (code.load_groups(), Arc::downgrade(&code));
            for _ in 1..thread::available_parallelism().map_or(1, NonZeroUsize::get) {
                let weak = weak.clone();
                thread::spawn(move || {
                    while let Some(code) = weak.upgrade() {
                        code.translate_ahead();
                    }
                });
            }
            thread::spawn(move || improve(&weak, groups));
        }
        code
    }

    /// Gives the module that every instance begins with.
    pub(crate) fn core(&self) -> Result<Module, WasmError> {
        self.translate(&self.parts.core(), &[])
    }

    /// Gives the code that belongs to a place of the table; none if nothing belongs there.
    pub(crate) fn at(&self, slot: u32) -> Result<Option<Arc<Translation>>, WasmError> {
        let Some(part) = self.slots.get(&slot).copied() else { return Ok(None) };
        let mut ready = lock(&self.ready[part]);
        if ready.is_none() {
            let source = self.parts.module(&[part], Addresses::Imported)?;
            let module = self.translate(&source.bytes, &source.callees)?;
            *ready = Some(Arc::new(Translation { module, imports: source.imports }));
            lock(&self.ungrouped).push(part);
        }
        Ok(ready.clone())
    }

    /// Gives how many modules were not in the cache when they were needed.
    pub(crate) fn misses(&self) -> usize {
        self.misses.load(Ordering::Relaxed)
    }

    /// Translates a module quickly, or takes what an earlier time left.
    fn translate(&self, source: &[u8], callees: &[u32]) -> Result<Module, WasmError> {
        let name = digest(source);
        if let Some(module) = self.cache.module(&name) {
            return Ok(module);
        }
        self.misses.fetch_add(1, Ordering::Relaxed);
        self.expect(callees);
        // A program that waits for this may have used most of its thread's stack.
        let made = thread::scope(|scope| scope.spawn(|| Module::new(&self.engine, source)).join());
        let module = made.map_err(|_| WasmError::CompilerPanicked)?.map_err(WasmError::Compile)?;
        if let Ok(code) = module.serialize() {
            self.cache.keep(&name, &code);
        }
        Ok(module)
    }

    /// Has other cores translate the parts at some places of the table.
    fn expect(&self, slots: &[u32]) {
        let Ahead { waiting, seen } = &mut *lock(&self.ahead.0);
        waiting.extend(slots.iter().rev().map(|slot| self.slots[slot]).filter(|part| seen.insert(*part)));
        waiting.drain(..waiting.len().saturating_sub(AHEAD_MAX));
        self.ahead.1.notify_all();
    }

    /// Waits a while for a part that may be called soon, and puts its code into the cache.
    fn translate_ahead(&self) -> Option<()> {
        let waited =
            self.ahead.1.wait_timeout_while(lock(&self.ahead.0), LOOK_EVERY, |it| it.waiting.is_empty());
        let part = waited.ok()?.0.waiting.pop()?;
        let _translating = self.ready[part].try_lock().ok().filter(|ready| ready.is_none())?;
        let source = self.parts.module(&[part], Addresses::Imported).ok()?.bytes;
        let name = Some(digest(&source)).filter(|name| self.cache.find(name).is_none())?;
        self.cache.keep(&name, &self.engine.precompile_module(&source).ok()?);
        Some(())
    }

    /// Takes the groups that earlier times left; gives the list of those that are still there.
    fn load_groups(&self) -> String {
        let list = self.cache.find(&self.list).and_then(|(path, _)| std::fs::read_to_string(path).ok());
        let is_there = |line: &&str| {
            let parts = line.split(' ').filter_map(|part| part.parse().ok());
            let parts: Vec<usize> = parts.filter(|part| *part < self.parts.count()).collect();
            self.group(&parts, None).is_some()
        };
        list.unwrap_or_default().lines().filter(is_there).map(|line| format!("{line}\n")).collect()
    }

    /// Has parts run as one module, which an engine makes or the cache has; what goes wrong leaves them as they are.
    fn group(&self, parts: &[usize], slow: Option<&Engine>) -> Option<()> {
        let source = self.parts.module(parts, Addresses::Inline).ok()?;
        let name = digest(&source.bytes);
        if let Some(slow) = slow {
            self.cache.keep(&name, &slow.precompile_module(&source.bytes).ok()?);
        }
        let group = Arc::new(Translation { module: self.cache.module(&name)?, imports: source.imports });
        for part in parts {
            *lock(&self.ready[*part]) = Some(group.clone());
        }
        Some(())
    }
}

/// Translates again what is called, for as long as the program is loaded, and adds to the list of its groups.
fn improve(code: &Weak<Code>, mut list: String) {
    if let Some(code) = code.upgrade().filter(|_| list.is_empty()) {
        code.cache.trim(cache::BYTES_MAX);
    }
    let (slow, mut misses) = (engine(true), 0);
    loop {
        thread::sleep(LOOK_EVERY);
        let Some(code) = code.upgrade() else { return };
        // As long as parts are missing, a run waits for them, and for the processor.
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
            code.cache.keep(&code.list, list.as_bytes());
        }
    }
}
