//! Requests and answers: retries, redirects, sizes, refusals in words, the server's clock.

use super::dial::{self, Lost, Stream};
use super::kubeconfig::Target;
use super::login::{Identity, Login};
use super::proxy;
use super::url::Url;
use crate::SourceError;
use flate2::read::GzDecoder;
use http::header::{self, HeaderMap, HeaderName, HeaderValue};
use http::{Method, Request, Response, StatusCode};
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::{Bytes, Incoming};
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use object::{Time, Value, json};
use rustls::ClientConfig;
use std::cell::{Cell, RefCell};
use std::io::Read;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep_until, timeout, timeout_at};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::{self, handshake::client::generate_key};

/// The largest answer that is read: 512 MiB.
pub const BYTES_PER_ANSWER_MAX: usize = 512 << 20;

/// How long connecting may take, as in client-go's `transport`.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);

/// A request is made again so many times if the server asks for it or hangs up (`rest.NewRequest` in client-go).
const RETRIES_MAX: u32 = 10;

/// How long to wait before a request is made again on which the server hung up (`rest.retryAfterResponse`).
const HANG_UP_WAIT: Duration = Duration::from_secs(1);

/// How many redirects are followed, as by Go's `http.Client`.
const REDIRECTS_MAX: u32 = 10;

/// How many requests a second are made once the burst is spent; both are kubectl's own for its many small requests.
const REQUESTS_PER_SECOND: u32 = 50;

/// How many requests may be made at once before that.
const REQUESTS_BURST: u32 = 300;

/// How much of an answer that is none is repeated, in letters.
const SAID_LETTERS_MAX: usize = 200;

pub(super) type Sender = http1::SendRequest<Full<Bytes>>;

/// A conversation by WebSocket.
pub(super) type Socket = WebSocketStream<Box<dyn Stream>>;

/// An API server.
pub(super) struct Server {
    url: Url,
    /// The proxy of the kubeconfig.
    proxy: Option<Url>,
    server_name: String,
    login: Login,
    headers: HeaderMap,
    /// Connections that wait for the next request, with the TLS by which they were made.
    idle: RefCell<Vec<(Sender, Option<Arc<ClientConfig>>)>>,
    pub(super) request_timeout: Duration,
    /// Whether the last answer was to credentials that were accepted, or there was none yet.
    may_renew: Cell<bool>,
    /// When the next request would be due if all came evenly.
    due: Cell<Instant>,
    /// The newest time the server has told.
    date: Cell<Option<Time>>,
    pub context: String,
    pub address: String,
}

/// What is asked of the server.
pub(super) struct Call {
    method: Method,
    /// The media type of the body; empty where there is none.
    media_type: &'static str,
    body: Bytes,
    /// Whether it changes nothing, so that it may be sent twice.
    is_repeatable: bool,
}

impl Call {
    const GET: Self = Self { method: Method::GET, media_type: "", body: Bytes::new(), is_repeatable: true };
}

/// Why a request gave nothing.
#[derive(Clone, Debug)]
pub struct Refusal {
    /// The status code of the answer, 0 if there was none.
    pub code: u16,
    /// Why, in the server's words where it had any.
    pub reason: String,
    /// The answer itself, a `Status`.
    pub status: Value,
    /// When to ask again, if that may help.
    wait: Option<Duration>,
}

impl Refusal {
    /// Makes one of an answer that did not come or is none.
    pub(super) fn silence(reason: impl Into<String>) -> Self {
        Self { code: 0, reason: reason.into(), status: Value::Null, wait: None }
    }
}

impl From<Lost> for Refusal {
    fn from(lost: Lost) -> Self {
        Self { wait: lost.hung_up.then_some(HANG_UP_WAIT), ..Self::silence(lost.reason) }
    }
}

