//! Kafka's protocol: <https://kafka.apache.org/protocol>. Requests have the versions that brokers from 1.0 to 4.x all speak.

use super::codec::take;
use super::scram::{SHA_256, SHA_512, Scram};
use super::{Answering, Protocol, Session, scheme};
use crate::connection::{self, Wire};
use crate::context::Ask;
use crate::error::Fault;
use crate::format::counted;
use crate::result::{Phase, Seen};
use crate::target::{Encryption, Place, Target};
use ::bytes::Buf;
use futures_util::future::join_all;
use redact::Secret;
use report::Outcome;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::timeout;

pub(super) static PROTOCOL: Protocol = Protocol {
    prefix: "",
    schemes: &[scheme("kafka", 9092, Encryption::Never)],
    proves: "Kafka's brokers can all be reached, and every partition has a leader and its copies",
    question: "a topic, of which the partitions are counted",
    options: &[
        ("tls", "true: encrypted"),
        ("sasl", "PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512; the best that the broker knows unless it is given"),
        ("brokers", "how many brokers there must be"),
    ],
    password_variable: "",
    needs_host: true,
    open: |ask| Box::pin(open(ask)),
};

/// Requests by their number and version.
const METADATA: (i16, i16) = (3, 5);
const SASL_HANDSHAKE: (i16, i16) = (17, 1);
const DESCRIBE_CONFIGS: (i16, i16) = (32, 1);
const SASL_AUTHENTICATE: (i16, i16) = (36, 0);

/// How many items of an answer are read.
const ITEMS_MAX: usize = 1_000_000;
/// How many partitions are named.
const NAMED_MAX: usize = 3;
/// How long a broker may take to accept a connection.
const BROKER_WAIT: Duration = Duration::from_secs(3);

struct Kafka {
    wire: Wire,
    metadata: Metadata,
}

#[derive(Default)]
struct Metadata {
    brokers: BTreeMap<i32, Place>,
    controller: i32,
    partitions: Vec<Partition>,
}

struct Partition {
    topic: String,
    number: i32,
    leader: i32,
    copies: usize,
    in_sync: usize,
}

async fn open(ask: &mut Ask) -> Result<Box<dyn Session>, Fault> {
    let target = ask.target.clone();
    let mut session = Kafka { wire: ask.connect_securely().await?, metadata: Metadata::default() };
    if let Some(password) = &target.password {
        ask.phase(Phase::Login, session.login(&target, password)).await?;
    }
    Ok(Box::new(session))
}

impl Kafka {
    async fn ask(&mut self, (request, version): (i16, i16), body: &[u8]) -> Result<Vec<u8>, Fault> {
        let mut question = [request.to_be_bytes(), version.to_be_bytes()].concat();
        // A number that comes back, and our name.
        question.extend(1_i32.to_be_bytes());
        question.extend(string("seaworthy"));
        question.extend(body);
        let length = i32::try_from(question.len()).map_err(|_| Fault::new("the question is too long"))?;
        self.wire.send([&length.to_be_bytes()[..], &question].concat()).await?;
        let length = self.wire.bytes(4).await?.as_slice().get_u32();
        let mut answer = self.wire.bytes(length as usize).await?;
        if !answer.starts_with(&1_i32.to_be_bytes()) {
            return Err(Fault::of("SERVER_ANSWER", "it does not speak Kafka's protocol"));
        }
        answer.drain(..4);
        Ok(answer)
    }

    async fn login(&mut self, target: &Target, password: &Secret) -> Result<(), Fault> {
        let wish = target.option("sasl").unwrap_or_else(|| SHA_512.name.to_owned());
        let mut answer = self.ask(SASL_HANDSHAKE, &string(&wish)).await?;
        let mut rest = &*answer;
        let is_refused = rest.try_get_i16()? != 0;
        let known = list(&mut rest, text)?;
        let mut way = wish;
        if is_refused {
            let better =
                [SHA_512.name, SHA_256.name, "PLAIN"].into_iter().find(|way| known.iter().any(|k| k == way));
            let better = better.filter(|_| target.option("sasl").is_none());
            way = better
                .map(str::to_owned)
                .ok_or_else(|| Fault::new(format!("it knows no login by {way}, but {}", known.join(", "))))?;
            answer = self.ask(SASL_HANDSHAKE, &string(&way)).await?;
            if (&*answer).try_get_i16()? != 0 {
                return Err(Fault::new(format!("it refuses the login by {way} that it offered")));
            }
        }
        let function = [&SHA_512, &SHA_256].into_iter().find(|function| function.name == way);
        let Some(function) = function else {
            let plain = format!("\0{}\0{}", target.user, password.expose());
            return self.authenticate(&plain).await.map(drop);
        };
        let mut scram = Scram::new(function, &target.user, Some(password));
        let said = self.authenticate(&scram.first()).await?;
        let said = self.authenticate(&scram.answer(&said)?).await?;
        scram.check(&said)
    }

