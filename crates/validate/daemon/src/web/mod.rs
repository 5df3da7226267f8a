//! The HTTP server for the web UI and the metrics. The CSP forbids all scripts except that of HTML
//! reports.

mod ansi;
mod api;
mod files;
mod findings;
mod grid;
mod incidents;
mod login;
mod overview;
mod page;
mod proxy;
mod runs;
mod start;
mod steps;
mod tasks;
mod trends;

pub(crate) use login::Tokens;
pub use proxy::{PathPrefix, ProxyError, ProxySignIn, TrustedProxy, UserHeader};

use crate::engine::Engine;
use crate::results::{Latest, SummaryCache};
use bytes::Bytes;
use http::header::{CONTENT_TYPE, HeaderValue, LOCATION};
use http::request::Parts;
use http::{Request, Response, StatusCode};
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use report::write::{Metrics, STYLE};
use std::convert::Infallible;
use std::net::IpAddr;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout};

const CONNECTIONS_MAX: usize = 256;
const FORM_BYTES_MAX: usize = 16 << 10;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const CONNECTION_TIMEOUT: Duration = Duration::from_mins(5);

const HTML: &str = "text/html; charset=utf-8";
const TEXT: &str = "text/plain; charset=utf-8";

/// The default headers of every response.
const HEADERS: [(&str, &str); 4] = [
    (
        "content-security-policy",
        "default-src 'none'; style-src 'self'; form-action 'self'; frame-ancestors 'none'; base-uri 'none'",
    ),
    ("x-content-type-options", "nosniff"),
    ("referrer-policy", "same-origin"),
    ("cache-control", "no-store"),
];

pub(crate) struct WebServer {
    pub engine: Rc<Engine>,
    pub tokens: Tokens,
    /// The directory with one subdirectory per run.
    pub runs: PathBuf,
    pub summaries: SummaryCache,
    /// The directories of `--pages`.
    pub pages: Vec<PathBuf>,
    pub prefix: PathPrefix,
}

struct RequestContext<'a> {
    server: &'a WebServer,
    head: &'a Parts,
    /// The request's path without the prefix.
    path: &'a str,
    /// The query string, or the body of a POST request.
    form: &'a str,
    user: Option<login::User>,
}

/// The status and message of an error page.
struct ErrorResponse(StatusCode, String);

impl<E: std::error::Error> From<E> for ErrorResponse {
    fn from(error: E) -> Self {
        Self(StatusCode::INTERNAL_SERVER_ERROR, format!("The server's state could not be read: {error}."))
    }
}

type WebResult = Result<Response<Full<Bytes>>, ErrorResponse>;

fn not_found(what: &str) -> ErrorResponse {
    ErrorResponse(StatusCode::NOT_FOUND, format!("This {what} does not exist, or it has been deleted."))
}

fn body(media_type: &'static str, bytes: impl Into<Bytes>) -> WebResult {
    Ok(Response::builder().header(CONTENT_TYPE, media_type).body(Full::new(bytes.into()))?)
}

impl WebServer {
    pub(crate) async fn serve(self: Rc<Self>, listener: TcpListener) {
        let room = Arc::new(Semaphore::new(CONNECTIONS_MAX));
        loop {
            let place = room.clone().acquire_owned().await;
            let Ok((stream, peer)) = listener.accept().await else {
                sleep(Duration::from_millis(100)).await;
                continue;
            };
            let server = self.clone();
            tokio::task::spawn_local(async move {
                let service = service_fn(|request| async {
                    Ok::<_, Infallible>(server.response(request, peer.ip()).await)
                });
                let mut builder = http1::Builder::new();
                builder.timer(TokioTimer::new()).header_read_timeout(REQUEST_TIMEOUT).keep_alive(false);
                // Connection errors are the client's, and are ignored.
                drop((
                    timeout(CONNECTION_TIMEOUT, builder.serve_connection(TokioIo::new(stream), service))
                        .await,
                    place,
                ));
            });
        }
    }

