//! Accepts connections, performs the TLS handshake, and serves them until the client or the server closes
//! them.

use crate::authority::user_of;
use crate::body::ResponseBody;
use crate::frontend::Frontend;
use apiserver::User;
use bytes::Bytes;
use hyper::body::{Body, Frame, SizeHint};
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use socket2::{SockRef, TcpKeepalive};
use std::convert::Infallible;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, watch};
use tokio_rustls::TlsAcceptor;

/// The maximum number of concurrent connections. Further ones wait until one closes.
const CONNECTIONS_MAX: usize = 10_000;
/// The timeout of the TLS handshake (`tlsHandshakeTimeout` is 10 s for Go's clients).
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long an idle connection stays open (`IdleTimeout` in `k8s.io/apiserver/pkg/server/secure_serving.go`).
/// This is also the timeout for request headers.
const IDLE_TIMEOUT: Duration = Duration::from_secs(90);
/// The TCP keepalive period (`defaultKeepAlivePeriod`, same file). The server sends no HTTP/2 pings, but
/// responds to those of clients.
const KEEP_ALIVE: Duration = Duration::from_secs(180);
/// The maximum size of request headers, in bytes (`DefaultMaxHeaderBytes` of Go's `net/http`).
const HEAD_BYTES_MAX: u32 = 1 << 20;
/// The maximum number of headers of a request.
const HEADERS_MAX: usize = 1000;
/// The HTTP/2 stream window and maximum frame size (`resourceBody99Percentile`, same file).
const HTTP2_WINDOW_BYTES: u32 = 256 << 10;
/// The largest window that HTTP/2 knows (RFC 9113, 6.9.1).
const HTTP2_WINDOW_BYTES_MAX: u32 = (1 << 31) - 1;
/// The delay before accepting again after an error, such as running out of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// Accepts connections until `stopping` changes or closes. `streams_max` limits the concurrent requests of an
/// HTTP/2 connection.
pub(crate) async fn accept(
    listener: TcpListener,
    (tls, streams_max): (TlsAcceptor, u32),
    frontend: Frontend,
    mut stopping: watch::Receiver<bool>,
) {
    let permits = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    loop {
        let accepted = tokio::select! {
            _ = stopping.changed() => return,
            accepted = async {
                let permit = permits.clone().acquire_owned().await;
                (permit, listener.accept().await)
            } => accepted,
        };
        match accepted {
            (Ok(permit), Ok((stream, _))) => {
                let serving = serve(stream, (tls.clone(), streams_max), frontend.clone(), stopping.clone());
                tokio::spawn(async move {
                    serving.await;
                    drop(permit);
                });
            }
            _ => tokio::time::sleep(ACCEPT_PAUSE).await,
        }
    }
}

/// Serves one connection until it closes. Errors are not reported, because the client sees them.
async fn serve(
    stream: TcpStream,
    (tls, streams_max): (TlsAcceptor, u32),
    frontend: Frontend,
    mut stopping: watch::Receiver<bool>,
) {
    // Responses are written whole, so Nagle's algorithm would only delay them.
    let _ = stream.set_nodelay(true);
    let _ = SockRef::from(&stream).set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEP_ALIVE));
    let Ok(Ok(stream)) = tokio::time::timeout(HANDSHAKE_TIMEOUT, tls.accept(stream)).await else { return };
    let certificates = stream.get_ref().1.peer_certificates();
    let user: Option<User> = certificates.and_then(|certificates| user_of(certificates.first()?));
    let (requests, open) = watch::channel(0);
    let service = service_fn(move |request| {
        let frontend = frontend.clone();
        let user = user.clone();
        let busy = ActiveRequest::new(&requests);
        async move {
            frontend.handle(request, user).await.map(|answer| answer.map(|body| TrackedBody(body, busy)))
        }
    });
    let builder = builder(streams_max);
    let mut connection = pin!(builder.serve_connection_with_upgrades(TokioIo::new(stream), service));
    tokio::select! {
        _ = connection.as_mut() => return,
        _ = stopping.changed() => {}
        () = idle(open) => {}
    }
    connection.as_mut().graceful_shutdown();
    let _ = connection.await;
}

/// Waits until the connection has had no open request for the idle timeout.
async fn idle(mut open: watch::Receiver<usize>) {
    loop {
        if open.wait_for(|requests| *requests == 0).await.is_err() {
            // The connection has closed, which its own task notices.
            return std::future::pending().await;
        }
        if tokio::time::timeout(IDLE_TIMEOUT, open.changed()).await.is_err() {
            return;
        }
    }
}

/// Counts a request as open until its response is written, which takes long for a watch.
struct ActiveRequest(watch::Sender<usize>);

impl ActiveRequest {
    fn new(requests: &watch::Sender<usize>) -> Self {
        requests.send_modify(|requests| *requests += 1);
        Self(requests.clone())
    }
}

impl Drop for ActiveRequest {
    fn drop(&mut self) {
        self.0.send_modify(|requests| *requests -= 1);
    }
}

/// A response body that keeps its connection from being idle.
struct TrackedBody(ResponseBody, #[expect(dead_code, reason = "it counts by being there")] ActiveRequest);

impl Body for TrackedBody {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        Pin::new(&mut self.0).poll_frame(cx)
    }

    fn is_end_stream(&self) -> bool {
        self.0.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.0.size_hint()
    }
}

fn builder(streams_max: u32) -> Builder<TokioExecutor> {
    let mut builder = Builder::new(TokioExecutor::new());
    builder
        .http1()
        .timer(TokioTimer::new())
        .header_read_timeout(IDLE_TIMEOUT)
        .max_buf_size(HEAD_BYTES_MAX as usize)
        .max_headers(HEADERS_MAX)
        .title_case_headers(true);
    builder
        .http2()
        .timer(TokioTimer::new())
        .max_concurrent_streams(streams_max)
        .max_frame_size(HTTP2_WINDOW_BYTES)
        .max_header_list_size(HEAD_BYTES_MAX)
        .initial_stream_window_size(HTTP2_WINDOW_BYTES)
        .initial_connection_window_size(
            HTTP2_WINDOW_BYTES.saturating_mul(streams_max).min(HTTP2_WINDOW_BYTES_MAX),
        );
    builder
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::runtime::Builder;
    use tokio::time::{Instant, sleep};

    #[test]
    fn a_connection_is_idle_90_s_after_its_last_response_ended() {
        let runtime = Builder::new_current_thread().enable_time().start_paused(true).build();
        runtime.expect("a runtime").block_on(async {
            let (requests, open) = watch::channel(0);
            let begin = Instant::now();
            let answering = ActiveRequest::new(&requests);
            tokio::spawn(async move {
                sleep(Duration::from_hours(1)).await;
                drop(answering);
                sleep(Duration::from_secs(80)).await;
                drop(ActiveRequest::new(&requests));
                // The connection stays open.
                std::future::pending::<()>().await;
            });
            idle(open).await;
            assert_eq!(begin.elapsed().as_secs(), 3600 + 80 + 90);
        });
    }
}
