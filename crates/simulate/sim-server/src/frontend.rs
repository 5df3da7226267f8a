//! Translates HTTP requests into commands for the simulation, and its responses back.

use crate::body::{Cancellation, ResponseBody};
use crate::engine::{Command, SimResponse};
use crate::websocket::WebSocketUpgrade;
use apiserver::{BODY_BYTES_MAX, HttpRequest, User};
use http_body_util::{BodyExt, Limited};
use hyper::body::{Body, Incoming};
use hyper::header::{ACCEPT_ENCODING, CACHE_CONTROL, HeaderMap, HeaderName, HeaderValue, USER_AGENT};
use hyper::{Request, Response, StatusCode};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::Sender;
use std::time::{Duration, Instant, SystemTime};
use tokio::sync::oneshot;

/// The timeout for receiving a request body.
const BODY_TIMEOUT: Duration = Duration::from_secs(60);

/// The handle on the simulation that all connections share.
#[derive(Clone)]
pub(crate) struct Frontend {
    commands: Sender<Command>,
    next: Arc<AtomicU64>,
}

/// A request got no response. Its connection or stream is closed.
#[derive(Debug, thiserror::Error)]
#[error("no response from the simulated API server")]
pub struct NoResponse;

impl Frontend {
    pub(crate) fn new(commands: Sender<Command>) -> Self {
        Self { commands, next: Arc::new(AtomicU64::new(1)) }
    }

    /// Sends a command. Errors are ignored, because the server stops when the simulation has ended.
    pub(crate) fn send(&self, command: Command) {
        let _ = self.commands.send(command);
    }

    /// Sleeps before a retry. A held clock advances by exactly that long, even if the sleep takes longer.
    pub(crate) async fn pause(&self, real: Duration) {
        tokio::time::sleep(real).await;

        let (passed, done) = oneshot::channel();
        self.send(Command::CatchUp { real, passed });
        // The sender is dropped if the clock is not held.
        let _ = done.await;
    }

    /// Handles a request. `certificate_user` is the user of the client certificate, if there was one.
    pub(crate) async fn handle(
        &self,
        mut request: Request<Incoming>,
        certificate_user: Option<User>,
    ) -> Result<Response<ResponseBody>, NoResponse> {
        let began = Instant::now();
        let upgrading = WebSocketUpgrade::new(hyper::upgrade::on(&mut request), request.headers());
        let (head, body) = request.into_parts();
        let body = read(body).await?;
        let target = head.uri.path_and_query().map_or("/", |target| target.as_str());
        let program = head.headers.get(USER_AGENT).and_then(|value| value.to_str().ok()).unwrap_or("");
        let takes_gzip = takes_gzip(&head.headers);
        let request = HttpRequest {
            method: head.method.as_str().into(),
            target: target.into(),
            headers: texts(&head.headers),
            body,
            certificate_user,
        };
        let outcome = self.request(program.to_owned(), request).await;
        // The query may contain the arguments of an exec command, so only the path is logged.
        tracing::debug!(
            method = %head.method,
            path = head.uri.path(),
            status = outcome.as_ref().ok().map(|(answer, _)| answer.response.code),
            duration = ?began.elapsed(),
            "served a request"
        );
        let (answer, cancellation) = outcome?;
        Ok(write(answer, cancellation, upgrading, takes_gzip))
    }

    /// Sends a request to the simulation and waits for the response.
    pub(crate) async fn request(
        &self,
        program: String,
        request: HttpRequest,
    ) -> Result<(SimResponse, Cancellation), NoResponse> {
        let (answer, answered) = oneshot::channel();
        let id = self.next.fetch_add(1, Ordering::Relaxed);
        self.send(Command::Request { id, program, request: Box::new(request), answer });
        // If the client disconnects, this future is dropped, and the guard cancels the request.
        let cancellation = Cancellation::new(self.clone(), id);
        let answer = answered.await.map_err(|_| NoResponse)?;
        Ok((answer, cancellation))
    }
}

/// Reads a body. Of an oversized one it reads only enough to detect that.
async fn read(body: Incoming) -> Result<Vec<u8>, NoResponse> {
    if body.is_end_stream() {
        return Ok(Vec::new());
    }
    let limit = BODY_BYTES_MAX + 1;
    let read = tokio::time::timeout(BODY_TIMEOUT, Limited::new(body, limit).collect()).await;
    match read.map_err(|_| NoResponse)? {
        Ok(collected) => Ok(collected.to_bytes().into()),
        Err(error) if error.is::<http_body_util::LengthLimitError>() => Ok(vec![b' '; limit]),
        Err(_) => Err(NoResponse),
    }
}

