//! Every timer, batch size, rate limit and channel size of the real components, in one table with its source.
//!
//! Nothing here is tuned: a value differs from upstream only where `docs/DIVERGENCE.md` says so.

use std::time::Duration;

const fn ms(n: u64) -> Duration {
    Duration::from_millis(n)
}

const fn secs(n: u64) -> Duration {
    Duration::from_secs(n)
}

/// After this long an unmet expectation counts as met (`pkg/controller/controller_utils.go`, `ExpectationsTimeout`).
pub const EXPECTATIONS_TIMEOUT: Duration = secs(5 * 60);
/// The maximum number of pods a ReplicaSet creates or deletes in one sync
/// (`pkg/controller/replicaset/replica_set.go`, `BurstReplicas`).
pub const REPLICASET_BURST: usize = 500;
/// The maximum number of pods a DaemonSet creates or deletes in one sync
/// (`pkg/controller/daemon/daemon_controller.go`, `BurstReplicas`).
pub const DAEMONSET_BURST: usize = 250;
/// Workers of the DaemonSet controller (`ConcurrentDaemonSetSyncs`, `pkg/controller/daemon/config/v1alpha1/defaults.go`).
pub const DAEMONSET_WORKERS: usize = 2;
/// First delay between the deletions of a node's failed daemon pods
/// (`cmd/kube-controller-manager/app/apps.go`).
pub const FAILED_DAEMON_POD_BACKOFF_MIN: Duration = secs(1);
/// Longest delay between them (same file).
pub const FAILED_DAEMON_POD_BACKOFF_MAX: Duration = secs(15 * 60);
/// The maximum number of pods a Job creates in one sync (`pkg/controller/job/job_controller.go`,
/// `MaxPodCreateDeletePerSync`).
pub const JOB_BURST: usize = 500;
/// The largest batch in which a parallel StatefulSet's pods are processed
/// (`pkg/controller/statefulset/stateful_set_control.go`, `MaxBatchSize`).
pub const STATEFULSET_BATCH_MAX: usize = 500;
/// How long a Job's sync waits for more pod events (`pkg/controller/job/job_controller.go`, `SyncJobBatchPeriod`).
pub const JOB_SYNC_BATCH_PERIOD: Duration = secs(1);
/// First delay before a Job's failed sync is retried (same file, `DefaultJobApiBackOff`).
pub const JOB_API_BACKOFF_MIN: Duration = secs(1);
/// Longest such delay (same file, `MaxJobApiBackOff`).
pub const JOB_API_BACKOFF_MAX: Duration = secs(60);
/// First delay before a Job's failed pod is replaced (same file, `DefaultJobPodFailureBackOff`).
pub const JOB_POD_BACKOFF_MIN: Duration = secs(10);
/// Longest such delay (same file, `MaxJobPodFailureBackOff`).
pub const JOB_POD_BACKOFF_MAX: Duration = secs(10 * 60);
/// The maximum number of pods that a Job's status lists as terminated but not yet counted (same file,
/// `MaxUncountedPods`).
pub const JOB_UNCOUNTED_MAX: usize = 500;
/// How long a pod may take to be deleted after its eviction was granted (`pkg/controller/disruption/disruption.go`,
/// `DeletionTimeout`).
pub const DISRUPTED_POD_TIMEOUT: Duration = secs(2 * 60);
/// How long a pod may keep `DisruptionTarget` without being disrupted (same file,
/// `stalePodDisruptionTimeout`).
pub const STALE_DISRUPTION_TIMEOUT: Duration = secs(2 * 60);
/// The first batch of a slow start (`pkg/controller/controller_utils.go`, `SlowStartInitialBatchSize`).
pub const SLOW_START_INITIAL_BATCH: usize = 1;
/// Maximum retries of a Deployment's sync (`pkg/controller/deployment/deployment_controller.go`,
/// `maxRetries`).
pub const DEPLOYMENT_RETRIES_MAX: u32 = 15;
/// First backoff of a service whose slices could not be written (`pkg/controller/endpointslice`,
/// `defaultSyncBackOff`).
pub const ENDPOINTSLICE_BACKOFF_MIN: Duration = secs(1);
/// Longest backoff of such a service (same file, `maxSyncBackOff`).
pub const ENDPOINTSLICE_BACKOFF_MAX: Duration = secs(1000);
/// Maximum retries of such a Service (same file, `maxRetries`).
pub const ENDPOINTSLICE_RETRIES_MAX: u32 = 15;
/// Workers of each workload controller (`--concurrent-replicaset-syncs` and similar flags).
pub const WORKERS: usize = 5;

