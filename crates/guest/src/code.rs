//! Machine code: made quickly of each part when it is first called, and well of those that were, behind the runs.
//!
//! A first run waits for what it calls and for nothing else. Meanwhile a thread of its own puts parts that were called together
//! into larger modules and has the compiler take its time; processes that start later run those. Both are kept in the user's cache
//! under the digest of what they were made from. The two kinds do the same in the same count of instructions, so nobody can tell
//! from a run which of them it had.

use crate::parts::Parts;
use std::collections::BTreeMap;
use std::fs;
use std::hash::{Hash, Hasher};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};
use std::thread;
use std::time::Duration;
use wasmtime::{Config, Engine, Module, OperatorCost, OptLevel};

/// The most stack that a guest's functions may take, in bytes: Go's own stacks lie in its memory.
const STACK_BYTES_MAX: usize = 1 << 20;
/// How many parts are put together at most, and how often it is looked whether there are some.
const GROUP_MAX: usize = 256;
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// What the names of modules of several parts end with, and of the lists of these parts beside them.
const CODE: &str = "cwasm";
const LIST: &str = "parts";

/// The functions of a program.
pub(crate) struct Code {
    engine: Engine,
    parts: Parts,
    /// The part that each place of the table belongs to.
    slots: BTreeMap<u32, usize>,
    ready: Vec<OnceLock<Result<Module, String>>>,
    called: Mutex<Called>,
    /// Where machine code is kept.
    kept: Option<PathBuf>,
}

/// What became of the parts that were called.
#[derive(Default)]
struct Called {
    /// Those that lie in no group yet, in the order in which they were first called.
    alone: Vec<usize>,
    /// The better module that each part lies in.
    grouped: BTreeMap<usize, Module>,
}

/// Gives the machine on which everything runs alike: no threads, one form of NaN, and counted instructions.
fn engine(takes_its_time: bool) -> Engine {
    let mut config = Config::new();
    config
        .consume_fuel(true)
        .operator_cost(OperatorCost { Nop: 1, ..OperatorCost::default() })
        .cranelift_nan_canonicalization(true)
        .cranelift_opt_level(if takes_its_time { OptLevel::Speed } else { OptLevel::None })
        .max_wasm_stack(STACK_BYTES_MAX)
        .wasm_backtrace_max_frames(None)
        .wasm_relaxed_simd(false);
    Engine::new(&config).expect("the settings fit each other")
}

impl Code {
    /// Makes a program's parts ready to be called; what is translated is kept in a folder.
    pub(crate) fn new(parts: Parts, folder: Option<PathBuf>) -> Arc<Self> {
        let engine = engine(false);
        let kept = folder.map(|folder| folder.with_extension(format!("{:016x}", compatibility(&engine))));
        let ready = std::iter::repeat_with(OnceLock::new).take(parts.count()).collect();
        let slots = parts.slots();
        let code = Arc::new(Self { engine, slots, parts, ready, called: Mutex::default(), kept });
        if let Some(folder) = &code.kept {
            code.take_groups(folder);
            let code = Arc::downgrade(&code);
            thread::spawn(move || improve(&code));
        }
        code
    }

    /// Gives the module that every instance begins with.
    pub(crate) fn core(&self) -> Result<Module, String> {
        self.translate("core", || Ok(self.parts.core()))
    }

    /// Gives the module that belongs to a place of the table; none if nothing belongs there.
    pub(crate) fn at(&self, slot: u32) -> Result<Option<Module>, String> {
        let Some(part) = self.slots.get(&slot).copied() else { return Ok(None) };
        if let Some(module) = self.called().grouped.get(&part) {
            return Ok(Some(module.clone()));
        }
        let mut is_new = false;
        let module = self.ready[part].get_or_init(|| {
            is_new = true;
            self.translate(&part.to_string(), || self.parts.module(&[part]))
        });
        if is_new {
            self.called().alone.push(part);
        }
        module.clone().map(Some)
    }

