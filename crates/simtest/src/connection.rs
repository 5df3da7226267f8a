//! The operator's connection to the simulated API servers: a [`kube::Client`] that sends its requests as
//! commands to the run's driver.
//!
//! This module does not interpret requests.

use crate::process::Incarnation;
use apiserver::{HttpRequest, User};
use bytes::Bytes;
use controlplane::EVENTS_UNREAD_MAX;
use controlplane::WebhookResponse;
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

/// A command from a program to the driver.
pub(crate) enum Command {
    /// Sends an API request.
    Request {
        /// Identifies the request.
        id: u64,
        program: Arc<str>,
        request: Box<HttpRequest>,
        /// Receives the response. Dropped if the connection is lost.
        answer: oneshot::Sender<ApiResponse>,
    },
    /// Grants a watch more events after the client has consumed some.
    Grant { id: u64, events: u64 },
    /// Cancels a request that the client is no longer waiting for.
    Cancel { id: u64 },
    /// Delivers a program's response to a webhook call.
    WebhookResponse { id: u64, replied: WebhookResponse },
    /// Adds a note about a program to the run's log.
    Note(String),
}

/// An API server's response.
pub(crate) struct ApiResponse {
    pub(crate) code: u16,
    pub(crate) headers: Vec<(&'static str, String)>,
    pub(crate) content: Content,
}

/// The body of a response.
pub(crate) enum Content {
    /// A complete body.
    Whole(Bytes),
    /// The events of a watch. The last item is an error if the connection is lost.
    Events(UnboundedReceiver<io::Result<Bytes>>),
}

/// Returns the error for a lost connection.
pub(crate) fn lost() -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionReset, "connection to the API server lost")
}

/// The channel to the driver. Every program has a clone.
#[derive(Clone)]
pub(crate) struct CommandSender {
    sender: UnboundedSender<Command>,
    next: Arc<AtomicU64>,
}

impl CommandSender {
    pub(crate) fn new(sender: UnboundedSender<Command>) -> Self {
        Self { sender, next: Arc::default() }
    }

    /// Creates a client with the retry policy of [`kube::Client::try_from`], which retries temporary
    /// rejections.
    pub(crate) fn client(&self, program: &str, user: User, incarnation: Arc<Incarnation>) -> kube::Client {
        let connector = Connector { commands: self.clone(), program: program.into(), user, incarnation };
        kube::Client::new(Retry::new(RetryPolicy::server_retry(), connector), "default")
    }

    pub(crate) fn send(&self, command: Command) {
        // After the run has ended, the receiver is gone and the command is irrelevant.
        let _ = self.sender.send(command);
    }
}

/// Sends the requests of one program.
#[derive(Clone)]
struct Connector {
    commands: CommandSender,
    program: Arc<str>,
    user: User,
    incarnation: Arc<Incarnation>,
}

impl Service<Request<Body>> for Connector {
    type Response = Response<ResponseBody>;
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
    async fn ask(self, request: Request<Body>) -> Result<Response<ResponseBody>, BoxError> {
        let (head, body) = request.into_parts();
        let body = read(body).await?;
        self.incarnation.wait_until_running().await;
        let text = |value: &http::HeaderValue| Text::from(String::from_utf8_lossy(value.as_bytes()).as_ref());
        let request = HttpRequest {
            method: head.method.as_str().into(),
            target: head.uri.path_and_query().map_or("/", |target| target.as_str()).into(),
            headers: head.headers.iter().map(|(name, value)| (name.as_str().into(), text(value))).collect(),
            body,
            certificate_user: Some(self.user),
        };
        let (answer, answered) = oneshot::channel();
        let id = self.commands.next.fetch_add(1, Ordering::Relaxed);
        self.commands.send(Command::Request {
            id,
            program: self.program,
            request: Box::new(request),
            answer,
        });
        // If the caller stops waiting, it drops this future and with it the guard.
        let mut guard = CancelGuard { commands: Some(self.commands), id };
        let answer = answered.await;
        self.incarnation.wait_until_running().await;
        let answer = answer.map_err(|_| lost())?;
        let body = match answer.content {
            Content::Whole(bytes) => {
                guard.commands = None;
                ResponseBody::Whole(Some(bytes))
            }
            Content::Events(events) => ResponseBody::Watch { events, guard, taken: 0 },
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

/// Cancels a request when dropped.
pub(crate) struct CancelGuard {
    commands: Option<CommandSender>,
    id: u64,
}

impl Drop for CancelGuard {
    fn drop(&mut self) {
        if let Some(commands) = self.commands.take() {
            commands.send(Command::Cancel { id: self.id });
        }
    }
}

/// A response body in the form that `kube` reads.
pub(crate) enum ResponseBody {
    /// A complete body, until it is taken.
    Whole(Option<Bytes>),
    /// A watch.
    Watch {
        events: UnboundedReceiver<io::Result<Bytes>>,
        /// Ends the watch when this is dropped.
        guard: CancelGuard,
        /// The number of events consumed since the last grant.
        taken: u64,
    },
}

impl http_body::Body for ResponseBody {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        match &mut *self {
            Self::Whole(bytes) => Poll::Ready(bytes.take().map(|bytes| Ok(Frame::data(bytes)))),
            Self::Watch { events, guard, taken } => {
                let Poll::Ready(event) = events.poll_recv(cx) else { return Poll::Pending };
                *taken += 1;
                if *taken >= EVENTS_UNREAD_MAX / 2
                    && let Some(commands) = &guard.commands
                {
                    commands.send(Command::Grant { id: guard.id, events: std::mem::take(taken) });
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
