apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-90217
  title: A webhook that hangs takes the leases of the controller managers, even with the policy Ignore
  issue: https://github.com/kubernetes/kubernetes/issues/90217
  description: |
    A webhook matches leases, and its pod stops answering. The API server waits ten seconds before it ignores the failure;
    leader election gives up after five. No controller manager leads, so the roll-out that would replace the pod never
    begins. With timeout=3 renewals are slow but succeed. Upstream's webhook matched everything, and the lock was an
    Endpoints object.

kubernetesVersion: 1.36
parameters:
  timeout: {default: 10, meaning: How many seconds the API server waits for the webhook.}
topology:
  controllers: [statefulset-controller, endpointslice-controller, node-lifecycle-controller]
  nodes: 1
  controllerManagers: 2
  provisioner: false
faults:
- name: webhook-hangs
  at: 40s
  changeField: {kind: Pod, name: hook-0, field: metadata.annotations, to: {webhook.seaworthy.dev/answer: hang}}
steps:
- at: 10s
  create:
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: hook}
    spec:
      selector: {matchLabels: {app: hook}}
      template: {metadata: {labels: {app: hook}}, spec: {containers: [{name: main, image: "registry.example/app:1"}]}}
- {at: 11s, create: {apiVersion: v1, kind: Service, metadata: {name: hook}, spec: {selector: {app: hook}, ports: [{port: 443}]}}}
- at: 30s
  create:
    apiVersion: admissionregistration.k8s.io/v1
    kind: ValidatingWebhookConfiguration
    metadata: {name: hook}
    webhooks:
    - {name: hook.example.com, failurePolicy: Ignore, timeoutSeconds: "${timeout}", sideEffects: None,
       admissionReviewVersions: [v1], clientConfig: {service: {namespace: default, name: hook}},
       rules: [{apiGroups: [coordination.k8s.io], apiVersions: [v1], operations: [UPDATE], resources: [leases]}]}
- {at: 80s, patch: {kind: StatefulSet, name: hook, merge: {spec: {template: {metadata: {labels: {restart: "1"}}}}}}}
deadlines: {faultsStop: 90s, liveness: 3m}
properties:
- rule: replicas-converge