impl Server {
    /// Obtains credentials, for which a plugin may be run; the server hears nothing yet.
    pub(super) async fn connect(target: Target, request_timeout: Duration) -> Result<Self, SourceError> {
        let Target { context, server: url, proxy, server_name, trust, compresses, user } = target;
        let address = url.to_string();
        let refused = |reason: String| SourceError::Credentials { server: address.clone(), reason };
        let headers = headers(compresses, &user.impersonation).map_err(refused)?;
        let through = proxy.clone().map_or_else(|| from_environment(&url), |proxy| Ok(Some(proxy)));
        let through = through.map_err(|reason| {
            let (server, context) = (address.clone(), context.clone());
            SourceError::Unreachable { server, context, reason }
        })?;
        let needs_tls = url.is_secure() || through.is_some_and(|proxy| proxy.is_secure());
        let login = Login::new(user, &url, needs_tls.then_some(trust));
        login.identity().await.map_err(refused)?;
        Ok(Self {
            url,
            proxy,
            server_name,
            login,
            headers,
            idle: RefCell::default(),
            request_timeout,
            may_renew: Cell::new(true),
            due: Cell::new(Instant::now()),
            date: Cell::new(None),
            context,
            address,
        })
    }

    /// Gives the newest time the server has told.
    pub(super) fn date(&self) -> Option<Time> {
        self.date.get()
    }

    /// Asks for the version, and so whether there is anybody at all. Who may not know it goes without.
    pub(super) async fn version(&self) -> Result<Option<String>, SourceError> {
        let (server, context) = (self.address.clone(), self.context.clone());
        match self.get("/version", "application/json", false).await {
            Ok(answer) => Ok(answer["gitVersion"].as_str().map(str::to_owned)),
            Err(Refusal { code: 0, mut reason, .. }) => {
                let flaw = if reason.contains("client certificate") { self.login.flaw().await } else { None };
                reason.extend(flaw.map(|flaw| format!(": {flaw}")));
                Err(SourceError::Unreachable { server, context, reason })
            }
            Err(Refusal { code: 401, reason, .. }) => {
                Err(SourceError::Refused { server, context, reason, code: 401 })
            }
            Err(_) => Ok(None),
        }
    }

    /// Makes one request and reads the answer whole; again where client-go would, unless a foreign server is out of order
    /// behind this one: that is not waited for.
    pub(super) async fn get(
        &self,
        path: &str,
        accept: &'static str,
        is_foreign: bool,
    ) -> Result<Value, Refusal> {
        self.ask(path, accept, &Call::GET, is_foreign).await
    }

    /// Asks what an object would be if this were applied to it. Nothing is stored, so it may be asked again.
    pub(super) async fn apply_dry(&self, path: &str, object: &Value) -> Result<Value, Refusal> {
        let path = format!("{path}?dryRun=All&fieldManager=seaworthy&force=true");
        let body = request_body(object);
        let media_type = "application/apply-patch+yaml";
        let call = Call { method: Method::PATCH, media_type, body, is_repeatable: true };
        self.ask(&path, "application/json", &call, false).await
    }

