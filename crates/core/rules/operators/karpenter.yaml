apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
documentation: https://karpenter.sh/docs/concepts/
states:
  - kinds: [NodeClaim.karpenter.sh, NodePool.karpenter.sh]
    healthy: {Ready: "True"}
    leftToRules: {Ready: ["False", Unknown]}
rules:
  - code: MACHINE_NOT_READY
    description: a NodeClaim is Launched, Registered, Initialized and Ready
    kinds: [NodeClaim.karpenter.sh]
    variables:
      pending: >-
        ['Launched', 'Registered', 'Initialized', 'Ready'].map(t, object.condition(t))
        .filter(c, c.status in ['False', 'Unknown'] && !c.isOutdated)
    require: pending.size() == 0
    grace: default
    since: pending[0].lastTransitionTime
    message: "{{ pending[0].summary() }}"
    why: the machine adds no capacity to the cluster, so pods may stay Pending
    remedy: read the boot log of the new node, and the log of Karpenter
    layer: dependencies

  - code: NODE_POOL_NOT_READY
    description: a NodePool or EC2NodeClass is Ready
    kinds: [NodePool.karpenter.sh, EC2NodeClass.karpenter.k8s.aws]
    variables:
      nodeClass: lookup('EC2NodeClass.karpenter.k8s.aws', object.field('spec.template.spec.nodeClassRef.name', ''))
    # A failed EC2NodeClass is reported instead of the NodePools that use it.
    require: "!(object.condition('Ready').status in ['False', 'Unknown']) || nodeClass.condition('Ready').status == 'False'"
    grace: default
    message: "{{ object.condition('Ready').summary() }}"
    why: Karpenter cannot create nodes with this configuration, so pods may stay Pending
    remedy: check that the node class exists, and that its selectors match a subnet, a security group and an image
    layer: dependencies

  # Karpenter deletes a NodeClaim that does not register, so only the NodePool shows repeated failures.
  - code: NODE_POOL_NOT_READY
    description: the new nodes of a NodePool join the cluster
    kinds: [NodePool.karpenter.sh]
    require: object.condition('NodeRegistrationHealthy').status != 'False'
    grace: default
    message: "{{ object.condition('NodeRegistrationHealthy').summary() }}"
    why: new nodes fail to start or to join the cluster, so pods may stay Pending
    remedy: read the boot log of a new node, and the log of Karpenter
    layer: dependencies

tests:
  - name: a node that never initializes and broken pools are reported
    objects:
      - apiVersion: karpenter.sh/v1
        kind: NodeClaim
        metadata: {name: gpu-1}
        status:
          conditions:
            - {type: Registered, status: "True"}
            - {type: Initialized, status: Unknown, message: a startup taint still exists}
            - {type: Ready, status: Unknown}
      - apiVersion: karpenter.k8s.aws/v1
        kind: EC2NodeClass
        metadata: {name: private}
        status: {conditions: [{type: Ready, status: "False", message: SubnetsReady=False}]}
      - apiVersion: karpenter.sh/v1
        kind: NodePool
        metadata: {name: general}
        spec: {template: {spec: {nodeClassRef: {name: private}}}}
        status: {conditions: [{type: Ready, status: "False"}]}
      - apiVersion: karpenter.sh/v1
        kind: NodePool
        metadata: {name: arm}
        status: {conditions: [{type: Ready, status: "True"}, {type: NodeRegistrationHealthy, status: "False"}]}
    expect:
      - {code: MACHINE_NOT_READY, object: NodeClaim gpu-1, message: startup taint}
      - {code: NODE_POOL_NOT_READY, object: EC2NodeClass private}
      - {code: NODE_POOL_NOT_READY, object: NodePool arm}
  - name: a starting node and a pool that has not yet created a node pass
    now: 2026-03-02T12:00:00Z
    objects:
      - apiVersion: karpenter.sh/v1
        kind: NodeClaim
        metadata: {name: gpu-1}
        status: {conditions: [{type: Registered, status: Unknown, lastTransitionTime: "2026-03-02T11:58:00Z"}]}
      - apiVersion: karpenter.sh/v1
        kind: NodePool
        metadata: {name: arm}
        status: {conditions: [{type: Ready, status: "True"}, {type: NodeRegistrationHealthy, status: Unknown}]}
    expect: []
