//! Probes a server on behalf of a workload that calls it, with no settings but that workload's environment.
//!
//! These probes are generated, so they know less than the workload does: its CA certificates, client certificates and
//! paths are missing. A response that this could explain leaves the call unverified instead of failing it.

mod login;
mod protocol;

pub use protocol::{known_scheme, scheme_of_port};

use crate::codes;
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::protocols::{GrpcError, HttpError, KafkaError, RedisError};
use crate::result::{Phase, ProbeFinding};
use crate::target::http::{Redirects, Statuses};
use crate::target::{Target, TargetError};
use report::{Code, Outcome};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout, timeout_at};

/// The time limit of one attempt.
const TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_PAUSE: Duration = Duration::from_secs(2);

/// With this many connections for each endpoint, one broken endpoint is almost always hit twice.
const CONNECTIONS_PER_ENDPOINT: usize = 8;
const CONNECTIONS_MAX: usize = 64;

/// The codes of errors that no setting of the caller would prevent.
const CERTAIN: [Code; 8] = [
    codes::SERVER_CONNECTIONS,
    codes::SERVER_DISK,
    codes::SERVER_MEMORY,
    codes::SERVER_NAME_UNKNOWN,
    codes::SERVER_NOT_READY,
    codes::SERVER_READ_ONLY,
    codes::SERVER_SILENT,
    codes::SERVER_UNREACHABLE,
];

/// An address that a workload calls.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Callee {
    /// A result of [`known_scheme`] or [`scheme_of_port`].
    pub scheme: String,
    /// Whether the scheme was derived from the port, because the caller's address has none.
    pub is_guess: bool,
    pub host: String,
    pub port: u16,
    /// The name that is looked up instead of the host, or an empty string.
    pub via: String,
    /// The environment variable that has the address, or an empty string. The credentials are in it or beside it.
    pub variable: String,
    /// Whether the caller has no other server of this protocol, so that `POSTGRES_PASSWORD` and the like are for this one.
    pub is_only: bool,
    /// The number of ready endpoints behind the address, or 0 if that is unknown.
    pub endpoints: usize,
}

impl Callee {
    /// Returns whether the probe looks for credentials. An HTTP or gRPC status shows enough without a login.
    pub fn may_log_in(&self) -> bool {
        !self.variable.is_empty()
            && !["http", "grpc", "tcp"].iter().any(|start| self.scheme.starts_with(start))
    }
}

/// What the probe of a call has shown. No text contains a credential.
#[derive(Clone, Debug, Default)]
pub struct CallResult {
    pub findings: Vec<ProbeFinding>,
    /// Whether the caller cannot use the server at all.
    pub is_down: bool,
    /// Why the probe says less than that the caller can use the server.
    pub untested: Option<String>,
}

/// Probes an address with the credentials in `variables`.
///
/// A failed probe is repeated until `patience` has passed, because a new pod's NetworkPolicies and sidecar take effect only some
/// seconds after it starts. A rejected login is never repeated, because that could lock the account.
pub async fn probe(callee: &Callee, variables: &BTreeMap<String, String>, patience: Duration) -> CallResult {
    let deadline = Instant::now() + patience;

    loop {
        // The text of the error may repeat a part of the variable.
        let mut result = probe_once(callee, variables).await.unwrap_or_else(|_| CallResult {
            untested: Some("the address has a form that probes do not support".to_owned()),
            ..CallResult::default()
        });

        let is_retried =
            |found: &ProbeFinding| found.outcome == Outcome::Fail && found.code != codes::SERVER_LOGIN;
        if !result.findings.iter().any(is_retried) {
            result.findings.extend(sample_endpoints(callee).await);
            return result;
        }

        if Instant::now() + RETRY_PAUSE > deadline {
            return result;
        }
        sleep(RETRY_PAUSE).await;
    }
}

