//! Passes on the events of a real watch, unless a fault holds, delays, hides or ends them.

use super::RealResponse;
use super::session::{Call, Session};
use crate::capacity::Measure;
use crate::faults::FaultId;
use crate::receipt::Receipt;
use crate::wire::ServerFrame;
use apiserver::{WatchEvent, WatchEventKind};
use futures_util::StreamExt;
use futures_util::future::select;
use object::{ObjectExt, json, value};
use sim::Instant;
use sim::sync::Notify;
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::io::BufRead;
use std::pin::pin;
use std::time::Duration;
use store::{Event, EventKind, ObjectKey};

/// How often a watch looks at the faults while it holds events back, and otherwise.
const HELD_POLL: Duration = Duration::from_millis(100);
const IDLE_POLL: Duration = Duration::from_secs(1);
/// How often a client that ignores objects gets its resourceVersion in a bookmark.
const PROGRESS_PERIOD: Duration = Duration::from_secs(1);
/// A watch that holds more events than this is closed.
const HELD_MAX: usize = 1_000_000;

struct Watch<'a> {
    call: &'a Call,
    opened: Instant,
    /// The newest fault when the watch began.
    born: FaultId,
    /// The events to send, each with the time at which it is due.
    queue: RefCell<VecDeque<(Instant, WatchEvent)>>,
    has_ended: Cell<bool>,
    has_missed: Cell<bool>,
    changed: Notify,
}

/// Runs a watch to its end. A client that `discards` objects gets only bookmarks and errors.
pub(super) async fn relay(call: &Call, response: RealResponse, discards: bool) {
    let Session { ctx, client, connection, .. } = &*call.session;
    let watch = Watch {
        call,
        opened: ctx.now(),
        born: call.world().faults.borrow().newest(),
        queue: RefCell::default(),
        has_ended: Cell::new(false),
        has_missed: Cell::new(false),
        changed: Notify::named("real-watch"),
    };

    let options = &call.request.options;
    let resumes =
        options.send_initial_events != Some(true) && !matches!(&*options.resource_version, "" | "0");
    let is_expired = resumes && call.world().faults.borrow_mut().expires_watch(client, &call.resource);

    // The real watch is read even while its events are held, because the server would close a slow one.
    let reading = async {
        if is_expired {
            watch.queue.borrow_mut().push_back((ctx.now(), watch.expired()));
        } else {
            watch.read(response, discards).await;
        }
        watch.has_ended.set(true);
        watch.changed.notify_one();
        std::future::pending::<()>().await;
    };
    select(pin!(reading), pin!(watch.deliver())).await;

    let _ = connection.send(ServerFrame::End { id: call.id }, "watch-end");
}

