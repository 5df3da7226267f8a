//! Triggers, which wait for a change of an object to be committed, acknowledged to its writer, or observed by
//! a client.

use crate::receipt::{Receipt, ReceiptKind};
use crate::world::{Commit, World};
use apiserver::Verb;
use object::{FieldPath, ObjectExt, Value, name_fits};
use sim::Control;
use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;
use store::{Event, EventKind};

/// The maximum number of changes tracked until they reach the client; older ones count as missed.
const IN_FLIGHT_MAX: usize = 100_000;

/// Describes an event. Empty fields match everything.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Trigger {
    /// The object's kind.
    pub kind: String,
    /// Its namespace.
    pub namespace: String,
    /// Its name, which may end in `*`.
    pub name: String,
    /// What happens to it.
    pub event: Option<EventKind>,
    /// A field that changes.
    pub field: Option<FieldPath>,
    /// Its value before.
    pub from: Option<Value>,
    /// Its value afterwards.
    pub to: Option<Value>,
    /// The process that writes.
    pub by: String,
    /// Whether to fire when the writer receives its response, instead of at the commit.
    pub answered: bool,
    /// If set, fires when the change reaches this process's watch.
    pub seen_by: String,
    /// Which matching event to fire on, counted from 1.
    pub nth: u64,
}

/// An armed trigger, which is disarmed when dropped.
#[must_use]
pub struct Armed(Rc<RefCell<Waiting>>);

type Action = Box<dyn FnOnce(&Control)>;

struct Waiting {
    trigger: Trigger,
    count: u64,
    in_flight: VecDeque<Event>,
    control: Control,
    then: Option<Action>,
    _armed: Rc<()>,
}

impl Trigger {
    /// Describes the first change of an object.
    pub fn new(kind: &str, name: &str) -> Self {
        Self { kind: kind.to_owned(), name: name.to_owned(), ..Self::default() }
    }

    /// Returns whether a change by a process is one of those described.
    pub fn matches(&self, event: &Event, writer: &str) -> bool {
        let changes = |field: &FieldPath| {
            let before = field.get(event.previous.as_ref().unwrap_or(&Value::Null));
            let after = field.get(&event.object);
            before != after
                && self.from.as_ref().is_none_or(|from| from == before)
                && self.to.as_ref().is_none_or(|to| to == after)
        };
        name_fits(&self.kind, event.object.kind())
            && name_fits(&self.namespace, event.namespace())
            && name_fits(&self.name, event.name())
            && name_fits(&self.by, writer)
            && self.event.is_none_or(|kind| kind == event.kind)
            && self.field.as_ref().is_none_or(changes)
    }

    /// Calls a function at the instant of the event, before any process can react to it.
    pub fn arm(&self, world: &World, control: &Control, then: Action) -> Armed {
        let trigger = self.clone();
        let control = control.clone();
        let waiting = Waiting {
            trigger,
            count: 0,
            in_flight: VecDeque::new(),
            control,
            then: Some(then),
            _armed: world.armed_triggers.clone(),
        };
        let armed = Armed(Rc::new(RefCell::new(waiting)));
        let waiting = Rc::downgrade(&armed.0);
        world.observe(Box::new(move |commit| {
            if let Some(waiting) = waiting.upgrade() {
                waiting.borrow_mut().commit(commit);
            }
        }));
        if self.is_at_client() {
            let waiting = Rc::downgrade(&armed.0);
            world.observe_receipts(Box::new(move |_, receipt| {
                if let Some(waiting) = waiting.upgrade() {
                    waiting.borrow_mut().receive(receipt);
                }
            }));
        }
        armed
    }

    fn is_at_client(&self) -> bool {
        self.answered || !self.seen_by.is_empty()
    }
}

impl Waiting {
    fn commit(&mut self, commit: &Commit) {
        for event in &commit.events {
            if self.then.is_none() || !self.trigger.matches(event, &commit.process()) {
                continue;
            }
            if self.trigger.is_at_client() {
                if self.in_flight.len() == IN_FLIGHT_MAX {
                    self.in_flight.pop_front();
                }
                self.in_flight.push_back(event.clone());
            } else {
                self.happen();
            }
        }
    }

    fn receive(&mut self, receipt: &Receipt) {
        let Trigger { by, seen_by, answered, .. } = &self.trigger;
        if *receipt.client != **(if *answered { by } else { seen_by }) {
            return;
        }
        let is_received = |event: &Event| match &receipt.what {
            ReceiptKind::Event(seen) if !answered => {
                seen.object.revision() == event.revision && seen.object.uid() == event.object.uid()
            }
            ReceiptKind::Response { verb, name, code } if *answered => {
                !matches!(verb, Verb::Get | Verb::List)
                    && *code < 300
                    && name_fits(name, event.name())
                    && *receipt.resource == event.resource.to_string()
            }
            _ => false,
        };
        if let Some(at) = self.in_flight.iter().position(is_received) {
            self.in_flight.remove(at);
            self.happen();
        }
    }

    fn happen(&mut self) {
        self.count += 1;
        if let Some(then) = self.then.take_if(|_| self.count >= self.trigger.nth) {
            self.control.at(self.control.now(), then);
        }
    }
}
