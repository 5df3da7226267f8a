apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-37365
  title: The pods of a new node are deleted because the cache does not have the node
  issue: https://github.com/kubernetes/kubernetes/pull/37365
  description: |
    The pod garbage collector deletes pods whose node is not in its cache. While the watch of nodes is behind, that includes
    the pods of a node that has just joined. The fix asks the API first. It listed all nodes; the model has the later form
    of kubernetes#82365, which waits and then reads the one node.

kubernetesVersion: 1.36
topology:
  bugs: [k8s-37365]
  controllers: [pod-garbage-collector-controller]
  schedulers: 0
  kubelets: false
  provisioner: false
faults:
- {name: watch-stands-still, at: 8s, for: 80s, pauseWatch: {client: kube-controller-manager-0, resource: nodes}}
steps:
- {at: 10s, create: {apiVersion: v1, kind: Node, metadata: {name: fresh}}}
- at: 15s
  create:
    apiVersion: v1
    kind: Pod
    metadata: {name: web}
    spec:
      nodeName: fresh
      containers: [{name: main, image: "registry.example/app:1"}]
deadlines: {faultsStop: 90s, liveness: 1m}
properties:
- name: pod-lives
  rule: holds
  parameters: {kind: Pod, expression: "object.status.phase != 'Failed'"}
