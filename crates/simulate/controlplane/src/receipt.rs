//! What reaches clients, for whoever follows a run from outside. Following changes nothing about the run.

use crate::wire::ServerFrame;
use crate::world::World;
use apiserver::{Verb, WatchEvent, WatchFilter};
use object::Text;
use sim::{Ctx, Instant};

/// Something that has reached a client.
#[derive(Clone, Debug)]
pub struct Receipt {
    /// The process of the client.
    pub client: Text,
    /// The resource with its group.
    pub resource: Text,
    /// What it is.
    pub what: Received,
}

/// What reaches clients.
#[derive(Clone, Debug)]
pub enum Received {
    /// A watch begins.
    Watch {
        /// What it is about.
        filter: Box<WatchFilter>,
        /// The revision that the client has; nothing if the watch begins with all objects.
        after: Option<u64>,
    },
    /// An event of a watch.
    Event(WatchEvent),
    /// The answer to another request.
    Answer {
        /// The verb.
        verb: Verb,
        /// The name in the request's path.
        name: Text,
        /// The HTTP status.
        code: u16,
    },
}

/// Something that wants to see each receipt.
pub type ReceiptObserver = Box<dyn FnMut(Instant, &Receipt)>;

impl ServerFrame {
    /// Has the arrival of a frame reported, if anybody follows.
    pub(crate) fn with_receipt(self, world: &World, receipt: impl FnOnce() -> Receipt) -> Self {
        if world.receipt_observers.borrow().is_empty() {
            self
        } else {
            Self::Followed(Box::new((receipt(), self)))
        }
    }

    /// Reports that a frame has arrived, and gives it as the client reads it.
    pub(crate) fn receive(self, ctx: &Ctx) -> Self {
        let Self::Followed(both) = self else { return self };
        for observer in ctx.world::<World>().receipt_observers.borrow_mut().iter_mut() {
            observer(ctx.now(), &both.0);
        }
        both.1
    }
}
