//! One client's connection to a real API server, and the faults that affect its requests.

use super::load::{self, Meter};
use super::mirror::{Answer, Mirror};
use super::{RealConnection, RealResponse, RealServer, http, watch};
use crate::receipt::{Receipt, ReceiptKind};
use crate::server::injected;
use crate::wire::{ClientFrame, ServerFrame};
use crate::world::World;
use apiserver::{HttpBody, HttpRequest, HttpResponse, Request, Response, Verb, WatchEvent, WatchEventKind};
use object::{GroupVersionResource, ObjectExt, Text, Time, Value, json};
use sim::{Connection, Ctx, JoinHandle};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

pub(super) struct Session {
    pub(super) ctx: Ctx,
    pub(super) mirror: Rc<Mirror>,
    pub(super) connection: Connection,
    /// The process of the client.
    pub(super) client: Text,
    upstream: Box<dyn RealConnection>,
    /// The tasks of the open requests, by stream ID.
    streams: RefCell<BTreeMap<u64, JoinHandle<()>>>,
}

/// An open request.
pub(super) struct Call {
    pub(super) session: Rc<Session>,
    pub(super) id: u64,
    pub(super) request: Rc<Request>,
    /// The resource, as faults name it.
    pub(super) resource: Text,
    /// Whether a program sent it, and not a simulated client.
    pub(super) is_http: bool,
    by_reflector: bool,
}

/// Serves a connection until either of its ends is closed.
pub(super) async fn serve(ctx: Ctx, mirror: Rc<Mirror>, server: Rc<dyn RealServer>, connection: Connection) {
    let Some(upstream) = server.connect().await else { return connection.close() };
    let client = (*ctx.control().name(connection.peer())).into();
    let session = Rc::new(Session { ctx, mirror, connection, client, upstream, streams: RefCell::default() });

    while let Ok(message) = session.connection.recv().await {
        session.receive(message.take());
    }
    for task in session.streams.take().into_values() {
        task.abort();
    }
}

impl Session {
    fn receive(self: &Rc<Self>, frame: ClientFrame) {
        match frame {
            ClientFrame::Ping => drop(self.connection.send(ServerFrame::Pong, "pong")),
            ClientFrame::Grant { .. } => {}
            ClientFrame::Cancel { id } => {
                let task = self.streams.borrow_mut().remove(&id);
                task.iter().for_each(JoinHandle::abort);
            }
            ClientFrame::Request { id, by_reflector, request, .. } => {
                let http = http::encode(&request);
                self.begin(Call { by_reflector, is_http: false, ..self.call(id, request) }, http);
            }
            ClientFrame::Http { id, request: http } => {
                // A request that names no resource counts as a read.
                let request = apiserver::parse_request(&http.method, &http.target, "", None)
                    .unwrap_or_else(|_| Request::new(Verb::Get, &GroupVersionResource::new("", "", ""), ""));
                self.begin(self.call(id, Rc::new(request.by(&self.client))), *http);
            }
        }
    }

    fn call(self: &Rc<Self>, id: u64, request: Rc<Request>) -> Call {
        let resource = request.group_resource().to_string().into();
        // Only an informer lists at a resourceVersion.
        let by_reflector = !request.options.resource_version.is_empty();
        Call { session: self.clone(), id, request, resource, is_http: true, by_reflector }
    }

    fn begin(&self, call: Call, http: HttpRequest) {
        let id = call.id;
        let task = self.ctx.spawn("request", async move {
            if call.handle(http).await.is_none() {
                call.reset();
            }
            call.session.streams.borrow_mut().remove(&id);
        });
        self.streams.borrow_mut().insert(id, task);
    }
}

impl Call {
    pub(super) fn world(&self) -> &World {
        &self.session.mirror.world
    }

    fn is_write(&self) -> bool {
        !matches!(self.request.verb, Verb::Get | Verb::List | Verb::Watch)
    }

    /// Returns `None` if the client gets no response.
    async fn handle(&self, mut http: HttpRequest) -> Option<()> {
        let Session { ctx, client, .. } = &*self.session;
        let world = self.world();
        let verb = self.request.verb;

        self.hold(false).await;
        if self.is_write() {
            world.holds.turn(ctx, client, "writes", &self.resource).await;
        }

        let refused =
            world.faults.borrow_mut().refuses(client, &self.resource, verb.as_str(), self.draw("refuse"));
        if let Some(code) = refused {
            return self.respond(code, self.refusal(code, &http));
        }

        self.freeze_relist(&mut http);
        let meter = load::prepare(self, &mut http);
        let (response, body) = match self.forward(http, &meter).await? {
            Forwarded::Complete(response, body) => (response, body),
            Forwarded::Watch(response) => {
                self.open_watch();
                watch::relay(self, response, meter.discards()).await;
                return Some(());
            }
        };

        self.hold(true).await;
        let draw = self.draw("lose-response");
        if self.is_write() && world.faults.borrow_mut().loses_response(client, &self.resource, draw) {
            return None;
        }

        let code = response.code;
        let frame = if self.is_http {
            let response = HttpResponse { code, headers: response.headers, body: HttpBody::Bytes(body) };
            ServerFrame::Http { id: self.id, response: Box::new(response) }
        } else {
            ServerFrame::Response { id: self.id, response: http::decode(verb, &response, &body) }
        };
        self.respond(code, frame)
    }

