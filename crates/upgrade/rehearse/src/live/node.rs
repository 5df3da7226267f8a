//! Upgrades one live node: drains it, runs the user's command, and uncordons it.

use super::{LiveClient, RETRY_TIMEOUT, UpgradeError, retry, retry_for};
use crate::{LossyEviction, Plan, PlanStep, Release};
use api::Request;
use object::{GroupVersionResource, ObjectExt, Value, value};
use report::Finding;
use std::cell::RefCell;
use steps::{Action, Target, execute};

/// Marks a node that a live run has cordoned, so that a resumed run can tell it from one that an administrator has.
const CORDONED_BY: &str = "seaworthy.dev/cordoned-by";

/// Upgrades a node, and adds to `findings` what its drain has lost or would lose.
pub(super) async fn upgrade<C: LiveClient>(
    cluster: &C,
    plan: &Plan,
    step: &PlanStep,
    node: &str,
    findings: &RefCell<Vec<Finding>>,
) -> Result<(), UpgradeError> {
    let nodes = GroupVersionResource::new("", "v1", "nodes");
    let get_node = async || cluster.request(Request::get(&nodes, "", node)).await.map_err(UpgradeError::Api);
    let now = retry(cluster, get_node).await?;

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

    let set_cordon = async |is_cordoned: bool, by: Value| {
        let target = Target { resource: nodes.clone(), namespace: String::new(), name: node.to_owned() };
        let unschedulable = if is_cordoned { Value::from(true) } else { Value::Null };
        let merge = value!({"metadata": {"annotations": {CORDONED_BY: by}}, "spec": {"unschedulable": unschedulable}});
        execute(cluster, &Action::Patch { target, subresource: String::new(), merge }, RETRY_TIMEOUT, 0)
            .await
            .map_err(UpgradeError::Step)
    };
    if !stays_cordoned {
        set_cordon(true, "rehearse".into()).await?;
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
        set_cordon(stays_cordoned, Value::Null).await?;
        return Err(UpgradeError::Drain(error));
    }

    let release = step.to.to_string();
    let variables = [("PART", step.part.name()), ("NODE", node), ("RELEASE", &release)];
    cluster.run_command(step.run.as_deref().unwrap_or_default(), &variables).await?;
    let has_new_version = async || is_upgraded(&get_node().await?, step.to);
    retry_for(cluster, plan.drain_timeout, has_new_version).await?;
    // The command may have uncordoned the node, or registered it again.
    set_cordon(stays_cordoned, Value::Null).await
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
