//! Faults that hold back individual things: an object, a request, a response, or an API server's cache.

use crate::faults::Target;
use crate::reorder::{Gate, Reorder};
use object::{Text, name_fits};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;
use store::Event;

/// The extra API server, which only clients that are redirected to it use.
pub const SPARE_SERVER: &str = "kube-apiserver-spare";

/// What is held back from a [`Target`].
#[derive(Clone, Debug, PartialEq)]
pub enum Hold {
    /// The changes of an object. When the hold ends, the client's watch expires, so it never sees them
    /// individually.
    Object {
        /// Its namespace; empty for all.
        namespace: String,
        /// Its name, which may end in `*`; empty for all.
        name: String,
    },
    /// All etcd events for an API server's cache after the current revision. The target's client is the
    /// server.
    Cache,
    /// Requests with a verb, `*` for any, before they are handled.
    Request(String, Duration),
    /// The responses to such requests.
    Response(String, Duration),
    /// Writes and events, which are reordered.
    Order(Reorder),
}

/// An active hold.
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

    /// Returns how often it has fired.
    pub fn fired(&self) -> u64 {
        self.fired.get()
    }

    /// Returns the keys of the messages that waited for their turn.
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
    /// The clients that missed a change of a resource and have not yet been forced to relist.
    missed: RefCell<BTreeSet<(Text, Text)>>,
    /// The API server that each process connects to, as long as it is reachable.
    pub routes: RefCell<BTreeMap<String, String>>,
    /// The only API server of a process, and of its parts `NAME/PART`.
    pub(crate) pins: RefCell<BTreeMap<String, String>>,
    /// Whether API servers also cache resources that no client has requested yet, so that those caches can
    /// lag.
    pub caches_everything: Cell<bool>,
}

impl Holds {
    /// Activates a hold at an etcd revision.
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

    /// Returns whether no hold was ever added.
    pub(crate) fn are_unused(&self) -> bool {
        self.all.borrow().is_empty()
    }

    pub(crate) fn find(
        &self,
        client: &str,
        resource: &str,
        applies: &dyn Fn(&Holding) -> bool,
    ) -> Option<Rc<Holding>> {
        let all = self.all.borrow();
        all.iter().find(|it| !it.is_over.get() && it.target.covers(client, resource) && applies(it)).cloned()
    }

    fn strike(
        &self,
        client: &str,
        resource: &str,
        applies: &dyn Fn(&Holding) -> bool,
    ) -> Option<Rc<Holding>> {
        self.find(client, resource, applies).inspect(|holding| holding.fired.update(|fired| fired + 1))
    }

    /// Returns whether a change is hidden from a client.
    pub(crate) fn hides(&self, client: &Text, resource: &Text, event: &Event) -> bool {
        let applies = |it: &Holding| match &it.hold {
            Hold::Object { namespace, name } => {
                name_fits(namespace, event.namespace()) && name_fits(name, event.name())
            }
            _ => false,
        };
        let hides = self.strike(client, resource, &applies).is_some();
        self.missed.borrow_mut().extend(hides.then(|| (client.clone(), resource.clone())));
        hides
    }

    /// Returns whether changes of a resource may be hidden from a client.
    pub(crate) fn is_hiding(&self, client: &str, resource: &str) -> bool {
        self.find(client, resource, &|it| matches!(it.hold, Hold::Object { .. })).is_some()
    }

    /// Returns whether a client has missed a change, and resets that flag.
    pub(crate) fn take_missed(&self, client: &Text, resource: &Text) -> bool {
        self.missed.borrow_mut().remove(&(client.clone(), resource.clone()))
    }

    /// Returns whether a server's cache is stalled before a revision. With `counts`, the hold is recorded as
    /// fired.
    pub(crate) fn stalls(&self, server: &str, resource: &str, revision: u64, counts: bool) -> bool {
        let applies = |it: &Holding| it.hold == Hold::Cache && revision > it.since;
        if counts { self.strike(server, resource, &applies) } else { self.find(server, resource, &applies) }
            .is_some()
    }

    /// Returns how long a request is held, or its answer.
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
