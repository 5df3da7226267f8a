//! The Kafka protocol: <https://kafka.apache.org/protocol>. All brokers from 1.0 to 4.x support these request
//! versions.

use super::codec::take;
use super::scram::{SHA_256, SHA_512, Scram};
use super::{ProbeFuture, Protocol, Session, scheme};
use crate::connection::{self, Connection};
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::format::counted;
use crate::result::{Phase, ProbeResult};
use crate::target::options::{OptionValue, option};
use crate::target::{HostPort, Target, TlsMode};
use ::bytes::Buf;
use futures_util::future::join_all;
use redact::Secret;
use report::{Code, Outcome};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::timeout;

pub(super) static PROTOCOL: Protocol = Protocol {
    prefix: "",
    schemes: &[scheme("kafka", 9092, TlsMode::Disabled)],
    proves: "all Kafka brokers are reachable, all partitions have a leader, and all replicas are in sync",
    query: "a topic name, and the probe returns the number of partitions",
    options: &[
        option(
            "sasl",
            OptionValue::Text,
            "PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512 (default: the strongest that the broker offers)",
        ),
        option("brokers", OptionValue::Number, "the minimum number of brokers"),
    ],
    variables: &[],
    needs_host: true,
    open: |context| Box::pin(open(context)),
};

/// Requests as API key and version.
const METADATA: (i16, i16) = (3, 5);
const SASL_HANDSHAKE: (i16, i16) = (17, 1);
const DESCRIBE_CONFIGS: (i16, i16) = (32, 1);
const SASL_AUTHENTICATE: (i16, i16) = (36, 0);

/// The longest array that is read from a response.
const ITEMS_MAX: usize = 1_000_000;
/// The number of partitions that a finding names.
const NAMED_MAX: usize = 3;
/// The connect timeout for each advertised broker.
const BROKER_TIMEOUT: Duration = Duration::from_secs(3);

struct Kafka {
    connection: Connection,
    metadata: Metadata,
}

#[derive(Default)]
struct Metadata {
    brokers: BTreeMap<i32, HostPort>,
    controller: i32,
    partitions: Vec<Partition>,
}

struct Partition {
    topic: String,
    number: i32,
    leader: i32,
    replicas: usize,
    in_sync: usize,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum KafkaError {
    #[error("the broker does not support SASL mechanism {mechanism}; it offers {}", .offered.join(", "))]
    UnsupportedMechanism { mechanism: String, offered: Vec<String> },
    #[error("the Kafka broker offers SASL mechanism {mechanism}, but rejected Seaworthy's request to use it")]
    MechanismRejected { mechanism: String },
    #[error("the password is too long")]
    PasswordTooLong,
    #[error("topic {topic:?} not found")]
    UnknownTopic { topic: String },
    #[error("a list in the Kafka broker's response has more than {} items", ITEMS_MAX)]
    TooManyItems,
}

async fn open(context: &mut ProbeContext) -> Result<Box<dyn Session>, ProbeError> {
    let target = context.target.clone();
    let mut session = Kafka { connection: context.connect_with_tls().await?, metadata: Metadata::default() };
    if let Some(password) = &target.password {
        context.phase(Phase::Login, session.login(&target, password)).await?;
    }
    Ok(Box::new(session))
}

impl Kafka {
    async fn request(&mut self, (request, version): (i16, i16), body: &[u8]) -> Result<Vec<u8>, ProbeError> {
        let mut query = [request.to_be_bytes(), version.to_be_bytes()].concat();
        // The correlation id and the client id.
        query.extend(1_i32.to_be_bytes());
        query.extend(string("seaworthy"));
        query.extend(body);
        let length = i32::try_from(query.len()).map_err(|_| ProbeError::QueryTooLong)?;
        self.connection.send([&length.to_be_bytes()[..], &query].concat()).await?;
        let length = self.connection.bytes(4).await?.as_slice().get_u32();
        let mut answer = self.connection.bytes(length as usize).await?;
        if !answer.starts_with(&1_i32.to_be_bytes()) {
            return Err(ProbeError::WrongProtocol { protocol: "Kafka" });
        }
        answer.drain(..4);
        Ok(answer)
    }

