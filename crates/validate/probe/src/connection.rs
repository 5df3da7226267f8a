//! Name resolution, TCP connections, and reads with a size limit.

use crate::error::ProbeError;
use crate::target::HostPort;
use futures_util::future::{join_all, select_ok};
use host::http::ConnectError;
use rustls::pki_types::CertificateDer;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader, ReadBuf};
use tokio::net::{TcpStream, lookup_host};
use tokio::time::timeout;

pub(crate) const RESPONSE_BYTES_MAX: usize = 16 << 20;

/// The number of addresses of one host name that are tried.
const ADDRESSES_MAX: usize = 16;

/// The connect timeout for the remaining addresses of a host name, once one has accepted.
const OTHER_ADDRESSES_TIMEOUT: Duration = Duration::from_secs(3);

pub(crate) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// A buffered connection to a server, with or without TLS.
pub(crate) struct Connection {
    stream: BufReader<Box<dyn Stream>>,
    /// The remaining byte budget of the current response, across all of its messages.
    left: usize,
    /// The server's certificate, for channel binding. `None` without TLS.
    pub server_certificate: Option<CertificateDer<'static>>,
    /// The protocol that ALPN selected.
    pub application_protocol: Option<Vec<u8>>,
}

impl Connection {
    pub(crate) fn new(stream: impl Stream + 'static) -> Self {
        Self {
            stream: BufReader::new(Box::new(stream)),
            left: RESPONSE_BYTES_MAX,
            server_certificate: None,
            application_protocol: None,
        }
    }

    /// Returns the underlying stream. Fails if unread data is buffered.
    pub(crate) fn into_stream(self) -> Result<Box<dyn Stream>, ProbeError> {
        // Plaintext that arrived before the TLS handshake must not be treated as if it came through TLS.
        let is_clean = self.stream.buffer().is_empty();
        is_clean.then(|| self.stream.into_inner()).ok_or(ProbeError::UnexpectedData)
    }

    /// Returns the stream with its unread data, and without the response budget.
    pub(crate) fn into_buffered_stream(self) -> impl Stream {
        self.stream
    }

    /// Sends bytes and resets the response budget. A closed connection is not an error here: a server that
    /// rejects a client sends the reason before it closes, and the next read returns it.
    pub(crate) async fn send(&mut self, bytes: impl AsRef<[u8]>) -> Result<(), ProbeError> {
        self.left = RESPONSE_BYTES_MAX;
        let sent = async {
            self.stream.write_all(bytes.as_ref()).await?;
            self.stream.flush().await
        };
        match sent.await {
            Err(error) if !matches!(error.kind(), ErrorKind::BrokenPipe | ErrorKind::ConnectionReset) => {
                Err(error.into())
            }
            _ => Ok(()),
        }
    }

    /// Waits for data, and returns what has arrived without consuming it.
    pub(crate) async fn peek(&mut self) -> Result<&[u8], ProbeError> {
        Ok(self.stream.fill_buf().await?)
    }

    pub(crate) async fn byte(&mut self) -> Result<u8, ProbeError> {
        Ok(self.stream.read_u8().await?)
    }

    /// Reads exactly `count` bytes, within the response budget.
    pub(crate) async fn bytes(&mut self, count: usize) -> Result<Vec<u8>, ProbeError> {
        self.left = self.left.checked_sub(count).ok_or(ProbeError::ResponseTooLarge)?;
        // The buffer grows as data arrives, because the announced length is untrusted.
        let mut bytes = Vec::new();
        (&mut self.stream).take(count as u64).read_to_end(&mut bytes).await?;
        if bytes.len() < count { Err(ProbeError::ConnectionClosed) } else { Ok(bytes) }
    }

    /// Reads a line and strips its terminator.
    pub(crate) async fn line(&mut self) -> Result<String, ProbeError> {
        let mut line = Vec::new();
        (&mut self.stream).take(self.left as u64).read_until(b'\n', &mut line).await?;
        self.left -= line.len();
        if line.pop() != Some(b'\n') {
            return Err(if self.left == 0 {
                ProbeError::ResponseTooLarge
            } else {
                ProbeError::ConnectionClosed
            });
        }
        line.pop_if(|last| *last == b'\r');
        Ok(String::from_utf8_lossy(&line).into_owned())
    }
}

