//! The deterministic simulation kernel: processes, clocks, a network and randomness, on one thread.
//!
//! Simulated code is ordinary `async` Rust. It accesses everything through a [`Ctx`], and the kernel decides
//! what runs when. [`Sim`] runs a simulation, and scenarios inject faults through [`Control`].
//!
//! # Invariants
//!
//! - A run is a function of its [`Config`] and the code: the same seed produces the same events on every
//!   machine. Randomness enters only through keyed choices.
//! - No kernel cell is borrowed while model code runs, whether in a poll, a destructor or a waker.
//! - Keeping the trace never changes a run: traced and untraced runs have the same hash.
//! - The kernel has no knowledge of Kubernetes or of message contents, and uses no real time, threads,
//!   entropy or files.
//!
//! # A first run
//!
//! This example has two processes and a connection. It uses no real sockets and never waits: virtual time
//! jumps from event to event.
//!
//! ```
//! use std::time::Duration;
//! use sim::{Config, Ctx, Outcome, Sim};
//!
//! async fn server(ctx: Ctx) {
//!     let listener = ctx.listen("echo");
//!     loop {
//!         let connection = listener.accept().await;
//!         ctx.spawn("session", async move {
//!             while let Ok(message) = connection.recv().await {
//!                 let text: String = message.take();
//!                 if connection.send(text, "echo").is_err() {
//!                     return;
//!                 }
//!             }
//!         });
//!     }
//! }
//!
//! async fn client(ctx: Ctx) {
//!     let connection = ctx.connect("server", "echo").await.expect("the server listens");
//!     ctx.sleep(Duration::from_secs(3600)).await;
//!     connection.send("ahoy".to_owned(), "greeting").expect("connected");
//!     let answer: String = connection.recv().await.expect("answered").take();
//!     assert_eq!(answer, "ahoy");
//! }
//!
//! let mut sim = Sim::new(Config::with_seed(7));
//! sim.spawn_process("server", server);
//! sim.spawn_process("client", client);
//! assert_eq!(sim.run(), Outcome::Quiescent);
//! assert!(sim.now().elapsed() > Duration::from_secs(3600));
//! ```
//!
//! # Randomness
//!
//! There is no random number generator. [`Ctx::choose`] is keyed by a site in the code and an entity, and its
//! n-th value for that key depends only on the seed. An [`Override`] can therefore replace one choice without
//! affecting the others, which is how a failing run is shrunk:
//!
//! ```
//! # use sim::{Config, Override, Sim};
//! let drawn = |overrides| {
//!     let sim = Sim::new(Config { overrides, ..Config::with_seed(1) });
//!     ["a", "b", "a"].map(|disk| sim.choose("disk latency", disk, 1000))
//! };
//! let free = drawn(vec![]);
//! let replaced = drawn(vec![Override::new("disk latency", "a", 1, 999)]);
//! assert_eq!(replaced, [free[0], free[1], 999]);
//! ```
//!
//! The kernel makes its own choices in the same way: the order of tasks that are runnable at the same instant
//! ([`Strategy`]), message latency, loss and duplication. Their sites are `schedule`, `latency`, `drop` and
//! `duplicate`.
//!
//! # Processes and crashes
//!
//! A process is created from a function, so a restart begins with only that function's inputs. [`Control`],
//! to which [`Sim`] dereferences, can kill it ([`Control::crash`]), which drops all its tasks at their
//! current await points. What its peers see depends on the [`CrashKind`]. If only the process crashes, its
//! machine closes the connections. If the machine crashes, peers notice only through their timeouts.
//!
//! ```
//! # use std::time::Duration;
//! # use sim::{Config, CrashKind, Ctx, Instant, Sim};
//! async fn counter(ctx: Ctx) {
//!     let mut seconds = 0;
//!     loop {
//!         ctx.sleep(Duration::from_secs(1)).await;
//!         seconds += 1;
//!         ctx.trace("tick", "seconds", || seconds.to_string());
//!     }
//! }
//!
//! let mut sim = Sim::new(Config::default());
//! let counter = sim.spawn_process("counter", counter);
//! sim.at(Instant::from_secs(10), move |control| {
//!     control.crash(counter, CrashKind::Machine);
//!     control.restart(counter, Duration::from_secs(5));
//! });
//! sim.run_until(Instant::from_secs(20));
//! assert_eq!(sim.incarnation(counter), 2);
//! ```
//!
//! # The network
//!
//! Any two processes are joined by two one-way links, each with a latency range. [`Ctx::connect`] and
//! [`Ctx::listen`] create ordered, reliable connections, like TCP. A partitioned link
//! ([`Control::partition`]) silently holds their messages until it heals. Datagrams ([`Ctx::send_datagram`])
//! may be lost, duplicated or reordered.
//!
//! # Wall clocks
//!
//! All processes share the monotonic [`Instant`]. Each has its own wall clock ([`Ctx::wall`]), which a
//! scenario can make drift or jump.
//!
//! # Diagnosing failures
//!
//! A run ends with an [`Outcome`]. A panic is caught and reported with its task and seed. If no events remain
//! while the condition of [`Sim::run_while`] still holds, the run is deadlocked, and the outcome lists what
//! each task is waiting for. If events keep occurring without time advancing, it is a livelock, and the
//! outcome names the busiest task. Every queue has a limit, and reaching one ends the run with the name of
//! that limit.
//!
//! Every event is added to a hash ([`Control::trace_hash`]). [`Trace::first_divergence`] shows where two runs
//! that should be equal first differ. [`Config::keep_trace`] also keeps the events themselves, without
//! changing the hash.

mod choice;
mod clock;
mod config;
mod context;
mod control;
mod executor;
mod hash;
mod kernel;
mod net;
mod outcome;
mod panic;
mod process;
mod queue;
mod record;
mod schedule;
mod simulation;
mod slab;
pub mod sync;
mod task;
mod time;
mod trace;
mod wait;
mod wake;

pub use choice::{Choice, Override};
pub use config::{Config, Limits, LinkConfig, NetworkConfig, Strategy, TraceLevel};
pub use context::{Ctx, Elapsed, Sleep};
pub use control::Control;
pub use net::{Address, Closed, ConnectError, Connection, DatagramSocket, Listener, Message, Traffic};
pub use outcome::{Limit, Outcome, WaitingTask};
pub use panic::quiet_panics;
pub use process::{CrashKind, ProcessId};
pub use simulation::Sim;
pub use task::{Aborted, JoinHandle};
pub use time::Instant;
pub use trace::{Divergence, Entry, Trace};