/// Workers of the CronJob controller (`ConcurrentCronJobSyncs`, `pkg/controller/cronjob/config/v1alpha1/defaults.go`).
pub const CRONJOB_WORKERS: usize = 5;
/// Delay after the scheduled time before a CronJob is synced, to allow for clock skew
/// (`pkg/controller/cronjob/cronjob_controllerv2.go`, `nextScheduleDelta`).
pub const CRONJOB_SCHEDULE_DELTA: Duration = ms(100);
/// Workers of the ServiceAccount controller and the root CA publisher
/// (`cmd/kube-controller-manager/app/{core,certificates}.go`).
pub const NAMESPACE_CONTENT_WORKERS: usize = 1;
/// The maximum number of addresses of one Endpoints object
/// (`pkg/controller/endpoint/endpoints_controller.go`, `maxCapacity`).
pub const ENDPOINTS_MAX: usize = 1_000;
/// How often an HPA is synced (`--horizontal-pod-autoscaler-sync-period`).
pub const HPA_SYNC_PERIOD: Duration = secs(15);
/// Workers of the horizontal autoscaler (`--concurrent-horizontal-pod-autoscaler-syncs`).
pub const HPA_WORKERS: usize = 5;
/// The stabilization window for scaling down (`--horizontal-pod-autoscaler-downscale-stabilization`).
pub const HPA_DOWNSCALE_STABILIZATION: Duration = secs(5 * 60);
/// How long after a pod starts its CPU samples may be discarded
/// (`--horizontal-pod-autoscaler-cpu-initialization-period`).
pub const HPA_CPU_INITIALIZATION: Duration = secs(5 * 60);
/// A pod that turns unready within this time after its start counts as never ready
/// (`--horizontal-pod-autoscaler-initial-readiness-delay`).
pub const HPA_INITIAL_READINESS_DELAY: Duration = secs(30);
/// The time that one measurement covers (`metricServerDefaultMetricWindow`, `pkg/controller/podautoscaler/metrics/client.go`).
pub const HPA_METRIC_WINDOW: Duration = secs(60);
/// The largest factor of one scale-up (`scaleUpLimitFactor`, `pkg/controller/podautoscaler/horizontal.go`).
pub const HPA_SCALE_UP_FACTOR: i64 = 2;
/// The replica count to which any target may scale up in one step (`scaleUpLimitMinimum`, same file).
pub const HPA_SCALE_UP_MIN: i64 = 4;
/// Attempts to update a scale subresource on conflicts (`retry.DefaultRetry` of client-go).
pub const HPA_CONFLICTS_MAX: u32 = 5;
/// Workers of the controller that aggregates ClusterRoles (`startClusterRoleAggregationController`,
/// `cmd/kube-controller-manager/app/rbac.go`).
pub const CLUSTER_ROLE_AGGREGATION_WORKERS: usize = 5;
/// Workers of the TTL-after-finished controller (`ConcurrentTTLSyncs`,
/// `pkg/controller/ttlafterfinished/config/v1alpha1/defaults.go`).
pub const TTL_AFTER_FINISHED_WORKERS: usize = 5;
/// Workers of each of the garbage collector's two queues (`--concurrent-gc-syncs`).
pub const GC_WORKERS: usize = 20;
/// The garbage collector's QPS relative to other controllers; each deletion takes two requests
/// (`cmd/kube-controller-manager/app/core.go`, `newGarbageCollectorController`).
pub const GC_QPS_FACTOR: f64 = 2.0;
/// How long the garbage collector waits for all its informers before it begins without some (same file).
pub const GC_SYNC_TIMEOUT: Duration = secs(30);
/// Size of the cache of absent owners (`pkg/controller/garbagecollector/graph_builder.go`,
/// `NewReferenceCache`).
pub const GC_ABSENT_OWNERS_MAX: usize = 500;

