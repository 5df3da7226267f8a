apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
documentation: https://prometheus-operator.dev/docs/api-reference/api/
states:
  - kinds: &kinds
      - Alertmanager.monitoring.coreos.com
      - Prometheus.monitoring.coreos.com
      - PrometheusAgent.monitoring.coreos.com
      - ThanosRuler.monitoring.coreos.com
    healthy: {Available: "True", Reconciled: "True"}
    leftToRules: {Available: ["False", Degraded], Reconciled: "False"}
rules:
  - code: ALERTING_NOT_READY
    description: a Prometheus, Alertmanager or ThanosRuler is Available
    kinds: *kinds
    variables:
      available: object.condition('Available')
    when: "!object.isPaused() && object.field('spec.replicas', 1) > 0"
    require: available.status != 'False' || available.isOutdated
    grace: default
    message: "{{ available.summary() }}"
    why: alerts are not evaluated or not delivered
    remedy: &remedy
      - kubectl -n {{ object.field('metadata.namespace', 'default') }} get pods -l app.kubernetes.io/managed-by=prometheus-operator
      - read the log of the Prometheus Operator
    layer: dependencies

  - code: ALERTING_NOT_READY
    description: the operator has applied the spec
    kinds: *kinds
    variables:
      reconciled: object.condition('Reconciled')
    when: "!object.isPaused()"
    require: reconciled.status != 'False' || reconciled.isOutdated
    grace: default
    message: "{{ reconciled.summary() }}"
    why: changes to scrape targets, alerting rules and receivers are not applied
    remedy: correct the configuration that the message names, and read the log of the Prometheus Operator
    layer: dependencies

  - code: ALERTING_NOT_READY
    description: all pods of a Prometheus, Alertmanager or ThanosRuler are Ready
    kinds: *kinds
    variables:
      available: object.condition('Available')
    when: "!object.isPaused()"
    require: available.status != 'Degraded' || available.isOutdated
    grace: default
    message: "{{ available.summary() }}"
    why: some pods are not Ready, so another failure may stop alerts
    remedy: *remedy
    severity: warn
    layer: dependencies
tests:
  - name: unavailable, unreconciled and degraded instances are reported
    objects:
      - apiVersion: monitoring.coreos.com/v1
        kind: Prometheus
        metadata: {name: main, namespace: monitoring}
        status: {conditions: [{type: Available, status: "False", reason: NoPodReady}]}
      - apiVersion: monitoring.coreos.com/v1
        kind: Alertmanager
        metadata: {name: main, namespace: monitoring}
        status: {conditions: [{type: Available, status: "True"}, {type: Reconciled, status: "False", message: undefined receiver}]}
      - apiVersion: monitoring.coreos.com/v1
        kind: ThanosRuler
        metadata: {name: main, namespace: monitoring}
        status: {conditions: [{type: Available, status: Degraded, reason: SomePodsNotReady}]}
    expect:
      - {code: ALERTING_NOT_READY, object: Prometheus monitoring/main, message: NoPodReady}
      - {code: ALERTING_NOT_READY, object: Alertmanager monitoring/main, message: undefined receiver}
      - {code: ALERTING_NOT_READY, object: ThanosRuler monitoring/main, message: SomePodsNotReady}
  - name: available instances and instances that are scaled to zero pass
    objects:
      - apiVersion: monitoring.coreos.com/v1
        kind: Prometheus
        metadata: {name: main, namespace: monitoring}
        status: {conditions: [{type: Available, status: "True"}, {type: Reconciled, status: "True"}]}
      - apiVersion: monitoring.coreos.com/v1
        kind: Alertmanager
        metadata: {name: main, namespace: monitoring}
        spec: {replicas: 0}
        status: {conditions: [{type: Available, status: "False", reason: NoPodReady}]}
    expect: []