    async fn authenticate(&mut self, text_out: &str) -> Result<String, Fault> {
        let length = i32::try_from(text_out.len()).map_err(|_| Fault::new("the password is too long"))?;
        let answer =
            self.ask(SASL_AUTHENTICATE, &[&length.to_be_bytes(), text_out.as_bytes()].concat()).await?;
        let mut rest = &*answer;
        let code = rest.try_get_i16()?;
        let message = text(&mut rest)?;
        if code != 0 {
            return Err(Fault::of("SERVER_LOGIN", message));
        }
        let length = usize::try_from(rest.try_get_i32()?).unwrap_or_default();
        Ok(String::from_utf8_lossy(take(&mut rest, length)?).into_owned())
    }

    async fn metadata(&mut self) -> Result<(), Fault> {
        // All topics, and none is made by being asked for.
        let body = [&(-1_i32).to_be_bytes()[..], &[0]].concat();
        let answer = self.ask(METADATA, &body).await?;
        let mut rest = &*answer;
        let throttled = rest.try_get_i32()?;
        debug_assert!(throttled >= 0, "a time is not negative");
        let brokers = list(&mut rest, |rest| {
            let (id, host, port) = (rest.try_get_i32()?, text(rest)?, rest.try_get_i32()?);
            text(rest)?;
            Ok((id, Place { host, port: u16::try_from(port).unwrap_or_default() }))
        })?;
        text(&mut rest)?;
        let controller = rest.try_get_i32()?;
        let topics = list(&mut rest, |rest| {
            let (_, topic, _) = (rest.try_get_i16()?, text(rest)?, rest.try_get_u8()?);
            list(rest, |rest| {
                let (_, number, leader) = (rest.try_get_i16()?, rest.try_get_i32()?, rest.try_get_i32()?);
                let copies = list(rest, |rest| Ok(rest.try_get_i32()?))?.len();
                let in_sync = list(rest, |rest| Ok(rest.try_get_i32()?))?.len();
                list(rest, |rest| Ok(rest.try_get_i32()?))?;
                Ok(Partition { topic: topic.clone(), number, leader, copies, in_sync })
            })
        })?;
        let partitions = topics.into_iter().flatten().collect();
        self.metadata = Metadata { brokers: brokers.into_iter().collect(), controller, partitions };
        Ok(())
    }

