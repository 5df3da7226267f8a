//! Upgrades one live node: drains it, runs the user's command, and uncordons it or waits for its replacement.

use super::{LiveClient, RETRY_TIMEOUT, UpgradeError, retry, retry_for};
use crate::{ClusterPart, LossyEviction, Plan, PlanStep, Release};
use api::Request;
use object::{CollectMap, GroupVersionResource, ObjectExt, Value, value};
use report::Finding;
use serde::{Deserialize, Serialize};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use steps::{Action, Client, StepError, Target, execute};
use view::View;

/// Marks a node that a live run has cordoned, so that a resumed run can tell it from one that an administrator has.
pub(super) const CORDONED_BY: &str = "seaworthy.dev/cordoned-by";
/// How many nodes an error names.
const NAMED_MAX: usize = 3;

/// The names of a cluster's nodes over the course of an upgrade.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct NodeHistory {
    /// Those from before the upgrade, and their replacements.
    pub(super) known: BTreeSet<String>,
    /// For each node that is gone, the new one that took its place.
    replacements: BTreeMap<String, String>,
}

impl NodeHistory {
    pub(super) fn of(view: &View) -> Self {
        Self { known: view.list("nodes").map(|node| node.name().to_owned()).collect(), ..Self::default() }
    }

    /// Returns a step for the nodes that have replaced those that it names.
    pub(super) fn follow(&self, step: &PlanStep, view: &View) -> PlanStep {
        let mut step = step.clone();
        let ClusterPart::Nodes(nodes) = &mut step.part else { return step };

        for name in nodes {
            // The limit only matters for a state file that was edited into a cycle.
            for _ in 0..self.replacements.len() {
                match self.replacements.get(name.as_str()) {
                    Some(next) if view.get("nodes", "", name).is_none() => name.clone_from(next),
                    _ => break,
                }
            }
        }
        step
    }

    /// Takes one of the new, upgraded nodes for the replacement of a node. Returns whether there was one.
    fn replace(&mut self, gone: &str, nodes: &[Value], release: Release) -> bool {
        let is_new = |node: &&Value| !self.known.contains(node.name()) && is_upgraded(node, release).is_ok();
        let Some(new) = nodes.iter().find(is_new) else { return false };

        self.known.insert(new.name().to_owned());
        self.replacements.insert(gone.to_owned(), new.name().to_owned());
        true
    }
}

fn resource() -> GroupVersionResource {
    GroupVersionResource::new("", "v1", "nodes")
}

pub(super) async fn list(cluster: &impl Client) -> Result<Vec<Value>, UpgradeError> {
    let listed = retry(cluster, async || Ok(cluster.request(Request::list(&resource(), "")).await?)).await?;
    Ok(listed["items"].items().to_vec())
}

/// Returns a node, unless it is gone or being deleted.
async fn get(cluster: &impl Client, name: &str) -> Result<Option<Value>, UpgradeError> {
    match cluster.request(Request::get(&resource(), "", name)).await {
        Err(error) if error.is_not_found() => Ok(None),
        node => Ok(Some(node?).filter(|node| !node.is_deleting())),
    }
}

/// Cordons or uncordons a node, and sets or removes [`CORDONED_BY`]. A node that is gone needs neither.
pub(super) async fn set_cordon(
    cluster: &impl Client,
    node: &str,
    is_cordoned: bool,
    by: Option<&str>,
) -> Result<(), UpgradeError> {
    let target = Target { resource: resource(), namespace: String::new(), name: node.to_owned() };
    let unschedulable = if is_cordoned { Value::from(true) } else { Value::Null };
    let by = by.map_or(Value::Null, Value::from);
    let merge =
        value!({"metadata": {"annotations": {CORDONED_BY: by}}, "spec": {"unschedulable": unschedulable}});

    match execute(cluster, &Action::Patch { target, subresource: String::new(), merge }, RETRY_TIMEOUT, 0)
        .await
    {
        Err(StepError::Request { source, .. }) if source.is_not_found() => Ok(()),
        result => Ok(result?),
    }
}

