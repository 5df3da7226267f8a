apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
documentation: https://rook.io/docs/rook/latest/CRDs/specification/
states:
  - kinds: [CephCluster.ceph.rook.io]
    healthy: {status.phase: [Ready, Connected], status.ceph.health: HEALTH_OK, Progressing: "False"}
    transient: {status.phase: [Progressing, Connecting], Progressing: "True"}
    leftToRules: {status.ceph.health: HEALTH_WARN}
    # An upgrade restarts the OSDs one after the other.
    grace: 12h
  - kinds: &resources
      - CephBlockPool.ceph.rook.io
      - CephFilesystem.ceph.rook.io
      - CephFilesystemSubVolumeGroup.ceph.rook.io
      - CephNFS.ceph.rook.io
      - CephObjectStore.ceph.rook.io
      - CephObjectStoreUser.ceph.rook.io
    healthy: {status.phase: [Ready, Connected, Created]}
    transient: {status.phase: [Progressing, Connecting, Processing, Reconciling]}
    leftToRules: {status.phase: [Failure, Failed, ReconcileFailed]}
    grace: 1h
rules:
  - code: STORAGE_UNAVAILABLE
    description: Ceph does not report HEALTH_ERR
    kinds: [CephCluster.ceph.rook.io]
    variables:
      details: object.field('status.ceph.details', {})
      errors: details.filter(check, details[check].field('severity', '') != 'HEALTH_WARN')
    require: object.field('status.ceph.health', '') != 'HEALTH_ERR'
    grace: default
    message: "status.ceph.health is HEALTH_ERR: {{ errors.map(check, details[check].field('message', '')) }}"
    why: reads and writes on Ceph volumes may block or fail
    remedy: &toolbox kubectl -n {{ object.field('metadata.namespace', 'default') }} exec deploy/rook-ceph-tools -- ceph health detail
    layer: storage
    impact: unavailable

  - code: STORAGE_DEGRADED
    description: Ceph does not report HEALTH_WARN
    kinds: [CephCluster.ceph.rook.io]
    variables:
      details: object.field('status.ceph.details', {})
    require: object.field('status.ceph.health', '') != 'HEALTH_WARN'
    grace: default
    since: object.field('status.ceph.lastChanged', object.field('metadata.creationTimestamp', ''))
    message: "status.ceph.health is HEALTH_WARN: {{ details.map(check, details[check].field('message', '')) }}"
    why: Ceph may have lost redundancy, or may be running out of space
    remedy: *toolbox
    severity: warn
    layer: storage

  - code: STORAGE_DEGRADED
    description: the operator can apply the spec of a CephCluster
    kinds: [CephCluster.ceph.rook.io]
    variables:
      progressing: object.condition('Progressing')
      hasFailed: progressing.status == 'False' && progressing.reason == 'ClusterProgressing'
    when: object.field('status.ceph.health', '') != 'HEALTH_ERR'
    require: "!hasFailed && object.field('status.phase', '') != 'Failure' && object.field('status.state', '') != 'Error'"
    # Rook creates the condition again at every retry.
    grace: default
    since: object.field('metadata.creationTimestamp', '')
    message: "the operator cannot apply the spec: {{ hasFailed ? progressing.message : object.field('status.message', '') }}"
    why: Rook does not create, replace or upgrade Ceph daemons
    remedy: &log read the log of rook-ceph-operator
    severity: warn
    layer: storage

  - code: STORAGE_UNAVAILABLE
    description: a pool, file system or object store has not failed
    kinds: *resources
    variables:
      phase: object.field('status.phase', '')
      # If Ceph reports an error, only the CephCluster is reported.
      isCephDown: objects('CephCluster.ceph.rook.io').exists(c, c.field('status.ceph.health', '') == 'HEALTH_ERR')
    require: "!(phase in ['Failure', 'Failed', 'ReconcileFailed']) || isCephDown"
    grace: default
    message: "status.phase is {{ phase }}: {{ object.field('status.message', '') }}"
    why: volumes or buckets that need this resource may not be created
    remedy: *log
    layer: storage
tests:
  - name: HEALTH_ERR is reported although the phase is Ready, and without the pools
    objects:
      - apiVersion: ceph.rook.io/v1
        kind: CephCluster
        metadata: {name: main, namespace: rook-ceph}
        status: {phase: Ready, ceph: {health: HEALTH_ERR, details: {OSD_FULL: {severity: HEALTH_ERR, message: 1 full osd(s)}}}}
      - {apiVersion: ceph.rook.io/v1, kind: CephBlockPool, metadata: {name: fast, namespace: rook-ceph}, status: {phase: Failure}}
    expect:
      - {code: STORAGE_UNAVAILABLE, object: CephCluster rook-ceph/main, message: 1 full osd(s)}
  - name: a warning, a failed change and a failed pool are reported
    objects:
      - apiVersion: ceph.rook.io/v1
        kind: CephCluster
        metadata: {name: main, namespace: rook-ceph}
        status: {phase: Ready, ceph: {health: HEALTH_WARN, details: {OSD_DOWN: {severity: HEALTH_WARN, message: 1 osds down}}}}
      - apiVersion: ceph.rook.io/v1
        kind: CephCluster
        metadata: {name: main, namespace: archive}
        status: {conditions: [{type: Progressing, status: "False", reason: ClusterProgressing, message: failed the ceph version check}]}
      - {apiVersion: ceph.rook.io/v1, kind: CephBlockPool, metadata: {name: fast, namespace: rook-ceph}, status: {phase: Failure}}
    expect:
      - {code: STORAGE_DEGRADED, object: CephCluster rook-ceph/main, message: 1 osds down}
      - {code: STORAGE_DEGRADED, object: CephCluster archive/main, message: version check}
      - {code: STORAGE_UNAVAILABLE, object: CephBlockPool rook-ceph/fast}
  - name: a healthy cluster and a warning that has just begun pass
    now: 2026-03-02T12:00:00Z
    objects:
      - {apiVersion: ceph.rook.io/v1, kind: CephCluster, metadata: {name: main, namespace: rook-ceph}, status: {phase: Ready, ceph: {health: HEALTH_OK}}}
      - apiVersion: ceph.rook.io/v1
        kind: CephCluster
        metadata: {name: main, namespace: archive}
        status: {phase: Progressing, ceph: {health: HEALTH_WARN, lastChanged: 2026-03-02T11:58:00Z}}
      - {apiVersion: ceph.rook.io/v1, kind: CephBlockPool, metadata: {name: fast, namespace: rook-ceph}, status: {phase: Ready}}
    expect: []
