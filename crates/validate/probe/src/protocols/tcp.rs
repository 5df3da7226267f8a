//! Servers of any protocol: whether they accept connections, and under which certificates.

use super::{Answering, Protocol, Session, scheme};
use crate::connection::Wire;
use crate::context::Ask;
use crate::error::Fault;
use crate::target::Encryption;

pub(super) static TCP: Protocol = Protocol {
    prefix: "",
    schemes: &[scheme("tcp", 0, Encryption::Never)],
    proves: "a port accepts connections; whether its server works, another protocol tells",
    question: "a line that is sent, of which the first line that comes back is the answer",
    options: &[],
    password_variable: "",
    needs_host: true,
    open: |ask| Box::pin(open(ask)),
};

pub(super) static TLS: Protocol = Protocol {
    schemes: &[scheme("tls", 443, Encryption::Proven)],
    proves: "a port speaks TLS, under certificates that hold and do not expire soon",
    ..TCP
};

struct Port(Wire);

async fn open(ask: &mut Ask) -> Result<Box<dyn Session>, Fault> {
    Ok(Box::new(Port(ask.connect_securely().await?)))
}

impl Session for Port {
    fn query<'a>(&'a mut self, question: &'a str) -> Answering<'a, String> {
        Box::pin(async move {
            if question.is_empty() {
                return Ok("connected".to_owned());
            }
            self.0.send(format!("{question}\r\n")).await?;
            self.0.line().await
        })
    }

    fn examine<'a>(&'a mut self, _: &'a mut Ask) -> Answering<'a, ()> {
        Box::pin(async { Ok(()) })
    }

    /// A connection that proved to come about has done its work.
    fn is_open(&self) -> bool {
        false
    }
}
