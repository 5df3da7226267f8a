apiVersion: seaworthy.dev/v1alpha1
kind: UpgradeData
changes:
  - name: bitnami-images
    sameForReplicas: true
    platforms: [karpenter, eks, eks-self-managed, kops, cluster-api, unknown, gke, aks, fargate]
    source: https://github.com/bitnami/containers/issues/83267
    checked: 2025-07-16
    rule:
      code: UPGRADE_IMAGE_UNAVAILABLE
      severity: warn
      kinds: Pod
      variables:
        images: >-
          (object.field('spec.initContainers', []) + object.field('spec.containers', [])).map(container, container.field('image', ''))
        gone: images.filter(image, image.matches('^((registry-1\\.|index\\.)?docker\\.io/)?bitnami/[^:@]+:v?[0-9]'))
      when: object.field('status.phase', '') == 'Running'
      require: size(gone) == 0
      message: uses {{ gone }}, but Bitnami has removed its versioned tags from docker.io/bitnami
      remedy: use another image, or a copy in your own registry; docker.io/bitnamilegacy has the old tags, without updates

  - name: kube-rbac-proxy
    sameForReplicas: true
    platforms: [karpenter, eks, eks-self-managed, kops, cluster-api, unknown, gke, aks, fargate]
    source: https://github.com/kubernetes-sigs/kubebuilder/blob/master/docs/book/src/reference/metrics.md
    checked: 2026-08-20
    rule:
      code: UPGRADE_IMAGE_UNAVAILABLE
      severity: warn
      kinds: Pod
      variables:
        images: >-
          (object.field('spec.initContainers', []) + object.field('spec.containers', [])).map(container, container.field('image', ''))
        gone: images.filter(image, image.startsWith('gcr.io/kubebuilder/kube-rbac-proxy'))
      when: object.field('status.phase', '') == 'Running'
      require: size(gone) == 0
      message: uses {{ gone }}, which is no longer in its registry
      remedy: use quay.io/brancz/kube-rbac-proxy, or upgrade the operator

  - name: images-never-pulled
    sameForReplicas: true
    platforms: [karpenter, eks, eks-self-managed, kops, cluster-api, unknown, gke, aks]
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/pkg/apis/core/types.go
    checked: 2026-08-26
    rule:
      code: UPGRADE_IMAGE_UNAVAILABLE
      severity: warn
      kinds: Pod
      variables:
        containers: object.field('spec.initContainers', []) + object.field('spec.containers', [])
        local: >-
          containers.filter(container, container.field('imagePullPolicy', '') == 'Never').map(container, container.field('image', ''))
      # The provider's own images are in its machine image.
      when: object.field('status.phase', '') == 'Running' && object.metadata.namespace != 'kube-system'
      require: size(local) == 0
      message: "uses {{ local }} with imagePullPolicy: Never, so its pods start only on nodes that already have the image"
      why: a new node has only the container images of its machine image
      remedy: push the image to a registry, and set imagePullPolicy to IfNotPresent

  - name: do-not-disrupt
    unlessForced: true
    platforms: [karpenter]
    source: https://github.com/aws/karpenter-provider-aws/blob/main/website/content/en/docs/concepts/disruption.md
    checked: 2026-08-21
    rule:
      code: UPGRADE_REPLACEMENT_BLOCKED
      severity: warn
      kinds: [Pod, Node]
      when: "!(object.field('status.phase', '') in ['Succeeded', 'Failed'])"
      require: object.annotation('karpenter.sh/do-not-disrupt') != 'true'
      message: has the annotation karpenter.sh/do-not-disrupt, so Karpenter does not replace the node
      remedy: remove the annotation during the upgrade; a terminationGracePeriod in the NodePool limits the wait for a pod, but only on new nodes

  - name: zero-disruption-budget
    platforms: [karpenter]
    source: https://github.com/aws/karpenter-provider-aws/blob/main/website/content/en/docs/concepts/disruption.md
    checked: 2026-08-21
    rule:
      code: UPGRADE_REPLACEMENT_BLOCKED
      kinds: NodePool.karpenter.sh
      require: >-
        !object.field('spec.disruption.budgets', []).exists(budget,
        string(budget.field('nodes', '')) in ['0', '0%'] && !has(budget.schedule) && 'Drifted' in budget.field('reasons', ['Drifted']))
      message: has a permanent disruption budget of 0 nodes, so Karpenter never replaces its outdated nodes
      remedy: during the upgrade, allow at least one node for the reason Drifted in spec.disruption.budgets

  - name: tolerates-everything
    sameForReplicas: true
    platforms: [eks]
    source: https://github.com/awsdocs/amazon-eks-user-guide/blob/mainline/latest/ug/nodes/managed-node-update-behavior.adoc
    checked: 2024-12-18
    rule:
      code: UPGRADE_REPLACEMENT_BLOCKED
      severity: warn
      kinds: Pod
      when: object.field('metadata.ownerReferences', []).exists(owner, owner.kind in ['ReplicaSet', 'StatefulSet'])
      require: >-
        !object.field('spec.tolerations', []).exists(toleration, toleration.field('key', '') == ''
        && toleration.field('operator', '') == 'Exists' && toleration.field('effect', '') in ['', 'NoSchedule'])
      message: tolerates every taint, so its evicted pods can return to the node that EKS is draining
      why: EKS waits 15 minutes for the node to become empty, and then fails the update with PodEvictionFailure
      remedy: replace the toleration that has no key with tolerations for the taints that the pods need
