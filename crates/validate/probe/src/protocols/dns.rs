//! DNS (RFC 1035), with the URL syntax of RFC 4501.

use super::codec::take;
use super::{ProbeFuture, Protocol, Session, scheme};
use crate::connection::{self, Connection};
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::result::Phase;
use crate::target::options::{OptionValue, option};
use crate::target::{HostPort, TlsMode};
use ::bytes::Buf;
use report::Code;
use ring::rand::{SecureRandom, SystemRandom};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::UdpSocket;
use tokio::time::timeout;

pub(super) static PROTOCOL: Protocol = Protocol {
    prefix: "",
    schemes: &[scheme("dns", 53, TlsMode::Disabled)],
    proves: "the DNS name has records of the requested type, over both UDP and TCP",
    query: "a DNS record type, such as AAAA, which overrides type= in the URL",
    options: &[option(
        "type",
        OptionValue::Text,
        "the record type: A (default), AAAA, CNAME, MX, NS, PTR, SRV or TXT",
    )],
    variables: &[],
    needs_host: false,
    open: |context| Box::pin(open(context)),
};

const TYPES: [(&str, u16); 8] =
    [("A", 1), ("NS", 2), ("CNAME", 5), ("PTR", 12), ("MX", 15), ("TXT", 16), ("AAAA", 28), ("SRV", 33)];

/// The time before a UDP query is sent again. For comparison, libc waits five seconds and tries twice.
const UDP_TIMEOUT: Duration = Duration::from_secs(2);
const PACKET_BYTES_MAX: usize = 4096;
/// The limit on labels and compression pointers in one name.
const LABELS_MAX: usize = 128;

struct DnsSession {
    server: SocketAddr,
    name: String,
    kind: String,
    /// Whether a UDP query has succeeded.
    has_answered: bool,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum DnsError {
    #[error("the URL has no name to look up; expected dns:NAME")]
    MissingName,
    #[error("/etc/resolv.conf has no nameserver; put the DNS server in the URL, as in dns://SERVER/NAME")]
    NoNameserver,
    #[error("{}", document::unknown("record type", .kind, &TYPES.map(|(name, _)| name)))]
    UnknownType { kind: String },
    #[error("{name:?} is not a valid DNS name")]
    InvalidName { name: String },
    #[error("the DNS name exists but has no {kind} record")]
    NoRecords { kind: String },
    #[error("the response contains an invalid AAAA record")]
    InvalidAaaaRecord,
    #[error("the DNS server sent an invalid response (a loop of name compression pointers)")]
    CompressionLoop,
    #[error("the DNS server could not parse the query (FORMERR)")]
    FormErr,
    #[error("the DNS server could not resolve the name (SERVFAIL)")]
    ServFail,
    #[error("the DNS name does not exist (NXDOMAIN)")]
    NxDomain,
    #[error("the DNS server does not support this query (NOTIMP)")]
    NotImp,
    #[error("the DNS server refused the query (REFUSED)")]
    Refused,
}

impl DnsError {
    pub(crate) fn code(&self) -> Option<Code> {
        match self {
            Self::NxDomain | Self::NoRecords { .. } => Some(Code::SERVER_NAME_UNKNOWN),
            Self::FormErr | Self::ServFail | Self::NotImp | Self::Refused => Some(Code::SERVER_ANSWER),
            _ => None,
        }
    }
}

async fn open(context: &mut ProbeContext) -> Result<Box<dyn Session>, ProbeError> {
    let target = context.target.clone();
    let place = match target.hosts.first() {
        Some(place) => place.clone(),
        None => resolver()?,
    };
    let server = context.phase(Phase::Resolve, connection::resolve(target.dial_address(&place))).await?[0];
    if target.path.is_empty() {
        return Err(DnsError::MissingName.into());
    }
    let kind = target.option("type").map(str::to_owned).unwrap_or_else(|| "A".to_owned());
    Ok(Box::new(DnsSession { server, name: target.path.clone(), kind, has_answered: false }))
}

/// Returns this machine's first nameserver.
fn resolver() -> Result<HostPort, ProbeError> {
    let text = std::fs::read_to_string("/etc/resolv.conf").unwrap_or_default();
    let mut servers = text.lines().filter_map(|line| line.trim().strip_prefix("nameserver"));
    let host = servers.next().map(|host| host.trim().to_owned());
    let host = host.ok_or(DnsError::NoNameserver)?;
    Ok(HostPort { host, port: 53 })
}

impl DnsSession {
    async fn lookup(&self, kind: &str, by_packet: bool) -> Result<Vec<String>, ProbeError> {
        let known = TYPES.iter().find(|(name, _)| name.eq_ignore_ascii_case(kind));

        let (_, number) = known.ok_or_else(|| DnsError::UnknownType { kind: kind.to_owned() })?;
        let mut id = [0; 2];
        SystemRandom::new().fill(&mut id).expect("the operating system gives random bytes");
        // One question, with recursion desired.
        let mut query = [&id[..], &[1, 0, 0, 1, 0, 0, 0, 0, 0, 0]].concat();
        for label in self.name.trim_end_matches('.').split('.') {
            let length = u8::try_from(label.len()).ok().filter(|length| (1..64).contains(length));
            query.push(length.ok_or_else(|| DnsError::InvalidName { name: self.name.clone() })?);
            query.extend(label.as_bytes());
        }
        query.push(0);
        query.extend([number.to_be_bytes(), [0, 1]].concat());
        let answer = if by_packet { self.packet(&query).await? } else { self.stream(&query).await? };
        // The TC bit marks a truncated response.
        if by_packet && answer.get(2).is_some_and(|flags| flags & 2 != 0) {
            return records(&self.stream(&query).await?, *number);
        }
        records(&answer, *number)
    }

