//! The messages between processes: to etcd, and to an API server.

use crate::receipt::Receipt;
use crate::server::{ApiServer, Session};
use crate::world::World;
use apiserver::{HttpRequest, HttpResponse, Request, Response, WatchEvent};
use object::{GroupResource, Text, Value};
use sim::Ctx;
use std::cell::RefCell;
use std::rc::{Rc, Weak};
use store::{CommitError, Committed, Event, Snapshot, Transaction};

/// A request from an API server to etcd.
#[derive(Debug)]
pub enum EtcdRequest {
    /// The state, at a revision or now.
    Range {
        /// The revision; `None` for the current one.
        revision: Option<u64>,
    },
    /// One object, now.
    Get { resource: GroupResource, namespace: Text, name: Text },
    /// A write, on behalf of a user agent.
    Commit { transaction: Transaction, user_agent: Text },
    /// All events after a revision, and progress. On the fast path etcd hands the events to `server` directly.
    Watch { after: u64, server: Weak<ApiServer> },
    /// Replaces the contents with a recorded state, and sends the differences to watchers.
    Show(Snapshot),
    /// A progress message on this connection's watch.
    Progress,
    /// Drop the history up to a revision.
    Compact { revision: u64 },
}

/// A response from etcd.
#[derive(Debug)]
pub enum EtcdReply {
    Range(Snapshot),
    Get(Option<Value>),
    /// The outcome of a write.
    Commit(Result<Committed, CommitError>),
    /// The requested revision is compacted.
    Compacted(u64),
    /// Any other request succeeded.
    Done,
}

/// One message from an API server to etcd.
#[derive(Debug)]
pub struct EtcdCall {
    /// Identifies the call on its connection.
    pub id: u64,
    pub request: EtcdRequest,
}

/// One message from etcd to an API server.
#[derive(Debug)]
pub enum EtcdFrame {
    /// The response to a call.
    Reply { id: u64, reply: EtcdReply },
    /// Events of one commit, with the state after it.
    Events {
        events: Vec<Event>,
        /// The state after them.
        after: Snapshot,
    },
    /// All events up to this revision were sent.
    Progress(Snapshot),
}

/// One message from a client to an API server.
#[derive(Debug)]
pub enum ClientFrame {
    /// A request.
    Request {
        /// The stream ID.
        id: u64,
        /// Whether the request comes from a reflector.
        by_reflector: bool,
        request: Rc<Request>,
        /// Where the server leaves its end of the connection, for later requests on the fast path.
        session: Rc<RefCell<Weak<Session>>>,
    },
    /// A request from outside the simulation, as it came over HTTP.
    Http {
        /// The stream ID.
        id: u64,
        request: Box<HttpRequest>,
    },
    /// Acknowledges watch events and opens the window for as many more, like HTTP/2 flow control. Only
    /// streams opened with [`ClientFrame::Http`] have a window.
    Grant {
        id: u64,
        events: u64,
    },
    /// The client is no longer interested in a stream.
    Cancel {
        id: u64,
    },
    Ping,
}

/// One message from an API server to a client.
#[derive(Debug)]
pub enum ServerFrame {
    /// The response to a request; for a watch, its start.
    Response {
        id: u64,
        response: Response,
    },
    /// The response to an HTTP request; for a watch, its start.
    Http {
        id: u64,
        response: Box<HttpResponse>,
    },
    /// One event of a watch.
    Event {
        id: u64,
        event: WatchEvent,
    },
    /// Events of a watch on the fast path.
    Batch {
        id: u64,
        batch: Rc<Batch>,
    },
    /// The watch is over.
    End {
        id: u64,
    },
    /// The stream ends without a response.
    Reset {
        id: u64,
    },
    /// A frame whose arrival is reported to observers.
    Followed(Box<(Receipt, ServerFrame)>),
    Pong,
}

/// Watch events that arrive together. The server adds to them for as long as the batch exists.
#[derive(Debug)]
pub struct Batch {
    pub client: Text,
    pub resource: Text,
    pub events: RefCell<Vec<WatchEvent>>,
}

impl Batch {
    /// Reports the arrival of the events to observers, and returns them.
    pub(crate) fn receive(&self, world: &World, now: sim::Instant) -> Vec<WatchEvent> {
        let events = self.events.take();
        for event in &events {
            world.received(now, || Receipt::of_event(&self.client, &self.resource, event.clone()));
        }
        events
    }
}

impl ServerFrame {
    /// Attaches a receipt to a frame, if there are observers.
    pub(crate) fn with_receipt(self, world: &World, receipt: impl FnOnce() -> Receipt) -> Self {
        if world.receipt_observers.borrow().is_empty() {
            self
        } else {
            Self::Followed(Box::new((receipt(), self)))
        }
    }

    /// Reports a frame's arrival to observers, and returns the frame without its receipt.
    pub(crate) fn receive(self, ctx: &Ctx) -> Self {
        let Self::Followed(both) = self else { return self };
        let (receipt, frame) = *both;
        ctx.world::<World>().received(ctx.now(), || receipt);
        frame
    }
}
