apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
documentation: https://fluxcd.io/flux/components/
states:
  - kinds: ["*.toolkit.fluxcd.io"]
    # A failed Helm test makes Ready False, unless the HelmRelease ignores such failures.
    healthy: {Ready: "True", TestSuccess: "*"}
    leftToRules: {Ready: ["False", Unknown]}
rules:
  - code: RELEASE_NOT_READY
    description: a Kustomization or HelmRelease does not wait for a dependency
    kinds: [Kustomization.kustomize.toolkit.fluxcd.io, HelmRelease.helm.toolkit.fluxcd.io]
    variables:
      ready: object.condition('Ready')
    when: "!object.isPaused()"
    require: ready.reason != 'DependencyNotReady' || !ready.message.endsWith('is not ready') || ready.isOutdated
    grace: default
    message: "{{ ready.summary() }}"
    why: changes in the source repository are not deployed until the dependency is Ready
    remedy: flux get all -A --status-selector ready=false
    # The dependency has its own finding.
    severity: warn
    layer: dependencies

  - code: RELEASE_NOT_READY
    description: a Flux resource is Ready
    kinds:
      - Kustomization.kustomize.toolkit.fluxcd.io
      - HelmRelease.helm.toolkit.fluxcd.io
      - GitRepository.source.toolkit.fluxcd.io
      - OCIRepository.source.toolkit.fluxcd.io
      - HelmRepository.source.toolkit.fluxcd.io
      - HelmChart.source.toolkit.fluxcd.io
      - Bucket.source.toolkit.fluxcd.io
      - "*.toolkit.fluxcd.io"
    variables:
      ready: object.condition('Ready')
      fetchFailed: object.condition('FetchFailed')
      isRetried: >-
        object.condition('Reconciling').reason == 'ProgressingWithRetry'
        && !(ready.reason in ['DependencyNotReady', 'SourceNotReady', 'HealthCheckCanceled'])
    when: "!object.isPaused()"
    require: ready.status != 'False' || ready.isOutdated
    grace: default
    # Each retry resets the lastTransitionTime of Ready. Only a source records when its failure began.
    since: >-
      fetchFailed.status == 'True' ? fetchFailed.lastTransitionTime
      : isRetried ? object.field('metadata.creationTimestamp', '') : ready.lastTransitionTime
    message: "{{ fetchFailed.status == 'True' ? fetchFailed.summary() : ready.summary() }}"
    why: the cluster may not match the configuration in its source repository
    remedy: >-
      flux logs --kind {{ object.kind }} --name {{ object.metadata.name }}
      -n {{ object.field('metadata.namespace', 'default') }} --level error
    layer: dependencies

  - code: RELEASE_NOT_READY
    description: a reconciliation finishes within an hour
    kinds: ["*.toolkit.fluxcd.io"]
    when: "!object.isPaused()"
    require: object.condition('Ready').status != 'Unknown'
    grace: 1h
    message: "{{ object.condition('Ready').summary() }}"
    why: the cluster may not match the configuration in its source repository
    remedy: flux check
    layer: dependencies

tests:
  - name: failures are reported although each retry resets the Ready condition
    now: 2026-03-02T12:00:00Z
    objects:
      - apiVersion: source.toolkit.fluxcd.io/v1
        kind: GitRepository
        metadata: {name: config, namespace: flux-system}
        status:
          conditions:
            - {type: Ready, status: "False", lastTransitionTime: "2026-03-02T11:59:00Z"}
            - {type: FetchFailed, status: "True", message: access denied, lastTransitionTime: "2026-03-02T09:00:00Z"}
      - apiVersion: kustomize.toolkit.fluxcd.io/v1
        kind: Kustomization
        metadata: {name: base, namespace: flux-system, creationTimestamp: "2026-01-01T00:00:00Z"}
        status:
          conditions:
            - {type: Reconciling, status: "True", reason: ProgressingWithRetry}
            - {type: Ready, status: "False", reason: BuildFailed, lastTransitionTime: "2026-03-02T11:59:00Z"}
      - apiVersion: kustomize.toolkit.fluxcd.io/v1
        kind: Kustomization
        metadata: {name: apps, namespace: flux-system}
        status:
          conditions:
            - {type: Ready, status: "False", reason: DependencyNotReady, message: dependency 'flux-system/base' is not ready}
      - apiVersion: helm.toolkit.fluxcd.io/v2
        kind: HelmRelease
        metadata: {name: cart, namespace: shop}
        status: {conditions: [{type: Ready, status: Unknown, lastTransitionTime: "2026-03-02T09:00:00Z"}]}
    expect:
      - {code: RELEASE_NOT_READY, object: GitRepository flux-system/config, message: access denied}
      - {code: RELEASE_NOT_READY, object: Kustomization flux-system/base, message: BuildFailed}
      - {code: RELEASE_NOT_READY, object: Kustomization flux-system/apps}
      - {code: RELEASE_NOT_READY, object: HelmRelease shop/cart}
  - name: a short outage of a source, a running upgrade and a suspended Kustomization pass
    now: 2026-03-02T12:00:00Z
    objects:
      - apiVersion: source.toolkit.fluxcd.io/v1
        kind: GitRepository
        metadata: {name: config, namespace: flux-system}
        status:
          conditions:
            - {type: Ready, status: "False"}
            - {type: FetchFailed, status: "True", lastTransitionTime: "2026-03-02T11:58:00Z"}
      - apiVersion: helm.toolkit.fluxcd.io/v2
        kind: HelmRelease
        metadata: {name: cart, namespace: shop}
        status: {conditions: [{type: Ready, status: Unknown, lastTransitionTime: "2026-03-02T11:45:00Z"}]}
      - apiVersion: kustomize.toolkit.fluxcd.io/v1
        kind: Kustomization
        metadata: {name: apps, namespace: flux-system}
        spec: {suspend: true}
        status: {conditions: [{type: Ready, status: "False"}]}
    expect: []