    fn called(&self) -> MutexGuard<'_, Called> {
        self.called.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Translates a module quickly, or takes what an earlier time left.
    fn translate(
        &self,
        name: &str,
        module: impl FnOnce() -> Result<Vec<u8>, String>,
    ) -> Result<Module, String> {
        let kept = self.kept.as_ref().map(|folder| folder.join(name).with_extension(CODE));
        if let Some(module) = kept.as_ref().and_then(|kept| kept_module(&self.engine, kept)) {
            return Ok(module);
        }
        let module = module()?;
        // A program that waits for this may have used most of its thread's stack.
        let made = thread::scope(|scope| scope.spawn(|| Module::new(&self.engine, module)).join());
        let module = made.map_err(|_| "the compiler panicked")?.map_err(|error| format!("{error:#}"))?;
        if let (Some(kept), Ok(code)) = (kept, module.serialize()) {
            keep(&code, &kept);
        }
        Ok(module)
    }

    /// Takes the groups that earlier times left.
    fn take_groups(&self, folder: &Path) {
        let entries = fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
        for list in entries.filter(|path| path.extension().is_some_and(|end| end == LIST)) {
            let parts = fs::read_to_string(&list).unwrap_or_default();
            let parts: Vec<usize> = parts.split_whitespace().filter_map(|part| part.parse().ok()).collect();
            if let Some(module) = kept_module(&self.engine, &list.with_extension(CODE)) {
                self.called().grouped.extend(parts.into_iter().map(|part| (part, module.clone())));
            }
        }
    }

    /// Puts parts together and translates them well; what goes wrong leaves them as they are.
    fn group(&self, slow: &Engine, folder: &Path, mut parts: Vec<usize>) {
        parts.sort_unstable();
        let names: Vec<String> = parts.iter().map(ToString::to_string).collect();
        let names = names.join(" ");
        let list =
            folder.join(format!("group-{:016x}", object::fnv::digest(names.as_bytes()))).with_extension(LIST);
        let code = self.parts.module(&parts).ok().and_then(|module| slow.precompile_module(&module).ok());
        let Some(code) = code else { return };
        let path = list.with_extension(CODE);
        keep(&code, &path);
        if let Some(module) = kept_module(&self.engine, &path) {
            // The list comes last: without it nobody looks for the code.
            keep(names.as_bytes(), &list);
            self.called().grouped.extend(parts.into_iter().map(|part| (part, module.clone())));
        }
    }
}

/// Translates again what is called, for as long as the program is loaded.
fn improve(code: &Weak<Code>) {
    let slow = engine(true);
    let mut seen = 0;
    loop {
        thread::sleep(LOOK_EVERY);
        let Some(code) = code.upgrade() else { return };
        let Some(folder) = &code.kept else { return };
        let mut called = code.called();
        let count = called.alone.len();
        // As long as others come, a run waits for them, and for the processor.
        if count > 0 && count == seen {
            let parts = called.alone.drain(..count.min(GROUP_MAX)).collect();
            drop(called);
            code.group(&slow, folder, parts);
            seen = code.called().alone.len();
        } else {
            seen = count;
        }
    }
}

#[expect(unsafe_code, reason = "wasmtime trusts machine code that it reads back")]
fn kept_module(engine: &Engine, path: &Path) -> Option<Module> {
    if !path.is_file() {
        return None;
    }
    // SAFETY: the file lies in the user's own cache, was written there by `keep` in one step, and is named after the
    // digest of its source and the version and settings of the compiler. Whoever can change it can change this program.
    unsafe { Module::deserialize_file(engine, path) }.ok()
}

/// Writes a file beside its place and moves it there, so that nobody reads half of it.
fn keep(bytes: &[u8], path: &Path) {
    let Some(folder) = path.parent() else { return };
    let unfinished = path.with_extension(format!("{}.{:?}.tmp", std::process::id(), thread::current().id()));
    let written = fs::create_dir_all(folder).and_then(|()| fs::write(&unfinished, bytes));
    if written.and_then(|()| fs::rename(&unfinished, path)).is_err() {
        let _ = fs::remove_file(&unfinished);
    }
}

/// Gives a number that differs where machine code of one engine does not run on another.
fn compatibility(engine: &Engine) -> u64 {
    #[expect(deprecated, reason = "the one hasher of the standard library that does not change between runs")]
    let mut hasher = std::hash::SipHasher::new();
    engine.precompile_compatibility_hash().hash(&mut hasher);
    hasher.finish()
}
