//! Single HTTP/1.1 exchanges, and the pool of idle connections.
//!
//! The pool is not hyper-util's `legacy::Client`, for two reasons. That client starts reading a new connection before it
//! queues the request, so the alert with which a TLS 1.3 server rejects a client certificate can be lost. And it reports a
//! read that fails on a stale connection as an error, where Go's transport and this one resend it.

use super::connect::{self, Stream};
use super::error::{ConnectError, HttpError};
use super::proxy;
use crate::url::Url;
use flate2::read::GzDecoder;
use http::header::{self, HeaderMap, HeaderName, HeaderValue};
use http::{Request, Response, StatusCode};
use http_body_util::{BodyExt, Full};
use hyper::body::{Bytes, Incoming};
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use std::io::Read;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::time::timeout;

pub const USER_AGENT: &str = concat!("seaworthy/", env!("CARGO_PKG_VERSION"));

/// As in client-go's `transport`.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);

/// `idleConnsPerHost` in client-go's `transport`. Further connections are closed after their response.
const IDLE_CONNECTIONS_MAX: usize = 25;

/// Opens connections and sends requests on them. It follows no redirects and has no request timeout.
#[derive(Default)]
pub struct Transport {
    proxy: Option<Url>,
    server_name: String,
    idle: Mutex<Vec<Connection>>,
}

struct Connection {
    sender: http1::SendRequest<Full<Bytes>>,
    url: Url,
    tls: Option<Arc<ClientConfig>>,
}

/// A response whose body has not been read yet. Dropping it closes the connection.
pub struct StreamingResponse {
    pub status: StatusCode,
    pub headers: HeaderMap,
    body: Incoming,
    connection: Connection,
}

impl Transport {
    /// `proxy` overrides the proxy variables. `server_name`, unless empty, overrides the host name in TLS.
    pub fn new(proxy: Option<Url>, server_name: String) -> Self {
        Self { proxy, server_name, idle: Mutex::default() }
    }

    fn proxy_for(&self, url: &Url) -> Result<Option<Url>, ConnectError> {
        match &self.proxy {
            Some(proxy) => Ok(Some(proxy.clone())),
            None => proxy::from_environment(url, &|name| std::env::var(name).ok()),
        }
    }

    /// Returns whether the server or its proxy uses TLS.
    pub fn needs_tls(&self, url: &Url) -> Result<bool, ConnectError> {
        Ok(self.proxy_for(url)?.is_some_and(|proxy| proxy.is_secure()) || url.is_secure())
    }

    /// Opens a new connection that is not pooled, for example for a WebSocket.
    pub async fn connect(
        &self,
        url: &Url,
        tls: Option<&Arc<ClientConfig>>,
    ) -> Result<Box<dyn Stream>, ConnectError> {
        connect::connect(url, &self.server_name, self.proxy_for(url)?.as_ref(), tls).await
    }

    /// Sends a request to the server of `url` and waits for the response headers. The request's URI is its path and query.
    ///
    /// Unless it `is_idempotent`, the request is sent exactly once, on a new connection: if an idle connection turns out to
    /// be closed, it is unknown whether the server received the request.
    pub async fn send(
        &self,
        url: &Url,
        tls: Option<&Arc<ClientConfig>>,
        mut request: Request<Bytes>,
        is_idempotent: bool,
    ) -> Result<StreamingResponse, HttpError> {
        let host = HeaderValue::from_str(&url.authority()).map_err(|_| HttpError::InvalidHost)?;
        request.headers_mut().insert(header::HOST, host);
        // Plain HTTP is not tunnelled through an HTTP proxy. The proxy gets the absolute URL instead.
        if let Some(proxy) = self.proxy_for(url)?.filter(|proxy| !url.is_secure() && proxy.is_http()) {
            let absolute = format!("http://{}{}", url.authority(), request.uri());
            *request.uri_mut() = absolute.parse().map_err(|_| HttpError::InvalidPath)?;
            let login =
                connect::proxy_authorization(&proxy).and_then(|login| HeaderValue::from_str(&login).ok());
            request.headers_mut().extend(login.map(|value| (header::PROXY_AUTHORIZATION, value)));
        }
        let request = request.map(Full::new);
        while is_idempotent && let Some(mut connection) = self.take_idle(url, tls) {
            // A server may close an idle connection at any time, so a failure here says nothing about its health.
            if connection.sender.ready().await.is_ok()
                && let Ok(response) = connection.sender.send_request(request.clone()).await
            {
                return Ok(StreamingResponse::new(response, connection));
            }
        }
        let stream = timeout(CONNECT_TIMEOUT, self.connect(url, tls)).await;
        let stream = stream.unwrap_or(Err(ConnectError::Deadline(CONNECT_TIMEOUT)))?;
        let classify = |error: hyper::Error| ConnectError::from_error(&error);
        let (mut sender, driver) = http1::handshake(TokioIo::new(stream)).await.map_err(classify)?;
        // The request is queued first, so that it receives any error of the driver. The driver ends with the sender.
        let response = sender.send_request(request);
        tokio::spawn(driver);
        let response = response.await.map_err(classify)?;
        Ok(StreamingResponse::new(response, Connection { sender, url: url.clone(), tls: tls.cloned() }))
    }