/// Converts headers to text. Non-ASCII values are read as Latin-1, as Go does.
fn texts(headers: &HeaderMap) -> Vec<(object::Text, object::Text)> {
    let text = |value: &HeaderValue| match value.to_str() {
        Ok(text) => text.into(),
        Err(_) => value.as_bytes().iter().map(|byte| char::from(*byte)).collect::<String>().into(),
    };
    headers.iter().map(|(name, value)| (name.as_str().into(), text(value))).collect()
}

fn takes_gzip(headers: &HeaderMap) -> bool {
    let encodings = headers.get_all(ACCEPT_ENCODING).iter().filter_map(|value| value.to_str().ok());
    encodings.flat_map(|value| value.split(',')).any(|encoding| {
        let (name, quality) = encoding.split_once(';').unwrap_or((encoding, ""));
        name.trim() == "gzip" && quality.trim().replace(' ', "") != "q=0"
    })
}

/// Converts a response of the simulation to HTTP.
fn write(
    answer: SimResponse,
    cancellation: Cancellation,
    upgrading: WebSocketUpgrade,
    takes_gzip: bool,
) -> Response<ResponseBody> {
    let SimResponse { response, at, events } = answer;
    let status = StatusCode::from_u16(response.code).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let switches = status == StatusCode::SWITCHING_PROTOCOLS;
    let mut written = Response::new(ResponseBody::Whole(None));
    let mut is_gzip = false;
    match events {
        Some(events) if switches => upgrading.accept(&mut written, events, cancellation),
        Some(events) => *written.body_mut() = ResponseBody::watch(events, cancellation),
        None => {
            cancellation.disarm();
            (*written.body_mut(), is_gzip) = ResponseBody::whole(response.body, takes_gzip);
        }
    }
    *written.status_mut() = status;
    let headers = written.headers_mut();
    for (name, value) in response.headers {
        // An invalid header would be a bug in the server; drop the header and not the response.
        if let (Ok(name), Ok(value)) = (HeaderName::try_from(name), HeaderValue::try_from(value)) {
            headers.append(name, value);
        }
    }

    let since_1970 = Duration::from_secs(u64::try_from(at.unix_seconds()).unwrap_or(0));
    let date = response_date(headers, SystemTime::UNIX_EPOCH + since_1970, SystemTime::now());
    if let Ok(date) = HeaderValue::try_from(httpdate::fmt_http_date(date)) {
        headers.insert(hyper::header::DATE, date);
    }
    if is_gzip {
        headers.insert(hyper::header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
        headers.append(hyper::header::VARY, HeaderValue::from_static("Accept-Encoding"));
    }
    written
}

/// Returns the time for the `Date` header, from which clients read the cluster's clock.
///
/// Discovery is never dated in the future, because kubectl would use its cached copy until then and miss new CRDs.
fn response_date(headers: &HeaderMap, simulated: SystemTime, real: SystemTime) -> SystemTime {
    let is_cached = headers.get(CACHE_CONTROL).is_some_and(|value| value == "public");

    if is_cached { simulated.min(real) } else { simulated }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gzip_follows_accept_encoding() {
        let takes = |value: &'static str| {
            let mut headers = HeaderMap::new();
            headers.insert(ACCEPT_ENCODING, HeaderValue::from_static(value));
            takes_gzip(&headers)
        };
        assert!(takes("gzip") && takes("deflate, gzip;q=0.5"));
        assert!(!takes("identity") && !takes("gzip; q=0"));
    }

    #[test]
    fn responses_have_the_simulated_date_but_discovery_is_never_in_the_future() {
        let at = |seconds: u64| SystemTime::UNIX_EPOCH + Duration::from_secs(seconds);
        let check = |cache_control: &'static str, simulated: u64| {
            let mut headers = HeaderMap::new();
            headers.insert(CACHE_CONTROL, HeaderValue::from_static(cache_control));
            response_date(&headers, at(simulated), at(100))
        };

        assert_eq!(check("public", 200), at(100));
        assert_eq!(check("public", 50), at(50));
        assert_eq!(check("no-cache, private", 200), at(200));
    }
}
