//! Packets, which carry messages, closes and handshakes in order along the lanes of a connection.

use std::collections::VecDeque;
use std::mem;
use std::rc::Rc;
use std::time::Duration;

use crate::choice::{self, site};
use crate::config::LinkConfig;
use crate::hash::{fold, text};
use crate::kernel::Kernel;
use crate::net::connection::{Closed, Conn, Handshake};
use crate::net::{Message, Network};
use crate::outcome::Limit;
use crate::queue::Action;
use crate::record::TraceKind;
use crate::slab::Key;
use crate::task::Waiters;
use crate::time::{Instant, nanos};

/// A packet in one direction of a connection.
pub(crate) enum Packet {
    /// Requests a connection (SYN).
    Open,
    /// Accepts the connection (SYN-ACK).
    Accept,
    /// Refuses the connection.
    Refuse,
    Data(Message),
    /// The sender has closed both directions (FIN).
    Finish,
    /// The connection was reset (RST).
    Reset,
}

/// One direction of a connection: an ordered queue of packets on a link.
pub(crate) struct Lane {
    pub(crate) link: usize,
    /// The key for this lane's latency draws. Other connections on the link have their own keys.
    pub(crate) key: u64,
    queue: VecDeque<(Instant, Packet)>,
    pub(super) last_at: Instant,
    /// The number of packets sent, which is the occurrence of the next draw.
    pub(super) sent: u64,
    /// Whether the packets wait for the link or for the machine at its end.
    stalled: bool,
    /// Messages that are in flight or not yet received by the process.
    pub(crate) unread: usize,
    /// Received messages that are not acknowledged yet, because the reverse direction is blocked.
    pub(crate) owed: usize,
}

impl Lane {
    pub(crate) fn new(link: usize, key: u64) -> Self {
        Lane {
            link,
            key,
            queue: VecDeque::new(),
            last_at: Instant::START,
            sent: 0,
            stalled: false,
            unread: 0,
            owed: 0,
        }
    }

    /// Takes all packets, so that the caller can drop them with nothing borrowed.
    pub(crate) fn take_packets(&mut self) -> VecDeque<(Instant, Packet)> {
        mem::take(&mut self.queue)
    }
}

/// Separates the tie-break draws of packets from their latency draws, which use the same key.
const TIE: u64 = text("tie");
const KIND_DELIVER: TraceKind = TraceKind::new("deliver");
const KIND_LOST: TraceKind = TraceKind::new("lost");
const STALLED_SWEEP_MIN: usize = 256;
/// A connection attempt that found the backlog full is repeated after a second, as Linux's first SYN retry is.
const BACKLOG_RETRY_NS: u64 = 1_000_000_000;

impl Kernel {
    /// Queues a packet on a lane. It arrives after the link's latency, and after all earlier packets.
    pub(crate) fn transmit(&self, connection: Key, lane: usize, packet: Packet) {
        let mut network = self.network.borrow_mut();
        let network = &mut *network;
        let Some(conn) = network.connections.get_mut(connection) else { return };
        let state = &mut conn.lanes[lane];
        if matches!(packet, Packet::Data(_)) {
            state.unread += 1;
            if state.unread > self.config.limits.messages_per_connection {
                self.stop_at_limit(Limit::MessagesPerConnection);
            }
        }
        let place = state.queue.len();
        state.queue.push_back((Instant::NEVER, packet));
        if network.links[state.link].is_blocked() {
            network.links[state.link].blocked += 1;
            network.stall(connection, lane);
        } else if !state.stalled {
            self.launch(network, connection, lane, place);
        }
    }

