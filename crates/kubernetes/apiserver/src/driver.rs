//! The server's only outside: reads, writes, time and entropy, given by whoever drives it.

use object::{GroupResource, Text, Time, Value};
use std::fmt;
use std::time::Duration;
use store::{Committed, Conflict, Snapshot, Transaction};

/// How fresh a read must be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadAt {
    /// The present state, agreed upon by the storage.
    Latest,
    /// Any state the server happens to hold.
    Any,
    /// A state that is not older than this revision. The driver waits for it as long as the server would, 3 s.
    NotOlderThan(u64),
    /// The state at exactly this revision.
    Exact(u64),
}

/// Why a read failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// The revision asked for lies in the future, and did not come while the driver waited.
    #[error("revision lies in the future, the present one is {current}")]
    Future {
        /// The newest revision known.
        current: u64,
    },
    /// The revision asked for is no longer kept.
    #[error("revision is no longer kept, the oldest one is {oldest}")]
    Compacted {
        /// The oldest revision still kept.
        oldest: u64,
    },
    /// The storage cannot be reached; the text is what the server tells its client.
    #[error("{0}")]
    Unavailable(String),
}

/// Why a write failed.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum CommitError {
    /// A precondition did not hold; the conflict carries what is stored.
    #[error(transparent)]
    Conflict(Box<Conflict>),
    /// The object is too large for the storage.
    #[error("object of more than {limit} bytes")]
    TooLarge {
        /// The limit, in bytes.
        limit: usize,
    },
    /// The storage cannot be reached and nothing was written; the text is what the server tells its client.
    #[error("{0}")]
    Unavailable(String),
    /// No answer came: the write may have happened, or may happen yet.
    #[error("no answer from the storage")]
    UnknownOutcome,
}

impl From<store::CommitError> for CommitError {
    fn from(error: store::CommitError) -> Self {
        match error {
            store::CommitError::Conflict(conflict) => Self::Conflict(conflict),
            store::CommitError::TooLarge { limit } => Self::TooLarge { limit },
            // The server checks names before it writes, and writes one object at a time.
            other => Self::Unavailable(other.to_string()),
        }
    }
}

/// A question to a program outside the server, such as a webhook of admission.
#[derive(Clone, Debug, PartialEq)]
pub struct WebhookCall {
    /// Where it is sent, with the time allowed as a parameter.
    pub url: String,
    /// Host and port to connect to, which for a service are not those of the URL: `10.96.0.7:443`.
    pub address: Text,
    /// The service whose own address that is.
    pub service: Option<WebhookService>,
    /// The certificates that the program's own must be signed by, in base64; those of the system if empty.
    pub ca_bundle: Text,
    /// What is sent, as JSON.
    pub body: Value,
    /// How long an answer may take.
    pub timeout: Duration,
}

/// A webhook call that produced no usable response.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WebhookError {
    /// The request failed before a response arrived. `reason` is worded as by Go's HTTP client.
    #[error("Post {url:?}: {reason}")]
    Transport { url: String, reason: String },
    /// The response has an error status or cannot be decoded. `message` is worded as by client-go.
    #[error("{message}")]
    BadResponse { message: String },
}

impl WebhookCall {
    /// Words an error as Go's HTTP client does: `Post "URL": …`.
    pub fn failed(&self, reason: impl fmt::Display) -> WebhookError {
        WebhookError::Transport { url: self.url.clone(), reason: reason.to_string() }
    }

    /// Words that nobody listens.
    pub fn refused(&self) -> WebhookError {
        self.failed(format_args!("dial tcp {}: connect: connection refused", self.address))
    }
}

/// The service by which a program is asked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WebhookService {
    /// Its namespace.
    pub namespace: Text,
    /// Its name.
    pub name: Text,
    /// The port, which it has.
    pub port: i64,
}

/// What the server needs of the world around it.
///
/// Everything that may wait or fail is here, so the same request, answered with the same reads, is answered alike.
#[expect(async_fn_in_trait, reason = "a run is one thread: the futures need not be Send")]
pub trait Driver {
    /// Reads one object; `namespace` is `""` for one in none.
    async fn get(
        &self,
        resource: &GroupResource,
        namespace: &str,
        name: &str,
        at: ReadAt,
    ) -> Result<Option<Value>, ReadError>;

    /// Reads all objects of a resource. The snapshot may hold others, too; its revision is the list's.
    async fn list(&self, resource: &GroupResource, at: ReadAt) -> Result<Snapshot, ReadError>;

    /// Tells whether a resource's cache was read while etcd was away, and has had no event since.
    fn is_unconfirmed(&self, _resource: &GroupResource) -> bool {
        false
    }

    /// Writes one object.
    async fn commit(&self, transaction: Transaction) -> Result<Committed, CommitError>;

    /// Asks a program outside; the error is worded as Go's HTTP client words it: `Post "URL": …`.
    ///
    /// Where nothing outside can be reached, nobody listens.
    async fn call_webhook(&self, call: WebhookCall) -> Result<Value, WebhookError> {
        Err(call.refused())
    }

    /// Tells whether conversion webhooks are asked. A server without a cluster asks none, and stores a custom resource in the
    /// version in which it came.
    fn asks_converters(&self) -> bool {
        false
    }

    /// Tells whether a program listens on a port of the server's own machine; where there is none, nothing does.
    fn is_listening(&self, _port: u16) -> bool {
        false
    }

    /// Tells whether the kubelet of a node answers; where there are no nodes, none does.
    async fn reaches_kubelet(&self, _node: &str) -> bool {
        false
    }

    /// Gives what the containers of pods use, as the metrics API shows it, each with the place of its pod in the list;
    /// nothing where nothing is measured.
    fn measure(&self, _pods: &[Value]) -> Vec<(usize, Value)> {
        Vec::new()
    }

    /// Waits.
    async fn sleep(&self, duration: Duration);

    /// Gives the server's wall-clock time.
    fn now(&self) -> Time;

    /// Invents a uid: a version 4 UUID in lower case.
    fn uid(&self) -> Text;

    /// Invents five characters of `bcdfghjklmnpqrstvwxz2456789`, what `generateName` appends.
    fn name_suffix(&self) -> Text;
}
