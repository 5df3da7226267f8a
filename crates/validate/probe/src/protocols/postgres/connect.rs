//! Chooses the host and whether to use TLS, as libpq does.
//!
//! `tokio-postgres` would hide the duration of each phase and the hosts that it skips, and it never makes the second attempt of
//! `sslmode=allow` and `prefer`. It therefore gets a connection that is ready for the login.

use super::{Postgres, PostgresError};
use crate::codes;
use crate::connection::Connection;
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::protocols::Session;
use crate::result::Phase;
use crate::target::TlsMode::{self, Allowed, Disabled, Preferred};
use crate::target::{HostPort, Target};
use host::url::unescape;
use report::{Code, Outcome};
use ring::digest::{SHA256, SHA384, SHA512, digest};
use std::collections::VecDeque;
use tokio_postgres::config::{self, Config, SslMode, SslNegotiation};
use tokio_postgres::tls::{ChannelBinding, TlsConnect, TlsStream};
use x509_cert::certificate::{CertificateInner, Raw};
use x509_cert::der::oid::{ObjectIdentifier, db::rfc5912 as ids};
use x509_cert::der::{Decode, Encode};

const SSL_REQUEST: [u8; 8] = [0, 0, 0, 8, 4, 210, 22, 47];
/// The SQLSTATEs with which PostgreSQL and PgBouncer refuse a login.
const REFUSALS: [&str; 3] = ["28000", "28P01", "08P01"];
/// The errors after which the next host is tried.
const UNAVAILABLE: [Code; 4] =
    [codes::SERVER_NAME_UNKNOWN, codes::SERVER_UNREACHABLE, codes::SERVER_SILENT, codes::SERVER_NOT_READY];

/// Logs in to the first host that is available and has the required role. Any other failure ends the search.
pub(super) async fn open(context: &mut ProbeContext) -> Result<Box<dyn Session>, ProbeError> {
    let target = context.target.clone();
    let role = target.option("target_session_attrs").unwrap_or("any");
    let mut candidates: VecDeque<_> = target.hosts.iter().map(|host| (host, role)).collect();
    let mut unavailable = Vec::new();
    let mut outcome = None;
    while let Some((host, role)) = candidates.pop_front() {
        context.try_next_host();
        match open_host(context, host, role.trim_start_matches("prefer-")).await {
            Err(error) if error.code().is_some_and(|code| UNAVAILABLE.contains(&code)) => {
                unavailable.push((host, error));
            }
            Err(error)
                if matches!(error.without_phase(), ProbeError::Postgres(PostgresError::WrongRole { .. })) =>
            {
                candidates.extend(role.starts_with("prefer-").then_some((host, "any")));
                outcome = Some(Err(error));
            }
            last => {
                context.result.facts.extend((target.hosts.len() > 1).then(|| format!("chose host {host}")));
                outcome = Some(last);
                break;
            }
        }
    }
    let outcome = outcome.unwrap_or_else(|| Err(unavailable.pop().expect("a target has a host").1));
    for (host, error) in unavailable {
        context
            .result
            .add_finding(codes::SERVER_ADDRESS_DEAD, format!("host {host} is unavailable: {error}"));
    }
    if let Err(ProbeError::InPhase { phase, .. }) = &outcome {
        context.result.failed = Some(*phase);
    }
    Ok(Box::new(outcome?))
}

/// Logs in to one host. If TLS is optional and the server refuses the first attempt, a second one makes the other choice.
async fn open_host(context: &mut ProbeContext, host: &HostPort, role: &str) -> Result<Postgres, ProbeError> {
    let is_socket = context.target.dial_address(host).is_socket();
    let mode = if is_socket { Disabled } else { context.target.tls_mode() };
    let mut uses_tls = false;
    let first = match attempt(context, host, role, mode, &mut uses_tls).await {
        Err(error) if mode == Allowed || mode == Preferred && uses_tls => error,
        outcome => return outcome,
    };
    let has_tls_failed = context.result.failed.take() == Some(Phase::Tls);
    match first.without_phase() {
        ProbeError::Postgres(PostgresError::Server { state, .. }) if REFUSALS.contains(&&**state) => {}
        ProbeError::Io(_) | ProbeError::InvalidCertificate(_) if has_tls_failed => {}
        _ => return Err(first),
    }
    let (mode, how) = if uses_tls { (Allowed, "without TLS") } else { (Preferred, "with TLS") };
    match attempt(context, host, role, mode, &mut uses_tls).await {
        Err(last) if last.code() == Some(codes::SERVER_LOGIN) && last.to_string() != first.to_string() => {
            Err(PostgresError::BothAttempts { first: first.into(), how, second: last.into() }.into())
        }
        Ok(session) if has_tls_failed => {
            let title = format!("the connection is not encrypted, because the TLS handshake failed: {first}");
            context.result.add_finding_as(codes::SERVER_TLS, Outcome::Warn, title);
            Ok(session)
        }
        outcome => outcome,
    }
}