    /// Makes one request, once: whether it is made again is for the caller to say.
    pub(super) async fn send(
        &self,
        method: Method,
        path: &str,
        body: Option<(&'static str, &Value)>,
    ) -> Result<Value, Refusal> {
        let is_repeatable = method == Method::GET;
        let (media_type, body) = body.unwrap_or(("", &Value::Null));
        let body = if media_type.is_empty() { Bytes::new() } else { request_body(body) };
        let call = Call { method, media_type, body, is_repeatable };
        let answer = timeout(self.request_timeout, self.request(path, "application/json", &call)).await;
        answer.unwrap_or_else(|_| Err(self.late()))
    }

    /// Begins to read an answer that goes on; gives nothing where it is refused. It lasts as long as its sender.
    pub(super) async fn open(&self, path: &str) -> Result<Option<(Sender, Response<Incoming>)>, Refusal> {
        let opened = self.head(path, &Call::GET).await?;
        let is_plain = !opened.1.headers().contains_key(header::CONTENT_ENCODING);
        Ok((opened.1.status().is_success() && is_plain).then_some(opened))
    }

    /// Does the same, and says why it is refused.
    pub(super) async fn open_or_refuse(&self, path: &str) -> Result<(Sender, Response<Incoming>), Refusal> {
        let (sender, answer) = self.head(path, &Call::GET).await?;
        let status = answer.status();
        if status.is_success() {
            return Ok((sender, answer));
        }
        let body = read(answer).await?;
        Err(refusal(status, &json::parse(&body).unwrap_or_default(), &body, None, None))
    }

    /// Makes one request, once, and gives the status of its answer.
    pub(super) async fn status(&self, path: &str, request: super::Outgoing) -> Result<u16, Refusal> {
        let super::Outgoing { method, media_type, body, .. } = request;
        let call = Call { method, media_type, body: body.into(), is_repeatable: false };
        Ok(self.head(path, &call).await?.1.status().as_u16())
    }

    async fn head(&self, path: &str, call: &Call) -> Result<(Sender, Response<Incoming>), Refusal> {
        self.pace().await;
        let head = async {
            let identity = self.login.identity().await.map_err(Refusal::silence)?;
            let path = format!("{}{path}", self.url.path);
            self.exchange(&self.url, &path, "application/json", call, &identity).await
        };
        let opened = timeout(self.request_timeout, head).await.unwrap_or_else(|_| Err(self.late()))?;
        self.read_date(opened.1.headers());
        Ok(opened)
    }

    pub(super) fn late(&self) -> Refusal {
        Refusal::silence(format!("no answer within {} s", self.request_timeout.as_secs()))
    }

    async fn ask(
        &self,
        path: &str,
        accept: &'static str,
        call: &Call,
        is_foreign: bool,
    ) -> Result<Value, Refusal> {
        let deadline = Instant::now() + self.request_timeout;
        let mut retries_left = RETRIES_MAX;
        loop {
            self.pace().await;
            let answer = timeout_at(deadline, self.request(path, accept, call)).await;
            let answer = answer.unwrap_or_else(|_| Err(self.late()));
            let refusal = answer.as_ref().err().filter(|refusal| !is_foreign || refusal.code != 503);
            let next = refusal.and_then(|refusal| refusal.wait).map(|wait| Instant::now() + wait);
            match next {
                Some(next) if retries_left > 0 && next < deadline => sleep_until(next).await,
                _ => return answer,
            }
            retries_left -= 1;
        }
    }

    /// Waits until another request may be made.
    async fn pace(&self) {
        let apart = Duration::from_secs(1) / REQUESTS_PER_SECOND;
        let due = self.due.get().max(Instant::now());
        self.due.set(due + apart);
        if let Some(earliest) = due.checked_sub(apart * REQUESTS_BURST) {
            sleep_until(earliest).await;
        }
    }

    async fn request(&self, path: &str, accept: &'static str, call: &Call) -> Result<Value, Refusal> {
        let (mut url, mut path) = (self.url.clone(), format!("{}{path}", self.url.path));
        for _ in 0..=REDIRECTS_MAX {
            let identity = self.login.identity().await.map_err(Refusal::silence)?;
            let (sender, answer) = self.exchange(&url, &path, accept, call, &identity).await?;
            self.read_date(answer.headers());
            let status = answer.status();
            // Credentials that were new and not accepted are not renewed again.
            let may_renew = self.may_renew.replace(status != StatusCode::UNAUTHORIZED);
            if status == StatusCode::UNAUTHORIZED && may_renew && self.login.renew(&identity).await {
                continue;
            }
            let location = answer.headers().get(header::LOCATION).and_then(|location| location.to_str().ok());
            if let Some(location) = location.filter(|_| status.is_redirection()) {
                (url, path) = follow(&url, location)?;
                continue;
            }
            let wait = retry_after(status, answer.headers());
            let body = read(answer).await?;
            if url == self.url {
                self.idle.borrow_mut().push((sender, identity.tls));
            }
            let limits = json::Limits { bytes_max: BYTES_PER_ANSWER_MAX, ..json::Limits::default() };
            let answer = json::parse_within(&body, limits);
            if status.is_success() {
                // An answer that is no JSON comes from something between here and the API server.
                return answer.map_err(|error| Refusal::silence(format!("the answer is no JSON: {error}")));
            }
            // Who has rights and lacks one needs no word about credentials; who is nobody does.
            let is_nobody = status == StatusCode::UNAUTHORIZED || holds(&body, b"system:anonymous");
            let flaw = if is_nobody { self.login.flaw().await } else { None };
            return Err(refusal(status, &answer.unwrap_or_default(), &body, flaw, wait));
        }
        Err(Refusal::silence(format!("it redirects more than {REDIRECTS_MAX} times, lastly to {url}")))
    }

    /// Sends one request and waits for the head of its answer.
    async fn exchange(
        &self,
        url: &Url,
        path: &str,
        accept: &'static str,
        call: &Call,
        identity: &Identity,
    ) -> Result<(Sender, Response<Incoming>), Refusal> {
        let proxy = self.proxy.clone().map_or_else(|| from_environment(url), |proxy| Ok(Some(proxy)));
        let proxy = proxy.map_err(Refusal::silence)?;
        // To an HTTP proxy a request for a server without TLS is written whole, for there is no tunnel.
        let whole = proxy.as_ref().filter(|proxy| !url.is_secure() && proxy.scheme.starts_with("http"));
        let target = whole.map_or_else(|| path.to_owned(), |_| format!("http://{}{path}", url.authority()));
        let build = || {
            let request = Request::builder().method(&call.method).uri(&target);
            let request = request.body(Full::new(call.body.clone()));
            let mut request = request.map_err(|_| "the path is none".to_owned())?;
            let headers = request.headers_mut();
            *headers = self.headers_for(url, identity)?;
            headers.insert(header::ACCEPT, HeaderValue::from_static(accept));
            if !call.media_type.is_empty() {
                headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(call.media_type));
            }
            let login = whole
                .and_then(dial::proxy_authorization)
                .and_then(|login| HeaderValue::from_str(&login).ok());
            headers.extend(login.map(|value| (header::PROXY_AUTHORIZATION, value)));
            Ok::<_, String>(request)
        };
        // What must not be done twice goes on a connection of its own: on an old one it may be lost, or not.
        while call.is_repeatable
            && let Some(mut sender) = self.take_idle(url, identity).await
        {
            // A connection may be closed while it waits, which says nothing of the server.
            if let Ok(answer) = sender.send_request(build().map_err(Refusal::silence)?).await {
                return Ok((sender, answer));
            }
        }
        let connecting = dial::connect(url, &self.server_name, proxy.as_ref(), identity.tls.as_ref());
        let stream = timeout(CONNECT_TIMEOUT, connecting).await;
        let late = |_| Err(Lost::new(format!("no connection within {} s", CONNECT_TIMEOUT.as_secs())));
        let stream = stream.unwrap_or_else(late)?;
        let lost = |error: hyper::Error| Refusal::from(Lost::from_error(&error));
        let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(lost)?;
        // It ends with the sender, which is told what goes wrong on it.
        tokio::spawn(connection);
        let answer = sender.send_request(build().map_err(Refusal::silence)?).await.map_err(lost)?;
        Ok((sender, answer))
    }

