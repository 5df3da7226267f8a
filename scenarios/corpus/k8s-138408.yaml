apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-138408
  title: The status of a pod with two claims lists only one of them at a time
  issue: https://github.com/kubernetes/kubernetes/pull/138408
  description: |
    A pod has two ResourceClaims from templates. When the controller makes one of them anew, it applies a status that names
    only this one, which removes the other. The next sync adds the other and removes the first. 1.37 applies the whole list.
    Here a user deletes one claim to begin it.
kubernetesVersion: 1.36
topology:
  controllers: []
  components: {kube-controller-manager: "guest:kubernetes@1.36.3 --controllers=resourceclaim-controller"}
  schedulers: 0
  kubelets: false
steps:
- at: 10s
  create:
  - apiVersion: resource.k8s.io/v1
    kind: ResourceClaimTemplate
    metadata: {name: a}
    spec: {metadata: {labels: {claim: a}}, spec: {devices: {requests: [{name: gpu, exactly: {deviceClassName: gpu}}]}}}
  - apiVersion: resource.k8s.io/v1
    kind: ResourceClaimTemplate
    metadata: {name: b}
    spec: {metadata: {labels: {claim: b}}, spec: {devices: {requests: [{name: gpu, exactly: {deviceClassName: gpu}}]}}}
- at: 12s
  create:
    apiVersion: v1
    kind: Pod
    metadata: {name: work, labels: {app: work}}
    spec:
      containers: [{name: work, image: "work:1"}]
      resourceClaims: [{name: a, resourceClaimTemplateName: a}, {name: b, resourceClaimTemplateName: b}]
- {at: 20s, deleteAll: {kind: ResourceClaim, selector: claim=a}}
deadlines: {faultsStop: 22s, liveness: 10s}
properties:
- name: both-are-listed
  rule: holds
  kind: eventually
  parameters: {kind: Pod, expression: "object.status.resourceClaimStatuses.size() == 2"}
