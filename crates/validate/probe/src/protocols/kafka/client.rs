//! A connection to one Kafka broker: <https://kafka.apache.org/protocol>.
//!
//! `kafka-protocol` encodes the messages, in versions that all brokers from 1.0 to 4.x support, and `rsasl` authenticates. A
//! complete client would retry and switch brokers, and so hide the failures and phases that a probe reports.

use super::KafkaError;
use crate::connection::Connection;
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::result::Phase;
use crate::target::{HostPort, Target};
use bytes::{Buf, Bytes, TryGetError};
use kafka_protocol::error::{ParseResponseErrorCode, ResponseError};
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::{self, ApiKey, MetadataResponse, TopicName};
use kafka_protocol::protocol::buf::ByteBuf;
use kafka_protocol::protocol::{Decodable, Encodable, encode_request_header_into_buffer};
use rsasl::prelude::{Mechname, SASLClient, SASLConfig};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// The SASL mechanisms, strongest first. The last one takes a token instead of a password.
pub(super) const MECHANISMS: [&str; 4] = ["SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN", OAUTHBEARER];
const OAUTHBEARER: &str = "OAUTHBEARER";
const WRONG_PROTOCOL: ProbeError = ProbeError::WrongProtocol { protocol: "Kafka" };
/// The longest array that is read from a response.
const ITEMS_MAX: usize = 1_000_000;
/// The highest SCRAM iteration count. Kafka allows 16,384.
const ITERATIONS_MAX: u64 = 100_000;

/// A request type with its version.
type Api = (ApiKey, i16);
type Answer<T> = Result<T, ProbeError>;
type Minimums = BTreeMap<String, Option<usize>>;

pub(super) struct Client {
    connection: Connection,
    /// Whether the broker has accepted a login or answered a metadata request.
    is_admitted: bool,
}

impl Client {
    /// Connects to a broker, by default to the target's, and logs in if the target has a password.
    pub(super) async fn open(context: &mut ProbeContext, broker: Option<&HostPort>) -> Answer<Self> {
        let target = context.target.clone();
        let mut client = Self { connection: connect(context, broker).await?, is_admitted: false };
        let named = MECHANISMS.into_iter().find(|name| target.option("sasl") == Some(name));
        if target.password.is_none() && named.is_none() {
            return Ok(client);
        }
        let named = named.or(target.user.is_empty().then_some(OAUTHBEARER));
        let mut mechanism = named.unwrap_or(MECHANISMS[0]);
        let mut offered = context.phase(Phase::Login, client.handshake(mechanism)).await?;
        let common = MECHANISMS.into_iter().take(3).find(|name| offered.iter().any(|offer| offer == name));
        if let Some(common) = common.filter(|common| named.is_none() && *common != mechanism) {
            // A broker closes the connection after it refuses a mechanism. Connecting again repeats the findings so far.
            let findings = context.result.findings.len();
            (client.connection, mechanism) = (connect(context, broker).await?, common);
            context.result.findings.truncate(findings);
            offered = context.phase(Phase::Login, client.handshake(mechanism)).await?;
        }
        context.phase(Phase::Login, client.login(&target, mechanism, offered)).await?;
        Ok(Self { is_admitted: true, ..client })
    }

    pub(super) async fn send<R: Decodable>(
        &mut self,
        (key, version): Api,
        request: impl Encodable,
    ) -> Answer<R> {
        let header = messages::RequestHeader::default().with_request_api_key(key as i16);
        let header = header.with_request_api_version(version).with_correlation_id(1);
        let mut frame = Vec::new();
        encode_request_header_into_buffer(&mut frame, &header.with_client_id(Some("seaworthy".into())))
            .and_then(|()| request.encode(&mut frame, version))
            .map_err(|_| ProbeError::QueryTooLong)?;
        let length = i32::try_from(frame.len()).map_err(|_| ProbeError::QueryTooLong)?;
        self.connection.send([&length.to_be_bytes()[..], &frame].concat()).await?;
        let length = self.connection.bytes(4).await?.as_slice().get_u32();
        // A TLS alert starts with these two bytes.
        if length >> 16 == 0x1503 {
            return Err(KafkaError::TlsRequired.into());
        }
        let mut response = Bytes::from(self.connection.bytes(length as usize).await?);
        // In these versions, the header of a response is only the correlation id.
        response.try_get_i32().ok().filter(|id| *id == 1).ok_or(WRONG_PROTOCOL)?;
        let trial = R::decode(&mut LengthCheck(response.clone()), version);
        trial.and_then(|_| R::decode(&mut response, version)).map_err(|_| WRONG_PROTOCOL)
    }

