//! Opens connections: TCP, then an optional proxy handshake, then optional TLS.
//!
//! The CONNECT and SOCKS5 handshakes are not hyper-util's. Its `Tunnel` discards the status of a rejected CONNECT, and the
//! error types of `Tunnel` and `SocksV5` are private and have no source, so a refused connection, a TLS failure and a
//! rejected password could be told apart neither in messages nor in hints.

use super::error::{ConnectError, ProxyError};
use crate::url::Url;
use base64ct::{Base64, Encoding};
use futures::future::select_ok;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

/// The delay before a host's next address is tried in parallel (RFC 8305; `FallbackDelay` in Go's `net`).
const NEXT_ADDRESS_AFTER: Duration = Duration::from_millis(300);

/// The size limit for the response to a CONNECT request.
const PROXY_HEAD_BYTES_MAX: usize = 16 << 10;

/// An open connection.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// Connects to a server, through a proxy if there is one. An empty `server_name` means the host of the URL.
pub(super) async fn connect(
    server: &Url,
    server_name: &str,
    proxy: Option<&Url>,
    tls: Option<&Arc<ClientConfig>>,
) -> Result<Box<dyn Stream>, ConnectError> {
    let mut stream: Box<dyn Stream> = match proxy {
        None => Box::new(dial(&server.host, server.port()).await?),
        Some(proxy) => {
            let through = connect_through(proxy, server, tls).await;
            through.map_err(|source| ConnectError::Proxy {
                proxy: proxy.to_string(),
                source: Box::new(source),
            })?
        }
    };
    if server.is_secure() {
        let name = if server_name.is_empty() { &server.host } else { server_name };
        stream = tls_handshake(stream, name, tls).await?;
    }
    Ok(stream)
}

/// Connects to a proxy and, unless it forwards plain HTTP requests, opens a tunnel to the server.
async fn connect_through(
    proxy: &Url,
    server: &Url,
    tls: Option<&Arc<ClientConfig>>,
) -> Result<Box<dyn Stream>, ProxyError> {
    let mut stream: Box<dyn Stream> = Box::new(dial(&proxy.host, proxy.port()).await?);
    if proxy.is_secure() {
        stream = tls_handshake(stream, &proxy.host, tls).await?;
    }
    if !proxy.is_http() || server.is_secure() {
        open_tunnel(&mut stream, proxy, server).await?;
    }
    Ok(stream)
}

/// Turns a connection to a proxy into a connection to the server.
pub async fn open_tunnel(stream: &mut impl Stream, proxy: &Url, server: &Url) -> Result<(), ProxyError> {
    if proxy.is_http() {
        tunnel(stream, proxy, server).await
    } else {
        socks_handshake(stream, proxy, server).await
    }
}

async fn tls_handshake(
    stream: Box<dyn Stream>,
    name: &str,
    tls: Option<&Arc<ClientConfig>>,
) -> Result<Box<dyn Stream>, ConnectError> {
    let tls = tls.ok_or(ConnectError::TlsNotConfigured)?;
    let name = ServerName::try_from(name.to_owned());
    let name = name.map_err(|_| ConnectError::InvalidServerName)?;
    let secured = TlsConnector::from(tls.clone()).connect(name, stream).await;
    Ok(Box::new(secured.map_err(|error| ConnectError::from_error(&error))?))
}

/// Connects to the first of a host's addresses that accepts.
async fn dial(host: &str, port: u16) -> Result<TcpStream, ConnectError> {
    let found = tokio::net::lookup_host((host, port)).await;
    let found: Vec<_> = found.map(Iterator::collect).unwrap_or_default();
    if found.is_empty() {
        return Err(ConnectError::Dns { host: host.to_owned() });
    }
    let attempts = found.into_iter().zip(0_u32..).map(|(address, nth)| {
        Box::pin(async move {
            tokio::time::sleep(NEXT_ADDRESS_AFTER * nth).await;
            // An IPv4-mapped address must also work on a host without IPv6.
            TcpStream::connect((address.ip().to_canonical(), port)).await
        })
    });
    let (stream, _) = select_ok(attempts).await.map_err(|error| ConnectError::from_error(&error))?;
    // Nagle's algorithm would delay small requests.
    drop(stream.set_nodelay(true));
    Ok(stream)
}

