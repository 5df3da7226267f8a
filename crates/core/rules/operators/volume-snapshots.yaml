apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
documentation: https://kubernetes.io/docs/concepts/storage/volume-snapshots/
states:
  - kinds: [VolumeSnapshot.snapshot.storage.k8s.io]
    # The rule judges the error, which may outlive a recovery.
    healthy: {status.readyToUse: true, status.error: "*"}
    transient: {status.readyToUse: false}
    grace: 24h
  - kinds: [VolumeSnapshotContent.snapshot.storage.k8s.io]
    # The VolumeSnapshot shows that its content is not ready.
    leftToRules: {status.readyToUse: "*"}
rules:
  - code: SNAPSHOT_FAILED
    description: a snapshot is ready to use, or has no error
    kinds: [VolumeSnapshot.snapshot.storage.k8s.io, VolumeSnapshotContent.snapshot.storage.k8s.io]
    variables:
      snapshot: >-
        lookup('VolumeSnapshot.snapshot.storage.k8s.io',
          object.field('spec.volumeSnapshotRef.namespace', ''), object.field('spec.volumeSnapshotRef.name', ''))
      error: object.field('status.error.message', 'no error message')
    # The error of a VolumeSnapshotContent is copied to its VolumeSnapshot, and is reported there.
    when: object.kind == 'VolumeSnapshot' || size(snapshot.field('status.error', {})) == 0
    require: size(object.field('status.error', {})) == 0 || object.field('status.readyToUse', false)
    message: "the snapshot failed: {{ error }}"
    why: the volume cannot be restored from this snapshot
    remedy: check the VolumeSnapshotClass and the log of the CSI driver's csi-snapshotter
    layer: storage
tests:
  - name: a failed snapshot is reported once
    objects:
      - apiVersion: snapshot.storage.k8s.io/v1
        kind: VolumeSnapshot
        metadata: {name: nightly, namespace: data}
        status: {readyToUse: false, error: {message: quota exceeded}}
      - apiVersion: snapshot.storage.k8s.io/v1
        kind: VolumeSnapshotContent
        metadata: {name: content-1}
        spec: {volumeSnapshotRef: {name: nightly, namespace: data}}
        status: {readyToUse: false, error: {message: quota exceeded}}
      - apiVersion: snapshot.storage.k8s.io/v1
        kind: VolumeSnapshotContent
        metadata: {name: imported}
        status: {readyToUse: false, error: {message: no such snapshot}}
    expect:
      - {code: SNAPSHOT_FAILED, object: VolumeSnapshot data/nightly, message: quota exceeded}
      - {code: SNAPSHOT_FAILED, object: VolumeSnapshotContent imported, message: no such snapshot}
  - name: a snapshot that has recovered or is being created passes
    objects:
      - apiVersion: snapshot.storage.k8s.io/v1
        kind: VolumeSnapshot
        metadata: {name: recovered, namespace: data}
        status: {readyToUse: true, error: {message: timeout}}
      - {apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshot, metadata: {name: new, namespace: data}, status: {readyToUse: false}}
    expect: []
