fixtures:
- name: healthy
- name: broken, a kubelet is too old for the next version
  without: kubelets
  objects:
  - apiVersion: v1
    kind: Node
    metadata: {name: old-1, uid: 00000000-0000-4000-8000-000000000011, creationTimestamp: "2026-01-01T00:00:00Z", labels: {kubernetes.io/hostname: old-1}}
    spec: {}
    status:
      capacity: {cpu: "4", memory: 16Gi, pods: "110"}
      allocatable: {cpu: "4", memory: 16Gi, pods: "110"}
      conditions: [{type: Ready, status: "True", reason: KubeletReady, message: ready, lastTransitionTime: "2026-01-01T00:00:00Z", lastHeartbeatTime: "2026-01-01T00:00:00Z"}]
      nodeInfo: {kubeletVersion: v1.33.4, kubeProxyVersion: "", containerRuntimeVersion: "containerd://2.1", osImage: Debian, kernelVersion: "6.1", operatingSystem: linux, architecture: amd64, machineID: a, systemUUID: b, bootID: c}
  finds: UPGRADE_KUBELET_TOO_OLD
- name: lookalike, a kubelet is old, and the next version supports it
  without: kubelets
  objects:
  - apiVersion: v1
    kind: Node
    metadata: {name: old-1, uid: 00000000-0000-4000-8000-000000000012, creationTimestamp: "2026-01-01T00:00:00Z", labels: {kubernetes.io/hostname: old-1}}
    spec: {}
    status:
      capacity: {cpu: "4", memory: 16Gi, pods: "110"}
      allocatable: {cpu: "4", memory: 16Gi, pods: "110"}
      conditions: [{type: Ready, status: "True", reason: KubeletReady, message: ready, lastTransitionTime: "2026-01-01T00:00:00Z", lastHeartbeatTime: "2026-01-01T00:00:00Z"}]
      nodeInfo: {kubeletVersion: v1.34.4, kubeProxyVersion: "", containerRuntimeVersion: "containerd://2.1", osImage: Debian, kernelVersion: "6.1", operatingSystem: linux, architecture: amd64, machineID: a, systemUUID: b, bootID: c}
