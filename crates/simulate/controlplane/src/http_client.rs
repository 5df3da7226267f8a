//! The HTTP connection of one process to the API servers, for external programs and for real programs that
//! run inside the simulation.
//!
//! This module must never interpret requests or responses.

use crate::constants::{HTTP2_PING_TIMEOUT, HTTP2_READ_IDLE};
use crate::machinery::dial;
use crate::wire::{ClientFrame, ServerFrame};
use apiserver::{HttpRequest, HttpResponse, WatchEvent};
use sim::sync::Notify;
use sim::{Connection, Ctx};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

/// What a listener receives for a request.
#[derive(Debug)]
pub enum HttpEvent {
    /// The response; for a watch, its headers.
    Response(Box<HttpResponse>),
    /// An event of the watch.
    Event(WatchEvent),
    /// The watch is over.
    End,
    /// The connection closed without a response. The request may have been executed.
    Lost,
}

impl HttpEvent {
    /// Returns whether this is the last event of its request.
    pub(crate) fn is_last(&self) -> bool {
        match self {
            Self::Response(response) => response.body.events().is_none(),
            Self::Event(_) => false,
            Self::End | Self::Lost => true,
        }
    }
}

/// Receives all events of a request. It must not call back into the client.
pub type HttpListener = Box<dyn FnMut(HttpEvent)>;

/// An HTTP client with one connection, opened on first use and again after it breaks.
pub struct HttpClient {
    servers: Rc<[String]>,
    connection: RefCell<Option<Rc<Connection>>>,
    /// Frames to send once connected.
    waiting: RefCell<Vec<ClientFrame>>,
    wanted: Notify,
    /// The listeners of open requests, by request ID.
    listeners: RefCell<BTreeMap<u64, HttpListener>>,
}

impl HttpClient {
    /// Creates a client for the given API servers. Nothing is sent until [`Self::keep_connected`] runs.
    pub fn new(servers: Rc<[String]>) -> Rc<Self> {
        Rc::new(Self {
            servers,
            connection: RefCell::default(),
            waiting: RefCell::default(),
            wanted: Notify::named("request-over-http"),
            listeners: RefCell::default(),
        })
    }

    /// Sends a request. `id` identifies it until the listener has received its last event.
    ///
    /// # Panics
    /// If the ID is in use.
    pub fn send_request(&self, id: u64, request: HttpRequest, listener: HttpListener) {
        let before = self.listeners.borrow_mut().insert(id, listener);
        assert!(before.is_none(), "request {id} is asked twice");
        self.send(ClientFrame::Http { id, request: Box::new(request) });
    }

    /// Acknowledges that the client has consumed watch events; see [`crate::EVENTS_UNREAD_MAX`].
    pub fn grant(&self, id: u64, events: u64) {
        if self.listeners.borrow().contains_key(&id) {
            self.send(ClientFrame::Grant { id, events });
        }
    }

    /// Cancels a request. Its listener is not called again.
    pub fn cancel(&self, id: u64) {
        let listener = self.listeners.borrow_mut().remove(&id);
        if listener.is_some() {
            self.send(ClientFrame::Cancel { id });
        }
    }

    fn send(&self, frame: ClientFrame) {
        let connection = self.connection.borrow().clone();
        match connection {
            // `keep_connected` notices a broken connection and notifies all listeners.
            Some(connection) => drop(connection.send(frame, "over-http")),
            None => {
                self.waiting.borrow_mut().push(frame);
                self.wanted.notify_one();
            }
        }
    }

    /// Connects when there is something to send and dispatches incoming frames, for the life of the process.
    pub async fn keep_connected(self: Rc<Self>, ctx: Ctx) {
        loop {
            while self.waiting.borrow().is_empty() {
                self.wanted.notified().await;
            }
            if let Some(connection) = dial(&ctx, &self.servers).await {
                let connection = Rc::new(connection);
                *self.connection.borrow_mut() = Some(connection.clone());
                for frame in self.waiting.take() {
                    let _ = connection.send(frame, "over-http");
                }
                while let Some(frame) = next(&ctx, &connection).await {
                    self.dispatch(frame);
                }
                connection.close();
            }
            self.fail_all();
        }
    }

    /// Fails all open requests.
    pub(crate) fn fail_all(&self) {
        *self.connection.borrow_mut() = None;
        self.waiting.borrow_mut().clear();
        let lost = self.listeners.take();
        for (_, mut listener) in lost {
            listener(HttpEvent::Lost);
        }
    }

    fn dispatch(&self, frame: ServerFrame) {
        let (id, http_event) = match frame {
            ServerFrame::Http { id, response } => (id, HttpEvent::Response(response)),
            ServerFrame::Event { id, event } => (id, HttpEvent::Event(event)),
            ServerFrame::End { id } => (id, HttpEvent::End),
            ServerFrame::Reset { id } => (id, HttpEvent::Lost),
            // These frames are only for simulated controllers.
            ServerFrame::Response { .. }
            | ServerFrame::Batch { .. }
            | ServerFrame::Pong
            | ServerFrame::Followed(_) => return,
        };
        let mut listeners = self.listeners.borrow_mut();
        if http_event.is_last() {
            let listener = listeners.remove(&id);
            drop(listeners);
            if let Some(mut listener) = listener {
                listener(http_event);
            }
        } else if let Some(listener) = listeners.get_mut(&id) {
            listener(http_event);
        }
    }
}

/// Waits for the next frame; `None` if the connection is closed or has timed out.
async fn next(ctx: &Ctx, connection: &Connection) -> Option<ServerFrame> {
    let received = match ctx.timeout(HTTP2_READ_IDLE, connection.recv()).await {
        Ok(received) => received,
        Err(_) => {
            connection.send(ClientFrame::Ping, "ping").ok()?;
            ctx.timeout(HTTP2_PING_TIMEOUT, connection.recv()).await.ok()?
        }
    };
    received.ok().map(|message| message.take::<ServerFrame>().receive(ctx))
}
