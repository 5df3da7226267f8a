# The operator talks to its database over TCP, so the program in ./store plays each pod.
apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata: {name: store, title: A database with a primary and two replicas}
generateWorkloads: true

topology:
  nodes: 3
  components:
    operator: guest:operator.wasm
    store: {program: "guest:store.wasm", pods: {container: store}}

objects:
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: stores.example.com}
  spec:
    group: example.com
    scope: Namespaced
    names: {kind: Store, plural: stores}
    versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}}
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec: {type: object, properties: {replicas: {type: integer, minimum: 3}}}
            status: {type: object, properties: {primary: {type: string}}}
- apiVersion: v1
  kind: Service
  metadata: {name: stores}
  spec: {clusterIP: None, publishNotReadyAddresses: true, selector: {app: store}}

steps:
- name: create
  at: 5s
  create: {apiVersion: example.com/v1, kind: Store, metadata: {name: orders}, spec: {replicas: 3}}

deadlines: {liveness: 90s}
properties:
- name: all-ready
  rule: holds
  kind: eventually
  parameters: {kind: StatefulSet, expression: "object.status.?readyReplicas.orValue(0) == object.spec.replicas"}
# Any member may become the primary.
- rule: same-as-faultless
  parameters: {masks: [{kind: Store, field: status.primary}, {counts: fewer}]}
