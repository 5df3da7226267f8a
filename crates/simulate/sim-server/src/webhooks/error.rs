//! Why a webhook call failed. The texts are those of Go's HTTP client and of client-go, because they reach users in the
//! API server's responses.

use super::tls::handshake_error_text;
use controlplane::status_error_text;
use host::tls::TlsConfigError;
use object::json::JsonError;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;

#[derive(Debug, thiserror::Error)]
pub(super) enum CallError {
    #[error(transparent)]
    Transport(#[from] TransportError),
    #[error(transparent)]
    Response(ResponseError),
}

/// No response arrived.
#[derive(Debug, thiserror::Error)]
pub(super) enum TransportError {
    #[error(transparent)]
    Url(hyper::http::uri::InvalidUri),
    #[error(transparent)]
    Request(hyper::http::Error),
    #[error(transparent)]
    Http(hyper::Error),
    /// The `caBundle` is not valid base64.
    #[error("{0}")]
    CaBundleEncoding(base64ct::Error),
    #[error("unable to load root certificates: no certificate in it")]
    CaBundle(#[source] TlsConfigError),
    #[error("dial tcp: lookup {host}: no such host")]
    NoSuchHost { host: String },
    #[error("dial tcp {address}: connect: {}", connect_error_text(source))]
    Connect { address: SocketAddr, source: io::Error },
    #[error("{}", handshake_error_text(.0))]
    Handshake(#[source] io::Error),
    #[error("EOF")]
    Eof,
}

/// The response cannot be used.
#[derive(Debug, thiserror::Error)]
pub(super) enum ResponseError {
    #[error("http: response body too large")]
    TooLarge,
    #[error("unexpected EOF")]
    Truncated,
    #[error("{}", status_error_text(*code, body))]
    Status { code: u16, body: String },
    #[error("0-length response with status code: {code} and content type: {content_type}")]
    Empty { code: u16, content_type: String },
    #[error("couldn't get version/kind; json parse error: {0}")]
    Json(#[source] JsonError),
}

fn connect_error_text(error: &io::Error) -> String {
    match error.kind() {
        ErrorKind::ConnectionRefused => "connection refused".to_owned(),
        ErrorKind::HostUnreachable => "no route to host".to_owned(),
        ErrorKind::NetworkUnreachable => "network is unreachable".to_owned(),
        ErrorKind::TimedOut => "connection timed out".to_owned(),
        _ => error.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_texts_match_go() {
        let address = SocketAddr::from(([127, 0, 0, 1], 9443));
        let refused = TransportError::Connect { address, source: ErrorKind::ConnectionRefused.into() };
        assert_eq!(refused.to_string(), "dial tcp 127.0.0.1:9443: connect: connection refused");
        assert_eq!(TransportError::Handshake(ErrorKind::UnexpectedEof.into()).to_string(), "EOF");
        let missing = ResponseError::Status { code: 404, body: String::new() };
        assert_eq!(missing.to_string(), "the server could not find the requested resource");
    }
}