/// Lets a library read from the connection, within the budget of one response.
impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        ready!(Pin::new(&mut self.stream).poll_read(context, buffer))?;
        let left = self.left.checked_sub(buffer.filled().len() - before);
        self.left = left.unwrap_or_default();
        if left.is_none() {
            // The read that exceeds the budget must not complete a response.
            buffer.set_filled(before);
            return Poll::Ready(Err(io::Error::other(ProbeError::ResponseTooLarge)));
        }
        Poll::Ready(Ok(()))
    }
}

/// Each write starts a new request, and resets the response budget.
impl AsyncWrite for Connection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.left = RESPONSE_BYTES_MAX;
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

pub(crate) async fn resolve(address: &HostPort) -> Result<Vec<SocketAddr>, ProbeError> {
    let found = lookup_host((address.host.as_str(), address.port)).await;
    let mut found: Vec<SocketAddr> = found.map(Iterator::collect).unwrap_or_default();
    found.sort();
    found.dedup();
    found.truncate(ADDRESSES_MAX);
    if found.is_empty() { Err(ProbeError::UnknownHost { host: address.host.clone() }) } else { Ok(found) }
}

/// Connects to all addresses at once and returns the first connection.
pub(crate) async fn dial(addresses: &[SocketAddr]) -> Result<TcpStream, ProbeError> {
    let attempts = addresses.iter().map(|address| Box::pin(TcpStream::connect(*address)));
    let (stream, _) = select_ok(attempts).await?;
    // Requests are small and latency matters.
    stream.set_nodelay(true)?;
    Ok(stream)
}

/// Returns the addresses that accept no connection, each with the reason. Only the IP family of `reached` is
/// tried, because clients fall back when a whole family is unreachable.
pub(crate) async fn dead(addresses: &[SocketAddr], reached: SocketAddr) -> Vec<(SocketAddr, String)> {
    let others = addresses.iter().filter(|other| **other != reached && other.is_ipv4() == reached.is_ipv4());
    let attempts = others.map(async |address| {
        match timeout(OTHER_ADDRESSES_TIMEOUT, TcpStream::connect(*address)).await {
            Ok(outcome) => {
                outcome.err().map(|error| (*address, ConnectError::from_error(&error).to_string()))
            }
            Err(_) => Some((*address, format!("timed out after {}s", OTHER_ADDRESSES_TIMEOUT.as_secs()))),
        }
    });
    join_all(attempts).await.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_response_limit_covers_all_reads() {
        let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
        runtime.block_on(async {
            let half = RESPONSE_BYTES_MAX / 2;
            let mut connection = Connection::new(std::io::Cursor::new(vec![b'a'; 2 * RESPONSE_BYTES_MAX]));
            assert_eq!(connection.bytes(half).await.unwrap().len(), half);
            assert!(matches!(connection.bytes(half + 1).await, Err(ProbeError::ResponseTooLarge)));
            assert!(matches!(connection.line().await, Err(ProbeError::ResponseTooLarge)));
            // The next request resets the budget.
            connection.send("").await.expect("it is written");
            assert_eq!(connection.bytes(half).await.unwrap().len(), half);
        });
    }

    #[test]
    fn a_library_can_read_exactly_the_budget_however_large_its_buffer_is() {
        let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
        for (size, fits) in [(RESPONSE_BYTES_MAX, true), (RESPONSE_BYTES_MAX + 1, false)] {
            let mut connection = Connection::new(std::io::Cursor::new(vec![b'a'; size]));
            assert_eq!(runtime.block_on(connection.read_exact(&mut vec![0; size])).is_ok(), fits);
        }
    }

    #[test]
    #[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: 127.0.0.2 on the loopback interface")]
    fn an_unreachable_address_is_reported_even_if_another_responds() {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("loopback has a free port");
        let alive = listener.local_addr().expect("it is bound");
        let addresses =
            ["127.0.0.2", "::1"].map(|host| SocketAddr::new(host.parse().expect("it is one"), alive.port()));
        let all = [&[alive], &addresses[..]].concat();
        let reached =
            runtime.block_on(dial(&all)).expect("one answers").peer_addr().expect("it is connected");
        assert_eq!(reached, alive);
        let dead = runtime.block_on(dead(&all, reached));
        assert_eq!(dead, [(addresses[0], "connection refused".to_owned())]);
    }
}
