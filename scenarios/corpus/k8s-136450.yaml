apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-136450
  title: A ResourceClaim stays reserved for a deleted pod when it has another kind of consumer
  issue: https://github.com/kubernetes/kubernetes/pull/136450
  description: |
    A ResourceClaim is reserved for a pod and for a custom resource. The controller ends its sync with an error at the entry
    that is no pod, so it never removes the reservation of the deleted pod. 1.36 keeps unknown entries and goes on. The
    claim is allocated from the beginning here.
kubernetesVersion: 1.35
topology:
  controllers: []
  components: {kube-controller-manager: "guest:kubernetes@1.35.4 --controllers=resourceclaim-controller"}
  schedulers: 0
  kubelets: false
objects:
- apiVersion: v1
  kind: Pod
  metadata: {name: work, namespace: default, uid: 00000000-0000-4000-8000-000000000101}
  spec: {containers: [{name: work, image: "work:1"}], resourceClaims: [{name: gpu, resourceClaimName: gpu}]}
- apiVersion: resource.k8s.io/v1
  kind: ResourceClaim
  metadata: {name: gpu, namespace: default, uid: 00000000-0000-4000-8000-000000000102}
  spec: {devices: {requests: [{name: gpu, exactly: {deviceClassName: gpu}}]}}
  status:
    allocation: {devices: {results: [{request: gpu, driver: gpu.example.com, pool: gpus, device: gpu-0}]}}
    reservedFor:
    - {resource: pods, name: work, uid: 00000000-0000-4000-8000-000000000101}
    - {apiGroup: example.com, resource: trainings, name: other, uid: 00000000-0000-4000-8000-000000000103}
steps:
- {at: 10s, delete: {kind: Pod, name: work}}
deadlines: {faultsStop: 20s, liveness: 1m}
properties:
- name: only-the-other-is-left
  rule: holds
  kind: eventually
  parameters: {kind: ResourceClaim, expression: "object.status.reservedFor.map(it, it.name) == ['other']"}
