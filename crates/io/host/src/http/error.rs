//! Why a request got no usable response.

use crate::tls::{HandshakeError, TlsConfigError};
use std::error::Error;
use std::io::{self, ErrorKind};
use std::time::Duration;

/// Why an HTTP request failed. A response with an error status is not a failure.
#[derive(Clone, Debug, thiserror::Error)]
pub enum HttpError {
    #[error("the URL must start with http:// or https://")]
    InvalidUrl,
    #[error("the path of the URL is invalid")]
    InvalidPath,
    #[error("the host name is invalid")]
    InvalidHost,
    #[error("{name} contains a character that is not allowed in an HTTP header")]
    InvalidHeader { name: String },
    /// `server` is the scheme, host and port.
    #[error("cannot set up TLS for {server}: {source}")]
    TlsConfig { server: String, source: TlsConfigError },
    #[error(transparent)]
    Connect(#[from] ConnectError),
    #[error("the server did not respond within {}s", .0.as_secs())]
    Timeout(Duration),
    #[error("the response is larger than {bytes_max} bytes")]
    TooLarge { bytes_max: usize },
    #[error("the response contains invalid gzip data")]
    InvalidGzip,
    #[error("the server redirects to an invalid URL")]
    InvalidRedirect,
    #[error("the request was stopped after {limit} redirects; the last redirect was to {last}")]
    TooManyRedirects { limit: u32, last: String },
}

/// Why a connection could not be opened, or broke before the response was complete.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ConnectError {
    #[error("DNS lookup found no address for {host}")]
    Dns { host: String },
    #[error("connection refused")]
    Refused,
    #[error("no route to host")]
    NoRoute,
    /// The operating system gave up.
    #[error("connection timed out")]
    TimedOut,
    /// Our own connect timeout expired.
    #[error("connection timed out after {}s", .0.as_secs())]
    Deadline(Duration),
    /// The peer closed or reset the connection.
    #[error("the connection was closed before the response was complete")]
    Closed,
    #[error(transparent)]
    Tls(HandshakeError),
    #[error("the connection needs TLS, but Seaworthy's HTTP client has no TLS configuration")]
    TlsNotConfigured,
    #[error("the host name is not a valid TLS server name")]
    InvalidServerName,
    /// The variable's value is not repeated, because it may contain a password.
    #[error("{name} is not a valid proxy URL; expected a URL such as http://proxy.example.com:3128")]
    InvalidProxyVariable { name: &'static str },
    #[error("proxy {proxy}: {source}")]
    Proxy { proxy: String, source: Box<ProxyError> },
    /// Any other I/O or protocol error, in the words of the operating system or of hyper.
    #[error("{message}")]
    Io { message: String },
}

/// Why a proxy did not provide a connection to the server.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ProxyError {
    /// The connection to the proxy itself failed.
    #[error(transparent)]
    Connect(#[from] ConnectError),
    #[error(
        "the proxy's response to the CONNECT request is too long; check that the proxy URL points to an \
         HTTP proxy"
    )]
    ResponseTooLong,
    #[error("the proxy requires authentication; add USER:PASSWORD@ to the proxy URL")]
    AuthenticationRequired,
    #[error("the proxy rejected the request CONNECT {target} with {status:?}")]
    TunnelRejected { status: String, target: String },
    #[error("the proxy server does not use the SOCKS5 protocol; check the proxy URL")]
    NotSocks5,
    #[error("SOCKS5 limits host names, user names and passwords to 255 bytes")]
    SocksFieldTooLong,
    #[error("the SOCKS5 proxy requires authentication; add USER:PASSWORD@ to the proxy URL")]
    SocksAuthenticationRequired,
    #[error("the user name and password in the proxy URL were rejected")]
    SocksAuthenticationFailed,
    /// `reply` is the `REP` field of RFC 1928, §6.
    #[error("cannot reach {target}: {}", socks_reply(*.reply))]
    SocksRejected { target: String, reply: u8 },
}

impl From<io::Error> for ProxyError {
    fn from(error: io::Error) -> Self {
        Self::Connect(ConnectError::from_error(&error))
    }
}

fn socks_reply(reply: u8) -> &'static str {
    match reply {
        2 => "the proxy's rules do not allow the connection",
        3 | 4 => "no route to host",
        5 => "connection refused",
        6 => "connection timed out",
        _ => "the proxy gave no reason",
    }
}

impl ConnectError {
    /// Classifies an I/O, TLS or hyper error by its root cause.
    pub fn from_error(error: &(dyn Error + 'static)) -> Self {
        let is_incomplete =
            error.downcast_ref::<hyper::Error>().is_some_and(hyper::Error::is_incomplete_message);
        let mut next = Some(error);
        let mut kind = None;
        let mut message = String::new();
        while let Some(error) = next {
            if let Some(error) = error.downcast_ref::<rustls::Error>() {
                return Self::Tls(error.into());
            }
            message = error.to_string();
            // `io::Error::source` skips the wrapped error and returns that error's source.
            let io = error.downcast_ref::<io::Error>();
            kind = io.map(io::Error::kind).or(kind);
            let wrapped = io.and_then(io::Error::get_ref).map(|inner| inner as &(dyn Error + 'static));
            next = wrapped.or_else(|| error.source());
        }
        match kind {
            _ if is_incomplete => Self::Closed,
            Some(ErrorKind::ConnectionReset | ErrorKind::BrokenPipe | ErrorKind::UnexpectedEof) => {
                Self::Closed
            }
            Some(ErrorKind::ConnectionRefused) => Self::Refused,
            Some(ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable) => Self::NoRoute,
            Some(ErrorKind::TimedOut) => Self::TimedOut,
            _ => Self::Io { message },
        }
    }

    /// Returns the underlying error if the connection to a proxy failed, and `self` otherwise.
    pub fn root_cause(&self) -> &Self {
        match self {
            Self::Proxy { source, .. } => match &**source {
                ProxyError::Connect(cause) => cause,
                _ => self,
            },
            _ => self,
        }
    }
}
