//! A running guest: its memory, its globals and its host state.
//!
//! A guest runs until it has nothing left to do at the current instant, and is then idle. None of its
//! functions is on the stack at that point, so copying its memory and globals copies the guest. This module
//! does not depend on the kernel.

use crate::code::Code;
use crate::container::Container;
use crate::error::StartError;
use crate::frames::{GuestMessage, HostMessage};
use crate::host::{self, Exit, Host, MemoryLimit, time_of};
use crate::module::Guest;
use crate::parts::LINK;
use std::sync::{Arc, Mutex, PoisonError};
use wasmtime::{Extern, Global, InstancePre, Memory, Mutability, Store, Trap, TypedFunc, Val};

/// The granularity at which memory is compared and copied.
const PAGE_BYTES: usize = 4096;
/// The size of a WebAssembly page, the unit of memory growth.
const WASM_PAGE_BYTES: usize = 65_536;
/// The maximum address space that a recycled instance has beyond the memory of its guest.
const SURPLUS_BYTES_MAX: usize = 1 << 30;
/// The maximum number of instances that wait to be reused.
const RECYCLED_MAX: usize = 64;

/// The pages of a memory. `None` is a page that is the same as in a new instance.
type Pages = Arc<[Option<Arc<[u8; PAGE_BYTES]>>]>;

/// The resource limits of a guest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    pub memory_bytes_max: usize,
    /// The maximum number of instructions in one step. A guest that needs more counts as hung.
    pub instructions_max: u64,
}

impl Default for Limits {
    fn default() -> Self {
        Self { memory_bytes_max: 1 << 30, instructions_max: 100_000_000_000 }
    }
}

/// Why a guest terminated.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Termination {
    #[error("the program ended with exit status {0}")]
    Exited(i32),
    /// It exceeded the instruction limit of a step.
    #[error("the program ran {0} instructions without coming to rest: it hangs")]
    Hung(u64),
    /// It trapped.
    #[error("the program crashed: {0}")]
    Crashed(String),
}

/// What a guest did between two idle states.
#[derive(Clone, Debug, Default)]
pub struct Step {
    /// The messages that it sent, with the nanoseconds since the start of the step.
    pub messages: Vec<(u64, GuestMessage)>,
    /// The lines it logged.
    pub lines: Vec<String>,
    /// The virtual time that its instructions took.
    pub busy_ns: u64,
    /// The monotonic time of its next timer.
    pub deadline_ns: Option<u64>,
}

/// The complete state of an idle guest.
#[derive(Clone)]
pub struct Snapshot {
    pages: Pages,
    globals: Vec<Val>,
    host: Host,
}

impl Snapshot {
    /// Returns the memory that the snapshot uses in addition to the module's.
    pub fn size_bytes(&self) -> usize {
        self.pages.iter().flatten().count() * PAGE_BYTES
    }

    /// Returns the memory that the snapshot uses in addition to an earlier snapshot of the same guest.
    pub(crate) fn bytes_beyond(&self, earlier: &Self) -> usize {
        let shared = self
            .pages
            .iter()
            .zip(&*earlier.pages)
            .filter(|pair| matches!(pair, (Some(own), Some(other)) if Arc::ptr_eq(own, other)));
        self.size_bytes() - shared.count() * PAGE_BYTES + size_of_val(&*self.pages)
    }
}

/// The initial state that all instances of a module share.
pub struct Template {
    prepared: InstancePre<Host>,
    /// The memory of a new instance.
    fresh: Arc<[u8]>,
    bounds: Limits,
    code: Arc<Code>,
    /// Instances whose guests have ended. They have thousands of parts linked and their pages mapped.
    recycled: Mutex<Vec<RunningGuest>>,
    pub(crate) source: Option<String>,
}

pub struct RunningGuest {
    store: Store<Host>,
    memory: Memory,
    globals: Vec<Global>,
    start: TypedFunc<(), ()>,
    step: TypedFunc<(), ()>,
    bounds: Limits,
    /// The pages of its latest snapshot.
    pages: Pages,
    /// The number of optimized groups when the instance was created. It keeps the code that it has linked.
    groups: usize,
}

impl Template {
    /// Links a module. Fails if it has an import that the host does not provide.
    pub fn new(guest: &Guest, bounds: Limits) -> Result<Self, StartError> {
        let linker = host::linker(guest).map_err(StartError::Instantiate)?;
        let prepared = linker.instantiate_pre(&guest.core).map_err(StartError::Instantiate)?;
        let mut template = Self {
            prepared,
            fresh: Arc::new([]),
            bounds,
            code: guest.code.clone(),
            recycled: Mutex::default(),
            source: guest.source.clone(),
        };
        let first = template.instantiate().map_err(StartError::Instantiate)?;
        template.fresh = first.memory.data(&first.store).into();
        Ok(template)
    }

