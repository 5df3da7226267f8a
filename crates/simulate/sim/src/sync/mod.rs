//! Synchronization primitives for the tasks of one process.
//!
//! They are single-threaded and need no handle to the kernel. They wake tasks through `std`'s wakers, and the
//! scheduling strategy orders the woken tasks. Waiters are served in FIFO order, and no `RefCell` is borrowed
//! across an await point. Between processes, use connections and datagrams instead.
//!
//! Each primitive can have a name, which appears in deadlock reports.

mod channel;
mod latch;
mod notify;
pub mod oneshot;
mod semaphore;

pub use channel::{
    Receiver, SendError, Sender, TryRecvError, TrySendError, UnboundedSender, channel, unbounded,
};
pub use latch::Latch;
pub use notify::{Notified, Notify};
pub use semaphore::{Acquire, Permit, Semaphore, SemaphoreClosed};
