apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: kep-6268
  title: A watch that is catching up after a burst is closed again and again
  issue: https://www.kubernetes.dev/resources/keps/6268/
  description: |
    For a while pods change faster than the controller manager reads. The buffer of its watch fills, and the API server
    closes the watch. The client comes back with a gap; while that is replayed the buffer fills again. The cache has had
    every event all along. With the gate WatchCacheStallResume the watch stays open and catches up from the cache.
    The gate is modelled from the KEP; no release that can be run has it.
parameters:
  burst: {default: 300, meaning: Updates of pods a second. The client reads 100.}
kubernetesVersion: 1.36
topology: {controllers: [replicaset-controller], schedulers: 0, kubelets: false, provisioner: false, costs: {clientEvent: 10ms}}
objects:
- apiVersion: apps/v1
  kind: ReplicaSet
  metadata: {name: web}
  spec:
    replicas: 100
    selector: {matchLabels: {app: web}}
    template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: web}]}}
faults:
- {name: burst, at: 10s, for: 30s, load: {perSecond: "${burst}"}}
deadlines: {liveness: 3m}
figures:
- {name: watchesClosed, counter: watches_closed}
- {name: relists, counter: watches_expired}
- {name: clientQueue, load: clientQueue}
- {name: recovery, load: recovery}
properties:
- {name: watch-stays-open, rule: figure-at-most, parameters: {figure: watchesClosed, max: 0}}
- rule: leaves-overload
