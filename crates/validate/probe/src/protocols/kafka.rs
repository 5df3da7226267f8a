//! The Kafka probe: the cluster's brokers, and the leaders and replicas of its partitions.

mod client;
mod records;

use super::{Protocol, Session, TEST_VALUE, scheme};
use crate::codes;
use crate::connection;
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::result::ProbeResult;
use crate::target::options::{OptionValue, option};
use crate::target::{HostPort, Target, TlsMode};
use async_trait::async_trait;
use client::{Client, MECHANISMS};
use futures_util::future::join_all;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::MetadataResponse;
use kafka_protocol::messages::metadata_response::{MetadataResponseBroker, MetadataResponsePartition};
use object::OrderBy;
use report::{Outcome, count_of};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

pub(super) static PROTOCOL: Protocol = Protocol {
    prefix: "",
    schemes: &[scheme("kafka", TlsMode::Disabled)],
    proves: "all Kafka brokers are reachable, all partitions have a leader, and all replicas are in sync",
    query: "a topic name, and the probe returns the number of partitions",
    options: &[
        option(
            "sasl",
            OptionValue::Word(&MECHANISMS),
            "SCRAM-SHA-512, SCRAM-SHA-256 or PLAIN (default: the first that the broker offers), or OAUTHBEARER with the token as the password (the default without a user)",
        )
        .or(&["sasl.mechanism", "sasl.mechanisms", "sasl_mechanism"]),
        option("brokers", OptionValue::Number, "the minimum number of brokers"),
        option("write", OptionValue::Flag, "true to produce and fetch a record on each broker that leads a partition of `topic`"),
        option("topic", OptionValue::Text, "the topic for write=true, which keeps the test records, so no application should read it"),
    ],
    variables: &[],
    needs_host: true,
    open: |context| {
        Box::pin(async {
            let client = Client::open(context, None).await?;
            Ok(Box::new(Kafka { client, target: context.target.clone(), metadata: None }) as _)
        })
    },
};

/// The number of partitions that a finding names.
const NAMED_MAX: usize = 3;
/// The connect timeout for each advertised broker.
const BROKER_TIMEOUT: Duration = Duration::from_secs(3);
/// A topic that does not exist. A user who may not describe it has no ACL for all topics.
const ABSENT_TOPIC: &str = "seaworthy-acl-check";

struct Kafka {
    client: Client,
    target: Arc<Target>,
    metadata: Option<MetadataResponse>,
}

/// A partition with the name of its topic.
type Partition<'a> = (&'a str, &'a MetadataResponsePartition);

