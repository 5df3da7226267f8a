apiVersion: seaworthy.dev/v1alpha1
kind: UpgradeData
removedFlags:
  - name: security-context-deny
    component: kube-apiserver
    kubernetes: "1.30"
    flags: [--enable-admission-plugins=SecurityContextDeny, --disable-admission-plugins=SecurityContextDeny]
    source: https://github.com/kubernetes/sig-release/blob/master/releases/release-1.30/release-notes/release-notes-draft.md
    checked: 2026-08-13
  - name: persistent-volume-label
    component: kube-apiserver
    kubernetes: "1.31"
    flags: [--enable-admission-plugins=PersistentVolumeLabel, --disable-admission-plugins=PersistentVolumeLabel]
    source: https://github.com/kubernetes/sig-release/blob/master/releases/release-1.31/release-notes/release-notes-draft.md
    checked: 2026-08-13
  - name: autoscaler-delays
    component: kube-controller-manager
    kubernetes: "1.31"
    flags: [--horizontal-pod-autoscaler-upscale-delay, --horizontal-pod-autoscaler-downscale-delay]
    source: https://github.com/kubernetes/sig-release/blob/master/releases/release-1.31/release-notes/release-notes-draft.md
    checked: 2026-08-13
  - name: volume-hosts
    component: kube-controller-manager
    kubernetes: "1.31"
    flags: [--volume-host-cidr-denylist, --volume-host-allow-local-loopback]
    source: https://github.com/kubernetes/sig-release/blob/master/releases/release-1.31/release-notes/release-notes-draft.md
    checked: 2026-08-13
  - name: proxy-port-range
    component: kube-proxy
    kubernetes: "1.31"
    flags: [--proxy-port-range]
    source: https://github.com/kubernetes/sig-release/blob/master/releases/release-1.31/release-notes/release-notes-draft.md
    checked: 2026-08-13
  - name: cloud-provider
    component: kube-apiserver
    kubernetes: "1.33"
    flags: [--cloud-provider, --cloud-config]
    source: https://github.com/kubernetes/sig-release/blob/master/releases/release-1.33/release-notes/release-notes-draft.md
    checked: 2026-08-13
  # kubeadm installs etcd 3.6 with Kubernetes 1.34.
  - name: etcd-v2
    component: etcd
    kubernetes: "1.34"
    flags: [--enable-v2, --experimental-enable-v2v3, --proxy]
    source: https://github.com/etcd-io/website/blob/main/content/en/docs/v3.6/upgrades/upgrade_3_6.md
    checked: 2026-08-20
  # kubeadm installs etcd 3.7 with Kubernetes 1.37. The two experimental flags that kubeadm itself sets are not listed.
  - name: etcd-experimental
    component: etcd
    kubernetes: "1.37"
    flags:
      - --experimental-bootstrap-defrag-threshold-megabytes
      - --experimental-compact-hash-check-enabled
      - --experimental-compact-hash-check-time
      - --experimental-compaction-batch-limit
      - --experimental-compaction-sleep-interval
      - --experimental-corrupt-check-time
      - --experimental-distributed-tracing-address
      - --experimental-distributed-tracing-instance-id
      - --experimental-distributed-tracing-sampling-rate
      - --experimental-distributed-tracing-service-name
      - --experimental-downgrade-check-time
      - --experimental-enable-distributed-tracing
      - --experimental-enable-lease-checkpoint
      - --experimental-enable-lease-checkpoint-persist
      - --experimental-memory-mlock
      - --experimental-peer-skip-client-san-verification
      - --experimental-snapshot-catchup-entries
      - --experimental-stop-grpc-service-on-defrag
      - --experimental-txn-mode-write-with-shared-buffer
      - --experimental-warning-apply-duration
      - --experimental-warning-unary-request-duration
    source: https://github.com/etcd-io/website/blob/main/content/en/docs/v3.7/upgrades/upgrade_3_7.md
    checked: 2026-08-20
  - name: service-syncs
    component: kube-controller-manager
    kubernetes: "1.37"
    flags: [--concurrent-service-syncs]
    source: https://github.com/kubernetes/sig-release/blob/master/releases/release-1.37/release-notes/release-notes-draft.md
    checked: 2026-08-13
  - name: pod-group-workload-exists
    component: kube-apiserver
    kubernetes: "1.37"
    flags: [--enable-admission-plugins=PodGroupWorkloadExists, --disable-admission-plugins=PodGroupWorkloadExists]
    source: https://github.com/kubernetes/sig-release/blob/master/releases/release-1.37/release-notes/release-notes-draft.md
    checked: 2026-08-13
