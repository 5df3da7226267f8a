//! The table of protocols, and the [`Session`] trait that each protocol's module implements.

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
mod tcp;

pub(crate) use self::http::HttpError;
pub(crate) use s3::s3_host;

use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::expected::Expected;
use crate::target::TlsMode;
use crate::target::options::UrlOption;
pub(crate) use amqp::AmqpError;
use async_trait::async_trait;
pub(crate) use dns::DnsError;
use futures_util::future::BoxFuture;
pub(crate) use grpc::GrpcError;
pub(crate) use kafka::KafkaError;
pub(crate) use mysql::MySqlError;
pub(crate) use nats::NatsError;
pub use openapi::ContractError;
pub(crate) use openapi::{OpenApiError, read as read_contract};
pub(crate) use postgres::PostgresError;
pub(crate) use read_only::ReadOnlyError;
pub(crate) use redis::RedisError;
use ring::rand::{SystemRandom, generate};
use rules::comparison::BodyDigest;
pub(crate) use s3::S3Error;

/// What a probe with the URL option `write=true` stores.
pub(crate) const TEST_VALUE: &str = "seaworthy";

/// Returns a random suffix for the name of a test table, key or object.
pub(crate) fn random_suffix() -> String {
    let random = generate(&SystemRandom::new()).expect("the operating system gives random bytes");
    format!("{:016x}", u64::from_be_bytes(random.expose()))
}

type OpeningSession<'a> = BoxFuture<'a, Result<Box<dyn Session>, ProbeError>>;

/// What a server says about the permissions of a session.
#[derive(Debug, Default)]
pub(crate) struct Access {
    pub is_read_only: bool,
    /// Whether one of the schemas is missing or denied.
    pub lacks_schema: bool,
    /// The number of schemas that exist, if all of those are denied.
    pub denied_schemas: usize,
    /// Whether there are tables, and all are denied.
    pub lacks_tables: bool,
    /// Whether the same login certainly works without TLS.
    pub allows_plaintext: bool,
    /// The IP addresses of the clients that are logged in as the same user.
    pub clients: Vec<String>,
}

/// An authenticated connection to a server.
#[async_trait]
pub(crate) trait Session: Send {
    /// Runs one read-only query in the server's language. An empty query selects the protocol's default
    /// health check.
    async fn query(&mut self, query: &str) -> Result<String, ProbeError>;

    /// Returns whether the answer to the last query is the expected one.
    fn meets(&self, answer: &str, expected: &Expected) -> bool {
        expected.is_met_by(answer)
    }

    /// Returns the digest of the last HTTP response.
    fn body(&self) -> Option<BodyDigest> {
        None
    }

    /// Runs a statement that may write.
    async fn execute(&mut self, _statement: &str) -> Result<String, ProbeError> {
        Err(ProbeError::WritesUnsupported)
    }

    /// Stores [`TEST_VALUE`] under a new name, reads it, and removes it. Returns what was read.
    async fn write_and_read(&mut self, _name: &str) -> Result<String, ProbeError> {
        Err(ProbeError::WritesUnsupported)
    }

    /// Collects the server's health information into the context's result.
    async fn examine(&mut self, _context: &mut ProbeContext) -> Result<(), ProbeError> {
        Ok(())
    }

    /// Asks what the session may do, without trying it. An empty list stands for any schema.
    async fn access(&mut self, _schemas: &[String]) -> Result<Access, ProbeError> {
        Ok(Access::default())
    }

    /// Returns the IP addresses of the clients that are logged in as the same user, if the server shows them.
    async fn clients(&mut self) -> Result<Vec<String>, ProbeError> {
        Ok(Vec::new())
    }

    /// Returns whether the session can be reused for another query.
    fn is_open(&self) -> bool {
        true
    }
}

/// A URL scheme and its defaults.
#[derive(Debug)]
pub(crate) struct Scheme {
    pub name: &'static str,
    own_port: Option<u16>,
    pub tls_mode: TlsMode,
}

const fn scheme(name: &'static str, tls_mode: TlsMode) -> Scheme {
    Scheme { name, own_port: None, tls_mode }
}

impl Scheme {
    /// Sets a default port that only probes assume, because other clients give the scheme another meaning or port.
    const fn on_port(self, port: u16) -> Self {
        Self { own_port: Some(port), ..self }
    }

    /// Returns the default port.
    pub(crate) fn port(&self) -> Option<u16> {
        self.own_port.or_else(|| view::ports::of_scheme(self.name))
    }
}

/// The description and entry point of a protocol.
pub struct Protocol {
    /// A prefix for another protocol's URL, such as `openapi:`. Empty if the protocol has its own schemes.
    pub(crate) prefix: &'static str,
    pub(crate) schemes: &'static [Scheme],
    /// What a successful probe proves, for `--list` and the documentation.
    pub proves: &'static str,
    /// The meaning of `--query`.
    pub query: &'static str,
    /// The options that it has in addition to [`crate::COMMON_OPTIONS`]. `host`, `hostaddr`, `port` and `dbname` become part of
    /// the target's address.
    pub options: &'static [UrlOption],
    /// The environment variables that the usual client reads, each with the option that it sets. The first one that is set wins.
    pub variables: &'static [(&'static str, &'static str)],
    pub(crate) needs_host: bool,
    /// Connects and logs in.
    pub(crate) open: fn(&mut ProbeContext) -> OpeningSession<'_>,
}

impl Protocol {
    /// Returns whether the protocol uses HTTP URLs.
    pub(crate) fn is_http(&self) -> bool {
        self.prefix == "openapi:" || self.schemes.iter().any(|scheme| scheme.name == "http")
    }

    pub(crate) fn is_grpc(&self) -> bool {
        std::ptr::eq(self, &raw const grpc::PROTOCOL)
    }

    pub(crate) fn is_postgres(&self) -> bool {
        std::ptr::eq(self, &raw const postgres::PROTOCOL)
    }

    /// Returns whether `write=true` runs [`Session::write_and_read`]. The S3 probe reports each of its requests itself.
    pub(crate) fn has_write_test(&self) -> bool {
        !std::ptr::eq(self, &raw const s3::PROTOCOL)
            && self.options.iter().any(|option| option.name == "write")
    }

    pub(crate) fn has_unix_sockets(&self) -> bool {
        self.is_postgres() || std::ptr::eq(self, &raw const mysql::PROTOCOL)
    }

    /// Returns the protocol's prefix and schemes.
    pub fn names(&self) -> impl Iterator<Item = &'static str> {
        let prefix = Some(self.prefix.trim_end_matches(':')).filter(|prefix| !prefix.is_empty());
        prefix.into_iter().chain(self.schemes.iter().map(|scheme| scheme.name))
    }
}

/// All protocols. It is a static so that dependent crates do not instantiate their code again.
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

/// Returns the prefixes and schemes of all protocols.
pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    PROTOCOLS.iter().flat_map(|protocol| protocol.names())
}

/// Returns the protocol whose prefix starts `text`, and the rest of the text.
pub(crate) fn by_prefix(text: &str) -> Option<(&'static Protocol, &str)> {
    let with_prefix = PROTOCOLS.iter().filter(|protocol| !protocol.prefix.is_empty());
    with_prefix.copied().find_map(|protocol| Some((protocol, text.strip_prefix(protocol.prefix)?)))
}

pub(crate) fn by_scheme(name: &str) -> Option<(&'static Protocol, &'static Scheme)> {
    PROTOCOLS
        .iter()
        .copied()
        .find_map(|protocol| Some((protocol, protocol.schemes.iter().find(|scheme| scheme.name == name)?)))
}