/// Returns the `Proxy-Authorization` value if the proxy's URL has credentials.
pub fn proxy_authorization(proxy: &Url) -> Option<String> {
    proxy.login.as_ref().map(|(name, password)| basic_auth(name, password))
}

/// Returns the `Authorization` value for HTTP basic authentication.
pub fn basic_auth(name: &str, password: &str) -> String {
    format!("Basic {}", Base64::encode_string(format!("{name}:{password}").as_bytes()))
}

/// Opens a tunnel through an HTTP proxy.
async fn tunnel(stream: &mut impl Stream, proxy: &Url, server: &Url) -> Result<(), ProxyError> {
    let target = server.host_port();
    let login = proxy_authorization(proxy).map(|login| format!("Proxy-Authorization: {login}\r\n"));
    let login = login.unwrap_or_default();
    let request = format!("CONNECT {target} HTTP/1.1\r\nHost: {target}\r\n{login}\r\n");
    stream.write_all(request.as_bytes()).await?;
    let mut head = Vec::new();
    // Read byte by byte, because everything after the headers comes from the server.
    while !head.ends_with(b"\r\n\r\n") {
        if head.len() == PROXY_HEAD_BYTES_MAX {
            return Err(ProxyError::ResponseTooLong);
        }
        head.push(stream.read_u8().await?);
    }
    let head = String::from_utf8_lossy(&head);
    let status =
        head.lines().next().and_then(|line| line.split_once(' ')).map_or("", |(_, status)| status.trim());
    match status.get(..3) {
        Some("200") => Ok(()),
        Some("407") => Err(ProxyError::AuthenticationRequired),
        _ => Err(ProxyError::TunnelRejected { status: status.to_owned(), target }),
    }
}

/// Opens a tunnel through a SOCKS5 proxy (RFC 1928), which resolves the server's name. Authentication follows RFC 1929.
async fn socks_handshake(stream: &mut impl Stream, proxy: &Url, server: &Url) -> Result<(), ProxyError> {
    let sized = |text: &str| match u8::try_from(text.len()) {
        Ok(length) => Ok([&[length], text.as_bytes()].concat()),
        Err(_) => Err(ProxyError::SocksFieldTooLong),
    };

    // RFC 1928: the version, the number of methods, and the methods (0 is no authentication, 2 a password).
    let methods: &[u8] = if proxy.login.is_some() { &[5, 2, 0, 2] } else { &[5, 1, 0] };
    stream.write_all(methods).await?;
    let mut chosen = [0; 2];
    stream.read_exact(&mut chosen).await?;
    match (chosen, &proxy.login) {
        ([5, 0], _) => {}
        ([5, 2], Some((name, password))) => {
            // RFC 1929: version 1 of the username and password exchange.
            stream.write_all(&[vec![1], sized(name)?, sized(password)?].concat()).await?;
            stream.read_exact(&mut chosen).await?;
            if chosen[1] != 0 {
                return Err(ProxyError::SocksAuthenticationFailed);
            }
        }
        ([5, _], _) => return Err(ProxyError::SocksAuthenticationRequired),
        _ => return Err(ProxyError::NotSocks5),
    }

    // The address type is 1 for IPv4, 4 for IPv6, and 3 for a name, which the proxy resolves.
    let address = match server.host.parse() {
        Ok(IpAddr::V4(address)) => [&[1], address.octets().as_slice()].concat(),
        Ok(IpAddr::V6(address)) => [&[4], address.octets().as_slice()].concat(),
        Err(_) => [vec![3], sized(&server.host)?].concat(),
    };
    // The version, the CONNECT command, and a reserved byte.
    let request = [&[5, 1, 0], address.as_slice(), &server.port().to_be_bytes()].concat();
    stream.write_all(&request).await?;

    let mut reply = [0; 4];
    stream.read_exact(&mut reply).await?;
    if reply[1] != 0 {
        return Err(ProxyError::SocksRejected { target: server.host_port(), reply: reply[1] });
    }

    // Skip the bound address and port.
    let rest = match reply[3] {
        4 => 16,
        3 => usize::from(stream.read_u8().await?),
        _ => 4,
    };
    stream.read_exact(&mut vec![0; rest + 2]).await?;
    Ok(())
}
