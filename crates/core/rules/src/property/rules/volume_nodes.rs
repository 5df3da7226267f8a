//! A single-node volume is not attached to a second node while the first may still write to it.
//!
//! A node holds a volume from its attachment until the VolumeAttachment is gone and the node's status no
//! longer lists the volume as in use. An unreachable node may still write after a force detach
//! (kubernetes#120328). A deleted node, or one with the out-of-service taint, does not write.

use super::Scope;
use crate::parameters::Arguments;
use crate::property::rule::{AffectedSubjects, Change, EvaluationPoint, Explanation, Judge, Judgement};
use crate::property::subject::Subject;
use object::{ObjectExt, Text, Value};
use std::collections::{BTreeMap, BTreeSet};
use view::View;

const ATTACHMENTS: &str = "volumeattachments.storage.k8s.io";
const OUT_OF_SERVICE: &str = "node.kubernetes.io/out-of-service";

pub(crate) struct OneNodePerVolume {
    scope: Scope,
    /// The nodes that have each volume.
    nodes: BTreeMap<Subject, BTreeSet<Text>>,
    /// The volumes that each node has, with the names of the VolumeAttachments that attached them.
    volumes: BTreeMap<Text, BTreeMap<Subject, BTreeSet<Text>>>,
}

impl OneNodePerVolume {
    pub(crate) fn new(arguments: &Arguments) -> Self {
        Self { scope: Scope::new(arguments), nodes: BTreeMap::new(), volumes: BTreeMap::new() }
    }

    /// Returns the PV of an attachment, if only one node may use it.
    fn volume<'a>(&self, attachment: &Value, view: &'a View) -> Option<&'a Value> {
        let name = attachment["spec"]["source"]["persistentVolumeName"].str();
        let volume = view.get("persistentvolumes", "", name)?;
        let modes = volume["spec"]["accessModes"].items();
        let is_single = !modes.is_empty() && modes.iter().all(|mode| mode.str().starts_with("ReadWriteOnce"));
        (is_single && self.scope.covers("", name)).then_some(volume)
    }

    /// Releases the volumes that a node no longer holds.
    fn review(&mut self, node: &str, view: &View, touched: &mut AffectedSubjects) {
        let Some(volumes) = self.volumes.get_mut(node) else { return };
        volumes.retain(|subject, attachments| {
            let is_held = may_write(&subject.name, node, attachments, view);
            if !is_held && self.nodes.get_mut(subject).is_some_and(|nodes| nodes.remove(node)) {
                touched.add(subject.clone());
            }
            is_held
        });
    }
}

fn may_write(volume: &str, node: &str, attachments: &BTreeSet<Text>, view: &View) -> bool {
    let Some(machine) = view.get("nodes", "", node) else { return false };
    if machine["spec"]["taints"].items().iter().any(|taint| taint["key"] == OUT_OF_SERVICE) {
        return false;
    }
    let is_attached =
        attachments.iter().filter_map(|name| view.get(ATTACHMENTS, "", name)).any(|attachment| {
            attachment["spec"]["nodeName"] == node
                && attachment["spec"]["source"]["persistentVolumeName"] == volume
                && attachment["status"]["attached"].bool()
        });
    let in_use = || {
        let source = &view.get("persistentvolumes", "", volume)?["spec"]["csi"];
        let name = format!("kubernetes.io/csi/{}^{}", source["driver"].str(), source["volumeHandle"].str());
        Some(machine["status"]["volumesInUse"].items().iter().any(|used| *used == name.as_str()))
    };
    is_attached || in_use().unwrap_or(false)
}

impl Judge for OneNodePerVolume {
    fn reads(&self) -> &'static [&'static str] {
        &[ATTACHMENTS, "nodes", "persistentvolumes"]
    }

    fn needs_history(&self) -> bool {
        true
    }

    fn forget(&mut self) {
        self.nodes.clear();
        self.volumes.clear();
    }

    fn observe(&mut self, change: &Change<'_>, touched: &mut AffectedSubjects) {
        if change.is_of("nodes") {
            return self.review(change.object.name(), change.after, touched);
        }
        if !change.is_of(ATTACHMENTS) {
            return;
        }
        let node = Text::from(change.object.node_name());
        if change.present().is_some_and(|attachment| attachment["status"]["attached"].bool()) {
            let Some(volume) = self.volume(change.object, change.after) else { return };
            let subject = Subject::of(volume);
            let attachments =
                self.volumes.entry(node.clone()).or_default().entry(subject.clone()).or_default();
            attachments.insert(change.object.name().into());
            if self.nodes.entry(subject.clone()).or_default().insert(node) {
                touched.add(subject);
            }
        } else {
            self.review(&node, change.after, touched);
        }
    }

    fn judge(&self, subject: &Subject, _moment: &EvaluationPoint<'_>) -> Judgement {
        match self.nodes.get(subject) {
            Some(nodes) if !nodes.is_empty() => Judgement::when(nodes.len() == 1),
            _ => Judgement::Idle,
        }
    }

    fn explain(&self, subject: &Subject, moment: &EvaluationPoint<'_>) -> Explanation {
        let nodes = self.nodes.get(subject).into_iter().flatten();
        let describe = |node: &Text| {
            let machine = moment.view.get("nodes", "", node);
            let ready = machine.map_or("", |machine| machine.condition("Ready")["status"].str());
            format!("node {node} may write to the volume (the node's Ready condition is {ready:?})")
        };
        let evidence: Vec<String> = nodes.map(describe).collect();
        Explanation {
            observed: format!("{} nodes may write to the volume", evidence.len()),
            allowed: "at most 1".to_owned(),
            evidence,
        }
    }
}
