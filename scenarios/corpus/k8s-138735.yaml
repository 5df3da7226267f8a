apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-138735
  title: A Service without ipFamilies makes the controller manager panic
  issue: https://github.com/kubernetes/kubernetes/issues/138735
  description: |
    A Service that was stored before dual stack has no spec.ipFamilies, and watch events bring it without the field. The
    endpoints controller reads the first family and panics. Since 1.36.2 it takes the family from the cluster IP
    (kubernetes#138736). Here a fault removes the field from a new Service in etcd.
kubernetesVersion: 1.35
topology:
  controllers: [endpoints-controller, node-lifecycle-controller]
  components: {kube-controller-manager: "guest:kubernetes@1.35.4"}
  nodes: 1
faults:
- {name: no-families, at: 25s, changeField: {kind: Service, namespace: default, name: web, field: spec.ipFamilies}}
steps:
- at: 10s
  create:
  - {apiVersion: v1, kind: Pod, metadata: {name: web, labels: {app: web}}, spec: {containers: [{name: web, image: "web:1"}]}}
  - {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}
- at: 30s
  create: {apiVersion: v1, kind: Pod, metadata: {name: web-2, labels: {app: web}}, spec: {containers: [{name: web, image: "web:1"}]}}
deadlines: {faultsStop: 40s, liveness: 30s}
properties:
- name: pods-are-listed
  rule: holds
  kind: eventually
  parameters: {kind: Endpoints, name: web, expression: "object.subsets[0].addresses.size() == 2"}
