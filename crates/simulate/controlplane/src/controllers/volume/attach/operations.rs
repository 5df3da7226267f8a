//! Runs volume operations in the background, with backoff after errors: one at a time per volume if it is
//! single-attach, or else per volume and node (`pkg/volume/util/nestedpendingoperations`).

use super::csi::CsiError;
use crate::constants::{VOLUME_OPERATION_BACKOFF_MAX, VOLUME_OPERATION_BACKOFF_MIN};
use object::Text;
use sim::{Ctx, Instant};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OperationKind {
    Attach,
    Detach,
}

/// The subject of an operation. No node means any node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct OperationKey {
    pub(super) volume: Text,
    pub(super) node: Option<Text>,
}

struct Operation {
    node: Option<Text>,
    kind: OperationKind,
    is_pending: bool,
    pause: Duration,
    /// Until when, inclusively, an operation of the same kind is refused.
    refused_until: Option<Instant>,
}

pub(super) struct Operations {
    ctx: Ctx,
    by_volume: RefCell<BTreeMap<Text, Vec<Operation>>>,
}

impl Operations {
    pub(super) fn new(ctx: &Ctx) -> Rc<Self> {
        Rc::new(Self { ctx: ctx.clone(), by_volume: RefCell::default() })
    }

    /// Finds a conflicting operation: a pending one first, then the one with exactly this key.
    fn find(operations: &[Operation], node: Option<&Text>) -> Option<usize> {
        let overlaps = |o: &&Operation| match (o.node.as_ref(), node) {
            (Some(theirs), Some(ours)) => theirs == ours,
            _ => true,
        };
        let at = |pick: &dyn Fn(&Operation) -> bool| operations.iter().position(|o| overlaps(&o) && pick(o));
        at(&|o| o.is_pending).or_else(|| at(&|o| o.node.as_ref() == node)).or_else(|| at(&|_| true))
    }

    fn with<T>(&self, key: &OperationKey, read: impl FnOnce(&Operation) -> T) -> Option<T> {
        let all = self.by_volume.borrow();
        let operations = all.get(&key.volume)?;
        Self::find(operations, key.node.as_ref()).map(|at| read(&operations[at]))
    }

    pub(super) fn is_pending(&self, key: &OperationKey) -> bool {
        self.with(key, |operation| operation.is_pending).unwrap_or(false)
    }

    /// Returns when the backoff of this kind of operation ends; `None` if there is none.
    pub(super) fn refused_until(&self, key: &OperationKey, kind: OperationKind) -> Option<Instant> {
        let now = self.ctx.now();
        let until = self.with(key, |o| o.refused_until.filter(|_| o.kind == kind)).flatten();
        until.filter(|until| now <= *until)
    }

    /// Starts an operation; false when one is pending or it has to wait after an error.
    pub(super) fn start<F>(self: &Rc<Self>, key: OperationKey, kind: OperationKind, operation: F) -> bool
    where
        F: Future<Output = Result<(), CsiError>> + 'static,
    {
        if self.is_pending(&key) || self.refused_until(&key, kind).is_some() {
            return false;
        }
        let fresh = Operation {
            node: key.node.clone(),
            kind,
            is_pending: true,
            pause: Duration::ZERO,
            refused_until: None,
        };
        {
            let mut all = self.by_volume.borrow_mut();
            let operations = all.entry(key.volume.clone()).or_default();
            match Self::find(operations, key.node.as_ref()) {
                Some(at) => {
                    let before = &mut operations[at];
                    // A different kind of operation resets the backoff.
                    let is_backing_off = before.refused_until.is_some_and(|until| self.ctx.now() <= until);
                    if is_backing_off {
                        *before = fresh;
                    } else {
                        *before = Operation { pause: before.pause, kind: before.kind, ..fresh };
                    }
                }
                None => operations.push(fresh),
            }
        }
        let operations = self.clone();
        self.ctx.spawn("volume-operation", async move {
            let outcome = operation.await;
            operations.finished(&key, outcome);
        });
        true
    }

    fn finished(&self, key: &OperationKey, outcome: Result<(), CsiError>) {
        let mut all = self.by_volume.borrow_mut();
        let operations = all.get_mut(&key.volume).expect("it was started");
        let at = operations.iter().position(|o| o.node == key.node).expect("it was started");
        let Err(error) = outcome else {
            operations.swap_remove(at);
            if operations.is_empty() {
                all.remove(&key.volume);
            }
            return;
        };
        let operation = &mut operations[at];
        operation.is_pending = false;
        operation.pause =
            (operation.pause * 2).clamp(VOLUME_OPERATION_BACKOFF_MIN, VOLUME_OPERATION_BACKOFF_MAX);
        operation.refused_until = Some(self.ctx.now() + operation.pause);
        self.ctx.trace("operation-failed", &key.volume, || error.to_string());
    }
}
