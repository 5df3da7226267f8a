apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
documentation: https://www.elastic.co/docs/reference/cloud-on-k8s/api-docs
states:
  - kinds: [Elasticsearch.elasticsearch.k8s.elastic.co]
    healthy: {status.health: green, status.phase: Ready, ReconciliationComplete: "True"}
    transient: {status.health: unknown, status.phase: [ApplyingChanges, MigratingData], ReconciliationComplete: "False"}
    leftToRules: {status.health: [red, yellow]}
    # The nodes restart, or hand over their shards, one after the other.
    grace: 12h
  - kinds: &applications
      - Agent.agent.k8s.elastic.co
      - ApmServer.apm.k8s.elastic.co
      - Beat.beat.k8s.elastic.co
      - ElasticMapsServer.maps.k8s.elastic.co
      - EnterpriseSearch.enterprisesearch.k8s.elastic.co
      - Kibana.kibana.k8s.elastic.co
      - Logstash.logstash.k8s.elastic.co
    healthy: {status.health: green}
    transient: {status.health: yellow}
    leftToRules: {status.health: red}
rules:
  - code: DATABASE_NOT_READY
    description: the health of an Elasticsearch cluster is not red
    kinds: [Elasticsearch.elasticsearch.k8s.elastic.co]
    when: &managed object.annotation('eck.k8s.elastic.co/managed') != 'false'
    require: object.field('status.health', '') != 'red'
    grace: default
    message: "status.health is red: at least one primary shard is not assigned"
    why: some data cannot be read or written
    remedy: &remedy
      - kubectl -n {{ object.field('metadata.namespace', 'default') }} get pods -l elasticsearch.k8s.elastic.co/cluster-name={{ object.metadata.name }}
      - request GET _cluster/allocation/explain from Elasticsearch to see why a shard is not assigned
    layer: dependencies
    impact: unavailable

  - code: DATABASE_NOT_READY
    description: the operator can reach an Elasticsearch cluster
    kinds: [Elasticsearch.elasticsearch.k8s.elastic.co]
    variables:
      reachable: object.condition('ElasticsearchIsReachable')
    when: *managed
    require: reachable.status != 'False'
    grace: default
    message: "{{ reachable.summary() }}"
    why: applications probably cannot reach Elasticsearch either
    remedy: kubectl -n {{ object.field('metadata.namespace', 'default') }} get pods -l elasticsearch.k8s.elastic.co/cluster-name={{ object.metadata.name }}
    layer: dependencies
    impact: unavailable

  - code: DATABASE_DEGRADED
    description: the operator can apply the spec of an Elasticsearch cluster
    kinds: [Elasticsearch.elasticsearch.k8s.elastic.co]
    variables:
      phase: object.field('status.phase', '')
    when: *managed
    require: "!(phase in ['Invalid', 'Stalled'])"
    message: "status.phase is {{ phase }}: {{ object.condition('ReconciliationComplete').message }}"
    why: the latest change of the spec is not applied
    remedy: correct the spec, or read the log of the Elastic operator
    severity: warn
    layer: dependencies

  - code: DATABASE_DEGRADED
    description: the health of an Elasticsearch cluster is not yellow
    kinds: [Elasticsearch.elasticsearch.k8s.elastic.co]
    when: *managed
    require: object.field('status.health', '') != 'yellow'
    # The health is yellow during every rolling restart.
    grace: 1h
    since: "[object.condition('ReconciliationComplete').lastTransitionTime, object.field('metadata.creationTimestamp', '')].max()"
    message: "status.health is yellow: at least one replica shard is not assigned"
    why: data may be lost if a node fails
    remedy: *remedy
    severity: warn
    layer: dependencies

  - code: CUSTOM_RESOURCE_NOT_READY
    description: the health of Kibana, Logstash or another Elastic application is not red
    kinds: *applications
    variables:
      elasticsearch: lookup('Elasticsearch.elasticsearch.k8s.elastic.co', object.field('spec.elasticsearchRef.name', ''))
      isScaledToZero: object.field('spec.count', object.field('spec.deployment.replicas', 1)) == 0
    when: *managed
    # If Elasticsearch is red, only Elasticsearch is reported.
    require: object.field('status.health', '') != 'red' || isScaledToZero || elasticsearch.field('status.health', '') == 'red'
    grace: default
    message: status.health is red
    why: no pod of the application is Ready, or its connection to Elasticsearch is not set up
    remedy: check the pods of the application and the association status, and read the log of the Elastic operator
    layer: dependencies
    impact: degraded
tests:
  - name: a red cluster is reported without its Kibana
    objects:
      - {apiVersion: elasticsearch.k8s.elastic.co/v1, kind: Elasticsearch, metadata: {name: main, namespace: logs}, status: {health: red, phase: Ready}}
      - apiVersion: kibana.k8s.elastic.co/v1
        kind: Kibana
        metadata: {name: main, namespace: logs}
        spec: {count: 1, elasticsearchRef: {name: main}}
        status: {health: red}
    expect:
      - {code: DATABASE_NOT_READY, object: Elasticsearch logs/main, message: red}
  - name: unreachable, stalled and yellow clusters and a red Beat are reported
    objects:
      - apiVersion: elasticsearch.k8s.elastic.co/v1
        kind: Elasticsearch
        metadata: {name: main, namespace: logs}
        status: {health: unknown, conditions: [{type: ElasticsearchIsReachable, status: "False", message: Service has no endpoint}]}
      - {apiVersion: elasticsearch.k8s.elastic.co/v1, kind: Elasticsearch, metadata: {name: audit, namespace: logs}, status: {health: green, phase: Stalled}}
      - {apiVersion: elasticsearch.k8s.elastic.co/v1, kind: Elasticsearch, metadata: {name: search, namespace: logs}, status: {health: yellow, phase: Ready}}
      - {apiVersion: beat.k8s.elastic.co/v1beta1, kind: Beat, metadata: {name: filebeat, namespace: logs}, status: {health: red}}
    expect:
      - {code: DATABASE_NOT_READY, object: Elasticsearch logs/main, message: no endpoint}
      - {code: DATABASE_DEGRADED, object: Elasticsearch logs/audit, message: Stalled}
      - {code: DATABASE_DEGRADED, object: Elasticsearch logs/search, message: yellow}
      - {code: CUSTOM_RESOURCE_NOT_READY, object: Beat logs/filebeat}
  - name: a green cluster, a rolling restart and a Kibana that is scaled to zero pass
    now: 2026-03-02T12:00:00Z
    objects:
      - {apiVersion: elasticsearch.k8s.elastic.co/v1, kind: Elasticsearch, metadata: {name: main, namespace: logs}, status: {health: green, phase: Ready}}
      - apiVersion: elasticsearch.k8s.elastic.co/v1
        kind: Elasticsearch
        metadata: {name: search, namespace: logs}
        status:
          health: yellow
          phase: ApplyingChanges
          conditions: [{type: ReconciliationComplete, status: "False", lastTransitionTime: 2026-03-02T11:40:00Z}]
      - {apiVersion: kibana.k8s.elastic.co/v1, kind: Kibana, metadata: {name: main, namespace: logs}, spec: {count: 0}, status: {health: red}}
    expect: []
