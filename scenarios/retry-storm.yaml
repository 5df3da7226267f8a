apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: retry-storm
  title: Clients that try again keep an API server overloaded after the burst that overloaded it
  description: |
    Agents list all pods, which takes half of the API server's time. A burst of ten seconds fills its queue. Once a list
    waits longer than its client does, the work for it is wasted and the client asks again. From then on the retries
    alone are more than the server can do. Without retries, or after a smaller burst, it recovers.
parameters:
  burst: {default: 40, meaning: More lists a second for ten seconds. The server can do 20.}
  retries: {default: 3, meaning: How often an agent tries again after five seconds.}
topology:
  controllers: [replicaset-controller]
  schedulers: 0
  kubelets: false
  provisioner: false
  # Each of the hundred pods costs as much as many.
  costs: {object: 1ms}
  load: {verb: list, perSecond: 10, timeout: 5s, retries: "${retries}"}
objects:
- apiVersion: apps/v1
  kind: ReplicaSet
  metadata: {name: web}
  spec:
    replicas: 100
    selector: {matchLabels: {app: web}}
    template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: web}]}}
faults:
- {name: burst, at: 30s, for: 10s, load: {verb: list, perSecond: "${burst}"}}
deadlines: {liveness: 3m}
figures:
- {name: serverQueue, load: serverQueue}
- {name: wait, load: wait}
- {name: recovery, load: recovery}
- {name: requestAmplification, load: requestAmplification}
properties:
- rule: leaves-overload
