//! The general-purpose HTTP client.

use super::connect::basic_auth;
use super::error::HttpError;
use super::transport::{StreamingResponse, Transport, USER_AGENT, header_map};
use crate::tls::{self, TlsConfigError, Trust};
use crate::url::Url;
use http::{HeaderMap, Method, StatusCode, header};
use hyper::body::Bytes;
use std::fmt;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use tokio::time::timeout;

/// Settings for all requests of a [`Client`].
#[derive(Clone, Debug)]
pub struct ClientOptions {
    /// By default the system's certificate authorities.
    pub trust: Trust,
    /// The limit for a whole request, including redirects. By default 30 s.
    pub timeout: Duration,
    /// The limit for a body read by [`Client::send`]. By default 64 MiB.
    pub body_bytes_max: usize,
    /// How many redirects are followed. With 0, the default, a redirect is returned like any other response.
    pub redirects_max: u32,
    /// Sent unless the request has a header of the same name. By default `User-Agent`, `Accept: application/json` and
    /// `Accept-Encoding: identity`.
    pub default_headers: Vec<(String, String)>,
}

impl Default for ClientOptions {
    fn default() -> Self {
        let headers =
            [("user-agent", USER_AGENT), ("accept-encoding", "identity"), ("accept", "application/json")];
        Self {
            trust: Trust::default(),
            timeout: Duration::from_secs(30),
            body_bytes_max: 64 << 20,
            redirects_max: 0,
            default_headers: headers.map(|(name, value)| (name.to_owned(), value.to_owned())).into(),
        }
    }
}

/// An HTTP request. `Debug` shows only the method, because everything else may be secret.
#[derive(Clone, Default)]
pub struct Request {
    pub method: Method,
    /// The path and query are sent as they are written. A user name and password become basic authentication.
    pub url: String,
    pub headers: Vec<(String, String)>,
    pub body: Bytes,
}

impl Request {
    pub fn new(method: Method, url: impl Into<String>) -> Self {
        Self { method, url: url.into(), ..Self::default() }
    }

    /// Adds a header.
    pub fn header(mut self, name: &str, value: &str) -> Self {
        self.headers.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Sets the body and its `Content-Type`.
    pub fn body(mut self, content_type: &str, body: impl Into<Bytes>) -> Self {
        self.headers.retain(|(name, _)| !name.eq_ignore_ascii_case("content-type"));
        self.body = body.into();
        self.header("content-type", content_type)
    }

    /// Turns this into the request that a redirect asks for, as curl and browsers do.
    fn follow(&mut self, status: StatusCode, location: &str) -> Result<(), HttpError> {
        let from = url::Url::parse(self.url.trim()).map_err(|_| HttpError::InvalidUrl)?;
        let to = from.join(location).map_err(|_| HttpError::InvalidRedirect)?;
        if to.origin() != from.origin() {
            // Any header may be a credential that is meant for the first server only.
            let is_harmless =
                |name: &str| ["accept", "content-type"].contains(&name.to_ascii_lowercase().as_str());
            self.headers.retain(|(name, _)| is_harmless(name));
        }
        if !matches!(status.as_u16(), 307 | 308) && self.method != Method::HEAD {
            self.method = Method::GET;
            self.body = Bytes::new();
        }
        self.url = to.into();
        Ok(())
    }
}

impl fmt::Debug for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Request").field("method", &self.method).finish_non_exhaustive()
    }
}

/// A complete response. The body is as it was sent: `Content-Encoding` is not undone.
#[derive(Clone, Debug)]
pub struct Response {
    pub status: StatusCode,
    pub headers: HeaderMap,
    pub body: Bytes,
}

/// An HTTP client that honours `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`. Each request is sent once, on a new connection.
#[derive(Default)]
pub struct Client {
    options: ClientOptions,
    transport: Transport,
    /// Built on first use, so that plain HTTP works on a system without certificate authorities.
    tls: OnceLock<Result<Arc<rustls::ClientConfig>, TlsConfigError>>,
}

impl Client {
    pub fn new(options: ClientOptions) -> Self {
        Self { options, transport: Transport::default(), tls: OnceLock::new() }
    }

    /// Sends a request and reads the whole response. Any status counts as success.
    pub async fn send(&self, request: Request) -> Result<Response, HttpError> {
        self.within_timeout(async {
            let mut response = self.follow_redirects(request).await?;
            let body = response.read_raw(self.options.body_bytes_max).await?;
            Ok(Response { status: response.status, headers: response.headers, body })
        })
        .await
    }

