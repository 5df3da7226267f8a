# What generated-flags.yaml lacks: versions without binaries, etcd, and flags that still parse but no longer work.
apiVersion: seaworthy.dev/v1alpha1
kind: UpgradeData
removedFlags:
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
  - name: scheduler-1.22
    component: kube-scheduler
    kubernetes: "1.22"
    flags: [--algorithm-provider, --hard-pod-affinity-symmetric-weight, --scheduler-name]
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.22.md
    checked: 2026-08-26
  - name: autoscaler-rest-clients
    component: kube-controller-manager
    kubernetes: "1.22"
    flags: [--horizontal-pod-autoscaler-use-rest-clients]
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.22.md
    checked: 2026-08-26
  - name: kubelet-1.23
    component: kubelet
    kubernetes: "1.23"
    flags: [--experimental-bootstrap-kubeconfig, --seccomp-profile-root]
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.23.md
    checked: 2026-08-26
  - name: kubelet-1.24
    component: kubelet
    kubernetes: "1.24"
    flags:
      - --network-plugin
      - --network-plugin-mtu
      - --cni-bin-dir
      - --cni-cache-dir
      - --cni-conf-dir
      - --docker-endpoint
      - --experimental-check-node-capabilities-before-mount
      - --experimental-dockershim-root-directory
      - --image-pull-progress-deadline
      - --non-masquerade-cidr
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.24.md
    checked: 2026-08-26
  - name: apiserver-1.24
    component: kube-apiserver
    kubernetes: "1.24"
    flags:
      - --address
      - --deserialization-cache-size
      - --experimental-encryption-provider-config
      - --insecure-bind-address
      - --insecure-port
      - --port
      - --target-ram-mb
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.24.md
    checked: 2026-08-26
  # kubeadm removes its own --port=0.
  - name: insecure-ports
    component: [kube-controller-manager, kube-scheduler]
    kubernetes: "1.24"
    flags: [--address]
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.24.md
    checked: 2026-08-26
  - name: deployment-sync-period
    component: kube-controller-manager
    kubernetes: "1.24"
    flags: [--deployment-controller-sync-period]
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.24.md
    checked: 2026-08-26
  - name: api-audiences
    component: kube-apiserver
    kubernetes: "1.25"
    flags: [--service-account-api-audiences]
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.25.md
    checked: 2026-08-26
  - name: signing-duration
    component: kube-controller-manager
    kubernetes: "1.25"
    flags: [--experimental-cluster-signing-duration]
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.25.md
    checked: 2026-08-26
  - name: memcg-notification
    component: kubelet
    kubernetes: "1.25"
    flags: [--experimental-kernel-memcg-notification]
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.25.md
    checked: 2026-08-26
  - name: klog
    component: [kubelet, kube-apiserver, kube-controller-manager, kube-scheduler, kube-proxy]
    kubernetes: "1.26"
    flags:
      - --logtostderr
      - --alsologtostderr
      - --log-dir
      - --log-file
      - --log-file-max-size
      - --add-dir-header
      - --log-backtrace-at
      - --one-output
      - --skip-headers
      - --skip-log-headers
      - --stderrthreshold
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.26.md
    checked: 2026-08-26
  - name: cloud-provider-openstack
    component: [kubelet, kube-apiserver, kube-controller-manager]
    kubernetes: "1.26"
    flags: [--cloud-provider=openstack]
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.26.md
    checked: 2026-08-26
  - name: cloud-provider-aws
    component: [kubelet, kube-apiserver, kube-controller-manager]
    kubernetes: "1.27"
    flags: [--cloud-provider=aws]
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.27.md
    checked: 2026-08-26
  - name: kubelet-1.27
    component: kubelet
    kubernetes: "1.27"
    flags: [--container-runtime, --master-service-namespace]
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.27.md
    checked: 2026-08-26
  - name: taint-manager
    component: kube-controller-manager
    kubernetes: "1.27"
    flags: [--enable-taint-manager, --pod-eviction-timeout]
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.27.md
    checked: 2026-08-26
  - name: scheduler-lock
    component: kube-scheduler
    kubernetes: "1.28"
    flags: [--lock-object-name, --lock-object-namespace]
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.28.md
    checked: 2026-08-26
  - name: cloud-provider-azure-vsphere
    component: [kubelet, kube-apiserver, kube-controller-manager]
    kubernetes: "1.30"
    flags: [--cloud-provider=azure, --cloud-provider=vsphere]
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.30.md
    checked: 2026-08-26
  - name: cloud-provider-gce
    component: [kubelet, kube-apiserver, kube-controller-manager]
    kubernetes: "1.31"
    flags: [--cloud-provider=gce]
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.31.md
    checked: 2026-08-26
  - name: kubelet-1.32
    component: kubelet
    kubernetes: "1.32"
    flags: [--runonce]
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.32.md
    checked: 2026-08-26
  - name: kubelet-1.35
    component: kubelet
    kubernetes: "1.35"
    flags: [--pod-infra-container-image]
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.35.md
    checked: 2026-08-26
  - name: kubelet-cadvisor
    component: kubelet
    kubernetes: "1.37"
    flags:
      - --application-metrics-count-limit
      - --boot-id-file
      - --container-hints
      - --containerd
      - --containerd-namespace
      - --enable-load-reader
      - --event-storage-age-limit
      - --event-storage-event-limit
      - --global-housekeeping-interval
      - --log-cadvisor-usage
      - --machine-id-file
      - --storage-driver-buffer-duration
      - --storage-driver-db
      - --storage-driver-host
      - --storage-driver-password
      - --storage-driver-secure
      - --storage-driver-table
      - --storage-driver-user
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.37.md
    checked: 2026-08-26
  # The gates that later versions remove are in the tables of the crate `schema`.
  - name: gates-1.25
    component: [kubelet, kube-apiserver, kube-controller-manager, kube-scheduler, kube-proxy]
    kubernetes: "1.25"
    flags:
      - --feature-gates=CSIServiceAccountToken
      - --feature-gates=ConfigurableFSGroupPolicy
      - --feature-gates=EndpointSlice
      - --feature-gates=EndpointSliceNodeName
      - --feature-gates=EndpointSliceProxying
      - --feature-gates=GenericEphemeralVolume
      - --feature-gates=IPv6DualStack
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.25.md
    checked: 2026-08-26
  - name: gates-1.26
    component: [kubelet, kube-apiserver, kube-controller-manager, kube-scheduler, kube-proxy]
    kubernetes: "1.26"
    flags:
      - --feature-gates=DefaultPodTopologySpread
      - --feature-gates=DynamicKubeletConfig
      - --feature-gates=IndexedJob
      - --feature-gates=NonPreemptingPriority
      - --feature-gates=PodAffinityNamespaceSelector
      - --feature-gates=PodOverhead
      - --feature-gates=PreferNominatedNode
      - --feature-gates=ServiceLBNodePortControl
      - --feature-gates=ServiceLoadBalancerClass
      - --feature-gates=SuspendJob
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.26.md
    checked: 2026-08-26
  - name: gates-1.27
    component: [kubelet, kube-apiserver, kube-controller-manager, kube-scheduler, kube-proxy]
    kubernetes: "1.27"
    flags:
      - --feature-gates=CSIInlineVolume
      - --feature-gates=CSIMigration
      - --feature-gates=ControllerManagerLeaderMigration
      - --feature-gates=DaemonSetUpdateSurge
      - --feature-gates=EphemeralContainers
      - --feature-gates=ExpandCSIVolumes
      - --feature-gates=ExpandInUsePersistentVolumes
      - --feature-gates=ExpandPersistentVolumes
      - --feature-gates=IdentifyPodOS
      - --feature-gates=LocalStorageCapacityIsolation
      - --feature-gates=NetworkPolicyEndPort
      - --feature-gates=StatefulSetMinReadySeconds
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.27.md
    checked: 2026-08-26
  - name: gates-1.28
    component: [kubelet, kube-apiserver, kube-controller-manager, kube-scheduler, kube-proxy]
    kubernetes: "1.28"
    flags:
      - --feature-gates=CSIMigrationGCE
      - --feature-gates=CSIStorageCapacity
      - --feature-gates=DelegateFSGroupToCSIDriver
      - --feature-gates=DevicePlugins
      - --feature-gates=DisableAcceleratorUsageMetrics
      - --feature-gates=KubeletCredentialProviders
      - --feature-gates=MixedProtocolLBService
      - --feature-gates=PodSecurity
      - --feature-gates=ServiceInternalTrafficPolicy
      - --feature-gates=WindowsHostProcessContainers
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.28.md
    checked: 2026-08-26
  - name: gates-1.29
    component: [kubelet, kube-apiserver, kube-controller-manager, kube-scheduler, kube-proxy]
    kubernetes: "1.29"
    flags:
      - --feature-gates=CSIMigrationvSphere
      - --feature-gates=CronJobTimeZone
      - --feature-gates=DownwardAPIHugePages
      - --feature-gates=GRPCContainerProbe
      - --feature-gates=JobMutableNodeSchedulingDirectives
      - --feature-gates=JobTrackingWithFinalizers
      - --feature-gates=LegacyServiceAccountTokenNoAutoGeneration
      - --feature-gates=OpenAPIV3
      - --feature-gates=ProbeTerminationGracePeriod
      - --feature-gates=RetroactiveDefaultStorageClass
      - --feature-gates=SeccompDefault
      - --feature-gates=TopologyManager
    source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/CHANGELOG/CHANGELOG-1.29.md
    checked: 2026-08-26