    /// Initializes the program's packages. It then waits for [`HostMessage::Start`].
    pub fn boot(&self, container: &Container) -> Result<RunningGuest, StartError> {
        let mut running = self.instantiate().map_err(StartError::Instantiate)?;
        // Go's runtime treats a clock at zero as broken.
        running.store.data_mut().began_ns = 1;
        running.store.data_mut().entropy = 1;
        running.store.data_mut().texts = Arc::new(container.texts());
        container.mount(&mut running.store.data_mut().files);
        let start = running.start.clone();
        let end = running.run(&start).and_then(|_| running.step(1, 0)).err();
        if let Some(end) = end {
            return Err(StartError::Terminated { end, log: running.log().map(str::to_owned).collect() });
        }
        // The program has generated its certificate by now.
        container.mount(&mut running.store.data_mut().files);
        Ok(running)
    }

    fn instantiate(&self) -> wasmtime::Result<RunningGuest> {
        let limits = MemoryLimit { bytes: 0, bytes_max: self.bounds.memory_bytes_max };
        let engine = self.prepared.module().engine();
        let mut store = Store::new(engine, Host { limits, ..Host::default() });
        store.limiter(|host| &mut host.limits);
        store.set_fuel(self.bounds.instructions_max)?;
        let instance = self.prepared.instantiate(&mut store)?;
        let missing = || wasmtime::Error::msg("the guest exports no memory");
        let memory = instance.get_memory(&mut store, "memory").ok_or_else(missing)?;
        let links = (0..).map_while(|n: usize| instance.get_export(&mut store, &format!("{LINK}{n}")));
        let links: Arc<[Extern]> = links.collect();
        let globals = links.iter().filter_map(|link| link.clone().into_global());
        let globals = globals.filter(|global| global.ty(&store).mutability() == Mutability::Var).collect();
        store.data_mut().links = links;
        let start = instance.get_typed_func(&mut store, "_initialize")?;
        let step = instance.get_typed_func(&mut store, "seaworthy_step")?;
        let pages = Pages::default();
        let groups = self.code.groups();
        Ok(RunningGuest { store, memory, globals, start, step, bounds: self.bounds, pages, groups })
    }

    /// Creates a guest from a snapshot.
    ///
    /// # Panics
    /// If the snapshot is of another module.
    pub fn resume(&self, from: &Snapshot) -> RunningGuest {
        let recycled = self.recycled.lock().unwrap_or_else(PoisonError::into_inner).pop();
        let used = recycled.as_ref().map_or(0, RunningGuest::memory_bytes);
        let mut running = recycled.unwrap_or_else(|| self.instantiate().expect("the same was done before"));
        let wanted = from.host.limits.bytes;
        let present = running.memory.data_size(&running.store);
        let more = wanted.saturating_sub(present) / WASM_PAGE_BYTES;
        running.memory.grow(&mut running.store, more as u64).expect("the copied guest had this much");
        let memory = &mut running.memory.data_mut(&mut running.store)[..wanted.max(used)];
        for (number, page) in memory.chunks_exact_mut(PAGE_BYTES).enumerate() {
            match from.pages.get(number) {
                Some(Some(bytes)) => page.copy_from_slice(&bytes[..]),
                // Most of these pages are read-only data. Writing would unshare them.
                _ if number * PAGE_BYTES < used && *page != *self.fresh_page(number) => {
                    page.copy_from_slice(self.fresh_page(number));
                }
                _ => {}
            }
        }
        running.pages = from.pages.clone();
        for (global, value) in running.globals.clone().iter().zip(&from.globals) {
            global.set(&mut running.store, *value).expect("both are of one module");
        }
        let links = running.store.data().links.clone();
        *running.store.data_mut() = Host { links, ..from.host.clone() };
        running
    }

    /// Keeps the instance of a guest that has ended, so that [`Self::resume`] can reuse it.
    pub(crate) fn recycle(&self, running: RunningGuest) {
        let surplus = running.memory.data_size(&running.store) - running.memory_bytes();
        let mut recycled = self.recycled.lock().unwrap_or_else(PoisonError::into_inner);
        let is_fit = running.groups == self.code.groups() && surplus <= SURPLUS_BYTES_MAX;
        if is_fit && recycled.len() < RECYCLED_MAX && !std::thread::panicking() {
            recycled.push(running);
        }
    }