    /// Schedules the arrival of a packet.
    fn launch(&self, network: &mut Network, connection: Key, lane: usize, place: usize) {
        let Some(conn) = network.connections.get(connection) else { return };
        let state = &conn.lanes[lane];
        let config = network.link_config(state.link);
        let min = nanos(config.latency_min);
        let max = nanos(config.latency_max);
        let draw = state.sent;
        let mut latency = self.draw_between(state.key, draw, min, max.max(min));
        if self.latency_overridden || config.drop_ppm > 0 {
            latency = self.unusual_latency(conn, lane, &config, latency);
        }
        let Some(conn) = network.connections.get_mut(connection) else { return };
        let state = &mut conn.lanes[lane];
        let at = (self.now.get() + Duration::from_nanos(latency)).max(state.last_at);
        network.links[state.link].sent += 1;
        state.last_at = at;
        state.sent += 1;
        state.queue[place].0 = at;
        let tie = self.tie_of_key(state.key ^ TIE, draw);
        self.push_event(at, tie, Action::Packet { connection, lane: lane as u8 });
    }

    /// Computes the latency on the slow path, where it may be overridden or the packet may be lost.
    #[cold]
    fn unusual_latency(&self, conn: &Conn, lane: usize, config: &LinkConfig, drawn: u64) -> u64 {
        let name = self.lane_name(conn, lane);
        let state = &conn.lanes[lane];
        let min = nanos(config.latency_min);
        let max = nanos(config.latency_max);
        let mut latency = drawn;
        if self.latency_overridden {
            latency = self.overridden_latency(&name, state.sent, (min, max.max(min)), drawn);
        }
        if config.drop_ppm > 0 && self.choose(site::DROP, &name, 1_000_000) < u64::from(config.drop_ppm) {
            self.record(KIND_LOST, None, state.key, || (name, String::new()));
            latency += nanos(self.config.network.retransmit_delay);
        }
        latency
    }

    /// An override specifies the latency in nanoseconds above the link's minimum.
    fn overridden_latency(&self, name: &str, draw: u64, (min, max): (u64, u64), latency: u64) -> u64 {
        let key = choice::key(self.config.seed, site::LATENCY, name);
        let mut choices = self.choices.borrow_mut();
        let latency = choices.replaced(key, draw).map_or(latency, |value| min + value.min(max - min));
        if self.config.record_internal {
            choices.note((key, site::LATENCY), || name.into(), (draw, max - min + 1, latency - min));
        }
        latency
    }

    /// Returns `from->to port~n` for the n-th connection between two processes, with the lane's direction.
    fn lane_name(&self, conn: &Conn, lane: usize) -> String {
        let name = self.link_name(conn.sides[0].process, conn.sides[1].process);
        let direction = if lane == 0 { "" } else { " back" };
        format!("{name} {}~{}{direction}", conn.port, conn.ordinal)
    }

    /// Retransmits the packets of a stalled lane.
    pub(crate) fn unstall(&self, connection: Key, lane: usize) {
        let mut network = self.network.borrow_mut();
        let Some(conn) = network.connections.get_mut(connection) else { return };
        conn.lanes[lane].stalled = false;
        let waiting = conn.lanes[lane].queue.len();
        // Deliver the pending acknowledgements to the other lane's sender.
        let other = &mut conn.lanes[1 - lane];
        other.unread -= mem::take(&mut other.owed);
        let senders = conn.sides[1 - lane].senders.take();
        for place in 0..waiting {
            self.launch(&mut network, connection, lane, place);
        }
        drop(network);
        self.wake_all(senders);
    }

    /// Delivers a lane's oldest packet if it is due. The event can be early if the lane has stalled since it
    /// was scheduled.
    pub(crate) fn packet_due(self: &Rc<Self>, connection: Key, lane: usize) {
        let Some(packet) = self.take_due(connection, lane) else { return };
        let waiters = match packet {
            Packet::Open => self.opened(connection),
            Packet::Accept => self.handshake_done(connection, Handshake::Done),
            Packet::Refuse => self.handshake_done(connection, Handshake::Refused),
            Packet::Data(message) => self.arrived(connection, lane, message),
            Packet::Finish => self.ended(connection, 1 - lane, Closed::ByPeer),
            Packet::Reset => self.ended(connection, 1 - lane, Closed::Reset),
        };
        self.run_or_wake_all(waiters);
    }

