//! Connections: straight or through a proxy, with TLS or without.

use super::url::Url;
use crate::tls;
use base64ct::{Base64, Encoding};
use futures::future::select_ok;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use std::io::{Error, ErrorKind};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

/// How long after one of a host's addresses the next is tried beside it (RFC 8305; `FallbackDelay` in Go's `net`).
const NEXT_ADDRESS_AFTER: Duration = Duration::from_millis(300);

/// The longest head with which a proxy may answer, in bytes.
const PROXY_HEAD_BYTES_MAX: usize = 16 << 10;

/// Bytes both ways.
pub(super) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// Puts an error of a connection into words, without the layers it came through.
pub fn reason(error: &(dyn std::error::Error + 'static)) -> String {
    Lost::from_error(error).reason
}

/// Why there is no connection, or no answer on it.
#[derive(Debug)]
pub(super) struct Lost {
    pub reason: String,
    /// Whether the other side hung up, after which client-go tries again.
    pub hung_up: bool,
}

impl Lost {
    pub(super) fn new(reason: impl Into<String>) -> Self {
        Self { reason: reason.into(), hung_up: false }
    }

    /// Puts an error into words, without the layers it came through.
    pub(super) fn from_error(error: &(dyn std::error::Error + 'static)) -> Self {
        let cut_off = error.downcast_ref::<hyper::Error>().is_some_and(hyper::Error::is_incomplete_message);
        let (mut next, mut kind, mut innermost) = (Some(error), None, String::new());
        while let Some(error) = next {
            if let Some(error) = error.downcast_ref::<rustls::Error>() {
                return Self::new(tls::words(error));
            }
            innermost = error.to_string();
            // The source of an `io::Error` is that of what it wraps, not what it wraps.
            let io = error.downcast_ref::<Error>();
            kind = io.map(Error::kind).or(kind);
            let wrapped =
                io.and_then(Error::get_ref).map(|inner| inner as &(dyn std::error::Error + 'static));
            next = wrapped.or_else(|| error.source());
        }
        let ended = [ErrorKind::ConnectionReset, ErrorKind::BrokenPipe, ErrorKind::UnexpectedEof];
        if cut_off || kind.is_some_and(|kind| ended.contains(&kind)) {
            let reason = "the connection was closed before the answer had come".to_owned();
            return Self { reason, hung_up: true };
        }
        Self::new(match kind {
            Some(ErrorKind::ConnectionRefused) => "connection refused".to_owned(),
            Some(ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable) => {
                "no way leads there".to_owned()
            }
            Some(ErrorKind::TimedOut) => "connecting took too long".to_owned(),
            _ => innermost,
        })
    }
}

/// Connects to a server, through a proxy if there is one, as far as the first request.
pub(super) async fn connect(
    server: &Url,
    server_name: &str,
    proxy: Option<&Url>,
    tls: Option<&Arc<ClientConfig>>,
) -> Result<Box<dyn Stream>, Lost> {
    let mut stream: Box<dyn Stream> = match proxy {
        None => Box::new(dial(&server.host, server.port()).await?),
        Some(proxy) => {
            let through = through(proxy, server, tls).await;
            through.map_err(|lost| Lost { reason: format!("the proxy {proxy}: {}", lost.reason), ..lost })?
        }
    };
    if server.is_secure() {
        let name = if server_name.is_empty() { &server.host } else { server_name };
        stream = secure(stream, name, tls).await?;
    }
    Ok(stream)
}

/// Connects to a proxy and lets it connect on.
async fn through(
    proxy: &Url,
    server: &Url,
    tls: Option<&Arc<ClientConfig>>,
) -> Result<Box<dyn Stream>, Lost> {
    let mut stream: Box<dyn Stream> = Box::new(dial(&proxy.host, proxy.port()).await?);
    if proxy.is_secure() {
        stream = secure(stream, &proxy.host, tls).await?;
    }
    if proxy.scheme.starts_with("socks5") {
        ask_socks(&mut stream, proxy, server).await?;
    } else if server.is_secure() {
        tunnel(&mut stream, proxy, server).await?;
    }
    Ok(stream)
}

async fn secure(
    stream: Box<dyn Stream>,
    name: &str,
    tls: Option<&Arc<ClientConfig>>,
) -> Result<Box<dyn Stream>, Lost> {
    let tls = tls.ok_or_else(|| Lost::new("TLS was not made ready"))?;
    let name = ServerName::try_from(name.to_owned());
    let name = name.map_err(|_| Lost::new("its name is none that a certificate could have"))?;
    let secured = TlsConnector::from(tls.clone()).connect(name, stream).await;
    Ok(Box::new(secured.map_err(|error| Lost::from_error(&error))?))
}

/// Connects to whichever of a host's addresses answers first.
async fn dial(host: &str, port: u16) -> Result<TcpStream, Lost> {
    let found = tokio::net::lookup_host((host, port)).await;
    let found: Vec<_> = found.map(Iterator::collect).unwrap_or_default();
    if found.is_empty() {
        return Err(Lost::new(format!("dns lookup found no address for {host}")));
    }
    let attempts = found.into_iter().zip(0_u32..).map(|(address, nth)| {
        Box::pin(async move {
            tokio::time::sleep(NEXT_ADDRESS_AFTER * nth).await;
            // An IPv4 address written as one of IPv6 is reached without IPv6, too.
            TcpStream::connect((address.ip().to_canonical(), port)).await
        })
    });
    let (stream, _) = select_ok(attempts).await.map_err(|error| Lost::from_error(&error))?;
    // Requests are small and waited for.
    drop(stream.set_nodelay(true));
    Ok(stream)
}

/// Gives the header by which a proxy knows who asks, if its address says who does.
pub(super) fn proxy_authorization(proxy: &Url) -> Option<String> {
    proxy.login.as_ref().map(|(name, password)| basic(name, password))
}

/// Gives a name and a password as the header `Authorization` has them.
pub(super) fn basic(name: &str, password: &str) -> String {
    format!("Basic {}", Base64::encode_string(format!("{name}:{password}").as_bytes()))
}

/// Asks an HTTP proxy for a tunnel to a server.
async fn tunnel(stream: &mut Box<dyn Stream>, proxy: &Url, server: &Url) -> Result<(), Lost> {
    let place = server.place();
    let login = proxy_authorization(proxy).map(|login| format!("Proxy-Authorization: {login}\r\n"));
    let login = login.unwrap_or_default();
    let request = format!("CONNECT {place} HTTP/1.1\r\nHost: {place}\r\n{login}\r\n");
    let lost = |error: Error| Lost::from_error(&error);
    stream.write_all(request.as_bytes()).await.map_err(lost)?;
    let mut head = Vec::new();
    // Byte by byte, for what follows the head belongs to the server.
    while !head.ends_with(b"\r\n\r\n") {
        if head.len() == PROXY_HEAD_BYTES_MAX {
            return Err(Lost::new("it does not answer as a proxy does"));
        }
        head.push(stream.read_u8().await.map_err(lost)?);
    }
    let head = String::from_utf8_lossy(&head);
    let status =
        head.lines().next().and_then(|line| line.split_once(' ')).map_or("", |(_, status)| status.trim());
    match status.get(..3) {
        Some("200") => Ok(()),
        Some("407") => Err(Lost::new("it wants a name and a password: write them into its address")),
        _ => Err(Lost::new(format!("it answers {status:?} when asked for {place}"))),
    }
}

/// Asks a SOCKS proxy for a server by its name (RFC 1928), with name and password if its address has them (RFC 1929).
async fn ask_socks(stream: &mut Box<dyn Stream>, proxy: &Url, server: &Url) -> Result<(), Lost> {
    let lost = |error: Error| Lost::from_error(&error);
    let long = |_| Lost::new("SOCKS has no room for names and passwords of more than 255 bytes");
    let sized = |text: &str| Ok([&[u8::try_from(text.len()).map_err(long)?], text.as_bytes()].concat());
    let methods: &[u8] = if proxy.login.is_some() { &[5, 2, 0, 2] } else { &[5, 1, 0] };
    stream.write_all(methods).await.map_err(lost)?;
    let mut chosen = [0; 2];
    stream.read_exact(&mut chosen).await.map_err(lost)?;
    match (chosen, &proxy.login) {
        ([5, 0], _) => {}
        ([5, 2], Some((name, password))) => {
            stream.write_all(&[vec![1], sized(name)?, sized(password)?].concat()).await.map_err(lost)?;
            stream.read_exact(&mut chosen).await.map_err(lost)?;
            if chosen[1] != 0 {
                return Err(Lost::new("it does not accept the name and the password in its address"));
            }
        }
        ([5, _], _) => return Err(Lost::new("it wants a login that its address does not hold")),
        _ => return Err(Lost::new("it does not speak SOCKS 5")),
    }
    let address = match server.host.parse() {
        Ok(IpAddr::V4(address)) => [&[1], address.octets().as_slice()].concat(),
        Ok(IpAddr::V6(address)) => [&[4], address.octets().as_slice()].concat(),
        Err(_) => [vec![3], sized(&server.host)?].concat(),
    };
    let request = [&[5, 1, 0], address.as_slice(), &server.port().to_be_bytes()].concat();
    stream.write_all(&request).await.map_err(lost)?;
    let mut answer = [0; 4];
    stream.read_exact(&mut answer).await.map_err(lost)?;
    let why = match answer[1] {
        0 => "",
        2 => "its rules do not allow it",
        3 | 4 => "no way leads there",
        5 => "connection refused",
        6 => "connecting took too long",
        _ => "it did not say why",
    };
    if !why.is_empty() {
        return Err(Lost::new(format!("it cannot reach {}: {why}", server.place())));
    }
    // It names the address from which it connects, which nobody needs.
    let rest = match answer[3] {
        4 => 16,
        3 => usize::from(stream.read_u8().await.map_err(lost)?),
        _ => 4,
    };
    stream.read_exact(&mut vec![0; rest + 2]).await.map_err(lost)?;
    Ok(())
}
