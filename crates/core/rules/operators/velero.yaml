apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
documentation: https://velero.io/docs/main/api-types/
# Uploads, downloads and requests are steps of a Backup or a Restore, which reports their errors.
replacesConventions: ["*.velero.io"]
states:
  - kinds: [Backup.velero.io]
    healthy: {status.phase: Completed}
    transient: {status.phase: [New, Queued, ReadyToStart, Deleting]}
    leftToRules: {status.phase: [Failed, PartiallyFailed, FailedValidation, InProgress, "WaitingForPluginOperations*", "Finalizing*"]}
    grace: 24h
  - kinds: [Restore.velero.io]
    healthy: {status.phase: Completed}
    transient: {status.phase: [New, InProgress, "WaitingForPluginOperations*", "Finalizing*"]}
    leftToRules: {status.phase: [Failed, PartiallyFailed, FailedValidation]}
    grace: 24h
  - kinds: [BackupRepository.velero.io, BackupStorageLocation.velero.io, Schedule.velero.io]
    healthy: {status.phase: [Available, Enabled, Ready]}
rules:
  - code: BACKUP_LOCATION_UNAVAILABLE
    description: Velero can reach a BackupStorageLocation
    kinds: [BackupStorageLocation.velero.io]
    require: object.field('status.phase', '') != 'Unavailable'
    message: "status.phase is Unavailable: {{ object.field('status.message', '') }}"
    why: Velero cannot create or restore backups in this location
    remedy: check the backup bucket and its credentials, and read the log of the Velero server
    layer: storage

  - code: BACKUP_LOCATION_UNAVAILABLE
    description: a BackupRepository is Ready
    kinds: [BackupRepository.velero.io]
    variables:
      location: lookup('BackupStorageLocation.velero.io', object.field('spec.backupStorageLocation', ''))
    when: location.field('status.phase', '') != 'Unavailable'
    require: object.field('status.phase', '') != 'NotReady'
    grace: default
    message: "status.phase is NotReady: {{ object.field('status.message', '') }}"
    why: Velero cannot back up or restore volume data in this repository
    remedy: check the backup bucket and the repository password, and read the log of the Velero server
    severity: warn
    layer: storage

  - code: BACKUP_FAILED
    description: the last finished backup of a schedule has succeeded
    kinds: [Backup.velero.io]
    variables:
      phase: object.field('status.phase', '')
      failed: "['Failed', 'PartiallyFailed', 'FailedValidation']"
      # creationTimestamp changes when Velero imports a backup from the bucket.
      started: &started object.field('status.startTimestamp', object.field('metadata.creationTimestamp', ''))
      schedule: &schedule object.label('velero.io/schedule-name')
      lastRun: lookup('Schedule.velero.io', schedule).field('status.lastBackup', '')
      # This saves a search through all backups for each old failure.
      isOld: started != '' && lastRun != '' && age(started) - age(lastRun) > duration('48h')
      # A backup without a schedule is compared with the manual backups of the same namespaces.
      series: &series >-
        schedule != '' ? objects('Backup.velero.io', {'velero.io/schedule-name': schedule})
        : objects('Backup.velero.io', '!velero.io/schedule-name').filter(b,
            b.field('spec.includedNamespaces', []) == object.field('spec.includedNamespaces', []))
    require: >-
      !(phase in failed) || isOld || series.exists(b,
        b.field('status.startTimestamp', b.field('metadata.creationTimestamp', '')) > started
        && b.field('status.phase', '') in failed + ['Completed'])
    message: "status.phase is {{ phase }}: {{ object.field('status.failureReason', object.field('status.validationErrors', []).join('; ')) }}"
    why: data cannot be fully restored from this backup
    remedy: velero -n {{ object.field('metadata.namespace', 'default') }} backup logs {{ object.metadata.name }}
    layer: storage

  - code: BACKUP_OVERDUE
    description: a backup finishes within a day
    kinds: [Backup.velero.io]
    variables:
      phase: object.field('status.phase', '')
      started: *started
      schedule: *schedule
      series: *series
    when: started != '' && phase.matches('^(InProgress|WaitingForPluginOperations|Finalizing)')
    require: >-
      age(started) < duration('24h')
      || series.exists(b, b.field('status.phase', '') == 'Completed' && b.field('status.startTimestamp', '') > started)
    message: the backup started {{ age(started) }} ago, and status.phase is still {{ phase }}
    why: the backup cannot be restored, and later backups may be waiting for it
    remedy:
      - velero -n {{ object.field('metadata.namespace', 'default') }} backup describe {{ object.metadata.name }} --details
      - read the log of the Velero server, and restart the server if the backup makes no progress
    layer: storage

  - code: BACKUP_OVERDUE
    description: a Schedule is valid
    kinds: [Schedule.velero.io]
    when: "!object.isPaused()"
    require: object.field('status.phase', '') != 'FailedValidation'
    message: "status.phase is FailedValidation: {{ object.field('status.validationErrors', []) }}"
    why: the schedule creates no backups
    remedy: correct the cron expression in spec.schedule
    layer: storage

  - code: BACKUP_OVERDUE
    description: a Schedule starts its backups at most one day late
    kinds: [Schedule.velero.io]
    variables:
      # The fields are minute, hour, day of month, month and day of week. A time zone may come before them.
      cron: object.field('spec.schedule', '').findAll('\\S+').filter(word, !word.contains('TZ='))
      restricted: "[2, 3, 4].filter(i, size(cron) == 5 && !(cron[i] in ['*', '?', '*/1']))"
      # The longest time that such a schedule can have between two backups.
      interval: >-
        size(cron) == 2 && cron[0] == '@every' && cron[1].matches('^([0-9.]+[hms])+$') ? duration(cron[1])
        : 3 in restricted || cron in [['@yearly'], ['@annually']] ? duration('8784h')
        : 2 in restricted && cron[2].matches('29|30|31') ? duration('1488h')
        : 2 in restricted || cron == ['@monthly'] ? duration('744h')
        : 4 in restricted || cron == ['@weekly'] ? duration('168h')
        : duration('24h')
      lastBackup: object.field('status.lastBackup', '')
      last: "[lastBackup, object.field('status.lastSkipped', ''), object.field('metadata.creationTimestamp', '')].max()"
      # Velero skips a schedule while one of its backups is InProgress. That Backup is reported instead.
      isBlocked: >-
        objects('Backup.velero.io', {'velero.io/schedule-name': object.metadata.name}).exists(b,
          b.field('status.phase', '') == 'InProgress' && b.field('status.startTimestamp', '') >= lastBackup)
    when: "!object.isPaused() && last != ''"
    require: age(last) < interval + duration('24h') || isBlocked
    message: no backup has started for {{ age(last) }}, but the schedule is "{{ cron.join(' ') }}"
    why: data that has changed since the last backup cannot be restored
    remedy:
      - check that the Velero server is running, and read its log
      - velero -n {{ object.field('metadata.namespace', 'default') }} backup create --from-schedule {{ object.metadata.name }}
    layer: storage

  - code: BACKUP_FAILED
    description: no restore has failed in the last day
    kinds: [Restore.velero.io]
    variables:
      phase: object.field('status.phase', '')
      ended: object.field('status.completionTimestamp', object.field('metadata.creationTimestamp', ''))
    require: "!(phase in ['Failed', 'PartiallyFailed', 'FailedValidation']) || ended != '' && age(ended) >= duration('24h')"
    message: "status.phase is {{ phase }}: {{ object.field('status.failureReason', object.field('status.validationErrors', []).join('; ')) }}"
    why: some objects or volumes were not restored
    remedy: velero -n {{ object.field('metadata.namespace', 'default') }} restore describe {{ object.metadata.name }} --details
    severity: warn
    layer: storage
