//! Workload health: what a workload wants is there, it can be scaled, and its nodes can be drained.
//!
//! Pods that exist and are ill are judged by `pod-health`; here is what no pod tells of.

mod autoscalers;
mod budgets;
mod jobs;
mod probes;
mod promises;
pub(crate) mod refused;
mod rollout;

use crate::Parameter;
use crate::catalogue::{Check, Layer, Rule, Stage};
use crate::look::Look;
use crate::workload::with_templates;

pub(crate) const CHECK: Check = Check {
    name: "workload-health",
    source: "concepts/workloads/controllers/deployment",
    layer: Layer::Compute,
    stages: &[Stage::Provisioning, Stage::PostUpgrade],
    description: "every workload has the pods it wants, can be scaled, and lets its nodes be drained",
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
        Rule::warns("AUTOSCALER_AT_LIMIT", "an autoscaler wants more replicas than it may make")
            .see("concepts/workloads/autoscaling/horizontal-pod-autoscale")
            .matters(
                "the load is higher than the workload is allowed to grow",
                &[
                    "kubectl -n {namespace} describe hpa {name}",
                    "raise maxReplicas, or make the pods do more",
                ],
            ),
        Rule::fails("AUTOSCALER_NO_METRICS", "an autoscaler does not learn the load")
            .see("concepts/workloads/autoscaling/horizontal-pod-autoscale")
            .matters(
                "the number of replicas stays as it is, whatever the load",
                &[
                    "kubectl -n {namespace} describe hpa {name}",
                    "see that metrics-server, or the adapter of its metrics, runs; and that the \
                 containers ask for the resource it goes by",
                ],
            ),
        Rule::fails("AUTOSCALER_STUCK", "an autoscaler cannot scale its workload")
            .see("concepts/workloads/autoscaling/horizontal-pod-autoscale")
            .matters(
                "the number of replicas stays as it is, whatever the load",
                &["kubectl -n {namespace} describe hpa {name}"],
            ),
        Rule::fails("AUTOSCALER_TARGET_MISSING", "an autoscaler's workload does not exist")
            .see("concepts/workloads/autoscaling/horizontal-pod-autoscale")
            .drift()
            .matters(
                "it does nothing, and whatever replaced the workload is not scaled",
                &["correct spec.scaleTargetRef, or delete the autoscaler"],
            ),
        Rule::fails("BUDGETS_OVERLAP", "two disruption budgets select the same pod")
            .see("concepts/workloads/pods/disruptions")
            .matters(
                "the API refuses every eviction of it, so no drain of its node ever ends",
                &["let one of them select other pods, or delete it"],
            ),
        Rule::warns(
            "BUDGET_BLOCKS_DRAIN",
            "a disruption budget allows no eviction although all pods are well",
        )
        .see("concepts/workloads/pods/disruptions")
        .matters(
            "a drain of their nodes never ends, so neither does an upgrade",
            &["run one replica more, or let the budget allow one disruption"],
        ),
        Rule::fails("CRONJOB_FAILS", "a CronJob runs and does not succeed any more")
            .see("concepts/workloads/controllers/cron-jobs")
            .matters(
                "its work has not been done since",
                &["kubectl -n {namespace} describe cronjob {name}", "kubectl -n {namespace} get jobs"],
            ),
        Rule::warns("CRONJOB_LATE", "a CronJob has not started when its schedule says")
            .see("concepts/workloads/controllers/cron-jobs")
            .matters(
                "its work is not done, and nothing fails",
                &[
                    "kubectl -n {namespace} describe cronjob {name}",
                    "see that the controller manager runs, and that a run before has ended if \
                 concurrencyPolicy is Forbid",
                ],
            ),
        Rule::warns("DAEMON_MISPLACED", "a DaemonSet runs on nodes where it should not")
            .see("concepts/workloads/controllers/daemonset")
            .matters(
                "its pods stay there until somebody deletes them",
                &["kubectl -n {namespace} describe daemonset {name}"],
            ),
        Rule::warns("DAEMON_PODS_MISSING", "a DaemonSet does not run on all its nodes")
            .see("concepts/workloads/controllers/daemonset")
            .matters(
                "what it gives to nodes (network, volumes, logs) is missing on some",
                &["kubectl -n {namespace} describe daemonset {name}"],
            ),
        Rule::fails("JOB_FAILED", "a Job gave up").see("concepts/workloads/controllers/job").matters(
            "the work was not done, and the Job does not try again",
            &["kubectl -n {namespace} describe job {name}"],
        ),
        Rule::warns("OWNER_MISSING", "an object outlives its owner")
            .see("concepts/architecture/garbage-collection")
            .drift()
            .matters(
                "nobody looks after it, and nobody deletes it",
                &[
                    "see that the garbage collector of the controller manager runs",
                    "delete what is left behind",
                ],
            ),
        Rule::warns(
            "PROBES_CONTRADICT",
            "a container may be killed before it is first asked whether it is ready",
        )
        .see("concepts/workloads/pods/probes")
        .matters(
            "a start that takes longer than usual never ends",
            &["give it a startupProbe, or its livenessProbe a longer initialDelaySeconds"],
        ),
        Rule::fails("PROBE_PORT_MISSING", "a probe asks a port that its container does not have")
            .see("concepts/workloads/pods/probes")
            .matters(
                "the probe fails always: the container never becomes ready, or is killed again \
                 and again",
                &["name the port in the container, or correct the probe"],
            )
            .explains(&["POD_CRASH_LOOP", "POD_NOT_READY", "POD_RESTARTS"]),
        Rule::fails(
            "WORKLOAD_ACCOUNT_MISSING",
            "pods are not made, for their service account does not exist",
        )
        .see("concepts/security/service-accounts")
        .matters(MISSING, &["create the account, or correct serviceAccountName in the template"])
        .explains(SHORT),
        Rule::fails(
            "WORKLOAD_MISCOUNTED",
            "a workload has more or fewer pods than it asks for, and stays so",
        )
        .matters(
            "its controller does not see what is there, or does not act on it",
            &["see that the controller manager runs and keeps up, and read its log"],
        ),
        Rule::fails(
            "WORKLOAD_OUTSIDE_LIMITS",
            "pods are not made, for a LimitRange forbids what they ask for",
        )
        .see("concepts/policy/limit-range")
        .matters(
            MISSING,
            &["kubectl -n {namespace} get limitrange -o yaml", "correct the resources in the template"],
        )
        .explains(SHORT),
        Rule::fails("WORKLOAD_OVER_QUOTA", "pods are not made, for the namespace's quota is used up")
            .see("concepts/policy/resource-quotas")
            .matters(
                MISSING,
                &["kubectl -n {namespace} describe quota", "raise the quota, or scale something down"],
            )
            .explains(SHORT),
        Rule::fails("WORKLOAD_PODS_REFUSED", "the API server refuses to make a workload's pods")
            .matters(MISSING, &["correct what the message names"])
            .explains(SHORT),
        Rule::fails("WORKLOAD_REFUSED_BY_POLICY", "pods are not made, for a policy or a webhook denies them")
            .see("reference/access-authn-authz/extensible-admission-controllers")
            .matters(MISSING, &["correct the template as the message says, or the policy"])
            .explains(SHORT),
        Rule::fails(
            "WORKLOAD_REFUSED_BY_SECURITY",
            "pods are not made, for they violate the namespace's Pod Security",
        )
        .see("concepts/security/pod-security-admission")
        .matters(
            MISSING,
            &["correct securityContext in the template, or the namespace's label \
                 pod-security.kubernetes.io/enforce"],
        )
        .explains(SHORT),
        Rule::fails("WORKLOAD_ROLLOUT_STUCK", "a roll-out makes no progress any more")
            .matters(
                "the old pods go on with the old version, if there are any",
                &[
                    "kubectl -n {namespace} describe deployment {name}",
                    "mend the template, or kubectl rollout undo",
                ],
            )
            .explains(COUNT),
        Rule::fails("WORKLOAD_UNAVAILABLE", "a workload has too few pods that are ready")
            .matters(
                "what is left has to do the work of all, if there is anything left",
                &["kubectl -n {namespace} get pods"],
            )
            .explains(COUNT),
        Rule::fails(
            "WORKLOAD_WEBHOOK_DOWN",
            "pods are not made, for a webhook that must be asked does not answer",
        )
        .see("reference/access-authn-authz/extensible-admission-controllers")
        .matters(MISSING, &["bring the webhook's Service back, or take its configuration away until it runs"])
        .explains(SHORT),
    ],
    look,
};

