//! The HTTP probe, and the client that other probes use for gRPC, S3, OpenAPI and management APIs.

mod client;
mod cookies;
mod query;
mod redirect;
mod transport;

pub(super) use client::{HttpClient, HttpResponse};

use super::{Protocol, Session, scheme};
use crate::codes;
use crate::connection::RESPONSE_BYTES_MAX;
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::result::ProbeResult;
use crate::target::{Target, TlsMode};
use async_trait::async_trait;
use host::http::{ConnectError, ProxyError};
use http::header::{ACCEPT_ENCODING, HeaderMap, HeaderValue};
use object::json;
use query::Query;
use redirect::{REDIRECTS_MAX, Route};
use report::count_of;
use rules::comparison::BodyDigest;
use std::sync::Arc;

pub(super) static PROTOCOL: Protocol = Protocol {
    prefix: "",
    schemes: &[scheme("http", TlsMode::Disabled), scheme("https", TlsMode::Verified)],
    proves: "a request returns the expected status after any redirects (by default, one below 400; without credentials, also 401 or 403)",
    query: "the part of the HTTP response to return: `status`, `header NAME`, a JSON pointer such as `/status/ready`, or a JSONPath such as `{.items[0].name}` (default: the body)",
    options: &[],
    variables: &[],
    needs_host: true,
    open: |context| Box::pin(open(context)),
};

#[derive(Debug, thiserror::Error)]
pub(crate) enum HttpError {
    #[error("{}", ConnectError::from_error(.0))]
    Protocol(#[source] hyper::Error),
    #[error("the response is not valid HTTP/1.1; if the server supports only HTTP/2, pass --http-version 2")]
    NotHttp1,
    #[error("the HTTP/2 request failed: {}", ConnectError::from_error(.0))]
    Http2(#[source] hyper::Error),
    #[error("the server closed the connection at once; it may not support HTTP/2")]
    NotHttp2,
    /// An error at a proxy, or after a redirect.
    #[error("{place}: {source}")]
    Elsewhere { place: String, source: Box<ProbeError> },
    #[error(transparent)]
    Proxy(ProxyError),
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
    #[error("the response body is larger than {} MiB, so Seaworthy cannot examine it", RESPONSE_BYTES_MAX >> 20)]
    BodyTooLarge,
    #[error("the response body is not valid gzip data")]
    InvalidGzip,
    #[error("the response body has the Content-Encoding {encoding:?}, but Seaworthy supports only gzip")]
    UnsupportedEncoding { encoding: String },
    #[error("the server redirects to a location that is not an HTTP URL")]
    InvalidRedirect,
    #[error("the server redirects in a loop, or more than {REDIRECTS_MAX} times")]
    TooManyRedirects,
    #[error(
        "the server redirects to another origin, where Seaworthy sends neither a body nor a method that writes; probe {location} instead"
    )]
    RedirectedWrite { location: String },
    #[error(
        "invalid query {query:?}; expected \"status\", \"header NAME\", a JSON pointer such as /status/ready, or one JSONPath such as {{.items[0].name}}"
    )]
    InvalidQuery { query: String },
    #[error("a JSONPath in a Service annotation cannot contain `..` or `,`")]
    CostlyQuery,
    #[error("the response is not valid JSON: {0}")]
    InvalidJson(#[source] json::JsonError),
    #[error("the JSON response has no value at {query}")]
    NoValue { query: String },
}

/// Returns the target's path and query string, and encodes the characters that a request cannot contain.
pub(super) fn path(target: &Target) -> String {
    let url_query =
        if target.url_query.is_empty() { String::new() } else { format!("?{}", target.url_query) };
    let encode = |character: char| {
        let is_allowed = character.is_ascii_graphic() && !"\"<>`".contains(character);
        if is_allowed { character.to_string() } else { host::url::escape(&character.to_string()) }
    };
    format!("/{}{url_query}", target.path).chars().map(encode).collect()
}

