//! Registers the Node, reports its status and renews its Lease (`pkg/kubelet/kubelet_node_status.go`).

use super::eviction::Pressure;
use super::node_info::MachineInfo;
use super::{Kubelet, NodeConfig};
use crate::constants::{NODE_LEASE_DURATION, NODE_LEASE_RENEW, NODE_STATUS_REPORT, NODE_STATUS_UPDATE};
use crate::controllers::MANAGED_ATTACH;
use crate::idle::{ImplicitRenewal, KubeletLoop, LoopIteration};
use crate::kinds::{LEASES, NODES};
use crate::machinery::{ApiError, Client};
use object::{Key, ObjectExt, Text, Time, Value, value};
use sim::Ctx;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

/// First and longest delay between tries to register (`kubelet_node_status.go`, `registerWithAPIServer`).
const REGISTER_PAUSE_MIN: Duration = Duration::from_millis(100);
const REGISTER_PAUSE_MAX: Duration = Duration::from_secs(7);

fn now(ctx: &Ctx) -> Time {
    Time::from_nanos(ctx.wall())
}

/// A condition: its type, its status, a reason and a message.
type Condition = (&'static str, &'static str, &'static str, &'static str);

/// The healthy and unhealthy values of the node conditions (`nodestatus/setters.go`).
const HEALTHY: [Condition; 4] = [
    ("MemoryPressure", "False", "KubeletHasSufficientMemory", "kubelet has sufficient memory available"),
    ("DiskPressure", "False", "KubeletHasNoDiskPressure", "kubelet has no disk pressure"),
    ("PIDPressure", "False", "KubeletHasSufficientPID", "kubelet has sufficient PID available"),
    ("Ready", "True", "KubeletReady", "kubelet is posting ready status"),
];
const UNHEALTHY: [Condition; 4] = [
    ("MemoryPressure", "True", "KubeletHasInsufficientMemory", "kubelet has insufficient memory available"),
    ("DiskPressure", "True", "KubeletHasDiskPressure", "kubelet has disk pressure"),
    ("PIDPressure", "True", "KubeletHasInsufficientPID", "kubelet has insufficient PID available"),
    ("Ready", "False", "KubeletNotReady", "kubelet is not ready"),
];

/// Returns the desired conditions.
fn wanted(pressure: &Pressure) -> [Condition; 4] {
    let unhealthy =
        |kind: &str| UNHEALTHY.into_iter().find(|(known, ..)| *known == kind && pressure.is_on(kind));
    HEALTHY.map(|healthy| unhealthy(healthy.0).unwrap_or(healthy))
}

/// Returns whether a Node has the desired conditions.
fn shows(node: &Value, pressure: &Pressure) -> bool {
    wanted(pressure).iter().all(|(kind, status, ..)| node.condition(kind)["status"] == *status)
}

fn conditions(ctx: &Ctx, present: &Value, pressure: &Pressure) -> Value {
    let wanted = wanted(pressure);
    let at: Value = now(ctx).into();
    let ours = wanted.map(|(kind, status, reason, message)| {
        let before = present.condition(kind);
        if before["status"] == status && !before["reason"].str().is_empty() {
            // The existing condition may have a more specific reason.
            return before.clone().with(&["lastHeartbeatTime"], &at);
        }
        let since =
            if before["status"] == status { before["lastTransitionTime"].clone() } else { at.clone() };
        value!({
            "type": kind, "status": status, "reason": reason, "message": message,
            "lastHeartbeatTime": &at, "lastTransitionTime": since,
        })
    });
    let others = present.conditions().iter();
    let foreign = others.filter(|c| !wanted.iter().any(|(kind, ..)| c["type"] == *kind)).cloned();
    ours.into_iter().chain(foreign).collect()
}

/// Returns the labels that every kubelet sets on its Node (`initialNode`), including deprecated ones that are
/// still read.
fn labels(config: &NodeConfig) -> Value {
    let mut labels = value!({
        "beta.kubernetes.io/arch": "amd64", "beta.kubernetes.io/os": "linux",
        "kubernetes.io/arch": "amd64", "kubernetes.io/os": "linux", "kubernetes.io/hostname": &config.name,
    });
    for (key, text) in config.labels.entries() {
        labels.set(&[key.as_str()], text);
    }
    labels
}

/// Returns whether registering would change nothing in a Node but the times of its heartbeats.
pub(super) fn is_registered(node: &Value, machine: &MachineInfo, pressure: &Pressure) -> bool {
    node.annotation(MANAGED_ATTACH) == Some("true")
        && shows(node, pressure)
        && HEALTHY.iter().all(|(kind, ..)| !node.condition(kind)["reason"].is_empty())
        && machine.status().entries().all(|(field, known)| node["status"][field.as_str()] == *known)
        && added_resources(node).is_empty()
}

