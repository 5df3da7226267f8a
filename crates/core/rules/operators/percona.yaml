apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
documentation: https://docs.percona.com/percona-operators/
states:
  - kinds: &clusters
      - PerconaXtraDBCluster.pxc.percona.com
      - PerconaServerMongoDB.psmdb.percona.com
      - PerconaPGCluster.pgv2.percona.com
      - PerconaServerMySQL.ps.percona.com
    # The conditions are a history: an old error keeps the status True.
    healthy: {status.state: [ready, paused], status.conditions: "*"}
    leftToRules: {status.state: initializing}
  # Backups and restores.
  - kinds: ["*.pxc.percona.com", "*.psmdb.percona.com", "*.pgv2.percona.com", "*.ps.percona.com"]
    healthy: {status.state: [ready, succeeded]}
    transient: {status.state: [new, requested, "*ing", "*ing cluster"]}
    leftToRules: {status.state: [error, failed, rejected]}
    grace: 24h
rules:
  - code: DATABASE_NOT_READY
    description: a cluster has no error, and does not stop without spec.pause
    kinds: *clusters
    variables:
      state: &state object.field('status.state', '').lowerAscii()
    when: "!object.field('spec.pause', false)"
    require: "!(state in ['error', 'stopping'])"
    grace: default
    message: "status.state is {{ state }}: {{ object.field('status.message', dyn('')) }}"
    why: applications that use this database may fail
    remedy: &remedy
      - kubectl -n {{ object.field('metadata.namespace', 'default') }} get pods -l app.kubernetes.io/instance={{ object.metadata.name }}
      - read the log of the Percona operator
    layer: dependencies
    impact: degraded

  # The state is "initializing" whenever a pod is not Ready, also long after the cluster was created.
  - code: DATABASE_NOT_READY
    description: a cluster has a database pod that is Ready
    kinds: *clusters
    variables:
      state: *state
      ready: &ready >-
        object.field('status.pxc', object.field('status.mysql', object.field('status.postgres', object.field('status', {}))))
          .field('ready', 0)
    when: "!object.field('spec.pause', false)"
    require: state != 'initializing' || ready > 0
    grace: 30m
    since: &changed >-
      (object.field('status.conditions', []).map(c, c.field('lastTransitionTime', ''))
        + [object.field('metadata.creationTimestamp', '')]).max()
    message: "status.state is initializing, and no database pod is Ready: {{ object.field('status.message', dyn('')) }}"
    why: applications cannot use this database
    remedy: *remedy
    layer: dependencies
    impact: unavailable

  # A PerconaPGCluster does not record when its state changed, so a normal restart would be reported.
  - code: DATABASE_DEGRADED
    description: all pods of a cluster become Ready within an hour
    kinds: [PerconaXtraDBCluster.pxc.percona.com, PerconaServerMongoDB.psmdb.percona.com, PerconaServerMySQL.ps.percona.com]
    variables:
      state: *state
      ready: *ready
    when: "!object.field('spec.pause', false)"
    require: state != 'initializing' || ready == 0
    grace: 1h
    since: *changed
    message: "status.state is still initializing: {{ object.field('status.message', dyn('')) }}"
    why: some pods are not Ready or not updated, so another failure may stop the database
    remedy: *remedy
    severity: warn
    layer: dependencies

  - code: BACKUP_FAILED
    description: no backup of the last 8 days has failed, unless a later one has finished
    kinds:
      - PerconaXtraDBClusterBackup.pxc.percona.com
      - PerconaServerMongoDBBackup.psmdb.percona.com
      - PerconaPGBackup.pgv2.percona.com
      - PerconaServerMySQLBackup.ps.percona.com
    variables:
      state: *state
      failed: "['failed', 'error', 'rejected']"
      created: object.field('metadata.creationTimestamp', '')
      backups: >-
        object.kind == 'PerconaXtraDBClusterBackup' ? objects('PerconaXtraDBClusterBackup.pxc.percona.com')
        : object.kind == 'PerconaServerMongoDBBackup' ? objects('PerconaServerMongoDBBackup.psmdb.percona.com')
        : object.kind == 'PerconaPGBackup' ? objects('PerconaPGBackup.pgv2.percona.com')
        : objects('PerconaServerMySQLBackup.ps.percona.com')
      clusterFields: "['spec.pxcCluster', 'spec.psmdbCluster', 'spec.pgCluster', 'spec.clusterName']"
      isOld: created != '' && age(created) >= duration('192h')
    require: >-
      !(state in failed) || isOld || backups.exists(b, b.field('metadata.creationTimestamp', '') > created
        && b.field('status.state', '').lowerAscii() in failed + ['succeeded', 'ready']
        && clusterFields.all(path, b.field(path, '') == object.field(path, '')))
    message: "the backup failed: {{ object.field('status.error', object.field('status.stateDescription', '')) }}"
    why: the database cannot be restored from this backup
    remedy: check the backup storage and its credentials, and read the logs of the backup pod and the Percona operator
    layer: storage

  - code: BACKUP_FAILED
    description: no restore of the last day has failed
    kinds:
      - PerconaXtraDBClusterRestore.pxc.percona.com
      - PerconaServerMongoDBRestore.psmdb.percona.com
      - PerconaPGRestore.pgv2.percona.com
      - PerconaServerMySQLRestore.ps.percona.com
    variables:
      state: *state
      created: object.field('metadata.creationTimestamp', '')
    require: "!(state in ['failed', 'error', 'rejected']) || created != '' && age(created) >= duration('24h')"
    message: >-
      the restore failed:
      {{ object.field('status.error', object.field('status.comments', object.field('status.stateDescription', ''))) }}
    why: the database may be stopped, or may have incomplete data
    remedy: read the logs of the restore pod and the Percona operator
    severity: warn
    layer: storage
