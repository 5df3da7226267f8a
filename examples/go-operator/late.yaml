apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: late-jobs
  title: A database is set up once, however late the operator hears of it

crds: config/crd/bases
objects:
- {file: config/webhook}

topology:
  nodes: 3
  components:
    databases: guest:databases.wasm

faults:
- name: jobs-are-late
  draw:
    count: 1
    between: {from: 5s, to: 25s}
    for: {min: 1s, max: 20s}
    of:
    - {delayWatch: {client: databases, resource: jobs.batch, delay: {min: 0s, max: 5s}}}

steps:
- name: ask for a database
  at: 20s
  create:
    apiVersion: data.example/v1
    kind: Database
    metadata: {name: orders}
    spec: {replicas: 1}
- name: wait for it
  waitFor: {kind: Database, name: orders, field: status.phase, equals: Ready}

properties:
- rule: no-orphans
- rule: quiescent
- name: set-up-once
  rule: holds
  parameters:
    kind: Database
    expression: owned.filter(it, it.kind == 'Job').size() <= 1
- name: ready
  rule: holds
  kind: eventually
  parameters: {kind: Database, expression: object.status.phase == 'Ready'}

figures:
- {name: set-ups, counter: database_set_ups_total}
- {name: servers, livePods: {kind: Database}}
- {name: ready-servers, value: {kind: Database, expression: object.status.readyReplicas}}

expect:
- figures: {servers: 1, ready-servers: 1}
