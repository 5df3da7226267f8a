apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: overload-relist-storm
  title: After an API server restart, all informers list at once and get it OOM-killed again
  issue: https://github.com/kubernetes/enhancements/tree/master/keps/sig-api-machinery/3157-watch-list
  description: |
    Informers that started one after another watch all pods. The API server restarts once, as in an upgrade. Its new
    watch cache lacks their resourceVersions, so all of them list again. Each list holds its whole response in memory.
    The API server is OOM-killed, which closes the watches of the informers that had finished.

    With the gate WatchListClient, informers stream their lists through a watch, which needs little memory.

parameters:
  informers: {default: 150, meaning: Clients that watch all pods.}
  pods: {default: 10000, meaning: Pods in the cluster.}

kubernetesVersion: 1.32

topology:
  controllers: [replicaset-controller]
  schedulers: 0
  kubelets: false
  provisioner: false
  costs:
    cores: 4
    apiserver: {memory: 4Gi}
    objects: {pods: {size: 10Ki, background: "${pods}"}}
  clients:
  - {name: informers, verb: watch, replicas: "${informers}", from: 5s, rollout: 2m}
  - {name: operator, verb: patch, namespace: batch, perSecond: 1, from: 5s, serviceAccount: kube-system/operator}

objects:
- apiVersion: v1
  kind: Namespace
  metadata: {name: batch}
- apiVersion: apps/v1
  kind: ReplicaSet
  metadata: {name: workers, namespace: batch}
  spec:
    replicas: 5
    selector: {matchLabels: {app: workers}}
    template: {metadata: {labels: {app: workers}}, spec: {containers: [{name: worker, image: "registry.example/worker:1"}]}}

faults:
- {name: restart, at: 150s, for: 5s, crash: {process: kube-apiserver-0}}

deadlines: {liveness: 5m}

properties:
- {name: no-oom-kill, rule: figure-at-most, parameters: {figure: oomKills, max: 0}}
- rule: leaves-overload

figures:
- {name: oomKills, load: oomKills}
- {name: memory, load: memory}
- {name: rejected, load: rejected}