    async fn response(&self, request: Request<Incoming>, peer: IpAddr) -> Response<Full<Bytes>> {
        let began = Instant::now();
        let (head, sent) = request.into_parts();
        let sent = timeout(REQUEST_TIMEOUT, Limited::new(sent, FORM_BYTES_MAX).collect())
            .await
            .ok()
            .and_then(Result::ok);
        let sent = sent.map(|sent| String::from_utf8_lossy(&sent.to_bytes()).into_owned());
        let form = if head.method == "POST" { sent.as_deref() } else { head.uri.query() };
        let user = self.tokens.user(&head.headers, peer, self.engine.now());
        let context = RequestContext {
            server: self,
            head: &head,
            path: self.prefix.strip(head.uri.path()),
            form: form.unwrap_or_default(),
            user,
        };
        let response = match sent {
            Some(_) => context.route().await,
            None => Err(ErrorResponse(
                StatusCode::PAYLOAD_TOO_LARGE,
                "The request body is too large or timed out.".to_owned(),
            )),
        };
        let mut response = response.unwrap_or_else(|error| context.error_page(&error));
        for (name, value) in HEADERS {
            response.headers_mut().entry(name).or_insert(HeaderValue::from_static(value));
        }
        // The query is not logged, because it may contain anything that a user has typed.
        let status = response.status().as_u16();
        let duration_ms = began.elapsed().as_millis() as u64;
        tracing::debug!(method = %head.method, path = head.uri.path(), status, duration_ms, "web request");
        response
    }
}

impl RequestContext<'_> {
    async fn route(&self) -> WebResult {
        let path: Vec<String> = self.path.split('/').skip(1).map(host::url::unescape).collect();
        let path: Vec<&str> = path.iter().map(String::as_str).collect();
        let method = if self.head.method == "HEAD" { "GET" } else { self.head.method.as_str() };
        match (method, &path[..]) {
            ("GET", ["healthz"]) => body(TEXT, "ok\n"),
            ("GET", ["metrics"]) => body(Metrics::MEDIA_TYPE, self.server.engine.metrics()?),
            ("GET", ["style.css"]) => {
                body("text/css", [STYLE, include_str!("../../templates/site.css")].concat())
            }
            ("POST", _) if self.is_cross_site() => {
                Err(ErrorResponse(StatusCode::FORBIDDEN, "The request comes from another site.".to_owned()))
            }
            ("POST", ["login"]) => self.log_in(),
            _ if self.user.is_none() => Err(ErrorResponse(StatusCode::UNAUTHORIZED, String::new())),
            ("GET", ["login"]) => self.redirect("/"),
            (_, ["api", "v1", path @ ..]) => self.api(method, path).await,
            ("POST", ["logout"]) => self.log_out(),
            ("GET", [""]) => self.overview().await,
            ("GET", ["incidents"]) => self.incidents().await,
            ("GET", ["incidents", id]) => self.incident(id).await,
            ("GET", ["findings"]) => self.findings(),
            ("GET", ["findings", id]) => self.finding(id).await,
            ("GET", ["runs"]) => self.runs(),
            ("POST", ["runs"]) => self.start().await,
            ("POST", ["runs", "new"]) => self.new_run(),
            ("GET", ["runs", id]) => self.run(id).await,
            ("POST", ["runs", id, "stop"]) => self.stop(id),
            ("GET", ["runs", id, "steps", step]) => self.step_log(id, step).await,
            ("GET", ["runs", id, file @ ..]) => self.file_of_run(id, file).await,
            ("GET", ["rehearsals"]) => self.rehearsals(),
            ("GET", ["pages", at, file @ ..]) => self.file_of_pages(at, file),
            ("GET", ["tasks"]) => self.tasks(),
            _ => Err(not_found("page")),
        }
    }

    async fn latest(&self) -> crate::store::DbResult<Latest> {
        let WebServer { engine, runs, summaries, .. } = self.server;
        summaries.latest(&engine.store, runs, engine.now()).await
    }

    /// Returns whether a browser says that another site, or a sibling domain, caused the request.
    fn is_cross_site(&self) -> bool {
        self.head
            .headers
            .get("sec-fetch-site")
            .is_some_and(|site| site == "cross-site" || site == "same-site")
    }

    /// Redirects to a path of the web UI, which is given without the prefix.
    fn redirect(&self, to: &str) -> WebResult {
        let to = format!("{}{to}", self.server.prefix.0);
        Ok(Response::builder().status(StatusCode::SEE_OTHER).header(LOCATION, to).body(Full::default())?)
    }

    /// Returns a field of the query or form, or an empty string.
    fn field(&self, name: &str) -> String {
        let found = self.form.split('&').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='));
        host::url::unescape(&found.unwrap_or_default().replace('+', " "))
    }

    /// Runs a transaction on behalf of an admin.
    fn change(&self, write: &mut dyn FnMut() -> crate::store::DbResult<()>) -> Result<(), ErrorResponse> {
        self.require_admin()?;
        self.server.engine.wake.notify_one();
        let refused = || {
            ErrorResponse(
                StatusCode::SERVICE_UNAVAILABLE,
                "The database is not writable; nothing was changed.".to_owned(),
            )
        };
        self.server.engine.write(write).then_some(()).ok_or_else(refused)
    }
}