    /// Asks how many copies must be in sync before a topic takes writes that all copies confirm.
    async fn copies_needed(&mut self, topics: &[&str]) -> Result<BTreeMap<String, usize>, Fault> {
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
        let answer = self.ask(DESCRIBE_CONFIGS, &body).await?;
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

    async fn judge(&mut self, ask: &mut Ask) -> Result<(), Fault> {
        let target = ask.target.clone();
        let seen = &mut ask.seen;
        let brokers = self.metadata.brokers.len() as u64;
        let count = self.metadata.partitions.len() as u64;
        seen.learn(format!("{}, {}", counted(brokers, "broker"), counted(count, "partition")));
        if let Some(wanted) = target.number("brokers")?.filter(|wanted| brokers < *wanted) {
            seen.find("SERVER_MEMBERS", format!("{brokers} of {wanted} brokers are there"));
        }
        if self.metadata.controller < 0 {
            seen.find("SERVER_MEMBERS", "it has no controller: no partition gets a new leader");
        }
        let (offline, rest): (Vec<&Partition>, Vec<&Partition>) =
            self.metadata.partitions.iter().partition(|partition| partition.leader < 0);
        let lacking: Vec<&Partition> =
            rest.into_iter().filter(|partition| partition.in_sync < partition.copies).collect();
        if !offline.is_empty() {
            seen.find("SERVER_PARTITIONS", told(&offline, "no leader"));
        }
        if !lacking.is_empty() {
            let mut topics: Vec<&str> = lacking.iter().map(|partition| partition.topic.as_str()).collect();
            topics.dedup();
            let topics: Vec<String> = topics.into_iter().map(str::to_owned).collect();
            let lacking: Vec<(String, i32, usize)> = lacking
                .iter()
                .map(|partition| (partition.topic.clone(), partition.number, partition.in_sync))
                .collect();
            let needed = self.copies_needed(&topics.iter().map(String::as_str).collect::<Vec<_>>()).await;
            judge_copies(&lacking, needed, seen);
        }
        reach(&self.metadata.brokers, &target, seen).await;
        Ok(())
    }
}

/// Connects to each broker by the address under which clients are sent to it.
async fn reach(brokers: &BTreeMap<i32, Place>, target: &Target, seen: &mut Seen) {
    let others = brokers.iter().filter(|(_, place)| !target.places.contains(place));
    let attempts = others.map(|(id, place)| async move {
        let dial = async { connection::dial(&connection::resolve(place).await?).await };
        let dialled = timeout(BROKER_WAIT, dial).await;
        let reason = match dialled {
            Ok(dialled) => dialled.err()?.reason,
            Err(_) => format!("no answer within {} s", BROKER_WAIT.as_secs()),
        };
        Some(format!(
            "clients are sent to broker {id} at {place}, which cannot be reached from here: {reason}"
        ))
    });
    for title in join_all(attempts).await.into_iter().flatten() {
        seen.find("SERVER_UNREACHABLE", title);
    }
}

/// Judges partitions that lack copies by how many they need to take writes.
fn judge_copies(
    lacking: &[(String, i32, usize)],
    needed: Result<BTreeMap<String, usize>, Fault>,
    seen: &mut Seen,
) {
    let needed = needed.unwrap_or_else(|fault| {
        seen.miss(format!("how many copies its partitions need (min.insync.replicas): {}", fault.reason));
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
            "{} take no confirmed writes, with fewer copies than min.insync.replicas",
            counted(blocked, "partition")
        );
        seen.find("SERVER_PARTITIONS", title);
    } else {
        let count = counted(lacking.len() as u64, "partition");
        seen.find_as("SERVER_PARTITIONS", Outcome::Warn, format!("{count} lack copies, {first}"));
    }
}

fn told(partitions: &[&Partition], lack: &str) -> String {
    let names = partitions
        .iter()
        .take(NAMED_MAX)
        .map(|partition| format!("{}-{}", partition.topic, partition.number));
    let names: Vec<String> = names.collect();
    let more = if partitions.len() > NAMED_MAX { " and others" } else { "" };
    format!("{} with {lack}: {}{more}", counted(partitions.len() as u64, "partition"), names.join(", "))
}

impl Session for Kafka {
    fn query<'a>(&'a mut self, question: &'a str) -> Answering<'a, String> {
        Box::pin(async move {
            self.metadata().await?;
            if question.is_empty() {
                return Ok(counted(self.metadata.brokers.len() as u64, "broker"));
            }
            let count =
                self.metadata.partitions.iter().filter(|partition| partition.topic == question).count();
            if count == 0 {
                Err(Fault::new(format!("it has no topic {question}")))
            } else {
                Ok(count.to_string())
            }
        })
    }

    fn examine<'a>(&'a mut self, ask: &'a mut Ask) -> Answering<'a, ()> {
        Box::pin(self.judge(ask))
    }
}

fn string(text: &str) -> Vec<u8> {
    let length = i16::try_from(text.len()).unwrap_or(i16::MAX);
    [&length.to_be_bytes(), &text.as_bytes()[..text.len().min(i16::MAX as usize)]].concat()
}

/// Reads a text; one that is not there is empty.
fn text(rest: &mut &[u8]) -> Result<String, Fault> {
    let length = usize::try_from(rest.try_get_i16()?).unwrap_or_default();
    Ok(String::from_utf8_lossy(take(rest, length)?).into_owned())
}

fn list<T>(rest: &mut &[u8], mut item: impl FnMut(&mut &[u8]) -> Result<T, Fault>) -> Result<Vec<T>, Fault> {
    let count = usize::try_from(rest.try_get_i32()?).unwrap_or_default();
    if count > ITEMS_MAX {
        return Err(Fault::new(format!("its answer lists more than {ITEMS_MAX} things")));
    }
    (0..count).map(|_| item(rest)).collect()
}
