//! Probes a server on behalf of a workload that calls it, with no settings but that workload's configuration.
//!
//! These probes are generated, so they know less than the workload does: whatever is in its image or its code is missing. A response that
//! this could explain leaves the call unverified instead of failing it.

mod login;
mod protocol;
mod usage;

pub use protocol::{known_scheme, scheme_of_port};

use crate::codes;
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::protocols::{Access, GrpcError, HttpError, KafkaError, RedisError};
use crate::result::{Phase, ProbeFinding};
use crate::target::Target;
use crate::target::http::{Redirects, Statuses};
use futures_util::future::join_all;
use login::{Login, Obstacle};
use report::{Code, Outcome};
use rules::calls::Configuration;
use rules::comparison::BodyDigest;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout};
use usage::Usage;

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

/// The codes of errors that every login to a server would get, each after its own timeout.
const UNREACHABLE: [Code; 3] = [codes::SERVER_NAME_UNKNOWN, codes::SERVER_SILENT, codes::SERVER_UNREACHABLE];

/// An address that a workload calls.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Callee {
    /// A result of [`known_scheme`] or [`scheme_of_port`].
    pub scheme: String,
    /// Whether the scheme was derived from the port, because the caller's address has none.
    pub is_guess: bool,
    pub host: String,
    pub port: u16,
    /// The name that is looked up instead of the host, or an empty string.
    pub via: String,
    /// Whether the password must not be sent, because the server has recently rejected it.
    pub skips_login: bool,
    /// The number of ready endpoints behind the address, or 0 if that is unknown.
    pub endpoints: usize,
}

impl Callee {
    /// Returns whether the probe looks for credentials.
    pub fn may_log_in(&self) -> bool {
        has_login(&self.scheme)
    }
}

/// Returns whether the probe of a URL scheme logs in. An HTTP or gRPC status shows enough without a login.
pub fn has_login(scheme: &str) -> bool {
    !["http", "grpc", "tcp"].iter().any(|start| scheme.starts_with(start))
}

/// The number of clients that a result lists, because it must fit in the log of the probe pod.
const CLIENTS_MAX: usize = 100;

/// What the probe of a call has shown. No text contains a credential.
#[derive(Clone, Debug, Default)]
pub struct CallResult {
    pub findings: Vec<ProbeFinding>,
    /// Whether the caller cannot use the server at all.
    pub is_down: bool,
    /// Whether the server has accepted the caller's credentials, or needs none.
    pub has_logged_in: bool,
    /// The IP addresses from which the user is logged in, if the password is from a key that the caller may not read.
    pub clients: Option<Vec<String>>,
    pub http_status: Option<u16>,
    pub body: Option<BodyDigest>,
    /// Why the probe says less than that the caller can use the server.
    pub untested: Option<String>,
}

/// The probes of one pod.
#[derive(Default)]
pub struct Batch {
    /// The distinct logins to each server, by the positions of their results.
    servers: BTreeMap<Callee, BTreeMap<usize, Login>>,
    count: usize,
}

impl Batch {
    /// Adds a call with the credentials that its caller has for it, and returns the position of its result. Equal calls share one.
    pub fn add(&mut self, callee: Callee, configuration: &Configuration) -> usize {
        // The text of the error may repeat a part of the configuration.
        if let Ok(login) = Login::find(&callee, configuration) {
            let logins = self.servers.entry(callee).or_default();
            if let Some((position, _)) = logins.iter().find(|(_, known)| known.is_same(&login)) {
                return *position;
            }
            logins.insert(self.count, login);
        }

        self.count += 1;
        self.count - 1
    }

    /// Probes all servers at once.
    ///
    /// A failed probe is repeated until `patience` has passed, because a new pod's NetworkPolicies and sidecar take effect only some
    /// seconds after it starts. A rejected login is never repeated, because that could lock the account.
    pub async fn run(&self, patience: Duration) -> Vec<CallResult> {
        let deadline = Instant::now() + patience;
        let servers = self.servers.iter().map(|(callee, logins)| probe_server(callee, logins, deadline));

        let untested = Some("the address has a form that probes do not support".to_owned());
        let mut results = vec![CallResult { untested, ..CallResult::default() }; self.count];
        for (position, result) in join_all(servers).await.into_iter().flatten() {
            results[position] = result;
        }
        results
    }
}

