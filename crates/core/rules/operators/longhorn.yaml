apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
documentation: https://longhorn.io/docs/latest/
# A Volume shows the failures of its engines, replicas and other parts.
replacesConventions:
  - Engine.longhorn.io
  - InstanceManager.longhorn.io
  - Orphan.longhorn.io
  - Replica.longhorn.io
  - ShareManager.longhorn.io
  - Snapshot.longhorn.io
  - VolumeAttachment.longhorn.io
states:
  - kinds: [Volume.longhorn.io]
    # The robustness of a detached volume is unknown.
    healthy: {status.state: [attached, detached], status.robustness: [healthy, unknown], Scheduled: "True"}
    transient: {status.state: [creating, attaching, detaching, deleting]}
    leftToRules: {status.robustness: degraded}
  - kinds: [Node.longhorn.io]
    healthy: {Ready: "True", Schedulable: "*", status.diskStatus: "*"}
    leftToRules: {Ready: "False"}
  - kinds: [BackupTarget.longhorn.io]
    healthy: {Unavailable: "False"}
    leftToRules: {Unavailable: "True"}
  - kinds: [Backup.longhorn.io]
    healthy: {status.state: Completed}
    transient: {status.state: [New, Pending, InProgress, Deleting]}
    leftToRules: {status.state: Error}
    grace: 24h
rules:
  - code: STORAGE_UNAVAILABLE
    description: a Volume is not faulted
    kinds: [Volume.longhorn.io]
    variables:
      pvc: &pvc object.field('status.kubernetesStatus.namespace', '') + '/' + object.field('status.kubernetesStatus.pvcName', '')
    require: object.field('status.robustness', '') != 'faulted'
    message: "the volume {{ pvc == '/' ? '' : 'of PVC ' + pvc }} is faulted: all replicas have failed"
    why: pods cannot use the volume, and its data may be lost
    remedy:
      - &replicas kubectl -n {{ object.field('metadata.namespace', 'default') }} get replicas.longhorn.io -l longhornvolume={{ object.metadata.name }}
      - bring back the nodes or disks of the replicas and salvage the volume in the Longhorn UI, or restore a backup
    layer: storage
    impact: unavailable

  - code: STORAGE_DEGRADED
    description: an attached Volume has all its replicas
    kinds: [Volume.longhorn.io]
    variables:
      pvc: *pvc
    require: object.field('status.robustness', '') != 'degraded'
    # Longhorn waits 10 minutes for a failed replica to return before it builds a new one.
    grace: 30m
    since: "[object.field('status.lastDegradedAt', ''), object.field('metadata.creationTimestamp', '')].max()"
    message: "the volume {{ pvc == '/' ? '' : 'of PVC ' + pvc }} is degraded: {{ object.condition('Scheduled').message }}"
    why: the volume has too few healthy replicas, so another failure may lose data
    remedy: [*replicas, "add a node or free disk space, or lower spec.numberOfReplicas"]
    severity: warn
    layer: storage

  - code: STORAGE_DEGRADED
    description: Longhorn runs on a node
    kinds: [Node.longhorn.io]
    variables:
      ready: object.condition('Ready')
    # Problems of the Kubernetes node are reported on that node.
    require: ready.status != 'False' || ready.reason.startsWith('KubernetesNode')
    grace: default
    message: "{{ ready.summary() }}"
    why: Longhorn cannot attach volumes or run replicas on this node
    remedy: kubectl -n {{ object.field('metadata.namespace', 'default') }} get pods -l app=longhorn-manager -o wide
    severity: warn
    layer: storage

  - code: STORAGE_DEGRADED
    description: the disks of a node are Ready and have free space
    kinds: [Node.longhorn.io]
    variables:
      disks: object.field('status.diskStatus', {})
      problems: >-
        disks.filter(name, object.field('spec.disks', {})[?name].orValue({}).field('allowScheduling', true))
          .map(name, disks[name].field('conditions', [])).flatten()
          .filter(c, c.field('status', '') == 'False' && c.field('type', '') in ['Ready', 'Schedulable'])
    when: object.condition('Ready').status == 'True' && object.field('spec.allowScheduling', true)
    require: size(problems) == 0
    grace: default
    since: problems[0].field('lastTransitionTime', '')
    message: "a disk cannot hold new replicas: {{ problems[0].summary() }}"
    why: new volumes may not be created, and failed replicas may not be replaced
    remedy: repair the disk or free space on it, or set allowScheduling to false in spec.disks
    severity: warn
    layer: storage

  - code: BACKUP_LOCATION_UNAVAILABLE
    description: Longhorn can reach a configured BackupTarget
    kinds: [BackupTarget.longhorn.io]
    variables:
      unavailable: object.condition('Unavailable')
    when: object.field('spec.backupTargetURL', '') != ''
    require: unavailable.status != 'True'
    grace: default
    message: "{{ unavailable.summary() }}"
    why: Longhorn cannot create or restore backups
    remedy: check spec.backupTargetURL and the Secret in spec.credentialSecret
    layer: storage

  - code: BACKUP_FAILED
    description: no Backup has failed since the last successful backup of its volume
    kinds: [Backup.longhorn.io]
    variables:
      lastSuccess: lookup('Volume.longhorn.io', object.label('backup-volume')).field('status.lastBackupAt', '')
    require: object.field('status.state', '') != 'Error' || lastSuccess > object.field('metadata.creationTimestamp', '')
    message: "the backup failed: {{ object.field('status.error', '') }}"
    why: the volume cannot be restored from this backup
    remedy: check the BackupTarget, and read the log of longhorn-manager
    layer: storage
