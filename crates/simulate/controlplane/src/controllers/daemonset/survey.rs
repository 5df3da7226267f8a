//! Tracks the nodes on which a DaemonSet has nothing to do, so that a sync evaluates only the others.

use super::placement::{Placement, is_updated, placement, target_node};
use super::{ByNode, DaemonSetController, DaemonSetSync};
use crate::hashed::Map;
use crate::indexes::{Group, Grouping, changes, controller};
use crate::machinery::{ApiError, ObjectKey, is_pod_active};
use object::{ObjectExt, OrderBy, Text, Time, Value};
use std::collections::{BTreeMap, BTreeSet};

/// All nodes, as the group `""`.
pub(super) struct AllNodes;

impl Grouping for AllNodes {
    fn group_of(_: &Value) -> Option<impl AsRef<str>> {
        Some("")
    }
}

/// Pods by the UID of their DaemonSet.
struct DaemonPods;

impl Grouping for DaemonPods {
    fn group_of(pod: &Value) -> Option<impl AsRef<str>> {
        let owner = controller(pod);
        (owner["kind"] == "DaemonSet").then(|| owner["uid"].str())
    }
}

/// What one DaemonSet's last sync saw. A node is *settled* if it should run no pod and has none, or if it has the one
/// available pod that it should have. All other nodes are *open*.
#[derive(Default)]
pub(super) struct Survey {
    /// The UID, the spec and the annotations of the DaemonSet, and the hash of its template.
    basis: [Value; 4],
    time: Time,
    nodes: Group,
    pods: Group,
    /// The pods by the node that they target; `""` for none.
    pods_by_node: Map<Text, Vec<Value>>,
    /// The settled nodes with a pod, and whether that pod is of the current template.
    serving: Map<Text, bool>,
    outdated: i64,
    /// The open nodes, each with its placement if it exists.
    open: BTreeMap<Text, Option<Placement>>,
}

/// The open nodes with their pods, and counts for the others.
pub(super) struct OpenNodes {
    /// Those that exist, by name.
    pub(super) nodes: BTreeMap<Text, Placement>,
    /// Without terminal pods that are being deleted. It also has pods for nodes that do not exist.
    pub(super) by_node: ByNode,
    /// The number of settled nodes with a pod.
    pub(super) serving: i64,
    /// How many of those pods are of the current template.
    pub(super) updated: i64,
}

impl Survey {
    /// Evaluates the nodes that changed since the last call, and those whose pods did.
    fn refresh(&mut self, sync: &DaemonSetSync<'_>, pods: Group, now: Time) {
        let ds = sync.ds;
        let metadata = &ds["metadata"];
        let hash = Value::from(sync.hash);
        let basis = [&metadata["uid"], &ds["spec"], &metadata["annotations"], &hash].map(Value::clone);

        // A clock that is set back can make a pod unavailable again.
        if basis != self.basis || now < self.time {
            *self = Self { basis, ..Self::default() };
        }
        self.time = now;

        let nodes_before = std::mem::replace(&mut self.nodes, sync.nodes.clone());
        let pods_before = std::mem::replace(&mut self.pods, pods.clone());
        let mut touched = crate::hashed::Set::default();

        for (old, new) in changes(&nodes_before, sync.nodes) {
            // Of a node, only the labels and taints decide where a daemon pod runs.
            let is_same = |(old, new): (&Value, &Value)| {
                old.labels() == new.labels() && old["spec"]["taints"] == new["spec"]["taints"]
            };
            touched.extend(new.or(old).filter(|_| !old.zip(new).is_some_and(is_same)).map(ObjectExt::name));
        }

        for (old, new) in changes(&pods_before, &pods) {
            for (pod, is_added) in old.map(|pod| (pod, false)).into_iter().chain(new.map(|pod| (pod, true))) {
                let name = target_node(pod).unwrap_or("");
                touched.insert(name);
                let on_node = self.pods_by_node.entry(name.into()).or_default();
                if is_added {
                    on_node.push(pod.clone());
                } else {
                    on_node
                        .retain(|other| other.name() != pod.name() || other.namespace() != pod.namespace());
                }
                if on_node.is_empty() {
                    self.pods_by_node.swap_remove(name);
                }
            }
        }

        for name in touched {
            self.evaluate(sync, name);
        }
        if ds["spec"]["minReadySeconds"].int() > 0 {
            // Time alone makes a pod available.
            for name in self.open.clone().into_keys() {
                self.evaluate(sync, &name);
            }
        }
    }

