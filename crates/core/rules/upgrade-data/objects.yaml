apiVersion: seaworthy.dev/v1alpha1
kind: UpgradeData
changes:
  - name: ceph-volumes
    kubernetes: "1.31"
    source: https://github.com/kubernetes/kubernetes/blob/master/CHANGELOG/CHANGELOG-1.31.md
    checked: 2026-12-26
    rule:
      code: UPGRADE_FEATURE_REMOVED
      kinds: [Pod, Deployment, StatefulSet, DaemonSet, CronJob]
      variables:
        spec: "object.field('spec.jobTemplate.spec.template.spec', object.field('spec.template.spec', object.field('spec', {})))"
      require: "!spec.field('volumes', []).exists(volume, has(volume.cephfs) || has(volume.rbd))"
      message: uses a cephfs or rbd volume, which does not work from Kubernetes 1.31
      remedy: use a PVC of the Ceph CSI driver

  - name: ceph-persistent-volumes
    kubernetes: "1.31"
    source: https://github.com/kubernetes/kubernetes/blob/master/CHANGELOG/CHANGELOG-1.31.md
    checked: 2026-12-26
    rule:
      code: UPGRADE_FEATURE_REMOVED
      kinds: PersistentVolume
      require: "!has(object.spec.cephfs) && !has(object.spec.rbd)"
      message: is a cephfs or rbd volume, which does not work from Kubernetes 1.31
      remedy: copy the data to a volume of the Ceph CSI driver

  - name: git-repo-disabled
    kubernetes: "1.33"
    source: https://github.com/kubernetes/kubernetes/pull/129923
    checked: 2026-12-26
    rule:
      code: UPGRADE_FEATURE_REMOVED
      kinds: [Pod, Deployment, StatefulSet, DaemonSet, CronJob]
      variables:
        spec: "object.field('spec.jobTemplate.spec.template.spec', object.field('spec.template.spec', object.field('spec', {})))"
      require: "!spec.field('volumes', []).exists(volume, has(volume.gitRepo))"
      message: uses a gitRepo volume, which the kubelet refuses by default from Kubernetes 1.33
      remedy: clone the repository into an emptyDir volume with an init container

  - name: git-repo-removed
    kubernetes: "1.36"
    source: https://github.com/kubernetes/kubernetes/pull/136400
    checked: 2026-12-26
    rule:
      code: UPGRADE_FEATURE_REMOVED
      kinds: [Pod, Deployment, StatefulSet, DaemonSet, CronJob]
      variables:
        spec: "object.field('spec.jobTemplate.spec.template.spec', object.field('spec.template.spec', object.field('spec', {})))"
      require: "!spec.field('volumes', []).exists(volume, has(volume.gitRepo))"
      message: uses a gitRepo volume, which cannot be enabled from Kubernetes 1.36
      remedy: clone the repository into an emptyDir volume with an init container

  - name: strict-network-policies
    kubernetes: "1.36"
    source: https://github.com/kubernetes/kubernetes/pull/137053
    checked: 2026-12-26
    rule:
      code: UPGRADE_OBJECT_INVALID
      severity: warn
      kinds: NetworkPolicy
      variables:
        peers: >-
          object.field('spec.ingress', []).map(rule, rule.field('from', [])) + object.field('spec.egress', []).map(rule, rule.field('to', []))
        blocks: peers.flatten().filter(peer, has(peer.ipBlock)).map(peer, [peer.ipBlock.cidr] + peer.ipBlock.field('except', []))
        invalid: blocks.flatten().filter(text, !isCIDR(text) || cidr(text) != cidr(text).masked())
      require: size(invalid) == 0
      message: has a CIDR with host bits or leading zeros, which Kubernetes 1.36 rejects ({{ invalid }})
      remedy: write the network address without leading zeros, as in 10.0.0.0/24, or use /32 for one host

  - name: strict-services
    kubernetes: "1.36"
    source: https://github.com/kubernetes/kubernetes/pull/137053
    checked: 2026-12-26
    rule:
      code: UPGRADE_OBJECT_INVALID
      severity: warn
      kinds: Service
      variables:
        ranges: object.field('spec.loadBalancerSourceRanges', []).map(text, text.trim())
        invalid: >-
          ranges.filter(text, !isCIDR(text) || cidr(text) != cidr(text).masked()) + object.field('spec.externalIPs', []).filter(text, !isIP(text))
      require: size(invalid) == 0
      message: has an address with host bits or leading zeros, which Kubernetes 1.36 rejects ({{ invalid }})
      remedy: write each address without leading zeros, and each range with its network address, as in 10.0.0.0/24