    #[inline]
    fn take_due(&self, connection: Key, lane: usize) -> Option<Packet> {
        let mut network = self.network.borrow_mut();
        let network = &mut *network;
        let conn = network.connections.get_mut(connection)?;
        let link = conn.lanes[lane].link;
        if conn.lanes[lane].stalled || conn.lanes[lane].queue.front()?.0 > self.now.get() {
            return None;
        }
        let to = conn.sides[1 - lane].process;
        network.links[link].blocked += u64::from(network.links[link].is_blocked());
        if network.links[link].is_blocked() || self.processes.borrow().is_machine_down(to) {
            network.stall(connection, lane);
            return None;
        }
        let (_, packet) = conn.lanes[lane].queue.pop_front()?;
        Some(packet)
    }

    /// Tries a connection attempt again later, because the listener's backlog is full.
    pub(crate) fn retry_open(&self, connection: Key) {
        let mut network = self.network.borrow_mut();
        let Some(conn) = network.connections.get_mut(connection) else { return };
        let at = self.now.get() + Duration::from_nanos(BACKLOG_RETRY_NS);
        let lane = &mut conn.lanes[0];
        lane.queue.push_front((at, Packet::Open));
        lane.last_at = at;
        lane.sent += 1;
        let tie = self.tie_of_key(lane.key ^ TIE, lane.sent);
        drop(network);
        self.push_event(at, tie, Action::Packet { connection, lane: 0 });
    }

    #[inline]
    fn arrived(&self, connection: Key, lane: usize, message: Message) -> Waiters {
        let mut network = self.network.borrow_mut();
        let Some(conn) = network.connections.get_mut(connection) else { return Waiters::default() };
        let key = conn.lanes[lane].key;
        let side = &mut conn.sides[1 - lane];
        let process = side.process;
        if !side.open {
            // The receiving side is closed, so the machine responds with a reset.
            conn.lanes[lane].unread -= 1;
            drop(network);
            drop(message);
            self.transmit(connection, 1 - lane, Packet::Reset);
            return Waiters::default();
        }
        if side.ended.is_some() {
            drop(network);
            drop(message);
            return Waiters::default();
        }
        let label = message.label_handle();
        side.inbox.push_back(message);
        let waiters = side.receivers.take();
        let port = conn.port;
        let from = conn.sides[lane].process;
        drop(network);
        self.record(KIND_DELIVER, Some(process), key, || {
            let label = label.as_deref().unwrap_or_default();
            (format!("{} {port}", self.link_name(from, process)), label.into())
        });
        waiters
    }

    /// The digest of a message sent on a lane.
    pub(crate) fn send_digest(key: u64, label: u64) -> u64 {
        fold(key, label)
    }
}

impl Network {
    /// Notes that a lane waits for its link.
    fn stall(&mut self, connection: Key, lane: usize) {
        let Some(conn) = self.connections.get_mut(connection) else { return };
        conn.lanes[lane].stalled = true;
        let link = conn.lanes[lane].link;
        self.links[link].stalled.push((connection, lane));
        // Connection attempts over a partitioned link accumulate, so abandoned ones are pruned periodically.
        let stalled = &mut self.links[link].stalled;
        if stalled.len() >= STALLED_SWEEP_MIN && stalled.len().is_power_of_two() {
            let connections = &self.connections;
            stalled.retain(|(connection, _)| connections.get(*connection).is_some());
        }
    }

    /// Registers a blocked lane with its link, even if it has no packets, so that it is notified when the
    /// link opens.
    #[inline]
    pub(crate) fn stall_if_blocked(&mut self, connection: Key, lane: usize) -> bool {
        let Some(conn) = self.connections.get(connection) else { return false };
        let link = conn.lanes[lane].link;
        let stalled = conn.lanes[lane].stalled;
        let blocked = self.links[link].is_blocked();
        if blocked && !stalled {
            self.stall(connection, lane);
        }
        blocked
    }
}