    fn evaluate(&mut self, sync: &DaemonSetSync<'_>, name: &str) {
        self.open.remove(name);
        self.outdated -= i64::from(self.serving.swap_remove(name) == Some(false));
        let node = self.nodes.get_key_value(&ObjectKey::new("", name));
        let placement = node.map(|(_, node)| placement(sync.ds, node));
        let wanting = node.filter(|_| placement.is_some_and(|placement| placement.should_run));
        let is_rolling = sync.ds["spec"]["updateStrategy"]["type"] == "RollingUpdate";
        match (wanting, self.pods_by_node.get(name).map_or(&[][..], Vec::as_slice)) {
            (None, []) => {}
            (Some((key, _)), [pod])
                if is_pod_active(pod)
                    && sync.is_available(pod, self.time)
                    && sync.selector.matches(pod.labels())
                    && (!is_rolling || is_updated(pod, sync.ds, sync.hash)) =>
            {
                let is_updated = is_updated(pod, sync.ds, sync.hash);
                self.serving.insert(key.name.clone(), is_updated);
                self.outdated += i64::from(!is_updated);
            }
            _ => _ = self.open.insert(name.into(), placement),
        }
    }
}

impl DaemonSetController {
    /// Returns the open nodes, after adopting and releasing pods.
    pub(super) async fn open_nodes(&self, sync: &DaemonSetSync<'_>) -> Result<OpenNodes, ApiError> {
        let (mut found, candidates) = self.survey(sync);
        for pod in self.refs.claim(candidates, sync.ds, sync.selector).await? {
            if let Some(node) = target_node(&pod).filter(|_| !(pod.is_finished() && pod.is_deleting())) {
                found.by_node.entry(node.to_owned()).or_default().push(pod.clone());
            }
        }
        Ok(found)
    }

    /// Returns the open nodes, and separately the pods to claim.
    fn survey(&self, sync: &DaemonSetSync<'_>) -> (OpenNodes, Vec<Value>) {
        let mut surveys = self.surveys.borrow_mut();
        let survey = surveys.entry(ObjectKey::of(sync.ds)).or_default();
        survey.refresh(sync, self.pods.grouped::<DaemonPods>(sync.ds.uid()), self.context.now());
        let orphans = self.pods.orphans(sync.ds.namespace(), sync.selector);
        // An adoption may give a settled node another pod.
        let mut names: BTreeSet<&str> = orphans.iter().filter_map(target_node).collect();
        let reopened: Vec<bool> =
            names.iter().filter_map(|name| survey.serving.get(*name).copied()).collect();
        names.extend(survey.open.keys().map(|name| &**name));

        let mut candidates: Vec<&Value> =
            names.iter().filter_map(|name| survey.pods_by_node.get(*name)).flatten().collect();
        candidates.order_by_key(|&pod| (pod.namespace(), pod.name()));

        let mut nodes = BTreeMap::new();
        for name in names {
            if let Some((name, known)) = survey.open.get_key_value(name) {
                nodes.extend(known.map(|known| (name.clone(), known)));
            } else if let Some((key, node)) = sync.nodes.get_key_value(&ObjectKey::new("", name)) {
                nodes.insert(key.name.clone(), placement(sync.ds, node));
            }
        }

        let all = survey.serving.len() as i64;
        let found = OpenNodes {
            nodes,
            by_node: ByNode::new(),
            serving: all - reopened.len() as i64,
            updated: all - survey.outdated - reopened.iter().filter(|is_updated| **is_updated).count() as i64,
        };
        (found, candidates.into_iter().cloned().chain(orphans).collect())
    }
}