struct HttpSession {
    target: Arc<Target>,
    route: Route,
    last: Option<HttpResponse>,
}

async fn open(context: &mut ProbeContext) -> Result<Box<dyn Session>, ProbeError> {
    let route = Route::new(HttpClient::open(context, true).await?);
    Ok(Box::new(HttpSession { target: context.target.clone(), route, last: None }))
}

impl HttpSession {
    async fn answer(&mut self, text: &str) -> Result<String, ProbeError> {
        let target = &*self.target;
        let query = Query::parse(text, target.is_untrusted)?;
        let needs_body = query.needs_body(target);
        let mut headers = HeaderMap::new();
        if needs_body && !target.http.headers.contains_key(ACCEPT_ENCODING) {
            headers.insert(ACCEPT_ENCODING, HeaderValue::from_static("gzip"));
        }
        let statuses = target.http.expected_statuses.as_ref();
        let is_final =
            |status| statuses.is_some_and(|list| list.contains(status)) || query.wants(status, target);
        let response = self.last.insert(self.route.follow(&headers, is_final).await?);
        let decoded = response.decode();
        match statuses {
            Some(list) if list.contains(response.status) => {}
            Some(list) => return Err(response.error(target, &format!(", expected {list}"))),
            // The caller compares the status with `--expect`.
            None if matches!(query, Query::Status) && target.expected.is_some() => {}
            None => {
                if !target.http.route.is_some_and(|path_match| path_match.tolerates(response.status)) {
                    response.check(target)?;
                }
                if matches!(response.status, 401 | 403) && self.route.client().is_forwarded() {
                    self.route.notes.add_unknown(format!(
                        "HTTP {0} may come from the proxy instead of the server; if the server returns it, pass --expect-status {0}",
                        response.status
                    ));
                }
            }
        }
        if needs_body {
            decoded?;
        } else if matches!(query, Query::Body) {
            return Ok(String::new());
        }
        Ok(query.select(response, text)?)
    }
}

#[async_trait]
impl Session for HttpSession {
    async fn query(&mut self, query: &str) -> Result<String, ProbeError> {
        let answer = self.answer(query).await;
        answer.map_err(|error| match error {
            ProbeError::Http(HttpError::Protocol(error)) if error.is_parse() => {
                self.route.locate(HttpError::NotHttp1.into())
            }
            error => self.route.locate(error),
        })
    }

    fn body(&self) -> Option<BodyDigest> {
        self.last.as_ref().map(|response| BodyDigest::of(&response.body))
    }

    async fn examine(&mut self, context: &mut ProbeContext) -> Result<(), ProbeError> {
        if let Some(response) = &self.last {
            describe(response, &mut context.result);
        }
        context.result.body = self.body();
        self.route.report(&mut context.result);
        Ok(())
    }
}

fn describe(response: &HttpResponse, result: &mut ProbeResult) {
    result.http_status = Some(response.status);

    let server = response.header("server");
    let by = if server.is_empty() { String::new() } else { format!(" from {server}") };
    let version = if response.is_http2 { " over HTTP/2" } else { "" };
    result.add_fact(format!("HTTP {}{by}{version}", response.status));
    // nginx's stub_status: <https://nginx.org/en/docs/http/ngx_http_stub_status_module.html>
    let text = String::from_utf8_lossy(&response.body);
    let counts = text.strip_prefix("Active connections:").and_then(|rest| rest.lines().nth(2));
    let counts = counts.map(|line| line.split_whitespace().filter_map(|word| word.parse::<u64>().ok()));
    if let Some([accepted, handled, _]) = counts.map(Iterator::collect::<Vec<_>>).as_deref() {
        let dropped = accepted.saturating_sub(*handled);
        let text = format!("nginx dropped {dropped} of {}", count_of(*accepted, "connection"));
        if dropped > 0 {
            result.add_finding_as(codes::SERVER_CONNECTIONS, report::Outcome::Warn, text);
        } else {
            result.add_fact(text);
        }
    }
}
