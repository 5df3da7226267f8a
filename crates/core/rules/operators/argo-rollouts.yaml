apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
documentation: https://pkg.go.dev/github.com/argoproj/argo-rollouts/pkg/apis/rollouts/v1alpha1
states:
  - kinds: [Rollout.argoproj.io]
    # A canary may take days. A Rollout becomes Degraded when it exceeds its own progress deadline.
    healthy:
      status.phase: [Healthy, Paused, Progressing]
      status.blueGreen: "*"
      status.canary: "*"
      Available: "*"
      Healthy: "*"
      Progressing: "*"
  - kinds: [AnalysisRun.argoproj.io, Experiment.argoproj.io]
    # Without a count or a duration, they run until they are stopped.
    healthy: {status.phase: [Successful, Running]}
    transient: {status.phase: Pending}
    grace: 1h
rules:
  - code: ROLLOUT_FAILED
    description: a Rollout is not Degraded
    kinds: [Rollout.argoproj.io]
    when: "!object.field('spec.paused', false)"
    require: object.field('status.phase', '') != 'Degraded'
    message: "status.phase is Degraded: {{ object.field('status.message', '') }}"
    why: the new version is not deployed
    remedy: kubectl argo rollouts get rollout {{ object.metadata.name }} -n {{ object.field('metadata.namespace', 'default') }}
    layer: dependencies

  - code: ROLLOUT_FAILED
    description: a Rollout without status.phase (before Argo Rollouts 1.0) is valid, was not aborted and did not time out
    kinds: [Rollout.argoproj.io]
    variables:
      failed: >-
        object.field('status.conditions', [])
        .filter(c, c.field('reason', '') in ['InvalidSpec', 'RolloutAborted', 'ProgressDeadlineExceeded'])
    when: object.field('status.phase', '') == '' && !object.field('spec.paused', false)
    require: failed.size() == 0
    message: "{{ failed[0].summary() }}"
    why: the new version is not deployed
    remedy: kubectl argo rollouts get rollout {{ object.metadata.name }} -n {{ object.field('metadata.namespace', 'default') }}
    layer: dependencies

  # A Rollout that loses its pods after an update stays in the phase Progressing.
  - code: ROLLOUT_FAILED
    description: a Rollout has an available pod
    kinds: [Rollout.argoproj.io]
    when: object.field('spec.replicas', 1) > 0 && !object.field('spec.paused', false)
    require: object.condition('Available').status != 'False' || object.field('status.availableReplicas', 0) > 0
    grace: default
    message: "no pod is available; {{ object.condition('Available').summary() }}"
    why: requests to this workload fail
    remedy: kubectl argo rollouts get rollout {{ object.metadata.name }} -n {{ object.field('metadata.namespace', 'default') }}
    layer: dependencies
    impact: unavailable

  # A run with an owner is the history of that owner, which reports the result.
  - code: ROLLOUT_FAILED
    description: an AnalysisRun or Experiment of the last 24 hours that has no owner did not fail
    kinds: [AnalysisRun.argoproj.io, Experiment.argoproj.io]
    variables:
      created: object.field('metadata.creationTimestamp', '')
      phase: object.field('status.phase', '')
    when: object.field('metadata.ownerReferences', []).size() == 0 && (created == '' || age(created) < duration('24h'))
    require: "!(phase in ['Failed', 'Error'])"
    message: "status.phase is {{ phase }}: {{ object.field('status.message', '') }}"
    why: the tested version did not meet the success conditions, or could not be measured
    remedy: read the results in the status, and delete the object when you no longer need them
    severity: warn
    layer: dependencies

tests:
  - name: failed Rollouts and a failed analysis are reported
    objects:
      - apiVersion: argoproj.io/v1alpha1
        kind: Rollout
        metadata: {name: aborted, namespace: shop}
        status: {phase: Degraded, message: "RolloutAborted: the error rate is too high"}
      - apiVersion: argoproj.io/v1alpha1
        kind: Rollout
        metadata: {name: timed-out, namespace: shop}
        status: {conditions: [{type: Progressing, status: "False", reason: ProgressDeadlineExceeded}]}
      - apiVersion: argoproj.io/v1alpha1
        kind: Rollout
        metadata: {name: down, namespace: shop}
        status: {phase: Progressing, conditions: [{type: Available, status: "False"}]}
      - apiVersion: argoproj.io/v1alpha1
        kind: AnalysisRun
        metadata: {name: smoke, namespace: shop}
        status: {phase: Failed}
    expect:
      - {code: ROLLOUT_FAILED, object: Rollout shop/aborted, message: error rate}
      - {code: ROLLOUT_FAILED, object: Rollout shop/timed-out}
      - {code: ROLLOUT_FAILED, object: Rollout shop/down, message: no pod is available}
      - {code: ROLLOUT_FAILED, object: AnalysisRun shop/smoke}
  - name: a canary that waits for promotion and old analyses pass
    now: 2026-03-02T12:00:00Z
    objects:
      - apiVersion: argoproj.io/v1alpha1
        kind: Rollout
        metadata: {name: cart, namespace: shop}
        status:
          phase: Paused
          availableReplicas: 4
          conditions: [{type: Progressing, status: Unknown, reason: RolloutPaused}, {type: Available, status: "False"}]
      - apiVersion: argoproj.io/v1alpha1
        kind: AnalysisRun
        metadata:
          name: cart-3
          namespace: shop
          ownerReferences: [{apiVersion: argoproj.io/v1alpha1, kind: Rollout, name: cart}]
        status: {phase: Failed}
      - apiVersion: argoproj.io/v1alpha1
        kind: Experiment
        metadata: {name: old, namespace: shop, creationTimestamp: "2026-02-01T00:00:00Z"}
        status: {phase: Failed}
    expect: []
