//! The retained events of a store, and the past states that follow from them.

use crate::event::{Event, EventKind};
use crate::index::Indexes;
use crate::snapshot::Snapshot;
use object::ObjectExt;
use std::cell::RefCell;
use std::collections::VecDeque;

/// The distance between the revisions whose states are kept. A kept state pins the tree nodes that later writes copy,
/// so the states in between are rebuilt from events.
const CHECKPOINT_REVISIONS: u64 = 64;

#[derive(Clone, Debug)]
pub(crate) struct History {
    /// Ascending by revision and never empty. The first one is the oldest readable state.
    checkpoints: VecDeque<Snapshot>,
    /// The events after the oldest readable state, ascending by revision.
    pub(crate) events: VecDeque<Event>,
    /// The state that was rebuilt last. A watcher that catches up reads the revisions in order.
    rebuilt: RefCell<Option<Snapshot>>,
}

impl History {
    pub(crate) fn starting_at(state: Snapshot) -> Self {
        Self { checkpoints: VecDeque::from([state]), events: VecDeque::new(), rebuilt: RefCell::default() }
    }

    /// Returns the oldest revision whose state can be read.
    pub(crate) fn oldest(&self) -> u64 {
        self.checkpoints[0].revision
    }

    /// Records the state after a commit, whose events are already added.
    pub(crate) fn reach(&mut self, state: &Snapshot) {
        if state.revision.is_multiple_of(CHECKPOINT_REVISIONS) {
            self.checkpoints.push_back(state.clone());
        }
    }

    /// Returns the index of the first event after `revision`.
    pub(crate) fn first_after(&self, revision: u64) -> usize {
        // Most readers are at most one commit behind, and most commits have one event.
        let near = self.events.len().saturating_sub(2);
        match self.events.get(near) {
            Some(event) if event.revision <= revision => {
                near + self.events.range(near..).take_while(|event| event.revision <= revision).count()
            }
            _ => self.events.partition_point(|event| event.revision <= revision),
        }
    }

    /// Returns the state at a retained revision.
    pub(crate) fn state_at(&self, revision: u64, indexes: &Indexes) -> Snapshot {
        let later = self.checkpoints.partition_point(|state| state.revision <= revision);
        let checkpoint = &self.checkpoints[later - 1];
        let is_nearer = |state: &Snapshot| (checkpoint.revision..=revision).contains(&state.revision);
        let mut state = self.rebuilt.take().filter(is_nearer).unwrap_or_else(|| checkpoint.clone());
        for event in self.events.range(self.first_after(state.revision)..self.first_after(revision)) {
            replay(&mut state, event, indexes);
        }
        assert_eq!(state.revision, revision, "every kept revision has an event");
        self.rebuilt.replace(Some(state.clone()));
        state
    }

    /// Makes `revision` the oldest readable one.
    pub(crate) fn drop_before(&mut self, revision: u64, indexes: &Indexes) {
        while self.checkpoints.get(1).is_some_and(|next| next.revision <= revision) {
            self.checkpoints.pop_front();
        }
        let known = self.oldest();
        let count = self.first_after(revision);
        for event in self.events.drain(..count).filter(|event| event.revision > known) {
            replay(&mut self.checkpoints[0], &event, indexes);
        }
    }

    pub(crate) fn drop_after(&mut self, revision: u64) {
        self.rebuilt.take();
        self.checkpoints.retain(|state| state.revision <= revision);
        self.events.truncate(self.first_after(revision));
    }

    /// Checks that the events lead from each checkpoint to the next and to `head`, and returns the first problem.
    pub(crate) fn problem(&self, head: &Snapshot, indexes: &Indexes) -> Option<String> {
        let mut events = self.events.iter().peekable();
        let mut replayed = self.checkpoints[0].clone();
        for state in self.checkpoints.iter().chain([head]) {
            while let Some(event) = events.next_if(|event| event.revision <= state.revision) {
                let before = replayed.get(&event.resource, event.namespace(), event.name());
                let is_next = matches!(event.revision.checked_sub(replayed.revision), Some(0 | 1));
                if !is_next || before != event.previous.as_ref() || event.object.revision() != event.revision
                {
                    return Some(format!("event {event:?} does not follow from the state before it"));
                }
                replay(&mut replayed, event, indexes);
            }
            if replayed.revision != state.revision || !replayed.iter().eq(state.iter()) {
                return Some(format!("the state at {} is not what its events make", state.revision));
            }
        }
        events.next().map(|event| format!("event {event:?} belongs to no kept state"))
    }
}

fn replay(state: &mut Snapshot, event: &Event, indexes: &Indexes) {
    let stored = (event.kind != EventKind::Deleted).then(|| event.object.clone().into());
    state.table_mut(&event.resource, indexes).replace(&event.key, stored);
    state.revision = event.revision;
}