    async fn login(&mut self, target: &Target, password: &Secret) -> Result<(), ProbeError> {
        let requested = target.option("sasl").map(str::to_owned).unwrap_or_else(|| SHA_512.name.to_owned());
        let mut answer = self.request(SASL_HANDSHAKE, &string(&requested)).await?;
        let mut rest = &*answer;
        let is_refused = rest.try_get_i16()? != 0;
        let known = list(&mut rest, text)?;
        let mut mechanism = requested;
        if is_refused {
            let better = [SHA_512.name, SHA_256.name, "PLAIN"]
                .into_iter()
                .find(|mechanism| known.iter().any(|k| k == mechanism));
            let better = better.filter(|_| target.option("sasl").is_none());
            mechanism = better
                .map(str::to_owned)
                .ok_or(KafkaError::UnsupportedMechanism { mechanism, offered: known })?;
            answer = self.request(SASL_HANDSHAKE, &string(&mechanism)).await?;
            if (&*answer).try_get_i16()? != 0 {
                return Err(KafkaError::MechanismRejected { mechanism }.into());
            }
        }
        let function = [&SHA_512, &SHA_256].into_iter().find(|function| function.name == mechanism);
        let Some(function) = function else {
            let plain = format!("\0{}\0{}", target.user, password.expose());
            return self.authenticate(&plain).await.map(drop);
        };
        let mut scram = Scram::new(function, &target.user, Some(password));
        let message = self.authenticate(&scram.first()).await?;
        let message = self.authenticate(&scram.answer(&message)?).await?;
        Ok(scram.check(&message)?)
    }

    async fn authenticate(&mut self, text_out: &str) -> Result<String, ProbeError> {
        let length = i32::try_from(text_out.len()).map_err(|_| KafkaError::PasswordTooLong)?;
        let answer =
            self.request(SASL_AUTHENTICATE, &[&length.to_be_bytes(), text_out.as_bytes()].concat()).await?;
        let mut rest = &*answer;
        let code = rest.try_get_i16()?;
        let message = text(&mut rest)?;
        if code != 0 {
            return Err(ProbeError::Server { code: Some(Code::SERVER_LOGIN), message });
        }
        let length = usize::try_from(rest.try_get_i32()?).unwrap_or_default();
        Ok(String::from_utf8_lossy(take(&mut rest, length)?).into_owned())
    }

    async fn metadata(&mut self) -> Result<(), ProbeError> {
        // All topics, without auto-creation.
        let body = [&(-1_i32).to_be_bytes()[..], &[0]].concat();
        let answer = self.request(METADATA, &body).await?;
        let mut rest = &*answer;
        let throttled = rest.try_get_i32()?;
        debug_assert!(throttled >= 0, "a time is not negative");
        let brokers = list(&mut rest, |rest| {
            let (id, host, port) = (rest.try_get_i32()?, text(rest)?, rest.try_get_i32()?);
            text(rest)?;
            Ok((id, HostPort { host, port: u16::try_from(port).unwrap_or_default() }))
        })?;
        text(&mut rest)?;
        let controller = rest.try_get_i32()?;
        let topics = list(&mut rest, |rest| {
            let (_, topic, _) = (rest.try_get_i16()?, text(rest)?, rest.try_get_u8()?);
            list(rest, |rest| {
                let (_, number, leader) = (rest.try_get_i16()?, rest.try_get_i32()?, rest.try_get_i32()?);
                let replicas = list(rest, |rest| Ok(rest.try_get_i32()?))?.len();
                let in_sync = list(rest, |rest| Ok(rest.try_get_i32()?))?.len();
                list(rest, |rest| Ok(rest.try_get_i32()?))?;
                Ok(Partition { topic: topic.clone(), number, leader, replicas, in_sync })
            })
        })?;
        let partitions = topics.into_iter().flatten().collect();
        self.metadata = Metadata { brokers: brokers.into_iter().collect(), controller, partitions };
        Ok(())
    }

