//! Device health: every accelerator of a node is usable and is allocated as requested.

use std::collections::BTreeMap;

use object::{Key, ObjectExt, Quantity, Value};
use report::{Evidence, ObjectRef, count_of};
use view::placement::{matches_node, requests};

use crate::check::{Check, Layer, Stage};
use crate::codes;
use crate::context::CheckContext;
use crate::format::listed;
use crate::parameters::Parameter;
use crate::workload;

pub(crate) const CHECK: Check = Check {
    name: "device-health",
    source: "concepts/extend-kubernetes/compute-storage-net/device-plugins",
    layer: Layer::Accelerators,
    stages: &[Stage::Provisioning, Stage::Dependency, Stage::PostUpgrade],
    description: "every GPU or other device on a node is healthy and can be allocated to pods",
    parameters: &[GRACE],
    reads: &[
        "nodes",
        "pods",
        "resourceclaims.resource.k8s.io",
        "resourceslices.resource.k8s.io",
        "clusterpolicies.nvidia.com",
    ],
    explains: &[],
    rules: codes::devices::RULES,
    evaluate,
};

const GRACE: Parameter = Parameter::duration(
    "grace",
    "10m",
    "how long devices may be missing or unallocated before the check fails",
);

/// GPU feature discovery labels: the count label, the resource, and the label with the sharing factor.
const COUNTED: &[(&str, &str, &str)] =
    &[("nvidia.com/gpu.count", "nvidia.com/gpu", "nvidia.com/gpu.replicas")];

fn evaluate(context: &mut CheckContext<'_>) {
    let nodes = context.subjects("nodes");
    let claims = context.subjects("resourceclaims.resource.k8s.io");
    let view = context.view();
    let with_devices: Vec<&Value> =
        nodes.into_iter().filter(|node| devices(node).next().is_some() || is_labelled(node)).collect();
    if with_devices.is_empty() && claims.is_empty() {
        return context.skip("no node has a GPU or another device");
    }

    for node in &with_devices {
        lost(context, node);
        not_advertised(context, node);
        layout(context, node);
    }
    drivers(context, &with_devices);

    context.knows("pods", "", || "could not check whether pods use unhealthy devices".to_owned());
    for pod in view.list("pods") {
        unhealthy(context, pod);
    }
    scattered(context, &with_devices);

    for claim in claims {
        waiting(context, claim);
    }
    pools(context);

    for policy in view.list("clusterpolicies.nvidia.com") {
        gpu_operator(context, policy);
    }
}

fn gpu_operator(context: &mut CheckContext<'_>, policy: &Value) {
    let state = policy["status"]["state"].str();
    if state == "notReady" && !context.age(policy).is_within(context.duration(&GRACE)) {
        let title = "the NVIDIA GPU Operator reports state notReady";
        let evidence = Evidence::new("/status/state", state).expected("ready");
        context.report(context.finding(codes::DEVICE_OPERATOR_NOT_READY, policy, title).evidence(evidence));
    }
}

fn is_labelled(node: &Value) -> bool {
    COUNTED.iter().any(|(label, _, _)| node.label(label).is_some())
}

/// Returns a node's extended resources and their counts.
fn devices(node: &Value) -> impl Iterator<Item = (&str, i64)> {
    let capacity = node["status"]["capacity"].entries();
    capacity
        .filter(|(name, _)| is_vendors(name.as_str()))
        .map(|(name, count)| (name.as_str(), self::count(count)))
}

/// Returns whether a resource name belongs to a vendor rather than to Kubernetes.
fn is_vendors(name: &str) -> bool {
    name.contains('/') && !name.contains("kubernetes.io/")
}

fn count(value: &Value) -> i64 {
    Quantity::of(value).map_or(0, |quantity| quantity.approximate() as i64)
}

fn lost(context: &mut CheckContext<'_>, node: &Value) {
    for (name, there) in devices(node) {
        let usable = count(&node["status"]["allocatable"][name]);
        if usable < there {
            let title = format!(
                "node has {} ({name}: capacity {there}, allocatable {usable})",
                count_of(there.saturating_sub(usable).unsigned_abs(), "unusable device")
            );
            let pointer = format!("/status/allocatable/{}", name.replace('/', "~1"));
            let finding = context
                .finding(codes::DEVICES_LOST, node, title)
                .about(["Node", node.name(), name])
                .evidence(Evidence::new(pointer, usable.to_string()).expected(there.to_string()));
            context.report(finding);
        }
    }
}