    /// Gives the headers that a request has, whatever it asks for.
    fn headers_for(&self, url: &Url, identity: &Identity) -> Result<HeaderMap, String> {
        let mut headers = self.headers.clone();
        let host = HeaderValue::from_str(&url.authority()).map_err(|_| "the host is none".to_owned())?;
        headers.insert(header::HOST, host);
        headers.extend(identity.authorization.clone().map(|value| (header::AUTHORIZATION, value)));
        Ok(headers)
    }

    /// Begins a conversation by WebSocket in one of some protocols; gives the one that was chosen.
    pub(super) async fn open_socket(
        &self,
        path: &str,
        protocols: &'static str,
    ) -> Result<(Socket, String), Refusal> {
        self.pace().await;
        let identity = self.login.identity().await.map_err(Refusal::silence)?;
        let proxy = self.proxy.clone().map_or_else(|| from_environment(&self.url), |proxy| Ok(Some(proxy)));
        let proxy = proxy.map_err(Refusal::silence)?;
        let stream =
            dial::connect(&self.url, &self.server_name, proxy.as_ref(), identity.tls.as_ref()).await?;
        let scheme = if self.url.is_secure() { "wss" } else { "ws" };
        let target = format!("{scheme}://{}{}{path}", self.url.authority(), self.url.path);
        let mut request =
            Request::builder().uri(target).body(()).map_err(|_| Refusal::silence("the path is none"))?;
        *request.headers_mut() = self.headers_for(&self.url, &identity).map_err(Refusal::silence)?;
        let key = HeaderValue::try_from(generate_key()).map_err(|_| Refusal::silence("there is no key"))?;
        let fixed = [
            (header::CONNECTION, HeaderValue::from_static("Upgrade")),
            (header::UPGRADE, HeaderValue::from_static("websocket")),
            (header::SEC_WEBSOCKET_VERSION, HeaderValue::from_static("13")),
            (header::SEC_WEBSOCKET_KEY, key),
            (header::SEC_WEBSOCKET_PROTOCOL, HeaderValue::from_static(protocols)),
        ];
        request.headers_mut().extend(fixed.map(|(name, value)| (Some(name), value)));
        match tokio_tungstenite::client_async(request, stream).await {
            Ok((socket, answer)) => {
                let chosen =
                    answer.headers().get(header::SEC_WEBSOCKET_PROTOCOL).and_then(|name| name.to_str().ok());
                Ok((socket, chosen.unwrap_or_default().to_owned()))
            }
            Err(tungstenite::Error::Http(answer)) => {
                let body = answer.body().as_deref().unwrap_or_default();
                Err(refusal(answer.status(), &json::parse(body).unwrap_or_default(), body, None, None))
            }
            Err(error) => Err(Refusal::silence(error.to_string())),
        }
    }

