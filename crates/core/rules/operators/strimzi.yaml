apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
documentation: https://strimzi.io/docs/operators/latest/configuring.html
states:
  - kinds:
      - Kafka.kafka.strimzi.io
      - KafkaBridge.kafka.strimzi.io
      - KafkaConnect.kafka.strimzi.io
      - KafkaConnector.kafka.strimzi.io
      - KafkaMirrorMaker2.kafka.strimzi.io
      - KafkaTopic.kafka.strimzi.io
      - KafkaUser.kafka.strimzi.io
    # Warning is advice, for example on a deprecated field.
    healthy: {Ready: "True", Warning: "*"}
    # Strimzi writes the status only at the end of a rolling update.
    grace: 1h
# Strimzi reports a failure as NotReady=True or as Ready=False, depending on the kind and the version.
# It resets lastTransitionTime whenever the status changes, so the grace period starts when the object is created.
rules:
  - code: DATABASE_NOT_READY
    description: a Kafka cluster is Ready
    kinds: [Kafka.kafka.strimzi.io]
    variables:
      problem: &problem "object.condition('NotReady').status == 'True' ? object.condition('NotReady') : object.condition('Ready')"
    when: object.annotation('strimzi.io/pause-reconciliation') != 'true'
    require: &ready object.condition('NotReady').status != 'True' && object.condition('Ready').status != 'False'
    grace: default
    since: &created object.field('metadata.creationTimestamp', '')
    message: "{{ problem.summary() }}"
    why: producers and consumers may fail, and changes to the cluster are not applied
    remedy:
      - kubectl -n {{ object.field('metadata.namespace', 'default') }} get pods -l strimzi.io/cluster={{ object.metadata.name }}
      - read the log of the Strimzi Cluster Operator
    layer: dependencies
    impact: degraded

  - code: MESSAGING_RESOURCE_NOT_READY
    description: a topic, user, bridge, Kafka Connect cluster or MirrorMaker is Ready
    kinds:
      - KafkaTopic.kafka.strimzi.io
      - KafkaUser.kafka.strimzi.io
      - KafkaBridge.kafka.strimzi.io
      - KafkaConnect.kafka.strimzi.io
      - KafkaMirrorMaker2.kafka.strimzi.io
    variables:
      problem: *problem
      kafka: lookup('Kafka.kafka.strimzi.io', object.label('strimzi.io/cluster'))
    # If the Kafka cluster is not Ready, only the cluster is reported.
    when: object.annotation('strimzi.io/pause-reconciliation') != 'true' && kafka.condition('NotReady').status != 'True'
    require: *ready
    grace: default
    since: *created
    message: "{{ problem.summary() }}"
    why: the spec is not applied, so clients that depend on this resource may fail
    remedy: correct the spec, or read the log of the Strimzi operator that manages this resource
    layer: dependencies

  - code: MESSAGING_RESOURCE_NOT_READY
    description: no connector or task has failed
    kinds: [KafkaConnector.kafka.strimzi.io, KafkaMirrorMaker2.kafka.strimzi.io]
    variables:
      connect: &connect lookup('KafkaConnect.kafka.strimzi.io', object.label('strimzi.io/cluster'))
      connectors: object.field('status.connectors', [object.field('status.connectorStatus', {})])
      failed: >-
        connectors.map(c, [c.field('connector', dyn({}))] + c.field('tasks', [])).flatten()
          .filter(part, part.field('state', '') == 'FAILED')
    when: &active >-
      object.annotation('strimzi.io/pause-reconciliation') != 'true'
      && !object.field('spec.pause', false) && object.field('spec.state', 'running') == 'running'
      && connect.condition('NotReady').status != 'True' && connect.field('spec.replicas', 1) > 0
    require: size(failed) == 0
    message: "a connector or one of its tasks is FAILED: {{ failed[0].field('trace', '').split('\\n')[0] }}"
    why: the connector does not copy all of its data
    remedy: read the stack trace in the status, fix the cause, and restart the connector or the task
    layer: dependencies
    impact: degraded

  - code: MESSAGING_RESOURCE_NOT_READY
    description: a KafkaConnector is Ready
    kinds: [KafkaConnector.kafka.strimzi.io]
    variables:
      problem: *problem
      connect: *connect
    when: *active
    require: *ready
    grace: default
    since: *created
    message: "{{ problem.summary() }}"
    why: the connector does not run, or runs with an old configuration
    remedy: correct spec.class or spec.config, and read the log of Kafka Connect
    layer: dependencies
tests:
  - name: a cluster that is not Ready is reported without its topics, even if the condition is new
    now: 2026-03-02T12:00:00Z
    objects:
      - apiVersion: kafka.strimzi.io/v1beta2
        kind: Kafka
        metadata: {name: events, namespace: data, creationTimestamp: 2026-01-01T00:00:00Z}
        status: {conditions: [{type: NotReady, status: "True", message: Exceeded timeout, lastTransitionTime: 2026-03-02T11:59:00Z}]}
      - apiVersion: kafka.strimzi.io/v1beta2
        kind: KafkaTopic
        metadata: {name: orders, namespace: data, labels: {strimzi.io/cluster: events}}
        status: {conditions: [{type: Ready, status: "False", reason: KafkaError}]}
    expect:
      - {code: DATABASE_NOT_READY, object: Kafka data/events, message: Exceeded timeout}
  - name: a rejected topic, a failed task and an invalid connector are reported
    objects:
      - apiVersion: kafka.strimzi.io/v1beta2
        kind: KafkaTopic
        metadata: {name: orders, namespace: data}
        status: {conditions: [{type: Ready, status: "False", message: Decreasing partitions not supported}]}
      - apiVersion: kafka.strimzi.io/v1beta2
        kind: KafkaConnector
        metadata: {name: export, namespace: data}
        status:
          conditions: [{type: Ready, status: "True"}]
          connectorStatus: {connector: {state: RUNNING}, tasks: [{id: 0, state: FAILED, trace: "ConnectException: refused\n\tat Task"}]}
      - apiVersion: kafka.strimzi.io/v1beta2
        kind: KafkaConnector
        metadata: {name: import, namespace: data}
        status: {conditions: [{type: NotReady, status: "True", message: Failed to find any class}]}
    expect:
      - {code: MESSAGING_RESOURCE_NOT_READY, object: KafkaTopic data/orders, message: Decreasing partitions}
      - {code: MESSAGING_RESOURCE_NOT_READY, object: KafkaConnector data/export, message: "ConnectException: refused"}
      - {code: MESSAGING_RESOURCE_NOT_READY, object: KafkaConnector data/import, message: Failed to find any class}
  - name: ready, new and stopped resources pass
    now: 2026-03-02T12:00:00Z
    objects:
      - apiVersion: kafka.strimzi.io/v1beta2
        kind: Kafka
        metadata: {name: events, namespace: data, creationTimestamp: 2026-03-02T11:57:00Z}
        status: {conditions: [{type: NotReady, status: "True", reason: Creating}]}
      - apiVersion: kafka.strimzi.io/v1beta2
        kind: KafkaTopic
        metadata: {name: orders, namespace: data}
        status: {conditions: [{type: Warning, status: "True"}, {type: Ready, status: "True"}]}
      - apiVersion: kafka.strimzi.io/v1beta2
        kind: KafkaConnector
        metadata: {name: export, namespace: data}
        spec: {state: stopped}
        status: {connectorStatus: {tasks: [{id: 0, state: FAILED}]}}
    expect: []
