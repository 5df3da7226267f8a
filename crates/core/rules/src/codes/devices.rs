//! The finding codes of the check `device-health`.

use report::{Effect, Impact};

report::define_codes! {
    family: Check;

    DEVICES_LOST {
        outcome: Fail,
        meaning: "some GPUs or other devices of a node are not available to pods (not allocatable)",
        example: "Node gpu-1: node has 1 unusable device (nvidia.com/gpu: capacity 8, allocatable 7)",
        causes: &[
            "The device plugin marked a device as unhealthy after a hardware or driver error, such as an NVIDIA Xid error.",
            "The device plugin has stopped.",
        ],
        why: "pods that request these devices may stay Pending while the hardware is unused",
        remedy: &[
            "kubectl describe node {name}",
            "read the device plugin's log on the node, and check the driver (for NVIDIA GPUs, with nvidia-smi)",
        ],
        advice: &[
            "Compare the node's `Capacity` with its `Allocatable`.",
            "Drain the node before you reset or replace the device.",
        ],
        effect: Effect::Fixed(Impact::Degraded),
    }

    DEVICES_NOT_ADVERTISED {
        outcome: Fail,
        meaning: "some or all of the NVIDIA GPUs installed in a node are not available to pods",
        example: "Node gpu-2: node has 8 GPUs, but advertises 0 nvidia.com/gpu to pods",
        causes: &[
            "The NVIDIA device plugin is not running on the node, for example because it does not tolerate a taint.",
            "The driver or the NVIDIA Container Toolkit is missing or broken.",
        ],
        why: "pods that request these devices may stay Pending while the hardware is unused",
        remedy: &[
            "kubectl describe node {name}",
            "check that the NVIDIA device plugin is running on the node",
        ],
        advice: &[
            "Find the device plugin with `kubectl get pods -A --field-selector spec.nodeName=NODE`, and read its log.",
            "Compare the node's label `nvidia.com/gpu.count` with its `Capacity`.",
        ],
        parameters: &["grace"],
        source: "tasks/manage-gpus/scheduling-gpus",
        effect: Effect::Fixed(Impact::Degraded),
    }

    DEVICES_SCATTERED {
        outcome: Fail,
        meaning: "a pod is Pending, because no single node has enough free GPUs or other devices",
        example: "Pod ml/large: pod is Pending and requests 4 nvidia.com/gpu; the cluster has 4 free, but no single node has more than 2",
        causes: &["Pods that use few devices are spread over all nodes, so no node has enough free devices for a large pod."],
        why: "the pod stays Pending although the cluster has enough free devices in total",
        remedy: &[
            "move pods that use few devices onto the same nodes, so that one node has enough free devices",
            "kubectl -n {namespace} describe pod {name}",
        ],
        advice: &[
            "Instead of moving pods, you can add a node.",
            "To prevent the problem, configure the scheduler's `NodeResourcesFit` plugin with the scoring strategy `MostAllocated`.",
        ],
        effect: Effect::StopsPods(Impact::Degraded),
        explains: &[super::POD_UNSCHEDULABLE],
    }

    DEVICE_DRIVERS_DIFFER {
        outcome: Warn,
        meaning: "nodes with the same GPU model run different driver versions",
        example: "Node gpu-2: nodes with H200 GPUs run different driver versions: 570.86.15 on 1 node and 580.65.06 on 2 nodes",
        causes: &["A driver upgrade is incomplete, or newer nodes were created from a different image."],
        why: "a job that runs on several of these nodes may fail or run slowly",
        remedy: &[
            "kubectl get nodes -L nvidia.com/cuda.driver-version.full",
            "upgrade the remaining nodes to the same driver version",
        ],
        advice: &["Alternatively, replace the outdated nodes."],
        source: "tasks/manage-gpus/scheduling-gpus",
        is_drift: true,
    }

    DEVICE_LAYOUT_FAILED {
        outcome: Fail,
        meaning: "the NVIDIA Multi-Instance GPU (MIG) configuration of a node could not be applied",
        example: "Node gpu-1: MIG configuration \"all-1g.18gb\" could not be applied to the GPUs",
        causes: &[
            "The profile in the label `nvidia.com/mig.config` does not exist or does not fit this GPU model.",
            "A process was still using the GPUs, or the node needs a reboot to change the MIG mode.",
        ],
        why: "the node's GPUs are not partitioned as configured, so pods that request MIG devices may stay Pending",
        remedy: &[
            "kubectl describe node {name}",
            "read the log of the nvidia-mig-manager pod on the node, and check the label nvidia.com/mig.config",
        ],
        advice: &["Stop the GPU workloads on the node, then set a valid profile with `kubectl label node NODE nvidia.com/mig.config=PROFILE --overwrite`."],
        source: "https://docs.nvidia.com/datacenter/cloud-native/gpu-operator/latest/gpu-operator-mig.html",
        effect: Effect::Fixed(Impact::Degraded),
    }

    DEVICE_OPERATOR_NOT_READY {
        outcome: Fail,
        meaning: "the ClusterPolicy of the NVIDIA GPU Operator is notReady",
        example: "ClusterPolicy cluster-policy: the NVIDIA GPU Operator reports state notReady",
        causes: &["A driver, toolkit or validator pod is failing on at least one node, often after a kernel upgrade."],
        why: "GPUs on some nodes cannot be used",
        remedy: &["kubectl describe clusterpolicies.nvidia.com {name}"],
        advice: &["Find the failing pod with `kubectl get pods -n gpu-operator` (or the namespace of your operator), and read its log."],
        parameters: &["grace"],
        source: "tasks/manage-gpus/scheduling-gpus",
        effect: Effect::Fixed(Impact::Degraded),
    }

    DEVICE_POOL_INCOMPLETE {
        outcome: Fail,
        meaning: "a Dynamic Resource Allocation (DRA) driver has published only some ResourceSlices of a pool",
        example: "ResourceSlice slice-1: driver gpu.nvidia.com has published only 1 of 2 ResourceSlices of pool \"gpu-3\"",
        causes: &["The Dynamic Resource Allocation (DRA) driver crashed while it updated the pool, or the API server rejects one of its slices."],
        why: "the scheduler allocates no devices from an incomplete pool to ResourceClaims",
        remedy: &["read the log of the DRA driver that publishes the pool", "kubectl get resourceslices"],
        advice: &["Restart the driver's pod for that pool."],
        parameters: &["grace"],
        source: "concepts/scheduling-eviction/dynamic-resource-allocation",
    }

    DEVICE_UNHEALTHY {
        outcome: Fail,
        meaning: "a container uses a GPU or another device that is reported as Unhealthy",
        example: "Pod ml/train: container \"main\" uses the Unhealthy device GPU-2 (nvidia.com/gpu)",
        causes: &["The device or its driver failed after the device was allocated to the pod."],
        why: "the container may hang or compute wrong results",
        remedy: &[
            "kubectl -n {namespace} describe pod {name}",
            "move the pod to another node, then reset or replace the device",
        ],
        advice: &["Before you recreate the pod on another node, run `kubectl cordon NODE`, and find the device in `status.containerStatuses[].allocatedResourcesStatus` with `kubectl get pod -n NAMESPACE POD -o yaml`."],
        effect: Effect::Fixed(Impact::Degraded),
    }

    RESOURCE_CLAIM_WAITING {
        outcome: Fail,
        meaning: "a pod is waiting for a ResourceClaim that has no devices allocated",
        example: "ResourceClaim ml/infer-gpu: ResourceClaim has been pending (no devices allocated) for 60m",
        causes: &[
            "All matching devices are in use, or no device matches the selectors of the ResourceClaim.",
            "The DeviceClass does not exist, or the DRA driver publishes no ResourceSlices.",
        ],
        why: "the pod stays Pending until its ResourceClaim is allocated",
        remedy: &["kubectl -n {namespace} describe resourceclaim {name}", "kubectl get resourceslices"],
        advice: &[
            "Compare the claim's request with the ResourceSlices and with `kubectl get deviceclasses`.",
            "Read the scheduler's reason with `kubectl describe pod -n NAMESPACE POD`.",
        ],
        parameters: &["grace"],
        source: "concepts/scheduling-eviction/dynamic-resource-allocation",
        effect: Effect::StopsPods(Impact::Degraded),
    }
}
