//! Tests that the upgraded nodes of an isolated copy still enforce NetworkPolicies.

use super::{Canary, Nodes};
use crate::codes;
use crate::live::{LiveClient, Prober};
use object::ObjectExt;
use report::{Finding, Gap, GapKind, ObjectRef, Outcome};
use std::collections::BTreeSet;
use steps::temporary_pod::is_linux;
use view::{CopyMark, View};

/// How a node treats a connection that a NetworkPolicy denies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Enforcement {
    Enforced,
    /// The first connections of a new pod get through.
    Late,
    Missing,
}

fn is_isolated_copy(view: &View) -> bool {
    CopyMark::of(view).is_some_and(|mark| view.list("namespaces").any(|it| mark.was_isolated(it.name())))
}

impl<C: LiveClient> Canary<'_, C> {
    /// Tests the upgraded nodes that this run has not tested yet.
    pub(super) async fn test_isolation(&mut self, view: &View, prober: &impl Prober) -> Vec<Finding> {
        self.test_nodes(view, Nodes::of(view, self.release).upgraded, prober).await
    }

    /// Repeats the test after an add-on step, which may have changed the network plugin.
    pub(in crate::live) async fn retest_isolation(
        &mut self,
        view: &View,
        prober: &impl Prober,
    ) -> Vec<Finding> {
        if !self.plan.has_canary {
            return Vec::new();
        }

        // One old node stands for the others, each of which is tested after its upgrade.
        let mut nodes = Nodes::of(view, self.release).upgraded;
        let old = view.list("nodes").find(|node| is_linux(node) && !nodes.contains(node.name()));
        nodes.extend(old.map(|node| node.name().to_owned()));

        self.results.enforcement.clear();
        self.test_nodes(view, nodes, prober).await
    }

    async fn test_nodes(
        &mut self,
        view: &View,
        nodes: BTreeSet<String>,
        prober: &impl Prober,
    ) -> Vec<Finding> {
        if !is_isolated_copy(view) {
            return Vec::new();
        }

        let mut findings = Vec::new();
        for node in nodes {
            if self.results.enforcement.contains_key(&node)
                || !view.get("nodes", "", &node).is_some_and(is_linux)
            {
                continue;
            }

            (self.progress)(&format!("testing NetworkPolicies on {node}"));
            let result = prober.enforcement(&node).await;
            findings.extend(result.as_ref().ok().and_then(|enforcement| failure(&node, *enforcement)));
            self.results.enforcement.insert(node, result);
        }
        findings
    }

    pub(super) fn enforces_policies(&self, node: &str) -> bool {
        matches!(self.results.enforcement.get(node), Some(Ok(Enforcement::Enforced)))
    }

    pub(super) fn isolation_gaps(&self, view: &View) -> Vec<Gap> {
        if !is_isolated_copy(view) {
            return Vec::new();
        }

        let mut gaps = Vec::new();
        for node in Nodes::of(view, self.release).upgraded {
            let reason = match self.results.enforcement.get(&node) {
                Some(Ok(_)) => continue,
                Some(Err(error)) => error.to_string(),
                None => "no canary has tested them in this run".to_owned(),
            };
            gaps.push(Gap::new(GapKind::NotVerified, format!("NetworkPolicies on {node}"), reason));
        }
        gaps
    }
}

fn failure(node: &str, enforcement: Enforcement) -> Option<Finding> {
    let title = match enforcement {
        Enforcement::Enforced => return None,
        Enforcement::Late => "enforces NetworkPolicies only some time after a pod has started",
        Enforcement::Missing => "no longer enforces NetworkPolicies",
    };

    let finding = Finding::new(
        codes::UPGRADE_CANARY_FAILED,
        Outcome::Fail,
        ObjectRef::new("v1", "Node", "", node),
        title,
    )
    .because("the copy's pods on this node can reach production")
    .remedy("drain the node and repair its network plugin, then resume; or roll back");
    Some(finding)
}
