fixtures:
- name: healthy
  without: kubelets
  objects:
  - apiVersion: v1
    kind: Node
    metadata: {name: gpu-1, uid: 00000000-0000-4000-8000-000000000007, creationTimestamp: "2026-01-01T00:00:00Z", labels: {kubernetes.io/hostname: gpu-1, nvidia.com/gpu.present: "true", nvidia.com/gpu.count: "2"}}
    spec: {}
    status:
      capacity: {cpu: "4", memory: 16Gi, pods: "110", nvidia.com/gpu: "2"}
      allocatable: {cpu: "4", memory: 16Gi, pods: "110", nvidia.com/gpu: "2"}
      conditions: [{type: Ready, status: "True", reason: KubeletReady, message: ready, lastTransitionTime: "2026-01-01T00:00:00Z", lastHeartbeatTime: "2026-01-01T00:00:00Z"}]
      nodeInfo: {kubeletVersion: v1.36.3, kubeProxyVersion: "", containerRuntimeVersion: "containerd://2.1", osImage: Debian, kernelVersion: "6.1", operatingSystem: linux, architecture: amd64, machineID: a, systemUUID: b, bootID: c}
- name: broken, a device is lost
  without: kubelets
  objects:
  - apiVersion: v1
    kind: Node
    metadata: {name: gpu-1, uid: 00000000-0000-4000-8000-000000000008, creationTimestamp: "2026-01-01T00:00:00Z", labels: {kubernetes.io/hostname: gpu-1, nvidia.com/gpu.present: "true", nvidia.com/gpu.count: "2"}}
    spec: {}
    status:
      capacity: {cpu: "4", memory: 16Gi, pods: "110", nvidia.com/gpu: "2"}
      allocatable: {cpu: "4", memory: 16Gi, pods: "110", nvidia.com/gpu: "1"}
      conditions: [{type: Ready, status: "True", reason: KubeletReady, message: ready, lastTransitionTime: "2026-01-01T00:00:00Z", lastHeartbeatTime: "2026-01-01T00:00:00Z"}]
      nodeInfo: {kubeletVersion: v1.36.3, kubeProxyVersion: "", containerRuntimeVersion: "containerd://2.1", osImage: Debian, kernelVersion: "6.1", operatingSystem: linux, architecture: amd64, machineID: a, systemUUID: b, bootID: c}
  finds: DEVICE
- name: lookalike, a node has no devices
  without: kubelets
  objects:
  - apiVersion: v1
    kind: Node
    metadata: {name: gpu-1, uid: 00000000-0000-4000-8000-000000000009, creationTimestamp: "2026-01-01T00:00:00Z", labels: {kubernetes.io/hostname: gpu-1, nvidia.com/gpu.present: "true", nvidia.com/gpu.count: "2"}}
    spec: {}
    status:
      capacity: {cpu: "4", memory: 16Gi, pods: "110", nvidia.com/gpu: "2"}
      allocatable: {cpu: "4", memory: 16Gi, pods: "110", nvidia.com/gpu: "2"}
      conditions: [{type: Ready, status: "True", reason: KubeletReady, message: ready, lastTransitionTime: "2026-01-01T00:00:00Z", lastHeartbeatTime: "2026-01-01T00:00:00Z"}]
      nodeInfo: {kubeletVersion: v1.36.3, kubeProxyVersion: "", containerRuntimeVersion: "containerd://2.1", osImage: Debian, kernelVersion: "6.1", operatingSystem: linux, architecture: amd64, machineID: a, systemUUID: b, bootID: c}
  - apiVersion: v1
    kind: Node
    metadata: {name: cpu-1, uid: 00000000-0000-4000-8000-000000000010, creationTimestamp: "2026-01-01T00:00:00Z", labels: {kubernetes.io/hostname: cpu-1}}
    spec: {}
    status:
      capacity: {cpu: "4", memory: 16Gi, pods: "110"}
      allocatable: {cpu: "4", memory: 16Gi, pods: "110"}
      conditions: [{type: Ready, status: "True", reason: KubeletReady, message: ready, lastTransitionTime: "2026-01-01T00:00:00Z", lastHeartbeatTime: "2026-01-01T00:00:00Z"}]
      nodeInfo: {kubeletVersion: v1.36.3, kubeProxyVersion: "", containerRuntimeVersion: "containerd://2.1", osImage: Debian, kernelVersion: "6.1", operatingSystem: linux, architecture: amd64, machineID: a, systemUUID: b, bootID: c}