/// Tries the logins one after another, so that they never take a server's last free connections.
async fn probe_server(
    callee: &Callee,
    logins: &BTreeMap<usize, Login>,
    deadline: Instant,
) -> BTreeMap<usize, CallResult> {
    let is_unreachable =
        |result: &&CallResult| result.findings.iter().any(|found| UNREACHABLE.contains(&found.code));
    let may_recover = |result: &CallResult| {
        result.findings.iter().any(|found| found.outcome == Outcome::Fail)
            && result.findings.iter().all(|found| found.code != codes::SERVER_LOGIN)
    };

    let mut results: BTreeMap<usize, CallResult> = BTreeMap::new();
    for (position, login) in logins {
        let mut result = match results.values().find(is_unreachable) {
            Some(earlier) => earlier.clone(),
            None => probe_once(callee, login).await,
        };

        while may_recover(&result) && Instant::now() + RETRY_PAUSE <= deadline {
            sleep(RETRY_PAUSE).await;
            result = probe_once(callee, login).await;
        }
        results.insert(*position, result);
    }

    if !results.values().any(may_recover)
        && let Some(finding) = sample_endpoints(callee).await
    {
        for result in results.values_mut() {
            result.findings.push(finding.clone());
        }
    }
    results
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

async fn probe_once(callee: &Callee, login: &Login) -> CallResult {
    // A Redis client sends its password first, which would be readable on the network if the server expects TLS.
    if callee.is_guess && callee.scheme == "redis" && login.target.password.is_some() {
        let (result, cause) = attempt(callee, &login.clone().without_password(Obstacle::NoCredentials)).await;
        if cause != Some(codes::SERVER_LOGIN) {
            return result;
        }
    }

    let (result, cause) = attempt(callee, login).await;
    if cause != Some(codes::SERVER_CERTIFICATE) || result.is_down {
        return result;
    }

    // The caller may trust a CA in its image. The probe cannot verify such a server, so it keeps the password.
    attempt(callee, &login.clone().without_password(Obstacle::Unverified)).await.0
}

/// Connects once. Also returns the code of the error that ended the attempt, if that error has its own.
async fn attempt(callee: &Callee, login: &Login) -> (CallResult, Option<Code>) {
    let mut target = login.target.clone();
    target.http.expected_statuses = Statuses::parse("100-999");
    target.http.redirects = Redirects::None;
    let target = Arc::new(target);

    let mut context = ProbeContext::new(&target, TIMEOUT);
    let (access, error) = match converse(&target, &login.usage, &mut context).await {
        Ok(access) => (access, None),
        Err(error) => (Access::default(), Some(error)),
    };
    let doubt = login.usage.doubt_with(&access, context.has_used_tls());
    let cause = error.as_ref().and_then(|error| error.without_phase().code());

    let mut result = context.result;
    let not_logged_in = |obstacle: Obstacle| format!("login not tested, because {obstacle}");

    // A server that needs no password has been tested without one, unless the caller has one that the probe could not use.
    let obstacle = login.obstacle.filter(|obstacle| *obstacle != Obstacle::NoCredentials);
    let mut untested = obstacle.map(not_logged_in).or(result.unknown.pop());
    let has_logged_in = callee.may_log_in() && error.is_none() && obstacle.is_none();
    let clients = (has_logged_in && login.usage.guesses_password).then(|| access.clients.clone());
    let mut is_down = false;

    if let Some(error) = error {
        let text = format!("{}: {error}", result.failed.unwrap_or(Phase::Query).failure());
        match failure_code(&error, callee, login) {
            Some(code) => {
                result.add_finding_as(code, Outcome::Fail, text);
                is_down = true;
            }
            None if lacks_login(&error, &target) => {
                untested = Some(not_logged_in(obstacle.unwrap_or(Obstacle::NoCredentials)));
            }
            None => untested = Some(format!("only the TCP connection was tested; {text}")),
        }
    } else if has_logged_in && login.usage.is_denied(&access) {
        let title = "the user lacks the USAGE privilege on the schema that the workload is configured to use";
        result.add_finding_as(codes::SERVER_ANSWER, Outcome::Fail, title);
        is_down = true;
    } else if untested.is_none() {
        untested = doubt.map(|doubt| format!("the login works, but {doubt}"));
    }

    let mut findings = result.findings;
    for text in findings.iter_mut().map(|found| &mut found.title).chain(&mut untested) {
        *text = login.mask(text);
    }
    (
        CallResult {
            findings,
            is_down,
            has_logged_in,
            clients,
            http_status: result.http_status,
            body: result.body,
            untested,
        },
        cause,
    )
}

/// Logs in, sends the protocol's health query and reads the server's status and the session's permissions.
async fn converse(target: &Target, usage: &Usage, context: &mut ProbeContext) -> Result<Access, ProbeError> {
    let mut session = (target.protocol.open)(context).await?;

    let query = if target.protocol.is_http() { "status" } else { "" };
    let response = match context.phase(Phase::Query, session.query(query)).await {
        // The health service is optional, and a server that says so is working.
        Err(error) if matches!(error.without_phase(), ProbeError::Grpc(GrpcError::HealthUnimplemented)) => {
            return Ok(Access::default());
        }
        response => response?,
    };

    if target.protocol.is_http() {
        context.result.http_status = response.parse().ok();
        context.result.body = session.body();

        // Any other status comes from the application, which need not serve the path `/`.
        let is_unavailable = ["502", "503", "504"].contains(&response.as_str());
        let error = HttpError::Status { status: response, excerpt: String::new() };
        return if is_unavailable { Err(error.into()) } else { Ok(Access::default()) };
    }

    // Kafka's status comes from all brokers, whose addresses may be outside the cluster.
    if target.scheme.name == "kafka" {
        return Ok(Access::default());
    }

    let examine = async {
        session.examine(context).await?;
        session.access(&usage.schemas).await
    };
    let error = match timeout(TIMEOUT, examine).await {
        Ok(Ok(access)) if usage.guesses_password => {
            // A server may deny the list of its sessions.
            let Ok(Ok(listed)) = timeout(TIMEOUT, session.clients()).await else { return Ok(access) };

            let distinct: BTreeSet<String> = listed.into_iter().collect();
            return Ok(Access { clients: distinct.into_iter().take(CLIENTS_MAX).collect(), ..access });
        }
        Ok(Ok(access)) => return Ok(access),
        Ok(Err(error)) => error,
        Err(_) => ProbeError::Timeout { phase: Phase::Query, limit: TIMEOUT },
    };

    context
        .result
        .add_unknown(format!("the server responds, but its health status could not be read: {error}"));
    Ok(Access::default())
}

/// Returns the code with which an error fails the call, or `None` if the caller might not get that error.
fn failure_code(error: &ProbeError, callee: &Callee, login: &Login) -> Option<Code> {
    let target = &login.target;
    if login.rejects_certificate(error) {
        return Some(codes::SERVER_CERTIFICATE);
    }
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
        // Redis has no error code for this.
        ProbeError::Server { message, .. } if message.contains("DB index is out of range") => {
            Some(codes::SERVER_ANSWER)
        }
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