    async fn packet(&self, query: &[u8]) -> Result<Vec<u8>, ProbeError> {
        let own = if self.server.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" };
        let socket = UdpSocket::bind(own).await?;
        socket.connect(self.server).await?;
        loop {
            socket.send(query).await?;
            let mut packet = vec![0; PACKET_BYTES_MAX];
            let come = async {
                loop {
                    let length = socket.recv(&mut packet).await?;
                    // An unrelated or forged response has a different id.
                    if packet[..length].starts_with(&query[..2]) {
                        return Ok::<usize, ProbeError>(length);
                    }
                }
            };
            // Packets may be lost. The deadline of the phase ends the retries.
            if let Ok(length) = timeout(UDP_TIMEOUT, come).await {
                packet.truncate(length?);
                return Ok(packet);
            }
        }
    }

    async fn stream(&self, query: &[u8]) -> Result<Vec<u8>, ProbeError> {
        let mut connection = Connection::new(connection::dial(&[self.server]).await?);
        let length = u16::try_from(query.len()).expect("names are short");
        connection.send([&length.to_be_bytes(), query].concat()).await?;
        let length = connection.bytes(2).await?.as_slice().get_u16();
        connection.bytes(length.into()).await
    }

    async fn inspect(&self, context: &mut ProbeContext) -> Result<(), ProbeError> {
        context.result.add_fact(format!("DNS server {}", self.server.ip()));
        if self.has_answered
            && let Err(error) = self.lookup(&self.kind, false).await
        {
            let title =
                format!("the query works over UDP but fails over TCP, which large responses need: {error}");
            context.result.add_finding_as(Code::SERVER_ANSWER, report::Outcome::Warn, title);
        }
        Ok(())
    }
}

impl Session for DnsSession {
    fn query<'a>(&'a mut self, query: &'a str) -> ProbeFuture<'a, String> {
        Box::pin(async move {
            let kind = if query.is_empty() { &self.kind } else { query };
            let found = self.lookup(kind, true).await?;
            if found.is_empty() {
                return Err(DnsError::NoRecords { kind: kind.to_owned() }.into());
            }
            self.has_answered = true;
            Ok(found.join("\n"))
        })
    }

