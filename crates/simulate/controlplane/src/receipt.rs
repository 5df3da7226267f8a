//! What reaches clients, for whoever follows a run from outside. Following changes nothing about the run.

use apiserver::{Verb, WatchEvent, WatchFilter};
use object::Text;
use sim::Instant;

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
