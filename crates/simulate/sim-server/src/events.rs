//! Carries watch events from the simulation thread to the connections.
//!
//! Thousands of watches may receive the same change. They share the event, and the first to encode it does so
//! for all.

use apiserver::{EventEncoder, WatchEvent};
use bytes::Bytes;
use object::Time;
use std::collections::VecDeque;
use std::sync::{Arc, OnceLock};
use tokio::sync::mpsc;

/// How many recent events are kept for sharing between watches.
const RECENT_MAX: usize = 16;

/// An event that several watches receive.
#[derive(Debug)]
pub(crate) struct SharedEvent {
    event: WatchEvent,
    /// When it arrived, on the server's clock. Tables need this to show ages.
    at: Time,
    /// The cached encoding in the default format.
    plain: OnceLock<Bytes>,
}

/// The most recent events.
#[derive(Default)]
pub(crate) struct RecentEvents(VecDeque<Arc<SharedEvent>>);

impl RecentEvents {
    /// Returns the shared instance of an event, reusing a recent identical one.
    pub(crate) fn share(&mut self, event: WatchEvent, at: Time) -> Arc<SharedEvent> {
        let is_same = |known: &&Arc<SharedEvent>| {
            known.event.kind == event.kind && known.event.object.same(&event.object)
        };
        if let Some(known) = self.0.iter().rev().find(is_same) {
            return known.clone();
        }
        if self.0.len() == RECENT_MAX {
            self.0.pop_front();
        }
        let shared = Arc::new(SharedEvent { event, at, plain: OnceLock::new() });
        self.0.push_back(shared.clone());
        shared
    }
}

/// Creates the event channel of one watch. It needs no bound, because the simulation sends at most
/// [`controlplane::EVENTS_UNREAD_MAX`] unacknowledged events.
pub(crate) fn channel(form: EventEncoder) -> (EventSender, EventReceiver) {
    let (sender, receiver) = mpsc::unbounded_channel();
    let is_plain = form == EventEncoder::default();
    (EventSender(sender), EventReceiver { events: receiver, form, is_plain })
}

/// The simulation's end of the channel. Dropping it ends the watch.
pub(crate) struct EventSender(mpsc::UnboundedSender<Arc<SharedEvent>>);

impl EventSender {
    /// Sends an event, or drops it if the receiver is gone.
    pub(crate) fn send(&self, event: Arc<SharedEvent>) {
        let _ = self.0.send(event);
    }
}

/// The connection's end of the channel.
#[derive(Debug)]
pub(crate) struct EventReceiver {
    events: mpsc::UnboundedReceiver<Arc<SharedEvent>>,
    form: EventEncoder,
    is_plain: bool,
}

impl EventReceiver {
    /// Returns the next encoded event; `None` when the watch has ended.
    pub(crate) fn poll_next(&mut self, cx: &mut std::task::Context<'_>) -> std::task::Poll<Option<Bytes>> {
        self.events.poll_recv(cx).map(|event| event.map(|event| self.write(&event)))
    }

    fn write(&mut self, event: &SharedEvent) -> Bytes {
        if self.is_plain {
            event.plain.get_or_init(|| EventEncoder::default().write(&event.event, event.at).into()).clone()
        } else {
            self.form.write(&event.event, event.at).into()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use apiserver::WatchEventKind;
    use object::value;

    #[test]
    fn watches_share_identical_events() {
        let object = value!({"metadata": {"name": "a"}});
        let event = |kind| WatchEvent { kind, object: object.clone() };
        let now = Time::from_unix_seconds(1_790_000_000);
        let mut recent = RecentEvents::default();
        let first = recent.share(event(WatchEventKind::Added), now);
        assert!(Arc::ptr_eq(&first, &recent.share(event(WatchEventKind::Added), now)));
        assert!(!Arc::ptr_eq(&first, &recent.share(event(WatchEventKind::Deleted), now)));
        for n in 0..RECENT_MAX {
            recent.share(WatchEvent { kind: WatchEventKind::Added, object: value!({"n": n}) }, now);
        }
        assert!(!Arc::ptr_eq(&first, &recent.share(event(WatchEventKind::Added), now)));
    }
}
