//! The state of one probe: its timed phases, its deadline and its result.

use crate::certificate;
use crate::codes;
use crate::connection::{self, Connection};
use crate::error::ProbeError;
use crate::result::{Phase, ProbeResult};
use crate::target::{HostPort, Target, TlsMode};
use rustls::pki_types::{CertificateDer, ServerName};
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
    /// The server certificates that were examined.
    certificates: Vec<CertificateDer<'static>>,
    limit: Duration,
    deadline: Instant,
}

impl ProbeContext {
    pub(crate) fn new(target: &Arc<Target>, limit: Duration) -> Self {
        Self { checks_all_addresses: true, ..Self::for_known_server(target, limit) }
    }

    /// Creates a context that skips the check of other addresses, for repeated connections.
    pub(crate) fn for_known_server(target: &Arc<Target>, limit: Duration) -> Self {
        let target = target.clone();
        let deadline = Instant::now() + limit;
        let host = target.hosts.first().map(|address| address.host.clone()).unwrap_or_default();
        Self {
            target,
            result: ProbeResult::default(),
            host,
            checks_all_addresses: false,
            certificates: Vec::new(),
            limit,
            deadline,
        }
    }

    pub(crate) fn deadline(&self) -> Instant {
        self.deadline
    }

    pub(crate) fn has_used_tls(&self) -> bool {
        !self.certificates.is_empty()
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
            match self.connect_to_host(address).await {
                Ok(connection) => {
                    if let Some((error, _)) = last_error {
                        let title = format!("one of the hosts in the URL is unreachable: {error}");
                        self.result.add_finding(codes::SERVER_ADDRESS_DEAD, title);
                    }
                    return Ok(connection);
                }
                Err(error) => last_error = Some((error, self.result.failed)),
            }
            self.try_next_host();
        }
        let (error, phase) = last_error.expect("protocols that connect have a host");
        self.result.failed = phase;
        Err(error)
    }

    /// Forgets the last failure. A host that times out must not use up the time of the next one.
    pub(crate) fn try_next_host(&mut self) {
        self.result.failed = None;
        self.deadline = Instant::now() + self.limit;
    }

    /// Sets the name that the certificate of the next TLS handshake must have.
    pub(crate) fn expect_certificate_for(&mut self, host: &str) {
        host.clone_into(&mut self.host);
    }

    /// Connects to a host of the target. TLS then expects a certificate for that host.
    pub(crate) async fn connect_to_host(&mut self, address: &HostPort) -> Result<Connection, ProbeError> {
        let target = self.target.clone();
        self.host.clone_from(&address.host);
        self.connect_to(target.dial_address(address)).await
    }

    /// Connects to a host that the server named, such as another node of its cluster, with TLS unless the target disables it.
    pub(crate) async fn connect_to_peer(&mut self, address: &HostPort) -> Result<Connection, ProbeError> {
        self.host.clone_from(&address.host);
        let connection = self.connect_to(address).await?;
        if self.target.tls_mode() == TlsMode::Disabled {
            Ok(connection)
        } else {
            self.start_tls(connection, &[]).await
        }
    }

    pub(crate) async fn connect_to(&mut self, address: &HostPort) -> Result<Connection, ProbeError> {
        if address.is_socket() {
            let HostPort { host, port } = address;
            let path = if self.target.protocol.is_postgres() {
                format!("{host}/.s.PGSQL.{port}")
            } else {
                host.clone()
            };
            let connect = async { Ok(tokio::net::UnixStream::connect(path).await?) };
            return self.phase(Phase::Connect, connect).await.map(Connection::new);
        }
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
                    codes::SERVER_ADDRESS_DEAD,
                    format!("cannot connect to {count} of the host, such as {address}: {reason}"),
                );
            }
        }
        Ok(Connection::new(stream))
    }

    /// Connects, and starts TLS immediately unless the target disables it.
    pub(crate) async fn connect_with_tls(&mut self) -> Result<Connection, ProbeError> {
        let tls_mode = self.target.tls_mode();
        let connection = self.connect().await?;
        if tls_mode == TlsMode::Disabled { Ok(connection) } else { self.start_tls(connection, &[]).await }
    }

    /// Performs the TLS handshake, offering `protocols` through ALPN, and checks the expiry of the server's
    /// certificates.
    pub(crate) async fn start_tls(
        &mut self,
        connection: Connection,
        protocols: &[&[u8]],
    ) -> Result<Connection, ProbeError> {
        let target = self.target.clone();
        let name = self.host.clone();
        let handshake = async {
            let mut tls = (*target.tls_config()?).clone();
            tls.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
            let name = ServerName::try_from(name).map_err(|_| ProbeError::InvalidServerName)?;
            let secured = TlsConnector::from(Arc::new(tls)).connect(name, connection.into_stream()?).await;
            secured.map_err(|error| {
                let cause = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
                match cause {
                    Some(rustls::Error::InvalidCertificate(_)) => ProbeError::InvalidCertificate(error),
                    Some(rustls::Error::AlertReceived(rustls::AlertDescription::NoApplicationProtocol)) => {
                        let offered = String::from_utf8_lossy(&protocols.join(&b',')).into_owned();
                        ProbeError::ApplicationProtocolRejected { offered }
                    }
                    _ => error.into(),
                }
            })
        };
        let secured = self.phase(Phase::Tls, handshake).await?;
        let session = secured.get_ref().1;
        let chain = session.peer_certificates().unwrap_or_default();
        let certificate = chain.first().cloned();
        let protocol = session.alpn_protocol().map(<[u8]>::to_vec);
        // A probe may connect several times.
        if !certificate.as_ref().is_some_and(|new| self.certificates.contains(new)) {
            certificate::examine(chain, host::clock::now(), &target.trust(), &mut self.result);
            self.certificates.extend(certificate.clone());
        }
        let mut connection = Connection::new(secured);
        (connection.server_certificate, connection.application_protocol) = (certificate, protocol);
        Ok(connection)
    }
}
