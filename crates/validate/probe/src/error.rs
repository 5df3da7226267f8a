//! Errors that end a probe, and the finding code of each.

use crate::codes;
use crate::connection::RESPONSE_BYTES_MAX;
use crate::protocols::{
    AmqpError, DnsError, GrpcError, HttpError, KafkaError, MySqlError, NatsError, OpenApiError,
    PostgresError, ReadOnlyError, RedisError, S3Error,
};
use crate::result::Phase;
use bytes::TryGetError;
use host::http::ConnectError;
use host::tls::{HandshakeError, TlsConfigError};
use report::Code;
use std::io;

use std::time::Duration;

/// The reason why a probe stopped. Errors of a single protocol are declared in its module.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ProbeError {
    /// Records the phase in which another error occurred.
    #[error("{source}")]
    InPhase { phase: Phase, source: Box<Self> },
    #[error("timed out after {}s", .limit.as_secs_f64())]
    Timeout { phase: Phase, limit: Duration },
    /// An error response, in the server's own words.
    #[error("{message}")]
    Server { code: Option<Code>, message: String },

    #[error("no IP address found for {host}")]
    UnknownHost { host: String },
    #[error("{}", ConnectError::from_error(.0))]
    Io(#[source] io::Error),
    #[error("the server closed the connection before the response was complete")]
    ConnectionClosed,

    #[error(transparent)]
    TlsConfig(TlsConfigError),
    #[error("the host name is not a valid TLS server name")]
    InvalidServerName,
    #[error("the server does not support TLS")]
    TlsNotOffered,
    #[error(
        "the server does not support the application protocol that the probe offered through ALPN ({offered})"
    )]
    ApplicationProtocolRejected { offered: String },
    #[error("the server sent unexpected data before the TLS handshake")]
    UnexpectedData,
    #[error("{}", ConnectError::from_error(.0))]
    InvalidCertificate(#[source] io::Error),

    #[error("the server does not use the {protocol} protocol")]
    WrongProtocol { protocol: &'static str },
    #[error("the server's response is incomplete")]
    Truncated,
    #[error("the server's response is larger than {} MiB; check that the URL has the right protocol and port", RESPONSE_BYTES_MAX >> 20)]
    ResponseTooLarge,
    #[error("the query is too long for the server's protocol")]
    QueryTooLong,
    #[error("unexpected response to {query:?} (expected {expected})")]
    WrongResponse { query: &'static str, expected: &'static str },
    #[error("the server's response does not match the value of --expect")]
    ExpectationNotMet,

    #[error("Seaworthy can test database writes only on PostgreSQL and MySQL")]
    WritesUnsupported,
    #[error("Seaworthy stopped testing the database, because too many test writes failed")]
    TooManyFailedWrites,
    #[error("the database returned an invalid row count for Seaworthy's test table")]
    InvalidRowCount,

    #[error(transparent)]
    Amqp(#[from] AmqpError),
    #[error(transparent)]
    Dns(#[from] DnsError),
    #[error(transparent)]
    Grpc(#[from] GrpcError),
    #[error(transparent)]
    Http(#[from] HttpError),
    #[error(transparent)]
    Kafka(#[from] KafkaError),
    #[error(transparent)]
    MySql(#[from] MySqlError),
    #[error(transparent)]
    Nats(#[from] NatsError),
    #[error(transparent)]
    OpenApi(#[from] OpenApiError),
    #[error(transparent)]
    Postgres(#[from] PostgresError),
    #[error(transparent)]
    ReadOnly(#[from] ReadOnlyError),
    #[error(transparent)]
    Redis(#[from] RedisError),
    #[error(transparent)]
    S3(#[from] S3Error),
}

impl ProbeError {
    /// Returns the error without its phase.
    pub(crate) fn without_phase(&self) -> &Self {
        if let Self::InPhase { source, .. } = self { source.without_phase() } else { self }
    }

    /// Returns whether the query was not sent for lack of a privilege, which says nothing about the server's health.
    pub(crate) fn is_inconclusive(&self) -> bool {
        match self {
            Self::InPhase { source, .. } => source.is_inconclusive(),
            error => matches!(error, Self::Redis(RedisError::NotVerified { .. })),
        }
    }

    /// Returns whether a client with a valid certificate might not get this error.
    pub(crate) fn may_need_client_certificate(&self) -> bool {
        match self {
            Self::InPhase { source, .. }
            | Self::Http(HttpError::Elsewhere { source, .. })
            | Self::Redis(RedisError::Redirection { source, .. }) => source.may_need_client_certificate(),
            Self::Postgres(PostgresError::BothAttempts { first, second, .. }) => {
                first.may_need_client_certificate() || second.may_need_client_certificate()
            }

            Self::Io(error) | Self::InvalidCertificate(error) => {
                is_tls_alert(&ConnectError::from_error(error))
            }
            Self::Http(HttpError::Protocol(error) | HttpError::Http2(error)) => {
                is_tls_alert(&ConnectError::from_error(error))
            }
            Self::Redis(RedisError::Connection(error)) => is_tls_alert(error),
            Self::TlsConfig(
                TlsConfigError::InvalidCertificate
                | TlsConfigError::KeyMismatch
                | TlsConfigError::UnusableCertificate(_),
            ) => true,

            // These are the server's words. PostgreSQL, for example, has one SQLSTATE for this and for an unknown role.
            Self::Server { message, .. }
            | Self::Postgres(PostgresError::Server { message, .. })
            | Self::MySql(MySqlError::Server { message, .. })
            | Self::Kafka(KafkaError::LoginRejected { message, .. })
            | Self::Grpc(GrpcError::Status { message, .. }) => message.contains("client certificate"),
            _ => false,
        }
    }

    /// Returns the finding code, or `None` if the code of the current phase applies.
    pub(crate) fn code(&self) -> Option<Code> {
        match self {
            Self::InPhase { phase, source } => source.code().or(Some(phase.code())),
            Self::Timeout { phase, .. } => (*phase > Phase::Connect).then_some(codes::SERVER_SILENT),
            Self::Server { code, .. } => *code,
            Self::Postgres(error) => error.code(),
            Self::TlsNotOffered => Some(codes::SERVER_TLS),
            Self::InvalidCertificate(_) => Some(codes::SERVER_CERTIFICATE),
            Self::WrongProtocol { .. } => Some(codes::SERVER_ANSWER),
            Self::Http(HttpError::Elsewhere { source, .. }) => source.code(),
            Self::Http(HttpError::Unauthorized { .. }) => Some(codes::SERVER_LOGIN),
            Self::Amqp(error) => Some(error.code()),
            Self::Dns(error) => error.code(),
            Self::MySql(error) => error.code(),
            _ => None,
        }
    }
}

/// Only TLS 1.3 has an alert for a missing client certificate, so any alert may stand for it.
fn is_tls_alert(error: &ConnectError) -> bool {
    matches!(error, ConnectError::Tls(HandshakeError::Alert(_) | HandshakeError::NoAgreement(_)))
}

impl From<io::Error> for ProbeError {
    /// Unwraps the errors of a [`crate::connection::Connection`] that a library used as its stream.
    fn from(error: io::Error) -> Self {
        error.downcast().unwrap_or_else(Self::Io)
    }
}

impl From<TryGetError> for ProbeError {
    fn from(_: TryGetError) -> Self {
        Self::Truncated
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_alerts_and_the_server_ask_for_a_client_certificate() {
        use rustls::AlertDescription::{CertificateRequired, HandshakeFailure};

        for alert in [CertificateRequired, HandshakeFailure] {
            let source = Box::new(ProbeError::Io(io::Error::other(rustls::Error::AlertReceived(alert))));
            assert!(ProbeError::InPhase { phase: Phase::Login, source }.may_need_client_certificate());
        }

        for (message, expected) in
            [("connection requires a valid client certificate", true), ("role does not exist", false)]
        {
            let error = PostgresError::Server { state: "28000".to_owned(), message: message.to_owned() };
            assert_eq!(ProbeError::from(error).may_need_client_certificate(), expected);
        }

        let own_words = ProbeError::WrongResponse { query: "PING", expected: "no client certificate" };
        assert!(!own_words.may_need_client_certificate());
        assert!(!ProbeError::ConnectionClosed.may_need_client_certificate());
    }

    #[test]
    fn the_innermost_code_wins() {
        let within = |phase, error| ProbeError::InPhase { phase, source: Box::new(error) };
        assert_eq!(ProbeError::Truncated.code(), None);
        assert_eq!(within(Phase::Login, ProbeError::TlsNotOffered).code(), Some(codes::SERVER_TLS));
        // An HTTP session reconnects in the middle of a query.
        let reconnect = within(Phase::Query, within(Phase::Connect, ProbeError::ConnectionClosed));
        assert_eq!(reconnect.code(), Some(codes::SERVER_UNREACHABLE));
        assert_eq!(reconnect.to_string(), ProbeError::ConnectionClosed.to_string());
    }
}
