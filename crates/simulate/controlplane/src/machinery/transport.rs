//! One process's HTTP/2 connection to an API server, shared by all its clients.
//!
//! A connection that dies silently is detected only by the health check: a ping after 30 s without a frame,
//! then a 15 s timeout.
//!
//! With fast paths, while no fault affects the connection, a request is one sleep and a direct call of the
//! API server, and no pings are sent.

use crate::constants::{DIAL_TIMEOUT, HTTP2_PING_TIMEOUT, HTTP2_READ_IDLE};
use crate::idle::whole_periods;
use crate::server::Session;
use crate::wire::{ClientFrame, ServerFrame};
use crate::world::World;
use apiserver::{Request, Response, Verb, WatchEvent};
use sim::sync::{Notify, Receiver, Sender, channel, oneshot};
use sim::{Connection, Ctx, Instant};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::pin::pin;
use std::rc::{Rc, Weak};
use std::task::Poll;

/// The port API servers listen on.
pub const PORT: &str = "https";

/// The maximum number of watch events or batches that may wait in a client before its reflector takes them.
const STREAM_BUFFER_MAX: usize = 1_000_000;

/// The latency of a read on the fast path, in messages: to the API server and etcd, and back.
const READ_HOPS: u32 = 4;
/// The same for a write, which makes a second call of etcd and waits for the disk about as long again.
const WRITE_HOPS: u32 = 8;

enum Delivery {
    One(WatchEvent),
    Batch(Vec<WatchEvent>),
}

enum Stream {
    Waiting(oneshot::Sender<Response>, Option<Sender<Delivery>>),
    Watching(Sender<Delivery>),
}

struct Link {
    world: Rc<World>,
    connection: Connection,
    /// The server's end, once the server has received a request.
    session: Rc<RefCell<Weak<Session>>>,
    streams: RefCell<BTreeMap<u64, Stream>>,
    next: Cell<u64>,
    last_received: Cell<Instant>,
    broken: Cell<bool>,
    broke: Notify,
}

impl Link {
    /// Closes the connection and fails all pending requests.
    fn fail(&self) {
        self.broken.set(true);
        self.connection.close();
        self.streams.borrow_mut().clear();
        self.broke.notify_all();
    }

    /// Returns the server's end, if it may be called directly.
    fn session(&self) -> Option<Rc<Session>> {
        self.world.takes_shortcuts(&self.connection).then(|| self.session.borrow().upgrade())?
    }

    fn deliver(&self, id: u64, delivery: Delivery) {
        if let Some(Stream::Watching(events)) = self.streams.borrow().get(&id) {
            // A receiver that is gone sends its own cancellation.
            let _ = events.try_send(delivery);
        }
    }
}

/// What a request is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// A single response.
    Answer,
    /// A list response with which a reflector fills its store.
    Reflection,
    /// A watch.
    Watch,
}

/// Why a request got no response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransportError {
    /// No connection could be made; nothing was sent.
    Refused,
    /// The connection closed before the response; the request may have been executed.
    Lost,
}

/// The connection of one process, opened on first use and again after it breaks.
pub struct Transport {
    ctx: Ctx,
    servers: Vec<String>,
    link: RefCell<Option<Rc<Link>>>,
}

impl Transport {
    /// Creates a transport to the given API servers. Each connect picks one at random, like a load balancer.
    pub fn new(ctx: &Ctx, servers: &[String]) -> Rc<Self> {
        assert!(!servers.is_empty(), "no API server to connect to");
        Rc::new(Self { ctx: ctx.clone(), servers: servers.to_vec(), link: RefCell::new(None) })
    }

    fn link(&self) -> Option<Rc<Link>> {
        self.link.borrow().clone().filter(|link| !link.broken.get())
    }

    async fn connect(&self) -> Result<Rc<Link>, TransportError> {
        let connection = dial(&self.ctx, &self.servers).await.ok_or(TransportError::Refused)?;
        // Another request may have connected in the meantime: one connection is enough.
        if let Some(link) = self.link() {
            connection.close();
            return Ok(link);
        }
        let link = Rc::new(Link {
            world: self.ctx.world(),
            connection,
            session: Rc::default(),
            streams: RefCell::default(),
            next: Cell::new(1),
            last_received: Cell::new(self.ctx.now()),
            broken: Cell::new(false),
            broke: Notify::named("connection-broken"),
        });
        self.ctx.spawn("http2-reader", read(self.ctx.clone(), link.clone()));
        self.ctx.spawn("http2-health", watch_health(self.ctx.clone(), link.clone()));
        *self.link.borrow_mut() = Some(link.clone());
        Ok(link)
    }

    /// Closes the current connection, if any. The next request opens another.
    pub fn disconnect(&self) {
        if let Some(link) = self.link.borrow_mut().take() {
            link.fail();
        }
    }

