//! An HTTP client for one server, directly or through a proxy. It follows no redirects.

use super::HttpError;
use super::redirect::without_query;
use super::transport::Transport;
use crate::connection::{Connection, RESPONSE_BYTES_MAX};
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::result::Phase;
use crate::target::http::server_url;
use crate::target::{HostPort, Target};
use bytes::Bytes;
use flate2::read::MultiGzDecoder;
use host::http::{basic_auth, open_tunnel, proxy_authorization};
use host::url::Url;
use http::header::{self, HeaderMap, HeaderValue};
use http::{Method, Request, StatusCode, Version};
use http_body_util::Full;
use rustls::pki_types::ServerName;
use std::io::Read;
use std::sync::Arc;
use std::time::Duration;
use tokio_rustls::TlsConnector;

/// The length of the body excerpt in an error message.
const EXCERPT_CHARS_MAX: usize = 120;

/// The client reconnects when the server closes the connection.
pub(in crate::protocols) struct HttpClient {
    pub(super) target: Arc<Target>,
    address: HostPort,
    proxy: Option<Url>,
    transport: Transport,
    /// Whether a request has been sent before.
    is_reused: bool,
    /// Headers that are sent with every request.
    headers: HeaderMap,
    /// The timeout for further connections.
    pub(super) timeout: Duration,
}

pub(in crate::protocols) struct HttpResponse {
    pub status: u16,
    pub is_http2: bool,
    pub headers: HeaderMap,
    pub trailers: HeaderMap,
    pub body: Vec<u8>,
    /// Whether the client stopped reading the body, because of its size.
    pub is_truncated: bool,
}

impl HttpResponse {
    /// Returns a header, or an empty string if it is missing.
    pub(in crate::protocols) fn header(&self, name: &str) -> &str {
        self.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
    }

    /// Undoes the `Content-Encoding`. Fails unless the whole body is then available.
    pub(super) fn decode(&mut self) -> Result<(), HttpError> {
        match self.header("content-encoding").to_lowercase().as_str() {
            _ if self.is_truncated => return Err(HttpError::BodyTooLarge),
            _ if self.body.is_empty() => {}
            "" | "identity" => {}
            "gzip" | "x-gzip" => {
                let encoded = std::mem::take(&mut self.body);
                let mut decoder = MultiGzDecoder::new(&encoded[..]).take(RESPONSE_BYTES_MAX as u64 + 1);
                decoder.read_to_end(&mut self.body).map_err(|_| HttpError::InvalidGzip)?;
            }
            other => return Err(HttpError::UnsupportedEncoding { encoding: other.to_owned() }),
        }
        if self.body.len() > RESPONSE_BYTES_MAX { Err(HttpError::BodyTooLarge) } else { Ok(()) }
    }

    /// Returns an error for an error status.
    pub(in crate::protocols) fn check(&self, target: &Target) -> Result<(), ProbeError> {
        match self.status {
            ..=399 => Ok(()),
            // A server that rejects a request without credentials is working.
            401 | 403 if !target.has_http_credentials() => Ok(()),
            _ => Err(self.error(target, "")),
        }
    }

    /// Describes an unwanted status, followed by `remark`.
    pub(super) fn error(&self, target: &Target, remark: &str) -> ProbeError {
        let name = StatusCode::from_u16(self.status).ok().and_then(|status| status.canonical_reason());
        let status = format!("{} {}", self.status, name.unwrap_or_default()).trim().to_owned() + remark;
        if matches!(self.status, 401 | 403) && target.has_http_credentials() {
            return HttpError::Unauthorized { status }.into();
        }
        let text = String::from_utf8_lossy(&self.body);
        // HTML makes no useful excerpt.
        let text = if text.trim_start().starts_with('<') { "" } else { &text };
        let text =
            redact::free_text(text).split_whitespace().take(EXCERPT_CHARS_MAX).collect::<Vec<_>>().join(" ");
        HttpError::Status { status, excerpt: text.chars().take(EXCERPT_CHARS_MAX).collect() }.into()
    }
}

