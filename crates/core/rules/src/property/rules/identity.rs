//! A StatefulSet's pod is not replaced until the old one is known to have stopped.
//!
//! The API server cannot store two pods with one name, but a node can still run a pod that was removed from
//! the API. If the pod's last status showed running containers and its node still exists, its replacement
//! duplicates its identity (kubernetes#59848).

use super::Scope;
use crate::parameters::Arguments;
use crate::property::pods::is_terminal;
use crate::property::rule::{AffectedSubjects, Change, EvaluationPoint, Explanation, Judge, Judgement};
use crate::property::subject::Subject;
use object::{ObjectExt, Text, Value};
use std::collections::BTreeMap;

/// The holders of an identity: the existing pod, and removed pods that may still run, by UID with their
/// nodes.
#[derive(Default)]
struct Identity {
    present: Option<Text>,
    forgotten: BTreeMap<Text, Text>,
}

pub(crate) struct OnePodPerIdentity {
    scope: Scope,
    identities: BTreeMap<Subject, Identity>,
    /// The identities whose removed pods may still run, by node.
    forgotten_on: BTreeMap<Text, Vec<Subject>>,
}

impl OnePodPerIdentity {
    pub(crate) fn new(arguments: &Arguments) -> Self {
        Self { scope: Scope::new(arguments), identities: BTreeMap::new(), forgotten_on: BTreeMap::new() }
    }

    /// Returns a pod's identity. It uses the StatefulSet's name, because a recreated set reuses its pod
    /// names.
    fn identity(&self, pod: &Value) -> Option<Subject> {
        let owner = Subject::controller_of_kind(pod, "StatefulSet")?;
        let covered = self.scope.covers(&owner.namespace, &owner.name);
        covered.then(|| Subject { uid: Text::from(""), ..owner }.part(&format!("pod {}", pod.name())))
    }

    fn node_gone(&mut self, node: &str, touched: &mut AffectedSubjects) {
        for subject in self.forgotten_on.remove(node).unwrap_or_default() {
            let Some(identity) = self.identities.get_mut(&subject) else { continue };
            let before = identity.forgotten.len();
            identity.forgotten.retain(|_, ran_on| **ran_on != *node);
            if identity.forgotten.len() < before {
                touched.add(subject);
            }
        }
    }
}

/// Returns the node on which a removed pod's containers may still run.
fn may_run_on<'a>(pod: &'a Value, change: &Change<'_>) -> Option<&'a Text> {
    let node = pod["spec"]["nodeName"].as_text()?;
    let ran =
        pod["status"]["containerStatuses"].items().iter().any(|status| !status["state"]["running"].is_null());
    let machine = change.after.get("nodes", "", node)?;
    let taints = machine["spec"]["taints"].items();
    let is_fenced = taints.iter().any(|taint| taint["key"] == "node.kubernetes.io/out-of-service");
    (ran && !is_terminal(pod) && !is_fenced).then_some(node)
}

impl Judge for OnePodPerIdentity {
    fn reads(&self) -> &'static [&'static str] {
        &["pods", "nodes"]
    }

    fn needs_history(&self) -> bool {
        true
    }

    fn forget(&mut self) {
        self.identities.clear();
        self.forgotten_on.clear();
    }

    fn observe(&mut self, change: &Change<'_>, touched: &mut AffectedSubjects) {
        if change.is_of("nodes") && change.present().is_none() {
            self.node_gone(change.object.name(), touched);
        }
        if !change.is_of("pods") {
            return;
        }
        let Some(subject) = self.identity(change.object) else { return };
        let identity = self.identities.entry(subject.clone()).or_default();
        match change.present() {
            Some(pod) => {
                if identity.present.as_deref() != Some(pod.uid()) {
                    identity.present = Some(pod.uid().into());
                    touched.add(subject);
                }
            }
            None => {
                identity.present = None;
                if let Some(node) = may_run_on(change.previous.unwrap_or(change.object), change) {
                    identity.forgotten.insert(change.object.uid().into(), node.clone());
                    self.forgotten_on.entry(node.clone()).or_default().push(subject.clone());
                }
                touched.add(subject);
            }
        }
    }

    fn judge(&self, subject: &Subject, _moment: &EvaluationPoint<'_>) -> Judgement {
        match self.identities.get(subject) {
            Some(Identity { present: Some(_), forgotten }) => Judgement::when(forgotten.is_empty()),
            _ => Judgement::Idle,
        }
    }

    fn explain(&self, subject: &Subject, _moment: &EvaluationPoint<'_>) -> Explanation {
        let Some(identity) = self.identities.get(subject) else { return Explanation::default() };
        let describe = |(uid, node): (&Text, &Text)| {
            format!(
                "the pod with UID {uid} was deleted while its containers were running on node {node}, which \
                 still exists"
            )
        };
        Explanation {
            observed: format!("{} pods with the same name may be running", identity.forgotten.len() + 1),
            allowed: "at most 1".to_owned(),
            evidence: identity.forgotten.iter().map(describe).collect(),
        }
    }
}
