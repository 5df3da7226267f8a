//! Reports what reaches clients to observers of a run. Observing does not affect the run.

use apiserver::{Verb, WatchEvent, WatchFilter};
use object::Text;
use sim::Instant;

/// A message that has reached a client.
#[derive(Clone, Debug)]
pub struct Receipt {
    /// The process of the client.
    pub client: Text,
    /// The resource with its group.
    pub resource: Text,
    pub what: ReceiptKind,
}

impl Receipt {
    pub(crate) fn of_event(client: &Text, resource: &Text, event: WatchEvent) -> Self {
        Self { client: client.clone(), resource: resource.clone(), what: ReceiptKind::Event(event) }
    }
}

/// The content of a [`Receipt`].
#[derive(Clone, Debug)]
pub enum ReceiptKind {
    /// A watch begins.
    Watch {
        /// The objects that it watches.
        filter: Box<WatchFilter>,
        /// The revision that the client has; `None` if the watch begins with all objects.
        after: Option<u64>,
    },
    /// An event of a watch.
    Event(WatchEvent),
    /// The response to another request.
    Response {
        verb: Verb,
        /// The name in the request's path.
        name: Text,
        /// The HTTP status.
        code: u16,
    },
}

/// Called for each receipt.
pub type ReceiptObserver = Box<dyn FnMut(Instant, &Receipt)>;
