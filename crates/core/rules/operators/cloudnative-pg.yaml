apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
documentation: https://cloudnative-pg.io/documentation/current/cloudnative-pg.v1/
states:
  - kinds: [Cluster.postgresql.cnpg.io]
    # The phase is a sentence about the current step. Ready says whether the cluster works.
    healthy: {Ready: "True", ContinuousArchiving: "*", LastBackupSucceeded: "*"}
    leftToRules: {Ready: "False"}
  - kinds: [Backup.postgresql.cnpg.io]
    healthy: {status.phase: completed}
    transient: {status.phase: [pending, started, running, finalizing]}
    leftToRules: {status.phase: [failed, invalid backup definition]}
    grace: 24h
  - kinds: [ScheduledBackup.postgresql.cnpg.io]
rules:
  - code: DATABASE_NOT_READY
    description: a Cluster is Ready
    kinds: [Cluster.postgresql.cnpg.io]
    variables:
      ready: object.condition('Ready')
    when: &running >-
      object.annotation('cnpg.io/hibernation') != 'on' && object.annotation('cnpg.io/reconciliationLoop') != 'disabled'
      && !object.annotation('cnpg.io/fencedInstances').contains('*')
    require: ready.status != 'False' || ready.isOutdated
    grace: default
    message: >-
      {{ ready.summary() }}{{ object.field('status.phase', '') == '' ? '' : '; the phase is "' + object.status.phase + '"' }}:
      {{ object.field('status.phaseReason', '') }}
    why: applications that use this database may fail
    remedy: &remedy
      - kubectl -n {{ object.field('metadata.namespace', 'default') }} get pods -l cnpg.io/cluster={{ object.metadata.name }}
      - read the log of the CloudNativePG operator
    layer: dependencies
    impact: degraded

  - code: DATABASE_NOT_READY
    description: a Cluster has a working primary
    kinds: [Cluster.postgresql.cnpg.io]
    variables:
      phase: object.field('status.phase', '')
    when: *running
    require: phase != 'Failing over' && !phase.contains('unrecoverable')
    message: "the phase is \"{{ phase }}\": {{ object.field('status.phaseReason', '') }}"
    why: the database accepts no writes until it has a primary
    remedy: *remedy
    layer: dependencies
    impact: unavailable

  - code: DATABASE_ARCHIVING_FAILED
    description: a Cluster archives its write-ahead log (WAL)
    kinds: [Cluster.postgresql.cnpg.io]
    variables:
      archiving: object.condition('ContinuousArchiving')
    when: *running
    require: archiving.status != 'False'
    grace: default
    message: "{{ archiving.summary() }}"
    why: recent transactions cannot be restored, and WAL files fill the volume until PostgreSQL stops
    remedy:
      - kubectl -n {{ object.field('metadata.namespace', 'default') }} logs -l cnpg.io/cluster={{ object.metadata.name }},cnpg.io/instanceRole=primary --all-containers --tail=100
      - check the destination and the credentials of the object store
    layer: storage

  - code: BACKUP_FAILED
    description: the last backup of a Cluster has succeeded
    kinds: [Cluster.postgresql.cnpg.io]
    variables:
      backup: object.condition('LastBackupSucceeded')
    when: *running
    # The condition is also False while a backup runs. Failed archiving makes backups fail, and has its own rule.
    require: backup.reason != 'LastBackupFailed' || object.condition('ContinuousArchiving').status == 'False'
    message: "{{ backup.summary() }}"
    why: a restore must start from an older backup, if one exists
    remedy: &backups kubectl -n {{ object.field('metadata.namespace', 'default') }} get backups.postgresql.cnpg.io
    layer: storage

  - code: BACKUP_FAILED
    description: no Backup of the last 8 days has failed, unless a later one has finished
    kinds: [Backup.postgresql.cnpg.io]
    variables:
      created: object.field('metadata.creationTimestamp', '')
      cluster: object.field('spec.cluster.name', '')
      last: lookup('Cluster.postgresql.cnpg.io', cluster).condition('LastBackupSucceeded')
      isSuperseded: >-
        last.status == 'True' && last.lastTransitionTime > created
        || objects('Backup.postgresql.cnpg.io').exists(b, b.field('metadata.creationTimestamp', '') > created
          && b.field('spec.cluster.name', '') == cluster && b.field('status.phase', '') in ['completed', 'failed'])
      isOld: created != '' && age(created) >= duration('192h')
    # A failure that the Cluster shows is reported there.
    when: last.reason != 'LastBackupFailed'
    require: "!(object.field('status.phase', '') in ['failed', 'invalid backup definition']) || isOld || isSuperseded"
    message: "the backup failed: {{ object.field('status.error', '') }}"
    why: the database cannot be restored from this backup
    remedy: check the backup configuration of the Cluster, and read the log of the CloudNativePG operator
    layer: storage

  - code: BACKUP_OVERDUE
    description: the backups of a ScheduledBackup start and finish at most one day late
    kinds: [ScheduledBackup.postgresql.cnpg.io]
    variables:
      cluster: object.field('spec.cluster.name', '')
      backups: objects('Backup.postgresql.cnpg.io').filter(b, b.field('spec.cluster.name', '') == cluster)
      lastFinished: >-
        (backups.filter(b, b.field('status.phase', '') in ['completed', 'failed'])
          .map(b, b.field('metadata.creationTimestamp', '')) + ['']).max()
      waiting: backups.map(b, b.field('metadata.creationTimestamp', '')).filter(created, created > lastFinished)
      due: "size(waiting) > 0 ? waiting.min() : object.field('status.nextScheduleTime', '')"
    when: "!object.isPaused() && lookup('Cluster.postgresql.cnpg.io', cluster).annotation('cnpg.io/hibernation') != 'on'"
    require: due == '' || age(due) < duration('24h')
    message: "the backup that was due {{ age(due) }} ago has not {{ size(waiting) > 0 ? 'finished' : 'started' }}"
    why: a restore must start from an older backup, if one exists
    remedy: [*backups, read the log of the CloudNativePG operator]
    layer: storage

  - code: DATABASE_DEGRADED
    description: the operator has applied a Database, Publication or Subscription
    kinds: [Database.postgresql.cnpg.io, Publication.postgresql.cnpg.io, Subscription.postgresql.cnpg.io]
    require: object.field('status.applied', true)
    grace: default
    message: "the operator cannot apply the spec: {{ object.field('status.message', '') }}"
    why: the object is missing in PostgreSQL, or differs from the spec
    remedy: correct the spec, or the role or database that the message names
    severity: warn
    layer: dependencies
