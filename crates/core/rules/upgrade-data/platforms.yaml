apiVersion: seaworthy.dev/v1alpha1
kind: UpgradeData
# A node belongs to the first platform whose label it has.
# nodeTime and controlPlaneTime are assumptions: the sources do not state them.
# The rollback of EKS is described in https://docs.aws.amazon.com/eks/latest/userguide/rollback-cluster.html.
platforms:
  - name: fargate
    title: EKS Fargate
    nodeLabel: eks.amazonaws.com/compute-type=fargate
    nodes: perPod
    controlPlaneTime: [5m, 20m]
    afterTimeout: wait
    rollback: EKS can roll the control plane back by one minor version within 7 days, and keeps the data in etcd.
    source: https://docs.aws.amazon.com/eks/latest/userguide/update-cluster.html
    checked: 2024-12-18
  - name: karpenter
    title: Karpenter
    nodeLabel: karpenter.sh/nodepool
    nodes: replaced
    surge: true
    percentAtOnce: 10
    nodeTime: [1m, 5m]
    controlPlaneTime: [5m, 20m]
    drainTimeout: 60m
    afterTimeout: wait
    rollback: >-
      To roll Karpenter's nodes back, pin the previous node image; Karpenter then replaces the nodes again. Whether the control plane
      can be rolled back depends on your provider.
    source: https://karpenter.sh/docs/concepts/disruption/
    checked: 2026-08-21
  - name: eks
    title: EKS managed node groups
    nodeLabel: eks.amazonaws.com/nodegroup
    nodes: replaced
    surge: true
    nodeTime: [2m, 6m]
    controlPlaneTime: [5m, 20m]
    drainTimeout: 15m
    afterTimeout: fail
    rollback: >-
      EKS can roll the control plane back by one minor version within 7 days, and keeps the data in etcd. You must roll back the
      node groups yourself.
    source: https://docs.aws.amazon.com/eks/latest/userguide/managed-node-update-behavior.html
    checked: 2024-12-18
  - name: gke
    title: GKE
    nodeLabel: cloud.google.com/gke-nodepool
    nodes: replaced
    surge: true
    nodeTime: [2m, 6m]
    controlPlaneTime: [5m, 30m]
    rollsBackControlPlane: false
    drainTimeout: 60m
    afterTimeout: force
    rollback: >-
      GKE can downgrade node pools, and the patch version of the control plane. It rolls back a minor version only after the first
      step of a two-step upgrade.
    source: https://github.com/google/skills/blob/main/skills/cloud/gke-upgrades/SKILL.md
    checked: 2026-08-21
  - name: aks
    title: AKS
    nodeLabel: kubernetes.azure.com/agentpool
    nodes: reimaged
    surge: true
    percentAtOnce: 10
    nodeTime: [2m, 10m]
    controlPlaneTime: [5m, 20m]
    rollsBackControlPlane: false
    drainTimeout: 30m
    afterTimeout: fail
    rollback: AKS can roll node pools back within 7 days. Do not expect a rollback of the control plane.
    source: https://learn.microsoft.com/azure/aks/upgrade-aks-node-pools-rolling
    checked: 2026-08-21
  - name: openshift
    title: OpenShift
    nodeLabel: node.openshift.io/os_id
    nodes: inPlace
    nodeTime: [3m, 10m]
    controlPlaneTime: [60m, 120m]
    rollsBackControlPlane: false
    drainTimeout: 60m
    afterTimeout: wait
    restoresEtcd: true
    rollback: OpenShift does not support a rollback. Restoring etcd is the last resort.
    source: https://github.com/openshift/runbooks/blob/master/alerts/machine-config-operator/MachineConfigControllerDrainError.md
    checked: 2026-07-08
  - name: kubeadm
    title: kubeadm or another self-managed cluster
    nodes: inPlace
    afterTimeout: wait
    restoresEtcd: true
    source: https://github.com/kubernetes/kubernetes/tree/v1.37.0/cmd/kubeadm/app/cmd/upgrade
    checked: 2026-08-26