    fn fresh_page(&self, number: usize) -> &[u8] {
        self.fresh.get(number * PAGE_BYTES..(number + 1) * PAGE_BYTES).unwrap_or(&[0; PAGE_BYTES])
    }

    /// Takes a snapshot of an idle guest.
    pub fn copy(&self, running: &mut RunningGuest) -> Snapshot {
        let memory = &running.memory.data(&running.store)[..running.memory_bytes()];
        let pages = memory.as_chunks::<PAGE_BYTES>().0.iter().enumerate().map(|(number, bytes)| {
            let previous = running.pages.get(number).and_then(Option::as_ref);
            if bytes[..] == *previous.map_or(self.fresh_page(number), |page| &page[..]) {
                return previous.cloned();
            }
            Some(Arc::new(*bytes))
        });
        let pages: Pages = pages.collect();
        running.pages = pages.clone();
        let globals = running.globals.clone();
        let globals = globals.iter().map(|global| global.get(&mut running.store)).collect();
        Snapshot { pages, globals, host: running.store.data().clone() }
    }
}

impl RunningGuest {
    /// Queues a message for the guest's next step.
    pub fn send(&mut self, frame: &HostMessage<'_>) {
        let mut bytes = Vec::new();
        frame.write(&mut bytes);
        self.send_bytes(&bytes);
    }

    /// Queues messages that are already encoded.
    pub(crate) fn send_bytes(&mut self, frames: &[u8]) {
        self.store.data_mut().inbox.extend(frames);
    }

    /// Reseeds its random number generator.
    pub fn seed(&mut self, seed: u64) {
        self.store.data_mut().entropy = seed;
    }

    /// Runs the guest until it is idle, given the monotonic time and the offset of the wall clock from it. If
    /// the guest terminates instead, it must not be used again.
    pub fn step(&mut self, now_ns: u64, wall_offset_ns: i64) -> Result<Step, Termination> {
        let host = self.store.data_mut();
        (host.began_ns, host.wall_offset_ns, host.slept_ns) = (now_ns, wall_offset_ns, 0);
        (host.is_idle, host.deadline_ns) = (false, None);
        let step = self.step.clone();
        let busy_ns = self.run(&step)?;
        let host = self.store.data_mut();
        assert!(host.is_idle && host.inbox.is_empty(), "a step ends when there is nothing left to do");
        Ok(Step {
            messages: std::mem::take(&mut host.messages),
            lines: std::mem::take(&mut host.lines),
            busy_ns,
            deadline_ns: host.deadline_ns,
        })
    }

    /// Calls a function of the guest, and returns the virtual time that it took, in nanoseconds.
    fn run(&mut self, function: &TypedFunc<(), ()>) -> Result<u64, Termination> {
        let fuel = self.bounds.instructions_max;
        self.store.set_fuel(fuel).expect("instructions are counted");
        self.store.data_mut().fuel = fuel;
        let outcome = function.call(&mut self.store, ());
        let used = fuel - self.store.get_fuel().expect("instructions are counted");
        match outcome {
            Ok(()) => Ok(self.store.data().slept_ns + time_of(used)),
            Err(error) => Err(match (error.downcast_ref::<Exit>(), error.downcast_ref::<Trap>()) {
                (Some(exit), _) => Termination::Exited(exit.0),
                (_, Some(Trap::OutOfFuel)) => Termination::Hung(fuel),
                _ => Termination::Crashed(format!("{error:#}")),
            }),
        }
    }

    /// Requests a path such as `/metrics` from the program; `None` if it does not serve that path or has
    /// terminated.
    pub fn ask(&mut self, path: &str) -> Option<String> {
        self.send(&HostMessage::Ask(path));
        let host = self.store.data();
        let now_ns = host.began_ns;
        let wall_offset_ns = host.wall_offset_ns;
        let step = self.step(now_ns, wall_offset_ns).ok()?;
        step.messages.into_iter().find_map(|(_, message)| match message {
            GuestMessage::Answer(text) => Some(text),
            _ => None,
        })
    }

    /// Takes the log lines of a step that ended in termination.
    pub fn take_lines(&mut self) -> Vec<String> {
        std::mem::take(&mut self.store.data_mut().lines)
    }

    /// Returns the tail of its log.
    pub fn log(&self) -> impl Iterator<Item = &str> {
        self.store.data().log.iter().map(String::as_str)
    }

    /// Returns a digest of all its output, which is equal in identical runs.
    pub fn digest(&self) -> u64 {
        self.store.data().digest
    }

    pub(crate) fn files(&self) -> controlplane::Directory {
        self.store.data().files.all()
    }

    pub fn memory_bytes(&self) -> usize {
        self.store.data().limits.bytes
    }
}
