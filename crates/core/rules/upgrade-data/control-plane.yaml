apiVersion: seaworthy.dev/v1alpha1
kind: UpgradeData
changes:
  - name: etcd-3.6
    kubernetes: "1.34"
    source: https://github.com/etcd-io/website/blob/main/content/en/blog/2025/zombie_members_upgrade.md
    checked: 2026-08-20
    rule:
      code: UPGRADE_ETCD_TOO_OLD
      kinds: Pod
      namespaces: kube-system
      when: object.annotation('kubernetes.io/config.mirror') != ''
      severity: warn
      require: >-
        !object.spec.containers.exists(container,
        container.field('image', '').matches('/etcd:v?3\\.(4\\.|5\\.(1?[0-9]|2[0-5])\\b)'))
      message: etcd is older than 3.5.26, but kubeadm upgrades it to 3.6 with Kubernetes 1.34
      remedy: before the upgrade, take an etcd snapshot and upgrade all members to the newest 3.5 release; etcd's upgrade guide asks for 3.5.32

  - name: etcd-3.7
    kubernetes: "1.37"
    source: https://github.com/etcd-io/website/blob/main/content/en/docs/v3.7/upgrades/upgrade_3_7.md
    checked: 2026-08-20
    rule:
      code: UPGRADE_ETCD_TOO_OLD
      kinds: Pod
      namespaces: kube-system
      when: object.annotation('kubernetes.io/config.mirror') != ''
      severity: warn
      require: >-
        !object.spec.containers.exists(container, container.field('image', '').matches('/etcd:v?3\\.6\\.([0-9]|10)\\b'))
      message: etcd is older than 3.6.11, but kubeadm upgrades it to 3.7 with Kubernetes 1.37
      remedy: before the upgrade, take an etcd snapshot and upgrade all members to 3.6.11 or a later 3.6 release

  - name: openshift-upgradeable
    source: https://github.com/openshift/api/blob/master/config/v1/types_cluster_operator.go
    checked: 2026-08-22
    rule:
      code: UPGRADE_NOT_UPGRADEABLE
      kinds: [ClusterVersion.config.openshift.io, ClusterOperator.config.openshift.io]
      variables:
        upgradeable: object.condition('Upgradeable')
      require: upgradeable.status != 'False'
      message: "reports Upgradeable=False ({{ upgradeable.reason }}): {{ upgradeable.message }}"
      remedy: oc adm upgrade