impl HttpClient {
    /// Connects to the target, through its proxy. With `sends_credentials`, every request has an `Authorization` header.
    pub(in crate::protocols) async fn open(
        context: &mut ProbeContext,
        sends_credentials: bool,
    ) -> Result<Self, ProbeError> {
        let proxy = context.target.proxy().map_err(|error| HttpError::Proxy(error.into()))?;
        context.result.facts.extend(proxy.iter().map(|proxy| format!("through the proxy {proxy}")));
        let address = context.target.first_host().clone();
        Self::connect(context, address, proxy, sends_credentials).await
    }

    /// Connects directly to a management port on the target's host. Requests carry the password, so TLS is used
    /// whenever the target uses it.
    pub(in crate::protocols) async fn on_port(
        context: &mut ProbeContext,
        port: u16,
    ) -> Result<Self, ProbeError> {
        let address = HostPort { port, ..context.target.first_host().clone() };
        Self::connect(context, address, None, true).await
    }

    async fn connect(
        context: &mut ProbeContext,
        address: HostPort,
        proxy: Option<Url>,
        sends_credentials: bool,
    ) -> Result<Self, ProbeError> {
        let target = context.target.clone();
        let timeout = context.deadline() - tokio::time::Instant::now();
        let host =
            HeaderValue::from_str(&authority(&target, &address)).map_err(|_| HttpError::InvalidHost)?;
        let mut headers = HeaderMap::from_iter([
            (header::HOST, host),
            (header::USER_AGENT, HeaderValue::from_static("seaworthy")),
            (header::ACCEPT, HeaderValue::from_static("*/*")),
        ]);
        let password = target.password.as_ref().filter(|_| sends_credentials).map(redact::Secret::expose);
        let login = password.map(|password| match target.user.as_str() {
            "" => format!("Bearer {password}"),
            user => basic_auth(user, password),
        });
        let proxy_login =
            proxy.as_ref().filter(|proxy| forwards(proxy, &target)).and_then(proxy_authorization);
        for (name, login) in [(header::AUTHORIZATION, login), (header::PROXY_AUTHORIZATION, proxy_login)] {
            let Some(login) = login else { continue };
            let mut value = HeaderValue::from_str(&login).map_err(|_| HttpError::InvalidPassword)?;
            value.set_sensitive(true);
            headers.insert(name, value);
        }
        headers.extend(target.http.headers.clone());
        let transport = dial(context, &address, proxy.as_ref()).await?;
        Ok(Self { target, address, proxy, transport, is_reused: false, headers, timeout })
    }

    pub(in crate::protocols) async fn get(&mut self, path: &str) -> Result<HttpResponse, ProbeError> {
        self.send(Method::GET, path, &HeaderMap::new(), Bytes::new()).await
    }

    /// Sends a request with additional headers, and reads and decodes the whole response.
    pub(in crate::protocols) async fn send(
        &mut self,
        method: Method,
        path: &str,
        headers: &HeaderMap,
        body: Bytes,
    ) -> Result<HttpResponse, ProbeError> {
        let mut response = self.exchange(&method, path, headers, &body, false).await?;
        response.decode()?;
        Ok(response)
    }

    /// Sends a request with additional headers. The body of the response may be encoded or truncated.
    pub(super) async fn exchange(
        &mut self,
        method: &Method,
        path: &str,
        headers: &HeaderMap,
        body: &Bytes,
        follows_redirect: bool,
    ) -> Result<HttpResponse, ProbeError> {
        // A connection that closes after a response may do so while the next request is under way (RFC 9112, section 9.5).
        // Other requests are not repeated, because a load test must count those that the server drops.
        let may_repeat = self.is_reused && method.is_safe() && (follows_redirect || self.is_forwarded());
        self.is_reused = true;

        // Servers close connections when they are idle, or after some requests.
        let request = self.request(method, path, headers, body)?;
        if let Some(response) = self.transport.send(request, may_repeat).await? {
            return Ok(response);
        }

        let mut context = ProbeContext::for_known_server(&self.target, self.timeout);
        self.transport = dial(&mut context, &self.address, self.proxy.as_ref()).await?;
        let request = self.request(method, path, headers, body)?;
        self.transport.send(request, false).await?.ok_or(match self.transport {
            Transport::Http1(_) => ProbeError::ConnectionClosed,
            Transport::Http2(_) => HttpError::NotHttp2.into(),
        })
    }

