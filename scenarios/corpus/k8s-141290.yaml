apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-141290
  title: A taint on a device does not evict a pod that has it as an extended resource
  issue: https://github.com/kubernetes/kubernetes/issues/141290
  description: |
    A pod that asks for an extended resource has its ResourceClaim in its status, not in its spec. The controller that
    evicts pods from tainted devices reads only the spec, so the pod keeps a device with a NoExecute taint. 1.37.2 reads
    both (kubernetes#142289). The pod is bound and the claim allocated from the beginning here.
kubernetesVersion: 1.37
topology:
  controllers: []
  components: {kube-controller-manager: "guest:kubernetes@1.37.1 --controllers=device-taint-eviction-controller"}
  schedulers: 0
  kubelets: false
objects:
- apiVersion: v1
  kind: Pod
  metadata: {name: work, namespace: default, uid: &pod 00000000-0000-4000-8000-000000000101}
  spec: {nodeName: node-1, containers: [{name: work, image: "work:1", resources: {limits: {example.com/gpu: "1"}}}]}
  status:
    extendedResourceClaimStatus:
      {resourceClaimName: gpu, requestMappings: [{containerName: work, resourceName: example.com/gpu, requestName: gpu}]}
- apiVersion: resource.k8s.io/v1
  kind: ResourceClaim
  metadata: {name: gpu, namespace: default, uid: 00000000-0000-4000-8000-000000000102,
             ownerReferences: [{apiVersion: v1, kind: Pod, name: work, uid: *pod, controller: true}]}
  spec: {devices: {requests: [{name: gpu, exactly: {deviceClassName: gpu}}]}}
  status:
    allocation: {devices: {results: [{request: gpu, driver: gpu.example.com, pool: gpus, device: gpu-0}]}}
    reservedFor: [{resource: pods, name: work, uid: *pod}]
steps:
- at: 10s
  create:
    apiVersion: resource.k8s.io/v1
    kind: DeviceTaintRule
    metadata: {name: broken}
    spec:
      deviceSelector: {driver: gpu.example.com}
      taint: {key: example.com/broken, effect: NoExecute, timeAdded: "2026-01-01T00:00:10Z"}
deadlines: {faultsStop: 20s, liveness: 1m}
properties:
- {name: evicted, rule: pod-count, kind: eventually, parameters: {atMost: 0}}