    async fn take_idle(&self, url: &Url, identity: &Identity) -> Option<Sender> {
        loop {
            let (mut sender, tls) = self.idle.borrow_mut().pop_if(|_| *url == self.url)?;
            let is_ours = match (&tls, &identity.tls) {
                (Some(one), Some(other)) => Arc::ptr_eq(one, other),
                (one, other) => one.is_none() && other.is_none(),
            };
            if is_ours && sender.ready().await.is_ok() {
                return Some(sender);
            }
        }
    }

    fn read_date(&self, headers: &HeaderMap) {
        let date = headers.get(header::DATE).and_then(|date| date.to_str().ok());
        let date = date.and_then(|date| jiff::fmt::rfc2822::DateTimeParser::new().parse_timestamp(date).ok());
        let date = date.map(|date| Time::from_unix_seconds(date.as_second()));
        self.date.set(self.date.get().max(date));
    }
}

fn from_environment(url: &Url) -> Result<Option<Url>, String> {
    proxy::from_environment(url, &|name| std::env::var(name).ok())
}

/// Gives the headers that all requests have.
fn headers(compresses: bool, impersonation: &[(String, String)]) -> Result<HeaderMap, String> {
    let mut headers = HeaderMap::new();
    let agent = concat!("seaworthy/", env!("CARGO_PKG_VERSION"));
    headers.insert(header::USER_AGENT, HeaderValue::from_static(agent));
    let encoding = if compresses { "gzip" } else { "identity" };
    headers.insert(header::ACCEPT_ENCODING, HeaderValue::from_static(encoding));
    for (name, value) in impersonation {
        let pair = name.parse::<HeaderName>().ok().zip(HeaderValue::from_str(value).ok());
        let (name, value) =
            pair.ok_or_else(|| format!("{name} cannot be sent: it holds a character that no header has"))?;
        headers.append(name, value);
    }
    Ok(headers)
}