    /// Asks for a mechanism, and returns those that the broker offers.
    async fn handshake(&mut self, mechanism: &'static str) -> Answer<Vec<String>> {
        let request = messages::SaslHandshakeRequest::default().with_mechanism(mechanism.into());
        let response: messages::SaslHandshakeResponse =
            self.send((ApiKey::SaslHandshake, 1), request).await?;
        match response.error_code.err().filter(|error| *error != ResponseError::UnsupportedSaslMechanism) {
            None => Ok(response.mechanisms.iter().map(ToString::to_string).collect()),
            Some(error) => Err(KafkaError::SaslNotOffered(error).into()),
        }
    }

    async fn login(&mut self, target: &Target, mechanism: &'static str, offered: Vec<String>) -> Answer<()> {
        if !offered.iter().any(|offer| offer == mechanism) {
            return Err(KafkaError::UnsupportedMechanism { mechanism, offered }.into());
        }
        let secret = target.password.as_ref().filter(|_| !target.user.is_empty() || mechanism == OAUTHBEARER);
        let secret = secret.ok_or(KafkaError::MissingCredentials)?.expose();
        if mechanism == OAUTHBEARER {
            // A rejected token is answered with a challenge (RFC 7628, section 3.2.2), after which rsasl reports no error.
            let message = format!("n,,\x01auth=Bearer {secret}\x01\x01");
            return self.authenticate(mechanism, message.into()).await.map(drop);
        }
        let name = Mechname::parse(mechanism.as_bytes()).expect("the names of the mechanisms are valid");
        let config = SASLConfig::with_credentials(None, target.user.clone(), secret.to_owned());
        let exchange = config.and_then(|config| SASLClient::new(config).start_suggested(&[name]));
        let mut exchange = exchange.expect("rsasl has these mechanisms");
        let mut challenge = None::<Bytes>;
        loop {
            let mut message = Vec::new();
            let state = exchange.step(challenge.as_deref(), &mut message).map_err(KafkaError::Sasl)?;
            if state.has_sent_message() {
                challenge = Some(self.authenticate(mechanism, message).await?).filter(is_safe_challenge);
            }
            if state.is_finished() {
                return Ok(());
            }
            challenge.as_ref().ok_or(KafkaError::InvalidChallenge)?;
        }
    }

    async fn authenticate(&mut self, mechanism: &'static str, message: Vec<u8>) -> Answer<Bytes> {
        let request = messages::SaslAuthenticateRequest::default().with_auth_bytes(message.into());
        let response: messages::SaslAuthenticateResponse =
            self.send((ApiKey::SaslAuthenticate, 0), request).await?;
        if response.error_code == 0 && (mechanism != OAUTHBEARER || response.auth_bytes.is_empty()) {
            return Ok(response.auth_bytes);
        }
        let challenge = String::from_utf8_lossy(&response.auth_bytes);
        let message = format!("{}{challenge}", response.error_message.unwrap_or_default());
        Err(KafkaError::LoginRejected { mechanism, message }.into())
    }