/// Upgrades a node, and adds to `findings` what its drain has lost or would lose.
pub(super) async fn upgrade<C: LiveClient>(
    cluster: &C,
    plan: &Plan,
    step: &PlanStep,
    node: &str,
    history: &RefCell<NodeHistory>,
    findings: &RefCell<Vec<Finding>>,
) -> Result<(), UpgradeError> {
    let is_back = async || match get(cluster, node).await? {
        Some(found) => is_upgraded(&found, step.to),
        None => {
            let nodes = list(cluster).await?;
            let is_replaced = history.borrow_mut().replace(node, &nodes, step.to);
            if is_replaced { Ok(()) } else { Err(UpgradeError::NoReplacement(step.to)) }
        }
    };

    // The command of an earlier step may have replaced a whole node group.
    let Some(now) = retry(cluster, async || get(cluster, node).await).await? else {
        return retry_for(cluster, plan.drain_timeout, is_back).await;
    };

    // A node that someone else cordoned stays cordoned.
    let is_cordoned = now["spec"]["unschedulable"].bool();
    let stays_cordoned = is_cordoned && now.annotation(CORDONED_BY).is_none();
    // When a step is resumed, some of its nodes are done already.
    if is_upgraded(&now, step.to).is_ok() && is_cordoned == stays_cordoned {
        return Ok(());
    }

    let lossy = lossy_evictions(cluster, node).await?;
    let refused: Vec<Finding> = lossy.iter().filter_map(|eviction| eviction.refused(plan)).collect();
    if !refused.is_empty() {
        findings.borrow_mut().extend(refused);
        return Err(UpgradeError::EvictionForbidden);
    }

    if !stays_cordoned {
        set_cordon(cluster, node, true, Some("rehearse")).await?;
    }

    let drained = execute(
        cluster,
        &Action::Drain { node: node.to_owned(), timeout: plan.drain_timeout },
        RETRY_TIMEOUT,
        0,
    )
    .await;

    // A failed drain may still have evicted some pods.
    let left =
        if drained.is_ok() { Vec::new() } else { lossy_evictions(cluster, node).await.unwrap_or_default() };
    let evicted =
        lossy.iter().filter(|eviction| left.iter().all(|other| other.pod.uid() != eviction.pod.uid()));
    findings.borrow_mut().extend(evicted.map(LossyEviction::lost));

    if let Err(error) = drained {
        set_cordon(cluster, node, stays_cordoned, None).await?;
        return Err(UpgradeError::Drain(error));
    }

    let release = step.to.to_string();
    let variables = [("PART", step.part.name()), ("NODE", node), ("RELEASE", &release)];
    cluster.run_command(step.run.as_deref().unwrap_or_default(), &variables).await?;
    retry_for(cluster, plan.drain_timeout, is_back).await?;

    // The command may have uncordoned the node, or registered it again.
    set_cordon(cluster, node, stays_cordoned, None).await
}

/// Returns an error if nodes of a completed plan do not have their version, for example because their step was skipped.
pub(super) fn left_behind(plan: &Plan, view: &View) -> Option<String> {
    let planned = plan.steps.iter().flat_map(|step| step.nodes().iter().map(|node| (node.as_str(), step.to)));
    let mut versions: BTreeMap<&str, Release> = planned.collect_map();

    versions.retain(|name, release| {
        view.get("nodes", "", name)
            .is_some_and(|node| !release.is(node["status"]["nodeInfo"]["kubeletVersion"].str()))
    });
    let names = report::abbreviate(versions.keys(), NAMED_MAX);
    (!versions.is_empty())
        .then(|| format!("the plan upgrades {names}, but the kubelet still has another version"))
}

async fn lossy_evictions(cluster: &impl LiveClient, node: &str) -> Result<Vec<LossyEviction>, UpgradeError> {
    let pods = Request::list(&GroupVersionResource::new("", "v1", "pods"), "")
        .with(|options| options.field_selector = format!("spec.nodeName={node}").into());
    let listed =
        retry(cluster, async || cluster.request(pods.clone()).await.map_err(UpgradeError::Api)).await?;
    Ok(listed["items"].items().iter().filter_map(LossyEviction::of).collect())
}

fn is_upgraded(node: &Value, release: Release) -> Result<(), UpgradeError> {
    let version = node["status"]["nodeInfo"]["kubeletVersion"].str();
    if !release.is(version) {
        return Err(UpgradeError::KubeletVersion { expected: release, reported: version.to_owned() });
    }
    if node.is_ready() { Ok(()) } else { Err(UpgradeError::NodeNotReady) }
}