fn not_advertised(context: &mut CheckContext<'_>, node: &Value) {
    for (label, name, shared) in COUNTED {
        let Some(found) = node.label(label).and_then(|count| count.parse::<i64>().ok()) else { continue };
        // With MIG the GPUs are advertised in parts, and with another strategy under other names.
        let is_whole = node.label("nvidia.com/mig.strategy").is_none_or(|strategy| strategy == "none")
            && node.label("nvidia.com/gpu.sharing-strategy").is_none_or(|sharing| sharing == "none");
        let sharing = node.label(shared).and_then(|count| count.parse::<i64>().ok()).unwrap_or(1).max(1);
        let advertised = count(&node["status"]["capacity"][*name]);
        if !is_whole
            || advertised >= found.saturating_mul(sharing)
            || context.age(node).is_within(context.duration(&GRACE))
        {
            continue;
        }
        let title = format!(
            "node has {}, but advertises {advertised} {name} to pods",
            count_of(found.unsigned_abs(), "GPU")
        );
        let evidence =
            Evidence::new(format!("/metadata/labels/{}", label.replace('/', "~1")), found.to_string());
        context.report(context.finding(codes::DEVICES_NOT_ADVERTISED, node, title).evidence(evidence));
    }
}

fn layout(context: &mut CheckContext<'_>, node: &Value) {
    if node.label("nvidia.com/mig.config.state") == Some("failed") {
        let wanted = node.label("nvidia.com/mig.config").unwrap_or("unknown");
        let evidence =
            Evidence::new("/metadata/labels/nvidia.com~1mig.config.state", "failed").expected("success");
        let title = format!("MIG configuration {wanted:?} could not be applied to the GPUs");
        context.report(context.finding(codes::DEVICE_LAYOUT_FAILED, node, title).evidence(evidence));
    }
}

fn drivers(context: &mut CheckContext<'_>, nodes: &[&Value]) {
    const DRIVER: &str = "nvidia.com/cuda.driver-version.full";
    let mut by_product: BTreeMap<&str, BTreeMap<&str, Vec<&Value>>> = BTreeMap::new();
    for node in nodes {
        if let (Some(product), Some(driver)) = (node.label("nvidia.com/gpu.product"), node.label(DRIVER)) {
            by_product.entry(product).or_default().entry(driver).or_default().push(node);
        }
    }
    for (product, drivers) in by_product.into_iter().filter(|(_, drivers)| drivers.len() > 1) {
        // Report the least common driver version.
        let Some((_, fewest)) = drivers.iter().min_by_key(|(_, nodes)| nodes.len()) else { continue };
        let versions: Vec<String> = drivers
            .iter()
            .map(|(driver, nodes)| format!("{driver} on {}", count_of(nodes.len() as u64, "node")))
            .collect();
        let title = format!("nodes with {product} GPUs run different driver versions: {}", listed(&versions));
        let finding = context
            .finding(codes::DEVICE_DRIVERS_DIFFER, fewest[0], title)
            .about(["nodes with", product])
            .affecting(fewest.iter().map(|node| ObjectRef::of(node)));
        context.report(finding);
    }
}

/// Reads the device health that the kubelet reports for each container (KEP-4680).
fn unhealthy(context: &mut CheckContext<'_>, pod: &Value) {
    for status in pod["status"]["containerStatuses"].items() {
        for resource in status["allocatedResourcesStatus"].items() {
            let device_status =
                resource["resources"].items().iter().find(|device| device["health"] == "Unhealthy");
            let Some(device) = device_status else { continue };
            let container = status["name"].str();
            let name = resource["name"].str();
            let title = format!(
                "container {container:?} uses the Unhealthy device {} ({name})",
                device["resourceID"].str()
            );
            let evidence =
                Evidence::new("/status/containerStatuses", "health: Unhealthy").expected("Healthy");
            context.report(context.finding(codes::DEVICE_UNHEALTHY, pod, title).evidence(evidence));
        }
    }
}

