//! Plain TCP and TLS probes, for servers of any protocol.

use super::{ProbeFuture, Protocol, Session, scheme};
use crate::connection::Connection;
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::target::TlsMode;

pub(super) static TCP: Protocol = Protocol {
    prefix: "",
    schemes: &[scheme("tcp", 0, TlsMode::Disabled)],
    proves: "a port accepts connections; whether its server works, another protocol tells",
    query: "a line that is sent, of which the first line that comes back is the answer",
    options: &[],
    password_variable: "",
    needs_host: true,
    open: |context| Box::pin(open(context)),
};

pub(super) static TLS: Protocol = Protocol {
    schemes: &[scheme("tls", 443, TlsMode::Verified)],
    proves: "a port speaks TLS, under certificates that hold and do not expire soon",
    ..TCP
};

struct TcpSession(Connection);

async fn open(context: &mut ProbeContext) -> Result<Box<dyn Session>, ProbeError> {
    Ok(Box::new(TcpSession(context.connect_with_tls().await?)))
}

impl Session for TcpSession {
    fn query<'a>(&'a mut self, query: &'a str) -> ProbeFuture<'a, String> {
        Box::pin(async move {
            if query.is_empty() {
                return Ok("connected".to_owned());
            }
            self.0.send(format!("{query}\r\n")).await?;
            self.0.line().await
        })
    }

    fn examine<'a>(&'a mut self, _: &'a mut ProbeContext) -> ProbeFuture<'a, ()> {
        Box::pin(async { Ok(()) })
    }

    /// The connection itself is what is measured, so it is never reused.
    fn is_open(&self) -> bool {
        false
    }
}