impl Watch<'_> {
    async fn read(&self, mut response: RealResponse, discards: bool) {
        let ctx = &self.call.session.ctx;
        let mut line = Vec::new();
        let mut next_progress = ctx.now();

        while let Some(Some(chunk)) = response.body.next().await {
            let mut rest = &chunk[..];
            while rest.read_until(b'\n', &mut line).is_ok() && line.ends_with(b"\n") {
                // Initial events are not in the order of their resourceVersions, so ADDED shows no progress.
                let is_added = line.starts_with(br#"{"type":"ADDED""#);
                let is_change =
                    line.starts_with(br#"{"type":"MODIFIED""#) || line.starts_with(br#"{"type":"DELETED""#);

                if !discards || !(is_added || is_change) {
                    self.receive(parse(&line)).await;
                } else if is_change && ctx.now() >= next_progress {
                    next_progress = ctx.now() + PROGRESS_PERIOD;
                    let revision = parse(&line).object.revision().to_string();
                    let object = value!({"metadata": {"resourceVersion": revision}});
                    self.receive(WatchEvent { kind: WatchEventKind::Bookmark, object }).await;
                }
                line.clear();
            }

            if self.queue.borrow().len() > HELD_MAX {
                return;
            }
        }
    }

    async fn receive(&self, event: WatchEvent) {
        let Call { session, resource, .. } = self.call;
        let Session { ctx, client, mirror, .. } = &**session;
        let world = self.call.world();

        let is_hidden = match event.kind {
            WatchEventKind::Error => false,
            // A bookmark would say that nothing was missed.
            WatchEventKind::Bookmark if event.object.annotation("k8s.io/initial-events-end").is_none() => {
                world.holds.is_hiding(client, resource)
                    || world.faults.borrow_mut().drops_bookmark(client, resource)
            }
            WatchEventKind::Bookmark => false,
            WatchEventKind::Added | WatchEventKind::Modified | WatchEventKind::Deleted => {
                mirror.reach(ctx, event.object.revision()).await;
                self.measure_lag(&event);
                self.is_hidden(&event)
            }
        };
        if is_hidden {
            return;
        }

        let mut faults = world.faults.borrow_mut();
        faults.held(client, resource);
        let due = ctx.now() + faults.delay(client, resource).unwrap_or_default();
        self.queue.borrow_mut().push_back((due, event));
        self.changed.notify_one();
    }

    fn is_hidden(&self, event: &WatchEvent) -> bool {
        let Call { session, resource, request, .. } = self.call;
        let object = event.object.clone();
        let change = Event {
            revision: object.revision(),
            kind: EventKind::Updated,
            resource: request.group_resource(),
            key: ObjectKey::new(object.namespace(), object.name()),
            object,
            previous: None,
        };

        // A streamed list is not affected, like any other list.
        let is_initial =
            request.options.send_initial_events == Some(true) && self.committed_at(event).is_none();
        let is_hidden = !is_initial && self.call.world().holds.hides(&session.client, resource, &change);
        self.has_missed.update(|has_missed| has_missed || is_hidden);
        is_hidden
    }

    /// Returns when an event was committed, if that was after the start of the watch.
    fn committed_at(&self, event: &WatchEvent) -> Option<Instant> {
        self.call.session.mirror.time_of(event.object.revision()).filter(|at| *at > self.opened)
    }

    fn measure_lag(&self, event: &WatchEvent) {
        let now = self.call.session.ctx.now();
        if let (Some(model), Some(at)) = (self.call.world().capacity.get(), self.committed_at(event)) {
            model.log.borrow_mut().record(
                Measure::WatchLag,
                &self.call.resource,
                now,
                now.since(at).as_secs_f64(),
            );
        }
    }

    /// Sends the events that are due, until the watch is over.
    async fn deliver(&self) {
        let Call { session, resource, .. } = self.call;
        let Session { ctx, client, .. } = &**session;
        let world = self.call.world();

        while !world.faults.borrow_mut().closes_watch(client, resource, self.born) {
            // A client that has missed a change must relist.
            let is_hiding = world.holds.is_hiding(client, resource);
            if !is_hiding && (world.holds.take_missed(client, resource) || self.has_missed.get()) {
                return self.send(self.expired()).await;
            }

            // A paused watch ends on time, and its client resumes from the last event that it got. An error would make it
            // relist, and so waits behind the pause.
            let is_paused = world.faults.borrow().is_paused(client, resource);
            let last = self.queue.borrow().back().map(|(_, event)| event.kind);
            if self.has_ended.get() && last.is_none_or(|kind| is_paused && kind != WatchEventKind::Error) {
                return;
            }

            let due = self.queue.borrow().front().map(|(due, _)| *due);
            let wait = match due {
                Some(_) if is_paused => HELD_POLL,
                Some(due) if due <= ctx.now() => {
                    let (_, event) = self.queue.borrow_mut().pop_front().expect("it is due");
                    self.send(event).await;
                    continue;
                }
                Some(due) => due.since(ctx.now()).min(HELD_POLL),
                None if is_hiding => HELD_POLL,
                None => IDLE_POLL,
            };
            let _ = ctx.timeout(wait, self.changed.notified()).await;
        }
    }

    async fn send(&self, event: WatchEvent) {
        let Call { session, resource, id, .. } = self.call;
        let Session { ctx, client, connection, .. } = &**session;
        let world = self.call.world();

        if !matches!(event.kind, WatchEventKind::Bookmark | WatchEventKind::Error) {
            world.holds.turn(ctx, client, "sees", resource).await;
        }

        let frame = ServerFrame::Event { id: *id, event: event.clone() }
            .with_receipt(world, || Receipt::of_event(client, resource, event));
        // The session ends this task if the connection is closed.
        let _ = connection.send_wait(frame, "watch-event").await;
    }

    fn expired(&self) -> WatchEvent {
        let requested = self.call.request.options.resource_version.parse().unwrap_or(0);
        WatchEvent::expired(requested, self.call.world().snapshot().revision())
    }
}

fn parse(line: &[u8]) -> WatchEvent {
    use WatchEventKind::{Added, Bookmark, Deleted, Error, Modified};

    let event = json::parse(line).unwrap_or_default();
    let kind = [Added, Modified, Deleted, Bookmark].into_iter().find(|kind| event["type"] == kind.as_str());
    WatchEvent { kind: kind.unwrap_or(Error), object: event["object"].clone() }
}