tests:
  - name: faulted and degraded volumes are reported
    objects:
      - apiVersion: longhorn.io/v1beta2
        kind: Volume
        metadata: {name: pvc-1, namespace: longhorn-system}
        status: {state: detached, robustness: faulted, kubernetesStatus: {namespace: shop, pvcName: uploads}}
      - apiVersion: longhorn.io/v1beta2
        kind: Volume
        metadata: {name: pvc-2, namespace: longhorn-system}
        status: {state: attached, robustness: degraded, conditions: [{type: Scheduled, status: "False", message: insufficient storage}]}
    expect:
      - {code: STORAGE_UNAVAILABLE, object: Volume longhorn-system/pvc-1, message: the volume of PVC shop/uploads is faulted}
      - {code: STORAGE_DEGRADED, object: Volume longhorn-system/pvc-2, message: insufficient storage}
  - name: failures of nodes, disks and backups are reported
    objects:
      - apiVersion: longhorn.io/v1beta2
        kind: Node
        metadata: {name: node-1, namespace: longhorn-system}
        status: {conditions: [{type: Ready, status: "False", reason: ManagerPodDown}]}
      - apiVersion: longhorn.io/v1beta2
        kind: Node
        metadata: {name: node-2, namespace: longhorn-system}
        status:
          conditions: [{type: Ready, status: "True"}]
          diskStatus: {ssd: {conditions: [{type: Schedulable, status: "False", reason: DiskPressure}]}}
      - apiVersion: longhorn.io/v1beta2
        kind: BackupTarget
        metadata: {name: default, namespace: longhorn-system}
        spec: {backupTargetURL: "s3://backups@eu-west-1/"}
        status: {conditions: [{type: Unavailable, status: "True", message: AccessDenied}]}
      - {apiVersion: longhorn.io/v1beta2, kind: Backup, metadata: {name: backup-1, namespace: longhorn-system}, status: {state: Error, error: timeout}}
    expect:
      - {code: STORAGE_DEGRADED, object: Node longhorn-system/node-1, message: ManagerPodDown}
      - {code: STORAGE_DEGRADED, object: Node longhorn-system/node-2, message: DiskPressure}
      - {code: BACKUP_LOCATION_UNAVAILABLE, object: BackupTarget longhorn-system/default, message: AccessDenied}
      - {code: BACKUP_FAILED, object: Backup longhorn-system/backup-1, message: timeout}
  - name: a detached volume, a short rebuild, an earlier failure, a cordoned node and an unused target pass
    now: 2026-03-02T12:00:00Z
    objects:
      - apiVersion: longhorn.io/v1beta2
        kind: Volume
        metadata: {name: pvc-1, namespace: longhorn-system}
        status: {state: detached, robustness: unknown, lastBackupAt: 2026-03-02T03:00:00Z}
      - apiVersion: longhorn.io/v1beta2
        kind: Volume
        metadata: {name: pvc-2, namespace: longhorn-system}
        status: {state: attached, robustness: degraded, lastDegradedAt: 2026-03-02T11:50:00Z}
      - apiVersion: longhorn.io/v1beta2
        kind: Backup
        metadata: {name: backup-1, namespace: longhorn-system, creationTimestamp: 2026-03-02T02:00:00Z, labels: {backup-volume: pvc-1}}
        status: {state: Error}
      - apiVersion: longhorn.io/v1beta2
        kind: Node
        metadata: {name: node-1, namespace: longhorn-system}
        status:
          conditions: [{type: Ready, status: "True"}, {type: Schedulable, status: "False", reason: KubernetesNodeCordoned}]
          diskStatus: {ssd: {conditions: [{type: Ready, status: "True"}]}}
      - apiVersion: longhorn.io/v1beta2
        kind: BackupTarget
        metadata: {name: default, namespace: longhorn-system}
        spec: {backupTargetURL: ""}
        status: {conditions: [{type: Unavailable, status: "True"}]}
    expect: []
