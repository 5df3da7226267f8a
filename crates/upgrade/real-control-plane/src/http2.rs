//! HTTP/2 connections to local servers. Like client-go they carry all requests of a client, but they have no rate limit
//! and no retries.

use host::tls::{self, Trust};
use http_body_util::Full;
use hyper::body::Bytes;
use hyper::client::conn::http2::{Builder, SendRequest};
use hyper_util::rt::{TokioExecutor, TokioIo};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

/// The flow control windows of Go's HTTP/2 client.
const STREAM_WINDOW: u32 = 4 << 20;
const CONNECTION_WINDOW: u32 = 1 << 30;

/// The connection closes when its last clone and its last response are dropped.
pub type Http2Connection = SendRequest<Full<Bytes>>;

/// Connects with TLS to a server that has this certificate, in PEM.
pub(crate) async fn connect(address: SocketAddr, certificate: &str) -> io::Result<Http2Connection> {
    let trust = Trust { ca_bundle: Some(certificate.into()), insecure_skip_verify: false };
    let mut config = Arc::unwrap_or_clone(tls::client(&trust, None).map_err(io::Error::other)?);
    config.alpn_protocols = vec![b"h2".to_vec()];

    let stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;

    let name = rustls::pki_types::ServerName::from(address.ip());
    handshake(TlsConnector::from(Arc::new(config)).connect(name, stream).await?).await
}

/// Starts HTTP/2 on an open stream.
pub async fn handshake(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
) -> io::Result<Http2Connection> {
    let mut builder = Builder::new(TokioExecutor::new());
    builder.initial_stream_window_size(STREAM_WINDOW).initial_connection_window_size(CONNECTION_WINDOW);

    let (sender, connection) = builder.handshake(TokioIo::new(stream)).await.map_err(io::Error::other)?;
    tokio::spawn(connection);
    Ok(sender)
}
