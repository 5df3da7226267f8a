apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: proxy
  title: An operator sees an old spec and deletes a proxy that is wanted
  issue: https://jira.percona.com/browse/K8SPXC-725
  description: |
    A proxy is turned off and on again. The operator restarts at an API server whose watch cache still says off. It deletes
    the proxy, and creates it again when the cache catches up. The correct operator reads the spec from the API server. Here
    the proxy is a Deployment, and no controller creates its pods.

parameters:
  correct: {default: false, meaning: Whether the operator runs without its bugs.}
  watchList: {default: false, meaning: "Whether its informers begin with a streamed list, which is never old."}

crds: crd.yaml
topology:
  nodes: 0
  schedulers: 0
  controllers: []
  components:
    operator: KUBE_FEATURE_WatchListClient=${watchList} guest:operators.wasm --operator=proxy --correct=${correct}

steps:
- {name: create, create: {apiVersion: data.example/v1, kind: Cluster, metadata: {name: db}, spec: {proxy: true}}}
- {name: wait for the proxy, waitFor: {kind: Cluster, name: db, field: status.observedGeneration, equals: 1}}
- {name: turn it off, patch: {kind: Cluster, name: db, merge: {spec: {proxy: false}}}}
- {name: wait until it is gone, waitFor: {kind: Cluster, name: db, field: status.observedGeneration, equals: 2}}
- {name: turn it on, patch: {kind: Cluster, name: db, merge: {spec: {proxy: true}}}}
- {name: wait for the new proxy, waitFor: {kind: Cluster, name: db, field: status.observedGeneration, equals: 3}}

faults:
- name: stall
  when: {kind: Cluster, name: db, field: spec.proxy, to: false}
  stallCache: {apiserver: kube-apiserver-spare, resource: clusters.data.example}
- name: restart
  when: {kind: Deployment, name: db-proxy, event: created, by: operator, after: stall}
  for: 1s
  crash: {process: operator, apiserver: kube-apiserver-spare}

deadlines: {faultsStop: 30s, liveness: 2m}
properties:
- rule: same-as-faultless
