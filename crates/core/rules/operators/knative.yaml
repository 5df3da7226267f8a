# An object that a Knative or KServe resource owns, such as a Revision, is not checked. The owner reports its failure.
apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
documentation: https://github.com/knative/specs/blob/main/specs/common/error-signalling.md
states:
  - kinds: ["*.knative.dev"]
    healthy: {Ready: "True"}
    leftToRules: {Ready: ["False", Unknown]}
rules:
  - code: KNATIVE_NOT_READY
    description: a Knative resource has not failed
    kinds: [Service.serving.knative.dev, "*.knative.dev"]
    when: "!object.field('metadata.ownerReferences', []).exists(o, o.field('apiVersion', '').matches('knative.dev/|kserve.io/'))"
    require: object.condition('Ready').status != 'False'
    grace: default
    message: "{{ object.condition('Ready').summary() }}"
    why: requests or events may not be delivered, or the latest change is not deployed
    remedy: kubectl -n {{ object.field('metadata.namespace', 'default') }} get knative
    layer: dependencies

  - code: KNATIVE_NOT_READY
    description: a Knative resource becomes Ready within 30 minutes, except during a gradual rollout
    kinds: [Service.serving.knative.dev, "*.knative.dev"]
    variables:
      ready: object.condition('Ready')
    when: "!object.field('metadata.ownerReferences', []).exists(o, o.field('apiVersion', '').matches('knative.dev/|kserve.io/'))"
    require: ready.status in ['', 'True', 'False'] || ready.reason == 'RolloutInProgress'
    grace: 30m
    message: "{{ ready.summary() }}"
    why: requests or events may not be delivered, or the latest change is not deployed
    remedy: kubectl -n {{ object.field('metadata.namespace', 'default') }} get knative
    layer: dependencies

tests:
  - name: a failed Service and a Broker that never becomes Ready are reported
    objects:
      - apiVersion: serving.knative.dev/v1
        kind: Service
        metadata: {name: cart, namespace: shop}
        status: {conditions: [{type: Ready, status: "False", reason: RevisionFailed}]}
      - apiVersion: eventing.knative.dev/v1
        kind: Broker
        metadata: {name: default, namespace: shop}
        status: {conditions: [{type: Ready, status: Unknown}]}
    expect:
      - {code: KNATIVE_NOT_READY, object: Service shop/cart, message: RevisionFailed}
      - {code: KNATIVE_NOT_READY, object: Broker shop/default}
  - name: a gradual rollout and an old failed Revision pass
    objects:
      - apiVersion: serving.knative.dev/v1
        kind: Service
        metadata: {name: cart, namespace: shop}
        status: {conditions: [{type: Ready, status: Unknown, reason: RolloutInProgress}]}
      - apiVersion: serving.knative.dev/v1
        kind: Revision
        metadata:
          name: cart-00001
          namespace: shop
          ownerReferences: [{apiVersion: serving.knative.dev/v1, kind: Configuration, name: cart}]
        status: {conditions: [{type: Ready, status: "False"}]}
    expect: []
