apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-136950
  title: A watch cache that converts for longer than etcd keeps a revision is never ready
  issue: https://github.com/kubernetes/kubernetes/issues/136950
  description: |
    The API server converts each custom object, one after the other, before its watch cache is ready. That takes longer
    than etcd keeps the revision at which it began, so it begins again, for ever. Nobody can list or watch the kind.
    With the gate ConcurrentWatchObjectDecode (KEP-6178), ten objects are converted at once.
    Here twelve objects of a minute each stand for thousands behind a slow webhook.
kubernetesVersion: 1.36
topology: {nodes: 1, controllers: [], schedulers: 0, provisioner: false, costs: {conversion: 1m}}
objects:
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: routes.net.example}
  spec:
    group: net.example
    scope: Cluster
    names: {kind: Route, plural: routes}
    versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
steps:
- {name: create routes, at: 1s, every: 1s, until: 12s, create: {apiVersion: net.example/v1, kind: Route, metadata: {generateName: route-}}}
faults:
- {name: somebody-lists, at: 20s, for: 2s, load: {verb: list, resource: routes.net.example, perSecond: 1}}
deadlines: {liveness: 40m}
figures: [{name: cacheRestarts, counter: cache_restarts}]
properties: [{name: cache-becomes-ready, rule: figure-at-most, parameters: {figure: cacheRestarts, max: 0}}]