    /// Returns the brokers, and one topic or all that the user may describe. No topic is created.
    pub(super) async fn metadata(&mut self, topic: Option<&str>) -> Answer<MetadataResponse> {
        let name = topic.map(|topic| TopicName(topic.to_owned().into()));
        let topics = name.map(|name| vec![MetadataRequestTopic::default().with_name(Some(name))]);
        let request = messages::MetadataRequest::default().with_topics(topics);
        match self.send((ApiKey::Metadata, 5), request.with_allow_auto_topic_creation(false)).await {
            Err(ProbeError::ConnectionClosed) if !self.is_admitted => Err(KafkaError::NotAdmitted.into()),
            response => response.inspect(|_| self.is_admitted = true),
        }
    }

    /// Returns whether the ACLs deny describing a topic. The list of all topics omits such a topic silently.
    pub(super) async fn is_hidden(&mut self, topic: &str) -> Answer<bool> {
        let topics = self.metadata(Some(topic)).await?.topics;
        Ok(topics.iter().any(|topic| topic.error_code == ResponseError::TopicAuthorizationFailed.code()))
    }

    /// Returns `min.insync.replicas` for each topic, or `None` if the ACLs deny reading it.
    pub(super) async fn minimum_replicas(&mut self, topics: BTreeSet<&str>) -> Answer<Minimums> {
        const TOPIC: i8 = 2;
        let resource = DescribeConfigsResource::default().with_resource_type(TOPIC);
        let resource = resource.with_configuration_keys(Some(vec!["min.insync.replicas".into()]));
        let named = |topic: &str| resource.clone().with_resource_name(topic.to_owned().into());
        let resources = topics.into_iter().map(named).collect();
        let request = messages::DescribeConfigsRequest::default().with_resources(resources);
        let response: messages::DescribeConfigsResponse =
            self.send((ApiKey::DescribeConfigs, 1), request).await?;
        let minimums = response.results.into_iter().map(|topic| {
            let minimum = topic.configs.first().and_then(|config| config.value.as_ref()?.parse().ok());
            match topic.error_code.err() {
                None => Ok((topic.resource_name.to_string(), minimum.or(Some(1)))),
                Some(ResponseError::TopicAuthorizationFailed) => Ok((topic.resource_name.to_string(), None)),
                Some(error) => Err(KafkaError::Response(error).into()),
            }
        });
        minimums.collect()
    }
}

async fn connect(context: &mut ProbeContext, broker: Option<&HostPort>) -> Answer<Connection> {
    match broker {
        Some(address) => context.connect_to_peer(address).await,
        None => context.connect_with_tls().await,
    }
}

/// rsasl panics on a SCRAM attribute of fewer than two bytes, and computes any number of iterations without a deadline.
fn is_safe_challenge(challenge: &Bytes) -> bool {
    let count = |text: &str| text.strip_prefix("i=")?.parse::<u64>().ok();
    let is_safe = |text: &str| text.len() >= 2 && count(text).is_none_or(|count| count <= ITERATIONS_MAX);
    str::from_utf8(challenge).is_ok_and(|text| text.split(',').all(is_safe))
}

/// A buffer for a trial decoding. `kafka-protocol` allocates an array for whatever length a response announces, which can
/// abort the process. This buffer returns every large number as -2, which is an error only where it is a length.
struct LengthCheck(Bytes);

impl Buf for LengthCheck {
    fn remaining(&self) -> usize {
        self.0.remaining()
    }

    fn chunk(&self) -> &[u8] {
        self.0.chunk()
    }

    fn advance(&mut self, count: usize) {
        self.0.advance(count);
    }

    fn try_get_i32(&mut self) -> Result<i32, TryGetError> {
        let number = self.0.try_get_i32()?;
        Ok(if usize::try_from(number).is_ok_and(|length| length > ITEMS_MAX) { -2 } else { number })
    }
}

impl ByteBuf for LengthCheck {
    fn peek_bytes(&mut self, range: Range<usize>) -> Bytes {
        self.0.slice(range)
    }

    fn get_bytes(&mut self, size: usize) -> Bytes {
        self.0.split_to(size)
    }
}