/// Registers a Node that is known to exist, and returns it; `None` if a request fails.
pub(super) async fn complete(
    ctx: &Ctx,
    client: &Rc<Client>,
    mut node: Value,
    machine: &MachineInfo,
    pressure: &Pressure,
) -> Option<Value> {
    // The API servers do not listen yet in the first moments of a run.
    ctx.sleep(REGISTER_PAUSE_MIN).await;
    if node.annotation(MANAGED_ATTACH) != Some("true") {
        node = manage(client, node.name()).await?;
    }
    update_status(ctx, client, &node, pressure, (Some(machine), None)).await
}

/// Creates the Node or adopts the existing one, and returns it.
pub(super) async fn register(
    ctx: &Ctx,
    client: &Rc<Client>,
    config: &NodeConfig,
    machine: &MachineInfo,
    pressure: &Pressure,
) -> Value {
    let mut pause = REGISTER_PAUSE_MIN;
    loop {
        let mut status = machine.status();
        status.set(&["capacity"], &config.capacity);
        status.set(&["allocatable"], &config.capacity);
        let node = value!({
            "apiVersion": "v1", "kind": "Node",
            "metadata": {
                "name": &config.name, "labels": labels(config), "annotations": {MANAGED_ATTACH: "true"},
            },
            "status": status,
        });
        match client.create(&NODES, &node).await {
            Ok(_) => break,
            Err(error) if error.is_already_exists() && manage(client, &config.name).await.is_some() => break,
            Err(_) => {
                ctx.sleep(pause).await;
                pause = (pause * 2).min(REGISTER_PAUSE_MAX);
            }
        }
    }
    let node = client.get(&NODES, "", &config.name).await.unwrap_or_default();
    if !node.is_null() {
        update_status(ctx, client, &node, pressure, (Some(machine), None)).await;
    }
    node
}

/// Returns the extended resources that were added to a Node's capacity but are not yet allocatable. If both
/// values are set they may differ, because an unhealthy device is not allocatable.
fn added_resources(node: &Value) -> Value {
    let status = &node["status"];
    let is_new = |(name, _): &(&Key, &Value)| {
        name.as_str().contains('/') && status["allocatable"][name.as_str()].is_null()
    };
    status["capacity"].entries().filter(is_new).map(|(name, amount)| (name.clone(), amount.clone())).collect()
}

/// Annotates an existing Node so that the controller attaches its volumes
/// (`reconcileCMADAnnotationWithExistingNode`).
async fn manage(client: &Rc<Client>, name: &str) -> Option<Value> {
    let patch = value!({"metadata": {"annotations": {MANAGED_ATTACH: "true"}}});
    client.merge_patch(&NODES, "", name, "", patch).await.ok()
}

/// Writes the status. Machine information is included only if it may have changed, and the volumes in use
/// only if they are known. Returns the Node if the write succeeded.
async fn update_status(
    ctx: &Ctx,
    client: &Rc<Client>,
    node: &Value,
    pressure: &Pressure,
    (machine, in_use): (Option<&MachineInfo>, Option<&BTreeSet<Text>>),
) -> Option<Value> {
    let mut status = machine.map_or_else(Value::map, MachineInfo::status);
    status.set(&["conditions"], conditions(ctx, node, pressure));
    let added = added_resources(node);
    if !added.is_empty() {
        status.set(&["allocatable"], added);
    }
    let mut patch = value!({"status": status});
    if let Some(in_use) = in_use {
        let volumes = in_use.iter().map(|volume| Value::from(&**volume));
        let volumes = if in_use.is_empty() { Value::Null } else { volumes.collect() };
        patch.set(&["status", "volumesInUse"], volumes);
    }
    let written = client.merge_patch(&NODES, "", node.name(), "status", patch).await;
    written.inspect_err(|error| ctx.trace("node-status-failed", node.name(), || error.to_string())).ok()
}

fn volumes_in_use(node: &Value) -> BTreeSet<Text> {
    node["status"]["volumesInUse"].items().iter().map(|name| Text::from(name.str())).collect()
}