    fn refusal(&self, code: u16, http: &HttpRequest) -> ServerFrame {
        let response = injected(code);
        if self.is_http {
            let response = HttpResponse::of(response, http, Time::from_nanos(self.session.ctx.wall()));
            ServerFrame::Http { id: self.id, response: Box::new(response) }
        } else {
            ServerFrame::Response { id: self.id, response }
        }
    }

    /// Sends the request to the real server. The response to a write is returned once that write has been copied.
    async fn forward(&self, http: HttpRequest, meter: &Meter) -> Option<Forwarded> {
        let Session { ctx, mirror, upstream, .. } = &*self.session;
        if self.request.verb != Verb::Watch && &*self.request.options.resource_version != "0" {
            mirror.note_request();
        }

        let write = self.is_write().then(|| mirror.begin_write(&self.request.user_agent, &self.request));
        let mut response = upstream.send(http).await?;
        meter.began_to_respond(ctx, self.world(), response.code);
        if self.request.verb == Verb::Watch && response.code < 300 {
            return Some(Forwarded::Watch(response));
        }

        let drops_items = meter.discards() && self.request.verb == Verb::List;
        let body = http::read_body(&mut response, drops_items).await?;
        meter.responded(response.code);

        match &write {
            Some(write) if response.code >= 400 && response.code != 504 => {
                mirror.answer(write, Answer::Rejected)
            }
            // Waiting for the copy would add to the load that these clients are meant to cause.
            Some(write) if meter.discards() => mirror.answer(write, Answer::Accepted(0)),
            Some(write) => {
                mirror.answer(write, Answer::Accepted(json::parse(&body).unwrap_or_default().revision()));
                mirror.catch_up(ctx).await;
            }
            None => {}
        }
        Some(Forwarded::Complete(response, body))
    }

    async fn hold(&self, is_answer: bool) {
        let verb = self.request.verb.as_str();
        if let Some(delay) = self.world().holds.delay(&self.session.client, &self.resource, verb, is_answer) {
            self.session.ctx.sleep(delay).await;
        }
    }

    fn draw(&self, site: &'static str) -> impl Fn(u64) -> u64 {
        move |count| {
            self.session.ctx.choose(site, &format!("{} {}", self.session.client, self.resource), count)
        }
    }

    /// Makes an informer whose watch is paused list the state from the start of the pause.
    fn freeze_relist(&self, http: &mut HttpRequest) {
        if !self.by_reflector || self.request.verb != Verb::List {
            return;
        }

        if let Some(state) = self.world().faults.borrow_mut().frozen(&self.session.client, &self.resource) {
            http::set_parameter(http, "resourceVersion", &state.revision().to_string());
            http::set_parameter(http, "resourceVersionMatch", "Exact");
        }
    }

    fn respond(&self, code: u16, frame: ServerFrame) -> Option<()> {
        let receipt = || Receipt {
            client: self.session.client.clone(),
            resource: self.resource.clone(),
            what: ReceiptKind::Response { verb: self.request.verb, name: self.request.name.clone(), code },
        };
        self.session.connection.send(frame.with_receipt(self.world(), receipt), "response").ok()
    }

    /// A program learns that its watch has started from an event without an object.
    fn open_watch(&self) {
        let id = self.id;
        let frame = if self.is_http {
            ServerFrame::Event {
                id,
                event: WatchEvent { kind: WatchEventKind::Bookmark, object: Value::Null },
            }
        } else {
            ServerFrame::Response { id, response: Response::success(200) }
        };
        let _ = self.session.connection.send(frame, "response");
    }

    fn reset(&self) {
        let Session { connection, upstream, .. } = &*self.session;
        if upstream.is_closed() {
            connection.close();
        } else {
            let _ = connection.send(ServerFrame::Reset { id: self.id }, "reset");
        }
    }
}

enum Forwarded {
    Watch(RealResponse),
    Complete(RealResponse, Vec<u8>),
}