    /// Sends a request and returns when the response headers have arrived. The timeout and the size limit do not apply to
    /// the body.
    pub async fn open(&self, request: Request) -> Result<StreamingResponse, HttpError> {
        self.within_timeout(self.follow_redirects(request)).await
    }

    async fn within_timeout<T>(
        &self,
        work: impl Future<Output = Result<T, HttpError>>,
    ) -> Result<T, HttpError> {
        let limit = self.options.timeout;
        timeout(limit, work).await.unwrap_or(Err(HttpError::Timeout(limit)))
    }

    async fn follow_redirects(&self, mut request: Request) -> Result<StreamingResponse, HttpError> {
        let limit = self.options.redirects_max;
        for _ in 0..=limit {
            let response = self.exchange(&request).await?;
            match response.redirect() {
                Some(location) if limit > 0 => request.follow(response.status, location)?,
                _ => return Ok(response),
            }
        }
        Err(HttpError::TooManyRedirects { limit, last: split(&request.url)?.0.to_string() })
    }

    async fn exchange(&self, request: &Request) -> Result<StreamingResponse, HttpError> {
        let (server, target) = split(&request.url)?;
        let login = server
            .login
            .iter()
            .map(|(name, password)| (header::AUTHORIZATION.to_string(), basic_auth(name, password)));
        let mut headers = header_map(&self.options.default_headers)?;
        headers.extend(header_map(&request.headers.iter().cloned().chain(login).collect::<Vec<_>>())?);
        let message = http::Request::builder().method(&request.method).uri(target).body(request.body.clone());
        let mut message = message.map_err(|_| HttpError::InvalidPath)?;
        *message.headers_mut() = headers;
        let tls = if self.transport.needs_tls(&server)? {
            let tls = self.tls.get_or_init(|| tls::client(&self.options.trust, None)).clone();
            Some(tls.map_err(|source| HttpError::TlsConfig { server: server.to_string(), source })?)
        } else {
            None
        };
        let began = Instant::now();
        let result = self.transport.send(&server, tls.as_ref(), message, false).await;
        // The path is not logged: that of a Slack webhook is a secret.
        let method = &request.method;
        let duration_ms = began.elapsed().as_millis() as u64;
        match &result {
            Ok(response) => {
                tracing::debug!(%method, %server, status = response.status.as_u16(), duration_ms, "HTTP request")
            }
            Err(error) => tracing::debug!(%method, %server, %error, duration_ms, "HTTP request failed"),
        }
        result
    }
}

/// Splits a URL into the server, which may be displayed, and the path with its query, which may not.
fn split(text: &str) -> Result<(Url, String), HttpError> {
    let url = Url::parse(text).filter(Url::is_http).ok_or(HttpError::InvalidUrl)?;
    let (_, rest) = text.trim().split_once("://").unwrap_or_default();
    let target = rest.find(['/', '?']).map_or("", |at| &rest[at..]);
    Ok((Url { path: String::new(), ..url }, format!("/{}", target.strip_prefix('/').unwrap_or(target))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_server_of_a_url_shows_no_secret() {
        let (server, target) = split("https://me:hunter2@hooks.test:8443/services/T0/?token=x").unwrap();
        assert_eq!(
            (server.to_string().as_str(), target.as_str()),
            ("https://hooks.test:8443", "/services/T0/?token=x")
        );
        assert_eq!(split("http://hooks.test?a=b").unwrap().1, "/?a=b");
        assert!(matches!(split("ftp://hooks.test/"), Err(HttpError::InvalidUrl)));
    }

    #[test]
    fn credentials_follow_a_redirect_only_to_the_same_origin() {
        let mut request = Request::new(Method::PUT, "https://me:pw@a.test/x/y").header("X-Token", "t");
        request.follow(StatusCode::TEMPORARY_REDIRECT, "z").unwrap();
        assert_eq!((request.url.as_str(), request.headers.len()), ("https://me:pw@a.test/x/z", 1));
        assert_eq!(request.method, Method::PUT);
        request.follow(StatusCode::FOUND, "https://b.test/z").unwrap();
        assert_eq!((request.url.as_str(), request.headers.len()), ("https://b.test/z", 0));
        assert_eq!(request.method, Method::GET);
    }
}
