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

/// The pending value of one node's `status.volumesAttached`.
#[derive(Default)]
struct PendingNodeStatus {
    is_due: bool,
    volumes: BTreeSet<Text>,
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
    reports: BTreeMap<Text, PendingNodeStatus>,
}

impl ActualState {
    /// Records that a volume is attached to a node, or that this is uncertain.
    pub(super) fn mark(&mut self, volume: &Text, spec: &Value, node: &Text, is_attached: bool) {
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

    /// Returns every volume on every node.
    pub(super) fn all(&self) -> Vec<Attached> {
        let of = |(volume, entry): (&Text, &Volume)| -> Vec<Attached> {
            let on = |(node, on_node): (&Text, &OnNode)| Attached {
                volume: volume.clone(),
                spec: entry.spec.clone(),
                node: node.clone(),
                is_in_use: self.in_use.get(node).is_some_and(|used| used.contains(volume)),
                is_confirmed: on_node.is_confirmed,
                detach_requested: on_node.detach_requested,
            };
            entry.nodes.iter().map(on).collect()
        };
        self.volumes.iter().flat_map(of).collect()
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
        let report = self
            .reports
            .entry(node.clone())
            .or_insert_with(|| PendingNodeStatus { is_due: true, ..PendingNodeStatus::default() });
        report.is_due |= report.volumes.insert(volume.clone());
    }

    pub(super) fn remove_from_report(&mut self, volume: &Text, node: &Text) {
        if let Some(report) = self.reports.get_mut(node) {
            report.is_due |= report.volumes.remove(volume);
        }
    }

    /// Marks a node's status for rewriting, unless nothing was ever attached to it.
    pub(super) fn report_again(&mut self, node: &Text) {
        if let Some(report) = self.reports.get_mut(node) {
            report.is_due = true;
        }
    }

    pub(super) fn has_due_reports(&self) -> bool {
        self.reports.values().any(|report| report.is_due)
    }

    pub(super) fn due_reports(&self) -> Vec<Text> {
        self.reports.iter().filter(|(_, report)| report.is_due).map(|(node, _)| node.clone()).collect()
    }

    /// Returns the volumes to report for a node if its status needs an update, and clears that flag.
    pub(super) fn take_report(&mut self, node: &Text) -> Option<Vec<Text>> {
        let report = self.reports.get_mut(node).filter(|report| report.is_due)?;
        report.is_due = false;
        Some(report.volumes.iter().cloned().collect())
    }
}