    /// Returns `min.insync.replicas` for each topic.
    async fn min_in_sync_replicas(&mut self, topics: &[&str]) -> Result<BTreeMap<String, usize>, ProbeError> {
        const TOPIC: u8 = 2;
        let count = i32::try_from(topics.len()).expect("they were read");
        let mut body = count.to_be_bytes().to_vec();
        for topic in topics {
            body.push(TOPIC);
            body.extend(string(topic));
            body.extend(1_i32.to_be_bytes());
            body.extend(string("min.insync.replicas"));
        }
        body.push(0);
        let answer = self.request(DESCRIBE_CONFIGS, &body).await?;
        let mut rest = &*answer;
        rest.try_get_i32()?;
        let results = list(&mut rest, |rest| {
            rest.try_get_i16()?;
            text(rest)?;
            rest.try_get_u8()?;
            let topic = text(rest)?;
            let values = list(rest, |rest| {
                let (_, value) = (text(rest)?, text(rest)?);
                take(rest, 3)?;
                list(rest, |rest| {
                    text(rest)?;
                    text(rest)?;
                    Ok(rest.try_get_u8()?)
                })?;
                Ok(value)
            })?;
            Ok((topic, values.first().and_then(|value| value.parse().ok()).unwrap_or(1)))
        })?;
        Ok(results.into_iter().collect())
    }

