//! The Event recorder (`k8s.io/client-go/tools/record`).
//!
//! Nothing in the simulation reads Events and each costs a write, so they are recorded only with
//! [`crate::ClusterConfig::records_events`]. A repeated message increments the count of the existing Event.

use super::client::Client;
use crate::kinds::EVENTS;
use crate::world::World;
use object::{ObjectExt, Text, Time, Value, value};
use std::collections::BTreeMap;
use std::rc::Rc;

/// The maximum number of Events that a recorder remembers (`maxLruCacheEntries`). Beyond that, a repetition
/// creates a new one.
const KNOWN_MAX: usize = 4096;
/// How many names to try for an Event. Unlike a real clock, ours can show two components the same nanosecond.
const NAMES_MAX: i64 = 16;

/// The `type` of an Event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EventType {
    Normal,
    Warning,
}

/// The names and counts of the Events that one client has written, by content.
#[derive(Default)]
pub(super) struct EventCache(BTreeMap<[Text; 3], (Text, i64)>);

impl Client {
    /// Records an event about an object, without waiting for it; `part` is a field path such as `spec.containers{web}`.
    pub fn record(
        self: &Rc<Self>,
        about: &Value,
        part: &str,
        severity: EventType,
        reason: &str,
        message: impl Into<String>,
    ) {
        if !self.ctx.world::<World>().records_events.get() {
            return;
        }
        let message = message.into();
        let client = self.clone();
        let about = about.clone();
        let part = part.to_owned();
        let reason = reason.to_owned();
        self.ctx.spawn("event", async move {
            let event = client.event(&about, &part, severity, &reason, &message);
            client.write_event(&about, event).await;
        });
    }

    /// Returns the Event source: the component, and its node if it runs on one.
    fn source(&self) -> (&str, &str) {
        match self.user_agent().split_once('/') {
            Some(("kubelet", node)) => ("kubelet", node),
            Some((_, "scheduler")) => ("default-scheduler", ""),
            Some((_, component)) => (component, ""),
            None => (self.user_agent(), ""),
        }
    }

    fn event(&self, about: &Value, part: &str, severity: EventType, reason: &str, message: &str) -> Value {
        let now = Time::from_nanos(self.ctx.wall());
        let (component, host) = self.source();
        let namespace = if about.namespace().is_empty() { "default" } else { about.namespace() };
        let mut involved = value!({
            "kind": about.kind(), "name": about.name(), "uid": about.uid(), "apiVersion": about.api_version(),
        });
        involved.set_or_omit(&["namespace"], about.namespace());
        involved.set_or_omit(&["resourceVersion"], &about["metadata"]["resourceVersion"]);
        involved.set_or_omit(&["fieldPath"], part);
        let mut source = value!({"component": component});
        source.set_or_omit(&["host"], host);
        value!({
            "apiVersion": "v1", "kind": "Event",
            "metadata": {"namespace": namespace},
            "involvedObject": involved, "reason": reason, "message": message, "source": source,
            "firstTimestamp": now, "lastTimestamp": now, "count": 1,
            "type": if severity == EventType::Normal { "Normal" } else { "Warning" },
            "reportingComponent": component, "reportingInstance": host,
        })
    }

    /// Creates an Event or increments its count. As upstream, an Event that cannot be written is dropped.
    async fn write_event(&self, about: &Value, mut event: Value) {
        let text = |field: &str| event[field].as_text().cloned().unwrap_or_default();
        let key = [about.uid().into(), text("reason"), text("message")];
        let known = self.recorded.borrow().0.get(&key).cloned();
        if let Some((name, count)) = known {
            let patch = value!({"count": count + 1, "lastTimestamp": &event["lastTimestamp"]});
            let patched = self.merge_patch(&EVENTS, event.namespace(), &name, "", patch).await;
            if patched.is_ok() {
                self.recorded.borrow_mut().0.insert(key, (name, count + 1));
                return;
            }
        }
        let now = self.ctx.wall();
        for later in 0..NAMES_MAX {
            event.set(&["metadata", "name"], format!("{}.{:x}", about.name(), now + later));
            match self.create(&EVENTS, &event).await {
                Err(error) if error.is_already_exists() => {}
                Err(_) => return,
                Ok(_) => {
                    let mut recorded = self.recorded.borrow_mut();
                    if recorded.0.len() >= KNOWN_MAX {
                        recorded.0.clear();
                    }
                    recorded.0.insert(key, (event.name().into(), 1));
                    return;
                }
            }
        }
    }
}