tests:
  - name: clusters with an error or with pods that are not Ready are reported
    objects:
      - apiVersion: pxc.percona.com/v1
        kind: PerconaXtraDBCluster
        metadata: {name: orders, namespace: data}
        status: {state: error, message: ["PXC: 0/3 nodes are available"]}
      - apiVersion: pgv2.percona.com/v2
        kind: PerconaPGCluster
        metadata: {name: users, namespace: data}
        status: {state: initializing, postgres: {ready: 0, size: 3}}
      - apiVersion: psmdb.percona.com/v1
        kind: PerconaServerMongoDB
        metadata: {name: carts, namespace: data}
        status: {state: initializing, ready: 2, size: 3}
    expect:
      - {code: DATABASE_NOT_READY, object: PerconaXtraDBCluster data/orders, message: 0/3 nodes are available}
      - {code: DATABASE_NOT_READY, object: PerconaPGCluster data/users, message: no database pod is Ready}
      - {code: DATABASE_DEGRADED, object: PerconaServerMongoDB data/carts}
  - name: a failed backup is reported unless its cluster has a later one
    now: 2026-03-02T12:00:00Z
    objects:
      - apiVersion: psmdb.percona.com/v1
        kind: PerconaServerMongoDBBackup
        metadata: {name: carts-1, namespace: data, creationTimestamp: 2026-03-01T02:00:00Z}
        spec: {clusterName: carts}
        status: {state: error, error: no such bucket}
      - apiVersion: psmdb.percona.com/v1
        kind: PerconaServerMongoDBBackup
        metadata: {name: mail-1, namespace: data, creationTimestamp: 2026-03-01T02:00:00Z}
        spec: {clusterName: mail}
        status: {state: error}
      - apiVersion: psmdb.percona.com/v1
        kind: PerconaServerMongoDBBackup
        metadata: {name: mail-2, namespace: data, creationTimestamp: 2026-03-02T02:00:00Z}
        spec: {clusterName: mail}
        status: {state: ready}
      - apiVersion: pxc.percona.com/v1
        kind: PerconaXtraDBClusterRestore
        metadata: {name: orders, namespace: data, creationTimestamp: 2026-03-02T10:00:00Z}
        status: {state: Failed, comments: backup not found}
    expect:
      - {code: BACKUP_FAILED, object: PerconaServerMongoDBBackup data/carts-1, message: no such bucket}
      - {code: BACKUP_FAILED, object: PerconaXtraDBClusterRestore data/orders, message: backup not found}
  - name: recovered, restarting and paused clusters, and old restores, pass
    now: 2026-03-02T12:00:00Z
    objects:
      - apiVersion: pxc.percona.com/v1
        kind: PerconaXtraDBCluster
        metadata: {name: orders, namespace: data}
        status: {state: ready, conditions: [{type: error, status: "True"}, {type: ready, status: "True"}]}
      - apiVersion: psmdb.percona.com/v1
        kind: PerconaServerMongoDB
        metadata: {name: carts, namespace: data}
        status: {state: initializing, ready: 2, conditions: [{type: initializing, status: "True", lastTransitionTime: 2026-03-02T11:55:00Z}]}
      - apiVersion: pgv2.percona.com/v2
        kind: PerconaPGCluster
        metadata: {name: users, namespace: data}
        spec: {pause: true}
        status: {state: stopping}
      - apiVersion: pxc.percona.com/v1
        kind: PerconaXtraDBClusterRestore
        metadata: {name: orders, namespace: data, creationTimestamp: 2026-02-01T10:00:00Z}
        status: {state: Failed}
    expect: []
