apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-128798
  title: A Deployment with Recreate has no pod for minutes because a failed pod is left
  issue: https://github.com/kubernetes/kubernetes/issues/128798
  description: |
    When an old pod is gone, the controller looks at a Recreate Deployment again only if no pod at all is left. One failed
    pod prevents that, and the new pods wait for the progress deadline. 1.37 looks again after each deletion
    (kubernetes#136639). The count of terminating replicas is turned off, as before 1.35, because its change also wakes the
    controller.
kubernetesVersion: 1.36
featureGates: {DeploymentReplicaSetTerminatingReplicas: false}
topology:
  controllers: [deployment-controller, replicaset-controller, node-lifecycle-controller]
  components: {kube-controller-manager: "guest:kubernetes@1.36.3"}
  nodes: 1
behaviours:
- {disk: 10Ti} # The first pod fills the disk and is evicted.
- {at: 30s, disk: 1Mi, stopsAfter: 5s}
steps:
- at: 10s
  create:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web}
    spec:
      strategy: {type: Recreate}
      selector: {matchLabels: {app: web}}
      template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: "web:1"}]}}
- at: 7m
  patch: {kind: Deployment, name: web, merge: {spec: {template: {spec: {containers: [{name: web, image: "web:2"}]}}}}}
deadlines: {faultsStop: 430s, liveness: 2m}
properties:
- name: rolled-out
  rule: holds
  kind: eventually
  parameters: {kind: Deployment, expression: "object.status.updatedReplicas == 1 && object.status.readyReplicas == 1"}
