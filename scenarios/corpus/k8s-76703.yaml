apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-76703
  title: A claim is deleted while a pod uses it
  issue: https://github.com/kubernetes/kubernetes/issues/76703
  description: |
    A pod with a claim is put on a node, and then the claim is deleted. The protection controller sees the deletion before
    the pod, finds no user in its cache, and removes the finalizer. The fix lists the pods from the API before that. Here
    the pod names its node, and no kubelet runs.

kubernetesVersion: 1.36
topology:
  bugs: [k8s-76703]
  controllers: [persistentvolumeclaim-protection-controller]
  schedulers: 0
  kubelets: false
  provisioner: false
faults:
- {name: watch-stands-still, at: 8s, for: 22s, pauseWatch: {client: kube-controller-manager-0, resource: pods}}
steps:
- at: 5s
  create:
    apiVersion: v1
    kind: PersistentVolumeClaim
    metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
- at: 10s
  create:
    apiVersion: v1
    kind: Pod
    metadata: {name: db}
    spec:
      nodeName: node-1
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
      containers: [{name: main, image: "registry.example/app:1"}]
- {at: 15s, delete: {kind: PersistentVolumeClaim, name: data}}
deadlines: {faultsStop: 40s, liveness: 1m}
properties:
- rule: same-as-faultless
