//! Plain TCP and TLS probes, for servers of any protocol.

use super::{Protocol, Session, scheme};
use crate::connection::Connection;
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::target::TlsMode;
use async_trait::async_trait;

pub(super) static TCP: Protocol = Protocol {
    prefix: "",
    schemes: &[scheme("tcp", TlsMode::Disabled)],
    proves: "the port accepts TCP connections; this does not show that the server works",
    query: "a line of text to send, and the probe returns the first line of the response",
    options: &[],
    variables: &[],
    needs_host: true,
    open: |context| Box::pin(open(context)),
};

pub(super) static TLS: Protocol = Protocol {
    schemes: &[scheme("tls", TlsMode::Verified).on_port(443)],
    proves: "the TLS handshake succeeds, and the certificates are valid and do not expire soon",
    ..TCP
};

struct TcpSession(Connection);

async fn open(context: &mut ProbeContext) -> Result<Box<dyn Session>, ProbeError> {
    Ok(Box::new(TcpSession(context.connect_with_tls().await?)))
}

#[async_trait]
impl Session for TcpSession {
    async fn query(&mut self, query: &str) -> Result<String, ProbeError> {
        if query.is_empty() {
            return Ok("connected".to_owned());
        }
        self.0.send(format!("{query}\r\n")).await?;
        self.0.line().await
    }

    /// The connection itself is what is measured, so it is never reused.
    fn is_open(&self) -> bool {
        false
    }
}