    fn examine<'a>(&'a mut self, context: &'a mut ProbeContext) -> ProbeFuture<'a, ()> {
        Box::pin(self.inspect(context))
    }
}

/// Returns the records of one type, sorted.
fn records(answer: &[u8], wanted: u16) -> Result<Vec<String>, ProbeError> {
    let mut rest = answer;
    let head = take(&mut rest, 12)?;
    // The response codes of RFC 1035, section 4.1.1.
    match head[3] & 15 {
        1 => return Err(DnsError::FormErr.into()),
        2 => return Err(DnsError::ServFail.into()),
        3 => return Err(DnsError::NxDomain.into()),
        4 => return Err(DnsError::NotImp.into()),
        5 => return Err(DnsError::Refused.into()),
        _ => {}
    }
    let (questions, records) = ((&head[4..]).get_u16(), (&head[6..]).get_u16());
    for _ in 0..questions {
        name(answer, &mut rest)?;
        take(&mut rest, 4)?;
    }
    let mut found = Vec::new();
    for _ in 0..records {
        name(answer, &mut rest)?;
        let kind = rest.try_get_u16()?;
        take(&mut rest, 6)?;
        let length = rest.try_get_u16()?;
        let data = take(&mut rest, length.into())?;
        if kind == wanted {
            found.push(record(answer, data, kind)?);
        }
    }
    found.sort();
    Ok(found)
}

fn record<'a>(answer: &'a [u8], mut data: &'a [u8], kind: u16) -> Result<String, ProbeError> {
    Ok(match (kind, data) {
        (1, [a, b, c, d]) => std::net::Ipv4Addr::new(*a, *b, *c, *d).to_string(),
        (28, _) => {
            let address: [u8; 16] = data.try_into().map_err(|_| DnsError::InvalidAaaaRecord)?;
            std::net::Ipv6Addr::from(address).to_string()
        }
        (15, _) => format!("{} {}", data.try_get_u16()?, name(answer, &mut data)?),
        (33, _) => {
            let numbers = [data.try_get_u16()?, data.try_get_u16()?, data.try_get_u16()?];
            format!("{} {} {} {}", numbers[0], numbers[1], numbers[2], name(answer, &mut data)?)
        }
        (16, _) => {
            let mut text = Vec::new();
            while let Ok(length) = data.try_get_u8() {
                text.extend(take(&mut data, length.into())?);
            }
            String::from_utf8_lossy(&text).into_owned()
        }
        _ => name(answer, &mut data)?,
    })
}

/// Reads a name, following compression pointers (RFC 1035, 4.1.4).
fn name<'a>(answer: &'a [u8], rest: &mut &'a [u8]) -> Result<String, ProbeError> {
    let (mut labels, mut at, mut after) = (Vec::new(), *rest, None);
    for _ in 0..LABELS_MAX {
        match at.try_get_u8()? {
            0 => {
                *rest = after.unwrap_or(at);
                return Ok(labels.join("."));
            }
            pointer @ 0xc0.. => {
                let place = usize::from(pointer & 0x3f) << 8 | usize::from(at.try_get_u8()?);
                after.get_or_insert(at);
                at = answer.get(place..).unwrap_or_default();
            }
            length => labels.push(String::from_utf8_lossy(take(&mut at, length.into())?).into_owned()),
        }
    }
    Err(DnsError::CompressionLoop.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_that_point_back_are_read_and_circles_end() {
        // The question `a.io`, and one record whose name points to it.
        let head = [0, 7, 0x81, 0x80, 0, 1, 0, 1, 0, 0, 0, 0];
        let query = [1, b'a', 2, b'i', b'o', 0, 0, 1, 0, 1];
        let record = [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4, 10, 0, 0, 7];
        let answer = [&head[..], &query, &record].concat();
        assert_eq!(records(&answer, 1).unwrap(), ["10.0.0.7"]);
        let circle = [&head[..], &[0xc0, 12]].concat();
        assert_eq!(
            records(&circle, 1).unwrap_err().to_string(),
            "the DNS server sent an invalid response (a loop of name compression pointers)"
        );
        assert!(records(&answer[..30], 1).is_err());
        let unknown = [&[0, 7, 0x81, 0x83][..], &head[4..]].concat();
        assert_eq!(records(&unknown, 1).unwrap_err().code(), Some(Code::SERVER_NAME_UNKNOWN));
    }
}
