//! The actual state of attachments, and what to report in each node's status
//! (`pkg/controller/volume/attachdetach/cache/actual_state_of_world.go`).

use object::{Text, Value};
use sim::Instant;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// What is known of a volume on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AttachState {
    Attached,
    /// It may be attached: an operation failed, or an attachment was found that the node's status does not show.
    Uncertain,
    Detached,
}

struct OnNode {
    is_confirmed: bool,
    detach_requested: Option<Instant>,
}

#[derive(Default)]
struct Volume {
    /// The PersistentVolume; null when only its name is known.
    spec: Value,
    nodes: BTreeMap<Text, OnNode>,
}

/// One volume on one node.
#[derive(Clone, Debug)]
pub(super) struct Attached {
    pub(super) volume: Text,
    pub(super) spec: Value,
    pub(super) node: Text,
    /// Whether the node reports the volume in use, or has not yet reported otherwise.
    pub(super) is_in_use: bool,
    pub(super) is_confirmed: bool,
    pub(super) detach_requested: Option<Instant>,
}

#[derive(Default)]
pub(super) struct ActualState {
    volumes: BTreeMap<Text, Volume>,
    in_use: BTreeMap<Text, BTreeSet<Text>>,
    /// What each node's `status.volumesAttached` should show, and the nodes whose status needs an update.
    reports: BTreeMap<Text, BTreeSet<Text>>,
    due: BTreeSet<Text>,
    /// The volumes and nodes whose state has changed since [`Self::take_changed`].
    changed: BTreeSet<(Text, Text)>,
}

impl ActualState {
    /// Records that a volume is attached to a node, or that this is uncertain.
    pub(super) fn mark(&mut self, volume: &Text, spec: &Value, node: &Text, is_attached: bool) {
        self.changed.insert((volume.clone(), node.clone()));
        let entry = self.volumes.entry(volume.clone()).or_default();
        entry.spec = spec.clone();
        match entry.nodes.get_mut(node) {
            Some(on_node) => on_node.is_confirmed = is_attached,
            None => {
                let fresh = OnNode { is_confirmed: is_attached, detach_requested: None };
                entry.nodes.insert(node.clone(), fresh);
                // Until the node says otherwise, it uses what is attached to it.
                self.in_use.entry(node.clone()).or_default().insert(volume.clone());
            }
        }
        if is_attached {
            self.add_to_report(volume, node);
        }
    }

    /// Forgets a volume on a node.
    pub(super) fn remove(&mut self, volume: &Text, node: &Text) {
        if let Some(entry) = self.volumes.get_mut(volume) {
            self.changed.insert((volume.clone(), node.clone()));
            entry.nodes.remove(node);
            if entry.nodes.is_empty() {
                self.volumes.remove(volume);
            }
            self.remove_from_report(volume, node);
        }
    }

    pub(super) fn state(&self, volume: &Text, node: &Text) -> AttachState {
        match self.volumes.get(volume).and_then(|entry| entry.nodes.get(node)) {
            Some(on_node) if on_node.is_confirmed => AttachState::Attached,
            Some(_) => AttachState::Uncertain,
            None => AttachState::Detached,
        }
    }

    /// Returns the nodes that a volume is attached to for sure.
    pub(super) fn nodes_of(&self, volume: &Text) -> Vec<Text> {
        let nodes = self.volumes.get(volume).map(|entry| &entry.nodes).into_iter().flatten();
        nodes.filter(|(_, on_node)| on_node.is_confirmed).map(|(node, _)| node.clone()).collect()
    }

    /// Returns a volume on a node, unless it is detached.
    pub(super) fn get(&self, volume: &Text, node: &Text) -> Option<Attached> {
        let entry = self.volumes.get(volume)?;
        let on_node = entry.nodes.get(node)?;
        Some(Attached {
            volume: volume.clone(),
            spec: entry.spec.clone(),
            node: node.clone(),
            is_in_use: self.in_use.get(node).is_some_and(|used| used.contains(volume)),
            is_confirmed: on_node.is_confirmed,
            detach_requested: on_node.detach_requested,
        })
    }

    /// Returns every volume on every node.
    pub(super) fn all(&self) -> Vec<Attached> {
        let pairs =
            self.volumes.iter().flat_map(|(volume, of)| of.nodes.keys().map(move |node| (volume, node)));
        pairs.filter_map(|(volume, node)| self.get(volume, node)).collect()
    }

    /// Returns the volumes that a node's status should show as attached.
    pub(super) fn reported_on(&self, node: &Text) -> Vec<Attached> {
        self.reports.get(node).into_iter().flatten().filter_map(|volume| self.get(volume, node)).collect()
    }

    pub(super) fn take_changed(&mut self) -> BTreeSet<(Text, Text)> {
        std::mem::take(&mut self.changed)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.volumes.is_empty()
    }

    // ----- what nodes use -----

    /// Updates the volumes in use from a node's status.
    pub(super) fn set_in_use(&mut self, node: &Text, volumes: impl Iterator<Item = Text>) {
        self.in_use.insert(node.clone(), volumes.collect());
    }

    // ----- detaching -----

    /// Returns how long a detach has been pending, counted from the first call; `None` if the volume is not
    /// attached.
    pub(super) fn request_detach(&mut self, volume: &Text, node: &Text, now: Instant) -> Option<Duration> {
        let on_node = self.volumes.get_mut(volume)?.nodes.get_mut(node)?;
        self.changed.insert((volume.clone(), node.clone()));
        Some(now.since(*on_node.detach_requested.get_or_insert(now)))
    }

    pub(super) fn reset_detach_request(&mut self, volume: &Text, node: &Text) {
        let on_node = self.volumes.get_mut(volume).and_then(|entry| entry.nodes.get_mut(node));
        if let Some(on_node) = on_node {
            on_node.detach_requested = None;
        }
    }

    // ----- node status -----

    pub(super) fn add_to_report(&mut self, volume: &Text, node: &Text) {
        if self.state(volume, node) == AttachState::Detached {
            return;
        }
        if self.reports.entry(node.clone()).or_default().insert(volume.clone()) {
            self.due.insert(node.clone());
        }
    }

    pub(super) fn remove_from_report(&mut self, volume: &Text, node: &Text) {
        if self.reports.get_mut(node).is_some_and(|volumes| volumes.remove(volume)) {
            self.due.insert(node.clone());
        }
    }

    /// Marks a node's status for rewriting, unless nothing was ever attached to it.
    pub(super) fn report_again(&mut self, node: &Text) {
        if self.reports.contains_key(node) {
            self.due.insert(node.clone());
        }
    }

    pub(super) fn has_due_reports(&self) -> bool {
        !self.due.is_empty()
    }

    pub(super) fn due_reports(&self) -> Vec<Text> {
        self.due.iter().cloned().collect()
    }

    /// Returns the volumes to report for a node if its status needs an update, and clears that flag.
    pub(super) fn take_report(&mut self, node: &Text) -> Option<Vec<Text>> {
        self.due.remove(node).then(|| self.reports[node].iter().cloned().collect())
    }
}
