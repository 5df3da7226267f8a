apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
documentation: https://pkg.go.dev/github.com/argoproj/argo-cd/v3/pkg/apis/application/v1alpha1
states:
  - kinds: [Application.argoproj.io]
    healthy:
      status.health.status: [Healthy, Suspended]
      # An Application without automatic sync is OutOfSync until someone syncs it.
      status.sync.status: [Synced, OutOfSync]
      status.conditions: "*"
      status.operationState: "*"
      status.resources: "*"
    transient: {status.health.status: [Progressing, Unknown], status.sync.status: Unknown}
    grace: 1h
  - kinds: [ApplicationSet.argoproj.io]
    # Each generated Application is checked on its own.
    healthy: {ErrorOccurred: "False", ResourcesUpToDate: "True", status.applicationStatus: "*", status.resources: "*"}
rules:
  - code: APPLICATION_DEGRADED
    description: an Application is not Degraded
    kinds: [Application.argoproj.io]
    variables:
      degraded: >-
        object.field('status.resources', []).filter(r, r.field('health.status', '') == 'Degraded')
        .map(r, r.field('kind', '') + ' ' + r.field('name', ''))
    require: object.field('status.health.status', '') != 'Degraded'
    message: "status.health.status is Degraded: {{ degraded }}"
    why: at least one resource of this Argo CD Application is unhealthy
    remedy: find the Degraded resource in the Application's status or in the Argo CD UI, and fix it
    layer: dependencies

  # The conditions of an Application have no status. A condition is present only while it applies.
  - code: APPLICATION_SYNC_FAILED
    description: an Application has no error condition
    kinds: [Application.argoproj.io]
    variables:
      errors: object.field('status.conditions', []).filter(c, c.field('type', '').endsWith('Error'))
    when: object.annotation('argocd.argoproj.io/skip-reconcile') != 'true'
    require: errors.size() == 0
    grace: default
    since: errors[0].field('lastTransitionTime', '')
    message: "Argo CD reports {{ errors[0].type }}: {{ errors[0].field('message', '') }}"
    why: changes in the source repository are not deployed
    remedy: argocd app get {{ object.field('metadata.namespace', 'argocd') + '/' + object.metadata.name }}
    layer: dependencies

  - code: APPLICATION_SYNC_FAILED
    description: the last sync of an Application that is OutOfSync did not fail
    kinds: [Application.argoproj.io]
    when: >-
      object.field('status.sync.status', '') == 'OutOfSync'
      && object.annotation('argocd.argoproj.io/skip-reconcile') != 'true'
    require: "!(object.field('status.operationState.phase', '') in ['Failed', 'Error'])"
    grace: default
    since: object.field('status.operationState.finishedAt', '')
    message: "the last sync failed: {{ object.field('status.operationState.message', '') }}"
    why: the cluster does not match the configuration in the source repository
    remedy: argocd app get {{ object.field('metadata.namespace', 'argocd') + '/' + object.metadata.name }} --show-operation
    layer: dependencies

  - code: APPLICATION_SYNC_FAILED
    description: an ApplicationSet generates its Applications
    kinds: [ApplicationSet.argoproj.io]
    variables:
      error: object.condition('ErrorOccurred')
      upToDate: object.condition('ResourcesUpToDate')
    require: error.status != 'True' && upToDate.status != 'False'
    grace: default
    message: "{{ error.status == 'True' ? error.summary() : upToDate.summary() }}"
    why: the Applications of this ApplicationSet are not created or updated
    remedy: check spec.generators, spec.template and the log of the ApplicationSet controller
    layer: dependencies

tests:
  - name: Degraded Applications and failed syncs are reported
    objects:
      - apiVersion: argoproj.io/v1alpha1
        kind: Application
        metadata: {name: degraded, namespace: argocd}
        status: {health: {status: Degraded}, resources: [{kind: Deployment, name: cart, health: {status: Degraded}}]}
      - apiVersion: argoproj.io/v1alpha1
        kind: Application
        metadata: {name: unknown, namespace: argocd}
        status: {health: {status: Healthy}, conditions: [{type: ComparisonError, message: authentication required}]}
      - apiVersion: argoproj.io/v1alpha1
        kind: Application
        metadata: {name: rejected, namespace: argocd}
        status: {sync: {status: OutOfSync}, operationState: {phase: Failed, message: a field is immutable}}
      - apiVersion: argoproj.io/v1alpha1
        kind: ApplicationSet
        metadata: {name: teams, namespace: argocd}
        status: {conditions: [{type: ErrorOccurred, status: "True", message: the generator failed}]}
    expect:
      - {code: APPLICATION_DEGRADED, object: Application argocd/degraded, message: Deployment cart}
      - {code: APPLICATION_SYNC_FAILED, object: Application argocd/unknown, message: authentication required}
      - {code: APPLICATION_SYNC_FAILED, object: Application argocd/rejected, message: immutable}
      - {code: APPLICATION_SYNC_FAILED, object: ApplicationSet argocd/teams, message: the generator failed}
  - name: warnings, a pending manual sync and an old failure of a Synced Application pass
    objects:
      - apiVersion: argoproj.io/v1alpha1
        kind: Application
        metadata: {name: manual, namespace: argocd}
        status: {sync: {status: OutOfSync}, conditions: [{type: OrphanedResourceWarning}]}
      - apiVersion: argoproj.io/v1alpha1
        kind: Application
        metadata: {name: reverted, namespace: argocd}
        status: {health: {status: Healthy}, sync: {status: Synced}, operationState: {phase: Failed}}
      - apiVersion: argoproj.io/v1alpha1
        kind: ApplicationSet
        metadata: {name: teams, namespace: argocd}
        status: {conditions: [{type: ErrorOccurred, status: "False"}, {type: ResourcesUpToDate, status: "True"}]}
    expect: []