    async fn inspect(&mut self, context: &mut ProbeContext) -> Result<(), ProbeError> {
        let target = context.target.clone();
        let result = &mut context.result;
        let brokers = self.metadata.brokers.len() as u64;
        let count = self.metadata.partitions.len() as u64;
        result.add_fact(format!("{}, {}", counted(brokers, "broker"), counted(count, "partition")));
        if let Some(wanted) = target.number::<u64>("brokers").filter(|wanted| brokers < *wanted) {
            result.add_finding(
                Code::SERVER_MEMBERS,
                format!("the Kafka cluster has {}, expected {wanted}", counted(brokers, "broker")),
            );
        }
        if self.metadata.controller < 0 {
            result.add_finding(
                Code::SERVER_MEMBERS,
                "the Kafka cluster has no active controller, so it cannot elect partition leaders",
            );
        }
        let (offline, rest): (Vec<&Partition>, Vec<&Partition>) =
            self.metadata.partitions.iter().partition(|partition| partition.leader < 0);
        let lacking: Vec<&Partition> =
            rest.into_iter().filter(|partition| partition.in_sync < partition.replicas).collect();
        if !offline.is_empty() {
            result.add_finding(Code::SERVER_PARTITIONS, describe_partitions(&offline, "no leader"));
        }
        if !lacking.is_empty() {
            let mut topics: Vec<&str> = lacking.iter().map(|partition| partition.topic.as_str()).collect();
            topics.dedup();
            let topics: Vec<String> = topics.into_iter().map(str::to_owned).collect();
            let lacking: Vec<(String, i32, usize)> = lacking
                .iter()
                .map(|partition| (partition.topic.clone(), partition.number, partition.in_sync))
                .collect();
            let needed =
                self.min_in_sync_replicas(&topics.iter().map(String::as_str).collect::<Vec<_>>()).await;
            inspect_replication(&lacking, needed, result);
        }
        reach(&self.metadata.brokers, &target, result).await;
        Ok(())
    }
}

/// Connects to each broker at its advertised address.
async fn reach(brokers: &BTreeMap<i32, HostPort>, target: &Target, result: &mut ProbeResult) {
    let others = brokers.iter().filter(|(_, address)| !target.hosts.contains(address));
    let attempts = others.map(|(id, address)| async move {
        let dial = async { connection::dial(&connection::resolve(address).await?).await };
        let dialled = timeout(BROKER_TIMEOUT, dial).await;
        let reason = match dialled {
            Ok(dialled) => dialled.err()?.to_string(),
            Err(_) => format!("timed out after {}s", BROKER_TIMEOUT.as_secs()),
        };
        Some(format!("broker {id} is unreachable at its advertised address {address}: {reason}"))
    });
    for title in join_all(attempts).await.into_iter().flatten() {
        result.add_finding(Code::SERVER_UNREACHABLE, title);
    }
}

/// Reports under-replicated partitions: as a failure below `min.insync.replicas`, otherwise as a warning.
fn inspect_replication(
    lacking: &[(String, i32, usize)],
    needed: Result<BTreeMap<String, usize>, ProbeError>,
    result: &mut ProbeResult,
) {
    let needed = needed.unwrap_or_else(|error| {
        result.add_unknown(format!("cannot read min.insync.replicas: {error}"));
        BTreeMap::new()
    });
    let is_blocked = |(topic, _, in_sync): &&(String, i32, usize)| {
        needed.get(topic).is_some_and(|needed| in_sync < needed)
    };
    let blocked = lacking.iter().filter(is_blocked).count() as u64;
    let (topic, number, _) = &lacking[0];
    let first = format!("such as {topic}-{number}");
    if blocked > 0 {
        let title = format!(
            "{} below min.insync.replicas, so writes with acks=all fail",
            counted(blocked, "partition")
        );
        result.add_finding(Code::SERVER_PARTITIONS, title);
    } else {
        let count = counted(lacking.len() as u64, "under-replicated partition");
        result.add_finding_as(Code::SERVER_PARTITIONS, Outcome::Warn, format!("{count}, {first}"));
    }
}

fn describe_partitions(partitions: &[&Partition], lack: &str) -> String {
    let names = partitions
        .iter()
        .take(NAMED_MAX)
        .map(|partition| format!("{}-{}", partition.topic, partition.number));
    let names: Vec<String> = names.collect();
    let more = if partitions.len() > NAMED_MAX { " and others" } else { "" };
    format!("{} with {lack}: {}{more}", counted(partitions.len() as u64, "partition"), names.join(", "))
}

impl Session for Kafka {
    fn query<'a>(&'a mut self, query: &'a str) -> ProbeFuture<'a, String> {
        Box::pin(async move {
            self.metadata().await?;
            if query.is_empty() {
                return Ok(counted(self.metadata.brokers.len() as u64, "broker"));
            }
            let count = self.metadata.partitions.iter().filter(|partition| partition.topic == query).count();
            if count == 0 {
                Err(KafkaError::UnknownTopic { topic: query.to_owned() }.into())
            } else {
                Ok(count.to_string())
            }
        })
    }

    fn examine<'a>(&'a mut self, context: &'a mut ProbeContext) -> ProbeFuture<'a, ()> {
        Box::pin(self.inspect(context))
    }
}

fn string(text: &str) -> Vec<u8> {
    let length = i16::try_from(text.len()).unwrap_or(i16::MAX);
    [&length.to_be_bytes(), &text.as_bytes()[..text.len().min(i16::MAX as usize)]].concat()
}

/// Reads a nullable string. Null becomes an empty string.
fn text(rest: &mut &[u8]) -> Result<String, ProbeError> {
    let length = usize::try_from(rest.try_get_i16()?).unwrap_or_default();
    Ok(String::from_utf8_lossy(take(rest, length)?).into_owned())
}

fn list<T>(
    rest: &mut &[u8],
    mut item: impl FnMut(&mut &[u8]) -> Result<T, ProbeError>,
) -> Result<Vec<T>, ProbeError> {
    let count = usize::try_from(rest.try_get_i32()?).unwrap_or_default();
    if count > ITEMS_MAX {
        return Err(KafkaError::TooManyItems.into());
    }
    (0..count).map(|_| item(rest)).collect()
}
