//! Faults that hold single things back: an object, a request, an answer, or an API server's cache.

use crate::faults::Target;
use crate::reorder::{Gate, Reorder};
use object::{Text, name_fits};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;
use store::Event;

/// The API server that only those clients use who are sent there.
pub const SPARE_SERVER: &str = "kube-apiserver-spare";

/// What is held back from a [`Target`].
#[derive(Clone, Debug, PartialEq)]
pub enum Hold {
    /// The changes of an object. At the end the client's watch expires, so it never sees them one by one.
    Object {
        /// Its namespace; empty for all.
        namespace: String,
        /// Its name, which may end in `*`; empty for all.
        name: String,
    },
    /// All that etcd tells an API server's cache after the present revision; the target's client is the server.
    Cache,
    /// Requests with a verb, `*` for any, before they are carried out.
    Request(String, Duration),
    /// The answers to such requests.
    Response(String, Duration),
    /// Writes and events, until it is their turn.
    Order(Reorder),
}

/// A hold that has begun.
pub struct Holding {
    target: Target,
    hold: Hold,
    /// The revision at which it began.
    since: u64,
    pub(crate) fired: Cell<u64>,
    pub(crate) is_over: Cell<bool>,
    pub(crate) gate: RefCell<Gate>,
}

impl Holding {
    /// Ends it.
    pub fn end(&self) {
        self.is_over.set(true);
    }

    /// Tells how often it mattered.
    pub fn fired(&self) -> u64 {
        self.fired.get()
    }

    /// Gives the keys of the messages that waited for their turn.
    pub fn waited(&self) -> Vec<String> {
        self.gate.borrow().waited.clone()
    }

    pub(crate) fn order(&self) -> Option<&Reorder> {
        if let Hold::Order(order) = &self.hold { Some(order) } else { None }
    }
}

/// The holds of a run.
#[derive(Default)]
pub struct Holds {
    all: RefCell<Vec<Rc<Holding>>>,
    /// The clients that have missed a change of a resource, and were not yet made to list it again.
    missed: RefCell<BTreeSet<(Text, Text)>>,
    /// The API server that a process connects to, for as long as that one can be reached.
    pub routes: RefCell<BTreeMap<String, String>>,
    /// Whether API servers have a cache of what nobody has asked them for yet, so that it can fall behind.
    pub caches_everything: Cell<bool>,
}

impl Holds {
    /// Puts a hold in force at a revision of etcd.
    pub fn add(&self, target: Target, hold: Hold, since: u64) -> Rc<Holding> {
        self.caches_everything.set(self.caches_everything.get() || hold == Hold::Cache);
        let (fired, is_over, gate) = Default::default();
        let holding = Rc::new(Holding { target, hold, since, fired, is_over, gate });
        self.all.borrow_mut().retain(|holding| !holding.is_over.get());
        self.all.borrow_mut().push(holding.clone());
        holding
    }

    /// Ends them all.
    pub fn clear(&self) {
        self.all.borrow().iter().for_each(|holding| holding.end());
    }

    /// Tells whether there never was one.
    pub(crate) fn are_unused(&self) -> bool {
        self.all.borrow().is_empty()
    }

    pub(crate) fn find(
        &self,
        client: &str,
        resource: &str,
        is_it: &dyn Fn(&Holding) -> bool,
    ) -> Option<Rc<Holding>> {
        let all = self.all.borrow();
        all.iter().find(|it| !it.is_over.get() && it.target.covers(client, resource) && is_it(it)).cloned()
    }

    fn strike(&self, client: &str, resource: &str, is_it: &dyn Fn(&Holding) -> bool) -> Option<Rc<Holding>> {
        self.find(client, resource, is_it).inspect(|holding| holding.fired.update(|fired| fired + 1))
    }

    /// Tells whether a change is kept from a client.
    pub(crate) fn hides(&self, client: &Text, resource: &Text, event: &Event) -> bool {
        let is_it = |it: &Holding| match &it.hold {
            Hold::Object { namespace, name } => {
                name_fits(namespace, event.namespace()) && name_fits(name, event.name())
            }
            _ => false,
        };
        let hides = self.strike(client, resource, &is_it).is_some();
        self.missed.borrow_mut().extend(hides.then(|| (client.clone(), resource.clone())));
        hides
    }

    /// Tells whether changes of a resource may be kept from a client.
    pub(crate) fn is_hiding(&self, client: &str, resource: &str) -> bool {
        self.find(client, resource, &|it| matches!(it.hold, Hold::Object { .. })).is_some()
    }

    /// Tells, once, that a client has missed a change.
    pub(crate) fn take_missed(&self, client: &Text, resource: &Text) -> bool {
        self.missed.borrow_mut().remove(&(client.clone(), resource.clone()))
    }

    /// Tells whether a server's cache stands still before a revision; `counts` if a change is what has to wait.
    pub(crate) fn stalls(&self, server: &str, resource: &str, revision: u64, counts: bool) -> bool {
        let is_it = |it: &Holding| it.hold == Hold::Cache && revision > it.since;
        if counts { self.strike(server, resource, &is_it) } else { self.find(server, resource, &is_it) }
            .is_some()
    }

    /// Gives how long a request is held, or its answer.
    pub(crate) fn delay(
        &self,
        client: &str,
        resource: &str,
        verb: &str,
        is_answer: bool,
    ) -> Option<Duration> {
        let delay = |it: &Holding| match (&it.hold, is_answer) {
            (Hold::Request(of, delay), false) | (Hold::Response(of, delay), true) => {
                name_fits(of, verb).then_some(*delay)
            }
            _ => None,
        };
        delay(&*self.strike(client, resource, &|it| delay(it).is_some())?)
    }
}
