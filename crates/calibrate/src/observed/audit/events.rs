//! Parses audit events (<https://kubernetes.io/docs/reference/config-api/apiserver-audit.v1/>).
//!
//! Request and response bodies, annotations and a user's extra fields are skipped, and never stored.

use crate::observed::ObservedError;
use crate::observed::input::{BYTES_MAX, Input};
use object::Time;
use serde::Deserialize;
use std::io::Read;

/// Rotation and copying can cut the first and the last line. Beyond those, one line in this many may be damaged.
const CUT_LINES_MAX: usize = 2;
const LINES_PER_DAMAGED: usize = 20;

/// An `Event`, or an `EventList` with only `items`.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Event {
    #[serde(rename = "auditID")]
    pub audit_id: String,
    stage: String,
    pub verb: String,
    #[serde(rename = "requestURI")]
    request_uri: String,
    pub user: User,
    pub user_agent: String,
    pub object_ref: ObjectRef,
    pub response_status: Option<Status>,
    pub request_received_timestamp: String,
    stage_timestamp: String,
    items: Option<Vec<Self>>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct User {
    pub username: String,
    pub groups: Vec<String>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct ObjectRef {
    pub api_group: String,
    pub resource: String,
    pub subresource: String,
    pub namespace: String,
    pub name: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Status {
    pub code: u16,
}

/// The objects that a request covers.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Scope {
    #[default]
    Object,
    Node,
    Namespace,
    Cluster,
}

/// What decides the cost of a list.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Shape {
    pub scope: Scope,
    pub limit: Option<u32>,
    /// Whether it asks for `resourceVersion=0`.
    pub is_stale: bool,
    /// Whether it has a selector that the scope does not describe.
    pub has_selector: bool,
}

impl Event {
    /// Returns whether this is the last stage of its request.
    pub(super) fn is_last(&self) -> bool {
        matches!(&*self.stage, "ResponseComplete" | "Panic")
    }

    pub(super) fn received_second(&self) -> Option<i64> {
        Time::parse(&self.request_received_timestamp).ok().map(Time::unix_seconds)
    }

    /// Returns a query parameter that is not empty, without decoding it.
    pub(super) fn parameter(&self, name: &str) -> Option<&str> {
        let (_, query) = self.request_uri.split_once('?')?;
        query
            .split('&')
            .find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='))
            .filter(|value| !value.is_empty())
    }

    pub(super) fn shape(&self) -> Shape {
        let fields =
            self.parameter("fieldSelector").unwrap_or_default().replace("%3D", "=").replace("%2C", ",");
        let has_node = fields
            .split(',')
            .filter_map(|term| term.strip_prefix("spec.nodeName="))
            .any(|node| !node.is_empty());

        // The API server also sets the name of a list whose field selector has one.
        let scope = if !self.object_ref.name.is_empty() {
            Scope::Object
        } else if has_node {
            Scope::Node
        } else if self.object_ref.namespace.is_empty() {
            Scope::Cluster
        } else {
            Scope::Namespace
        };

        // A list at resourceVersion=0 ignores its limit.
        let is_stale = self.parameter("resourceVersion") == Some("0");
        let limit = self
            .parameter("limit")
            .and_then(|limit| limit.parse::<u32>().ok())
            .filter(|limit| *limit > 0 && !is_stale);
        let has_selector =
            scope > Scope::Node && (!fields.is_empty() || self.parameter("labelSelector").is_some());
        Shape { scope, limit, is_stale, has_selector }
    }
}

/// Receives an event with the time of its stage, in nanoseconds since 1970.
type Receiver<'a> = dyn FnMut(&Event, i64) -> Result<(), ObservedError> + 'a;

/// Passes on an event, or the events of a list. Returns whether all of them were valid.
fn deliver(event: &Event, receiver: &mut Receiver<'_>) -> Result<bool, ObservedError> {
    if let Some(items) = &event.items {
        return items.iter().try_fold(true, |is_valid, item| Ok(deliver(item, receiver)? && is_valid));
    }

    let timestamp = if event.stage_timestamp.is_empty() {
        &event.request_received_timestamp
    } else {
        &event.stage_timestamp
    };
    match Time::parse(timestamp) {
        Ok(at) if at.as_nanos() > 0 && !event.audit_id.is_empty() && !event.verb.is_empty() => {
            receiver(event, at.as_nanos()).map(|()| true)
        }
        _ => Ok(false),
    }
}

/// Passes on every event of a file. Returns a description of the part that could not be read, if there is one.
pub(super) fn read(mut input: Input, receiver: &mut Receiver<'_>) -> Result<Option<String>, ObservedError> {
    if input.is_array() || input.is_indented() {
        return read_documents(&mut input, receiver).map(|()| None);
    }

    let mut damaged = 0;
    let mut first = 0;
    let mut line = Vec::new();
    while input.read_line(&mut line)? {
        // Log collectors put a timestamp or the name of a pod before the event.
        let start = line.iter().position(|byte| *byte == b'{').unwrap_or(0);
        let is_valid = match serde_json::from_slice::<Event>(&line[start..]) {
            Ok(event) => deliver(&event, receiver)?,
            Err(_) => line.trim_ascii().is_empty(),
        };

        if !is_valid {
            damaged += 1;
            first = if damaged == 1 { input.line } else { first };
        }
    }

    let lines = input.line;
    if damaged == lines || damaged > CUT_LINES_MAX + lines / LINES_PER_DAMAGED {
        return Err(ObservedError::DamagedLog { path: input.path, damaged, lines, first });
    }
    Ok(if input.is_cut_off {
        Some(format!("the compressed data is cut off after line {lines}"))
    } else {
        (damaged > 0).then(|| format!("{damaged} of {lines} lines cannot be read, first line {first}"))
    })
}

fn read_documents(input: &mut Input, receiver: &mut Receiver<'_>) -> Result<(), ObservedError> {
    let is_array = input.is_array();
    let mut limited = input.reader.by_ref().take(BYTES_MAX);
    let parsed: serde_json::Result<Vec<Event>> = if is_array {
        serde_json::from_reader(&mut limited)
    } else {
        serde_json::Deserializer::from_reader(&mut limited).into_iter().collect()
    };
    if limited.limit() == 0 {
        return Err(input.too_long());
    }

    let damaged = |line| ObservedError::DamagedDocument { path: input.path.clone(), line };
    let list = Event { items: Some(parsed.map_err(|error| damaged(error.line()))?), ..Event::default() };
    if deliver(&list, receiver)? { Ok(()) } else { Err(damaged(1)) }
}
