//! One conversation with a server, phase by phase, each with its time and all within one limit.

use crate::certificate;
use crate::connection::{self, Connection};
use crate::error::ProbeError;
use crate::result::{Phase, ProbeResult};
use crate::target::{HostPort, Target, TlsMode};
use rustls::pki_types::ServerName;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};
use tokio_rustls::TlsConnector;

/// A conversation, and what was learnt in it.
pub(crate) struct ProbeContext {
    pub target: Arc<Target>,
    pub result: ProbeResult,
    /// The host that was reached, which must prove to be it.
    host: String,
    /// Whether the other addresses of a name are tried, too.
    checks_all_addresses: bool,
    limit: Duration,
    deadline: Instant,
}

impl ProbeContext {
    pub(crate) fn new(target: &Arc<Target>, limit: Duration) -> Self {
        Self { checks_all_addresses: true, ..Self::for_known_server(target, limit) }
    }

    /// Makes one with a server that is known.
    pub(crate) fn for_known_server(target: &Arc<Target>, limit: Duration) -> Self {
        let (target, deadline) = (target.clone(), Instant::now() + limit);
        let host = target.hosts.first().map(|address| address.host.clone()).unwrap_or_default();
        Self { target, result: ProbeResult::default(), host, checks_all_addresses: false, limit, deadline }
    }

    /// Gives when the conversation must have ended.
    pub(crate) fn deadline(&self) -> Instant {
        self.deadline
    }

    /// Does the work of a phase, and remembers how long it took.
    pub(crate) async fn phase<T>(
        &mut self,
        phase: Phase,
        work: impl Future<Output = Result<T, ProbeError>>,
    ) -> Result<T, ProbeError> {
        let began = Instant::now();
        let done = timeout_at(self.deadline, work).await;
        self.result.took(phase, began.elapsed());
        let done = done.unwrap_or(Err(ProbeError::Timeout { phase, limit: self.limit }));
        done.map_err(|error| {
            tracing::debug!(server = %self.target, %phase, %error, "probe phase failed");
            self.result.failed = Some(phase);
            ProbeError::InPhase { phase, source: Box::new(error) }
        })
    }

    /// Notes why the conversation ended, and in which phase.
    pub(crate) fn record_failure(&mut self, error: ProbeError) {
        let by_code = || Phase::ALL.into_iter().find(|phase| Some(phase.code()) == error.code());
        let phase = self.result.failed.or_else(by_code).unwrap_or(Phase::Query);
        self.result.failed = Some(phase);
        let code = error.code().unwrap_or(phase.code());
        self.result.add_finding(code, format!("{phase}: {error}"));
    }

    /// Connects to the first of the target's hosts that answers.
    pub(crate) async fn connect(&mut self) -> Result<Connection, ProbeError> {
        let target = self.target.clone();
        let mut last_error = None;
        for address in &target.hosts {
            match self.connect_to(target.dial_address(address)).await {
                Ok(connection) => {
                    self.host = address.host.clone();
                    self.result.failed = None;
                    if let Some(error) = last_error {
                        let title = format!("a host that is named does not answer: {error}");
                        self.result.add_finding("SERVER_ADDRESS_DEAD", title);
                    }
                    return Ok(connection);
                }
                Err(error) => last_error = Some(error),
            }
            // One that is silent must not use up the time of the next.
            self.deadline = Instant::now() + self.limit;
        }
        Err(last_error.expect("protocols that connect have a host"))
    }

    /// Connects to a host.
    pub(crate) async fn connect_to(&mut self, address: &HostPort) -> Result<Connection, ProbeError> {
        let addresses = self.phase(Phase::Resolve, connection::resolve(address)).await?;
        let stream = self.phase(Phase::Connect, connection::dial(&addresses)).await?;
        if addresses.len() > 1 && self.checks_all_addresses {
            let began = Instant::now();
            let dead = connection::dead(&addresses, stream.peer_addr()?).await;
            // The server is not to blame for this time.
            self.deadline += began.elapsed();
            if let Some((address, reason)) = dead.first() {
                let count = format!("{} of {} addresses", dead.len(), addresses.len());
                self.result.add_finding(
                    "SERVER_ADDRESS_DEAD",
                    format!("{count} do not answer: {address}: {reason}"),
                );
            }
        }
        Ok(Connection::new(stream))
    }

    /// Connects, and encrypts the connection at once if the target says so.
    pub(crate) async fn connect_with_tls(&mut self) -> Result<Connection, ProbeError> {
        let tls_mode = self.target.tls_mode()?;
        let connection = self.connect().await?;
        if tls_mode == TlsMode::Disabled {
            Ok(connection)
        } else {
            self.start_tls(connection, tls_mode, &[]).await
        }
    }

    /// Encrypts a connection, and looks at the server's certificates. A server that must choose between protocols is offered
    /// some.
    pub(crate) async fn start_tls(
        &mut self,
        connection: Connection,
        tls_mode: TlsMode,
        protocols: &[&[u8]],
    ) -> Result<Connection, ProbeError> {
        let target = self.target.clone();
        let name = self.host.clone();
        let handshake = async {
            let mut tls = (*target.tls(tls_mode)?).clone();
            tls.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
            let name = ServerName::try_from(name).map_err(|_| ProbeError::InvalidServerName)?;
            let secured = TlsConnector::from(Arc::new(tls)).connect(name, connection.into_stream()?).await;
            secured.map_err(|error| {
                let cause = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
                let is_certificate = matches!(cause, Some(rustls::Error::InvalidCertificate(_)));
                if is_certificate { ProbeError::InvalidCertificate(error) } else { error.into() }
            })
        };
        let secured = self.phase(Phase::Tls, handshake).await?;
        if let Some(chain) = secured.get_ref().1.peer_certificates() {
            certificate::examine(chain, source::clock(), tls_mode == TlsMode::Verified, &mut self.result);
        }
        Ok(Connection::new(secured))
    }
}
