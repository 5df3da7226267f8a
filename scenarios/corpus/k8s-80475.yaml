apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-80475
  title: A claim that no pod uses keeps its finalizer
  issue: https://github.com/kubernetes/kubernetes/issues/80475
  description: |
    A pod keeps a deleted claim from going. The pod is replaced by one of the same name without the claim, and a relist
    shows both changes as one update. The protection controller looks only at the claims of the new pod. Since
    kubernetes#80476 it also looks at those of the old one if the uids differ. Here no kubelet runs.

kubernetesVersion: 1.36
topology:
  bugs: [k8s-80475]
  controllers: [persistentvolumeclaim-protection-controller]
  schedulers: 0
  kubelets: false
  provisioner: false
faults:
- {name: changes-are-missed, at: 18s, for: 12s, holdObject: {client: kube-controller-manager-0, resource: pods}}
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
- {at: 20s, delete: {kind: Pod, name: db, gracePeriodSeconds: 0}}
- {at: 22s, create: {apiVersion: v1, kind: Pod, metadata: {name: db}, spec: {containers: [{name: main, image: app}]}}}
deadlines: {faultsStop: 40s, liveness: 1m}
properties:
- rule: same-as-faultless