#[derive(Debug, thiserror::Error)]
pub(crate) enum KafkaError {
    #[error("the broker does not support SASL mechanism {mechanism}; it offers {}", .offered.join(", "))]
    UnsupportedMechanism { mechanism: &'static str, offered: Vec<String> },
    #[error("the broker's listener does not use SASL ({0}); remove the password, or use another port")]
    SaslNotOffered(ResponseError),
    #[error("SASL needs a user name and a password, or a token; use --password")]
    MissingCredentials,
    #[error("the broker rejected the {mechanism} login: {message}")]
    LoginRejected { mechanism: &'static str, message: String },
    #[error("the SASL exchange failed: {0}")]
    Sasl(#[from] rsasl::prelude::SessionError),
    #[error("the broker sent a malformed SCRAM message, or asks for too many iterations")]
    InvalidChallenge,
    #[error("the broker returned the error {0}")]
    Response(ResponseError),
    #[error("the broker closed the connection; its listener may require SASL (--password)")]
    NotAdmitted,
    #[error("the broker's listener uses TLS; add tls=true to the URL")]
    TlsRequired,
    #[error("topic {topic:?} not found")]
    UnknownTopic { topic: String },
    #[error("write=true needs the URL option topic=NAME; choose a topic that no application reads")]
    NoTopicToWrite,
    #[error("no partition of topic {topic:?} has a leader")]
    NoLeader { topic: String },
    #[error("cannot {action} partition {partition}: the broker returned the error {error}")]
    Record { action: &'static str, partition: String, error: ResponseError },
}

impl Kafka {
    /// Reports under-replicated partitions: as a failure below `min.insync.replicas`, otherwise as a warning.
    async fn inspect_replication(&mut self, lacking: &[Partition<'_>], result: &mut ProbeResult) {
        let topics = lacking.iter().map(|(topic, _)| *topic).collect();
        let minimums = self.client.minimum_replicas(topics).await.unwrap_or_else(|error| {
            result.add_unknown(format!("cannot read min.insync.replicas: {error}"));
            BTreeMap::new()
        });
        if let Some((topic, _)) = minimums.iter().find(|(_, minimum)| minimum.is_none()) {
            result.add_not_checked("min.insync.replicas", format!("ACL DescribeConfigs on Topic {topic}"));
        }
        let minimum = |topic: &str| minimums.get(topic).copied().flatten().unwrap_or_default();
        let blocked = lacking.iter().filter(|(topic, partition)| partition.isr_nodes.len() < minimum(topic));
        let (outcome, title) = match blocked.count() as u64 {
            0 => {
                let count = count_of(lacking.len() as u64, "under-replicated partition");
                (Outcome::Warn, format!("{count}, such as {}", partition_name(&lacking[0])))
            }
            blocked => {
                let count = count_of(blocked, "partition");
                (Outcome::Fail, format!("{count} below min.insync.replicas, so writes with acks=all fail"))
            }
        };
        result.add_finding_as(codes::SERVER_PARTITIONS, outcome, title);
    }
}

fn partitions(metadata: &MetadataResponse) -> impl Iterator<Item = Partition<'_>> {
    metadata.topics.iter().flat_map(|topic| {
        let name = topic.name.as_ref().map_or("", |name| name.0.as_str());
        topic.partitions.iter().map(move |partition| (name, partition))
    })
}

fn partition_name((topic, partition): &Partition<'_>) -> String {
    format!("{topic}-{}", partition.partition_index)
}

fn advertised_address(broker: &MetadataResponseBroker) -> HostPort {
    HostPort { host: broker.host.to_string(), port: broker.port.try_into().unwrap_or(0) }
}

/// Returns a finding's title if a broker accepts no connection at its advertised address.
async fn unreachable(broker: &MetadataResponseBroker, target: &Target) -> Option<String> {
    let address = advertised_address(broker);
    if target.hosts.contains(&address) {
        return None;
    }
    let dial = async { connection::dial(&connection::resolve(&address).await?).await };
    let reason = match tokio::time::timeout(BROKER_TIMEOUT, dial).await {
        Ok(dialled) => dialled.err()?.to_string(),
        Err(_) => format!("timed out after {}s", BROKER_TIMEOUT.as_secs()),
    };
    Some(format!("broker {} is unreachable at its advertised address {address}: {reason}", broker.node_id.0))
}

#[async_trait]
impl Session for Kafka {
    async fn query(&mut self, topic: &str) -> Result<String, ProbeError> {
        self.metadata = None;
        let metadata = self.metadata.insert(self.client.metadata(None).await?);
        if topic.is_empty() {
            return Ok(count_of(metadata.brokers.len() as u64, "broker"));
        }
        match partitions(metadata).filter(|(name, _)| *name == topic).count() {
            0 if self.client.is_hidden(topic).await? => Err(ProbeError::Server {
                code: Some(codes::SERVER_LOGIN),
                message: format!("the user may not see topic {topic:?}; it needs the ACL Describe on it"),
            }),
            0 => Err(KafkaError::UnknownTopic { topic: topic.to_owned() }.into()),
            count => Ok(count.to_string()),
        }
    }

    async fn write_and_read(&mut self, name: &str) -> Result<String, ProbeError> {
        let target = self.target.clone();
        let topic =
            target.option("topic").filter(|topic| !topic.is_empty()).ok_or(KafkaError::NoTopicToWrite)?;
        self.query(topic).await?;
        let metadata = self.metadata.take().unwrap_or_default();
        let mut outcome = Err(KafkaError::NoLeader { topic: topic.to_owned() }.into());
        for broker in &metadata.brokers {
            let is_led =
                |(name, partition): &Partition<'_>| *name == topic && partition.leader_id == broker.node_id;
            let Some((_, partition)) = partitions(&metadata).find(is_led) else { continue };
            let address = Some(advertised_address(broker)).filter(|address| !address.is_socket());
            let address = address.ok_or(ProbeError::WrongProtocol { protocol: "Kafka" })?;
            // The deadline of the probe applies.
            let mut context = ProbeContext::for_known_server(&target, Duration::from_hours(1));
            let mut leader = Client::open(&mut context, Some(&address)).await?;
            if !records::round_trip(&mut leader, topic, partition.partition_index, name).await? {
                return Ok(String::new());
            }
            outcome = Ok(TEST_VALUE.to_owned());
        }
        outcome
    }

    async fn examine(&mut self, context: &mut ProbeContext) -> Result<(), ProbeError> {
        let Some(metadata) = self.metadata.take() else { return Ok(()) };
        let target = &context.target;
        let result = &mut context.result;
        let brokers = count_of(metadata.brokers.len() as u64, "broker");
        result
            .add_fact(format!("{brokers}, {}", count_of(partitions(&metadata).count() as u64, "partition")));
        if let Some(wanted) = target.number::<usize>("brokers").filter(|n| metadata.brokers.len() < *n) {
            let title = format!("the Kafka cluster has {brokers}, expected {wanted}");
            result.add_finding(codes::SERVER_MEMBERS, title);
        }
        if metadata.controller_id.0 < 0 {
            let title = "the Kafka cluster has no active controller, so it cannot elect partition leaders";
            result.add_finding(codes::SERVER_MEMBERS, title);
        }
        let mut all: Vec<_> = partitions(&metadata).collect();
        all.order_by_key(|(topic, partition)| (*topic, partition.partition_index));
        let (offline, mut lacking): (Vec<_>, _) = all.into_iter().partition(|(_, it)| it.leader_id.0 < 0);
        if !offline.is_empty() {
            let names: Vec<String> = offline.iter().take(NAMED_MAX).map(partition_name).collect();
            let more = if offline.len() > NAMED_MAX { " and others" } else { "" };
            let count = count_of(offline.len() as u64, "partition");
            let title = format!("{count} with no leader: {}{more}", names.join(", "));
            result.add_finding(codes::SERVER_PARTITIONS, title);
        }
        lacking.retain(|(_, partition)| partition.isr_nodes.len() < partition.replica_nodes.len());
        if !lacking.is_empty() {
            self.inspect_replication(&lacking, result).await;
        }
        let attempts = metadata.brokers.iter().map(|broker| unreachable(broker, target));
        for title in join_all(attempts).await.into_iter().flatten() {
            result.add_finding(codes::SERVER_UNREACHABLE, title);
        }
        if self.client.is_hidden(ABSENT_TOPIC).await? {
            result.add_not_checked("topics that the user may not see", "ACL Describe on Topic *");
        }
        Ok(())
    }
}