/// Reports the status when it changed, and every five minutes in any case.
pub(super) async fn report_status(kubelet: Rc<Kubelet>, was_registered: bool, begun: Option<LoopIteration>) {
    let Kubelet { ctx, world, client, config, idle, volumes, pressure, .. } = &*kubelet;
    let mut reported = ctx.now();
    let shown = volumes_in_use(&kubelet.node.borrow());
    let mut found_nothing = was_registered && volumes.in_use().as_ref() == Some(&shown);
    if found_nothing {
        volumes.were_reported(shown);
    }
    let mut turn = begun.unwrap_or_else(|| idle.begin_iteration(KubeletLoop::Status));
    loop {
        turn.end(ctx, world, found_nothing, NODE_STATUS_UPDATE).await;
        (turn, found_nothing) = (idle.begin_iteration(KubeletLoop::Status), false);
        // If the node was marked unreachable, correct that at the next check instead of in five minutes.
        let Ok(node) = Box::pin(client.get(&NODES, "", &config.name)).await else { continue };
        let in_use = volumes.in_use();
        let shown = volumes_in_use(&node);
        let is_true = shows(&node, pressure)
            && in_use.as_ref().is_none_or(|used| *used == shown)
            && added_resources(&node).is_empty();
        let rests = world.has_fast_paths() && world.idle.is_undisturbed(idle);
        if !is_true || !rests && ctx.now().since(reported) >= NODE_STATUS_REPORT {
            reported = ctx.now();
            if Box::pin(update_status(ctx, client, &node, pressure, (None, in_use.as_ref()))).await.is_none()
            {
                continue;
            }
        }
        found_nothing = is_true && in_use.is_some();
        volumes.were_reported(in_use.unwrap_or(shown));
        kubelet.node.replace(node);
    }
}

/// Renews the node's Lease every ten seconds.
pub(super) async fn renew_lease(
    kubelet: Rc<Kubelet>,
    was_registered: bool,
    begun: Option<(LoopIteration, ImplicitRenewal)>,
) {
    let Kubelet { ctx, world, client, config, idle, .. } = &*kubelet;
    let mut is_fresh = was_registered && world.idle.is_allowed() && world.idle.is_undisturbed(idle);
    if let Some((turn, _renewing)) = begun {
        turn.end(ctx, world, true, NODE_LEASE_RENEW).await;
        is_fresh = false;
    }
    if is_fresh
        && world.snapshot().get("leases.coordination.k8s.io", "kube-node-lease", &config.name).is_none()
    {
        let lease = new_lease(&kubelet.node.borrow(), &lease_spec(ctx, config));
        is_fresh = Box::pin(client.create(&LEASES, &lease)).await.is_ok();
    }
    loop {
        let turn = idle.begin_iteration(KubeletLoop::Lease);
        let is_renewed = std::mem::take(&mut is_fresh) || Box::pin(renew(ctx, client, config)).await;
        let _renewing = if is_renewed { ImplicitRenewal::begin(ctx, &world.idle, idle) } else { None };
        turn.end(ctx, world, is_renewed, NODE_LEASE_RENEW).await;
    }
}

/// Renews the Lease, or creates it if it is missing. Returns whether it was renewed.
async fn renew(ctx: &Ctx, client: &Rc<Client>, config: &NodeConfig) -> bool {
    let spec = lease_spec(ctx, config);
    let patch = value!({"spec": &spec});
    let patched = client.merge_patch(&LEASES, "kube-node-lease", &config.name, "", patch).await;
    let is_renewed = patched.is_ok();
    if patched.is_err_and(|error| error.is_not_found())
        && let Err(error) = make_lease(client, config, spec).await
    {
        ctx.trace("lease-failed", &config.name, || error.to_string());
    }
    is_renewed
}

/// Creates the Lease, owned by the Node. Without a Node there is no Lease (`SetNodeOwnerFunc`,
/// `pkg/kubelet/util/nodelease.go`).
async fn make_lease(client: &Rc<Client>, config: &NodeConfig, spec: Value) -> Result<(), ApiError> {
    let node = client.get(&NODES, "", &config.name).await?;
    client.create(&LEASES, &new_lease(&node, &spec)).await.map(drop)
}

fn lease_spec(ctx: &Ctx, config: &NodeConfig) -> Value {
    value!({
        "holderIdentity": &config.name, "leaseDurationSeconds": NODE_LEASE_DURATION.as_secs(),
        "renewTime": now(ctx).rfc3339_micros(),
    })
}

fn new_lease(node: &Value, spec: &Value) -> Value {
    let owner = value!({"apiVersion": "v1", "kind": "Node", "name": node.name(), "uid": node.uid()});
    value!({
        "apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
        "metadata": {"name": node.name(), "namespace": "kube-node-lease", "ownerReferences": [owner]},
        "spec": spec,
    })
}
