//! The finding codes of the check `workload-health`.

use report::{Code, EdgeKind, Effect, Impact, Protection};

const MISSING: &str = "the workload has too few replicas, and kubectl get pods shows no error because the \
 pods were never created";

/// The symptoms of rejected pod creations.
const SHORT: &[Code] = &[
    super::ACCOUNT_MISSING,
    DAEMON_PODS_MISSING,
    super::PRIORITY_CLASS_MISSING,
    super::QUOTA_NEARLY_FULL,
    super::RUNTIME_CLASS_MISSING,
    WORKLOAD_MISCOUNTED,
    WORKLOAD_ROLLOUT_STUCK,
    WORKLOAD_UNAVAILABLE,
];

/// The symptom of missing pods whose cause is already reported.
const COUNT: &[Code] = &[WORKLOAD_MISCOUNTED];

report::define_codes! {
    family: Check;

    AUTOSCALER_AT_LIMIT {
        outcome: Warn,
        meaning: "an HPA needs more replicas than maxReplicas or its scaling policy allows",
        reasons: &["ScalingLimited", "TooManyReplicas"],
        example: "HorizontalPodAutoscaler shop/web: HPA has been at its scaling limit for 120m (TooManyReplicas): the desired replica count is more than the maximum replica count",
        causes: &[
            "The load has grown beyond what `spec.maxReplicas` pods can handle.",
            "`resources.requests` is far below the real use, so utilization always exceeds the target.",
            "A policy in `spec.behavior` limits how fast the HPA may scale.",
        ],
        why: "the load needs more replicas than the HPA is allowed to create",
        remedy: &[
            "raise spec.maxReplicas, or give each pod more resources",
            "kubectl -n {namespace} describe hpa {name}",
        ],
        advice: &[
            "In the output, compare the current and target metrics.",
            "For larger pods, raise `resources.requests` in the pod template.",
        ],
        parameters: &["limit-warn"],
        source: "concepts/workloads/autoscaling/horizontal-pod-autoscale",
    }

    AUTOSCALER_NO_METRICS {
        outcome: Fail,
        meaning: "an HPA cannot get its metrics, so it does not scale",
        reasons: &[
            "FailedGetResourceMetric",
            "FailedGetExternalMetric",
            "FailedGetPodsMetric",
            "FailedGetObjectMetric",
            "FailedComputeMetricsReplicas",
            "ScalingActive",
        ],
        example: "HorizontalPodAutoscaler shop/web: HPA has had no metrics for 120m (FailedGetResourceMetric): unable to fetch metrics from resource metrics API",
        causes: &[
            "metrics-server, or the adapter for custom or external metrics, is not installed or is down.",
            "A container has no `resources.requests` for the resource whose utilization the HPA uses.",
        ],
        why: "the HPA cannot compute a replica count, so the workload does not scale with the load",
        remedy: &[
            "check that metrics-server or your metrics adapter is running, and that every container sets resources.requests for the resource that the HPA uses",
            "kubectl -n {namespace} describe hpa {name}",
        ],
        advice: &[
            "In the output, read the `ScalingActive` condition.",
            "Test the metrics API with `kubectl top pods -n NAMESPACE`.",
            "Sidecar containers need `resources.requests` too.",
        ],
        parameters: &["autoscaler-grace"],
        source: "concepts/workloads/autoscaling/horizontal-pod-autoscale",
    }

    AUTOSCALER_STUCK {
        outcome: Fail,
        meaning: "an HPA cannot read or update the replica count of its target",
        reasons: &["FailedGetScale", "FailedUpdateScale", "AbleToScale"],
        example: "HorizontalPodAutoscaler shop/web: HPA has been unable to scale for 120m (FailedUpdateScale): the scale sub-resource is not served",
        causes: &[
            "The target is a custom resource that does not exist or has no `scale` subresource.",
            "`spec.scaleTargetRef.apiVersion` is wrong.",
            "An admission webhook rejects the update of the replica count.",
        ],
        why: "the HPA cannot read or update the replica count, so the workload does not scale with the load",
        remedy: &[
            "check that the HPA's target workload (spec.scaleTargetRef) exists and has a scale subresource",
            "kubectl -n {namespace} describe hpa {name}",
        ],
        advice: &[
            "In the output, read the `AbleToScale` condition.",
            "Test the target with `kubectl get -n NAMESPACE KIND TARGET --subresource=scale`, and correct `spec.scaleTargetRef`.",
        ],
        parameters: &["autoscaler-grace"],
        source: "concepts/workloads/autoscaling/horizontal-pod-autoscale",
    }

    AUTOSCALER_TARGET_MISSING {
        outcome: Fail,
        meaning: "the workload that an HPA should scale does not exist",
        reasons: &["FailedGetScale"],
        example: "HorizontalPodAutoscaler shop/ghost: HPA target Deployment \"ghost\" not found",
        causes: &[
            "The workload was deleted or renamed, and the HPA was left behind.",
            "`spec.scaleTargetRef` has the wrong `kind` or `name`.",
        ],
        why: "the HPA has no effect; if the workload was renamed, the new workload is not autoscaled",
        remedy: &["correct spec.scaleTargetRef, or delete the HPA", "kubectl -n {namespace} describe hpa {name}"],
        advice: &["Before you delete the HPA with `kubectl delete hpa -n NAMESPACE NAME`, check that the workload is gone."],
        source: "concepts/workloads/autoscaling/horizontal-pod-autoscale",
        is_drift: true,
    }

    BUDGETS_OVERLAP {
        outcome: Fail,
        meaning: "a pod cannot be evicted, because more than one PodDisruptionBudget (PDB) selects the pod",
        example: "PodDisruptionBudget shop/api-a: PDBs \"api-a\" and \"api-b\" select the same pod, api-5d8f-x2x, so it cannot be evicted",
        causes: &[
            "A Helm chart or an operator creates a PDB, and a second one was added by hand.",
            "A PDB has a broad or empty `spec.selector` that also matches the pods of other workloads.",
        ],
        why: "the API server rejects every eviction of a pod that has several PDBs, so a drain of its node cannot finish",
        remedy: &[
            "change the selectors of the PodDisruptionBudgets (PDBs) so that each pod has only one PDB",
            "kubectl -n {namespace} get pdb",
        ],
        last_resort: Some((Protection::DisruptionBudget, "or delete the extra PDBs")),
        advice: &["To compare `spec.selector` of the PDBs, run `kubectl describe pdb -n NAMESPACE`."],
        source: "concepts/workloads/pods/disruptions",
    }

    BUDGET_BLOCKS_DRAIN {
        outcome: Warn,
        meaning: "a PodDisruptionBudget (PDB) allows 0 disruptions although all of its pods are healthy",
        reasons: &["DisruptionAllowed", "InsufficientPods"],
        example: "PodDisruptionBudget shop/cache: PDB allows 0 disruptions (1 healthy pod, 1 required), so a node drain will hang",
        causes: &[
            "`spec.minAvailable` equals the number of replicas, as with `minAvailable: 1` for a single pod.",
            "`spec.maxUnavailable` is 0, or a percentage in `spec.minAvailable` rounds up to all replicas.",
        ],
        why: "kubectl drain cannot evict these pods, which blocks node upgrades and scale-downs",
        remedy: &[
            "add a replica if spec.minAvailable is a number, or else ask why the PDB allows no eviction",
            "kubectl -n {namespace} describe pdb {name}",
        ],
        last_resort: Some((Protection::DisruptionBudget, "or set spec.maxUnavailable: 1 in place of spec.minAvailable")),
        advice: &[
            "If an operator manages the PDB, change the operator's custom resource instead. The operator reverts changes to the PDB.",
            "To add a replica, run `kubectl scale -n NAMESPACE deployment/NAME --replicas=COUNT`.",
        ],
        source: "concepts/workloads/pods/disruptions",
    }

    CRONJOB_FAILS {
        outcome: Fail,
        meaning: "a CronJob starts Jobs, but no Job has succeeded for more than two intervals of its schedule",
        example: "CronJob shop/backup: CronJob starts Jobs, but the last success was 10d ago",
        causes: &[
            "Every Job fails, for example because a credential expired or a dependency moved.",
            "Every Job is stopped by `activeDeadlineSeconds` before it finishes.",
        ],
        why: "the CronJob creates Jobs, but its scheduled work is not completed",
        remedy: &["kubectl -n {namespace} describe cronjob {name}", "kubectl -n {namespace} get jobs"],
        advice: &[
            "Read the log of a recent Job with `kubectl logs -n NAMESPACE job/JOB`.",
            "After the fix, test the CronJob with `kubectl create job -n NAMESPACE JOB --from=cronjob/NAME`.",
        ],
        source: "concepts/workloads/controllers/cron-jobs",
        effect: Effect::Fixed(Impact::Degraded),
    }

    CRONJOB_LATE {
        outcome: Warn,
        meaning: "a CronJob did not start a Job at the scheduled time, although the CronJob is not suspended",
        reasons: &["MissSchedule", "TooManyMissedTimes"],
        example: "CronJob shop/report: CronJob has not started a Job for 3d, although its schedule is \"0 3 * * *\"",
        causes: &[
            "kube-controller-manager was down at the scheduled time, and `spec.startingDeadlineSeconds` has passed.",
            "A ResourceQuota or an admission webhook rejects the creation of the Job.",
            "An earlier Job hangs, and `concurrencyPolicy: Forbid` skips every run until it ends.",
        ],
        why: "the scheduled work is not done, and there is no failed Job to alert on",
        remedy: &[
            "kubectl -n {namespace} describe cronjob {name}",
            "check that kube-controller-manager is running, and that spec.startingDeadlineSeconds is not too short",
        ],
        advice: &["If the deadline is too short, raise or remove it."],
        source: "concepts/workloads/controllers/cron-jobs",
    }

    DAEMON_MISPLACED {
        outcome: Warn,
        meaning: "a DaemonSet has pods on nodes where it should not run (misscheduled pods)",
        example: "DaemonSet kube-system/network: DaemonSet has misscheduled pods on 1 node where it should not run",
        causes: &[
            "A node got a `NoSchedule` taint after the pod had started there.",
            "A node's labels or the DaemonSet's `nodeSelector` changed, and the pod has not been removed yet.",
        ],
        why: "the pods use resources on nodes that no longer match the DaemonSet, and may stay until you delete them",
        remedy: &[
            "kubectl -n {namespace} describe daemonset {name}",
            "compare the pod template's nodeSelector, affinity and tolerations with the labels and taints of the nodes",
        ],
        advice: &[
            "Find the nodes with `kubectl get pods -n NAMESPACE -o wide`.",
            "If the pod should run there, add a toleration to the pod template. Otherwise, delete the pod.",
        ],
        source: "concepts/workloads/controllers/daemonset",
    }

    DAEMON_PODS_MISSING {
        outcome: Warn,
        meaning: "a DaemonSet has no pod on some of the nodes where it should run",
        example: "DaemonSet kube-system/network: DaemonSet has pods on only 4/5 eligible nodes",
        causes: &[
            "The API server rejects the new pods, or they fail at once on one node.",
            "The DaemonSet controller in kube-controller-manager is not running.",
        ],
        why: "some nodes lack what this DaemonSet provides, such as networking, storage or log collection",
        remedy: &["kubectl -n {namespace} describe daemonset {name}"],
        advice: &[
            "In the output, read the events.",
            "Find the nodes without a pod by comparing `kubectl get pods -n NAMESPACE -o wide` with `kubectl get nodes`.",
        ],
        parameters: &["progress-grace"],
        source: "concepts/workloads/controllers/daemonset",
    }

    JOB_FAILED {
        outcome: Fail,
        meaning: "a Job has failed and will not retry",
        reasons: &["BackoffLimitExceeded", "DeadlineExceeded"],
        example: "Job shop/report: Job failed 60m ago (BackoffLimitExceeded): Job has reached the specified backoff limit",
        causes: &[
            "The Job's pods failed more often than `spec.backoffLimit` allows.",
            "The Job ran longer than `spec.activeDeadlineSeconds`.",
        ],
        why: "the Job did not complete its work and will not retry",
        remedy: &["kubectl -n {namespace} describe job {name}"],
        advice: &[
            "In the output, read the `Failed` condition and the events.",
            "Fix the cause, then delete and recreate the Job. With `restartPolicy: Never`, failed pods and their logs are kept.",
        ],
        parameters: &["failed-window"],
        source: "concepts/workloads/controllers/job",
        effect: Effect::Fixed(Impact::Degraded),
    }

    OWNER_MISSING {
        outcome: Warn,
        meaning: "a pod, ReplicaSet or Job still exists, although its owner was deleted",
        example: "Pod shop/lost-1: owner ReplicaSet \"lost\" not found; orphaned: lost-1 and lost-2",
        causes: &[
            "The garbage collector in kube-controller-manager is not running, or is blocked by an unavailable API.",
            "The objects were restored from a backup, and their `ownerReferences` have the UID of the old owner.",
        ],
        why: "no controller manages these objects, and the garbage collector has not deleted them",
        remedy: &[
            "check that kube-controller-manager is running, and read its log for garbage collector errors",
            "delete the orphaned objects that you no longer need",
        ],
        advice: &[
            "To delete an orphaned pod, run `kubectl delete pod -n NAMESPACE NAME`.",
            "Look for unavailable APIs with `kubectl get apiservices`.",
        ],
        source: "concepts/architecture/garbage-collection",
        is_drift: true,
    }

    PROBES_CONTRADICT {
        outcome: Warn,
        meaning: "the livenessProbe can kill a container before its readinessProbe first runs",
        example: "Deployment shop/web: the livenessProbe can kill container \"app\" after 20s, before its readinessProbe starts at 60s",
        causes: &["`readinessProbe.initialDelaySeconds` allows for a slow start, but the `livenessProbe` does not, and there is no `startupProbe`."],
        why: "if the container is slow to start, the kubelet kills it, and it ends up in CrashLoopBackOff",
        remedy: &["add a startupProbe, or raise livenessProbe.initialDelaySeconds"],
        advice: &["In a `startupProbe`, `failureThreshold` times `periodSeconds` must cover the slowest start."],
        source: "concepts/workloads/pods/probes",
    }

    PROBE_PORT_MISSING {
        outcome: Fail,
        meaning: "a probe uses a named port that its container does not define",
        example: "Deployment shop/web: the readinessProbe of container \"app\" uses port \"web\", which the container does not define",
        causes: &[
            "The port was renamed in `ports`, but not in the probe.",
            "The named port belongs to another container of the pod.",
        ],
        why: "the probe cannot succeed, so the container never becomes Ready or keeps restarting",
        remedy: &["make the port name in the probe match one of the container's ports"],
        advice: &["Alternatively, set the probe's `httpGet.port` or `tcpSocket.port` to the port number."],
        source: "concepts/workloads/pods/probes",
        effect: Effect::StopsPods(Impact::AtRisk),
        explains: &[super::POD_CRASH_LOOP, super::POD_NOT_READY, super::POD_RESTARTS],
    }

    WORKLOAD_ACCOUNT_MISSING {
        outcome: Fail,
        meaning: "a workload cannot create pods, because its ServiceAccount does not exist",
        reasons: &["FailedCreate"],
        example: "Deployment edge/robot: cannot create 1 pod (FailedCreate): pods \"robot-544c7669dc-\" is forbidden: error looking up service account edge/robot: serviceaccount \"robot\" not found",
        causes: &[
            "The ServiceAccount was not applied, was deleted, or is in another namespace.",
            "`serviceAccountName` is misspelled.",
        ],
        why: MISSING,
        remedy: &[
            "create the ServiceAccount, or correct serviceAccountName in the pod template",
            "kubectl -n {namespace} get serviceaccounts",
        ],
        advice: &["To create the ServiceAccount, run `kubectl create serviceaccount -n NAMESPACE NAME`."],
        source: "concepts/security/service-accounts",
        effect: Effect::StopsPods(Impact::Degraded),
        explains: SHORT,
    }

    WORKLOAD_MISCOUNTED {
        outcome: Fail,
        meaning: "a ReplicaSet or StatefulSet has had the wrong number of pods for a long time",
        example: "ReplicaSet shop/web: workload does not match its spec (live pods: 2; expected exactly 1)",
        causes: &[
            "kube-controller-manager is not running, or none of its replicas is the leader.",
            "The controller is overloaded or has a stale cache.",
        ],
        why: "the controller has a stale cache or is not running, so the workload keeps the wrong number of pods",
        remedy: &["check that kube-controller-manager is running, and read its log"],
        advice: &[
            "Check the leader with `kubectl get lease -n kube-system kube-controller-manager`.",
            "Compare `spec.replicas` with the pods in `kubectl get pods -n NAMESPACE`.",
        ],
        parameters: &["progress-grace"],
        source: "concepts/architecture/controller",
        effect: Effect::StopsPods(Impact::Degraded),
        caused_through: &[EdgeKind::ReconciledBy],
    }

    WORKLOAD_OUTSIDE_LIMITS {
        outcome: Fail,
        meaning: "a workload cannot create pods, because the pods' requests or limits violate a LimitRange",
        reasons: &["FailedCreate"],
        example: "Deployment shop/web: cannot create 1 pod (FailedCreate): pods \"web-5d8f-x2x\" is forbidden: maximum cpu usage per Container is 1, but limit is 2",
        causes: &["A request or limit is outside the `min` and `max` of the namespace's LimitRange, or exceeds its `maxLimitRequestRatio`."],
        why: MISSING,
        remedy: &[
            "change resources.requests and resources.limits in the pod template to fit the LimitRange",
            "kubectl -n {namespace} describe limitrange",
        ],
        advice: &["The output shows the allowed values. You can also change the LimitRange instead of the pod template."],
        source: "concepts/policy/limit-range",
        effect: Effect::StopsPods(Impact::Degraded),
        explains: SHORT,
    }

    WORKLOAD_OVER_QUOTA {
        outcome: Fail,
        meaning: "a workload cannot create pods, because a ResourceQuota rejects them",
        reasons: &["FailedCreate"],
        example: "Deployment lab/experiment: cannot create 2 pods (FailedCreate): pods \"experiment-5fc8776d96-l47hc\" is forbidden: exceeded quota: pods, requested: pods=1, used: pods=2, limited: pods=2",
        causes: &[
            "The namespace has used up its quota, or has too little left for the extra pods of a rollout.",
            "The quota covers CPU or memory, and a container does not set that request or limit.",
        ],
        why: MISSING,
        remedy: &[
            "request an amount that fits the ResourceQuota, or free some of that resource in the namespace",
            "kubectl -n {namespace} describe quota",
        ],
        last_resort: Some((Protection::Quota, "or raise spec.hard in the ResourceQuota")),
        advice: &[
            "In the output, compare `Used` with `Hard`.",
            "If the error says `must specify`, set that request or limit on every container.",
        ],
        source: "concepts/policy/resource-quotas",
        effect: Effect::StopsPods(Impact::Degraded),
        explains: SHORT,
    }

    WORKLOAD_PODS_REFUSED {
        outcome: Fail,
        meaning: "the API server rejects the pods of a workload, for example because the pod spec is invalid",
        reasons: &["FailedCreate", "ReplicaFailure"],
        example: "Deployment shop/web: cannot create 1 pod (FailedCreate): pods \"web-5d8f-\" is forbidden: no PriorityClass with name urgent was found",
        causes: &[
            "The pod template names a PriorityClass or RuntimeClass that does not exist.",
            "The pod is invalid, for example after a mutating webhook changed it.",
        ],
        why: MISSING,
        remedy: &[
            "read the API server's error, and correct the rejected field in the pod template",
            "kubectl -n {namespace} get events --field-selector reason=FailedCreate",
        ],
        advice: &["The events have the full error. If it names a missing object, create that object."],
        source: "reference/access-authn-authz/admission-controllers",
        effect: Effect::StopsPods(Impact::Degraded),
        explains: SHORT,
    }

    WORKLOAD_REFUSED_BY_POLICY {
        outcome: Fail,
        meaning: "a workload cannot create pods, because an admission webhook or policy denies them",
        reasons: &["FailedCreate"],
        example: "Deployment shop/web: cannot create 1 pod (FailedCreate): admission webhook \"validate.kyverno.svc-fail\" denied the request: images need a digest",
        causes: &[
            "The pod violates a rule of Kyverno, Gatekeeper, a ValidatingAdmissionPolicy or another admission webhook.",
            "The policy was added after the workload, so only new pods are denied.",
        ],
        why: MISSING,
        remedy: &[
            "change the pod template to satisfy the admission policy",
            "kubectl -n {namespace} get events --field-selector reason=FailedCreate",
        ],
        last_resort: Some((Protection::Webhook, "or exempt the workload from the policy")),
        advice: &["The events have the full denial. To allow the pods as they are, add an exception to the policy."],
        source: "reference/access-authn-authz/extensible-admission-controllers",
        effect: Effect::StopsPods(Impact::Degraded),
        explains: SHORT,
    }

    WORKLOAD_REFUSED_BY_SECURITY {
        outcome: Fail,
        meaning: "a workload cannot create pods, because they violate the namespace's Pod Security level",
        reasons: &["FailedCreate"],
        example: "Deployment shop/web: cannot create 1 pod (FailedCreate): pods \"web-5d8f-x2x\" is forbidden: violates PodSecurity \"restricted:latest\": allowPrivilegeEscalation != false",
        causes: &[
            "The pod's `securityContext`, volumes or host namespaces do not meet the enforced Pod Security Standard.",
            "The namespace's level was raised, or the level `latest` became stricter with a Kubernetes upgrade.",
        ],
        why: MISSING,
        remedy: &["correct every listed violation in the pod template"],
        last_resort: Some((Protection::PodSecurity, "or lower the namespace's label pod-security.kubernetes.io/enforce")),
        advice: &[
            "The error lists the `securityContext` fields to set.",
            "Before you change the label, check that the workload needs these privileges.",
        ],
        source: "concepts/security/pod-security-admission",
        effect: Effect::StopsPods(Impact::Degraded),
        explains: SHORT,
    }

    WORKLOAD_ROLLOUT_STUCK {
        outcome: Fail,
        meaning: "the rollout of a Deployment has exceeded its progress deadline",
        reasons: &["ProgressDeadlineExceeded"],
        example: "Deployment shop/web: rollout has been stalled (ProgressDeadlineExceeded) for 60m: 1/3 replicas updated, 3 available",
        causes: &[
            "The new pods cannot be scheduled, cannot start or do not become Ready.",
            "The new pods need longer to start than `spec.progressDeadlineSeconds` allows.",
        ],
        why: "the new version is not fully deployed, and any remaining old pods still run the old version",
        remedy: &[
            "fix the pod template, or roll back to a revision that worked",
            "kubectl -n {namespace} describe deployment {name}",
        ],
        advice: &["To see the cause before you roll back, find the new ReplicaSet in the output of `kubectl describe`, and describe one of its pods."],
        effect: Effect::StopsPods(Impact::Degraded),
        explains: COUNT,
        caused_through: &[EdgeKind::Owns],
    }

    WORKLOAD_SCALED {
        outcome: Warn,
        meaning: "a workload without an autoscaler was scaled after the last kubectl apply",
        example: "Deployment shop/cart: was scaled to 1 replica, but the last applied configuration has 3 replicas",
        causes: &["Someone ran `kubectl scale` or `kubectl edit`, for example during an incident, and did not undo it."],
        why: "the workload does not have the capacity that its manifest declares, and the next kubectl apply will silently revert the change",
        remedy: &["copy the number of replicas into the manifest, or apply the manifest again to undo the change"],
        advice: &["To compare all fields, also those of Helm releases, run `seaworthy drift`."],
        source: "tasks/manage-kubernetes-objects/declarative-config",
        is_drift: true,
    }

    WORKLOAD_UNAVAILABLE {
        outcome: Fail,
        meaning: "a Deployment has too few available replicas, or a StatefulSet has no ready replica",
        reasons: &["MinimumReplicasUnavailable"],
        example: "Deployment shop/web: Deployment has had too few available replicas (0/1) for 60m",
        causes: &[
            "The pods are Pending, crash or fail their readiness probes.",
            "The controller cannot create the pods.",
        ],
        why: "the remaining replicas, if there are any, must handle all of the load",
        remedy: &["kubectl -n {namespace} get pods"],
        advice: &[
            "Describe a pod that is not Ready.",
            "If there are no pods, read the events with `kubectl events -n NAMESPACE --types=Warning`.",
        ],
        parameters: &["progress-grace"],
        effect: Effect::StopsPods(Impact::Degraded),
        explains: COUNT,
        caused_through: &[EdgeKind::Owns],
    }

    WORKLOAD_WEBHOOK_DOWN {
        outcome: Fail,
        meaning: "a workload cannot create pods, because a required admission webhook does not respond",
        reasons: &["FailedCreate"],
        example: "StatefulSet shop/db: cannot create 1 pod (FailedCreate): Internal error occurred: failed calling webhook \"gate.example.com\": context deadline exceeded",
        causes: &[
            "The webhook's Service has no ready endpoints, and its `failurePolicy` is `Fail`.",
            "The webhook's certificate has expired, or a firewall blocks the API server's requests.",
            "The webhook was uninstalled, but its configuration was left behind.",
        ],
        why: MISSING,
        remedy: &[
            "restore the webhook's pods",
            "then restart the workloads whose pods were rejected, or wait up to 16 minutes for their next attempt",
            "kubectl get validatingwebhookconfigurations,mutatingwebhookconfigurations",
        ],
        last_resort: Some((Protection::Webhook, "or temporarily set the webhook's failurePolicy to Ignore, and restart the workload")),
        advice: &["Use `failurePolicy: Ignore` only in an emergency, because pods are then admitted without the webhook's checks."],
        source: "reference/access-authn-authz/extensible-admission-controllers",
        effect: Effect::StopsPods(Impact::Degraded),
        explains: SHORT,
        caused_through: &[EdgeKind::AdmittedBy],
    }
}