/// Gives where a redirect leads. Credentials go along, as with kubectl, but never from https to http.
fn follow(from: &Url, location: &str) -> Result<(Url, String), Refusal> {
    if location.starts_with('/') && !location.starts_with("//") {
        return Ok((from.clone(), location.to_owned()));
    }
    let Some(to) = Url::parse(location) else {
        return Err(Refusal::silence("it redirects to what is no address"));
    };
    if to.scheme != from.scheme {
        let reason =
            format!("it redirects to {to}: if that is the API server, write its address into the kubeconfig");
        return Err(Refusal::silence(reason));
    }
    let (_, rest) = location.split_once("://").unwrap_or_default();
    let path = rest.find('/').map_or("/", |at| &rest[at..]).to_owned();
    Ok((to, path))
}

/// Reads a body to its end.
pub(super) async fn read(answer: Response<Incoming>) -> Result<Bytes, Refusal> {
    let is_packed = answer.headers().get(header::CONTENT_ENCODING).is_some_and(|encoding| encoding == "gzip");
    let too_large = || Refusal::silence(format!("the answer is larger than {BYTES_PER_ANSWER_MAX} bytes"));
    let body = Limited::new(answer.into_body(), BYTES_PER_ANSWER_MAX).collect().await;
    let body = body.map_err(|error| match error.downcast_ref::<hyper::Error>() {
        Some(error) => Refusal::from(Lost::from_error(error)),
        None => too_large(),
    })?;
    let body = body.to_bytes();
    if !is_packed {
        return Ok(body);
    }
    let mut unpacked = Vec::new();
    let read = GzDecoder::new(&body[..]).take(BYTES_PER_ANSWER_MAX as u64 + 1).read_to_end(&mut unpacked);
    read.map_err(|_| Refusal::silence("the answer is packed, and cannot be unpacked"))?;
    if unpacked.len() > BYTES_PER_ANSWER_MAX { Err(too_large()) } else { Ok(unpacked.into()) }
}

fn holds(text: &[u8], words: &[u8]) -> bool {
    memchr::memmem::find(text, words).is_some()
}

/// Gives how long the server wants us to wait before we ask again (`checkWait` in client-go's `rest`).
fn retry_after(status: StatusCode, headers: &HeaderMap) -> Option<Duration> {
    let may_pass = status == StatusCode::TOO_MANY_REQUESTS || status.is_server_error();
    let seconds = headers.get(header::RETRY_AFTER)?.to_str().ok()?.parse().ok()?;
    may_pass.then(|| Duration::from_secs(seconds))
}

/// Puts a refusal into words: those of the Status, or the beginning of whatever was answered instead.
fn refusal(
    status: StatusCode,
    answer: &Value,
    body: &[u8],
    flaw: Option<String>,
    wait: Option<Duration>,
) -> Refusal {
    let code = status.as_u16();
    let name = status.canonical_reason().unwrap_or("refused").to_lowercase();
    let message = match answer["message"].as_str() {
        Some(message) => message.to_owned(),
        None => ::redact::text(&String::from_utf8_lossy(body)).chars().take(SAID_LETTERS_MAX).collect(),
    };
    let parts = [message.trim(), flaw.as_deref().unwrap_or_default()];
    let parts: Vec<&str> = parts.into_iter().filter(|part| !part.is_empty()).collect();
    let colon = if parts.is_empty() { "" } else { ": " };
    let reason = format!("{name} ({code}){colon}{}", parts.join("; "));
    Refusal { code, reason, status: answer.clone(), wait }
}

/// Writes JSON with the escapes of Go's `encoding/json`. The API server stores the `data` of a ControllerRevision as it was sent,
/// and compares it byte by byte with what controllers send.
fn request_body(body: &Value) -> Bytes {
    let escape = |text: String, letter: char| text.replace(letter, &format!("\\u{:04x}", u32::from(letter)));
    ['&', '<', '>', '\u{2028}', '\u{2029}'].into_iter().fold(json::to_string(body), escape).into()
}