/// Reports pods that request more devices than any one node has free, although the cluster has enough in
/// total.
fn scattered(context: &mut CheckContext<'_>, nodes: &[&Value]) {
    let view = context.view();
    if context.view().readable("pods").is_err() {
        return;
    }

    // Free devices, by resource and node.
    let indexes = context.indexes();
    let free = |node: &Value, name: &str| {
        indexes.scheduler().node(node.name()).map_or(0, |info| info.free(name).max(0))
    };

    let mut free_devices: BTreeMap<Key, Vec<(&Value, i64)>> = BTreeMap::new();
    for pod in view.list("pods").filter(|pod| pod.condition("PodScheduled")["reason"] == "Unschedulable") {
        let requested = requests(pod);
        let devices = requested.0.iter().filter(|(name, count)| is_vendors(name.as_str()) && **count > 1);
        for (name, wanted) in devices {
            let all_nodes = || nodes.iter().map(|node| (*node, free(node, name.as_str()))).collect();
            let free_devices = free_devices.entry(name.clone()).or_insert_with(all_nodes).iter();
            let free: Vec<i64> =
                free_devices.filter(|(node, _)| matches_node(pod, node)).map(|(_, free)| *free).collect();
            let most = free.iter().copied().max().unwrap_or_default();
            let all = free.iter().sum::<i64>();

            // If no node is large enough, the request is the problem rather than fragmentation.
            let has_large_node =
                nodes.iter().any(|node| count(&node["status"]["allocatable"][name.as_str()]) >= *wanted);
            if most >= *wanted || all < *wanted || !has_large_node {
                continue;
            }

            let title = format!(
                "pod is Pending and requests {wanted} {name}; the cluster has {all} free, but no \
                 single node has more than {most}"
            );
            let finding = context
                .finding(codes::DEVICES_SCATTERED, pod, title)
                .owned_by(workload::of_pod(view, pod))
                .evidence(Evidence::new("/spec/containers", format!("{wanted} {name}")));
            context.report(finding);
        }
    }
}

fn waiting(context: &mut CheckContext<'_>, claim: &Value) {
    let is_given = !claim["status"]["allocation"].is_null();
    let pod = claim.owners().find(|owner| owner.kind == "Pod");
    let pod = pod.and_then(|owner| context.view().get("pods", claim.namespace(), owner.name));
    let waited = context.age(claim);
    // A ResourceClaim is allocated only for a waiting pod.
    if is_given || claim.is_deleting() || pod.is_none() || waited.is_within(context.duration(&GRACE)) {
        return;
    }
    let finding = context
        .finding(
            codes::RESOURCE_CLAIM_WAITING,
            claim,
            format!("ResourceClaim has been pending (no devices allocated) {}", waited.lasted()),
        )
        .affecting(pod.map(ObjectRef::of))
        .evidence(Evidence::new("/spec/devices", "not allocated").expected("allocated"));
    context.report(finding);
}

/// A pool counts only when all its slices of the newest generation are there.
fn pools(context: &mut CheckContext<'_>) {
    let mut pools: BTreeMap<(&str, &str), Vec<&Value>> = BTreeMap::new();
    for slice in context.view().list("resourceslices.resource.k8s.io") {
        let key = (slice["spec"]["driver"].str(), slice["spec"]["pool"]["name"].str());
        pools.entry(key).or_default().push(slice);
    }
    for ((driver, pool), slices) in pools {
        let generation = |slice: &&&Value| slice["spec"]["pool"]["generation"].int();
        let Some(newest) = slices.iter().max_by_key(generation) else { continue };
        let published = slices.iter().filter(|slice| generation(slice) == generation(&newest)).count() as i64;
        let wanted = newest["spec"]["pool"]["resourceSliceCount"].int();
        if published >= wanted || context.age(newest).is_within(context.duration(&GRACE)) {
            continue;
        }
        let title = format!(
            "driver {driver} has published only {published} of {wanted} ResourceSlices of pool {pool:?}"
        );
        let evidence = Evidence::new("/spec/pool/resourceSliceCount", wanted.to_string());
        let finding =
            context.finding(codes::DEVICE_POOL_INCOMPLETE, newest, title).about(["pool", driver, pool]);
        context.report(finding.evidence(evidence));
    }
}