tests:
  - name: clusters that are not Ready or have no primary are reported
    objects:
      - apiVersion: postgresql.cnpg.io/v1
        kind: Cluster
        metadata: {name: orders, namespace: data}
        status: {phase: Setting up primary, conditions: [{type: Ready, status: "False", message: Cluster Is Not Ready}]}
      - apiVersion: postgresql.cnpg.io/v1
        kind: Cluster
        metadata: {name: users, namespace: data}
        status: {phase: Failing over, phaseReason: Initiating a failover from users-1}
      - apiVersion: postgresql.cnpg.io/v1
        kind: Database
        metadata: {name: reports, namespace: data}
        status: {applied: false, message: role "analyst" does not exist}
    expect:
      - {code: DATABASE_NOT_READY, object: Cluster data/orders, message: Setting up primary}
      - {code: DATABASE_NOT_READY, object: Cluster data/users, message: failover from users-1}
      - {code: DATABASE_DEGRADED, object: Database data/reports, message: does not exist}
  - name: failed archiving and failed backups are reported although the cluster is Ready
    objects:
      - apiVersion: postgresql.cnpg.io/v1
        kind: Cluster
        metadata: {name: orders, namespace: data}
        status:
          conditions:
            - {type: Ready, status: "True"}
            - {type: ContinuousArchiving, status: "False", message: exit status 4}
            - {type: LastBackupSucceeded, status: "False", reason: LastBackupFailed}
      - apiVersion: postgresql.cnpg.io/v1
        kind: Cluster
        metadata: {name: users, namespace: data}
        status: {conditions: [{type: LastBackupSucceeded, status: "False", reason: LastBackupFailed, message: exit status 2}]}
      - apiVersion: postgresql.cnpg.io/v1
        kind: Backup
        metadata: {name: users-1, namespace: data}
        spec: {cluster: {name: users}}
        status: {phase: failed}
      - apiVersion: postgresql.cnpg.io/v1
        kind: Backup
        metadata: {name: typo-1, namespace: data}
        spec: {cluster: {name: typo}}
        status: {phase: failed, error: unknown cluster}
      - apiVersion: postgresql.cnpg.io/v1
        kind: Backup
        metadata: {name: mail-1, namespace: data}
        spec: {cluster: {name: mail}}
        status: {phase: invalid backup definition, error: no such method}
    expect:
      - {code: BACKUP_FAILED, object: Backup data/mail-1, message: no such method}
      - {code: DATABASE_ARCHIVING_FAILED, object: Cluster data/orders, message: exit status 4}
      - {code: BACKUP_FAILED, object: Cluster data/users, message: exit status 2}
      - {code: BACKUP_FAILED, object: Backup data/typo-1, message: unknown cluster}
  - name: backups that do not start or do not finish are reported
    now: 2026-03-10T12:00:00Z
    objects:
      - apiVersion: postgresql.cnpg.io/v1
        kind: ScheduledBackup
        metadata: {name: orders, namespace: data}
        spec: {cluster: {name: orders}}
        status: {nextScheduleTime: 2026-03-05T02:00:00Z}
      - apiVersion: postgresql.cnpg.io/v1
        kind: ScheduledBackup
        metadata: {name: users, namespace: data}
        spec: {cluster: {name: users}}
        status: {nextScheduleTime: 2026-03-11T02:00:00Z}
      - apiVersion: postgresql.cnpg.io/v1
        kind: Backup
        metadata: {name: users-1, namespace: data, creationTimestamp: 2026-03-07T02:00:00Z}
        spec: {cluster: {name: users}}
        status: {phase: pending}
    expect:
      - {code: BACKUP_OVERDUE, object: ScheduledBackup data/orders, message: has not started}
      - {code: BACKUP_OVERDUE, object: ScheduledBackup data/users, message: has not finished}
  - name: a running backup, an earlier failure and a hibernated cluster pass
    now: 2026-03-10T12:00:00Z
    objects:
      - apiVersion: postgresql.cnpg.io/v1
        kind: Cluster
        metadata: {name: orders, namespace: data}
        status:
          phase: Cluster in healthy state
          conditions:
            - {type: Ready, status: "True"}
            - {type: ContinuousArchiving, status: "True"}
            - {type: LastBackupSucceeded, status: "False", reason: BackupStarted}
      - apiVersion: postgresql.cnpg.io/v1
        kind: Backup
        metadata: {name: orders-1, namespace: data, creationTimestamp: 2026-03-07T02:00:00Z}
        spec: {cluster: {name: orders}}
        status: {phase: failed}
      - apiVersion: postgresql.cnpg.io/v1
        kind: Backup
        metadata: {name: orders-2, namespace: data, creationTimestamp: 2026-03-08T02:00:00Z}
        spec: {cluster: {name: orders}}
        status: {phase: completed}
      - apiVersion: postgresql.cnpg.io/v1
        kind: ScheduledBackup
        metadata: {name: orders, namespace: data}
        spec: {cluster: {name: orders}}
        status: {nextScheduleTime: 2026-03-15T02:00:00Z}
      - apiVersion: postgresql.cnpg.io/v1
        kind: Cluster
        metadata: {name: staging, namespace: data, annotations: {cnpg.io/hibernation: "on"}}
        status: {conditions: [{type: Ready, status: "False"}]}
      - {apiVersion: postgresql.cnpg.io/v1, kind: Database, metadata: {name: reports, namespace: data}, status: {applied: true}}
    expect: []
