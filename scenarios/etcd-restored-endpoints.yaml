apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: etcd-restored-endpoints
  title: After etcd is restored, Services send to pods that are gone until the controller manager is restarted
  description: |
    Etcd is restored from a backup of three minutes ago, and its revision is raised as its documentation asks for, so that
    every watch begins anew. Then a Deployment is rolled out.

    The endpointslice controller remembers the generation of each slice that it wrote (k8s.io/endpointslice,
    util/endpointslice_tracker.go). The restored slices have lower ones, so it takes its cache for stale, returns an error
    and tries again, for ever: it never writes these slices again, and their endpoints are pods that are gone.
    The real controller escapes if it lists pods before slices and all endpoints are new: then it overwrites the slice.

    What helps is to restart the controller manager with etcd, for it forgets the generations.

parameters:
  restarted: {default: kube-scheduler-0, meaning: The process that is restarted with etcd.}

matrix:
  parameters:
    restarted: [kube-scheduler-0, kube-controller-manager-0]

kubernetesVersion: 1.36
topology: {nodes: 3}

steps:
- name: create the shop
  create:
  - apiVersion: v1
    kind: Service
    metadata: {name: web}
    spec: {selector: {app: web}, ports: [{port: 80}]}
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web}
    spec:
      replicas: 2
      selector: {matchLabels: {app: web}}
      template:
        metadata: {labels: {app: web}}
        spec: {containers: [{name: web, image: "registry.example/web:1"}]}
- name: roll it out after the backup
  at: 3m
  patch: {kind: Deployment, name: web, merge: {spec: {template: {metadata: {annotations: {rollout: one}}}}}}
- name: roll it out after the restore
  at: 10m
  patch: {kind: Deployment, name: web, merge: {spec: {template: {metadata: {annotations: {rollout: two}}}}}}

faults:
- {name: etcd-goes-back, at: 5m, restoreEtcd: {takenAt: 2m, bump: 1000000, down: 30s}}
- {name: a-process-restarts, at: 5m, for: 30s, crash: {process: "${restarted}"}}

deadlines: {faultsStop: 6m, liveness: 30m}

properties:
- {name: the Service sends to its pods, rule: SERVICE_ENDPOINTS_STALE, kind: eventually, within: 20m}