/// Workers of the namespace controller (`ConcurrentNamespaceSyncs`, `pkg/controller/namespace/config/v1alpha1`).
pub const NAMESPACE_WORKERS: usize = 10;
/// Resync period of the namespace controller (`NamespaceSyncPeriod`, same file).
pub const NAMESPACE_RESYNC: Duration = secs(5 * 60);
/// Delay before a terminating namespace is processed, so that its deletion can propagate
/// (`pkg/controller/namespace/namespace_controller.go`, `namespaceDeletionGracePeriod`).
pub const NAMESPACE_DELETION_GRACE: Duration = secs(5);
/// Longest backoff of a namespace whose content could not be deleted (same file, `nsControllerRateLimiter`).
pub const NAMESPACE_BACKOFF_MAX: Duration = secs(60);
/// Estimated time to delete objects that have finalizers (`deletion/namespaced_resources_deleter.go`,
/// `finalizerEstimateSeconds`).
pub const NAMESPACE_FINALIZER_ESTIMATE_S: u64 = 15;
/// The namespace controller's QPS relative to other controllers (`cmd/kube-controller-manager/app/core.go`).
pub const NAMESPACE_QPS_FACTOR: f64 = 20.0;
/// Its burst relative to other controllers (same file).
pub const NAMESPACE_BURST_FACTOR: f64 = 100.0;

/// Workers of each of the resource quota controller's two queues (`ConcurrentResourceQuotaSyncs`,
/// `pkg/controller/resourcequota/config/v1alpha1/defaults.go`).
pub const QUOTA_WORKERS: usize = 5;
/// How often the usage of all quotas is computed again (`ResourceQuotaSyncPeriod`, same file).
pub const QUOTA_RESYNC: Duration = secs(5 * 60);

/// First delay of a write that is retried after a conflict (client-go `util/retry`, `DefaultBackoff`).
pub const RETRY_BACKOFF_PAUSE: Duration = ms(10);
/// The factor by which that delay grows (same file).
pub const RETRY_BACKOFF_FACTOR: u32 = 5;
/// The number of attempts of such a write (same file).
pub const RETRY_BACKOFF_TRIES: u32 = 4;

/// First delay of the per-item backoff (client-go `util/workqueue/default_rate_limiters.go`).
pub const WORKQUEUE_BASE_DELAY: Duration = ms(5);
/// Longest delay of the per-item backoff (same file).
pub const WORKQUEUE_MAX_DELAY: Duration = secs(1000);
/// Rate of the queue-wide token bucket, per second (same file).
pub const WORKQUEUE_QPS: f64 = 10.0;
/// Burst of the queue-wide token bucket (same file).
pub const WORKQUEUE_BURST: f64 = 100.0;

/// Requests per second of each client of the controller manager (`--kube-api-qps`).
pub const KCM_QPS: f64 = 20.0;
/// Burst of each client of the controller manager (`--kube-api-burst`).
pub const KCM_BURST: f64 = 30.0;
/// Requests per second of the scheduler's client and of kubelets (`clientConnection.qps`, `kubeAPIQPS`).
pub const NODE_QPS: f64 = 50.0;
/// Burst of the scheduler's client and of kubelets.
pub const NODE_BURST: f64 = 100.0;

/// Idle time after which an HTTP/2 client sends a ping (`k8s.io/apimachinery/pkg/util/net/http.go`).
pub const HTTP2_READ_IDLE: Duration = secs(30);
/// How long it waits for the reply before closing the connection (same file).
pub const HTTP2_PING_TIMEOUT: Duration = secs(15);
/// The TCP connect timeout (client-go `transport/cache.go`, dial timeout).
pub const DIAL_TIMEOUT: Duration = secs(30);
/// The API server's request timeout (`--request-timeout`).
pub const REQUEST_TIMEOUT: Duration = secs(60);

/// First relist backoff (client-go `tools/cache/reflector.go`).
pub const REFLECTOR_BACKOFF_MIN: Duration = ms(800);
/// Longest relist backoff (same file).
pub const REFLECTOR_BACKOFF_MAX: Duration = secs(30);
/// Quiet time after which the relist backoff starts over (same file).
pub const REFLECTOR_BACKOFF_RESET: Duration = secs(120);
/// Shortest watch timeout that a reflector requests; the longest is twice this (same file,
/// `minWatchTimeout`).
pub const WATCH_TIMEOUT_MIN: Duration = secs(5 * 60);
/// A watch that ends sooner than this without an event is a "very short watch" (same file).
pub const VERY_SHORT_WATCH: Duration = secs(1);
/// The maximum number of deltas a FIFO hands over at once (client-go `tools/cache`,
/// `InOrderInformersBatchProcess`).
pub const FIFO_BATCH_MAX: usize = 1000;
/// Shortest resync period of the controller manager's informers; each draws one from here to twice it (`--min-resync-period`).
pub const RESYNC_MIN: Duration = secs(12 * 3600);

