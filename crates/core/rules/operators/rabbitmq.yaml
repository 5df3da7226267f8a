apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
documentation: https://www.rabbitmq.com/kubernetes/operator/operator-overview
states:
  - kinds: [RabbitmqCluster.rabbitmq.com]
    # NoWarnings is advice on the spec.
    healthy: {AllReplicasReady: "True", ClusterAvailable: "True", ReconcileSuccess: "True", NoWarnings: "*"}
    leftToRules: {AllReplicasReady: "False"}
  - kinds: ["*.rabbitmq.com"]
    healthy: {Ready: "True"}
    leftToRules: {Ready: "False"}
rules:
  - code: DATABASE_NOT_READY
    description: a RabbitmqCluster accepts connections
    kinds: [RabbitmqCluster.rabbitmq.com]
    variables:
      available: object.condition('ClusterAvailable')
    when: &running object.field('spec.replicas', 1) > 0 && object.label('rabbitmq.com/pauseReconciliation') != 'true'
    require: available.status != 'False'
    grace: default
    message: "{{ available.summary() }}"
    why: applications cannot connect to this message broker
    remedy: &remedy
      - kubectl -n {{ object.field('metadata.namespace', 'default') }} get pods -l app.kubernetes.io/name={{ object.metadata.name }}
      - read the logs of the pods that are not Ready
    layer: dependencies
    impact: unavailable

  - code: DATABASE_NOT_READY
    description: all pods of a RabbitmqCluster are Ready
    kinds: [RabbitmqCluster.rabbitmq.com]
    variables:
      replicas: object.condition('AllReplicasReady')
    when: *running
    require: replicas.status != 'False'
    grace: default
    message: "{{ replicas.summary() }}"
    why: applications that use this message broker may fail
    remedy: *remedy
    layer: dependencies
    impact: degraded

  - code: DATABASE_DEGRADED
    description: the operator has applied the spec of a RabbitmqCluster
    kinds: [RabbitmqCluster.rabbitmq.com]
    variables:
      reconciled: object.condition('ReconcileSuccess')
    when: *running
    require: reconciled.status != 'False' || object.condition('AllReplicasReady').status == 'False'
    grace: default
    message: "{{ reconciled.summary() }}"
    why: the message broker does not match the spec
    remedy: correct the spec, or read the log of the RabbitMQ Cluster Operator
    severity: warn
    layer: dependencies

  - code: MESSAGING_RESOURCE_NOT_READY
    description: a resource of the Messaging Topology Operator is Ready
    kinds:
      - Binding.rabbitmq.com
      - Exchange.rabbitmq.com
      - Federation.rabbitmq.com
      - OperatorPolicy.rabbitmq.com
      - Permission.rabbitmq.com
      - Policy.rabbitmq.com
      - Queue.rabbitmq.com
      - SchemaReplication.rabbitmq.com
      - Shovel.rabbitmq.com
      - SuperStream.rabbitmq.com
      - TopicPermission.rabbitmq.com
      - User.rabbitmq.com
      - Vhost.rabbitmq.com
    variables:
      ready: object.condition('Ready')
      cluster: >-
        lookup('RabbitmqCluster.rabbitmq.com',
          object.field('spec.rabbitmqClusterReference.namespace', object.field('metadata.namespace', '')),
          object.field('spec.rabbitmqClusterReference.name', ''))
    # If the cluster is unavailable, only the cluster is reported.
    require: ready.status != 'False' || cluster.condition('ClusterAvailable').status == 'False'
    grace: default
    message: "{{ ready.summary() }}"
    why: the resource is missing in RabbitMQ, or differs from the spec
    remedy: correct the spec, or read the log of the Messaging Topology Operator
    layer: dependencies
tests:
  - name: an unavailable cluster is reported without its queues
    objects:
      - apiVersion: rabbitmq.com/v1beta1
        kind: RabbitmqCluster
        metadata: {name: jobs, namespace: data}
        status: {conditions: [{type: ClusterAvailable, status: "False", reason: NoEndpointsAvailable}]}
      - apiVersion: rabbitmq.com/v1beta1
        kind: Queue
        metadata: {name: mail, namespace: data}
        spec: {rabbitmqClusterReference: {name: jobs}}
        status: {conditions: [{type: Ready, status: "False"}]}
    expect:
      - {code: DATABASE_NOT_READY, object: RabbitmqCluster data/jobs, message: NoEndpointsAvailable}
  - name: a missing pod, a rejected change and a rejected queue are reported
    objects:
      - apiVersion: rabbitmq.com/v1beta1
        kind: RabbitmqCluster
        metadata: {name: jobs, namespace: data}
        status: {conditions: [{type: AllReplicasReady, status: "False", message: 2/3 Pods ready}]}
      - apiVersion: rabbitmq.com/v1beta1
        kind: RabbitmqCluster
        metadata: {name: events, namespace: data}
        status: {conditions: [{type: ReconcileSuccess, status: "False", message: scale down not supported}]}
      - apiVersion: rabbitmq.com/v1beta1
        kind: Queue
        metadata: {name: mail, namespace: data}
        status: {conditions: [{type: Ready, status: "False", reason: FailedCreateOrUpdate}]}
    expect:
      - {code: DATABASE_NOT_READY, object: RabbitmqCluster data/jobs, message: 2/3 Pods ready}
      - {code: DATABASE_DEGRADED, object: RabbitmqCluster data/events, message: scale down}
      - {code: MESSAGING_RESOURCE_NOT_READY, object: Queue data/mail, message: FailedCreateOrUpdate}
  - name: a cluster with advice, a cluster that is scaled to zero and a ready queue pass
    objects:
      - apiVersion: rabbitmq.com/v1beta1
        kind: RabbitmqCluster
        metadata: {name: jobs, namespace: data}
        status: {conditions: [{type: AllReplicasReady, status: "True"}, {type: NoWarnings, status: "False"}]}
      - apiVersion: rabbitmq.com/v1beta1
        kind: RabbitmqCluster
        metadata: {name: staging, namespace: data}
        spec: {replicas: 0}
        status: {conditions: [{type: ClusterAvailable, status: "False"}]}
      - {apiVersion: rabbitmq.com/v1beta1, kind: Queue, metadata: {name: mail, namespace: data}, status: {conditions: [{type: Ready, status: "True"}]}}
    expect: []
