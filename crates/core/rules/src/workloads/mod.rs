//! Workload health: every workload has its desired pods, can be scaled, and does not block drains.
//!
//! `pod-health` covers existing pods that are unhealthy. This check covers what no pod shows.

mod autoscalers;
mod budgets;
mod invariants;
mod jobs;
mod probes;
pub(crate) mod rejected;
mod rollout;

use crate::check::{Check, Layer, Stage};
use crate::context::CheckContext;
use crate::parameters::Parameter;
use crate::workload::with_templates;
use report::Code;
use report::Rule;

pub(crate) const CHECK: Check = Check {
    name: "workload-health",
    source: "concepts/workloads/controllers/deployment",
    layer: Layer::Compute,
    stages: &[Stage::Provisioning, Stage::PostUpgrade],
    description: "every workload has its desired replicas, can be scaled, and does not block node drains",
    parameters: &[PROGRESS_GRACE, AUTOSCALER_GRACE, LIMIT_WARN, FAILED_WINDOW],
    reads: &with_templates![
        "horizontalpodautoscalers.autoscaling",
        "poddisruptionbudgets.policy",
        "pods",
        "nodes",
        "events",
    ],
    explains: &[],
    rules: &[
        Rule::new(Code::AUTOSCALER_AT_LIMIT)
            .see("concepts/workloads/autoscaling/horizontal-pod-autoscale")
            .matters(
                "the load needs more replicas than the HPA is allowed to create",
                &[
                    "raise spec.maxReplicas, or give each pod more resources",
                    "kubectl -n {namespace} describe hpa {name}",
                ],
            ),
        Rule::new(Code::AUTOSCALER_NO_METRICS)
            .see("concepts/workloads/autoscaling/horizontal-pod-autoscale")
            .matters(
                "the HPA cannot compute a replica count, so the workload does not scale with the load",
                &[
                    "check that metrics-server or your metrics adapter is running, and that every \
                     container sets resources.requests for the resource that the HPA uses",
                    "kubectl -n {namespace} describe hpa {name}",
                ],
            ),
        Rule::new(Code::AUTOSCALER_STUCK)
            .see("concepts/workloads/autoscaling/horizontal-pod-autoscale")
            .matters(
                "the HPA cannot read or update the replica count, so the workload does not scale \
                 with the load",
                &[
                    "check that the HPA's target workload (spec.scaleTargetRef) exists and has a scale \
                     subresource",
                    "kubectl -n {namespace} describe hpa {name}",
                ],
            ),
        Rule::new(Code::AUTOSCALER_TARGET_MISSING)
            .see("concepts/workloads/autoscaling/horizontal-pod-autoscale")
            .drift()
            .matters(
                "the HPA has no effect; if the workload was renamed, the new workload is not \
                 autoscaled",
                &["correct spec.scaleTargetRef, or delete the HPA", "kubectl -n {namespace} edit hpa {name}"],
            ),
        Rule::new(Code::BUDGETS_OVERLAP).see("concepts/workloads/pods/disruptions").matters(
            "the API server rejects every eviction of a pod that has several PDBs, so a drain \
             of its node cannot finish",
            &[
                "change the selectors of the PodDisruptionBudgets (PDBs) so that each pod has only one PDB, \
                 or delete the extra PDBs",
                "kubectl -n {namespace} get pdb",
            ],
        ),
        Rule::new(Code::BUDGET_BLOCKS_DRAIN).see("concepts/workloads/pods/disruptions").matters(
            "kubectl drain cannot evict these pods, which blocks node upgrades and scale-downs",
            &[
                "add a replica, or set spec.maxUnavailable: 1 in place of spec.minAvailable",
                "kubectl -n {namespace} edit pdb {name}",
            ],
        ),
        Rule::new(Code::CRONJOB_FAILS).see("concepts/workloads/controllers/cron-jobs").matters(
            "the CronJob creates Jobs, but its scheduled work is not completed",
            &["kubectl -n {namespace} describe cronjob {name}", "kubectl -n {namespace} get jobs"],
        ),
        Rule::new(Code::CRONJOB_LATE).see("concepts/workloads/controllers/cron-jobs").matters(
            "the scheduled work is not done, and there is no failed Job to alert on",
            &[
                "kubectl -n {namespace} describe cronjob {name}",
                "check that kube-controller-manager is running, and that \
                 spec.startingDeadlineSeconds is not too short",
            ],
        ),
        Rule::new(Code::DAEMON_MISPLACED).see("concepts/workloads/controllers/daemonset").matters(
            "the pods use resources on nodes that no longer match the DaemonSet, and may stay \
             until you delete them",
            &[
                "kubectl -n {namespace} describe daemonset {name}",
                "compare the pod template's nodeSelector, affinity and tolerations with the labels \
                 and taints of the nodes",
            ],
        ),
        Rule::new(Code::DAEMON_PODS_MISSING).see("concepts/workloads/controllers/daemonset").matters(
            "some nodes lack what this DaemonSet provides, such as networking, storage or log \
             collection",
            &["kubectl -n {namespace} describe daemonset {name}"],
        ),
        Rule::new(Code::JOB_FAILED).see("concepts/workloads/controllers/job").matters(
            "the Job did not complete its work and will not retry",
            &["kubectl -n {namespace} describe job {name}"],
        ),
        Rule::new(Code::OWNER_MISSING).see("concepts/architecture/garbage-collection").drift().matters(
            "no controller manages these objects, and the garbage collector has not deleted them",
            &[
                "check that kube-controller-manager is running, and read its log for garbage \
                 collector errors",
                "delete the orphaned objects that you no longer need, for example:",
            ],
        ),
        Rule::new(Code::PROBES_CONTRADICT).see("concepts/workloads/pods/probes").matters(
            "if the container is slow to start, the kubelet kills it, and it ends up in \
             CrashLoopBackOff",
            &["add a startupProbe, or raise livenessProbe.initialDelaySeconds"],
        ),
        Rule::new(Code::PROBE_PORT_MISSING)
            .see("concepts/workloads/pods/probes")
            .matters(
                "the probe cannot succeed, so the container never becomes Ready or keeps restarting",
                &["make the port name in the probe match one of the container's ports"],
            )
            .explains(&[Code::POD_CRASH_LOOP, Code::POD_NOT_READY, Code::POD_RESTARTS]),
        Rule::new(Code::WORKLOAD_ACCOUNT_MISSING)
            .see("concepts/security/service-accounts")
            .matters(
                MISSING,
                &[
                    "create the ServiceAccount, or correct serviceAccountName in the pod template",
                    "kubectl -n {namespace} get serviceaccounts",
                ],
            )
            .explains(SHORT),
        Rule::new(Code::WORKLOAD_MISCOUNTED).see("concepts/architecture/controller").matters(
            "the controller has a stale cache or is not running, so the workload keeps the \
             wrong number of pods",
            &["check that kube-controller-manager is running, and read its log"],
        ),
        Rule::new(Code::WORKLOAD_OUTSIDE_LIMITS)
            .see("concepts/policy/limit-range")
            .matters(
                MISSING,
                &[
                    "change resources.requests and resources.limits in the pod template to fit the \
                     LimitRange",
                    "kubectl -n {namespace} describe limitrange",
                ],
            )
            .explains(SHORT),
        Rule::new(Code::WORKLOAD_OVER_QUOTA)
            .see("concepts/policy/resource-quotas")
            .matters(
                MISSING,
                &[
                    "raise spec.hard in the ResourceQuota, or scale down a workload in the namespace",
                    "kubectl -n {namespace} describe quota",
                ],
            )
            .explains(SHORT),
        Rule::new(Code::WORKLOAD_PODS_REFUSED)
            .see("reference/access-authn-authz/admission-controllers")
            .matters(
                MISSING,
                &[
                    "read the API server's error, and correct the rejected field in the pod template",
                    "kubectl -n {namespace} get events --field-selector reason=FailedCreate",
                ],
            )
            .explains(SHORT),
        Rule::new(Code::WORKLOAD_REFUSED_BY_POLICY)
            .see("reference/access-authn-authz/extensible-admission-controllers")
            .matters(
                MISSING,
                &[
                    "change the pod template to satisfy the admission policy, or change the policy",
                    "kubectl -n {namespace} get events --field-selector reason=FailedCreate",
                ],
            )
            .explains(SHORT),
        Rule::new(Code::WORKLOAD_REFUSED_BY_SECURITY)
            .see("concepts/security/pod-security-admission")
            .matters(
                MISSING,
                &["correct securityContext in the pod template, or change the namespace's label \
                 pod-security.kubernetes.io/enforce"],
            )
            .explains(SHORT),
        Rule::new(Code::WORKLOAD_ROLLOUT_STUCK)
            .matters(
                "the new version is not fully deployed, and any remaining old pods still run the \
                 old version",
                &[
                    "kubectl -n {namespace} describe deployment {name}",
                    "fix the pod template, or roll back:",
                    "kubectl -n {namespace} rollout undo deployment {name}",
                ],
            )
            .explains(COUNT),
        Rule::new(Code::WORKLOAD_UNAVAILABLE)
            .matters(
                "the remaining replicas, if there are any, must handle all of the load",
                &["kubectl -n {namespace} get pods"],
            )
            .explains(COUNT),
        Rule::new(Code::WORKLOAD_WEBHOOK_DOWN)
            .see("reference/access-authn-authz/extensible-admission-controllers")
            .matters(
                MISSING,
                &[
                    "restore the webhook's pods, or temporarily set the webhook's failurePolicy to Ignore",
                    "kubectl get validatingwebhookconfigurations,mutatingwebhookconfigurations",
                ],
            )
            .explains(SHORT),
    ],
    evaluate,
};

