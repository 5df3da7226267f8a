//! The scheduling queue with its active, backoff and unschedulable pods
//! (`pkg/scheduler/backend/queue/scheduling_queue.go`).

use super::claim_names;
use crate::constants::{
    SCHEDULER_BACKOFF_MAX, SCHEDULER_BACKOFF_MIN, SCHEDULER_FLUSH_AFTER, SCHEDULER_FLUSH_PERIOD,
};
use crate::world::World;
use object::{ObjectExt, Text, Value};
use sim::sync::Notify;
use sim::{Ctx, Instant};
use std::cell::RefCell;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// The maximum number of pods that may wait.
const PODS_MAX: usize = 1_000_000;

#[derive(Clone)]
struct QueuedPod {
    pod: Value,
    /// How often it was tried.
    attempts: u32,
    /// When it came into the queue, or was last tried.
    since: Instant,
    order: u64,
}

/// Higher priority first, then the one that has waited longer.
type Rank = (Reverse<i64>, Instant, u64);

/// A change that can help only some pods.
#[derive(Clone, Copy)]
pub(super) enum Change {
    /// A pod was bound, which matters to pods with affinity or topology spread constraints.
    Neighbour,
    /// A PVC, PV or StorageClass changed, which matters to pods with PVCs.
    Storage,
}

#[derive(Default)]
struct State {
    active: BTreeMap<Rank, Text>,
    backing_off: BTreeMap<Text, Instant>,
    unschedulable: BTreeMap<Text, Instant>,
    /// For each [`Change`], the pods that wait for it, and others that did when they were parked.
    waiting_for: [BTreeSet<Text>; 2],
    pods: BTreeMap<Text, QueuedPod>,
    next: u64,
    /// Counts move requests, so that a pod whose attempt overlapped one is not parked.
    moves: u64,
}

pub(super) struct SchedulingQueue {
    ctx: Ctx,
    state: RefCell<State>,
    changed: Notify,
}

impl SchedulingQueue {
    pub(super) fn new(ctx: &Ctx) -> Rc<Self> {
        let queue = Rc::new(Self {
            ctx: ctx.clone(),
            state: RefCell::default(),
            changed: Notify::named("scheduling-queue"),
        });
        let flushing = queue.clone();
        let world = ctx.world::<World>();
        ctx.spawn("flush", async move {
            loop {
                world.idle.sleep(&flushing.ctx, SCHEDULER_FLUSH_PERIOD).await;
                let oldest = flushing.ctx.now();
                flushing.retry(|_, since| oldest.since(since) > SCHEDULER_FLUSH_AFTER);
            }
        });
        queue
    }

    /// Adds or updates an unscheduled pod.
    pub(super) fn put(&self, pod: &Value) {
        let mut state = self.state.borrow_mut();
        let uid: Text = pod.uid().into();
        if let Some(before) = state.pods.get(&uid).cloned() {
            let after = QueuedPod { pod: pod.clone(), ..before.clone() };
            if state.active.remove(&rank(&before)).is_some() {
                state.active.insert(rank(&after), uid.clone());
            }
            state.pods.insert(uid, after);
            return;
        }
        assert!(state.pods.len() < PODS_MAX, "more than {PODS_MAX} pods wait to be scheduled");
        state.next += 1;
        let waiting = QueuedPod { pod: pod.clone(), attempts: 0, since: self.ctx.now(), order: state.next };
        state.pods.insert(uid.clone(), waiting);
        self.activate(&mut state, &uid);
    }

    pub(super) fn remove(&self, uid: &str) {
        let mut state = self.state.borrow_mut();
        if let Some(waiting) = state.pods.remove(uid) {
            state.active.remove(&rank(&waiting));
            state.backing_off.remove(uid);
            state.unschedulable.remove(uid);
            for pods in &mut state.waiting_for {
                pods.remove(uid);
            }
        }
    }

    fn activate(&self, state: &mut State, uid: &Text) {
        state.backing_off.remove(uid);
        state.unschedulable.remove(uid);
        if let Some(waiting) = state.pods.get(uid) {
            state.active.insert(rank(waiting), uid.clone());
            self.changed.notify_one();
        }
    }