    fn request(
        &self,
        method: &Method,
        path: &str,
        own_headers: &HeaderMap,
        body: &Bytes,
    ) -> Result<Request<Full<Bytes>>, HttpError> {
        let mut headers = self.headers.clone();
        headers.extend(own_headers.clone());
        // Some servers reject a POST that does not announce its empty body.
        if body.is_empty() && [Method::POST, Method::PUT, Method::PATCH].contains(method) {
            headers.insert(header::CONTENT_LENGTH, HeaderValue::from(0));
        }
        let origin = match self.transport {
            Transport::Http2(_) => {
                headers.remove(header::HOST);
                format!("{}://{}", self.target.http_scheme(), self.host())
            }
            Transport::Http1(_) if self.is_forwarded() => self.origin(),
            Transport::Http1(_) => String::new(),
        };
        let request = Request::builder().method(method).uri(origin + path).body(Full::new(body.clone()));
        let mut request =
            request.map_err(|_| HttpError::InvalidPath { path: without_query(path).to_owned() })?;
        *request.headers_mut() = headers;
        Ok(request)
    }

    /// Returns the value of the `Host` header.
    pub(in crate::protocols) fn host(&self) -> &str {
        self.headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default()
    }

    pub(super) fn origin(&self) -> String {
        format!("{}://{}", self.target.http_scheme(), authority(&self.target, &self.address))
    }

    /// Returns whether a proxy reads the requests, and may respond to them itself.
    pub(super) fn is_forwarded(&self) -> bool {
        self.proxy.as_ref().is_some_and(|proxy| forwards(proxy, &self.target))
    }
}

fn authority(target: &Target, address: &HostPort) -> String {
    let written = address.to_string();
    written
        .strip_suffix(&format!(":{}", target.scheme.port().unwrap_or_default()))
        .unwrap_or(&written)
        .to_owned()
}

/// Returns the HTTP version, or `None` if ALPN selects it.
fn version(target: &Target) -> Option<Version> {
    let fixed = if target.protocol.is_grpc() { Version::HTTP_2 } else { Version::HTTP_11 };
    if target.protocol.is_http() { target.http.version } else { Some(fixed) }
}

/// Returns whether the proxy gets plain requests with absolute URLs, instead of opening a tunnel.
fn forwards(proxy: &Url, target: &Target) -> bool {
    let is_plain = target.http_scheme() == "http" && version(target) != Some(Version::HTTP_2);
    proxy.is_http() && is_plain && target.dial_address(target.first_host()) == target.first_host()
}

async fn dial(
    context: &mut ProbeContext,
    address: &HostPort,
    proxy: Option<&Url>,
) -> Result<Transport, ProbeError> {
    let target = context.target.clone();
    context.expect_certificate_for(&address.host);
    let connection = match proxy {
        Some(proxy) => connect_through(context, proxy).await.map_err(|error| HttpError::Elsewhere {
            place: format!("proxy {proxy}"),
            source: Box::new(error),
        })?,
        None if address == target.first_host() => context.connect().await?,
        // `--connect-to` applies only to the target's own port.
        None => context.connect_to(address).await?,
    };
    Transport::start(context, connection, version(&target)).await
}

/// Connects to a proxy. Its TLS handshake and its tunnel count as the connect phase.
async fn connect_through(context: &mut ProbeContext, proxy: &Url) -> Result<Connection, ProbeError> {
    let target = context.target.clone();
    let address = HostPort { host: proxy.host.clone(), port: proxy.port() };
    let mut connection = context.connect_to(&address).await?;
    let handshake = async move {
        if proxy.is_secure() {
            let tls = TlsConnector::from(target.without_credentials_at("https", address).tls_config()?);
            let name = ServerName::try_from(proxy.host.clone()).map_err(|_| ProbeError::InvalidServerName)?;
            connection = Connection::new(tls.connect(name, connection.into_stream()?).await?);
        }
        if !forwards(proxy, &target) {
            let server = server_url(target.http_scheme(), target.dial_address(target.first_host()));
            open_tunnel(&mut connection, proxy, &server).await.map_err(HttpError::Proxy)?;
        }
        Ok(connection)
    };
    context.phase(Phase::Connect, handshake).await
}