/// Window of history each watch cache keeps, while its ring may still grow (`storage/cacher/watch_cache.go`).
pub const WATCH_CACHE_WINDOW: Duration = secs(75);
/// The ring's smallest capacity (same file).
pub const WATCH_CACHE_CAPACITY_MIN: usize = 100;
/// The ring's largest capacity (same file).
pub const WATCH_CACHE_CAPACITY_MAX: usize = 102_400;
/// Minimum buffer size of a watcher (same directory, `cacher.go`).
pub const WATCHER_CHANNEL_MIN: usize = 10;
/// Maximum buffer size of a watcher on a resource without an index (same file).
pub const WATCHER_CHANNEL_MAX: usize = 100;
/// Maximum buffer size of a watcher on an indexed resource without a trigger (same file).
pub const WATCHER_CHANNEL_MAX_INDEXED: usize = 1000;
/// The maximum time one dispatch may wait for blocked watchers (`storage/cacher/time_budget.go`).
pub const DISPATCH_BUDGET_MAX: Duration = ms(100);
/// What the dispatch budget regains each second (same file).
pub const DISPATCH_BUDGET_REFILL_PER_SECOND: Duration = ms(50);
/// How often bookmarks are considered (`cacher.go`, `bookmarkFrequency` and its ticker).
pub const BOOKMARK_TICK: Duration = secs(1);
/// How often an idle watcher gets a bookmark (same file).
pub const BOOKMARK_PERIOD: Duration = secs(60);
/// How long before its deadline a watcher gets its last bookmark (same file).
pub const BOOKMARK_BEFORE_DEADLINE: Duration = secs(2);
/// How long a read waits for a revision that the cache has not seen (`watch_cache.go`, `blockTimeout`).
pub const READ_WAIT: Duration = secs(3);
/// How often progress is requested while a consistent read waits (`storage/cacher/lister_watcher.go`,
/// KEP-2340).
pub const PROGRESS_REQUEST_PERIOD: Duration = ms(100);
/// How often etcd notifies idle watches of its progress (`--watch-progress-notify-interval`).
pub const PROGRESS_NOTIFY_PERIOD: Duration = secs(5);
/// How often the API server compacts etcd (`--etcd-compaction-interval`).
pub const COMPACTION_PERIOD: Duration = secs(5 * 60);
/// Server-side timeout of a watch that sets none; the longest is twice this (`--min-request-timeout`).
pub const MIN_REQUEST_TIMEOUT: Duration = secs(1800);
/// Delay before a cacher whose etcd watch broke starts again (`storage/cacher/cacher.go`).
pub const CACHE_RESTART_PAUSE: Duration = secs(1);

/// How often a starting controller manager polls the API server (`k8s.io/controller-manager/app/helper.go`,
/// `WaitForAPIServer`).
pub const SERVER_POLL: Duration = secs(1);

/// Duration of a leader's lease (`--leader-elect-lease-duration`).
pub const LEASE_DURATION: Duration = secs(15);
/// How long a leader tries to renew before it gives up (`--leader-elect-renew-deadline`).
pub const RENEW_DEADLINE: Duration = secs(10);
/// Delay between the tries of leader election (`--leader-elect-retry-period`).
pub const RETRY_PERIOD: Duration = secs(2);
/// Jitter factor when acquiring a lease (client-go `tools/leaderelection`, `JitterFactor`).
pub const LEASE_JITTER: f64 = 1.2;

