apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: late-tests
  title: Tests of a Go package, whose watch of Jobs is late for a while

crds: config/crd/bases

topology:
  nodes: 3

faults:
- name: jobs-are-late
  draw:
    count: 1
    between: {from: 0s, to: 100ms}
    for: {min: 3s, max: 10s}
    of:
    - {delayWatch: {client: go-test, resource: jobs.batch, delay: {min: 1s, max: 5s}}}

properties:
- rule: no-orphans
