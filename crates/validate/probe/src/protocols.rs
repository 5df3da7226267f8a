//! The protocols that are spoken: one row each, and a module that knows its messages.

mod amqp;
mod codec;
mod dns;
mod grpc;
mod http;
mod kafka;
mod mysql;
mod nats;
mod openapi;
mod postgres;
mod read_only;
mod redis;
mod s3;
mod scram;
mod tcp;

pub(crate) use self::http::HttpError;
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::target::TlsMode;
pub(crate) use amqp::AmqpError;
pub(crate) use dns::DnsError;
pub(crate) use grpc::GrpcError;
pub(crate) use kafka::KafkaError;
pub(crate) use mysql::MySqlError;
pub(crate) use nats::NatsError;
pub use openapi::ContractError;
pub(crate) use openapi::{OpenApiError, read as read_contract};
pub(crate) use postgres::PostgresError;
pub(crate) use read_only::ReadOnlyError;
pub(crate) use redis::RedisError;
pub(crate) use s3::S3Error;
pub(crate) use scram::ScramError;
use std::pin::Pin;

/// An answer that comes later.
pub(crate) type ProbeFuture<'a, T> = Pin<Box<dyn Future<Output = Result<T, ProbeError>> + Send + 'a>>;

/// A server that has let in who asks.
pub(crate) trait Session: Send {
    /// Asks one question in the server's own language; an empty one is the simplest that shows that it works.
    fn query<'a>(&'a mut self, query: &'a str) -> ProbeFuture<'a, String>;

    /// Changes something, in the server's own language.
    fn execute<'a>(&'a mut self, _statement: &'a str) -> ProbeFuture<'a, String> {
        Box::pin(async { Err(ProbeError::WritesUnsupported) })
    }

    /// Finds out how the server is.
    fn examine<'a>(&'a mut self, context: &'a mut ProbeContext) -> ProbeFuture<'a, ()>;

    /// Tells whether it can be asked again.
    fn is_open(&self) -> bool {
        true
    }
}

/// What an address begins with.
#[derive(Debug)]
pub(crate) struct Scheme {
    pub name: &'static str,
    /// The usual port; 0 if there is none.
    pub port: u16,
    pub tls_mode: TlsMode,
}

const fn scheme(name: &'static str, port: u16, tls_mode: TlsMode) -> Scheme {
    Scheme { name, port, tls_mode }
}

/// A protocol.
pub struct Protocol {
    /// What stands before the address of another protocol; empty if it has addresses of its own.
    pub(crate) prefix: &'static str,
    pub(crate) schemes: &'static [Scheme],
    /// What a probe proves.
    pub proves: &'static str,
    /// What `--query` is.
    pub query: &'static str,
    /// The options that an address may have, each with what it says.
    pub options: &'static [(&'static str, &'static str)],
    pub(crate) password_variable: &'static str,
    pub(crate) needs_host: bool,
    /// Goes through all phases up to the login.
    pub(crate) open: for<'a> fn(&'a mut ProbeContext) -> ProbeFuture<'a, Box<dyn Session>>,
}

impl Protocol {
    /// Returns whether its addresses are those of a web server.
    pub(crate) fn is_http(&self) -> bool {
        self.prefix == "openapi:" || self.schemes.iter().any(|scheme| scheme.name == "http")
    }

    /// Gives what its addresses begin with.
    pub fn names(&self) -> impl Iterator<Item = &'static str> {
        let prefix = Some(self.prefix.trim_end_matches(':')).filter(|prefix| !prefix.is_empty());
        prefix.into_iter().chain(self.schemes.iter().map(|scheme| scheme.name))
    }
}

/// Every protocol. A static, so that no other crate compiles them again.
pub static PROTOCOLS: &[&Protocol] = &[
    &postgres::PROTOCOL,
    &mysql::PROTOCOL,
    &redis::PROTOCOL,
    &kafka::PROTOCOL,
    &amqp::PROTOCOL,
    &nats::PROTOCOL,
    &s3::PROTOCOL,
    &http::PROTOCOL,
    &grpc::PROTOCOL,
    &openapi::PROTOCOL,
    &dns::PROTOCOL,
    &tcp::TLS,
    &tcp::TCP,
];

/// Gives what addresses may begin with.
pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    PROTOCOLS.iter().flat_map(|protocol| protocol.names())
}

/// Finds the protocol that stands before another's address, and that address.
pub(crate) fn by_prefix(text: &str) -> Option<(&'static Protocol, &str)> {
    let with_prefix = PROTOCOLS.iter().filter(|protocol| !protocol.prefix.is_empty());
    with_prefix.copied().find_map(|protocol| Some((protocol, text.strip_prefix(protocol.prefix)?)))
}

/// Finds the protocol of an address.
pub(crate) fn by_scheme(name: &str) -> Option<(&'static Protocol, &'static Scheme)> {
    PROTOCOLS
        .iter()
        .copied()
        .find_map(|protocol| Some((protocol, protocol.schemes.iter().find(|scheme| scheme.name == name)?)))
}
