//! The configuration of a run: seed, overrides, scheduling strategy, network and limits.

use std::time::Duration;

use crate::choice::Override;

/// Everything a run depends on besides the code: the same configuration and code give the same run.
#[derive(Clone, Debug)]
pub struct Config {
    /// Seeds every keyed choice, see [`crate::Ctx::choose`].
    pub seed: u64,
    /// Wall-clock time at the start, in nanoseconds since 1970 UTC. Defaults to 2026-01-01T00:00:00Z.
    pub epoch_unix_ns: i64,
    /// Choices that are fixed instead of derived from the seed.
    pub overrides: Vec<Override>,
    /// How events of the same virtual instant are ordered.
    pub strategy: Strategy,
    /// Bounds of every queue and of the run itself.
    pub limits: Limits,
    /// The initial configuration of links and sockets.
    pub network: NetworkConfig,
    /// Which trace entries are kept for reading; the trace hash is the same at every level.
    pub keep_trace: TraceLevel,
    /// Also records the kernel's own draws (task order, latencies), which are many, among [`crate::Control::choices`].
    pub record_internal: bool,
}

impl Config {
    /// Creates the default configuration with a seed.
    pub fn with_seed(seed: u64) -> Self {
        Config { seed, ..Config::default() }
    }
}

impl Default for Config {
    fn default() -> Self {
        Config {
            seed: 0,
            epoch_unix_ns: 1_767_225_600_000_000_000,
            overrides: Vec::new(),
            strategy: Strategy::Random,
            limits: Limits::default(),
            network: NetworkConfig::default(),
            keep_trace: TraceLevel::Off,
            record_internal: false,
        }
    }
}

/// How events due at the same virtual instant are ordered. Virtual time itself is never reordered.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Strategy {
    /// In scheduling order, whatever the seed. Most runtimes do this, which hides races.
    Fifo,
    /// In a random order, drawn again at each wake of each task.
    #[default]
    Random,
    /// By a random priority per task. At a few change points, the next task drops to the lowest priority.
    /// This is probabilistic concurrency testing (Burckhardt et al., ASPLOS 2010). It finds orders in which
    /// one task is starved for a long time, which uniform draws rarely do.
    Priority {
        /// How many times a priority drops.
        change_points: u32,
        /// The run's expected length in events; the change points are drawn within it.
        horizon_events: u64,
    },
}

/// Which trace entries are kept.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum TraceLevel {
    /// None; only the hash is computed.
    #[default]
    Off,
    /// Events of processes, links and models.
    Events,
    /// Also every poll of every task.
    Steps,
}

/// Bounds of a run. Reaching one ends the run with [`crate::Outcome::LimitReached`], never silently.
#[derive(Clone, Debug)]
pub struct Limits {
    /// Maximum virtual time.
    pub time_max: Duration,
    /// Maximum number of events.
    pub events_max: u64,
    /// Maximum number of events at one virtual instant. More are reported as a livelock.
    pub events_per_instant_max: u64,
    /// Maximum number of runnable tasks.
    pub ready_max: usize,
    /// Maximum number of scheduled events.
    pub pending_max: usize,
    /// Maximum number of live tasks.
    pub tasks_max: usize,
    /// Maximum number of open connections.
    pub connections_max: usize,
    /// Maximum number of sent but unreceived messages in one direction of a connection.
    pub messages_per_connection: usize,
    /// Maximum number of datagrams queued in one socket. More are dropped, as in an operating system.
    pub datagrams_per_socket: usize,
    /// Maximum number of trace entries. The newest are kept.
    pub trace_entries_max: usize,
    /// Maximum number of recorded choices. The first are kept, and the rest are counted.
    pub choices_recorded_max: usize,
    /// Maximum number of distinct (site, entity) pairs.
    pub choice_keys_max: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Limits {
            time_max: Duration::from_hours(30 * 24),
            events_max: 1_000_000_000,
            events_per_instant_max: 1_000_000,
            ready_max: 1_000_000,
            pending_max: 10_000_000,
            tasks_max: 1_000_000,
            connections_max: 1_000_000,
            messages_per_connection: 100_000,
            datagrams_per_socket: 256,
            trace_entries_max: 100_000,
            choices_recorded_max: 100_000,
            choice_keys_max: 1_000_000,
        }
    }
}

/// The properties of a one-way link between two processes. The reverse direction is a separate link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LinkConfig {
    /// Minimum latency of a message.
    pub latency_min: Duration,
    /// Maximum latency of a message. Latencies are uniformly distributed.
    pub latency_max: Duration,
    /// Lost packets per million. A lost datagram is dropped. A connection retransmits, which delays the
    /// message.
    pub drop_ppm: u32,
    /// Datagrams per million that arrive twice.
    pub duplicate_ppm: u32,
}

impl LinkConfig {
    /// Creates a link without loss whose latency is drawn from a range.
    pub const fn latency(min: Duration, max: Duration) -> Self {
        LinkConfig { latency_min: min, latency_max: max, drop_ppm: 0, duplicate_ppm: 0 }
    }
}

impl Default for LinkConfig {
    /// A data center network: 200 µs to 1 ms, no loss.
    fn default() -> Self {
        LinkConfig::latency(Duration::from_micros(200), Duration::from_millis(1))
    }
}

/// The initial configuration of the network.
#[derive(Clone, Debug)]
pub struct NetworkConfig {
    /// The default for links without their own configuration.
    pub link: LinkConfig,
    /// The link from a process to itself.
    pub loopback: LinkConfig,
    /// The timeout for connecting to an unresponsive machine. Linux gives up after 127 s (`tcp_syn_retries` =
    /// 6).
    pub connect_timeout: Duration,
    /// The extra delay of a message on a connection after a packet loss. Linux retransmits after at least 200
    /// ms (`TCP_RTO_MIN`).
    pub retransmit_delay: Duration,
    /// The number of in-flight or unread messages at which [`crate::Connection::send_wait`] blocks.
    pub send_window: usize,
    /// The length of a listener's accept queue. Further attempts are retried every second. Linux: `somaxconn`
    /// = 4096.
    pub backlog: usize,
}

impl Default for NetworkConfig {
    fn default() -> Self {
        NetworkConfig {
            link: LinkConfig::default(),
            loopback: LinkConfig::latency(Duration::from_micros(10), Duration::from_micros(50)),
            connect_timeout: Duration::from_secs(127),
            retransmit_delay: Duration::from_millis(200),
            send_window: 64,
            backlog: 4096,
        }
    }
}
