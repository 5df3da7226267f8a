//! One client's connection to an API server, and its open requests.

use super::driver::RequestDriver;
use super::gating::{RequestInfo, injected};
use super::process::ApiServer;
use super::watcher::FlowWindow;
use crate::wire::{ClientFrame, ServerFrame};
use apiserver::{Body, Request, Response};
use object::Text;
use sim::{Connection, JoinHandle};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

/// An open request.
struct Stream {
    task: JoinHandle<()>,
    /// The flow control of an HTTP request.
    window: Option<Rc<FlowWindow>>,
}

/// A request that is being handled. It yields `None` if a fault drops the response.
type Handling = Pin<Box<dyn Future<Output = Option<(RequestInfo, Response)>>>>;

/// The API server's end of a connection.
pub(crate) struct Session {
    server: Rc<ApiServer>,
    connection: Rc<Connection>,
    /// The process of the client.
    client: Text,
    /// By stream ID.
    streams: RefCell<BTreeMap<u64, Stream>>,
}

/// Serves a connection until it is closed.
pub(super) async fn serve(server: Rc<ApiServer>, connection: Rc<Connection>) {
    let client = (*server.ctx.control().name(connection.peer())).into();
    let session = Rc::new(Session { server, connection, client, streams: RefCell::default() });
    while let Ok(message) = session.connection.recv().await {
        session.receive(message.take());
    }
    for stream in session.streams.take().into_values() {
        stream.task.abort();
    }
}

impl Session {
    fn receive(self: &Rc<Self>, frame: ClientFrame) {
        match frame {
            ClientFrame::Ping => {
                let _ = self.connection.send(ServerFrame::Pong, "pong");
            }
            ClientFrame::Cancel { id } => {
                let stream = self.streams.borrow_mut().remove(&id);
                if let Some(stream) = stream {
                    stream.task.abort();
                }
            }
            ClientFrame::Grant { id, events } => {
                if let Some(Stream { window: Some(window), .. }) = self.streams.borrow().get(&id) {
                    window.grant(events);
                }
            }
            ClientFrame::Request { id, by_reflector, request, session } => {
                session.replace(Rc::downgrade(self));
                self.respond_later(id, self.handle(request, by_reflector));
            }
            ClientFrame::Http { id, request } => {
                let session = self.clone();
                let window = FlowWindow::limited();
                self.begin(id, Some(window.clone()), async move {
                    let Self { server, connection, client, .. } = &*session;
                    server.handle_http(connection, client, id, *request, window).await;
                    session.streams.borrow_mut().remove(&id);
                });
            }
        }
    }

    /// Handles a request other than a watch in the caller's task (a fast path). The result is `None` if a
    /// fault drops the response.
    ///
    /// A request that must wait, as for a webhook or a fault, continues in a task of the server, and its
    /// response arrives on stream `id`.
    pub(crate) fn respond_now(
        self: &Rc<Self>,
        id: u64,
        request: Rc<Request>,
        by_reflector: bool,
    ) -> Poll<Option<Response>> {
        let mut handling = self.handle(request, by_reflector);
        let Poll::Ready(handled) = handling.as_mut().poll(&mut Context::from_waker(Waker::noop())) else {
            self.respond_later(id, handling);
            return Poll::Pending;
        };
        Poll::Ready(handled.map(|(info, response)| {
            self.server.world.received(self.server.ctx.now(), || info.receipt(response.code, None));
            response
        }))
    }

    fn handle(&self, request: Rc<Request>, by_reflector: bool) -> Handling {
        let server = self.server.clone();
        let info = RequestInfo::new(&self.client, &request);
        Box::pin(async move {
            let response = match server.admit(&info, &request).await {
                Err(refusal) => refusal,
                Ok(ticket) => {
                    let narrowed = ticket.as_ref().and_then(|it| it.without_objects(&server, &request));
                    let request = narrowed.map_or(request, Rc::new);
                    let driver =
                        RequestDriver::new(server.clone(), info.client.clone(), by_reflector, &request);
                    // It is large, and would be copied each time it is handed on.
                    let handling = Box::pin(server.config.api.respond(&driver, &request));
                    let response = server.in_time(handling).await.unwrap_or_else(|| injected(504));
                    if let Some(ticket) = ticket {
                        Box::pin(ticket.finish(response.code)).await;
                    }
                    response
                }
            };
            (!server.loses_response(&info).await).then_some((info, response))
        })
    }

    fn respond_later(self: &Rc<Self>, id: u64, handling: Handling) {
        let session = self.clone();
        self.begin(id, None, async move {
            session.respond(id, handling).await;
            session.streams.borrow_mut().remove(&id);
        });
    }

    /// Sends the response to a request, and all events of a watch.
    async fn respond(&self, id: u64, handling: Handling) {
        let Self { server, connection, .. } = self;
        let Some((info, response)) = handling.await else {
            let _ = connection.send(ServerFrame::Reset { id }, "reset");
            return;
        };
        let watch = match &response.body {
            Body::Watch(start) => Some(start.clone()),
            Body::Object(_) | Body::List(_) | Body::Text(_) | Body::Container(_) => None,
        };
        let code = response.code;
        let answer = ServerFrame::Response { id, response }
            .with_receipt(&server.world, || info.receipt(code, watch.as_deref()));
        if connection.send_wait(answer, "response").await.is_ok()
            && let Some(start) = watch
        {
            // Other requests do not need the room that a watch takes.
            Box::pin(server.watch(connection, id, info, *start, FlowWindow::unlimited())).await;
        }
    }

    fn begin(&self, id: u64, window: Option<Rc<FlowWindow>>, task: impl Future<Output = ()> + 'static) {
        let task = self.server.ctx.spawn("request", task);
        self.streams.borrow_mut().insert(id, Stream { task, window });
    }
}
