apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: tls
  title: An operator crashes between two Secrets and never creates the second
  issue: https://jira.percona.com/browse/K8SPXC-896
  description: |
    The operator creates two TLS Secrets if the first is missing. It crashes after the first, finds it after the restart,
    and reports that it is done. The correct operator looks for each Secret. Here the certificates are self-signed, and no
    pod uses them.

parameters:
  correct: {default: false, meaning: Whether the operator runs without its bugs.}

crds: crd.yaml
topology:
  nodes: 0
  schedulers: 0
  controllers: []
  components:
    operator: guest:operators.wasm --operator=tls --correct=${correct}

steps:
- {name: create, create: {apiVersion: data.example/v1, kind: Cluster, metadata: {name: db}, spec: {}}}
- {name: wait for the operator, waitFor: {kind: Cluster, name: db, field: status.observedGeneration, equals: 1}}

faults:
- name: restart
  when: {kind: Secret, name: db-tls-clients, event: created, by: operator}
  for: 1s
  crash: {process: operator}

deadlines: {faultsStop: 30s, liveness: 2m}
properties:
- rule: same-as-faultless
  # Keys are random, so a restarted operator makes other ones.
  parameters: {masks: [{kind: Secret, name: "db-tls-*", field: data}]}