tests:
  - name: an unavailable location is reported without its repositories
    objects:
      - apiVersion: velero.io/v1
        kind: BackupStorageLocation
        metadata: {name: default, namespace: velero}
        status: {phase: Unavailable, message: AccessDenied}
      - apiVersion: velero.io/v1
        kind: BackupRepository
        metadata: {name: shop, namespace: velero}
        spec: {backupStorageLocation: default}
        status: {phase: NotReady}
      - apiVersion: velero.io/v1
        kind: BackupRepository
        metadata: {name: mail, namespace: velero}
        spec: {backupStorageLocation: other}
        status: {phase: NotReady, message: invalid repository password}
    expect:
      - {code: BACKUP_LOCATION_UNAVAILABLE, object: BackupStorageLocation velero/default, message: AccessDenied}
      - {code: BACKUP_LOCATION_UNAVAILABLE, object: BackupRepository velero/mail, message: invalid repository password}
  - name: the last failure of a schedule is reported while the next backup runs
    now: 2026-03-03T02:10:00Z
    objects:
      - apiVersion: velero.io/v1
        kind: Backup
        metadata: {name: nightly-1, namespace: velero, labels: {velero.io/schedule-name: nightly}}
        status: {phase: Failed, startTimestamp: 2026-03-01T02:00:00Z}
      - apiVersion: velero.io/v1
        kind: Backup
        metadata: {name: nightly-2, namespace: velero, labels: {velero.io/schedule-name: nightly}}
        status: {phase: Failed, startTimestamp: 2026-03-02T02:00:00Z, failureReason: the bucket is full}
      - apiVersion: velero.io/v1
        kind: Backup
        metadata: {name: nightly-3, namespace: velero, labels: {velero.io/schedule-name: nightly}}
        status: {phase: InProgress, startTimestamp: 2026-03-03T02:00:00Z}
      - apiVersion: velero.io/v1
        kind: Restore
        metadata: {name: shop, namespace: velero}
        status: {phase: PartiallyFailed, completionTimestamp: 2026-03-03T01:00:00Z}
    expect:
      - {code: BACKUP_FAILED, object: Backup velero/nightly-2, message: the bucket is full}
      - {code: BACKUP_FAILED, object: Restore velero/shop, message: PartiallyFailed}
  - name: stopped, invalid and blocked schedules are reported once each
    now: 2026-03-10T12:00:00Z
    objects:
      - apiVersion: velero.io/v1
        kind: Schedule
        metadata: {name: stopped, namespace: velero}
        spec: {schedule: CRON_TZ=Europe/Paris 0 2 * * *}
        status: {phase: Enabled, lastBackup: 2026-03-07T01:00:00Z}
      - apiVersion: velero.io/v1
        kind: Schedule
        metadata: {name: invalid, namespace: velero}
        spec: {schedule: nightly}
        status: {phase: FailedValidation, validationErrors: [invalid schedule]}
      - apiVersion: velero.io/v1
        kind: Schedule
        metadata: {name: blocked, namespace: velero}
        spec: {schedule: "@every 6h"}
        status: {phase: Enabled, lastBackup: 2026-03-01T02:00:00Z}
      - apiVersion: velero.io/v1
        kind: Backup
        metadata: {name: blocked-1, namespace: velero, labels: {velero.io/schedule-name: blocked}}
        status: {phase: InProgress, startTimestamp: 2026-03-01T02:00:00Z}
    expect:
      - {code: BACKUP_OVERDUE, object: Schedule velero/stopped, message: no backup has started for 3d}
      - {code: BACKUP_OVERDUE, object: Schedule velero/invalid, message: invalid schedule}
      - {code: BACKUP_OVERDUE, object: Backup velero/blocked-1, message: still InProgress}
  - name: weekly, monthly and paused schedules, and failures of the past, pass
    now: 2026-03-28T12:00:00Z
    objects:
      - apiVersion: velero.io/v1
        kind: Schedule
        metadata: {name: weekly, namespace: velero}
        spec: {schedule: 0 2 * * SUN}
        status: {phase: Enabled, lastBackup: 2026-03-22T02:00:00Z}
      - apiVersion: velero.io/v1
        kind: Schedule
        metadata: {name: monthly, namespace: velero}
        spec: {schedule: "@monthly"}
        status: {phase: Enabled, lastBackup: 2026-03-01T00:00:00Z}
      - apiVersion: velero.io/v1
        kind: Schedule
        metadata: {name: paused, namespace: velero}
        spec: {schedule: 0 2 * * *, paused: true}
        status: {phase: Enabled, lastBackup: 2026-01-01T02:00:00Z}
      - apiVersion: velero.io/v1
        kind: Backup
        metadata: {name: first-try, namespace: velero}
        status: {phase: Failed, startTimestamp: 2026-03-20T09:00:00Z}
      - apiVersion: velero.io/v1
        kind: Backup
        metadata: {name: second-try, namespace: velero}
        status: {phase: Completed, startTimestamp: 2026-03-20T10:00:00Z}
      - apiVersion: velero.io/v1
        kind: Restore
        metadata: {name: shop, namespace: velero}
        status: {phase: Failed, completionTimestamp: 2026-03-03T01:00:00Z}
      - {apiVersion: velero.io/v1, kind: BackupStorageLocation, metadata: {name: default, namespace: velero}, status: {phase: Available}}
      - {apiVersion: velero.io/v1, kind: BackupRepository, metadata: {name: shop, namespace: velero}, status: {phase: Ready}}
    expect: []
