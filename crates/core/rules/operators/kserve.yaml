apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
documentation: https://pkg.go.dev/github.com/kserve/kserve/pkg/apis/serving/v1beta1
states:
  - kinds: [InferenceService.serving.kserve.io]
    healthy: {Ready: "True"}
    leftToRules: {Ready: ["False", Unknown]}
rules:
  - code: INFERENCE_NOT_READY
    description: an InferenceService is Ready
    kinds: [InferenceService.serving.kserve.io]
    variables:
      ready: object.condition('Ready')
      predictor: object.condition('PredictorReady')
    when: object.annotation('serving.kserve.io/stop') != 'true' && ready.reason != 'Stopped'
    require: ready.status != 'False'
    grace: default
    message: "{{ predictor.status == 'False' && ready.message == '' ? predictor.summary() : ready.summary() }}"
    why: requests to the model fail
    remedy: >-
      kubectl -n {{ object.field('metadata.namespace', 'default') }} get pods
      -l serving.kserve.io/inferenceservice={{ object.metadata.name }}
    layer: dependencies

  - code: INFERENCE_NOT_READY
    description: an InferenceService starts within an hour
    kinds: [InferenceService.serving.kserve.io]
    when: object.annotation('serving.kserve.io/stop') != 'true'
    require: object.condition('Ready').status != 'Unknown'
    grace: 1h
    message: "{{ object.condition('Ready').summary() }}"
    why: requests to the model fail, or an earlier model serves them
    remedy: >-
      kubectl -n {{ object.field('metadata.namespace', 'default') }} get pods
      -l serving.kserve.io/inferenceservice={{ object.metadata.name }}
    layer: dependencies

  - code: INFERENCE_NOT_READY
    description: an InferenceService has loaded its latest model
    kinds: [InferenceService.serving.kserve.io]
    variables:
      transition: object.field('status.modelStatus.transitionStatus', '')
    when: object.annotation('serving.kserve.io/stop') != 'true'
    require: "!(transition in ['BlockedByFailedLoad', 'InvalidSpec'])"
    grace: default
    message: >-
      status.modelStatus.transitionStatus is {{ transition }}:
      {{ object.field('status.modelStatus.lastFailureInfo.message', '') }}
    why: the latest model is not served; an earlier model may still serve the requests
    remedy: check the storageUri, the model format and the runtime in spec.predictor
    severity: warn
    layer: dependencies

tests:
  - name: models that do not start or load are reported
    objects:
      - apiVersion: serving.kserve.io/v1beta1
        kind: InferenceService
        metadata: {name: failed, namespace: ml}
        status: {conditions: [{type: Ready, status: "False", reason: RevisionMissing}]}
      - apiVersion: serving.kserve.io/v1beta1
        kind: InferenceService
        metadata: {name: pending, namespace: ml}
        status: {conditions: [{type: Ready, status: Unknown}]}
      - apiVersion: serving.kserve.io/v1beta1
        kind: InferenceService
        metadata: {name: outdated, namespace: ml}
        status:
          conditions: [{type: Ready, status: "True"}]
          modelStatus: {transitionStatus: BlockedByFailedLoad, lastFailureInfo: {message: no such bucket}}
    expect:
      - {code: INFERENCE_NOT_READY, object: InferenceService ml/failed}
      - {code: INFERENCE_NOT_READY, object: InferenceService ml/pending}
      - {code: INFERENCE_NOT_READY, object: InferenceService ml/outdated, message: no such bucket}
  - name: a stopped model and a model that is loading pass
    now: 2026-03-02T12:00:00Z
    objects:
      - apiVersion: serving.kserve.io/v1beta1
        kind: InferenceService
        metadata: {name: stopped, namespace: ml, annotations: {serving.kserve.io/stop: "true"}}
        status: {conditions: [{type: Ready, status: "False", reason: Stopped}]}
      - apiVersion: serving.kserve.io/v1beta1
        kind: InferenceService
        metadata: {name: loading, namespace: ml}
        status:
          conditions: [{type: Ready, status: Unknown, lastTransitionTime: "2026-03-02T11:40:00Z"}]
          modelStatus: {transitionStatus: InProgress}
    expect: []
