//! DNS, with the URL syntax of RFC 4501. Hickory handles the messages. Its resolver and sockets would hide
//! failures: they answer some names without a server, and turn a closed UDP port into a timeout.

use super::{Protocol, Session, scheme};
use crate::codes;
use crate::connection::{self, Connection};
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::expected::Expected;
use crate::result::Phase;
use crate::target::options::{OptionValue, option};
use crate::target::{HostPort, TlsMode};
use ::bytes::Buf;
use async_trait::async_trait;
use hickory_proto::op::{Message, Query, ResponseCode};
use hickory_proto::rr::rdata::{CNAME, NS, PTR};
use hickory_proto::rr::{Name, RData, RecordType};
use report::{Code, Outcome};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use tokio::net::UdpSocket;
use tokio::time::{Instant, timeout_at};

pub(super) static PROTOCOL: Protocol = Protocol {
    prefix: "",
    schemes: &[scheme("dns", TlsMode::Disabled).on_port(53)],
    proves: "the DNS name has records of the requested type, over both UDP and TCP",
    query: "a DNS record type, such as AAAA, which overrides type= in the URL",
    options: &[option(
        "type",
        OptionValue::Word(TYPES),
        "A (default), AAAA, CNAME, MX, NS, SRV, TXT, or PTR, which also takes an IP address as the name",
    )],
    variables: &[],
    needs_host: false,
    open: |context| Box::pin(open(context)),
};

const TYPES: &[&str] = &["A", "AAAA", "CNAME", "MX", "NS", "PTR", "SRV", "TXT"];

/// The time before a UDP query is sent again. For comparison, libc waits five seconds and tries twice.
const UDP_TIMEOUT: Duration = Duration::from_secs(2);

struct DnsSession {
    server: SocketAddr,
    /// The name as it is written, without a search domain.
    name: Name,
    /// The names to try, in order.
    candidates: Vec<Name>,
    /// The name in `in-addr.arpa` or `ip6.arpa`, if the URL has an IP address in place of a name.
    reverse: Option<Name>,
    kind: String,
    answered: Option<Query>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum DnsError {
    #[error("cannot use /etc/resolv.conf: {0}")]
    Configuration(hickory_proto::ProtoError),
    #[error("{}", document::unknown("record type", .kind, TYPES))]
    UnknownType { kind: String },
    #[error("{name:?} is not a valid DNS name; expected dns:NAME or dns://SERVER/NAME")]
    InvalidName { name: String },
    #[error("the DNS name exists but has no {0} record")]
    NoRecords(RecordType),
    #[error("the DNS name does not exist (NXDOMAIN)")]
    NxDomain,
    #[error("the DNS server could not resolve the name (SERVFAIL)")]
    ServFail,
    #[error("the DNS server refused the query ({})", format!("{:?}", .0).to_uppercase())]
    Refused(ResponseCode),
}

impl DnsError {
    pub(crate) fn code(&self) -> Option<Code> {
        matches!(self, Self::NxDomain | Self::NoRecords(_)).then_some(codes::SERVER_NAME_UNKNOWN)
    }
}

/// Reads the resolver's settings, skipping invalid lines. macOS has this file too, but Hickory does not parse it there.
fn read_resolv_conf() -> resolv_conf::Config {
    // As in resolv.conf(5), two variables override the file, and the default server is the local machine.
    let mut file = std::fs::read("/etc/resolv.conf").unwrap_or_default();
    for (variable, keyword) in [("LOCALDOMAIN", "search"), ("RES_OPTIONS", "options")] {
        file.extend(std::env::var(variable).map_or(vec![], |value| format!("\n{keyword} {value}").into()));
    }
    file.extend(b"\nnameserver 127.0.0.1");

    resolv_conf::Config::parse_with_errors(&file).0
}

fn search_domains(settings: &resolv_conf::Config) -> Result<Vec<Name>, DnsError> {
    // Hickory ignores this invalid domain too.
    let domains = settings.get_last_search_or_domain().filter(|domain| *domain != "--");
    domains.map(|domain| Name::from_str_relaxed(domain).map_err(DnsError::Configuration)).collect()
}

async fn open(context: &mut ProbeContext) -> Result<Box<dyn Session>, ProbeError> {
    let target = context.target.clone();
    let settings = read_resolv_conf();
    let search = search_domains(&settings)?;
    let default = HostPort { host: IpAddr::from(&settings.nameservers[0]).to_string(), port: 53 };
    let address = target.dial_address(target.hosts.first().unwrap_or(&default));
    let server = context.phase(Phase::Resolve, connection::resolve(address)).await?[0];
    let reverse = target.path.trim_matches(['[', ']']).parse::<IpAddr>().ok().map(Name::from);
    let name =
        Name::from_str_relaxed(&target.path).ok().filter(|_| !target.path.is_empty()).or(reverse.clone());
    let mut name = name.ok_or_else(|| DnsError::InvalidName { name: target.path.clone() })?;
    let domains = search.iter().filter(|_| !name.is_fqdn());
    let mut candidates: Vec<Name> = domains.flat_map(|domain| name.clone().append_domain(domain)).collect();
    name.set_fqdn(true);
    candidates
        .insert(if name.iter().len() > settings.ndots as usize { 0 } else { candidates.len() }, name.clone());
    let kind = target.option("type").unwrap_or("A").to_owned();
    Ok(Box::new(DnsSession { server, name, candidates, reverse, kind, answered: None }))
}

impl DnsSession {
    /// Returns the sorted records of one name.
    async fn lookup(&self, query: &Query, uses_udp: bool) -> Result<Vec<String>, ProbeError> {
        let mut request = Message::query();
        request.add_query(query.clone()).metadata.recursion_desired = true;
        let request = request.to_vec().map_err(|_| ProbeError::QueryTooLong)?;
        let packet = if uses_udp { Some(self.exchange_over_udp(&request).await?) } else { None };
        // The TC bit marks a truncated response, which may not be parsable.
        let response = match packet.filter(|packet| packet.get(2).is_none_or(|flags| flags & 2 == 0)) {
            Some(packet) => packet,
            None => self.exchange_over_tcp(&request).await?,
        };
        let response = Message::from_vec(&response).or(Err(ProbeError::WrongProtocol { protocol: "DNS" }))?;
        let records = response.answers.iter().filter(|record| record.record_type() == query.query_type());
        let mut records: Vec<String> = records.map(|record| record_text(&record.data)).collect();
        records.sort();
        Err(ProbeError::Dns(match response.metadata.response_code {
            ResponseCode::NoError if records.is_empty() => DnsError::NoRecords(query.query_type()),
            ResponseCode::NoError => return Ok(records),
            ResponseCode::NXDomain => DnsError::NxDomain,
            ResponseCode::ServFail => DnsError::ServFail,
            other => DnsError::Refused(other),
        }))
    }