/// Opens further connections to a Service with several endpoints, because one probe reaches only one of them.
async fn sample_endpoints(callee: &Callee) -> Option<ProbeFinding> {
    // MySQL blocks an address after 100 connections without a login (`max_connect_errors`), and a later pod may get it.
    if callee.endpoints < 2 || callee.scheme == "mysql" {
        return None;
    }

    let count = CONNECTIONS_MAX.min(callee.endpoints * CONNECTIONS_PER_ENDPOINT);
    let deadline = Instant::now() + TIMEOUT;
    let mut failed = 0;
    let mut tried = 0;

    // They are opened one after another, so that they never take a server's last free connections.
    while tried < count && Instant::now() < deadline {
        let connected = timeout(RETRY_PAUSE, TcpStream::connect((callee.host.as_str(), callee.port))).await;
        failed += usize::from(!connected.is_ok_and(|stream| stream.is_ok()));
        tried += 1;
    }

    // A single failure can be a pod that has just been deleted.
    let title = format!(
        "{failed} of {tried} connections failed, so some of its {} ready endpoints do not accept them",
        callee.endpoints
    );
    (failed > 1).then_some(ProbeFinding { code: codes::SERVER_UNREACHABLE, outcome: Outcome::Fail, title })
}

async fn probe_once(
    callee: &Callee,
    variables: &BTreeMap<String, String>,
) -> Result<CallResult, TargetError> {
    let mut target = login::target(callee, variables)?;
    if !callee.via.is_empty() {
        target.connect_to(&callee.via)?;
    }

    // Unlike a clone, the result of `at` does not share the TLS configuration, which is built on first use.
    let anonymous = login::without_credentials(target.at(target.clone()));
    if target.password.is_none() {
        return Ok(attempt(callee, anonymous).await.0);
    }

    // A Redis client sends its password first, which would be readable on the network if the server expects TLS.
    if callee.is_guess && callee.scheme == "redis" {
        let (result, cause) = attempt(callee, anonymous.clone()).await;
        if cause != Some(codes::SERVER_LOGIN) {
            return Ok(result);
        }
    }

    let (result, cause) = attempt(callee, target).await;
    if cause != Some(codes::SERVER_CERTIFICATE) {
        return Ok(result);
    }

    // The caller may trust a private CA. The probe cannot verify such a server, so it keeps the password.
    let untested = Some("login not tested, because the server's certificate cannot be verified".to_owned());
    Ok(CallResult { untested, ..attempt(callee, anonymous).await.0 })
}

/// Connects once. Also returns the code of the error that ended the attempt, if that error has its own.
async fn attempt(callee: &Callee, mut target: Target) -> (CallResult, Option<Code>) {
    target.http.expected_statuses = Statuses::parse("100-999");
    target.http.redirects = Redirects::None;
    let target = Arc::new(target);

    let mut context = ProbeContext::new(&target, TIMEOUT);
    let error = converse(&target, &mut context).await.err();
    let cause = error.as_ref().and_then(|error| error.without_phase().code());

    let mut result = context.result;
    let mut untested = result.unknown.pop();
    let mut is_down = false;
    if let Some(error) = error {
        let text = format!("{}: {error}", result.failed.unwrap_or(Phase::Query).failure());
        match failure_code(&error, callee, &target) {
            Some(code) => {
                result.add_finding_as(code, Outcome::Fail, text);
                is_down = true;
            }
            None if lacks_login(&error, &target) => {
                untested =
                    Some("login not tested, because the probe has no credentials that it can use".to_owned());
            }
            None => untested = Some(format!("only the TCP connection was tested; {text}")),
        }
    }

    let mut findings = result.findings;
    for text in findings.iter_mut().map(|found| &mut found.title).chain(&mut untested) {
        *text = login::mask(text, &target);
    }
    (CallResult { findings, is_down, untested }, cause)
}

