apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-138294
  title: A new autoscaler does nothing for a whole period
  issue: https://github.com/kubernetes/kubernetes/pull/138294
  description: |
    The controller puts a new HorizontalPodAutoscaler into its work queue with a delay of one period, 15 seconds. 1.37 takes
    it up at once. Here the Deployment has fewer replicas than the autoscaler's minimum, so that no metrics are needed.
kubernetesVersion: 1.36
topology:
  controllers: [horizontal-pod-autoscaler-controller]
  components: {kube-controller-manager: "guest:kubernetes@1.36.3"}
  schedulers: 0
  kubelets: false
steps:
- at: 10s
  create:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web}
    spec:
      replicas: 1
      selector: {matchLabels: {app: web}}
      template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: "web:1"}]}}
- create:
    apiVersion: autoscaling/v2
    kind: HorizontalPodAutoscaler
    metadata: {name: web}
    spec: {minReplicas: 3, maxReplicas: 5, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}}
deadlines: {faultsStop: 11s, liveness: 10s}
properties:
- name: scaled
  rule: holds
  kind: eventually
  parameters: {kind: Deployment, expression: "object.spec.replicas == 3"}