    async fn exchange_over_udp(&self, request: &[u8]) -> Result<Vec<u8>, ProbeError> {
        let socket = UdpSocket::bind(if self.server.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" }).await?;
        socket.connect(self.server).await?;
        let mut packet = Vec::new();
        // The deadline of the phase ends the retries. An unrelated packet has a different id.
        while !packet.starts_with(&request[..2]) {
            socket.send(request).await?;
            let retry = Instant::now() + UDP_TIMEOUT;
            while !packet.starts_with(&request[..2]) && Instant::now() < retry {
                packet = Vec::with_capacity(4096);
                timeout_at(retry, socket.recv_buf(&mut packet)).await.unwrap_or(Ok(0))?;
            }
        }
        Ok(packet)
    }

    async fn exchange_over_tcp(&self, request: &[u8]) -> Result<Vec<u8>, ProbeError> {
        let mut connection = Connection::new(connection::dial(&[self.server]).await?);
        connection.send([&(request.len() as u16).to_be_bytes(), request].concat()).await?;
        let length = connection.bytes(2).await?.as_slice().get_u16();
        connection.bytes(length.into()).await
    }
}

#[async_trait]
impl Session for DnsSession {
    /// Tries the search domains as glibc does.
    async fn query(&mut self, query: &str) -> Result<String, ProbeError> {
        let kind = if query.is_empty() { self.kind.clone() } else { query.to_uppercase() };
        let parsed = kind.parse().ok().filter(|_| TYPES.contains(&&*kind));
        let kind: RecordType = parsed.ok_or(DnsError::UnknownType { kind })?;
        let reverse = self.reverse.as_ref().filter(|_| kind == RecordType::PTR);
        let candidates = reverse.map_or(&self.candidates[..], std::slice::from_ref);

        let mut failure = DnsError::NxDomain;
        let mut is_searching = true;
        for name in candidates {
            if !is_searching && *name != self.name {
                continue;
            }
            let query = Query::query(name.clone(), kind);
            match self.lookup(&query, true).await {
                Ok(records) => {
                    self.answered = Some(query);
                    return Ok(records.join("\n"));
                }
                Err(ProbeError::Dns(DnsError::Refused(_))) if *name != self.name && reverse.is_none() => {
                    is_searching = false
                }
                Err(ProbeError::Dns(error)) if matches!(failure, DnsError::NxDomain) => failure = error,
                Err(ProbeError::Dns(_)) => {}
                Err(error) => return Err(error),
            }
        }
        Err(failure.into())
    }

    /// Names are the same with and without their final dot, which `dig` prints and users copy.
    fn meets(&self, answer: &str, expected: &Expected) -> bool {
        let has_names = self.answered.as_ref().is_some_and(|query| {
            !matches!(query.query_type(), RecordType::A | RecordType::AAAA | RecordType::TXT)
        });
        let with_dots = || answer.replace('\n', ".\n") + ".";

        expected.is_met_by(answer) || has_names && expected.is_met_by(&with_dots())
    }

    async fn examine(&mut self, context: &mut ProbeContext) -> Result<(), ProbeError> {
        context.result.add_fact(format!("DNS server {}", self.server.ip()));
        let Some(query) = &self.answered else { return Ok(()) };
        context.result.add_fact(format!("resolved as {}", name_text(query.name())));
        if let Err(error) = self.lookup(query, false).await {
            let title = format!("the query fails over TCP, which large responses need: {error}");
            context.result.add_finding_as(codes::SERVER_ANSWER, Outcome::Warn, title);
        }
        Ok(())
    }
}

fn name_text(name: &Name) -> String {
    name.to_ascii().trim_end_matches('.').to_owned()
}

fn record_text(data: &RData) -> String {
    match data {
        RData::CNAME(CNAME(name)) | RData::NS(NS(name)) | RData::PTR(PTR(name)) => name_text(name),
        RData::MX(mx) => format!("{} {}", mx.preference, name_text(&mx.exchange)),
        RData::SRV(srv) => format!("{} {} {} {}", srv.priority, srv.weight, srv.port, name_text(&srv.target)),
        RData::TXT(txt) => String::from_utf8_lossy(&txt.txt_data.concat()).into_owned(),
        address => address.to_string(),
    }
}
