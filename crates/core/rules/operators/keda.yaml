# KEDA's conditions have no lastTransitionTime, so the grace period starts when the object is created.
apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
documentation: https://keda.sh/docs/latest/reference/scaledobject-spec/
states:
  - kinds: [ScaledObject.keda.sh, ScaledJob.keda.sh]
    # Active is False while there is no load.
    healthy: {Ready: "True", Active: "*"}
    leftToRules: {Ready: ["False", Unknown]}
rules:
  - code: SCALER_NOT_READY
    description: a ScaledObject or ScaledJob is Ready
    kinds: [ScaledObject.keda.sh, ScaledJob.keda.sh]
    when: object.condition('Paused').status != 'True' && !object.isPaused()
    require: object.condition('Ready').status != 'False'
    grace: default
    message: "{{ object.condition('Ready').summary() }}"
    why: KEDA does not scale the workload when the load changes
    remedy: check spec.scaleTargetRef, spec.triggers and the log of the KEDA operator
    layer: dependencies

  - code: SCALER_NOT_READY
    description: all triggers of a ScaledObject or ScaledJob work
    kinds: [ScaledObject.keda.sh, ScaledJob.keda.sh]
    variables:
      ready: object.condition('Ready')
      fallback: object.condition('Fallback')
    when: object.condition('Paused').status != 'True' && !object.isPaused()
    require: ready.status != 'Unknown' && fallback.status != 'True'
    grace: default
    message: "{{ fallback.status == 'True' ? fallback.summary() : ready.summary() }}"
    why: the number of replicas may not follow the load
    remedy: check spec.triggers and the log of the KEDA operator
    severity: warn
    layer: dependencies

tests:
  - name: a missing target and a failing trigger are reported
    objects:
      - apiVersion: keda.sh/v1alpha1
        kind: ScaledObject
        metadata: {name: worker, namespace: shop}
        status: {conditions: [{type: Ready, status: "False", reason: ScaledObjectCheckFailed}]}
      - apiVersion: keda.sh/v1alpha1
        kind: ScaledObject
        metadata: {name: cart, namespace: shop}
        status: {conditions: [{type: Ready, status: "True"}, {type: Fallback, status: "True"}]}
    expect:
      - {code: SCALER_NOT_READY, object: ScaledObject shop/worker}
      - {code: SCALER_NOT_READY, object: ScaledObject shop/cart, message: Fallback}
  - name: an idle scaler and a paused scaler pass
    objects:
      - apiVersion: keda.sh/v1alpha1
        kind: ScaledJob
        metadata: {name: idle, namespace: shop}
        status: {conditions: [{type: Ready, status: "True"}, {type: Active, status: "False"}, {type: Fallback, status: Unknown}]}
      - apiVersion: keda.sh/v1alpha1
        kind: ScaledObject
        metadata: {name: paused, namespace: shop}
        status: {conditions: [{type: Ready, status: Unknown}, {type: Paused, status: "True"}]}
    expect: []
