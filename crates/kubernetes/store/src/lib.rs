//! Revisioned storage for Kubernetes objects: the simulated cluster's etcd.
//!
//! One revision counter covers all writes. [`Store::commit`] applies a transaction with preconditions,
//! [`Store::events_after`] returns the changes since a revision, and [`Store::snapshot_at`] returns the state
//! at any revision that has not been compacted.
//!
//! ```
//! use object::value;
//! use store::{Precondition, Store, Transaction};
//!
//! let mut store = Store::new();
//! let pod = value!({"metadata": {"namespace": "shop", "name": "web-0"}, "status": {"phase": "Pending"}});
//! let created = store.commit(Transaction::create("pods", pod)).unwrap();
//! assert_eq!(created.object["metadata"]["resourceVersion"], "2");
//!
//! let running = created.object.with(&["status", "phase"], "Running");
//! let update = Transaction::put("pods", running).when(Precondition::revision(2));
//! assert!(store.commit(update.clone()).unwrap().changed);
//! assert!(store.commit(update).is_err(), "revision 2 has been replaced");
//!
//! let before = store.snapshot_at(2).unwrap();
//! assert_eq!(before.get("pods", "shop", "web-0").unwrap()["status"]["phase"], "Pending");
//! let kinds: Vec<_> = store.events_after(1).unwrap().map(|event| event.kind).collect();
//! assert_eq!(kinds, [store::EventKind::Created, store::EventKind::Updated]);
//! ```
//!
//! # Invariants
//!
//! - Taking a [`Snapshot`] is O(1), and a snapshot never changes. It shares its maps and indexes with the
//!   store. Indexes are updated as part of the commit.
//! - A no-op write uses no revision and produces no event.
//! - The store knows only the field paths that its indexes name. It has no knowledge of clients, defaults,
//!   finalizers or time.

mod event;
mod history;
mod index;
mod key;
mod size;
mod snapshot;
mod store;
mod table;
mod tables;
mod transaction;

pub use event::{Event, EventKind};
pub use index::{IndexBy, Indexes};
pub use key::{ObjectKey, ResourceName};
pub use snapshot::{InsertError, Snapshot};
pub use store::{Error, Limits, Statistics, Store};
pub use transaction::{CommitError, Committed, Conflict, ConflictReason, Op, Precondition, Transaction};
