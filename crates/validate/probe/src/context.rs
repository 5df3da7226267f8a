//! One conversation with a server, phase by phase, each with its time and all within one limit.

use crate::certificate;
use crate::connection::{self, Wire};
use crate::error::Fault;
use crate::result::{Phase, Seen};
use crate::target::{Encryption, Place, Target};
use rustls::pki_types::ServerName;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};
use tokio_rustls::TlsConnector;

/// A conversation, and what was learnt in it.
pub(crate) struct Ask {
    pub target: Arc<Target>,
    pub seen: Seen,
    /// The host that was reached, which must prove to be it.
    host: String,
    /// Whether the other addresses of a name are tried, too.
    looks_around: bool,
    limit: Duration,
    deadline: Instant,
}

impl Ask {
    pub(crate) fn new(target: &Arc<Target>, limit: Duration) -> Self {
        Self { looks_around: true, ..Self::again(target, limit) }
    }

    /// Makes one with a server that is known.
    pub(crate) fn again(target: &Arc<Target>, limit: Duration) -> Self {
        let (target, deadline) = (target.clone(), Instant::now() + limit);
        let host = target.places.first().map(|place| place.host.clone()).unwrap_or_default();
        Self { target, seen: Seen::default(), host, looks_around: false, limit, deadline }
    }

    /// Gives when the conversation must have ended.
    pub(crate) fn deadline(&self) -> Instant {
        self.deadline
    }

    /// Does the work of a phase, and remembers how long it took.
    pub(crate) async fn phase<T>(
        &mut self,
        phase: Phase,
        work: impl Future<Output = Result<T, Fault>>,
    ) -> Result<T, Fault> {
        let began = Instant::now();
        let done = timeout_at(self.deadline, work).await;
        self.seen.took(phase, began.elapsed());
        let done = done.unwrap_or_else(|_| {
            let code = if phase > Phase::Connect { "SERVER_SILENT" } else { "" };
            Err(Fault::of(code, format!("no answer within {} s", self.limit.as_secs_f64())))
        });
        done.map_err(|fault| {
            self.seen.failed = Some(phase);
            Fault { code: if fault.code.is_empty() { phase.code() } else { fault.code }, ..fault }
        })
    }

    /// Notes why the conversation ended, and in which phase.
    pub(crate) fn blame(&mut self, fault: Fault) {
        let by_code = || Phase::ALL.into_iter().find(|phase| phase.code() == fault.code);
        let phase = self.seen.failed.or_else(by_code).unwrap_or(Phase::Query);
        self.seen.failed = Some(phase);
        let code = if fault.code.is_empty() { phase.code() } else { fault.code };
        self.seen.find(code, format!("{phase}: {}", fault.reason));
    }

    /// Connects to the first of the target's hosts that answers.
    pub(crate) async fn connect(&mut self) -> Result<Wire, Fault> {
        let target = self.target.clone();
        let mut lost = None;
        for place in &target.places {
            match self.connect_to(target.way_to(place)).await {
                Ok(wire) => {
                    self.host = place.host.clone();
                    self.seen.failed = None;
                    if let Some(Fault { reason, .. }) = lost {
                        let title = format!("a host that is named does not answer: {reason}");
                        self.seen.find("SERVER_ADDRESS_DEAD", title);
                    }
                    return Ok(wire);
                }
                Err(fault) => lost = Some(fault),
            }
            // One that is silent must not use up the time of the next.
            self.deadline = Instant::now() + self.limit;
        }
        Err(lost.expect("protocols that connect have a host"))
    }

    /// Connects to a host.
    pub(crate) async fn connect_to(&mut self, place: &Place) -> Result<Wire, Fault> {
        let addresses = self.phase(Phase::Name, connection::resolve(place)).await?;
        let stream = self.phase(Phase::Connect, connection::dial(&addresses)).await?;
        if addresses.len() > 1 && self.looks_around {
            let began = Instant::now();
            let dead = connection::dead(&addresses, stream.peer_addr()?).await;
            // The server is not to blame for this time.
            self.deadline += began.elapsed();
            if let Some((address, reason)) = dead.first() {
                let count = format!("{} of {} addresses", dead.len(), addresses.len());
                self.seen.find("SERVER_ADDRESS_DEAD", format!("{count} do not answer: {address}: {reason}"));
            }
        }
        Ok(Wire::new(stream))
    }

    /// Connects, and encrypts the connection at once if the target says so.
    pub(crate) async fn connect_securely(&mut self) -> Result<Wire, Fault> {
        let encryption = self.target.encryption()?;
        let wire = self.connect().await?;
        if encryption == Encryption::Never { Ok(wire) } else { self.secure(wire, encryption, &[]).await }
    }

    /// Encrypts a connection, and looks at the server's certificates. A server that must choose between protocols is offered
    /// some.
    pub(crate) async fn secure(
        &mut self,
        wire: Wire,
        encryption: Encryption,
        protocols: &[&[u8]],
    ) -> Result<Wire, Fault> {
        let target = self.target.clone();
        let name = self.host.clone();
        let handshake = async {
            let mut tls = (*target.tls(encryption)?).clone();
            tls.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
            let name = ServerName::try_from(name)
                .map_err(|_| Fault::new("its name is none that a certificate could have"))?;
            let secured = TlsConnector::from(Arc::new(tls)).connect(name, wire.into_stream()?).await;
            secured.map_err(|error| {
                let cause = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
                let is_certificate = matches!(cause, Some(rustls::Error::InvalidCertificate(_)));
                let code = if is_certificate { "SERVER_CERTIFICATE" } else { "" };
                Fault::of(code, source::reason(&error))
            })
        };
        let secured = self.phase(Phase::Tls, handshake).await?;
        if let Some(chain) = secured.get_ref().1.peer_certificates() {
            certificate::examine(chain, source::clock(), encryption == Encryption::Proven, &mut self.seen);
        }
        Ok(Wire::new(secured))
    }
}