/// How often a kubelet renews its node's lease (a quarter of `nodeLeaseDurationSeconds`).
pub const NODE_LEASE_RENEW: Duration = secs(10);
/// `leaseDurationSeconds` of a node's lease.
pub const NODE_LEASE_DURATION: Duration = secs(40);
/// How often a kubelet computes its node's status (`nodeStatusUpdateFrequency`).
pub const NODE_STATUS_UPDATE: Duration = secs(10);
/// How often a kubelet reports an unchanged node's status (`nodeStatusReportFrequency`).
pub const NODE_STATUS_REPORT: Duration = secs(5 * 60);
/// How often a kubelet checks whether it must evict pods (`evictionMonitoringPeriod` in
/// `pkg/kubelet/kubelet.go`).
pub const EVICTION_MONITOR: Duration = secs(10);
/// The hard eviction threshold for memory (`memory.available` of `evictionHard`).
pub const EVICTION_MEMORY_BYTES: i64 = 100 << 20;
/// The hard eviction threshold for disk (`nodefs.available` of `evictionHard`).
pub const EVICTION_DISK_PERCENT: i64 = 10;
/// How long a node shows pressure after it ended (`evictionPressureTransitionPeriod`).
pub const EVICTION_PRESSURE_TRANSITION: Duration = secs(5 * 60);
/// How long an evicted pod is waited for before the next is chosen (`podCleanupTimeout`).
pub const EVICTION_CLEANUP_MAX: Duration = secs(30);
/// The grace period of an evicted pod (`immediateEvictionGracePeriodSeconds`).
pub const EVICTION_GRACE: Duration = secs(1);
/// How often node lifecycle checks the nodes (`--node-monitor-period`).
pub const NODE_MONITOR_PERIOD: Duration = secs(5);
/// Time without a heartbeat after which a node is Unknown (`--node-monitor-grace-period`; 50 s since
/// kubernetes#126287).
pub const NODE_MONITOR_GRACE: Duration = secs(50);
/// Its default before 1.32.
pub const NODE_MONITOR_GRACE_BEFORE_1_32: Duration = secs(40);
/// The same for a node that has never reported (`--node-startup-grace-period`).
pub const NODE_STARTUP_GRACE: Duration = secs(60);
/// Nodes evicted per second in a healthy zone (`--node-eviction-rate`).
pub const NODE_EVICTION_QPS: f64 = 0.1;
/// The same in an unhealthy zone of a large cluster (`--secondary-node-eviction-rate`).
pub const NODE_EVICTION_QPS_SECONDARY: f64 = 0.01;
/// Share of unready nodes above which a zone is unhealthy (`--unhealthy-zone-threshold`).
pub const UNHEALTHY_ZONE_THRESHOLD: f64 = 0.55;
/// Nodes above which a cluster is large (`--large-cluster-size-threshold`).
pub const LARGE_CLUSTER_NODES: usize = 50;

/// How often the pod garbage collector runs (`pkg/controller/podgc/gc_controller.go`).
pub const POD_GC_PERIOD: Duration = secs(20);
/// How long a pod's node must have been gone before a live read decides (same file).
pub const POD_GC_QUARANTINE: Duration = secs(40);
/// Terminated pods kept (`--terminated-pod-gc-threshold`).
pub const POD_GC_THRESHOLD: usize = 12_500;
/// How often the volume binder resyncs all PVCs and PVs (`persistentvolume`, `PVClaimBinderSyncPeriod`).
pub const VOLUME_RESYNC: Duration = secs(15);
/// First backoff of an operation on a volume that failed (`pkg/util/goroutinemap/exponentialbackoff`).
pub const VOLUME_OPERATION_BACKOFF_MIN: Duration = ms(500);
/// Longest backoff of such an operation (same file).
pub const VOLUME_OPERATION_BACKOFF_MAX: Duration = secs(122);
/// Requests per second of a provisioner's client (`--kube-api-qps` of the CSI sidecars).
pub const PROVISIONER_QPS: f64 = 5.0;
/// Burst of a provisioner's client (`--kube-api-burst` of the CSI sidecars).
pub const PROVISIONER_BURST: f64 = 10.0;
/// First delay before a provisioner retries (`--retry-interval-start` of external-provisioner).
pub const PROVISIONER_RETRY_MIN: Duration = secs(1);
/// Longest delay before a provisioner retries (`--retry-interval-max` of external-provisioner).
pub const PROVISIONER_RETRY_MAX: Duration = secs(5 * 60);
/// Delay between two rounds of attach/detach
/// (`pkg/controller/volume/attachdetach/attach_detach_controller.go`, `ReconcilerLoopPeriod`).
pub const ATTACH_RECONCILE_PERIOD: Duration = ms(100);
/// How long attach/detach waits for an unmount before it forces the detach (same file,
/// `ReconcilerMaxWaitForUnmountDuration`).
pub const FORCE_DETACH: Duration = secs(6 * 60);
/// How often attach/detach looks for pods that are gone (same file, `DesiredStateOfWorldPopulatorLoopSleepPeriod`).
pub const ATTACH_POPULATE_PERIOD: Duration = secs(60);
/// How often it checks all pods (same file, `DesiredStateOfWorldPopulatorListPodsRetryDuration`).
pub const ATTACH_LIST_PODS_PERIOD: Duration = secs(3 * 60);
/// How often it verifies that volumes are still attached (`--attach-detach-reconcile-sync-period`).
pub const ATTACH_VERIFY_PERIOD: Duration = secs(60);
/// How long an attach or a detach may take (`pkg/volume/csi/csi_plugin.go`, `csiTimeout`).
pub const CSI_TIMEOUT: Duration = secs(2 * 60);
/// First interval between polls of a VolumeAttachment (`pkg/volume/csi/csi_attacher.go`, `initBackoff`).
pub const CSI_POLL_MIN: Duration = ms(500);
/// Longest such delay (same file, `maxBackoff`).
pub const CSI_POLL_MAX: Duration = secs(7);
/// By how much that delay grows each time (same file, `backoffFactor`).
pub const CSI_POLL_FACTOR: f64 = 1.05;
/// The jitter factor of that interval (same file, `jitter`).
pub const CSI_POLL_JITTER: f64 = 0.1;
/// Requests per second of an attacher's client (`--kube-api-qps` of external-attacher).
pub const ATTACHER_QPS: f64 = 5.0;
/// Burst of an attacher's client (`--kube-api-burst` of external-attacher).
pub const ATTACHER_BURST: f64 = 10.0;
/// The timeout of a call to a CSI driver (`--timeout` of external-attacher).
pub const ATTACHER_TIMEOUT: Duration = secs(15);
/// First delay before an attacher retries (`--retry-interval-start` of external-attacher).
pub const ATTACHER_RETRY_MIN: Duration = secs(1);
/// Longest delay before an attacher retries (`--retry-interval-max` of external-attacher).
pub const ATTACHER_RETRY_MAX: Duration = secs(5 * 60);

