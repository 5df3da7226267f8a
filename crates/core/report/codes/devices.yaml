DEVICES_LOST:
  meaning: some GPUs or other devices of a node are not available to pods (not allocatable)
  example: 'Node gpu-1: node has 1 unusable device (nvidia.com/gpu: capacity 8, allocatable 7)'
  causes:
    - The device plugin marked a device as unhealthy after a hardware or driver error, such as an NVIDIA Xid error.
    - The device plugin has stopped.
  fix:
    - Compare `Capacity` with `Allocatable` in `kubectl describe node NODE`, and read the log of the device plugin on the node.
    - Check the driver on the node, for example with `nvidia-smi`. Drain the node before you reset or replace the device.

DEVICES_NOT_ADVERTISED:
  meaning: some or all of the NVIDIA GPUs installed in a node are not available to pods
  example: 'Node gpu-2: node has 8 GPUs, but advertises 0 nvidia.com/gpu to pods'
  causes:
    - The NVIDIA device plugin is not running on the node, for example because it does not tolerate a taint.
    - The driver or the NVIDIA Container Toolkit is missing or broken.
  fix:
    - Compare the label `nvidia.com/gpu.count` with `Capacity` in `kubectl describe node NODE`.
    - Find the device plugin with `kubectl get pods -A --field-selector spec.nodeName=NODE`, and read its log.
  parameters: [grace]

DEVICES_SCATTERED:
  meaning: a pod is Pending, because no single node has enough free GPUs or other devices
  example: 'Pod ml/large: pod is Pending and requests 4 nvidia.com/gpu; the cluster has 4 free, but no single node has more than 2'
  causes:
    - Pods that use few devices are spread over all nodes, so no node has enough free devices for a large pod.
  fix:
    - Move the small pods onto fewer nodes, or add a node.
    - To prevent this, configure the scheduler's `NodeResourcesFit` plugin with the scoring strategy `MostAllocated`.

DEVICE_DRIVERS_DIFFER:
  meaning: nodes with the same GPU model run different driver versions
  example: 'Node gpu-2: nodes with H200 GPUs run different driver versions: 570.86.15 on 1 node and 580.65.06 on 2 nodes'
  causes:
    - A driver upgrade is incomplete, or newer nodes were created from a different image.
  fix:
    - List the versions with `kubectl get nodes -L nvidia.com/cuda.driver-version.full`.
    - Upgrade or replace the outdated nodes.

DEVICE_LAYOUT_FAILED:
  meaning: the NVIDIA Multi-Instance GPU (MIG) configuration of a node could not be applied
  example: 'Node gpu-1: MIG configuration "all-1g.18gb" could not be applied to the GPUs'
  causes:
    - The profile in the label `nvidia.com/mig.config` does not exist or does not fit this GPU model.
    - A process was still using the GPUs, or the node needs a reboot to change the MIG mode.
  fix:
    - Read the log of the `nvidia-mig-manager` pod on the node.
    - Stop the GPU workloads on the node, then set a valid profile with `kubectl label node NODE nvidia.com/mig.config=PROFILE --overwrite`.

DEVICE_OPERATOR_NOT_READY:
  meaning: the ClusterPolicy of the NVIDIA GPU Operator is notReady
  example: 'ClusterPolicy cluster-policy: the NVIDIA GPU Operator reports state notReady'
  causes:
    - A driver, toolkit or validator pod is failing on at least one node, often after a kernel upgrade.
  fix:
    - Read the status with `kubectl describe clusterpolicies.nvidia.com NAME`.
    - Find the failing pod with `kubectl get pods -n gpu-operator` (or the namespace of your operator), and read its log.
  parameters: [grace]

DEVICE_POOL_INCOMPLETE:
  meaning: a Dynamic Resource Allocation (DRA) driver has published only some ResourceSlices of a pool
  example: 'ResourceSlice slice-1: driver gpu.nvidia.com has published only 1 of 2 ResourceSlices of pool "gpu-3"'
  causes:
    - The Dynamic Resource Allocation (DRA) driver crashed while it updated the pool, or the API server rejects one of its slices.
  fix:
    - List the slices with `kubectl get resourceslices`.
    - Read the log of the driver's pod for that pool, and restart the pod.
  parameters: [grace]

DEVICE_UNHEALTHY:
  meaning: a container uses a GPU or another device that is reported as Unhealthy
  example: 'Pod ml/train: container "main" uses the Unhealthy device GPU-2 (nvidia.com/gpu)'
  causes:
    - The device or its driver failed after the device was allocated to the pod.
  fix:
    - Find the device in `status.containerStatuses[].allocatedResourcesStatus` with `kubectl get pod -n NAMESPACE POD -o yaml`.
    - Run `kubectl cordon NODE` and recreate the pod on another node. Then reset or replace the device.

RESOURCE_CLAIM_WAITING:
  meaning: a pod is waiting for a ResourceClaim that has no devices allocated
  example: 'ResourceClaim ml/infer-gpu: ResourceClaim has been pending (no devices allocated) for 60m'
  causes:
    - All matching devices are in use, or no device matches the selectors of the ResourceClaim.
    - The DeviceClass does not exist, or the DRA driver publishes no ResourceSlices.
  fix:
    - Read the request with `kubectl describe resourceclaim -n NAMESPACE NAME`, and the scheduler's reason with `kubectl describe pod -n NAMESPACE POD`.
    - Compare the request with `kubectl get deviceclasses,resourceslices`.
  parameters: [grace]