    /// Keeps the connection of a response, whose body must have been read, for later idempotent requests.
    pub fn recycle(&self, response: StreamingResponse) {
        let mut idle = self.idle.lock().unwrap_or_else(PoisonError::into_inner);
        if idle.len() < IDLE_CONNECTIONS_MAX {
            idle.push(response.connection);
        }
    }

    fn take_idle(&self, url: &Url, tls: Option<&Arc<ClientConfig>>) -> Option<Connection> {
        let mut idle = self.idle.lock().unwrap_or_else(PoisonError::into_inner);
        // Connections that were authenticated with a previous client certificate must not be used again.
        idle.retain(|connection| connection.tls.as_ref().map(Arc::as_ptr) == tls.map(Arc::as_ptr));
        let position = idle.iter().rposition(|connection| connection.url == *url)?;
        Some(idle.remove(position))
    }
}

impl StreamingResponse {
    fn new(response: Response<Incoming>, connection: Connection) -> Self {
        let (head, body) = response.into_parts();
        Self { status: head.status, headers: head.headers, body, connection }
    }

    /// Returns the `Location` header of a redirect.
    pub fn redirect(&self) -> Option<&str> {
        self.headers.get(header::LOCATION)?.to_str().ok().filter(|_| self.status.is_redirection())
    }

    /// Returns the next part of the body as it was sent, or `None` at its end. This is cancel-safe and has no timeout.
    pub async fn chunk(&mut self) -> Result<Option<Bytes>, HttpError> {
        while let Some(frame) = self.body.frame().await {
            if let Ok(bytes) = frame.map_err(|error| ConnectError::from_error(&error))?.into_data() {
                return Ok(Some(bytes));
            }
        }
        Ok(None)
    }

    /// Reads the rest of the body and undoes `Content-Encoding: gzip`. The limit applies before and after decompression.
    pub async fn read(&mut self, bytes_max: usize) -> Result<Bytes, HttpError> {
        let body = self.read_raw(bytes_max).await?;
        if self.headers.get(header::CONTENT_ENCODING).is_none_or(|encoding| encoding != "gzip") {
            return Ok(body);
        }
        let mut decoded = Vec::new();
        let mut decoder = GzDecoder::new(&body[..]).take((bytes_max as u64).saturating_add(1));
        decoder.read_to_end(&mut decoded).map_err(|_| HttpError::InvalidGzip)?;
        if decoded.len() > bytes_max { Err(HttpError::TooLarge { bytes_max }) } else { Ok(decoded.into()) }
    }

    pub(super) async fn read_raw(&mut self, bytes_max: usize) -> Result<Bytes, HttpError> {
        let mut body = Vec::new();
        while let Some(chunk) = self.chunk().await? {
            if chunk.len() > bytes_max - body.len() {
                return Err(HttpError::TooLarge { bytes_max });
            }
            body.extend_from_slice(&chunk);
        }
        Ok(body.into())
    }
}

/// Converts pairs of name and value to headers. A name may occur more than once.
pub fn header_map(pairs: &[(String, String)]) -> Result<HeaderMap, HttpError> {
    let mut headers = HeaderMap::new();
    for (name, value) in pairs {
        let pair = name.parse::<HeaderName>().ok().zip(HeaderValue::from_str(value).ok());
        let (name, value) = pair.ok_or_else(|| HttpError::InvalidHeader { name: name.clone() })?;
        headers.append(name, value);
    }
    Ok(headers)
}