/// How long the scheduler waits for a pod's PVCs to be bound (`bindTimeoutSeconds`).
pub const VOLUME_BIND_TIMEOUT: Duration = secs(600);
/// Nodes below which a scheduler checks all of them (`pkg/scheduler/schedule_one.go`,
/// `minFeasibleNodesToFind`).
pub const SCHEDULER_FEASIBLE_MIN: usize = 100;
/// The percentage of feasible nodes at which the search stops in a small cluster (same file,
/// `numFeasibleNodesToFind`).
pub const SCHEDULER_FEASIBLE_PERCENT_MAX: usize = 50;
/// The minimum of that percentage (same file, `minFeasibleNodesPercentageToFind`).
pub const SCHEDULER_FEASIBLE_PERCENT_MIN: usize = 5;
/// The number of nodes that lowers the percentage by one (same file).
pub const SCHEDULER_NODES_PER_PERCENT: usize = 125;
/// First backoff of an unschedulable pod (`podInitialBackoffSeconds`).
pub const SCHEDULER_BACKOFF_MIN: Duration = secs(1);
/// Longest backoff of an unschedulable pod (`podMaxBackoffSeconds`).
pub const SCHEDULER_BACKOFF_MAX: Duration = secs(10);
/// Longest time that a pod stays in the unschedulable queue (`pkg/scheduler/backend/queue`, 5 min).
pub const SCHEDULER_FLUSH_AFTER: Duration = secs(5 * 60);
/// How often that is checked (same file).
pub const SCHEDULER_FLUSH_PERIOD: Duration = secs(30);

/// First CrashLoopBackOff delay (`pkg/kubelet`, `backOffPeriod`).
pub const CONTAINER_BACKOFF_MIN: Duration = secs(10);
/// Longest CrashLoopBackOff delay (`MaxContainerBackOff`).
pub const CONTAINER_BACKOFF_MAX: Duration = secs(5 * 60);
/// A container that ran this long resets its backoff (twice the longest).
pub const CONTAINER_BACKOFF_RESET: Duration = secs(10 * 60);

/// Minimum interval between syncs of kube-proxy (`iptables.minSyncPeriod` of its configuration).
pub const PROXY_SYNC_PERIOD: Duration = secs(1);
/// The same for ingress-nginx (`--sync-rate-limit`, 0.3 a second).
pub const INGRESS_SYNC_PERIOD: Duration = ms(3_333);
/// Minimum duration of one data plane sync, which ranges from writing a few rules to a reload.
pub const DATA_PLANE_PROGRAM_MIN: Duration = ms(20);
/// Maximum duration of one data plane sync.
pub const DATA_PLANE_PROGRAM_MAX: Duration = ms(300);

/// The controller manager's health port (`ports.KubeControllerManagerPort`).
pub const CONTROLLER_MANAGER_PORT: u16 = 10_257;
/// The scheduler's health port (`DefaultKubeSchedulerPort`).
pub const SCHEDULER_PORT: u16 = 10_259;
/// Minimum latency of a webhook call, including TLS.
pub const WEBHOOK_DELAY_MIN: Duration = ms(2);
/// Typical maximum latency of a webhook call.
pub const WEBHOOK_DELAY_MAX: Duration = ms(20);
