//! The HTTP probe, and the client that other probes use for S3, OpenAPI and management APIs.

mod transport;

pub(super) use transport::Transport;

use super::{ProbeFuture, Protocol, Session, scheme};
use crate::connection::RESPONSE_BYTES_MAX;
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::format::counted;
use crate::result::ProbeResult;
use crate::target::{HostPort, Target, TlsMode};
use base64ct::{Base64, Encoding};
use bytes::Bytes;
use host::http::ConnectError;
use http::header::{AUTHORIZATION, HOST, HeaderMap, HeaderValue, LOCATION, SERVER, USER_AGENT};
use http::{Method, Request, Version};
use http_body_util::Full;
use object::{Pointer, json};
use report::Code;
use std::sync::Arc;
use std::time::Duration;

pub(super) static PROTOCOL: Protocol = Protocol {
    prefix: "",
    schemes: &[scheme("http", 80, TlsMode::Disabled), scheme("https", 443, TlsMode::Verified)],
    proves: "a GET request returns a status below 400 (without a password, 401 and 403 also pass)",
    query: "the part of the HTTP response to return: `status`, `header NAME`, or a JSON pointer such as `/status/ready` (default: the body)",
    options: &[],
    variables: &[],
    needs_host: true,
    open: |context| Box::pin(open(context)),
};

/// The length of the body excerpt in an error message.
const EXCERPT_CHARS_MAX: usize = 120;

