//! Produces one record and fetches it. The versions of the requests need Kafka 2.1, and allow every compression type.

use super::KafkaError;
use super::client::Client;
use crate::error::ProbeError;
use crate::protocols::TEST_VALUE;
use bytes::{Bytes, BytesMut};
use kafka_protocol::error::ParseResponseErrorCode;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{self, ApiKey, TopicName};
use kafka_protocol::records::{self, Record, RecordBatchEncoder, RecordEncodeOptions};

/// How long the leader may wait for its replicas.
const REPLICATION_TIMEOUT_MS: i32 = 5_000;
/// The byte of a record batch with the compression type in its lowest three bits:
/// <https://kafka.apache.org/documentation/#recordbatch>.
const COMPRESSION_BYTE: usize = 22;

fn batch(key: &str) -> Result<Bytes, ProbeError> {
    let record = Record {
        transactional: false,
        control: false,
        delete_horizon: false,
        partition_leader_epoch: records::NO_PARTITION_LEADER_EPOCH,
        producer_id: records::NO_PRODUCER_ID,
        producer_epoch: records::NO_PRODUCER_EPOCH,
        timestamp_type: records::TimestampType::Creation,
        offset: 0,
        sequence: records::NO_SEQUENCE,
        timestamp: host::clock::now().unix_seconds() * 1_000,
        key: Some(key.to_owned().into()),
        value: Some(TEST_VALUE.into()),
        headers: <_>::default(),
    };
    let options = RecordEncodeOptions { version: 2, compression: records::Compression::None };
    let mut batch = BytesMut::new();
    RecordBatchEncoder::encode(&mut batch, [&record], &options).map_err(|_| ProbeError::QueryTooLong)?;
    Ok(batch.freeze())
}

/// Writes a record with `acks=all` to the leader of a partition, and returns whether a consumer gets it.
pub(super) async fn round_trip(
    leader: &mut Client,
    topic: &str,
    partition: i32,
    key: &str,
) -> Result<bool, ProbeError> {
    let check = |action: &'static str, code: Option<i16>| match code.map(|code| code.err()) {
        Some(None) => Ok(()),
        Some(Some(error)) => {
            Err(KafkaError::Record { action, partition: format!("{topic}-{partition}"), error }.into())
        }
        None => Err(ProbeError::WrongProtocol { protocol: "Kafka" }),
    };
    let name = TopicName(topic.to_owned().into());
    let data = PartitionProduceData::default().with_index(partition).with_records(Some(batch(key)?));
    let data = TopicProduceData::default().with_name(name.clone()).with_partition_data(vec![data]);
    let request = messages::ProduceRequest::default().with_acks(-1).with_timeout_ms(REPLICATION_TIMEOUT_MS);
    let produced: messages::ProduceResponse =
        leader.send((ApiKey::Produce, 7), request.with_topic_data(vec![data])).await?;
    let produced = produced.responses.first().and_then(|topic| topic.partition_responses.first());
    check("produce to", produced.map(|it| it.error_code))?;
    let offset = produced.map_or(0, |it| it.base_offset);

    // A broker returns the first batch even if it exceeds the limit.
    let position = FetchPartition::default().with_partition(partition).with_fetch_offset(offset);
    let wanted =
        FetchTopic::default().with_topic(name).with_partitions(vec![position.with_partition_max_bytes(1)]);
    let request = messages::FetchRequest::default().with_topics(vec![wanted]);
    let fetched: messages::FetchResponse = leader.send((ApiKey::Fetch, 10), request).await?;
    let fetched = fetched.responses.first().and_then(|topic| topic.partitions.first());
    check("fetch from", fetched.map(|it| it.error_code))?;
    let batch = fetched.and_then(|it| it.records.clone()).unwrap_or_default();
    // A topic's `compression.type` makes the broker compress the batch. Then only its offset is compared.
    let is_compressed = batch.get(COMPRESSION_BYTE).is_some_and(|attributes| attributes & 7 != 0);
    let has_key = batch.windows(key.len()).any(|bytes| bytes == key.as_bytes());
    Ok(batch.starts_with(&offset.to_be_bytes()) && (is_compressed || has_key))
}
