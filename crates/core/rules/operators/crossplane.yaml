# Composite resources and claims have their own API groups, so the generic conventions check them.
apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
documentation: https://docs.crossplane.io/latest/managed-resources/managed-resources/#conditions
states:
  - kinds: ["*.crossplane.io", "*.upbound.io"]
    healthy: {Ready: "True", Synced: "True"}
    leftToRules: {Ready: "False", Synced: "False"}
rules:
  - code: CLOUD_RESOURCE_NOT_READY
    description: a managed resource is Synced
    kinds: ["*.crossplane.io", "*.upbound.io"]
    variables:
      synced: object.condition('Synced')
      ready: object.condition('Ready')
    when: object.annotation('crossplane.io/paused') != 'true'
    require: synced.status != 'False' || synced.reason == 'ReconcilePaused'
    grace: default
    # Each new error message resets the lastTransitionTime of Synced.
    since: >-
      ready.status == 'True' ? synced.lastTransitionTime
      : ready.status == '' ? object.field('metadata.creationTimestamp', '') : ready.lastTransitionTime
    message: "{{ synced.summary() }}"
    why: Crossplane cannot create, read or update the external resource
    remedy: check spec.forProvider, and the credentials in the ProviderConfig
    layer: dependencies

  - code: CLOUD_RESOURCE_NOT_READY
    description: a managed resource is Ready
    kinds: ["*.crossplane.io", "*.upbound.io"]
    variables:
      ready: object.condition('Ready')
    when: object.annotation('crossplane.io/paused') != 'true'
    require: ready.status != 'False' || ready.reason == 'Creating'
    grace: default
    message: "{{ ready.summary() }}"
    why: applications that use the external resource may fail
    remedy: check the state of the external resource at its provider
    layer: dependencies

  - code: CLOUD_RESOURCE_NOT_READY
    description: a managed resource is created within an hour
    kinds: ["*.crossplane.io", "*.upbound.io"]
    when: object.annotation('crossplane.io/paused') != 'true'
    require: object.condition('Ready').reason != 'Creating'
    grace: 1h
    message: "{{ object.condition('Ready').summary() }}"
    why: applications that need the external resource cannot use it
    remedy: check the state of the external resource at its provider
    layer: dependencies

  - code: OPERATOR_INSTALL_FAILED
    description: a package is Installed and Healthy
    kinds: [Provider.pkg.crossplane.io, Function.pkg.crossplane.io, Configuration.pkg.crossplane.io]
    variables:
      failed: "['Installed', 'Healthy'].map(t, object.condition(t)).filter(c, c.status in ['False', 'Unknown'])"
    when: >-
      object.annotation('crossplane.io/paused') != 'true'
      && object.condition('Installed').reason != 'InactivePackageRevision'
    require: failed.size() == 0
    grace: default
    message: "{{ failed[0].summary() }}"
    why: resources that need this package are not reconciled
    remedy: kubectl get pkgrev
    layer: dependencies

tests:
  - name: failed resources and an unhealthy provider are reported
    now: 2026-03-02T12:00:00Z
    objects:
      - apiVersion: s3.aws.upbound.io/v1beta1
        kind: Bucket
        metadata: {name: assets, creationTimestamp: "2026-03-01T00:00:00Z"}
        status:
          conditions: [{type: Synced, status: "False", message: access denied, lastTransitionTime: "2026-03-02T11:59:00Z"}]
      - apiVersion: rds.aws.upbound.io/v1beta1
        kind: Instance
        metadata: {name: orders}
        status: {conditions: [{type: Ready, status: "False", reason: Unavailable}]}
      - apiVersion: rds.aws.upbound.io/v1beta1
        kind: Instance
        metadata: {name: new}
        status: {conditions: [{type: Ready, status: "False", reason: Creating, lastTransitionTime: "2026-03-02T09:00:00Z"}]}
      - apiVersion: pkg.crossplane.io/v1
        kind: Provider
        metadata: {name: aws}
        status: {conditions: [{type: Installed, status: "True"}, {type: Healthy, status: "False"}]}
    expect:
      - {code: CLOUD_RESOURCE_NOT_READY, object: Bucket assets, message: access denied}
      - {code: CLOUD_RESOURCE_NOT_READY, object: Instance orders}
      - {code: CLOUD_RESOURCE_NOT_READY, object: Instance new}
      - {code: OPERATOR_INSTALL_FAILED, object: Provider aws}
  - name: a paused resource, a slow creation and a healthy provider pass
    now: 2026-03-02T12:00:00Z
    objects:
      - apiVersion: s3.aws.upbound.io/v1beta1
        kind: Bucket
        metadata: {name: assets, annotations: {crossplane.io/paused: "true"}}
        status: {conditions: [{type: Synced, status: "False", reason: ReconcilePaused}]}
      - apiVersion: rds.aws.upbound.io/v1beta1
        kind: Instance
        metadata: {name: new}
        status: {conditions: [{type: Ready, status: "False", reason: Creating, lastTransitionTime: "2026-03-02T11:35:00Z"}]}
      - apiVersion: pkg.crossplane.io/v1
        kind: Provider
        metadata: {name: aws}
        status: {conditions: [{type: Installed, status: "True"}, {type: Healthy, status: "True"}]}
    expect: []
