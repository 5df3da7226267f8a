apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
documentation: https://postgres-operator.readthedocs.io/en/latest/reference/cluster_manifest/
states:
  - kinds: [postgresql.acid.zalan.do]
    healthy: {status.PostgresClusterStatus: Running}
    transient: {status.PostgresClusterStatus: [Creating, Updating]}
    leftToRules: {status.PostgresClusterStatus: [UpdateFailed, SyncFailed]}
    grace: 1h
rules:
  - code: DATABASE_NOT_READY
    description: the operator has created the PostgreSQL cluster
    kinds: [postgresql.acid.zalan.do]
    variables:
      state: object.field('status.PostgresClusterStatus', '')
    require: "!(state in ['CreateFailed', 'Invalid'])"
    message: status.PostgresClusterStatus is {{ state }}
    why: applications that use this database may fail
    remedy: &remedy
      - kubectl -n {{ object.field('metadata.namespace', 'default') }} get pods -l cluster-name={{ object.metadata.name }} -L spilo-role
      - read the log of the Postgres operator
    layer: dependencies
    impact: degraded

  - code: DATABASE_DEGRADED
    description: the operator has applied the spec of the PostgreSQL cluster
    kinds: [postgresql.acid.zalan.do]
    variables:
      state: object.field('status.PostgresClusterStatus', '')
    when: object.field('spec.numberOfInstances', 1) != 0
    require: "!(state in ['UpdateFailed', 'SyncFailed'])"
    message: status.PostgresClusterStatus is {{ state }}
    why: the pods, users or databases may not match the spec
    remedy: *remedy
    severity: warn
    layer: dependencies
tests:
  - name: a failed creation and a failed sync are reported
    objects:
      - {apiVersion: acid.zalan.do/v1, kind: postgresql, metadata: {name: orders, namespace: data}, status: {PostgresClusterStatus: CreateFailed}}
      - {apiVersion: acid.zalan.do/v1, kind: postgresql, metadata: {name: users, namespace: data}, status: {PostgresClusterStatus: SyncFailed}}
    expect:
      - {code: DATABASE_NOT_READY, object: postgresql data/orders, message: CreateFailed}
      - {code: DATABASE_DEGRADED, object: postgresql data/users, message: SyncFailed}
  - name: running and updating clusters pass
    objects:
      - {apiVersion: acid.zalan.do/v1, kind: postgresql, metadata: {name: orders, namespace: data}, status: {PostgresClusterStatus: Running}}
      - {apiVersion: acid.zalan.do/v1, kind: postgresql, metadata: {name: users, namespace: data}, status: {PostgresClusterStatus: Updating}}
    expect: []
