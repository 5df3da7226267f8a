//! The operator's side of its connection to the simulated API servers: a [`kube::Client`] whose requests become orders
//! for the run's cluster, and answers that come back.
//!
//! This module must never know what a request means.

use crate::process::Life;
use apiserver::{HttpRequest, User};
use bytes::Bytes;
use controlplane::EVENTS_UNREAD_MAX;
use controlplane::Replied;
use http::{Request, Response, StatusCode};
use http_body::{Body as _, Frame, SizeHint};
use kube::client::Body;
use kube::client::retry::RetryPolicy;
use object::Text;
use std::future::Future;
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender};
use tokio::sync::oneshot;
use tower::{BoxError, Service, retry::Retry};

/// What programs want of the cluster.
pub(crate) enum Order {
    /// Answer a request.
    Ask {
        /// Names the request.
        id: u64,
        /// The program that asks.
        program: Arc<str>,
        /// The request.
        request: Box<HttpRequest>,
        /// Where the answer goes; dropped when the connection is lost.
        answer: oneshot::Sender<Answer>,
    },
    /// Whoever watches has taken events.
    Grant {
        /// The request.
        id: u64,
        /// How many.
        events: u64,
    },
    /// Nobody waits for a request any more.
    Cancel {
        /// The request.
        id: u64,
    },
    /// A program answers a webhook's question.
    Serve {
        /// The question.
        id: u64,
        /// The answer.
        replied: Replied,
    },
    /// Something happened to a program that people should know of.
    Note(String),
}

/// What the cluster answers.
pub(crate) struct Answer {
    pub(crate) code: u16,
    pub(crate) headers: Vec<(&'static str, String)>,
    pub(crate) content: Content,
}

/// The body of an answer.
pub(crate) enum Content {
    /// All of it.
    Whole(Bytes),
    /// The events of a watch as they come; the last is an error if the connection is lost.
    Events(UnboundedReceiver<io::Result<Bytes>>),
}

/// Gives the error of whoever waits on a connection that ends.
pub(crate) fn lost() -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionReset, "connection to the API server lost")
}

/// The way to the cluster, of which every program has a copy.
#[derive(Clone)]
pub(crate) struct Way {
    orders: UnboundedSender<Order>,
    next: Arc<AtomicU64>,
}

impl Way {
    pub(crate) fn new(orders: UnboundedSender<Order>) -> Self {
        Self { orders, next: Arc::default() }
    }

    /// Makes a client as [`kube::Client::try_from`] makes it: requests that the server refuses for now are sent again.
    pub(crate) fn client(&self, program: &str, user: User, life: Arc<Life>) -> kube::Client {
        let connector = Connector { way: self.clone(), program: program.into(), user, life };
        kube::Client::new(Retry::new(RetryPolicy::server_retry(), connector), "default")
    }

    pub(crate) fn order(&self, order: Order) {
        // When the run has ended nobody takes orders, and nobody is left who would miss it.
        let _ = self.orders.send(order);
    }
}

/// Sends the requests of one program.
#[derive(Clone)]
struct Connector {
    way: Way,
    program: Arc<str>,
    user: User,
    life: Arc<Life>,
}

impl Service<Request<Body>> for Connector {
    type Response = Response<Answered>;
    type Error = BoxError;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, BoxError>> + Send>>;

    fn poll_ready(&mut self, _cx: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let connector = self.clone();
        Box::pin(async move { connector.ask(request).await })
    }
}

impl Connector {
    async fn ask(self, request: Request<Body>) -> Result<Response<Answered>, BoxError> {
        let (head, body) = request.into_parts();
        let body = read(body).await?;
        self.life.goes_on().await;
        let text = |value: &http::HeaderValue| Text::from(String::from_utf8_lossy(value.as_bytes()).as_ref());
        let request = HttpRequest {
            method: head.method.as_str().into(),
            target: head.uri.path_and_query().map_or("/", |target| target.as_str()).into(),
            headers: head.headers.iter().map(|(name, value)| (name.as_str().into(), text(value))).collect(),
            body,
            certificate_user: Some(self.user),
        };
        let (answer, answered) = oneshot::channel();
        let id = self.way.next.fetch_add(1, Ordering::Relaxed);
        self.way.order(Order::Ask { id, program: self.program, request: Box::new(request), answer });
        // Whoever gives up waiting drops this future, and with it the guard.
        let mut interest = Interest { way: Some(self.way), id };
        let answer = answered.await;
        self.life.goes_on().await;
        let answer = answer.map_err(|_| lost())?;
        let body = match answer.content {
            Content::Whole(bytes) => {
                interest.way = None;
                Answered::Whole(Some(bytes))
            }
            Content::Events(events) => Answered::Watch { events, interest, taken: 0 },
        };
        let mut response = Response::new(body);
        *response.status_mut() = StatusCode::from_u16(answer.code)?;
        for (name, value) in answer.headers {
            response.headers_mut().append(http::HeaderName::try_from(name)?, value.try_into()?);
        }
        Ok(response)
    }
}

async fn read(body: Body) -> Result<Vec<u8>, BoxError> {
    let mut body = pin!(body);
    let mut bytes = Vec::new();
    while let Some(frame) = std::future::poll_fn(|cx| body.as_mut().poll_frame(cx)).await {
        if let Ok(data) = frame?.into_data() {
            bytes.extend_from_slice(&data);
        }
    }
    Ok(bytes)
}

/// Tells the cluster that nobody waits any more for an answer, when it is dropped.
pub(crate) struct Interest {
    way: Option<Way>,
    id: u64,
}

impl Drop for Interest {
    fn drop(&mut self) {
        if let Some(way) = self.way.take() {
            way.order(Order::Cancel { id: self.id });
        }
    }
}

/// The body of an answer as `kube` reads it.
pub(crate) enum Answered {
    /// All of it, until it is taken.
    Whole(Option<Bytes>),
    /// A watch.
    Watch {
        /// Its events.
        events: UnboundedReceiver<io::Result<Bytes>>,
        /// Ends the watch when this is dropped.
        interest: Interest,
        /// Events taken and not granted anew.
        taken: u64,
    },
}

impl http_body::Body for Answered {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        match &mut *self {
            Self::Whole(bytes) => Poll::Ready(bytes.take().map(|bytes| Ok(Frame::data(bytes)))),
            Self::Watch { events, interest, taken } => {
                let Poll::Ready(event) = events.poll_recv(cx) else { return Poll::Pending };
                *taken += 1;
                if *taken >= EVENTS_UNREAD_MAX / 2
                    && let Some(way) = &interest.way
                {
                    way.order(Order::Grant { id: interest.id, events: std::mem::take(taken) });
                }
                Poll::Ready(event.map(|event| event.map(Frame::data)))
            }
        }
    }

    fn size_hint(&self) -> SizeHint {
        match self {
            Self::Whole(bytes) => SizeHint::with_exact(bytes.as_ref().map_or(0, |bytes| bytes.len() as u64)),
            Self::Watch { .. } => SizeHint::default(),
        }
    }
}