    /// Waits for the next pod to schedule. Returns it with the current move count.
    pub(super) async fn next(&self) -> (Value, u64) {
        loop {
            if let Some(found) = self.pop() {
                return found;
            }
            self.changed.notified().await;
        }
    }

    fn pop(&self) -> Option<(Value, u64)> {
        let mut state = self.state.borrow_mut();
        let (_, uid) = state.active.pop_first()?;
        let now = self.ctx.now();
        let moves = state.moves;
        let waiting = state.pods.get_mut(&uid).expect("what is active is in the queue");
        waiting.attempts += 1;
        let pod = waiting.pod.clone();
        waiting.since = now;
        Some((pod, moves))
    }

    /// Parks an unschedulable pod. If something changed during its attempt, it only backs off.
    pub(super) fn park(self: &Rc<Self>, uid: &str, moves: u64) {
        let now = self.ctx.now();
        let mut state = self.state.borrow_mut();
        let Some(pod) = state.pods.get(uid).map(|waiting| waiting.pod.clone()) else { return };
        if state.moves == moves {
            if !pod["spec"]["affinity"].is_null() || !pod["spec"]["topologySpreadConstraints"].is_empty() {
                state.waiting_for[Change::Neighbour as usize].insert(uid.into());
            }
            if !claim_names(&pod).is_empty() {
                state.waiting_for[Change::Storage as usize].insert(uid.into());
            }
            state.unschedulable.insert(uid.into(), now);
        } else {
            drop(state);
            self.back_off(uid);
        }
    }

    /// Lets a pod wait out its backoff: 1 s doubled for each try, up to 10 s.
    pub(super) fn back_off(self: &Rc<Self>, uid: &str) {
        let mut state = self.state.borrow_mut();
        let Some(waiting) = state.pods.get(uid) else { return };
        let doubled = SCHEDULER_BACKOFF_MIN
            .saturating_mul(1u32.checked_shl(waiting.attempts.saturating_sub(1)).unwrap_or(u32::MAX));
        let due = waiting.since + doubled.min(SCHEDULER_BACKOFF_MAX);
        let uid: Text = uid.into();
        state.unschedulable.remove(&uid);
        if due <= self.ctx.now() {
            return self.activate(&mut state, &uid);
        }
        state.backing_off.insert(uid.clone(), due);
        let queue = self.clone();
        self.ctx.spawn("back-off", async move {
            queue.ctx.sleep_until(due).await;
            let mut state = queue.state.borrow_mut();
            if state.backing_off.get(&uid) == Some(&due) {
                queue.activate(&mut state, &uid);
            }
        });
    }

    /// Like [`Self::retry`], without looking at the pods to which the change does not matter.
    pub(super) fn retry_after(self: &Rc<Self>, change: Change) {
        let mut state = self.state.borrow_mut();
        state.moves += 1;
        if state.waiting_for[change as usize].is_empty() {
            return;
        }
        let mut moved = std::mem::take(&mut state.waiting_for[change as usize]);
        moved.retain(|uid| state.unschedulable.contains_key(uid));
        drop(state);
        for uid in moved {
            self.back_off(&uid);
        }
    }

    /// Moves the parked pods that a change may affect back for another attempt after their backoff.
    pub(super) fn retry(self: &Rc<Self>, matters: impl Fn(&Value, Instant) -> bool) {
        let moved: Vec<Text> = {
            let mut state = self.state.borrow_mut();
            state.moves += 1;
            let parked = state.unschedulable.iter();
            parked
                .filter(|(uid, since)| matters(&state.pods[*uid].pod, **since))
                .map(|(uid, _)| uid.clone())
                .collect()
        };
        for uid in moved {
            self.back_off(&uid);
        }
    }
}

fn rank(waiting: &QueuedPod) -> Rank {
    (Reverse(waiting.pod["spec"]["priority"].int()), waiting.since, waiting.order)
}
