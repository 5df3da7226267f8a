//! The messages between processes: to etcd, and to an API server.

use crate::receipt::Receipt;
use crate::world::World;
use apiserver::{HttpRequest, HttpResponse, Request, Response, WatchEvent};
use object::{GroupResource, Text, Value};
use sim::Ctx;
use std::rc::Rc;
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
    /// All events after a revision, and progress.
    Watch { after: u64 },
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
        events: Rc<[Event]>,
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
        request: Box<Request>,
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
        response: Box<Response>,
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
        for observer in ctx.world::<World>().receipt_observers.borrow_mut().iter_mut() {
            observer(ctx.now(), &both.0);
        }
        both.1
    }
}