    /// Sends a request and waits for the response. The events of a watch follow on the receiver.
    pub(crate) async fn send(
        self: &Rc<Self>,
        request: &Rc<Request>,
        purpose: Purpose,
    ) -> Result<(Response, Option<Events>), TransportError> {
        let link = match self.link() {
            Some(link) => link,
            // Connecting is rare, and would enlarge the future of every request.
            None => Box::pin(self.connect()).await?,
        };

        let mut session = None;
        if purpose != Purpose::Watch && link.session().is_some() {
            let hops = if matches!(request.verb, Verb::Get | Verb::List) { READ_HOPS } else { WRITE_HOPS };
            self.ctx.sleep(link.connection.draw_latency() * hops).await;
            session = link.session();
        }

        let id = link.next.replace(link.next.get() + 1);
        let request = request.clone();
        let by_reflector = purpose != Purpose::Answer;
        if let Some(session) = session.take() {
            if let Poll::Ready(response) = session.respond_now(id, request, by_reflector) {
                link.last_received.set(self.ctx.now());
                return Ok((response.ok_or(TransportError::Lost)?, None));
            }
        } else {
            let frame = ClientFrame::Request { id, by_reflector, request, session: link.session.clone() };
            if link.connection.send(frame, "request").is_err() {
                link.fail();
                return Err(TransportError::Lost);
            }
        }

        let (response_sender, response_receiver) = oneshot::channel();
        let (events, received) =
            (purpose == Purpose::Watch).then(|| channel("watch-events", STREAM_BUFFER_MAX)).unzip();
        link.streams.borrow_mut().insert(id, Stream::Waiting(response_sender, events));
        let guard = Cancel { link, id };
        let response = response_receiver.await.map_err(|_| TransportError::Lost)?;
        let events = received.map(|receiver| Events {
            receiver: RefCell::new(receiver),
            batch: RefCell::default(),
            _guard: guard,
        });
        Ok((response, events))
    }
}

/// Connects to a random API server, unless a fault or the topology routes the process to a particular one.
pub(crate) async fn dial(ctx: &Ctx, servers: &[String]) -> Option<Connection> {
    let world = ctx.world::<World>();
    let process = ctx.process_name();
    let pick = ctx.choose("apiserver", &process, servers.len() as u64) as usize;
    let pinned = || world.holds.pins.borrow().get(process.split('/').next()?).cloned();
    let routed = world.holds.routes.borrow().get(&*process).cloned();
    let server = routed.or_else(pinned).unwrap_or_else(|| servers[pick].clone());
    let dialled =
        ctx.timeout(DIAL_TIMEOUT, ctx.connect(server.as_str(), PORT)).await.ok().and_then(Result::ok);
    if dialled.is_none() {
        world.holds.routes.borrow_mut().remove(&*process);
    }
    dialled
}

/// Cancels a stream on the server when dropped.
struct Cancel {
    link: Rc<Link>,
    id: u64,
}

impl Drop for Cancel {
    fn drop(&mut self) {
        if self.link.streams.borrow_mut().remove(&self.id).is_some() && !self.link.broken.get() {
            let _ = self.link.connection.send(ClientFrame::Cancel { id: self.id }, "cancel");
        }
    }
}

/// The events of one watch.
pub(crate) struct Events {
    receiver: RefCell<Receiver<Delivery>>,
    /// The rest of the batch that was received last.
    batch: RefCell<std::vec::IntoIter<WatchEvent>>,
    _guard: Cancel,
}

impl Events {
    /// Waits for the next event; `None` when the watch or its connection is over.
    pub(super) async fn next(&self) -> Option<WatchEvent> {
        loop {
            if let Some(event) = self.batch.borrow_mut().next() {
                return Some(event);
            }
            match std::future::poll_fn(|cx| self.receiver.borrow_mut().poll_recv(cx)).await? {
                Delivery::One(event) => return Some(event),
                Delivery::Batch(events) => *self.batch.borrow_mut() = events.into_iter(),
            }
        }
    }
}

async fn read(ctx: Ctx, link: Rc<Link>) {
    while let Ok(message) = link.connection.recv().await {
        link.last_received.set(ctx.now());
        match message.take::<ServerFrame>().receive(&ctx) {
            ServerFrame::Response { id, response } => {
                let waiting = link.streams.borrow_mut().remove(&id);
                if let Some(Stream::Waiting(answer, events)) = waiting {
                    if let Some(events) = events.filter(|_| response.is_success()) {
                        link.streams.borrow_mut().insert(id, Stream::Watching(events));
                    }
                    // The caller may have given up.
                    let _ = answer.send(response);
                }
            }
            ServerFrame::Event { id, event } => link.deliver(id, Delivery::One(event)),
            ServerFrame::Batch { id, batch } => {
                link.deliver(id, Delivery::Batch(batch.receive(&link.world, ctx.now())));
            }
            ServerFrame::End { id } | ServerFrame::Reset { id } => {
                link.streams.borrow_mut().remove(&id);
            }
            // HTTP responses are only for the gateway.
            ServerFrame::Pong | ServerFrame::Followed(_) | ServerFrame::Http { .. } => {}
        }
    }
    link.fail();
}

async fn watch_health(ctx: Ctx, link: Rc<Link>) {
    let world = &link.world;
    let process = ctx.process_name();
    let node = process.strip_prefix("kubelet-").unwrap_or_default();
    while !link.broken.get() {
        if world.has_fast_paths() && link.connection.is_clear() {
            futures_util::future::select(pin!(ctx.disturbance()), pin!(link.broke.notified())).await;
            // Every ping until now would have been answered.
            let pings = whole_periods(ctx.now().since(link.last_received.get()), HTTP2_READ_IDLE);
            link.last_received.set(link.last_received.get() + HTTP2_READ_IDLE * pings);
            continue;
        }
        if world.idle.wait_until_active(ctx.now()).await {
            link.last_received.set(ctx.now());
        }
        // Responses to the requests that an idle node skips count as received.
        let last_received = world
            .idle
            .last_renewal(node, ctx.now())
            .map_or(link.last_received.get(), |of| of.max(link.last_received.get()));
        let idle_until = last_received + HTTP2_READ_IDLE;
        if ctx.now() < idle_until {
            ctx.sleep_until(idle_until).await;
            continue;
        }
        let pinged_at = ctx.now();
        if link.connection.send(ClientFrame::Ping, "ping").is_err() {
            break;
        }
        ctx.sleep(HTTP2_PING_TIMEOUT).await;
        if link.last_received.get() < pinged_at {
            ctx.trace("connection-dead", &ctx.process_name(), || "no answer to a ping".to_owned());
            break;
        }
    }
    link.fail();
}
