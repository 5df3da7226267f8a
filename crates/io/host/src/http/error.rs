//! Why a request got no usable response.

use crate::tls::{HandshakeError, TlsConfigError};
use std::error::Error;
use std::io::{self, ErrorKind};
use std::time::Duration;

/// Why an HTTP request failed. A response with an error status is not a failure.
#[derive(Clone, Debug, thiserror::Error)]
pub enum HttpError {
    #[error("its address must begin with http:// or https://")]
    InvalidUrl,
    #[error("the path is none")]
    InvalidPath,
    #[error("the host is none")]
    InvalidHost,
    #[error("{name} cannot be sent: it holds a character that no header has")]
    InvalidHeader { name: String },
    /// `server` is the scheme, host and port.
    #[error("no credentials for {server}: {source}")]
    TlsConfig { server: String, source: TlsConfigError },
    #[error(transparent)]
    Connect(#[from] ConnectError),
    #[error("no answer within {} s", .0.as_secs())]
    Timeout(Duration),
    #[error("the answer is larger than {bytes_max} bytes")]
    TooLarge { bytes_max: usize },
    #[error("the answer is packed, and cannot be unpacked")]
    InvalidGzip,
    #[error("it redirects to what is no address")]
    InvalidRedirect,
    #[error("it redirects more than {limit} times, lastly to {last}")]
    TooManyRedirects { limit: u32, last: String },
}

/// Why a connection could not be opened, or broke before the response was complete.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ConnectError {
    #[error("dns lookup found no address for {host}")]
    Dns { host: String },
    #[error("connection refused")]
    Refused,
    #[error("no way leads there")]
    NoRoute,
    /// The operating system gave up.
    #[error("connecting took too long")]
    TimedOut,
    /// Our own connect timeout expired.
    #[error("no connection within {} s", .0.as_secs())]
    Deadline(Duration),
    /// The peer closed or reset the connection.
    #[error("the connection was closed before the answer had come")]
    Closed,
    #[error(transparent)]
    Tls(HandshakeError),
    #[error("TLS was not made ready")]
    TlsNotConfigured,
    #[error("its name is none that a certificate could have")]
    InvalidServerName,
    /// The variable's value is not repeated, because it may contain a password.
    #[error("{name} names no proxy: write it as in http://proxy.example.com:3128")]
    InvalidProxyVariable { name: &'static str },
    #[error("the proxy {proxy}: {source}")]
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
    #[error("it does not answer as a proxy does")]
    ResponseTooLong,
    #[error("it wants a name and a password: write them into its address")]
    AuthenticationRequired,
    #[error("it answers {status:?} when asked for {target}")]
    TunnelRejected { status: String, target: String },
    #[error("it does not speak SOCKS 5")]
    NotSocks5,
    #[error("SOCKS has no room for names and passwords of more than 255 bytes")]
    SocksFieldTooLong,
    #[error("it wants a login that its address does not hold")]
    SocksAuthenticationRequired,
    #[error("it does not accept the name and the password in its address")]
    SocksAuthenticationFailed,
    /// `reply` is the `REP` field of RFC 1928, §6.
    #[error("it cannot reach {target}: {}", socks_reply(*.reply))]
    SocksRejected { target: String, reply: u8 },
}

impl From<io::Error> for ProxyError {
    fn from(error: io::Error) -> Self {
        Self::Connect(ConnectError::from_error(&error))
    }
}

fn socks_reply(reply: u8) -> &'static str {
    match reply {
        2 => "its rules do not allow it",
        3 | 4 => "no way leads there",
        5 => "connection refused",
        6 => "connecting took too long",
        _ => "it did not say why",
    }
}

impl ConnectError {
    /// Classifies an I/O, TLS or hyper error by its root cause.
    pub fn from_error(error: &(dyn Error + 'static)) -> Self {
        let is_incomplete =
            error.downcast_ref::<hyper::Error>().is_some_and(hyper::Error::is_incomplete_message);
        let (mut next, mut kind, mut message) = (Some(error), None, String::new());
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
