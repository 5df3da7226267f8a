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
  pods: {default: 30000, meaning: Pods in the cluster.}
  protobuf: {default: true, meaning: Whether the informers use protobuf instead of JSON.}
  cores: {default: 8, meaning: CPU cores of the API server.}
  memory: {default: 16Gi, meaning: Memory limit of the API server.}
  rollout: {default: 2m, meaning: Time over which the informers start.}
  recovery: {default: 5m, meaning: Time that the API server has to recover from its restart.}

kubernetesVersion: 1.32

topology:
  controllerManagers: 0
  schedulers: 0
  kubelets: false
  provisioner: false
  costs:
    cores: ${cores}
    apiserver: {memory: "${memory}"}
    objects: {pods: {size: 10Ki, background: "${pods}"}}
  clients:
  - {name: informers, verb: watch, replicas: "${informers}", protobuf: "${protobuf}", from: 5s, rollout: "${rollout}"}
  - {name: operator, verb: patch, namespace: batch, perSecond: 1, from: 5s, serviceAccount: kube-system/operator}

objects:
- apiVersion: v1
  kind: Namespace
  metadata: {name: batch}
- apiVersion: v1
  kind: Pod
  metadata: {name: worker, namespace: batch}
  spec: {containers: [{name: worker, image: "registry.example/worker:1"}]}

faults:
- {name: restart, at: "${rollout + 15s}", for: 5s, crash: {process: kube-apiserver-0}}

deadlines: {liveness: "${recovery}"}

properties:
- {name: no-oom-kill, rule: figure-at-most, parameters: {figure: oomKills, max: 0}}
- rule: leaves-overload

figures:
- {name: oomKills, load: oomKills}
- {name: memory, load: memory}
- {name: rejected, load: rejected}
