apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
documentation: https://pkg.go.dev/github.com/operator-framework/api/pkg/operators/v1alpha1
# A Subscription reports the failure of its current InstallPlan, and an Operator repeats the status of its components.
replacesConventions: [InstallPlan.operators.coreos.com, Operator.operators.coreos.com]
states:
  - kinds: [Subscription.operators.coreos.com]
    # An upgrade may wait for a manual approval, and OLM deletes old InstallPlans.
    healthy: {status.state: [AtLatestKnown, UpgradeAvailable, UpgradePending], InstallPlanMissing: "*"}
  - kinds: [ClusterServiceVersion.operators.coreos.com]
    healthy: {status.phase: Succeeded}
    transient: {status.phase: [Replacing, Deleting]}
    leftToRules: {status.phase: [Pending, InstallReady, Installing, Failed]}
    grace: 1h
rules:
  - code: OPERATOR_INSTALL_FAILED
    description: a Subscription can be resolved and installed
    kinds: [Subscription.operators.coreos.com]
    variables:
      failed: >-
        ['ResolutionFailed', 'BundleUnpackFailed', 'InstallPlanFailed'].map(t, object.condition(t))
        .filter(c, c.status == 'True' && c.reason != 'ErrorPreventedResolution')
    require: failed.size() == 0
    grace: default
    message: "{{ failed[0].summary() }}"
    why: the operator is not installed or upgraded
    remedy: kubectl -n {{ object.field('metadata.namespace', 'default') }} get installplans,clusterserviceversions,operatorgroups
    layer: dependencies

  - code: OPERATOR_INSTALL_FAILED
    description: the catalogs of a Subscription are reachable
    kinds: [Subscription.operators.coreos.com]
    variables:
      failed: "['CatalogSourcesUnhealthy', 'ResolutionFailed'].map(t, object.condition(t)).filter(c, c.status == 'True')"
    require: failed.size() == 0
    grace: default
    message: "{{ failed[0].summary() }}"
    why: OLM may not find new versions of the operator
    remedy: kubectl get catalogsources -A
    severity: warn
    layer: dependencies

  - code: OPERATOR_INSTALL_FAILED
    description: a ClusterServiceVersion reaches the phase Succeeded
    kinds: [ClusterServiceVersion.operators.coreos.com]
    selector: "!olm.copiedFrom"
    variables:
      phase: object.field('status.phase', '')
      history: object.field('status.conditions', [])
      successes: history.filter(c, c.field('phase', '') == 'Succeeded').map(c, c.field('lastTransitionTime', ''))
      attempts: history.map(c, c.field('lastTransitionTime', '')).filter(time, successes.all(success, time > success))
    when: object.field('status.reason', '') != 'Copied'
    require: "!(phase in ['Pending', 'InstallReady', 'Installing', 'Failed'])"
    grace: default
    # Each retry goes through these phases again, so the grace period starts with the first attempt after the last success.
    since: "attempts.size() > 0 ? attempts[0] : object.field('status.lastTransitionTime', '')"
    message: "status.phase is {{ phase }}: {{ object.field('status.message', '') }}"
    why: the operator is not running, or is not upgraded
    remedy: kubectl -n {{ object.field('metadata.namespace', 'default') }} get deployments,operatorgroups
    layer: dependencies

tests:
  - name: failed Subscriptions and an installation that is retried repeatedly are reported
    now: 2026-03-02T12:00:00Z
    objects:
      - apiVersion: operators.coreos.com/v1alpha1
        kind: Subscription
        metadata: {name: kafka, namespace: operators}
        status: {conditions: [{type: ResolutionFailed, status: "True", reason: ConstraintsNotSatisfiable}]}
      - apiVersion: operators.coreos.com/v1alpha1
        kind: Subscription
        metadata: {name: redis, namespace: operators}
        status: {conditions: [{type: CatalogSourcesUnhealthy, status: "True"}]}
      - apiVersion: operators.coreos.com/v1alpha1
        kind: ClusterServiceVersion
        metadata: {name: etcd.v2, namespace: operators}
        status:
          phase: Installing
          conditions:
            - {phase: Failed, lastTransitionTime: "2026-03-02T11:30:00Z"}
            - {phase: Installing, lastTransitionTime: "2026-03-02T11:58:00Z"}
    expect:
      - {code: OPERATOR_INSTALL_FAILED, object: Subscription operators/kafka, message: ResolutionFailed}
      - {code: OPERATOR_INSTALL_FAILED, object: Subscription operators/redis}
      - {code: OPERATOR_INSTALL_FAILED, object: ClusterServiceVersion operators/etcd.v2}
  - name: a pending approval, a restart of the operator and a copied ClusterServiceVersion pass
    now: 2026-03-02T12:00:00Z
    objects:
      - apiVersion: operators.coreos.com/v1alpha1
        kind: Subscription
        metadata: {name: kafka, namespace: operators}
        status: {conditions: [{type: InstallPlanPending, status: "True", reason: RequiresApproval}]}
      - apiVersion: operators.coreos.com/v1alpha1
        kind: ClusterServiceVersion
        metadata: {name: etcd.v2, namespace: operators}
        status:
          phase: Installing
          conditions:
            - {phase: Installing, lastTransitionTime: "2026-01-01T00:00:00Z"}
            - {phase: Succeeded, lastTransitionTime: "2026-01-01T00:01:00Z"}
            - {phase: Installing, lastTransitionTime: "2026-03-02T11:58:00Z"}
      - apiVersion: operators.coreos.com/v1alpha1
        kind: ClusterServiceVersion
        metadata: {name: etcd.v2, namespace: shop, labels: {olm.copiedFrom: operators}}
        status: {phase: Failed}
    expect: []
