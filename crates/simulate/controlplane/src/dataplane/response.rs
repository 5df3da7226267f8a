//! The result of a data plane query.

use crate::machinery::ObjectKey;
use object::{ObjectExt, Text, Value};
use std::fmt;

/// How a request ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RouteStatus {
    /// A container responds: 200, or the connection is established.
    Answered,
    /// No rule of any Ingress matches: 404.
    NoRule,
    /// There is no endpoint: 503.
    NoEndpoint,
    /// The endpoint refused the connection: 502.
    BadGateway,
    /// The endpoint timed out: 504.
    GatewayTimeout,
    /// The connection is refused.
    Refused,
    /// The connection times out.
    TimedOut,
    /// The request leaves the cluster, so its outcome is unknown.
    Outside,
}

impl RouteStatus {
    /// Returns the HTTP status code; `None` if there is no known HTTP response.
    pub fn code(self) -> Option<u16> {
        match self {
            Self::Answered => Some(200),
            Self::NoRule => Some(404),
            Self::NoEndpoint => Some(503),
            Self::BadGateway => Some(502),
            Self::GatewayTimeout => Some(504),
            Self::Refused | Self::TimedOut | Self::Outside => None,
        }
    }
}

impl fmt::Display for RouteStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self, self.code()) {
            (_, Some(code)) => write!(f, "{code}"),
            (Self::Refused, None) => f.write_str("connection refused"),
            (Self::TimedOut, None) => f.write_str("timed out"),
            (_, None) => f.write_str("leaves the cluster"),
        }
    }
}

/// One object on a request's path, and its routing decision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hop {
    pub kind: Text,
    pub object: ObjectKey,
    /// The decision, such as `shop.example.com/checkout → Service checkout:http`.
    pub decision: String,
}

impl Hop {
    pub(super) fn new(kind: &str, namespace: &str, name: &str, decision: impl Into<String>) -> Self {
        Self { kind: kind.into(), object: ObjectKey::new(namespace, name), decision: decision.into() }
    }

    pub(super) fn of(object: &Value, decision: impl Into<String>) -> Self {
        Self::new(object.kind(), object.namespace(), object.name(), decision)
    }
}

impl fmt::Display for Hop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}: {}", self.kind, self.object, self.decision)
    }
}

/// The outcome of a connection to an endpoint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reachability {
    /// A container accepts it.
    Answers,
    /// The node is up and refuses the connection, for this reason.
    Refuses(String),
    /// The connection times out, for this reason.
    Silent(String),
}

/// An endpoint that the request may be forwarded to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Backend {
    /// The pod, empty if the endpoint names none.
    pub pod: ObjectKey,
    /// Address and port.
    pub address: String,
    /// The outcome of connecting to it.
    pub reach: Reachability,
}

/// The outcome of a request, and the path that led to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RouteResult {
    pub status: RouteStatus,
    /// The objects on its path, from the outermost to the last one reached.
    pub chain: Vec<Hop>,
    /// The endpoints that it may have been forwarded to.
    pub backends: Vec<Backend>,
    /// Why the certificate that the Ingress names is not served, if it is not.
    pub certificate: Option<String>,
}

impl RouteResult {
    pub(super) fn new(status: RouteStatus, chain: Vec<Hop>) -> Self {
        Self { status, chain, backends: Vec::new(), certificate: None }
    }

    /// Counts the endpoints that accept connections.
    pub fn answering(&self) -> usize {
        self.backends.iter().filter(|backend| backend.reach == Reachability::Answers).count()
    }

    /// Describes in one line where the request ended.
    pub fn why(&self) -> String {
        let last = self.chain.last().map_or_else(|| "nothing is there".to_owned(), ToString::to_string);
        let broken = self.backends.iter().find_map(|backend| match &backend.reach {
            Reachability::Answers => None,
            Reachability::Refuses(reason) | Reachability::Silent(reason) => {
                Some(format!("{}: {reason}", backend.address))
            }
        });
        match broken {
            Some(broken) => {
                let well = self.answering();
                let all = self.backends.len();
                format!("{last}; {well} of {all} endpoints answer; {broken}")
            }
            None => last,
        }
    }
}

impl fmt::Display for RouteResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.status, self.why())
    }
}