const RECONNECT_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, thiserror::Error)]
pub(crate) enum HttpError {
    #[error("{}", ConnectError::from_error(.0))]
    Protocol(#[source] hyper::Error),
    #[error("{}", ConnectError::from_error(.0.as_ref()))]
    Body(#[source] Box<dyn std::error::Error + Send + Sync>),
    #[error("the host name is not valid in an HTTP request")]
    InvalidHost,
    #[error("the password contains characters that are not allowed in an HTTP header")]
    InvalidPassword,
    #[error("{path:?} is not a valid URL path")]
    InvalidPath { path: String },
    #[error("the server returned HTTP {status}")]
    Unauthorized { status: String },
    #[error("the server returned HTTP {status}{}{excerpt}", if .excerpt.is_empty() { "" } else { ": " })]
    Status { status: String, excerpt: String },
    #[error("invalid query {query:?}; expected \"status\", \"header NAME\" or a JSON pointer: {source}")]
    InvalidQuery { query: String, source: object::PointerError },
    #[error("the response is not valid JSON: {0}")]
    InvalidJson(#[source] json::JsonError),
    #[error("the JSON response has no value at {pointer}")]
    PointerNotFound { pointer: String },
}

/// An HTTP/1.1 client for one server. It reconnects when the server closes the connection.
pub(super) struct HttpClient {
    target: Arc<Target>,
    address: HostPort,

    transport: Transport,
    /// Headers that are sent with every request.
    headers: HeaderMap,
}

pub(super) struct HttpResponse {
    pub status: u16,
    pub headers: HeaderMap,
    pub trailers: HeaderMap,
    pub body: Vec<u8>,
}

impl HttpResponse {
    /// Returns a header, or an empty string if it is missing.
    pub(super) fn header(&self, name: &str) -> &str {
        self.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
    }

    /// Returns an error for an error status.
    pub(super) fn check(&self, target: &Target) -> Result<(), ProbeError> {
        let name = http::StatusCode::from_u16(self.status).ok().and_then(|status| status.canonical_reason());
        let status = format!("{} {}", self.status, name.unwrap_or_default());
        match self.status {
            ..=399 => Ok(()),
            // A server that rejects a request without credentials is working.
            401 | 403 if target.password.is_none() => Ok(()),
            401 | 403 => Err(HttpError::Unauthorized { status: status.trim().to_owned() }.into()),
            _ => {
                let text = String::from_utf8_lossy(&self.body);
                let message: String = text.split_whitespace().collect::<Vec<_>>().join(" ");
                let message: String = redact::text(&message).chars().take(EXCERPT_CHARS_MAX).collect();
                // HTML makes no useful excerpt.
                let message = if message.is_empty() || message.starts_with('<') {
                    message.split('<').next()
                } else {
                    Some(&*message)
                };
                let excerpt = message.unwrap_or_default().to_owned();
                Err(HttpError::Status { status: status.trim().to_owned(), excerpt }.into())
            }
        }
    }
}

impl HttpClient {
    /// Connects to the target. With `sends_credentials`, every request has an `Authorization` header.
    pub(super) async fn open(
        context: &mut ProbeContext,
        sends_credentials: bool,
    ) -> Result<Self, ProbeError> {
        let address = context.target.first_host().clone();
        Self::connect(context, address, sends_credentials).await
    }

    /// Connects to a management port on the target's host. Requests carry the password, so TLS is used
    /// whenever the target uses it.
    pub(super) async fn on_port(context: &mut ProbeContext, port: u16) -> Result<Self, ProbeError> {
        let address = HostPort { port, ..context.target.first_host().clone() };

        Self::connect(context, address, true).await
    }

    async fn connect(
        context: &mut ProbeContext,
        address: HostPort,

        sends_credentials: bool,
    ) -> Result<Self, ProbeError> {
        let target = context.target.clone();
        let transport = dial(context, &address).await?;
        let mut headers = HeaderMap::new();
        let usual = format!(":{}", target.scheme.port);
        let host = address.to_string();
        let host = host.strip_suffix(&usual).unwrap_or(&host);
        let host = HeaderValue::from_str(host).map_err(|_| HttpError::InvalidHost)?;
        headers.insert(HOST, host);
        headers.insert(USER_AGENT, HeaderValue::from_static("seaworthy"));
        if let Some(password) = target.password.as_ref().filter(|_| sends_credentials) {
            let message = if target.user.is_empty() {
                format!("Bearer {}", password.expose())
            } else {
                let login = format!("{}:{}", target.user, password.expose());
                format!("Basic {}", Base64::encode_string(login.as_bytes()))
            };
            let mut message = HeaderValue::from_str(&message).map_err(|_| HttpError::InvalidPassword)?;
            message.set_sensitive(true);
            headers.insert(AUTHORIZATION, message);
        }
        Ok(Self { target, address, transport, headers })
    }

    pub(super) async fn get(&mut self, path: &str) -> Result<HttpResponse, ProbeError> {
        self.send(Method::GET, path, &HeaderMap::new(), Bytes::new()).await
    }

    /// Sends a request with additional headers and reads the whole response.
    pub(super) async fn send(
        &mut self,
        method: Method,
        path: &str,
        headers: &HeaderMap,
        body: Bytes,
    ) -> Result<HttpResponse, ProbeError> {
        let request = Request::builder().method(method).uri(path).body(Full::new(body));
        let mut request = request.map_err(|_| HttpError::InvalidPath { path: path.to_owned() })?;
        request.headers_mut().extend(self.headers.clone());
        request.headers_mut().extend(headers.clone());
        // Servers close connections when they are idle, or after each response.
        if self.transport.ready().await.is_err() {
            let mut context = ProbeContext::for_known_server(&self.target, RECONNECT_TIMEOUT);
            self.transport = dial(&mut context, &self.address).await?;
        }
        Ok(self.transport.send(request, RESPONSE_BYTES_MAX).await?)
    }

    /// Returns the value of the `Host` header.
    pub(super) fn host(&self) -> &str {
        self.headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default()
    }
}

async fn dial(context: &mut ProbeContext, address: &HostPort) -> Result<Transport, ProbeError> {
    let target = context.target.clone();
    let tls_mode = target.tls_mode();
    // `--connect-to` applies only to the target's own port.
    let destination = if address == target.first_host() { target.dial_address(address) } else { address };
    let connection = context.connect_to(destination).await?;
    Transport::start(context, connection, tls_mode, Version::HTTP_11).await
}

/// Returns the target's path and query string.
pub(super) fn path(target: &Target) -> String {
    let url_query =
        if target.url_query.is_empty() { String::new() } else { format!("?{}", target.url_query) };
    format!("/{}{url_query}", target.path)
}

struct HttpSession {
    http: HttpClient,
    target: Arc<Target>,
    last: Option<HttpResponse>,
}

async fn open(context: &mut ProbeContext) -> Result<Box<dyn Session>, ProbeError> {
    let (http, target) = (HttpClient::open(context, true).await?, context.target.clone());
    Ok(Box::new(HttpSession { http, target, last: None }))
}

impl HttpSession {
    async fn answer(&mut self, query: &str) -> Result<String, ProbeError> {
        let reply = self.http.get(&path(&self.target)).await?;
        let reply = self.last.insert(reply);
        if query == "status" {
            return Ok(reply.status.to_string());
        }
        reply.check(&self.target)?;
        if let Some(name) = query.strip_prefix("header ") {
            return Ok(reply.header(name.trim()).to_owned());
        }
        if query.is_empty() {
            return Ok(String::from_utf8_lossy(&reply.body).into_owned());
        }
        let pointer = Pointer::parse(query)
            .map_err(|error| HttpError::InvalidQuery { query: query.to_owned(), source: error })?;
        let value = json::parse(&reply.body).map_err(HttpError::InvalidJson)?;
        let found =
            pointer.get(&value).ok_or_else(|| HttpError::PointerNotFound { pointer: query.to_owned() })?;
        Ok(found.as_str().map_or_else(|| found.to_string(), str::to_owned))
    }
}

impl Session for HttpSession {
    fn query<'a>(&'a mut self, query: &'a str) -> ProbeFuture<'a, String> {
        Box::pin(self.answer(query))
    }

    fn examine<'a>(&'a mut self, context: &'a mut ProbeContext) -> ProbeFuture<'a, ()> {
        if let Some(reply) = &self.last {
            describe(reply, &mut context.result);
        }
        Box::pin(async { Ok(()) })
    }
}

fn describe(reply: &HttpResponse, result: &mut ProbeResult) {
    let server = reply.header(SERVER.as_str());
    let by = if server.is_empty() { String::new() } else { format!(" from {server}") };
    result.add_fact(format!("HTTP {}{by}", reply.status));
    if (300..400).contains(&reply.status) {
        // The query string may contain a secret.
        let address = reply.header(LOCATION.as_str()).split('?').next().unwrap_or_default();
        result.add_fact(format!("redirect to {address} not followed"));
    }
    // nginx's stub_status: <https://nginx.org/en/docs/http/ngx_http_stub_status_module.html>
    let text = String::from_utf8_lossy(&reply.body);
    let mut counts = text.lines().filter(|_| text.starts_with("Active connections:")).skip(2);
    let counts =
        counts.next().map(|line| line.split_whitespace().filter_map(|word| word.parse::<u64>().ok()));
    if let Some([accepted, handled, _]) = counts.map(Iterator::collect::<Vec<_>>).as_deref() {
        let dropped = accepted.saturating_sub(*handled);
        let text = format!("nginx dropped {dropped} of {}", counted(*accepted, "connection"));
        if dropped > 0 {
            result.add_finding_as(Code::SERVER_CONNECTIONS, report::Outcome::Warn, text);
        } else {
            result.add_fact(text);
        }
    }
}