/// The symptoms of rejected pod creations.
const SHORT: &[Code] = &[
    Code::ACCOUNT_MISSING,
    Code::DAEMON_PODS_MISSING,
    Code::PRIORITY_CLASS_MISSING,
    Code::QUOTA_NEARLY_FULL,
    Code::RUNTIME_CLASS_MISSING,
    Code::WORKLOAD_MISCOUNTED,
    Code::WORKLOAD_ROLLOUT_STUCK,
    Code::WORKLOAD_UNAVAILABLE,
];
/// The symptom of missing pods whose cause is already reported.
const COUNT: &[Code] = &[Code::WORKLOAD_MISCOUNTED];
const MISSING: &str = "the workload has too few replicas, and kubectl get pods shows no error because the \
 pods were never created";

const PROGRESS_GRACE: Parameter = Parameter::duration(
    "progress-grace",
    "15m",
    "how long a workload may have too few replicas before it is reported",
);
const AUTOSCALER_GRACE: Parameter = Parameter::duration(
    "autoscaler-grace",
    "10m",
    "how long an HPA may be unable to scale before the check fails",
);
const LIMIT_WARN: Parameter =
    Parameter::duration("limit-warn", "15m", "how long an HPA may be at maxReplicas before the check warns");
const FAILED_WINDOW: Parameter = Parameter::duration(
    "failed-window",
    "1d",
    "how long a failed Job is reported as a failure before it becomes a warning",
);

fn evaluate(context: &mut CheckContext<'_>) {
    let kinds = [
        "deployments.apps",
        "statefulsets.apps",
        "daemonsets.apps",
        "replicasets.apps",
        "jobs.batch",
        "cronjobs.batch",
        "horizontalpodautoscalers.autoscaling",
        "poddisruptionbudgets.policy",
    ];
    let count: usize = kinds.map(|kind| context.subjects(kind).len()).iter().sum();
    rejected::judge(context);
    if count == 0 && !context.has_found() {
        return context.skip_without("deployments.apps", "workloads");
    }
    rollout::judge(context);
    jobs::judge(context);
    autoscalers::judge(context);
    budgets::judge(context);
    invariants::judge(context);
    for template in context.indexes().all_templates() {
        probes::judge(context, &template);
    }
}
