//! The connection of one process that speaks HTTP to the API servers: a program outside of the simulation, or one that
//! runs in it as it runs anywhere else.
//!
//! This module must never know what the requests are about, nor what becomes of the answers.

use crate::constants::{HTTP2_PING_TIMEOUT, HTTP2_READ_IDLE};
use crate::machinery::dial;
use crate::wire::{ClientFrame, ServerFrame};
use apiserver::{HttpRequest, HttpResponse, WatchEvent};
use sim::sync::Notify;
use sim::{Connection, Ctx};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

/// What whoever asked gets to hear.
#[derive(Debug)]
pub enum Heard {
    /// The answer; of a watch, its beginning.
    Answer(Box<HttpResponse>),
    /// An event of the watch.
    Event(WatchEvent),
    /// The watch is over.
    End,
    /// The connection ended without an answer; the request may have been carried out.
    Lost,
}

impl Heard {
    /// Tells whether nothing follows.
    pub(crate) fn is_last(&self) -> bool {
        match self {
            Self::Answer(response) => response.body.events().is_none(),
            Self::Event(_) => false,
            Self::End | Self::Lost => true,
        }
    }
}

/// Whoever asked, called with all that concerns the request; it must not call the client back.
pub type Listener = Box<dyn FnMut(Heard)>;

/// An HTTP client with one connection, made when it is first needed and again after it broke.
pub struct HttpClient {
    servers: Rc<[String]>,
    connection: RefCell<Option<Rc<Connection>>>,
    /// What is to be sent once there is a connection.
    waiting: RefCell<Vec<ClientFrame>>,
    wanted: Notify,
    /// What is being asked, by the number that the caller gave it.
    listeners: RefCell<BTreeMap<u64, Listener>>,
}

impl HttpClient {
    /// Names the API servers that may be connected to. Nothing is sent until [`Self::keep_connected`] runs.
    pub fn new(servers: Rc<[String]>) -> Rc<Self> {
        Rc::new(Self {
            servers,
            connection: RefCell::default(),
            waiting: RefCell::default(),
            wanted: Notify::named("request-over-http"),
            listeners: RefCell::default(),
        })
    }

    /// Sends a request; `id` names it until the listener has heard the last.
    ///
    /// # Panics
    /// If the number is in use.
    pub fn ask(&self, id: u64, request: HttpRequest, listener: Listener) {
        let before = self.listeners.borrow_mut().insert(id, listener);
        assert!(before.is_none(), "request {id} is asked twice");
        self.send(ClientFrame::Http { id, request: Box::new(request) });
    }

    /// Says that whoever watches has taken events; see [`crate::EVENTS_UNREAD_MAX`].
    pub fn grant(&self, id: u64, events: u64) {
        if self.listeners.borrow().contains_key(&id) {
            self.send(ClientFrame::Grant { id, events });
        }
    }

    /// Says that nobody waits any more; the listener hears nothing from now on.
    pub fn cancel(&self, id: u64) {
        let listener = self.listeners.borrow_mut().remove(&id);
        if listener.is_some() {
            self.send(ClientFrame::Cancel { id });
        }
    }

    fn send(&self, frame: ClientFrame) {
        let connection = self.connection.borrow().clone();
        match connection {
            // One that broke is noticed by the process, which tells everyone.
            Some(connection) => drop(connection.send(frame, "over-http")),
            None => {
                self.waiting.borrow_mut().push(frame);
                self.wanted.notify_one();
            }
        }
    }

    /// Connects when there is something to send, and hands out what it receives, for as long as the process lives.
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
                    self.hear(frame);
                }
                connection.close();
            }
            self.lose_all();
        }
    }

    /// Tells everyone who waits that no answer comes.
    pub(crate) fn lose_all(&self) {
        *self.connection.borrow_mut() = None;
        self.waiting.borrow_mut().clear();
        let lost = self.listeners.take();
        for (_, mut listener) in lost {
            listener(Heard::Lost);
        }
    }

    fn hear(&self, frame: ServerFrame) {
        let (id, heard) = match frame {
            ServerFrame::Http { id, response } => (id, Heard::Answer(response)),
            ServerFrame::Event { id, event } => (id, Heard::Event(event)),
            ServerFrame::End { id } => (id, Heard::End),
            ServerFrame::Reset { id } => (id, Heard::Lost),
            // Answers in the form that models read are for them alone.
            ServerFrame::Response { .. } | ServerFrame::Pong | ServerFrame::Followed(_) => return,
        };
        let mut listeners = self.listeners.borrow_mut();
        if heard.is_last() {
            let listener = listeners.remove(&id);
            drop(listeners);
            if let Some(mut listener) = listener {
                listener(heard);
            }
        } else if let Some(listener) = listeners.get_mut(&id) {
            listener(heard);
        }
    }
}

/// Waits for the next frame; none when the connection is over, or dead without a word.
async fn next(ctx: &Ctx, connection: &Connection) -> Option<ServerFrame> {
    let heard = match ctx.timeout(HTTP2_READ_IDLE, connection.recv()).await {
        Ok(heard) => heard,
        Err(_) => {
            connection.send(ClientFrame::Ping, "ping").ok()?;
            ctx.timeout(HTTP2_PING_TIMEOUT, connection.recv()).await.ok()?
        }
    };
    heard.ok().map(|message| message.take::<ServerFrame>().receive(ctx))
}