/// What follows when pods are refused.
const SHORT: &[&str] = &[
    "ACCOUNT_MISSING",
    "DAEMON_PODS_MISSING",
    "PRIORITY_CLASS_MISSING",
    "QUOTA_NEARLY_FULL",
    "RUNTIME_CLASS_MISSING",
    "WORKLOAD_MISCOUNTED",
    "WORKLOAD_ROLLOUT_STUCK",
    "WORKLOAD_UNAVAILABLE",
];
/// What follows when a workload is short of pods for a reason that is told.
const COUNT: &[&str] = &["WORKLOAD_MISCOUNTED"];
/// Why it matters that pods are refused.
const MISSING: &str = "the workload is short of pods, and no pod tells of it";

const PROGRESS_GRACE: Parameter =
    Parameter::duration("progress-grace", "15m", "how long a workload may be short of pods before it fails");
const AUTOSCALER_GRACE: Parameter =
    Parameter::duration("autoscaler-grace", "10m", "how long an autoscaler may be unable to do its work");
const LIMIT_WARN: Parameter =
    Parameter::duration("limit-warn", "15m", "how long an autoscaler may be at its limit before it warns");
const FAILED_WINDOW: Parameter =
    Parameter::duration("failed-window", "1d", "how long ago a Job that gave up still fails, not warns");

fn look(look: &mut Look<'_>) {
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
    let count: usize = kinds.map(|kind| look.subjects(kind).len()).iter().sum();
    refused::judge(look);
    if count == 0 && !look.has_found() {
        return look.skip_without("deployments.apps", "workloads");
    }
    rollout::judge(look);
    jobs::judge(look);
    autoscalers::judge(look);
    budgets::judge(look);
    promises::judge(look);
    for template in look.facts().all_templates() {
        probes::judge(look, &template);
    }
}
