apiVersion: seaworthy.dev/v1alpha1
kind: UpgradeData
# A node belongs to the first platform whose label it has.
platforms:
  - name: fargate
    title: EKS Fargate
    nodeLabel: eks.amazonaws.com/compute-type=fargate
    nodes: perPod
    afterTimeout: wait
    rollback: EKS can roll the control plane back by one minor version within 7 days, and keeps the data in etcd.
    source: https://docs.aws.amazon.com/eks/latest/userguide/update-cluster.html
    checked: 2026-12-26
  - name: karpenter
    title: Karpenter
    nodeLabel: karpenter.sh/nodepool
    nodes: replaced
    drainTimeout: 60m
    afterTimeout: wait
    rollback: >-
      To roll Karpenter's nodes back, pin the previous node image; Karpenter then replaces the nodes again. Whether the control plane
      can be rolled back depends on your provider.
    source: https://karpenter.sh/docs/concepts/disruption/
    checked: 2026-12-26
  - name: eks
    title: EKS managed node groups
    nodeLabel: eks.amazonaws.com/nodegroup
    nodes: replaced
    drainTimeout: 15m
    afterTimeout: fail
    rollback: >-
      EKS can roll the control plane back by one minor version within 7 days, and keeps the data in etcd. You must roll back the
      node groups yourself.
    source: https://docs.aws.amazon.com/eks/latest/userguide/managed-node-update-behavior.html
    checked: 2026-12-26
  - name: gke
    title: GKE
    nodeLabel: cloud.google.com/gke-nodepool
    nodes: replaced
    # The timeout was confirmed only in third-party quotations of Google's documentation.
    drainTimeout: 60m
    afterTimeout: force
    rollback: >-
      GKE can downgrade node pools, and the patch version of the control plane. It rolls back a minor version only after the first
      step of a two-step upgrade.
    source: https://cloud.google.com/kubernetes-engine/docs/concepts/node-pool-upgrade-strategies
    checked: 2026-12-26
  - name: aks
    title: AKS
    nodeLabel: kubernetes.azure.com/agentpool
    nodes: reimaged
    drainTimeout: 30m
    afterTimeout: fail
    rollback: AKS can roll node pools back within 7 days. Do not expect a rollback of the control plane.
    source: https://learn.microsoft.com/azure/aks/upgrade-aks-node-pools-rolling
    checked: 2026-12-26
  - name: openshift
    title: OpenShift
    nodeLabel: node.openshift.io/os_id
    nodes: inPlace
    drainTimeout: 60m
    afterTimeout: wait
    restoresEtcd: true
    rollback: OpenShift does not support a rollback. Restoring etcd is the last resort.
    source: https://github.com/openshift/runbooks/blob/master/alerts/machine-config-operator/MachineConfigControllerDrainError.md
    checked: 2026-12-26
  - name: kubeadm
    title: kubeadm or another self-managed cluster
    nodes: inPlace
    afterTimeout: wait
    restoresEtcd: true
    source: https://kubernetes.io/docs/tasks/administer-cluster/kubeadm/kubeadm-upgrade/
    checked: 2026-12-26