/// Logs in, sends the protocol's health query and reads the server's status.
async fn converse(target: &Target, context: &mut ProbeContext) -> Result<(), ProbeError> {
    let mut session = (target.protocol.open)(context).await?;

    let query = if target.protocol.is_http() { "status" } else { "" };
    let response = match context.phase(Phase::Query, session.query(query)).await {
        // The health service is optional, and a server that says so is working.
        Err(error) if matches!(error.without_phase(), ProbeError::Grpc(GrpcError::HealthUnimplemented)) => {
            return Ok(());
        }
        response => response?,
    };

    if target.protocol.is_http() {
        // Any other status comes from the application, which need not serve the path `/`.
        let is_unavailable = ["502", "503", "504"].contains(&response.as_str());
        let error = HttpError::Status { status: response, excerpt: String::new() };
        return if is_unavailable { Err(error.into()) } else { Ok(()) };
    }

    // Kafka's status comes from all brokers, whose addresses may be outside the cluster.
    if target.scheme.name != "kafka" {
        let examined = timeout_at(context.deadline(), session.examine(context)).await;
        if !examined.is_ok_and(|examined| examined.is_ok()) {
            context.result.add_unknown("the server responds, but its health status could not be read");
        }
    }
    Ok(())
}

/// Returns the code with which an error fails the call, or `None` if the caller might not get that error.
fn failure_code(error: &ProbeError, callee: &Callee, target: &Target) -> Option<Code> {
    if let Some(code) = error.code().filter(|code| CERTAIN.contains(code)) {
        return Some(code);
    }
    if error.may_need_client_certificate() {
        return None;
    }

    // The other protocols also close the connection if the client lacks a setting, such as HTTP/2 or SASL.
    let is_closing_unusual = !callee.is_guess
        && !target.protocol.is_http()
        && !target.protocol.is_grpc()
        && target.scheme.name != "kafka";
    let has_password = target.password.is_some();

    match error.without_phase() {
        ProbeError::Io(_) | ProbeError::ConnectionClosed | ProbeError::Redis(RedisError::Connection(_)) => {
            is_closing_unusual.then_some(codes::SERVER_ANSWER)
        }
        ProbeError::Http(HttpError::Status { .. }) => Some(codes::SERVER_ANSWER),
        ProbeError::TlsNotOffered => Some(codes::SERVER_TLS),
        ProbeError::Grpc(GrpcError::NotServing { .. }) => Some(codes::SERVER_NOT_READY),
        ProbeError::Grpc(GrpcError::Status { code, .. }) if code == "14" => Some(codes::SERVER_NOT_READY),
        ProbeError::Grpc(GrpcError::NotGrpc { status }) if (502..=504).contains(&status.as_u16()) => {
            Some(codes::SERVER_ANSWER)
        }
        ProbeError::Kafka(KafkaError::LoginRejected { .. }) => has_password.then_some(codes::SERVER_LOGIN),
        ProbeError::WrongProtocol { .. } => None,
        // Without the name of the database, the probe has asked for a default that may be missing or forbidden.
        other => other.code().filter(|code| {
            has_password
                && (*code == codes::SERVER_LOGIN || *code == codes::SERVER_ANSWER && !target.path.is_empty())
        }),
    }
}

fn lacks_login(error: &ProbeError, target: &Target) -> bool {
    let is_demanded = error.without_phase().code() == Some(codes::SERVER_LOGIN)
        || matches!(
            error.without_phase(),
            ProbeError::Postgres(_) | ProbeError::Kafka(KafkaError::NotAdmitted)
        );

    error.may_need_client_certificate() || is_demanded && target.password.is_none()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn refused_connections_to_a_service_with_several_endpoints_are_a_failure() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let callee = Callee { host: "127.0.0.1".to_owned(), port, endpoints: 2, ..Callee::default() };

        assert!(sample_endpoints(&callee).await.is_none());

        drop(listener);
        assert!(sample_endpoints(&callee).await.unwrap().title.starts_with("16 of 16 connections failed"));
    }
}