/// Makes one connection, without TLS if the mode is `Allowed`. Sets `uses_tls` even if the handshake or the login then fails.
async fn attempt(
    context: &mut ProbeContext,
    host: &HostPort,
    role: &str,
    mode: TlsMode,
    uses_tls: &mut bool,
) -> Result<Postgres, ProbeError> {
    let target = context.target.clone();
    let mut connection = context.connect_to_host(host).await?;

    // Unlike libpq, this ignores `sslnegotiation=direct` below `sslmode=require`.
    *uses_tls = mode > Preferred && target.option("sslnegotiation") == Some("direct")
        || mode >= Preferred && context.phase(Phase::Tls, request_tls(&mut connection, mode)).await?;
    if *uses_tls {
        connection = context.start_tls(connection, &[b"postgresql"]).await?;
    }
    let session = context.phase(Phase::Login, log_in(&target, connection, role)).await?;
    context.result.facts.extend((mode != Disabled && !*uses_tls).then(|| "not encrypted".to_owned()));
    Ok(session)
}

async fn request_tls(connection: &mut Connection, mode: TlsMode) -> Result<bool, ProbeError> {
    connection.send(SSL_REQUEST).await?;
    match connection.byte().await? {
        b'S' => Ok(true),
        b'N' if mode == Preferred => Ok(false),
        b'N' => Err(ProbeError::TlsNotOffered),
        _ => Err(ProbeError::WrongProtocol { protocol: "PostgreSQL" }),
    }
}

async fn log_in(target: &Target, connection: Connection, role: &str) -> Result<Postgres, ProbeError> {
    let mut config = Config::new();
    let user = if target.user.is_empty() { "postgres" } else { &target.user };
    config.user(user).dbname(if target.path.is_empty() { user.to_owned() } else { unescape(&target.path) });
    config.application_name(target.option("application_name").unwrap_or("seaworthy"));
    if let Some(password) = &target.password {
        config.password(password.expose());
    }
    // The server splits the options at whitespace, unless a backslash precedes it.
    let escape = |path: &str| path.replace('\\', "\\\\").replace(char::is_whitespace, "\\ ");
    let schema = target.option("currentSchema").map(|path| format!(" -c search_path={}", escape(path)));
    let options = target.option("options").unwrap_or_default().to_owned() + &schema.unwrap_or_default();
    if !options.is_empty() {
        config.options(options);
    }
    config.channel_binding(match target.option("channel_binding") {
        Some("disable") => config::ChannelBinding::Disable,
        Some("require") => config::ChannelBinding::Require,
        _ => config::ChannelBinding::Prefer,
    });
    // With these settings, the library sends nothing before it calls `Negotiated`.
    config.ssl_mode(SslMode::Require).ssl_negotiation(SslNegotiation::Direct);
    let (client, task) = config.connect_raw(connection, Negotiated).await?;
    let mut session = Postgres { client, connection_task: [task].into_iter().collect() };
    let (sql, expected, actual, code) = match role {
        "any" => return Ok(session),
        "read-write" | "master" => {
            ("show transaction_read_only", "off", "read-only", codes::SERVER_READ_ONLY)
        }
        "read-only" => ("show transaction_read_only", "on", "writable", codes::SERVER_ANSWER),
        "primary" => ("select pg_is_in_recovery()", "f", "a replica", codes::SERVER_READ_ONLY),
        _ => ("select pg_is_in_recovery()", "t", "a primary", codes::SERVER_ANSWER),
    };
    let has_role = super::rows(&session.run(sql).await?) == expected;
    if has_role { Ok(session) } else { Err(PostgresError::WrongRole { actual, code }.into()) }
}

/// Passes on a connection whose TLS handshake, if it has one, is complete.
struct Negotiated;

impl TlsConnect<Connection> for Negotiated {
    type Stream = Connection;
    type Error = std::convert::Infallible;
    type Future = std::future::Ready<Result<Connection, Self::Error>>;

    fn connect(self, connection: Connection) -> Self::Future {
        std::future::ready(Ok(connection))
    }
}

impl TlsStream for Connection {
    /// Hashes the server's certificate with the hash function of its signature, but at least SHA-256 (RFC 5929, section 4.1).
    fn channel_binding(&self) -> ChannelBinding {
        let Some(certificate) = &self.server_certificate else { return ChannelBinding::none() };
        let read = CertificateInner::<Raw>::from_der(certificate);
        let algorithm = read.and_then(|read| read.signature_algorithm().to_der()).unwrap_or_default();
        // RSA-PSS names the hash function in its parameters.
        let has = |id: ObjectIdentifier| algorithm.windows(id.as_bytes().len()).any(|at| at == id.as_bytes());
        let stronger = [
            (&SHA512, [ids::SHA_512_WITH_RSA_ENCRYPTION, ids::ECDSA_WITH_SHA_512, ids::ID_SHA_512]),
            (&SHA384, [ids::SHA_384_WITH_RSA_ENCRYPTION, ids::ECDSA_WITH_SHA_384, ids::ID_SHA_384]),
        ];
        let function = stronger.into_iter().find(|(_, ids)| ids.map(has).contains(&true));
        let hash = digest(function.map_or(&SHA256, |(function, _)| function), certificate);
        ChannelBinding::tls_server_end_point(hash.as_ref().to_vec())
    }
}
