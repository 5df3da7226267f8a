//! The state of one probe: its timed phases, its deadline and its result.

use crate::certificate;
use crate::connection::{self, Connection};
use crate::error::ProbeError;
use crate::result::{Phase, ProbeResult};
use crate::target::{HostPort, Target, TlsMode};
use report::Code;
use rustls::pki_types::ServerName;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};
use tokio_rustls::TlsConnector;

pub(crate) struct ProbeContext {
    pub target: Arc<Target>,
    pub result: ProbeResult,
    /// The host that accepted the connection. Its certificate must match this name.
    host: String,
    /// Whether the other addresses of the host name are checked too.
    checks_all_addresses: bool,
    limit: Duration,
    deadline: Instant,
}

impl ProbeContext {
    pub(crate) fn new(target: &Arc<Target>, limit: Duration) -> Self {
        Self { checks_all_addresses: true, ..Self::for_known_server(target, limit) }
    }

    /// Creates a context that skips the check of other addresses, for repeated connections.
    pub(crate) fn for_known_server(target: &Arc<Target>, limit: Duration) -> Self {
        let (target, deadline) = (target.clone(), Instant::now() + limit);
        let host = target.hosts.first().map(|address| address.host.clone()).unwrap_or_default();
        Self { target, result: ProbeResult::default(), host, checks_all_addresses: false, limit, deadline }
    }

    pub(crate) fn deadline(&self) -> Instant {
        self.deadline
    }

    /// Runs one phase within the deadline and records its duration.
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

    /// Records an error as a finding of the phase in which it occurred.
    pub(crate) fn record_failure(&mut self, error: ProbeError) {
        let by_code = || Phase::ALL.into_iter().find(|phase| Some(phase.code()) == error.code());
        let phase = self.result.failed.or_else(by_code).unwrap_or(Phase::Query);
        self.result.failed = Some(phase);
        let code = error.code().unwrap_or(phase.code());
        self.result.add_finding(code, format!("{}: {error}", phase.failure()));
    }

    /// Connects to the first of the target's hosts that accepts a connection.
    pub(crate) async fn connect(&mut self) -> Result<Connection, ProbeError> {
        let target = self.target.clone();
        let mut last_error = None;
        for address in &target.hosts {
            match self.connect_to(target.dial_address(address)).await {
                Ok(connection) => {
                    self.host = address.host.clone();
                    self.result.failed = None;
                    if let Some(error) = last_error {
                        let title = format!("one of the hosts in the URL is unreachable: {error}");
                        self.result.add_finding(Code::SERVER_ADDRESS_DEAD, title);
                    }
                    return Ok(connection);
                }
                Err(error) => last_error = Some(error),
            }
            // A host that times out must not use up the time of the next one.
            self.deadline = Instant::now() + self.limit;
        }
        Err(last_error.expect("protocols that connect have a host"))
    }

    pub(crate) async fn connect_to(&mut self, address: &HostPort) -> Result<Connection, ProbeError> {
        let addresses = self.phase(Phase::Resolve, connection::resolve(address)).await?;
        let stream = self.phase(Phase::Connect, connection::dial(&addresses)).await?;
        if addresses.len() > 1 && self.checks_all_addresses {
            let began = Instant::now();
            let dead = connection::dead(&addresses, stream.peer_addr()?).await;
            // This check does not count against the server's deadline.
            self.deadline += began.elapsed();
            if let Some((address, reason)) = dead.first() {
                let count = format!("{} of {} addresses", dead.len(), addresses.len());
                self.result.add_finding(
                    Code::SERVER_ADDRESS_DEAD,
                    format!("cannot connect to {count} of the host, such as {address}: {reason}"),
                );
            }
        }
        Ok(Connection::new(stream))
    }

    /// Connects, and starts TLS immediately unless the target disables it.
    pub(crate) async fn connect_with_tls(&mut self) -> Result<Connection, ProbeError> {
        let tls_mode = self.target.tls_mode()?;
        let connection = self.connect().await?;
        if tls_mode == TlsMode::Disabled {
            Ok(connection)
        } else {
            self.start_tls(connection, tls_mode, &[]).await
        }
    }

    /// Performs the TLS handshake, offering `protocols` through ALPN, and checks the expiry of the server's
    /// certificates.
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
            certificate::examine(chain, host::clock::now(), tls_mode == TlsMode::Verified, &mut self.result);
        }
        Ok(Connection::new(secured))
    }
}
